#include "chaos/model/promises.h"

#include <stddef.h>

static void promise(struct state *state, bool holds, const char *text)
{
    if (!holds && state->observed.broken == NULL)
        state->observed.broken = text;
}

/* --- what must never happen --- */

static bool is_about_to_stop(const struct host *host)
{
    return host->order != 0 && host->has_lease && !setup_has(STRIKE_LATE_NEWS);
}

void observe_stop(struct state *state, const struct host *host)
{
    unsigned out = 1;
    bool another_serves = false, all_are_excused = true;
    EACH_HOST (other, state) {
        if (other == host)
            continue;
        const bool is_known =
            other->observed.touch == TOUCH_STOPPED || other->seen != SEEN_UP || setup_has(STRIKE_LATE_NEWS);
        const bool is_absent =
            setup_has(EXCUSE_ABSENT) && (other->seen == SEEN_GONE || other->phase == PHASE_DRAINED);
        out += is_about_to_stop(other) ||
               (other->observed.touch != TOUCH_NONE && other->phase != PHASE_UP && is_known && !is_absent);
        another_serves |= other->phase == PHASE_UP && !is_about_to_stop(other);
        all_are_excused &= other->observed.is_excused || is_absent;
    }
    promise(state, another_serves || all_are_excused, "2-last: the last serving host is stopped");
    promise(state, out <= setup.limit, "2-limit: more hosts are out by our doing than allowed");
}

static void observe_fallback(struct state *state, const struct host *host, unsigned version)
{
    const unsigned target = state_target(state), known = host->observed.known;
    const bool is_withheld = state_is_trial(state) || move_is_one_way(state, host->version, target) ||
                             move_crosses_barrier(state, host->version, target);
    promise(state, (known & BIT(version)) != 0,
            "3-where: a host goes to a version that is no part of this change");
    promise(state, host->phase != PHASE_UP && (host->observed.has_failed || is_withheld),
            "3-where: a host goes back before it has tried the destination");
    promise(state, !move_restores_data(state, host->version, version) || (known & BIT(host->version)) == 0,
            "3-data: a host restores its data without an order");
    promise(state, !setup_has(PROMISE_STAY_AWAY) || (state->banned & BIT(version)) == 0,
            "3-away: a version that a person or errors withdrew starts again");
}

void observe_order(struct state *state, const struct host *host, unsigned version)
{
    promise(state, !move_crosses_barrier(state, host->version, version),
            "3-barrier: a host crosses no_rollback");
    if (version != state_target(state)) {
        observe_fallback(state, host, version);
        return;
    }
    const bool has_served = (state->observed.served & BIT(version)) != 0,
               risks_data =
                   !state->observed.has_target_started && move_restores_data(state, host->version, version);
    EACH_HOST (other, state) {
        if (other == host || other->observed.is_excused)
            continue;
        promise(state, has_served || (other->version != version && other->order != version + 1),
                "2-canary: a second host gets a version that has served nowhere");
        promise(state, !risks_data || !other->observed.has_lost_data,
                "2-canary: a second host restores its data for a destination that has started nowhere");
    }
}

void observe_blame(struct state *state)
{
    bool has_failed = false;
    EACH_HOST (host, state)
        has_failed |= host->observed.has_failed;
    promise(state, has_failed, "7-blame: a release is withdrawn although it has failed nowhere");
}

/* --- what the observer remembers --- */

static bool is_steady(const struct state *state, const struct host *host)
{
    return host->phase == PHASE_UP && version_kind(state, host->version) != KIND_DIES_LATER;
}

void observe_start(struct state *state, struct host *host)
{
    host->observed.known |= BIT(host->version);
    host->observed.owed |= BIT(host->version);
    if (host->observed.touch == TOUCH_STOPPED)
        host->observed.touch = TOUCH_LEASED;
    state->observed.served |= BIT(host->version);
    state->observed.has_target_started |= state->restores != 0 && host->version == state_target(state);
}

void observe_failure(const struct state *state, struct host *host)
{
    host->observed.has_failed |= host->version == state_target(state);
}

void observe_move(const struct state *state, struct host *host, unsigned version)
{
    if (!move_restores_data(state, host->version, version))
        return;
    host->observed.has_lost_data = version == state_target(state) && !state->observed.has_target_started;
    host->observed.known &= versions_up_to(version);
    host->observed.owed &= setup_has(STRIKE_DATA) ? ALL_VERSIONS : versions_up_to(version);
}

void observe_change(struct state *state, bool by_person)
{
    state->observed.has_target_started = false;
    EDIT_EACH_HOST (host, state) {
        host->observed.has_failed = host->phase == PHASE_DOWN && host->version == state_target(state);
        host->observed.is_excused &= !by_person;
        host->observed.has_lost_data = false;
    }
}

void observe_arrival(const struct state *state, struct host *host)
{
    host->observed.known = BIT(state_target(state));
    host->observed.touch = TOUCH_NONE;
    host->observed.has_failed &= host->phase != PHASE_UP;
    if (!setup_has(STRIKE_ENDED))
        host->observed.owed = host->observed.known;
}

void observe_advice(struct state *state)
{
    EDIT_EACH_HOST (host, state)
        host->observed.was_up =
            setup_has(STRIKE_OVERRIDE) && !state->has_outage && is_steady(state, host) && host->order == 0;
}

/* --- what must happen in the end --- */

static bool would_serve(const struct state *state, const struct host *host, unsigned version)
{
    return host_can_start(state, host, version) && version_kind(state, version) != KIND_DIES_LATER;
}

static bool must_serve(const struct state *state, const struct host *host)
{
    unsigned owed = host->observed.owed | (state_is_trial(state) ? 0 : BIT(state_target(state)));
    if (setup_has(PROMISE_STAY_AWAY))
        owed &= ~state->banned;
    for (unsigned version = 0; version <= state->newest; version++) {
        const bool risks_data = move_crosses_barrier(state, host->version, version) ||
                                move_is_one_way(state, host->version, version);
        if ((owed & BIT(version)) != 0 && would_serve(state, host, version) &&
            (!risks_data || setup_has(STRIKE_DATA)))
            return true;
    }
    return false;
}

static bool is_stuck_canary(const struct state *state, const struct host *host)
{
    const unsigned target = state_target(state);
    return (host->version == target || host->seen_version == target || host->seen_order == target + 1) &&
           !is_steady(state, host) &&
           (host->phase == PHASE_DEAD || host->phase == PHASE_DRAINED || state->no_rollback != 0 ||
            state->restores != 0);
}

static bool passes_probe_at_times(const struct state *state, const struct host *host)
{
    for (unsigned version = 0; version <= state->newest; version++)
        if ((host->observed.known & BIT(version)) != 0 && version_kind(state, version) == KIND_DIES_LATER &&
            host_can_start(state, host, version))
            return true;
    return host->phase == PHASE_UP;
}

/** The only reasons for which a host that could run the target may wait for a person. */
static bool may_wait(const struct state *state, const struct host *host)
{
    unsigned out = 0, serving = 0;
    bool has_stuck_canary = false;
    EACH_HOST (other, state) {
        if (other == host)
            continue;
        out += other->observed.touch != TOUCH_NONE && !is_steady(state, other);
        serving += is_steady(state, other);
        has_stuck_canary |= is_stuck_canary(state, other);
    }
    const bool needs_canary =
        state_is_trial(state) || move_is_one_way(state, host->version, state_target(state));
    if (has_stuck_canary && needs_canary && !setup_has(STRIKE_WAIT_CANARY))
        return true;
    return passes_probe_at_times(state, host) &&
           ((out >= setup.limit && !setup_has(STRIKE_WAIT_BUDGET)) ||
            (serving == 0 && !setup_has(STRIKE_WAIT_LAST)) ||
            (host->tried == TRIED_IN_TURN && host->observed.has_failed && !setup_has(STRIKE_WAIT_FAILED)));
}

bool promises_have_good_fix(const struct state *state)
{
    bool is_good = state->newest == setup.releases && version_kind(state, state->newest) == KIND_GOOD &&
                   (state->outdated & BIT(state->newest)) == 0;
    EACH_HOST (host, state)
        is_good &= host->broken == ALL_VERSIONS || (host->broken & BIT(state->newest)) == 0;
    return is_good;
}

static const char *judge_alone(const struct state *state, const struct host *host)
{
    const unsigned target = state_target(state);
    if (host->phase == PHASE_DRAINED)
        return NULL;
    if (host->phase != PHASE_UP && must_serve(state, host))
        return "1-back: a host stays down although a version that it had would serve";
    if (host->phase != PHASE_UP && host->observed.was_up)
        return "7-worse: the printed command has left a serving host down";
    if (host->version != target && would_serve(state, host, target) &&
        !move_crosses_barrier(state, host->version, target) && !may_wait(state, host))
        return "7-needless: a change waits for a person without a reason";
    return NULL;
}

static const char *judge_with_operator(const struct state *state, const struct host *host)
{
    const bool has_arrived = host->phase == PHASE_UP && host->version == state->newest && !state->is_open;
    if (!has_arrived && host->broken != ALL_VERSIONS && promises_have_good_fix(state))
        return "7-way-out: the printed commands don't bring a good version to every host that can run it";
    return NULL;
}

const char *promises_judge_rest(const struct state *state, bool has_operator)
{
    const char *broken = NULL;
    EACH_HOST (host, state)
        if (broken == NULL && host->phase != PHASE_DEAD)
            broken = has_operator ? judge_with_operator(state, host) : judge_alone(state, host);
    return broken;
}
