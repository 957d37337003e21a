#include "fsm/rollout/turns/witness.h"

#include <string.h>

#include "base/semver.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/fleet/older/rates.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/standing.h"

/* Of a peer that serves the artifact, while one of its other workers may be down. */
enum lack { LACK_NONE, LACK_EXCUSED, LACK_AWAITED };

struct census {
    const struct witness_search *search;
    const struct plan *plan; /* that moves the host; NULL: a restart does */
    struct arena *arena;
    uint64_t now_ms, began_ms, peers;
    bool goes_back;            /* the host that would stop */
    enum failing failing;      /* likewise */
    bool has_untried;          /* peers that are down, and have yet to get this plan's offer */
    uint32_t candidates, busy; /* peers that would do if they answered, and once their own turn ends */
    bool is_found;
    enum lack allowed, worst; /* in a witness; among the peers that are none */
    struct witness_names unasked, unasked_busy, down;
    const char *worker;
};

static void add_name(struct witness_names *names, const struct host *host, struct arena *arena)
{
    if (names->count < WITNESS_NAMES_MAX)
        names->ids[names->count++] = arena_printf(arena, "%s", host->host_id);
}

/* An agent before 0.6.0 begins without asking, so an offer counts as a lease until its host asks for one. */
static bool may_stop_unasked(const struct census *self, const struct host_artifact *row)
{
    return host_row_has_offer(row) && !row->holds_offer && !row->gives_way && row->lease != LEASE_ASKING &&
           (self->plan == NULL || row->offered_ms > self->plan->budget.excused_ms);
}

/* A full list may have been cut short. */
static bool may_name(const struct host_told *one, const struct host_told *other)
{
    return one->files ? evidence_is_reader(one, other->name)
                      : one->start_after_count == AGENT_READERS_MAX ||
                            text_is_listed(one->start_after, one->start_after_count, other->name);
}

bool witness_are_strangers(const struct host *host, const struct host_artifact *one,
                           const struct host_artifact *other)
{
    return one != NULL && other != NULL && one != other && !text_same(one->harmed, other->told.name) &&
           !may_name(&one->told, &other->told) && !may_name(&other->told, &one->told) &&
           semver_meets(host->agent_version, ">=0.7.0");
}

/* Does another artifact on the peer hold nothing up? It doesn't if it was down before the change, or takes its own turn during a rollback. */
static bool is_stranger(const struct census *self, const struct host *peer, const struct host_artifact *row,
                        const struct host_artifact *other)
{
    const struct host *host = self->search->host;
    const bool is_at_work = other->lease == LEASE_HELD || evidence_is_switching(other);
    return (is_at_work ? self->goes_back : standing_is_down_since(peer, other, self->began_ms)) &&
           witness_are_strangers(peer, row, other) &&
           witness_are_strangers(host, host_artifact(host, row->told.name),
                                 host_artifact(host, other->told.name));
}

static bool holds_lease(const struct census *self, const struct host *peer, const struct host_artifact *row)
{
    for (size_t i = 0; i < peer->artifact_count; i++)
        if (peer->artifacts[i].lease == LEASE_HELD && !is_stranger(self, peer, row, &peer->artifacts[i]))
            return true;
    return false;
}

/* Is this row of the peer a worker that is down there, and serves on `host`? */
static bool is_lacking(const struct host *host, const struct host *peer, const struct host_artifact *row)
{
    return evidence_has_active_worker(row) && standing_is_down(peer, row) &&
           standing_last(host, host_artifact(host, row->told.name)) == STANDING_UP;
}

/* After a try has failed, further hosts stay behind for a minute before they have theirs. */
static bool are_tries_over(const struct census *self)
{
    const struct plan_budget *budget = &self->plan->budget;
    return budget->failed != NULL && !(budget->wary_ms != 0 && budget->sick_tries < BUDGET_FIRST_TRIES_MAX);
}

/* Once hosts have had their try, a rollback waits neither for a worker that was sick before the release, nor for a neighbour that it
 * hasn't harmed.
 * @param down  `row`, or another worker on the host */
static bool is_left_out(const struct census *self, const struct host *host, const struct host_artifact *row,
                        const struct host_artifact *down)
{
    const struct plan *plan = self->plan;
    const uint64_t despite_ms = self->search->despite_down_ms;
    if (despite_ms != 0 && standing_is_down_since(host, down, despite_ms))
        return true;
    const bool is_bystander = down != row && row->harmed == NULL;
    if (plan == NULL || !plan_is_withdrawn(plan) || host_row_is_changing(row) ||
        !(is_bystander || standing_is_down_since(host, down, plan->stages[0].opened_ms)))
        return false;
    const bool awaits_revert = plan->level >= LEVEL_8 && down == row && row->action != HOST_REVERT &&
                               row->pin == NULL && !row->told.by_hand;
    return (are_tries_over(self) && !awaits_revert) || host_row_has_nothing(row) ||
           !text_same(host_last_status(row).version, plan->artifact.version);
}

static enum lack find_lack(const struct census *self, const struct host *host,
                           const struct host_artifact *row, const char **worker)
{
    enum lack lack = LACK_NONE;
    for (size_t i = 0; i < host->artifact_count && lack != LACK_AWAITED; i++)
        if (is_lacking(self->search->host, host, &host->artifacts[i]) &&
            !is_stranger(self, host, row, &host->artifacts[i])) {
            lack = is_left_out(self, host, row, &host->artifacts[i]) ? LACK_EXCUSED : LACK_AWAITED;
            *worker = host->artifacts[i].told.name;
        }
    return lack;
}

/* Its last worker was failing or down, and this one has had too few requests to show better. */
static bool may_still_fail(const struct census *self, const struct host_artifact *row)
{
    return self->failing == FAILS_FEW && !row->evidence.is_sound && evidence_is_unrated(row, self->now_ms);
}

/* One exit may be the first of a crash loop. */
static bool is_unsteady(const struct host_artifact *row, uint64_t now_ms)
{
    const struct evidence *evidence = &row->evidence;
    return standing_is_shaky(row, now_ms) ||
           (evidence->exited_ms > row->offered_ms && !evidence->recent.has_recycled &&
            now_ms < evidence->exited_ms + BUDGET_ANSWER_MS);
}

static bool is_untried(const struct census *self, const struct host *host, const struct host_artifact *row)
{
    return self->plan != NULL && row->pin == NULL &&
           !text_same(plan_read_order(self->plan, host, row).plan_id, self->plan->plan_id);
}

/* @return whether the peer is no witness for one of these reasons, which only an override or a rollback's haste lifts */
static bool rule_out_peer(struct census *self, const struct host *host, const struct host_artifact *row)
{
    const uint64_t despite_ms = self->search->despite_down_ms, failing_ms = standing_failing_ms(host, row);
    bool is_awaited;
    if (standing_of(host, row) == STANDING_DRAINED) /* also while it reboots, it is known not to serve */
        is_awaited = host_maintenance_of(host, row)->since_ms > despite_ms;
    else if (evidence_is_overdue(host, row, self->now_ms, BUDGET_ANSWER_MS))
        is_awaited = !self->goes_back && despite_ms == 0;
    else if (standing_failing(host, row) > self->failing && !host_row_is_changing(row)) {
        is_awaited = failing_ms > despite_ms && !(self->goes_back && failing_ms <= self->began_ms);
        self->has_untried |= is_untried(self, host, row) && self->plan->level >= LEVEL_8;
    } else
        return false;
    if (is_awaited)
        add_name(&self->down, host, self->arena);
    return true;
}

static bool count_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct census *self = context;
    const bool has_stake = standing_last(host, row) <= STANDING_PARTLY_UP;
    const char *worker = NULL;
    const enum lack lack = has_stake ? find_lack(self, host, row, &worker) : LACK_NONE;
    const bool is_up = has_stake && lack <= self->allowed,
               is_fresh = !host->answers || row->evidence.answered_ms >= self->search->fresh_ms;
    const bool is_busy = holds_lease(self, host, row) ||
                         (is_up && (may_stop_unasked(self, row) || is_unsteady(row, self->now_ms) ||
                                    may_still_fail(self, row)));
    self->peers++;
    if (rule_out_peer(self, host, row))
        return true;
    if (!is_up && !is_busy) {
        self->worst = lack > self->worst ? lack : self->worst;
        if (lack == LACK_AWAITED && self->down.count == 0)
            self->worker = arena_printf(self->arena, "%s", worker);
        if (has_stake ? lack == LACK_AWAITED : !is_left_out(self, host, row, row))
            add_name(&self->down, host, self->arena);
        self->has_untried |= !has_stake && is_untried(self, host, row);
        return true;
    }
    if (!is_fresh && row->evidence.asked == 0)
        add_name(is_busy ? &self->unasked_busy : &self->unasked, host, self->arena);
    self->busy += is_busy;
    self->candidates += !is_busy;
    self->is_found = self->search->fresh_ms == 0 ? is_up : !is_busy && is_fresh;
    return !self->is_found && self->candidates < WITNESS_NAMES_MAX;
}

static bool allows_all_at_once(const struct census *self)
{
    const uint64_t limit = self->search->limit;
    const bool lets_down_first = self->has_untried && self->down.count > 0 &&
                                 self->plan->phase == PLAN_ACTIVE && plan_is_guarded(self->plan) &&
                                 (self->plan->current > 0 || self->plan->level >= LEVEL_8);
    return !lets_down_first && self->candidates < WITNESS_NAMES_MAX && limit > self->peers &&
           (self->plan == NULL || limit >= self->plan->node_count);
}

/* It passes its probe, but serves no one. Hosts that are down still go first. */
static bool has_nothing_to_lose(const struct census *self, uint32_t level)
{
    const struct witness_search *search = self->search;
    const struct host_artifact *row = host_artifact(search->host, peers_artifact(&search->peers));
    return level >= LEVEL_8 && self->failing == FAILS_NEARLY_ALL && row->evidence.has_worker &&
           !self->has_untried && self->candidates + self->busy == 0 &&
           self->now_ms >= row->evidence.failing_ms + BUDGET_ANSWER_MS;
}

struct witness witness_find(const struct witness_search *search, struct arena *arena)
{
    const struct store_meta *meta = reader_meta(search->peers.reader);
    const struct plan *plan = search->peers.restart == NULL ? search->peers.plan : NULL;
    const struct census empty = {
        .search = search,
        .plan = plan,
        .arena = arena,
        .now_ms = meta->time_ms,
        .began_ms = search->began_ms == 0 && plan != NULL ? plan->stages[0].opened_ms : search->began_ms,
        .goes_back = plan != NULL && plan_is_withdrawn(plan),
        .failing =
            standing_failing(search->host, host_artifact(search->host, peers_artifact(&search->peers)))};
    struct census census = empty;
    if (search->limit != 0)
        peers_visit(&search->peers, count_peer, &census);
    if (census.candidates + census.busy == 0 &&
        census.worst == LACK_EXCUSED) { /* the artifact itself still needs a witness */
        census = empty;
        census.allowed = LACK_EXCUSED;
        peers_visit(&search->peers, count_peer, &census);
    }
    if (census.is_found || allows_all_at_once(&census) || has_nothing_to_lose(&census, meta->level))
        return (struct witness){.verdict = WITNESS_FOUND};
    if (census.candidates + census.busy == 0)
        return (struct witness){.verdict = census.down.count > 0 ? WITNESS_MISSING : WITNESS_FOUND,
                                .down = census.down,
                                .worker = census.worker};
    /* A busy peer is asked only to learn whether its machine is still there. */
    return (struct witness){.verdict = WITNESS_AWAITED,
                            .unasked = census.candidates > 0 ? census.unasked : census.unasked_busy};
}

/* --- for a drain --- */

struct standby_search {
    struct witness_standby found;
    struct arena *arena;
    uint64_t now_ms;
    uint32_t level;
};

static bool try_standby(void *context, const struct host *host, const struct host_artifact *row)
{
    struct standby_search *self = context;
    const bool is_fresh = !host->answers || row->evidence.answered_ms + WITNESS_FRESH_MS >= self->now_ms;
    if (self->found.some_peer == NULL)
        self->found.some_peer = arena_printf(self->arena, "%s", host->host_id);
    if (standing_last(host, row) > STANDING_PARTLY_UP ||
        (is_fresh && older_has_failed_lately(row, self->level)) || standing_failing_ms(host, row) != 0 ||
        evidence_is_overdue(host, row, self->now_ms, BUDGET_ANSWER_MS))
        return true;
    const bool is_unrated = evidence_is_unrated(row, self->now_ms);
    self->found.verdict = is_fresh && !is_unrated ? WITNESS_FOUND : WITNESS_AWAITED;
    if (!is_fresh && row->evidence.asked == 0)
        self->found.unasked = arena_printf(self->arena, "%s", host->host_id);
    return is_fresh && is_unrated; /* another peer may have a rate */
}

struct witness_standby witness_find_standby(const struct peers *peers, struct arena *arena)
{
    const struct store_meta *meta = reader_meta(peers->reader);
    struct standby_search search = {{.verdict = WITNESS_MISSING}, arena, meta->time_ms, meta->level};
    peers_visit(peers, try_standby, &search);
    return search.found;
}
