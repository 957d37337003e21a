/* Flags whose definitions come as a file of the flagd format: as many as one command holds, all or none.
 *
 * What is defined alike already stays as it is, so that a file may be imported again and again. */
#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/safe_value.h"
#include "fsm/flags/staging.h"

#define STAGED_MEMORY_BYTES (64u * 1024u * 1024u)

const char *const flag_import_names[FLAG_IMPORT_COUNT] = {"created", "changed", "unchanged"};

struct flag_define flag_import_at(struct reader reader, const struct flags_import *request, size_t position,
                                  struct arena *arena)
{
    struct flag_define one = request->flags[position];
    if (request->scope_count > 0)
        one.key = environment_name_in(reader, one.key, request->scope, request->scope_count, arena);
    return one;
}

static enum flag_imported compare_with_stored(struct reader reader, const struct flag_define *request,
                                              struct arena *arena, uint64_t *version)
{
    struct flag flag;
    *version = 0;
    if (!flag_read(reader, request->key, arena, &flag))
        return FLAG_IMPORT_CREATES;
    *version = flag.version;
    const struct span safe = request->safe.bytes != 0 ? request->safe : request->fallback;
    enum flag_type type;
    const bool same = flag_type_fits(&flag, request, &type) && flag.type == type &&
                      flag.off == request->off && span_equal(flag.fallback, request->fallback) &&
                      span_equal(flag.safe, safe) && span_equal(flag.definition, request->definition) &&
                      text_same(flag.description, request->description);
    return same && !flag_has_productions_value(&flag) ? FLAG_IMPORT_SAME : FLAG_IMPORT_CHANGES;
}

/* A staged value doesn't count, because an import leaves values alone. */
static bool has_other_staged_definition(struct reader reader, const struct flag_define *request)
{
    bool differs = false;
    /* the entry's own has no room for a large change once for each of its flags */
    SCOPED_ARENA(arena, STAGED_MEMORY_BYTES);
    const struct staging staging = staging_read(reader, &arena);
    const struct staged_change *change = staging_find_flag(&staging, request->key);
    const struct staged_flags staged =
        change != NULL ? staging_read_flags(reader, change->plan_id, &arena) : (struct staged_flags){0};
    for (size_t i = 0; i < staged.count; i++)
        if (strcmp(staged.flags[i].key, request->key) == 0)
            differs = !span_equal(staged.flags[i].definition, request->definition);
    return differs;
}

enum flag_imported flag_import_compare(struct reader reader, const struct flag_define *request,
                                       struct arena *arena, uint64_t *version)
{
    const struct flag_define kept = safe_value_keep(reader, request, arena);
    const enum flag_imported what = compare_with_stored(reader, &kept, arena, version);
    return what == FLAG_IMPORT_SAME && has_other_staged_definition(reader, &kept) ? FLAG_IMPORT_CHANGES
                                                                                  : what;
}

/* The stored flag is right already. A later `flags undo` means the staged change, so it must not undo the one before that.
 * @return whether there was such a change */
static bool end_staged_definition(struct apply *apply, const struct flag_define *request)
{
    if (!has_other_staged_definition(apply_reader(apply), request))
        return false;
    staging_supersede(apply, request->key, STAGING_DIRECT);
    flag_undo_hide(apply, request->key);
    return true;
}

static bool named_before(struct apply *apply, const struct flags_import *request, size_t position)
{
    for (size_t i = 0; i < position; i++) {
        if (strcmp(request->flags[i].key, request->flags[position].key) != 0)
            continue;
        apply_refuse(apply, RESULT_INVALID, "flag \"%s\" is defined twice", request->flags[i].key);
        return true;
    }
    return false;
}

static void answer_one(struct bytes *out, const char *key, enum flag_imported what, uint64_t version)
{
    value_map(out, 3);
    value_text(out, "key", key);
    value_text(out, "outcome", flag_import_names[what]);
    value_u64(out, "version", version);
}

/* A refusal undoes what was written for the flags before it. */
static void import_flags(struct apply *apply, const void *body)
{
    const struct flags_import *request = body;
    if (!environment_check_scope(apply, request->scope, request->scope_count))
        return;
    SCOPED_BYTES(flags, 0);
    uint32_t created = 0;
    const char *keys[FLAG_CHANGES_MAX];
    for (size_t i = 0; i < request->flag_count && !apply_refused(apply); i++) {
        const struct flag_define given = flag_import_at(apply_reader(apply), request, i, apply->arena),
                                 kept = safe_value_keep(apply_reader(apply), &given, apply->arena);
        const struct flag_define *one = &kept;
        struct flag flag;
        uint64_t version;
        keys[i] = one->key;
        const enum flag_imported what = compare_with_stored(apply_reader(apply), one, apply->arena, &version);
        if (named_before(apply, request, i) ||
            (what != FLAG_IMPORT_SAME && !flag_define_one(apply, one, request->reason, &flag)))
            break;
        created += what == FLAG_IMPORT_CREATES;
        const bool ends_change = what == FLAG_IMPORT_SAME && end_staged_definition(apply, one);
        answer_one(&flags, request->flags[i].key, ends_change ? FLAG_IMPORT_CHANGES : what,
                   what == FLAG_IMPORT_SAME ? version : flag.version);
    }
    if (!apply_refused(apply)) {
        flag_undo_group(apply, keys, request->flag_count, NULL);
        apply->code = created > 0 ? RESULT_CREATED : RESULT_OK;
        value_list(apply_answer(apply), "flags", (uint32_t)request->flag_count, bytes_span(&flags));
    }
}

const struct command_type flags_import_command = {
    .number = 45,
    .name = "flags.import",
    .schema = &flags_import_schema,
    .handler = import_flags,
    .answer = &flags_import_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_IMPORTED_FLAGS,
};
