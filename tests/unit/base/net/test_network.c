/* Goal: ranges have the addresses that they name, in both families. Method: tables. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/net/network.h"

static void ranges_have_their_addresses(void **state)
{
    static const struct {
        const char *range, *address;
        bool has;
    } rows[] = {
        {"10.0.0.5", "10.0.0.5", true},          {"10.0.0.5", "10.0.0.4", false},
        {"10.0.0.0/28", "10.0.0.15", true},      {"10.0.0.0/28", "10.0.0.16", false},
        {"10.0.0.0/8", "::ffff:10.9.8.7", true}, {"0.0.0.0/0", "192.0.2.1", true},
        {"0.0.0.0/0", "fd00::1", false},         {"fd00::/7", "fc00::1", true},
        {"fd00::/8", "fc00::1", false},          {"::1", "::1", true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct network range, one;
        assert_true(network_parse(rows[i].range, &range) && network_parse(rows[i].address, &one));
        if (network_has(&range, &one.address) != rows[i].has)
            fail_msg("%s and %s", rows[i].range, rows[i].address);
    }
}

static void other_texts_are_no_ranges(void **state)
{
    static const char *const texts[] = {"",
                                        "/8",
                                        "10.0.0",
                                        "10.0.0.0/",
                                        "10.0.0.0/33",
                                        "::/129",
                                        "10.0.0.0/-1",
                                        "10.0.0.1:80",
                                        "[::1]",
                                        "proxy.example.net",
                                        "0000:0000:0000:0000:0000:0000:0000:0000:0000:0000"};
    struct network range;
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (network_parse(texts[i], &range))
            fail_msg("%s", texts[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_have_their_addresses),
        cmocka_unit_test(other_texts_are_no_ranges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
