/* Flags: live settings with a safe default. Five are built in; they need no definition and can't be
 * redefined.
 *
 * What a flag evaluates to: nothing while it is off (DISABLED), else its safe value while an active kill
 * switch covers it (DISABLED, too), else what was set (STATIC), else its default (DEFAULT). A flag without a
 * value leaves programs to the default in their code.
 *
 * A flag of the flagd format has a definition, too: variants and targeting. Here it is only kept; node/flags/
 * checks it before it gets into the log, and evaluates it where it is read. The flag DISABLE_NEW is the switch of that name: its value tells
 * whether the switch is active, setting it to 1 activates the switch, and only the switch's reset brings it
 * back to 0. No switch covers it.
 *
 * While an active switch covers a flag, nothing but the switch's reset changes what the flag evaluates to:
 * its safe value is frozen (but see safe_value.h), and it can't be deleted. A flag that is defined again after it was deleted has a
 * later version than it ever had, so that neither an expected_version nor a watcher takes it for the old one.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/schema/schema.h"
#include "fsm/view.h"

struct apply;

#define FLAGS_MAX            4096u
#define FLAG_CHANGES_MAX     64u    /* of one flags.set */
#define FLAG_VALUE_BYTES_MAX 16384u /* one value, packed */
#define FLAG_TEXT_BYTES_MAX  1024u  /* a description */
#define FLAG_NEED_BYTES_MAX  128u
#define FLAG_DISABLE_NEW     "DISABLE_NEW"
#define FLAG_ERROR_THRESHOLD "ROLLBACK_ERROR_THRESHOLD" /* health monitors read it */

enum flag_type { FLAG_BOOL, FLAG_STRING, FLAG_INTEGER, FLAG_OBJECT, FLAG_NUMBER, FLAG_TYPE_COUNT };
#define FLAG_TYPES_OF_DEFINE 4u /* what flag.define takes; a number comes by flags.import */
enum flag_reason { FLAG_STATIC, FLAG_DEFAULT, FLAG_DISABLED };
extern const char *const flag_type_names[FLAG_TYPE_COUNT];
extern const char *const flag_reason_names[3];

struct flag {        /* key 'f' */
    const char *key; /* scoped, if it was read that way: flag_environment.h */
    uint32_t type;
    struct span value;          /* what was set; bytes 0: nothing */
    struct span fallback, safe; /* fallback: the default */
    const char *description;
    uint64_t version; /* from 1; rises with every definition and setting */
    const char *actor, *reason;
    uint64_t updated_ms;
    bool off;                 /* `state` is DISABLED */
    struct span definition;   /* of the flagd format, with the shared rules that it names; bytes 0: none */
    struct field_pair *needs; /* versions by artifact, as in the definition */
    size_t need_count;
    struct span
        own_rules; /* its environment's own definition, a packed flag_define; bytes 0: none. Since level 8 */
    const char
        *set_aside;   /* "type", or whatever else keeps that one from counting; NULL: nothing. Not stored */
    bool staged_only; /* as in the definition */
    bool follows;     /* its environment has no value of its own */
    bool
        on_is_safe; /* it has no definition, and was given true as its default and as `safe`. Since level 8 */
    bool built_in;
    bool kept; /* it has a key in the store: defined, or built in and set once */
};

struct flag_evaluation {
    struct flag flag;
    struct span value;
    enum flag_reason reason;
    const char *switch_name; /* with FLAG_DISABLED */
    const char *staged_by;   /* a plan; only views fill it in */
};

struct flag_define {
    const char *key;
    uint32_t type;
    struct span fallback, safe;
    const char *description, *reason;
    bool off;
    struct span definition;
    struct field_pair *needs;
    size_t need_count;
    bool staged_only;
};
struct flags_import {
    struct flag_define *flags;
    size_t flag_count;
    const char *reason;
    struct field_pair *scope;
    size_t scope_count;
};
struct flag_change {
    const char *key;
    struct span value;
    uint64_t expected_version; /* 0: any */
};
struct flag_set {
    const char *key;
    struct span value;
    const char *reason;
    uint64_t expected_version;
    struct field_pair *scope;
    size_t scope_count;
};
struct flags_set {
    struct flag_change *changes;
    size_t change_count;
    const char *reason;
    struct field_pair *scope;
    size_t scope_count;
};

struct flag_remove { /* of its value, or of the flag */
    const char *key, *reason;
    uint64_t expected_version; /* 0: any */
    bool despite_safe_value;   /* of an undo */
    struct field_pair *scope;
    size_t scope_count;
};

/** Why a flag that is right in itself can't be defined like that. */
struct flag_obstacle {
    uint32_t code;            /* enum result_code; RESULT_OK: it can */
    const char *name, *value; /* a member that the refusal has besides; NULL: none */
    const char *why;          /* in the arena */
};
struct flag_obstacle flag_define_obstacle(struct reader reader, const struct flag_define *request,
                                          struct arena *arena);

/** One of its flags, with the scoped name as its key. */
struct flag_define flag_import_at(struct reader reader, const struct flags_import *request, size_t position,
                                  struct arena *arena);

/** Would a kill switch leave the flag on after this import? */
bool flag_import_stays_on(struct reader reader, const struct flag_define *request, struct arena *arena);

/** What an import does to one flag. */
enum flag_imported { FLAG_IMPORT_CREATES, FLAG_IMPORT_CHANGES, FLAG_IMPORT_SAME, FLAG_IMPORT_COUNT };
extern const char *const flag_import_names[FLAG_IMPORT_COUNT];
/** @param version  that the flag has; 0: there is none */
enum flag_imported flag_import_compare(struct reader reader, const struct flag_define *request,
                                       struct arena *arena, uint64_t *version);

/** Of a flag or a kill switch. */
bool flag_key_is(struct span key);
bool flag_is_switch_key(struct span key);

extern const struct schema flag_schema, flag_change_schema, flag_imported_schema, flag_define_schema,
    flags_import_schema, flag_set_schema, flags_set_schema, flag_unset_schema, flag_delete_schema,
    flags_undo_schema, removed_versions_schema;

/** @param key  may be scoped  @return false: there is no such flag, built in or defined */
bool flag_read(struct reader reader, const char *key, struct arena *arena, struct flag *out);
bool flag_built_in(const char *key);
/** Such a flag can't be staged, and has one value for all environments. */
bool flag_is_read_by_cluster(const char *key);
/** NULL past the last, in key order. */
const char *flag_built_in_at(size_t position);
/** What holds now. @return false as flag_read() */
bool flag_evaluate(struct reader reader, const char *key, struct arena *arena, struct flag_evaluation *out);
/** What view_flag() gives, appended as a packed map. @return false: ask view_flag() instead */
bool view_flag_packed(struct view *view, const char *key, struct bytes *out);
/** view_flag() and view_flags() for one of the declared environments. */
enum error_code view_flag_in(struct view *self, uint32_t environment, const char *key, struct json_t **out,
                             struct error *error) MUST_USE;
enum error_code view_flags_in(struct view *self, uint32_t environment, const struct page *page,
                              struct json_t **out, struct error *error) MUST_USE;
/** The same where it is known which active kill switch covers it. @param switch_name  NULL: none */
bool flag_evaluate_under(struct reader reader, const char *key, const char *switch_name, struct arena *arena,
                         struct flag_evaluation *out);
/** {key, type, value, stored, default, safe, version, reason, switch, index, description, built_in,
 * changed_by, changed_at, change_reason, definition?}: a new reference, or NULL: it has no JSON form. @param index  of the state it was read from */
struct json_t *flag_json(const struct flag_evaluation *evaluation, uint64_t index);
/** A value for a sentence: its JSON, shortened if it is long. */
const char *flag_value_say(struct arena *arena, struct span value);
/** Does everybody get this value already? */
bool flag_has_only_value(const struct flag *flag, struct span value);
/** Visits the flags that have needs. */
void flag_each_with_needs(struct reader reader, void (*visit)(void *context, const struct flag *flag),
                          void *context);
