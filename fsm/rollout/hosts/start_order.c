/* Writes the order to restart into a host's row. */
#include <inttypes.h>

#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/hosts/starts.h"

/* @return the artifact's row within `out`; NULL: there is none */
static struct host_artifact *read_row(const struct slots *slots, struct host *out)
{
    return slots->seats->row != NULL &&
                   host_read(apply_reader(slots->apply), slots->seats->host.host_id, slots->apply->arena, out)
               ? host_artifact(out, slots->artifact)
               : NULL;
}

static void write_row(const struct slots *slots, struct host *host, const struct host_artifact *row)
{
    host_write(slots->apply, host);
    *slots->seats->row = *row;
}

void start_refresh_row(struct slots *slots)
{
    struct host host;
    const struct host_artifact *row = read_row(slots, &host);
    if (row != NULL)
        *slots->seats->row = *row;
}

/* An agent carries out each id once. So an order that was only held keeps its id, in case the host had begun it. */
void start_send_order(struct slots *slots, struct seat *seat, const char *revision)
{
    struct apply *apply = slots->apply;
    const struct plan *plan = seat->plan;
    struct host host;
    struct host_artifact *row = read_row(slots, &host);
    if (row == NULL)
        return;
    struct host_start *start = &row->start;
    const bool is_repeated =
        !start->has_ended && text_same(start->plan_id, plan->plan_id) && text_same(start->revision, revision);
    const bool is_forward = text_same(revision, plan->start.revision);
    evidence_begin_trial(apply, &host, row);
    *start = (struct host_start){
        .id = is_repeated ? start->id
                          : arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64, apply->index, apply->time_ms),
        .plan_id = plan->plan_id,
        .revision = revision,
        .is_urgent = plan->start.is_undo || seat->node.state != NODE_OFFERED,
        .despite_drain = plan->budget.despite_drain,
        .despite_window = plan->budget.despite_window,
        .given_ms = host_moment(apply),
        .refused = text_same(revision, start->refused)            ? NULL
                   : plan->phase == PLAN_COMPLETED && !is_forward ? plan->start.revision
                                                                  : start->refused};
    row->restart_id = start->id;
    row->holds_restart = false;
    if (is_forward && revision != NULL && start->is_urgent) /* lease.c waits for other orders to begin */
        row->harmed = NULL;
    write_row(slots, &host, row);
    slots_take(slots, seat);
}

void start_hold_order(struct slots *slots, bool is_waiting)
{
    struct host host;
    const struct host_artifact *known = slots->seats->row;
    if (is_waiting ? known->holds_restart : known->restart_id == NULL)
        return;
    struct host_artifact *row = read_row(slots, &host);
    if (row == NULL)
        return;
    row->restart_id = is_waiting ? row->restart_id : NULL;
    row->holds_restart = is_waiting;
    write_row(slots, &host, row);
}

void start_renew_trial(struct slots *slots)
{
    struct host host;
    struct host_artifact *row = read_row(slots, &host);
    if (row == NULL)
        return;
    evidence_begin_trial(slots->apply, &host, row);
    write_row(slots, &host, row);
}

void start_note_refusal(struct slots *slots, const char *revision)
{
    struct host host;
    if (text_same(slots->seats->row->start.refused, revision))
        return;
    struct host_artifact *row = read_row(slots, &host);
    if (row == NULL)
        return;
    row->start.refused = revision;
    write_row(slots, &host, row);
}
