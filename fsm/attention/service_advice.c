/* The one command to run next for a service. It takes a change back only if that change is the suspect. */
#include <string.h>

#include "fsm/attention/service.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

/* @return a kill switch that would give the suspect flag its safe value; NULL: there is none, or one is on */
static const char *find_switch(const struct service_survey *self)
{
    const struct attention_cluster *cluster = self->question->cluster;
    const struct reader reader = view_reader(self->view);
    const char *flag = self->suspicion.flag, *name;
    if (flag == NULL || environment_suffix(flag) != NULL /* a switch would hit production too */ ||
        kill_switch_covering(reader, flag, self->arena, &name) ||
        !kill_switch_naming(reader, flag, self->arena, &name))
        return NULL;
    for (uint32_t i = 0; i < cluster->local_act_count; i++)
        if (strcmp(cluster->local_acts[i].name, name) == 0)
            return NULL;
    return name;
}

static struct advice advise_without_quorum(const struct service_survey *self)
{
    const char *name = find_switch(self);
    if (name == NULL)
        return (struct advice){ADVICE_SEE_CLUSTER, NULL, "see why the cluster takes no changes",
                               "autonomy cluster status"};
    return (struct advice){
        ADVICE_KILL_SWITCH, name, arena_printf(self->arena, "give %s its safe value", self->suspicion.flag),
        arena_printf(self->arena, "autonomy kill-switch activate %s --local --reason REASON", name)};
}

/* A plan's condition lasts for some checks after its errors have ended. */
static bool has_calmed_down(const struct service_survey *self)
{
    bool is_calm = self->release.condition == RELEASE_REGRESSED && self->sick_count == 0;
    for (uint32_t i = 0; i < self->version_count; i++)
        is_calm &= self->versions[i].signals.all[0].verdict == SIGNAL_FINE;
    return is_calm || self->release.condition == RELEASE_WAS_BAD;
}

/* @return NULL: no release is suspect, or it can't be taken back */
static const struct plan *find_plan_to_undo(const struct service_survey *self)
{
    const struct reader reader = view_reader(self->view);
    struct plan *plan = arena_new(self->arena, sizeof *plan);
    if (self->suspicion.text == NULL)
        return self->release.undo && !self->suspicion.is_shared && !has_calmed_down(self) &&
                       self->plan->guard.score.detail.old_sick_ms == 0
                   ? self->plan
                   : NULL;
    return self->suspicion.plan_id != NULL && plan_read(reader, self->suspicion.plan_id, self->arena, plan) &&
                   !plan_stages_flags(plan) && !plan_is_withdrawn(plan) &&
                   release_may_advise_undo(self->view, plan, 0, self->arena)
               ? plan
               : NULL;
}

/* The plan that most needs a person may have no host any more, as after its rollback. */
const char *service_find_way_back(const struct service_survey *self)
{
    const struct service_version *chosen = NULL;
    struct plan plan;
    for (const struct service_version *one = self->versions; one < self->versions + self->version_count;
         one++) {
        if (self->plan != NULL && text_same(one->plan_id, self->plan->plan_id)) {
            chosen = one;
            break;
        }
        chosen = chosen == NULL || one->hosts > chosen->hosts ? one : chosen;
    }
    return chosen != NULL && chosen->plan_id != NULL && self->question->cluster->takes_changes &&
                   plan_read(view_reader(self->view), chosen->plan_id, self->arena, &plan) &&
                   release_has_way_back(self->view, &plan, self->arena)
               ? chosen->plan_id
               : NULL;
}

struct advice service_advise(const struct service_survey *self)
{
    struct arena *arena = self->arena;
    const char *flag = self->suspicion.flag;
    if (!self->question->cluster->takes_changes)
        return advise_without_quorum(self);
    if (flag != NULL)
        return (struct advice){ADVICE_UNDO_FLAG, flag, "take the flag back",
                               arena_printf(arena, "autonomy flags undo %s --reason REASON",
                                            environment_spell(view_reader(self->view), flag, arena))};
    const char *old_settings = settings_find_undo(self->view, &self->suspicion, arena).command;
    if (old_settings != NULL && self->sick_count > 0)
        return (struct advice){ADVICE_UNDO_SETTINGS, self->suspicion.restart, SETTINGS_UNDO_PURPOSE,
                               old_settings};
    const char *stop = restart_spell_stop(self->view, &self->suspicion, arena);
    if (stop != NULL)
        return (struct advice){ADVICE_STOP_RESTART, self->suspicion.restart, RESTART_STOP_PURPOSE, stop};
    const uint64_t *hosts = self->counts.hosts;
    if (self->remedies.unpin != NULL && /* no undo would move a sick host */
        self->pinned_down == hosts[SERVING_DOWN] + hosts[SERVING_CRASHING] + hosts[SERVING_ERRORS])
        return (struct advice){ADVICE_UNPIN, self->remedies.pinned_host, UNPIN_PURPOSE, self->remedies.unpin};
    const struct plan *plan = find_plan_to_undo(self);
    if (plan != NULL)
        return (struct advice){
            ADVICE_UNDO_RELEASE, plan->plan_id, "take the release back",
            arena_printf(arena, "autonomy rollout %s --reason REASON", release_spell_undo(plan, arena))};
    plan = self->plan;
    const bool is_innocent =
        self->release.condition == RELEASE_REGRESSED &&
        release_find_later_change(self->view, plan, self->release.since_ms, arena).name != NULL;
    const bool needs_person = plan != NULL && !is_innocent && self->release.condition != RELEASE_DOWN &&
                              condition_rule(self->release.condition)->rank != RANK_NONE;
    if (self->suspicion.is_shared && !needs_person)
        return (struct advice){.command = NULL}; /* the hosts come back when the outage ends */
    if (self->sick_count > 0 && !needs_person)
        return (struct advice){ADVICE_SEE_HOST, self->sick[0].host_id, "look at the worst host",
                               arena_printf(arena, "autonomy fleet describe %s", self->sick[0].host_id)};
    if (needs_person || (plan != NULL && !plan_phase_terminal(plan->phase)))
        return (struct advice){ADVICE_SEE_RELEASE, plan->plan_id, "look at the release",
                               arena_printf(arena, "autonomy rollout status %s", plan->plan_id)};
    return (struct advice){.command = NULL};
}
