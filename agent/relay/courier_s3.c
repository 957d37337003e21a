#include "agent/relay/courier_s3.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/relay/endpoint.h"
#include "base/arena.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/net/http_call.h"

/* Fuzzed by: relay */

#define SIGNING_MEMORY (1024u * 1024u)
#define STAMP_BYTES    sizeof "20130524T000000Z"
#define HEX_BYTES      (2 * DIGEST_BYTES + 1)

/** A header or a query parameter. */
struct pair {
    char *name, *value;
    size_t place; /* headers with the same name keep their order */
};

struct signing {
    struct arena arena;
    struct bytes request; /* the canonical request */
    struct bytes names;   /* of the signed headers */
    const char *host;     /* as libcurl writes it into the Host header */
};

/* --- the URL --- */

/** Encodes text again in the one way that S3 accepts. In a query, a slash is escaped and a plus means a space. */
static char *encode_again(struct arena *arena, const char *text, bool in_query)
{
    struct bytes out;
    bytes_init(&out, 0);
    for (const char *at = text; *at; at++) {
        char byte = *at;
        if (byte == '%' && at[1] && hex_decode((const char[]){at[1], at[2], '\0'}, &byte, 1))
            at += 2;
        else
            byte = (char)(in_query && *at == '+' ? ' ' : *at);
        if (in_query && byte == '/')
            bytes_append_text(&out, "%2F");
        else
            endpoint_escape(span_of(&byte, 1), &out);
    }
    char *encoded = arena_text(arena, out.length > 0 ? (const char *)out.data : "", out.length);
    bytes_forget(&out);
    return encoded;
}

static int compare_parameters(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    const int by_name = strcmp(a->name, b->name);
    return by_name != 0 ? by_name : strcmp(a->value, b->value);
}

static void append_query(struct signing *self, char *query, struct bytes *url)
{
    struct pair *pairs = arena_new(&self->arena, (strlen(query) / 2 + 1) * sizeof *pairs);
    size_t count = 0;
    char *rest;
    for (char *value = strtok_r(query, "&", &rest); value; value = strtok_r(NULL, "&", &rest), count++) {
        pairs[count].name = encode_again(&self->arena, strsep(&value, "="), true);
        pairs[count].value = encode_again(&self->arena, value ? value : "", true);
    }
    qsort(pairs, count, sizeof *pairs, compare_parameters);
    for (size_t i = 0; i < count; i++) {
        bytes_printf(&self->request, "%s%s=%s", i > 0 ? "&" : "", pairs[i].name, pairs[i].value);
        bytes_printf(url, "%s%s=%s", i > 0 ? "&" : "?", pairs[i].name, pairs[i].value);
    }
}

/** @return "": the URL has no such part */
static char *copy_part(struct arena *arena, CURLU *url, CURLUPart part, unsigned flags)
{
    char *text = NULL;
    (void)curl_url_get(url, part, &text, flags);
    char *copy = arena_printf(arena, "%s", text ? text : "");
    curl_free(text);
    return copy;
}

/** Writes the first three lines of the canonical request. @return false: the text isn't a URL */
static bool add_url(struct signing *self, const char *text, struct bytes *url)
{
    struct arena *arena = &self->arena;
    CURLU *parts = curl_url();
    CHECK(parts, "out of memory");
    const bool parsed = curl_url_set(parts, CURLUPART_URL, text, 0) == CURLUE_OK;
    if (parsed) {
        const char *port = copy_part(arena, parts, CURLUPART_PORT, CURLU_NO_DEFAULT_PORT),
                   *path = encode_again(arena, copy_part(arena, parts, CURLUPART_PATH, 0), false);
        self->host = arena_printf(arena, "%s%s%s", copy_part(arena, parts, CURLUPART_HOST, CURLU_PUNYCODE),
                                  port[0] ? ":" : "", port);
        bytes_printf(url, "%s://%s%s", copy_part(arena, parts, CURLUPART_SCHEME, 0), self->host, path);
        bytes_printf(&self->request, "PUT\n%s\n", path);
        append_query(self, copy_part(arena, parts, CURLUPART_QUERY, 0), url);
        bytes_append_text(&self->request, "\n");
        bytes_append(url, "", 1);
    }
    curl_url_cleanup(parts);
    return parsed;
}

/* --- the headers --- */

/** Lowers the name, trims the value, and turns each run of blanks into one space. */
static struct pair split_header(struct arena *arena, const char *line, size_t place)
{
    char *rest = arena_printf(arena, "%s", line);
    struct pair pair = {.name = strsep(&rest, ":"), .value = rest, .place = place};
    size_t length = 0;
    CHECK(rest, "a header without a colon");
    for (char *at = pair.name; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    for (const char *at = rest; *at; at++)
        if (!isblank((unsigned char)*at))
            rest[length++] = *at;
        else if (length > 0 && at[1] && !isblank((unsigned char)at[1]))
            rest[length++] = ' ';
    rest[length] = '\0';
    return pair;
}

static int compare_headers(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    const int by_name = strcmp(a->name, b->name);
    return by_name != 0 ? by_name : (a->place > b->place) - (a->place < b->place);
}

static void add_headers(struct signing *self, const struct curl_slist *headers)
{
    size_t count = 0, room = 1;
    bool has_host = false;
    for (const struct curl_slist *header = headers; header; header = header->next)
        room++;
    struct pair *pairs = arena_new(&self->arena, room * sizeof *pairs);
    for (const struct curl_slist *header = headers; header; header = header->next) {
        pairs[count] = split_header(&self->arena, header->data, count);
        has_host = has_host || strcmp(pairs[count].name, "host") == 0;
        count += strcmp(pairs[count].name, "expect") != 0;
    }
    if (!has_host)
        pairs[count++] = split_header(&self->arena, arena_printf(&self->arena, "host:%s", self->host), 0);
    qsort(pairs, count, sizeof *pairs, compare_headers);
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && strcmp(pairs[i].name, pairs[i - 1].name) == 0) {
            bytes_printf(&self->request, ",%s", pairs[i].value);
        } else {
            bytes_printf(&self->request, "%s%s:%s", i > 0 ? "\n" : "", pairs[i].name, pairs[i].value);
            bytes_printf(&self->names, "%s%s", i > 0 ? ";" : "", pairs[i].name);
        }
    }
    bytes_append(&self->names, "", 1);
    bytes_printf(&self->request, "\n\n%s\n", (const char *)self->names.data);
}

/* --- the signature --- */

static void add_signature(struct signing *self, const struct s3_put *put, const char *stamp,
                          struct curl_slist **headers)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[HEX_BYTES];
    const char *colon = strchr(put->key, ':'), *day = arena_printf(&self->arena, "%.8s", stamp),
               *scope = arena_printf(&self->arena, "%s/%s/s3/aws4_request", day, put->region);
    CHECK(colon, "a key without its id");
    hash_once(self->request.data, self->request.length, digest);
    hex_encode(digest, sizeof digest, hex);
    const char *const steps[] = {
        day, put->region, "s3", "aws4_request",
        arena_printf(&self->arena, "AWS4-HMAC-SHA256\n%s\n%s\n%s", stamp, scope, hex)};
    SCOPED_BYTES(key, 0);
    bytes_printf(&key, "AWS4%s", colon + 1);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) { /* each result is the next step's key */
        hash_keyed(key.data, key.length, steps[i], strlen(steps[i]), digest);
        explicit_bzero(key.data, key.length);
        bytes_clear(&key);
        bytes_append(&key, digest, sizeof digest);
    }
    hex_encode(digest, sizeof digest, hex);
    http_call_header(headers, S3_AUTHORIZATION "Credential=%.*s/%s, SignedHeaders=%s, Signature=%s",
                     (int)(colon - put->key), put->key, scope, (const char *)self->names.data, hex);
}

enum error_code s3_sign(const struct s3_put *put, struct curl_slist **headers, struct bytes *url,
                        struct error *error)
{
    struct signing self;
    char stamp[STAMP_BYTES] = "";
    struct tm parts;
    arena_init(&self.arena, SIGNING_MEMORY);
    bytes_init(&self.request, 0);
    bytes_init(&self.names, 0);
    const bool parsed = add_url(&self, put->url, url);
    if (parsed) {
        if (gmtime_r(&(time_t){(time_t)(put->wall_ms / 1000)}, &parts))
            (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", &parts);
        http_call_header(headers, "x-amz-content-sha256: %s", put->sha256);
        http_call_header(headers, "x-amz-date: %s", stamp);
        add_headers(&self, *headers);
        bytes_append_text(&self.request, put->sha256);
        add_signature(&self, put, stamp, headers);
    }
    bytes_forget(&self.request);
    bytes_done(&self.names);
    arena_done(&self.arena);
    return parsed ? ERROR_OK
                  : error_set(error, ERROR_INVALID, "the URL is malformed; check the peer's `url`");
}

/* --- answers --- */

long s3_usual_status(long status, struct span answer)
{
    static const struct {
        const char *code;
        long status;
    } meanings[] = {
        {"<Code>ExpiredToken<", 403},
        {"<Code>InvalidToken<", 403},
        {"<Code>TokenRefreshRequired<", 403},
        {"<Code>AuthorizationHeaderMalformed<", 403}, /* the wrong region */
        {"<Code>KMS.ThrottlingException<", 429},
        {"<Code>KMS.", 403}, /* the bucket's key is disabled or missing */
        {"<Code>RequestTimeout<", 408},
    };
    for (size_t i = 0; status == 400 && answer.bytes > 0 && i < sizeof meanings / sizeof meanings[0]; i++)
        if (memmem(answer.data, answer.bytes, meanings[i].code, strlen(meanings[i].code)))
            return meanings[i].status;
    return status;
}
