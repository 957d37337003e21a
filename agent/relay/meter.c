#include "agent/relay/meter.h"

#define BUFFERED_BYTES    (256ull * 1024) /* so much may leave though nobody reads it */
#define BATCH_MS          10000u
#define BATCH_BYTES_MIN   (64ull * 1024)
#define BATCH_BYTES_FIRST (128ull * 1024)
#define BATCH_BYTES_MAX   (4ull * 1024 * 1024)
#define BATCH_GROWTH      4u

void meter_init(struct meter *self, uint64_t now_ms)
{
    *self = (struct meter){.taken_ms = now_ms, .batch_bytes = BATCH_BYTES_FIRST};
    pthread_mutex_init(&self->lock, NULL);
}

void meter_done(struct meter *self)
{
    pthread_mutex_destroy(&self->lock);
}

/** Forgets the seconds that are too long ago. @return the bytes of the others */
static uint64_t sum_recent(struct meter *self, uint64_t now_ms)
{
    uint64_t sum = 0;
    for (uint64_t i = 1; self->second + i <= now_ms / 1000 && i <= METER_SECONDS; i++)
        self->sent[(self->second + i) % METER_SECONDS] = 0;
    if (self->second < now_ms / 1000)
        self->second = now_ms / 1000;
    for (size_t i = 0; i < METER_SECONDS; i++)
        sum += self->sent[i];
    return sum;
}

void meter_add(struct meter *self, uint64_t now_ms, uint64_t sent, uint64_t skipped)
{
    pthread_mutex_lock(&self->lock);
    if (sum_recent(self, now_ms) == 0)
        self->began_ms = now_ms;
    self->sent[self->second % METER_SECONDS] += sent;
    self->under_way += sent + skipped;
    if (sent > 0 && self->under_way > self->in_vain + BUFFERED_BYTES)
        self->taken_ms = now_ms;
    pthread_mutex_unlock(&self->lock);
}

/** A transfer that was quick says little of the line: socket buffers may have taken it. So it grows in steps. */
static uint64_t next_batch_bytes(uint64_t before, uint64_t sent, uint64_t took_ms)
{
    const uint64_t fits = sent / (took_ms + 1) * BATCH_MS, grown = sent * BATCH_GROWTH;
    const uint64_t quick = grown < fits ? grown : fits;
    const uint64_t bytes = took_ms > BATCH_MS ? fits : quick > before ? quick : before;
    return bytes < BATCH_BYTES_MIN ? BATCH_BYTES_MIN : bytes > BATCH_BYTES_MAX ? BATCH_BYTES_MAX : bytes;
}

void meter_end(struct meter *self, uint64_t now_ms, const struct transfer *transfer)
{
    pthread_mutex_lock(&self->lock);
    if (transfer->advanced) {
        self->taken_ms = now_ms;
        self->in_vain = 0;
    } else if (self->in_vain < self->under_way) {
        self->in_vain = self->under_way;
    }
    self->under_way -= transfer->sent + transfer->skipped;
    if (transfer->delivered)
        self->batch_bytes = next_batch_bytes(self->batch_bytes, transfer->sent, now_ms - transfer->began_ms);
    pthread_mutex_unlock(&self->lock);
}

void meter_excuse(struct meter *self, uint64_t now_ms)
{
    pthread_mutex_lock(&self->lock);
    self->taken_ms = now_ms;
    pthread_mutex_unlock(&self->lock);
}

void meter_look(struct meter *self, uint64_t now_ms, struct meter_view *out)
{
    pthread_mutex_lock(&self->lock);
    const uint64_t sum = sum_recent(self, now_ms), kept_ms = (METER_SECONDS - 1) * 1000ull + now_ms % 1000;
    const uint64_t busy_ms = now_ms > self->began_ms + 1000 ? now_ms - self->began_ms : 1000;
    *out = (struct meter_view){.bytes_per_second = self->in_vain > 0 && self->under_way == 0
                                                       ? 0
                                                       : sum * 1000 / (busy_ms < kept_ms ? busy_ms : kept_ms),
                               .under_way = self->under_way,
                               .stalled_ms = now_ms > self->taken_ms ? now_ms - self->taken_ms : 0,
                               .batch_bytes = self->batch_bytes};
    pthread_mutex_unlock(&self->lock);
}
