#include "fsm/flags/flag_undo.h"

#include "fsm/apply.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/safe_value.h"

static const struct field undo_fields[] = {
    ROW(flag_undo, before, FIELD_STRUCT, .schema = &flag_schema, .required = true),
    ROW(flag_undo, index, FIELD_U64),
    ROW(flag_undo, keys, FIELD_TEXTS, .count_offset = offsetof(struct flag_undo, key_count),
        .max = FLAG_CHANGES_MAX),
    ROW(flag_undo, plan_id, FIELD_NAME),
    ROW(flag_undo, is_undone, FIELD_BOOL),
    ROW(flag_undo, is_hidden, FIELD_BOOL),
};
static const struct schema undo_schema = SCHEMA("undo step", struct flag_undo, undo_fields);

static struct store_key undo_key(const char *key)
{
    struct store_key stored = store_key1('m', span_text("undo/"));
    store_key_append(&stored, span_text(key));
    return stored;
}

bool flag_undo_read(struct reader reader, const char *key, struct arena *arena, struct flag_undo *out)
{
    const struct store_key stored = undo_key(key);
    if (!reader_get_record(reader, &stored, &undo_schema, arena, out))
        return false;
    flag_environment_refresh(reader, arena, &out->before);
    return true;
}

bool flag_undo_redefines(struct reader reader, const char *key, struct arena *arena)
{
    struct flag_undo step;
    struct flag now;
    return environment_suffix(key) == NULL && flag_undo_read(reader, key, arena, &step) &&
           flag_read(reader, key, arena, &now) &&
           (!flags_have_same_rules(&step.before, &now) ||
            !text_same(step.before.description, now.description));
}

static void write_step(struct apply *apply, const struct flag_undo *step)
{
    const struct store_key stored = undo_key(step->before.key);
    store_put_record(apply->store, &stored, &undo_schema, step);
}

void flag_undo_keep(struct apply *apply, const struct flag *before)
{
    const char *key = before->key;
    write_step(apply,
               &(struct flag_undo){.before = *before, .index = apply->index, .keys = &key, .key_count = 1});
}

void flag_undo_group(struct apply *apply, const char *const *keys, size_t count, const char *plan_id)
{
    struct flag_undo *steps = arena_new(apply->arena, count * sizeof *steps);
    const char **changed = arena_new(apply->arena, count * sizeof *changed);
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        if (flag_undo_read(apply_reader(apply), keys[i], apply->arena, &steps[found]) &&
            steps[found].index == apply->index)
            changed[found++] = keys[i];
    for (size_t i = 0; i < found; i++)
        write_step(apply, &(struct flag_undo){.before = steps[i].before,
                                              .index = apply->index,
                                              .keys = changed,
                                              .key_count = found,
                                              .plan_id = plan_id});
}

void flag_undo_hide(struct apply *apply, const char *key)
{
    struct flag_undo step;
    if (!flag_undo_read(apply_reader(apply), key, apply->arena, &step))
        return;
    step.is_hidden = true;
    write_step(apply, &step);
}

void flag_undo_forget(struct apply *apply, const char *key)
{
    const struct store_key stored = undo_key(key);
    store_delete(apply->store, &stored);
}

bool flag_undo_restore(struct apply *apply, const struct flag_undo *step, const char *reason)
{
    for (size_t i = 0; i < step->key_count; i++) {
        struct flag_undo own;
        if (!flag_undo_read(apply_reader(apply), step->keys[i], apply->arena, &own) ||
            own.index != step->index) {
            apply_refuse(apply, RESULT_VERSION_MISMATCH,
                         "flag \"%s\" was part of that change, and has changed since; set the values that "
                         "you want with autonomy flags set",
                         step->keys[i]);
            return false;
        }
        safe_value_keep_in_undo(apply_reader(apply), &own.before, apply->arena);
        if (!flag_check_safe(apply, &own.before))
            return false;
        flag_replace(apply, &own.before, apply->principal, reason, "undo");
        own.is_undone = true;
        write_step(apply, &own);
    }
    return true;
}
