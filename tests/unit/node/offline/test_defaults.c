/* Where the offline commands get the configuration and the operator's name from. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "node/offline/defaults.h"

/* Goal: the option wins over the variable, and the variable over the package's file; empty values don't count.
 * Method: one source after the other is added. */
static void configuration_defaults_to_the_packages(void **state)
{
    (void)state;
    unsetenv("AUTONOMY_CONFIG_FILE");
    assert_string_equal(defaults_config_file(NULL), "/etc/autonomy/autonomyd.yaml");
    setenv("AUTONOMY_CONFIG_FILE", "", 1);
    assert_string_equal(defaults_config_file(""), "/etc/autonomy/autonomyd.yaml");
    setenv("AUTONOMY_CONFIG_FILE", "n1.yaml", 1);
    assert_string_equal(defaults_config_file(NULL), "n1.yaml");
    assert_string_equal(defaults_config_file("n2.yaml"), "n2.yaml");
}

/* Goal: the user of sudo is the operator unless another name is given, and no name is made up.
 * Method: one source after the other is added. */
static void operator_defaults_to_the_user_of_sudo(void **state)
{
    (void)state;
    unsetenv("AUTONOMY_OPERATOR");
    setenv("SUDO_USER", "", 1);
    assert_null(defaults_operator(""));
    setenv("SUDO_USER", "ann", 1);
    assert_string_equal(defaults_operator(NULL), "ann");
    setenv("AUTONOMY_OPERATOR", "bob@example.com", 1);
    assert_string_equal(defaults_operator(""), "bob@example.com");
    assert_string_equal(defaults_operator("carol@example.com"), "carol@example.com");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(configuration_defaults_to_the_packages),
        cmocka_unit_test(operator_defaults_to_the_user_of_sudo),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
