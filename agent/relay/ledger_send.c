/* Records each attempt to send a segment, and its result. */
#include <stdio.h>
#include <string.h>

#include "agent/relay/ledger_internal.h"
#include "base/backoff.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/logger.h"

#define RETRY_MAX_MS     3600000u
#define SHORTAGE_MIN_MS  1000u
#define SHORTAGE_MAX_MS  60000u
#define SHORTAGE_TOLD_MS 3000u /* after its end: until the next attempt has renewed it */
#define WHY_BYTES        400

/* --- sending --- */

void parcels_init(struct parcels *self)
{
    *self = (struct parcels){0};
    arena_init(&self->arena, LEDGER_MEMORY);
}

void parcels_done(struct parcels *self)
{
    arena_done(&self->arena);
}

/** Those that were refused have waited long enough. */
static enum error_code wake_due(struct ledger *self, const char *peer, struct parcels *scratch,
                                struct error *error)
{
    struct place places[LEDGER_BATCH_MAX];
    struct record record;
    size_t count;
    if (self->counts[RECORD_FAILED] == 0)
        return ERROR_OK;
    if (places_read(self, RECORD_FAILED, peer, ledger_now_ms(self) + 1, LEDGER_BATCH_MAX, &scratch->arena,
                    places, &count, error) != ERROR_OK)
        return error->code;
    struct change change = change_begin(self);
    for (size_t i = 0; i < count; i++)
        if (record_read(self, places[i].id, peer, &scratch->arena, &record, error) == ERROR_OK)
            (void)record_move(&change, &record, RECORD_WAKE);
    arena_clear(&scratch->arena);
    return change_end(&change, false, error);
}

/** At an endpoint the last file with a name stays, so its transfers never overlap, whatever becomes of their records. */
static void note_under_way(struct ledger *self, const struct relay_peer *peer, const struct parcels *parcels)
{
    const bool replaces = peer->type == RELAY_PEER_ENDPOINT;
    for (size_t i = 0; replaces && i < parcels->count && self->under_way_count < LEDGER_NAMES_MAX; i++)
        self->under_way[self->under_way_count++] = record_name(&parcels->items[i].record);
}

static void forget_under_way(struct ledger *self, const struct parcels *parcels)
{
    for (size_t i = 0; i < parcels->count && self->under_way_count > 0; i++) {
        const uint64_t name = record_name(&parcels->items[i].record);
        size_t place = 0;
        while (place < self->under_way_count && self->under_way[place] != name)
            place++;
        if (place < self->under_way_count)
            self->under_way[place] = self->under_way[--self->under_way_count];
    }
}

static enum error_code take(struct ledger *self, const struct relay_peer *peer, size_t count_max,
                            uint64_t bytes_max, struct parcels *out, struct error *error)
{
    if (wake_due(self, peer->name, out, error) != ERROR_OK || self->counts[RECORD_SCHEDULED] == 0)
        return error->code;
    struct change change = change_begin(self);
    const enum error_code code = ledger_choose(&change, peer, count_max, bytes_max, out, error);
    if (code == ERROR_OK && out->count > 0)
        return change_end(&change, true, error);
    return change_fail(&change, code, error);
}

enum error_code ledger_take(struct ledger *self, const char *peer, size_t count_max, uint64_t bytes_max,
                            struct parcels *out, struct error *error)
{
    CHECK(count_max >= 1 && count_max <= LEDGER_BATCH_MAX, "%zu parcels", count_max);
    const struct relay_peer *to = ledger_peer(self, peer);
    CHECK(to, "%s is no peer", peer);
    arena_clear(&out->arena);
    out->count = 0;
    out->bytes = 0;
    pthread_mutex_lock(&self->lock);
    const enum error_code code = take(self, to, count_max, bytes_max, out, error);
    if (code == ERROR_OK)
        note_under_way(self, to, out);
    pthread_mutex_unlock(&self->lock);
    if (code != ERROR_OK)
        out->count = 0;
    return code;
}

static uint64_t pause_ms(const struct ledger *self, uint64_t refusals)
{
    const uint64_t ms = backoff_ms(self->settings->retry_seconds * 1000, RETRY_MAX_MS, refusals - 1);
    uint32_t random;
    random_bytes(&random, sizeof random);
    return ms - random % (ms / 4 + 1); /* near to what the setting says */
}

/** The record as it is by now: an operator may have been there since the parcel was taken. */
static void settle_one(struct change *change, const struct parcel *parcel, struct record *record)
{
    static const struct {
        enum record_event event;
        enum attempt_outcome outcome;
    } fates[] = {
        [PARCEL_BROKEN_OFF] = {RECORD_BREAK_OFF, ATTEMPT_ABANDONED},
        [PARCEL_DELIVERED] = {RECORD_DELIVER, ATTEMPT_ACK},
        [PARCEL_REFUSED] = {RECORD_REFUSE, ATTEMPT_FAILED},
        [PARCEL_NEVER] = {RECORD_GIVE_UP, ATTEMPT_FAILED},
        [PARCEL_MISSING] = {RECORD_GIVE_UP, ATTEMPT_SEGMENT_MISSING},
        [PARCEL_NO_ROOM] = {RECORD_BREAK_OFF, ATTEMPT_ABANDONED},
    };
    const struct ledger *self = change->ledger;
    enum record_event event = fates[parcel->fate].event;
    char why[WHY_BYTES];
    snprintf(why, sizeof why, "%s", parcel->why ? parcel->why : "");
    utf8_mend(why);
    record_end(record, clock_wall_ms(&self->clock), fates[parcel->fate].outcome, why);
    record->doubt = !parcel->absent;
    record->held = parcel->record.held;
    if (event == RECORD_REFUSE && ++record->refusals >= self->settings->retries)
        event = RECORD_GIVE_UP;
    if (event == RECORD_REFUSE)
        record->due_ms = ledger_now_ms(self) + pause_ms(self, record->refusals);
    if (!record_move(change, record, event))
        return;
    if (record->state == RECORD_DEADLETTER)
        log_error("relay", "a segment is a dead letter", "stream=%s peer=%s attempts=%llu why=\"%s\"",
                  record->segment.stream, record->peer, (unsigned long long)record->attempts, why);
}

void records_forget_old(struct change *change, enum record_state state, const char *peer)
{
    struct ledger *self = change->ledger;
    struct place places[LEDGER_BATCH_MAX];
    struct record record;
    struct error error = {0};
    size_t count = 0;
    const uint64_t now_ms = ledger_now_ms(self);
    const bool many = self->counts[state] > LEDGER_KEPT_MAX;
    const uint64_t before = many ? UINT64_MAX : now_ms > LEDGER_KEPT_MS ? now_ms - LEDGER_KEPT_MS : 0;
    SCOPED_ARENA(arena, 2 * LEDGER_MEMORY);
    if (before > 0 &&
        places_read(self, state, peer, before, LEDGER_BATCH_MAX, &arena, places, &count, &error) == ERROR_OK)
        for (size_t i = 0; i < count; i++)
            if (record_read(self, places[i].id, peer, &arena, &record, &error) == ERROR_OK)
                record_forget(change, &record);
}

static enum error_code settle(struct ledger *self, const struct parcels *parcels, struct error *error)
{
    struct change change = change_begin(self);
    enum error_code code = ERROR_OK;
    SCOPED_ARENA(arena, 2 * LEDGER_MEMORY);
    if (parcels->count > 0)
        records_forget_old(&change, RECORD_ACKED, parcels->items[0].record.peer);
    for (size_t i = 0; i < parcels->count && code == ERROR_OK; i++) {
        const struct parcel *parcel = &parcels->items[i];
        struct record record;
        code = record_read(self, parcel->record.segment.id, parcel->record.peer, &arena, &record, error);
        if (code == ERROR_OK)
            settle_one(&change, parcel, &record);
        else if (code == ERROR_NOT_FOUND) /* purged meanwhile */
            code = ERROR_OK;
    }
    if (code == ERROR_OK)
        return change_end(&change, true, error);
    return change_fail(&change, code, error);
}

static void note_room(struct ledger *self, const struct parcel *parcel)
{
    const struct relay_peer *peer = ledger_peer(self, parcel->record.peer);
    struct shortage *shortage = &self->shortages[peer - self->settings->peers];
    const uint64_t now_ms = ledger_now_ms(self);
    if (parcel->fate == PARCEL_DELIVERED)
        shortage->waits = 0;
    if (parcel->fate != PARCEL_NO_ROOM)
        return;
    if (now_ms >= shortage->until_ms)
        shortage->until_ms = now_ms + backoff_ms(SHORTAGE_MIN_MS, SHORTAGE_MAX_MS, shortage->waits++);
    shortage->room = parcel->room;
    snprintf(shortage->why, sizeof shortage->why, "%s", parcel->why ? parcel->why : "");
}

bool ledger_lacks_room(struct ledger *self, size_t peer, char *why, size_t why_bytes)
{
    const struct shortage *shortage = &self->shortages[peer];
    pthread_mutex_lock(&self->lock);
    const bool lacks = shortage->room > 0 && self->tallies[peer].counts[RECORD_SCHEDULED] > 0 &&
                       ledger_now_ms(self) < shortage->until_ms + SHORTAGE_TOLD_MS;
    if (lacks)
        snprintf(why, why_bytes, "%s", shortage->why);
    pthread_mutex_unlock(&self->lock);
    return lacks;
}

enum error_code ledger_settle(struct ledger *self, const struct parcels *parcels, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const enum error_code code = settle(self, parcels, error);
    if (code == ERROR_OK)
        forget_under_way(self, parcels);
    for (size_t i = 0; i < parcels->count && code == ERROR_OK; i++) {
        const struct record *record = &parcels->items[i].record;
        note_room(self, &parcels->items[i]);
        if (parcels->items[i].fate != PARCEL_DELIVERED) /* a newer one may have come meanwhile */
            ledger_keep_newest(self, ledger_peer(self, record->peer), &record->segment);
        else if (!content_needed(self, record->segment.id, NULL))
            segment_store_remove(self->store, record->segment.id);
    }
    pthread_mutex_unlock(&self->lock);
    return code;
}
