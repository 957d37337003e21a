#include "fsm/trail/audit_attempt.h"

#include "fsm/fsm_internal.h"
#include "fsm/view.h"

bool view_try_audit(struct view *view, const struct audit_filter *filter, uint64_t from_seq,
                    bool (*visit)(void *context, const struct audit_record *record), void *context)
{
    struct error error = {0};
    if (view_result(view, &error) != ERROR_OK)
        return false;
    if (view_audit(view, filter, false, from_seq, visit, context, &error) == ERROR_OK)
        return true;
    view_clear_error(view);
    return false;
}
