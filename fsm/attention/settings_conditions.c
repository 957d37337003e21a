/* Changes of settings that are unfinished, and secrets that must be set again. */
#include <inttypes.h>
#include <string.h>

#include "base/output.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/settings/lost_view.h"
#include "fsm/rollout/gates/start_gate.h"

#define HOSTS_JUDGED_MAX 16u /* in each state of a plan */

struct scope_walk {
    struct view *view;
    struct attention_time *time;
    finding_fn *found;
    void *context;
};

/* With the number, a second responder can't take back the fix that the first has made meanwhile. */
static struct settings_undo spell_undo(const struct settings_scope *scope, uint64_t number,
                                       struct arena *arena)
{
    return (struct settings_undo){
        .command = arena_printf(arena, "autonomy settings undo %s --revision %" PRIu64 " --reason REASON",
                                settings_spell(scope, arena), number),
        .artifact = scope->artifact,
        .labels = scope->labels,
        .label_count = scope->label_count,
        .revision = number};
}

struct settings_undo settings_find_newest_undo(struct reader reader, const struct settings_scope *scope,
                                               struct arena *arena)
{
    const struct settings_history history = settings_read_history(reader, scope, arena);
    const struct revision_note *in_force = settings_find_note(&history, scope->completed),
                               *undone = scope->pending != NULL || scope->is_unsettled || in_force == NULL
                                             ? history.notes
                                             : in_force;
    const uint64_t number = history.count == 0                     ? 0
                            : settings_is_undoing(scope, &history) ? undone->undoes
                                                                   : undone->number;
    return spell_undo(scope, number, arena);
}

/* No worker has ever run without them. */
static bool is_first_for_empty_scope(const struct restart *restart)
{
    return restart->phase == RESTART_COMPLETED && restart->restarted == 0;
}

/* The newest revision was an undo, and was itself rolled back or given up. So the earlier settings are known not to work. */
static bool has_undo_failed(const struct settings_history *history)
{
    const struct revision_note *newest = history->notes;
    return newest->undoes != 0 &&
           (newest->outcome == REVISION_ROLLED_BACK || newest->outcome == REVISION_UNDONE);
}

struct settings_undo settings_find_undo(struct view *view, const struct suspicion *suspicion,
                                        struct arena *arena)
{
    struct restart restart;
    const struct restart_request *request = &restart.request;
    if (!restart_read_suspect(view_reader(view), suspicion, arena, &restart) ||
        (request->is_undo && !restart.is_open) || restart.is_rolled_back || settings_replaces_lost(request) ||
        is_first_for_empty_scope(&restart) ||
        revision_time_ms(request->revision) <
            restart.started_ms) /* it is a plain restart, or only applies an earlier change */
        return (struct settings_undo){0};
    const struct settings_scope scope = settings_read_scope(view_reader(view), request->artifact,
                                                            request->labels, request->label_count, arena);
    const struct settings_history history = settings_read_history(view_reader(view), &scope, arena);
    const struct revision_note *note = settings_find_note(&history, request->revision);
    const bool can_undo =
        text_same(scope.pending, request->revision) ||
        (text_same(scope.completed, request->revision) && !settings_is_undoing(&scope, &history) &&
         settings_can_undo_completed(view_reader(view), &scope, arena));
    return note != NULL && can_undo && !has_undo_failed(&history) ? spell_undo(&scope, note->number, arena)
                                                                  : (struct settings_undo){0};
}

bool settings_offer_undo(struct view *view, const struct suspicion *suspicion, struct arena *arena,
                         struct finding *finding)
{
    finding->undo_settings = settings_find_undo(view, suspicion, arena);
    if (finding->undo_settings.command != NULL)
        finding->remedies[finding->remedy_count++] =
            arena_printf(arena, SETTINGS_UNDO_PURPOSE ": %s", finding->undo_settings.command);
    return finding->undo_settings.command != NULL;
}

static struct finding begin_finding(struct reader reader, const struct settings_scope *scope,
                                    enum condition condition, struct arena *arena)
{
    const struct environments all = environments_read(reader, arena);
    return (struct finding){.condition = condition,
                            .id = arena_printf(arena, "%s/%s/%s",
                                               condition == SETTINGS_ARE_LOST      ? "secrets"
                                               : condition == SETTINGS_ARE_EXPOSED ? "exposed"
                                               : condition == SECRET_IS_SPLIT      ? "split"
                                               : condition == SETTINGS_ARE_PLAIN   ? "plain"
                                                                                   : "settings",
                                               scope->artifact, scope->id),
                            .subject = settings_name(scope, arena),
                            .artifact = scope->artifact,
                            .environment = environment_of_labels(&all, scope->labels, scope->label_count)};
}

/* How the hosts of a stopped change do with it, and without it. */
struct tryout {
    const struct scope_walk *walk;
    const char *artifact;
    struct arena *arena;
    uint32_t judged;
    uint32_t sick_without, healthy_without, sick_waiting, harmed;
    const char *down_host; /* that has failed, and doesn't serve on its way back either; NULL: none */
    bool awaits_first_host, has_failed_everywhere;
    bool is_doubtful; /* the first host fails its requests, and so did all before */
};

static bool judge_host(void *context, const struct plan_node *node)
{
    struct tryout *self = context;
    struct view *view = self->walk->view;
    struct verdict verdict = {.state = SERVING_ABSENT};
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(view_reader(view), node->node_id, &one, &host))
        verdict = serving_judge(view, &host, host_artifact(&host, self->artifact), self->walk->time);
    const bool is_sick = verdict_is_sick(&verdict), was_failing = node->start.failing != FAILS_FEW;
    self->sick_waiting += is_sick && node->start.mark == START_MARK_WAITS;
    if (node->state == NODE_PENDING) {
        self->sick_without += is_sick;
        self->healthy_without += verdict.state == SERVING_YES;
    } else if (node->state == NODE_ACTIVATED) {
        self->sick_without += was_failing;
        self->harmed += is_sick && !was_failing;
    } else if (self->down_host == NULL && (is_sick || verdict.state == SERVING_CHANGING)) {
        self->down_host = arena_printf(self->arena, "%s", node->node_id);
    }
    return ++self->judged < HOSTS_JUDGED_MAX;
}

static struct tryout judge_hosts(const struct scope_walk *walk, const struct restart *restart,
                                 struct arena *arena)
{
    static const uint32_t states[] = {NODE_PENDING, NODE_ACTIVATED, NODE_FAILED};
    struct tryout self = {.walk = walk, .artifact = restart->request.artifact, .arena = arena};
    struct plan plan;
    if (!start_plan_read(view_reader(walk->view), restart->restart_id, arena, &plan))
        return self;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        self.judged = 0;
        release_hosts(walk->view, &plan, states[i], judge_host, &self);
    }
    self.awaits_first_host = start_plan_awaits_first_host(&plan);
    self.is_doubtful = plan.current == 0 && plan.start.marks[START_MARK_DOUBTFUL] > 0;
    self.has_failed_everywhere = start_plan_has_failed_everywhere(&plan);
    return self;
}

const char *settings_spell_correction(const struct settings_scope *scope, const char *override,
                                      struct arena *arena)
{
    return arena_printf(arena, "correct it: autonomy settings set %s --from-file FILE%s --reason REASON",
                        settings_spell(scope, arena), override);
}

static void offer_correction(const struct settings_scope *scope, const char *override, struct arena *arena,
                             struct finding *finding)
{
    finding->remedies[finding->remedy_count++] = settings_spell_correction(scope, override, arena);
}

static void offer_undo(struct reader reader, const struct settings_scope *scope, struct arena *arena,
                       struct finding *finding)
{
    const struct settings_history history = settings_read_history(reader, scope, arena);
    finding->undo_settings = settings_find_newest_undo(reader, scope, arena);
    finding->remedies[finding->remedy_count++] = arena_printf(
        arena, "%s: %s",
        settings_is_undoing(scope, &history) ? "continue the undo"
                                             : "if the earlier settings still work, take it back",
        finding->undo_settings.command);
}

/* A correction begins on a host that is down, so it costs no other. An undo would end a repair. */
static void advise_on_stop(const struct scope_walk *walk, const struct settings_scope *scope,
                           const struct restart *restart, struct arena *arena, struct finding *finding)
{
    const struct reader reader = view_reader(walk->view);
    const struct tryout hosts = judge_hosts(walk, restart, arena);
    const bool is_repair = hosts.harmed == 0 && hosts.sick_without > hosts.healthy_without,
               replaces_lost = settings_replaces_lost(&restart->request),
               is_first_own =
                   scope->completed == NULL && scope->before != NULL; /* an undo would leave it no secrets */
    if (hosts.awaits_first_host)
        finding->remedies[finding->remedy_count++] =
            "it continues when a host is started or undrained; see which are out: autonomy fleet list";
    if (hosts.down_host != NULL)
        finding->remedies[finding->remedy_count++] =
            arena_printf(arena, "see why it doesn't serve: autonomy fleet describe %s", hosts.down_host);
    const bool is_failed_undo = restart->request.is_undo && (restart->failed.count > 0 || hosts.is_doubtful);
    if (is_failed_undo && scope->pending != NULL)
        finding->remedies[finding->remedy_count++] = arena_printf(
            arena,
            "if the earlier settings no longer work, give the undo up: autonomy settings undo %s --revision "
            "%" PRIu64 " --reason REASON",
            settings_spell(scope, arena), settings_read_history(reader, scope, arena).notes[0].number);
    if (replaces_lost || hosts.down_host != NULL || hosts.has_failed_everywhere || restart->is_automatic ||
        is_first_own || is_failed_undo || (restart->request.is_undo && restart->stop == STOP_LAST_HOST))
        offer_correction(scope,
                         replaces_lost                             ? " --despite adopted"
                         : is_failed_undo && scope->undone != NULL ? " --despite withdrawn"
                                                                   : "",
                         arena, finding);
    if (!replaces_lost && !is_first_own &&
        (restart->request.is_undo ? hosts.has_failed_everywhere : !is_repair))
        offer_undo(reader, scope, arena, finding);
    if (!hosts.has_failed_everywhere && !hosts.awaits_first_host)
        finding->remedies[finding->remedy_count++] =
            hosts.is_doubtful && restart->stop == STOP_UNPROVEN
                ? restart_spell_blind_resume(reader, restart, arena)
            : hosts.down_host != NULL && !is_repair && restart->stop != STOP_PARTNER
                ? restart_spell_risky_resume(reader, restart, arena)
                : restart_spell_resume(reader, restart, arena);
}

/* The revision has completed. `settings apply` has made none, so it leaves nothing to take back. */
static void advise_on_late_stop(struct reader reader, const struct settings_scope *scope,
                                const struct restart *restart, struct arena *arena, struct finding *finding)
{
    finding->remedies[finding->remedy_count++] = restart_spell_resume(reader, restart, arena);
    if (restart->failed.count > 0 && !restart->request.is_undo &&
        revision_time_ms(restart->request.revision) >= restart->started_ms)
        offer_undo(reader, scope, arena, finding);
}
static void report_closed_window(const struct scope_walk *walk, const struct settings_scope *scope,
                                 const struct restart *restart, struct arena *arena)
{
    if (restart->request.despite_window || restart->request.is_undo || restart->is_at_work ||
        judge_hosts(walk, restart, arena).sick_waiting == 0)
        return;
    struct finding finding = begin_finding(view_reader(walk->view), scope, SETTINGS_UNFINISHED, arena);
    finding.why = "It waits for the update window or the hold of a host that doesn't serve.";
    finding.remedies[finding.remedy_count++] = arena_printf(
        arena,
        "if it repairs that host, set the same values again: autonomy settings set %s --from-file FILE "
        "--despite window --reason REASON",
        settings_spell(scope, arena));
    walk->found(walk->context, &finding);
}

static void report_unfinished(const struct scope_walk *walk, const struct settings_scope *scope,
                              struct arena *arena)
{
    const struct reader reader = view_reader(walk->view);
    const bool is_open = scope->pending != NULL || scope->is_unsettled;
    struct restart restart;
    const bool has_restart = (is_open || scope->plan_id != NULL) &&
                             settings_find_restart(reader, scope, arena, &restart),
               may_resume = has_restart && restart_can_resume(&restart);
    if (is_open && has_restart && restart.phase == RESTART_RUNNING)
        report_closed_window(walk, scope, &restart, arena);
    if ((has_restart && restart.phase == RESTART_RUNNING) ||
        (!is_open && !(may_resume && restart.stop != STOP_BY_PERSON)))
        return;
    struct finding finding = begin_finding(reader, scope, SETTINGS_UNFINISHED, arena);
    finding.why =
        may_resume
            ? words_line(arena_printf(arena, "%s: %s",
                                      restart.is_automatic ? "The return to the last completed settings waits"
                                                           : "The reason",
                                      output_remove(restart.why_stopped, arena)),
                         arena)
            : "Some hosts may have settings that never completed.";
    finding.since_ms = has_restart ? store_wall_ms(reader_meta(reader), restart.updated_ms) : 0;
    finding.restart_id = has_restart ? restart.restart_id : NULL;
    if (!is_open)
        advise_on_late_stop(reader, scope, &restart, arena, &finding);
    else if (may_resume)
        advise_on_stop(walk, scope, &restart, arena, &finding);
    else if (has_restart && settings_replaces_lost(&restart.request))
        offer_correction(scope, " --despite adopted", arena, &finding);
    else
        offer_undo(reader, scope, arena, &finding);
    walk->found(walk->context, &finding);
}

static void report_lost(const struct scope_walk *walk, const struct settings_scope *scope,
                        struct arena *arena)
{
    const char *names = settings_name_lost(walk->view, scope, scope->completed, NULL, arena);
    if (names == NULL)
        return;
    struct finding finding = begin_finding(view_reader(walk->view), scope, SETTINGS_ARE_LOST, arena);
    finding.names = names;
    finding.remedies[finding.remedy_count++] =
        arena_printf(arena, "set them all again: autonomy settings set %s --from-file FILE --reason REASON",
                     settings_spell(scope, arena));
    walk->found(walk->context, &finding);
}

/* @param names  that the wrong people have seen; NULL: none */
static void report_seen(const struct scope_walk *walk, const struct settings_scope *scope,
                        enum condition condition, const char *names, struct arena *arena)
{
    if (names == NULL)
        return;
    struct finding finding = begin_finding(view_reader(walk->view), scope, condition, arena);
    finding.names = names;
    finding.remedies[finding.remedy_count++] =
        arena_printf(arena, "give each a new value: autonomy settings set %s --secret %.*s --reason REASON",
                     settings_spell(scope, arena), (int)strcspn(names, ","), names);
    walk->found(walk->context, &finding);
}

static void report_split(const struct scope_walk *walk, const struct settings_scope *scope,
                         struct arena *arena)
{
    const struct reader reader = view_reader(walk->view);
    const struct settings_shares shares =
        settings_read_shares(reader, scope->artifact, scope->completed, arena);
    for (size_t i = 0; i < shares.count; i++) {
        const struct settings_share *share = &shares.all[i];
        const char *names = settings_name_unreached(reader, scope, share, arena);
        if (names == NULL)
            continue;
        struct finding finding = begin_finding(reader, scope, SECRET_IS_SPLIT, arena);
        finding.names = names;
        finding.why =
            arena_printf(arena, "They may have different values of %s, so revoke neither.", share->name);
        finding.remedies[finding.remedy_count++] = arena_printf(
            arena, "give all the same value: autonomy settings set %s --secret %s --reason REASON",
            settings_spell_share(share, arena), share->name);
        walk->found(walk->context, &finding);
        return;
    }
}

static bool visit_scope(void *context, struct span key, struct span value)
{
    const struct scope_walk *walk = context;
    struct settings_scope scope;
    (void)key;
    SCOPED_ARENA(arena, SETTINGS_ARENA_BYTES);
    const bool is_read = view_unpack(walk->view, &settings_scope_schema, value, &arena, &scope);
    if (is_read)
        report_unfinished(walk, &scope, &arena);
    if (is_read && scope.has_secrets)
        report_lost(walk, &scope, &arena);
    if (is_read && scope.completed != NULL)
        report_split(walk, &scope, &arena);
    if (is_read && scope.exposed != NULL)
        report_seen(walk, &scope, SETTINGS_ARE_EXPOSED,
                    settings_name_exposed(view_reader(walk->view), &scope, NULL, &arena), &arena);
    if (is_read && scope.has_values)
        report_seen(walk, &scope, SETTINGS_ARE_PLAIN,
                    settings_name_plain(walk->view, &scope, scope.completed, NULL, &arena), &arena);
    return is_read;
}

void settings_find(struct view *view, struct attention_time *time, finding_fn *found, void *context)
{
    const struct store_key all = settings_scope_key("", "");
    view_scan(view, &all, false, visit_scope, &(struct scope_walk){view, time, found, context});
}
