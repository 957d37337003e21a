/* Flags whose definitions come as a file of the flagd format: as many as one command holds, all or none.
 *
 * What is defined alike already stays as it is, so that a file may be imported again and again. */
#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/flag_undo.h"

const char *const flag_import_names[FLAG_IMPORT_COUNT] = {"created", "changed", "unchanged"};

static bool same_text(const char *a, const char *b)
{
    return strcmp(a != NULL ? a : "", b != NULL ? b : "") == 0;
}

enum flag_imported flag_import_compare(struct reader reader, const struct flag_define *request,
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
                      same_text(flag.description, request->description);
    return same ? FLAG_IMPORT_SAME : FLAG_IMPORT_CHANGES;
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
    struct bytes flags;
    bytes_init(&flags, 0);
    uint32_t created = 0;
    const char *keys[FLAG_CHANGES_MAX];
    for (size_t i = 0; i < request->flag_count && !apply_refused(apply); i++) {
        const struct flag_define *one = &request->flags[i];
        struct flag flag;
        uint64_t version;
        keys[i] = one->key;
        const enum flag_imported what = flag_import_compare(apply_reader(apply), one, apply->arena, &version);
        if (named_before(apply, request, i) ||
            (what != FLAG_IMPORT_SAME && !flag_define_one(apply, one, request->reason, &flag)))
            break;
        created += what == FLAG_IMPORT_CREATES;
        answer_one(&flags, one->key, what, what == FLAG_IMPORT_SAME ? version : flag.version);
    }
    if (!apply_refused(apply)) {
        flag_undo_group(apply, keys, request->flag_count, NULL);
        apply->code = created > 0 ? RESULT_CREATED : RESULT_OK;
        value_list(apply_answer(apply), "flags", (uint32_t)request->flag_count, bytes_span(&flags));
    }
    bytes_done(&flags);
}

const struct command_type flags_import_command = {
    .number = 45,
    .name = "flags.import",
    .level = LEVEL_2,
    .schema = &flags_import_schema,
    .handler = import_flags,
    .answer = &flags_import_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_IMPORTED_FLAGS,
};
