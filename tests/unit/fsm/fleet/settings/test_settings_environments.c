/* Goal: no declaration removes an environment that has settings.
 * Method: staging gets a setting, and each way of removing it is tried before and after the setting is removed. */
#include "support/plan_fixture.h"

#define IN_STAGING "\"artifact\": \"web\", \"labels\": {\"env\": \"staging\"}, \"reason\": \"r\""
#define A_VALUE    "\"values\": [{\"name\": \"A\", \"value\": \"1\"}]"

/* @return the refusal; "": there was none */
static const char *declare(struct fixture *self, const char *text)
{
    const struct result result =
        run(self, "label.set", "{\"environments\": \"%s\", \"reason\": \"r\"}", text);
    return result.code == RESULT_OK ? "" : body_at(self, result, "detail");
}

static void set(struct fixture *self, const char *members)
{
    assert_result(run(self, "settings.set", "{%s}", members), RESULT_CREATED);
    tick(self);
}

static void assert_kept_until_unset(struct fixture *self)
{
    static const char *const removals[] = {"none", "env=prod", "env=prod,qa", "env=staging,prod",
                                           "tier=prod,staging"};
    set(self, IN_STAGING ", " A_VALUE);
    for (size_t i = 0; i < sizeof removals / sizeof removals[0]; i++)
        assert_non_null(
            strstr(declare(self, removals[i]),
                   "web for env=staging has settings. Keep that environment, or first remove them: "
                   "autonomy settings set web --labels env=staging --unset"));
    assert_string_equal(declare(self, "env=prod,qa,staging"), "");
    set(self, IN_STAGING ", \"unset\": [\"A\"], \"despite\": [\"empty\"]");
    assert_string_equal(declare(self, "none"), "");
}

static void environment_that_had_the_first_settings_stays(void **state)
{
    assert_string_equal(declare(*state, "env=prod,staging"), "");
    assert_kept_until_unset(*state);
}

static void environment_that_got_settings_after_production_stays(void **state)
{
    set(*state, "\"artifact\": \"web\", \"reason\": \"r\", " A_VALUE);
    assert_string_equal(declare(*state, "env=prod,staging"), "");
    assert_kept_until_unset(*state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        plan_test_at(environment_that_had_the_first_settings_stays, LEVEL_8),
        plan_test_at(environment_that_got_settings_after_production_stays, LEVEL_8),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
