#include "agent/relay/frame.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/levels.h"

/* Fuzzed by: relay */

#define MEMORY        4096u
#define WHY_BYTES_MAX 400u

static const struct field frame_fields[] = {
    ROW(frame, id, FIELD_BLOB, .required = true, .min = SEGMENT_ID_BYTES, .max = SEGMENT_ID_BYTES),
    ROW(frame, stream, FIELD_NAME, .required = true),
    ROW(frame, name, FIELD_BLOB, .required = true, .min = 1, .max = SEGMENT_NAME_BYTES_MAX),
    ROW(frame, bytes, FIELD_U64, .max = SEGMENT_BYTES_MAX),
    ROW(frame, offset, FIELD_U64, .max = SEGMENT_BYTES_MAX),
    ROW(frame, modified_ms, FIELD_TIME, .level = ADDED_LATER),
};
static const struct schema frame_schema = SCHEMA("relay frame", struct frame, frame_fields);

void frame_agent(const char *agent, uint64_t mark, char out[FRAME_AGENT_LINE_BYTES])
{
    const uint64_t rest = strtoull(agent + FRAME_AGENT_FIXED, NULL, 16);
    snprintf(out, FRAME_AGENT_LINE_BYTES, FRAME_AGENT_HEADER ": %.*s%016" PRIx64, (int)FRAME_AGENT_FIXED,
             agent, rest ^ mark);
}

void frame_write(const struct frame *frame, struct bytes *out)
{
    uint8_t length[2];
    SCOPED_BYTES(head, FRAME_HEAD_BYTES_MAX);
    schema_pack(&frame_schema, frame, &head);
    CHECK(!head.overflow, "a frame's head has bounds");
    put_u16(length, (uint16_t)head.length);
    bytes_append(out, length, sizeof length);
    bytes_append(out, head.data, head.length);
}

/* --- reading --- */

void frame_reader_init(struct frame_reader *self)
{
    *self = (struct frame_reader){0};
    arena_init(&self->arena, MEMORY);
    bytes_init(&self->head, FRAME_HEAD_BYTES_MAX + 2);
}

void frame_reader_done(struct frame_reader *self)
{
    bytes_done(&self->head);
    arena_done(&self->arena);
}

static void advance(struct span *data, size_t length)
{
    data->data = (const uint8_t *)data->data + length;
    data->bytes -= length;
}

/** Collects the head. @return whether it is whole */
static bool collect(struct frame_reader *self, struct span *data)
{
    while (data->bytes > 0) {
        const size_t wanted = self->head.length < 2 ? 2 : 2 + (size_t)get_u16(self->head.data);
        const size_t missing = wanted - self->head.length;
        const size_t taken = missing < data->bytes ? missing : data->bytes;
        bytes_append(&self->head, data->data, taken);
        advance(data, taken);
        if (self->head.overflow ||
            (self->head.length >= 2 && self->head.length == 2 + (size_t)get_u16(self->head.data)))
            return true;
    }
    return false;
}

static enum error_code read_head(struct frame_reader *self, struct error *error)
{
    arena_clear(&self->arena);
    if (self->head.overflow || get_u16(self->head.data) > FRAME_HEAD_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "the head of a frame is longer than %u bytes",
                         FRAME_HEAD_BYTES_MAX);
    if (++self->count > FRAMES_MAX)
        return error_set(error, ERROR_TOO_BIG, "a request has more than %u frames", FRAMES_MAX);
    if (schema_unpack(&frame_schema, span_of(self->head.data + 2, self->head.length - 2), &self->arena,
                      &self->frame, error) != ERROR_OK)
        return error->code;
    if (self->frame.offset > self->frame.bytes)
        return error_set(error, ERROR_CORRUPT, "a frame begins behind its segment's end");
    self->left = self->frame.bytes - self->frame.offset;
    self->reading = true;
    bytes_clear(&self->head);
    return ERROR_OK;
}

enum error_code frame_next(struct frame_reader *self, struct span *data, enum frame_event *event,
                           struct span *content, struct error *error)
{
    *event = FRAME_MORE;
    if (self->reading && self->left == 0) {
        self->reading = false;
        *event = FRAME_END;
    } else if (self->reading && data->bytes > 0) {
        const size_t taken = self->left < data->bytes ? (size_t)self->left : data->bytes;
        *content = span_of(data->data, taken);
        advance(data, taken);
        self->left -= taken;
        *event = FRAME_CONTENT;
    } else if (!self->reading && collect(self, data)) {
        if (read_head(self, error) != ERROR_OK)
            return error->code;
        *event = FRAME_HEAD;
    }
    return ERROR_OK;
}

/* --- receipts --- */

struct receipts {
    const struct receipt *items;
    size_t count;
};

static const char *const outcomes[RECEIPT_OUTCOMES] = {"wanted", "arrived", "later", "damaged", "never"};

static const struct field receipt_fields[] = {
    ROW(receipt, outcome, FIELD_ENUM, .names = outcomes, .names_count = RECEIPT_OUTCOMES),
    ROW(receipt, proof, FIELD_BLOB, .max = FRAME_PROOF_BYTES),
    ROW(receipt, held, FIELD_U64, .max = SEGMENT_BYTES_MAX),
    ROW(receipt, why, FIELD_TEXT, .max = WHY_BYTES_MAX),
};
static const struct schema receipt_schema = SCHEMA("relay receipt", struct receipt, receipt_fields);
static const struct field receipts_fields[] = {
    ROW(receipts, items, FIELD_LIST, .schema = &receipt_schema,
        .count_offset = offsetof(struct receipts, count), .max = FRAMES_MAX),
};
static const struct schema receipts_schema = SCHEMA("relay receipts", struct receipts, receipts_fields);

void receipts_write(const struct receipt *receipts, size_t count, struct bytes *out)
{
    const struct receipts all = {.items = receipts, .count = count};
    schema_pack(&receipts_schema, &all, out);
}

enum error_code receipts_read(struct span text, size_t count, struct arena *arena, const struct receipt **out,
                              struct error *error)
{
    struct receipts all = {0};
    if (schema_unpack(&receipts_schema, text, arena, &all, error) != ERROR_OK)
        return error->code;
    if (all.count != count)
        return error_set(error, ERROR_CORRUPT, "%zu receipts came for %zu segments", all.count, count);
    *out = all.items;
    return ERROR_OK;
}
