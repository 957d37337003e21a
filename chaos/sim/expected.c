#include "chaos/sim/expected.h"

#include <stdio.h>
#include <string.h>

const struct expected_failure *expected_find(const char *check)
{
    for (const struct expected_failure *row = sim_expected_failures; row->check != NULL; row++)
        if (strcmp(row->check, check) == 0)
            return row;
    return NULL;
}

bool expected_print(const uint32_t failures[SIM_EXPECTED_MAX], uint32_t seeds, bool must_fail)
{
    bool is_as_expected = true;
    for (uint32_t i = 0; sim_expected_failures[i].check != NULL; i++) {
        const struct expected_failure *row = &sim_expected_failures[i];
        printf("expected failure %-26s in %u of %u seeds: %s\n", row->check, failures[i], seeds, row->how);
        if (!must_fail || failures[i] > 0 || seeds < row->seeds || row->seeds == 0)
            continue;
        printf("not ok - %s passes unexpectedly: remove it from sim_expected_failures\n", row->check);
        is_as_expected = false;
    }
    return is_as_expected;
}
