#include "fsm/rollout/view/uploads.h"

#include <string.h>

#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/undo.h"

#define RELEASES_KEPT 3u

struct search {
    struct reader reader;
    struct arena arena;
    upload_visit_fn *visit;
    void *context;
};

static void visit_upload(const struct search *self, const struct plan_artifact *artifact)
{
    if (artifact->url != NULL && strncmp(artifact->url, UPLOADED_URL, strlen(UPLOADED_URL)) == 0)
        self->visit(self->context, artifact->name, artifact->url + strlen(UPLOADED_URL));
}

static bool visit_unfinished(void *context, struct span key, struct span value)
{
    struct search *self = context;
    const size_t head = plan_phase_key(PLAN_DRAFT, "").length;
    struct plan plan;
    (void)value;
    if (plan_read_alone(self->reader,
                        arena_text(&self->arena, (const char *)key.data + head, key.bytes - head),
                        &self->arena, &plan))
        visit_upload(self, &plan.artifact);
    arena_clear(&self->arena);
    return true;
}

static void visit_ended(struct search *self, const char *artifact)
{
    struct undo lineup = {.reader = self->reader, .arena = &self->arena, .artifact = artifact};
    undo_read_plans(&lineup);
    for (const struct plan *plan = lineup.plans; plan < lineup.plans + lineup.count; plan++) {
        uint32_t successors = 0;
        for (const struct plan *newer = lineup.plans; newer < plan; newer++)
            successors += newer->phase == PLAN_COMPLETED && plan_covers(newer, plan);
        if (!plan_is_withdrawn(plan) && (successors < RELEASES_KEPT || plan_exposed(plan) > 0))
            visit_upload(self, &plan->artifact);
    }
    arena_clear(&self->arena);
}

void view_needed_uploads(struct view *view, upload_visit_fn *visit, void *context)
{
    struct search self = {.reader = view_reader(view), .visit = visit, .context = context};
    char artifact[NAME_BYTES_MAX + 1] = "";
    arena_init(&self.arena, PLAN_LINEUP_BYTES);
    for (enum plan_phase phase = 0; phase < PLAN_PHASE_COUNT; phase++) {
        const struct store_key prefix = plan_phase_key(phase, "");
        if (!plan_phase_terminal(phase))
            view_scan(view, &prefix, false, visit_unfinished, &self);
    }
    while (plan_artifact_after(self.reader, artifact, artifact))
        visit_ended(&self, artifact);
    arena_done(&self.arena);
}
