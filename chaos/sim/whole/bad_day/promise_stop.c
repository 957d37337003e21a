/* The stop arrives: a host obeys a kill switch, and hears of a rollback whose turn has come, within two seconds. */
#include <inttypes.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"
#include "fsm/fleet/host_status.h"

#define LOOK_MS     500u
#define PROMISED_MS 2000u
#define FAILOVER_MS (15 * SECOND_MS)               /* for a backoff, and an election */
#define PATIENCE_MS (SYNC_ANSWER_MS + FAILOVER_MS) /* from the beginning of the fault */
#define SETTLE_MS   (10 * SECOND_MS)               /* after an absence or a fault */

static struct alarm next_look;
static uint64_t
    turn_ms[FLEET_HOSTS_MAX]; /* since when it has a rollback that it hasn't heard of; 0: it has none */

/** @param what  is still missing on the host */
static void check_delay(const struct sim_host *host, const char *what, uint64_t since_ms)
{
    const uint64_t back_ms = host->absent_until_ms + SETTLE_MS;
    since_ms = back_ms > since_ms ? back_ms : since_ms;
    if (world.now_ms <= since_ms + PROMISED_MS)
        return;
    const bool is_past_patience = world.now_ms > since_ms + FAILOVER_MS &&
                                  world.now_ms > back_ms + PATIENCE_MS &&
                                  world.now_ms > day.sick_ms + PATIENCE_MS;
    if (host->has_one_stream && !is_past_patience)
        return;
    promise_break(
        is_past_patience
            ? "stop/patience"
            : text_of(day.sick_until_ms + SETTLE_MS > since_ms ? "stop/%s-past-fault" : "stop/%s", what),
        text_of("%s at %s lacks the %s after %" PRIu64 " ms", host->name, agent_home(host)->name, what,
                world.now_ms - since_ms));
}

static bool misses_rollback(const struct sim_host *host, struct arena *arena)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const struct host_artifact *row =
        host_read_artifact(view_reader(reference_view()), host->name, program->name, arena);
    if (host->is_down || row == NULL || row->offer_id == NULL || program->wishes.aborted[0] != '\0' ||
        strcmp(row->offer_id, program->wishes.offer.offer_id) == 0 ||
        strcmp(row->offer_id, program->core.report.offer_id) == 0)
        return false;
    struct host_orders orders;
    fleet_read_orders(host, arena, &orders);
    const bool is_rollback = strcmp(member_text(json_array_get(orders.offers, 0), "action"), "revert") == 0;
    host_orders_done(&orders);
    return is_rollback;
}

static void look_at_hosts(void *context)
{
    SCOPED_ARENA(arena, FLEET_ARENA);
    EACH_HOST (host) {
        uint64_t *since_ms = &turn_ms[host - fleet.hosts];
        if (day.killed_ms != 0 && !host->flag_is_killed)
            check_delay(host, "switch", day.killed_ms);
        *since_ms = !misses_rollback(host, &arena) ? 0 : *since_ms != 0 ? *since_ms : world.now_ms;
        if (*since_ms != 0)
            check_delay(host, "rollback", *since_ms);
    }
    alarm_set(&next_look, LOOK_MS, look_at_hosts, context);
}

void stop_watch_begin(void)
{
    look_at_hosts(NULL);
}

void stop_watch_end(void)
{
    alarm_clear(&next_look);
}
