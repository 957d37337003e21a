/* Environments, such as production and staging: the values of one declared label.
 *
 * Scopes may overlap, but a host needs one answer for each flag. So each host is in exactly one environment, and one with a missing or
 * unknown value is in production. A cluster that declares none has only production.
 *
 * What is kept for each environment goes by a scoped name. Production's has no suffix: "shop", "shop@staging".
 *
 *   'm' "environments"    struct environments */
#pragma once

#include "fsm/view.h"

struct apply;

#define ENVIRONMENTS_MAX      8u
#define ENVIRONMENT_BYTES_MAX 32u /* of a name */
#define SCOPED_NAME_BYTES_MAX (NAME_BYTES_MAX + 1u + ENVIRONMENT_BYTES_MAX)
#define PRODUCTION            0u /* environments are numbered in the declared order */
#define ENVIRONMENTS_NONE     "none"

struct environments {
    const char *label;
    const char **names;
    size_t count;   /* 0: none are declared */
    uint64_t index; /* of the entry that declared them */
};
extern const struct schema environments_schema;

/** The field of a command that names one environment, such as {"env": "staging"}. Without it, production is meant. */
#define SCOPE_ROW(type_name) SCOPE_ROW_SINCE(type_name, ADDED_LATER)
#define SCOPE_ROW_SINCE(type_name, since)                                                                    \
    ROW(type_name, scope, FIELD_MAP, .count_offset = offsetof(struct type_name, scope_count), .max = 32,     \
        .omit_empty = true, .level = (since),                                                                \
        .help = "the label of one environment; production when absent")

struct environments environments_read(struct reader reader, struct arena *arena);
bool environments_key_is(struct span key);
/** Takes "env=prod,staging", or "none". @return false after a refusal */
bool environments_declare(struct apply *apply, const char *text);
/** Does `after` still have this environment of `before`, other than as production? */
bool environments_keep(const struct environments *before, const struct environments *after,
                       uint32_t environment);
/** "env=prod,staging", or "none". */
const char *environments_text(const struct environments *self, struct arena *arena);

/** @return ENVIRONMENTS_MAX: there is none of that name */
uint32_t environment_find(const struct environments *self, const char *name);

/* --- labels --- */

uint32_t environment_of_labels(const struct environments *self, const struct field_pair *labels,
                               size_t count);
/** Is one of the labels that of a declared environment? */
bool environment_is_named(const struct environments *self, const struct field_pair *labels, size_t count);
/** Does a host with these labels belong to the scope? Production's label also matches hosts that lack it. */
bool environment_scope_has(const struct environments *self, const struct field_pair *scope,
                           size_t scope_count, const struct field_pair *labels, size_t label_count);
/** Must settings with this scope be kept from such a host? Since level 8, a scope that names no environment is production's. */
bool environment_withholds(struct reader reader, const struct field_pair *scope, size_t scope_count,
                           const struct field_pair *labels, size_t label_count);
/** @return why a SCOPE_ROW doesn't name one environment; NULL: it does, or is empty */
const char *environment_find_fault(struct reader reader, const struct field_pair *scope, size_t count,
                                   struct arena *arena);
/** The same for a command. @return false after a refusal */
bool environment_check_scope(struct apply *apply, const struct field_pair *scope, size_t count);

/* --- scoped names --- */

const char *environment_qualify(const struct environments *self, uint32_t environment, const char *name,
                                struct arena *arena);
/** The name in the environment of these labels. */
const char *environment_name_in(struct reader reader, const char *name, const struct field_pair *labels,
                                size_t count, struct arena *arena);
/** The same by the SCOPE_ROW of a command's body, if it has one. */
const char *environment_name_in_body(struct reader reader, const char *name, const struct schema *schema,
                                     const void *body, struct arena *arena);
/** @return ENVIRONMENTS_MAX: that environment was removed */
uint32_t environment_of_name(const struct environments *self, const char *name);
/** @return NULL: the name is production's */
const char *environment_suffix(const char *name);
const char *environment_strip(const char *name, struct arena *arena);
/** For a command line: "shop --labels env=staging". Production is named too, once environments are declared. */
const char *environment_spell(struct reader reader, const char *name, struct arena *arena);
