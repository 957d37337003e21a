#include "fsm/flags/safe_value.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/flag_file.h"
#include "fsm/environment.h"
#include "fsm/flags/flag_internal.h"

#define FLAG_BYTES_MAX (4u * 1024u * 1024u) /* one flag, unpacked */
#define NAMED_MAX      5u                   /* how many flags a refusal names */
#define ADVICE                                                                                               \
    "Give it a safe value: `safe` in its file, `flags import --safe off` or `flags define --safe false`. "   \
    "If on is safe, say so in the same way"

static bool is_level_8(struct reader reader)
{
    return reader_meta(reader)->level >= LEVEL_8;
}

static bool definition_has_safe(struct span packed)
{
    json_t *definition = flag_value_json(packed);
    const bool has_safe = json_object_get(definition, "safe") != NULL;
    json_decref(definition);
    return has_safe;
}

static struct span copy_span(struct arena *arena, struct span span)
{
    return span_of(memcpy(arena_new(arena, span.bytes), span.data, span.bytes), span.bytes);
}

static bool is_true(struct span value)
{
    json_t *json = flag_value_json(value);
    const bool result = json_is_true(json);
    json_decref(json);
    return result;
}

bool flag_stays_on(const struct flag *flag)
{
    if (flag->off || flag->built_in || flag->on_is_safe || !span_equal(flag->safe, flag->fallback))
        return false;
    if (flag->definition.bytes == 0)
        return flag->type == FLAG_BOOL && is_true(flag->safe);
    json_t *definition = flag_value_json(flag->definition);
    const bool stays_on = flag_definition_stays_on(definition);
    json_decref(definition);
    return stays_on;
}

/* Without a definition, a record doesn't tell whether `safe` was given. The command line always gives it. */
static bool has_own_safe(const struct flag *flag)
{
    if (flag->definition.bytes == 0)
        return !flag_stays_on(flag);
    return flag->safe.bytes > 0 &&
           (!span_equal(flag->safe, flag->fallback) || definition_has_safe(flag->definition));
}

/* --- keeping the safe value --- */

/* If the new variants allow it, `safe` is spelled as before, so that the same file without it changes nothing. */
static struct span add_safe(struct span packed, const struct flag *before, struct arena *arena)
{
    json_t *definition = flag_value_json(packed), *earlier = flag_value_json(before->definition);
    json_t *value = flag_value_json(before->safe), *spelled = json_object_get(earlier, "safe");
    const json_t *variant = json_is_string(spelled) ? json_object_get(json_object_get(definition, "variants"),
                                                                      json_string_value(spelled))
                                                    : NULL;
    SCOPED_BYTES(out, 0);
    if (json_equal(variant != NULL ? variant : spelled, value))
        json_object_set(definition, "safe", spelled);
    else if (json_is_object(definition))
        host_flag_name_safe(definition, value);
    if (json_is_object(definition) && value_from_json(definition, &out, NULL) == ERROR_OK)
        packed = copy_span(arena, bytes_span(&out));
    json_decref(value);
    json_decref(earlier);
    json_decref(definition);
    return packed;
}

/* A node fills in the default for an imported flag without `safe`, so there only the definition tells. */
static bool gives_safe(const struct flag_define *request)
{
    return request->safe.bytes > 0 &&
           (request->definition.bytes == 0 || !span_equal(request->safe, request->fallback) ||
            definition_has_safe(request->definition));
}

/* An environment's own default must not become its safe value. */
static bool would_part_from_production(const struct flag *before, const struct flag_define *request)
{
    return environment_suffix(request->key) != NULL && before->safe.bytes > 0 &&
           !span_equal(before->safe, request->fallback);
}

struct flag_define safe_value_keep(struct reader reader, const struct flag_define *request,
                                   struct arena *arena)
{
    struct flag_define kept = *request;
    struct flag before;
    if (!is_level_8(reader) || gives_safe(request))
        return kept;
    SCOPED_ARENA(scratch, FLAG_BYTES_MAX);
    if (flag_read(reader, request->key, &scratch, &before) &&
        (has_own_safe(&before) || would_part_from_production(&before, request))) {
        kept.safe = copy_span(arena, before.safe);
        kept.definition = add_safe(request->definition, &before, arena);
    }
    return kept;
}

void safe_value_keep_in_undo(struct reader reader, struct flag *restored, struct arena *arena)
{
    struct flag now;
    if (safe_value_find_switch(reader, restored, arena).code == RESULT_OK ||
        !flag_read(reader, restored->key, arena, &now) || !has_own_safe(&now))
        return;
    restored->safe = now.safe;
    restored->definition = add_safe(restored->definition, &now, arena);
    restored->on_is_safe = restored->definition.bytes == 0 && is_true(now.safe);
}

bool safe_value_is_only_change(const struct flag *before, const struct flag *after)
{
    return !has_own_safe(before) && has_own_safe(after) && span_equal(before->value, after->value) &&
           flag_definitions_differ_only_in(before->definition, after->definition, "safe");
}

/* --- refusals --- */

/* Turning a flag on under an active switch takes a reset, and so two people. */
static bool adds_missing_safe(const struct flag *before, const struct flag *after)
{
    json_t *definition = flag_value_json(after->definition), *value = flag_value_json(after->safe);
    const bool is_on =
        json_is_boolean(value)
            ? json_is_true(value)
            : json_equal(json_object_get(json_object_get(definition, "variants"), "on"), value);
    json_decref(value);
    json_decref(definition);
    return !is_on && !has_own_safe(before) && has_own_safe(after);
}

struct flag_obstacle safe_value_find_holder(struct reader reader, const struct flag *before,
                                            const struct flag *after, struct arena *arena)
{
    const char *name;
    if (span_equal(before->safe, after->safe) || !kill_switch_covering(reader, before->key, arena, &name) ||
        (is_level_8(reader) && adds_missing_safe(before, after)))
        return (struct flag_obstacle){.code = RESULT_OK};
    return (struct flag_obstacle){
        .code = RESULT_SWITCH_ACTIVE,
        .name = "command",
        .value = arena_printf(
            arena, "autonomy kill-switch reset %s --reason REASON --approver APPROVER --root-cause CAUSE",
            name),
        .why =
            arena_printf(arena,
                         "safe: kill switch \"%s\" holds flag \"%s\" at its safe value, which can't change "
                         "meanwhile; reset the switch first",
                         name, before->key)};
}

struct flag_obstacle safe_value_find_switch(struct reader reader, const struct flag *flag,
                                            struct arena *arena)
{
    const char *name;
    if (!is_level_8(reader) || !flag_stays_on(flag) ||
        !kill_switch_defined_for(reader, flag->key, arena, &name))
        return (struct flag_obstacle){.code = RESULT_OK};
    return (struct flag_obstacle){
        .code = RESULT_INVALID,
        .name = "path",
        .value = "safe",
        .why = arena_printf(arena, "safe: flag \"%s\" would stay on under kill switch \"%s\". " ADVICE,
                            flag->key, name)};
}

struct search {
    struct apply *apply;
    const struct kill_switch *wanted;
    const char *keys;
    uint32_t count;
};

static bool note_if_left_on(void *context, struct span key, struct span value)
{
    struct search *search = context;
    struct flag flag;
    SCOPED_ARENA(one, FLAG_BYTES_MAX);
    const char *name = arena_text(&one, (const char *)key.data + 1, key.bytes - 1);
    if (!flag_built_in(name) && kill_switch_covers(search->wanted, name) &&
        reader_unpack(apply_reader(search->apply), &flag_schema, value, &one, &flag) &&
        flag_stays_on(&flag) && search->count++ < NAMED_MAX)
        search->keys =
            arena_printf(search->apply->arena, "%s%s%s", search->keys, search->count > 1 ? ", " : "", name);
    return search->count <= NAMED_MAX;
}

bool safe_value_check_switch(struct apply *apply, const struct kill_switch *wanted)
{
    const struct store_key all = store_key1('f', span_text(wanted->prefix != NULL ? wanted->prefix : ""));
    struct search search = {.apply = apply, .wanted = wanted, .keys = ""};
    if (apply->level >= LEVEL_8 && kill_switch_has_flags(wanted))
        reader_scan(apply_reader(apply), &all, false, note_if_left_on, &search);
    if (search.count > 0)
        apply_refuse(apply, RESULT_INVALID, "kill switch \"%s\" would leave a flag on: %s%s. " ADVICE,
                     wanted->name, search.keys, search.count > NAMED_MAX ? ", and more" : "");
    return search.count == 0;
}
