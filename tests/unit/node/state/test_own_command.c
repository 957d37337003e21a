/* Goal: a node proposes no command that the state machine can't decode, because that would stop every node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fsm/cluster/leadership.h"
#include "node/state/own_command.h"

static void body_outside_its_bounds_is_refused(void **state)
{
    (void)state;
    const struct command_origin origin = {.request_id = "", .principal = "system"};
    const struct member_add good = {.node_id = 1, .name = "n1", .address = "a:1"};
    const struct member_add bad[] = {
        {.node_id = 0, .name = "n1", .address = "a:1"},
        {.node_id = 1, .name = "not a name", .address = "a:1"},
        {.node_id = 1, .name = "n1", .address = "\xff"},
        {.node_id = 1, .name = "n1"},
    };
    struct error error = {0};
    struct bytes out;
    bytes_init(&out, 0);
    assert_int_equal(own_command_encode(OWN_COMMAND(member_add_command, good), &origin, &out, &error),
                     ERROR_OK);
    const size_t length = out.length;
    assert_true(length > 0);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(own_command_encode(OWN_COMMAND(member_add_command, bad[i]), &origin, &out, &error),
                         ERROR_INVALID);
        assert_int_equal(out.length, length);
    }
    bytes_done(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(body_outside_its_bounds_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
