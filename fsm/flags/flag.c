/* Flags: what is built in, reading, defining, setting. */
#include "fsm/flags/flag.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/semver.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_room.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/flags/safe_value.h"
#include "fsm/flags/staging.h"
#include "fsm/rollout/health/monitor_rule.h"

const char *const flag_type_names[FLAG_TYPE_COUNT] = {"bool", "string", "integer", "object", "number"};
const char *const flag_reason_names[3] = {
    [FLAG_STATIC] = "STATIC", [FLAG_DEFAULT] = "DEFAULT", [FLAG_DISABLED] = "DISABLED"};

#define KEY(type_name)    ROW(type_name, key, FIELD_NAME, .required = true, .wide_level = ADDED_LATER)
#define REASON(type_name) ROW_AS(type_name, reason, "reason", FIELD_TEXT, .max = REASON_BYTES_MAX)
#define TYPE(type_name, count)                                                                               \
    ROW_AS(type_name, type, "type", FIELD_ENUM, .names = flag_type_names, .names_count = (count),            \
           .required = true)
#define VALUE(type_name, member, field_name, is_required)                                                    \
    ROW_AS(type_name, member, field_name, FIELD_VALUE, .required = (is_required), .max = FLAG_VALUE_BYTES_MAX)

#define GUARDS(type_name)                                                                                    \
    ROW(type_name, needs, FIELD_MAP, .count_offset = offsetof(struct type_name, need_count),                 \
        .max = AGENT_READERS_MAX, .level = ADDED_LATER),                                                     \
        ROW(type_name, staged_only, FIELD_BOOL, .level = ADDED_LATER)

static const struct field flag_fields[] = {
    ROW(flag, key, FIELD_TEXT, .required = true, .max = SCOPED_NAME_BYTES_MAX),
    TYPE(flag, FLAG_TYPE_COUNT),
    VALUE(flag, value, "value", false),
    VALUE(flag, fallback, "default", false),
    VALUE(flag, safe, "safe", false),
    ROW_AS(flag, description, "description", FIELD_TEXT, .max = FLAG_TEXT_BYTES_MAX),
    ROW_AS(flag, version, "version", FIELD_U64),
    ROW_AS(flag, actor, "actor", FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    REASON(flag),
    ROW_AS(flag, updated_ms, "updated_at", FIELD_TIME),
    ROW_AS(flag, off, "off", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(flag, definition, "definition", FIELD_VALUE, .level = ADDED_LATER),
    GUARDS(flag),
    ROW(flag, follows, FIELD_BOOL, .level = ADDED_LATER),
    ROW(flag, on_is_safe, FIELD_BOOL, .level = LEVEL_8),
    ROW(flag, own_rules, FIELD_BLOB, .omit_empty = true, .level = LEVEL_8),
};
const struct schema flag_schema = SCHEMA("flag", struct flag, flag_fields);

static const struct field define_fields[] = {
    KEY(flag_define),
    TYPE(flag_define, FLAG_TYPES_OF_DEFINE),
    VALUE(flag_define, fallback, "default", true),
    VALUE(flag_define, safe, "safe", false),
    ROW_AS(flag_define, description, "description", FIELD_TEXT, .max = FLAG_TEXT_BYTES_MAX),
    REASON(flag_define),
};
const struct schema flag_define_schema = SCHEMA("flag definition", struct flag_define, define_fields);

static const struct field imported_fields[] = {
    KEY(flag_define),
    TYPE(flag_define, FLAG_TYPE_COUNT),
    VALUE(flag_define, fallback, "default", false),
    VALUE(flag_define, safe, "safe", false),
    ROW_AS(flag_define, description, "description", FIELD_TEXT, .max = FLAG_TEXT_BYTES_MAX),
    ROW_AS(flag_define, off, "off", FIELD_BOOL),
    ROW_AS(flag_define, definition, "definition", FIELD_VALUE, .required = true),
    GUARDS(flag_define),
};
const struct schema flag_imported_schema = SCHEMA("imported flag", struct flag_define, imported_fields);

static const struct field import_fields[] = {
    ROW_AS(flags_import, flags, "flags", FIELD_LIST,
           .count_offset = offsetof(struct flags_import, flag_count), .schema = &flag_imported_schema,
           .required = true, .min = 1, .max = FLAG_CHANGES_MAX),
    REASON(flags_import),
    SCOPE_ROW_SINCE(flags_import, LEVEL_8),
};
const struct schema flags_import_schema = SCHEMA("flags import", struct flags_import, import_fields);

#define EXPECTED(type_name)                                                                                  \
    ROW_AS(type_name, expected_version, "expected_version", FIELD_U64, .min = 1,                             \
           .help = "the command is refused if the flag has another version")

static const struct field set_fields[] = {
    KEY(flag_set),       VALUE(flag_set, value, "value", true), REASON(flag_set), EXPECTED(flag_set),
    SCOPE_ROW(flag_set),
};
const struct schema flag_set_schema = SCHEMA("flag setting", struct flag_set, set_fields);

static const struct field change_fields[] = {
    KEY(flag_change),
    VALUE(flag_change, value, "value", true),
    EXPECTED(flag_change),
};
const struct schema flag_change_schema = SCHEMA("flag change", struct flag_change, change_fields);

static const struct field set_many_fields[] = {
    ROW_AS(flags_set, changes, "changes", FIELD_LIST,
           .count_offset = offsetof(struct flags_set, change_count), .schema = &flag_change_schema,
           .required = true, .min = 1, .max = FLAG_CHANGES_MAX),
    REASON(flags_set),
    SCOPE_ROW(flags_set),
};
const struct schema flags_set_schema = SCHEMA("flag settings", struct flags_set, set_many_fields);

static const struct field unset_fields[] = {
    KEY(flag_remove),
    REASON(flag_remove),
    EXPECTED(flag_remove),
    SCOPE_ROW(flag_remove),
};
const struct schema flag_unset_schema = SCHEMA("flag unsetting", struct flag_remove, unset_fields);

static const struct field delete_fields[] = {
    KEY(flag_remove),
    ROW_AS(flag_remove, reason, "reason", FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    EXPECTED(flag_remove),
    SCOPE_ROW_SINCE(flag_remove, LEVEL_8),
};
const struct schema flag_delete_schema = SCHEMA("flag deletion", struct flag_remove, delete_fields);

static const struct field undo_fields[] = {
    KEY(flag_remove),
    ROW(flag_remove, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    EXPECTED(flag_remove),
    ROW(flag_remove, despite_safe_value, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "undoes even a change that has set a safe value"),
    SCOPE_ROW(flag_remove),
};
const struct schema flags_undo_schema = SCHEMA("flag undo", struct flag_remove, undo_fields);

/* --- reading --- */

struct built_in_flag {
    const char *key;
    enum flag_type type;
    const char *text; /* of a string flag */
    bool on;          /* of a bool */
    const char *description;
};

static const struct built_in_flag built_in[] = {
    {"CONSENSUS_ENGINE", FLAG_BOOL, NULL, true, "The consensus engine takes part in decisions."},
    {FLAG_DISABLE_NEW, FLAG_BOOL, NULL, false, "The kill switch over all flags; 1 activates it."},
    {"PROMPT_MODE", FLAG_STRING, "compact", false, "How prompts are built."},
    {"RESEARCH_LAYER", FLAG_BOOL, NULL, true, "The research layer takes part in decisions."},
    {"SANDBOX_MODE", FLAG_STRING, "none", false, "How work is isolated."},
};
#define BUILT_IN_COUNT (sizeof built_in / sizeof built_in[0])

static const struct built_in_flag *find_built_in(const char *key)
{
    for (size_t i = 0; i < BUILT_IN_COUNT; i++)
        if (strcmp(built_in[i].key, key) == 0)
            return &built_in[i];
    return NULL;
}

bool flag_built_in(const char *key)
{
    return find_built_in(key) != NULL;
}

bool flag_is_read_by_cluster(const char *key)
{
    return strcmp(key, FLAG_DISABLE_NEW) == 0 || strcmp(key, FLAG_ERROR_THRESHOLD) == 0;
}

const char *flag_built_in_at(size_t position)
{
    return position < BUILT_IN_COUNT ? built_in[position].key : NULL;
}

static struct store_key flag_key(const char *key)
{
    return store_key1('f', span_text(key));
}

bool flag_is_switch_key(struct span key)
{
    return key.bytes > 1 && strchr("kK", *(const char *)key.data) != NULL;
}

bool flag_key_is(struct span key)
{
    return (key.bytes > 1 && *(const char *)key.data == 'f') || flag_is_switch_key(key) ||
           staging_key_is(key) || flag_environment_key_is(key);
}

/* The switch of that name is where its value lives. */
static void read_disable_new(struct reader reader, struct arena *arena, struct flag *out)
{
    struct kill_switch self;
    if (!kill_switch_read(reader, FLAG_DISABLE_NEW, arena, &self))
        return; /* it is built in: only after a read error, which the reader keeps */
    out->version = self.version;
    out->actor = self.active ? self.activated_by : self.reset_by;
    out->reason = self.active ? self.activate_reason : self.reset_reason;
    out->updated_ms = self.active ? self.activated_ms : self.reset_ms;
    if (self.active)
        out->value = flag_value_bool(arena, true);
}

static bool read_shared(struct reader reader, const char *key, struct arena *arena, struct flag *out)
{
    const struct store_key stored = flag_key(key);
    const struct built_in_flag *row = find_built_in(key);
    if (reader_get_record(reader, &stored, &flag_schema, arena, out)) {
        out->built_in = row != NULL;
        out->kept = true;
        return true;
    }
    if (row == NULL)
        return false;
    *out = (struct flag){
        .key = row->key, .type = row->type, .description = row->description, .version = 1, .built_in = true};
    out->fallback =
        row->type == FLAG_BOOL ? flag_value_bool(arena, row->on) : flag_value_string(arena, row->text);
    out->safe = out->fallback;
    if (strcmp(key, FLAG_DISABLE_NEW) == 0)
        read_disable_new(reader, arena, out);
    return true;
}

bool flag_read(struct reader reader, const char *key, struct arena *arena, struct flag *out)
{
    if (!read_shared(reader, environment_strip(key, arena), arena, out))
        return false;
    if (environment_suffix(key) != NULL)
        flag_environment_enter(reader, key, arena, out);
    return true;
}

/* What `out->flag` evaluates to, for whoever asks without a context, under the kill switch that covers it. */
static void evaluate_under(const char *switch_name, struct flag_evaluation *out)
{
    const struct flag *flag = &out->flag;
    if (flag->off) {
        out->reason = FLAG_DISABLED;
        out->value = (struct span){0};
    } else if (switch_name != NULL) {
        out->switch_name = switch_name;
        out->reason = FLAG_DISABLED;
        out->value = flag->safe;
    } else {
        out->reason = flag->value.bytes != 0 ? FLAG_STATIC : FLAG_DEFAULT;
        out->value = flag->value.bytes != 0 ? flag->value : flag->fallback;
    }
}

static void evaluate_flag(struct reader reader, struct arena *arena, struct flag_evaluation *out)
{
    const char *switch_name = NULL;
    if (!out->flag.off)
        (void)kill_switch_covering(reader, out->flag.key, arena, &switch_name);
    evaluate_under(switch_name, out);
}

bool flag_evaluate_under(struct reader reader, const char *key, const char *switch_name, struct arena *arena,
                         struct flag_evaluation *out)
{
    *out = (struct flag_evaluation){0};
    if (!flag_read(reader, key, arena, &out->flag))
        return false;
    evaluate_under(switch_name, out);
    return true;
}

bool flag_evaluate(struct reader reader, const char *key, struct arena *arena, struct flag_evaluation *out)
{
    *out = (struct flag_evaluation){0};
    if (!flag_read(reader, key, arena, &out->flag))
        return false;
    evaluate_flag(reader, arena, out);
    return true;
}

/* --- defining --- */

void flag_record(struct apply *apply, const char *event_name, const char *action, const struct flag *flag,
                 struct field_pair *fields, size_t field_count)
{
    const struct audit_record record = {
        .category = AUDIT_FLAGS,
        .outcome = AUDIT_SUCCESS,
        .event_name = event_name,
        .action = action,
        .actor = flag->actor,
        .reason = flag->reason,
        .resource_type = "flag",
        .resource = flag->key,
        .fields = fields,
        .field_count = field_count,
    };
    apply_record(apply, &record);
}

static bool count_key(void *context, struct span key, struct span value)
{
    uint64_t *count = context;
    (void)key;
    (void)value;
    ++*count;
    return true;
}

/* Flags that have a key in the store: the defined ones, and built-in ones once set. */
static uint64_t stored_flags(struct apply *apply)
{
    struct store_meta *meta = store_meta(apply->store);
    if (meta->flags_plus_1 == 0) {
        const struct store_key all = flag_key("");
        uint64_t count = 0;
        store_scan(apply->store, &all, false, count_key, &count);
        meta->flags_plus_1 = count + 1;
    }
    return meta->flags_plus_1 - 1;
}

uint64_t flag_count_room(struct reader reader)
{
    const struct store_key all = flag_key("");
    uint64_t count = 0;
    reader_scan(reader, &all, false, count_key, &count);
    return count < FLAGS_MAX ? FLAGS_MAX - count : 0;
}

static bool check_value(struct apply *apply, const struct flag *flag, const char *field, struct span given,
                        struct span *out)
{
    const char *problem;
    if (flag_value_check(flag->type, given, apply->arena, out, &problem))
        return true;
    apply_refuse_with(apply, RESULT_FLAG_TYPE, "type", flag_type_names[flag->type], "%s of flag \"%s\": %s",
                      field, flag->key, problem);
    return false;
}

bool flag_type_fits(const struct flag *before, const struct flag_define *request, enum flag_type *type)
{
    *type = request->type;
    if (before->type == FLAG_NUMBER && request->type == FLAG_INTEGER && request->definition.bytes > 0)
        *type = FLAG_NUMBER;
    return before->type == *type || (before->type == FLAG_INTEGER && *type == FLAG_NUMBER);
}

/* @param before  NULL: there is no such flag */
static struct flag_obstacle find_obstacle(const struct flag_define *request, const struct flag *before,
                                          struct arena *arena)
{
    enum flag_type type;
    if (flag_built_in(environment_strip(request->key, arena)))
        return (struct flag_obstacle){
            .code = RESULT_FLAG_BUILT_IN,
            .why = arena_printf(arena, "flag \"%s\" is built in and can't be redefined", request->key)};
    if (environment_suffix(request->key) != NULL)
        return flag_environment_find_obstacle(request, before, arena);
    if (before != NULL && !flag_type_fits(before, request, &type))
        return (struct flag_obstacle){
            .code = RESULT_FLAG_TYPE,
            .name = "type",
            .value = flag_type_names[before->type],
            .why = arena_printf(arena, "flag \"%s\" is of type %s and stays so; define another one",
                                request->key, flag_type_names[before->type])};
    return (struct flag_obstacle){.code = RESULT_OK};
}

/* As much of the flag after an import as decides about its safe value. */
static struct flag foresee_import(struct reader reader, const struct flag_define *given, struct arena *arena)
{
    const struct flag_define request = safe_value_keep(reader, given, arena);
    return (struct flag){.key = request.key,
                         .type = request.type,
                         .fallback = request.fallback,
                         .safe = request.safe.bytes != 0 ? request.safe : request.fallback,
                         .off = request.off,
                         .definition = request.definition};
}

bool flag_import_stays_on(struct reader reader, const struct flag_define *request, struct arena *arena)
{
    const struct flag after = foresee_import(reader, request, arena);
    return flag_stays_on(&after);
}

struct flag_obstacle flag_define_obstacle(struct reader reader, const struct flag_define *request,
                                          struct arena *arena)
{
    struct flag before;
    const bool exists = flag_read(reader, request->key, arena, &before);
    const struct flag after = foresee_import(reader, request, arena);
    const struct flag_define kept = safe_value_keep(reader, request, arena);
    struct flag_obstacle found = find_obstacle(&kept, exists ? &before : NULL, arena);
    if (found.code == RESULT_OK && exists)
        found = safe_value_find_holder(reader, &before, &after, arena);
    return found.code != RESULT_OK ? found : safe_value_find_switch(reader, &after, arena);
}

/* @return false after a refusal */
static bool check_obstacle(struct apply *apply, struct flag_obstacle found)
{
    if (found.code != RESULT_OK && found.name != NULL)
        apply_refuse_with(apply, found.code, found.name, found.value, "%s", found.why);
    else if (found.code != RESULT_OK)
        apply_refuse(apply, found.code, "%s", found.why);
    return found.code == RESULT_OK;
}

static bool check_definition(struct apply *apply, const struct flag_define *request,
                             const struct flag *before)
{
    if (!check_obstacle(apply, find_obstacle(request, before, apply->arena)))
        return false;
    if (before == NULL && stored_flags(apply) >= FLAGS_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY, "there are %u flags, and no more may be defined", FLAGS_MAX);
        return false;
    }
    return true;
}

void flag_answer(struct apply *apply, const struct flag *flag)
{
    struct flag_evaluation evaluation = {.flag = *flag};
    evaluate_flag(apply_reader(apply), apply->arena, &evaluation);
    if (environment_suffix(flag->key) != NULL)
        apply_answer_json(apply, flag_json(&evaluation, apply->index));
    else
        flag_pack(&evaluation, apply->index, apply_answer(apply));
}

static const char *text_or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static void record_definition(struct apply *apply, const struct flag *before, const struct flag *flag)
{
    struct field_pair fields[10] = {
        {"default", flag_value_describe(apply, flag->fallback)},
        {"safe", flag_value_describe(apply, flag->safe)},
        {"type", flag_type_names[flag->type]},
        {"version", apply_number(apply, flag->version)},
    };
    size_t count = 4;
    fields[count++] = (struct field_pair){"description", text_or_empty(flag->description)};
    if (before != NULL) {
        fields[count++] =
            (struct field_pair){"previous_default", flag_value_describe(apply, before->fallback)};
        fields[count++] = (struct field_pair){"previous_description", text_or_empty(before->description)};
        fields[count++] = (struct field_pair){"previous_safe", flag_value_describe(apply, before->safe)};
    }
    if (flag->definition.bytes > 0)
        fields[count++] = (struct field_pair){"definition", flag_value_describe(apply, flag->definition)};
    if (before != NULL && before->definition.bytes > 0)
        fields[count++] =
            (struct field_pair){"previous_definition", flag_value_describe(apply, before->definition)};
    flag_record(apply, EVENT_FLAGS_DEFINED, "define", flag, fields, count);
}

/* What has a definition of the flagd format may leave the default to the programs' code. */
static bool take_values(struct apply *apply, const struct flag_define *request, struct flag *flag)
{
    const struct span safe = request->safe.bytes != 0 ? request->safe : request->fallback;
    const bool may_lack = request->definition.bytes > 0;
    flag->fallback = flag->safe = (struct span){0};
    flag->description = request->description;
    flag->off = request->off;
    flag->on_is_safe = false;
    flag->definition = request->definition;
    flag->needs = request->needs;
    flag->need_count = request->need_count;
    flag->staged_only = request->staged_only;
    if (environment_suffix(flag->key) != NULL)
        flag_environment_give_rules(request, apply->arena, flag);
    for (size_t i = 0; i < flag->need_count; i++)
        if (!name_valid(flag->needs[i].key) || strlen(flag->needs[i].value) > FLAG_NEED_BYTES_MAX ||
            !semver_need_is_valid(flag->needs[i].value)) {
            apply_refuse_with(apply, RESULT_INVALID, "path", "needs",
                              "needs of flag \"%s\": one can't be read", flag->key);
            return false;
        }
    return ((may_lack && request->fallback.bytes == 0) ||
            check_value(apply, flag, "default", request->fallback, &flag->fallback)) &&
           ((may_lack && safe.bytes == 0) || check_value(apply, flag, "safe", safe, &flag->safe));
}

bool flag_define_one(struct apply *apply, const struct flag_define *request, const char *reason,
                     struct flag *flag)
{
    *flag = (struct flag){0};
    const bool exists = flag_read(apply_reader(apply), request->key, apply->arena, flag);
    const struct flag before = *flag;
    if (!check_definition(apply, request, exists ? &before : NULL))
        return false;
    if (!exists)
        flag->version = removed_version(apply);
    flag->key = request->key;
    enum flag_type type = request->type;
    if (exists)
        (void)flag_type_fits(&before, request, &type);
    flag->type = type;

    if (!take_values(apply, request, flag))
        return false;
    flag->on_is_safe = apply->level >= LEVEL_8 && type == FLAG_BOOL && request->definition.bytes == 0 &&
                       request->safe.bytes > 0 && flag_value_true(flag->safe, apply->arena) &&
                       flag_value_true(flag->fallback, apply->arena);
    if (exists &&
        (!check_obstacle(apply, safe_value_find_holder(apply_reader(apply), &before, flag, apply->arena)) ||
         !flag_check_person(apply, "redefining flag", request->key, reason)))
        return false;
    if (!check_obstacle(apply, safe_value_find_switch(apply_reader(apply), flag, apply->arena)) ||
        !flag_save(apply, flag, reason))
        return false;
    record_definition(apply, exists ? &before : NULL, flag);
    apply->code = exists ? RESULT_OK : RESULT_CREATED;
    return true;
}

bool flag_check_safe(struct apply *apply, const struct flag *wanted)
{
    struct flag now;
    return flag_find(apply, wanted->key, &now) &&
           check_obstacle(apply, safe_value_find_holder(apply_reader(apply), &now, wanted, apply->arena));
}

bool flag_foresee_define(struct apply *apply, struct reader reader, const struct flag_define *request,
                         struct flag *flag)
{
    const struct span safe = flag->safe;
    const struct flag_define kept = safe_value_keep(reader, request, apply->arena);
    enum flag_type type;
    (void)flag_type_fits(flag, request, &type);
    flag->type = type;
    flag->value = (struct span){0}; /* it would hide the definition */
    flag->follows = environment_suffix(flag->key) != NULL;
    if (check_obstacle(apply, flag_define_obstacle(reader, &kept, apply->arena)) &&
        take_values(apply, &kept, flag) && !span_equal(safe, flag->safe))
        apply_refuse_with(apply, RESULT_INVALID, "path", "safe",
                          "a staged change must keep the safe value of flag \"%s\", so that a kill switch "
                          "means the same on all hosts; give it `safe: %s`",
                          flag->key, flag_value_describe(apply, safe));
    return !apply_refused(apply);
}

static void define_flag(struct apply *apply, const void *body)
{
    const struct flag_define request = safe_value_keep(apply_reader(apply), body, apply->arena);
    struct flag flag;
    if (flag_define_one(apply, &request, request.reason, &flag))
        flag_answer(apply, &flag);
}

const struct command_type flag_define_command = {
    .number = 40,
    .name = "flag.define",
    .schema = &flag_define_schema,
    .handler = define_flag,
    .answer = &flag_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_FLAG_DEFINITION,
    .previews = PREVIEWS_FLAG_PLAINLY,
};

/* --- setting --- */

bool flag_find(struct apply *apply, const char *key, struct flag *out)
{
    if (flag_read(apply_reader(apply), key, apply->arena, out))
        return true;
    apply_refuse(apply, RESULT_FLAG_NOT_FOUND, "there is no flag \"%s\"; define it first",
                 environment_strip(key, apply->arena));
    return false;
}

bool flag_name_in_scope(struct apply *apply, const char *key, const struct field_pair *scope,
                        size_t scope_count, const char **name)
{
    if (!environment_check_scope(apply, scope, scope_count))
        return false;
    *name = environment_name_in(apply_reader(apply), key, scope, scope_count, apply->arena);
    if (environment_suffix(*name) != NULL && flag_is_read_by_cluster(key))
        apply_refuse(apply, RESULT_FLAG_BUILT_IN,
                     "%s holds for the whole cluster, so %s can't have its own value", key,
                     environment_suffix(*name));
    return !apply_refused(apply);
}

bool flag_check_version(struct apply *apply, const struct flag *flag, uint64_t expected)
{
    if (expected == 0 || expected == flag->version)
        return true;
    apply_refuse_with(apply, RESULT_VERSION_MISMATCH, "version", apply_number(apply, flag->version),
                      "flag \"%s\" has version %" PRIu64 ", not %" PRIu64, flag->key, flag->version,
                      expected);
    return false;
}

static bool check_change(struct apply *apply, const struct flag_change *change, struct flag *flag,
                         struct span *value)
{
    return flag_find(apply, change->key, flag) && check_value(apply, flag, "value", change->value, value) &&
           flag_check_version(apply, flag, change->expected_version);
}

bool flag_foresee_set(struct apply *apply, const struct flag_change *change, struct flag *flag)
{
    flag->follows = false;
    return check_value(apply, flag, "value", change->value, &flag->value) &&
           flag_check_version(apply, flag, change->expected_version);
}

void flag_refuse_reset(struct apply *apply)
{
    apply_refuse_with(
        apply, RESULT_USE_RESET, "command",
        "autonomy kill-switch reset DISABLE_NEW --reason REASON --approver APPROVER --root-cause CAUSE",
        "flag \"" FLAG_DISABLE_NEW "\" goes back to 0 by its switch's reset only: autonomy kill-switch reset "
        "DISABLE_NEW --reason REASON --approver APPROVER --root-cause CAUSE");
}

/* DISABLE_NEW: the flag is its switch. */
static bool set_disable_new(struct apply *apply, bool on, const char *reason)
{
    if (on)
        return kill_switch_activate(apply, FLAG_DISABLE_NEW, reason);
    flag_refuse_reset(apply);
    return false;
}

/* The threshold isn't built in, because clusters may have defined it themselves, with any type and default. */
static bool define_threshold(struct apply *apply, const char *reason)
{
    const struct flag_define request = {
        .key = FLAG_ERROR_THRESHOLD,
        .type = FLAG_STRING,
        .fallback = flag_value_string(apply->arena, ""),
        .description = "The error rate at which health monitors roll back, such as 0.15; empty: not set."};
    struct flag flag;
    if (flag_read(apply_reader(apply), request.key, apply->arena, &flag))
        return true;
    if (!flag_define_one(apply, &request, reason, &flag))
        return false;
    apply->code = RESULT_OK; /* the answer is that of the setting */
    return true;
}

/* Monitors ignore a threshold that they can't read, so accepting one would be a false success. */
static bool check_threshold(struct apply *apply, struct span value)
{
    struct monitor_settings settings = {0};
    struct error error = {0};
    const char *text = flag_value_describe(apply, value);
    if (text[0] == '\0' ||
        monitor_setting_read(&settings, FLAG_ERROR_THRESHOLD, text, apply->arena, &error) == ERROR_OK)
        return true;
    apply_refuse_with(apply, RESULT_INVALID, "path", "value",
                      "value: " FLAG_ERROR_THRESHOLD
                      " takes a rate above 0 and up to 1, such as 0.15, 15%% or 1500bps");
    return false;
}

/* @param flag  as it is then */
static bool set_one(struct apply *apply, const struct flag_change *change, const char *reason,
                    struct flag *flag)
{
    struct span value;
    const bool is_threshold = strcmp(change->key, FLAG_ERROR_THRESHOLD) == 0;
    if (is_threshold && !define_threshold(apply, reason))
        return false;
    if (!check_change(apply, change, flag, &value) || (is_threshold && !check_threshold(apply, value)))
        return false;
    if (strcmp(flag->key, FLAG_DISABLE_NEW) == 0)
        return set_disable_new(apply, flag_value_true(value, apply->arena), reason) &&
               flag_read(apply_reader(apply), FLAG_DISABLE_NEW, apply->arena, flag);
    const char *previous = flag_value_describe(apply, flag->value.bytes != 0 ? flag->value : flag->fallback);
    flag->value = value;
    flag->follows = false;
    if (!flag_save(apply, flag, reason))
        return false;
    struct field_pair fields[] = {
        {"previous", previous},
        {"value", flag_value_describe(apply, value)},
        {"version", apply_number(apply, flag->version)},
    };
    flag_record(apply, EVENT_FLAGS_SET, "set", flag, fields, sizeof fields / sizeof fields[0]);
    return true;
}

static void set_flag(struct apply *apply, const void *body)
{
    const struct flag_set *request = body;
    struct flag_change change = {request->key, request->value, request->expected_version};
    struct flag flag;
    if (flag_name_in_scope(apply, request->key, request->scope, request->scope_count, &change.key) &&
        set_one(apply, &change, request->reason, &flag))
        flag_answer(apply, &flag);
}

const struct command_type flag_set_command = {
    .number = 41,
    .name = "flag.set",
    .schema = &flag_set_schema,
    .handler = set_flag,
    .answer = &flag_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_FLAG,
    .previews = PREVIEWS_FLAG,
    .safety = COMMAND_REVERSIBLE,
};

static bool named_twice(struct apply *apply, const struct flags_set *request, size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (strcmp(request->changes[i].key, request->changes[index].key) != 0)
            continue;
        apply_refuse(apply, RESULT_INVALID, "changes[%zu].key: flag \"%s\" is changes[%zu]'s already", index,
                     request->changes[index].key, i);
        return true;
    }
    return false;
}

/* A refusal undoes what the changes before it wrote. */
static void set_many(struct apply *apply, const void *body)
{
    const struct flags_set *request = body;
    struct flag *flags = arena_new(apply->arena, request->change_count * sizeof *flags);
    for (size_t i = 0; i < request->change_count; i++) {
        struct flag_change change = request->changes[i];
        if (named_twice(apply, request, i) ||
            !flag_name_in_scope(apply, change.key, request->scope, request->scope_count, &change.key) ||
            !set_one(apply, &change, request->reason, &flags[i]))
            return;
    }
    const char *keys[FLAG_CHANGES_MAX];
    for (size_t i = 0; i < request->change_count; i++)
        keys[i] = flags[i].key;
    flag_undo_group(apply, keys, request->change_count, NULL);
    apply_answer_json(apply, flag_changes_json(flags, request->change_count));
}

const struct command_type flags_set_command = {
    .number = 42,
    .name = "flags.set",
    .schema = &flags_set_schema,
    .handler = set_many,
    .answer = &flag_changes_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_FLAGS,
    .safety = COMMAND_REVERSIBLE,
};
