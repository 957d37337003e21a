#include "agent/core/wishes.h"

#include <string.h>

bool offer_is_urgent(const struct offer *offer)
{
    return offer->direction != DIRECTION_FORWARD && offer->direction != DIRECTION_BACKWARD;
}

bool offer_goes_back(const struct offer *offer)
{
    return offer->direction != DIRECTION_FORWARD && offer->direction != DIRECTION_ESCAPE_FORWARD;
}

static bool is_same_offer(const struct offer *a, const struct offer *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(a->offer_id, b->offer_id) == 0 &&
           strcmp(a->release.version, b->release.version) == 0;
}

void wishes_take_answer(struct unit_wishes *self, const struct offer *offer, bool is_held,
                        const char *dealt_id, uint64_t now_ms)
{
    if (offer || !is_held)
        self->prefetch = (struct prefetch_wish){0};
    if (offer && offer->is_prefetch) {
        self->prefetch.release = offer->release;
        memcpy(self->prefetch.url, offer->url, sizeof offer->url);
        offer = NULL;
    }
    self->is_held = is_held;
    if (!is_held)
        self->heard_ms = now_ms;
    if (offer && offer->aborts)
        memcpy(self->aborted, offer->release.version, sizeof self->aborted);
    else if (offer || !is_held)
        self->aborted[0] = '\0';
    if (offer && !offer->aborts && (offer->is_retry || strcmp(offer->offer_id, dealt_id) != 0))
        self->offer = *offer;
    else if (offer || !is_held)
        self->offer = (struct offer){0};
}

const struct offer *wishes_first(const struct unit_wishes *self)
{
    return self->command.name[0] ? &self->command : self->offer.name[0] ? &self->offer : NULL;
}

bool wishes_have_first(const struct unit_wishes *self, const struct offer *offer)
{
    const struct offer *first = wishes_first(self);
    return first && is_same_offer(first, offer);
}

void wishes_drop(struct unit_wishes *self, const struct offer *dealt)
{
    struct offer *wanted = dealt->offer_id[0] ? &self->offer : &self->command;
    if (is_same_offer(wanted, dealt))
        *wanted = (struct offer){0};
}

enum leave_wish wishes_find_leave(enum maintenance_order order, enum leave_wish before)
{
    const enum leave_wish after[MAINTENANCE_ORDER_COUNT] = {[ORDER_NOTHING] = before,
                                                            [ORDER_DRAIN] = LEAVE_DRAINED,
                                                            [ORDER_FORCED_DRAIN] = LEAVE_ANYWAY,
                                                            [ORDER_UNDRAIN] = LEAVE_NONE};
    return after[order];
}

void wishes_set_leave(struct unit_wishes *self, enum leave_wish host_leave, enum leave_wish stop)
{
    self->host_leave = host_leave;
    self->stop = stop;
    self->leave = host_leave > stop ? host_leave : stop;
}
