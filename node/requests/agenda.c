#include "node/requests/agenda.h"

#include "base/amount.h"

void agenda_add(struct agenda *self, uint64_t at_ms)
{
    self->due_ms = amount_min(self->due_ms, at_ms);
}

bool agenda_is_due(struct agenda *self, uint64_t at_ms, uint64_t now_ms)
{
    if (now_ms < at_ms)
        agenda_add(self, at_ms);
    return now_ms >= at_ms;
}

void agenda_note_news(struct agenda *self)
{
    self->has_news = true;
}

void agenda_back_off(struct agenda *self)
{
    self->backs_off = true;
}

/** The earliest start for passes that may take one part in `share` of the time. */
static uint64_t rested_ms(const struct agenda *self, uint64_t share)
{
    return self->ended_ms + (self->took_us * (share - 1) + 999) / 1000;
}

uint64_t agenda_next_ms(const struct agenda *self)
{
    uint64_t next_ms = self->ended_ms + AGENDA_WATCH_MS;
    if (self->backs_off)
        return next_ms;
    if (self->has_news)
        next_ms = amount_min(next_ms, rested_ms(self, AGENDA_NEWS_SHARE));
    const uint64_t soonest_ms = rested_ms(self, 2);
    return amount_min(next_ms, self->due_ms > soonest_ms ? self->due_ms : soonest_ms);
}

bool agenda_begin_pass(struct agenda *self, uint64_t now_ms)
{
    if (now_ms < agenda_next_ms(self) && now_ms < self->ended_ms + AGENDA_WATCH_MS - AGENDA_EARLY_MS)
        return false;
    *self = (struct agenda){.due_ms = UINT64_MAX};
    return true;
}

void agenda_end_pass(struct agenda *self, uint64_t now_ms, uint64_t took_us)
{
    self->ended_ms = now_ms;
    self->took_us = took_us;
}
