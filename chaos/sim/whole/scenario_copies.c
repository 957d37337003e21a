/* Copies of disks boot at other addresses while nodes come, go and move. No acknowledged change may be lost. */
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/world.h"
#include "chaos/sim/whole/wrap.h"
#include "consensus/consensus.h"
#include "node/membership/own_address.h"

#define STEPS      16u
#define VOTERS_MAX 5u

static struct {
    struct process *nodes[VOTERS_MAX]; /* the real nodes (not their copies), at their current addresses */
    uint32_t node_count;
    struct process *copies[WORLD_NODES_MAX];
    uint32_t copy_count;
    bool is_acknowledged[STEPS];
} day;

WRAP(consensus_keep_apart, void, struct consensus *self)
{
    if (!mutant_is("copy-votes"))
        REAL(consensus_keep_apart)(self);
}

static struct process **draw_node(void)
{
    return &day.nodes[world_draw(0, day.node_count - 1)];
}

static void switch_power(struct process *process)
{
    if (process->node != NULL)
        process_crash(process);
    else
        process_start(process);
}

/* Some copies lack the file with the address, like the folders of older releases. */
static void boot_copy(struct process *original)
{
    if (world_chance(40))
        process_crash(original);
    struct process *copy = day.copies[day.copy_count++] = process_copy(original);
    if (world_chance(25))
        (void)fake_disk_delete_small(text_of("%s/" OWN_ADDRESS_FILE, copy->data_dir));
    process_start(copy);
}

/* The old machine stays off. The operator confirms the move either before or after the node's first start. */
static void move_node(struct process **node)
{
    struct error error = {0};
    process_crash(*node);
    *node = process_copy(*node);
    if (world_chance(50)) {
        process_start(*node);
        world_run(world_draw(0, 2000));
    }
    REQUIRE(own_address_confirm(&(*node)->config, &error) == ERROR_OK, "copies/move", "%s", error.message);
    if ((*node)->node == NULL)
        process_start(*node);
}

static void make_trouble(void)
{
    const uint32_t draw = world_draw(0, 99);
    const bool has_machine = world.count < WORLD_NODES_MAX;
    struct process **node = draw_node();
    if (has_machine && (draw < 20 || day.copy_count == 0))
        boot_copy(*node);
    else if (has_machine && draw < 28)
        move_node(node);
    else if (draw < 40)
        switch_power(day.copies[world_draw(0, day.copy_count - 1)]);
    else if ((*node)->node == NULL || draw < 75)
        switch_power(*node);
}

/* A client may reach a copy too. */
static void try_change(uint32_t step)
{
    const uint32_t first = world_draw(0, world.count - 1);
    for (uint32_t i = 0; i < world.count && !day.is_acknowledged[step]; i++) {
        const struct process *process = &world.processes[(first + i) % world.count];
        const struct question define = {.method = "PUT",
                                        .path = text_of("/v1/flags/step%u/definition?timeout=1s", step),
                                        .json = "{'type': 'bool', 'default': true, 'safe': false}"};
        day.is_acknowledged[step] = process->node != NULL && world_ask(process, define).status / 100 == 2;
    }
}

static void check_changes_at(const struct process *node)
{
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t status;
        AWAIT(
            (status = world_ask(node, (struct question){.path = text_of("/v1/flags/step%u", step)}).status) ==
                    200 ||
                status == 404,
            MINUTE_MS, "availability", "%s doesn't answer", node->name);
        REQUIRE(status == 200 || !day.is_acknowledged[step], "copies/lost",
                "change %u was acknowledged, and %s doesn't have it", step, node->name);
    }
}

/* After a power cut, a bare majority of the real nodes returns first. */
static void check_real_nodes(void)
{
    const uint32_t first = world_draw(0, day.node_count - 1);
    for (uint32_t i = 0; i < world.count; i++)
        process_crash(&world.processes[i]);
    for (uint32_t i = 0; i < day.node_count; i++) {
        struct process *node = day.nodes[(first + i) % day.node_count];
        process_start(node);
        if (i >= day.node_count / 2)
            check_changes_at(node);
    }
    for (uint32_t i = 0; i < day.node_count; i++)
        check_changes_at(day.nodes[i]);
}

void play_copied_disks(void)
{
    day.node_count = world_chance(75) ? 3 : VOTERS_MAX;
    world_form(day.node_count);
    reference_stop(); /* the reference would notice a fork first, but this scenario checks what clients see */
    for (uint32_t i = 0; i < day.node_count; i++)
        day.nodes[i] = &world.processes[i];
    try_change(0);
    REQUIRE(day.is_acknowledged[0], "availability", "a healthy cluster takes no change");
    for (uint32_t step = 1; step < STEPS; step++) {
        make_trouble();
        world_run(world_draw(0, 1500));
        try_change(step);
    }
    check_real_nodes();
}
