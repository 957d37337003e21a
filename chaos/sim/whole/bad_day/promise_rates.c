/* It stays up: a host that fails its requests is no witness, and a rollback or restart that makes hosts fail stops spreading. */
#include "chaos/sim/whole/bad_day/truth.h"

#define KNOWN_MS (40 * SECOND_MS) /* the manual's 20 s for a rate, a report, and a lease */

static struct {
    uint64_t failing_ms[FLEET_HOSTS_MAX]; /* since when one worker and agent have seen that; 0: it answers */
    uint64_t failed_ms[FLEET_HOSTS_MAX];  /* when it last did so */
    enum move move;                       /* the newest change that has stopped a host, */
    uint64_t change;                      /* by its version or its time */
    const struct sim_host *first;         /* of that, if all hosts served then */
} rates;

void rates_note_service(void)
{
    for (uint32_t i = 0; i < fleet.count; i++) {
        const struct sim_host *host = &fleet.hosts[i];
        const struct sim_program *web = &host->programs[PROGRAM_WEB];
        const bool fails = host->failing_ms != 0 || web->keeper.has_errors;
        rates.failed_ms[i] = fails ? world.now_ms : rates.failed_ms[i];
        if (!fails || !web->core.report.well || web->core.report.doing != UNIT_RESTING || host->is_down ||
            host->is_offline)
            rates.failing_ms[i] = 0;
        else if (rates.failing_ms[i] == 0)
            rates.failing_ms[i] = world.now_ms;
    }
}

static bool is_known_to_fail(const struct sim_host *host)
{
    const uint64_t since_ms = rates.failing_ms[host - fleet.hosts];
    return since_ms != 0 && world.now_ms > since_ms + KNOWN_MS;
}

/* A rollback doesn't wait for hosts that were failing before the release. */
static void check_witness(const struct sim_host *mine, enum move move, uint32_t from)
{
    const struct sim_host *failing = NULL;
    EACH_HOST (host) {
        if (host == mine)
            continue;
        if (!is_known_to_fail(host) && truth_has_held(host, FACT_UP, world.now_ms - KNOWN_MS))
            return;
        if (is_known_to_fail(host) && (move != MOVE_ROLLBACK || rates.failing_ms[host - fleet.hosts] >
                                                                    day.released_ms[from] + KNOWN_MS))
            failing = host;
    }
    PROMISE(failing == NULL || day.max_parallel >= fleet.count, "stays-up/failing-witness",
            "%s is the last host that answers, and is stopped beside %s", mine->name, failing->name);
}

static void check_spread(const struct sim_host *mine, enum move move, uint64_t change)
{
    uint32_t serving = 0;
    EACH_HOST (host)
        serving += truth_has_held(host, FACT_UP, world.now_ms) && rates.failed_ms[host - fleet.hosts] == 0;
    if (rates.move != move || rates.change != change)
        rates.first = serving == fleet.count ? mine : NULL;
    rates.move = move;
    rates.change = change;
    const struct sim_host *first = rates.first;
    PROMISE(move == MOVE_RELEASE || first == NULL || first == mine ||
                !first->programs[PROGRAM_WEB].keeper.is_poisoned ||
                !truth_has_held(first, FACT_UP, world.now_ms),
            "stays-up/spread", "%s is stopped, although its first host %s fails since its turn", mine->name,
            first->name);
}

void rates_check_turn(const struct sim_host *mine, enum move move, uint32_t from)
{
    if (!day.is_sick || day.despite_down_ms != 0 || !worker_serves(&mine->programs[PROGRAM_WEB]) ||
        world.now_ms < rates.failed_ms[mine - fleet.hosts] + KNOWN_MS ||
        truth_has_held(mine, FACT_UNPROBED, world.now_ms - SECOND_MS))
        return;
    check_witness(mine, move, from);
    check_spread(mine, move, move == MOVE_RESTART ? day.restarted_ms : from);
}
