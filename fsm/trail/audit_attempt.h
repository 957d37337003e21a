/* Reads of the audit trail on the way to a host's answer, which a damaged record must not fail. */
#pragma once

#include "fsm/fsm.h"

/** As view_audit(), newest first, but leaves no error in the view. @return false: a record couldn't be read */
bool view_try_audit(struct view *view, const struct audit_filter *filter, uint64_t from_seq,
                    bool (*visit)(void *context, const struct audit_record *record), void *context);
