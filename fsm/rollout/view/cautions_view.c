#include "fsm/rollout/view/cautions_view.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/limits.h"
#include "base/schema/shape.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/policy/heritage.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/turns/witness.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/undo.h"
#include "fsm/rollout/wanted/wanted.h"

#define HOST_ARENA_BYTES (1024u * 1024u)
#define LABEL_SHOWN_MAX  64u

enum caution_kind { JUDGED_BY_LESS, ROLLED_BACK_ELSEWHERE, WHOLE_FLEET, NEIGHBOUR_DOWN };
static const char *const kind_names[] = {"judged_by_less", "rolled_back_elsewhere", "whole_fleet",
                                         "neighbour_down"};

static const struct field caution_fields[] = {
    SHAPE_WORD("kind", kind_names),
    SHAPE_TEXT("setting", .help = "of judged_by_less: its path in a plan, such as guard.prove_seconds",
               OR_NULL),
    SHAPE_TEXT("plan_id", .help = "the earlier plan", OR_NULL),
    SHAPE_TEXT("text"),
};
const struct schema caution_shape = SHAPE("release caution", caution_fields);

struct review {
    struct reader reader;
    struct arena *arena;
    const struct plan *plan;
    uint64_t hosts;
    const struct plan *newest, *end; /* the artifact's started plans */
    json_t *cautions;
};

/* Each setting is mentioned once, for the newest plan that it applies to. */
PRINTF(5, 6)
static void add_caution(struct review *self, enum caution_kind kind, const char *setting,
                        const struct plan *earlier, const char *format, ...)
{
    for (size_t i = 0; setting != NULL && i < json_array_size(self->cautions); i++)
        if (version_same(setting,
                         json_string_value(json_object_get(json_array_get(self->cautions, i), "setting"))))
            return;
    va_list arguments;
    va_start(arguments, format);
    json_array_append_new(self->cautions,
                          json_pack("{s:s, s:s?, s:s?, s:o}", "kind", kind_names[kind], "setting", setting,
                                    "plan_id", earlier != NULL ? earlier->plan_id : NULL, "text",
                                    json_vsprintf(format, arguments)));
    va_end(arguments);
}

/* --- judged by less --- */

/* @param now  NULL: the setting is gone */
static void add_loss(struct review *self, const struct plan *earlier, const char *setting, const char *was,
                     const char *now)
{
    add_caution(self, JUDGED_BY_LESS, setting, earlier, "plan %s had %s, and this release %s%s",
                earlier->plan_id, was, now != NULL ? "has " : "doesn't", now != NULL ? now : "");
}

static const char *say_ceiling(uint64_t bps, struct arena *arena)
{
    return bps == 0
               ? NULL
               : arena_printf(arena, "an error ceiling of %" PRIu64 ".%02" PRIu64 "%%", bps / 100, bps % 100);
}

static void compare_signals(struct review *self, const struct plan *earlier)
{
    const struct plan_guard *was = &earlier->guard, *now = &self->plan->guard;
    const uint64_t was_bps = was->score.ceiling_bps, now_bps = now->score.ceiling_bps;
    char longer[DURATION_TEXT_BYTES], shorter[DURATION_TEXT_BYTES];
    duration_format(was->spec.prove_seconds, longer);
    duration_format(now->spec.prove_seconds, shorter);
    if (now->spec.prove_seconds < was->spec.prove_seconds)
        add_loss(self, earlier, "guard.prove_seconds",
                 arena_printf(self->arena, "a proof time of %s", longer), shorter);
    if (was->spec.prometheus.errors != NULL && now->spec.prometheus.errors == NULL)
        add_caution(self, JUDGED_BY_LESS, "guard.prometheus", earlier, CAUTION_NO_PROMETHEUS,
                    earlier->plan_id);
    if (was->spec.has_compare && !now->spec.has_compare)
        add_loss(self, earlier, "guard.has_compare", "`compare` in its artifact.yaml", NULL);
    if (was_bps != 0 && (now_bps == 0 || now_bps > was_bps))
        add_loss(self, earlier, "monitor.error_rate_bps", say_ceiling(was_bps, self->arena),
                 say_ceiling(now_bps, self->arena));
}

static bool needs_approval(const struct plan *plan, size_t stage)
{
    const struct plan_stage_spec *spec = &plan->stages[stage].spec;
    for (size_t i = 0; i < spec->gate_count; i++)
        if (spec->gates[i].kind == GATE_MANUAL)
            return true;
    return false;
}

static void compare_safeguards(struct review *self, const struct plan *earlier)
{
    const struct plan *plan = self->plan;
    const char *approvals = NULL,
               *kill_switch = plan_switch(self->reader, earlier, &earlier->monitor.settings, self->arena);
    for (size_t i = 0; i < GUARD_STAGES && i < earlier->stage_count; i++)
        if (needs_approval(earlier, i) && !needs_approval(plan, i))
            approvals = arena_printf(self->arena, "%s %s %s", approvals ? approvals : "an approval",
                                     approvals ? "and" : "after", guard_stage_ids[i]);
    if (approvals != NULL)
        add_loss(self, earlier, "guard.approve_after", approvals, NULL);
    if (kill_switch != NULL && plan_switch(self->reader, plan, &plan->monitor.settings, self->arena) == NULL)
        add_loss(self, earlier, "monitor.switch",
                 arena_printf(self->arena, "kill switch %s for its rollback", kill_switch), NULL);
}

static void compare_limit(struct review *self, const struct plan *earlier, const char *name, uint64_t was,
                          uint64_t now)
{
    if (now > was)
        add_loss(self, earlier, arena_printf(self->arena, "guard.%s", name),
                 arena_printf(self->arena, "%s: %" PRIu64, name, was),
                 arena_printf(self->arena, "%" PRIu64, now));
}

/* Both paces are for today's hosts, so a fleet that has grown is no cause. */
static void compare_pace(struct review *self, const struct plan *earlier)
{
    const struct plan_guard_spec *was = &earlier->guard.spec, *now = &self->plan->guard.spec;
    compare_limit(self, earlier, "early_percent", guard_quota(was, 100, 1), guard_quota(now, 100, 1));
    compare_limit(self, earlier, "quarter_percent", guard_quota(was, 100, 2), guard_quota(now, 100, 2));
    if (self->hosts > 0 || was->max_parallel != 0)
        compare_limit(self, earlier, "max_parallel", guard_pace(was, self->hosts),
                      guard_pace(now, self->hosts));
}

static void review_settings(struct review *self)
{
    const struct plan *plan = self->plan;
    struct heritage heritage;
    heritage_init(&heritage, self->reader, plan);
    for (const struct plan *earlier = heritage.newest; earlier < heritage.end; earlier++) {
        if (earlier->one_per != NULL && !version_same(earlier->one_per, plan->one_per) &&
            heritage_is_previous(&heritage, earlier, HERITAGE_ONE_PER))
            add_loss(self, earlier, "one_per", arena_printf(self->arena, "one_per: %s", earlier->one_per),
                     plan->one_per);
        if (!heritage_is_release(earlier) || !heritage_is_release(plan) ||
            !heritage_is_previous(&heritage, earlier, HERITAGE_GUARD))
            continue;
        compare_signals(self, earlier);
        compare_safeguards(self, earlier);
        compare_pace(self, earlier);
    }
    heritage_done(&heritage);
}

/* --- rolled back elsewhere --- */

static void review_file(struct review *self)
{
    struct plan earlier;
    if (!plan_find_rollback_elsewhere(self->reader, self->plan, false, self->arena, &earlier))
        return;
    const char *why = earlier.guard.harm != NULL ? earlier.guard.harm : earlier.last_reason;
    add_caution(self, ROLLED_BACK_ELSEWHERE, NULL, &earlier, "this file was rolled back in plan %s (%s): %s",
                earlier.plan_id, undo_say_scope(&earlier, self->arena),
                text_given(why) ? why : "no reason is on record");
}

/* --- the whole fleet --- */

struct survey {
    const struct review *review;
    struct host first;
    uint32_t looked;
    const char *label; /* that only some hosts have; NULL: none so far */
};

static const char *find_own_label(const struct host *host, const struct host *other, struct arena *arena)
{
    for (size_t i = 0; i < host->label_count; i++) {
        const char *key = host->labels[i].key, *value = host->labels[i].value;
        bool is_shared = false;
        for (size_t j = 0; j < other->label_count; j++)
            is_shared |= strcmp(key, other->labels[j].key) == 0 && strcmp(value, other->labels[j].value) == 0;
        if (!is_shared)
            return arena_printf(arena, "%.*s=%.*s", (int)utf8_fit(key, LABEL_SHOWN_MAX), key,
                                (int)utf8_fit(value, LABEL_SHOWN_MAX), value);
    }
    return NULL;
}

static bool compare_labels(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    struct arena one, *arena = self->review->arena;
    struct host host;
    (void)key;
    if (self->looked++ == 0)
        return reader_unpack(self->review->reader, &host_schema, value, arena, &self->first);
    arena_init(&one, HOST_ARENA_BYTES);
    if (reader_unpack(self->review->reader, &host_schema, value, &one, &host) &&
        (self->label = find_own_label(&self->first, &host, arena)) == NULL)
        self->label = find_own_label(&host, &self->first, arena);
    arena_done(&one);
    return self->label == NULL && self->looked < PLAN_KNOWN_MAX;
}

/* Labels that all hosts share couldn't narrow the scope. */
static void review_scope(struct review *self)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    struct survey survey = {.review = self};
    for (const struct plan *earlier = self->newest; earlier < self->end; earlier++)
        if (!plan_is_withdrawn(earlier) || earlier->guard.has_completed)
            return;
    if (self->plan->stages[0].spec.target.label_count == 0)
        reader_scan(self->reader, &hosts, false, compare_labels, &survey);
    if (survey.label != NULL)
        add_caution(
            self, WHOLE_FLEET, NULL, NULL,
            "this first release of %s goes to every host, although only some have %s; --labels narrows it",
            self->plan->artifact.name, survey.label);
}

static bool name_down_neighbour(void *context, const struct host *host, const struct host_artifact *row)
{
    struct review *self = context;
    for (const struct host_artifact *other = host->artifacts; other < host->artifacts + host->artifact_count;
         other++)
        if (other->evidence.has_worker && standing_of(host, other) == STANDING_DOWN &&
            witness_are_strangers(host, row, other)) {
            add_caution(self, NEIGHBOUR_DOWN, NULL, NULL,
                        "%s is down on %s, and doesn't hold this release up; if one of the two needs the "
                        "other, name it in start_after",
                        other->told.name, host->host_id);
            return false;
        }
    return true;
}

json_t *cautions_list(struct reader reader, const struct plan *plan, uint64_t hosts)
{
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct undo lineup = {.reader = reader, .arena = &arena, .artifact = plan->artifact.name};
    undo_read_plans(&lineup);
    struct review self = {.reader = reader,
                          .arena = &arena,
                          .plan = plan,
                          .hosts = hosts,
                          .newest = lineup.plans,
                          .end = lineup.plans + lineup.count,
                          .cautions = json_array()};
    review_file(&self);
    review_settings(&self);
    if (heritage_is_release(plan))
        review_scope(&self);
    if (!plan_stages_flags(plan))
        peers_visit(&(struct peers){.reader = reader, .host_id = "", .plan = plan}, name_down_neighbour,
                    &self);
    return self.cautions;
}
