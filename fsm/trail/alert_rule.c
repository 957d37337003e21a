/* Rules for what Alertmanager tells: which alert halts the rollout of which artifact.
 *
 * They are part of the state, so every node judges alike, whichever of them Alertmanager asks. */
#include <inttypes.h>
#include <string.h>

#include "fsm/commands.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/alert.h"

#define CLOCKS_MS    60000u /* between Prometheus' clock and the cluster's */
#define LABELS_BEGIN "{labels."
#define LABEL_BYTES  1024u

#define NAME(type_name) ROW_AS(type_name, name, "name", FIELD_NAME, .required = true)
#define WHAT(type_name)                                                                                      \
    ROW_AS(type_name, match, "match", FIELD_MAP, .required = true,                                           \
           .count_offset = offsetof(struct type_name, match_count), .min = 1, .max = ALERT_MATCHES_MAX,      \
           .help = "labels that an alert must have, all of them"),                                           \
        ROW_AS(type_name, artifact, "artifact", FIELD_TEXT, .required = true, .max = LABEL_BYTES,            \
               .help = "whose rollout is halted; {labels.NAME} stands for a label of the alert")

static const struct field rule_fields[] = {
    NAME(alert_rule),
    WHAT(alert_rule),
    ROW_AS(alert_rule, changed_ms, "changed_at", FIELD_TIME),
    ROW(alert_rule, changed_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(alert_rule, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
};
const struct schema alert_rule_schema = SCHEMA("alert rule", struct alert_rule, rule_fields);

static const struct field set_fields[] = {
    NAME(alert_rule),
    WHAT(alert_rule),
    ROW(alert_rule, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema set_schema = SCHEMA("alert.rule.set", struct alert_rule, set_fields);

static const struct field remove_fields[] = {
    NAME(alert_rule),
    ROW(alert_rule, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema remove_schema = SCHEMA("alert.rule.remove", struct alert_rule, remove_fields);

/* --- what Alertmanager says --- */

static const struct field firing_fields[] = {
    ROW(alert_firing, status, FIELD_TEXT, .required = true, .max = 64, .help = "firing or resolved"),
    ROW(alert_firing, fingerprint, FIELD_TEXT, .max = 256),
    ROW(alert_firing, labels, FIELD_MAP, .count_offset = offsetof(struct alert_firing, label_count)),
    ROW_AS(alert_firing, starts_ms, "startsAt", FIELD_TIME, .required = true),
};
static const struct schema firing_schema = {.name = "alertmanager alert",
                                            .bytes = sizeof(struct alert_firing),
                                            .fields = firing_fields,
                                            .field_count = sizeof firing_fields / sizeof firing_fields[0],
                                            .open = true};
static const struct field news_fields[] = {
    ROW(alert_news, version, FIELD_TEXT, .required = true, .max = 16, .help = "4"),
    ROW_AS(alert_news, group_key, "groupKey", FIELD_TEXT, .max = 65536),
    ROW(alert_news, alerts, FIELD_LIST, .schema = &firing_schema, .required = true,
        .count_offset = offsetof(struct alert_news, count)),
    ROW_AS(alert_news, truncated, "truncatedAlerts", FIELD_U64, .help = "alerts that Alertmanager left out"),
    ROW(alert_news, dry_run, FIELD_BOOL, .help = "say what would be halted, and halt nothing"),
};
const struct schema alert_news_schema = {.name = "alertmanager news",
                                         .bytes = sizeof(struct alert_news),
                                         .fields = news_fields,
                                         .field_count = sizeof news_fields / sizeof news_fields[0],
                                         .open = true};

static const struct field test_fields[] = {NAME(alert_target)};
const struct schema alert_test_schema = SCHEMA("alert target test", struct alert_target, test_fields);

/* --- reading --- */

static struct store_key key_of(const char *name)
{
    return store_key1('Y', span_text(name));
}

struct alert_rules {
    struct reader reader;
    struct arena *arena;
    struct alert_rule rules[ALERT_RULES_MAX];
    uint32_t count;
};

static bool gather_rule(void *context, struct span key, struct span value)
{
    struct alert_rules *rules = context;
    (void)key;
    if (!reader_unpack(rules->reader, &alert_rule_schema, value, rules->arena, &rules->rules[rules->count]))
        return false;
    return ++rules->count < ALERT_RULES_MAX;
}

const struct alert_rules *alert_rules_read(struct reader reader, struct arena *arena)
{
    const struct store_key all = key_of("");
    struct alert_rules *rules = arena_new(arena, sizeof *rules);
    rules->reader = reader;
    rules->arena = arena;
    reader_scan(reader, &all, false, gather_rule, rules);
    return rules;
}

/* --- judging --- */

struct labels {
    const struct field_pair *pairs;
    size_t count;
};

static const char *label_named(const struct labels *labels, const char *name)
{
    for (size_t i = 0; i < labels->count; i++)
        if (strcmp(labels->pairs[i].key, name) == 0)
            return labels->pairs[i].value;
    return NULL;
}

static bool rule_matches(const struct alert_rule *rule, const struct labels *labels)
{
    for (size_t i = 0; i < rule->match_count; i++) {
        const char *value = label_named(labels, rule->match[i].key);
        if (value == NULL || strcmp(value, rule->match[i].value) != 0)
            return false;
    }
    return true;
}

/** The artifact's name with its labels filled in. @return NULL: there can be none, and `why` says why */
static const char *fill_template(const char *text, const struct labels *labels, struct arena *arena,
                                 const char **why)
{
    const char *out = "";
    while (*text != '\0') {
        const char *open = strstr(text, LABELS_BEGIN), *close = open ? strchr(open, '}') : NULL;
        if (strlen(out) > NAME_BYTES_MAX) { /* no name is so long, and labels may be as long as a request */
            *why = arena_printf(arena, "\"%.*s...\" is too long for the name of an artifact",
                                (int)utf8_fit(out, NAME_BYTES_MAX), out);
            return NULL;
        }
        if (close == NULL)
            return arena_printf(arena, "%s%s", out, text);
        const char *name = arena_text(arena, open + strlen(LABELS_BEGIN),
                                      (size_t)(close - open) - strlen(LABELS_BEGIN)),
                   *value = label_named(labels, name);
        if (value == NULL) {
            *why = arena_printf(arena, "the alert has no label %s", name);
            return NULL;
        }
        out = arena_printf(arena, "%s%.*s%s", out, (int)(open - text), text, value);
        text = close + 1;
    }
    return out;
}

/* @return why the alert doesn't halt the plan; NULL: it does */
static const char *find_excuse(const struct plan *plan, const struct alert_firing *alert, struct arena *arena)
{
    bool is_elsewhere = true;
    for (size_t i = 0; i < plan->stage_count; i++)
        is_elsewhere &=
            plan_target_contradicts(&plan->stages[i].spec.target, alert->labels, alert->label_count);
    if (plan->phase != PLAN_ACTIVE && plan->phase != PLAN_PAUSED)
        return arena_printf(arena, "plan %s of artifact %s is %s", plan->plan_id, plan->artifact.name,
                            plan_phase_names[plan->phase]);
    if (plan->halted || plan->stages[plan->current].phase == STAGE_HALTED)
        return arena_printf(arena, "plan %s is halted already", plan->plan_id);
    if (alert->starts_ms + CLOCKS_MS < plan->published_ms)
        return arena_printf(arena, "the alert is older than plan %s", plan->plan_id);
    return is_elsewhere ? arena_printf(arena, "plan %s is for hosts with other labels", plan->plan_id) : NULL;
}

static bool is_listed(const struct alert_halt *halts, uint32_t count, const char *plan_id)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(halts[i].plan_id, plan_id) == 0)
            return true;
    return false;
}

/* Adds each plan of the artifact that the alert halts. @return why its newest plan isn't one; NULL: it is */
static const char *add_halts(struct reader reader, struct alert_halt halt, const struct alert_firing *alert,
                             struct arena *arena, struct alert_halt *out, uint32_t *count)
{
    const char *plan_ids[PLAN_STARTED_MAX], *why = NULL;
    struct plan plan;
    SCOPED_ARENA(ids, PLAN_ARENA_BYTES);
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const uint32_t plans =
        name_valid(halt.artifact) ? plan_started(reader, halt.artifact, &ids, PLAN_STARTED_MAX, plan_ids) : 0;
    for (uint32_t i = 0;
         i < plans && *count < ALERT_RULES_MAX && plan_read_alone(reader, plan_ids[i], &one, &plan); i++) {
        const char *excuse = find_excuse(&plan, alert, i == 0 ? arena : &one);
        why = i == 0 ? excuse : why;
        if (excuse == NULL && !is_listed(out, *count, plan.plan_id))
            out[(*count)++] = (struct alert_halt){halt.rule, halt.artifact,
                                                  arena_printf(arena, "%s", plan.plan_id), i == 0};
        arena_clear(&one);
    }
    return plans > 0 ? why : arena_printf(arena, "artifact \"%.128s\" has no rollout", halt.artifact);
}

uint32_t alert_halts(struct view *view, const struct alert_rules *rules, const struct alert_firing *alert,
                     struct arena *arena, struct alert_halt *out, const char **why)
{
    const struct labels labels = {alert->labels, alert->label_count};
    uint32_t count = 0;
    *why = NULL;
    for (uint32_t i = 0; i < rules->count; i++) {
        const struct alert_rule *rule = &rules->rules[i];
        if (!rule_matches(rule, &labels))
            continue;
        const char *artifact = fill_template(rule->artifact, &labels, arena, why);
        const struct alert_halt halt = {.rule = rule->name, .artifact = artifact};
        const char *excuse = artifact ? add_halts(view_reader(view), halt, alert, arena, out, &count) : NULL;
        *why = excuse != NULL ? excuse : *why;
    }
    return count;
}

/* --- changing --- */

/** Between its labels a text must be part of a name, or nothing could ever be halted. */
static const char *artifact_fault(struct apply *apply, const char *artifact)
{
    const char *filled = "", *at = artifact;
    for (const char *open; (open = strchr(at, '{')) != NULL;) {
        const char *close = strchr(open, '}');
        if (strncmp(open, LABELS_BEGIN, strlen(LABELS_BEGIN)) != 0 || close == NULL ||
            close == open + strlen(LABELS_BEGIN))
            return "only {labels.NAME} may stand in braces";
        filled = arena_printf(apply->arena, "%s%.*sx", filled, (int)(open - at), at);
        at = close + 1;
    }
    return name_valid(arena_printf(apply->arena, "%s%s", filled, at)) ? NULL : "is no artifact's name";
}

static void set_rule(struct apply *apply, const void *data)
{
    const struct alert_rule *body = data;
    const struct store_key key = key_of(body->name);
    struct alert_rule before, self = *body;
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_ALERT_RULE_DEFINED, "define", "alert_rule", body->name,
                  body->reason);
    const bool known = store_get_record(apply->store, &key, &alert_rule_schema, apply->arena, &before);
    const char *fault = artifact_fault(apply, body->artifact);
    if (fault != NULL) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "artifact", "artifact: %s", fault);
        return;
    }
    if (!known && alert_rules_read(apply_reader(apply), apply->arena)->count >= ALERT_RULES_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY, "there are %u alert rules, and no more may be added",
                     ALERT_RULES_MAX);
        return;
    }
    self.changed_ms = apply_wall_ms(apply);
    self.changed_by = apply->principal;
    store_put_record(apply->store, &key, &alert_rule_schema, &self);
    const char *match = "";
    for (size_t i = 0; i < self.match_count; i++)
        match = arena_printf(apply->arena, "%s%s%s=%s", match, i > 0 ? ", " : "", self.match[i].key,
                             self.match[i].value);
    struct field_pair fields[] = {{"artifact", self.artifact},
                                  {"match", audit_value_text(apply->arena, span_text(match))}};
    apply_record_attempt(apply, fields, 2);
    value_map(known ? apply_answer(apply) : apply_created(apply), 2);
    value_text(&apply->body, "name", self.name);
    value_text(&apply->body, "artifact", self.artifact);
}

const struct command_type alert_rule_set_command = {
    .number = 116,
    .name = "alert.rule.set",
    .schema = &set_schema,
    .handler = set_rule,
    .answer = &alert_rule_shape,
    .permission = PERMISSION_WRITE_ALERTS,
    .safety = COMMAND_REVERSIBLE,
};

static void remove_rule(struct apply *apply, const void *data)
{
    const struct alert_rule *body = data;
    const struct store_key key = key_of(body->name);
    struct alert_rule before;
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_ALERT_RULE_REMOVED, "remove", "alert_rule", body->name,
                  body->reason);
    if (!store_get_record(apply->store, &key, &alert_rule_schema, apply->arena, &before)) {
        apply_refuse(apply, RESULT_ALERT_RULE_NOT_FOUND, "there is no alert rule \"%s\"", body->name);
        return;
    }
    store_delete(apply->store, &key);
    apply_record_attempt(apply, NULL, 0);
    value_map(apply_answer(apply), 1);
    value_text(&apply->body, "name", body->name);
}

const struct command_type alert_rule_remove_command = {
    .number = 117,
    .name = "alert.rule.remove",
    .schema = &remove_schema,
    .handler = remove_rule,
    .answer = &alert_removed_shape,
    .permission = PERMISSION_WRITE_ALERTS,
    .safety = COMMAND_REVERSIBLE,
};
