/* The last flag file as a node sent it, to which differences refer. Kill switches and a lost lease change the host's file, but not this.
 * No I/O, clock or lock. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "base/limits.h"

struct json_t;

/** All zero: there is none, so the host gets a whole file. */
struct flags_base {
    struct bytes text;
    char tag[2 * DIGEST_BYTES + 1];
};

void flags_base_keep(struct flags_base *self, struct span text, const char *tag);
void flags_base_forget(struct flags_base *self);
/** Asks for a difference, if there is a base. @param request  a sync that has its member `flags` already */
void flags_base_report(const struct flags_base *self, struct json_t *request);
/** Adds the member `flags` to an answer that has a difference instead.
 * @return ERROR_CONFLICT: the difference doesn't fit, and the base is forgotten. The host asks again at once; only a whole file makes
 *         this result possible again. ERROR_INVALID: there is no base, so the host has asked for no difference. */
enum error_code flags_base_expand(struct flags_base *self, struct json_t *answer,
                                  struct error *error) MUST_USE;
