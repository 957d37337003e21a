/* What time brings: the leader's tick goes through the rooms, and each does a bounded part of what has waited for it. */
#include "fsm/access/credential.h"
#include "fsm/access/invitation_hosts.h"
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/migration.h"
#include "fsm/commands.h"
#include "fsm/flags/freeze.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/recovery_tick.h"
#include "fsm/request.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/retention.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/record.h"
#include "fsm/time_commands.h"
#include "fsm/trail/audit_store.h"
#include "fsm/view.h"

static const struct field tick_fields[] = {
    {.name = "stuck_after_ms",
     .type = FIELD_U64,
     .offset = offsetof(struct tick, stuck_after_ms),
     .help = "a plan that hasn't moved for so long is stuck; 0: no plan is"},
};
static const struct schema tick_schema = SCHEMA("tick", struct tick, tick_fields);

static void tick_apply(struct apply *apply, const void *data)
{
    const struct tick *body = data;
    /* Each part stops in time. If they write too much together, the next tick would do so again, and time stand still. */
    store_entry_unbound(apply->store);
    request_expire(apply->store, apply->time_ms, REQUEST_EXPIRE_TICK_MAX);
    if (recovery_tick(apply)) /* nothing else moves before that is done */
        return;
    freeze_tick(apply);
    plan_tick(apply, body->stuck_after_ms);
    older_tick(apply);
    credential_tick(apply);
    host_invitations_tick(apply);
    audit_sweep(apply);
    retention_tick(apply);
    migration_sweep(apply);
}

const struct command_type tick_command = {
    .number = 2,
    .name = "tick",
    .schema = &tick_schema,
    .handler = tick_apply,
    .permission = PERMISSION_SYSTEM,
};

uint64_t view_next_deadline_ms(struct view *self, uint64_t stuck_after_ms)
{
    if (recovery_wants_tick(view_reader(self)))
        return FSM_DEADLINE_SWEEP;
    if (adoption_is_due(view_reader(self)))
        return 0;
    if (audit_next_deadline_ms(self) != 0 || migration_next_deadline_ms(self) != 0 || older_wants_tick(self))
        return FSM_DEADLINE_SWEEP;
    const uint64_t plans_ms =
        plan_earlier(plan_next_deadline_ms(self, stuck_after_ms), retention_next_deadline_ms(self));
    const uint64_t access_ms =
        plan_earlier(credential_next_deadline_ms(self), host_invitations_next_deadline_ms(self));
    return plan_earlier(plan_earlier(plans_ms, request_next_deadline_ms(self)),
                        plan_earlier(access_ms, freeze_next_deadline_ms(self)));
}
