/* What happens to one plan for the sake of another, or of a host: a node that runs a newer plan's version leaves the
 * older ones, one that goes back comes home to an earlier plan, a host has dealt with an offer.
 *
 * The errands of one entry, or of one plan's turn in a tick, are gathered and done plan by plan:
 * a thousand hosts that move on change an older plan once, not a thousand times. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

#define ERRANDS_BYTES                                                                                        \
    (512u * 1024u * 1024u) /* one for each artifact that a command tells of, and each older plan */

struct errand {
    struct errand *next;
    struct plan_errand is;
};

struct plan_errands *plan_errands_open(struct apply *apply)
{
    if (apply->errands != NULL)
        return NULL;
    struct plan_errands *self = memory_zero(1, sizeof *self);
    self->last = &self->first;
    self->last_settler = &self->settlers;
    arena_init(&self->arena, ERRANDS_BYTES);
    apply->errands = self;
    return self;
}

void plan_with(struct apply *apply, const char *plan_id, plan_act *act, void *context)
{
    struct plan_errands *errands = plan_errands_open(apply);
    struct apply_part part;
    struct plan plan, *open = plan_lineup_find(apply->lineup, plan_id);
    if (open != NULL) { /* saved with the others; its texts live until then */
        act(apply, open, context);
        plan_errands_close(apply, errands);
        return;
    }
    apply_part_begin(apply, &part);
    if (plan_read_any(apply_reader(apply), plan_id, apply->arena, &plan)) {
        act(apply, &plan, context);
        plan_save(apply, &plan);
    }
    apply_part_end(apply, &part);
    plan_errands_close(apply, errands);
}

static const char *copy_text(struct arena *arena, const char *text)
{
    return text == NULL ? NULL : arena_text(arena, text, strlen(text));
}

static void do_one(struct apply *apply, struct plan *plan, void *context)
{
    const struct plan_errand *errand = context;
    errand->act(apply, plan, errand);
}

void plan_send(struct apply *apply, const char *plan_id, const struct plan_errand *errand)
{
    struct plan_errands *all = apply->errands;
    if (all == NULL) {
        plan_with(apply, plan_id, do_one, (void *)(uintptr_t)errand);
        return;
    }
    struct errand *one = arena_new(&all->arena, sizeof *one);
    one->is = *errand;
    one->is.plan_id = copy_text(&all->arena, plan_id);
    one->is.node_id = copy_text(&all->arena, errand->node_id);
    one->is.from_id = copy_text(&all->arena, errand->from_id);
    one->is.from = NULL;
    *all->last = one;
    all->last = &one->next;
}

/* All of this plan, in their order. */
static void do_all(struct apply *apply, struct plan *plan, void *context)
{
    struct plan_errands *all = context;
    struct errand **at = &all->first;
    while (*at != NULL) {
        struct errand *one = *at;
        if (strcmp(one->is.plan_id, plan->plan_id) != 0) {
            at = &one->next;
            continue;
        }
        *at = one->next;
        if (all->last == &one->next)
            all->last = at;
        struct apply_part part;
        apply_part_begin(apply, &part);
        one->is.act(apply, plan, &one->is);
        apply_part_end(apply, &part);
    }
}

void plan_errands_close(struct apply *apply, struct plan_errands *self)
{
    if (self == NULL)
        return;
    CHECK(apply->errands == self, "errands are closed where they were opened");
    while (self->first != NULL && !store_failed(apply->store)) {
        struct errand *first = self->first;
        plan_with(apply, first->is.plan_id, do_all, self);
        if (self->first == first) /* there is no such plan */
            self->first = first->next;
        if (self->first == NULL)
            self->last = &self->first;
    }
    apply->errands = NULL;
    plan_settle_all(apply, self);
    arena_done(&self->arena);
    free(self);
}
