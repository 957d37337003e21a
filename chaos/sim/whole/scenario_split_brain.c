/* Split brains are found and ended, and a healthy cluster is never accused. */
#include <inttypes.h>
#include <string.h>

#include "chaos/sim/commands.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/world.h"
#include "node/node_internal.h"

#define SEARCHES 40u
#define RECOVER  "/v1/ha/split-brain/recover"

static json_t *search_from(const struct process *node)
{
    const struct reply reply = world_ask(node, (struct question){.path = "/v1/ha/split-brain"});
    return reply.status == 200 ? reply.json : NULL;
}

static void await_evidence(const struct process *node, const char *class)
{
    AWAIT(find_item(search_from(node), "evidence", "class", class) != NULL, 20 * SECOND_MS, "split-brain",
          "%s doesn't find %s", node->name, class);
}

static void await_all_clear(void)
{
    for (const struct process *node = world.processes; node < world.processes + world.count; node++)
        AWAIT(strcmp(member_text(search_from(node), "risk"), "none") == 0 &&
                  world_ask(node, (struct question){.path = "/v1/flags"}).status == 200,
              MINUTE_MS, "split-brain", "%s doesn't recover", node->name);
}

static struct process *draw_node(void)
{
    return &world.processes[world_draw(0, world.count - 1)];
}

void play_healthy_searches(void)
{
    world_form(3);
    for (uint32_t i = 0; i < SEARCHES; i++) {
        world_command("flag.set", "{'key': 'SANDBOX_MODE', 'value': 'none', 'reason': 'load'}");
        if (world_chance(50))
            world_tell(draw_node(), (struct question){.path = "/v1/ha/failover", .json = "{'reason': 'r'}"});
        world_run(world_draw(0, 60));
        const json_t *found = search_from(draw_node());
        REQUIRE(strcmp(member_text(found, "risk"), "none") == 0 &&
                    member_number(found, "unclosed_epochs") <= 1 &&
                    json_is_false(json_object_get(found, "epoch_divergence")),
                "split-brain", "a healthy cluster is accused: %s", json_dumps(found, 0));
    }
}

/* The first node hears no Raft traffic, and believes in itself for far longer than the others wait. */
void play_deaf_leader(void)
{
    static const struct question promote = {
        .path = RECOVER "?timeout=8s", .json = "{'strategy': 'promote-leader', 'reason': 'two leaders'}"};
    const struct process *deaf = process_add("election_timeout_ms: 60000\n");
    world_form(3);
    for (uint32_t i = 1; i < world.count; i++) {
        fake_network_cut(world.network, deaf->node_id, world.processes[i].node_id, true);
        fake_network_cut(world.network, world.processes[i].node_id, deaf->node_id, true);
    }
    AWAIT(world_leader() != deaf, 10 * SECOND_MS, "availability", "the others elect no leader");
    const struct process *asked = &world.processes[world_draw(1, 2)];
    await_evidence(asked, "stale_leader");
    const struct reply refusal = world_ask(asked, promote);
    REQUIRE(strstr(member_text(refusal.json, "detail"), "n0 still leads") != NULL, "split-brain",
            "a recovery that can't work gets %u: %s", refusal.status, member_text(refusal.json, "detail"));
    world_tell(asked, promote);
    world_run(world_draw(0, 5000));
    fake_network_mend(world.network);
    await_all_clear();
}

static void define_flag_at(const struct process *node, const char *path)
{
    const struct question define = {
        .method = "PUT", .path = path, .json = "{'type': 'bool', 'default': true, 'safe': false}"};
    AWAIT(world_ask(node, define).status / 100 == 2, MINUTE_MS, "availability", "%s takes no change",
          node->name);
}

/* One node is forced to continue alone, although the majority lives. Both sides take changes, and the forced side wins. */
void play_forced_fork(void)
{
    world_form(3);
    struct process *forced = &world.processes[world_draw(1, 2)]; /* it finds the others by its `join` */
    reference_stop();
    process_crash(forced);
    world_isolate(forced->number, true);
    process_force_quorum(forced);
    process_start(forced);
    define_flag_at(forced, "/v1/flags/kept/definition");
    define_flag_at(&world.processes[(forced->number + 1) % world.count], "/v1/flags/lost/definition");
    world_isolate(forced->number, false);
    await_evidence(forced, "forced_fork");
    for (uint32_t i = 1; i < world.count; i++) {
        world_run(world_draw(0, 2000));
        const char *json = text_of("{'strategy': 'resync-node', 'node': 'n%u', 'reason': 'r'}",
                                   (forced->number + i) % world.count);
        const struct reply reply = world_ask(forced, (struct question){.path = RECOVER, .json = json});
        REQUIRE(reply.status == 200, "split-brain", "a resync gets %u: %s", reply.status,
                member_text(reply.json, "detail"));
    }
    await_all_clear();
    for (const struct process *node = world.processes; node < world.processes + world.count; node++)
        REQUIRE(world_ask(node, (struct question){.path = "/v1/flags/kept"}).status == 200 &&
                    world_ask(node, (struct question){.path = "/v1/flags/lost"}).status == 404,
                "split-brain", "%s has the wrong history", node->name);
}
