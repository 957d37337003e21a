#include "agent/core/revisions.h"

#include "agent/core/steps.h"
#include "base/amount.h"

#define LIMIT_MAX_BPS    5000u
#define LIMIT_MARGIN_BPS 100u
#define FAILING_BPS      2000u /* where FAILS_MANY begins */
#define ERRORS_TO_SPARE  5u

static void set_id(char place[REVISION_ID_BYTES], const char *id)
{
    char copy[REVISION_ID_BYTES];
    SET_TEXT(copy, "%s", revisions_are_same(id, NULL) ? "" : id);
    memcpy(place, copy, sizeof copy);
}

/* The one that the worker runs stays on disk, since its output must be masked. Those of another scope go. */
static void put_in_force(struct unit_core *self, const char *id, const char *leaving)
{
    struct revisions *own = &self->revisions;
    char kept[REVISION_ID_BYTES];
    set_id(kept, revisions_are_same(leaving, id) ? own->previous : leaving);
    set_id(own->current, id);
    set_id(own->previous, revisions_share_scope(kept, own->current) ? kept : NULL);
    own->is_pending = false;
}

static const char *find_running(const struct unit_core *self)
{
    const struct keeper_status *worker = &self->report.worker;
    const bool is_older =
        worker->started_ms != 0 && revisions_are_same(worker->revision, self->revisions.previous);
    return is_older ? self->revisions.previous : self->revisions.current;
}

bool revision_is_on_trial(const struct unit_core *self)
{
    return restart_is_open(&self->restart.record) &&
           strcmp(self->revisions.turn, self->restart.record.order.id) == 0;
}

void revision_note_report(struct unit_core *self)
{
    struct unit_report *report = &self->report;
    const bool is_behind = report->worker.started_ms != 0 &&
                           !revisions_are_same(report->worker.revision, self->revisions.current);
    self->has_news |=
        is_behind != report->is_behind || strcmp(report->revision, self->revisions.current) != 0;
    report->is_behind = is_behind;
    memcpy(report->revision, self->revisions.current, sizeof report->revision);
}

static void note_fault(struct unit_core *self, const char *text)
{
    char fault[REVISION_FAULT_BYTES];
    SET_TEXT(fault, "%s", text);
    utf8_mend(fault);
    self->has_news |= strcmp(fault, self->report.revision_fault) != 0;
    memcpy(self->report.revision_fault, fault, sizeof fault);
}

/* --- outside a turn --- */

bool revision_is_wished(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct revision_wish *wish = &wishes->revision;
    return wish->id[0] && wish->answer != self->revision_answer &&
           !revisions_are_same(wish->id, self->revisions.current);
}

/* A change that is resumed completes without the host that failed. Outside a turn, that host would have no way back. */
static bool has_failed_here(const struct revisions *own, const char *id)
{
    return own->failure[0] && !own->was_down && own->next[0] && revisions_are_same(own->next, id);
}

bool revision_take_wish(struct unit_core *self, const struct unit_wishes *wishes)
{
    struct revisions *own = &self->revisions;
    if (!wishes->revision.id[0])
        note_fault(self, "");
    if (!revision_is_wished(self, wishes))
        return false;
    self->revision_answer = wishes->revision.answer;
    if (has_failed_here(own, wishes->revision.id)) {
        note_fault(self, "the current settings have failed here, so it keeps its earlier ones; autonomy "
                         "settings apply tries again");
        return false;
    }
    put_in_force(self, wishes->revision.id, find_running(self));
    own->next[0] = own->fallback[0] = '\0';
    if (!revision_is_on_trial(self))
        own->turn[0] = '\0';
    else if (!own->failure[0])
        SET_TEXT(own->failure, "the cluster has withdrawn the change");
    return true;
}

enum unit_state after_taking_settings(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_error("unit", "settings can't be taken", "artifact=%s why=\"%s\"", self->report.name,
                  event->error.message);
    else
        log_info("unit", "the next worker gets other settings", "artifact=%s revision=%s", self->report.name,
                 revision_or_none(self->revisions.current));
    note_fault(self, has_failed(event) ? event->error.message : "");
    return self->report.absence == ABSENCE_OUT ? STATE_AWAY : STATE_RESTING;
}

/* --- in a turn --- */

/* Twice the old rate and one point, as for a release. A worker that is down has no rate, so the new one must only not count as failing. */
static uint64_t find_error_limit_bps(const struct unit_report *report)
{
    const struct worker_counts *old = &report->sample.counted;
    if (!report->well || old->requests == 0)
        return FAILING_BPS;
    const uint64_t rate_bps = 10000 * amount_min(old->errors, old->requests) / old->requests;
    return report->failing != FAILS_FEW ? LIMIT_MAX_BPS
                                        : amount_min(2 * rate_bps + LIMIT_MARGIN_BPS, LIMIT_MAX_BPS);
}

/* A turn that replaces an open one inherits its way back, since the revision in force has proven nothing. */
bool revision_plan_turn(struct unit_core *self)
{
    struct revisions *own = &self->revisions;
    const struct restart_order *order = &self->restart.asked;
    const bool inherits = revision_is_on_trial(self) && !own->is_pending && !own->failure[0];
    if (!order->revision[0] && !inherits)
        return false;
    if (!inherits) {
        set_id(own->fallback, find_running(self));
        own->was_down = !self->report.well;
        own->error_limit_bps = find_error_limit_bps(&self->report);
    }
    set_id(own->next, order->revision[0] ? order->revision : own->current);
    SET_TEXT(own->turn, "%s", order->id);
    own->is_pending = true;
    own->failure[0] = '\0';
    return true;
}

bool revision_swap(struct unit_core *self)
{
    if (!revision_is_on_trial(self) || !self->revisions.is_pending)
        return false;
    put_in_force(self, self->revisions.next, self->revisions.current);
    return true;
}

bool revision_return(struct unit_core *self, const char *failure)
{
    struct revisions *own = &self->revisions;
    if (!revision_is_on_trial(self) || own->is_pending || own->failure[0] ||
        revisions_are_same(own->current, own->fallback))
        return false;
    log_warn("unit", "the worker returns to its earlier settings", "artifact=%s why=\"%s\"",
             self->report.name, failure);
    put_in_force(self, own->fallback, own->current);
    SET_TEXT(own->failure, "%s", failure);
    utf8_mend(own->failure);
    return true;
}

bool revision_causes_errors(const struct unit_core *self)
{
    const struct worker_counts *counted = &self->report.sample.counted;
    const uint64_t limit_bps = self->revisions.error_limit_bps;
    const enum failing too_many =
        limit_bps <= FAILING_BPS ? FAILS_MANY : FAILS_NEARLY_ALL; /* lately, however long it did well */
    return revision_is_on_trial(self) &&
           (self->report.failing >= too_many ||
            counted->errors >= limit_bps * counted->requests / 10000 + ERRORS_TO_SPARE);
}
