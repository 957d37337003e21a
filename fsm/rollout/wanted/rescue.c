#include "fsm/rollout/wanted/rescue.h"

#include "fsm/fleet/host_status.h"
#include "fsm/recovered.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"

#define TRY_MS    300000u /* after which a try no longer holds up the others */
#define OUTAGE_MS 180000u /* the patience while the earlier version is down on all other hosts that run it */
#define WAYS_MAX  (EVIDENCE_RAN_MAX + 1)

/* --- which versions --- */

struct ways {
    const struct seats *seats;
    const char *installed;
    struct rescue all[WAYS_MAX];
    size_t count;
};

static const struct wanted_plan *find_decider(const struct seats *seats, const char *version)
{
    return wanted_decider(seats->plans, seats->count, version);
}

static bool has_served_since(const struct wanted_host *is, const char *version, const char *earlier)
{
    for (size_t i = 0; i < is->ran_count; i++)
        if (version_same(is->ran[i], version))
            return text_is_listed(is->ran + i, is->ran_count - i, earlier);
    return false;
}

static bool is_destination(const struct seats *seats, const char *version)
{
    return seats->row != NULL && seats->row->action == HOST_REVERT &&
           version_same(seats->row->version, version);
}

/* An outage after a completed change must not start a version that nobody has ordered. @param its_plan  NULL: it is older than all */
static bool is_forgotten(const struct seats *seats, const struct wanted_plan *its_plan, const char *version)
{
    const uint64_t down_ms = seats->is.down_ms;
    for (const struct wanted_plan *newer = seats->plans;
         newer < (its_plan != NULL ? its_plan : seats->plans + seats->count); newer++)
        if (newer->ran &&
            (newer->phase == PLAN_COMPLETED ? newer->ended_ms < down_ms
                                            : seat_of(seats, newer)->plan->guard.has_completed &&
                                                  (seat_of(seats, newer)->plan->level < LEVEL_8 ||
                                                   !(is_destination(seats, version) ||
                                                     has_served_since(&seats->is, version, newer->version)))))
            return true;
    if (its_plan == NULL || !wanted_taken_back(its_plan))
        return false;
    const struct plan_revert *revert = &seat_of(seats, its_plan)->plan->revert;
    for (size_t i = 0; i < seats->is.ran_count && !version_same(seats->is.ran[i], version); i++) {
        const struct wanted_plan *since = find_decider(seats, seats->is.ran[i]);
        if (since == NULL || (since > its_plan && since->phase == PLAN_COMPLETED))
            return revert->state != REVERT_RUNNING && revert->ended_ms < down_ms;
    }
    return false;
}

/* The immediate pace would stop the host again as soon as it served. */
static bool is_forbidden(const struct plan *plan)
{
    return !plan->budget.may_rescue || plan->budget.is_final || plan->despite_no_rollback ||
           plan->budget.is_paused || (plan_is_withdrawn(plan) && plan->revert.pace == REVERT_IMMEDIATE);
}

static void add_way(struct ways *self, const char *version)
{
    const struct seats *seats = self->seats;
    const struct wanted_plan *to = find_decider(seats, version), *home = find_decider(seats, self->installed);
    const bool is_older = home != NULL && (to == NULL || to > home),
               has_ended = to != NULL && (to->phase == PLAN_ROLLED_BACK || to->phase == PLAN_CANCELLED) &&
                           !to->is_superseded;
    if (version_same(version, self->installed) || version_same(version, HOST_NO_VERSION) ||
        is_forgotten(seats, to, version) || wanted_is_foreign(seats->plans, seats->count, version))
        return;
    if (has_ended ? is_forbidden(seat_of(seats, to)->plan) : !is_older)
        return;     /* a newer version that is still wanted comes as a retry */
    if (is_older && /* nobody has asked for the pause after a recovery, so it keeps no host down */
        ((home->phase == PLAN_PAUSED &&
          !text_same(seat_of(seats, home)->plan->last_reason, RECOVERED_PAUSE)) ||
         home->halted || seat_of(seats, home)->plan->budget.is_paused ||
         wanted_find_barrier(seats->plans, seats->count, self->installed, version) != NULL))
        return;
    self->all[self->count++] = (struct rescue){version, seat_of(seats, is_older ? home : to)->plan, is_older};
}

/* A host that is offline for as long as a version serves never reports it as healthy. But it says if that version kept exiting. */
static bool may_have_served(const struct seats *seats, const struct wanted_plan *plan)
{
    const struct plan *record = seat_of(seats, plan)->plan;
    const bool was_tried = plan->failed_ms != 0 || seat_of(seats, plan)->node.had_offer;
    const bool has_begun = plan->failed_ms != 0 || seat_of(seats, plan)->node.was_cut_short;
    return plan->ran || (has_begun && record->revert.nodes > 0) ||
           (record->level >= LEVEL_8 && was_tried && seats->row != NULL &&
            seats->row->told.facts.failure == FAILURE_CRASH && seats->row->told.failed);
}

/* The newest version that may have served unseen. One that a person has kept is also a way up for hosts that never had it. */
static const char *find_newest_way(const struct seats *seats, const char *installed)
{
    bool is_newest = true;
    for (const struct wanted_plan *plan = seats->plans; plan < seats->plans + seats->count; plan++) {
        if (plan->has && ((is_newest && plan->keeps) || (installed != NULL && may_have_served(seats, plan))))
            return plan->version;
        is_newest &= !plan->has;
    }
    return NULL;
}

static struct ways find_ways(const struct seats *seats, const char *installed)
{
    const struct wanted_host *is = &seats->is;
    struct ways self = {.seats = seats, .installed = installed};
    if (is->by_hand_ms != 0 || is->is_pinned || is->adopted.version != NULL)
        return self;
    const char *newest = find_newest_way(seats, installed);
    if (newest != NULL && !text_is_listed(is->ran, is->ran_count, newest))
        add_way(&self, newest);
    for (size_t i = 0; installed != NULL && i < is->ran_count; i++)
        add_way(&self, is->ran[i]);
    return self;
}

struct rescue rescue_find(const struct seats *seats, const char *installed, uint64_t attempt)
{
    const struct ways ways = find_ways(seats, installed);
    return ways.count > 0 ? ways.all[attempt % ways.count] : (struct rescue){.version = NULL};
}

bool rescue_allows(const struct seats *seats, const char *installed, const char *version)
{
    const struct ways ways = find_ways(seats, installed);
    for (size_t i = 0; i < ways.count; i++)
        if (version_same(ways.all[i].version, version))
            return true;
    return false;
}

/* --- when --- */

bool rescue_is_arrival(const struct plan *plan, const struct host_artifact *row)
{
    return row->evidence.healthy_ms != 0 && row->evidence.ran_count > 1 &&
           version_same(row->evidence.ran[1], plan->artifact.version);
}

struct others {
    const struct plan *plan;
    const char *destination, *way;
    uint64_t now_ms;
    bool has_arrival, has_try, is_way_run;
    uint64_t serving_ms; /* since when the plan's version has served the longest; 0: it serves nowhere */
    uint64_t way_ms;     /* the same for the way */
};

static bool look_at_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct others *self = context;
    if (standing_of(host, row) >= STANDING_SILENT)
        return true;
    self->has_arrival |=
        rescue_is_arrival(self->plan, row) && version_same(row->evidence.ran[0], self->destination);
    self->has_try |= row->lease == LEASE_HELD && self->now_ms < row->lease_ms + TRY_MS;
    if (version_same(host_last_status(row).version, self->way)) {
        self->is_way_run = true;
        self->way_ms = plan_earlier(self->way_ms, row->evidence.healthy_ms);
    }
    if (version_same(row->told.version, self->plan->artifact.version))
        self->serving_ms = plan_earlier(self->serving_ms, row->evidence.healthy_ms);
    return !self->has_try;
}

enum rescue_verdict rescue_judge(struct reader reader, const struct rescue *rescue, const struct seats *seats,
                                 uint64_t now_ms)
{
    const struct plan *plan = rescue->plan;
    struct others others = {.plan = plan,
                            .destination = host_last_status(seats->row).version,
                            .way = rescue->version,
                            .now_ms = now_ms};
    peers_visit(&(struct peers){.reader = reader, .host_id = seats->host.host_id, .plan = plan}, look_at_peer,
                &others);
    const bool is_outage =
        rescue->is_older && !plan_is_withdrawn(plan) && others.is_way_run && others.way_ms == 0;
    /* When an outage ends, this host may pass its next probe too. */
    const bool is_recovering =
        reader_meta(reader)->level >= LEVEL_8 && now_ms < others.way_ms + BUDGET_ANSWER_MS;
    const bool is_due = !others.has_try && !is_recovering &&
                        now_ms >= others.serving_ms + RESCUE_PATIENCE_MS &&
                        seats_moment(reader, now_ms) >= plan->ended_ms + RESCUE_PATIENCE_MS &&
                        standing_is_down_since(&seats->host, seats->row,
                                               now_ms - (is_outage ? OUTAGE_MS : RESCUE_PATIENCE_MS));
    return !is_due ? RESCUE_LATER : others.has_arrival || rescue->is_older ? RESCUE_ALONE : RESCUE_IN_DOUBT;
}
