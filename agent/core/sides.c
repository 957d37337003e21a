#include "agent/core/sides.h"

#include "agent/core/steps.h"
#include "base/amount.h"

/* --- what the spare is good for --- */

static bool has_spare(const struct unit_core *self)
{
    return self->sides.spare.sha256[0] != '\0';
}

bool sides_hold(const struct unit_core *self, const struct release *release, const char *revision)
{
    const struct keeper_status *spare = &self->sides.spare;
    return spare->worker > 0 && self->sides.past == SPARE_HAS_SERVED &&
           strcmp(spare->sha256, release->sha256) == 0 && revisions_are_same(spare->revision, revision);
}

static bool is_way_back(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    const struct revisions *revisions = &self->revisions;
    const struct release *previous = &journal->kept[1];
    if (!journal->goes_back && !previous->was_rolled_back && sides_hold(self, previous, revisions->current))
        return true;
    return revisions->turn[0] && !revisions_are_same(revisions->fallback, revisions->current) &&
           sides_hold(self, &journal->now, revisions->fallback);
}

/* --- whether the new worker can start beside the old one --- */

static bool has_ports(const struct version_traits *traits)
{
    return traits->ports[0] != 0;
}

/** A restart loads only one version. */
static const char *find_conflict(const struct unit_core *self)
{
    const struct version_traits *other = self->journal.step == STEP_RESTING ? &self->loaded : &self->other;
    if (!has_ports(&self->loaded) || memcmp(self->loaded.ports, other->ports, sizeof other->ports) != 0)
        return "the two versions don't have the same `ports`";
    return self->journal.step != STEP_RESTING && self->journal.is_one_way ? "the switch crosses `no_rollback`"
                                                                          : NULL;
}

bool sides_may_have_users(const struct unit_core *self, uint64_t now_ms)
{
    const struct unit_report *report = &self->report;
    const struct keeper_status *worker = &report->worker;
    const bool awaits_first_pass = worker->worker > 0 && worker->exits == 0 &&
                                   report->failed_ms < worker->began_ms &&
                                   now_ms < worker->began_ms + self->loaded.start_ms;
    return report->owes_undrain || (awaits_first_pass && !report->well);
}

/** An earlier spare makes room for the new worker. */
static const char *find_obstacle(const struct unit_core *self, const struct unit_event *event,
                                 bool is_serving)
{
    if (!is_serving || (self->sides.spare_has_users && has_spare(self)))
        return "the running worker didn't serve, or had to go at once";
    return self->sides.spare.worker == 0 && event->free_mb < self->report.sample.memory_mb
               ? "less memory was available than the running worker used"
               : NULL;
}

void sides_choose(struct unit_core *self, const struct unit_event *event, bool is_serving, bool is_held)
{
    const char *conflict = find_conflict(self),
               *obstacle = conflict != NULL || is_held ? conflict : find_obstacle(self, event, is_serving);
    const bool may_matter = self->journal.step == STEP_RESTING
                                ? has_ports(&self->loaded)
                                : (has_ports(&self->loaded) || has_ports(&self->other)) &&
                                      self->journal.now.version[0] && self->journal.next.version[0];
    self->journal.is_beside = self->sides.was_beside = obstacle == NULL;
    self->sides.is_reusing = is_held && obstacle == NULL;
    self->sides.obstacle = may_matter ? obstacle : NULL;
}

/* --- the steps --- */

static uint64_t find_grace_ms(const struct unit_core *self)
{
    return self->sides.skips_grace || self->sides.past == SPARE_IS_UNUSED
               ? 0
               : amount_max(self->sides.grace_ms, self->loaded.stop_ms);
}

void sides_direct(const struct unit_core *self, const struct unit_event *event, struct unit_action *action)
{
    const struct sides *sides = &self->sides;
    const bool is_aside = self->journal.is_beside || self->state == STATE_RETIRING;
    action->is_second = self->journal.is_second != is_aside;
    action->reuses = sides->is_reusing;
    if (action->kind != ACTION_STOP)
        return;
    action->only_signals = self->state == STATE_RETIRING && sides->signalled_ms == 0;
    action->stops_both = !is_aside && (self->state == STATE_LEAVE_STOPPING || find_conflict(self) != NULL ||
                                       sides->past == SPARE_IS_UNUSED);
    if (is_aside && has_spare(self) && sides->routed_ms != 0) /* let the spare finish its last requests */
        action->delay_ms = amount_above(sides->routed_ms + find_grace_ms(self), event->now_ms);
}

void sides_note_stop(struct unit_core *self)
{
    struct sides *sides = &self->sides;
    sides->is_reusing = false;
    sides->signalled_ms = 0;
    if (self->journal.is_beside) {
        sides->past = SPARE_IS_UNUSED;
        sides->spare_has_users = false;
        return;
    }
    sides->routed_ms = 0;
    if (self->loaded.is_readable && !has_ports(&self->loaded))
        self->journal.is_second = false;
}

/** A reused spare is checked only once. If it isn't up then, a fresh worker replaces it. */
bool sides_find_it_stale(const struct unit_core *self, const struct unit_event *event)
{
    const struct keeper_status *worker = &event->look.worker;
    return self->sides.is_reusing &&
           (worker->worker == 0 || !event->probe.passed || event->probe.failures > 0 ||
            !revisions_are_same(worker->revision, self->revisions.current));
}

void sides_flip(struct unit_core *self, const struct release *left)
{
    struct journal *journal = &self->journal;
    struct sides *sides = &self->sides;
    journal->is_second = !journal->is_second;
    journal->is_beside = false;
    journal->drainer = *left;
    sides->past = sides->is_reusing ? SPARE_WAS_LEFT : SPARE_HAS_SERVED;
    sides->skips_grace = journal->step == STEP_SWITCHING && journal->is_immediate;
    sides->grace_ms = journal->step == STEP_SWITCHING ? self->other.stop_ms : self->loaded.stop_ms;
    sides->spare_has_users = !sides->spare_has_users;
    sides->routed_ms = 0;
    self->loaded.is_kept = true;
}

/* --- at rest --- */

void sides_owe_route(struct unit_core *self, const struct unit_event *event)
{
    if (has_ports(&event->loaded) && self->sides.routed_ms == 0 && !journal_is_drained(&self->journal))
        self->journal.drainer = self->journal.now;
}

bool sides_owe_first_port(const struct unit_core *self)
{
    return has_ports(&self->other) && !has_ports(&self->loaded);
}

static uint64_t find_stay_ms(const struct unit_core *self)
{
    return amount_max(find_grace_ms(self), is_way_back(self) ? self->loaded.warm_ms : 0);
}

/** A spare that is kept for a rollback also stays while the cluster may still ask for it, or while the
 * worker in use is down. */
bool sides_must_retire(const struct unit_core *self, const struct unit_event *event)
{
    const struct sides *sides = &self->sides;
    const bool is_unproven = self->journal.is_canary || self->revisions.is_canary || !self->report.well;
    if (event->wishes->is_stopping)
        return false;
    if (sides->signalled_ms != 0)
        return !has_spare(self) || event->now_ms >= sides->signalled_ms + 2 * self->loaded.stop_ms;
    return has_spare(self) &&
           (sides->past == SPARE_IS_UNUSED ||
            (sides->routed_ms != 0 && event->now_ms >= sides->routed_ms + find_stay_ms(self) &&
             !(is_unproven && is_way_back(self))));
}

/** The spare is only signalled at first, and cleaned up later, so that the worker in use stays watched. */
enum unit_state after_retiring(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_error("unit", "the spare can't be stopped", "artifact=%s why=\"%s\"", self->report.name,
                  event->error.message);
    self->needs_sweep |= self->sides.signalled_ms != 0;
    self->sides.signalled_ms = self->sides.signalled_ms == 0 ? event->now_ms : 0;
    self->sides.past = SPARE_IS_UNUSED;
    return STATE_RESTING;
}

static const char *name_spare(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    for (size_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        if (strcmp(journal->kept[i].sha256, self->sides.spare.sha256) == 0)
            return journal->kept[i].version;
    return strcmp(journal->next.sha256, self->sides.spare.sha256) == 0 ? journal->next.version : "unknown";
}

void sides_note_report(struct unit_core *self)
{
    const struct sides *sides = &self->sides;
    struct spare_report *told = &self->report.spare, now = {.worker = 0};
    if (has_spare(self) && sides->past != SPARE_IS_UNUSED) {
        now = (struct spare_report){
            .worker = sides->spare.worker,
            .is_way_back = is_way_back(self),
            .until_ms = sides->routed_ms != 0 ? sides->routed_wall_ms + find_stay_ms(self) : 0};
        SET_TEXT(now.version, "%s", name_spare(self));
    }
    self->has_news |= now.until_ms != told->until_ms || strcmp(now.version, told->version) != 0;
    *told = now;
    self->has_news |= self->report.stopped_first != sides->obstacle;
    self->report.stopped_first = sides->obstacle;
    self->report.port = self->loaded.ports[self->journal.is_second];
    self->report.other_port = self->loaded.ports[!self->journal.is_second];
}
