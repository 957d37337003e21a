/* Checks a plan that hasn't started against the other plans of its artifact. Plans with old rules aren't checked. */
#include <string.h>

#include "fsm/environment.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/policy/heritage.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

#define FAILURES_MAX 3u

const char *const plan_finding_names[FINDING_COUNT] = {"bytes",    "withdrawn", "newer", "failures",
                                                       "settings", "unchecked", "scope"};

/* What the plans that were read so far, the newest first, have shown. */
struct history {
    const struct plan *plan;
    struct plan_findings found;
    uint32_t plans, failures; /* failures: in a row, from the newest on */
    bool has_version;         /* one of them has brought this version to a host */
    bool is_proven;           /* the newest of those has completed on all of this plan's hosts */
    const char *completed;    /* the newest other version whose plan has completed */
};

static bool has_other_bytes(const struct plan_artifact *a, const struct plan_artifact *b)
{
    return a->sha256.bytes != 0 && b->sha256.bytes != 0 && !span_equal(a->sha256, b->sha256);
}

static bool has_run(const struct plan *plan)
{
    return plan->phase == PLAN_COMPLETED || plan->guard.has_started ||
           plan_sum(plan, NODE_ACTIVATED) + plan_sum(plan, NODE_REVERT_OFFERED) +
                   plan_sum(plan, NODE_REVERTED) + plan_sum(plan, NODE_REVERT_FAILED) >
               0;
}

static void compare_same_version(struct history *self, const struct plan *other)
{
    const struct plan *plan = self->plan;
    const char **texts = self->found.texts;
    if (has_other_bytes(&plan->artifact, &other->artifact) && !self->found.covers_bytes) {
        self->found.covers_bytes = plan_covers(plan, other);
        texts[FINDING_BYTES] = arena_printf(plan->arena,
                                            "hosts have run version %s with another digest (plan %s), and "
                                            "would keep that file; give the new file a new version",
                                            plan->artifact.version, other->plan_id);
    }
    if (other->guard.spec.skip_promote)
        return;
    const bool is_accepted = compare_is_overridden(plan) && !has_run(other) &&
                             other->guard.comparison.verdict != COMPARISON_PENDING;
    if (!self->has_version && plan_is_withdrawn(other) && !other->guard.is_cause_uncertain && !is_accepted)
        texts[FINDING_WITHDRAWN] =
            arena_printf(plan->arena, "this version or file was rolled back in plan %s", other->plan_id);
    else if (!self->has_version && self->completed != NULL)
        texts[FINDING_NEWER] = arena_printf(plan->arena, "version %s has replaced this one", self->completed);
    self->is_proven |= !self->has_version && other->phase == PLAN_COMPLETED && plan_covers(other, plan);
    self->has_version = true;
}

static void compare_plans(struct history *self, const struct plan *other)
{
    const struct plan *plan = self->plan;
    const struct plan_artifact *ours = &plan->artifact, *theirs = &other->artifact;
    const bool is_same = strcmp(ours->version, theirs->version) == 0 ||
                         (ours->sha256.bytes != 0 && span_equal(ours->sha256, theirs->sha256));
    /* A rehearsal's rollback would also move the other plan's hosts. As with other bytes, no override helps. */
    if (is_same &&
        (other->guard.spec.skip_promote ? !plan_phase_terminal(other->phase)
                                        : plan->guard.spec.skip_promote && !plan_is_withdrawn(other)))
        self->found.texts[FINDING_BYTES] =
            arena_printf(plan->arena, "plan %s %s", other->plan_id,
                         other->guard.spec.skip_promote
                             ? "is rehearsing this version; wait for its end"
                             : "has released this version, so it is too late for --skip-promote");
    if (!other->guard.spec.skip_promote)
        self->failures +=
            self->failures == self->plans++ && other->guard.harm != NULL && other->guard.has_started;
    if (other->phase == PLAN_COMPLETED && self->failures >= FAILURES_MAX)
        self->found.texts[FINDING_FAILURES] =
            "the last three releases were all rolled back automatically; check what builds them";
    if (is_same && has_run(other) &&
        (plan_is_withdrawn(other) || strcmp(ours->version, HOST_NO_VERSION) != 0))
        compare_same_version(self, other);
    if (!is_same && other->phase == PLAN_COMPLETED && self->completed == NULL)
        self->completed = arena_printf(plan->arena, "%s", theirs->version);
    if (!is_same && other->created_ms > plan->created_ms && !plan_is_withdrawn(other) &&
        self->found.overtaken == NULL)
        self->found.texts[FINDING_NEWER] = self->found.overtaken =
            arena_printf(plan->arena, "plan %s has brought version %s since this plan was created",
                         other->plan_id, theirs->version);
}

static bool has_same_scope(const struct plan *plan, const struct plan *other)
{
    const struct plan_target *last = &other->stages[other->stage_count - 1].spec.target;
    return plan_covers(plan, other) && last->node_count == 0 &&
           last->label_count == plan->stages[0].spec.target.label_count;
}

static const char *find_settings_change(struct reader reader, const struct plan *plan)
{
    const struct restarts found = restart_read_all(reader, plan->artifact.name, plan->arena);
    for (const struct restart *one = found.all; one < found.all + found.count; one++) {
        const struct restart_request reach = restart_narrow(reader, &one->request, plan->arena);
        if (reach.revision == NULL || !budget_meets_labels(plan, reach.labels, reach.label_count))
            continue;
        if (one->phase == RESTART_RUNNING && (one->is_at_work || one->is_open || plan->level < LEVEL_8))
            return arena_printf(
                plan->arena,
                "%s is changing the settings of these hosts, and a failure couldn't be told from that one's",
                one->started_by);
        if (one->is_open && (one->has_reached_hosts || one->request.is_undo))
            return "a change of settings has stopped halfway, so the canary may have other settings than the "
                   "next host; autonomy status says how to end it";
    }
    return NULL;
}

/* A failed download says nothing about the file, and every rehearsal ends in a rollback. */
static bool speaks_against_file(const struct plan *plan, bool is_certain)
{
    const struct plan_guard *guard = &plan->guard;
    return plan_is_withdrawn(plan) && has_run(plan) &&
           (guard->spec.skip_promote ? !is_certain && guard->harm != NULL
                                     : !(is_certain && guard->is_cause_uncertain));
}

bool plan_find_rollback_elsewhere(struct reader reader, const struct plan *plan, bool is_certain,
                                  struct arena *arena, struct plan *out)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const struct span file = plan->artifact.sha256;
    const uint32_t count =
        file.bytes != 0 ? plan_started(reader, plan->artifact.name, arena, PLAN_STARTED_MAX, plan_ids) : 0;
    struct plan *completed = arena_new(arena, (count + 1) * sizeof *completed), *other = completed;
    for (uint32_t i = 0; i < count && plan_read_alone(reader, plan_ids[i], arena, other); i++) {
        if (!span_equal(file, other->artifact.sha256))
            continue;
        bool counts = speaks_against_file(other, is_certain) && !plan_covers(other, plan);
        for (const struct plan *later = completed; counts && later < other; later++)
            counts = !plan_covers(later, other);
        if (counts) {
            *out = *other;
            return true;
        }
        other += other->phase == PLAN_COMPLETED;
    }
    return false;
}

/* Outside production, a file may be tried again freely. */
static const char *find_withdrawal_elsewhere(struct reader reader, const struct plan *plan)
{
    const struct environments all = environments_read(reader, plan->arena);
    const char *text = NULL;
    struct plan other;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    if (plan_environment(&all, plan) == PRODUCTION &&
        plan_find_rollback_elsewhere(reader, plan, true, &arena, &other))
        text = arena_printf(plan->arena, "this file was rolled back on other hosts, in release %s",
                            other.plan_id);
    return text;
}

/* A plan that doesn't say whether its version has counters has still noted whether its hosts counted. */
static bool has_counters(const struct plan_guard *guard)
{
    return guard->spec.counters == PLAN_CHECK_UNKNOWN
               ? guard->score.counts && guard->spec.prometheus.errors == NULL
               : guard->spec.counters == PLAN_CHECK_PRESENT;
}

static const char *say_loss(const struct plan *earlier, bool probe, bool counters, struct arena *arena)
{
    const bool both = probe && counters;
    return arena_printf(arena, "version %s has %s%s%s, and this one doesn't, so %s%s%s would go unnoticed",
                        earlier->artifact.version, probe ? "a probe" : "", both ? " and " : "",
                        counters ? "metrics" : "", probe ? "a hang" : "", both ? " or " : "",
                        counters ? "failing requests" : "");
}

static const char *find_lost_check(struct reader reader, const struct plan *plan)
{
    const struct plan_guard_spec *spec = &plan->guard.spec;
    const bool lacks_probe = spec->probe == PLAN_CHECK_ABSENT,
               lacks_counters = spec->counters == PLAN_CHECK_ABSENT && spec->prometheus.errors == NULL;
    const char *text = NULL;
    struct heritage heritage;
    if (!lacks_probe && !lacks_counters)
        return NULL;
    heritage_init(&heritage, reader, plan);
    for (const struct plan *earlier = heritage.newest; earlier < heritage.end && text == NULL; earlier++) {
        const bool loses_probe = lacks_probe && earlier->guard.spec.probe == PLAN_CHECK_PRESENT,
                   loses_counters = lacks_counters && has_counters(&earlier->guard);
        if ((loses_probe || loses_counters) && heritage_is_release(earlier) && !plan_is_withdrawn(earlier) &&
            heritage_is_previous(&heritage, earlier, HERITAGE_VERSION))
            text = say_loss(earlier, loses_probe, loses_counters, plan->arena);
    }
    heritage_done(&heritage);
    return text;
}

struct plan_findings plan_findings(struct reader reader, const struct plan *plan)
{
    struct history history = {.plan = plan};
    const char *plan_ids[PLAN_STARTED_MAX];
    struct home near = {0}, beside = {0}, anywhere = {0}; /* on these hosts, in this environment, in any */
    struct arena one;
    struct plan other;

    if (plan_has_old_rules(plan))
        return history.found;
    const uint32_t count = plan_started(reader, plan->artifact.name, plan->arena, PLAN_STARTED_MAX, plan_ids);
    const struct environments all = environments_read(reader, plan->arena);
    arena_init(&one, PLAN_ARENA_BYTES);
    for (uint32_t i = 0; i < count && plan_read_alone(reader, plan_ids[i], &one, &other); i++) {
        if (plans_overlap(plan, &other)) {
            compare_plans(&history, &other);
            home_add_plan(&near, &other, plan->arena);
        }
        if (plan_environment(&all, plan) == plan_environment(&all, &other))
            home_add_plan(&beside, &other, plan->arena);
        home_add_plan(&anywhere, &other, plan->arena);
        if (plan->guard.spec.scope_assumed && other.node_count > 0 && !has_same_scope(plan, &other))
            history.found.other_scope = plan_ids[i];
        arena_clear(&one);
    }
    arena_done(&one);
    history.found.texts[FINDING_SETTINGS] = find_settings_change(reader, plan);
    /* Going back to a version that has served these hosts needs no further override. */
    if (reader_meta(reader)->level < LEVEL_8 || plan_stages_flags(plan) || history.is_proven)
        return history.found;
    history.found.texts[FINDING_SCOPE] = home_find_loss(near.is_known     ? &near
                                                        : beside.is_known ? &beside
                                                                          : &anywhere,
                                                        plan);
    history.found.lacks_scope = plan->guard.spec.scope_assumed && count == 0 && all.count > 0;
    if (history.found.texts[FINDING_WITHDRAWN] == NULL)
        history.found.texts[FINDING_WITHDRAWN] = find_withdrawal_elsewhere(reader, plan);
    history.found.texts[FINDING_UNCHECKED] = find_lost_check(reader, plan);
    return history.found;
}

enum plan_finding plan_find_refusal(const struct plan *plan, const struct plan_findings *found)
{
    const struct plan_guard_spec *spec = &plan->guard.spec;
    for (enum plan_finding finding = 0; plan_is_guarded(plan) && finding < FINDING_COUNT; finding++)
        if (found->texts[finding] != NULL && !plan_guard_overrides(spec, plan_finding_names[finding]))
            return finding;
    return found->covers_bytes ? FINDING_BYTES : FINDING_COUNT;
}

bool plan_history_permit(struct apply *apply, struct reader reader, const struct plan *plan)
{
    if (!plan_is_guarded(plan) && plan->artifact.sha256.bytes == 0)
        return true;
    const struct plan_findings found = plan_findings(reader, plan);
    const enum plan_finding refusal = plan_find_refusal(plan, &found);
    if (found.other_scope != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard.scope_assumed",
                          "earlier plans of %s, such as %s, went to different hosts; say which are meant "
                          "with --labels or --all-hosts",
                          plan->artifact.name, found.other_scope);
    else if (found.lacks_scope)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard.scope_assumed",
                          "this is the first release of %s, and it would reach every environment; say which "
                          "hosts are meant with --labels or --all-hosts",
                          plan->artifact.name);
    else if (refusal == FINDING_BYTES)
        apply_refuse_with(apply, RESULT_INVALID, "path", "artifact.sha256", "%s", found.texts[refusal]);
    else if (refusal != FINDING_COUNT)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard.despite",
                          "%s. To release it anyway, add --despite %s", found.texts[refusal],
                          plan_finding_names[refusal]);
    return !apply_refused(apply);
}

void plan_history_fill_url(struct reader reader, struct plan *plan)
{
    struct plan_artifact *ours = &plan->artifact;
    struct plan older;
    if (plan_has_old_rules(plan) || text_given(ours->url))
        return;
    const char *plan_id = plan_of_version(reader, ours->name, ours->version, plan->arena);
    if (plan_id == NULL || !plan_read_alone(reader, plan_id, plan->arena, &older) ||
        has_other_bytes(ours, &older.artifact))
        return;
    ours->url = older.artifact.url;
    ours->no_rollback |= older.artifact.no_rollback && ours->previous_version == NULL;
    ours->sha256 = ours->sha256.bytes != 0 ? ours->sha256 : older.artifact.sha256;
    ours->signature = text_given(ours->signature) ? ours->signature : older.artifact.signature;
}
