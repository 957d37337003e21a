#include "fsm/rollout/view/canary_view.h"

#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/turns/turn.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/wanted.h"

/* Of a chosen host, from the worst to the best. */
enum fitness { FIT_NO_HOST, FIT_OUTSIDE, FIT_PINNED, FIT_DRAINED, FIT_SILENT, FIT_SERVING, FIT_IDLE };

struct canary_search {
    struct reader reader;
    const struct plan *plan;
    enum fitness best;
    char host_id[NAME_BYTES_MAX + 1]; /* that has it */
    uint64_t looks, serving, down;
};

static enum fitness judge_fitness(const struct plan *plan, const struct host *host,
                                  const struct host_artifact *row)
{
    if (!plan_has_host(plan, host))
        return FIT_OUTSIDE;
    if (row != NULL && row->pin != NULL)
        return FIT_PINNED;
    const enum standing standing = standing_of(host, row);
    if (standing >= STANDING_SILENT)
        return standing == STANDING_DRAINED ? FIT_DRAINED : FIT_SILENT;
    return standing <= STANDING_PARTLY_UP ? FIT_SERVING : FIT_IDLE;
}

static bool visit_host(void *context, struct span key, struct span value)
{
    struct canary_search *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (reader_unpack(self->reader, &host_schema, value, &one, &host)) {
        const struct host_artifact *row = host_artifact(&host, self->plan->artifact.name);
        const enum fitness fitness = judge_fitness(self->plan, &host, row);
        self->serving += fitness != FIT_OUTSIDE && standing_of(&host, row) <= STANDING_PARTLY_UP;
        self->down += fitness == FIT_IDLE && standing_is_down(&host, row);
        if (fitness > self->best && guard_allows_canary(self->plan, &host)) {
            self->best = fitness;
            (void)text_print(self->host_id, sizeof self->host_id, "%s", host.host_id);
        }
    }
    return ++self->looks < PLAN_KNOWN_MAX;
}

/* Without the choice, a host that is down would go first. */
static bool is_last_host(const struct canary_search *self, struct arena *arena)
{
    struct host host;
    return self->best == FIT_SERVING && self->down > 0 &&
           host_read(self->reader, self->host_id, arena, &host) &&
           turn_find_witness(self->reader, self->plan, &host,
                             guard_pace(&self->plan->guard.spec, self->down + self->serving), arena)
                   .verdict == WITNESS_MISSING;
}

const char *canary_find_obstacle(struct reader reader, const struct plan *plan, struct arena *arena)
{
    static const char *const faults[] = {[FIT_OUTSIDE] = "is outside this release's scope",
                                         [FIT_PINNED] = "is pinned",
                                         [FIT_DRAINED] = "is in maintenance",
                                         [FIT_SILENT] = "is silent"};
    const struct store_key hosts = host_key("");
    struct canary_search search = {.reader = reader, .plan = plan};
    if (plan->guard.spec.canary == NULL)
        return NULL;
    reader_scan(reader, &hosts, false, visit_host, &search);
    if (search.looks >= PLAN_KNOWN_MAX || (plan->start_ms != 0 && search.best >= FIT_SILENT))
        return NULL; /* the plan itself will say what it waits for */
    if (search.best == FIT_NO_HOST)
        return arena_printf(
            arena,
            "no host matches the canary %s. Choose one from `autonomy fleet list`, or leave out --canary",
            plan->guard.spec.canary);
    if (search.best < FIT_SERVING)
        return arena_printf(arena, "the canary %s %s. Choose another, or leave out --canary", search.host_id,
                            faults[search.best]);
    return is_last_host(&search, arena)
               ? arena_printf(arena,
                              "the canary %s is the last host that serves %s. Leave out "
                              "--canary, so that a host that is down goes first",
                              search.host_id, plan->artifact.name)
               : NULL;
}
