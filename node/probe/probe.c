/* A write that fails is repeated under its request id, at another node if one works, as the command line would do it. The wait
 * for its own node continues until that node acknowledges a write. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "node/probe/probe_internal.h"

#define READ_EVERY_MS 100u
#define RETRY_MS      20u
#define FIRST_STEP_MS 50u
#define SILENT_MS     2000u

bool probe_place_is_due(struct probe *self, uint32_t place)
{
    const struct probe_place *it = &self->places[place];
    if (!it->is_open && it->due_ms > self->now_ms && it->due_ms < self->next_ms)
        self->next_ms = it->due_ms;
    return !it->is_open && it->due_ms <= self->now_ms;
}

void probe_send(struct probe *self, uint32_t place, const char *verb, struct probe_request request)
{
    char path[64];
    snprintf(path, sizeof path, "/v1/ha/probes/%" PRIu64 "%s", self->options.id, verb);
    request.path = request.path != NULL ? request.path : path;
    self->places[place].is_open = self->options.send(self->options.context, place, &request);
    json_decref(request.json);
}

/* --- waits --- */

static uint64_t larger(uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

/** Doubles the length of a step whenever the chart is full. */
static uint64_t find_step(struct probe *self)
{
    for (; (self->now_ms - self->began_ms) / self->step_ms >= MEASUREMENT_STEPS_MAX; self->step_ms *= 2)
        for (struct probe_lane *lane = self->lanes; lane < self->lanes + NODES_MAX; lane++)
            for (size_t i = 0; i < MEASUREMENT_STEPS_MAX; i++)
                lane->waits_ms[i] = i < MEASUREMENT_STEPS_MAX / 2
                                        ? larger(lane->waits_ms[2 * i], lane->waits_ms[2 * i + 1])
                                        : 0;
    return (self->now_ms - self->began_ms) / self->step_ms;
}

/* The gap counts only while a write waits, so a slow pace of writes is no gap. */
static void pass_time(struct probe *self, uint64_t now_ms)
{
    self->now_ms = now_ms;
    const uint64_t step = find_step(self);
    for (struct probe_lane *lane = self->lanes; lane < self->lanes + NODES_MAX; lane++) {
        if (lane->is_waiting)
            lane->waits_ms[step] = larger(lane->waits_ms[step], now_ms - lane->waiting_ms);
        if (lane->is_writing)
            self->gap_ms = larger(self->gap_ms, now_ms - larger(self->written_ms, lane->began_ms));
    }
}

/* --- writes --- */

/* An id with a date is remembered for minutes, and takes no room in the table of requests. */
static void make_request_id(const struct probe *self, struct probe_lane *lane)
{
    uint8_t random[REQUEST_ID_RANDOM_BYTES];
    random_bytes(random, sizeof random);
    request_id_make(self->options.date_ms + self->now_ms - self->dated_ms, random, lane->request_id);
}

static void send_write(struct probe *self, uint32_t node)
{
    struct probe_lane *lane = &self->lanes[node];
    const bool moves = lane->is_writing && self->written_ms > lane->attempt_ms;
    if (!lane->is_writing) {
        make_request_id(self, lane);
        ledger_begin_write(&self->ledger, node);
        lane->began_ms = self->now_ms;
        lane->waiting_ms = lane->is_waiting ? lane->waiting_ms : self->now_ms;
        lane->is_writing = lane->is_waiting = true;
        lane->retries = 0;
    }
    lane->asked = moves ? self->last_node : node;
    lane->attempt_ms = self->now_ms;
    probe_send(self, PLACE_WRITE + node, "/count",
               (struct probe_request){lane->asked, NULL, lane->request_id,
                                      json_pack("{s:i}", "counter", (int)node)});
}

/* The nodes take turns, so that together they are asked evenly. */
static uint64_t next_write_ms(const struct probe *self, uint32_t node)
{
    const uint64_t period_ms = self->options.every_ms * self->options.node_count;
    return self->now_ms + period_ms - (self->now_ms + node * self->options.every_ms) % period_ms;
}

static void take_write(struct probe *self, uint32_t node, const struct probe_answer *answer)
{
    struct probe_lane *lane = &self->lanes[node];
    const char *code = json_string_value(json_object_get(answer->json, "code"));
    if (code != NULL && strcmp(code, "request_too_old") == 0) {
        ledger_doubt_write(&self->ledger, node);
        make_request_id(self, lane);
    }
    if (answer->status != 200 || answer->index == 0) {
        lane->retries++;
        return;
    }
    ledger_end_write(&self->ledger, node, probe_number(answer->json, "count"), answer->index);
    if (lane->retries == 0) {
        self->options.date_ms = probe_number(answer->json, "date_ms");
        self->dated_ms = self->now_ms;
    }
    lane->is_writing = false;
    lane->is_waiting = lane->asked != node;
    self->last_node = lane->asked;
    self->written_ms = self->lanes[lane->asked].written_ms = self->now_ms;
    self->lanes[lane->asked].changes++;
    self->places[PLACE_WRITE + node].due_ms = next_write_ms(self, node);
    if (self->options.on_write != NULL)
        self->options.on_write(self->options.context, lane->asked, self->now_ms - lane->began_ms,
                               lane->retries);
}

/* --- reads --- */

static void send_read(struct probe *self, uint32_t node)
{
    self->lanes[node].read = ledger_begin_read(&self->ledger);
    probe_send(self, PLACE_READ + node, "", (struct probe_request){.node = node});
}

static void take_read(struct probe *self, uint32_t node, const struct probe_answer *answer)
{
    struct ledger_mark seen = {.index = answer->index};
    self->places[PLACE_READ + node].due_ms = self->now_ms + READ_EVERY_MS;
    if (answer->status != 200)
        return;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        seen.counts[i] =
            (uint64_t)json_integer_value(json_array_get(json_object_get(answer->json, "counts"), i));
    ledger_end_read(&self->ledger, &self->lanes[node].read, &seen);
}

/* --- the whole --- */

uint64_t probe_turn(struct probe *self, uint64_t now_ms)
{
    pass_time(self, now_ms);
    self->next_ms = now_ms + FIRST_STEP_MS;
    for (uint32_t node = 0; node < self->options.node_count; node++) {
        if (probe_place_is_due(self, PLACE_WRITE + node))
            send_write(self, node);
        if (probe_place_is_due(self, PLACE_READ + node))
            send_read(self, node);
    }
    switch_test_turn(self);
    return self->next_ms;
}

void probe_take_answer(struct probe *self, uint32_t place, const struct probe_answer *answer, uint64_t now_ms)
{
    struct probe_answer whole = *answer;
    CHECK(place < PROBE_PLACES && self->places[place].is_open,
          "an answer at place %u, where nothing was asked", place);
    whole.index = answer->index != 0 ? answer->index : probe_number(answer->json, "index");
    pass_time(self, now_ms);
    self->places[place] = (struct probe_place){.due_ms = now_ms + RETRY_MS};
    if (place >= PLACE_REACH)
        switch_test_take_answer(self, place, &whole);
    else if (place >= PLACE_READ)
        take_read(self, place - PLACE_READ, &whole);
    else
        take_write(self, place - PLACE_WRITE, &whole);
}

uint64_t probe_written_ms(const struct probe *self, uint32_t node)
{
    return self->lanes[node].written_ms;
}

static struct measured_node measure_node(struct probe *self, uint32_t node, struct arena *arena)
{
    const struct probe_lane *lane = &self->lanes[node];
    struct measured_node out = {
        .name = arena_printf(arena, "%s", self->options.nodes[node]),
        .changes = lane->changes,
        .is_silent = lane->changes == 0 || (lane->is_waiting && self->now_ms > lane->waiting_ms + SILENT_MS)};
    json_t *waits = json_array();
    for (uint64_t step = 0, last = find_step(self); step <= last; step++) {
        json_array_append_new(waits, json_integer((json_int_t)lane->waits_ms[step]));
        out.longest_wait_ms = larger(out.longest_wait_ms, lane->waits_ms[step]);
    }
    SCOPED_BYTES(packed, 0);
    CHECK(value_from_json(waits, &packed, NULL) == ERROR_OK, "a list of numbers can be packed");
    out.waits_ms =
        span_of(memcpy(arena_new(arena, packed.length), packed.data, packed.length), packed.length);
    json_decref(waits);
    return out;
}

struct measurement probe_peek(struct probe *self, uint64_t now_ms, struct arena *arena)
{
    pass_time(self, now_ms);
    struct measurement out = {
        .duration_ms = now_ms - self->began_ms,
        .step_ms = self->step_ms,
        .changes = self->ledger.changes,
        .lost = self->ledger.lost,
        .gap_ms = self->gap_ms,
        .hosts = self->test.hosts,
        .programs = self->test.programs,
        .switch_ms = self->test.longest_ms,
        .switch_began_ms = self->test.longest_began_ms,
        .absent_hosts = self->test.absent,
        .was_late = self->test.was_late,
        .missed = self->test.missed[0] != '\0' ? arena_printf(arena, "%s", self->test.missed) : NULL,
        .nodes = arena_new(arena, NODES_MAX * sizeof *out.nodes),
        .node_count = self->options.node_count};
    for (uint32_t node = 0; node < out.node_count; node++)
        out.nodes[node] = measure_node(self, node, arena);
    return out;
}

struct measurement probe_measure(struct probe *self, uint64_t now_ms, struct arena *arena)
{
    struct measurement out = probe_peek(self, now_ms, arena);
    ledger_report(&self->ledger, arena, &out);
    return out;
}

struct probe *probe_new(const struct probe_options *options, uint64_t now_ms)
{
    struct probe *self = memory_zero(1, sizeof *self);
    CHECK(options->every_ms > 0, "a probe needs a pause between writes");
    self->options = *options;
    self->began_ms = self->now_ms = self->dated_ms = now_ms;
    self->step_ms = FIRST_STEP_MS;
    self->test.lacking = json_object();
    ledger_init(&self->ledger, options->node_count);
    return self;
}

void probe_free(struct probe *self)
{
    if (self == NULL)
        return;
    ledger_done(&self->ledger);
    json_decref(self->test.lacking);
    free(self);
}
