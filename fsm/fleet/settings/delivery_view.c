/* Decrypts revisions for the hosts that may have them. Nothing else ever sees a secret's value. */
#include <jansson.h>
#include <string.h>

#include "fsm/fleet/host_status.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/sealed.h"

#define ANSWER_BYTES_MAX                                                                                     \
    (96u * 1024u) /* of values, before the last revision; JSON may take six times as much */
#define NAMES_BYTES_MAX 400u

/* @return how many stay sealed */
static size_t open_secrets(struct view *view, const struct settings_scope *scope, struct revision *revision,
                           struct arena *arena)
{
    size_t lost = 0;
    for (struct setting *one = revision->values; one < revision->values + revision->count; one++) {
        if (one->is_secret)
            one->value = sealed_open(view, settings_bind(scope, one->name, arena), one->sealed, arena);
        one->sealed = (struct span){0};
        lost += one->value == NULL;
    }
    return lost;
}

struct span settings_find_sealed(struct view *view, const struct settings_scope *scope,
                                 const struct setting *secret, struct arena *arena)
{
    const char *const ids[] = {scope->completed, scope->pending, scope->exposed, scope->before,
                               scope->undone};
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        const struct revision known =
            settings_read_revision(view_reader(view), scope->artifact, ids[i], arena);
        for (const struct setting *one = known.values; one < known.values + known.count; one++) {
            struct setting opened = *one;
            if (one->is_secret && strcmp(one->name, secret->name) == 0 &&
                open_secrets(view, scope, &(struct revision){.values = &opened, .count = 1}, arena) == 0 &&
                text_same(opened.value, secret->value))
                return one->sealed;
        }
    }
    return (struct span){0};
}

const char *settings_name_lost(struct view *view, const struct settings_scope *scope, const char *id,
                               const struct settings_request *patch, struct arena *arena)
{
    struct revision revision = settings_read_revision(view_reader(view), scope->artifact, id, arena);
    const char *names = NULL;
    (void)open_secrets(view, scope, &revision, arena);
    for (const struct setting *one = revision.values; one < revision.values + revision.count; one++) {
        if (one->value != NULL || (patch != NULL && settings_is_patched(patch, one->name)))
            continue;
        if (names != NULL && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names != NULL ? arena_printf(arena, "%s, %s", names, one->name) : one->name;
    }
    return names;
}

/* Never a part of it. @return false: it can't be decrypted, or has to wait for the next answer */
static bool add_revision(struct view *view, const struct settings_scope *scope, struct revision revision,
                         struct arena *arena, struct host_orders *out)
{
    if (out->settings_bytes > ANSWER_BYTES_MAX || open_secrets(view, scope, &revision, arena) > 0)
        return false;
    for (size_t i = 0; i < revision.count; i++)
        out->settings_bytes += strlen(revision.values[i].name) + strlen(revision.values[i].value);
    out->settings = out->settings != NULL ? out->settings : json_array();
    json_array_append_new(out->settings, schema_to_json(&revision_schema, &revision));
    return true;
}

/* The turn was given by the host's record. What counts for a secret is the request in hand. */
static bool deliver_ordered(struct view *view, const struct host *host, const char *artifact,
                            const char *ordered, struct arena *arena, struct host_orders *out)
{
    const struct reader reader = view_reader(view);
    struct settings_scope scope;
    if (settings_find_shared(reader, host, artifact, ordered, arena, &scope))
        return true; /* production's values never go to this host, so it returns to its own copy */
    if (!settings_find_scope(reader, artifact, host->labels, host->label_count, arena, &scope))
        return false;
    if (!text_same(ordered, scope.pending) && !text_same(ordered, scope.withdrawn) &&
        !revisions_are_same(ordered, scope.completed) &&
        (reader_meta(reader)->level < LEVEL_8 || !revisions_are_same(ordered, scope.before)))
        return reader_meta(reader)->level >= LEVEL_8 &&
               revisions_share_scope(ordered, scope.id); /* a return to its own copy */
    struct revision revision = settings_read_revision(reader, artifact, ordered, arena);
    bool has_secrets = false;
    for (size_t i = 0; i < revision.count; i++)
        has_secrets |= revision.values[i].is_secret;
    const enum settings_obstacle obstacle =
        settings_find_obstacle(reader, &scope, has_secrets, host, NULL, arena);
    if (obstacle != SETTINGS_UNHINDERED &&
        obstacle != SETTINGS_AHEAD) /* then its turn was given despite that */
        return false;
    revision.is_ordered = true;
    return add_revision(view, &scope, revision, arena, out);
}

static bool is_down_on_both(const struct host *host, const struct host_artifact *row,
                            const struct restart *change)
{
    const struct host_start *start = &row->start;
    return !change->request.is_undo && text_same(start->plan_id, change->restart_id) && start->has_ended &&
           start->outcome != HOST_RESTARTED && standing_last(host, row) == STANDING_DOWN;
}

/* The offered version has had its try with the completed revision, and this host has nothing to lose from the other one. */
static bool is_second_release(struct reader reader, const struct host *host, const struct host_artifact *row)
{
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    return row->action != HOST_REVERT && host_row_has_offer(row) &&
           standing_failing(host, row) == FAILS_NEARLY_ALL &&
           (text_is_listed(row->evidence.ran, row->evidence.ran_count, row->version) ||
            (plan_read_alone(reader, row->plan_id, &arena, &plan) &&
             plan_guard_overrides(&plan.guard.spec, "withdrawn")));
}

/* A new version may need the pending revision, which a host that is down on both can't get otherwise. Its retries take both in turns.
 * The parity of an attempt's bits has no period, so each of its versions meets each revision.
 * @return NULL: the offer brings none */
static const char *find_revision_of_offer(struct reader reader, const struct host *host,
                                          const struct host_told *now, const struct settings_scope *scope,
                                          struct arena *arena)
{
    const struct host_artifact *row = host_artifact(host, scope->artifact);
    struct restart change;
    if (reader_meta(reader)->level < LEVEL_8 || row == NULL ||
        !settings_find_restart(reader, scope, arena, &change) ||
        settings_hinder_turn(reader, &change.request, host, arena) != NULL)
        return NULL;
    if ((row->action == HOST_REVERT && change.joins_rollback) ||
        (!change.request.is_undo && is_second_release(reader, host, row)))
        return scope->pending;
    if (!is_down_on_both(host, row, &change))
        return NULL;
    if (now == NULL || !now->facts.wants_retry)
        return row->action != HOST_REVERT && host_row_has_offer(row) && row->offered_ms > row->start.given_ms
                   ? scope->pending
                   : NULL;
    if (!__builtin_parityll(now->facts.attempt))
        return scope->pending;
    return settings_find_obstacle(reader, scope, scope->has_secrets, host, now->revision, arena) ==
                   SETTINGS_UNHINDERED
               ? revision_or_none(scope->completed)
               : NULL;
}

bool settings_deliver(struct view *view, const struct host *host, const char *artifact,
                      const struct host_told *now, const char *ordered, bool has_offer, struct arena *arena,
                      struct host_orders *out)
{
    const char *held = now != NULL ? now->revision : NULL;
    if (ordered != NULL && now != NULL)
        return (revisions_are_same(held, ordered) && !now->is_behind) ||
               deliver_ordered(view, host, artifact, ordered, arena, out);
    struct settings_need need = settings_find_need(view_reader(view), host, artifact, held, arena);
    const struct host_artifact *row = host_artifact(host, artifact);
    const char *offered = has_offer && need.scope.pending != NULL
                              ? find_revision_of_offer(view_reader(view), host, now, &need.scope, arena)
                              : NULL;
    if (offered != NULL)
        need.revision = revisions_are_same(held, offered) ? NULL : offered;
    if (settings_have_failed(row, need.revision))
        need.revision = NULL; /* outside a turn, it would have no way back */
    if (!has_offer && (now == NULL || text_same(now->version, HOST_NO_VERSION)))
        need.revision = held != NULL ? REVISION_NONE : NULL;
    const bool is_given =
        need.revision == NULL ||
        add_revision(view, &need.scope,
                     settings_read_revision(view_reader(view), artifact, need.revision, arena), arena, out);
    /* A host that has refused it gets it again with each answer, and no sooner. */
    out->has_new_settings |=
        need.revision != NULL && is_given && (now == NULL || now->revision_fault == NULL);
    return is_given && (need.obstacle == SETTINGS_UNHINDERED || need.obstacle == SETTINGS_AHEAD);
}

void settings_recall(struct reader reader, struct host_report *report, struct arena *arena)
{
    struct host host;
    SCOPED_ARENA(own, SETTINGS_ARENA_BYTES);
    const bool is_known = host_read(reader, report->host_id, &own, &host);
    for (struct host_told *told = report->artifacts;
         is_known && told < report->artifacts + report->artifact_count; told++) {
        const struct host_artifact *row = host_artifact(&host, told->name);
        if (row == NULL || told->revision != NULL)
            continue;
        told->revision = row->told.revision != NULL ? arena_printf(arena, "%s", row->told.revision) : NULL;
        told->is_behind = row->told.is_behind;
    }
}
