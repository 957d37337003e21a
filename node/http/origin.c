#include "node/http/origin.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "base/net/address.h"

static bool is_address(const char *host)
{
    struct in_addr v4;
    return strchr(host, ':') != NULL || inet_pton(AF_INET, host, &v4) == 1 ||
           strcasecmp(host, "localhost") == 0;
}

bool origin_is_own(const char *origin, const char *host, const char *const known[])
{
    char asked[ADDRESS_BYTES_MAX], name[ADDRESS_BYTES_MAX];
    const char *from = strstr(origin, "://");
    if (from == NULL || host == NULL || strcasecmp(from + 3, host) != 0)
        return false;
    address_host(host, asked);
    if (is_address(asked))
        return true;
    for (; *known != NULL; known++) {
        address_host(*known, name);
        if (asked[0] != '\0' && strcasecmp(asked, name) == 0)
            return true;
    }
    return false;
}

bool origin_is_listed(const char *origin, const char *list)
{
    const size_t length = strlen(origin);
    for (const char *at = list; at != NULL && *at != '\0'; at += strcspn(at, ", ")) {
        at += strspn(at, ", ");
        const size_t bytes = strcspn(at, ", ");
        if ((bytes == 1 && *at == '*') ||
            (bytes == length && length > 0 && strncasecmp(at, origin, length) == 0))
            return true;
    }
    return false;
}
