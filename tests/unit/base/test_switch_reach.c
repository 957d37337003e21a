/* Goal: the nodes' answers add up to a count that is never too hopeful.
 * Method: rows as nodes give them, and the members of the sum that each case is about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/switch_reach.h"

#define ON_A "{'node': 'n1', 'active': true, 'heard': ['a']}"

static const struct {
    const char *name, *rows, *unheard, *wanted;
} cases[] = {
    {"a host that has moved counts once", "[" ON_A ", {'node': 'n2', 'active': true, 'heard': ['a', 'b']}]",
     "{}", "{'hosts': 2, 'hosts_reached': 2, 'everywhere': true}"},
    {"a host lags at another node",
     "[" ON_A ", {'node': 'n2', 'active': true, 'heard': ['b'], 'hosts_behind': 1, 'lagging': ['b']}]", "{}",
     "{'hosts': 2, 'hosts_reached': 1, 'lagging': ['b'], 'has_arrived': false}"},
    {"more lag than are named",
     "[{'active': true, 'heard': ['a', 'b', 'c'], 'hosts_behind': 2, 'lagging': ['b']}]", "{}",
     "{'hosts_reached': 1, 'hosts_behind': 2}"},
    {"a node lacks the switch", "[" ON_A ", {'node': 'n2', 'active': false, 'heard': ['b'], 'clients': 3}]",
     "{}",
     "{'active': true, 'hosts_reached': 1, 'lagging': ['b'], 'clients_behind': 3, 'has_arrived': false}"},
    {"a node doesn't answer", "[" ON_A ", {'node': 'n2', 'problem': 'no answer'}]", "{}",
     "{'hosts_reached': 1, 'has_arrived': false}"},
    {"no node hears a host", "[" ON_A "]", "{'b': false}",
     "{'hosts': 2, 'missing_hosts': ['b'], 'has_arrived': false}"},
    {"a host is silent", "[" ON_A "]", "{'b': true}",
     "{'hosts': 2, 'silent_host_ids': ['b'], 'has_arrived': true, 'everywhere': false}"},
};

static json_t *parse(const char *quoted)
{
    char *text = strdup(quoted);
    assert_non_null(text);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    free(text);
    assert_non_null(json);
    return json;
}

static void answers_add_up(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *rows = parse(cases[i].rows), *unheard = parse(cases[i].unheard),
               *wanted = parse(cases[i].wanted);
        json_t *sum = switch_reach_sum(rows, unheard);
        for (void *at = json_object_iter(wanted); at != NULL; at = json_object_iter_next(wanted, at))
            if (!json_equal(json_object_get(sum, json_object_iter_key(at)), json_object_iter_value(at)))
                fail_msg("%s: %s", cases[i].name, json_object_iter_key(at));
        json_decref(sum);
        json_decref(wanted);
        json_decref(unheard);
        json_decref(rows);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(answers_add_up)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
