/* Exactly one node converts, nothing that was acknowledged is lost, and all members end with the same state.
 *
 * Two conversions by the same rules could give equal digests, so each one leaves its own number in its result. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "chaos/sim/whole/conversion/conversion.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/fsm_internal.h"
#include "fsm/retired/converted.h"
#include "fsm/view.h"
#include "node/node_internal.h"

#define WRITES_MAX 600u
#define LOOK_MS    20u
#define ANSWER_MS  (10 * SECOND_MS)
#define REST_MS    (3 * MINUTE_MS)

static uint64_t conversions; /* how many conversions were begun; a crash may discard one */
static uint64_t installed;   /* the number of the first conversion that a node has switched to; 0: none */

static struct alarm next_write;
static bool is_acknowledged[WRITES_MAX];
static uint32_t writes;

/* --- one conversion --- */

static struct store_key number_key(void)
{
    return store_key1('m', span_text("simulated-conversion"));
}

WRAP(converted_mark, enum error_code, struct fsm *fsm, struct error *error)
{
    const struct store_key key = number_key();
    struct kv_batch *batch = kv_batch_new();
    uint8_t number[8];
    put_u64(number, ++conversions);
    world_note("convert", WORLD_OUTSIDE, conversions, store_meta(fsm_store(fsm))->index);
    kv_batch_put(batch, store_key_span(&key), span_of(number, sizeof number));
    const enum error_code code =
        kv_write(store_kv(fsm_store(fsm)), batch, (struct kv_write_options){0}, error);
    kv_batch_free(batch);
    return code == ERROR_OK ? REAL(converted_mark)(fsm, error) : code;
}

/* @return 0 if the node's state doesn't come from a conversion */
static uint64_t read_number(const struct process *node)
{
    const struct store_key key = number_key();
    struct view *view = state_view(node->node->service.state);
    SCOPED_BYTES(value, 0);
    const uint64_t number = view_get(view, &key, &value) ? get_u64(value.data) : 0;
    state_view_close(node->node->service.state, view);
    return number;
}

static void check_origin(const struct process *node)
{
    struct fsm_state state;
    const uint64_t number = read_number(node);
    state_describe(node->node->service.state, &state);
    REQUIRE(number != 0 || state.level < LEVEL_FLOOR, "conversion/skipped",
            "%s is at level %u without a conversion", node->name, state.level);
    installed = installed != 0 ? installed : number;
    REQUIRE(number == 0 || number == installed, "conversion/twice",
            "%s has the result of conversion %" PRIu64 ", and another node had that of %" PRIu64, node->name,
            number, installed);
}

void conversion_watch(uint64_t ms)
{
    for (const uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms;) {
        world_run(LOOK_MS);
        EACH_PROCESS (node)
            if (node->node != NULL && !node->runs_old_release)
                check_origin(node);
    }
}

bool conversion_has_happened(void)
{
    return installed != 0;
}

/* --- nothing is lost --- */

static void note_answer(void *context, const struct client_answer *answer)
{
    REQUIRE(answer->status != 500, "http", "a node answers 500: %.*s", (int)answer->body.bytes,
            (const char *)answer->body.data);
    *(bool *)context = answer->status / 100 == 2;
    world.report.acknowledged += answer->status / 100 == 2;
}

static void write_flag(void *context)
{
    json_t *body = json_pack("{s:s, s:b, s:b}", "type", "bool", "default", true, "safe", false);
    (void)fake_http_send(WORLD_OUTSIDE,
                         &(struct client_request){.method = "PUT",
                                                  .base = world.processes[world_draw(0, world.count - 1)].url,
                                                  .path = text_of("/v1/flags/f%u/definition", writes),
                                                  .json = body,
                                                  .principal = "olga",
                                                  .timeout_ms = ANSWER_MS,
                                                  .done = note_answer,
                                                  .context = &is_acknowledged[writes]});
    json_decref(body);
    if (++writes < WRITES_MAX)
        alarm_set(&next_write, world_chance(50) ? world_draw(0, 20) : world_draw(0, 1500), write_flag,
                  context);
}

void conversion_writes_begin(void)
{
    write_flag(NULL);
}

void conversion_writes_end(void)
{
    alarm_clear(&next_write);
    conversion_watch(ANSWER_MS);
}

static void check_flags(const struct process *node)
{
    const struct reply reply =
        world_ask(node, (struct question){.path = "/v1/flags?limit=1000&consistency=stale"});
    REQUIRE(reply.status == 200, "availability", "%s answers %u: %s", node->name, reply.status,
            member_text(reply.json, "detail"));
    for (uint32_t i = 0; i < writes; i++)
        REQUIRE(!is_acknowledged[i] || find_item(reply.json, "items", "key", text_of("f%u", i)) != NULL,
                "conversion/lost", "%s lacks the acknowledged flag f%u", node->name, i);
}

/* --- the end --- */

static bool is_member(const struct process *leader, const struct process *node)
{
    const struct consensus_status *status = &leader->node->service.now;
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node_id == node->node_id)
            return true;
    return false;
}

static struct fsm_state describe_node(const struct process *node)
{
    struct fsm_state state;
    state_describe(node->node->service.state, &state);
    return state;
}

/* @return NULL: there is a leader, and all members have its converted state */
static const struct process *find_laggard(void)
{
    const struct process *leader = world_leader();
    if (leader == NULL)
        return world.processes;
    EACH_PROCESS (node)
        if (is_member(leader, node) &&
            (read_number(node) == 0 || describe_node(node).index != describe_node(leader).index))
            return node;
    return NULL;
}

void conversion_check_end(void)
{
    const uint64_t end_ms = world.now_ms + REST_MS;
    for (const struct process *node; (node = find_laggard()) != NULL; conversion_watch(LOOK_MS))
        REQUIRE(world.now_ms < end_ms, "conversion/stuck", "%s is behind, or there is no leader: %s",
                node->name, node->node->service.conversion);
    const struct process *leader = world_leader();
    const struct fsm_state wanted = describe_node(leader);
    bool was_member[WORLD_NODES_MAX] = {0}; /* another node may join while the members are queried */
    EACH_PROCESS (node) {
        const struct fsm_state state = describe_node(node);
        was_member[node->number] = is_member(leader, node);
        REQUIRE(!was_member[node->number] || memcmp(state.digest, wanted.digest, DIGEST_BYTES) == 0, "digest",
                "%s has another state than %s at index %" PRIu64, node->name, leader->name, wanted.index);
    }
    EACH_PROCESS (node)
        if (was_member[node->number])
            check_flags(node);
}
