#include "chaos/model/world.h"

#include "chaos/model/promises.h"
#include "chaos/model/rules.h"

struct listing {
    const struct state *from;
    world_step_fn *visit;
    void *context;
};

/** A step under construction, with its own copy of the state. */
struct move {
    const struct listing *listing;
    struct step step;
    struct state state;
};

static struct move begin_move(const struct listing *listing, enum action action, unsigned host,
                              unsigned detail)
{
    return (struct move){listing, {.action = action, .host = host, .detail = detail}, *listing->from};
}

static struct host *host_of(struct move *move)
{
    return &move->state.hosts[move->step.host];
}

/* --- reports --- */

static enum seen find_seen(const struct host *host)
{
    return host->phase == PHASE_UP ? SEEN_UP : host->phase == PHASE_DOWN ? SEEN_DOWN : SEEN_GONE;
}

static bool can_talk(const struct host *host)
{
    return !host->is_cut && host->order == 0 && host->phase != PHASE_DEAD;
}

static bool is_reported(const struct host *host)
{
    return host->seen == find_seen(host) && host->seen_version == host->version && host->seen_order == 0 &&
           host->seen_tried == (host->tried != TRIED_NOT);
}

static void take_report(struct state *state, struct host *host)
{
    host->seen = find_seen(host);
    host->seen_version = host->version;
    host->seen_order = 0;
    host->seen_tried = host->tried != TRIED_NOT;
    if (host->phase == PHASE_UP) {
        const bool keeps_lease =
            host->lease == LEASE_RETURNED || (host->lease == LEASE_HELD && !setup_has(LEASE_ENDS_EARLY));
        host->lease = keeps_lease ? LEASE_RETURNED : LEASE_NONE;
        host->observed.is_excused = false;
    }
    rules_settle(state);
}

static void finish_move(struct move *move)
{
    EDIT_EACH_HOST (host, &move->state) {
        if (setup.lag == 0 && can_talk(host) && !is_reported(host))
            take_report(&move->state, host);
        host->observed.was_up &= move->step.action < ACTION_UNFAIR && move->step.fault == FAULT_NONE;
    }
    move->listing->visit(move->listing->context, &move->step, &move->state);
}

/* --- workers --- */

/** What follows when a worker has gone down. */
typedef void failure_fn(struct move *move, unsigned left);

static void go_down(struct move *move)
{
    host_of(move)->phase = PHASE_DOWN;
    observe_failure(&move->state, host_of(move));
}

static void install_version(struct move *move, unsigned version)
{
    struct host *host = host_of(move);
    observe_move(&move->state, host, version);
    if (move_restores_data(&move->state, host->version, version))
        host->served &= versions_up_to(version);
    host->version = version;
}

static void stay_down(struct move *move, unsigned left)
{
    (void)left;
    go_down(move);
    finish_move(move);
}

static void spend_fault(struct move move, enum fault fault, unsigned versions, failure_fn *fail,
                        unsigned left)
{
    move.step.fault = fault;
    move.step.versions = versions;
    move.state.faults--;
    if (fault == FAULT_OUTAGE)
        move.state.has_outage = true;
    else if (fault == FAULT_OUTDATED)
        move.state.outdated = versions;
    else
        host_of(&move)->broken |= versions;
    fail(&move, left);
}

/** A fault that nothing has noticed changes nothing, so each fault begins when it first stops a worker or fails a start. */
static void list_faults(const struct move *move, bool is_start, failure_fn *fail, unsigned left)
{
    const struct state *state = &move->state;
    const unsigned version = state->hosts[move->step.host].version, so_far = versions_up_to(state->newest);
    if (state->faults == 0)
        return;
    if (!state->has_outage)
        spend_fault(*move, FAULT_OUTAGE, 0, fail, left);
    for (unsigned last = version; is_start && (last < state->newest || last == version); last++)
        spend_fault(*move, FAULT_OUTDATED, versions_up_to(last), fail, left);
    if (BIT(version) < so_far)
        spend_fault(*move, FAULT_BROKEN, BIT(version), fail, left);
    if (so_far < ALL_VERSIONS)
        spend_fault(*move, FAULT_BROKEN, so_far, fail, left);
    spend_fault(*move, FAULT_BROKEN, ALL_VERSIONS, fail, left);
}

/** @param left  the version that the host had */
static void start_worker(struct move *move, failure_fn *fail, unsigned left)
{
    struct host *host = host_of(move);
    if (!host_can_start(&move->state, host, host->version)) {
        fail(move, left);
        return;
    }
    list_faults(move, true, fail, left);
    host->phase = PHASE_UP;
    host->served |= BIT(host->version);
    observe_start(&move->state, host);
    finish_move(move);
}

static void go_back_unasked(struct move *move, unsigned left)
{
    const unsigned version = host_of(move)->version;
    go_down(move);
    if (move_crosses_barrier(&move->state, version, left) ||
        move_restores_data(&move->state, left, version)) {
        finish_move(move);
        return;
    }
    install_version(move, left);
    start_worker(move, stay_down, 0);
}

/* --- orders --- */

static void give_order(struct move *move, unsigned order)
{
    struct state *state = &move->state;
    struct host *host = host_of(move);
    const bool changes_version = order != ORDER_DRAIN && order - 1 != host->version;
    if (changes_version && !setup_has(STRIKE_LATE_NEWS))
        observe_order(state, host, order - 1);
    if (host->phase == PHASE_UP && !setup_has(STRIKE_LATE_NEWS))
        observe_stop(state, host);
    host->order = order;
    host->has_lease = host->phase == PHASE_UP;
    if (changes_version) {
        host->seen_order = order;
        host->seen_tried |= order - 1 == state_target(state);
    }
    if (host->has_lease) {
        host->lease = LEASE_HELD;
        host->seen = SEEN_BUSY;
        host->observed.touch = TOUCH_LEASED;
    }
}

static void follow_order(struct move *move)
{
    struct state *state = &move->state;
    struct host *host = host_of(move);
    const unsigned version = host->order - 1, left = host->version;
    const bool is_drain = host->order == ORDER_DRAIN, changes_version = !is_drain && version != left,
               tries_target = changes_version && version == state_target(state),
               was_up = host->phase == PHASE_UP;
    move->step.stops_worker = was_up;
    if (tries_target && setup_has(STRIKE_LATE_NEWS))
        observe_order(state, host, version);
    if (was_up && (setup_has(STRIKE_LATE_NEWS) || !host->has_lease))
        observe_stop(state, host);
    if (was_up)
        host->observed.touch = TOUCH_STOPPED;
    if (tries_target && host->tried != TRIED_IN_TURN)
        host->tried = host->has_lease ? TRIED_IN_TURN : TRIED_WHILE_DOWN;
    host->order = 0;
    host->has_lease = false;
    host->phase = PHASE_DRAINED;
    if (is_drain) {
        finish_move(move);
        return;
    }
    install_version(move, version);
    start_worker(move, setup_has(AGENT_RETURNS) && changes_version && was_up ? go_back_unasked : stay_down,
                 left);
}

/* --- what happens on a host --- */

static void ask_for_version(struct move move)
{
    give_order(&move, move.step.detail + 1);
    if (setup.lag != 0 || host_of(&move)->has_lease)
        finish_move(&move);
    else
        follow_order(&move);
}

/** A host that has recovered since it got its order needs a lease after all. */
static void take_up_order(const struct listing *listing, unsigned number)
{
    const struct host *host = &listing->from->hosts[number];
    const bool is_void = host->phase == PHASE_UP && !host->has_lease && !setup_has(NO_RECHECK);
    struct move move = is_void ? begin_move(listing, ACTION_DROP, number, 0)
                               : begin_move(listing, ACTION_BEGIN, number, host->order - 1);
    if (!is_void) {
        follow_order(&move);
        return;
    }
    host_of(&move)->order = 0;
    finish_move(&move);
}

static void list_worker_steps(const struct listing *listing, unsigned number)
{
    const struct state *from = listing->from;
    const struct host *host = &from->hosts[number];
    struct move move;
    if (host->phase == PHASE_DRAINED ||
        (host->phase == PHASE_DOWN && host_can_start(from, host, host->version))) {
        move = begin_move(listing, host->phase == PHASE_DRAINED ? ACTION_UNDRAIN : ACTION_START, number, 0);
        start_worker(&move, stay_down, 0);
    }
    if (host->phase != PHASE_UP)
        return;
    if (version_kind(from, host->version) == KIND_DIES_LATER) {
        move = begin_move(listing, ACTION_DIE, number, 0);
        stay_down(&move, 0);
    }
    move = begin_move(listing, ACTION_CRASH, number, 0);
    list_faults(&move, false, stay_down, 0);
    if (from->has_outage)
        stay_down(&move, 0);
}

/** The steps that are one change of the host's own members. */
static void change_host(const struct listing *listing, enum action action, unsigned number)
{
    struct move move = begin_move(listing, action, number,
                                  action == ACTION_REPORT && listing->from->hosts[number].phase == PHASE_UP);
    struct host *host = host_of(&move);
    if (action == ACTION_REPORT)
        take_report(&move.state, host);
    if (action == ACTION_RECONNECT || action == ACTION_CUT || action == ACTION_KILL)
        host->is_cut = action == ACTION_CUT;
    if (action == ACTION_SILENCE || action == ACTION_CUT)
        host->seen = SEEN_GONE;
    if (action == ACTION_CUT || action == ACTION_KILL) { /* a lease runs out before silence is noticed */
        move.state.faults--;
        host->order = 0;
        host->has_lease = false;
    }
    if (action == ACTION_KILL) {
        host->phase = PHASE_DEAD;
        host->broken = ALL_VERSIONS;
        host->served = host->observed.owed = host->observed.known = 0;
    }
    finish_move(&move);
}

static void list_host_steps(const struct listing *listing, unsigned number)
{
    const struct state *from = listing->from;
    const struct host *host = &from->hosts[number];
    const bool may_fail = from->faults > 0 && host->phase != PHASE_DEAD;
    for (unsigned version = 0; can_talk(host) && is_reported(host) && version <= from->newest; version++)
        if (rules_allow_move(from, host, version))
            ask_for_version(begin_move(listing, ACTION_ASK, number, version));
    if (host->order != 0)
        take_up_order(listing, number);
    list_worker_steps(listing, number);
    if (can_talk(host) && !is_reported(host))
        change_host(listing, ACTION_REPORT, number);
    if (host->is_cut)
        change_host(listing, ACTION_RECONNECT, number);
    if (host->phase == PHASE_DEAD && host->seen != SEEN_GONE)
        change_host(listing, ACTION_SILENCE, number);
    if (may_fail && !host->is_cut)
        change_host(listing, ACTION_CUT, number);
    if (may_fail)
        change_host(listing, ACTION_KILL, number);
}

/* --- what people do --- */

static void take_host_out(const struct listing *listing, enum action action, unsigned number)
{
    struct move move = begin_move(listing, action, number, 0);
    move.state.commands--;
    give_order(&move, action == ACTION_DRAIN ? ORDER_DRAIN : host_of(&move)->version + 1);
    finish_move(&move);
}

/** Once a good fix is out, the operator follows all advice. Before that, each command counts against `commands`. */
static void follow_advice(const struct listing *listing, enum action action, unsigned number)
{
    struct move move = begin_move(listing, action, number, 0);
    move.step.is_optional = !promises_have_good_fix(&move.state);
    if (move.step.is_optional && move.state.commands-- == 0)
        return;
    observe_advice(&move.state);
    if (action == ACTION_RETRY) {
        host_of(&move)->tried = TRIED_NOT;
        host_of(&move)->seen_tried = false;
    }
    EDIT_EACH_HOST (host, &move.state)
        if (action == ACTION_OVERRIDE && rules_see_obstacle(host)) {
            host->lease = LEASE_WAIVED;
            host->observed.is_excused = true;
            host->observed.touch = TOUCH_NONE;
        }
    finish_move(&move);
}

static void list_host_commands(const struct listing *listing, unsigned number)
{
    const struct state *from = listing->from;
    const struct host *host = &from->hosts[number];
    if (from->commands > 0 && can_talk(host) && is_reported(host) && host->phase == PHASE_UP &&
        rules_allow_stop(from, host)) {
        take_host_out(listing, ACTION_DRAIN, number);
        take_host_out(listing, ACTION_RESTART, number);
    }
    if (rules_advise_retry(from, host))
        follow_advice(listing, ACTION_RETRY, number);
}

/* --- what happens to the whole cluster --- */

static void add_release(struct state *state, enum kind kind)
{
    state->newest++;
    state->kinds |= (unsigned)kind << 2 * state->newest;
    if (state->newest == 1) {
        state->no_rollback = setup.data == DATA_NO_ROLLBACK ? BIT(1) : 0;
        state->restores = setup.data == DATA_RESTORES ? BIT(1) : 0;
    }
}

static void change_target(const struct listing *listing, enum action action, unsigned detail)
{
    struct move move = begin_move(listing, action, setup.hosts, detail);
    struct state *state = &move.state;
    if (action == ACTION_END) {
        state->is_open = false;
        state->completed |= BIT(state_target(state));
    } else if (action == ACTION_JUDGE_ERRORS || action == ACTION_UNDO) {
        state->commands -= action == ACTION_UNDO;
        rules_withdraw(state, action == ACTION_UNDO ? CAUSE_PERSON : CAUSE_ERRORS);
    } else {
        if (action == ACTION_RELEASE)
            add_release(state, (enum kind)detail);
        state->withdrawn &= ~BIT(state->newest);
        state->banned &= ~BIT(state->newest);
        rules_begin_change(state, true);
    }
    rules_settle(state);
    finish_move(&move);
}

static bool shows_errors(const struct state *state)
{
    const unsigned target = state_target(state);
    EACH_HOST (host, state)
        if (host->seen == SEEN_UP && host->seen_version == target)
            return version_kind(state, target) == KIND_ERRORS;
    return false;
}

static void list_cluster_steps(const struct listing *listing)
{
    const struct state *from = listing->from;
    const unsigned kinds = from->newest >= setup.releases ? 0
                           : from->newest == 0            ? setup.first_kinds
                                                          : setup.later_kinds;
    if (state_is_trial(from) && shows_errors(from))
        change_target(listing, ACTION_JUDGE_ERRORS, 0);
    if (rules_allow_end(from))
        change_target(listing, ACTION_END, 0);
    if (from->has_outage) {
        struct move move = begin_move(listing, ACTION_END_OUTAGE, setup.hosts, 0);
        move.state.has_outage = false;
        finish_move(&move);
    }
    for (unsigned kind = KIND_GOOD; kind <= KIND_ERRORS; kind++)
        if ((kinds & BIT(kind)) != 0)
            change_target(listing, ACTION_RELEASE, kind);
    if (from->commands > 0 && state_target(from) > 0)
        change_target(listing, ACTION_UNDO, 0);
    if (state_target(from) != from->newest && promises_have_good_fix(from))
        change_target(listing, ACTION_RELEASE_AGAIN, 0);
    if (rules_advise_override(from))
        follow_advice(listing, ACTION_OVERRIDE, setup.hosts);
}

void world_list_steps(const struct state *from, world_step_fn *visit, void *context)
{
    const struct listing listing = {from, visit, context};
    for (unsigned number = 0; number < setup.hosts; number++) {
        list_host_steps(&listing, number);
        list_host_commands(&listing, number);
    }
    list_cluster_steps(&listing);
}
