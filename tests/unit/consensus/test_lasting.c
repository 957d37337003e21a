/* Progress while a fault lasts: the scenarios of chaos/sim/cluster_lasting.c. SEEDS=N plays each with seeds 1 to N. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "chaos/sim/cluster.h"

#define SEEDS 8u

static uint32_t count_violations(const struct cluster_scenario *scenario, uint32_t rules_off, uint64_t seeds)
{
    uint32_t count = 0;

    for (uint64_t seed = 1; seed <= seeds && count < (rules_off == 0 ? 3 : 1); seed++)
        count += cluster_outcome(scenario->play, rules_off, seed) != CLUSTER_HELD;
    return count;
}

/* Goal: a healthy majority keeps committing, and sick nodes know that they are stale. */
static void progress_continues_while_faults_last(void **state)
{
    const char *given = getenv("SEEDS");
    const uint64_t seeds = given != NULL ? strtoull(given, NULL, 10) : SEEDS;
    uint32_t played = 0, failed = 0;

    (void)state;
    for (const struct cluster_scenario *scenario; (scenario = cluster_lasting_at(played)) != NULL; played++)
        if (count_violations(scenario, 0, seeds) > 0) {
            print_error("that was the scenario %s\n", scenario->name);
            failed++;
        }
    assert_true(played > 0 && seeds > 0);
    assert_int_equal(failed, 0);
}

/* Goal: each scenario can fail. Method: its rule is switched off. */
static void each_scenario_needs_its_rule(void **state)
{
    const struct cluster_scenario *scenario;

    (void)state;
    for (uint32_t i = 0; (scenario = cluster_lasting_at(i)) != NULL; i++)
        if (scenario->rule != 0 && count_violations(scenario, scenario->rule, SEEDS) == 0)
            fail_msg("%s passes without its rule", scenario->name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(progress_continues_while_faults_last),
        cmocka_unit_test(each_scenario_needs_its_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
