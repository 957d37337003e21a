/* The hosts that a restart has taken from the budget. */
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/stored/restart_record.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

static bool may_be_restarting(const struct older_restart *restart, const struct host *host,
                              const struct host_artifact *row)
{
    if (row->evidence.asked != 0 && row->evidence.asked_ms <= restart->updated_ms)
        return true;
    return host_has_facts(&row->told) ? row->told.facts.activity == ACTIVITY_RESTARTING
                                      : standing_is_down(host, row);
}

/* A converted record may not say since when a host is down. */
static bool is_left_down(const struct older_restart *restart, const struct host *host,
                         const struct host_artifact *row)
{
    return standing_is_down(host, row) &&
           (row->evidence.down_ms == 0 || row->evidence.down_ms >= restart->started_ms);
}

/* A host that has failed its restart is out until it serves, a plan takes it over, or the operator resumes the restart. */
static bool is_out(struct reader reader, const struct older_restart *restart, const char *host_id,
                   bool has_turn)
{
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read(reader, host_id, &one, &host) ? host_artifact(&host, restart->request.artifact) : NULL;
    return row != NULL && standing_of(&host, row) < STANDING_SILENT &&
           row->offered_ms <= restart->updated_ms &&
           (has_turn ? may_be_restarting(restart, &host, row) : is_left_down(restart, &host, row));
}

static struct budget_restart count_out(struct reader reader, const struct older_restart *restart,
                                       struct arena *arena)
{
    struct budget_restart sum = {
        .updated_ms = restart->updated_ms,
        .labels = restart->request.labels,
        .label_count = restart->request.label_count,
        .hosts =
            arena_new(arena, (restart->out_count + restart->failed.named_count + 1) * sizeof *sum.hosts)};
    for (size_t i = 0; i < restart->out_count; i++)
        if (restart->phase == RESTART_RUNNING || is_out(reader, restart, restart->out[i], true))
            sum.hosts[sum.switching++] = restart->out[i];
    for (size_t i = 0; restart->phase == RESTART_STOPPED && i < restart->failed.named_count; i++)
        if (is_out(reader, restart, restart->failed.named[i].host_id, false))
            sum.hosts[sum.switching + sum.down++] = restart->failed.named[i].host_id;
    return sum;
}

struct budget_restarts older_read_budget(struct reader reader, const char *artifact, struct arena *arena)
{
    const struct older_restarts found = older_read_all(reader, artifact, arena);
    struct budget_restarts self = {.all = arena_new(arena, (found.count + 1) * sizeof *self.all)};
    for (uint32_t i = 0; i < found.count; i++)
        if (found.all[i].phase != RESTART_COMPLETED) {
            self.all[self.count] = count_out(reader, &found.all[i], arena);
            self.down += self.all[self.count++].down;
        }
    return self;
}
