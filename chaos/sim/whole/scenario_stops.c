/* The scenario `stops`: what the nodes say about stopping each of them is compared with what happens when it stops. The disks,
 * the links and the power fail at random, and one node's clock is wrong by days. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "chaos/sim/children.h"
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/world.h"
#include "chaos/sim/whole/wrap.h"
#include "consensus/contact.h"
#include "fsm/store.h"
#include "fsm/view.h"
#include "node/requests/margin.h"

#define STEPS     8u
#define NOTICE_MS (8 * SECOND_MS) /* for a fault to show in the pulses */
#define RESUME_MS (15 * SECOND_MS)
#define DAY_MS    (24 * 60 * MINUTE_MS)
#define LEEWAY_MS (15 * SECOND_MS)
#define EACH_NODE(node)                                                                                      \
    for (struct process * (node) = world.processes; (node) < world.processes + world.count; (node)++)

static bool is_disk_full[WORLD_NODES_MAX];

static bool takes_change(uint64_t within_ms)
{
    const struct question change = {"PUT", "/v1/flags/SANDBOX_MODE", "{'value': 'none', 'reason': 'r'}",
                                    NULL};
    for (const uint64_t end_ms = world.now_ms + within_ms; world.now_ms < end_ms; world_run(500)) {
        const struct process *leader = world_leader();
        if (leader != NULL && world_ask(leader, change).status == 200)
            return true;
    }
    return false;
}

/* --- faults --- */

static void fill_disk(const struct process *node, bool is_full)
{
    is_disk_full[node->number] = is_full;
    fake_disk_space(node->data_dir, is_full ? 0 : UINT64_MAX);
}

static void heal_cluster(void)
{
    EACH_NODE (node) {
        fill_disk(node, false);
        node->is_frozen = false;
        world_isolate(node->number, false);
        if (node->node == NULL)
            process_start(node);
    }
}

/* Some machines return, and those may not include a majority of the right clocks. */
static void cut_power(void)
{
    heal_cluster();
    EACH_NODE (node)
        process_crash(node);
    world_run(world_chance(50) ? world_draw(1, 100) * SECOND_MS : 30 * DAY_MS);
    EACH_NODE (node)
        if (world_chance(70))
            process_start(node);
}

static void take_step(void)
{
    struct process *node = &world.processes[world_draw(0, world.count - 1)];
    const uint32_t other = world_draw(0, world.count - 1), kind = world_draw(0, 10);
    world_note("step", node->number, kind, other);
    if (kind < 3)
        world_cut(node->number, other, true);
    else if (kind < 5 && node->node != NULL)
        fill_disk(node, true);
    else if (kind == 5)
        process_crash(node);
    else if (kind == 6)
        node->is_frozen = node->node != NULL;
    else if (kind < 9)
        cut_power();
    else
        heal_cluster();
    world_apply_faults();
    world_run(NOTICE_MS);
}

/* --- checks --- */

static bool survives_stop(struct process *node)
{
    struct child copy;
    struct sim_report report = {0};
    if (child_fork(&world.options, &copy)) {
        process_crash(node);
        report.violated = !takes_change(RESUME_MS);
        child_exit(&report);
    }
    const bool survives = child_end(&copy, &report);
    (void)fclose(copy.said);
    REQUIRE(report.violation[0] == '\0', "stop/copy", "after %s has stopped: %s", node->name,
            report.violation);
    return survives;
}

/* Valid until the next question. */
static const json_t *ask_about(const struct process *asked, const struct process *node)
{
    return find_item(world_ask(asked, (struct question){.path = "/v1/ha/status"}).json, "members", "name",
                     node->name);
}

static bool says_can_stop(const struct process *asked, const struct process *node)
{
    return json_is_true(json_object_get(ask_about(asked, node), "can_stop"));
}

static bool has_cut_link(const struct process *node)
{
    EACH_NODE (other)
        if (world.cut[node->number][other->number])
            return true;
    return false;
}

/* A refusal may be too careful if the leader can't hear a node. So may one among five, where changes can go on around a cut link. */
static void check_stops(void)
{
    EACH_NODE (node) {
        const struct process *leader = world_leader(), *promiser = NULL;
        const bool must_be_exact =
            world.count == 3 && leader != NULL && !is_disk_full[leader->number] && !has_cut_link(leader);
        const bool leader_allows = leader != NULL && says_can_stop(leader, node);
        EACH_NODE (asked)
            promiser = process_is_awake(asked) && says_can_stop(asked, node) ? asked : promiser;
        if (promiser == NULL && !must_be_exact)
            continue;
        const bool survives = survives_stop(node);
        REQUIRE(promiser == NULL || survives, "stop/promised",
                "%s says that %s can be stopped, and changes end with it", promiser->name, node->name);
        REQUIRE(!must_be_exact || leader_allows || !survives, "stop/refused",
                "%s says that %s can't be stopped, and changes go on without it: %s", leader->name,
                node->name, member_text(ask_about(leader, node), "needed_because"));
    }
}

/* By how much the cluster's wall clock was ahead of the true one at its last change. */
static int64_t measure_lead_ms(void)
{
    const struct store_meta *meta = reader_meta(view_reader(reference_view()));
    return (int64_t)meta->time_ms - meta->ahead_ms - (int64_t)(WORLD_WALL_MS + world.now_ms);
}

void play_stops(void)
{
    world_form(world_chance(70) ? 3 : 5);
    struct process *wrong = &world.processes[world_draw(0, world.count - 1)];
    process_crash(wrong);
    wrong->clock_off_ms = (world_chance(70) ? 1 : -1) * (int64_t)(world_draw(1, 5) * DAY_MS);
    process_start(wrong);
    for (uint32_t step = 0; step < STEPS; step++) {
        take_step();
        (void)takes_change(SECOND_MS);
        world_run(NOTICE_MS);
        REQUIRE(measure_lead_ms() < (int64_t)LEEWAY_MS, "clock/leap",
                "the cluster's time is %" PRId64 " s ahead", measure_lead_ms() / 1000);
        check_stops();
    }
    heal_cluster();
    world_run(2 * MINUTE_MS);
    REQUIRE(takes_change(RESUME_MS), "availability", "no change is taken after all is healed");
    REQUIRE(llabs(measure_lead_ms()) < (int64_t)LEEWAY_MS, "clock/behind",
            "the cluster's time is off by %" PRId64 " s", measure_lead_ms() / 1000);
    EACH_NODE (node)
        REQUIRE(says_can_stop(world_await_leader(), node), "stop/refused",
                "%s can't be stopped in a sound cluster", node->name);
}

/* --- planted bugs --- */

WRAP(margin_judge_stop, struct stop_judgement, const struct consensus_status *status, uint32_t voters,
     uint32_t stopped)
{
    struct consensus_status seen = *status;
    for (uint32_t i = 0; i < seen.member_count; i++) {
        seen.members[i].health.is_disk_full &= !mutant_is("full-disk-unseen");
        seen.members[i].health.unreached *= !mutant_is("cut-link-unseen");
    }
    return REAL(margin_judge_stop)(&seen, voters, stopped);
}

WRAP(contact_find_time, struct contact_time, const struct contact *self,
     const struct configuration *configuration, int64_t own_clock_ms)
{
    struct contact_time time = REAL(contact_find_time)(self, configuration, own_clock_ms);
    time.is_agreed |= mutant_is("one-clock-decides");
    return time;
}
