/* It stays up: without an override, we never stop the last host that serves. Only sick days check it. */
#include "chaos/sim/whole/bad_day/truth.h"

#define LEASE_MS  (10 * SECOND_MS) /* a host begins so long after its request at the latest */
#define ANSWER_MS (15 * SECOND_MS) /* a rollback waits so long for a host that doesn't answer */

static struct service {
    uint64_t served_ms;   /* when it last served, outside a switch */
    uint64_t steady_ms;   /* when it had last done so for ANSWER_MS */
    uint64_t down_ms;     /* when it last didn't */
    uint64_t empty_ms;    /* when it last had no version */
    uint64_t new_ms;      /* and hadn't failed to install one */
    uint64_t hopeless_ms; /* when it had last failed every request for ANSWER_MS */
    uint64_t begun_ms;    /* when it last began a turn while it served */
} services[FLEET_HOSTS_MAX];

static bool serves(const struct sim_host *host)
{
    return worker_serves(&host->programs[PROGRAM_WEB]) && !host->programs[PROGRAM_WEB].is_drained;
}

/* By promise 2, such a host doesn't serve. */
static bool has_failed_every_request(const struct sim_host *host)
{
    return fleet.spared_percent == 0 && worker_failing_for_ms(&host->programs[PROGRAM_WEB]) >= ANSWER_MS;
}

void last_host_note_service(void)
{
    rates_note_service();
    EACH_HOST (host) {
        struct service *self = &services[host - fleet.hosts];
        const struct unit_core *core = &host->programs[PROGRAM_WEB].core;
        *(serves(host) && core->report.doing < UNIT_SWITCHING ? &self->served_ms : &self->down_ms) =
            world.now_ms;
        self->steady_ms =
            self->served_ms > self->down_ms + ANSWER_MS + TRUTH_REPORT_MS ? self->served_ms : self->steady_ms;
        const bool is_new = core->journal.now.version[0] == '\0' && !core->report.failed;
        self->empty_ms = core->journal.now.version[0] == '\0' ? world.now_ms : self->empty_ms;
        self->new_ms = is_new ? world.now_ms : self->new_ms;
        self->hopeless_ms = has_failed_every_request(host) ? world.now_ms : self->hopeless_ms;
    }
}

static bool may_be_unheard(const struct sim_host *host)
{
    return host->answered_ms < host->absent_until_ms || world.now_ms < host->absent_until_ms + LEASE_MS ||
           (day.sick_node != NULL && world.now_ms < day.sick_until_ms + LEASE_MS &&
            world.now_ms > day.sick_ms + ANSWER_MS);
}

static void check_partners(const struct sim_host *mine)
{
    const uint64_t since_ms = world.now_ms - LEASE_MS - TRUTH_REPORT_MS;
    EACH_HOST (host)
        PROMISE(host->site == NULL || truth_has_held(host, FACT_UP, since_ms) ||
                    truth_has_held(host, FACT_EMPTY, since_ms),
                "stays-up/sick-partner", "%s stops beside its partner %s", mine->name, truth_describe(host));
}

void last_host_check_turn(const struct sim_host *mine, enum move move, uint32_t from)
{
    const struct sim_host *awaited = NULL;
    uint32_t installed = 0;
    rates_check_turn(mine, move, from);
    if (!day.is_sick || !serves(mine) || truth_has_held(mine, FACT_UNPROBED, world.now_ms - SECOND_MS))
        return;
    services[mine - fleet.hosts].begun_ms = world.now_ms;
    if (mine->site != NULL && up_knows_one_per(mine, move))
        check_partners(mine);
    if (has_failed_every_request(mine) ||
        world.now_ms < services[mine - fleet.hosts].hopeless_ms + TRUTH_REPORT_MS)
        return;
    EACH_HOST (host) {
        const struct service *other = &services[host - fleet.hosts];
        if (host == mine || host->is_removed)
            continue;
        if (world.now_ms < other->served_ms + LEASE_MS && other->served_ms > other->begun_ms + SECOND_MS)
            return;
        if (serves(host) && other->served_ms == world.now_ms)
            return;
        if (world.now_ms < (back_has_completed_release() ? other->new_ms : other->empty_ms) + LEASE_MS)
            continue;
        installed++;
        const bool is_excused =
            other->steady_ms < day.despite_down_ms ||
            (move == MOVE_ROLLBACK && other->steady_ms <= day.released_ms[from] + TRUTH_REPORT_MS);
        const bool is_taken_out = drains_out_ms(host) > day.despite_down_ms + LEASE_MS &&
                                  world.now_ms > drains_out_ms(host) + LEASE_MS;
        awaited = !is_taken_out && (is_excused || (may_be_unheard(host) &&
                                                   (move == MOVE_ROLLBACK || day.despite_down_ms != 0)))
                      ? awaited
                      : host;
    }
    PROMISE(awaited == NULL || installed < day.max_parallel, "stays-up/last-host",
            "%s is the last host that serves, and is stopped beside %s", mine->name, truth_describe(awaited));
}
