/* Finds a release that a drill could harm. A fault silences the hosts of its node, and a monitor, a canary's watch and a stage's
 * deadline all blame silence on the version. Nodes ask this themselves. */
#include "fsm/drill/drill.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/storage/storage.h"

struct search {
    struct reader reader;
    struct arena *arena;
    const char *plan_id;
};

static bool visit_monitored_plan(void *context, struct span key, struct span value)
{
    struct search *search = context;
    (void)value;
    search->plan_id = arena_text(search->arena, (const char *)key.data + 1, key.bytes - 1);
    return false;
}

static bool visit_timed_plan(void *context, struct span key, struct span value)
{
    struct search *search = context;
    const size_t head = plan_due_key(0, "").length;
    struct plan plan;
    (void)value;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (key.bytes > head &&
        plan_read(search->reader, arena_text(&one, (const char *)key.data + head, key.bytes - head), &one,
                  &plan) &&
        !plan_phase_terminal(plan.phase) &&
        ((plan.current == 0 && plan.guard.look_ms != 0) ||
         plan_deadline_ms(&plan, reader_meta(search->reader)->time_ms) != 0))
        search->plan_id = arena_printf(search->arena, "%s", plan.plan_id);
    return search->plan_id == NULL;
}

const char *drill_find_release(struct reader reader, struct arena *arena)
{
    const struct store_key monitored = monitor_plan_key(""), first = plan_due_key(0, ""),
                           limit = plan_due_key(UINT64_MAX, "");
    struct search search = {.reader = reader, .arena = arena};
    struct plan plan;
    reader_scan(reader, &monitored, false, visit_monitored_plan, &search);
    if (search.plan_id == NULL)
        reader_scan_range(reader, &first, &limit, visit_timed_plan, &search);
    if (search.plan_id != NULL && start_plan_read(reader, search.plan_id, arena, &plan))
        return arena_printf(arena, "the hosts of %s are being watched, and a fault would be blamed on %s",
                            plan.artifact.name, plan_kind(&plan)->new_name);
    return search.plan_id == NULL
               ? NULL
               : arena_printf(arena,
                              "release %s is watching its hosts, and would blame a fault on its version",
                              search.plan_id);
}
