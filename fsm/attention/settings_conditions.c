/* Changes of settings that are unfinished, and secrets that must be set again. */
#include <string.h>

#include "base/output.h"
#include "fsm/attention/conditions.h"
#include "fsm/fleet/settings/lost_view.h"

struct scope_walk {
    struct view *view;
    finding_fn *found;
    void *context;
};

const char *settings_spell_undo(struct view *view, const char *name, struct arena *arena)
{
    struct restart restart;
    const struct restart_request *request = &restart.request;
    if (name == NULL || !restart_read(view_reader(view), name, arena, &restart) || request->is_undo ||
        restart.is_rolled_back || settings_replaces_lost(request) ||
        revision_time_ms(request->revision) <
            restart.started_ms) /* it is a plain restart, or only applies an earlier change */
        return NULL;
    const struct settings_scope scope = settings_read_scope(view_reader(view), request->artifact,
                                                            request->labels, request->label_count, arena);
    return arena_printf(arena, "autonomy settings undo %s --reason REASON", settings_spell(&scope, arena));
}

static struct finding begin_finding(struct reader reader, const struct settings_scope *scope,
                                    enum condition condition, struct arena *arena)
{
    const struct environments all = environments_read(reader, arena);
    return (struct finding){.condition = condition,
                            .id = arena_printf(arena, "%s/%s/%s",
                                               condition == SETTINGS_ARE_LOST      ? "secrets"
                                               : condition == SETTINGS_ARE_EXPOSED ? "exposed"
                                               : condition == SETTINGS_ARE_PLAIN   ? "plain"
                                                                                   : "settings",
                                               scope->artifact, scope->id),
                            .subject = settings_name(scope, arena),
                            .artifact = scope->artifact,
                            .environment = environment_of_labels(&all, scope->labels, scope->label_count)};
}

static void report_unfinished(const struct scope_walk *walk, const struct settings_scope *scope,
                              struct arena *arena)
{
    const struct reader reader = view_reader(walk->view);
    struct finding finding = begin_finding(reader, scope, SETTINGS_UNFINISHED, arena);
    struct restart restart;
    const bool has_restart = settings_find_restart(reader, scope, arena, &restart);
    if (has_restart && restart.phase == RESTART_RUNNING)
        return;
    const bool may_resume = has_restart && restart_can_resume(&restart);
    finding.why =
        may_resume
            ? words_line(arena_printf(arena, "The reason: %s", output_remove(restart.why_stopped, arena)),
                         arena)
            : "Some hosts may have settings that never completed.";
    finding.since_ms = has_restart ? store_wall_ms(reader_meta(reader), restart.updated_ms) : 0;
    const struct settings_history history = settings_read_history(reader, scope, arena);
    if (has_restart && settings_replaces_lost(&restart.request))
        finding.remedies[finding.remedy_count++] = arena_printf(
            arena, "correct it: autonomy settings set %s --from-file FILE --despite adopted --reason REASON",
            settings_spell(scope, arena));
    else if (!may_resume || !restart.request.is_undo)
        finding.remedies[finding.remedy_count++] = arena_printf(
            arena, "%s: autonomy settings undo %s --reason REASON",
            settings_is_undoing(scope, &history) ? "continue the undo"
                                                 : "if the earlier settings still work, take it back",
            settings_spell(scope, arena));
    if (may_resume)
        finding.remedies[finding.remedy_count++] = restart_spell_resume(reader, &restart, arena);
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

static bool visit_scope(void *context, struct span key, struct span value)
{
    const struct scope_walk *walk = context;
    struct settings_scope scope;
    struct arena arena;
    (void)key;
    arena_init(&arena, SETTINGS_ARENA_BYTES);
    const bool is_read = view_unpack(walk->view, &settings_scope_schema, value, &arena, &scope);
    if (is_read && (scope.pending != NULL || scope.is_unsettled))
        report_unfinished(walk, &scope, &arena);
    if (is_read && scope.has_secrets)
        report_lost(walk, &scope, &arena);
    if (is_read && scope.exposed != NULL)
        report_seen(walk, &scope, SETTINGS_ARE_EXPOSED,
                    settings_name_exposed(view_reader(walk->view), &scope, NULL, &arena), &arena);
    if (is_read && scope.has_values)
        report_seen(walk, &scope, SETTINGS_ARE_PLAIN,
                    settings_name_plain(walk->view, &scope, scope.completed, NULL, &arena), &arena);
    arena_done(&arena);
    return is_read;
}

void settings_find(struct view *view, finding_fn *found, void *context)
{
    const struct store_key all = settings_scope_key("", "");
    view_scan(view, &all, false, visit_scope, &(struct scope_walk){view, found, context});
}
