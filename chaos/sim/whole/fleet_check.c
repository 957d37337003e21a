/* What must hold for the fleet. All is asked of the reference; what it decides itself is compared with what the simulator
 * knows of its own: what each host really runs, who put it there, and which plans were taken back. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/fleet.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/turn.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/seat.h"
#include "fsm/view.h"

#define QUIET_MS         (8 * SECOND_MS) /* by then soaks and deadlines are over, and a monitor has begun */
#define REST_LOOK_MS     500u
#define REST_ENTRIES_MAX 2000u /* that coming to rest may take ... */
#define REST_ENTRY_MS    50u   /* ... and one more so often */
#define REST_MAX_MS      (5 * MINUTE_MS)

bool fleet_plan(struct view *view, uint64_t number, struct arena *arena, struct plan *out)
{
    char plan_id[24];
    snprintf(plan_id, sizeof plan_id, "h%" PRIu64, number);
    return plan_read(view_reader(view), plan_id, arena, out);
}

static bool was_taken_back(const struct plan *plan)
{
    if (plan->repeated_ms != 0)
        return plan->revert.state != REVERT_KEPT;
    return plan->phase == PLAN_ROLLED_BACK &&
           (plan->revert.state == REVERT_RUNNING || plan->revert.state == REVERT_DONE);
}

/* Was every plan taken back that shipped the version? */
static bool is_taken_back(const char *version)
{
    bool shipped = false, holds = false;
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    for (uint64_t number = 1; number <= fleet.shipped && !holds; number++) {
        if (fleet_plan(reference_view(), number, &arena, &plan) &&
            version_same(plan.artifact.version, version)) {
            shipped = true;
            holds = !was_taken_back(&plan);
        }
        arena_clear(&arena);
    }
    return shipped && !holds;
}

/* --- while it runs --- */

/* Shares aside: whom they have is for the state to say. */
static bool may_have(const struct plan_stage *stage, const struct sim_host *host)
{
    const struct plan_target *target = &stage->spec.target;
    const char *host_id = host->name;
    for (size_t i = 0; i < target->node_count; i++)
        if (strcmp(target->nodes[i], host_id) == 0)
            return true;
    return target->node_count == 0 &&
           (target->label_count == 0 || version_same(target->labels[0].value, host->site));
}

static bool offers_to(const struct plan *plan, const struct sim_host *host)
{
    bool has = false;
    for (size_t i = 0; i < plan->stage_count; i++)
        has = has || (plan->stages[i].phase != STAGE_PENDING && may_have(&plan->stages[i], host));
    return has && !plan_halted(plan) && (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED);
}

/* Until all are compared, or a staged rollback reaches the host, an offer may stand that is a rollback's by now. */
static bool is_offered(struct view *view, const struct sim_host *host, const char *version)
{
    const bool compares = plan_rounds_wait(view);
    bool is = false;
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    for (uint64_t number = fleet.shipped; number > 0 && !is; number--) {
        is = fleet_plan(view, number, &arena, &plan) &&
             ((version_same(plan.artifact.version, version) && offers_to(&plan, host)) ||
              (plan.revert.state == REVERT_RUNNING && plan.revert.pace == REVERT_STAGED &&
               version_same(plan.artifact.version, host->programs[PROGRAM_WEB].version)) ||
              (compares && version_same(plan.artifact.previous_version, version) && was_taken_back(&plan)));
        arena_clear(&arena);
    }
    return is;
}

/* Is the host about to run a version that is new to it, by the plan's current offer? One that was refused its
 * lease has given up its place, although its agent may not have heard so yet. */
static bool takes_turn(struct reader reader, const struct sim_host *host, struct arena *arena,
                       const char **plan_id)
{
    struct host known;
    struct plan plan;
    struct plan_node node;
    const char *host_id = host->name;
    const struct offer *offer = &host->programs[PROGRAM_WEB].wishes.offer;
    const struct unit_report *report = &host->programs[PROGRAM_WEB].core.report;
    const bool has_refused = report->failed && version_same(report->offer_id, offer->offer_id);
    if (offer->name[0] == '\0' || offer->direction == DIRECTION_ROLLBACK || has_refused ||
        !host_read(reader, host_id, arena, &known))
        return false;
    const struct host_artifact *row = host_artifact(&known, fleet_program_names[PROGRAM_WEB]);
    if (row == NULL || row->plan_id == NULL || !version_same(row->offer_id, offer->offer_id) ||
        !plan_read(reader, row->plan_id, arena, &plan) ||
        !plan_node_read(reader, &plan, host_id, arena, &node))
        return false;
    *plan_id = row->plan_id;
    return !node.ran && node.late_ms == 0 && !(node.parked && lease_is_known_to(&known));
}

static void check_turns(struct view *view, const struct sim_host *host)
{
    const struct reader reader = view_reader(view);
    const char *plan_id, *other_id;
    struct plan plan;
    uint64_t room = 0, count = 0;
    SCOPED_ARENA(arena, FLEET_ARENA);
    if (takes_turn(reader, host, &arena, &plan_id) && plan_read(reader, plan_id, &arena, &plan) &&
        plan.phase == PLAN_ACTIVE) {
        for (uint64_t i = 0; i <= plan.current; i++)
            room += plan.stages[i].spec.max_parallel != 0 ? plan.stages[i].spec.max_parallel : fleet.count;
        for (uint32_t i = 0; i < fleet.count; i++)
            count +=
                takes_turn(reader, &fleet.hosts[i], &arena, &other_id) && version_same(plan_id, other_id);
        if (count > room)
            world_fail("fleet", "%" PRIu64 " hosts change at the same time by plan %s, which lets %" PRIu64,
                       count, plan_id, room);
    }
}

static uint64_t latest(const struct plan *plan)
{
    const uint64_t times[] = {plan->stages[0].opened_ms, plan->retried_ms, plan->repeated_ms};
    uint64_t last_ms = 0;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        last_ms = times[i] > last_ms ? times[i] : last_ms;
    return last_ms;
}

static void check_hand(struct view *view, const struct sim_host *host)
{
    const struct reader reader = view_reader(view);
    struct host known;
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const char *host_id = host->name;
    const struct host_artifact *row = host_read(reader, host_id, &arena, &known)
                                          ? host_artifact(&known, fleet_program_names[PROGRAM_WEB])
                                          : NULL;
    if (row != NULL && row->by_hand_ms != 0) {
        const uint64_t by_hand_ms = store_wall_ms(reader_meta(reader), row->by_hand_ms);
        uint64_t number = fleet.shipped;
        while (number > 0 &&
               !(fleet_plan(reference_view(), number, &arena, &plan) && latest(&plan) >= by_hand_ms))
            number--;
        if (number == 0)
            world_fail("fleet", "host %s was changed by hand, and is changed again though no plan was since",
                       host_id);
    }
}

void fleet_check_offer(const struct sim_host *host, uint64_t index)
{
    const struct offer *offer = &host->programs[PROGRAM_WEB].wishes.offer;
    struct view *view = reference_view_at(index);
    check_hand(view, host);
    if (offer->direction == DIRECTION_ROLLBACK)
        return;
    if (offer->is_retry) { /* no plan orders it: the host has asked for its turn */
        REQUIRE(!worker_serves(&host->programs[PROGRAM_WEB]) || offer->lease.is_needed, "fleet",
                "%s may stop its worker for another try without asking again", host->name);
        return;
    }
    REQUIRE(is_offered(view, host, offer->release.version), "fleet",
            "%s gets version %s, which no plan has for it", host->name, offer->release.version);
    check_turns(view, host);
}

/* --- at rest: what the state wants --- */

struct fleet_look { /* at the reference */
    struct reader reader;
    struct arena *arena;
    const char *artifact;
    struct plan *plans; /* newest first */
    uint32_t plan_count;
};

static bool is_shipped(const struct fleet_look *look, const char *version)
{
    for (uint32_t i = 0; i < look->plan_count; i++)
        if (version_same(look->plans[i].artifact.version, version))
            return true;
    return false;
}

/* Has the operator paused its rollback? Or does it wait for the others, in one that goes stage by stage? */
static bool waits_for_wave(const struct fleet_look *look, const char *version)
{
    for (uint32_t i = 0; i < look->plan_count; i++) {
        const struct plan *plan = &look->plans[i];
        if (version_same(plan->artifact.version, version) && plan->revert.state == REVERT_RUNNING &&
            (plan->budget.is_paused || (plan->revert.pace == REVERT_STAGED && plan_wave_limit_ms(plan) != 0)))
            return true;
    }
    return false;
}

/* Do the hosts that plans have tried, and that don't serve, use up the limit of one of them? */
static bool is_host_left_down(const struct fleet_look *look)
{
    uint64_t down = 0, limit = 0;
    struct plan_node node;
    EACH_HOST (host) {
        bool is_down = false;
        for (const struct plan *plan = look->plans; plan < look->plans + look->plan_count; plan++) {
            if (worker_serves(&host->programs[PROGRAM_WEB]) ||
                !plan_node_read(look->reader, plan, host->name, look->arena, &node) ||
                node.state != NODE_FAILED)
                continue;
            is_down = true;
            limit = plan_earlier(limit, plan->one_per != NULL ? 1 : budget_limit(plan, node.stage));
        }
        down += is_down;
    }
    return limit != 0 && down >= limit;
}

/* Does a plan wait because no other host can stand in for its next one, which is still so? */
static bool is_last_host_spared(const struct fleet_look *look)
{
    struct host host;
    for (const struct plan *plan = look->plans; plan < look->plans + look->plan_count; plan++)
        if (plan->budget.spared != NULL && host_read(look->reader, plan->budget.spared, look->arena, &host) &&
            turn_find_witness(look->reader, plan, &host, 1, look->arena).verdict == WITNESS_MISSING)
            return true;
    return false;
}

/* It doesn't run what it should: may it? */
static bool is_excused(const struct fleet_look *look, const struct seats *seats, const struct wanted *wanted)
{
    const struct host_artifact *row = seats->row;
    const bool gave_up_return = row != NULL && row->action == HOST_REVERT &&
                                host_end_of(row, &row->told) == HOST_GAVE_UP &&
                                row->offered_ms > row->by_hand_ms; /* else somebody changed it since */
    const struct plan *plan = seat_of(seats, wanted->by)->plan;
    return gave_up_return || guard_find_wait(plan) != NULL || (plan_is_guarded(plan) && plan->doubted) ||
           waits_for_wave(look, seats->is.on) || seat_is_late(seat_of(seats, wanted->by)) ||
           is_host_left_down(look) || is_last_host_spared(look) ||
           (seats->is.on == NULL && !is_shipped(look, wanted->version));
}

static void check_version(const struct fleet_look *look, const struct sim_host *host, const char *version)
{
    struct seats seats;
    const char *host_id = host->name;
    if (!seats_read(look->reader, look->arena, look->artifact, look->plans, look->plan_count, host_id,
                    &seats))
        world_fail("fleet", "host %s asks, and is not on record", host_id);
    const struct wanted wanted = wanted_version(seats.plans, seats.count, &seats.is, true);
    if (wanted.version != NULL && strcmp(wanted.version, version) != 0 && !is_excused(look, &seats, &wanted))
        world_fail("fleet", "host %s runs %s %s and should run %s, by plan %s", host_id, look->artifact,
                   version[0] == '\0' ? "not at all" : version, wanted.version, wanted.by->plan_id);
}

/* --- at rest: what plans wait for --- */

static void check_waiting(const struct fleet_look *look, const struct plan *plan, const struct sim_host *host,
                          const char *version)
{
    struct plan_node node;
    if (waits_for_wave(look, version) || is_host_left_down(look) || is_last_host_spared(look))
        return;
    const char *host_id = host->name;
    if (!plan_node_read(look->reader, plan, host_id, look->arena, &node))
        return;
    const bool offers = !plan_halted(plan) && (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED);
    if ((node.state == NODE_OFFERED && offers) || node.state == NODE_REVERT_OFFERED ||
        (node.state == NODE_PENDING && node.queued && offers &&
         (!plan_is_guarded(plan) || plan_queue_ready(plan))))
        world_fail("fleet", "plan %s waits for ever for host %s, which is %s", plan->plan_id, host_id,
                   node_state_names[node.state]);
}

/* All its hosts run the version, and no gate is for people: it goes on, unless its version was taken back elsewhere. */
static void check_progress(const struct fleet_look *look, const struct plan *plan)
{
    const struct plan_stage *open = &plan->stages[plan->current];
    uint32_t good = 0, others = 0;
    if (plan->phase != PLAN_ACTIVE || open->phase != STAGE_OPEN || plan->doubted ||
        plan->monitor.gate != PLAN_UNWATCHED || stage_gate(open, GATE_MANUAL) != NULL ||
        plan->node_count > fleet.count) /* some that it names may not exist */
        return;
    for (uint32_t i = 0; i < fleet.count; i++) {
        struct plan_node node;
        const char *host_id = fleet.hosts[i].name;
        if (!plan_node_read(look->reader, plan, host_id, look->arena, &node) || node.stage != plan->current)
            continue;
        good += node.state == NODE_ACTIVATED && !node.unproven;
        others += (node.state != NODE_ACTIVATED && node.state != NODE_SUPERSEDED) || node.unproven;
    }
    if (good > 0 && others == 0)
        world_fail("fleet", "plan %s stays in stage %s, though all its hosts run the version", plan->plan_id,
                   open->spec.stage_id);
}

/* Another plan of the version was taken back while a stage was open: the next one doesn't open by itself. */
static void check_doubts(const struct fleet_look *look, const struct plan *plan)
{
    for (uint32_t i = 0; i < look->plan_count; i++) {
        const struct plan *other = &look->plans[i];
        if (other == plan || !version_same(other->artifact.version, plan->artifact.version) ||
            other->phase != PLAN_ROLLED_BACK || !was_taken_back(other) ||
            plan->retried_ms > other->ended_ms || other->repeated_ms == 0) /* its hosts keep the version */
            continue;
        for (size_t next = 1; next < plan->stage_count; next++) {
            const struct plan_stage *before = &plan->stages[next - 1];
            if (before->phase == STAGE_PROMOTED && !before->forced && before->opened_ms < other->ended_ms &&
                plan->stages[next].opened_ms >
                    other->repeated_ms) /* before, its hosts may have kept the version */
                world_fail("fleet", "plan %s opened stage %s after plan %s took its version back",
                           plan->plan_id, plan->stages[next].spec.stage_id, other->plan_id);
        }
    }
}

static void look_at_artifact(struct fleet_look *look, enum sim_program_kind program)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    look->artifact = fleet_program_names[program];
    const uint32_t count =
        plan_started(look->reader, look->artifact, look->arena, PLAN_STARTED_MAX, plan_ids);
    look->plans = arena_new(look->arena, (count + 1) * sizeof *look->plans);
    look->plan_count = 0;
    for (uint32_t i = 0; i < count; i++)
        look->plan_count += plan_read(look->reader, plan_ids[i], look->arena, &look->plans[look->plan_count]);
    for (uint32_t i = 0; i < fleet.count; i++) {
        const struct sim_host *host = &fleet.hosts[i];
        if (!host->gone)
            check_version(look, host, host->programs[program].version);
        for (uint32_t plan = 0; plan < look->plan_count; plan++)
            check_waiting(look, &look->plans[plan], host, host->programs[program].version);
    }
    for (uint32_t i = 0; i < look->plan_count; i++) {
        check_doubts(look, &look->plans[i]);
        if (program == PROGRAM_WEB) /* others have nodes without an agent, too */
            check_progress(look, &look->plans[i]);
    }
}

/* --- at rest: what the simulator knows --- */

/* One that was cancelled before it had a host says nothing to any. */
static bool reached_nobody(const struct plan *plan)
{
    uint64_t nodes = 0;
    for (size_t i = 0; i < plan->stage_count; i++)
        for (uint32_t state = NODE_OFFERED; state < NODE_SUPERSEDED; state++)
            nodes += plan->stages[i].counts.state[state];
    return plan->phase == PLAN_CANCELLED && nodes == 0;
}

/* Is there a version that came before this one, and that nothing speaks against? */
static bool has_way_back(const struct sim_program *program)
{
    bool has = false;
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    for (uint64_t number = 1; number <= fleet.shipped && !has; number++) {
        const char *back = NULL;
        if (fleet_plan(reference_view(), number, &arena, &plan) &&
            version_same(plan.artifact.version, program->version) && !reached_nobody(&plan))
            back = plan.artifact.previous_version;
        if (back != NULL && fleet_number(back) != 0) /* its plan may never have opened for this host */
            back = NULL;
        has = back != NULL && !is_taken_back(back) && (program->gave_up >> fleet_number(back) % 64 & 1) == 0;
        arena_clear(&arena);
    }
    return has;
}

/* An offer brought it, and all plans that did so were taken back. */
static void check_stray(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    if (!host->gone && program->activated && !program->core.report.failed &&
        is_taken_back(program->version) && has_way_back(program))
        world_fail("fleet", "host %s stays on version %s, which was taken back", host->name,
                   program->version);
}

/* Nobody has ever seen its version run, and gates that ask for that let it pass. */
static void check_gates(uint64_t number, struct arena *arena)
{
    struct plan plan;
    if (!fleet_plan(reference_view(), number, arena, &plan) ||
        fleet_number(plan.artifact.version) % 10 != FLEET_BROKEN)
        return;
    for (size_t i = 0; i < plan.stage_count; i++) {
        const struct plan_stage *stage = &plan.stages[i];
        if (stage->phase == STAGE_PROMOTED && !stage->forced && stage_gate(stage, GATE_HEALTH) != NULL)
            world_fail("fleet", "plan %s left stage %s, and its version runs nowhere", plan.plan_id,
                       stage->spec.stage_id);
    }
}

/* --- coming to rest --- */

void fleet_read_orders(const struct sim_host *host, struct arena *arena, struct host_orders *out)
{
    struct error error = {0};
    struct host_report report;
    json_t *said = agent_describe(host);
    CHECK(schema_from_json(&host_report_schema, said, arena, &report, &error) == ERROR_OK &&
              view_host_orders(reference_view(), &report, out, &error) == ERROR_OK,
          "%s", error.message);
    json_decref(said);
}

/* A host stays on a rollback's destination, and keeps restarting it, even if it can never start. */
static bool restarts_for_good(const struct sim_program *program)
{
    return program->core.report.rollback_has_failed && wishes_first(&program->wishes) == NULL &&
           !program_is_switching(program) &&
           program_version(program, program->keeper.version).flaw == FLAW_NO_START;
}

static bool has_work(const struct sim_host *host, struct arena *arena)
{
    struct host_orders orders;
    fleet_read_orders(host, arena, &orders);
    const bool has_orders = orders.differs || json_array_size(orders.offers) > 0;
    host_orders_done(&orders);
    const struct sim_program *web = &host->programs[PROGRAM_WEB];
    return has_orders || (program_is_busy(web) && !restarts_for_good(web)) ||
           program_is_busy(&host->programs[PROGRAM_APP]) || !host->sync.in_touch;
}

/* A monitor whose hosts have all gone on to other versions hears nothing, and rightly waits. */
static bool has_host_to_hear(const struct monitor_task *task, struct arena *arena)
{
    const struct reader reader = view_reader(reference_view());
    struct plan plan;
    struct plan_node node;
    CHECK(plan_read(reader, task->plan_id, arena, &plan), "no plan %s", task->plan_id);
    if (plan_is_guarded(&plan) && (guard_find_wait(&plan) != NULL || guard_stage_is_empty(&plan)))
        return false;
    EACH_HOST (host)
        if (!host->gone && version_same(host->programs[PROGRAM_WEB].version, task->version) &&
            plan_node_read(reader, &plan, host->name, arena, &node) && node.state == NODE_ACTIVATED &&
            (task->stage == PLAN_STAGE_NONE || task->stage == node.stage))
            return true;
    return false;
}

/* @return NULL: the fleet is at rest */
static const char *find_busy(void)
{
    SCOPED_ARENA(arena, 4 * FLEET_ARENA);
    struct monitor_task *tasks = arena_new(&arena, MONITOR_TASKS_MAX * sizeof *tasks);
    const char *busy = world_leader() == NULL || plan_rounds_wait(reference_view()) ? "the cluster" : NULL;
    for (uint32_t i = view_monitor_tasks(reference_view(), "", &arena, tasks); i-- > 0;)
        busy = !tasks[i].over && !tasks[i].passed && has_host_to_hear(&tasks[i], &arena) ? "a monitor" : busy;
    EACH_HOST (host)
        busy = busy == NULL && !host->gone && has_work(host, &arena) ? host->name : busy;
    return busy;
}

static void await_rest(void)
{
    const uint64_t began_ms = world.now_ms, first_index = reference_index();
    EACH_HOST (host)
        agent_reconnect(host);
    for (uint64_t busy_ms = world.now_ms, index = 0;
         world.now_ms < busy_ms + QUIET_MS || index != reference_index();) {
        index = reference_index();
        fleet_remove_gone();
        world_run(world.now_ms < busy_ms + QUIET_MS ? REST_LOOK_MS
                                                    : REST_LOOK_MS / 7); /* between two checks of a monitor */
        const char *busy = find_busy();
        busy_ms = busy != NULL ? world.now_ms : busy_ms;
        REQUIRE(index < first_index + REST_ENTRIES_MAX + (world.now_ms - began_ms) / REST_ENTRY_MS, "fleet",
                "the log fills without pause after the last fault");
        REQUIRE(world.now_ms < began_ms + REST_MAX_MS, "fleet",
                "%s doesn't come to rest after the last fault", busy != NULL ? busy : "the log");
    }
}

void fleet_check_at_rest(void)
{
    await_rest();
    mutant_plant(NULL); /* the judge makes no planted mistakes */
    struct view *view = reference_view();
    SCOPED_ARENA(arena, 2 * PLAN_LINEUP_BYTES);
    struct fleet_look look = {.reader = view_reader(view), .arena = &arena};
    for (uint32_t i = 0; i < fleet.count; i++)
        check_stray(&fleet.hosts[i]);
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++)
        look_at_artifact(&look, i);
    for (uint64_t i = 1; i <= fleet.shipped; i++) {
        check_gates(i, &arena);
        arena_clear(&arena);
    }
    mutant_plant(mutant_find(world.options.mutant));
}
