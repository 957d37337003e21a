/* What is never sent because the settings say so: `keep: newest` and `when_full: drop_oldest`.
 *
 * The record stays, as `dropped`, and is written before the content goes. So operators see what it was, and a copy that a
 * crash has left isn't taken for a new file. */
#include <inttypes.h>
#include <string.h>

#include "agent/relay/ledger_internal.h"
#include "base/check.h"
#include "base/logger.h"

#define DROPS_MAX   256u   /* segments in one write */
#define TELL_MS     60000u /* between two warnings */
#define REST_FACTOR 10u    /* a search in vain isn't repeated for so many times as long as it took */
#define FOUND_MS    1000u  /* so long the drafts of a batch rely on one search */

#define FOR_ROOM "the store was full, and is set to when_full: drop_oldest"

/** One write. */
struct drops {
    struct change change;
    uint8_t ids[DROPS_MAX][SEGMENT_ID_BYTES];
    size_t count;
    struct arena arena;
    struct error error;
};

static void drops_begin(struct drops *self, struct ledger *ledger)
{
    self->change = change_begin(ledger);
    self->count = 0;
    self->error = (struct error){0};
    arena_init(&self->arena, 2 * LEDGER_MEMORY);
}

static void drop_record(struct drops *self, struct record *record, const char *why)
{
    const uint64_t wall_ms = clock_wall_ms(&self->change.ledger->clock);
    record_begin(record, wall_ms, &self->arena);
    record_end(record, wall_ms, ATTEMPT_DROPPED, why);
    (void)record_move(&self->change, record, RECORD_DROP);
}

static enum error_code drops_end(struct drops *self, bool sync, struct error *error)
{
    struct ledger *ledger = self->change.ledger;
    enum error_code code = self->error.code;
    if (code != ERROR_OK)
        *error = self->error;
    for (size_t i = 0; i < ledger->settings->peer_count && code == ERROR_OK && self->count > 0; i++)
        records_forget_old(&self->change, RECORD_DROPPED, ledger->settings->peers[i].name);
    code = code == ERROR_OK && self->count > 0 ? change_end(&self->change, sync, error)
                                               : change_fail(&self->change, code, error);
    for (size_t i = 0; i < self->count && code == ERROR_OK; i++)
        if (!content_needed(ledger, span_of(self->ids[i], SEGMENT_ID_BYTES), NULL))
            segment_store_remove(ledger->store, span_of(self->ids[i], SEGMENT_ID_BYTES));
    arena_done(&self->arena);
    return code;
}

void ledger_dropped(struct ledger *self, struct ledger_dropped *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->dropped;
    pthread_mutex_unlock(&self->lock);
}

/* --- keep: newest --- */

struct versions {
    struct drops drops;
    const char *peer;
    struct record newest; /* without a peer: none was met yet */
};

/** Another agent keeps what came of a transfer that broke off. If it never went on, a file that is replaced faster than
 * it can be sent would never arrive. */
static bool is_begun(const struct ledger *ledger, const struct record *record)
{
    return ledger_peer(ledger, record->peer)->type == RELAY_PEER_AGENT && record->doubt &&
           record->attempts > 0 && record->refusals == 0;
}

/** What an operator has sent again, or a start has found, comes last in the ledger, though it may be older. */
static bool is_superseded(const struct record *record, const struct record *newest)
{
    return record->state != RECORD_INFLIGHT && record->order < newest->order &&
           record->segment.queued_ms <= newest->segment.queued_ms &&
           strcmp(record->segment.stream, newest->segment.stream) == 0 &&
           span_equal(record->segment.name, newest->segment.name);
}

static bool drop_version(void *context, struct span key, struct span value)
{
    struct versions *self = context;
    struct drops *drops = &self->drops;
    struct record record;
    (void)value;
    if (record_read(drops->change.ledger, record_name_key_id(key), self->peer, &drops->arena, &record,
                    &drops->error) != ERROR_OK ||
        !record_is_open(record.state))
        return drops->error.code == ERROR_OK;
    if (!self->newest.peer) {
        self->newest = record;
    } else if (is_superseded(&record, &self->newest) && !is_begun(drops->change.ledger, &record)) {
        drop_record(drops, &record, "a newer file has its name, and the peer is set to keep: newest");
        drops->change.dropped.superseded++;
        memcpy(drops->ids[drops->count++], record.segment.id.data, SEGMENT_ID_BYTES);
    }
    return drops->count < DROPS_MAX && !drops->arena.full;
}

/** @return false: the ledger has failed, and the older ones may be sent after all */
static bool drop_versions(struct ledger *self, const char *peer, uint64_t name)
{
    uint8_t first[RECORD_NAME_KEY_BYTES], limit[RECORD_NAME_KEY_BYTES];
    struct error error = {0};
    struct versions versions = {.peer = peer};
    record_name_key(name, 0, NULL, first);
    record_name_key(name, UINT64_MAX, NULL, limit);
    do {
        drops_begin(&versions.drops, self);
        versions.newest.peer = NULL;
        (void)!keys_walk(self, span_of(first, sizeof first), span_of(limit, sizeof limit), true, drop_version,
                         &versions, &versions.drops.error);
        /* What a power cut brings back is dropped again at the start, before its content is missed. */
        if (drops_end(&versions.drops, false, &error) != ERROR_OK) {
            log_error("relay", "older versions of a file can't be dropped", "why=\"%s\"", error.message);
            return false;
        }
    } while (versions.drops.count == DROPS_MAX);
    return true;
}

void ledger_keep_newest(struct ledger *self, const struct relay_peer *peer, const struct segment *segment)
{
    if (peer && peer->keep == RELAY_KEEP_NEWEST)
        (void)drop_versions(self, peer->name,
                            record_name(&(struct record){.segment = *segment, .peer = peer->name}));
}

/** The search for a name that waits more than once. */
struct twins {
    const struct relay_settings *settings;
    uint64_t name;                 /* that was met last */
    const struct relay_peer *peer; /* NULL: there is no such name */
};

static bool find_twins(void *context, struct span key, struct span peer)
{
    struct twins *self = context;
    const uint64_t name = record_name_key_name(key);
    for (size_t i = 0; i < self->settings->peer_count && name == self->name; i++)
        if (self->settings->peers[i].keep == RELAY_KEEP_NEWEST &&
            span_equal(peer, span_text(self->settings->peers[i].name)))
            self->peer = &self->settings->peers[i];
    self->name = name;
    return !self->peer;
}

enum error_code ledger_keep_newest_of_all(struct ledger *self, struct error *error)
{
    uint8_t first[RECORD_NAME_KEY_BYTES];
    struct twins twins = {.settings = self->settings};
    bool wanted = false;
    for (size_t i = 0; i < self->settings->peer_count; i++)
        wanted = wanted || self->settings->peers[i].keep == RELAY_KEEP_NEWEST;
    while (wanted) {
        record_name_key(twins.name, UINT64_MAX, NULL, first);
        twins.peer = NULL;
        if (keys_walk(self, span_of(first, sizeof first), span_text("o"), false, find_twins, &twins, error) !=
            ERROR_OK)
            return ledger_mend(self, error->code, error);
        wanted = twins.peer && drop_versions(self, twins.peer->name, twins.name);
    }
    return ERROR_OK;
}

/* --- when_full: drop_oldest --- */

bool record_gave_room(const struct record *record)
{
    const char *why = record->history_count > 0 ? record->history[record->history_count - 1].why : NULL;
    return record->state == RECORD_DROPPED && why && strcmp(why, FOR_ROOM) == 0;
}

struct eviction {
    struct drops drops;
    uint64_t lacking;   /* bytes that are still to be found */
    uint64_t order_max; /* newer ones stay */
    bool really;        /* else it only counts */
    uint64_t
        *pinned_below; /* of the priority that is walked; NULL: a segment without a dead letter was met */
    /* Of one segment: */
    struct record records[RELAY_PEERS_MAX]; /* that wait */
    size_t count;
    bool pinned; /* it is under way, or an operator has to decide */
    bool dead;   /* the latter */
};

static bool note_waiting(void *context, struct span key, struct span value)
{
    struct eviction *self = context;
    struct record record;
    (void)key;
    if (record_unpack(value, &self->drops.arena, &record, &self->drops.error) != ERROR_OK) {
        self->pinned = true;
        return false;
    }
    if ((record.state == RECORD_SCHEDULED || record.state == RECORD_FAILED) && self->count < RELAY_PEERS_MAX)
        self->records[self->count++] = record;
    else if (!record_is_over(record.state))
        self->pinned = true;
    self->dead = record.state == RECORD_DEADLETTER;
    return !self->dead;
}

/** A segment has a key for each peer that waits, and is looked at with the first of them. */
static bool is_first_key(const struct eviction *self, struct span key)
{
    const struct record *first = &self->records[0];
    for (size_t i = 1; i < self->count; i++)
        if (self->records[i].order < first->order)
            first = &self->records[i];
    SCOPED_BYTES(own, 0);
    record_age_key(first, &own);
    return span_equal(bytes_span(&own), key);
}

static bool evict_segment(void *context, struct span key, struct span id)
{
    struct eviction *self = context;
    struct drops *drops = &self->drops;
    self->count = 0;
    self->pinned = self->dead = false;
    arena_clear(&drops->arena);
    if (records_walk(drops->change.ledger, id, note_waiting, self, &drops->error) != ERROR_OK)
        return false;
    if (!self->dead)
        self->pinned_below = NULL;
    else if (self->pinned_below)
        *self->pinned_below = record_age_key_order(key) + 1;
    if (self->pinned || self->count == 0 || !is_first_key(self, key))
        return drops->error.code == ERROR_OK;
    const struct segment *segment = &self->records[0].segment;
    self->lacking -= segment->bytes < self->lacking ? segment->bytes : self->lacking;
    if (self->really) {
        for (size_t i = 0; i < self->count; i++)
            drop_record(drops, &self->records[i], FOR_ROOM);
        drops->change.dropped.segments++;
        drops->change.dropped.bytes += segment->bytes;
        memcpy(drops->ids[drops->count++], segment->id.data, SEGMENT_ID_BYTES);
    }
    return self->lacking > 0 && drops->count < DROPS_MAX;
}

static void evict_priority(struct eviction *self, uint32_t priority)
{
    struct ledger *ledger = self->drops.change.ledger;
    uint8_t first[RECORD_AGE_BOUND_BYTES], limit[RECORD_AGE_BOUND_BYTES];
    self->pinned_below = &ledger->pinned_below[priority];
    record_age_bound(priority, *self->pinned_below, first);
    record_age_bound(priority, self->order_max + 1, limit);
    if (*self->pinned_below <= self->order_max)
        (void)!keys_walk(ledger, span_of(first, sizeof first), span_of(limit, sizeof limit), false,
                         evict_segment, self, &self->drops.error);
}

/** @param priority  nothing more important is touched */
static enum error_code evict(struct ledger *self, uint32_t priority, struct eviction *eviction,
                             struct error *error)
{
    struct drops *drops = &eviction->drops;
    do {
        drops_begin(drops, self);
        for (uint32_t i = RELAY_STREAMS_MAX + 1; i > priority && eviction->lacking > 0 &&
                                                 drops->count < DROPS_MAX && drops->error.code == ERROR_OK;
             i--)
            evict_priority(eviction, i - 1);
        if (drops_end(drops, true, error) != ERROR_OK)
            return error->code;
    } while (eviction->lacking > 0 && drops->count == DROPS_MAX);
    return ERROR_OK;
}

static void tell_drops(struct ledger *self)
{
    if (ledger_now_ms(self) < self->tell_drops_ms)
        return;
    self->tell_drops_ms = ledger_now_ms(self) + TELL_MS;
    log_warn("relay", "the store is full, and its oldest files are dropped",
             "files_so_far=%" PRIu64 " bytes_so_far=%" PRIu64
             " see=\"edgectl relay deadletter list --state dropped\"",
             self->dropped.segments, self->dropped.bytes);
}

void ledger_make_room(struct ledger *self, const char *stream, uint64_t order_max)
{
    struct error error = {0};
    const uint64_t before = self->dropped.segments, excess = segment_store_excess(self->store);
    if (self->settings->when_full != RELAY_DROP_OLDEST || excess == 0)
        return;
    struct eviction eviction = {.lacking = excess, .order_max = order_max, .really = true};
    self->found.until_ms = 0;
    if (evict(self, relay_settings_priority(self->settings, stream), &eviction, &error) != ERROR_OK)
        log_error("relay", "the oldest files can't be dropped", "why=\"%s\"", error.message);
    if (self->dropped.segments > before)
        tell_drops(self);
}

/** Whether so many bytes could be dropped. It looks for twice as many, since each file of a batch asks for a few more. */
static bool finds_room(struct ledger *self, uint32_t priority, uint64_t lacking)
{
    struct error error = {0};
    const uint64_t began_ms = ledger_now_ms(self);
    if (began_ms < self->found.until_ms && priority <= self->found.priority && lacking <= self->found.bytes)
        return true;
    if (began_ms < self->in_vain.until_ms && priority >= self->in_vain.priority &&
        lacking >= self->in_vain.bytes)
        return false;
    struct eviction search = {.lacking = 2 * lacking, .order_max = self->order};
    if (evict(self, priority, &search, &error) != ERROR_OK) {
        log_error("relay", "the oldest files can't be found", "why=\"%s\"", error.message);
        return false;
    }
    const uint64_t bytes = 2 * lacking - search.lacking, now_ms = ledger_now_ms(self);
    if (bytes >= lacking)
        self->found = (struct room_search){bytes, priority, now_ms + FOUND_MS};
    else
        self->in_vain = (struct room_search){lacking, priority, began_ms + REST_FACTOR * (now_ms - began_ms)};
    return bytes >= lacking;
}

enum error_code ledger_begin_segment(struct ledger *self, const char *stream, uint64_t bytes,
                                     struct segment_draft **out, struct error *error)
{
    if (self->settings->when_full != RELAY_DROP_OLDEST)
        return segment_store_begin(self->store, bytes, out, error);
    pthread_mutex_lock(&self->lock); /* until the room is this file's */
    const uint64_t lacking = segment_store_lacks(self->store, bytes);
    const enum error_code code =
        lacking > 0 && finds_room(self, relay_settings_priority(self->settings, stream), lacking)
            ? segment_store_overdraw(self->store, bytes, out, error)
            : segment_store_begin(self->store, bytes, out, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}
