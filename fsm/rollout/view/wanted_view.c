/* What a host should run and why, for whoever asks: the host itself, and people. */
#include <string.h>

#include "base/clock.h"
#include "fsm/fleet/adoption.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/rescue.h"
#include "fsm/rollout/wanted/seat.h"

static const char *say_taken_back(const struct wanted_plan *plan, const struct seat *seat,
                                  struct arena *arena)
{
    char when[TIME_TEXT_BYTES];
    time_format(plan->ended_ms, when);
    return arena_printf(arena, "%s was taken back at %s by %s: plan %s", plan->version, when,
                        seat->plan->last_actor == NULL ? "system" : seat->plan->last_actor, plan->plan_id);
}

static const char *say_why(const struct seats *seats, const struct wanted *wanted, struct arena *arena)
{
    switch (wanted->why) {
    case WANTED_RUNS_IT:
        return arena_printf(arena, "plan %s brings it", wanted->by->plan_id);
    case WANTED_OFFERED:
        return arena_printf(arena, "plan %s offers it", wanted->by->plan_id);
    case WANTED_WAITS:
        return arena_printf(arena, "it waits for its turn in plan %s", wanted->waits_for->plan_id);
    case WANTED_BY_HAND:
        return "it was changed on the host, and keeps that until a newer plan, a retry or a rollback";
    case WANTED_TAKEN_BACK:
        return say_taken_back(wanted->by, seat_of(seats, wanted->by), arena);
    case WANTED_NO_WAY_BACK:
        return arena_printf(arena, "%s was taken back, and no plan names what came before it", seats->is.on);
    case WANTED_NO_ROLLBACK:
        if (!wanted->by->no_rollback)
            return "a no_rollback that was lost in the recovery may bar its way back; `autonomy status` says "
                   "what moves it";
        return arena_printf(arena, "it stays on %s, because %s has no_rollback",
                            seats->is.on != NULL ? seats->is.on : HOST_NO_VERSION, wanted->by->version);
    case WANTED_WAY_BACK_FAILED:
        return arena_printf(
            arena,
            "it failed to go back to %s, and gets nothing older; `autonomy rollout retry %s` tries again",
            wanted->by->version, wanted->by->plan_id);
    case WANTED_KEEPS_TRYING:
        return arena_printf(arena, "%s has failed here; the host keeps trying it, and gets nothing older",
                            wanted->by->version);
    case WANTED_PINNED:
        return seats->row != NULL ? arena_printf(arena, "it is pinned by %s", seats->row->pin) : "";
    case WANTED_ADOPTED:
    case WANTED_NO_PLAN:
    case WANTED_WHY_COUNT:
        break;
    }
    if (seats->is.adopted.version != NULL)
        return "it keeps what it had before the cluster was recovered or migrated, until a new release, a "
               "retry or an "
               "undo";
    return "no plan has anything for it";
}

static const char *find_release(const struct seats *seats, struct arena *arena)
{
    for (const struct wanted_plan *plan = seats->plans; plan < seats->plans + seats->count; plan++)
        if (plan->has && plan->phase == PLAN_COMPLETED)
            return version_same(plan->version, HOST_NO_VERSION) ? NULL
                                                                : arena_printf(arena, "%s", plan->plan_id);
    return NULL;
}

/* A host doesn't turn back to a version that was taken back too, or to nothing from a version that had completed. */
static bool must_abort(const struct seats *seats, const struct host_facts *facts)
{
    const struct wanted_plan *to = wanted_decider(seats->plans, seats->count, facts->next),
                             *from = wanted_decider(seats->plans, seats->count, seats->is.on);
    return to != NULL && wanted_taken_back(to) && !rescue_allows(seats, facts->installed, facts->next) &&
           (from == NULL || !wanted_taken_back(from)) &&
           (!seats->is.has_nothing || (to->uninstalls && !to->may_be_innocent));
}

/* The newest open plan's version may never start. So it takes turns with an open one that has served there, and with the completed one. */
static void add_retry(const struct seats *seats, const struct host_facts *facts, struct arena *arena,
                      struct plan_wish *wish)
{
    const char *installed = facts->installed;
    struct wanted_host is = seats->is;
    is.on = installed;
    is.has_nothing = installed == NULL;
    const struct wanted_plan *plan =
        wanted_find_retry(seats->plans, seats->count, &is, facts->attempt % RETRY_CHOICES);
    const bool has_no_choice =
        plan == NULL || facts->attempt == 0 ||
        (facts->attempt % RETRY_CHOICES == RETRY_SERVED_OPEN && plan->phase == PLAN_COMPLETED);
    if (has_no_choice)
        plan = wanted_find_retry(seats->plans, seats->count, &is, RETRY_ANY_OPEN);
    if (plan == NULL || version_same(plan->version, HOST_NO_VERSION))
        return;
    wish->retry = arena_printf(arena, "%s", plan->version);
    wish->retry_is_one_way =
        !is.has_nothing && wanted_find_barrier(seats->plans, seats->count, plan->version, installed) != NULL;
}

/* If a plan wants a retry too, the two take turns: either version may never start. */
static void add_rescue(const struct seats *seats, const struct host_facts *facts, struct arena *arena,
                       struct plan_wish *wish)
{
    const uint64_t turns = wish->retry != NULL ? 2 : 1;
    if (facts->attempt == 0 || facts->attempt % turns != 0)
        return;
    const struct rescue rescue = rescue_find(seats, facts->installed, facts->attempt / turns - 1);
    if (rescue.version == NULL)
        return;
    wish->retry = arena_printf(arena, "%s", rescue.version);
    wish->retry_is_rescue = true;
    wish->retry_is_older = rescue.is_older;
    wish->retry_is_one_way = false;
}

/* The terms of a turn come from the plan that has the host's slot. */
static void add_terms(const struct seats *seats, struct plan_wish *wish)
{
    for (size_t i = 0; i < seats->count; i++) {
        const struct seat *seat = &seats->all[i];
        if (seats->row != NULL && text_same(seats->row->plan_id, seat->plan->plan_id))
            wish->shadow = compare_find_shadow(seat->plan);
        if (!seat->there || seat->node.budget.slot == SLOT_NONE)
            continue;
        wish->needs_lease = budget_is_limited(seat->plan, seat->node.stage);
        wish->despite_drain = seat->plan->budget.despite_drain;
        wish->despite_window = seat->plan->budget.despite_window;
    }
}

/* The record can be behind the host, as when a node that was frozen passes on an old report. */
static void keep_behind_barrier(const struct seats *seats, const char *installed, struct plan_wish *wish)
{
    if (installed != NULL && wish->version != NULL && !version_same(installed, seats->is.on) &&
        wanted_find_barrier(seats->plans, seats->count, installed, wish->version) != NULL)
        wish->version = installed;
}

/* Will the host go there once it is adopted? */
static bool is_ordered(const struct seats *seats, const struct wanted *planned)
{
    return seats->is.adopted.version != NULL &&
           ((planned->why == WANTED_OFFERED && !planned->by->is_suspended) ||
            wanted_version(seats->plans, seats->count, &seats->is, true).why == WANTED_TAKEN_BACK);
}

bool plan_find_difference(struct reader reader, const char *host_id, const char *artifact,
                          struct arena *arena, struct version_difference *out)
{
    struct seats seats;
    struct roster roster;
    bool differs = false;
    roster_open(&roster, reader, artifact);
    roster_read_newest(&roster, roster.line_count);
    if (seats_read_needed(&roster, &roster.arena, host_id, NULL, &seats)) {
        const struct wanted planned = seats_find_planned(&seats, &roster.arena);
        const char *has = seats.is.on != NULL ? seats.is.on : HOST_NO_VERSION;
        const struct wanted_plan *its_plan = wanted_decider(seats.plans, seats.count, has);
        differs = planned.version != NULL && !version_same(planned.version, has);
        if (differs)
            *out = (struct version_difference){
                .artifact = artifact,
                .has = arena_printf(arena, "%s", has),
                .planned = arena_printf(arena, "%s", planned.version),
                .plan_id = arena_printf(arena, "%s", planned.by->plan_id),
                .may_return = planned.why == WANTED_OFFERED &&
                              wanted_may_return(seats.plans, seats.count, &seats.is, planned.version),
                .may_cross_barrier = !wanted_may_return(seats.plans, seats.count, &seats.is, planned.version),
                .has_plan = its_plan != NULL,
                .is_withdrawn =
                    planned.why == WANTED_TAKEN_BACK || (its_plan != NULL && wanted_taken_back(its_plan)),
                .is_ordered = is_ordered(&seats, &planned)};
    }
    roster_close(&roster);
    return differs;
}

bool plan_wanted(struct reader reader, const char *host_id, const char *artifact, struct arena *arena,
                 struct plan_wish *out)
{
    struct host host;
    SCOPED_ARENA(own, APPLY_PART_BYTES);
    const bool there = host_read(reader, host_id, &own, &host);
    if (there)
        plan_wanted_by_facts(reader, &host, artifact, NULL, arena, out);
    return there;
}

/* The record lags behind a host that fails one switch after another. Its way off a withdrawn version is a rollback all the same. */
static bool leaves_unrecorded_bad(const struct seats *seats, const char *installed,
                                  const struct wanted *wanted)
{
    const struct wanted_plan *left = wanted_decider(seats->plans, seats->count, installed);
    struct wanted_host really = seats->is;
    really.on = installed;
    return left != NULL && wanted_taken_back(left) && !version_same(installed, seats->is.on) &&
           wanted_is_rollback(seats->plans, seats->count, &really, wanted);
}

static bool is_final(const struct seats *seats, const struct wanted_plan *plan)
{
    return plan != NULL && ((wanted_taken_back(plan) && seat_of(seats, plan)->plan->budget.is_final) ||
                            wanted_is_foreign(seats->plans, seats->count, plan->version));
}

bool plan_is_final(struct reader reader, const struct host *host, const char *artifact, const char *version)
{
    struct seats seats;
    struct roster roster;
    roster_open(&roster, reader, artifact);
    roster_read_version(&roster, version);
    seats_read_for(&roster, &roster.arena, host, NULL, &seats);
    const bool found = is_final(&seats, wanted_decider(seats.plans, seats.count, version));
    roster_close(&roster);
    return found;
}

void plan_wanted_by_facts(struct reader reader, const struct host *host, const char *artifact,
                          const struct host_facts *facts, struct arena *arena, struct plan_wish *out)
{
    struct seats seats;
    struct roster roster;
    roster_open(&roster, reader, artifact);
    if (facts != NULL) {
        roster_read_version(&roster, facts->installed);
        roster_read_version(&roster, facts->next);
    }
    seats_read_for(&roster, &roster.arena, host, NULL, &seats);
    const struct wanted wanted = wanted_version(seats.plans, seats.count, &seats.is, false);
    const char *version = wanted.version != NULL ? wanted.version : seats.is.on;
    const struct wanted_plan *left = wanted_decider(seats.plans, seats.count, seats.is.on);
    *out = (struct plan_wish){
        .version = version == NULL ? NULL : arena_printf(arena, "%s", version),
        .why = say_why(&seats, &wanted, arena),
        .is_rollback = wanted_is_rollback(seats.plans, seats.count, &seats.is, &wanted),
        .is_immediate = left != NULL && left->phase == PLAN_ROLLED_BACK && wanted_taken_back(left) &&
                        seat_of(&seats, left)->plan->revert.pace == REVERT_IMMEDIATE,
        .is_final = is_final(&seats, left),
        .must_abort = facts != NULL && must_abort(&seats, facts),
        .way_back_has_failed = wanted.why == WANTED_WAY_BACK_FAILED,
        .has_no_way_back = wanted.why == WANTED_NO_WAY_BACK,
        .released_by = find_release(&seats, arena),
        .is_older = left != NULL && wanted.by != NULL && wanted.by > left,
        .no_rollback = seats.is.on != NULL &&
                       wanted_find_barrier(
                           seats.plans, wanted_count_newer(seats.plans, seats.count, &seats.is, seats.is.on),
                           version, seats.is.on) != NULL,
        .recalled_ms = left != NULL && wanted_taken_back(left) && !left->is_automatic ? left->repeated_ms : 0,
        .leaves_bad = seats.is.on != NULL && wanted_adrift(seats.plans, seats.count, &seats.is)};
    if (facts != NULL) {
        out->is_rollback |= leaves_unrecorded_bad(&seats, facts->installed, &wanted);
        keep_behind_barrier(&seats, facts->installed, out);
        add_retry(&seats, facts, arena, out);
        add_rescue(&seats, facts, arena, out);
    }
    add_terms(&seats, out);
    roster_close(&roster);
}
