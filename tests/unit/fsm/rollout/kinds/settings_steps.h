/* Steps that the tests of changes of settings share. */
#pragma once

#include "unit/fsm/rollout/kinds/starts.h"

static inline const char *complete_pool(uint32_t size)
{
    const char *revision = set_pool(size, "");
    assert_string_equal(end_all_orders(), "012345");
    assert_string_equal(read_scope().completed, revision);
    return revision;
}

static inline void arrive(uint32_t i)
{
    assert_string_equal(await_turns(150), TEXT("%u", i));
    end_order(i, ARRIVES);
    assert_turns("");
}

static inline void crash(uint32_t i)
{
    for (uint32_t exits = 0; exits < 3; exits++) {
        agents[i].exits++;
        agents[i].is_down = exits != 1;
        assert_true(poll_host(i));
    }
}

static inline void assert_ordered(uint32_t i, const char *revision)
{
    assert_turns(TEXT("%u", i));
    assert_string_equal(read_row(i).start.revision, revision);
}

#define FAILING ", \"facts\": {\"installed\": \"2\", \"health\": \"healthy\", \"failing\": 2}"
