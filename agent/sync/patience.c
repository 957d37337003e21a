#include "agent/sync/patience.h"

void patience_note_request(struct patience *self, uint64_t now_ms)
{
    if (self->owed_since_ms == 0)
        self->owed_since_ms = now_ms;
}

void patience_note_end(struct patience *self)
{
    self->owed_since_ms = 0;
}

uint64_t patience_left_ms(const struct patience *self, uint64_t limit_ms, uint64_t now_ms)
{
    const uint64_t waited_ms = now_ms - self->owed_since_ms;
    return waited_ms < limit_ms ? limit_ms - waited_ms : 0;
}
