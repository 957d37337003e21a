#include "agent/relay/marks.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"

/* Not fuzzed. Input: numbers that the agent has written into a store with checksums */

uint64_t marks_draw(void)
{
    uint64_t mark;
    random_bytes(&mark, sizeof mark);
    return mark >> 11; /* numbers in records have 53 bits */
}

void marks_init(struct marks *self)
{
    pthread_mutex_init(&self->lock, NULL);
    self->now = marks_draw();
}

void marks_done(struct marks *self)
{
    pthread_mutex_destroy(&self->lock);
}

uint64_t marks_take(struct marks *self, const uint8_t kind[SEGMENT_ID_BYTES])
{
    const uint64_t wanted = get_u64(kind) | 1; /* two that are taken for one cost a mark, and nothing else */
    pthread_mutex_lock(&self->lock);
    size_t place = wanted / 2 % MARKS_PLACES;
    while (self->kinds[place] != 0 && self->kinds[place] != wanted)
        place = (place + 1) % MARKS_PLACES;
    if (self->kinds[place] == wanted || self->used >= MARKS_PLACES / 2) {
        memset(self->kinds, 0, sizeof self->kinds);
        self->used = 0;
        self->now = marks_draw();
        place = wanted / 2 % MARKS_PLACES;
    }
    self->kinds[place] = wanted;
    self->used++;
    const uint64_t mark = self->now;
    pthread_mutex_unlock(&self->lock);
    return mark;
}
