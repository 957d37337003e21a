/* Which host gets the next turn in a guarded plan, and what its failure or silence means.
 *
 * A host is called before it is offered anything: it must answer a question. So a host that goes silent afterwards was there when
 * it got the version, and one that was gone already is passed over. */
#include <inttypes.h>
#include <string.h>

#include "base/amount.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_guess.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/seat.h"

#define CALL_MS      15000u  /* for an answer to a call */
#define LOOK_MS      10000u  /* between two looks at the canary */
#define JUST_BACK_MS 120000u /* in which a restarted worker makes a poor baseline */
#define DEFER_MIN_MS 300000u /* while the plan waits for that host, so that its stall shows */
#define OUTAGE_MS                                                                                            \
    10000u /* after which the first host would have reported an outage too, and a new version has a rate */
#define RESTART_PAUSE_MS 35000u /* in which a keeper starts a crashing worker again */
#define DAY_MS           86400000u
#define DETAIL_BYTES     512u /* of a host's own words, in the reason for a rollback */

/* --- turns --- */

static const struct evidence *evidence_of(const struct seats *seats)
{
    static const struct evidence none;
    return seats->row != NULL ? &seats->row->evidence : &none;
}

static bool comes_and_goes(const struct apply *apply, const struct host *host)
{
    return host->returned_ms != 0 && apply->time_ms < host->returned_ms + DAY_MS;
}

bool guard_host_is_available(const struct apply *apply, const struct seats *seats, const struct seat *seat)
{
    const struct evidence *evidence = evidence_of(seats);
    const struct plan_guard *guard = &seat->plan->guard;
    if (guard->spec.skip_promote && guard->canary != NULL &&
        !version_same(guard->canary, seats->host.host_id))
        return false; /* a rehearsal doesn't replace a canary that it has lost */
    if (seat->plan->current == 0 && !guard_allows_canary(seat->plan, &seats->host))
        return false;
    return seats->host.silent_ms == 0 && !seats->host.is_overdue && seats->host.twin_ms == 0 &&
           !maintenance_awaits_start(&seats->host, seats->row) &&
           (!plan_stages_flags(seat->plan) || plan_flags_admits(seat->plan, &seats->host)) &&
           seat->node.deferred_ms <= apply->time_ms &&
           (evidence->asked == 0 || apply->time_ms < evidence->asked_ms + CALL_MS);
}

/* Before a host has a flag change, only the plan knows its readers. */
static const struct host_artifact *find_judged(const struct seats *seats, const struct plan *plan,
                                               struct host_artifact *change)
{
    *change = (struct host_artifact){.told = {.files = true,
                                              .is_reversible = true,
                                              .readers = plan->flags.readers,
                                              .reader_count = plan->flags.reader_count}};
    return plan_stages_flags(plan) ? change : seats->row;
}

static void count_requests(const struct seats *seats, const struct plan *plan, struct monitor_counts *sum)
{
    struct host_artifact change;
    (void)evidence_count_requests(&seats->host, find_judged(seats, plan, &change), sum);
}

static bool is_stranded(const struct seats *seats)
{
    return seats->is.on != NULL &&
           wanted_find_barrier(seats->plans, seats->count, seats->is.on, HOST_NO_VERSION) != NULL &&
           wanted_adrift(seats->plans, seats->count, &seats->is);
}

static bool has_failed_beside(const struct host_artifact *row)
{
    return row->told.is_beside && (row->start.given_ms > row->offered_ms
                                       ? row->start.has_ended && row->start.outcome != HOST_RESTARTED
                                       : row->told.facts.failure == FAILURE_START);
}

/* It has no worker to show that if its first version has failed or was taken back. An old worker that runs on hides it too. */
static bool may_be_broken(const struct seats *seats)
{
    const struct host_artifact *row = seats->row;
    return row != NULL &&
           (row->evidence.down_ms != 0 || has_failed_beside(row) ||
            (host_row_has_nothing(row) && row->offer_id != NULL && !host_name_is_staged(row->told.name)));
}

/* An agent proves nothing on a host without workers. */
static bool is_idle_agent(const struct seats *seats)
{
    for (size_t i = 0; i < seats->host.artifact_count; i++)
        if (evidence_has_active_worker(&seats->host.artifacts[i]))
            return false;
    return seats->row != NULL && host_row_is_agent(&seats->host, seats->row);
}

/* In which search for a canary the host is good enough. */
static uint64_t rank_canary(const struct apply *apply, const struct seats *seats, const struct plan *plan)
{
    struct monitor_counts counted = {0};
    if (is_stranded(seats) && !evidence_is_switching(seats->row))
        return 0; /* it is stranded on a bad version, so a bad fix costs no second host */
    bool is_calm =
        !comes_and_goes(apply, &seats->host) && (!plan->guard.spec.has_compare || seats->is.on != NULL);
    is_calm &= !may_be_broken(seats) && !(plan->level >= LEVEL_8 && is_idle_agent(seats)) &&
               (plan_orders_starts(plan) ? !settings_have_failed(seats->row, plan->start.way_back)
                                         : seats_find_unproven_settings(seats) == NULL);
    for (size_t i = 0; i < seats->host.artifact_count; i++)
        is_calm &= (!host_name_is_staged(seats->host.artifacts[i].told.name) ||
                    &seats->host.artifacts[i] == seats->row) &&
                   !evidence_is_switching(&seats->host.artifacts[i]) &&
                   !evidence_is_failing(&seats->host.artifacts[i], apply->time_ms);
    count_requests(seats, plan, &counted);
    return !is_calm ? 3 : counted.requests == 0 ? 2 : 1;
}

static void set_called(struct apply *apply, struct seat *seat, bool called)
{
    struct plan *plan = seat->plan;
    if (seat->node.state != NODE_PENDING)
        plan_node_count(apply, plan, &seat->node, NODE_PENDING);
    plan_node_restage(apply, plan, &seat->node,
                      called && !plan->start.is_cure ? plan->current : plan->stage_count - 1);
    plan_node_set_called(plan, &seat->node, called);
    seat->node.answers = seat->changed = true;
}

/* A cross-check takes the canary to exactly the version that it ran, or nowhere. */
void guard_check_way_back(struct seats *seats, struct seat *seat)
{
    struct signs *signs = &seat->plan->guard.score.detail.signs;
    const struct host_artifact *row = seats->row;
    if (!guard_sends_back(seat->plan, seats->host.host_id) || plan_stages_flags(seat->plan))
        return;
    seat->changed = true;
    const struct wanted wanted = wanted_version(seats->plans, seats->count, &seats->is, false);
    if (row != NULL && version_same(wanted.version, signs->old_version) &&
        host_end_of(row, &row->told) != HOST_GAVE_UP) {
        seat->node.version = seats->is.on;
        seat->node.detail = "it runs the old version for a cross-check";
        return;
    }
    signs->cross_check = CROSS_ABANDONED;
    seat_look(seats, seat);
}

void guard_defer_host(const struct slots *slots, struct seat *seat)
{
    struct apply *apply = slots->apply;
    struct seats *seats = slots->seats;
    if (seat->plan->budget.despite_window && seat->node.deferred_ms != 0 && seats->row != NULL &&
        seats->row->offered_ms < seat->plan->retried_ms) {
        seat->node.deferred_ms = 0;
        seat->changed = true;
    }
    if (seat->node.state != NODE_OFFERED || seat->node.ran || seats->row == NULL ||
        (host_waits(seats->row) == NULL && slots->yielded != seat))
        return;
    set_called(apply, seat, false);
    if (seat->plan->guard.spec.skip_promote && !seat->plan->guard.has_started)
        seat->plan->guard.canary = NULL;
    const uint64_t prove_ms = seat->plan->guard.spec.prove_seconds * 1000;
    if (slots->yielded != seat)
        seat->node.deferred_ms =
            apply->time_ms +
            (seat->plan->budget.spared != NULL && prove_ms < DEFER_MIN_MS ? DEFER_MIN_MS : prove_ms);
    seat_look(seats, seat);
}

/* The score of an earlier plan that got no further than this canary, if the host still runs that version, or has only just left it. */
static const struct release_score *find_earlier_trial(const struct seats *seats, const struct plan *plan)
{
    for (size_t i = 0; i < seats->count && seats->row != NULL; i++) {
        const struct plan *other = seats->all[i].plan;
        const struct signs *signs = &other->guard.score.detail.signs;
        if (other == plan || !plans_are_of_one_kind(other, plan) || other->current > 0 ||
            !version_same(signs->host, seats->host.host_id))
            continue;
        const uint64_t known_ms = seats->row->evidence.recent.usage.ms;
        const bool is_just_back = version_same(seats->is.on, signs->old_version) &&
                                  known_ms < signs->baseline.usage.ms &&
                                  seats->row->offered_ms + JUST_BACK_MS > plan->stages[0].opened_ms;
        const struct wanted_plan *decider = wanted_decider(seats->plans, seats->count, seats->is.on);
        if (is_just_back || decider == &seats->plans[i])
            return &other->guard.score;
    }
    return NULL;
}

static void inherit_baseline(const struct apply *apply, const struct release_score *earlier,
                             struct plan *plan)
{
    const struct signs *signs = &earlier->detail.signs;
    struct release_score *score = &plan->guard.score;
    if (!score->detail.has_inherited && release_score_admit(score, signs->baseline.definitions)) {
        monitor_counts_add(&score->before, earlier->before);
        usage_extend(&score->detail.recent, &signs->baseline.usage);
    }
    score->detail.has_inherited = true;
    if (plan->current == 0 && signs->old_version != NULL &&
        !version_same(plan->artifact.version, HOST_NO_VERSION))
        score->detail.signs =
            (struct signs){.host = arena_printf(plan->arena, "%s", signs->host),
                           .old_version = arena_printf(plan->arena, "%s", signs->old_version),
                           .new_version = plan->artifact.version,
                           .baseline = signs->baseline,
                           .has_readers = signs->has_readers,
                           .neighbours = signs->neighbours,
                           .step_ms = apply->time_ms};
}

/* A flag change may have several canaries. The first one whose readers have served keeps the signs. */
static bool has_signs_elsewhere(const struct plan *plan, const char *host_id)
{
    const struct signs *signs = &plan->guard.score.detail.signs;
    for (size_t i = 0; i < plan->flags.canary_count; i++)
        if (version_same(plan->flags.canaries[i].host_id, signs->host))
            return !version_same(signs->host, host_id) &&
                   signs->baseline.usage.requests >= USAGE_REQUESTS_MIN;
    return false;
}

/* Such errors would excuse the change long after the outage has ended. The peers give the baseline instead. */
static bool shares_outage(struct apply *apply, const struct seats *seats, const struct plan *plan)
{
    const enum failing failing = standing_failing(&seats->host, seats->row);
    const struct peers peers = {.reader = apply_reader(apply), .host_id = seats->host.host_id, .plan = plan};
    if (plan->level < LEVEL_8 || failing == FAILS_FEW)
        return false;
    const struct peer_rates rates = peers_find_rates(&peers, NULL, FAILS_MANY);
    return rates.any_is_up && !rates.any_does_better;
}

/* Neither a withdrawn version nor one that has yet to pass its canary is a baseline. */
static void take_baseline(struct apply *apply, const struct seats *seats, struct plan *plan, bool is_first)
{
    struct release_detail *detail = &plan->guard.score.detail;
    struct host_artifact change;
    const struct host_artifact *row = find_judged(seats, plan, &change);
    const bool gets_signs =
        is_first && plan_kind(plan)->has_signs && !has_signs_elsewhere(plan, seats->host.host_id);
    if (gets_signs)
        detail->signs = (struct signs){.host = NULL};
    const struct release_score *earlier = detail->applies ? find_earlier_trial(seats, plan) : NULL;
    if (earlier != NULL)
        inherit_baseline(apply, earlier, plan);
    if (earlier != NULL || row == NULL ||
        (detail->applies && seats->is.on != NULL && wanted_adrift(seats->plans, seats->count, &seats->is)))
        return;
    const struct baseline baseline = evidence_find_baseline(&seats->host, row);
    const bool is_alike = release_score_admit(&plan->guard.score, baseline.definitions) &&
                          !(is_first && shares_outage(apply, seats, plan));
    if (is_alike)
        count_requests(seats, plan, &plan->guard.score.before);
    if (!detail->applies)
        return;
    if (is_alike)
        usage_extend(&detail->recent, &baseline.usage);
    if (!gets_signs || (baseline.usage.ms == 0 && plan->guard.spec.prometheus.errors == NULL) ||
        version_same(plan->artifact.version, HOST_NO_VERSION))
        return;
    const struct plan_kind *kind = plan_kind(plan);
    const char *old = plan_stages_flags(plan)  ? SIGNS_STORED_FLAGS
                      : kind->old_name != NULL ? kind->old_name
                                               : seats->is.on;
    detail->signs = (struct signs){.host = arena_printf(plan->arena, "%s", seats->host.host_id),
                                   .old_version = old != NULL ? arena_printf(plan->arena, "%s", old) : NULL,
                                   .new_version = old == NULL              ? NULL
                                                  : kind->new_name != NULL ? kind->new_name
                                                                           : plan->artifact.version,
                                   .baseline = baseline,
                                   .has_readers = !row->evidence.has_worker,
                                   .neighbours = evidence_count_neighbours(
                                       &seats->host, row, apply->time_ms, plan->monitor.settings.interval_ms),
                                   .step_ms = apply->time_ms};
}

static void begin_turn(struct apply *apply, const struct seats *seats, const struct seat *seat)
{
    struct plan *plan = seat->plan;
    const bool is_first = plan->current == 0 && seat->node.stage == 0;
    take_baseline(apply, seats, plan, is_first);
    if (!is_first)
        return;
    if (plan_stages_flags(plan))
        plan_flags_add_canary(plan, &seats->host);
    plan->guard.canary = arena_printf(plan->arena, "%s", seats->host.host_id);
    plan->guard.look_ms = apply->time_ms + LOOK_MS;
    plan->guard.misses = 0;
}

/* After an outage, a host may look broken for this long after the first host has recovered. */
static uint64_t find_lag_ms(const struct seats *seats, const struct plan *plan)
{
    if (plan->start.has_faltered)
        return RESTART_PAUSE_MS;
    const enum failing failing = standing_failing(&seats->host, seats->row);
    return standing_last(&seats->host, seats->row) != STANDING_UP ? 0
           : failing == FAILS_NEARLY_ALL                          ? RATE_WINDOW_MS / 3
                                                                  : RATE_WINDOW_MS;
}

uint64_t guard_find_hurry_ms(const struct seats *seats, const struct plan *plan)
{
    const uint64_t since_ms =
        plan_earlier(seats->row->evidence.down_ms, standing_failing_ms(&seats->host, seats->row));
    const uint64_t newest_ms = amount_max(since_ms, seats->row->offered_ms);
    return since_ms == 0 ? 0
                         : amount_max(newest_ms > plan->created_ms ? newest_ms + OUTAGE_MS : 0,
                                      plan->start.cured_ms + find_lag_ms(seats, plan));
}

/* Hosts that only fail their requests go first. One that is down may have a fault of its own, and then keeps its place for minutes.
 * But if it is down because of us, its slot would hold them up. */
bool guard_hurries_host(const struct slots *slots, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (!plan_kind(plan)->hurries_repairs || !plan->start.is_cure ||
        evidence_is_switching(slots->seats->row) ||
        (plan->start.cured_on != NULL &&
         !version_same(plan->start.cured_on, host_last_status(slots->seats->row).version)) ||
        slots->apply->time_ms < guard_find_hurry_ms(slots->seats, plan))
        return false;
    const bool has_slot = slots->holder != NULL && slots->holder->node.budget.slot == SLOT_DOWN;
    return start_host_needs_repair(slots->seats, plan) ||
           ((plan->start.marks[START_MARK_FAILING] == 0 || has_slot) &&
            (start_host_is_hopeless(slots->seats) || slots_find_claim(slots, seat) != CLAIM_SERVING));
}

/* A host that is down makes a poor canary, but may be the only one that the budget allows. */
static bool may_call(struct slots *slots, struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (guard_hurries_host(slots, seat))
        return slots_admit(slots, seat, guard_room(plan) + guard_room_for_repairs(plan) > 0);
    const bool has_place = guard_room(plan) > 0;
    if (has_place && plan->current == 0 &&
        rank_canary(slots->apply, slots->seats, plan) > plan->guard.searches &&
        (slots_find_claim(slots, seat) == CLAIM_SERVING || plan->budget.is_surveying ||
         budget_room(plan, seat->node.stage, CLAIM_SERVING) > 0))
        return plan->budget.is_surveying && slots_admit(slots, seat, false);
    return slots_admit(slots, seat, has_place);
}

bool guard_call_host(struct slots *slots, struct seat *seat)
{
    struct apply *apply = slots->apply;
    const struct seats *seats = slots->seats;
    const struct evidence *evidence = evidence_of(seats);
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    if (!guard_host_is_available(apply, seats, seat) || plan->guard.harm != NULL) {
        if (node->called || node->state != NODE_PENDING)
            set_called(apply, seat, false);
        seat->changed |= plan_proof_set_timer(apply, plan, node,
                                              node->deferred_ms > apply->time_ms ? node->deferred_ms : 0);
        return false;
    }
    if (node->called && evidence->asked == 0) {
        const bool is_admitted = slots_admit(slots, seat, true);
        if (is_admitted)
            begin_turn(apply, seats, seat);
        else
            set_called(apply, seat, false);
        return is_admitted;
    }
    if (!node->called && !may_call(slots, seat))
        return false;
    if (evidence->asked == 0)
        evidence_ask(apply, node->node_id, plan->artifact.name);
    set_called(apply, seat, true);
    (void)plan_proof_set_timer(apply, plan, node,
                               (evidence->asked == 0 ? apply->time_ms : evidence->asked_ms) + CALL_MS);
    return false;
}

/* --- harm --- */

static struct peers find_peers(struct apply *apply, const struct seat *seat)
{
    return (struct peers){.reader = apply_reader(apply), .host_id = seat->node.node_id, .plan = seat->plan};
}

const char *guard_find_harm(struct apply *apply, const struct seats *seats, const struct seat *seat)
{
    const struct peers peers = find_peers(apply, seat);
    if (!seats_blame(seats, seat))
        return NULL;
    const char *harm = evidence_of_harm(seats->row, &peers, apply->time_ms,
                                        seat->plan->guard.score.detail.excused_ms, apply->arena);
    if (harm == NULL)
        evidence_ask_peers(apply, seats->row, &peers);
    return harm;
}

static const char *find_failure(struct apply *apply, const struct seats *seats, const struct seat *seat)
{
    const struct plan_node *node = &seat->node;
    if (node->state == NODE_FAILED && node->failed_ms != 0)
        return text_given(node->detail) ? node->detail : "its agent gave up";
    if (plan_kind(seat->plan)->way_back !=
        BACK_BY_ROLLBACK) /* start_judge_host() has made a harmed host a failed one */
        return NULL;
    if (node->exposed && version_same(seats->row->version, seats->is.on) &&
        host_end_of(seats->row, &seats->row->told) == HOST_GAVE_UP)
        return text_given(seats->row->told.detail) ? seats->row->told.detail
                                                   : "its agent gave up"; /* and couldn't go back */
    return node->state == NODE_ACTIVATED && node->exposed ? guard_find_harm(apply, seats, seat) : NULL;
}

/* The first line says what happened, and the last line of the worker's output mostly says why. */
static const char *shorten_failure(const char *failure, struct arena *arena)
{
    const char *first = arena_text(arena, failure, strcspn(failure, "\n")), *last = "";
    for (const char *at = strchr(failure, '\n'); at != NULL; at = strchr(at + 1, '\n'))
        last = at[1] == '\0' || at[1] == '\n' ? last : at + 1;
    const char *both =
        arena_printf(arena, "%s%s%.*s", first, *last ? " " : "", (int)strcspn(last, "\n"), last);
    return arena_text(arena, both, utf8_fit(both, DETAIL_BYTES));
}

/* A worker that was failing before the offer is no evidence against the version, but its stage can't pass with it either. */
static bool has_stayed_down(const struct apply *apply, const struct seats *seats, const struct plan *plan)
{
    const uint64_t since_ms = apply->time_ms - EVIDENCE_UNHEALTHY_MS;
    return !plan_stages_flags(plan) && standing_is_down_since(&seats->host, seats->row, since_ms) &&
           seats->row->evidence.unhealthy_ms == 0 && seats->row->offered_ms <= since_ms &&
           seats->row->start.given_ms <= since_ms;
}

static bool is_watched(const struct seat *seat)
{
    return seat->there && seat->node.exposed && seat->plan->phase == PLAN_ACTIVE &&
           monitor_watches(seat->plan);
}

static bool awaits_monitor(const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    return seat->node.stage == plan->current && !start_plan_has_trouble(plan) &&
           (plan->current == 0 || seat->node.unproven || !plan_kind(plan)->waits_for_proof);
}

static uint64_t find_turn_ms(const struct seats *seats, const struct seat *seat)
{
    return plan_orders_starts(seat->plan) ? seat->node.start.seen_ms : seats->row->offered_ms;
}

/* A node counts a host's requests for one monitor at a time. A plan whose open stage depends on the host goes first, and then the one
 * that had the last turn. Errors after another plan's turn are always that plan's, and those before the turn of an undo are the settings'. */
static bool is_left_to_other_monitor(const struct seats *seats, const struct seat *seat)
{
    const struct plan *change = seats_find_unproven_settings(seats);
    if (!seat->node.exposed || seats->row == NULL)
        return false;
    if (change != NULL && change != seat->plan && change->start.is_undo &&
        (change->start.phase == RESTART_RUNNING || standing_failing(&seats->host, seats->row) != FAILS_FEW))
        return true;
    for (const struct seat *other = seats->all; other < seats->all + seats->total; other++) {
        if (other == seat || !is_watched(other) ||
            !(plan_orders_starts(other->plan) || plan_orders_starts(seat->plan)))
            continue;
        const uint64_t own_ms = find_turn_ms(seats, seat), other_ms = find_turn_ms(seats, other);
        if (awaits_monitor(other) != awaits_monitor(seat) ? awaits_monitor(other)
            : other_ms != own_ms                          ? other_ms > own_ms
                                                          : other < seat)
            return true;
    }
    return !seats_blame(seats, seat) &&
           (start_host_is_hopeless(seats) || standing_failing(&seats->host, seats->row) != FAILS_FEW);
}

void guard_judge_host(struct apply *apply, const struct seats *seats, struct seat *seat)
{
    struct plan *plan = seat->plan;
    struct plan_guard *guard = &plan->guard;
    struct plan_node *node = &seat->node;
    const struct peers peers = find_peers(apply, seat);
    const char *failure = find_failure(apply, seats, seat);
    const bool is_shielded = is_left_to_other_monitor(seats, seat) ||
                             (node->start.mark == START_MARK_REPAIRED && node->start.failing != FAILS_FEW);
    struct monitor_counts counted = {0};
    plan->flags.was_read |= plan_stages_flags(plan) && host_guess_flags_read(seats->row);
    guard->has_started |= node->exposed;
    if (plan_kind(plan)->keeps_history)
        guard_take_comparison(seats, seat);
    if (guard->spec.skip_promote && guard_was_only_compared(seats, seat)) {
        guard->rehearsal = REHEARSAL_PROVEN;
        return;
    }
    guard->score.counts |= node->exposed && evidence_count_requests(&seats->host, seats->row, &counted);
    const bool harmed = (failure != NULL || has_stayed_down(apply, seats, plan)) &&
                        node->state == NODE_ACTIVATED && node->unproven;
    plan->stages[node->stage].counts.harmed += (uint64_t)harmed - node->harmed;
    seat->changed |= node->harmed != harmed || node->is_shielded != is_shielded;
    node->is_shielded = is_shielded;
    node->harmed = harmed;
    if (failure == NULL || node->has_failed || guard->harm != NULL ||
        guard_excuse_failure(apply, seats, seat))
        return;
    node->has_failed = seat->changed = true;
    guard->failures++;
    guard->has_failed_requests |=
        seats->row != NULL && evidence_is_overwhelming(seats->row, &peers, apply->time_ms, apply->arena);
    failure = shorten_failure(failure, apply->arena);
    if (node->stage == 0)
        guard->harm = arena_printf(plan->arena, "it failed on its canary %s: %s", node->node_id, failure);
    else if (plan_kind(plan)->way_back == BACK_BY_ROLLBACK && guard->failures >= 2 &&
             guard->failures * 100 > (100 - GUARD_PROVEN_PERCENT) * guard_count_reached(plan))
        guard->harm = arena_printf(plan->arena, "it failed on %" PRIu64 " hosts, such as %s: %s",
                                   guard->failures, node->node_id, failure);
    plan->budget.may_rescue = false; /* the rollback sets it */
}

/* Looks are counted rather than time, and a late look starts the count over: while the cluster is down, no host can answer.
 * A canary that goes silent after its stage may just have been switched off, so that only makes the plan wait. */
void guard_watch_canary(struct apply *apply, struct plan *plan)
{
    struct plan_guard *guard = &plan->guard;
    struct host host;
    uint32_t state;
    if (guard->look_ms == 0 || guard->look_ms > apply->time_ms)
        return;
    const bool is_late = apply->time_ms > guard->look_ms + LOOK_MS;
    const uint64_t misses = guard->misses;
    guard->look_ms = guard->misses = 0;
    if (guard->canary == NULL || !plan_node_state(apply, plan->plan_id, guard->canary, &state) ||
        (state != NODE_OFFERED && state != NODE_ACTIVATED) ||
        !host_read(apply_reader(apply), guard->canary, apply->arena, &host))
        return;
    const struct host_artifact *row = host_add_artifact(&host, plan->artifact.name, apply->arena);
    const struct evidence *evidence = &row->evidence;
    guard->look_ms = apply->time_ms + LOOK_MS;
    if (evidence->asked != 0 && version_same(plan_read_order(plan, &host, row).plan_id, plan->plan_id))
        guard->misses = misses >= GUARD_MISSES_MAX ? misses : is_late ? 0 : misses + 1;
    if (guard->misses > 0 && plan->start.was_hopeless) /* another host may take its place */
        plan_settle_ask(apply->errands, guard->canary, plan->artifact.name);
    if (evidence->asked == 0) { /* of several, the look stays on one that owes an answer */
        guard->canary = plan_flags_next_canary(plan);
        evidence_ask(apply, guard->canary, plan->artifact.name);
    }
    if (guard->misses < GUARD_MISSES_MAX || plan->current > 0 || comes_and_goes(apply, &host) ||
        plan_kind(plan)->way_back != BACK_BY_ROLLBACK)
        return;
    guard->lost_canary = guard->has_started = true;
    guard->harm =
        arena_printf(plan->arena, "its canary %s got it, and then was silent for two minutes", guard->canary);
}
