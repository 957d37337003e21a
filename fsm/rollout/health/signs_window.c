/* Signs from Prometheus, for a canary whose agent counted no requests. Its windows are added up to the totals that signs.c takes. */
#include "fsm/rollout/health/signs.h"

/* Requests and their time are Prometheus', and levels are the agent's. CPU is left out, since the two measure different times. */
static struct usage join_sources(struct usage requests, const struct usage *process)
{
    requests.memory_mb = process->memory_mb;
    requests.files = process->files;
    return requests;
}

struct canary_check signs_add_window(struct signs *self, const struct canary_check *heard,
                                     const struct canary_window *window)
{
    struct baseline *baseline = &self->baseline;
    struct canary_check check = *heard;
    if (self->host != NULL && baseline->usage.requests == 0 && window->before.requests > 0) {
        baseline->usage = join_sources(window->before, &baseline->usage);
        baseline->fewest_good = window->fewest_good;
        baseline->is_from_prometheus = true;
        self->process = 0;
        if (self->cross_check == CROSS_NOT_BEGUN)
            self->steps = 0; /* those so far saw no requests */
    }
    if (!baseline->is_from_prometheus)
        return check;
    if (heard->host == NULL &&
        self->cross_check == CROSS_NOT_BEGUN) /* files may have no reader that reports */
        check = (struct canary_check){.host = self->host, .version = self->new_version, .process = 1};
    if (heard->host == NULL ||
        window->age_ms <= heard->total.ms) /* late samples may be an earlier process's */
        usage_extend(&self->windows, &window->now);
    check.total = join_sources(self->windows, &heard->total);
    check.counts = true;
    check.old_now = window->old_now;
    check.old_before = window->old_before;
    return check;
}
