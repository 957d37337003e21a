/* It stays up. Which hosts serve comes from their workers; the cluster's state only tells what was ordered, and when. */
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"
#include "fsm/rollout/storage/storage.h"

#define NEWS_MS    (15 * SECOND_MS) /* in which a probe finds a change, and the cluster hears of it */
#define TIMEOUT_MS (55 * SECOND_MS) /* after which the cluster may give up on a host */

static struct outage {
    enum move out_for; /* we stopped a worker that served, and none has since */
    uint32_t to;
    uint64_t change_ms; /* when the restart or change of settings began that stopped it; 0: it was none */
    uint64_t out_ms, unserved_ms;
    uint64_t offered_ms;
    char offer_id[HOST_OFFER_BYTES + 1]; /* the newest on record */
    bool had_no_service;                 /* when it got that offer */
    bool is_excused;                     /* the operator has continued past the outage */
    bool has_given_up;                   /* the switch that took it out */
} outages[FLEET_HOSTS_MAX];

static uint64_t first_plan_ms; /* until then, the cluster knows no one_per; 0: there is none yet */

static struct outage *outage_of(const struct sim_host *host)
{
    return &outages[host - fleet.hosts];
}

void up_forget_host(const struct sim_host *host)
{
    *outage_of(host) = (struct outage){0};
}

static bool serves(const struct sim_host *host)
{
    return worker_serves(&host->programs[PROGRAM_WEB]) && !host->programs[PROGRAM_WEB].is_drained;
}

/* It has arrived, and isn't meant to serve. promise_back.c checks whether the rollback may uninstall. */
static bool is_uninstalled(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    return program->link.version[0] == '\0' && program->core.report.doing < UNIT_SWITCHING;
}

void up_note_service(void)
{
    EACH_HOST (host) {
        struct outage *outage = outage_of(host);
        if (!serves(host) || !host->programs[PROGRAM_WEB].core.report.well)
            outage->unserved_ms =
                host->programs[PROGRAM_WEB].core.report.doing >= UNIT_SWITCHING && serves(host)
                    ? outage->unserved_ms
                    : world.now_ms;
        outage->has_given_up |= host->programs[PROGRAM_WEB].core.state == STATE_REFUSING;
        if ((serves(host) && outage->out_ms < world.now_ms) || is_uninstalled(host))
            outage->out_for = MOVE_NONE;
    }
}

void up_note_offers(void)
{
    const struct reader reader = view_reader(reference_view());
    struct arena arena;
    arena_init(&arena, FLEET_ARENA);
    struct plan first;
    const char *plan_id = first_plan_ms == 0 ? plan_newest(reader, "web", &arena) : NULL;
    if (plan_id != NULL && plan_read_alone(reader, plan_id, &arena, &first))
        first_plan_ms = first.created_ms;
    EACH_HOST (host) {
        struct outage *outage = outage_of(host);
        const struct host_artifact *row = host_read_artifact(reader, host->name, "web", &arena);
        if (row == NULL || row->offer_id == NULL || strcmp(row->offer_id, outage->offer_id) == 0)
            continue;
        (void)text_print(outage->offer_id, sizeof outage->offer_id, "%s", row->offer_id);
        outage->offered_ms = world.now_ms;
        outage->had_no_service =
            world.now_ms < outage->unserved_ms + NEWS_MS || !text_given(row->told.version);
    }
    arena_done(&arena);
}

void up_note_retry(const struct sim_host *host)
{
    outage_of(host)->had_no_service = world.now_ms < outage_of(host)->unserved_ms + NEWS_MS;
}

void up_excuse_hosts(enum move move)
{
    EACH_HOST (host)
        outage_of(host)->is_excused |= move == MOVE_NONE || outage_of(host)->out_for == move;
}

void up_excuse_failed_hosts(void)
{
    EACH_HOST (host) {
        const struct unit_core *core = &host->programs[PROGRAM_WEB].core;
        outage_of(host)->is_excused |= core->report.doing < UNIT_SWITCHING || core->offer.is_retry ||
                                       world.now_ms < host->absent_until_ms + NEWS_MS;
    }
}

/* Is the other host in the middle of the same operation, with an offer that stands and an agent that has been there all along? */
static bool shares_operation(const struct outage *mine, const struct sim_host *other)
{
    const struct outage *theirs = outage_of(other);
    const struct unit_core *core = &other->programs[PROGRAM_WEB].core;
    return theirs->out_for == mine->out_for && !theirs->has_given_up &&
           core->report.doing == UNIT_SWITCHING && strcmp(theirs->offer_id, core->journal.next_offer) == 0 &&
           other->absent_until_ms < theirs->out_ms && theirs->to == mine->to;
}

/* Since we stopped it, and for another change. */
static bool is_long_silent(const struct sim_host *host, const struct outage *mine)
{
    const struct outage *outage = outage_of(host);
    return host->absent_until_ms > outage->out_ms + TIMEOUT_MS &&
           world.now_ms > outage->out_ms + TIMEOUT_MS &&
           (outage->out_for != mine->out_for || outage->to != mine->to ||
            outage->change_ms != mine->change_ms);
}

struct count {
    uint32_t out, together, partners, silent;
    const char *names;
};

static struct count count_outages(const struct sim_host *mine)
{
    struct count count = {.names = ""};
    EACH_HOST (host) {
        const struct outage *outage = outage_of(host);
        if (outage->out_for == MOVE_NONE || outage->is_excused || host->is_removed)
            continue;
        count.partners += host != mine && host->site != NULL && mine->site != NULL;
        count.silent += is_long_silent(host, outage_of(mine));
        count.out++;
        count.names = text_of("%s %s", count.names, host->name);
        count.together += shares_operation(outage_of(mine), host);
    }
    return count;
}

/* @return 0: the move is no turn of a restart or a change of settings */
static uint64_t find_change_ms(const struct sim_host *host, enum move move)
{
    const struct reader reader = view_reader(reference_view());
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    const struct host_artifact *row =
        move == MOVE_RESTART ? host_read_artifact(reader, host->name, "web", &arena) : NULL;
    const bool has_plan = row != NULL && row->start.plan_id != NULL &&
                          start_plan_read(reader, row->start.plan_id, &arena, &plan);
    return has_plan ? plan.created_ms : 0;
}

/* A restart or a change of settings takes one_per from the plans that it finds at its start. */
bool up_knows_one_per(const struct sim_host *host, enum move move)
{
    const uint64_t change_ms = find_change_ms(host, move);
    return day.has_one_per && !day.ignores_one_per && first_plan_ms != 0 &&
           (change_ms == 0 || change_ms >= first_plan_ms);
}

uint32_t up_count_out(const struct sim_host *except, uint64_t before_ms)
{
    up_forget_host(except);
    uint32_t count = 0;
    EACH_HOST (host) {
        const struct outage *outage = outage_of(host);
        count += outage->out_for != MOVE_NONE && !outage->is_excused && outage->out_ms < before_ms;
    }
    return count;
}

void up_check_stop(const struct sim_host *host, enum move move, uint32_t to, bool is_newest_release)
{
    struct outage *outage = outage_of(host);
    if (move == MOVE_NONE || !serves(host))
        return;
    up_note_offers();
    if (move == MOVE_RESTART ? world.now_ms < outage->unserved_ms + NEWS_MS : outage->had_no_service)
        return; /* it had nothing to lose when its turn came */
    outage->out_for = move;
    outage->out_ms = world.now_ms;
    outage->to = to;
    outage->change_ms = find_change_ms(host, move);
    outage->has_given_up = false;
    outage->is_excused = move != MOVE_RESTART && outage->offered_ms <= day.overridden_ms + SECOND_MS;
    if (outage->is_excused)
        return;
    const struct count count = count_outages(host);
    PROMISE(count.out <= day.max_parallel,
            count.out - count.silent <= day.max_parallel             ? "stays-up/silent-host"
            : count.together > day.max_parallel && is_newest_release ? "stays-up/release"
            : move == MOVE_ROLLBACK                                  ? "stays-up/rollback"
                                                                     : "stays-up/shared",
            "with %s, we have taken down%s, and %u may be", host->name, count.names, day.max_parallel);
    PROMISE(count.partners == 0 || !up_knows_one_per(host, move), "stays-up/one-per",
            "%s stops while its partner is out, among%s", host->name, count.names);
}
