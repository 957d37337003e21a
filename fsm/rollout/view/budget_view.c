#include "fsm/rollout/view/budget_view.h"

#include "fsm/fleet/agents.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/turns/turn.h"
#include "fsm/rollout/wanted/wanted.h"

const char *budget_say_host(struct reader reader, const struct plan *plan, const char *host_id,
                            struct arena *arena)
{
    struct host host;
    if (host_id == NULL || !host_read(reader, host_id, arena, &host))
        return "a host is down";
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    const struct host_status status = host_last_status(row);
    const enum host_arrival arrival = host_arrival(row);
    if (host_row_is_stopped(host_find_stopper(&host, row)))
        return arena_printf(arena, "%s is stopped on %s", host_find_stopper(&host, row)->told.name, host_id);
    if (standing_of(&host, NULL) == STANDING_DRAINED)
        return arena_printf(arena, "%s is in maintenance", host_id);
    if (host.silent_ms != 0)
        return arena_printf(arena, "%s is silent", host_id);
    if (standing_failing_ms(&host, row) != 0)
        return arena_printf(arena, "%s fails its requests on %s", host_id, row->told.version);
    if (arrival == ARRIVAL_RETURNED && status.version != NULL && host_version_is_known(status.version) &&
        !status.owes_undrain && !status.borrowed_hook_failed && standing_is_down(&host, row))
        return arena_printf(arena, "%s is down on %s, after %s failed there", host_id, status.version,
                            row->version);
    if (arrival == ARRIVAL_REFUSED)
        return arena_printf(arena, "%s can't install %s", host_id, row->version);
    if (arrival == ARRIVAL_RETURNED || arrival == ARRIVAL_NOT_STARTING)
        return status.failure == FAILURE_HOOK
                   ? arena_printf(arena, "a hook fails on the way to %s on %s", row->version, host_id)
                   : arena_printf(arena, "%s %s on %s", row->version,
                                  plan_is_withdrawn(plan) &&
                                          !version_same(row->version, plan->artifact.version)
                                      ? "no longer starts"
                                      : "doesn't start",
                                  host_id);
    const char *harmed = row != NULL ? row->harmed : NULL;
    if (harmed != NULL)
        return arena_printf(arena, "%s went down on %s when %s switched", harmed, host_id,
                            plan->artifact.name);
    if (status.owes_undrain)
        return arena_printf(arena, "undrain fails on %s", host_id);
    if (status.borrowed_hook_failed)
        return arena_printf(arena, "the apply hook failed on the way back on %s", host_id);
    if (arrival == ARRIVAL_ARRIVED && standing_is_shaky(row, reader_meta(reader)->time_ms))
        return arena_printf(arena, "%s has only just come up again", host_id);
    return arena_printf(arena, "%s %s", host_id,
                        host_activity_is_switch(status.activity) ? "is switching"
                        : standing_is_down(&host, row)           ? "is down"
                                                                 : "hasn't answered");
}

bool budget_has_one_host_left(struct reader reader, const struct plan *plan)
{
    return plan->budget.spared != NULL ||
           peers_have_one_left(&(struct peers){.reader = reader, .host_id = "", .plan = plan});
}

static const char *find_down_host(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *plan_ids[PLAN_STARTED_MAX], *found = NULL;
    const uint32_t count = plan_started(reader, plan->artifact.name, arena, PLAN_STARTED_MAX, plan_ids);
    for (enum slot slot = SLOT_DOWN; slot <= SLOT_LOST && found == NULL; slot++)
        found = slot_find_hosts(reader, plan, slot, arena).ids[0];
    for (uint32_t i = 0; i < count && found == NULL; i++) {
        struct plan other;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        if (plan_read_alone(reader, plan_ids[i], &one, &other)) {
            const bool is_same_undo = other.budget.undo != 0 && other.budget.undo == plan->budget.undo;
            if (is_same_undo || plans_overlap(plan, &other))
                found = slot_find_hosts(
                            reader, &other,
                            is_same_undo && other.budget.slots[SLOT_LOST] > 0 ? SLOT_LOST : SLOT_DOWN, arena)
                            .ids[0];
        }
    }
    if (found != NULL)
        return found;
    const struct budget_restarts restarts = budget_read_restarts(reader, plan->artifact.name, arena);
    for (const struct budget_restart *each = restarts.all; each < restarts.all + restarts.count; each++)
        if (each->down > 0 && budget_meets_labels(plan, each->labels, each->label_count))
            return each->hosts[each->switching];
    return NULL;
}

struct budget_wait budget_find_wait(struct reader reader, const struct plan *plan, enum stall stall,
                                    struct arena *arena)
{
    struct plan_node node;
    struct host spared;
    if (stall == STALL_FIRST_FAILED)
        return (struct budget_wait){.host_id = plan->budget.failed};
    if (stall == STALL_LAST_HOST && host_read(reader, plan->budget.spared, arena, &spared)) {
        const struct witness witness = turn_find_witness(reader, plan, &spared, 1, arena);
        return (struct budget_wait){.host_id = witness.down.ids[0], .worker = witness.worker};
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

const char *budget_say_stall(struct reader reader, const struct plan *plan, enum stall stall,
                             struct arena *arena)
{
    const struct budget_wait wait = budget_find_wait(reader, plan, stall, arena);
    const char *cause = budget_say_host(reader, plan, wait.host_id, arena);
    if (stall == STALL_DESTINATION)
        return arena_printf(arena,
                            "the earlier version has started on no host, so hosts that are down return to %s",
                            plan->artifact.version);
    if (wait.worker != NULL)
        return arena_printf(arena, "%s is down on %s, and %s is the last host that serves it", wait.worker,
                            wait.host_id, plan->budget.spared);
    if (stall != STALL_PARTNER && plan->budget.spared != NULL)
        return arena_printf(arena, "%s, and %s is the last host that serves", cause, plan->budget.spared);
    if (stall == STALL_PARTNER)
        return arena_printf(arena, "%s, and %s waits for it (one_per: %s)", cause,
                            wait.waiting != NULL ? wait.waiting : "another",
                            plan->one_per != NULL ? plan->one_per : "");
    return stall == STALL_HOSTS_DOWN
               ? arena_printf(arena, "%s, and max_parallel allows no further host to be out", cause)
               : cause;
}

struct lease_search {
    struct arena *arena;
    const char *holder; /* in words */
    bool has_witness;
};

static bool find_other_lease(void *context, const struct host *host, const struct host_artifact *row)
{
    struct lease_search *self = context;
    for (const struct host_artifact *other = host->artifacts; other < host->artifacts + host->artifact_count;
         other++)
        if (other != row && other->lease == LEASE_HELD && self->holder == NULL && !host_row_has_offer(row))
            self->holder = arena_printf(self->arena, "%s must finish its turn on %s first", other->told.name,
                                        host->host_id);
    self->has_witness = row->lease == LEASE_HELD || (!standing_is_down(host, row) &&
                                                     !lease_is_any_held(host) && !host_row_has_offer(row));
    return !self->has_witness;
}

const char *budget_say_turn(struct reader reader, const struct plan *plan, struct arena *arena)
{
    struct lease_search search = {.arena = arena};
    const char *host_id =
        plan->budget.slots[SLOT_DOWN] > 0 ? slot_find_hosts(reader, plan, SLOT_DOWN, arena).ids[0] : NULL;
    const struct host_artifact *row =
        host_id != NULL ? host_read_artifact(reader, host_id, plan->artifact.name, arena) : NULL;
    if (row != NULL && row->lease == LEASE_HARMFUL)
        return budget_say_host(reader, plan, host_id, arena);
    if (budget_count_switching(plan) > 0 && budget_is_limited(plan, plan->current))
        peers_visit(&(struct peers){.reader = reader, .host_id = "", .plan = plan}, find_other_lease,
                    &search);
    return search.has_witness ? NULL : search.holder;
}

const char *budget_say_lacking(struct reader reader)
{
    const uint64_t *versions = &reader_meta(reader)->tally[TALLY_AGENT_VERSIONS];
    for (uint32_t i = 0; i < TALLY_AGENT_VERSIONS_MAX && versions[i] != 0; i++)
        if (versions[i] < agents_pack_version(AGENT_FLOOR))
            return "Where agents are older than " AGENT_FLOOR
                   ", a change may stop the last host that serves, and a failed rollback may leave hosts "
                   "down.";
    return NULL;
}

void budget_visit_siblings(struct reader reader, const struct plan *plan, undo_sibling_fn *visit,
                           void *context)
{
    struct roster lineup;
    if (plan->budget.undo == 0 || !plan_is_withdrawn(plan))
        return;
    roster_open(&lineup, reader, plan->artifact.name);
    if (roster_read_plan(&lineup, plan->plan_id) == NULL)
        roster_read_newest(&lineup, lineup.line_count);
    for (const struct plan *other = lineup.plans; other < lineup.plans + lineup.count; other++)
        if (other->budget.undo == plan->budget.undo && plan_is_withdrawn(other) &&
            (other->revert.state == REVERT_RUNNING || plan_sum(other, NODE_REVERT_FAILED) > 0) &&
            !version_same(other->plan_id, plan->plan_id))
            visit(context, other);
    roster_close(&lineup);
}
