/* It comes back, and it goes where it said. What hosts do comes from their links, workers and hooks. The cluster's state only
 * tells what was ordered. */
#include "chaos/sim/whole/bad_day/truth.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

#define PROBE_MS   (2 * SECOND_MS) /* for which a failure can go unseen */
#define STARTED_MS (4 * MINUTE_MS) /* in which a keeper gets a sound version to serve */

static struct journey {
    uint32_t from, to;            /* of its newest switch */
    uint32_t barrier;             /* the newest version with no_rollback that it has started */
    bool is_ordered, is_rollback; /* by the cluster */
    bool was_serving, was_steady; /* when that began; and it had never exited, and wasn't drained */
    bool was_well;                /* in its report before this action */
    bool has_applied, has_arrived;
    bool was_disturbed; /* by read errors, or by another order */
    uint64_t moved_ms, served_ms;
    uint64_t served; /* versions, as bits */
} journeys[FLEET_HOSTS_MAX];

static uint64_t completed = 1; /* versions, as bits; 1.0 was there before all plans */

static struct journey *journey_of(const struct sim_program *program)
{
    return &journeys[program->host - fleet.hosts];
}

void back_forget_host(const struct sim_host *host)
{
    *journey_of(host->programs) = (struct journey){0};
}

struct standing {
    bool is_completed, is_withdrawn, allows_no_return, is_frozen, is_open, is_paused;
    bool was_given_up; /* its rollback, after hosts had got their offers */
};

static struct standing read_standing(uint32_t number)
{
    struct standing standing = {0};
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    if (fleet_plan(reference_view(), number, &arena, &plan)) {
        standing = (struct standing){
            .is_completed = plan.phase == PLAN_COMPLETED,
            .is_withdrawn = plan.phase == PLAN_ROLLED_BACK && plan.revert.state != REVERT_KEPT,
            .was_given_up = plan.revert.state == REVERT_KEPT && plan.budget.slots[SLOT_RECALLED] > 0,
            .allows_no_return = plan.revert.pace == REVERT_IMMEDIATE || plan.budget.is_final,
            .is_open = !plan_phase_terminal(plan.phase),
            .is_paused = plan.phase == PLAN_PAUSED || plan_is_frozen(&plan),
            .is_frozen = plan_is_frozen(&plan)};
        completed |= (uint64_t)(standing.is_completed || plan.guard.has_completed) << number;
    }
    return standing;
}

bool back_has_completed_release(void)
{
    for (uint32_t number = 1; number <= fleet.shipped; number++)
        if (read_standing(number).is_completed)
            return true;
    return false;
}

static bool is_serving(const struct sim_program *program)
{
    return worker_serves(program) && !program->is_drained;
}

static void note_service(const struct sim_program *program)
{
    if (!is_serving(program))
        return;
    journey_of(program)->served_ms = world.now_ms;
    journey_of(program)->served |= 1ull << fleet_number(program->keeper.version);
}

/* --- it goes where it said --- */

/* With nowhere else to go, a host leaves a withdrawn version by taking its turn in an older plan that is still open. */
static bool takes_turn(const struct sim_program *program, uint32_t to)
{
    return program->core.offer.direction != DIRECTION_ROLLBACK && read_standing(to).is_open;
}

static void check_switch(const struct sim_program *program)
{
    const struct journal *journal = &program->core.journal;
    const char *name = program->host->name;
    struct journey *journey = journey_of(program);
    const uint32_t from = fleet_number(program->link.version), to = fleet_number(journal->next.version);
    const bool is_ordered = journal->next_offer[0] != '\0', is_rollback = is_ordered && to < from &&
                                                                          read_standing(from).is_withdrawn &&
                                                                          !takes_turn(program, to);
    for (uint32_t number = 1; journal->next.version[0] == '\0' && number <= fleet.shipped; number++)
        (void)read_standing(number);
    PROMISE(journal->next.version[0] != '\0' || (journey->served & completed) == 0, "comes-back/uninstalled",
            "%s has served a good version, and is told to uninstall", name);
    if (is_ordered && journey->is_rollback && to < journey->to &&
        (from == journey->from || from == journey->to))
        PROMISE(read_standing(journey->to).is_withdrawn || read_standing(journey->to).is_paused ||
                    read_standing(journey->to).was_given_up,
                "destination/cascade", "%s was to go back from 1.%u to 1.%u, and is sent on to 1.%u", name,
                journey->from, journey->to, to);
    *journey = (struct journey){
        .from = from,
        .to = to,
        .is_ordered = is_ordered,
        .is_rollback = is_rollback,
        .was_serving = worker_serves(program) || program->core.report.unreadable ||
                       truth_has_held(program->host, FACT_UP, world.now_ms - PROBE_MS),
        .was_steady = is_serving(program) && program->keeper.status.exits == 0 && journey->was_well,
        .moved_ms = program->core.offer.is_retry ? journey->moved_ms : world.now_ms,
        .served_ms = journey->served_ms,
        .served = journey->served,
        .barrier = is_ordered ? journey->barrier : 0};
}

static void check_link(const struct sim_program *program)
{
    const struct journey *journey = journey_of(program);
    const char *name = program->host->name;
    const uint32_t from = fleet_number(program->link.version),
                   to = fleet_number(program->action.release->version);
    PROMISE(to >= journey->barrier, "destination/no-rollback",
            "%s goes back to 1.%u, although 1.%u has no_rollback", name, to, journey->barrier);
    if (!journey->is_rollback || from != journey->to || to != journey->from)
        return;
    PROMISE(!journey->has_arrived, "destination/left-again",
            "%s was back on 1.%u, and returns to the withdrawn 1.%u", name, from, to);
    PROMISE(journey->was_serving, "destination/dead-host",
            "%s returns to the withdrawn 1.%u, which didn't serve either", name, to);
    PROMISE(!journey->has_applied, "destination/restored", "%s returns to 1.%u with the data of 1.%u", name,
            to, from);
}

static void check_stay(const struct sim_program *program)
{
    const struct journey *journey = journey_of(program);
    PROMISE(!journey->is_rollback || !journey->was_steady || journey->was_disturbed ||
                way_up_may_restore(program, journey->from, journey->to) ||
                read_standing(journey->from).allows_no_return,
            "destination/no-return", "%s was serving 1.%u, and stays on 1.%u, which doesn't start",
            program->host->name, journey->from, journey->to);
}

static void check_drain(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const char *name = program->host->name;
    PROMISE(!core->report.well || !program->is_drained, "drain/forgotten",
            "%s is drained, and says that it serves", name);
    if (core->state == STATE_STOPPING && program->action.is_second == program->has_users_on_second &&
        is_serving(program) && !journey_of(program)->was_disturbed)
        PROMISE(!program_version(program, program->keeper.version).has_drain, "drain/skipped",
                "%s stops its worker without a drain", name);
}

void back_watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const struct offer *wish = wishes_first(&program->wishes);
    struct journey *journey = journey_of(program);
    const uint32_t linked = fleet_number(program->link.version);
    note_service(program);
    if (core->state == STATE_BEGINNING && core->journal.tries == 1)
        check_switch(program);
    journey->was_well = core->report.well;
    journey->was_disturbed |=
        program->host->has_read_errors ||
        (wish != NULL && (wish->is_immediate || fleet_number(wish->release.version) != journey->to));
    if (program->action.kind == ACTION_LINK)
        check_link(program);
    if (core->state == STATE_READING_LINK && linked == journey->to)
        check_stay(program);
    check_drain(program);
    if (core->state == STATE_STARTING && journey->is_ordered && day.versions[linked].no_rollback)
        journey->barrier = linked;
    journey->has_applied |= core->state == STATE_STARTING && way_up_has_restored(program->host);
    journey->has_arrived |= core->state == STATE_RESTING && core->is_recorded && linked == journey->to;
}

/* --- it comes back --- */

static bool is_sound(const struct sim_program *program, uint32_t number)
{
    return number >= program->host->broken_below && day.versions[number].flaw == FLAW_NONE &&
           !day.versions[number].is_outdated && settings_would_start(worker_value(program)) &&
           settings_would_start(program_next_value(program));
}

/* Unless it depends on the broken `undrain` of another version, or has crossed no_rollback with its broken `apply`. */
static bool must_serve(const struct sim_program *program)
{
    const uint32_t linked = fleet_number(program->link.version);
    const enum sim_flaw flaw = program_version(program, program->core.journal.drainer.version).flaw;
    const struct journal *journal = &program->core.journal;
    const enum sim_flaw left = program_version(program, journal->next.version).flaw;
    if (journal->is_one_way && fleet_number(journal->next.version) < linked &&
        !day.versions[linked].has_apply && (left == FLAW_APPLY || left == FLAW_HOOK_HANGS))
        return false;
    return program->link.version[0] != '\0' && is_sound(program, linked) && !program->is_unhealthy &&
           (day.versions[linked].has_drain || (flaw != FLAW_UNDRAIN && flaw != FLAW_HOOK_HANGS));
}

/* Has it given up the completed version, which would serve now? */
static bool must_retry(const struct sim_program *program)
{
    const struct journey *journey = journey_of(program);
    const bool is_empty = program->link.version[0] == '\0';
    uint32_t released = (uint32_t)fleet.shipped;
    if (worker_serves(program) || !journey->is_ordered || program->core.journal.by_hand)
        return false;
    while (released > 0 && !read_standing(released).is_completed)
        if (day.versions[released--].no_rollback)
            return false;
    return released > fleet_number(program->link.version) && (program->gave_up >> released & 1) &&
           is_sound(program, released) && !day.versions[released].is_lost &&
           !read_standing(released).is_frozen && !truth_is_pinned(program->host) &&
           (is_empty || (journey->to == released && !way_up_has_restored(program->host)));
}

bool promises_are_all_served(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (host->gone)
            continue;
        if (!host->sync.in_touch || program_is_switching(program) ||
            program->core.state == STATE_RESTART_STARTING || (must_serve(program) && !is_serving(program)) ||
            must_retry(program))
            return false;
    }
    return true;
}

void promises_check_comeback(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        const struct journey *journey = journey_of(program);
        note_service(program);
        if (host->must_replay) /* its tries take longer than this; the way out waits for them */
            continue;
        if (world.now_ms < journey->served_ms + STARTED_MS || world.now_ms < journey->moved_ms + STARTED_MS)
            continue;
        PROMISE(!must_serve(program), worker_serves(program) ? "drain/unpaid" : "comes-back/serves",
                "%s has the sound version %s, and doesn't serve", host->name, program->link.version);
        PROMISE(!must_retry(program), "comes-back/retries",
                "nothing serves on %s, although the completed version would", host->name);
    }
}
