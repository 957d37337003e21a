/* It stays up, and green is true. What hosts do comes from their links and workers. The
 * cluster's state only tells what was ordered: which plan has completed, which was rolled back, and at which pace. */
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"

#define NOTICE_MS (100 * SECOND_MS) /* in which `status` must learn that the service is down */
#define NAMES_MAX 3u                /* that a wait lists */

static struct history {
    enum move move;    /* its newest switch; none: a person's */
    uint32_t from, to; /* of that */
    bool owes_service; /* it has stopped a worker for that switch, and hasn't served since */
    uint64_t moved_ms, served_ms;
    uint64_t served; /* versions, as bits */
} histories[FLEET_HOSTS_MAX];

static uint64_t completed = 1; /* versions, as bits; 1.0 was there before all plans */

static struct history *history_of(const struct sim_host *host)
{
    return &histories[host - fleet.hosts];
}

void promises_forget_host(const struct sim_host *host)
{
    *history_of(host) = (struct history){0};
    back_forget_host(host);
}

struct order {
    bool is_active, is_completed, is_withdrawn, is_immediate;
};

static struct order read_order(uint32_t number)
{
    struct order order = {0};
    struct arena arena;
    struct plan plan;
    arena_init(&arena, FLEET_ARENA);
    if (fleet_plan(reference_view(), number, &arena, &plan))
        order =
            (struct order){.is_active = plan.phase == PLAN_ACTIVE,
                           .is_completed = plan.phase == PLAN_COMPLETED,
                           .is_withdrawn = plan.phase == PLAN_ROLLED_BACK && plan.revert.state != REVERT_KEPT,
                           .is_immediate = plan.revert.pace == REVERT_IMMEDIATE};
    arena_done(&arena);
    completed |= (uint64_t)order.is_completed << number;
    return order;
}

static void note_service(void)
{
    up_note_service();
    EACH_HOST (host) {
        struct history *history = history_of(host);
        if (!worker_serves(&host->programs[PROGRAM_WEB]))
            continue;
        history->owes_service = false;
        history->served_ms = world.now_ms;
        history->served |= 1ull << fleet_number(host->programs[PROGRAM_WEB].keeper.version);
    }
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

static void note_switch(const struct sim_program *program)
{
    const struct journal *journal = &program->core.journal;
    struct history *history = history_of(program->host);
    const uint32_t from = fleet_number(program->link.version), to = fleet_number(journal->next.version);
    const enum move move = journal->next_offer[0] == '\0'               ? MOVE_NONE
                           : to < from && read_order(from).is_withdrawn ? MOVE_ROLLBACK
                                                                        : MOVE_RELEASE;
    history->move = move;
    history->moved_ms = world.now_ms;
    history->from = from;
    history->to = to;
    history->owes_service = false;
}

void promises_watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    struct history *history = history_of(program->host);
    note_service();
    if (core->state == STATE_FETCHING || core->state == STATE_INSPECTING)
        up_note_offers(); /* before the host reports that it switches */
    if (core->state == STATE_BEGINNING && core->journal.tries == 1)
        note_switch(program);
    if (core->state == STATE_DRAINING)
        check_budget(program, history->move);
    if (core->state == STATE_STOPPING) {
        check_budget(program, history->move);
        history->owes_service = true;
    }
    if ((core->state == STATE_RESTART_STOPPING || core->state == STATE_RESTART_DRAINING) &&
        !core->is_offer_dealt)
        check_budget(program, MOVE_RESTART);
    back_watch_action(program);
}

/* --- green is true --- */

static const json_t *ask_leader(const char *path)
{
    const struct process *leader = world_leader();
    if (leader == NULL)
        return NULL;
    const struct reply reply = world_ask(leader, (struct question){.path = path});
    note_service();
    return reply.status == 200 ? reply.json : NULL;
}

static bool is_named(const char *list, const struct sim_host *host)
{
    uint32_t named = 0;
    EACH_HOST (other)
        named += strstr(list, other->name) != NULL;
    return named >= NAMES_MAX || strstr(list, host->name) != NULL;
}

/* `--wait` ends with a plan's first outcome. @return whether it has one */
static bool check_wait(uint32_t number)
{
    const uint64_t asked_ms = world.now_ms;
    const json_t *plan = ask_leader(text_of("/v1/rollouts/h%u?nodes=false", number));
    const char *outcome = member_text(plan, "outcome");
    EACH_HOST (host) {
        const struct history *history = history_of(host);
        if (!history->owes_service || host->programs[PROGRAM_WEB].link.version[0] == '\0' ||
            history->moved_ms >= asked_ms || is_named(member_text(plan, "awaited"), host))
            continue;
        const bool went_forward = history->move == MOVE_RELEASE && history->to == number;
        PROMISE(strcmp(outcome, "completed") != 0 || !went_forward,
                number < fleet.shipped ? "green/overtaken" : "green/release",
                "h%u has completed, and %s has yet to serve", number, host->name);
        if (strcmp(outcome, "rolled_back") == 0 &&
            (went_forward || (history->move == MOVE_ROLLBACK && history->from == number)))
            promise_break(went_forward ? "green/own-return" : "green/rollback",
                          text_of("h%u counts as rolled back, and %s has yet to serve", number, host->name));
    }
    return outcome[0] != '\0';
}

static bool is_service_down(void)
{
    bool was_up = false;
    EACH_HOST (host) {
        const struct history *history = history_of(host);
        if (world.now_ms < history->served_ms + NOTICE_MS || world.now_ms < host->absent_until_ms + NOTICE_MS)
            return false;
        was_up |= (history->served & completed) != 0;
    }
    return was_up;
}

static void check_status(void)
{
    static uint64_t next_ms;
    const char *check = "green/status";
    if (world.now_ms < next_ms || !is_service_down())
        return;
    next_ms = world.now_ms + 10 * SECOND_MS;
    const char *verdict = member_text(ask_leader("/v1/attention"), "verdict");
    EACH_HOST (host) {
        const struct unit_report *report = &host->programs[PROGRAM_WEB].core.report;
        if (world.now_ms < history_of(host)->moved_ms + NOTICE_MS || report->doing != UNIT_RESTING)
            check = "green/status-in-switch";
        else if (report->failed && world.first_level == LEVEL_4)
            check = "green/status-at-level-4";
    }
    PROMISE(strncmp(verdict, "No ", 3) != 0 || !is_service_down(), check,
            "no host serves, and the verdict is \"%s\"", verdict);
}

void promises_check_views(void)
{
    static bool has_ended[DAY_VERSIONS_MAX][2]; /* the wait for its release, and for its rollback */
    note_service();
    for (uint32_t number = 1; number <= fleet.shipped; number++) {
        if (has_ended[number][1])
            continue;
        const struct order order = read_order(number);
        if ((order.is_completed || order.is_withdrawn) && !has_ended[number][order.is_withdrawn])
            has_ended[number][order.is_withdrawn] = check_wait(number);
    }
    check_status();
    up_note_offers();
}
