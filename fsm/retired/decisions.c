#include "fsm/retired/decisions.h"

#include <string.h>

#include "fsm/flags/kill_switch.h"

static void redo_kill_switch(struct apply *apply, const struct audit_record *record)
{
    struct kill_switch found;
    if (kill_switch_find(apply, record->resource, &found) && !found.active)
        (void)kill_switch_activate(apply, record->resource, record->reason);
}

/* retired_lift() has already made this change. */
static void redo_nothing(struct apply *, const struct audit_record *)
{
}

static const struct decision {
    const char *event_name;
    const char *strategy; /* the strategy that the record names; NULL: it names none */
    retired_redo_fn *redo;
    bool needs_record; /* today's rules may make this decision only if it was recorded */
} decisions[] = {
    {EVENT_ROLLOUT_RECOVERED, "rollback", retired_redo_rollback, true},
    {EVENT_ROLLOUT_STAGE_HALTED, NULL, retired_redo_halt, true},
    {EVENT_ROLLOUT_PLAN_PAUSED, NULL, retired_redo_pause, true},
    {EVENT_ROLLOUT_PLAN_CANCELLED, NULL, retired_redo_cancel, true},
    {EVENT_ROLLOUT_STAGE_PROMOTED, NULL, retired_redo_promotion, true},
    {EVENT_KILLSWITCH_ACTIVATED, NULL, redo_kill_switch, true},
    {EVENT_FLEET_RESTART_STOPPED, NULL, retired_redo_restart_stop, false},
    {EVENT_FLEET_RESTART_FAILED, NULL, retired_redo_restart_stop, false},
    {EVENT_FLEET_RESTART_COMPLETED, NULL, retired_redo_restart_end, false},
    {EVENT_SYSTEM_LEVEL_RAISED, NULL, redo_nothing, false},
    {EVENT_SYSTEM_MIGRATION_STARTED, NULL, redo_nothing, false},
};

static const struct decision *find_decision(const struct audit_record *record)
{
    if (record->outcome == AUDIT_DENIED || record->resource == NULL)
        return NULL;
    for (const struct decision *row = decisions; row < decisions + sizeof decisions / sizeof decisions[0];
         row++)
        if (text_same(record->event_name, row->event_name) &&
            (row->strategy == NULL || text_same(audit_field(record, "strategy"), row->strategy)))
            return row;
    return NULL;
}

const struct audit_record *retired_find_change(struct retired_records recorded)
{
    for (size_t i = 0; i < recorded.count; i++)
        if (recorded.all[i].outcome != AUDIT_DENIED)
            return recorded.all + i;
    return NULL;
}

bool retired_is_unrecorded_decision(const struct audit_record *today, struct retired_records recorded)
{
    const struct decision *decision = find_decision(today);
    if (decision == NULL || !decision->needs_record)
        return false;
    for (size_t i = 0; i < recorded.count; i++)
        if (find_decision(&recorded.all[i]) == decision &&
            strcmp(recorded.all[i].resource, today->resource) == 0)
            return false;
    return true;
}

retired_redo_fn *retired_find_redo(const struct audit_record *record)
{
    const struct decision *decision = find_decision(record);
    return decision != NULL ? decision->redo : NULL;
}
