#include "agent/install/node_fetch.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "agent/sync/pinned.h"
#include "base/disk/path.h"
#include "base/limits.h"

/* Not fuzzed. Input: one member of a node's refusal, read through jansson */

struct transfer {
    const struct node_source *source;
    const struct http_call *how;
    const char *sha256;
    uint64_t offset;
    struct node_access access;
    struct bytes chunk;
};

static enum error_code say_failure(const struct transfer *self, const char *base, CURLcode result,
                                   long status, struct error *error)
{
    char shown[HTTP_CALL_SHOWN_BYTES];
    json_t *problem = json_loadb((const char *)self->chunk.data, self->chunk.length, 0, NULL);
    const char *detail = result != CURLE_OK ? curl_easy_strerror(result)
                                            : json_string_value(json_object_get(problem, "detail"));
    http_call_show(base, shown);
    if (detail != NULL)
        (void)error_set(error, ERROR_UNAVAILABLE, "%s", detail);
    else
        (void)error_set(error, ERROR_UNAVAILABLE, "it answered %ld", status);
    json_decref(problem);
    return error_prefix(error, "download of the archive from %s", shown);
}

static enum error_code fetch_chunks(struct transfer *self, const char *base, CURL *curl, struct error *error)
{
    char url[AGENT_URL_BYTES_MAX];
    for (long status = 0;; self->offset += self->chunk.length) {
        (void)text_print(url, sizeof url, "%s/v1/artifacts/%s/files/%s?offset=%" PRIu64, base,
                         self->source->artifact, self->sha256, self->offset);
        curl_easy_setopt(curl, CURLOPT_URL, url);
        bytes_done(&self->chunk);
        bytes_init(&self->chunk, UPLOADED_CHUNK_BYTES);
        const CURLcode result = curl_easy_perform(curl);
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
        if (self->how->look(self->how->context, 0, 0, 0, 0) != 0)
            return ERROR_CLOSED;
        if (result != CURLE_OK || status != 200)
            return say_failure(self, base, result, status, error);
        if (self->chunk.length == 0)
            return ERROR_OK;
        if (self->how->take((char *)self->chunk.data, 1, self->chunk.length, self->how->context) !=
            self->chunk.length)
            return ERROR_CLOSED;
    }
}

static enum error_code fetch_from(struct transfer *self, const char *base, struct error *error)
{
    char authority[PATH_TEXT_BYTES];
    const bool is_encrypted = strncmp(base, "https://", 8) == 0;
    struct pinned pinned = {.pin = self->access.pin, .path = authority, .only_reads = true};
    struct http_call call = *self->how;
    call.url = base;
    call.take = NULL;
    call.answer = &self->chunk;
    call.ca_file = self->source->settings->ca_file;
    path_join(authority, self->source->settings->state_dir, PINNED_FILE);
    if (is_encrypted && self->access.token[0])
        http_call_header(&call.headers, "Authorization: Bearer %s", self->access.token);
    if (is_encrypted && call.ca_file == NULL && self->access.pin[0])
        pinned_set_trust(&pinned, &call);
    pinned.curl = http_call_prepare(NULL, &call);
    const enum error_code code = fetch_chunks(self, base, pinned.curl, error);
    curl_easy_cleanup(pinned.curl);
    curl_slist_free_all(call.headers);
    return code;
}

enum error_code node_fetch(const struct node_source *source, const char *sha256, uint64_t offset,
                           const struct http_call *how, struct error *error)
{
    const struct edge_settings *settings = source->settings;
    struct transfer self = {.source = source, .how = how, .sha256 = sha256, .offset = offset};
    struct error failure = {ERROR_UNAVAILABLE, "this host has no `urls` to download it from"}, later = {0};
    enum error_code code = ERROR_UNAVAILABLE;
    if (sha256[strspn(sha256, "0123456789abcdef")] != '\0')
        return error_set(error, ERROR_INVALID, "a digest must follow " UPLOADED_URL);
    source->find_access(source->context, &self.access);
    bytes_init(&self.chunk, 0);
    for (size_t i = 0; i < settings->url_count && code == ERROR_UNAVAILABLE; i++)
        code = fetch_from(&self, settings->urls[(self.access.home + i) % settings->url_count],
                          i == 0 ? &failure : &later);
    bytes_done(&self.chunk);
    if (code == ERROR_UNAVAILABLE)
        *error = failure;
    return code;
}
