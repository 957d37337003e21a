/* The scenario `cross-check`: a canary is slow, through its version or through its restart. On a calm day the release must find out
 * which. Otherwise a bad day begins at some moment of the cross-check. */
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

enum plot {
    SLOW_VERSION,
    COLD_CACHES,
    DEAD_OLD_VERSION,
    NO_ROLLBACK,
    APPLY_HOOK,
    SLOW_SUCCESSOR,
    CALM_PLOTS
};

static void pass_with_one_canary(uint32_t seconds)
{
    for (; seconds > 0; seconds--) {
        day_pass_second();
        REQUIRE(fleet_count_running("1.2") <= 1, "release", "a slow version has reached a second host");
    }
}

static void expect_wait(bool may_have_restarted)
{
    const uint64_t since_ms = world.now_ms;
    pass_with_one_canary(90);
    const json_t *plan = world_insist((struct question){.path = "/v1/rollouts/h2?nodes=false"}).json;
    const char *waits = member_text(json_object_get(plan, "guard"), "waits");
    REQUIRE(strstr(waits, "200 ms on 1.2") != NULL, "release",
            "it doesn't wait for a person because of its latency: %s", waits);
    EACH_HOST (host) {
        const struct sim_program *web = &host->programs[PROGRAM_WEB];
        REQUIRE(worker_serves(web) && (may_have_restarted || web->keeper.status.began_ms <= since_ms),
                "release", "%s was stopped", host->name);
    }
    (void)world_do("POST", "/v1/monitors/h2/acknowledge", "{'reason': 'r'}");
}

/* The next release has the same fault, and comes at any moment of the first one's trial or rollback. */
static void release_slow_successor(void)
{
    world_run(world_draw(0, world_chance(50) ? 5 : 70) * SECOND_MS);
    people_release((struct sim_version){.is_slow = true}, true);
    for (uint32_t seconds = 0; seconds < 180; seconds++) {
        day_pass_second();
        REQUIRE(fleet_count_running("1.3") <= 1, "release", "a slow version has passed against another");
    }
}

static void expect_return(void)
{
    AWAIT(fleet_count_running("1.2") == 0, MINUTE_MS, "release", "the canary doesn't go back");
    world_run(5 * SECOND_MS);
    const json_t *undo = world_insist((struct question){.path = "/v1/artifacts/web/undo"}).json;
    REQUIRE(*member_text(undo, "question") != '\0' || strcmp(member_text(undo, "version"), "1.2") == 0,
            "release", "during the cross-check, a bare undo would withdraw the good version");
}

static void end_calmly(enum plot plot)
{
    if (plot == SLOW_VERSION)
        pass_with_one_canary(120);
    else if (plot == COLD_CACHES)
        expect_return();
    else
        expect_wait(plot == DEAD_OLD_VERSION);
    for (uint32_t seconds = 0; seconds < 180; seconds++)
        day_pass_second();
    expect_outcome(2, plot == SLOW_VERSION ? "rolled_back" : "completed");
    REQUIRE(fleet_count_running(plot == SLOW_VERSION ? "1.1" : "1.2") == fleet.count, "release",
            "hosts run the wrong version");
}

void play_cross_check(void)
{
    const bool is_calm = world.options.seed % 3 == 0;
    const enum plot plot = (enum plot)(world.options.seed / 3 % (is_calm ? CALM_PLOTS : NO_ROLLBACK));
    day_form_cluster(world_chance(25) ? 3 : 1);
    fleet.reports_usage = true;
    fleet.cold_ms = plot == COLD_CACHES ? 90 * SECOND_MS : 0;
    fleet_open(world_draw(2, 3));
    day.max_parallel = 1;
    people_release((struct sim_version){.has_drain = world_chance(40)}, false);
    AWAIT(has_ended(1), END_MS, "release", "a release doesn't end on a calm day");
    world_run(fleet.cold_ms > 0 ? 8 * MINUTE_MS : MINUTE_MS);
    day.versions[1].is_outdated = plot == DEAD_OLD_VERSION;
    people_release((struct sim_version){.is_slow = plot != COLD_CACHES,
                                        .no_rollback = plot == NO_ROLLBACK,
                                        .has_apply = plot == APPLY_HOOK},
                   true);
    AWAIT(fleet_count_running("1.2") == 1, MINUTE_MS, "release", "no canary gets the version");
    if (plot == SLOW_SUCCESSOR) {
        release_slow_successor();
        return;
    }
    if (is_calm) {
        end_calmly(plot);
        return;
    }
    world_run(world_draw(2, world_chance(50) ? 7 : 50) * SECOND_MS + world_draw(0, 1000));
    day_play_trouble();
}
