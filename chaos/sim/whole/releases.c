#include "chaos/sim/whole/releases.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/rollout/record/plan_table.h"

const char *name_version(uint32_t number)
{
    return text_of("1.%u", number);
}

struct reply post_release(const char *path, uint32_t version)
{
    return world_insist(
        (struct question){.method = "POST",
                          .path = path,
                          .json = text_of("{'plan_id': 'h%" PRIu64
                                          "', 'artifact': {'name': 'web', 'version': '1.%u'%s}, 'publish': "
                                          "true, 'stages': [{}], 'guard': {'prove_seconds': %u}}",
                                          fleet.shipped, version, fleet_name_file(version), PROVE_S)});
}

void start_release(uint32_t version)
{
    fleet.shipped++;
    const struct reply reply = post_release("/v1/rollouts", version);
    REQUIRE(reply.status == 201, "release", "1.%u is refused: %s", version,
            member_text(reply.json, "detail"));
}

bool has_ended(uint64_t number)
{
    struct plan plan;
    SCOPED_ARENA(arena, FLEET_ARENA);
    return fleet_plan(reference_view(), number, &arena, &plan) && plan_phase_terminal(plan.phase);
}

static const char *get_outcome(uint64_t number)
{
    return member_text(world_do("GET", text_of("/v1/rollouts/h%" PRIu64 "?nodes=false", number), NULL),
                       "outcome");
}

void expect_outcome(uint64_t number, const char *expected)
{
    const char *outcome;
    AWAIT(has_ended(number) && *(outcome = get_outcome(number)) != '\0', END_MS, "release",
          "plan h%" PRIu64 " doesn't end", number);
    REQUIRE(strcmp(outcome, expected) == 0, "release", "plan h%" PRIu64 " ends as %s, not %s", number,
            outcome, expected);
    outcome = get_outcome(number);
    REQUIRE(strcmp(outcome, expected) == 0, "release",
            "plan h%" PRIu64 " had ended as %s, and now has the outcome \"%s\"", number, expected, outcome);
}

uint32_t count_tried(uint32_t version)
{
    uint32_t count = 0;
    EACH_HOST (host)
        count += host->newest_tried == version;
    return count;
}

void expect_everywhere(uint32_t version)
{
    EACH_HOST (host)
        agent_reconnect(host);
    AWAIT(fleet_count_running(name_version(version)) == fleet.count, 5 * MINUTE_MS, "release",
          "not all hosts get 1.%u", version);
}
