#include "node/client/locate.h"

#include <curl/curl.h>
#include <stdio.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/net/address.h"
#include "base/net/resolver.h"

#define ENTRY_BYTES (ADDRESS_BYTES_MAX + RESOLVER_ADDRESSES_MAX * (RESOLVER_TEXT_BYTES + 1u))

/** "host:port:address,address", as CURLOPT_RESOLVE wants it. */
static void write_entry(const char *host, const char *port, const struct resolver_answer *found,
                        char out[ENTRY_BYTES])
{
    int length = snprintf(out, ENTRY_BYTES, "%s:%s:", host, port);
    for (uint32_t i = 0; i < found->count; i++) {
        char text[RESOLVER_TEXT_BYTES];
        resolver_text(&found->addresses[i], text);
        length += snprintf(out + length, ENTRY_BYTES - (size_t)length, "%s%s", i > 0 ? "," : "", text);
        CHECK((size_t)length < ENTRY_BYTES, "%u addresses need more than %zu bytes", found->count,
              (size_t)ENTRY_BYTES);
    }
}

static enum error_code locate_host(CURL *easy, const char *host, const char *port, struct curl_slist **kept,
                                   struct error *error)
{
    struct resolver_answer found;
    char entry[ENTRY_BYTES];
    if (host[0] == '[') /* an IPv6 address: nothing to look up */
        return ERROR_OK;
    const enum error_code code = resolver_find(host, &found, error);
    if (code != ERROR_OK)
        return code;
    write_entry(host, port, &found, entry);
    *kept = curl_slist_append(NULL, entry);
    CHECK(*kept != NULL, "libcurl has no memory");
    (void)curl_easy_setopt(easy, CURLOPT_RESOLVE, *kept);
    return ERROR_OK;
}

enum error_code locate(void *easy, const char *url, struct curl_slist **kept, struct error *error)
{
    char *host = NULL, *port = NULL;
    CURLU *parts = curl_url();
    CHECK(parts != NULL, "libcurl has no memory");
    *kept = NULL;
    enum error_code code;
    if (curl_url_set(parts, CURLUPART_URL, url, 0) != CURLUE_OK ||
        curl_url_get(parts, CURLUPART_HOST, &host, 0) != CURLUE_OK ||
        curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) != CURLUE_OK)
        code = error_set(error, ERROR_INVALID, "\"%.80s\" is no usable URL", url);
    else
        code = locate_host(easy, host, port, kept, error);
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(parts);
    return code;
}

void locate_doubt(const char *url)
{
    char host[ADDRESS_BYTES_MAX];
    address_host(url, host);
    resolver_doubt(host);
}
