#include "fsm/trail/record_view.h"

#include <string.h>

#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

const char *view_name_staged_flags(struct view *view, const char *plan_id, struct arena *arena)
{
    struct plan plan;
    if (plan_id == NULL || !name_valid(plan_id) ||
        strncmp(plan_id, STAGED_PLAN_ID, strlen(STAGED_PLAN_ID)) != 0)
        return NULL;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    return plan_read_alone(view_reader(view), plan_id, &one, &plan) && plan_stages_flags(&plan)
               ? arena_printf(arena, "%s", plan.artifact.version)
               : NULL;
}

const char *view_record_text(struct view *view, const struct audit_record *record, struct arena *arena)
{
    const char *named = audit_field(record, "plan_id"), *subject = named != NULL ? named : record->resource;
    struct flag_change_name change = {
        .plan_id = subject != NULL ? arena_text(arena, subject, strcspn(subject, "/")) : NULL};
    change.flags = view_name_staged_flags(view, change.plan_id, arena);
    return record_text_of_flags(record, change.flags != NULL ? &change : NULL, arena);
}
