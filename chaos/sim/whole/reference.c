/* Applies each committed entry once more, to a state that meets no fault. Checks read that state, also as it was earlier. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/whole/world.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/fsm.h"
#include "fsm/view.h"
#include "node/node_internal.h"

#define PAST_MAX 65536u

static struct {
    struct fsm *fsm;
    uint64_t index;
    bool is_stopped;
    struct past {
        struct view *view; /* the simulated store shares what hasn't changed */
        uint8_t digest[DIGEST_BYTES];
    } past[PAST_MAX];
} reference;

static void remember_state(void)
{
    struct fsm_state state;
    fsm_describe(reference.fsm, &state);
    REQUIRE(state.index < PAST_MAX, "progress", "the log grows without end");
    world.report.committed = reference.index = state.index;
    reference.past[state.index].view = view_open(reference.fsm);
    memcpy(reference.past[state.index].digest, state.digest, DIGEST_BYTES);
    invariants_check(reference.past[state.index].view);
    world_note("commit", WORLD_OUTSIDE, state.index, get_u64(state.digest));
}

WRAP(fsm_apply, enum error_code, struct fsm *fsm, const struct entry *entries, uint32_t count,
     struct result *results, struct error *error)
{
    struct fsm_state state;
    struct result result;
    const enum error_code code = REAL(fsm_apply)(fsm, entries, count, results, error);
    if (code != ERROR_OK || reference.is_stopped)
        return code;
    fsm_describe(fsm, &state);
    if (reference.index == 0)
        CHECK(fsm_identify(reference.fsm, state.cluster_id, state.generation, error) == ERROR_OK, "%s",
              error->message);
    for (uint32_t i = 0; i < count; i++)
        if (entries[i].index > reference.index) {
            CHECK(REAL(fsm_apply)(reference.fsm, &entries[i], 1, &result, error) == ERROR_OK, "%s",
                  error->message);
            remember_state();
        }
    REQUIRE(memcmp(reference.past[state.index].digest, state.digest, DIGEST_BYTES) == 0, "digest",
            "a node has another state at index %" PRIu64, state.index);
    return ERROR_OK;
}

void reference_open(void)
{
    struct error error = {0};
    CHECK(fsm_open("/reference/state", true, &reference.fsm, &error) == ERROR_OK, "%s", error.message);
    remember_state();
}

void reference_save(const char *folder)
{
    struct error error = {0};
    CHECK(fsm_flush(reference.fsm, &error) == ERROR_OK, "%s", error.message);
    fake_disk_copy("/reference/state", folder);
}

void reference_stop(void)
{
    reference.is_stopped = true;
}

uint64_t reference_index(void)
{
    return reference.index;
}

struct view *reference_view_at(uint64_t index)
{
    REQUIRE(index <= reference.index, "committed",
            "an answer has index %" PRIu64 ", which no node has applied", index);
    return reference.past[index].view;
}

struct view *reference_view(void)
{
    const struct process *leader = reference.is_stopped ? world_leader() : NULL;
    return leader != NULL ? state_view(leader->node->service.state) : reference_view_at(reference.index);
}
