/* Green is true: `status`, `status ARTIFACT`, `fleet list` and the outages agree with each other, and with what hosts really do.
 *
 * A round asks one node, and the nodes take turns. It reads the hosts first and last, and compares views only if nothing has changed. */
#include <stdio.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/fakes.h"
#include "fsm/attention/outage.h"

#define BUSY_ROUND_MS    (3 * SECOND_MS)
#define IDLE_ROUND_MS    (7 * SECOND_MS)
#define ROUND_GAP_MS     (IDLE_ROUND_MS + BUSY_ROUND_MS)
#define SWITCH_MS        MINUTE_MS
#define MOVE_MS          (5 * SECOND_MS)  /* the manual's extra delay when a node fails, */
#define LOST_POLL_MS     (35 * SECOND_MS) /* and that of error rates */
#define OUTAGE_BEGIN_MS  (30 * SECOND_MS)
#define OUTAGE_ERRORS_MS (45 * SECOND_MS) /* after they show */
#define OUTAGE_END_MS    (35 * SECOND_MS + ROUND_GAP_MS)
#define OUTAGE_RATED_MS  (5 * SECOND_MS + ROUND_GAP_MS) /* after the first error rate */
#define SICK_LISTED_MAX  10u

enum answer { HOSTS, SERVICE, STATUS, HOSTS_AGAIN, ANSWERS };
static const char *const paths[ANSWERS] = {"/v1/hosts", "/v1/services/web", "/v1/attention", "/v1/hosts"};

enum word { DOWN, CRASHING, ERRORS, UNKNOWN, SILENT, CHANGING, HEALTHY, ABSENT };
static const char *const words[] = {"down",   "crashing", "errors",  "unknown",
                                    "silent", "changing", "healthy", "absent"};

static struct {
    struct client_call *call; /* NULL: no round is open */
    const struct process *node, *leader;
    json_t *answers[ANSWERS];
    uint32_t count, rounds;
    uint64_t began_ms, index, elections;
    uint64_t elected_ms;                  /* when the leader last changed */
    uint64_t unpaged_ms;                  /* when outages last couldn't be recorded */
    uint64_t unrated_ms;                  /* when the service's health was last unknown */
    uint64_t troubled_ms;                 /* when a view last gave a reason for an outage */
    bool was_troubled;                    /* in the last round with a quorum */
    uint64_t unknown_ms[FLEET_HOSTS_MAX]; /* when each last had that verdict, which alerts as a problem */
} views;

static bool has_text(const json_t *object, const char *name, const char *text)
{
    return strcmp(member_text(object, name), text) == 0;
}

static enum word read_word(const json_t *listed_host)
{
    const json_t *artifact = find_item(listed_host, "artifacts", "name", "web");
    enum word word = DOWN;
    while (word < ABSENT && !has_text(artifact, "verdict", words[word]))
        word++;
    return word;
}

static enum word find_word(const struct sim_host *host)
{
    return read_word(find_item(views.answers[HOSTS], "items", "host_id", host->name));
}

static bool knows_hosts(void)
{
    return json_is_true(json_object_get(json_object_get(views.answers[STATUS], "hosts"), "known"));
}

/* --- views against each other --- */

static bool status_names(const struct sim_host *host, const char *condition)
{
    return truth_is_listed(
        host,
        member_text(find_item(views.answers[STATUS], "items", "id", text_of("hosts/%s", condition)), "text"));
}

static void compare_host(const struct sim_host *host, enum word word)
{
    const json_t *service = views.answers[SERVICE], *sick = find_item(service, "sick", "host_id", host->name);
    PROMISE(sick != NULL
                ? has_text(sick, "state", words[word])
                : word >= CHANGING || json_array_size(json_object_get(service, "sick")) == SICK_LISTED_MAX,
            "agree/service", "%s is %s in the fleet, and \"%s\" in its service", host->name, words[word],
            member_text(sick, "state"));
    const bool is_named = word == SILENT    ? status_names(host, "silent")
                          : word == UNKNOWN ? status_names(host, "unprobed")
                          : word == ERRORS
                              ? status_names(host, "failing") || status_names(host, "flaky")
                              : word >= CHANGING || status_names(host, "crashing") ||
                                    status_names(host, "unwell") || status_names(host, "drained") ||
                                    status_names(host, "not_running");
    PROMISE(is_named, "agree/status", "%s is %s in the fleet, and `status` doesn't name it", host->name,
            words[word]);
    static const char *const rows[] = {"hosts/silent", "hosts/crashing", "hosts/unwell",  "hosts/failing",
                                       "hosts/flaky",  "hosts/drained",  "hosts/unprobed"};
    for (size_t i = 0; word == HEALTHY && i < sizeof rows / sizeof rows[0]; i++)
        PROMISE(!truth_is_named(
                    host, member_text(find_item(views.answers[STATUS], "items", "id", rows[i]), "text")),
                "agree/status", "%s is healthy in the fleet, and `status` has it in %s", host->name, rows[i]);
}

static void compare_views(void)
{
    const json_t *hosts = json_object_get(views.answers[HOSTS], "items"), *service = views.answers[SERVICE];
    uint32_t counts[ABSENT + 1] = {0};
    for (size_t i = 0; i < json_array_size(hosts); i++)
        counts[read_word(json_array_get(hosts, i))]++;
    for (enum word word = DOWN; word < ABSENT; word++) {
        PROMISE(counts[word] == member_number(json_object_get(service, "hosts"), words[word]),
                "agree/service", "%u hosts are %s in the fleet, and web %s", counts[word], words[word],
                member_text(service, "text"));
        PROMISE(word >= CHANGING || counts[word] == 0 || !has_text(service, "health", "healthy"),
                "agree/service", "web is healthy, and a host is %s", words[word]);
    }
    EACH_HOST (host)
        compare_host(host, find_word(host));
    world.report.compared[COMPARED_VIEWS]++;
}

/* --- views against the truth --- */

/* Has the host met a faulty node within that time? An agent that returns tries that node again. */
static bool has_met_fault(const struct sim_host *host, uint64_t within_ms)
{
    const uint64_t back_ms = truth_of(host)->ended_ms[FACT_AWAY];
    const uint64_t met_ms = back_ms > day.sick_ms && back_ms < day.sick_until_ms ? back_ms : day.sick_ms;
    return world.now_ms < met_ms + within_ms;
}

/* The time of a recovery also passes for a host that has gone, and while the report of an exit is on its way. */
static bool may_seem_recovered(const struct sim_host *host, uint64_t since_ms)
{
    return truth_has_held(host, FACT_AWAY, since_ms) ||
           (truth_has_held(host, FACT_DOWN, world.now_ms) &&
            world.now_ms >= truth_of(host)->ended_ms[FACT_DOWN] + TRUTH_RECOVERY_MS);
}

static bool is_word_true(const struct sim_host *host, enum word word)
{
    const uint64_t reported_ms = truth_of(host)->reported_ms, lag_ms = world.now_ms - views.began_ms;
    const uint64_t move_ms = has_met_fault(host, world.now_ms - reported_ms + LOST_POLL_MS) ? MOVE_MS : 0,
                   rate_lag_ms =
                       lag_ms + (has_met_fault(host, TRUTH_ERRORS_MS + TRUTH_CLEAR_MS) ? LOST_POLL_MS : 0);
    const uint64_t since_ms = reported_ms - lag_ms - move_ms,
                   rated_ms =
                       truth_of(host)->rated_ms > rate_lag_ms ? truth_of(host)->rated_ms - rate_lag_ms : 0;
    if (reported_ms == 0)
        return true;
    switch (word) {
    case DOWN:
        return truth_has_held(host, FACT_UNPROBED, since_ms) || truth_has_held(host, FACT_OWING, since_ms);
    case UNKNOWN:
        return truth_has_held(host, FACT_BLIND, since_ms);
    case CRASHING:
        return truth_has_held(host, FACT_UP, since_ms) &&
               (truth_has_held(host, FACT_SHAKY, since_ms) ||
                (day.has_ports &&
                 truth_has_held(host, FACT_OWING, since_ms - 2 * MINUTE_MS))); /* it crashed without users */
    case ERRORS:
        return truth_has_held(host, FACT_UP, since_ms) &&
               truth_has_held(host, FACT_ERRORS, rated_ms > TRUTH_CLEAR_MS ? rated_ms - TRUTH_CLEAR_MS : 0);
    case SILENT:
        return truth_has_held(host, FACT_AWAY, since_ms);
    case CHANGING:
        return truth_has_held(host, FACT_SWITCHING, since_ms);
    case HEALTHY:
        return truth_has_held(host, may_seem_recovered(host, since_ms) ? FACT_UP : FACT_STEADY, since_ms) &&
               truth_has_held(host, FACT_BEARABLE, rated_ms);
    default: /* churn.c checks which hosts may be forgotten */
        return truth_has_held(host, FACT_EMPTY, since_ms) ||
               drains_was_wanted(host, views.began_ms - TRUTH_REPORT_MS) ||
               (truth_has_held(host, FACT_AWAY, since_ms) &&
                find_item(views.answers[HOSTS], "items", "host_id", host->name) == NULL);
    }
}

static void check_word(const struct sim_host *host, enum word word)
{
    PROMISE(is_word_true(host, word), "green/verdict", "%s calls %s %s", views.node->name,
            truth_describe(host), words[word]);
    if (word == UNKNOWN)
        views.unknown_ms[host - fleet.hosts] = world.now_ms + IDLE_ROUND_MS;
    if (word < ABSENT && word != UNKNOWN) /* which is too rare to be required of every sweep */
        world.report.compared[COMPARED_DOWN + word - (word > UNKNOWN)]++;
}

static void check_ticks(const struct sim_host *host, enum word word)
{
    const bool has_tick = has_text(views.answers[SERVICE], "health", "healthy");
    const bool is_new_leader = views.began_ms < views.elected_ms + TRUTH_SILENCE_MS;
    if (word == ABSENT)
        return;
    if (!truth_has_held(host, FACT_PRESENT, views.began_ms - TRUTH_SILENCE_MS))
        PROMISE(word == SILENT || (is_new_leader && !has_tick && !knows_hosts()), "green/dead-host",
                "%s calls %s %s", views.node->name, truth_describe(host), words[word]);
    const uint64_t late_ms = views.began_ms - SWITCH_MS - TRUTH_REPORT_MS;
    if (!truth_has_held(host, FACT_RESTING, late_ms) && !truth_has_held(host, FACT_AWAY, late_ms))
        PROMISE(!has_tick, "green/long-switch", "web is healthy, and %s has been switching for over a minute",
                truth_describe(host));
}

/* Each host that is present asks within TRUTH_SILENCE_MS, and the others are silent by then. */
static void check_knowledge(void)
{
    static uint64_t known_ms;
    bool have_all_asked = true;
    EACH_HOST (host)
        have_all_asked &= host->answered_ms > views.elected_ms;
    if (!have_all_asked && views.began_ms < views.elected_ms + TRUTH_SILENCE_MS)
        known_ms = UINT64_MAX;
    else if (known_ms == UINT64_MAX || known_ms < views.elected_ms)
        known_ms = world.now_ms + TRUTH_REPORT_MS;
    EACH_HOST (host)
        if (truth_of(host)->reported_ms == 0)
            return; /* it has just enrolled */
    PROMISE(views.began_ms < known_ms || knows_hosts(), "green/unknown", "%s says: %s", views.node->name,
            member_text(views.answers[STATUS], "basis"));
}

/* --- outages --- */

static bool has_reason_for_outage(void)
{
    const json_t *rows = json_object_get(views.answers[STATUS], "items"),
                 *hosts = json_object_get(views.answers[SERVICE], "hosts");
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (has_text(json_array_get(rows, i), "rank", "harm") &&
            has_text(json_array_get(rows, i), "artifact", "web"))
            return true;
    EACH_HOST (host)
        if (truth_has_held(host, FACT_DOWN, views.began_ms - IDLE_ROUND_MS) && find_word(host) != ABSENT)
            return true;
    return member_number(hosts, "healthy") < member_number(hosts, "total");
}

/* Views show it as trouble, but it may begin and be withdrawn between two rounds. */
static bool is_first_installation_awaited(void)
{
    bool is_installing = false;
    EACH_HOST (host) {
        if (truth_has_held(host, FACT_UP, world.now_ms))
            return false;
        is_installing |= truth_has_held(host, FACT_EMPTY, world.now_ms) &&
                         host->programs[PROGRAM_WEB].core.state != STATE_RESTING;
    }
    return is_installing;
}

static bool needs_outage(const struct sim_host *host, uint64_t until_ms)
{
    const uint64_t down_ms = until_ms - OUTAGE_BEGIN_MS,
                   failing_ms = until_ms - TRUTH_ERRORS_MS - OUTAGE_ERRORS_MS;
    if (views.unpaged_ms < failing_ms && views.unknown_ms[host - fleet.hosts] < failing_ms &&
        !truth_has_held(host, FACT_BEARABLE, failing_ms))
        return true;
    return views.unpaged_ms < down_ms && !truth_has_held(host, FACT_UP, down_ms) &&
           !truth_has_held(host, FACT_SWITCHING, down_ms) && !truth_has_held(host, FACT_AWAY, down_ms) &&
           views.unknown_ms[host - fleet.hosts] < down_ms;
}

static void check_outage(void)
{
    const struct store_key key = outage_key("web");
    const bool is_open = reader_has(view_reader(reference_view()), &key);
    EACH_HOST (host) {
        if (!needs_outage(host, world.now_ms))
            continue;
        PROMISE(is_open, "outage/missed", "%s doesn't serve, and no outage is open", truth_describe(host));
        world.report.compared[COMPARED_OUTAGE]++;
    }
    if (has_text(views.answers[SERVICE], "health", "unknown") &&
        world.now_ms < views.troubled_ms + TRUTH_ERRORS_MS)
        views.unrated_ms = world.now_ms;
    if (views.was_troubled &&
        world.now_ms > views.troubled_ms + ROUND_GAP_MS) /* rounds at a sick node were lost */
        views.troubled_ms = world.now_ms - ROUND_GAP_MS;
    views.was_troubled = has_reason_for_outage();
    if (views.was_troubled)
        views.troubled_ms = world.now_ms;
    if (world.now_ms < views.troubled_ms + OUTAGE_END_MS || world.now_ms < views.unpaged_ms + OUTAGE_END_MS ||
        world.now_ms < views.unrated_ms + OUTAGE_RATED_MS)
        return;
    PROMISE(!is_open, "outage/endless", "an outage is open, and web %s",
            member_text(views.answers[SERVICE], "text"));
    world.report.compared[COMPARED_NO_OUTAGE]++;
}

/* --- rounds --- */

static bool has_quorum(const struct process *node)
{
    const bool is_sick = day.sick_node == node || day.sick_node == views.leader;
    return views.leader != NULL && views.began_ms >= views.elected_ms + TRUTH_REPORT_MS &&
           !(is_sick && views.began_ms < day.sick_until_ms + TRUTH_REPORT_MS);
}

static void note_leader(void)
{
    const struct process *leader = world_leader();
    if (leader != views.leader || leader == NULL || views.elections != world.report.elections)
        views.elected_ms = views.unpaged_ms = world.now_ms;
    views.leader = leader;
    views.elections = world.report.elections;
}

/* A node without a quorum may be wrong, as long as it shows no tick. */
static void judge_round(void)
{
    note_leader(); /* a whole election can fit into one round */
    const bool is_still =
        views.index == reference_index() && json_equal(views.answers[HOSTS], views.answers[HOSTS_AGAIN]);
    const bool has_tick = is_still && has_text(views.answers[SERVICE], "health", "healthy");
    if (is_still)
        compare_views();
    if (!has_quorum(views.node) && !has_tick)
        return;
    EACH_HOST (host) {
        check_word(host, find_word(host));
        if (is_still)
            check_ticks(host, find_word(host));
    }
    if (!has_quorum(views.node))
        return;
    check_knowledge();
    check_outage();
}

static void ask_next_view(void);

static void take_view(void *context, const struct client_answer *answer)
{
    (void)context;
    views.call = NULL;
    REQUIRE(answer->status != 500, "http", "%s gets 500", paths[views.count]);
    if (answer->status != 200 && answer->status != 404)
        return;
    if (world.options.trace)
        fprintf(stderr, "view %s: %.*s\n", paths[views.count], (int)answer->body.bytes,
                (const char *)answer->body.data);
    json_decref(views.answers[views.count]);
    views.answers[views.count++] = json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL);
    if (views.count < ANSWERS)
        ask_next_view();
    else
        judge_round();
}

static void ask_next_view(void)
{
    views.call = fake_http_send(WORLD_OUTSIDE, &(struct client_request){.base = views.node->url,
                                                                        .path = paths[views.count],
                                                                        .timeout_ms = BUSY_ROUND_MS,
                                                                        .done = take_view});
}

void views_check(void)
{
    note_leader();
    if (!day.has_pager)
        views.unpaged_ms = world.now_ms;
    if (is_first_installation_awaited())
        views.troubled_ms = world.now_ms;
    const bool is_busy = views.began_ms <= day.changed_ms + TRUTH_REPORT_MS;
    if (views.call != NULL || world.now_ms < views.began_ms + (is_busy ? BUSY_ROUND_MS : IDLE_ROUND_MS))
        return;
    do
        views.node = &world.processes[views.rounds++ % world.count];
    while (views.leader != NULL && !process_is_awake(views.node));
    views.began_ms = world.now_ms;
    views.index = reference_index();
    views.count = 0;
    ask_next_view();
}

void views_stop(void)
{
    client_cancel(views.call);
    views.call = NULL;
}
