/* Which revision a host should have, and what its turn means for the scope. */
#include <string.h>

#include "base/semver.h"
#include "fsm/access/credential.h"
#include "fsm/apply.h"
#include "fsm/flags/freeze.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/turns/standing.h"

#define NAMES_BYTES_MAX 300u

const char *const settings_obstacle_names[SETTINGS_OBSTACLES] = {"none",    "old_agent", "unproven",
                                                                 "unfixed", "ahead",     "removed"};
const char *const settings_obstacle_texts[SETTINGS_OBSTACLES] = {
    [SETTINGS_OLD_AGENT] = "its agent is older than 0.7.0, and takes no settings",
    [SETTINGS_UNPROVEN] = "it has no token of its own, so it gets no secrets",
    [SETTINGS_UNFIXED] = "it has chosen its own labels, so it gets no secrets",
    [SETTINGS_AHEAD] =
        "it keeps settings that the cluster has lost in a recovery, or those of labels that were lost",
    [SETTINGS_REMOVED] =
        "it was removed, so it gets no new secrets until fleet label; fleet remove --revoke shuts it out"};

static bool has_fixed_labels(struct reader reader, const struct settings_scope *scope,
                             const struct host *host, struct arena *arena)
{
    const struct host_labels labels = host_labels_read(reader, host->host_id, arena);
    /* A scope without an environment takes any host. One that has come from another environment must be confirmed there. */
    const struct restart_request needed =
        host->moved_ms != 0
            ? settings_find_reach(reader, scope, arena)
            : (struct restart_request){.labels = scope->labels, .label_count = scope->label_count};
    return host->proof == HOST_PROOF_INVITED ||
           candidate_has_labels(
               &(struct candidate){.labels = labels.given, .label_count = labels.given_count}, needed.labels,
               needed.label_count);
}

void settings_note_recovery(struct apply *apply, const struct host *host, struct host_artifact *row)
{
    struct settings_scope scope;
    const bool has_scope = settings_find_scope(apply_reader(apply), row->told.name, host->labels,
                                               host->label_count, apply->arena, &scope);
    row->has_lost_labels = revisions_are_same(row->told.revision, NULL)
                               ? has_scope && scope.has_secrets && host_version_is_known(host_version_on(row))
                               : !has_scope || !revisions_share_scope(row->told.revision, scope.id);
}

static bool is_unknown(struct reader reader, const struct host *host, const char *artifact,
                       const struct settings_scope *scope, const char *held, struct arena *arena)
{
    const struct host_artifact *row = host_artifact(host, artifact);
    if (row != NULL && row->has_lost_labels && !revisions_share_scope(held, scope->id))
        return true;
    if (revisions_are_same(held, NULL))
        return false;
    if (!revisions_share_scope(held, scope->id)) {
        const struct store_key key =
            settings_scope_key(artifact, arena_text(arena, held, REVISION_SCOPE_DIGITS));
        return !reader_has(reader, &key);
    }
    if (revision_time_ms(held) <= revision_time_ms(scope->completed) || text_same(held, scope->pending))
        return false;
    const struct settings_history history = settings_read_history(reader, scope, arena);
    return settings_find_note(&history, held) == NULL;
}

static enum settings_obstacle find_inability(struct reader reader, const struct settings_scope *scope,
                                             bool has_secrets, const struct host *host, struct arena *arena)
{
    return host->agent_version == NULL || !semver_meets(host->agent_version, ">=0.7.0") ? SETTINGS_OLD_AGENT
           : !has_secrets                                                               ? SETTINGS_UNHINDERED
           : host->proof == HOST_PROOF_NONE                                             ? SETTINGS_UNPROVEN
           : credential_host_is_removed(reader, arena, host->host_id)                   ? SETTINGS_REMOVED
           : !has_fixed_labels(reader, scope, host, arena)                              ? SETTINGS_UNFIXED
                                                                                        : SETTINGS_UNHINDERED;
}

enum settings_obstacle settings_find_obstacle(struct reader reader, const struct settings_scope *scope,
                                              bool has_secrets, const struct host *host, const char *held,
                                              struct arena *arena)
{
    const enum settings_obstacle inability = find_inability(reader, scope, has_secrets, host, arena);
    return inability == SETTINGS_UNHINDERED && is_unknown(reader, host, scope->artifact, scope, held, arena)
               ? SETTINGS_AHEAD
               : inability;
}

/* It has no worker, its worker has yet to start with what it holds, or it is down after its turn back. On withdrawn settings, the version that would repair it might fail too. */
static bool has_nothing_to_lose(const struct host *host, const struct settings_scope *scope)
{
    const struct host_artifact *row = host_artifact(host, scope->artifact);
    const enum maintenance_state state = host_maintenance_of(host, row)->state;
    return (state >= MAINTENANCE_OUT && state <= MAINTENANCE_UNDRAINING) ||
           (row != NULL && row->told.is_behind) ||
           (row != NULL && row->start.has_ended && row->start.revision != NULL &&
            revisions_are_same(row->start.revision, scope->completed) && standing_is_down(host, row));
}

struct settings_need settings_find_need(struct reader reader, const struct host *host, const char *artifact,
                                        const char *held, struct arena *arena)
{
    struct settings_need need = {0};
    const struct settings_scope *scope = &need.scope;
    if (!settings_find_scope(reader, artifact, host->labels, host->label_count, arena, &need.scope))
        need.scope = (struct settings_scope){0};
    if (revisions_are_same(held, scope->completed))
        return need;
    const bool stays = revisions_share_scope(held, scope->id);
    struct settings_scope shared;
    const bool is_shared = !stays && settings_find_shared(reader, host, artifact, held, arena, &shared);
    need.keeps_productions = is_shared && scope->completed == NULL;
    if (need.keeps_productions)
        return need;
    if (is_unknown(reader, host, artifact, scope, held, arena))
        need.obstacle = SETTINGS_AHEAD;
    const bool awaits_turn =
        scope->is_unsettled && (reader_meta(reader)->level < LEVEL_8 || text_same(held, scope->pending) ||
                                !has_nothing_to_lose(host, scope));
    if (need.obstacle != SETTINGS_UNHINDERED ||
        (stays && awaits_turn && revision_time_ms(held) > revision_time_ms(scope->completed)))
        return need;
    if (scope->completed != NULL)
        need.obstacle = find_inability(reader, scope, scope->has_secrets, host, arena);
    if (need.obstacle == SETTINGS_UNHINDERED)
        need.revision = revision_or_none(scope->completed);
    else if (!stays && !is_shared && !revisions_are_same(held, NULL))
        need.revision = REVISION_NONE; /* it must at least give up those of the scope that it has left */
    return need;
}

/* A revision contains the one before it, which the host has passed over as well. */
bool settings_have_failed(const struct host_artifact *row, const char *revision)
{
    const char *refused = row != NULL ? row->start.refused : NULL;
    return refused != NULL && revision != NULL &&
           (text_same(refused, revision) ||
            (revisions_share_scope(refused, revision) &&
             revision_time_ms(row->told.revision) < revision_time_ms(revision) &&
             revision_time_ms(revision) < revision_time_ms(refused)));
}

/* --- turns --- */

struct settings_scope settings_read_scope_of(struct reader reader, const struct restart_request *request,
                                             struct arena *arena)
{
    return settings_read_scope(reader, request->artifact, request->labels, request->label_count, arena);
}

const char *settings_hinder_turn(struct reader reader, const struct restart_request *request,
                                 const struct host *host, struct arena *arena)
{
    if (request->revision == NULL)
        return NULL;
    if (!restart_reaches(reader, request, host))
        return "it has left the scope";
    struct settings_scope shared;
    const char *held = host_artifact(host, request->artifact)->told.revision;
    if (revisions_are_same(request->revision, NULL) &&
        settings_find_shared(reader, host, request->artifact, held, arena, &shared))
        return "it never had them, and keeps production's";
    const struct settings_scope scope = settings_read_scope_of(reader, request, arena);
    const bool has_secrets =
        text_same(request->revision, scope.pending) ? scope.pends_secrets : scope.has_secrets;
    const enum settings_obstacle obstacle =
        settings_find_obstacle(reader, &scope, has_secrets, host, held, arena);
    return obstacle == SETTINGS_AHEAD && request->despite_adopted ? NULL : settings_obstacle_texts[obstacle];
}

/* An earlier freeze was overridden when the change began. */
const char *settings_find_freeze(struct reader reader, const struct restart_request *request,
                                 uint64_t started_ms, struct arena *arena)
{
    const struct freeze_question question = {.artifact = request->artifact,
                                             .is_guarded = true,
                                             .since_ms = store_wall_ms(reader_meta(reader), started_ms) + 1};
    return request->revision == NULL || request->is_undo ? NULL : freeze_find(reader, &question, arena);
}

void settings_complete(struct apply *apply, struct settings_scope *scope, const char *revision, bool is_undo)
{
    if (text_same(scope->pending, revision)) {
        settings_note_outcome(apply, scope, scope->pending, REVISION_COMPLETED);
        if (is_undo)
            settings_note_outcome(apply, scope, scope->completed, REVISION_UNDONE);
        scope->before = scope->completed != NULL ? scope->completed : scope->before;
        scope->completed = scope->pending;
        scope->has_values =
            settings_read_revision(apply_reader(apply), scope->artifact, scope->pending, apply->arena).count >
            0;
        scope->has_secrets = scope->pends_secrets;
        scope->pending = scope->undone = NULL;
    }
    scope->is_unsettled = false;
    scope->withdrawn = NULL;
    settings_write_scope(apply, scope);
}

void settings_withdraw(struct apply *apply, struct settings_scope *scope, enum revision_outcome outcome)
{
    settings_note_outcome(apply, scope, scope->pending, outcome);
    if (apply->level >= LEVEL_8 && scope->pending != NULL) {
        scope->withdrawn = scope->pending;
        scope->undone = outcome == REVISION_UNDONE ? scope->pending : scope->undone;
    }
    scope->pending = NULL;
    scope->is_unsettled = true;
}

/* --- hosts that are moved --- */

static const char *name_secrets(struct reader reader, const struct settings_scope *scope, const char *id,
                                const char *names, struct arena *arena)
{
    const struct revision revision = settings_read_revision(reader, scope->artifact, id, arena);
    for (size_t i = 0; i < revision.count && strlen(names) < NAMES_BYTES_MAX; i++)
        if (revision.values[i].is_secret)
            names = arena_printf(arena, "%s%s%s of %s", names, names[0] != '\0' ? ", " : "",
                                 revision.values[i].name, scope->artifact);
    return names;
}

static bool leaves_scope(struct reader reader, const struct host *host, const struct host_artifact *row,
                         const struct candidate *moved, struct arena *arena, struct settings_scope *out)
{
    return !revisions_are_same(row->told.revision, NULL) &&
           settings_find_scope(reader, row->told.name, host->labels, host->label_count, arena, out) &&
           (!candidate_has_labels(moved, out->labels, out->label_count) ||
            environment_withholds(reader, out->labels, out->label_count, moved->labels, moved->label_count));
}

const char *settings_name_left_secrets(struct reader reader, const struct host *host,
                                       struct field_pair *labels, size_t count, struct arena *arena)
{
    const struct candidate moved = {.labels = labels, .label_count = count};
    const char *names = "";
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        struct settings_scope scope;
        if (leaves_scope(reader, host, row, &moved, arena, &scope))
            names = name_secrets(
                reader, &scope,
                text_same(row->told.revision, scope.pending) ? scope.pending : scope.completed, names, arena);
    }
    return names[0] != '\0' ? arena_printf(arena, "; it held the secrets %s%s", names,
                                           strlen(names) >= NAMES_BYTES_MAX ? ", ..." : "")
                            : "";
}

bool settings_permit_move(struct apply *apply, const struct host *host, struct field_pair *labels,
                          size_t count)
{
    const struct reader reader = apply_reader(apply);
    const struct candidate moved = {.labels = labels, .label_count = count};
    struct settings_scope scope;
    bool takes_some = false;
    for (size_t i = 0; i < host->artifact_count && !takes_some; i++)
        takes_some = host->artifacts[i].stop.state != MAINTENANCE_OUT &&
                     leaves_scope(reader, host, &host->artifacts[i], &moved, apply->arena, &scope);
    if (!takes_some || host->maintenance.state == MAINTENANCE_OUT)
        return true;
    apply_refuse(
        apply, RESULT_NEEDS_OVERRIDE,
        "the workers of %s would take their settings into another scope%s. Stop them first: autonomy fleet "
        "drain %s --wait --reason REASON",
        host->host_id, settings_name_left_secrets(reader, host, labels, count, apply->arena), host->host_id);
    return false;
}
