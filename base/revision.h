/* A revision: all settings of one service in one scope. The command line, the nodes and the agent check it by the same rules.
 *
 * Its id is "SCOPE.TIME": eight hex digits that stand for the scope's labels, and the state's time when it was made. So ids don't repeat
 * after a restore, and a host can tell when it has changed its scope. No message here contains a value.
 *
 * Threads: any. */
#pragma once

#include "base/limits.h"
#include "base/schema/schema.h"

#define SETTING_VALUE_BYTES_MAX (16u * 1024u)
#define REVISION_BYTES_MAX      (32u * 1024u) /* names and values; a change then fits into one log entry */
#define REVISION_KEYS_MAX       200u
#define REVISION_SCOPE_DIGITS   8u
#define REVISION_ID_BYTES       26u /* with its NUL */
#define REVISION_NONE           "none"
#define SEALED_EXTRA_BYTES      41u /* that encryption adds to a value */

struct setting {
    const char *name, *value;
    bool is_secret;
    struct span sealed; /* in place of `value`, for a secret in the cluster's log and state */
};
extern const struct schema setting_schema;

/** As a host gets and stores it. */
struct revision {
    const char *artifact, *id;
    struct setting *values;
    size_t count;
    bool is_ordered; /* only the restart that names it may put it in force */
};
extern const struct schema revision_schema;

/** @return why these can't be a revision; NULL: they can */
const char *revision_find_fault(const struct setting *values, size_t count, struct arena *arena);
/** @return why no variable can have that name; NULL: one can */
const char *setting_find_name_fault(const char *name, struct arena *arena);

bool revision_id_is_valid(const char *id);
/** NULL and "" mean REVISION_NONE. */
const char *revision_or_none(const char *id);
bool revisions_are_same(const char *a, const char *b);
/** @param b  a revision, or only the digits of a scope. REVISION_NONE is in no scope */
bool revisions_share_scope(const char *a, const char *b);
/** @return 0 for REVISION_NONE */
uint64_t revision_time_ms(const char *id);
