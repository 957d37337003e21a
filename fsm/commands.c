/* The command types of all modules, what fsm/ itself asks of the rooms, and the envelope of a logged command.
 *
 * An envelope is one flat msgpack array. Its first three elements have a fixed width, so that a leader can
 * stamp level and time into bytes that are encoded already; the rest goes through a field table like every
 * other record:
 *
 *   99, 9a or 9b  array of 9; of 10 with the credential; of 11 with the token of a preview
 *   01            format
 *   ce LLLLLLLL   level
 *   cf WWWWWWWW.. wall_ms
 *   type, version, request_id, principal, body (bin), source, credential, preview: their shortest form */
#include "fsm/commands.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto/credential_id.h"
#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/preview/preview.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/rollback/safeguards.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/audit_store.h"

/* Fuzzed by: command */

#define ENVELOPE_HEAD_BYTES 16u
#define ENVELOPE_LEVEL_AT   3u
#define ENVELOPE_TIME_AT    8u
#define ENVELOPE_HEAD_COUNT 3u                 /* elements; the tail is a record of its own */
#define COMMAND_VERSION     1u                 /* of every body so far */
#define WALL_MS_MAX         253402300799999ull /* 9999-12-31T23:59:59.999Z: what RFC 3339 can say */

static const uint8_t head_template[ENVELOPE_HEAD_BYTES] = {0x99, FSM_FORMAT, 0xce, 0, 0, 0, 0, 0xcf};

/* --- the table --- */

static const struct command_type *const commands[] = {COMMAND_LIST};

#define COMMAND_COUNT (sizeof commands / sizeof commands[0])

const struct rooms rooms = {
    .access = {.permits = access_permits,
               .is_admin = access_is_admin,
               .break_glass_holds = break_glass_holds,
               .find_affected = roles_find_affected,
               .identify_account = account_identify,
               .covers_attachment = touch_covers_attachment},
    .flags = {.key_is = flag_key_is,
              .is_switch_key = flag_is_switch_key,
              .follow_environments = flag_environments_follow},
    .fleet = {.key_is = host_key_is,
              .count = host_count,
              .follow_environments = restart_follow_environments,
              .permit_raise = restart_permit_raise,
              .permit_environments = settings_permit_environments},
    .preview = {.token = preview_token},
    .rollout = {.count = plan_count,
                .end_staged_changes = flag_plans_follow_entry,
                .safeguards_permit = safeguards_permit},
    .trail = {.append = audit_append},
};

const struct command_type *command_at(uint32_t position)
{
    if (position < COMMAND_COUNT)
        return commands[position];
    const size_t later = position - COMMAND_COUNT;
    return later < fsm_build.command_count ? &fsm_build.commands[later] : NULL;
}

command_handler *command_handler_at(const struct command_type *type, uint32_t level)
{
    const struct command_type *best = type;
    for (uint32_t i = 0; i < fsm_build.command_count; i++) {
        const struct command_type *later = &fsm_build.commands[i];
        if (later->number == type->number && later->level <= level && later->level >= best->level)
            best = later;
    }
    return best->handler;
}

const struct command_type *command_by_type(uint32_t number)
{
    const struct command_type *type = NULL;
    for (uint32_t i = 0; (type = command_at(i)) != NULL; i++)
        if (type->number == number)
            return type;
    return NULL;
}

const struct command_type *command_by_name(const char *name)
{
    const struct command_type *type = NULL;
    for (uint32_t i = 0; (type = command_at(i)) != NULL; i++)
        if (strcmp(type->name, name) == 0)
            return type;
    return NULL;
}

/* --- the envelope --- */

struct envelope { /* its tail */
    uint64_t type, version;
    const char *request_id, *principal;
    struct span body;
    uint32_t source;
    const char *credential, *preview;
};

static const char *const source_names[] = {"orchestrator", "edge", "cli"};

static const struct field envelope_fields[] = {
    ROW(envelope, type, FIELD_U64, .min = 1, .max = UINT32_MAX),
    ROW(envelope, version, FIELD_U64, .min = 1, .max = UINT32_MAX),
    ROW(envelope, request_id, FIELD_TEXT, .max = REQUEST_ID_BYTES_MAX),
    ROW(envelope, principal, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(envelope, body, FIELD_BLOB, .max = COMMAND_BYTES_MAX),
    ROW(envelope, source, FIELD_ENUM, .names = source_names, .names_count = AUDIT_SOURCE_COUNT),
    ROW(envelope, credential, FIELD_TEXT, .max = CREDENTIAL_ID_BYTES - 1, .level = ADDED_LATER),
    ROW(envelope, preview, FIELD_TEXT, .max = PREVIEW_TOKEN_BYTES - 1, .level = ADDED_LATER),
};
static const struct schema envelope_schema = SCHEMA("command", struct envelope, envelope_fields);

static void envelope_check(const uint8_t *bytes, size_t command_bytes)
{
    CHECK(command_bytes > ENVELOPE_HEAD_BYTES && bytes[2] == 0xce && bytes[7] == 0xcf,
          "%zu bytes are not an encoded command", command_bytes);
}

uint32_t command_level(const void *command, size_t command_bytes)
{
    envelope_check(command, command_bytes);
    return get_u32((const uint8_t *)command + ENVELOPE_LEVEL_AT);
}

void command_stamp(void *command, size_t command_bytes, uint64_t wall_ms, uint32_t level)
{
    uint8_t *bytes = command;
    envelope_check(bytes, command_bytes);
    put_u32(bytes + ENVELOPE_LEVEL_AT, level);
    put_u64(bytes + ENVELOPE_TIME_AT, wall_ms);
}

static enum error_code identity_check(const char *request_id, const char *principal, struct error *error)
{
    if (strlen(request_id) > REQUEST_ID_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "request id: %zu bytes, at most %u", strlen(request_id),
                         REQUEST_ID_BYTES_MAX);
    if (principal[0] == '\0' || strlen(principal) > PRINCIPAL_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "principal: %zu bytes is not within 1 .. %u",
                         strlen(principal), PRINCIPAL_BYTES_MAX);
    if (!utf8_valid(request_id, strlen(request_id)) || !utf8_valid(principal, strlen(principal)))
        return error_set(error, ERROR_INVALID, "request id or principal is not UTF-8");
    return ERROR_OK;
}

/** A record's packed array begins with how many elements it has. */
static bool is_tail(uint8_t first)
{
    return first >= 0x96 && first <= 0x98;
}

enum error_code command_encode_from(const struct command_type *type, const struct command_origin *origin,
                                    uint64_t wall_ms, const void *body, struct bytes *out,
                                    struct error *error)
{
    enum error_code code = identity_check(origin->request_id, origin->principal, error);
    if (code != ERROR_OK)
        return code;
    SCOPED_BYTES(packed, 0);
    SCOPED_BYTES(tail, 0);
    schema_pack(type->schema, body, &packed);
    const struct envelope envelope = {
        .type = type->number,
        .version = COMMAND_VERSION,
        .request_id = origin->request_id[0] ? origin->request_id : NULL,
        .principal = origin->principal,
        .body = bytes_span(&packed),
        .source = (uint32_t)origin->source,
        .credential = origin->credential && origin->credential[0] ? origin->credential : NULL,
        .preview = text_given(origin->preview) ? origin->preview : NULL,
    };
    schema_pack(&envelope_schema, &envelope, &tail);
    CHECK(tail.length > 1 && is_tail(tail.data[0]), "a tail that begins with %02x", tail.data[0]);

    const uint32_t body_level = schema_level(type->schema, body),
                   own_level = schema_level(&envelope_schema, &envelope),
                   level = body_level > own_level ? body_level : own_level;
    const size_t total = ENVELOPE_HEAD_BYTES + tail.length - 1;
    if (total > COMMAND_BYTES_MAX) {
        code = error_set(error, ERROR_TOO_BIG, "%s takes %zu bytes, at most %u", type->name, total,
                         COMMAND_BYTES_MAX);
    } else {
        uint8_t head[ENVELOPE_HEAD_BYTES];
        memcpy(head, head_template, sizeof(head));
        head[0] = (uint8_t)(tail.data[0] + ENVELOPE_HEAD_COUNT);
        put_u32(head + ENVELOPE_LEVEL_AT, type->level > level ? type->level : level);
        put_u64(head + ENVELOPE_TIME_AT, wall_ms);
        bytes_append(out, head, sizeof(head));
        bytes_append(out, tail.data + 1, tail.length - 1);
    }
    return code;
}

enum error_code command_encode(const struct command_type *type, const char *request_id, const char *principal,
                               uint64_t wall_ms, const void *body, struct bytes *out, struct error *error)
{
    const struct command_origin origin = {
        .source = AUDIT_ORCHESTRATOR, .request_id = request_id, .principal = principal};
    return command_encode_from(type, &origin, wall_ms, body, out, error);
}

/* --- taking one apart --- */

static enum error_code head_decode(struct span data, struct command *out, struct error *error)
{
    const uint8_t *bytes = data.data;
    if (data.bytes > COMMAND_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "a command of %zu bytes, at most %u", data.bytes,
                         COMMAND_BYTES_MAX);
    if (data.bytes <= ENVELOPE_HEAD_BYTES || !is_tail((uint8_t)(bytes[0] - ENVELOPE_HEAD_COUNT)) ||
        bytes[2] != head_template[2] || bytes[7] != head_template[7])
        return error_set(error, ERROR_INVALID, "%zu bytes that are not a command", data.bytes);
    if (bytes[1] != FSM_FORMAT)
        return error_set(error, ERROR_INVALID, "a command of format %u, this build understands %u", bytes[1],
                         FSM_FORMAT);
    out->level = get_u32(bytes + ENVELOPE_LEVEL_AT);
    out->wall_ms = get_u64(bytes + ENVELOPE_TIME_AT);
    if (out->level == 0 || out->level > FSM_LEVEL)
        return error_set(error, ERROR_INVALID,
                         "a command of level %u, this build understands 1 .. %u: run a newer build",
                         out->level, FSM_LEVEL);
    if (out->wall_ms > WALL_MS_MAX)
        return error_set(error, ERROR_INVALID, "a command of time %" PRIu64 " ms, past the year 9999",
                         out->wall_ms);
    return ERROR_OK;
}

static enum error_code tail_decode(struct span data, struct arena *arena, struct envelope *out,
                                   struct error *error)
{
    const size_t tail_bytes = data.bytes - ENVELOPE_HEAD_BYTES;
    uint8_t *tail = arena_new(arena, tail_bytes + 1);
    tail[0] = (uint8_t)(*(const uint8_t *)data.data - ENVELOPE_HEAD_COUNT);
    memcpy(tail + 1, (const uint8_t *)data.data + ENVELOPE_HEAD_BYTES, tail_bytes);
    if (schema_unpack(&envelope_schema, span_of(tail, tail_bytes + 1), arena, out, error) == ERROR_OK)
        return ERROR_OK;
    if (error)
        error->code = ERROR_INVALID;
    return ERROR_INVALID;
}

enum error_code command_decode(struct span data, struct arena *arena, struct command *out,
                               struct error *error)
{
    struct command command = {0};
    struct envelope envelope = {0};
    enum error_code code = head_decode(data, &command, error);
    if (code == ERROR_OK)
        code = tail_decode(data, arena, &envelope, error);
    if (code != ERROR_OK)
        return code;

    command.type = command_by_type((uint32_t)envelope.type);
    if (!command.type)
        return error_set(error, ERROR_INVALID,
                         "command type %" PRIu64 " is unknown to this build: run a newer build",
                         envelope.type);
    const struct command_type *type = command.type;
    if (envelope.version > COMMAND_VERSION)
        return error_set(error, ERROR_INVALID,
                         "%s of version %" PRIu64 ", this build understands %u: run a newer build",
                         type->name, envelope.version, COMMAND_VERSION);
    command.body = arena_new(arena, type->schema->bytes);
    if (schema_unpack(type->schema, envelope.body, arena, command.body, error) != ERROR_OK) {
        error_prefix(error, "%s", type->name);
        if (error)
            error->code = ERROR_INVALID;
        return ERROR_INVALID;
    }
    command.version = (uint32_t)envelope.version;
    command.source = envelope.source;
    command.request_id = envelope.request_id ? envelope.request_id : "";
    command.principal = envelope.principal;
    command.credential = envelope.credential ? envelope.credential : "";
    command.preview = envelope.preview ? envelope.preview : "";
    command.packed_body = envelope.body;
    *out = command;
    return ERROR_OK;
}

enum error_code command_inspect(struct span command, struct arena *arena, struct command_header *out,
                                struct error *error)
{
    struct command whole;
    const enum error_code code = command_decode(command, arena, &whole, error);
    if (code == ERROR_OK)
        *out = (struct command_header){
            .level = whole.level,
            .type = whole.type->number,
            .version = whole.version,
            .source = whole.source,
            .wall_ms = whole.wall_ms,
            .request_id = whole.request_id,
            .principal = whole.principal,
        };
    return code;
}
