/* A record's sentence, with the names that only the state knows. */
#pragma once

#include "fsm/trail/record_text.h"
#include "fsm/view.h"

/** Names the flags that a plan stages, such as "flag NEW_CART".
 * @return NULL: the plan is no staged change of flags */
const char *view_name_staged_flags(struct view *view, const char *plan_id, struct arena *arena);
/** As record_text(), but a staged change of flags goes by its flags, and not by its plan's id. */
const char *view_record_text(struct view *view, const struct audit_record *record, struct arena *arena);
