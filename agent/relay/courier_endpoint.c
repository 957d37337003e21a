/* Sends files to an HTTP endpoint. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agent/relay/courier.h"
#include "agent/relay/courier_s3.h"
#include "agent/relay/endpoint.h"
#include "base/check.h"
#include "base/crypto/content_md5.h"
#include "base/disk/file.h"
#include "base/hash.h"

#define ANSWER_KEPT_BYTES 4096u
#define ASK_FIRST_BYTES                                                                                      \
    (256ull * 1024) /* a file of this size waits until the endpoint has said that it wants it */
#define REDIRECTS_MAX     3u
#define RETRY_AFTER_S_MAX 3600

/** The content of one segment. Its last bytes leave only when all of it is what was taken in: an endpoint can't know,
 * and must not get a damaged file whole. */
struct content {
    struct courier_request request;
    const struct segment *segment;
    int fd;
    uint64_t at;
    struct hash *hash;
    char md5[CONTENT_MD5_BYTES]; /* "": none is sent */
    bool damaged;
};

static size_t give(char *out, size_t size, size_t count, void *context)
{
    struct content *self = context;
    uint8_t digest[DIGEST_BYTES];
    const uint64_t left = self->segment->bytes - self->at;
    if (left == 0)
        return 0;
    const size_t allowed = courier_allow(&self->request, size * count < left ? size * count : (size_t)left);
    const ssize_t got =
        allowed > 0 ? pread(self->fd, out, allowed, (off_t)(SEGMENT_STORE_HEAD_BYTES + self->at)) : 0;
    if (allowed == 0)
        return CURL_READFUNC_ABORT;
    courier_count(&self->request, allowed, got > 0 ? (size_t)got : 0);
    if (got > 0) {
        hash_update(self->hash, out, (size_t)got);
        self->at += (uint64_t)got;
    }
    if (got > 0 && self->at < self->segment->bytes)
        return (size_t)got;
    hash_finish(self->hash, digest);
    self->damaged = got <= 0 || memcmp(digest, self->segment->digest.data, sizeof digest) != 0;
    return self->damaged ? CURL_READFUNC_ABORT : (size_t)got;
}

static int begin_anew(void *context, curl_off_t offset, int origin)
{
    struct content *self = context;
    uint8_t digest[DIGEST_BYTES];
    if (offset != 0 || origin != SEEK_SET)
        return CURL_SEEKFUNC_CANTSEEK;
    hash_finish(self->hash, digest);
    if (self->at > 0) { /* the file was charged as a whole, and that holds for this time, too */
        self->request.courier->charged += self->at;
        self->request.courier->repeated += self->at;
    }
    self->at = 0;
    return CURL_SEEKFUNC_OK;
}

/* --- what each request has --- */

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl says what it takes */
static size_t keep_beginning(char *data, size_t size, size_t count, void *context)
{
    struct bytes *answer = context;
    const size_t room = ANSWER_KEPT_BYTES - answer->length;
    bytes_append(answer, data, size * count < room ? size * count : room);
    return size * count;
}

static void add_header(void *context, const char *line)
{
    struct courier_request *request = context;
    http_call_header(&request->headers, "%s", line);
}

static enum error_code add_headers(struct courier_request *request, struct error *error)
{
    const char *path = request->peer->headers_file;
    struct bytes text;
    bytes_init(&text, 0);
    enum error_code code = file_read(path, &text, error);
    bytes_append(&text, "", 1);
    if (code == ERROR_OK && endpoint_headers_parse((char *)text.data, add_header, request, error) != ERROR_OK)
        code = error_prefix(error, "%s", path);
    bytes_forget(&text);
    return code;
}

static enum error_code add_signature(struct content *content, const char *url, const char *key,
                                     struct error *error)
{
    struct courier_request *request = &content->request;
    char sha256[SEGMENT_ID_TEXT_BYTES];
    struct bytes signed_url;
    const struct s3_put put = {.url = url,
                               .region = request->peer->s3_region,
                               .key = key,
                               .sha256 = sha256,
                               .wall_ms = clock_utc_ms()};
    hex_encode(content->segment->digest.data, content->segment->digest.bytes, sha256);
    bytes_init(&signed_url, 0);
    const enum error_code code = s3_sign(&put, &request->headers, &signed_url, error);
    if (code == ERROR_OK)
        curl_easy_setopt(request->courier->curl, CURLOPT_URL, (const char *)signed_url.data);
    bytes_forget(&signed_url);
    return code;
}

static enum error_code add_password(struct content *content, const char *url, struct error *error)
{
    const struct relay_peer *peer = content->request.peer;
    struct bytes line;
    bytes_init(&line, 0);
    enum error_code code = endpoint_secret_read(peer->password_file, &line, error);
    if (code == ERROR_OK && !strchr((const char *)line.data, ':'))
        code = error_set(error, ERROR_INVALID, "%s must have %s", peer->password_file,
                         peer->s3_region ? "KEY_ID:SECRET_KEY" : "USER:PASSWORD");
    if (code == ERROR_OK && peer->s3_region)
        code = add_signature(content, url, (const char *)line.data, error);
    else if (code == ERROR_OK)
        curl_easy_setopt(content->request.courier->curl, CURLOPT_USERPWD, (const char *)line.data);
    bytes_forget(&line);
    return code;
}

static bool lack_proof(const struct error *error, struct courier_result *out)
{
    out->contact = CONTACT_LATER;
    out->denied = true;
    text_print(out->why, sizeof out->why, "%s", error->message);
    return false;
}

/** Secrets go to the origin in the settings only. A signature for S3 holds for one request to one host, and tells none. */
static bool add_proofs(struct content *content, const char *url, struct courier_result *out)
{
    const struct relay_peer *to = content->request.peer;
    const bool is_own = endpoint_same_origin(to->url, url);
    struct error error = {0};
    if ((to->headers_file && is_own && add_headers(&content->request, &error) != ERROR_OK) ||
        (to->password_file && (is_own || to->s3_region) && add_password(content, url, &error) != ERROR_OK))
        return lack_proof(&error, out);
    return true;
}

/** Any answer will do: who may write there often may not read. */
void courier_probe_endpoint(struct courier *self, size_t peer, uint32_t patience, struct courier_result *out)
{
    struct courier_request request;
    if (courier_begin(self, peer, patience, self->pace->settings->peers[peer].url, &request, out)) {
        curl_easy_setopt(self->curl, CURLOPT_NOBODY, 1L);
        if (courier_perform(&request, out) && request.status >= 502 && request.status <= 504) {
            out->contact = CONTACT_NONE;
            snprintf(out->why, sizeof out->why, "it answers %ld", request.status);
        }
        out->denied = false;
    }
    courier_end(&request);
}

/* --- one file --- */

static void describe_file(struct content *content)
{
    struct courier_request *request = &content->request;
    const struct segment *segment = content->segment;
    char hex[SEGMENT_ID_TEXT_BYTES], date[40];
    const time_t seconds = (time_t)(segment->modified_ms / 1000);
    struct tm parts;
    hex_encode(segment->id.data, segment->id.bytes, hex);
    http_call_header(&request->headers, "Idempotency-Key: %s", hex);
    if (seconds > 0 && gmtime_r(&seconds, &parts) &&
        strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", &parts) > 0)
        http_call_header(&request->headers, "Last-Modified: %s", date);
    if (content->md5[0])
        http_call_header(&request->headers, "Content-MD5: %s", content->md5);
    http_call_header(&request->headers, "Expect:%s",
                     segment->bytes >= ASK_FIRST_BYTES ? " 100-continue" : "");
}

/** courier_end() has to follow. @return whether there is an answer: a refusal counts though the connection broke after it */
static bool put_content(struct courier *self, uint32_t patience, const char *url, struct content *content,
                        struct courier_result *out)
{
    (void)begin_anew(content, 0, SEEK_SET);
    if (!courier_begin(self, self->peer, patience, url, &content->request, out))
        return false;
    describe_file(content);
    if (!add_proofs(content, url, out)) /* last: a signature covers the other headers */
        return false;
    curl_easy_setopt(self->curl, CURLOPT_WRITEFUNCTION, keep_beginning);
    curl_easy_setopt(self->curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(self->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)content->segment->bytes);
    curl_easy_setopt(self->curl, CURLOPT_READFUNCTION, give);
    curl_easy_setopt(self->curl, CURLOPT_READDATA, content);
    curl_easy_setopt(self->curl, CURLOPT_SEEKFUNCTION, begin_anew);
    curl_easy_setopt(self->curl, CURLOPT_SEEKDATA, content);
    if (courier_perform(&content->request, out))
        return true;
    if (content->request.status < 300 || out->contact == CONTACT_OURS)
        return false;
    *out = (struct courier_result){.contact = CONTACT_GOOD, .denied = out->denied};
    return true;
}

/** @return NULL: the answer points nowhere */
static const char *find_location(const struct courier *self)
{
    const char *location = NULL;
    (void)curl_easy_getinfo(self->curl, CURLINFO_REDIRECT_URL, &location);
    return location;
}

/** Only 307 and 308 ask for the same request elsewhere; after the others a page of any kind would say 200.
 * @param url  becomes where it goes next */
static bool follow_redirect(const struct courier_request *request, struct bytes *url)
{
    const char *location = find_location(request->courier);
    if ((request->status != 307 && request->status != 308) || !location ||
        !endpoint_may_follow(request->peer, location))
        return false;
    bytes_clear(url);
    bytes_append(url, location, strlen(location) + 1);
    return true;
}

/** Some endpoints quote the request in their refusal. */
static void hide_secrets(const struct courier_request *request, char reason[ENDPOINT_REASON_BYTES])
{
    const char *url = NULL;
    (void)curl_easy_getinfo(request->courier->curl, CURLINFO_EFFECTIVE_URL, &url);
    endpoint_hide(reason, url ? strchr(url, '?') : NULL);
    for (const struct curl_slist *header = request->headers; header; header = header->next)
        if (strncmp(header->data, S3_AUTHORIZATION, strlen(S3_AUTHORIZATION)) != 0)
            endpoint_hide(reason, strchr(header->data, ':'));
}

static const char *describe_answer(const struct courier_request *request, struct arena *arena)
{
    char reason[ENDPOINT_REASON_BYTES], shown[HTTP_CALL_SHOWN_BYTES];
    const char *location = find_location(request->courier);
    endpoint_reason(bytes_span(&request->answer), reason);
    hide_secrets(request, reason);
    if (!location)
        return arena_printf(arena, "it answers %ld%s%s", request->status, reason[0] ? ": " : "", reason);
    http_call_show(location, shown);
    text_disarm(shown);
    return arena_printf(arena, "it answers %ld, a redirect that isn't followed: %s", request->status, shown);
}

/** What an answer means for this segment. @return false: the endpoint takes nothing now */
static bool judge_answer(const struct courier_request *request, struct parcel *parcel, struct arena *arena,
                         struct courier_result *out)
{
    static const long never[] = {400, 405, 410, 411, 413, 414, 415, 422, 451},
                      later[] = {401, 403, 408, 425, 429, 502, 503, 504, 507};
    const long status = request->peer->s3_region
                            ? s3_usual_status(request->status, bytes_span(&request->answer))
                            : request->status;
    curl_off_t pause_s = 0;
    if (status >= 200 && status < 300) {
        parcel->fate = PARCEL_DELIVERED;
        parcel->why = arena_printf(arena, "it answers %ld", status);
        return true;
    }
    parcel->why = describe_answer(request, arena);
    parcel->fate = PARCEL_REFUSED;
    for (size_t i = 0; i < sizeof never / sizeof never[0]; i++)
        if (never[i] == status &&
            !(status == 400 && request->peer->s3_region)) /* S3 also says this of a bucket's settings */
            parcel->fate = PARCEL_NEVER;
    for (size_t i = 0; i < sizeof later / sizeof later[0]; i++)
        if (later[i] == status)
            parcel->fate = PARCEL_BROKEN_OFF;
    if (parcel->fate != PARCEL_BROKEN_OFF)
        return true;
    (void)curl_easy_getinfo(request->courier->curl, CURLINFO_RETRY_AFTER, &pause_s);
    out->retry_after_ms =
        pause_s <= 0 ? 0 : (uint64_t)(pause_s < RETRY_AFTER_S_MAX ? pause_s : RETRY_AFTER_S_MAX) * 1000;
    out->contact = CONTACT_LATER;
    out->denied = out->denied || status == 403;
    text_print(out->why, sizeof out->why, "%s", parcel->why);
    return false;
}

/** @return false: no other one is worth a try now */
static bool put_parcel(struct courier *self, uint32_t patience, struct bytes *url, struct content *content,
                       struct parcel *parcel, struct arena *arena, struct courier_result *out)
{
    const struct courier_request *request = &content->request;
    bool answered = put_content(self, patience, (const char *)url->data, content, out), go_on = true;
    for (uint32_t i = 0; i < REDIRECTS_MAX && answered && follow_redirect(request, url); i++) {
        courier_end(&content->request);
        answered = put_content(self, patience, (const char *)url->data, content, out);
    }
    if (content->damaged) {
        *out = (struct courier_result){.contact = CONTACT_GOOD};
        parcel->fate = PARCEL_MISSING;
        parcel->why = "the store's copy is damaged";
    } else if (content->at < content->segment->bytes && request->status >= 200 && request->status < 300) {
        *out = (struct courier_result){.contact = CONTACT_GOOD};
        parcel->fate = PARCEL_REFUSED;
        parcel->why = "the peer acknowledges what it hasn't got";
    } else {
        go_on = answered && judge_answer(request, parcel, arena, out);
    }
    courier_end(&content->request);
    return go_on;
}

/** An endpoint takes no part of a file, so one begins only when the quota has room for all of it.
 * @return false: it hasn't; the parcel or `out` say what follows */
static bool charge_whole(struct courier *self, struct parcel *parcel, struct courier_result *out)
{
    struct throttle *throttle = self->pace->throttle;
    const uint64_t bytes = parcel->record.segment.bytes;
    struct throttle_view view;
    if (self->charged < bytes)
        self->charged += throttle_charge(throttle, bytes - self->charged, true);
    if (self->charged >= bytes)
        return true;
    throttle_look(throttle, &view);
    if (view.quota > 0 && bytes > view.quota) {
        parcel->fate = PARCEL_NEVER;
        parcel->why =
            "it is larger than the daily quota, and an endpoint takes no parts; raise that, then retry";
        return false;
    }
    if (!throttle_holds(throttle, self->peer, bytes, out->why))
        snprintf(out->why, sizeof out->why, "the quota had no room for the next file");
    parcel->room = (view.quota > view.used ? view.quota - view.used : 0) + self->charged;
    if (parcel->room == 0 || parcel->room >= bytes) {
        out->contact = CONTACT_LATER;
        return false;
    }
    parcel->fate = PARCEL_NO_ROOM; /* smaller ones go on */
    parcel->why = out->why;
    if (self->transfer.sent == 0) /* nothing was heard of the endpoint */
        out->contact = CONTACT_OURS;
    return false;
}

/** @return as put_parcel() */
static bool send_parcel(struct courier *self, uint32_t patience, struct parcel *parcel, struct arena *arena,
                        struct courier_result *out)
{
    const struct segment *segment = &parcel->record.segment;
    struct error error = {0};
    struct bytes url;
    if (!charge_whole(self, parcel, out))
        return parcel->fate == PARCEL_NEVER;
    const int fd = segment_store_read(self->pace->store, segment);
    if (fd < 0 && errno != ENOENT) { /* just now */
        out->contact = CONTACT_LATER;
        snprintf(out->why, sizeof out->why, COURIER_UNOPENED);
        return false;
    }
    if (fd < 0) {
        parcel->fate = PARCEL_MISSING;
        parcel->why = "the store's copy is gone, or cut short";
        return true;
    }
    struct content content = {.segment = segment, .fd = fd, .hash = hash_new()};
    /* Object Lock demands a checksum, and not every store that speaks S3 accepts x-amz-checksum-sha256. */
    if (self->pace->settings->peers[self->peer].s3_region)
        (void)content_md5(fd, SEGMENT_STORE_HEAD_BYTES, &self->pace->break_off, content.md5);
    bytes_init(&url, 0);
    const bool go_on =
        endpoint_url(&self->pace->settings->peers[self->peer], segment, &url, &error) == ERROR_OK
            ? put_parcel(self, patience, &url, &content, parcel, arena, out)
            : lack_proof(&error, out);
    bytes_forget(&url);
    hash_free(content.hash);
    close(fd);
    return go_on;
}

/** The endpoint has refused an older file with its name, and would end with that one. */
static bool must_wait(const struct parcels *parcels, size_t place)
{
    const uint64_t name = record_name(&parcels->items[place].record);
    for (size_t i = 0; i < place; i++)
        if (parcels->items[i].fate == PARCEL_REFUSED && record_name(&parcels->items[i].record) == name)
            return true;
    return false;
}

void courier_to_endpoint(struct courier *self, size_t peer, uint32_t patience, struct parcels *parcels,
                         struct courier_result *out)
{
    bool go_on = true, delivered = false;
    CHECK(peer == self->peer, "peer %zu in a transfer to %zu", peer, self->peer);
    for (size_t i = 0; i < parcels->count && go_on; i++) {
        if (must_wait(parcels, i))
            parcels->items[i].why = "an older file with its name comes first";
        else
            go_on = send_parcel(self, patience, &parcels->items[i], &parcels->arena, out);
        delivered = delivered || parcels->items[i].fate == PARCEL_DELIVERED;
    }
    if (out->contact == CONTACT_BROKEN && !delivered) /* it keeps nothing of that: the pauses grow */
        out->contact = CONTACT_NONE;
}
