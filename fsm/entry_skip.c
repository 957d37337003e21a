/* One committed entry that no node survives, and that `autonomyd recover skip-entry` made a refused one.
 *
 * On each node that was told, entry.skip stands in the log in the entry's place. It is made of nothing but the entry,
 * so that all of them come to the same digest, whatever the operator typed on which node. Who did it and why follows
 * as a command of its own, entry.skipped, and finds the nodes that weren't told: they stop.
 *
 * Both hold at every level: a cluster that has to be saved can't raise its level first. */
#include "fsm/entry_skip.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "fsm/commands.h"

/* Fuzzed by: command */

#define COMMAND_NAME_BYTES 64u

struct entry_skip {
    const char *command; /* what it was */
    struct span digest;  /* SHA-256 of the entry's content */
};
static const struct field skip_fields[] = {
    ROW(entry_skip, command, FIELD_TEXT, .required = true, .max = COMMAND_NAME_BYTES),
    ROW(entry_skip, digest, FIELD_BLOB, .required = true, .max = DIGEST_BYTES),
};
static const struct schema skip_schema = SCHEMA("entry.skip", struct entry_skip, skip_fields);

static const struct field skipped_fields[] = {
    ROW(entry_skipped, index, FIELD_U64, .required = true, .min = 1),
    ROW(entry_skipped, node, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX, .help = "that tells of it"),
    ROW(entry_skipped, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema skipped_schema = SCHEMA("entry.skipped", struct entry_skipped, skipped_fields);

enum error_code entry_skip_make(struct span entry, struct arena *arena, struct entry_skip_about *about,
                                struct bytes *out, struct error *error)
{
    struct command_header header;
    uint8_t digest[DIGEST_BYTES];
    enum error_code code = command_inspect(entry, arena, &header, error);
    if (code != ERROR_OK)
        return code;
    const struct command_type *skip = &entry_skip_command, *type = command_by_type(header.type);
    hash_once(entry.data, entry.bytes, digest);
    *about = (struct entry_skip_about){.command = type->name,
                                       .principal = header.principal,
                                       .request_id = header.request_id ? header.request_id : "",
                                       .wall_ms = header.wall_ms,
                                       .skipped = type == skip};
    if (about->skipped)
        return ERROR_OK;
    const size_t start = out->length;
    const struct entry_skip body = {.command = type->name, .digest = span_of(digest, sizeof digest)};
    const struct command_origin origin = {.source = (enum audit_source)header.source,
                                          .request_id = about->request_id,
                                          .principal = header.principal};
    code = command_encode_from(skip, &origin, header.wall_ms, &body, out, error);
    if (code == ERROR_OK)
        command_stamp(out->data + start, out->length - start, header.wall_ms, header.level);
    return code;
}

static struct store_key skipped_key(uint64_t index)
{
    return store_key_u64('i', index);
}

bool entry_was_skipped(struct reader reader, uint64_t index)
{
    const struct store_key key = skipped_key(index);
    return reader_has(reader, &key);
}

static void skip_apply(struct apply *apply, const void *data)
{
    const struct entry_skip *body = data;
    char digest[2 * DIGEST_BYTES + 1];
    const struct store_key key = skipped_key(apply->index);
    hex_encode(body->digest.data, body->digest.bytes, digest);
    struct field_pair fields[] = {{"command", body->command}, {"sha256", digest}};
    store_put(apply->store, &key, span_of(NULL, 0));
    apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                               .outcome = AUDIT_DENIED,
                                               .event_name = EVENT_SYSTEM_ENTRY_SKIPPED,
                                               .action = "skip",
                                               .resource_type = "log_entry",
                                               .resource = apply_number(apply, apply->index),
                                               .fields = fields,
                                               .field_count = sizeof fields / sizeof fields[0]});
}

const struct command_type entry_skip_command = {
    .number = 98,
    .name = "entry.skip",
    .schema = &skip_schema,
    .handler = skip_apply,
    .permission = PERMISSION_SYSTEM,
    .safety = COMMAND_TERMINAL,
};

static void skipped_apply(struct apply *apply, const void *data)
{
    const struct entry_skipped *body = data;
    if (!entry_was_skipped(apply_reader(apply), body->index)) {
        struct error error = {0};
        store_fail(
            apply->store,
            (error_set(&error, ERROR_DENIED,
                       "entry %" PRIu64 " was skipped on %s, and applied here, since this node wasn't told",
                       body->index, body->node),
             &error));
        return;
    }
    struct field_pair fields[] = {{"node", body->node}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                               .event_name = EVENT_SYSTEM_ENTRY_SKIPPED,
                                               .action = "skip",
                                               .reason = body->reason,
                                               .resource_type = "log_entry",
                                               .resource = apply_number(apply, body->index),
                                               .fields = fields,
                                               .field_count = sizeof fields / sizeof fields[0]});
}

const struct command_type entry_skipped_command = {
    .number = 99,
    .name = "entry.skipped",
    .schema = &skipped_schema,
    .handler = skipped_apply,
    .permission = PERMISSION_SYSTEM,
    .safety = COMMAND_TERMINAL,
};
