/* What hosts run and plans want, printed after a violation. */
#include <inttypes.h>
#include <stdio.h>

#include "chaos/sim/whole/fleet.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/view.h"

#define WAITS_BYTES 1024u
#define GIVEN(text) ((text) == NULL ? "-" : (text))

static void print_nodes(struct reader reader, const struct plan *plan, struct arena *arena)
{
    for (uint32_t i = 0; i < fleet.count; i++) {
        struct plan_node node = {0};
        const char *host_id = fleet.hosts[i].name;
        if (plan_node_read(reader, plan, host_id, arena, &node))
            fprintf(stderr, "; %s %s%s in %" PRIu64, host_id, node_state_names[node.state],
                    node.failed_ms != 0 ? " (gave it up)"
                    : node.late_ms != 0 ? " (late)"
                    : node.ran          ? " (ran it)"
                                        : "",
                    node.stage);
        if (node.budget.slot != SLOT_NONE || node.budget.list != CLAIM_NONE)
            fprintf(stderr, " (slot %u, list %u)", node.budget.slot, node.budget.list);
    }
    fprintf(stderr, "\n");
}

static void print_plan(struct reader reader, const char *plan_id, struct arena *arena)
{
    struct plan plan;
    if (!plan_read(reader, plan_id, arena, &plan))
        return;
    fprintf(stderr,
            "  %s: %s, before it %s, %s%s%s, ended %" PRIu64 ", taken back %" PRIu64 ", retried %" PRIu64 ":",
            plan_id, plan.artifact.version, GIVEN(plan.artifact.previous_version),
            plan_phase_names[plan.phase], plan_halted(&plan) ? " (halted)" : "",
            plan.revert.state == REVERT_KEPT ? " (kept)" : "", plan.ended_ms, plan.repeated_ms,
            plan.retried_ms);
    for (size_t i = 0; i < plan.stage_count; i++)
        fprintf(stderr, " %s %s %" PRIu64, plan.stages[i].spec.stage_id,
                stage_phase_names[plan.stages[i].phase], plan.stages[i].opened_ms);
    if (plan.phase == PLAN_ACTIVE) {
        char waits[WAITS_BYTES];
        plan_waits_for(&plan, reader_meta(reader)->time_ms, waits, sizeof waits);
        fprintf(stderr, "; %s", waits);
    }
    print_nodes(reader, &plan, arena);
}

static void print_start_plan(struct reader reader, const char *plan_id, struct arena *arena)
{
    struct plan plan;
    if (!start_plan_read(reader, plan_id, arena, &plan))
        return;
    const struct plan_start *start = &plan.start;
    fprintf(stderr, "  %s: %s%s, back to %s, %s in stage %" PRIu64 ", shown as %s (%s)", plan_id,
            start->is_undo ? "undo to " : "", GIVEN(start->revision), GIVEN(start->way_back),
            plan_phase_names[plan.phase], plan.current, restart_phase_names[start->phase],
            GIVEN(start->why_stopped));
    print_nodes(reader, &plan, arena);
}

static void print_host(const struct sim_host *host, struct reader reader, struct arena *arena)
{

    struct host known;
    const char *host_id = host->name;
    json_t *said = agent_describe(host);
    (void)json_dumpf(said, stderr, 0);
    json_decref(said);
    fprintf(stderr, " at %s%s\n", agent_home(host)->name, host->is_offline ? ", offline" : "");
    if (!host_read(reader, host_id, arena, &known))
        return;
    for (size_t i = 0; i < known.artifact_count; i++) {
        const struct host_artifact *row = &known.artifacts[i];
        fprintf(stderr, "    %s: on %s, by hand %" PRIu64 ", %s to %s by %s at %" PRIu64 " (%s)\n",
                row->told.name, GIVEN(row->on), row->by_hand_ms, host_action_names[row->action],
                GIVEN(row->version), GIVEN(row->plan_id), row->offered_ms, GIVEN(row->offer_id));
    }
}

void fleet_print(void)
{
    if (fleet.count == 0)
        return;
    struct view *view = reference_view();
    SCOPED_ARENA(arena, 2 * PLAN_LINEUP_BYTES);
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++) {
        const char *plan_ids[PLAN_STARTED_MAX];
        const uint32_t count =
            plan_started(view_reader(view), fleet_program_names[i], &arena, PLAN_STARTED_MAX, plan_ids);
        fprintf(stderr, "plans of %s, newest first:\n", fleet_program_names[i]);
        for (uint32_t plan = 0; plan < count; plan++)
            print_plan(view_reader(view), plan_ids[plan], &arena);
        const struct start_ids busy =
            start_read_ids(view_reader(view), start_busy_key(fleet_program_names[i]), &arena);
        for (size_t plan = 0; plan < busy.count; plan++)
            print_start_plan(view_reader(view), busy.ids[plan], &arena);
    }
    fprintf(stderr, "hosts:\n");
    for (uint32_t i = 0; i < fleet.count; i++)
        print_host(&fleet.hosts[i], view_reader(view), &arena);
}
