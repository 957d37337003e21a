#include "node/membership/open_action.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fsm/cluster/leadership.h"
#include "fsm/cluster/recovery.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

static void name_outcome(char out[REQUEST_ID_BYTES_MAX + 1], const char *kind, uint64_t index)
{
    snprintf(out, REQUEST_ID_BYTES_MAX + 1, "%s-outcome/%" PRIu64, kind, index);
}

void open_action_end(struct service *self, const char *kind, uint64_t index, bool success, const char *detail,
                     uint64_t write_gap_ms, service_done_fn *done, void *context)
{
    char request_id[REQUEST_ID_BYTES_MAX + 1];
    name_outcome(request_id, kind, index);
    if (strcmp(kind, ACTION_FAILOVER) == 0) {
        const struct failover_outcome body = {
            .request_index = index, .success = success, .detail = detail, .write_gap_ms = write_gap_ms};
        change_by_node(self, OWN_COMMAND(failover_outcome_command, body), request_id, done, context);
    } else {
        const struct recovery_outcome body = {.request_index = index, .success = success, .detail = detail};
        change_by_node(self, OWN_COMMAND(split_brain_outcome_command, body), request_id, done, context);
    }
}

enum error_code open_action_outcome(struct view *view, const char *kind, uint64_t index, struct arena *arena,
                                    struct audit_record *out, struct error *error)
{
    char request_id[REQUEST_ID_BYTES_MAX + 1];
    name_outcome(request_id, kind, index);
    return view_audit_of_request(view, SYSTEM_PRINCIPAL, request_id, arena, out, error);
}
