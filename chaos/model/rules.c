#include "chaos/model/rules.h"

#include "chaos/model/promises.h"

static bool serves_target(const struct state *state, const struct host *host)
{
    return host->seen == SEEN_UP && host->seen_version == state_target(state);
}

static bool has_failed_turn(const struct state *state, const struct host *host)
{
    return host->seen == SEEN_UP && host->seen_version != state_target(state) && host->tried == TRIED_IN_TURN;
}

/* --- rule 2 --- */

/** A host that has had a lease is out whenever it isn't known to serve. */
static bool is_out(const struct host *host)
{
    if (host->phase == PHASE_DRAINED ? setup_has(DRAIN_IS_FREE)
                                     : setup_has(SILENT_IS_FREE) && host->seen == SEEN_GONE)
        return false;
    const bool counts =
        host->lease == LEASE_RETURNED || (setup_has(COUNT_ALL_DOWN) && host->lease != LEASE_WAIVED);
    return host->lease == LEASE_HELD || (counts && host->seen != SEEN_UP);
}

static unsigned count_out(const struct state *state)
{
    unsigned count = 0;
    EACH_HOST (host, state)
        count += is_out(host);
    return count;
}

/** @param asks  the witness must answer now; otherwise its last report is enough */
static bool may_stop(const struct state *state, const struct host *host, bool asks)
{
    bool has_witness = setup_has(NO_WITNESS), all_are_waived = true;
    EACH_HOST (other, state) {
        if (other == host)
            continue;
        const bool answers = !asks || (other->phase == PHASE_UP && !other->is_cut);
        has_witness |=
            answers && (other->seen == SEEN_UP || (setup_has(BUSY_WITNESS) && other->seen == SEEN_BUSY));
        all_are_waived &=
            other->lease == LEASE_WAIVED || (setup_has(SILENT_WITNESS) && other->seen == SEEN_GONE);
    }
    return (count_out(state) < setup.limit || setup_has(NO_BUDGET)) && (has_witness || all_are_waived);
}

bool rules_allow_stop(const struct state *state, const struct host *host)
{
    return may_stop(state, host, !setup_has(STALE_WITNESS));
}

/* --- rule 3 --- */

static bool needs_canary(const struct state *state, const struct host *host)
{
    const unsigned target = state_target(state);
    if (state->is_proven || (setup_has(DOWN_SKIPS_CANARY) && host->seen == SEEN_DOWN))
        return false;
    return (state_is_trial(state) && (host->served & BIT(target)) == 0) ||
           (!setup_has(NO_DATA_CANARY) && move_is_one_way(state, host->seen_version, target));
}

static bool has_other_canary(const struct state *state, const struct host *host)
{
    const unsigned target = state_target(state);
    EACH_HOST (other, state)
        if (other != host && (other->seen_version == target || other->seen_order == target + 1) &&
            other->lease != LEASE_WAIVED &&
            (state_is_trial(state) ? (other->served & BIT(target)) == 0 : other->seen_tried))
            return true;
    return false;
}

static bool may_cross(const struct state *state, unsigned from, unsigned to)
{
    return !move_crosses_barrier(state, from, to) || setup_has(IGNORE_BARRIER);
}

static bool wants_target(const struct state *state, const struct host *host)
{
    const bool has_turn_left = host->tried != TRIED_IN_TURN || setup_has(ENDLESS_TURNS);
    return host->seen_version != state_target(state) &&
           may_cross(state, host->seen_version, state_target(state)) &&
           (host->seen == SEEN_DOWN || (host->seen == SEEN_UP && has_turn_left));
}

static bool may_have_target(const struct state *state, const struct host *host)
{
    return wants_target(state, host) && !(needs_canary(state, host) && has_other_canary(state, host));
}

/* --- rule 4 --- */

static bool may_fall_back(const struct state *state, const struct host *host, unsigned version)
{
    const bool has_newer_fallback = (host->served & ~BIT(state_target(state))) >> version > 1;
    if (setup_has(NO_FALLBACK) || (setup_has(ONE_FALLBACK) && has_newer_fallback) ||
        (setup_has(STAY_AWAY) && (state->banned & BIT(version)) != 0))
        return false;
    const bool loses_data = move_restores_data(state, host->version, version) &&
                            (host->served & BIT(host->version)) != 0,
               owes_try = host->tried == TRIED_NOT && may_have_target(state, host);
    return version != host->version && (host->served & BIT(version)) != 0 &&
           may_cross(state, host->version, version) && (!loses_data || setup_has(FALLBACK_RESTORES)) &&
           (!owes_try || setup_has(FALLBACK_FIRST));
}

bool rules_allow_move(const struct state *state, const struct host *host, unsigned version)
{
    if (version != state_target(state))
        return host->phase == PHASE_DOWN && may_fall_back(state, host, version);
    return may_have_target(state, host) && (host->phase == PHASE_DOWN || rules_allow_stop(state, host));
}

/* --- rules 1, 5 and 6 --- */

void rules_begin_change(struct state *state, bool by_person)
{
    state->is_open = true;
    state->is_proven = false;
    EDIT_EACH_HOST (host, state) {
        host->tried = TRIED_NOT;
        host->seen_tried = false;
        if (setup_has(LEASE_PER_PLAN) ||
            (by_person && host->lease == LEASE_WAIVED && !setup_has(OVERRIDE_LASTS)))
            host->lease = LEASE_NONE;
    }
    observe_change(state, by_person);
}

void rules_withdraw(struct state *state, enum cause cause)
{
    const unsigned target = BIT(state_target(state));
    if (cause != CAUSE_FAILED_TURN &&
        (setup_has(STAY_AWAY) || setup_has(PROMISE_STAY_AWAY))) /* otherwise it only adds states */
        state->banned |= target;
    state->withdrawn |= target;
    state->completed &= ~target;
    rules_begin_change(state, cause == CAUSE_PERSON);
}

static bool is_to_blame(const struct state *state)
{
    EACH_HOST (host, state) {
        const bool has_failed_while_down =
            host->seen == SEEN_DOWN && host->seen_tried && host->order == 0 && host->phase == PHASE_DOWN;
        if (has_failed_turn(state, host) || (setup_has(BLAME_ANY_FAILURE) && has_failed_while_down))
            return state_is_trial(state);
    }
    return false;
}

void rules_settle(struct state *state)
{
    if (is_to_blame(state)) {
        observe_blame(state);
        rules_withdraw(state, CAUSE_FAILED_TURN);
    }
    EDIT_EACH_HOST (host, state) {
        if (!serves_target(state, host))
            continue;
        state->is_proven |= state_is_trial(state) || host->seen_tried;
        if (state->is_open)
            continue;
        host->lease = LEASE_NONE;
        host->tried = TRIED_NOT;
        host->seen_tried = false;
        if (!setup_has(LAST_THREE))
            host->served = BIT(state_target(state));
        observe_arrival(state, host);
    }
}

bool rules_allow_end(const struct state *state)
{
    bool is_served = false, is_due = false;
    EACH_HOST (host, state) {
        is_served |= serves_target(state, host);
        is_due |= host->seen == SEEN_UP && wants_target(state, host);
    }
    const bool will_be_withdrawn =
        state_is_trial(state) && version_kind(state, state_target(state)) == KIND_ERRORS;
    return state->is_open && is_served && !is_due && count_out(state) == 0 && !will_be_withdrawn;
}

/* --- rule 7 --- */

bool rules_see_obstacle(const struct host *host)
{
    return host->seen >= SEEN_DOWN && host->lease != LEASE_WAIVED;
}

bool rules_advise_override(const struct state *state)
{
    bool has_obstacle = false, is_moving = false, waits = state->is_open && count_out(state) > 0;
    EACH_HOST (host, state) {
        has_obstacle |= rules_see_obstacle(host);
        is_moving |= host->seen == SEEN_BUSY;
        waits |= wants_target(state, host) &&
                 (!may_have_target(state, host) || (host->seen == SEEN_UP && !may_stop(state, host, false)));
    }
    return has_obstacle && waits && !is_moving && !setup_has(NO_OVERRIDE);
}

bool rules_advise_retry(const struct state *state, const struct host *host)
{
    return has_failed_turn(state, host) && !setup_has(NO_RETRY);
}
