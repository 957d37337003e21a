/* Measures how long the test switch takes to reach hosts and programs.
 *
 * The switch is activated once changes commit, so the gap isn't counted twice.
 *
 * The sample of hosts comes from the fleet's records, so it includes those whose only node has failed. Each node adds some of its
 * own. Hosts are followed by name, because they may confirm the switch at any node, and must do so before the fault ends.
 * Programs have no names, so a node's programs have it when no more of them are behind than before. */
#include <stdio.h>
#include <string.h>

#include "fsm/drill/messages.h"
#include "node/probe/probe_internal.h"

#define REACH_PATH  "/v1/ha/probes/reach"
#define COUNTING_MS 200u  /* from the sample to the activation, for the nodes' answers */
#define DOWN_MS     1000u /* a node that owes a write for so long, while others work, has a fault */
#define FAIR_MS     2000u /* the time that hosts have in a probe, however soon its fault or the probe ends */

void probe_test_switch(struct probe *self, uint64_t at_ms)
{
    struct switch_test *test = &self->test;
    test->is_running = true;
    test->has_sample = false;
    test->at_ms = at_ms;
    test->until_ms = UINT64_MAX;
    test->index = 0;
    test->down = 0;
    json_object_clear(test->lacking);
    memset(test->nodes, 0, sizeof test->nodes);
}

void probe_expect_fault(struct probe *self, uint64_t at_ms, uint64_t until_ms, uint32_t mute_nodes)
{
    if (self->test.index == 0)
        self->test.at_ms = at_ms;
    self->test.until_ms = until_ms;
    self->test.mute = mute_nodes;
}

bool probe_is_testing_switch(const struct probe *self)
{
    return self->test.is_running;
}

/* --- faults that nothing announces --- */

static uint32_t find_down_nodes(const struct probe *probe)
{
    uint32_t down = 0;
    for (uint32_t node = 0; node < probe->options.node_count && !probe->options.is_drill; node++)
        if (probe->lanes[node].is_waiting && probe->written_ms > probe->lanes[node].waiting_ms + DOWN_MS)
            down |= 1u << node;
    return down;
}

bool probe_sees_new_fault(const struct probe *self)
{
    return (find_down_nodes(self) & ~self->test.tested) != 0;
}

static void note_returns(struct probe *probe, uint32_t nodes)
{
    struct switch_test *self = &probe->test;
    if (self->index == 0 || (self->down & nodes) == 0)
        return;
    self->down &= ~nodes;
    if (self->down == 0)
        self->until_ms =
            probe->now_ms > self->activated_ms + FAIR_MS ? probe->now_ms : self->activated_ms + FAIR_MS;
}

/* --- the end of a test --- */

/** @return false: everything has the switch */
static bool name_lacking(const struct probe *probe, char *out, size_t out_bytes)
{
    const size_t count = json_object_size(probe->test.lacking);
    const char *first = json_object_iter_key(json_object_iter(probe->test.lacking));
    if (probe->test.index == 0)
        return snprintf(out, out_bytes, "the log") > 0;
    if (count > 1)
        return snprintf(out, out_bytes, "host %s and %zu more", first, count - 1) > 0;
    if (count == 1)
        return snprintf(out, out_bytes, "host %s", first) > 0;
    for (uint32_t node = 0; node < probe->options.node_count; node++)
        if (probe->test.nodes[node].has_lacking_programs)
            return snprintf(out, out_bytes, "the programs at %s", probe->options.nodes[node]) > 0;
    return false;
}

static void end_if_over(struct probe *probe)
{
    struct switch_test *self = &probe->test;
    char lacking[sizeof self->missed];
    if (!self->is_running || probe->now_ms < self->at_ms)
        return;
    const uint64_t began_ms = self->index != 0 ? self->sent_ms : self->at_ms,
                   took_ms = probe->now_ms - began_ms;
    const bool lacks = name_lacking(probe, lacking, sizeof lacking);
    const bool is_late =
        self->index != 0 && json_object_size(self->lacking) > 0 && probe->now_ms >= self->until_ms;
    self->is_running = lacks && !is_late && took_ms <= probe->options.switch_limit_ms;
    if (self->is_running || self->missed[0] != '\0') /* the result shows the first miss */
        return;
    if (lacks)
        memcpy(self->missed, lacking, sizeof lacking);
    self->was_late = is_late;
    if (self->hosts + self->programs > 0 && (lacks || took_ms >= self->longest_ms)) {
        self->longest_ms = took_ms + 1; /* rounded up: 0 would mean that it wasn't measured */
        self->longest_began_ms = began_ms - probe->began_ms;
    }
}

void probe_hurry_switch(struct probe *self)
{
    struct switch_test *test = &self->test;
    if (test->index == 0 || json_object_size(test->lacking) == 0)
        test->is_running = false;
    else if (test->until_ms > self->now_ms + FAIR_MS)
        test->until_ms = self->now_ms + FAIR_MS;
}

/* --- requests --- */

static void ask_node(struct probe *probe, uint32_t node)
{
    struct switch_test *self = &probe->test;
    json_t *hosts = json_array(), *unused;
    const char *name;
    json_object_foreach(self->lacking, name, unused)
    {
        json_array_append_new(hosts, json_string(name));
    }
    self->asked_index[node] = self->index;
    probe_send(probe, PLACE_REACH + node, "",
               (struct probe_request){
                   node, REACH_PATH, NULL,
                   json_pack("{s:I, s:o}", "test_switch", (json_int_t)self->index, "hosts", hosts)});
}

void switch_test_turn(struct probe *probe)
{
    struct switch_test *self = &probe->test;
    const uint32_t down = find_down_nodes(probe);
    self->tested &= down;
    if (self->until_ms == UINT64_MAX) /* a fault may show only after the activation */
        self->down |= down;
    note_returns(probe, ~down);
    end_if_over(probe);
    if (!self->is_running)
        return;
    if (!self->has_sample && probe->written_ms != 0 && probe_place_is_due(probe, PLACE_SAMPLE))
        probe_send(probe, PLACE_SAMPLE, "/sample", (struct probe_request){.node = probe->last_node});
    if (!self->has_sample)
        return;
    for (uint32_t node = 0; node < probe->options.node_count; node++)
        if ((self->index != 0 || !self->nodes[node].is_counted) &&
            probe_place_is_due(probe, PLACE_REACH + node))
            ask_node(probe, node);
    if (self->index == 0 && probe->written_ms >= self->at_ms && probe_place_is_due(probe, PLACE_SWITCH)) {
        self->sent_ms = probe->now_ms;
        self->tested = self->down = down;
        probe_send(probe, PLACE_SWITCH, "/switch",
                   (struct probe_request){.node = probe->last_node, .json = json_object()});
    }
}

/* --- answers --- */

static void add_hosts(struct switch_test *self, const json_t *answer)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts) && json_object_size(self->lacking) < REACH_HOSTS_MAX; i++)
        if (name_valid(json_string_value(json_array_get(hosts, i))))
            json_object_set_new(self->lacking, json_string_value(json_array_get(hosts, i)), json_integer(0));
}

static void take_sample(struct probe *probe, const struct probe_answer *answer)
{
    if (answer->status != 200)
        return;
    add_hosts(&probe->test, answer->json);
    probe->test.has_sample = true;
    probe->places[PLACE_SWITCH].due_ms = probe->now_ms + COUNTING_MS;
}

/* A record shows silence only after minutes. So a drill leaves out a host that every node misses before the fault. */
static void excuse_absent_hosts(struct probe *probe, const json_t *absent)
{
    for (size_t i = 0; i < json_array_size(absent); i++) {
        const char *name = json_string_value(json_array_get(absent, i));
        json_t *count = json_object_get(probe->test.lacking, name);
        if (json_integer_set(count, json_integer_value(count) + 1) == 0 &&
            json_integer_value(count) == probe->options.node_count) {
            json_object_del(probe->test.lacking, name);
            probe->test.absent++;
        }
    }
}

static void take_count(struct probe *probe, struct switch_node *node, const json_t *answer)
{
    add_hosts(&probe->test, answer);
    if (probe->options.is_drill && probe->now_ms < probe->test.at_ms)
        excuse_absent_hosts(probe, json_object_get(answer, "absent"));
    node->is_counted = true;
    node->behind = probe_number(answer, "programs_behind");
    node->programs = probe_number(answer, "programs") - node->behind;
    node->has_lacking_programs = node->programs > 0;
}

static void take_activation(struct probe *probe, uint64_t index)
{
    struct switch_test *self = &probe->test;
    uint64_t programs = 0;
    self->index = index;
    self->activated_ms = probe->now_ms;
    for (uint32_t node = 0; node < NODES_MAX; node++)
        programs += self->nodes[node].programs;
    if (programs > self->programs)
        self->programs = programs;
    if (json_object_size(self->lacking) > self->hosts)
        self->hosts = json_object_size(self->lacking);
}

static void take_confirmations(struct probe *probe, uint32_t number, const json_t *answer)
{
    struct switch_test *self = &probe->test;
    struct switch_node *node = &self->nodes[number];
    const json_t *hosts = json_object_get(answer, "hosts");
    if (probe->now_ms > node->answered_ms + DOWN_MS) /* it may answer before it takes changes again */
        note_returns(probe, 1u << number);
    const bool counts = probe->now_ms < self->until_ms && (self->mute & 1u << number) == 0;
    for (size_t i = 0; counts && i < json_array_size(hosts); i++)
        json_object_del(self->lacking, json_string_value(json_array_get(hosts, i)));
    if (probe_number(answer, "programs") == 0 || (probe_number(answer, "test_switch") >= self->index &&
                                                  probe_number(answer, "programs_behind") <= node->behind))
        node->has_lacking_programs = false;
}

static void take_reach(struct probe *probe, uint32_t number, const struct probe_answer *answer)
{
    struct switch_test *self = &probe->test;
    /* Its programs have lost their streams, and fetch all flags when they connect again. */
    if (answer->is_unsent)
        self->nodes[number].has_lacking_programs = false;
    if (answer->status != 200 || self->asked_index[number] != self->index)
        return;
    if (self->index == 0)
        take_count(probe, &self->nodes[number], answer->json);
    else
        take_confirmations(probe, number, answer->json);
    self->nodes[number].answered_ms = probe->now_ms;
}

void switch_test_take_answer(struct probe *probe, uint32_t place, const struct probe_answer *answer)
{
    if (!probe->test.is_running)
        return;
    if (place == PLACE_SAMPLE)
        take_sample(probe, answer);
    else if (place != PLACE_SWITCH)
        take_reach(probe, place - PLACE_REACH, answer);
    else if (answer->status == 200 && probe->test.has_sample)
        take_activation(probe, answer->index);
}
