/* Adds new segments to the ledger. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/relay/ledger_internal.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define MEMORY_BYTES (8u * 1024u * 1024u) /* of the key-value store */

/* --- intake --- */

/** A dead letter gives way to the same file that is dropped again. @param replaced  gets its id */
static enum error_code replace_dead(struct change *change, const struct segment *segment, const char *peer,
                                    struct bytes *replaced, struct error *error)
{
    struct record dead;
    if (change->ledger->counts[RECORD_DEADLETTER] == 0)
        return ERROR_OK;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    const enum error_code code = record_read_dead(change->ledger, segment, peer, &arena, &dead, error);
    if (code == ERROR_OK) {
        record_forget(change, &dead);
        bytes_append(replaced, dead.segment.id.data, SEGMENT_ID_BYTES);
    }
    return code == ERROR_NOT_FOUND ? ERROR_OK : code;
}

/** What a write has done, besides. */
struct effects {
    bool changed[LEDGER_BATCH_MAX]; /* of each segment */
    struct bytes replaced;          /* ids of dead letters */
};

/** @param doubt  the peer may have it already @param changed  whether anything did */
static enum error_code add_one(struct change *change, const struct segment *segment, const char *peer,
                               bool doubt, bool *changed, struct bytes *replaced, struct error *error)
{
    struct ledger *self = change->ledger;
    struct record record;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    enum error_code code = record_read(self, segment->id, peer, &arena, &record, error);
    if (code == ERROR_NOT_FOUND) {
        record = (struct record){.segment = *segment,
                                 .peer = peer,
                                 .state = RECORD_SCHEDULED,
                                 .priority = relay_settings_priority(self->settings, segment->stream),
                                 .order = self->mending ? segment->queued_ms : self->order + 1,
                                 .updated_ms = clock_wall_ms(&self->clock),
                                 .doubt = doubt};
        self->order = record.order > self->order ? record.order : self->order;
        record_write(change, &record);
        code = doubt ? ERROR_OK : replace_dead(change, segment, peer, replaced, error);
        *changed = true;
    } else if (code == ERROR_OK && record.state == RECORD_DEADLETTER) {
        record.doubt = true;
        record.refusals = 0;
        *changed = record_move(change, &record, RECORD_RETRY);
    } else if (code == ERROR_OK && record_gave_room(&record)) {
        record.refusals = 0;
        *changed = record_move(change, &record, RECORD_REPEAT);
    }
    return code;
}

static bool among(const struct segment *segments, size_t count, struct span id)
{
    for (size_t i = 0; i < count; i++)
        if (span_equal(segments[i].id, id))
            return true;
    return false;
}

/** Content that nobody needs any more: everybody has had it before, or its dead letter was replaced. */
static void remove_unneeded(struct ledger *self, const struct segment *segments, size_t count,
                            const struct effects *effects)
{
    for (size_t i = 0; i < count; i++)
        if (!effects->changed[i] && !content_needed(self, segments[i].id, NULL))
            segment_store_remove(self->store, segments[i].id);
    for (size_t i = 0; i < effects->replaced.length; i += SEGMENT_ID_BYTES) {
        const struct span id = span_of(effects->replaced.data + i, SEGMENT_ID_BYTES);
        if (!content_needed(self, id, NULL))
            segment_store_remove(self->store, id);
    }
}

static enum error_code write_all(struct ledger *self, const struct segment *segments, size_t count,
                                 bool doubt, struct effects *effects, struct error *error)
{
    bool *changed = effects->changed;
    struct change change = change_begin(self);
    enum error_code code = ERROR_OK;
    CHECK(count <= LEDGER_BATCH_MAX, "%zu segments", count);
    for (size_t i = 0; i < count && code == ERROR_OK; i++) {
        if (among(segments, i, segments[i].id)) { /* one write has a record once */
            changed[i] = true;
            continue;
        }
        for (size_t j = 0; j < self->settings->peer_count && code == ERROR_OK; j++)
            if (relay_peer_wants(&self->settings->peers[j], segments[i].stream))
                code = add_one(&change, &segments[i], self->settings->peers[j].name, doubt, &changed[i],
                               &effects->replaced, error);
        /* One that was delivered a moment ago is known, and needs no content. */
        if (code == ERROR_OK && changed[i] && !segment_store_has(self->store, segments[i].id))
            code = error_set(error, ERROR_BUSY, "the segment was just purged; send it again");
    }
    return code == ERROR_OK ? change_end(&change, true, error) : change_fail(&change, code, error);
}

static enum error_code add(struct ledger *self, const struct segment *segments, size_t count, bool doubt,
                           struct error *error)
{
    struct effects effects = {.changed = {false}};
    bytes_init(&effects.replaced, 0);
    const enum error_code code = write_all(self, segments, count, doubt, &effects, error);
    if (code == ERROR_OK)
        remove_unneeded(self, segments, count, &effects);
    bytes_done(&effects.replaced);
    return code;
}

enum error_code ledger_add(struct ledger *self, const struct segment *segments, size_t count,
                           struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const uint64_t order_before = self->order;
    const enum error_code code = add(self, segments, count, false, error);
    for (size_t i = 0; i < count && code == ERROR_OK; i++)
        for (size_t j = 0; j < self->settings->peer_count; j++)
            ledger_keep_newest(self, &self->settings->peers[j], &segments[i]);
    if (code == ERROR_OK && self->order > order_before)
        ledger_make_room(self, segments[0].stream, order_before);
    pthread_mutex_unlock(&self->lock);
    return code;
}

/* --- what a crash has left, and a ledger that is made anew --- */

struct adoption {
    struct ledger *ledger;
    struct arena arena;
    struct segment *segments;
    size_t count;
    uint64_t adopted;
    struct error error;
};

static void adopt_all(struct adoption *self)
{
    if (self->count > 0 && self->error.code == ERROR_OK)
        (void)add(self->ledger, self->segments, self->count, true, &self->error);
    self->adopted += self->count;
    self->count = 0;
    arena_clear(&self->arena);
}

static bool known(struct ledger *self, struct span id)
{
    struct record record;
    struct error error = {0};
    struct arena arena;
    bool found = false;
    for (size_t i = 0; i < self->settings->peer_count && !found; i++) {
        arena_init(&arena, LEDGER_MEMORY);
        found =
            record_read(self, id, self->settings->peers[i].name, &arena, &record, &error) != ERROR_NOT_FOUND;
        arena_done(&arena);
    }
    return found;
}

void ledger_refuse(struct ledger *self, struct span id)
{
    pthread_mutex_lock(&self->lock);
    if (!known(self, id))
        segment_store_remove(self->store, id);
    pthread_mutex_unlock(&self->lock);
}

static void adopt(void *context, const struct segment *segment)
{
    struct adoption *self = context;
    if (known(self->ledger, segment->id)) {
        if (!content_needed(self->ledger, segment->id, NULL))
            segment_store_remove(self->ledger->store, segment->id);
        return;
    }
    self->segments[self->count++] = segment_copy(segment, &self->arena);
    if (self->count == LEDGER_BATCH_MAX)
        adopt_all(self);
}

/** Schedules what the store has and the ledger doesn't know; removes what everybody has. */
enum error_code ledger_adopt_store(struct ledger *self, struct error *error)
{
    uint64_t damaged = 0;
    struct adoption adoption = {.ledger = self,
                                .segments = memory_zero(LEDGER_BATCH_MAX, sizeof(struct segment))};
    arena_init(&adoption.arena, LEDGER_MEMORY);
    const enum error_code code = segment_store_each(self->store, adopt, &adoption, &damaged, error);
    adopt_all(&adoption);
    arena_done(&adoption.arena);
    free(adoption.segments);
    if (damaged > 0)
        log_error("relay", "segments can't be read any more", "count=%llu", (unsigned long long)damaged);
    if (adoption.adopted > 0)
        log_warn("relay", "segments without a record are scheduled", "count=%llu",
                 (unsigned long long)adoption.adopted);
    if (code == ERROR_OK && adoption.error.code != ERROR_OK)
        *error = adoption.error;
    return error->code;
}

enum error_code ledger_open_store(struct ledger *self, struct error *error)
{
    const struct kv_options options = {
        .create = true, .wal = true, .recover_point_in_time = true, .memory_bytes = MEMORY_BYTES};
    return kv_open(self->path, &options, &self->kv, error);
}

/** The damaged one is kept for whoever wants to look at it, until the next one. */
enum error_code ledger_make_anew(struct ledger *self, struct error *error)
{
    char aside[PATH_TEXT_BYTES + 8];
    log_error("relay", "the ledger is damaged, and is rebuilt from the segments on disk", "why=\"%s\"",
              error->message);
    *error = (struct error){0};
    kv_close(self->kv);
    self->kv = NULL;
    self->whole = false;
    self->order = 0;
    memset(self->pinned_below, 0, sizeof self->pinned_below);
    memset(self->counts, 0, sizeof self->counts);
    memset(self->tallies, 0, sizeof self->tallies);
    snprintf(aside, sizeof aside, "%s.damaged", self->path);
    if (disk_remove(aside, error) != ERROR_OK || disk_move(self->path, aside, error) != ERROR_OK ||
        ledger_open_store(self, error) != ERROR_OK)
        return error->code;
    self->mending = true;
    self->whole = ledger_adopt_store(self, error) == ERROR_OK;
    if (self->whole)
        (void)!ledger_keep_newest_of_all(self, error);
    self->mending = false;
    return error->code;
}

enum error_code ledger_mend(struct ledger *self, enum error_code code, struct error *error)
{
    struct error other = {0};
    if ((code == ERROR_NO_SPACE || code == ERROR_IO) && !self->mending) {
        self->mending = true;
        /* Of what a full disk has refused, nothing was written. */
        if ((code == ERROR_IO ? ledger_reopen(self, &other) : kv_recover(self->kv, &other)) != ERROR_OK)
            log_debug("relay", "the ledger waits for its disk", "why=\"%s\"", other.message);
        self->mending = false;
    }
    if (code != ERROR_CORRUPT || self->mending)
        return code;
    code = ledger_make_anew(self, error);
    /* Nothing can be promised without it; the next start of the agent tries again. */
    CHECK(self->kv, "the relay's ledger can't be rebuilt: %s", error->message);
    return code == ERROR_OK
               ? error_set(error, ERROR_BUSY, "the ledger was damaged and has been rebuilt; ask again")
               : code;
}
