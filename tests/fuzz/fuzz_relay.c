/* What the relay reads from other agents, and its own records: refused with a sentence, or within bounds and the same after another trip.
 * Frames are the same however their bytes arrive. */
#include <stdlib.h>
#include <string.h>

#include "agent/relay/courier_s3.h"
#include "agent/relay/endpoint.h"
#include "agent/relay/frame.h"
#include "agent/relay/record.h"
#include "base/net/http_call.h"
#include "fuzz/fuzz.h"

#define MEMORY (16u * 1024u * 1024u)

/** Reads it in pieces, and writes down what was in it. */
static void read_frames(struct span text, size_t piece, struct bytes *out)
{
    struct frame_reader reader;
    struct error error = {0};
    enum error_code code = ERROR_OK;
    frame_reader_init(&reader);
    for (size_t at = 0; at < text.bytes && code == ERROR_OK; at += piece) {
        struct span data =
            span_of((const char *)text.data + at, at + piece < text.bytes ? piece : text.bytes - at);
        enum frame_event event = FRAME_HEAD;
        while (event != FRAME_MORE && code == ERROR_OK) {
            struct span content = {0};
            code = frame_next(&reader, &data, &event, &content, &error);
            if (code != ERROR_OK)
                break;
            if (event == FRAME_HEAD) {
                CHECK(reader.frame.offset <= reader.frame.bytes && name_valid(reader.frame.stream),
                      "a frame");
                frame_write(&reader.frame, out);
            } else if (event == FRAME_CONTENT) {
                bytes_append(out, content.data, content.bytes);
            } else if (event == FRAME_END) {
                bytes_append_text(out, ".");
            }
        }
    }
    if (code != ERROR_OK) {
        check_error(&error, code);
        bytes_append_text(out, "!");
    }
    frame_reader_done(&reader);
}

static void check_frames(struct span text, size_t piece)
{
    struct bytes whole, pieces;
    bytes_init(&whole, 0);
    bytes_init(&pieces, 0);
    read_frames(text, text.bytes, &whole);
    read_frames(text, piece + 1, &pieces);
    CHECK(span_equal(bytes_span(&whole), bytes_span(&pieces)), "%zu and %zu bytes", whole.length,
          pieces.length);
    bytes_done(&pieces);
    bytes_done(&whole);
}

static void check_receipts(struct span text, size_t count, struct arena *arena)
{
    const struct receipt *receipts, *second;
    struct error error = {0};
    struct bytes again;
    const enum error_code code = receipts_read(text, count, arena, &receipts, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
        return;
    }
    bytes_init(&again, 0);
    receipts_write(receipts, count, &again); /* maybe shorter: a length can be written in several ways */
    CHECK(receipts_read(bytes_span(&again), count, arena, &second, &error) == ERROR_OK, "%s", error.message);
    for (size_t i = 0; i < count; i++)
        CHECK(second[i].outcome == receipts[i].outcome && span_equal(second[i].proof, receipts[i].proof) &&
                  second[i].held == receipts[i].held &&
                  strcmp(second[i].why ? second[i].why : "", receipts[i].why ? receipts[i].why : "") == 0,
              "receipt %zu", i);
    bytes_done(&again);
}

/* What a record was written as is read as the same record; one of an older agent gets a mark meanwhile. */
static void check_same_record(struct span text, struct arena *arena)
{
    struct record record;
    struct error error = {0};
    struct bytes again;
    CHECK(record_unpack(text, arena, &record, &error) == ERROR_OK, "%s", error.message);
    bytes_init(&again, 0);
    record_pack(&record, &again);
    CHECK(span_equal(bytes_span(&again), text), "a record of %zu bytes", again.length);
    bytes_done(&again);
}

static void check_record(struct span text, struct arena *arena)
{
    struct record record;
    struct error error = {0};
    struct bytes again, key;
    const char *peer;
    struct span id;
    uint64_t order;
    const enum error_code code = record_unpack(text, arena, &record, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
        return;
    }
    bytes_init(&again, 0);
    bytes_init(&key, 0);
    record_pack(&record, &again);
    check_same_record(bytes_span(&again), arena);
    record_index_key(&record, &key);
    CHECK(record_index_read(bytes_span(&key), &peer, &id, &order) && strcmp(peer, record.peer) == 0 &&
              span_equal(id, record.segment.id),
          "the key of %s", record.peer);
    bytes_done(&key);
    bytes_done(&again);
}

static void check_header(void *headers, const char *line)
{
    CHECK(strchr(line, ':') && !strchr(line, '\n'), "a header of %zu bytes", strlen(line));
    http_call_header(headers, "%s", line);
}

static void check_signing(const char *url, struct curl_slist **headers)
{
    const struct s3_put put = {.url = url, .region = "eu-1", .key = "id:secret", .sha256 = "00"};
    struct error error = {0};
    struct bytes sent;
    bytes_init(&sent, 0);
    if (s3_sign(&put, headers, &sent, &error) == ERROR_OK)
        CHECK(!strpbrk((const char *)sent.data, " \r\n"), "a URL of %zu bytes", sent.length);
    bytes_done(&sent);
}

/* As an endpoint's refusal, as where it redirects to, as a file of headers, and as a path to sign. */
static void check_endpoint_text(struct span text, struct arena *arena)
{
    static const struct relay_peer peer = {.url = "https://hub.example"};
    char reason[ENDPOINT_REASON_BYTES], *copy = arena_new(arena, text.bytes + 1);
    struct error error = {0};
    endpoint_reason(text, reason);
    CHECK(utf8_valid(reason, strlen(reason)) && !strpbrk(reason, "\n\x1b"), "a reason of %zu bytes",
          strlen(reason));
    memcpy(copy, text.data, text.bytes);
    copy[text.bytes] = '\0';
    CHECK(!endpoint_may_follow(&peer, copy) || strncmp(copy, "https://", 8) == 0, "a way from https to http");
    (void)s3_usual_status(400, text);
    const char *url = arena_printf(arena, "https://hub.example/%.*s", (int)strcspn(copy, "\n"), copy);
    struct curl_slist *headers = NULL;
    const enum error_code code = endpoint_headers_parse(copy, check_header, &headers, &error);
    if (code != ERROR_OK)
        check_error(&error, code);
    check_signing(url, &headers);
    curl_slist_free_all(headers);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct arena arena;
    if (length < 2 || length > 65536)
        return 0;
    const struct span rest = span_of(data + 2, length - 2);
    arena_init(&arena, MEMORY);
    if (data[0] == 'f')
        check_frames(rest, data[1]);
    else if (data[0] == 'e')
        check_endpoint_text(rest, &arena);
    else if (data[0] == 'a')
        check_receipts(rest, data[1], &arena);
    else
        check_record(rest, &arena);
    arena_done(&arena);
    return 0;
}
