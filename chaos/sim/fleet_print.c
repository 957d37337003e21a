/* What hosts run and plans want, for whoever reads about a violation. */
#include <inttypes.h>
#include <stdio.h>

#include "chaos/sim/fleet_internal.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/view.h"

#define WAITS_BYTES 1024u
#define GIVEN(text) ((text) == NULL ? "-" : (text))

static void print_nodes(struct sim *self, struct reader reader, const struct plan *plan, struct arena *arena)
{
    for (uint32_t i = 0; i < self->fleet.count; i++) {
        char host_id[16];
        struct plan_node node;
        fleet_host_id(&self->fleet.hosts[i], host_id);
        if (plan_node_read(reader, plan, host_id, arena, &node))
            fprintf(stderr, "; %s %s%s in %" PRIu64, host_id, node_state_names[node.state],
                    node.failed_ms != 0 ? " (gave it up)"
                    : node.late_ms != 0 ? " (late)"
                    : node.ran          ? " (ran it)"
                                        : "",
                    node.stage);
    }
    fprintf(stderr, "\n");
}

static void print_plan(struct sim *self, struct reader reader, const char *plan_id, struct arena *arena)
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
    print_nodes(self, reader, &plan, arena);
}

static void print_host(const struct sim_host *host, struct reader reader, struct arena *arena)
{
    char host_id[16], said[FLEET_REPORT_BYTES];
    struct host known;
    fleet_host_id(host, host_id);
    fleet_say(host, said);
    fprintf(stderr, "  %s%s\n", said, host->gone ? " is gone" : host->rests ? "" : " has something to do");
    if (!host_read(reader, host_id, arena, &known))
        return;
    for (size_t i = 0; i < known.artifact_count; i++) {
        const struct host_artifact *row = &known.artifacts[i];
        fprintf(stderr, "    %s: on %s, by hand %" PRIu64 ", %s to %s by %s at %" PRIu64 " (%s)\n",
                row->told.name, GIVEN(row->on), row->by_hand_ms, host_action_names[row->action],
                GIVEN(row->version), GIVEN(row->plan_id), row->offered_ms, GIVEN(row->offer_id));
    }
}

void fleet_print(struct sim *self)
{
    if (self->fleet.count == 0 || self->model.fsm == NULL)
        return;
    struct view *view = view_open(self->model.fsm);
    struct arena arena;
    arena_init(&arena, 2 * PLAN_LINEUP_BYTES);
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++) {
        const char *plan_ids[PLAN_STARTED_MAX];
        const uint32_t count =
            plan_started(view_reader(view), fleet_program_names[i], &arena, PLAN_STARTED_MAX, plan_ids);
        fprintf(stderr, "plans of %s, newest first:\n", fleet_program_names[i]);
        for (uint32_t plan = 0; plan < count; plan++)
            print_plan(self, view_reader(view), plan_ids[plan], &arena);
    }
    fprintf(stderr, "hosts%s%s:\n", self->fleet.compared ? ", which are being compared" : "",
            self->fleet.watched ? ", which a monitor watches" : "");
    for (uint32_t i = 0; i < self->fleet.count; i++)
        print_host(&self->fleet.hosts[i], view_reader(view), &arena);
    arena_done(&arena);
    view_close(view);
}
