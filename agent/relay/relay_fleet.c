#include "agent/relay/relay_fleet.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "agent/relay/outlook.h"
#include "agent/relay/relay_internal.h"
#include "base/check.h"
#include "base/logger.h"

#define LETTERS_MAX    16u /* the control plane takes no more */
#define ENDS_MAX       16u
#define ENDS_NOTE      "ends"
#define BEGUN_NOTE     "begun" /* the order that was under way last */
#define LETTERS_MEMORY (LETTERS_MAX * 32u * 1024u)
#define LOOK_MS        1000u
#define NOTABLE_MS     60000u /* what has waited less isn't worth a word in the cluster's log */
#define FIGURES_MS_MAX 3600000u
#define DETAIL_BYTES   400u

/* --- what was done --- */

struct end {
    const char *order_id, *detail;
    bool failed;
};
struct ends {
    struct end *items;
    size_t count;
};
static const struct field end_fields[] = {
    ROW(end, order_id, FIELD_TEXT, .required = true, .max = RELAY_ORDER_BYTES - 1),
    ROW(end, failed, FIELD_BOOL),
    ROW(end, detail, FIELD_TEXT, .max = DETAIL_BYTES),
};
/* Not fuzzed as "relay order end": written and read by the agent itself, in a store with checksums */
static const struct schema end_schema = SCHEMA("relay order end", struct end, end_fields);
static const struct field ends_fields[] = {
    ROW(ends, items, FIELD_LIST, .schema = &end_schema, .count_offset = offsetof(struct ends, count),
        .max = ENDS_MAX),
};
/* Not fuzzed as "relay order ends": written and read by the agent itself, in a store with checksums */
static const struct schema ends_schema = SCHEMA("relay order ends", struct ends, ends_fields);

/** The last orders and how they ended, the newest last. */
static void ends_read(struct relay *self, struct arena *arena, struct ends *out)
{
    struct error error = {0};
    *out = (struct ends){0};
    SCOPED_BYTES(text, 0);
    if (ledger_recall(self->ledger, ENDS_NOTE, &text, &error) == ERROR_OK &&
        schema_unpack(&ends_schema, bytes_span(&text), arena, out, &error) != ERROR_OK)
        log_error("relay", "what was ordered is forgotten", "why=\"%s\"", error.message);
}

static void ends_add(struct relay *self, const struct ends *before, const struct end *end)
{
    struct end items[ENDS_MAX];
    struct error error = {0};
    const size_t kept = before->count < ENDS_MAX ? before->count : ENDS_MAX - 1;
    if (kept > 0)
        memcpy(items, before->items + before->count - kept, kept * sizeof *items);
    items[kept] = *end;
    const struct ends ends = {.items = items, .count = kept + 1};
    SCOPED_BYTES(text, 0);
    schema_pack(&ends_schema, &ends, &text);
    if (ledger_note(self->ledger, ENDS_NOTE, bytes_span(&text), &error) != ERROR_OK)
        log_error("relay", "the end of an order can't be kept", "why=\"%s\"", error.message);
}

/* --- orders --- */

/** Whether the peer has it, or will get it without anybody's help. */
static bool is_delivered_or_due(struct relay *self, const struct relay_remote *order)
{
    uint8_t id[SEGMENT_ID_BYTES];
    struct record record;
    struct error error = {0};
    SCOPED_ARENA(arena, 65536);
    const bool found =
        ledger_resolve(self->ledger, order->segment_id, order->peer_id, id, &error) == ERROR_OK &&
        ledger_find(self->ledger, span_of(id, sizeof id), order->peer_id, &arena, &record, &error) ==
            ERROR_OK;
    return found && (record.state == RECORD_ACKED || record_is_open(record.state));
}

/** Nothing is left to do: it was done before a crash, or it goes without that.
 * @param again  this order was begun before. Else there never was such a segment */
static bool is_so_already(struct relay *self, enum relay_order what, const struct relay_remote *order,
                          enum error_code code, bool again)
{
    return (what == RELAY_PURGE && code == ERROR_NOT_FOUND && again) ||
           (what == RELAY_RETRY && code == ERROR_CONFLICT && is_delivered_or_due(self, order));
}

/** @param again  it was begun before, and a crash may have come between it and its end */
static enum error_code begin(struct relay *self, const char *order_id, bool *again, struct error *error)
{
    SCOPED_BYTES(before, 0);
    const enum error_code code = ledger_recall(self->ledger, BEGUN_NOTE, &before, error);
    *again = code == ERROR_OK && span_equal(bytes_span(&before), span_text(order_id));
    *error = (struct error){0};
    return *again ? ERROR_OK : ledger_note(self->ledger, BEGUN_NOTE, span_text(order_id), error);
}

static enum error_code carry_out(struct relay *self, enum relay_order what, const struct relay_remote *order,
                                 json_t **answer, struct error *error)
{
    const struct ledger_choice choice = {.peer = order->peer_id[0] ? order->peer_id : NULL,
                                         .stream = order->stream[0] ? order->stream : NULL,
                                         .until_ms = what == RELAY_PURGE ? order->until_ms : 0};
    return order->until_ms != 0
               ? relay_order_all(self, what, &choice, true, answer, error)
               : relay_order(self, what, order->segment_id, order->peer_id, true, answer, error);
}

void relay_fleet_do(struct relay *self, const struct relay_remote *order)
{
    static const char *const strategies[] = {
        [RELAY_RETRY] = "retry", [RELAY_FORCE] = "force", [RELAY_PURGE] = "purge"};
    struct error error = {0};
    struct ends before;
    json_t *answer = NULL;
    size_t what = 0;
    SCOPED_ARENA(arena, 65536);
    ends_read(self, &arena, &before);
    bool done = false, again = false;
    for (size_t i = 0; i < before.count; i++)
        done = done || strcmp(before.items[i].order_id, order->order_id) == 0;
    while (what < 3 && strcmp(strategies[what], order->strategy) != 0)
        what++;
    enum error_code code = ERROR_OK;
    if (!done && what == 3)
        code = error_set(&error, ERROR_INVALID, "this agent is too old for \"%s\"", order->strategy);
    else if (!done && (code = begin(self, order->order_id, &again, &error)) == ERROR_OK)
        code = carry_out(self, (enum relay_order)what, order, &answer, &error);
    if (!done && code != ERROR_BUSY &&
        code != ERROR_NO_SPACE) { /* these are tried again with the next sync */
        const struct end end = {
            .order_id = order->order_id,
            .failed = code != ERROR_OK && !is_so_already(self, (enum relay_order)what, order, code, again),
            .detail = code == ERROR_OK ? json_string_value(json_object_get(answer, "note"))
                                       : arena_printf(&arena, "%.390s", error.message)};
        log_info("relay", "ordered by the control plane", "strategy=%s segment=%s peer=%s why=\"%s\"",
                 order->strategy, order->segment_id, order->peer_id, error.message);
        ends_add(self, &before, &end);
    }
    json_decref(answer);
}

/* --- the report --- */

static json_t *letters_json(struct relay *self)
{
    struct record *records;
    struct error error = {0};
    size_t count = 0;
    json_t *letters = json_array();
    SCOPED_ARENA(arena, LETTERS_MEMORY);
    if (ledger_list(self->ledger, RECORD_DEADLETTER, LETTERS_MAX, &arena, &records, &count, &error) !=
        ERROR_OK)
        count = 0;
    for (size_t i = 0; i < count; i++) {
        char id[SEGMENT_ID_TEXT_BYTES];
        const struct record *record = &records[i];
        const struct attempt *last =
            record->history_count > 0 ? &record->history[record->history_count - 1] : NULL;
        hex_encode(record->segment.id.data, record->segment.id.bytes, id);
        json_t *letter = json_pack("{s:s, s:s, s:s, s:I, s:s*}", "segment_id", id, "peer_id", record->peer,
                                   "stream", record->segment.stream, "attempts", (json_int_t)record->attempts,
                                   "why", last ? last->why : NULL);
        CHECK(letter, "a dead letter has no JSON form");
        (void)json_array_append_new(letters, letter);
    }
    return letters;
}

static json_t *ends_json(struct relay *self)
{
    struct ends ends;
    json_t *list = json_array();
    SCOPED_ARENA(arena, 65536);
    ends_read(self, &arena, &ends);
    for (size_t i = 0; i < ends.count; i++)
        (void)json_array_append_new(list, json_pack("{s:s, s:b, s:s*}", "order_id", ends.items[i].order_id,
                                                    "failed", ends.items[i].failed, "detail",
                                                    ends.items[i].detail));
    return list;
}

json_t *relay_fleet_report(struct relay *self)
{
    uint64_t counts[RECORD_STATES];
    ledger_counts(self->ledger, counts);
    pthread_mutex_lock(&self->lock);
    const bool suspended = self->orders.suspended != 0, behind = self->behind;
    pthread_mutex_unlock(&self->lock);
    json_t *report = json_pack("{s:I, s:b, s:b, s:o, s:o}", "deadletters",
                               (json_int_t)counts[RECORD_DEADLETTER], "suspended", suspended, "behind",
                               behind, "letters", letters_json(self), "ends", ends_json(self));
    CHECK(report, "the relay's report has no JSON form");
    pthread_mutex_lock(&self->lock);
    json_t *figures = json_deep_copy(self->told.figures);
    pthread_mutex_unlock(&self->lock);
    if (figures)
        (void)json_object_update_new(report, figures);
    return report;
}

/* --- when it changes ---
 *
 * Each change is an entry in the cluster's log, and figures change all the time. So they are told with each new trouble,
 * and else more seldom the longer files have waited. */

static json_t *time_text(uint64_t wall_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(wall_ms, text);
    return json_string(text);
}

static json_t *peer_json(const char *name, const struct outlook *peer)
{
    json_t *json = json_pack(
        "{s:s, s:b, s:b, s:I, s:I, s:I, s:I, s:o*, s:s*}", "peer_id", name, "stalled", peer->stalled,
        "denied", peer->denied, "files", (json_int_t)peer->files, "bytes", (json_int_t)peer->bytes,
        "bytes_per_second", (json_int_t)peer->bytes_per_second, "seconds_left",
        (json_int_t)(peer->seconds_left == OUTLOOK_UNKNOWN ? 0 : peer->seconds_left), "oldest_at",
        peer->oldest_ms > 0 ? time_text(peer->oldest_ms) : NULL, "why", peer->why[0] ? peer->why : NULL);
    CHECK(json, "a peer's figures have no JSON form");
    return json;
}

/** @param flags  gets a bit more for each thing that is told at once @param lasts_ms  how long the figures will do
 * @return NULL: there is nothing to say */
static json_t *gather_figures(struct relay *self, uint64_t *flags, uint64_t *lasts_ms)
{
    const uint64_t wall_ms = clock_utc_ms(), alert_ms = self->settings->alert_seconds * 1000;
    const uint64_t notable_ms = alert_ms < NOTABLE_MS ? alert_ms : NOTABLE_MS;
    json_t *peers = json_array();
    struct inbox_room room;
    *lasts_ms = FIGURES_MS_MAX;
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        struct outlook peer;
        outlook_of(self, i, &peer);
        const uint64_t age_ms = peer.oldest_ms > 0 && peer.oldest_ms < wall_ms ? wall_ms - peer.oldest_ms : 0;
        const bool notable = peer.stalled || peer.denied || age_ms >= notable_ms;
        const uint64_t wanted_ms = peer.bytes_per_second > 0 ? peer.seconds_left * 1000 / 8 : age_ms / 4;
        *flags = *flags << 3 | (uint64_t)notable << 2 | (uint64_t)peer.stalled << 1 | peer.denied;
        if (!notable)
            continue;
        (void)json_array_append_new(peers, peer_json(self->settings->peers[i].name, &peer));
        if (peer.files > 0 && wanted_ms < *lasts_ms)
            *lasts_ms = wanted_ms > notable_ms ? wanted_ms : notable_ms;
    }
    outlook_of_inbox(self->settings, &room);
    *flags = *flags << 1 | room.low;
    json_t *figures = json_array_size(peers) == 0 && !room.low
                          ? NULL
                          : json_pack("{s:O, s:b, s:o}", "peers", peers, "inbox_low", room.low, "figures_at",
                                      time_text(wall_ms));
    json_decref(peers);
    return figures;
}

bool relay_fleet_changed(struct relay *self)
{
    struct relay_told *told = &self->told;
    const uint64_t now_ms = ledger_now_ms(self->ledger);
    uint64_t counts[RECORD_STATES], lasts_ms;
    if (now_ms < told->look_ms)
        return false;
    told->look_ms = now_ms + LOOK_MS;
    ledger_counts(self->ledger, counts);
    pthread_mutex_lock(&self->lock);
    uint64_t flags = (uint64_t)(self->orders.suspended != 0) << 1 | self->behind;
    pthread_mutex_unlock(&self->lock);
    json_t *figures = gather_figures(self, &flags, &lasts_ms);
    const bool renewed = flags != told->flags || (figures && now_ms >= told->at_ms + lasts_ms);
    const bool changed = renewed || counts[RECORD_DEADLETTER] != told->deadletters;
    told->deadletters = counts[RECORD_DEADLETTER];
    if (renewed) {
        told->flags = flags;
        told->at_ms = now_ms;
        pthread_mutex_lock(&self->lock);
        json_t *older = told->figures;
        told->figures = figures;
        figures = older;
        pthread_mutex_unlock(&self->lock);
    }
    json_decref(figures);
    return changed;
}
