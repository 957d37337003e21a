#include "node/requests/waiter.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/requests/internal.h"

void waiters_open(struct waiters *self)
{
    CHECK(self->advance && self->give_up && self->release && self->clock, "a list knows its waiters");
    link_init(&self->all);
}

void waiters_sweep(struct waiters *self, bool all)
{
    const uint64_t now = clock_now_ms(self->clock);
    struct link *link = self->all.next;
    while (link != &self->all) {
        struct waiter *waiter = (struct waiter *)link;
        link = link->next;
        if (all || now >= waiter->deadline_ms || (waiter->is_dismissed != NULL && *waiter->is_dismissed))
            self->give_up(waiter);
        else if (now >= waiter->retry_at_ms)
            self->advance(waiter);
    }
}

void waiters_close(struct waiters *self)
{
    while (!link_is_empty(&self->all)) {
        struct link *link = self->all.next;
        link_remove(link);
        waiter_drop((struct waiter *)link);
    }
}

void waiter_start(struct waiters *self, struct waiter *waiter)
{
    waiter->list = self;
    waiter->holds = 1;
    link_append(&self->all, &waiter->link);
    self->count++;
}

void waiter_retry(struct waiter *waiter, const char *why)
{
    waiter->retry_at_ms = clock_now_ms(waiter->list->clock) + RETRY_MS;
    snprintf(waiter->last, sizeof waiter->last, "%s", why);
}

static const char *text_after(const char *text, const char *lead)
{
    const char *found = strstr(text, lead);
    return found ? found + strlen(lead) : text;
}

void waiter_say_unknown(const char *why, char out[ERROR_MESSAGE_BYTES])
{
    const char *cause = text_after(text_after(why, "nothing was changed: "), "the outcome is unknown: ");
    const char *advice = strstr(cause, "; retry ");
    const int length = advice && advice - cause < 300 ? (int)(advice - cause) : 300;
    snprintf(
        out, ERROR_MESSAGE_BYTES,
        "the outcome is unknown: %.*s; retry with the same request id, which never applies the change twice",
        length, cause);
}

void waiter_end(struct waiter *waiter)
{
    CHECK(!waiter->ended, "who waits is answered once");
    waiter->ended = true;
    link_remove(&waiter->link);
    waiter->list->count--;
}

void waiter_hold(struct waiter *waiter)
{
    waiter->holds++;
}

void waiter_drop(struct waiter *waiter)
{
    CHECK(waiter->holds > 0, "a waiter is held");
    if (--waiter->holds == 0)
        waiter->list->release(waiter);
}

bool waiter_goes_on(struct waiter *waiter)
{
    const bool ended = waiter->ended;
    waiter_drop(waiter);
    return !ended;
}
