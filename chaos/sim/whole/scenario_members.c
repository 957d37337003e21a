/* Changes of the membership whose outcome depends on timing. */
#include <stdio.h>
#include <string.h>

#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/world.h"

#define ROUNDS 6u

/** @param role  "": it is no member */
static bool has_role(const struct process *node, const char *role)
{
    const struct reply reply = world_ask(world_await_leader(), (struct question){.path = "/v1/ha/status"});
    return reply.status == 200 &&
           strcmp(member_text(find_item(reply.json, "members", "name", node->name), "role"), role) == 0;
}

static struct process *add_standby(void)
{
    struct process *node = process_add("stay_standby: true\n");
    AWAIT(has_role(node, "standby"), MINUTE_MS, "membership", "%s doesn't join", node->name);
    world_run(SECOND_MS);
    return node;
}

/* The leader crashes at any moment of a change. Its successor finishes the change once, and the client's retry hears of it. */
void play_interrupted_member_changes(void)
{
    world_form(3);
    const struct process *member = add_standby();
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const char *role = round % 2 == 0 ? "voter" : "standby";
        const struct question change = {"PATCH", text_of("/v1/ha/members/%s", member->name),
                                        text_of("{'role': '%s', 'reason': 'r', 'force': true}", role),
                                        text_of("round-%u", round)};
        struct process *leader = world_await_leader();
        world_tell(leader, change);
        world_run(world_draw(0, 60));
        process_crash(leader);
        world_run(world_draw(0, 1000));
        process_start(leader);
        const struct reply reply = world_insist(change);
        REQUIRE(reply.status == 200, "membership", "the retry gets %u: %s", reply.status,
                member_text(reply.json, "detail"));
        AWAIT(has_role(member, role), MINUTE_MS, "membership", "%s doesn't become a %s", member->name, role);
        world_run(SECOND_MS);
    }
    const size_t begun = json_array_size(json_object_get(
        world_do("GET", "/v1/audit?event_type=ha.member.change&outcome=pending", NULL), "items"));
    REQUIRE(begun == ROUNDS, "membership", "%u changes were begun %zu times", ROUNDS, begun);
}

/* A standby takes the place of a voter that stays away, and not before the configured time. */
void play_dead_voter(void)
{
    world.settings = "replace_dead_after: 20s\n";
    world_form(3);
    const struct process *standby = add_standby();
    struct process *gone = &world.processes[world_draw(0, 2)];
    gone->is_frozen = true;
    if (world_chance(50))
        process_crash(gone);
    world_apply_faults();
    world_run(19 * SECOND_MS);
    REQUIRE(has_role(gone, "voter"), "membership", "%s is replaced too early", gone->name);
    AWAIT(has_role(standby, "voter") && has_role(gone, ""), 10 * SECOND_MS, "membership", "%s isn't replaced",
          gone->name);
    const json_t *record;
    AWAIT((record = find_item(world_do("GET", "/v1/audit?event_type=ha.member.removed", NULL), "items",
                              "actor", "system")) != NULL,
          MINUTE_MS, "membership", "the removal isn't on record");
    REQUIRE(strstr(member_text(record, "reason"), "replace_dead_after") != NULL, "membership",
            "the record doesn't name the setting");
}
