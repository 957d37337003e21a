/* Taking back: a flag's value, a flag, a kill switch.
 *
 * Versions never go back. What is deleted leaves no row behind, or typing errors would fill the store for
 * good; one row for all of them keeps the latest version that any of them had, and whatever is defined anew
 * begins after it. */
#include <inttypes.h>
#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/flags/staging.h"

struct removed_versions {
    uint64_t latest;
};
static const struct field removed_fields[] = {
    {.name = "latest",
     .type = FIELD_U64,
     .offset = offsetof(struct removed_versions, latest),
     .required = true},
};
const struct schema removed_versions_schema =
    SCHEMA("removed versions", struct removed_versions, removed_fields);

static struct store_key removed_key(void)
{
    return store_key1('m', span_text("removed"));
}

uint64_t removed_version(struct apply *apply)
{
    const struct store_key key = removed_key();
    struct removed_versions removed = {0};
    return store_get_record(apply->store, &key, &removed_versions_schema, apply->arena, &removed)
               ? removed.latest
               : 0;
}

void removed_version_keep(struct apply *apply, uint64_t version)
{
    const struct store_key key = removed_key();
    if (version > removed_version(apply))
        store_put_record(apply->store, &key, &removed_versions_schema, &(struct removed_versions){version});
}

bool flag_check_person(struct apply *apply, const char *what, const char *name, const char *reason)
{
    if (!text_given(reason))
        apply_refuse_with(apply, RESULT_INVALID, "path", "reason",
                          "reason: missing, and required for %s \"%s\": --reason REASON", what, name);
    return !apply_refused(apply) && apply_named(apply, arena_printf(apply->arena, "%s \"%s\"", what, name));
}

/* --- a flag's value --- */

static void unset_flag(struct apply *apply, const void *body)
{
    const struct flag_remove *request = body;
    struct flag flag;
    const char *name;
    if (!flag_name_in_scope(apply, request->key, request->scope, request->scope_count, &name) ||
        !flag_find(apply, name, &flag) || !flag_check_version(apply, &flag, request->expected_version))
        return;
    if (strcmp(flag.key, FLAG_DISABLE_NEW) == 0) {
        flag_refuse_reset(apply);
        return;
    }
    if (flag.value.bytes > 0 && !flag.follows) { /* otherwise nothing changes */
        const char *previous = flag_value_describe(apply, flag.value);
        flag.value = (struct span){0};
        flag.follows = environment_suffix(name) != NULL;
        flag_environment_refresh(apply_reader(apply), apply->arena, &flag);
        if (!flag_save(apply, &flag, request->reason))
            return;
        struct field_pair fields[] = {
            {"default", flag_value_describe(apply, flag.value.bytes > 0 ? flag.value : flag.fallback)},
            {"previous", previous},
            {"version", apply_number(apply, flag.version)},
            {"follows", "true"},
        };
        flag_record(apply, EVENT_FLAGS_UNSET, "unset", &flag, fields,
                    sizeof fields / sizeof fields[0] - !flag.follows);
    }
    staging_supersede(apply, flag.key, STAGING_DIRECT); /* also if nothing was set */
    flag_answer(apply, &flag);
}

const struct command_type flag_unset_command = {
    .number = 43,
    .name = "flag.unset",
    .schema = &flag_unset_schema,
    .handler = unset_flag,
    .answer = &flag_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_FLAG,
    .previews = PREVIEWS_FLAG,
    .safety = COMMAND_REVERSIBLE,
};

/* --- a flag --- */

static bool may_delete(struct apply *apply, const struct flag *flag)
{
    const struct reader reader = apply_reader(apply);
    const char *name;
    if (flag->built_in)
        apply_refuse(
            apply, RESULT_FLAG_BUILT_IN,
            "flag \"%s\" is built in and can't be deleted; to return it to its default: autonomy flags unset "
            "%s --reason REASON",
            flag->key, flag->key);
    else if (kill_switch_covering(reader, flag->key, apply->arena, &name))
        apply_refuse(apply, RESULT_SWITCH_ACTIVE,
                     "kill switch \"%s\" is active and holds flag \"%s\"; reset the switch first", name,
                     flag->key);
    else if (kill_switch_naming(reader, flag->key, apply->arena, &name))
        apply_refuse_with(
            apply, RESULT_FLAG_IN_USE, "switch", name,
            "kill switch \"%s\" names flag \"%s\"; first define the switch without it, or delete the switch",
            name, flag->key);
    return !apply_refused(apply);
}

static void answer_deleted(struct apply *apply, const char *key, uint64_t version)
{
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_text(answer, "key", key);
    value_u64(answer, "version", version);
}

/* The environment follows production's definition again. A value that was set there stays. */
static void delete_own_rules(struct apply *apply, const struct flag_remove *request)
{
    struct flag flag;
    const char *name;
    if (!flag_name_in_scope(apply, request->key, request->scope, request->scope_count, &name) ||
        !flag_find(apply, name, &flag) || !flag_check_version(apply, &flag, request->expected_version))
        return;
    if (environment_suffix(name) == NULL) {
        (void)apply_refuse_field(
            apply, "scope",
            "production's definition is the shared one; to delete the flag everywhere, leave out --labels");
        return;
    }
    if (flag.own_rules.bytes > 0) {
        const char *previous = flag_value_describe(apply, flag.definition);
        flag.own_rules = (struct span){0};
        flag_environment_refresh(apply_reader(apply), apply->arena, &flag);
        if (!flag_check_person(apply, "redefining flag", request->key, request->reason) ||
            !flag_save(apply, &flag, request->reason))
            return;
        struct field_pair fields[] = {{"definition", flag_value_describe(apply, flag.definition)},
                                      {"follows", "true"},
                                      {"previous_definition", previous},
                                      {"version", apply_number(apply, flag.version)}};
        flag_record(apply, EVENT_FLAGS_DEFINED, "define", &flag, fields, sizeof fields / sizeof fields[0]);
    }
    staging_supersede(apply, flag.key, STAGING_DIRECT);
    answer_deleted(apply, request->key, flag.version);
}

static void delete_flag(struct apply *apply, const void *body)
{
    const struct flag_remove *request = body;
    struct flag flag;
    if (request->scope_count > 0) {
        delete_own_rules(apply, request);
        return;
    }
    apply_attempt(apply, AUDIT_FLAGS, EVENT_FLAGS_DELETED, "delete", "flag", request->key, request->reason);
    if (!flag_find(apply, request->key, &flag) ||
        !flag_check_version(apply, &flag, request->expected_version) || !may_delete(apply, &flag) ||
        !flag_check_person(apply, "deleting flag", request->key, request->reason) || !flag_drop(apply, &flag))
        return;
    struct field_pair fields[] = {
        {"default", flag_value_describe(apply, flag.fallback)},
        {"description", flag.description != NULL ? flag.description : ""},
        {"safe", flag_value_describe(apply, flag.safe)},
        {"type", flag_type_names[flag.type]},
        {"version", apply_number(apply, flag.version)},
        {"previous", flag.value.bytes > 0 ? flag_value_describe(apply, flag.value) : NULL},
    };
    const size_t count = sizeof fields / sizeof fields[0];
    apply_record_attempt(apply, fields, flag.value.bytes > 0 ? count : count - 1);
    answer_deleted(apply, flag.key, flag.version);
}

const struct command_type flag_delete_command = {
    .number = 44,
    .name = "flag.delete",
    .schema = &flag_delete_schema,
    .handler = delete_flag,
    .answer = &flag_deleted_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_FLAG_DEFINITION,
    .previews = PREVIEWS_FLAG_PLAINLY,
    .safety = COMMAND_TERMINAL,
};
