/* Where an agent ends up, for each mix of nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "agent/sync/node_choice.h"

/* A letter for each node: c is current, d is dead, h holds the host, and a digit is the index of a stale node. */
static size_t find_home(const char *nodes, size_t first_visit)
{
    struct node_choice choice = {.count = strlen(nodes), .visits = first_visit};
    for (int request = 0; request < 40; request++) {
        const char node = nodes[choice.next];
        const struct node_answer answer = {
            .is_stale = node <= '9', .is_held = node == 'h', .index = (uint64_t)node};
        if (node == 'd')
            node_choice_note_failure(&choice);
        else
            (void)node_choice_note_answer(&choice, &answer);
    }
    return choice.home;
}

static void agent_finds_a_current_node_or_the_freshest(void **state)
{
    static const struct {
        const char *nodes;
        size_t home;
    } rows[] = {{"ccc", 0}, {"1", 0},   {"1dc", 2}, {"21dhc", 4}, {"1dd", 0},
                {"132", 1}, {"222", 0}, {"dhc", 2}, {"1h", 0}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        for (size_t first_visit = 0; first_visit < 4; first_visit++)
            if (find_home(rows[i].nodes, first_visit) != rows[i].home)
                fail_msg("%s: not at node %zu", rows[i].nodes, rows[i].home);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(agent_finds_a_current_node_or_the_freshest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
