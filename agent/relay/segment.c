#include "agent/relay/segment.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"

static const struct field fields[] = {
    ROW(segment, id, FIELD_BLOB, .required = true, .min = SEGMENT_ID_BYTES, .max = SEGMENT_ID_BYTES),
    ROW(segment, stream, FIELD_NAME, .required = true),
    ROW(segment, name, FIELD_BLOB, .required = true, .min = 1, .max = SEGMENT_NAME_BYTES_MAX),
    ROW(segment, bytes, FIELD_U64, .max = SEGMENT_BYTES_MAX),
    ROW(segment, digest, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(segment, queued_ms, FIELD_TIME),
    ROW(segment, mark, FIELD_U64),
    ROW(segment, modified_ms, FIELD_TIME),
};
const struct schema segment_schema = SCHEMA("relay segment", struct segment, fields);

bool segment_name_valid(struct span name)
{
    const char *text = name.data;
    size_t folders = 0;
    bool begins = true; /* a part does, here */
    for (size_t i = 0; i < name.bytes; i++) {
        if (text[i] == '\0' || (begins && (text[i] == '.' || text[i] == '/')))
            return false;
        begins = text[i] == '/';
        folders += begins;
    }
    return !begins && folders <= SEGMENT_FOLDERS_MAX && name.bytes <= SEGMENT_NAME_BYTES_MAX;
}

void segment_identify(const char *stream, struct span name, const uint8_t digest[DIGEST_BYTES],
                      uint8_t out[SEGMENT_ID_BYTES])
{
    struct hash *hash = hash_new();
    hash_update(hash, stream, strlen(stream) + 1); /* neither has a NUL, so nothing can move between them */
    hash_update(hash, name.data, name.bytes);
    hash_update(hash, "", 1);
    hash_update(hash, digest, DIGEST_BYTES);
    hash_finish(hash, out);
    hash_free(hash);
}

void segment_identify_event(const uint8_t kind[SEGMENT_ID_BYTES], struct span event,
                            uint8_t out[SEGMENT_ID_BYTES])
{
    struct hash *hash = hash_new();
    hash_update(hash, kind, SEGMENT_ID_BYTES);
    hash_update(hash, event.data, event.bytes);
    hash_finish(hash, out);
    hash_free(hash);
}

static struct span copy(struct span from, struct arena *arena)
{
    return span_of(arena_text(arena, from.data, from.bytes), from.bytes);
}

struct segment segment_copy(const struct segment *from, struct arena *arena)
{
    struct segment out = *from;
    out.id = copy(from->id, arena);
    out.stream = arena_text(arena, from->stream, strlen(from->stream));
    out.name = copy(from->name, arena);
    out.digest = copy(from->digest, arena);
    return out;
}

void segment_name_show(struct span name, char *out, size_t bytes)
{
    snprintf(out, bytes, "%.*s", (int)name.bytes, (const char *)name.data);
    utf8_mend(out);
    text_disarm(out);
    for (char *at = out; (at = strchr(at, '\n')); at++)
        *at = '?';
}
