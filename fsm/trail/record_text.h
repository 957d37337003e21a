/* A sentence for people about each audit record, and lists of event names. Pure.
 *
 * The sentence is no part of the record: it isn't stored or hashed, and a later build may word it differently. */
#pragma once

#include "base/arena.h"
#include "base/error.h"
#include "fsm/trail/audit.h"

#define RECORD_TEXT_ARENA_BYTES (1024u * 1024u) /* enough for the sentence of any record */

/** "Plan p-7 was paused: error rate is up": without a full stop, in the arena, never NULL. */
const char *record_text(const struct audit_record *record, struct arena *arena);
struct flag_change_name {
    const char *plan_id, *flags; /* "flags-7", "flag NEW_CART" */
};
/** The same for a record about a staged change of flags. @param change  NULL: it is about something else */
const char *record_text_of_flags(const struct audit_record *record, const struct flag_change_name *change,
                                 struct arena *arena);
extern const struct schema record_shape; /* audit_schema, and `text` */
/** Whether the record is as described.
 * @param conditions  "decision=rollback outcome=success": fields, `action` and `outcome`; NULL: any record is */
bool record_meets(const struct audit_record *record, const char *conditions);

/* The `event_type` of a filter is a comma list of names. */
#define RECORD_NAMES_MAX 128u
/** The list without its first name; NULL: that was the last. */
const char *record_names_next(const char *names);
bool record_names_have(const char *names, const char *event_name);
/** @param names  a comma list; NULL is fine
 * @return ERROR_INVALID for too many, or for an unknown one, with the nearest that is known */
enum error_code record_names_check(const char *names, struct error *error) MUST_USE;
