#include "agent/sync/sync_answer.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "agent/flags/flags_base.h"
#include "base/amount.h"
#include "base/evaluation/flag_file.h"
#include "base/hash.h"
#include "base/levels.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define AFTER_MS_MAX      3600000u
#define ELEMENT_BYTES_MAX (256u * 1024u) /* an offer, an order or a revision */

/* --- the answer --- */

struct offer_record {
    const char *offer_id, *name, *version, *url, *signature, *from;
    struct span sha256;
    uint32_t action, shadow;
    bool at_once, remove, is_older, no_rollback, immediate, final, has_run, retry, abort, despite_drain,
        despite_window, confine;
    struct lease_terms lease;
};
struct restart_order_record {
    const char *restart_id, *name, *revision;
    uint64_t healthy_seconds;
    bool awaits_rate, at_once, despite_drain, despite_window;
    struct lease_terms lease;
};
struct relay_order_record {
    const char *order_id, *segment_id, *peer_id, *strategy, *stream;
    uint64_t until_ms;
    bool every_peer;
};
struct answer_record {
    const char *history, *ahead, *labels;
    bool flags_to_compare;
    uint32_t maintenance;
    struct seen seen;
    const char *hold;
    uint64_t sync_after_ms;
    struct offer_record *offers, *prefetches;
    size_t offer_count, prefetch_count;
    struct restart_order_record *restarts;
    size_t restart_count;
    struct one_off_order *runs;
    struct stop_order *stops;
    size_t run_count, stop_count;
    struct revision *settings;
    size_t settings_count;
    uint64_t node_level, level;
    struct relay_order_record *relay_orders;
    size_t relay_order_count;
    struct span staged;
    const char *flags;
    bool flags_killed_only, stale, stay, remembered;
    const char **canary_of, **settings_canary_of, **no_way_back;
    size_t no_way_back_count;
    size_t canary_count, settings_canary_count;
    struct span order;
    const char *zone, *members_tag, *switch_tag, *notice_tag, *file_tag;
    const char **members, **rollbacks, **withdrawn;
    size_t member_count, rollback_count, withdrawn_count;
    uint64_t staged_count, asked;
    struct log_question log_question;
};

static const char *const actions[] = {"activate", "revert"};

static const struct field offer_fields[] = {
    ROW(offer_record, offer_id, FIELD_TEXT, .required = true, .max = OFFER_ID_BYTES - 1),
    ROW(offer_record, name, FIELD_NAME, .required = true),
    ROW(offer_record, version, FIELD_TEXT, .required = true, .max = ARTIFACT_VERSION_BYTES_MAX),
    ROW(offer_record, url, FIELD_TEXT, .max = OFFER_URL_BYTES - 1),
    ROW(offer_record, sha256, FIELD_BLOB, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(offer_record, signature, FIELD_TEXT, .max = SIGNATURE_TEXT_BYTES - 1),
    ROW(offer_record, action, FIELD_ENUM, .required = true, .names = actions, .names_count = 2),
    ROW(offer_record, at_once, FIELD_BOOL),
    ROW(offer_record, remove, FIELD_BOOL),
    ROW(offer_record, is_older, FIELD_BOOL),
    ROW(offer_record, no_rollback, FIELD_BOOL),
    ROW(offer_record, from, FIELD_TEXT, .max = ARTIFACT_VERSION_BYTES_MAX),
    ROW(offer_record, immediate, FIELD_BOOL),
    ROW(offer_record, final, FIELD_BOOL),
    ROW(offer_record, has_run, FIELD_BOOL),
    ROW(offer_record, retry, FIELD_BOOL),
    ROW(offer_record, abort, FIELD_BOOL),
    ROW(offer_record, despite_drain, FIELD_BOOL),
    ROW(offer_record, despite_window, FIELD_BOOL),
    ROW(offer_record, confine, FIELD_BOOL),
    ROW(offer_record, shadow, FIELD_ENUM, .names = shadow_names, .names_count = SHADOW_COUNT),
    ROW_AS(offer_record, lease.is_needed, "needs_lease", FIELD_BOOL),
    ROW_AS(offer_record, lease.granted, "lease", FIELD_U64),
};
static const struct schema offer_schema = SCHEMA("offer", struct offer_record, offer_fields);

static const struct field prefetch_fields[] = {
    ROW(offer_record, name, FIELD_NAME, .required = true),
    ROW(offer_record, version, FIELD_TEXT, .required = true, .max = ARTIFACT_VERSION_BYTES_MAX),
    ROW(offer_record, url, FIELD_TEXT, .required = true, .max = OFFER_URL_BYTES - 1),
    ROW(offer_record, sha256, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(offer_record, signature, FIELD_TEXT, .max = SIGNATURE_TEXT_BYTES - 1),
};
static const struct schema prefetch_schema = SCHEMA("prefetch", struct offer_record, prefetch_fields);

static const struct field restart_fields[] = {
    ROW(restart_order_record, restart_id, FIELD_TEXT, .required = true, .max = OFFER_ID_BYTES - 1),
    ROW(restart_order_record, name, FIELD_NAME, .required = true),
    ROW(restart_order_record, healthy_seconds, FIELD_U64, .max = UINT32_MAX),
    ROW(restart_order_record, awaits_rate, FIELD_BOOL),
    ROW(restart_order_record, revision, FIELD_NAME, .max = REVISION_ID_BYTES - 1),
    ROW(restart_order_record, at_once, FIELD_BOOL),
    ROW(restart_order_record, despite_drain, FIELD_BOOL),
    ROW(restart_order_record, despite_window, FIELD_BOOL),
    ROW_AS(restart_order_record, lease.is_needed, "needs_lease", FIELD_BOOL),
    ROW_AS(restart_order_record, lease.granted, "lease", FIELD_U64),
};
static const struct schema restart_schema =
    SCHEMA("restart order", struct restart_order_record, restart_fields);

static const struct field relay_order_fields[] = {
    ROW(relay_order_record, order_id, FIELD_TEXT, .required = true, .max = RELAY_ORDER_BYTES - 1),
    ROW(relay_order_record, segment_id, FIELD_NAME, .required = true),
    ROW(relay_order_record, peer_id, FIELD_NAME, .required = true),
    ROW(relay_order_record, strategy, FIELD_TEXT, .required = true, .max = 15),
    ROW_AS(relay_order_record, until_ms, "until", FIELD_TIME),
    ROW(relay_order_record, stream, FIELD_NAME),
    ROW(relay_order_record, every_peer, FIELD_BOOL),
};
static const struct schema relay_order_schema =
    SCHEMA("relay order", struct relay_order_record, relay_order_fields);

static const struct field seen_fields[] = {
    ROW(seen, cluster_id, FIELD_TEXT, .required = true, .max = 64),
    ROW(seen, generation, FIELD_U64),
    ROW(seen, index, FIELD_U64),
};
static const struct schema seen_schema = SCHEMA("seen", struct seen, seen_fields);

static const struct field answer_fields[] = {
    ROW_AS(answer_record, seen.cluster_id, "cluster_id", FIELD_TEXT, .required = true, .max = 64),
    ROW_AS(answer_record, seen.generation, "generation", FIELD_U64),
    ROW_AS(answer_record, seen.index, "index", FIELD_U64),
    ROW(answer_record, hold, FIELD_TEXT, .max = 4096),
    ROW(answer_record, sync_after_ms, FIELD_U64, .max = AFTER_MS_MAX),
    ROW(answer_record, offers, FIELD_LIST, .schema = &offer_schema,
        .count_offset = offsetof(struct answer_record, offer_count), .max = OFFERS_MAX),
    ROW(answer_record, prefetches, FIELD_LIST, .schema = &prefetch_schema,
        .count_offset = offsetof(struct answer_record, prefetch_count), .max = OFFERS_MAX),
    ROW(answer_record, relay_orders, FIELD_LIST, .schema = &relay_order_schema,
        .count_offset = offsetof(struct answer_record, relay_order_count), .max = RELAY_ORDERS_MAX),
    ROW(answer_record, flags, FIELD_TEXT, .max = FLAG_FILE_BYTES_MAX),
    ROW(answer_record, flags_killed_only, FIELD_BOOL),
    ROW(answer_record, restarts, FIELD_LIST, .schema = &restart_schema,
        .count_offset = offsetof(struct answer_record, restart_count), .max = OFFERS_MAX),
    ROW(answer_record, settings, FIELD_LIST, .schema = &revision_schema,
        .count_offset = offsetof(struct answer_record, settings_count), .max = OFFERS_MAX),
    ROW(answer_record, runs, FIELD_LIST, .schema = &one_off_order_schema,
        .count_offset = offsetof(struct answer_record, run_count), .max = OFFERS_MAX),
    ROW(answer_record, stops, FIELD_LIST, .schema = &stop_order_schema,
        .count_offset = offsetof(struct answer_record, stop_count), .max = OFFERS_MAX),
    ROW(answer_record, labels, FIELD_TEXT, .max = 65536),
    ROW(answer_record, node_level, FIELD_U64),
    ROW(answer_record, level, FIELD_U64),
    ROW(answer_record, stale, FIELD_BOOL),
    ROW(answer_record, stay, FIELD_BOOL),
    ROW(answer_record, remembered, FIELD_BOOL),
    ROW(answer_record, staged, FIELD_VALUE, .max = FLAG_FILE_BYTES_MAX),
    ROW(answer_record, canary_of, FIELD_TEXTS, .count_offset = offsetof(struct answer_record, canary_count),
        .max = OFFERS_MAX),
    ROW(answer_record, settings_canary_of, FIELD_TEXTS,
        .count_offset = offsetof(struct answer_record, settings_canary_count), .max = OFFERS_MAX),
    ROW(answer_record, no_way_back, FIELD_TEXTS,
        .count_offset = offsetof(struct answer_record, no_way_back_count), .max = OFFERS_MAX),
    ROW(answer_record, order, FIELD_VALUE, .max = FLAG_KILLED_BYTES_MAX),
    ROW(answer_record, zone, FIELD_TEXT, .max = NAME_BYTES_MAX),
    ROW(answer_record, members, FIELD_TEXTS, .count_offset = offsetof(struct answer_record, member_count),
        .max = NODES_MAX),
    ROW(answer_record, members_tag, FIELD_TEXT, .max = SYNC_TAG_BYTES - 1),
    ROW(answer_record, switch_tag, FIELD_TEXT, .max = SYNC_TAG_BYTES - 1),
    ROW(answer_record, notice_tag, FIELD_TEXT, .max = SYNC_TAG_BYTES - 1),
    ROW(answer_record, file_tag, FIELD_TEXT, .max = SYNC_TAG_BYTES - 1),
    ROW(answer_record, rollbacks, FIELD_TEXTS, .count_offset = offsetof(struct answer_record, rollback_count),
        .max = 2 * OFFERS_MAX),
    ROW(answer_record, withdrawn, FIELD_TEXTS,
        .count_offset = offsetof(struct answer_record, withdrawn_count), .max = 2 * OFFERS_MAX),
    ROW(answer_record, staged_count, FIELD_U64),
    ROW(answer_record, asked, FIELD_U64),
    ROW(answer_record, history, FIELD_TEXT, .max = SYNC_TAG_BYTES - 1),
    ROW(answer_record, ahead, FIELD_TEXT, .max = NAME_BYTES_MAX),
    ROW(answer_record, flags_to_compare, FIELD_BOOL),
    ROW(answer_record, log_question, FIELD_STRUCT, .schema = &log_question_schema),
    ROW(answer_record, maintenance, FIELD_ENUM, .names = maintenance_order_names,
        .names_count = MAINTENANCE_ORDER_COUNT),
};
static const struct schema answer_schema = SCHEMA("answer", struct answer_record, answer_fields);

static void leave_known(json_t *json, const struct schema *schema, struct error *unread);

/** One offer or order that can't be read keeps the others from nobody. */
static void leave_readable(json_t *list, const struct field *field, struct error *unread)
{
    union {
        struct offer_record offer;
        struct restart_order_record restart;
        struct relay_order_record order;
        struct revision revision;
        struct one_off_order one_off;
        struct stop_order stop;
    } record;
    for (size_t i = json_array_size(list); i-- > 0;) {
        json_t *element = json_array_get(list, i);
        struct error error = {0};
        SCOPED_ARENA(arena, ELEMENT_BYTES_MAX);
        leave_known(element, field->schema, unread);
        if (i >= field->max)
            (void)error_set(&error, ERROR_TOO_BIG, "there are more than %" PRIu64, (uint64_t)field->max);
        else
            (void)!schema_from_json(field->schema, element, &arena, &record, &error);
        if (error.code != ERROR_OK) {
            *unread = error;
            (void)error_prefix(unread, "%s %zu", field->schema->name, i + 1);
            json_array_remove(list, i);
        }
    }
}

/** Takes away what a newer control plane says besides, and what nobody here can read. @param unread  gets the reason */
static void leave_known(json_t *json, const struct schema *schema, struct error *unread)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(json, next, key, value)
    {
        const struct field *field = schema_field(schema, key);
        if (!field)
            (void)json_object_del(json, key);
        else if (field->type == FIELD_LIST &&
                 field->schema != &setting_schema) /* a revision is whole, or left out */
            leave_readable(value, field, unread);
        else if (field->type == FIELD_STRUCT)
            leave_known(value, field->schema, unread);
    }
}

#define COPY(place, text) ((void)snprintf(place, sizeof(place), "%s", (text) ? (text) : ""))

static enum offer_direction find_direction(const struct offer_record *record)
{
    if (record->action == 1)
        return DIRECTION_ROLLBACK;
    if (record->at_once)
        return record->is_older ? DIRECTION_ESCAPE_BACKWARD : DIRECTION_ESCAPE_FORWARD;
    return record->is_older ? DIRECTION_BACKWARD : DIRECTION_FORWARD;
}

static void offer_of(const struct offer_record *record, struct offer *out)
{
    *out = (struct offer){.direction = find_direction(record),
                          .remove = record->remove,
                          .no_rollback = record->no_rollback,
                          .is_immediate = record->immediate,
                          .is_final = record->final,
                          .has_run = record->has_run,
                          .is_retry = record->retry,
                          .aborts = record->abort,
                          .confines = record->confine,
                          .shadow = record->shadow,
                          .lease = record->lease,
                          .despite_drain = record->despite_drain,
                          .despite_window = record->despite_window};
    COPY(out->from, record->from);
    COPY(out->offer_id, record->offer_id);
    COPY(out->name, record->name);
    COPY(out->url, record->url);
    COPY(out->release.version, record->version);
    COPY(out->release.signature, record->signature);
    if (record->sha256.bytes > 0)
        hex_encode(record->sha256.data, record->sha256.bytes, out->release.sha256);
}

/* An artifact with an offer gets none. */
static void take_prefetches(const struct answer_record *record, struct sync_answer *out)
{
    out->prefetch_count = 0;
    for (size_t i = 0; i < record->prefetch_count && !record->hold && out->offer_count < OFFERS_MAX; i++) {
        bool is_taken = false;
        for (uint32_t j = 0; j < out->offer_count; j++)
            is_taken |= strcmp(out->offers[j].name, record->prefetches[i].name) == 0;
        if (is_taken)
            continue;
        offer_of(&record->prefetches[i], &out->offers[out->offer_count]);
        out->offers[out->offer_count++].is_prefetch = true;
        out->prefetch_count++;
    }
}

/* From level 8 on, `healthy_seconds` is only for agents of 0.7.0. */
static void take_restarts(const struct answer_record *record, struct sync_answer *out)
{
    out->stops = record->stops;
    out->stop_count = record->stop_count;
    out->one_offs = record->runs;
    out->one_off_count = record->hold ? 0 : record->run_count;
    out->revisions = record->settings;
    out->revision_count = record->hold ? 0 : record->settings_count;
    out->restart_count = record->hold ? 0 : (uint32_t)record->restart_count;
    for (uint32_t i = 0; i < out->restart_count; i++) {
        COPY(out->restarts[i].name, record->restarts[i].name);
        COPY(out->restarts[i].order.id, record->restarts[i].restart_id);
        out->restarts[i].order.healthy_seconds =
            record->level >= LEVEL_8 ? 0 : amount_max(record->restarts[i].healthy_seconds, 1);
        out->restarts[i].order.awaits_rate = record->restarts[i].awaits_rate;
        out->restarts[i].order.lease = record->restarts[i].lease;
        out->restarts[i].order.is_urgent = record->restarts[i].at_once;
        out->restarts[i].order.despite_drain = record->restarts[i].despite_drain;
        out->restarts[i].order.despite_window = record->restarts[i].despite_window;
        COPY(out->restarts[i].order.revision, record->restarts[i].revision);
    }
}

static void take_bearings(const struct answer_record *record, struct sync_answer *out)
{
    out->zone = record->zone ? record->zone : "";
    out->members_tag = record->members_tag ? record->members_tag : "";
    out->switch_tag = record->switch_tag ? record->switch_tag : "";
    out->notice_tag = record->notice_tag ? record->notice_tag : "";
    out->file_tag = record->file_tag ? record->file_tag : "";
    out->order = record->order;
    out->members = record->members;
    out->member_count = record->member_count;
    out->staged_count = record->staged_count;
    out->asked = record->asked;
    out->withdrawn = record->withdrawn;
    out->withdrawn_count = record->withdrawn_count < OFFERS_MAX ? record->withdrawn_count : OFFERS_MAX;
    out->rollbacks = record->rollbacks;
    out->rollback_count = record->rollback_count < OFFERS_MAX ? record->rollback_count : OFFERS_MAX;
}

enum error_code sync_read(struct span text, struct arena *arena, struct sync_answer *out, struct error *error)
{
    return sync_read_with_base(text, &(struct flags_base){0}, arena, out, error);
}

enum error_code sync_read_with_base(struct span text, struct flags_base *base, struct arena *arena,
                                    struct sync_answer *out, struct error *error)
{
    struct answer_record record = {0};
    struct error unread = {0};
    json_t *json = NULL;
    if (json_parse(text, &json, error) != ERROR_OK)
        return error->code;
    if (flags_base_expand(base, json, error) != ERROR_OK) {
        json_decref(json);
        return error->code;
    }
    leave_known(json, &answer_schema, &unread);
    const enum error_code code = schema_from_json(&answer_schema, json, arena, &record, error);
    json_decref(json);
    if (code != ERROR_OK)
        return code;
    COPY(out->unread, unread.message);
    out->seen = record.seen;
    out->hold = record.hold;
    out->stale = record.stale;
    out->stay = record.stay;
    out->maintenance = record.maintenance;
    out->remembered = record.remembered;
    out->staged = record.staged;
    out->log_question = record.log_question;
    out->canary_of = record.canary_of;
    out->canary_count = record.canary_count;
    out->settings_canary_of = record.settings_canary_of;
    out->settings_canary_count = record.settings_canary_count;
    out->no_way_back = record.no_way_back;
    out->no_way_back_count = record.no_way_back_count;
    out->sync_after_ms = record.sync_after_ms;
    out->flags = span_text(record.flags && !record.flags_to_compare ? record.flags : "");
    out->reference = span_text(record.flags && record.flags_to_compare ? record.flags : "");
    out->history = record.history ? record.history : "";
    out->is_ahead = record.ahead != NULL;
    out->flags_killed_only = record.flags_killed_only;
    out->offer_count = 0;
    for (size_t i = 0; i < record.offer_count; i++)
        if (!record.hold || record.offers[i].action == 1) /* the way back is always open */
            offer_of(&record.offers[i], &out->offers[out->offer_count++]);
    take_prefetches(&record, out);
    take_restarts(&record, out);
    take_bearings(&record, out);
    out->labels = record.labels;
    out->node_level = record.node_level;
    out->relay_order_count = (uint32_t)record.relay_order_count;
    for (size_t i = 0; i < record.relay_order_count; i++) {
        COPY(out->relay_orders[i].order_id, record.relay_orders[i].order_id);
        COPY(out->relay_orders[i].segment_id, record.relay_orders[i].segment_id);
        COPY(out->relay_orders[i].peer_id,
             record.relay_orders[i].every_peer ? NULL : record.relay_orders[i].peer_id);
        COPY(out->relay_orders[i].stream, record.relay_orders[i].stream);
        out->relay_orders[i].until_ms = record.relay_orders[i].until_ms;
        COPY(out->relay_orders[i].strategy, record.relay_orders[i].strategy);
    }
    return ERROR_OK;
}

json_t *sync_staged(const struct sync_answer *answer)
{
    json_t *staged = NULL;
    if (answer->staged.bytes > 0)
        (void)!value_to_json(answer->staged, &staged, NULL);
    return staged;
}

json_t *sync_order(const struct sync_answer *answer, bool is_second)
{
    json_t *told = NULL;
    if (answer->flags.bytes == 0)
        return NULL;
    json_t *order = json_pack("{s:s, s:I, s:I, s:b}", "cluster_id", answer->seen.cluster_id, "generation",
                              (json_int_t)answer->seen.generation, "index", (json_int_t)answer->seen.index,
                              "is_second", (int)is_second);
    if (answer->order.bytes > 0 && value_to_json(answer->order, &told, NULL) == ERROR_OK)
        json_object_update_new(order, told);
    return order;
}

/* --- what was seen --- */

void seen_pack(const struct seen *seen, struct bytes *out)
{
    schema_pack(&seen_schema, seen, out);
}

enum error_code seen_unpack(struct span packed, struct arena *arena, struct seen *out, struct error *error)
{
    return schema_unpack(&seen_schema, packed, arena, out, error);
}
