/* Which segments go next: the important streams first, and in each the oldest or the newest, as the peer wants it.
 *
 * Files of one name always go in their order: an endpoint keeps the last one, and an agent numbers them as they come. So
 * a file brings the older ones of its name along, and waits while one of those is under way, was refused, or is too
 * large for the room that the peer has just now. */
#include <string.h>

#include "agent/relay/ledger_internal.h"

/* Not fuzzed. Input: numbers that the agent has written into a store with checksums */

#define WAITING_PLACES 256u
#define PASSED_MAX 1024u /* that are too large: so that a full peer costs no walk through all that waits */

struct choice {
    struct change *change;
    const struct relay_peer *peer;
    size_t count_max;
    uint64_t bytes_max;
    uint64_t room; /* of the peer, as far as it is known */
    size_t passed;
    struct parcels *out;
    uint64_t names[LEDGER_BATCH_MAX]; /* of those in `out` */
    uint64_t waiting[WAITING_PLACES]; /* names that were met, and have to wait */
    uint64_t name;                    /* that is looked at */
    bool waits, full;
    struct arena scratch;
    struct error error;
};

/** A transfer may outlive its record's state: an operator has given it up, or the ledger was opened anew. */
static bool is_under_way(const struct ledger *self, uint64_t name)
{
    for (size_t i = 0; i < self->under_way_count; i++)
        if (self->under_way[i] == name)
            return true;
    return false;
}

/** What is urgent doesn't wait for the rest to arrive; and one request has one mark. */
static bool fits(const struct choice *self, const struct record *record)
{
    const struct parcels *out = self->out;
    return out->count == 0 || (out->bytes + record->segment.bytes <= self->bytes_max &&
                               record->segment.mark == out->items[0].record.segment.mark &&
                               record->priority == out->items[0].record.priority);
}

/** @return whether the next one of its name may follow */
static bool choose_record(struct choice *self, struct span id)
{
    struct parcels *out = self->out;
    struct record *record = &out->items[out->count].record;
    struct ledger *ledger = self->change->ledger;
    const enum error_code code = record_read(ledger, id, self->peer->name, &out->arena, record, &self->error);
    if (code == ERROR_NOT_FOUND || (code == ERROR_OK && record->state != RECORD_SCHEDULED))
        (void)error_set(&self->error, ERROR_CORRUPT, "the ledger contradicts itself");
    self->waits = self->error.code == ERROR_OK && record->segment.bytes - record->held > self->room;
    if (self->waits) {
        self->full = ++self->passed >= PASSED_MAX;
        return false;
    }
    self->full = self->error.code != ERROR_OK || !fits(self, record);
    if (self->full)
        return false;
    record_begin(record, clock_wall_ms(&ledger->clock), &out->arena);
    (void)record_move(self->change, record, RECORD_TAKE);
    out->bytes += record->segment.bytes;
    self->names[out->count++] = self->name;
    self->full = out->count == self->count_max;
    return !self->full;
}

static bool choose_older(void *context, struct span key, struct span value)
{
    struct choice *self = context;
    struct record record;
    const struct span id = record_name_key_id(key);
    (void)value;
    arena_clear(&self->scratch);
    const enum error_code code =
        record_read(self->change->ledger, id, self->peer->name, &self->scratch, &record, &self->error);
    if (code != ERROR_OK || !record_is_open(record.state)) /* the key has outlived its record */
        return self->error.code == ERROR_OK;
    self->waits = record.state != RECORD_SCHEDULED;
    return !self->waits && choose_record(self, id);
}

/** Chooses what has its name, is older and isn't chosen yet; then the file itself. */
static void choose_name(struct choice *self, struct span id, uint64_t order)
{
    uint8_t first[RECORD_NAME_KEY_BYTES + 1] = {0}, own[RECORD_NAME_KEY_BYTES];
    size_t after = self->out->count;
    while (after > 0 && self->names[after - 1] != self->name)
        after--;
    const struct record *last = after > 0 ? &self->out->items[after - 1].record : NULL;
    record_name_key(self->name, last ? last->order : 0, last ? last->segment.id.data : NULL, first);
    record_name_key(self->name, order, id.data, own);
    if (memcmp(first, own, sizeof own) >= 0) /* a newer one has brought it along */
        return;
    if (keys_walk(self->change->ledger, span_of(first, sizeof first), span_of(own, sizeof own), false,
                  choose_older, self, &self->error) == ERROR_OK &&
        self->error.code == ERROR_OK && !self->waits && !self->full)
        (void)choose_record(self, id);
}

static bool choose_scheduled(void *context, struct span key, struct span value)
{
    struct choice *self = context;
    const char *peer;
    struct span id;
    uint64_t order;
    if (!record_index_read(key, &peer, &id, &order) || value.bytes < 8) {
        (void)error_set(&self->error, ERROR_CORRUPT, "the ledger's index can't be read");
        return false;
    }
    self->name = get_u64(value.data);
    uint64_t *waiting = &self->waiting[self->name / 2 % WAITING_PLACES];
    self->waits = *waiting == self->name || is_under_way(self->change->ledger, self->name);
    if (!self->waits)
        choose_name(self, id, order);
    if (self->waits)
        *waiting = self->name;
    return !self->full && self->error.code == ERROR_OK;
}

/** Among those whose priority is `from` or more, and less than `below`. */
static void choose_among(struct choice *self, uint8_t from, uint8_t below, bool backwards)
{
    SCOPED_BYTES(first, 0);
    SCOPED_BYTES(limit, 0);
    record_index_prefix(RECORD_SCHEDULED, self->peer->name, &first);
    record_index_prefix(RECORD_SCHEDULED, self->peer->name, &limit);
    bytes_append(&first, &from, 1);
    bytes_append(&limit, &below, 1);
    (void)!keys_walk(self->change->ledger, bytes_span(&first), bytes_span(&limit), backwards,
                     choose_scheduled, self, &self->error);
}

enum error_code ledger_choose(struct change *change, const struct relay_peer *peer, size_t count_max,
                              uint64_t bytes_max, struct parcels *out, struct error *error)
{
    const struct shortage *shortage = &change->ledger->shortages[peer - change->ledger->settings->peers];
    const uint64_t room = ledger_now_ms(change->ledger) < shortage->until_ms ? shortage->room : UINT64_MAX;
    struct choice self = {.change = change,
                          .peer = peer,
                          .count_max = count_max,
                          .bytes_max = bytes_max < room ? bytes_max : room,
                          .room = room,
                          .out = out};
    arena_init(&self.scratch, LEDGER_MEMORY);
    out->items = arena_new(&out->arena, count_max * sizeof *out->items);
    if (peer->order == RELAY_OLDEST_FIRST)
        choose_among(&self, 0, RELAY_STREAMS_MAX + 1, false);
    else
        for (uint8_t i = 0;
             i <= RELAY_STREAMS_MAX && out->count == 0 && !self.full && self.error.code == ERROR_OK; i++)
            choose_among(&self, i, (uint8_t)(i + 1), true);
    arena_done(&self.scratch);
    if (self.error.code != ERROR_OK)
        *error = self.error;
    return self.error.code;
}
