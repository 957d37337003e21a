/* It stays up, and green is true. What hosts do comes from their links and workers. The
 * cluster's state only tells what was ordered: which plan has completed, which was rolled back, and at which pace. */
#include "chaos/sim/whole/bad_day/truth.h"

static struct history {
    enum move move;    /* its newest switch; none: a person's */
    uint32_t from, to; /* of that */
} histories[FLEET_HOSTS_MAX];

static struct history *history_of(const struct sim_host *host)
{
    return &histories[host - fleet.hosts];
}

void promises_forget_host(const struct sim_host *host)
{
    *history_of(host) = (struct history){0};
    truth_forget_host(host);
    back_forget_host(host);
    way_up_forget_host(host);
    settings_forget_host(host);
    up_forget_host(host);
}

struct order {
    bool is_active, is_completed, is_withdrawn, is_kept, is_immediate;
};

static struct order read_order(uint32_t number)
{
    struct order order = {0};
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    if (fleet_plan(reference_view(), number, &arena, &plan))
        order =
            (struct order){.is_active = plan.phase == PLAN_ACTIVE,
                           .is_completed = plan.phase == PLAN_COMPLETED,
                           .is_withdrawn = plan.phase == PLAN_ROLLED_BACK && plan.revert.state != REVERT_KEPT,
                           .is_kept = plan.revert.state == REVERT_KEPT,
                           .is_immediate = plan.revert.pace == REVERT_IMMEDIATE};
    return order;
}

/* --- it stays up --- */

static void check_budget(const struct sim_program *program, enum move move)
{
    const struct history *history = history_of(program->host);
    if (move != MOVE_ROLLBACK || !read_order(history->from).is_immediate)
        up_check_stop(program->host, move, history->to,
                      move == MOVE_RELEASE && history->to == fleet.shipped &&
                          read_order(history->to).is_active);
}

/* `undrain` hasn't sent the users to the worker that it would stop. */
static bool is_unrouted(const struct sim_program *program)
{
    return journal_is_drained(&program->core.journal) &&
           day.versions[fleet_number(program->link.version)].has_ports;
}

static void note_switch(const struct sim_program *program)
{
    const struct journal *journal = &program->core.journal;
    struct history *history = history_of(program->host);
    const uint32_t from = fleet_number(program->link.version), to = fleet_number(journal->next.version);
    const bool is_way_back = to < from || read_order(to).is_kept; /* no release offers such a version */
    const enum move move = journal->next_offer[0] == '\0'                 ? MOVE_NONE
                           : is_way_back && read_order(from).is_withdrawn ? MOVE_ROLLBACK
                                                                          : MOVE_RELEASE;
    history->move = move;
    history->from = from;
    history->to = to;
    if (program->core.offer.is_retry)
        up_note_retry(program->host);
    if (is_unrouted(program) && day.versions[to].has_ports)
        return;
    if (move == MOVE_RELEASE ||
        (move == MOVE_ROLLBACK && !read_order(from).is_immediate && !journal->is_immediate))
        last_host_check_turn(program->host, move, from);
}

/* As with a version that keeps crashing, the agent's own return needs no turn. */
static bool leaves_crashing_settings(const struct sim_program *program)
{
    return program->core.revisions.owes_restart && program->core.revisions.has_left &&
           program->keeper.status.restarts >= 3;
}

void promises_watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    struct history *history = history_of(program->host);
    up_note_service();
    last_host_note_service();
    if (core->state == STATE_FETCHING || core->state == STATE_INSPECTING)
        up_note_offers(); /* before the host reports that it switches */
    if (core->state == STATE_BEGINNING && core->journal.tries == 1)
        note_switch(program);
    if (core->state == STATE_RESTART_BEGINNING && !is_unrouted(program))
        last_host_check_turn(program->host, MOVE_RESTART, 0);
    if (core->state == STATE_DRAINING || (core->state == STATE_STOPPING && !core->journal.is_beside))
        check_budget(program, history->move);
    if ((core->state == STATE_RESTART_STOPPING || core->state == STATE_RESTART_DRAINING) &&
        !core->is_offer_dealt && !core->journal.is_beside && !leaves_crashing_settings(program))
        check_budget(program, MOVE_RESTART);
    back_watch_action(program);
    way_up_watch_action(program);
    drains_watch_action(program);
    sides_watch_action(program);
}

/* --- green is true --- */

bool promises_was_moved_back(const struct sim_host *host, uint32_t number)
{
    const struct history *history = history_of(host);
    return history->move == MOVE_ROLLBACK && history->from == number;
}

void promises_note_hosts(void)
{
    static uint64_t index;
    up_note_service();
    last_host_note_service();
    way_up_note_service();
    if (index != reference_index())
        up_note_offers();
    index = reference_index();
}

void promises_check_views(void)
{
    static bool is_withdrawn[DAY_VERSIONS_MAX];
    promises_note_hosts();
    for (uint32_t number = 1; number <= fleet.shipped; number++) {
        const struct order withdrawn = {.is_withdrawn = true};
        const struct order order = is_withdrawn[number] ? withdrawn : read_order(number);
        is_withdrawn[number] = order.is_withdrawn;
        if (order.is_completed || order.is_withdrawn)
            waits_check(number, order.is_withdrawn);
    }
    views_check();
    up_note_offers();
}
