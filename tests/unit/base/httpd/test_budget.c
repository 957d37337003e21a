/* Goal: the oldest holding gives way on the side that has more than its half.
 * Method: a budget of four heavy holdings in each half. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/httpd/budget.h"

#define LIGHT BUDGET_LIGHT_BYTES_MAX
#define HEAVY (2 * LIGHT)
#define COUNT 20u

static void oldest_of_a_full_half_gives_way(void **state)
{
    struct holding all[COUNT] = {0};
    struct budget budget;
    (void)state;
    budget_init(&budget, 8 * HEAVY);
    for (uint32_t i = 0; i < COUNT; i++)
        link_init(&all[i].link);
    for (uint32_t i = 0; i < 12; i++)
        budget_charge(&budget, &all[i], i < 8 ? LIGHT : HEAVY);
    assert_null(budget_find_excess(&budget));

    budget_charge(&budget, &all[8], HEAVY + 2); /* growing doesn't make it younger */
    assert_ptr_equal(budget_find_excess(&budget), &all[8]);
    budget_charge(&budget, &all[8], 0);
    assert_null(budget_find_excess(&budget));

    for (uint32_t i = 12; i < 14; i++) /* the light ones borrow what the heavy ones don't use */
        budget_charge(&budget, &all[i], LIGHT);
    assert_null(budget_find_excess(&budget));
    budget_charge(&budget, &all[14], HEAVY);
    assert_ptr_equal(budget_find_excess(&budget), &all[0]);
    budget_charge(&budget, &all[1], 0);
    budget_charge(&budget, &all[2], 0);
    budget_charge(&budget, &all[0], HEAVY); /* it changes sides, and is the youngest there */
    assert_ptr_equal(budget_find_excess(&budget), &all[9]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(oldest_of_a_full_half_gives_way)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
