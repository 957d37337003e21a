#include "fsm/fleet/maintenance.h"

#include "fsm/apply.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/turns/standing.h"

#define ORDER_MS 10000u /* for which an order to drain is sent */
#define LAPSE_MS 30000u /* after which an agent that hasn't begun never will */

struct store_key maintenance_key(const char *host_id)
{
    return store_key_named("maintenance/", host_id);
}

static bool is_concerned(const struct host *host, const struct host_artifact *only,
                         const struct host_artifact *row)
{
    return only == NULL || only == host_find_stopper(host, row);
}

/* --- states --- */

struct host_maintenance *maintenance_record(struct host *host, struct host_artifact *only)
{
    return only != NULL ? &only->stop : &host->maintenance;
}

/* Open offers lose their slots, so the host must get new ones when it returns. */
static void drop_offers(struct host *host, const struct host_artifact *only)
{
    if (only == NULL)
        host_hide_staged(host);
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        if (!is_concerned(host, only, row))
            continue;
        if (host_row_has_offer(row))
            row->plan_id = row->version = row->offer_id = NULL;
        row->holds_offer = row->gives_way = false;
    }
}

static void write_key(struct apply *apply, const struct host *host)
{
    const struct store_key key = maintenance_key(host->host_id);
    bool is_needed = host->maintenance.state != MAINTENANCE_NONE;
    for (size_t i = 0; i < host->artifact_count; i++)
        is_needed |= host->artifacts[i].stop.state != MAINTENANCE_NONE;
    if (is_needed)
        store_put(apply->store, &key, span_of(NULL, 0));
    else
        store_delete(apply->store, &key);
}

void maintenance_set_state(struct apply *apply, struct host *host, struct host_artifact *only,
                           enum maintenance_state state)
{
    struct host_maintenance *self = maintenance_record(host, only);
    const bool was_out = maintenance_is_out(self);
    if (state == self->state)
        return;
    self->state = state;
    if (state == MAINTENANCE_NONE)
        *self = (struct host_maintenance){0};
    write_key(apply, host);
    if (state == MAINTENANCE_NONE || was_out == maintenance_is_out(self))
        return;
    if (!was_out) {
        self->since_ms = apply->time_ms;
        drop_offers(host, only);
    }
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        if (!is_concerned(host, only, row))
            continue;
        row->since_ms = apply->time_ms; /* or a start would count as late at once */
        if (was_out && row->evidence.down_ms != 0 && apply->level >= LEVEL_8)
            row->evidence.undrained_ms = apply->time_ms;
    }
}

void maintenance_forget(struct apply *apply, struct host *host)
{
    maintenance_set_state(apply, host, NULL, MAINTENANCE_NONE);
    for (size_t i = 0; i < host->artifact_count; i++)
        maintenance_set_state(apply, host, &host->artifacts[i], MAINTENANCE_NONE);
}

/* --- reports --- */

/* What a report says of the whole host, or of one artifact. */
struct account {
    const struct host *host;
    const struct host_artifact *only;
    const struct host_report *report;
    const struct host_maintenance *record;
    enum drain_progress progress;
    bool is_reinstalled; /* it has lost its disk. Nothing runs there, so it stays out without a turn */
};

static struct account read_account(const struct host *host, const struct host_artifact *only,
                                   const struct host_report *report)
{
    const struct host_told *told = only != NULL ? host_told_of(report, only->told.name) : NULL;
    struct account self = {.host = host,
                           .only = only,
                           .report = report,
                           .record = only != NULL ? &only->stop : &host->maintenance,
                           .progress = only == NULL   ? report->drain
                                       : told != NULL ? told->stop
                                                      : DRAIN_UNORDERED};
    self.is_reinstalled = self.record->state == MAINTENANCE_OUT && self.progress == DRAIN_UNORDERED &&
                          (only != NULL ? told == NULL : report->artifact_count == 0) &&
                          report->followed == NULL;
    return self;
}

static bool is_back(const struct account *self)
{
    const struct host *host = self->host;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        const bool is_next = host_row_has_offer(row) && !row->holds_offer && host_waits(row) == NULL;
        if (is_concerned(host, self->only, row) && !host_name_is_staged(row->told.name) &&
            !host_row_is_agent(host, row) && !host_row_is_stopped(host_find_stopper(host, row)) &&
            (is_next || standing_is_down(host, row)))
            return false;
    }
    return self->report->seen >= self->record->ordered_index || self->report->followed != NULL;
}

static void record_failure(struct apply *apply, const struct host *host, const struct host_artifact *only)
{
    struct field_pair fields[] = {{"artifact", only != NULL ? only->told.name : NULL}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_FAILURE,
                                               .event_name = only != NULL ? EVENT_HOST_SERVICE_STOPPED
                                                                          : EVENT_HOST_UNDRAINED,
                                               .action = only != NULL ? "stop" : "undrain",
                                               .reason = "a worker couldn't be drained or stopped",
                                               .resource_type = "host",
                                               .resource = host->host_id,
                                               .fields = fields,
                                               .field_count = only != NULL});
}

/* The orders on record for a host that is ahead are from before a recovery. */
static enum maintenance_state find_next_state(const struct account *self, uint64_t now_ms)
{
    const struct host_maintenance *record = self->record;
    const bool has_order = self->report->followed == NULL;
    if (record->state == MAINTENANCE_UNDRAINING && has_order)
        return self->progress == DRAIN_UNORDERED && self->report->seen >= record->ordered_index
                   ? MAINTENANCE_RETURNING
                   : MAINTENANCE_UNDRAINING;
    if (self->progress == DRAIN_FAILING && has_order) /* its turn would be stale by the next try */
        return MAINTENANCE_UNDRAINING;
    if (self->is_reinstalled)
        return MAINTENANCE_OUT;
    if (self->progress != DRAIN_UNORDERED)
        return self->progress == DRAIN_FINISHED ? MAINTENANCE_OUT : MAINTENANCE_DRAINING;
    if (record->state == MAINTENANCE_DRAINING && has_order && now_ms < record->ordered_ms + LAPSE_MS)
        return MAINTENANCE_DRAINING;
    return record->state == MAINTENANCE_NONE ? MAINTENANCE_NONE : MAINTENANCE_RETURNING;
}

static bool take_account(struct apply *apply, struct host *host, struct host_artifact *only,
                         const struct host_report *report)
{
    struct host_maintenance *record = maintenance_record(host, only);
    const struct account account = read_account(host, only, report);
    const enum maintenance_state before = record->state;
    record->progress = account.progress;
    maintenance_set_state(apply, host, only, find_next_state(&account, apply->time_ms));
    if (record->state == MAINTENANCE_RETURNING && is_back(&account))
        maintenance_set_state(apply, host, only, MAINTENANCE_NONE);
    if (record->state == MAINTENANCE_UNDRAINING && before != MAINTENANCE_UNDRAINING)
        record_failure(apply, host, only);
    return record->state != before;
}

bool maintenance_take_report(struct apply *apply, struct host *host, const struct host_report *report)
{
    const bool tells_stops = apply->level >= LEVEL_8 && host_report_says_all(report);
    bool has_moved = false;
    for (size_t i = 0; tells_stops && i < host->artifact_count; i++)
        has_moved |= take_account(apply, host, &host->artifacts[i], report);
    return take_account(apply, host, NULL, report) || has_moved;
}

/* --- orders --- */

static enum maintenance_order find_order(const struct account *self, uint64_t now_ms)
{
    const struct host_maintenance *record = self->record;
    if (record->state == MAINTENANCE_UNDRAINING)
        return ORDER_UNDRAIN;
    const bool is_due = self->progress == DRAIN_UNORDERED && now_ms < record->ordered_ms + ORDER_MS;
    if (record->state != MAINTENANCE_DRAINING || !is_due)
        return ORDER_NOTHING;
    return record->despite_drain ? ORDER_FORCED_DRAIN : ORDER_DRAIN;
}

static enum maintenance_order weigh_account(const struct account *self, uint64_t now_ms,
                                            struct host_orders *orders)
{
    const struct host_maintenance *record = self->record;
    const bool has_moved = find_next_state(self, now_ms) != record->state;
    const enum maintenance_order order = self->is_reinstalled && self->only == NULL ? ORDER_DRAIN
                                         : has_moved || self->report->followed != NULL
                                             ? ORDER_NOTHING
                                             : find_order(self, now_ms);
    orders->differs |= has_moved || self->progress != record->progress;
    if (record->state == MAINTENANCE_RETURNING) {
        orders->differs |= is_back(self);
        orders->is_asked |= self->report->seen < record->ordered_index;
    }
    orders->news |= order != ORDER_NOTHING;
    orders->is_asked |= order != ORDER_NOTHING;
    return order;
}

enum maintenance_order maintenance_find_order(const struct store_meta *meta, const struct host *host,
                                              const struct host_artifact *only,
                                              const struct host_report *report, struct host_orders *orders)
{
    if (only != NULL && (meta->level < LEVEL_8 || !host_report_says_all(report)))
        return ORDER_NOTHING;
    const struct account account = read_account(host, only, report);
    return weigh_account(&account, meta->time_ms, orders);
}

bool maintenance_awaits_start(const struct host *host, const struct host_artifact *row)
{
    const struct host_maintenance *self = host_maintenance_of(host, row);
    if (self->state == MAINTENANCE_UNDRAINING && self->progress == DRAIN_FINISHED)
        return true; /* also for files, whose readers have stopped */
    const struct host_artifact *worker = host_find_stopper(host, row);
    return worker != NULL && host_row_awaits_start(worker, self);
}

bool maintenance_has_begun(const struct host_maintenance *self)
{
    return self->state == MAINTENANCE_OUT || (maintenance_is_out(self) && self->progress != DRAIN_UNORDERED);
}
