#include "agent/relay/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/relay/ledger_internal.h"
#include "agent/retired/retired.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/logger.h"

/* Not fuzzed. Input: numbers that the agent has written into a store with checksums */

#define TIME_NOTE          "time"
#define DELIVERED_NOTE     "delivered"
#define DROPPED_NOTE       "dropped"
#define DROPPED_BYTES_NOTE "dropped bytes"
#define SUPERSEDED_NOTE    "superseded"
#define RUNNING_NOTE       "running"

uint64_t ledger_now_ms(const struct ledger *self)
{
    return self->before_ms + clock_now_ms(&self->clock) - self->began_ms;
}

/* --- writing --- */

struct change change_begin(struct ledger *self)
{
    return (struct change){.ledger = self, .batch = kv_batch_new()};
}

static void put_note(struct kv_batch *batch, const char *name, struct span value)
{
    char key[64];
    snprintf(key, sizeof key, "m%s", name);
    kv_batch_put(batch, span_text(key), value);
}

static void put_number(struct kv_batch *batch, const char *name, uint64_t value)
{
    uint8_t raw[8];
    put_u64(raw, value);
    put_note(batch, name, span_of(raw, sizeof raw));
}

/** By which a file that is dropped again finds the dead letter of its kind. */
static void dead_key(const struct segment *segment, const char *peer, struct bytes *out)
{
    uint8_t kind[SEGMENT_ID_BYTES];
    segment_identify(segment->stream, segment->name, segment->digest.data, kind);
    bytes_append(out, "d", 1);
    bytes_append(out, kind, sizeof kind);
    bytes_append_text(out, peer);
}

static void index_dead(struct change *change, const struct record *record, bool there)
{
    SCOPED_BYTES(key, 0);
    dead_key(&record->segment, record->peer, &key);
    if (there)
        kv_batch_put(change->batch, bytes_span(&key), record->segment.id);
    else
        kv_batch_delete(change->batch, bytes_span(&key));
}

enum error_code record_read_dead(struct ledger *self, const struct segment *segment, const char *peer,
                                 struct arena *arena, struct record *out, struct error *error)
{
    SCOPED_BYTES(key, 0);
    SCOPED_BYTES(id, 0);
    dead_key(segment, peer, &key);
    enum error_code code = kv_get(self->kv, NULL, bytes_span(&key), &id, error);
    if (code == ERROR_OK)
        code = record_read(self, bytes_span(&id), peer, arena, out, error);
    return code == ERROR_OK && out->state != RECORD_DEADLETTER ? ERROR_NOT_FOUND : code;
}

static void index_open(struct change *change, const struct record *record, uint64_t name, bool there)
{
    uint8_t by_name[RECORD_NAME_KEY_BYTES];
    SCOPED_BYTES(by_age, 0);
    record_name_key(name, record->order, record->segment.id.data, by_name);
    record_age_key(record, &by_age);
    if (there) {
        kv_batch_put(change->batch, span_of(by_name, sizeof by_name), span_text(record->peer));
        if (record->segment.bytes > 0)
            kv_batch_put(change->batch, bytes_span(&by_age), record->segment.id);
    } else {
        kv_batch_delete(change->batch, span_of(by_name, sizeof by_name));
        kv_batch_delete(change->batch, bytes_span(&by_age));
    }
}

static void index_change(struct change *change, const struct record *record, bool there)
{
    uint8_t name[8];
    put_u64(name, record_name(record));
    if (record->state == RECORD_DEADLETTER)
        index_dead(change, record, there);
    if (record->state == RECORD_DEADLETTER && !there) /* it may have pinned a segment */
        memset(change->ledger->pinned_below, 0, sizeof change->ledger->pinned_below);
    if (record_is_open(record->state))
        index_open(change, record, get_u64(name), there);
    SCOPED_BYTES(key, 0);
    record_index_key(record, &key);
    if (there)
        kv_batch_put(change->batch, bytes_span(&key), span_of(name, sizeof name));
    else
        kv_batch_delete(change->batch, bytes_span(&key));
    change->counts[record->state] += there ? 1 : -1;
    tally_count(tally_of(change->ledger, change->tallies, record->peer), (enum record_state)record->state,
                record->segment.bytes, there);
}

void record_write(struct change *change, const struct record *record)
{
    SCOPED_BYTES(key, 0);
    SCOPED_BYTES(value, 0);
    record_key(record->segment.id, record->peer, &key);
    record_pack(record, &value);
    kv_batch_put(change->batch, bytes_span(&key), bytes_span(&value));
    index_change(change, record, true);
}

void record_forget(struct change *change, const struct record *record)
{
    SCOPED_BYTES(key, 0);
    record_key(record->segment.id, record->peer, &key);
    kv_batch_delete(change->batch, bytes_span(&key));
    index_change(change, record, false);
}

bool record_move(struct change *change, struct record *record, enum record_event event)
{
    struct ledger *self = change->ledger;
    enum record_state to;
    if (!record_next((enum record_state)record->state, event, &to))
        return false;
    index_change(change, record, false);
    record->state = to;
    record->updated_ms = clock_wall_ms(&self->clock);
    if (record_is_over(to))
        record->order = ledger_now_ms(self); /* the oldest is forgotten first */
    change->delivered += to == RECORD_ACKED;
    if (event == RECORD_REPEAT)
        record->order = ++self->order;
    record_write(change, record);
    return true;
}

enum error_code change_end(struct change *change, bool sync, struct error *error)
{
    struct ledger *self = change->ledger;
    put_number(change->batch, TIME_NOTE, ledger_now_ms(self));
    put_number(change->batch, DELIVERED_NOTE, self->delivered + change->delivered);
    const struct ledger_dropped dropped = {self->dropped.segments + change->dropped.segments,
                                           self->dropped.bytes + change->dropped.bytes,
                                           self->dropped.superseded + change->dropped.superseded};
    if (dropped.segments + dropped.superseded > 0) {
        put_number(change->batch, DROPPED_NOTE, dropped.segments);
        put_number(change->batch, DROPPED_BYTES_NOTE, dropped.bytes);
        put_number(change->batch, SUPERSEDED_NOTE, dropped.superseded);
    }
    const enum error_code code =
        kv_write(self->kv, change->batch, (struct kv_write_options){.sync = sync}, error);
    kv_batch_free(change->batch);
    if (code != ERROR_OK)
        return ledger_mend(self, code, error);
    for (size_t i = 0; i < RECORD_STATES; i++)
        self->counts[i] += (uint64_t)change->counts[i];
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        for (size_t j = 0; j < RECORD_STATES; j++)
            self->tallies[i].counts[j] += change->tallies[i].counts[j];
        self->tallies[i].bytes += change->tallies[i].bytes;
    }
    self->delivered += change->delivered;
    self->dropped = dropped;
    return ERROR_OK;
}

enum error_code change_fail(struct change *change, enum error_code code, struct error *error)
{
    kv_batch_free(change->batch);
    return ledger_mend(change->ledger, code, error);
}

/* --- reading --- */

enum error_code record_read(struct ledger *self, struct span id, const char *peer, struct arena *arena,
                            struct record *out, struct error *error)
{
    SCOPED_BYTES(key, 0);
    SCOPED_BYTES(value, 0);
    record_key(id, peer, &key);
    enum error_code code = kv_get(self->kv, NULL, bytes_span(&key), &value, error);
    if (code == ERROR_OK)
        code = record_unpack(bytes_span(&value), arena, out, error);
    return code;
}

enum error_code places_read(struct ledger *self, enum record_state state, const char *peer, uint64_t before,
                            size_t limit, struct arena *arena, struct place *out, size_t *count,
                            struct error *error)
{
    struct span key, value;
    struct place place;
    SCOPED_BYTES(first, 0);
    SCOPED_BYTES(end, 0);
    record_index_prefix(state, peer, &first);
    bytes_append(&end, first.data, first.length);
    end.data[end.length - 1]++; /* behind a name that is its NUL */
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, bytes_span(&first), bytes_span(&end), false);
    for (*count = 0; *count < limit && kv_iterator_next(iterator, &key, &value);) {
        if (!record_index_read(key, &place.peer, &place.id, &place.order) || place.order >= before)
            break;
        place.id.data = arena_text(arena, place.id.data, place.id.bytes);
        place.peer = arena_text(arena, place.peer, strlen(place.peer));
        out[(*count)++] = place;
    }
    return kv_iterator_close(iterator, error);
}

enum error_code keys_walk(struct ledger *self, struct span first, struct span limit, bool backwards,
                          key_visit_fn *visit, void *context, struct error *error)
{
    struct span key, value;
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, first, limit, backwards);
    while (kv_iterator_next(iterator, &key, &value) && visit(context, key, value))
        ;
    return kv_iterator_close(iterator, error);
}

enum error_code records_walk(struct ledger *self, struct span id, key_visit_fn *visit, void *context,
                             struct error *error)
{
    SCOPED_BYTES(first, 0);
    SCOPED_BYTES(end, 0);
    record_key(id, "", &first);
    record_key(id, "\xff", &end);
    return keys_walk(self, bytes_span(&first), bytes_span(&end), false, visit, context, error);
}

struct need {
    const char *but;
    bool found;
};

static bool find_need(void *context, struct span key, struct span value)
{
    struct need *self = context;
    struct record record;
    struct error error = {0};
    (void)key;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    self->found = record_unpack(value, &arena, &record, &error) != ERROR_OK ||
                  (!record_is_over(record.state) && (!self->but || strcmp(record.peer, self->but) != 0));
    return !self->found;
}

bool content_needed(struct ledger *self, struct span id, const char *but)
{
    struct need need = {.but = but};
    struct error error = {0};
    return records_walk(self, id, find_need, &need, &error) != ERROR_OK || need.found;
}

/* --- notes --- */

static void note_key(const char *name, struct bytes *out)
{
    bytes_append_text(out, "m");
    bytes_append_text(out, name);
}

static enum error_code note_read(struct ledger *self, const char *name, struct bytes *out,
                                 struct error *error)
{
    SCOPED_BYTES(key, 0);
    note_key(name, &key);
    return kv_get(self->kv, NULL, bytes_span(&key), out, error);
}

enum error_code ledger_recall(struct ledger *self, const char *name, struct bytes *out, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const enum error_code code = ledger_mend(self, note_read(self, name, out, error), error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code ledger_note(struct ledger *self, const char *name, struct span value, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    struct change change = change_begin(self);
    put_note(change.batch, name, value);
    const enum error_code code = change_end(&change, true, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

static uint64_t number_read(struct ledger *self, const char *name)
{
    struct error error = {0};
    SCOPED_BYTES(value, 0);
    return note_read(self, name, &value, &error) == ERROR_OK && value.length == 8 ? get_u64(value.data) : 0;
}

static void recall_totals(struct ledger *self)
{
    self->delivered = number_read(self, DELIVERED_NOTE);
    self->dropped =
        (struct ledger_dropped){number_read(self, DROPPED_NOTE), number_read(self, DROPPED_BYTES_NOTE),
                                number_read(self, SUPERSEDED_NOTE)};
}

/* --- life --- */

const struct relay_peer *ledger_peer(const struct ledger *self, const char *name)
{
    for (size_t i = 0; i < self->settings->peer_count; i++)
        if (strcmp(self->settings->peers[i].name, name) == 0)
            return &self->settings->peers[i];
    return NULL;
}

bool is_peer(const struct ledger *self, const char *name)
{
    return ledger_peer(self, name) != NULL;
}

struct strangers {
    char names[RELAY_PEERS_MAX][NAME_BYTES_MAX + 1];
    size_t count;
};

/** One that the settings don't name any more. */
static void note_stranger(struct strangers *self, const char *name)
{
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->names[i], name) == 0)
            return;
    if (self->count < RELAY_PEERS_MAX)
        snprintf(self->names[self->count++], sizeof self->names[0], "%s", name);
}

/** What the index doesn't say of one that waits: its size, and the order of one that was refused. */
static void read_waiting(struct ledger *self, struct span id, const char *peer, uint64_t *order,
                         uint64_t *bytes)
{
    struct record record;
    struct error error = {0};
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    const bool read = record_read(self, id, peer, &arena, &record, &error) == ERROR_OK;
    *order = read ? record.order : 0;
    *bytes = read ? record.segment.bytes : 0;
}

/** Counts the records by their index, and finds the highest order. */
static enum error_code count_all(struct ledger *self, struct strangers *strangers, struct error *error)
{
    struct span key, value, id;
    const char *peer;
    uint64_t order;
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, span_text("i"), span_text("j"), false);
    memset(self->counts, 0, sizeof self->counts);
    memset(self->tallies, 0, sizeof self->tallies);
    while (kv_iterator_next(iterator, &key, &value)) {
        const uint8_t state = ((const uint8_t *)key.data)[1];
        if (state >= RECORD_STATES || !record_index_read(key, &peer, &id, &order))
            continue;
        self->counts[state]++;
        uint64_t bytes = 0;
        if (record_is_open(state))
            read_waiting(self, id, peer, &order, &bytes);
        tally_count(tally_of(self, self->tallies, peer), state, bytes, true);
        if (!record_is_over(state) && order > self->order)
            self->order = order;
        if (record_is_open(state) && !is_peer(self, peer))
            note_stranger(strangers, peer);
    }
    return kv_iterator_close(iterator, error);
}

/** Moves up to a batch of records. @param peer  NULL: of all @param why  of what was under way
 * @return how many there were; 0 after an error, too */
static size_t move_some(struct ledger *self, enum record_state state, const char *peer,
                        enum record_event event, const char *why, struct error *error)
{
    struct place places[LEDGER_BATCH_MAX];
    struct record record;
    size_t count = 0;
    SCOPED_ARENA(arena, 2 * LEDGER_MEMORY);
    struct change change = change_begin(self);
    enum error_code code =
        places_read(self, state, peer, UINT64_MAX, LEDGER_BATCH_MAX, &arena, places, &count, error);
    for (size_t i = 0; i < count && code == ERROR_OK; i++) {
        code = record_read(self, places[i].id, places[i].peer, &arena, &record, error);
        if (code != ERROR_OK)
            break;
        if (event == RECORD_GIVE_UP)
            record_begin(&record, clock_wall_ms(&self->clock), &arena);
        record_end(&record, clock_wall_ms(&self->clock), ATTEMPT_ABANDONED, why);
        record.doubt = true;
        (void)record_move(&change, &record, event);
    }
    code = code == ERROR_OK ? change_end(&change, true, error) : change_fail(&change, code, error);
    return code == ERROR_OK ? count : 0;
}

enum error_code ledger_reopen(struct ledger *self, struct error *error)
{
    struct strangers strangers = {.count = 0};
    if (kv_recover(self->kv, error) != ERROR_OK || count_all(self, &strangers, error) != ERROR_OK)
        return error->code;
    recall_totals(self);
    while (move_some(self, RECORD_INFLIGHT, NULL, RECORD_BREAK_OFF, "the ledger was reopened", error) > 0)
        ;
    return error->code;
}

static enum error_code go_on(struct ledger *self, struct error *error)
{
    static const enum record_state open_states[] = {RECORD_SCHEDULED, RECORD_FAILED};
    struct strangers strangers = {.count = 0};
    if (count_all(self, &strangers, error) != ERROR_OK)
        return ledger_mend(self, error->code, error);
    if (retired_convert_ledger(self, error) != ERROR_OK)
        return error->code;
    while (move_some(self, RECORD_INFLIGHT, NULL, RECORD_BREAK_OFF, "the agent was restarted", error) > 0)
        ;
    for (size_t i = 0; i < strangers.count && error->code == ERROR_OK; i++) {
        log_error("relay", "segments wait for a peer that isn't in the settings any more", "peer=%s",
                  strangers.names[i]);
        for (size_t j = 0; j < 2; j++)
            while (move_some(self, open_states[j], strangers.names[i], RECORD_GIVE_UP,
                             "this peer isn't in the settings any more", error) > 0)
                ;
    }
    /* An agent that was ended in order has left nothing between store and ledger. */
    SCOPED_BYTES(running, 0);
    const bool crashed = note_read(self, RUNNING_NOTE, &running, error) != ERROR_OK || running.length != 1 ||
                         running.data[0] == '1';
    if (error->code != ERROR_OK || (crashed && ledger_adopt_store(self, error) != ERROR_OK))
        return error->code;
    return ledger_keep_newest_of_all(self, error);
}

static void note_running(struct ledger *self, const char *value)
{
    struct error error = {0};
    struct change change = change_begin(self);
    put_note(change.batch, RUNNING_NOTE, span_text(value));
    if (change_end(&change, true, &error) != ERROR_OK)
        log_error("relay", "the ledger can't be written", "why=\"%s\"", error.message);
}

enum error_code ledger_open(const struct relay_settings *settings, struct segment_store *store,
                            const struct clock *clock, struct ledger **out, struct error *error)
{
    struct ledger *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    self->store = store;
    self->clock = *clock;
    self->began_ms = clock_now_ms(clock);
    pthread_mutex_init(&self->lock, NULL);
    path_join(self->path, settings->folder, "ledger");
    enum error_code code = ledger_open_store(self, error);
    if (code == ERROR_OK) {
        self->before_ms = number_read(self, TIME_NOTE);
        recall_totals(self);
        code = go_on(self, error);
    }
    if (code == ERROR_CORRUPT || code == ERROR_BUSY) { /* BUSY: it was made anew a moment ago */
        *error = (struct error){0};
        code = code == ERROR_BUSY ? ERROR_OK : ledger_make_anew(self, error);
    }
    if (code != ERROR_OK) {
        ledger_close(self);
        return code;
    }
    self->whole = true;
    note_running(self, "1");
    *out = self;
    return ERROR_OK;
}

void ledger_close(struct ledger *self)
{
    if (!self)
        return;
    if (self->kv && self->whole)
        note_running(self, "0");
    kv_close(self->kv);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
