/* The majority of the voters is lost for good, and an operator lets one of those that are left go on alone:
 * `autonomyd recover force-quorum`. The others of the old generation come back with empty disks, but for one
 * that nobody told.
 *
 * What was committed must be on the one that goes on: who forces another loses data, as the dry run says, and
 * then there is nothing to check. */
#include <inttypes.h>
#include <stdio.h>

#include "chaos/sim/commands.h"
#include "chaos/sim/sim_internal.h"

/* Somebody knows of a commit that nobody has applied yet: it could still go on the nodes that nobody told. */
static bool knows_more(const struct sim *self)
{
    for (uint32_t i = 0; i < self->cluster->count; i++) {
        const struct consensus *consensus = self->cluster->nodes[i].consensus;
        if (consensus != NULL && consensus->seen.commit_index > self->model.index)
            return true;
    }
    return false;
}

/* Everything that anybody applied stands in this node's log. */
static bool has_all(const struct sim *self, uint32_t node)
{
    const struct consensus *consensus = self->cluster->nodes[node].consensus;
    const uint64_t index = self->model.index;

    return consensus != NULL && !self->cluster->nodes[node].paused && !self->cluster->nodes[node].dead &&
           log_durable_index(consensus->log) >= index &&
           log_term_of(consensus->log, index) == self->cluster->committed[index].term;
}

static void make_record(struct sim *self, uint32_t node, struct bytes *out)
{
    char json[300], request_id[64];

    snprintf(json, sizeof json,
             "{\"node_id\": %" PRIu64 ", \"generation\": %" PRIu64
             ", \"term\": 1, \"lost\": \"the others\", \"reason\": \"their disks are gone\"}",
             self->cluster->nodes[node].id, self->cluster->generation + 1);
    snprintf(request_id, sizeof request_id, "force-quorum/%" PRIu64, self->cluster->generation + 1);
    sim_command("quorum.force", request_id, "operator", CLUSTER_WALL_MS + sim_now(self), json, out);
}

static void force(struct sim *self, uint32_t node)
{
    struct error error = {0};

    SCOPED_BYTES(record, 0);
    make_record(self, node, &record);
    const enum error_code code = cluster_force(self->cluster, node, bytes_span(&record), &error);
    sim_note(self, "forced", node, code, self->cluster->generation);
    if (code != ERROR_OK)
        sim_fail(self, "recovery", "node %u can't be forced: %s", node, error.message);
}

void recovery_lose_majority(struct sim *self, struct fault *fault)
{
    const uint32_t count = self->cluster->count, untold = (uint32_t)(fault->draws[1] % count);
    uint32_t left = fault->node;

    for (uint32_t i = 0; i < count && !has_all(self, left); i++)
        left = (left + 1) % count;
    if (!keeper_all_whole(self) || knows_more(self) || !has_all(self, left) ||
        !keeper_is_voter(self, left)) /* a standby knows as much, and nobody would ask it */
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (self->keeper[i].gone)
            continue;
        if (i == left || i == untold)
            keeper_crash(self, i, i == left ? 0 : fault->until_ms - fault->at_ms);
        else
            keeper_lose(self, i);
    }
    force(self, left);
}
