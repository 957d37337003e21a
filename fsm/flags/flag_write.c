/* Every write to a flag comes through here. It also keeps the undo step, and ends the flag's staged change. */
#include "fsm/apply.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/safe_value.h"
#include "fsm/flags/staging.h"

bool flags_have_same_rules(const struct flag *a, const struct flag *b)
{
    return span_equal(a->fallback, b->fallback) && span_equal(a->safe, b->safe) &&
           span_equal(a->definition, b->definition);
}

static bool is_same_flag(const struct flag *a, const struct flag *b)
{
    return span_equal(a->value, b->value) && a->follows == b->follows &&
           span_equal(a->own_rules, b->own_rules) && flags_have_same_rules(a, b);
}

/* @param before  NULL: there is nothing to undo */
static void write_flag(struct apply *apply, const struct flag *before, struct flag *flag, const char *actor,
                       const char *reason)
{
    const struct store_key key = store_key1('f', span_text(flag->key));
    if (before != NULL &&
        !is_same_flag(before, flag)) /* repeating a bad change must not make it the way back */
        flag_undo_keep(apply, before);
    staging_supersede(apply, flag->key, STAGING_DIRECT);
    flag->version++;
    flag->actor = actor;
    flag->reason = reason;
    flag->updated_ms = apply_wall_ms(apply);
    if (environment_suffix(flag->key) != NULL) {
        flag_environment_write(apply, flag);
        return;
    }
    if (before != NULL && !flags_have_same_rules(before, flag))
        flag_environments_end(apply, flag->key, false);
    if (!flag->kept && store_meta(apply->store)->flags_plus_1 != 0)
        store_meta(apply->store)->flags_plus_1++;
    flag->kept = true;
    store_put_record(apply->store, &key, &flag_schema, flag);
}

static bool refuse_direct_change(struct apply *apply, const char *key)
{
    apply_refuse_with(
        apply, RESULT_INVALID, "path", "key",
        "flag \"%s\" is staged_only: change it with autonomy flags release. Setting its safe value, flags "
        "undo and kill switches still work, and so does an import that only removes the mark",
        key);
    return false;
}

static bool may_skip_stages(const struct apply *apply, const struct flag *before, const struct flag *after)
{
    if (apply->level >= LEVEL_8 && safe_value_is_only_change(before, after))
        return true; /* no staged change can do that */
    if (after->staged_only)
        return span_equal(before->definition, after->definition) && after->value.bytes > 0 &&
               span_equal(after->value, after->safe);
    return flag_definitions_differ_only_in(before->definition, after->definition, "staged_only");
}

bool flag_save(struct apply *apply, struct flag *flag, const char *reason)
{
    struct flag before;
    const bool exists = flag_read(apply_reader(apply), flag->key, apply->arena, &before);
    if (exists && before.staged_only && !may_skip_stages(apply, &before, flag))
        return refuse_direct_change(apply, flag->key);
    write_flag(apply, exists ? &before : NULL, flag, apply->principal, reason);
    return true;
}

static const char *describe_value(struct apply *apply, const struct flag *flag)
{
    return flag_value_describe(apply, flag->value.bytes > 0 ? flag->value : flag->fallback);
}

void flag_replace(struct apply *apply, const struct flag *wanted, const char *actor, const char *reason,
                  const char *action)
{
    struct flag before, flag = *wanted;
    if (!flag_read(apply_reader(apply), flag.key, apply->arena, &before))
        return;
    flag.kept = before.kept;
    flag.version = before.version;
    write_flag(apply, &before, &flag, actor, reason);
    struct field_pair fields[] = {{"previous", describe_value(apply, &before)},
                                  {"value", describe_value(apply, &flag)},
                                  {"version", apply_number(apply, flag.version)},
                                  {"definition", flag_value_describe(apply, flag.definition)},
                                  {"previous_definition", flag_value_describe(apply, before.definition)}};
    flag_record(apply, EVENT_FLAGS_SET, action, &flag, fields,
                span_equal(before.definition, flag.definition) ? 3 : 5);
}

bool flag_drop(struct apply *apply, struct flag *flag)
{
    const struct store_key key = store_key1('f', span_text(flag->key));
    if (flag->staged_only)
        return refuse_direct_change(apply, flag->key);
    flag_environments_end(apply, flag->key, true);
    store_delete(apply->store, &key);
    if (store_meta(apply->store)->flags_plus_1 > 1)
        store_meta(apply->store)->flags_plus_1--;
    flag->version++;
    removed_version_keep(apply, flag->version);
    staging_supersede(apply, flag->key, STAGING_DIRECT);
    staging_withdraw(apply, flag->key, 0);
    flag_undo_forget(apply, flag->key);
    return true;
}
