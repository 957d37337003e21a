#include "fsm/fleet/maintenance.h"

#include "fsm/apply.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/turns/standing.h"

#define ORDER_MS 10000u /* for which an order to drain is sent */
#define LAPSE_MS 30000u /* after which an agent that hasn't begun never will */

struct store_key maintenance_key(const char *host_id)
{
    return store_key_named("maintenance/", host_id);
}

/* Open offers lose their slots, so the host must get new ones when it returns. */
static void drop_offers(struct host *host)
{
    host_hide_staged(host);
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        if (host_row_has_offer(row))
            row->plan_id = row->version = row->offer_id = NULL;
        row->holds_offer = row->gives_way = false;
    }
}

void maintenance_set_state(struct apply *apply, struct host *host, enum maintenance_state state)
{
    const struct store_key key = maintenance_key(host->host_id);
    const bool was_out = host_is_in_maintenance(host);
    if (state == host->maintenance.state)
        return;
    host->maintenance.state = state;
    if (state == MAINTENANCE_NONE) {
        host->maintenance = (struct host_maintenance){0};
        store_delete(apply->store, &key);
        return;
    }
    store_put(apply->store, &key, span_of(NULL, 0));
    if (was_out == host_is_in_maintenance(host))
        return;
    if (!was_out) {
        host->maintenance.since_ms = apply->time_ms;
        drop_offers(host);
    }
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        row->since_ms = apply->time_ms; /* or a start would count as late at once */
        if (was_out && row->evidence.down_ms != 0 && apply->level >= LEVEL_8)
            row->evidence.undrained_ms = apply->time_ms;
    }
}

static bool is_back(const struct host *host, const struct host_report *report)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        const bool is_next = host_row_has_offer(row) && !row->holds_offer && host_waits(row) == NULL;
        const bool is_agent = host_row_is_agent(host, row);
        if (!host_name_is_staged(row->told.name) && !is_agent && (is_next || standing_is_down(host, row)))
            return false;
    }
    return report->seen >= host->maintenance.ordered_index || report->followed != NULL;
}

/* It has lost its disk. Nothing runs there, so it is drained again without a turn. */
static bool is_reinstalled(const struct host *host, const struct host_report *report)
{
    return host->maintenance.state == MAINTENANCE_OUT && report->drain == DRAIN_UNORDERED &&
           report->artifact_count == 0 && report->followed == NULL;
}

static void record_failure(struct apply *apply, const struct host *host)
{
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_FAILURE,
                                               .event_name = EVENT_HOST_UNDRAINED,
                                               .action = "undrain",
                                               .reason = "a worker couldn't be drained or stopped",
                                               .resource_type = "host",
                                               .resource = host->host_id});
}

/* The orders on record for a host that is ahead are from before a recovery. */
static enum maintenance_state find_next_state(const struct host *host, const struct host_report *report,
                                              uint64_t now_ms)
{
    const struct host_maintenance *self = &host->maintenance;
    const bool has_order = report->followed == NULL;
    if (self->state == MAINTENANCE_UNDRAINING && has_order)
        return report->drain == DRAIN_UNORDERED && report->seen >= self->ordered_index
                   ? MAINTENANCE_RETURNING
                   : MAINTENANCE_UNDRAINING;
    if (report->drain == DRAIN_FAILING && has_order) /* its turn would be stale by the next try */
        return MAINTENANCE_UNDRAINING;
    if (is_reinstalled(host, report))
        return MAINTENANCE_OUT;
    if (report->drain != DRAIN_UNORDERED)
        return report->drain == DRAIN_FINISHED ? MAINTENANCE_OUT : MAINTENANCE_DRAINING;
    if (self->state == MAINTENANCE_DRAINING && has_order && now_ms < self->ordered_ms + LAPSE_MS)
        return MAINTENANCE_DRAINING;
    return self->state == MAINTENANCE_NONE ? MAINTENANCE_NONE : MAINTENANCE_RETURNING;
}

bool maintenance_take_report(struct apply *apply, struct host *host, const struct host_report *report)
{
    const enum maintenance_state before = host->maintenance.state;
    host->maintenance.progress = report->drain;
    maintenance_set_state(apply, host, find_next_state(host, report, apply->time_ms));
    if (host->maintenance.state == MAINTENANCE_RETURNING && is_back(host, report))
        maintenance_set_state(apply, host, MAINTENANCE_NONE);
    if (host->maintenance.state == MAINTENANCE_UNDRAINING && before != MAINTENANCE_UNDRAINING)
        record_failure(apply, host);
    return host->maintenance.state != before;
}

static enum maintenance_order find_order(const struct host_maintenance *self, enum drain_progress progress,
                                         uint64_t now_ms)
{
    if (self->state == MAINTENANCE_UNDRAINING)
        return ORDER_UNDRAIN;
    const bool is_due = progress == DRAIN_UNORDERED && now_ms < self->ordered_ms + ORDER_MS;
    if (self->state != MAINTENANCE_DRAINING || !is_due)
        return ORDER_NOTHING;
    return self->despite_drain ? ORDER_FORCED_DRAIN : ORDER_DRAIN;
}

void maintenance_add_order(const struct host *host, const struct host_report *report, uint64_t now_ms,
                           struct host_orders *orders)
{
    const struct host_maintenance *self = &host->maintenance;
    const bool has_moved = find_next_state(host, report, now_ms) != self->state;
    orders->differs |= has_moved || report->drain != self->progress;
    orders->maintenance =
        has_moved || report->followed != NULL ? ORDER_NOTHING : find_order(self, report->drain, now_ms);
    if (is_reinstalled(host, report))
        orders->maintenance = ORDER_DRAIN;
    if (self->state == MAINTENANCE_RETURNING) {
        orders->differs |= is_back(host, report);
        orders->is_asked |= report->seen < self->ordered_index;
    }
    orders->news |= orders->maintenance != ORDER_NOTHING;
    orders->is_asked |= orders->maintenance != ORDER_NOTHING;
}

bool maintenance_awaits_start(const struct host *host, const struct host_artifact *row)
{
    if (host->maintenance.state == MAINTENANCE_UNDRAINING && host->maintenance.progress == DRAIN_FINISHED)
        return true; /* also for files, whose readers have stopped */
    return host->maintenance.state >= MAINTENANCE_UNDRAINING && row != NULL &&
           row->told.facts.activity == ACTIVITY_RESTARTING;
}

bool maintenance_has_begun(const struct host *host)
{
    return host->maintenance.state == MAINTENANCE_OUT ||
           (host_is_in_maintenance(host) && host->maintenance.progress != DRAIN_UNORDERED);
}
