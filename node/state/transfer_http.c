#include "node/state/transfer_http.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "base/net/resolver.h"
#include "node/client/locate.h"
#include "node/client/secure.h"

#define CONNECT_TIMEOUT_MS 2000u
#define ANSWER_TIMEOUT_MS  60000u /* the other side flushes its store meanwhile */
#define SILENCE_S          15u    /* without a byte: the source is gone */
#define QUIET_MS           2000u  /* nothing came for so long: is the source alive at all? */
#define ALIVE_TIMEOUT_MS   2000u
#define PACE_US            100000u /* closing is noticed so soon */
#define LOOKUP_MS          10000u  /* for the source's address */
#define URL_BYTES          2048u

struct sink { /* the file that a body goes to */
    int file;
    uint64_t from;  /* asked for by range */
    uint64_t bytes; /* of the whole file */
    uint64_t room;  /* that the manifest allows yet */
    int failed;     /* errno of a write that did */
};

struct exchange {
    CURL *easy, *question;
    struct tls *tls;
    struct secure secure, question_secure;
    const _Atomic bool *closing;
    uint64_t bytes_per_s; /* 0: as fast as it comes */
    uint64_t due_us;      /* when the next byte may come */
    _Atomic uint64_t received;
    struct curl_slist *addresses; /* of the source */
    const char *source;           /* being asked, and ... */
    uint64_t heard_ms;            /* ... when it gave a sign of life */
    curl_off_t heard_bytes;
    bool silent;
    struct sink sink;
};

/** A source that knows no ranges answers 200 with everything: from the beginning, then. */
static bool sink_restart(struct exchange *self)
{
    struct sink *sink = &self->sink;
    long status = 0;
    (void)curl_easy_getinfo(self->easy, CURLINFO_RESPONSE_CODE, &status);
    if (sink->from == 0 || status != 200)
        return true;
    sink->from = 0;
    sink->room = sink->bytes;
    return ftruncate(sink->file, 0) == 0;
}

/** Waits until what has come fits the bound: libcurl's own lets files of some megabytes pass at once. */
static void keep_pace(struct exchange *self, size_t bytes)
{
    uint64_t now_us = clock_monotonic_us();
    if (self->bytes_per_s == 0)
        return;
    if (self->due_us < now_us)
        self->due_us = now_us; /* a pause earns nothing */
    self->due_us += bytes * 1000000u / self->bytes_per_s;
    while (now_us < self->due_us && !atomic_load(self->closing)) {
        const uint64_t left_us = self->due_us - now_us;
        usleep(left_us < PACE_US ? (useconds_t)left_us : PACE_US);
        now_us = clock_monotonic_us();
    }
}

static size_t on_body(char *data, size_t size, size_t count, void *context)
{
    struct exchange *self = context;
    struct sink *sink = &self->sink;
    size_t bytes = size * count;
    if (!sink_restart(self) || bytes > sink->room)
        return 0;
    if (!file_write(sink->file, data, bytes)) {
        sink->failed = errno;
        return 0;
    }
    sink->room -= bytes;
    atomic_fetch_add(&self->received, bytes);
    keep_pace(self, bytes);
    return bytes;
}

/** Any answer will do. A process that stands still answers none, though its kernel takes connections. */
static bool source_answers(struct exchange *self)
{
    char url[URL_BYTES];
    snprintf(url, sizeof url, "%s/v1/health", self->source);
    (void)secure_prepare(&self->question_secure, self->tls, NULL, self->question,
                         (struct http_call){.url = url, .timeout_ms = ALIVE_TIMEOUT_MS});
    (void)curl_easy_setopt(self->question, CURLOPT_RESOLVE, self->addresses);
    return curl_easy_perform(self->question) == CURLE_OK;
}

/** Called about once a second, and whenever something comes. A checkpoint may take long to make; a source
 * that doesn't answer even a question about its health keeps us from asking the next one. */
static int on_progress(void *context, curl_off_t all, curl_off_t received, curl_off_t b, curl_off_t c)
{
    struct exchange *self = context;
    (void)all, (void)b, (void)c;
    if (atomic_load(self->closing))
        return 1;
    if (received != self->heard_bytes) {
        self->heard_bytes = received;
        self->heard_ms = clock_monotonic_ms();
    } else if (clock_monotonic_ms() - self->heard_ms >= QUIET_MS) {
        self->silent = !source_answers(self);
        self->heard_ms = clock_monotonic_ms();
    }
    return self->silent ? 1 : 0;
}

/** Waits for the source's address, but not for long and not when this node stops. */
static enum error_code find_source(struct exchange *self, const char *url, struct error *error)
{
    const uint64_t until_ms = clock_monotonic_ms() + LOOKUP_MS;
    struct curl_slist *found = NULL;
    struct error why = {0};
    enum error_code code;
    while ((code = locate(self->easy, url, &found, &why)) == ERROR_BUSY && clock_monotonic_ms() < until_ms &&
           !atomic_load(self->closing))
        clock_sleep(RESOLVER_ASK_AGAIN_MS);
    curl_slist_free_all(self->addresses);
    self->addresses = found;
    if (code == ERROR_OK)
        return ERROR_OK;
    return error_set(error, code == ERROR_BUSY ? ERROR_TIMEOUT : ERROR_UNAVAILABLE, "%s: %s", url,
                     code == ERROR_BUSY ? "no name server has said where that is" : why.message);
}

/* The request that was prepared. */
static enum error_code perform(struct exchange *self, const char *url, const char *detail, long *status,
                               struct error *error)
{
    const enum error_code found = find_source(self, url, error);
    if (atomic_load(self->closing))
        return error_set(error, ERROR_CLOSED, "this node is stopping");
    if (found != ERROR_OK)
        return found;
    self->silent = false;
    self->heard_bytes = 0;
    self->heard_ms = clock_monotonic_ms();
    const CURLcode code = curl_easy_perform(self->easy);
    const char *why = self->secure.fault.code != ERROR_OK ? self->secure.fault.message
                      : detail[0] != 0                    ? detail
                                                          : curl_easy_strerror(code);
    (void)curl_easy_getinfo(self->easy, CURLINFO_RESPONSE_CODE, status);
    if (*status == 0)
        locate_doubt(url);
    if (atomic_load(self->closing))
        return error_set(error, ERROR_CLOSED, "this node is stopping");
    if (self->silent)
        return error_set(error, ERROR_TIMEOUT, "%s: it stopped answering anything", url);
    if (code == CURLE_OPERATION_TIMEDOUT)
        return error_set(error, ERROR_TIMEOUT, "%s: %s", url, why);
    if (code == CURLE_HTTP_RETURNED_ERROR && *status == 404)
        return error_set(error, ERROR_NOT_FOUND, "%s: %s", url, why);
    if (code != CURLE_OK)
        return error_set(error, ERROR_UNAVAILABLE, "%s: %s", url, why);
    return ERROR_OK;
}

enum error_code exchange_ask(struct exchange *self, const char *method, const char *source, const char *path,
                             long *status, struct bytes *answer, struct error *error)
{
    char url[URL_BYTES], detail[CURL_ERROR_SIZE] = "";
    snprintf(url, sizeof url, "%s%s", source, path);
    self->source = source;
    (void)secure_prepare(&self->secure, self->tls, NULL, self->easy,
                         (struct http_call){.url = url,
                                            .method = method,
                                            .connect_ms = CONNECT_TIMEOUT_MS,
                                            .timeout_ms = ANSWER_TIMEOUT_MS,
                                            .fault = detail,
                                            .answer = answer,
                                            .look = on_progress,
                                            .context = self});
    return perform(self, url, detail, status, error);
}

enum error_code exchange_file(struct exchange *self, const char *source, const char *path, int file,
                              uint64_t have, uint64_t bytes, struct error *error)
{
    char url[URL_BYTES], range[32], detail[CURL_ERROR_SIZE] = "";
    long status = 0;
    self->sink = (struct sink){.file = file, .from = have, .bytes = bytes, .room = bytes - have};
    snprintf(url, sizeof url, "%s%s", source, path);
    snprintf(range, sizeof range, "%llu-", (unsigned long long)have);
    self->source = source;
    (void)secure_prepare(&self->secure, self->tls, NULL, self->easy,
                         (struct http_call){.url = url,
                                            .connect_ms = CONNECT_TIMEOUT_MS,
                                            .silence_s = SILENCE_S,
                                            .fault = detail,
                                            .take = on_body,
                                            .look = on_progress,
                                            .context = self});
    (void)curl_easy_setopt(self->easy, CURLOPT_FAILONERROR, 1L);
    if (have > 0)
        (void)curl_easy_setopt(self->easy, CURLOPT_RANGE, range);
    const enum error_code code = perform(self, url, detail, &status, error);
    if (self->sink.failed != 0)
        return error_set(
            error, self->sink.failed == ENOSPC || self->sink.failed == EDQUOT ? ERROR_NO_SPACE : ERROR_IO,
            "what came from %s can't be written: %s", url, strerror(self->sink.failed));
    return code;
}

uint64_t exchange_received(const struct exchange *self)
{
    return atomic_load(&self->received);
}

struct exchange *exchange_open(struct tls *tls, const _Atomic bool *closing, uint64_t bytes_per_s)
{
    struct exchange *self = memory_zero(1, sizeof *self);
    CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == 0, "libcurl has no memory");
    self->easy = curl_easy_init();
    self->question = curl_easy_init();
    CHECK(self->easy != NULL && self->question != NULL, "libcurl has no memory");
    self->tls = tls;
    self->closing = closing;
    self->bytes_per_s = bytes_per_s;
    return self;
}

void exchange_close(struct exchange *self)
{
    curl_easy_cleanup(self->easy);
    curl_easy_cleanup(self->question);
    curl_slist_free_all(self->addresses);
    free(self);
}
