#include "base/revision.h"

#include <stdlib.h>
#include <string.h>

#include "base/archive/artifact.h"

/* Fuzzed by: edge, route */

static const struct field setting_fields[] = {
    ROW(setting, name, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX,
        .help = "of an environment variable"),
    ROW(setting, value, FIELD_TEXT, .max = SETTING_VALUE_BYTES_MAX),
    ROW_AS(setting, is_secret, "secret", FIELD_BOOL, .omit_empty = true,
           .help = "only hosts ever see the value again"),
    ROW(setting, sealed, FIELD_BLOB, .max = SETTING_VALUE_BYTES_MAX + SEALED_EXTRA_BYTES, .omit_empty = true,
        .help = "leave it out: the node encrypts `value`"),
};
const struct schema setting_schema = SCHEMA("setting", struct setting, setting_fields);

static const struct field revision_fields[] = {
    ROW_AS(revision, artifact, "name", FIELD_NAME, .required = true, .help = "the artifact"),
    ROW_AS(revision, id, "revision", FIELD_NAME, .required = true, .max = REVISION_ID_BYTES - 1,
           .help = "or none"),
    ROW(revision, values, FIELD_LIST, .count_offset = offsetof(struct revision, count),
        .schema = &setting_schema, .max = REVISION_KEYS_MAX),
    ROW_AS(revision, is_ordered, "ordered", FIELD_BOOL, .omit_empty = true,
           .help = "only the restart that names it puts it in force; otherwise the worker's next start does"),
};
const struct schema revision_schema = SCHEMA("revision", struct revision, revision_fields);

/* An illegal name may be a value in the wrong place, so only its beginning is shown. */
const char *setting_find_name_fault(const char *name, struct arena *arena)
{
    if (artifact_variable_valid(name) && strlen(name) <= NAME_BYTES_MAX)
        return NULL;
    const size_t legal = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
    const int shown = legal < 20 ? (int)legal : 20;
    return arena_printf(arena,
                        "\"%.*s%s\" is no name for a setting: use up to 128 letters, digits and _, and begin "
                        "with neither a digit nor EDGED_",
                        shown, name, name[shown] != '\0' ? "..." : "");
}

static const char *find_value_fault(const struct setting *one, size_t bytes, struct arena *arena)
{
    if (one->value == NULL && one->sealed.bytes < SEALED_EXTRA_BYTES)
        return arena_printf(arena, "%s has no value", one->name);
    if (bytes > SETTING_VALUE_BYTES_MAX)
        return arena_printf(arena, "the value of %s has more than 16 KiB; ship larger data as an artifact",
                            one->name);
    return one->value == NULL || utf8_valid(one->value, bytes)
               ? NULL
               : arena_printf(arena, "the value of %s isn't UTF-8; encode binary data, for example as base64",
                              one->name);
}

const char *revision_find_fault(const struct setting *values, size_t count, struct arena *arena)
{
    const char *fault = NULL;
    size_t total = 0;
    if (count > REVISION_KEYS_MAX)
        return arena_printf(arena, "that makes %zu settings, and a service may have %u", count,
                            REVISION_KEYS_MAX);
    for (const struct setting *one = values; one < values + count && fault == NULL; one++) {
        const size_t bytes = one->value != NULL ? strlen(one->value) : one->sealed.bytes - SEALED_EXTRA_BYTES;
        total += strlen(one->name) + bytes;
        fault = setting_find_name_fault(one->name, arena);
        fault = fault != NULL ? fault : find_value_fault(one, bytes, arena);
        for (const struct setting *other = values; other < one && fault == NULL; other++)
            fault = strcmp(one->name, other->name) == 0 ? arena_printf(arena, "%s is given twice", one->name)
                                                        : NULL;
    }
    return fault == NULL && total > REVISION_BYTES_MAX
               ? arena_printf(
                     arena, "that makes %zu bytes of names and values, and a service may have 32 KiB", total)
               : fault;
}

bool revision_id_is_valid(const char *id)
{
    uint64_t time_ms;
    return strlen(id) < REVISION_ID_BYTES && strspn(id, "0123456789abcdef") == REVISION_SCOPE_DIGITS &&
           id[REVISION_SCOPE_DIGITS] == '.' &&
           parse_u64(id + REVISION_SCOPE_DIGITS + 1, UINT64_MAX, &time_ms);
}

const char *revision_or_none(const char *id)
{
    return id != NULL && revision_id_is_valid(id) ? id : REVISION_NONE;
}

bool revisions_are_same(const char *a, const char *b)
{
    return strcmp(revision_or_none(a), revision_or_none(b)) == 0;
}

bool revisions_share_scope(const char *a, const char *b)
{
    return a != NULL && b != NULL && revision_id_is_valid(a) && strncmp(a, b, REVISION_SCOPE_DIGITS) == 0;
}

uint64_t revision_time_ms(const char *id)
{
    return id != NULL && revision_id_is_valid(id) ? strtoull(id + REVISION_SCOPE_DIGITS + 1, NULL, 10) : 0;
}
