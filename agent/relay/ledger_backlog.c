/* Counts what waits for each peer. */
#include <string.h>

#include "agent/relay/ledger_internal.h"

#define REFUSED_READ_MAX 64u /* their index goes by when they are due: of more, the oldest may be missed */

struct tally *tally_of(const struct ledger *self, struct tally tallies[RELAY_PEERS_MAX], const char *peer)
{
    for (size_t i = 0; i < self->settings->peer_count; i++)
        if (strcmp(self->settings->peers[i].name, peer) == 0)
            return &tallies[i];
    return NULL;
}

void tally_count(struct tally *self, enum record_state state, uint64_t bytes, bool there)
{
    if (!self)
        return;
    self->counts[state] += there ? 1 : UINT64_MAX; /* sums of these are right, though they wrap */
    if (record_is_open(state))
        self->bytes += there ? bytes : 0 - bytes;
}

void ledger_tally(struct ledger *self, size_t peer, struct tally *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->tallies[peer];
    pthread_mutex_unlock(&self->lock);
}

static void note_age(struct ledger *self, struct span key, uint64_t *oldest_ms)
{
    struct record record;
    struct error error = {0};
    struct place place;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    if (record_index_read(key, &place.peer, &place.id, &place.order) &&
        record_read(self, place.id, place.peer, &arena, &record, &error) == ERROR_OK &&
        (*oldest_ms == 0 || record.segment.queued_ms < *oldest_ms))
        *oldest_ms = record.segment.queued_ms;
}

/** Within a priority the index has the oldest first. @return the next priority that may have any; 0: none */
static uint32_t look_from(struct ledger *self, enum record_state state, const char *peer, uint32_t priority,
                          uint64_t *oldest_ms)
{
    const size_t count_max = state == RECORD_FAILED ? REFUSED_READ_MAX : 1;
    struct span key, value;
    struct error error = {0};
    uint32_t next = 0;
    SCOPED_BYTES(first, 0);
    SCOPED_BYTES(end, 0);
    record_index_prefix(state, peer, &first);
    record_index_prefix(state, peer, &end);
    bytes_append(&first, &(uint8_t){(uint8_t)priority}, 1);
    end.data[end.length - 1]++;
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, bytes_span(&first), bytes_span(&end), false);
    for (size_t i = 0; i < count_max && kv_iterator_next(iterator, &key, &value) && key.bytes > end.length;
         i++) {
        next = ((const uint8_t *)key.data)[end.length] + 1u;
        note_age(self, key, oldest_ms);
    }
    const bool read = kv_iterator_close(iterator, &error) == ERROR_OK; /* else the next transfer mends it */
    return read && next <= UINT8_MAX ? next : 0;
}

uint64_t ledger_oldest_ms(struct ledger *self, size_t peer)
{
    uint64_t oldest_ms = 0;
    pthread_mutex_lock(&self->lock);
    for (enum record_state state = 0; state < RECORD_STATES; state++) {
        uint32_t priority = 0;
        if (!record_is_open(state) || self->tallies[peer].counts[state] == 0)
            continue;
        do
            priority = look_from(self, state, self->settings->peers[peer].name, priority, &oldest_ms);
        while (priority > 0);
    }
    pthread_mutex_unlock(&self->lock);
    return oldest_ms;
}
