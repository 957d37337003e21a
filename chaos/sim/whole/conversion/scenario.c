/* An old cluster works, changes its members and gets this build: all at once as the manual says, or node by node. */
#include "chaos/sim/whole/conversion/conversion.h"
#include "chaos/sim/whole/scenarios.h"
#include "node/node_internal.h"

#define ORDER_MS    (2 * MINUTE_MS)
#define PATIENCE_MS (30 * SECOND_MS)

static struct process *away; /* the node that has been absent since before the upgrade, or NULL */
static bool has_changed_members;

static struct process *draw_present_node(void)
{
    struct process *node;
    do
        node = &world.processes[world_draw(0, world.count - 1)];
    while (node == away);
    return node;
}

/* --- under the old release --- */

static void open_old_cluster(void)
{
    static const uint32_t sizes[] = {1, 3, 3, 3, 4, 5};
    world.settings = world_chance(50) ? "snapshot_entries: 32\ntrailing_entries: 8\n" : NULL;
    world.first_level = OLD_LEVEL;
    world.installs_old_release = world.keeps_audit = true;
    world_form(world.options.nodes != 0 ? world.options.nodes : sizes[world_draw(0, 5)]);
    reference_stop();
    conversion_writes_begin();
    conversion_watch(world_draw(0, 10000));
}

/* One node gets the new package too early. It applies nothing, and the old package works again. */
static void upgrade_one_and_undo(void)
{
    struct process *node = draw_present_node();
    for (uint32_t is_old = 0; is_old <= 1; is_old++) {
        machines_stop(node);
        machines_install(node, is_old);
        process_start(node);
        conversion_watch(world_draw(1000, 8000));
    }
    REQUIRE(!conversion_has_happened(), "conversion/early", "%s converts beside nodes of the old release",
            node->name);
}

/* The upgrade may interrupt the change at any step. */
static void change_members(void)
{
    const char *path = text_of("/v1/ha/members/%s", world.processes[world_draw(0, world.count - 1)].name);
    const uint32_t what = world.count < 3 ? 0 : world_draw(0, 2);
    if (what == 0)
        for (uint32_t count = world_draw(1, 2); count > 0; count--)
            (void)process_add("");
    else if (what == 1)
        world_tell(draw_present_node(),
                   (struct question){"DELETE", path, "{'reason': 'r', 'force': true}", NULL});
    else
        world_tell(
            draw_present_node(),
            (struct question){"PATCH", path, "{'role': 'standby', 'reason': 'r', 'force': true}", NULL});
    has_changed_members = true;
    world_run(random_scale(&world.random, 20, 5000));
}

static void let_nodes_drift(void)
{
    if (world.count >= 3 && world_chance(20))
        upgrade_one_and_undo();
    if (world.count >= 3 && world_chance(40)) {
        away = draw_present_node();
        machines_stop(away);
    }
    if (world_chance(40))
        world_isolate(draw_present_node()->number, true);
    conversion_watch(world_draw(0, 5000));
    if (world_chance(50))
        change_members();
}

/* --- the upgrade --- */

static void upgrade_node(struct process *node)
{
    machines_stop(node);
    machines_install(node, false);
    process_start(node);
}

static void upgrade_present_nodes(void)
{
    const bool is_rolling = world_chance(30);
    const uint32_t count = world.count, first = world_draw(0, count - 1);
    for (uint32_t i = 0; i < count && !is_rolling; i++) {
        machines_stop(&world.processes[(first + i) % count]);
        world_run(world_draw(0, 1) * world_draw(0, 200));
    }
    EACH_PROCESS (node)
        world_isolate(node->number, false);
    world.installs_old_release = false;
    conversion_trouble_begin();
    for (uint32_t i = 0; i < count; i++) {
        struct process *node = &world.processes[(first + i) % count];
        if (node != away)
            upgrade_node(node);
        conversion_watch(random_scale(&world.random, 20, 5000));
    }
}

static void order_conversion(void)
{
    const struct process *node = draw_present_node();
    if (process_is_awake(node))
        machines_order_conversion(node, away);
    conversion_watch(world_draw(0, 3000));
}

/* The operator may give up on the absent member, which may return all the same. */
static void await_absent_member(void)
{
    conversion_watch(world_draw(0, 20000));
    REQUIRE(has_changed_members || !conversion_has_happened(), "conversion/early",
            "a node converts without %s, which nobody has given up", away->name);
    const uint32_t what = world_draw(0, 2);
    if (what == 1)
        order_conversion();
    if (what == 2 && !has_changed_members) {
        conversion_trouble_end();
        for (const uint64_t end_ms = world.now_ms + ORDER_MS; !conversion_has_happened(); order_conversion())
            REQUIRE(world.now_ms < end_ms, "conversion/stuck", "the others don't convert without %s: %s",
                    away->name, draw_present_node()->node->service.conversion);
        conversion_trouble_begin();
    }
    upgrade_node(away);
    away = NULL;
}

static void watch_for_conversion(void)
{
    for (const uint64_t end_ms = world.now_ms + PATIENCE_MS;
         world.now_ms < end_ms && !conversion_has_happened();)
        conversion_watch(SECOND_MS);
}

/* A half-joined node has neither a state nor a log that shows the need for a conversion. */
static bool is_half_joined(const struct process *node)
{
    return node->node->service.applied_index == 0 && !state_is_retired(node->node->service.state);
}

/* The other nodes wait for a member whose joining the upgrade has interrupted. The operator follows the
 * advice that they print. */
static void give_up_half_joined_nodes(void)
{
    bool is_stopped[WORLD_NODES_MAX] = {0};
    watch_for_conversion();
    EACH_PROCESS (node) {
        is_stopped[node->number] = !conversion_has_happened() && is_half_joined(node);
        if (is_stopped[node->number])
            machines_stop(node);
    }
    EACH_PROCESS (without)
        EACH_PROCESS (node)
            if (is_stopped[without->number] && node->node != NULL) {
                conversion_watch(3 * SECOND_MS);
                machines_order_conversion(node, without);
            }
    watch_for_conversion();
    EACH_PROCESS (node)
        if (is_stopped[node->number])
            process_start(node);
}

void play_conversion(void)
{
    open_old_cluster();
    let_nodes_drift();
    upgrade_present_nodes();
    if (away != NULL)
        await_absent_member();
    conversion_watch(world_draw(0, 10000));
    if (world_chance(30))
        (void)process_add(""); /* the new node receives the old log, or a snapshot */
    conversion_watch(world_draw(0, 20000));
    conversion_trouble_end();
    if (has_changed_members)
        give_up_half_joined_nodes();
    conversion_writes_end();
    conversion_check_end();
    upgrade_begin(0);
    upgrade_await();
    conversion_check_end();
}
