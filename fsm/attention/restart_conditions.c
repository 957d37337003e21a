/* Restarts that have stopped, and the commands that continue them. */
#include <inttypes.h>

#include "base/output.h"
#include "base/revision.h"
#include "base/shell.h"
#include "fsm/attention/conditions.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/wanted/wanted.h"

/* `stop` is also the only way to cancel a restart. */
#define STOP_STAYS_MS (24u * 3600u * 1000u)
#define PLANS_MAX     8u

struct restart_walk {
    struct view *view;
    struct attention_time *time;
    finding_fn *found;
    void *context;
};

/* A release to the same hosts starts new workers too. */
static bool is_overtaken(struct reader reader, const struct restart *restart, struct arena *arena)
{
    const struct plan_target scope = {.labels = restart->request.labels,
                                      .label_count = restart->request.label_count};
    const char *plan_ids[PLANS_MAX];
    const uint32_t count = plan_started(reader, restart->request.artifact, arena, PLANS_MAX, plan_ids);
    for (uint32_t i = 0; i < count; i++) {
        struct plan plan;
        if (plan_read_alone(reader, plan_ids[i], arena, &plan) && plan.phase == PLAN_COMPLETED &&
            plan_covers_target(&plan, &scope) &&
            plan.stages[0].opened_ms > store_wall_ms(reader_meta(reader), restart->started_ms))
            return true;
    }
    return false;
}

/* It names the id only if the artifact has another restart that the command could mean. */
static const char *spell_verb(struct reader reader, const struct restart *restart, bool resumes,
                              struct arena *arena)
{
    const struct restarts found = restart_read_all(reader, restart->request.artifact, arena);
    uint32_t unfinished = 0;
    for (const struct restart *each = found.all; each < found.all + found.count; each++)
        unfinished += each->phase == RESTART_RUNNING || restart_can_resume(each);
    return arena_printf(arena, "autonomy fleet restarts %s %s%s --reason REASON", resumes ? "resume" : "stop",
                        environment_spell(reader, restart_scoped_name(restart, arena), arena),
                        unfinished > 1 && reader_meta(reader)->level >= LEVEL_8
                            ? arena_printf(arena, " --id %s", restart->restart_id)
                            : "");
}

bool restart_read_suspect(struct reader reader, const struct suspicion *suspicion, struct arena *arena,
                          struct restart *out)
{
    return suspicion->restart_id != NULL &&
           restart_find(reader,
                        &(struct restart_verb){.artifact = environment_strip(suspicion->restart, arena),
                                               .restart_id = suspicion->restart_id},
                        arena, out);
}

const char *restart_spell_stop(struct view *view, const struct suspicion *suspicion, struct arena *arena)
{
    struct restart restart;
    return restart_read_suspect(view_reader(view), suspicion, arena, &restart) &&
                   restart.phase == RESTART_RUNNING
               ? spell_verb(view_reader(view), &restart, false, arena)
               : NULL;
}

static const char *say_purpose(struct reader reader, const struct restart *restart)
{
    if (restart->stop == STOP_PARTNER)
        return "continue, once that host is back";
    if (restart->stop == STOP_UNPROVEN)
        return "continue without that proof";
    if (restart->failed.count == 0 && (restart->stop == STOP_BY_PERSON || restart->stop == STOP_PAUSED))
        return "continue, once the cause is fixed";
    const struct peers all = {.reader = reader, .host_id = "", .restart = &restart->request};
    return restart->stop == STOP_LAST_HOST || peers_have_one_left(&all)
               ? "continue, once the cause is fixed, though the last serving host may stop"
               : "continue, once the cause is fixed, though another host stops";
}

/* The command that has begun it, except for the values of a change. */
static const char *spell_again(struct reader reader, const struct restart *restart, struct arena *arena)
{
    const struct restart_request *request = &restart->request;
    if (request->revision != NULL) {
        const struct settings_scope scope = settings_read_scope_of(reader, request, arena);
        const bool is_set = !request->is_undo && scope.pending != NULL;
        return arena_printf(arena, "autonomy settings %s %s%s",
                            is_set             ? "set"
                            : request->is_undo ? "undo"
                                               : "apply",
                            settings_spell(&scope, arena), is_set ? " --from-file FILE" : "");
    }
    const char *labels = plan_labels_join(request->labels, request->label_count, arena);
    return arena_printf(arena, "autonomy fleet restart %s%s --healthy-for %" PRIu64 "s", request->artifact,
                        request->host_id != NULL ? arena_printf(arena, " --host %s", request->host_id)
                        : labels != NULL ? arena_printf(arena, " --labels %s", shell_word(labels, arena))
                                         : "",
                        request->healthy_seconds);
}

const char *restart_spell_risky_resume(struct reader reader, const struct restart *restart,
                                       struct arena *arena)
{
    return arena_printf(arena, "continue, if only that host is broken, though the next may stay down too: %s",
                        spell_verb(reader, restart, true, arena));
}

const char *restart_spell_blind_resume(struct reader reader, const struct restart *restart,
                                       struct arena *arena)
{
    return arena_printf(arena,
                        "only if you know that these settings work, give them to all hosts untested: %s",
                        spell_verb(reader, restart, true, arena));
}

/* Resuming overrides no one_per, and isn't needed once the partner is back. */
const char *restart_spell_resume(struct reader reader, const struct restart *restart, struct arena *arena)
{
    if (restart->stop == STOP_PARTNER && restart->may_continue)
        return arena_printf(arena,
                            "begin again without waiting for the partner, though both are then down: %s "
                            "--despite one_per --reason REASON",
                            spell_again(reader, restart, arena));
    return arena_printf(arena, "%s: %s", say_purpose(reader, restart),
                        spell_verb(reader, restart, true, arena));
}

static void report_restart(const struct restart_walk *walk, const struct restart *restart,
                           struct arena *arena)
{
    const char *name = restart_scoped_name(restart, arena), *why = output_remove(restart->why_stopped, arena);
    const uint64_t since_ms = store_wall_ms(reader_meta(view_reader(walk->view)), restart->updated_ms);
    if (restart->stop == STOP_BY_PERSON && !time_is_before(walk->time, since_ms + STOP_STAYS_MS))
        return;
    walk->found(
        walk->context,
        &(struct finding){.condition = RESTART_IS_STOPPED,
                          .id = restart->request.host_id == NULL
                                    ? arena_printf(arena, "restart/%s", name)
                                    : arena_printf(arena, "restart/%s/%s", name, restart->request.host_id),
                          .subject = arena_printf(arena, "The restart of %s", name),
                          .artifact = restart->request.artifact,
                          .restart_id = restart->restart_id,
                          .since_ms = since_ms,
                          .count = restart->restarted + restart->failed.count,
                          .why = words_line(arena_printf(arena, "The reason: %s", why), arena),
                          .remedies = {restart_spell_resume(view_reader(walk->view), restart, arena)},
                          .remedy_count = 1});
}

static void visit_restart(void *context, const struct restart *restart, struct arena *arena)
{
    const struct restart_walk *walk = context;
    if (restart_can_resume(restart) && restart->why_stopped != NULL && restart->request.revision == NULL &&
        !is_overtaken(view_reader(walk->view), restart, arena))
        report_restart(walk, restart, arena);
}

void restarts_find(struct view *view, struct attention_time *time, finding_fn *found, void *context)
{
    restart_visit_all(view_reader(view), visit_restart, &(struct restart_walk){view, time, found, context});
}
