/* The records of health monitors (key 'w'), and the index of watched plans ('W'). */
#include <string.h>

#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

static const struct field monitor_fields[] = {
    ROW(monitor, plan_id, FIELD_NAME, .required = true),
    ROW(monitor, number, FIELD_U64),
    ROW(monitor, stage, FIELD_U64, .max = PLAN_STAGES_MAX),
    ROW_AS(monitor, clock_ms, "clock_since", FIELD_TIME),
    ROW(monitor, activated, FIELD_U64),
    ROW(monitor, watch, FIELD_STRUCT, .schema = &monitor_watch_schema),
    ROW(monitor, ended_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(monitor, end_reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(monitor, acknowledged, FIELD_BOOL),
};
const struct schema monitor_schema = SCHEMA("monitor", struct monitor, monitor_fields);

static struct store_key monitor_key(const char *plan_id)
{
    return store_key1('w', span_text(plan_id));
}

struct store_key monitor_plan_key(const char *plan_id)
{
    return store_key1('W', span_text(plan_id));
}

bool monitor_read(struct reader reader, const char *plan_id, struct arena *arena, struct monitor *out)
{
    const struct store_key key = monitor_key(plan_id);
    return reader_get_record(reader, &key, &monitor_schema, arena, out);
}

void monitor_write(struct apply *apply, const struct monitor *self)
{
    const struct store_key key = monitor_key(self->plan_id);
    uint64_t *tally = store_meta(apply->store)->tally;
    struct monitor before;
    if (monitor_read(apply_reader(apply), self->plan_id, apply->arena, &before))
        tally[TALLY_MONITORS + before.watch.phase]--;
    tally[TALLY_MONITORS + self->watch.phase]++;
    store_put_record(apply->store, &key, &monitor_schema, self);
}

void monitor_delete(struct apply *apply, const char *plan_id)
{
    const struct store_key key = monitor_key(plan_id);
    struct monitor before;
    if (!monitor_read(apply_reader(apply), plan_id, apply->arena, &before))
        return;
    store_meta(apply->store)->tally[TALLY_MONITORS + before.watch.phase]--;
    store_delete(apply->store, &key);
}

void monitor_file(struct apply *apply, const struct plan *plan)
{
    const struct store_key key = monitor_plan_key(plan->plan_id);
    if (plan->monitor.gate == PLAN_UNWATCHED)
        return;
    const bool filed = reader_has(apply_reader(apply), &key);
    const bool watched = monitor_watches(plan) && plan->phase == PLAN_ACTIVE &&
                         plan->stages[plan->current].phase == STAGE_OPEN && plan_hosts_known(plan);
    if (watched && !filed)
        store_put(apply->store, &key,
                  span_text(arena_printf(apply->arena, "%s/%s", plan->artifact.name,
                                         text_given(plan->artifact.version) ? plan->artifact.version : "")));
    else if (!watched && filed)
        store_delete(apply->store, &key);
    store_meta(apply->store)->tally[TALLY_PLANS_WATCHED] += (uint64_t)watched - filed;
}

bool monitor_current(struct reader reader, const struct plan *plan, const struct monitor *self)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    const uint64_t clock_ms =
        reader.view == NULL ? self->clock_ms : store_wall_ms(reader_meta(reader), self->clock_ms);
    return plan->phase == PLAN_ACTIVE && stage->phase == STAGE_OPEN && stage->clock_running &&
           self->stage == plan->current && stage->clock_since_ms == clock_ms;
}

const char *monitor_switch(struct reader reader, const struct monitor_settings *settings,
                           const char *artifact, struct arena *arena)
{
    struct kill_switch named;
    const char *name = settings->kill_switch == NULL ? artifact : settings->kill_switch;
    if (settings->kill_switch != NULL && strcmp(name, MONITOR_NO_SWITCH) == 0)
        return NULL;
    return kill_switch_read(reader, name, arena, &named) ? named.name : FLAG_DISABLE_NEW;
}

const char *plan_switch(struct reader reader, const struct plan *plan,
                        const struct monitor_settings *settings, struct arena *arena)
{
    const struct environments all = environments_read(reader, arena);
    if (plan_environment(&all, plan) != PRODUCTION) /* a switch would cover production too */
        return NULL;
    const char *name = monitor_switch(reader, settings, plan->artifact.name, arena);
    if (name == NULL || !plan_is_guarded(plan))
        return name;
    return settings->kill_switch != NULL && strcmp(name, settings->kill_switch) == 0 ? name : NULL;
}
