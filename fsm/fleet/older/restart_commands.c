/* Starts, stops and resumes a restart, once the command has checked that it may. */
#include <inttypes.h>
#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/fleet/older/restart_internal.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

/* Writing a host's record wakes that host. */
static void write_turns(struct apply *apply, struct older_restart *self)
{
    /* While the restart was stopped, plans may have taken its slots. */
    const bool yields = self->phase == RESTART_RUNNING &&
                        plan_newest(apply_reader(apply), self->request.artifact, apply->arena) != NULL;
    self->is_blocked |= yields;
    older_release_hosts(apply, self, self->turns, self->turn_count);
    for (size_t i = 0; i < self->turn_count; i++) {
        struct apply_part part;
        struct host host;
        apply_part_begin(apply, &part);
        struct host_artifact *row = host_read(apply_reader(apply), self->turns[i], apply->arena, &host)
                                        ? host_artifact(&host, self->request.artifact)
                                        : NULL;
        if (row != NULL) {
            row->restart_id = self->restart_id;
            row->holds_restart |= yields && standing_last(&host, row) == STANDING_UP;
            if (row->holds_restart)
                restart_drop_name(self->out, &self->out_count, host.host_id);
            host_write(apply, &host);
        }
        apply_part_end(apply, &part);
    }
}

void older_begin_restart(struct apply *apply, const struct restart *begun, const struct restarts *rivals,
                         restart_record_fn *record, void *context)
{
    struct older_restart self;
    for (const struct restart *rival = rivals->all; rival < rivals->all + rivals->count; rival++) {
        if (!older_read(apply_reader(apply), restart_scoped_name(rival, apply->arena), apply->arena, &self))
            continue;
        if (text_same(self.environment, begun->environment))
            older_end_turns(apply, &self);
        else
            older_drop(apply, &self);
    }
    self = (struct older_restart){.request = begun->request,
                                  .restart_id = begun->restart_id,
                                  .started_by = begun->started_by,
                                  .environment = begun->environment,
                                  .started_ms = apply->time_ms};
    record(context, begun);
    restart_budget_survey(apply, &self);
    restart_save(apply, &self);
}

void older_change_phase(struct apply *apply, struct restart *shown, const struct restart_verb *verb,
                        bool stops)
{
    const char *event_name = stops ? EVENT_FLEET_RESTART_STOPPED : EVENT_FLEET_RESTART_RESUMED,
               *action = stops ? "stop" : "resume";
    struct older_restart restart;
    if (!older_read(apply_reader(apply), restart_scoped_name(shown, apply->arena), apply->arena, &restart))
        return;
    restart.phase = stops ? RESTART_STOPPED : RESTART_RUNNING;
    restart.has_stopped_itself = restart.awaits_partner = false;
    restart.spared = NULL;
    restart.why_stopped =
        stops ? arena_printf(apply->arena, "%s stopped it: %s", apply->principal, verb->reason) : NULL;
    if (stops)
        restart_recall_orders(apply, &restart);
    write_turns(apply, &restart);
    older_record_event(apply, &restart, event_name, action, AUDIT_SUCCESS, verb->reason);
    restart_save(apply, &restart);
    if (!stops)
        restart_budget_survey(apply, &restart);
    older_wake(apply, verb->artifact);
    shown->phase = restart.phase;
}

/* --- environments that are removed --- */

struct removal {
    struct arena *arena;
    const struct environments *before, *after;
    const char *found;
    struct store_key from;
};

static bool find_removed(void *context, struct span key, struct span value)
{
    struct removal *self = context;
    char name[SCOPED_NAME_BYTES_MAX + 1];
    (void)value;
    (void)text_print(name, sizeof name, "%.*s", (int)key.bytes - 1, (const char *)key.data + 1);
    const uint32_t environment = environment_of_name(self->before, name);
    if (environment != PRODUCTION && environment < self->before->count &&
        !environments_keep(self->before, self->after, environment))
        self->found = arena_printf(self->arena, "%s", name);
    return self->found == NULL;
}

bool older_follow_environments(struct apply *apply, const struct environments *before,
                               const struct environments *after)
{
    const struct store_key all = older_key(""), limit = store_key_after(&all);
    struct removal search = {apply->arena, before, after, .from = all};
    struct older_restart restart;
    for (;;) {
        search.found = NULL;
        store_scan_range(apply->store, &search.from, &limit, false, find_removed, &search);
        if (search.found == NULL || !older_read(apply_reader(apply), search.found, apply->arena, &restart))
            return true;
        if (restart.phase == RESTART_RUNNING) {
            apply_refuse(apply, RESULT_RESTART_PHASE,
                         "a restart of \"%s\" is still running; wait for its end, or stop it", search.found);
            return false;
        }
        older_drop(apply, &restart);
        search.from = older_key(search.found);
    }
}
