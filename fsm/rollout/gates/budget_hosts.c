/* The hosts behind the budget's counts: which are down, and whom a plan waits for. */
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/restart_record.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/peers.h"
#include "fsm/rollout/gates/witness.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/standing.h"

static bool may_be_restarting(const struct restart *restart, const struct host *host,
                              const struct host_artifact *row)
{
    if (row->evidence.asked != 0 && row->evidence.asked_ms <= restart->updated_ms)
        return true;
    return host_has_facts(&row->told) ? row->told.facts.activity == ACTIVITY_RESTARTING
                                      : standing_is_down(host, row);
}

/* Below level 6, it isn't known since when a host is down. */
static bool is_left_down(const struct restart *restart, const struct host *host,
                         const struct host_artifact *row)
{
    return standing_is_down(host, row) &&
           (row->evidence.down_ms == 0 || row->evidence.down_ms >= restart->started_ms);
}

/* A host that has failed its restart is out until it serves, a plan takes it over, or the operator resumes the restart. */
static bool is_out(struct reader reader, const struct restart *restart, const char *host_id, bool has_turn)
{
    struct arena one;
    struct host host;
    arena_init(&one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read(reader, host_id, &one, &host) ? host_artifact(&host, restart->request.artifact) : NULL;
    const bool is = row != NULL && standing_of(&host, row) < STANDING_SILENT &&
                    row->offered_ms <= restart->updated_ms &&
                    (has_turn ? may_be_restarting(restart, &host, row) : is_left_down(restart, &host, row));
    arena_done(&one);
    return is;
}

struct budget_restart budget_read_restart(struct reader reader, const char *artifact, struct arena *arena)
{
    struct restart restart;
    if (!restart_read(reader, artifact, arena, &restart) || restart.phase == RESTART_COMPLETED)
        return (struct budget_restart){.hosts = NULL};
    struct budget_restart sum = {
        .updated_ms = restart.updated_ms,
        .labels = restart.request.labels,
        .label_count = restart.request.label_count,
        .hosts = arena_new(arena, (restart.out_count + restart.failed.named_count + 1) * sizeof *sum.hosts)};
    for (size_t i = 0; i < restart.out_count; i++)
        if (restart.phase == RESTART_RUNNING || is_out(reader, &restart, restart.out[i], true))
            sum.hosts[sum.switching++] = restart.out[i];
    for (size_t i = 0; restart.phase == RESTART_STOPPED && i < restart.failed.named_count; i++)
        if (is_out(reader, &restart, restart.failed.named[i].host_id, false))
            sum.hosts[sum.switching + sum.down++] = restart.failed.named[i].host_id;
    return sum;
}

static const char *find_down_host(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *plan_ids[PLAN_STARTED_MAX], *found = NULL;
    const uint32_t count = plan_started(reader, plan->artifact.name, arena, PLAN_STARTED_MAX, plan_ids);
    for (enum slot slot = SLOT_DOWN; slot <= SLOT_LOST && found == NULL; slot++)
        found = slot_find_hosts(reader, plan, slot, arena).ids[0];
    for (uint32_t i = 0; i < count && found == NULL; i++) {
        struct arena one;
        struct plan other;
        arena_init(&one, PLAN_ARENA_BYTES);
        if (plan_read_alone(reader, plan_ids[i], &one, &other)) {
            const bool is_same_undo = other.budget.undo != 0 && other.budget.undo == plan->budget.undo;
            if (is_same_undo || plans_overlap(plan, &other))
                found = slot_find_hosts(
                            reader, &other,
                            is_same_undo && other.budget.slots[SLOT_LOST] > 0 ? SLOT_LOST : SLOT_DOWN, arena)
                            .ids[0];
        }
        arena_done(&one);
    }
    if (found != NULL)
        return found;
    const struct budget_restart restart = budget_read_restart(reader, plan->artifact.name, arena);
    return restart.down > 0 ? restart.hosts[restart.switching] : NULL;
}

struct down_peer {
    struct arena *arena;
    struct host spared;
    struct budget_wait wait;
};

static bool find_down_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct down_peer *self = context;
    if (standing_of(host, row) == STANDING_SILENT)
        return true;
    const bool is_down = standing_last(host, row) > STANDING_PARTLY_UP;
    for (size_t i = 0; !is_down && i < host->artifact_count; i++)
        if (witness_lacks(&self->spared, host, &host->artifacts[i]))
            self->wait.worker = arena_printf(self->arena, "%s", host->artifacts[i].told.name);
    if (is_down || self->wait.worker != NULL)
        self->wait.host_id = arena_printf(self->arena, "%s", host->host_id);
    return self->wait.host_id == NULL;
}

struct budget_wait budget_find_wait(struct reader reader, const struct plan *plan, enum stall stall,
                                    struct arena *arena)
{
    struct plan_node node;
    if (stall == STALL_FIRST_FAILED)
        return (struct budget_wait){.host_id = plan->budget.failed};
    if (stall == STALL_LAST_HOST) {
        struct down_peer down = {.arena = arena};
        if (host_read(reader, plan->budget.spared, arena, &down.spared))
            peers_visit(&(struct peers){.reader = reader, .host_id = plan->budget.spared, .plan = plan},
                        find_down_peer, &down);
        return down.wait;
    }
    if (stall == STALL_HOSTS_DOWN)
        return (struct budget_wait){.host_id = find_down_host(reader, plan, arena)};
    const char *waiting = stall == STALL_PARTNER && plan->one_per != NULL
                              ? slot_find_waiting(reader, plan, CLAIM_PARTNER, 0, arena).ids[0]
                              : NULL;
    if (waiting == NULL || !plan_node_read(reader, plan, waiting, arena, &node))
        return (struct budget_wait){.host_id = NULL};
    return (struct budget_wait){
        .host_id = group_find_busy(reader, plan->artifact.name, node.budget.group, waiting, arena),
        .waiting = waiting};
}
