/* Definitions of flags in the flagd format: read from a file and checked whole, before they get into the log.
 *
 * A file has `flags` (an object by key, or a list with `key`), rules that several of them share in `$evaluators`, and
 * `metadata` of all. A flag has state, variants, defaultVariant, targeting and metadata; `safe` (what holds under a kill
 * switch: a variant's name, or a value), description, owner and tags are ours, and other readers of the format pass over
 * them.
 *
 * A flag takes the shared rules that it names along, as they are then. So it never depends on another file, and a later
 * file changes only the flags that it has. */
#pragma once

#include "base/error.h"

struct flag_snapshot;
struct json_t;

/** Of a file: what the command flags.import takes.
 *
 * @param out  [{key, type, default, safe, description, off, definition}]: a new reference
 * @return ERROR_INVALID with the faults, as far as there is room: `flags.checkout: targeting: if[0]: unknown operator` */
enum error_code definitions_read(const struct json_t *file, struct json_t **out,
                                 struct error *error) MUST_USE;

/** The other way round: a file of flags as GET /v1/flags/{key} shows them.
 * @param flags  takes the definitions; one without becomes two variants, `default` and `safe` */
struct json_t *definitions_file(const struct json_t *flags);
/** Gives all flags, built-in ones too, definitions as they are in force: what was set or is under a kill switch is so for
 * everybody. See base/evaluation/flag_file.h. @param snapshot  knows the kill switches */
void definitions_in_force(struct json_t *flags, const struct flag_snapshot *snapshot);
