/* Staged changes of the flag FLEET_STAGED, whose stored value is 1 at first, and whose safe value is 0. */
#include <inttypes.h>
#include <string.h>

#include "base/evaluation/ofrep.h"
#include "base/evaluation/snapshot.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "fsm/environment.h"
#include "node/flags/evaluator.h"
#include "node/flags/host_flags.h"

#define FLAG_PATH "/v1/flags/" FLEET_STAGED

static char plan_id[NAME_BYTES_MAX + 1];

static uint32_t count_with(int64_t value)
{
    uint32_t count = 0;
    EACH_HOST (host)
        count += host->value == value;
    return count;
}

static void expect_value(int64_t value)
{
    EACH_HOST (host)
        agent_reconnect(host);
    AWAIT(count_with(value) == fleet.count, 2 * MINUTE_MS, "staging", "not all hosts get %" PRId64, value);
}

static void define_flag(const char *more)
{
    (void)world_do("POST", "/v1/flag-definitions",
                   text_of("{'flags': {'" FLEET_STAGED
                           "': {'variants': {'a': 1}, 'defaultVariant': 'a', 'safe': 0%s}}, 'reason': 'r'}",
                           more));
}

static void set_up(uint32_t nodes)
{
    world_form(world.options.nodes != 0 ? world.options.nodes : nodes);
    fleet_open(world_draw(5, 10));
    define_flag("");
    expect_value(1);
    world_run(5 * SECOND_MS);
}

static void release_value(int value)
{
    const json_t *answer =
        world_do("POST", "/v1/flag-releases",
                 text_of("{'changes': [{'key': '" FLEET_STAGED
                         "', 'value': %d}], 'guard': {'prove_seconds': %u}, 'reason': 'r'}",
                         value, PROVE_S));
    snprintf(plan_id, sizeof plan_id, "%s", member_text(answer, "plan_id"));
    AWAIT(count_with(value) > 0, MINUTE_MS, "staging", "%d finds no canary", value);
}

static const char *ask_plan(const char *member)
{
    return member_text(world_do("GET", text_of("/v1/rollouts/%s?nodes=false", plan_id), NULL), member);
}

static bool check_key(void *context, struct span key, struct span value)
{
    const char kind = *(const char *)key.data;
    const struct span text = kind == 'h' ? value : key;
    (void)context;
    REQUIRE(strchr("nNst", kind) == NULL &&
                memmem(text.data, text.bytes, STAGED_NAME, strlen(STAGED_NAME)) == NULL,
            "staging", "an ended plan leaves something under '%c'", kind);
    return true;
}

static void expect_end(const char *outcome, int64_t value)
{
    for (uint32_t i = 0; i < 200 && *ask_plan("outcome") == '\0'; i++)
        world_run(3 * SECOND_MS);
    REQUIRE(strcmp(ask_plan("outcome"), outcome) == 0, "staging", "the plan doesn't end as %s", outcome);
    expect_value(value);
    world_run(5 * SECOND_MS);
    for (const char *kind = "hnNstXVxye"; *kind != '\0'; kind++) {
        const struct store_key prefix = store_key1(*kind, span_of(NULL, 0));
        view_scan(reference_view(), &prefix, false, check_key, NULL);
    }
}

static void compare_with_node(const struct sim_host *host)
{
    struct evaluator *evaluator = evaluator_new(NULL);
    struct flag_snapshot *all = NULL;
    struct error error = {0};
    REQUIRE(evaluator_take(evaluator, reference_view(), PRODUCTION, &all, &error) == ERROR_OK, "staging",
            "%s", error.message);
    struct flag_snapshot *own =
        host_flags_compile(reference_view(), all, PRODUCTION, host->name, FLEET_STAGED);
    SCOPED_BYTES(text, 0);
    (void)ofrep_answer(all, &(struct ofrep_question){.key = FLEET_STAGED, .metadata = "", .own = own}, &text);
    bytes_append(&text, "", 1);
    REQUIRE(strstr((const char *)text.data, text_of("\"value\":%" PRId64 ",", host->value)) != NULL,
            "staging", "%s has %" PRId64 ", and a node says %s", host->name, host->value,
            (const char *)text.data);
    flag_snapshot_release(own);
    flag_snapshot_release(all);
    evaluator_free(evaluator);
}

/* A fifth of the hosts are offline, another worker is broken on each, and a node restarts. */
void play_staged_flag(void)
{
    set_up(3);
    EACH_HOST (host)
        program_preinstall(&host->programs[PROGRAM_APP], "1.0");
    world_run(5 * SECOND_MS);
    EACH_HOST (host)
        program_set_unhealthy(&host->programs[PROGRAM_APP], true);
    world_run(5 * SECOND_MS);
    for (uint32_t i = 0; i < fleet.count / 5; i++)
        agent_disconnect(&fleet.hosts[i], FOR_LONG_MS);
    const uint64_t files = fleet.files_built;
    release_value(2);
    world_run(5 * SECOND_MS);
    REQUIRE(count_with(2) == 1 && member_number(world_do("GET", FLAG_PATH, NULL), "value") == 1, "staging",
            "the value has left its canary");
    REQUIRE(fleet.files_built == files, "staging", "a plan that starts builds a new file");
    EACH_HOST (host)
        compare_with_node(host);
    world_run(world_draw(0, 3 * PROVE_S * SECOND_MS));
    struct process *node = &world.processes[world_draw(0, world.count - 1)];
    process_crash(node);
    process_start(node);
    expect_end("completed", 2);
    EACH_HOST (host)
        REQUIRE(!host->value_has_fallen, "staging", "%s has returned to the old value", host->name);
    REQUIRE(fleet.files_built <= files + world.count + 2, "staging",
            "a node has built more than one file, and one after its restart");
}

/* A bad value stops at its canary. A good one loses to a direct change, and to a kill switch. */
void play_flag_conflicts(void)
{
    set_up(1);
    release_value(-1);
    expect_end("rolled_back", 1);
    uint32_t harmed = 0;
    EACH_HOST (host)
        harmed += host->value_has_fallen;
    REQUIRE(harmed == 1, "staging", "a bad value has reached %u hosts", harmed);

    release_value(2);
    world_run(world_draw(0, 2 * PROVE_S * SECOND_MS));
    (void)world_do("PUT", FLAG_PATH, "{'value': 3}");
    expect_end("superseded", 3);

    (void)world_do("PUT", "/v1/kill-switches/stop", "{'flags': ['" FLEET_STAGED "']}");
    release_value(4);
    world_run(world_draw(0, 2 * PROVE_S * SECOND_MS));
    (void)world_do("POST", "/v1/kill-switches/stop/activate", "{'reason': 'r'}");
    expect_end("rolled_back", 0);
    (void)world_do("POST", "/v1/kill-switches/stop/reset",
                   "{'reason': 'r', 'approver': 'second@example.com', 'root_cause': 'c'}");
    expect_value(3);
}

static bool has_met_needs_on(uint32_t hosts)
{
    EACH_HOST (host)
        REQUIRE(host->value == 0 || strcmp(host->programs[PROGRAM_WEB].keeper.version, "1.1") == 0, "staging",
                "%s has the flag on under old code", host->name);
    return count_with(1) == hosts;
}

void play_flag_needs(void)
{
    set_up(1);
    define_flag(", 'needs': {'web': '>=1.1'}");
    expect_value(0);
    (void)world_do("PUT", "/v1/hosts/w0/pins/web", "{'reason': 'r'}");
    start_release(1);
    AWAIT(has_met_needs_on(fleet.count - 1), END_MS, "staging", "the flag doesn't follow the release");
    world_run(5 * SECOND_MS);
    EACH_HOST (host)
        compare_with_node(host);
    (void)world_do("POST", "/v1/rollouts/h1/recover", "{'strategy': 'rollback', 'reason': 'r'}");
    AWAIT(has_met_needs_on(0), END_MS, "staging", "the flag stays on after the rollback");
}
