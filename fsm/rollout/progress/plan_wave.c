/* The revert wave: after a rollback every node that had activated the artifact is offered its destination
 * (destinations.h).
 *
 * Key 'N' lists these nodes by stage; a node leaves it with its offer, so the list is the wave's own queue,
 * and one entry takes no more of it than its budget. The rest stays due, and ticks go on with it. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/wanted/destinations.h"

void plan_revert_start(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    const uint32_t policy = request->policy;
    CHECK(plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED,
          "plan %s is %s, and brings nodes back", plan->plan_id, plan_phase_names[plan->phase]);
    plan->revert = (struct plan_revert){
        .state = policy == REVERT_KEEP                          ? REVERT_KEPT
                 : !text_given(plan->artifact.previous_version) ? REVERT_NO_TARGET
                                                                : REVERT_RUNNING,
        .pace = request->pace,
        .policy = policy,
        .started_ms = apply->time_ms,
        .nodes = plan_exposed(plan),
    };
    if (plan->revert.state == REVERT_NO_TARGET)
        plan->revert.policy = REVERT_KEEP;
    if (plan->revert.state != REVERT_RUNNING)
        plan->revert.ended_ms = apply->time_ms;
    if (plan->level < LEVEL_2 || plan->revert.state != REVERT_RUNNING)
        return;
    plan->revert.wave_seconds =
        request->wave_seconds == 0 ? PLAN_WAVE_SECONDS_DEFAULT : request->wave_seconds;
    plan->revert.to = plan_way_back(apply_reader(apply), plan, plan->arena);
}

void plan_revert_open_wave(struct plan *plan, uint64_t wave_seconds)
{
    plan->revert.state = REVERT_RUNNING;
    plan->revert.policy = REVERT_PREVIOUS;
    plan->revert.ended_ms = 0;
    plan->revert.wave_seconds = wave_seconds == 0 ? PLAN_WAVE_SECONDS_DEFAULT : wave_seconds;
}

/* The wave visits stages in their order, and last the nodes that are in none. @return false past the last */
static bool stage_at(const struct plan *plan, size_t position, uint64_t *stage,
                     const struct plan_counts **counts)
{
    if (position > plan->stage_count)
        return false;
    const bool outside = position == plan->stage_count;
    *stage = outside ? PLAN_STAGE_NONE : position;
    *counts = outside ? &plan->outside : &plan->stages[position].counts;
    return true;
}

/* The next stage with nodes to offer to; false: none now, since all were offered or a staged wave awaits
 * answers. */
static bool next_stage(const struct plan *plan, uint64_t *stage)
{
    const struct plan_counts *counts;
    for (size_t i = 0; stage_at(plan, i, stage, &counts); i++) {
        if (counts->exposed > 0)
            return true;
        if (plan->revert.pace == REVERT_STAGED && counts->state[NODE_REVERT_OFFERED] > 0 &&
            i >= plan->revert.given_up)
            return false;
    }
    return false;
}

bool plan_wave_reaches(const struct plan *plan, uint64_t stage)
{
    uint64_t next;
    if (plan->revert.pace != REVERT_STAGED || plan->revert.state == REVERT_NO_TARGET)
        return true; /* without a version of its own it brings nobody back: hosts go where older plans have them */
    return !next_stage(plan, &next) ? plan_exposed(plan) == 0
                                    : stage <= next; /* PLAN_STAGE_NONE is the last */
}

static bool nobody_owes(const struct plan *plan)
{
    return plan_exposed(plan) == 0 && plan_sum(plan, NODE_REVERT_OFFERED) == 0;
}

/* --- nodes that don't answer --- */

/* How many stages, in the wave's order, end with the one that it waits for now; 0: it waits for none. */
static uint64_t awaited_until(const struct plan *plan)
{
    const struct plan_counts *counts;
    uint64_t stage, until = 0;
    for (size_t i = 0; stage_at(plan, i, &stage, &counts); i++) {
        if (i < plan->revert.given_up || counts->state[NODE_REVERT_OFFERED] == 0)
            continue;
        until = i + 1;
        if (plan->revert.pace == REVERT_STAGED)
            break;
    }
    return until;
}

uint64_t plan_wave_limit_ms(const struct plan *plan)
{
    const struct plan_revert *revert = &plan->revert;
    if (revert->state != REVERT_RUNNING || awaited_until(plan) == 0)
        return 0;
    /* one that level 1 began has neither */
    const uint64_t seconds = revert->wave_seconds == 0 ? PLAN_WAVE_SECONDS_DEFAULT : revert->wave_seconds;
    return (revert->offered_ms == 0 ? revert->started_ms : revert->offered_ms) + seconds * 1000;
}

bool plan_node_silent(const struct plan *plan, const struct plan_node *node)
{
    return node->state == NODE_REVERT_OFFERED && node->updated_ms <= plan->revert.given_up_ms;
}

/* The wave goes on without them. They keep their offer, and a late answer counts. */
static void give_up(struct apply *apply, struct plan *plan)
{
    const uint64_t limit_ms = plan_wave_limit_ms(plan), until = awaited_until(plan);
    const struct plan_counts *counts;
    uint64_t stage;
    if (limit_ms == 0 || limit_ms > apply->time_ms)
        return;
    for (uint64_t i = plan->revert.given_up; i < until && stage_at(plan, i, &stage, &counts); i++) {
        plan_record_nodes(apply, plan, stage, EVENT_ROLLOUT_NODE_SILENT, "revert", NODE_REVERT_OFFERED);
        plan->revert.silent += counts->state[NODE_REVERT_OFFERED];
    }
    plan->revert.given_up = until;
    plan->revert.given_up_ms = apply->time_ms;
}

bool plan_wave_ready(const struct plan *plan)
{
    uint64_t stage;
    if (plan->level >= LEVEL_2 && ((plan->revert.state == REVERT_RUNNING && nobody_owes(plan)) ||
                                   (plan->revert.state == REVERT_DONE && plan_exposed(plan) > 0)))
        return true; /* since a newer plan took nodes away, or left them here */
    return plan->revert.state == REVERT_RUNNING && next_stage(plan, &stage);
}

/* A plan so old that it decides nothing any more leaves its hosts alone. */
static void forget_host(struct apply *apply, struct plan *plan, const char *host_id)
{
    struct plan_node node;
    if (!plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node))
        return;
    plan_node_expose(apply, plan, &node, false);
    plan_node_save(apply, plan, &node);
}

/* A node without an agent knows only previous_version. Since level 4 a plan may have a wave without one. */
static void offer_previous(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    if (text_given(plan->artifact.previous_version)) {
        plan_node_move(apply, plan, node, NODE_REVERT_OFFERED);
        return;
    }
    plan_node_count(apply, plan, node, NODE_REVERT_FAILED);
    plan_node_expose(apply, plan, node, false);
    node->detail = "the plan names no previous version, and the host has no agent";
}

/* @return what it cost */
static uint32_t offer_one(struct apply *apply, struct plan *plan, const char *node_id)
{
    struct apply_part part;
    struct plan_node node;
    struct host host;
    uint32_t cost = 1;
    apply_part_begin(apply, &part);
    if (plan->level >= LEVEL_3 && host_read(apply_reader(apply), node_id, apply->arena, &host)) {
        plan_lineup_settle(apply, apply->lineup, node_id);
        if (plan_lineup_find(apply->lineup, plan->plan_id) != plan)
            forget_host(apply, plan, node_id);
    } else if (plan_node_read(apply_reader(apply), plan, node_id, apply->arena, &node)) {
        offer_previous(apply, plan, &node);
        plan_node_save(apply, plan, &node);
        cost = plan->level < LEVEL_2 ? 1 : plan_node_cost(&node);
    } /* else after a read error, which the store keeps */
    apply_part_end(apply, &part);
    return cost;
}

/* Behind the last node that was taken, if the wave was in this stage; else from the stage's first. */
static uint32_t next_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, struct arena *arena,
                           uint32_t count_max, const char **node_ids)
{
    const struct plan_revert *revert = &plan->revert;
    const struct store_key prefix = plan_exposed_key(plan->plan_id, stage, ""),
                           limit = store_key_after(&prefix);
    uint32_t count = 0;
    if (revert->stage == stage && revert->after != NULL) {
        const struct store_key first = plan_exposed_key(plan->plan_id, stage, revert->after);
        count = plan_node_ids(apply, &first, &limit, prefix.length, arena, count_max, node_ids);
    }
    return count > 0 ? count
                     : plan_node_ids(apply, &prefix, &limit, prefix.length, arena, count_max, node_ids);
}

/* @return to how many nodes */
static uint32_t offer_stage(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t *budget)
{
    const uint32_t count_max = *budget;
    uint32_t offered = 0;
    struct arena arena;
    arena_init(&arena, count_max * (sizeof(char *) + 2 * NAME_BYTES_MAX) + 64);
    const char **node_ids = arena_new(&arena, count_max * sizeof *node_ids);
    const uint32_t count = next_nodes(apply, plan, stage, &arena, count_max, node_ids);
    for (; offered<count && * budget> 0; offered++) {
        const size_t before = store_entry_bytes(apply->store);
        plan_spend(apply, offer_one(apply, plan, node_ids[offered]), before, budget);
    }
    if (offered > 0) {
        plan->revert.stage = stage;
        plan->revert.after = arena_printf(plan->arena, "%s", node_ids[offered - 1]);
    }
    arena_done(&arena);
    return offered;
}

void plan_wave_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    uint64_t stage;
    if (plan->level >= LEVEL_3 && apply->lineup == NULL && host_any(apply_reader(apply)))
        return; /* the next tick begins, with all plans in sight */
    if (plan->revert.state == REVERT_DONE && plan_exposed(plan) > 0) {
        plan->revert.state = REVERT_RUNNING; /* a late activation */
        plan->revert.ended_ms = 0;
    }
    if (plan->revert.state != REVERT_RUNNING)
        return;
    if (plan->level >= LEVEL_2)
        give_up(apply, plan);
    while (*budget > 0 && next_stage(plan, &stage)) {
        if (offer_stage(apply, plan, stage, budget) == 0)
            break; /* only after a read error, which the store keeps */
        if (plan->level >= LEVEL_2)
            plan->revert.offered_ms = apply->time_ms;
    }
    if (nobody_owes(plan)) {
        plan->revert.state = REVERT_DONE;
        plan->revert.ended_ms = apply->time_ms;
    }
}

void plan_wave_follow(const struct apply *apply, struct plan *plan)
{
    struct plan_revert *revert = &plan->revert;
    const uint64_t concerned = plan_exposed(plan) + plan_sum(plan, NODE_REVERT_OFFERED) +
                               plan_sum(plan, NODE_REVERTED) + plan_sum(plan, NODE_REVERT_FAILED);
    if (plan->level >= LEVEL_4 && revert->state == REVERT_NO_TARGET &&
        plan_sum(plan, NODE_REVERT_OFFERED) > 0) {
        revert->pace = REVERT_IMMEDIATE; /* hosts have begun to leave without a wave */
        plan_revert_open_wave(plan, 0);
    }
    if (revert->state != REVERT_RUNNING && revert->state != REVERT_DONE)
        return;
    revert->nodes =
        concerned > revert->nodes ? concerned : revert->nodes; /* some had activated it meanwhile */
    revert->state = nobody_owes(plan) ? REVERT_DONE : REVERT_RUNNING;
    if (revert->state == REVERT_RUNNING)
        revert->ended_ms = 0;
    else if (revert->ended_ms == 0)
        revert->ended_ms = apply->time_ms;
}

uint64_t plan_revert_stay(const struct plan *plan)
{
    const uint64_t running = plan_sum(plan, NODE_ACTIVATED), waiting = plan_exposed(plan);
    return plan->level < LEVEL_3 || running < waiting ? 0 : running - waiting;
}

static const char *say_who_stays(const struct plan *plan, uint64_t count, struct arena *arena)
{
    return count == 0
               ? ""
               : arena_printf(arena, "; %" PRIu64 " stay%s on version %s, by hand or for want of another one",
                              count, count == 1 ? "s" : "", plan->artifact.version);
}

const char *plan_revert_say_no_target(const struct plan *plan, uint64_t staying, struct arena *arena)
{
    return arena_printf(
        arena, "the plan names no artifact.previous_version, so version %s stays on %" PRIu64 " node%s",
        plan->artifact.version, PLAN_NODES(staying));
}

const char *plan_revert_say_wave(const struct plan *plan, const char *reverted, uint64_t waiting,
                                 uint64_t staying, struct arena *arena)
{
    const char *stay = say_who_stays(plan, staying, arena);
    if (reverted == NULL)
        return arena_printf(arena, "no node had activated the artifact%s", stay);
    return arena_printf(
        arena, "%s; %" PRIu64 " have not answered yet, %" PRIu64 " wait for the offer, %" PRIu64 " failed%s",
        reverted, plan_sum(plan, NODE_REVERT_OFFERED), waiting, plan_sum(plan, NODE_REVERT_FAILED), stay);
}

const char *plan_revert_message(const struct plan *plan, struct arena *arena)
{
    const struct plan_revert *revert = &plan->revert;
    const uint64_t waiting = plan_exposed(plan);
    const char *reverted = NULL;
    switch ((enum revert_state)revert->state) {
    case REVERT_KEPT:
        return arena_printf(arena, "version %s stays on %" PRIu64 " node%s, as asked for",
                            plan->artifact.version, PLAN_NODES(waiting));
    case REVERT_NO_TARGET:
        return arena_printf(arena, "%s%s", plan_revert_say_no_target(plan, waiting, arena),
                            plan->level < LEVEL_3 ? ""
                                                  : ", but for hosts that an older plan has another one for");
    case REVERT_RUNNING:
    case REVERT_DONE:
        if (revert->nodes > 0)
            reverted = arena_printf(arena, "version %s is back on %" PRIu64 " of %" PRIu64 " node%s",
                                    plan->artifact.previous_version, plan_sum(plan, NODE_REVERTED),
                                    PLAN_NODES(revert->nodes));
        return plan_revert_say_wave(plan, reverted, waiting, plan_revert_stay(plan), arena);
    case REVERT_NONE:
        break;
    }
    return "the plan is not rolled back";
}
