/* Green is true: a wait succeeds only if hosts serve, and names those that don't. It asks as tools/autonomy/attention/wait.c does.
 *
 * Each plan is awaited when it ends, and again from time to time, as by a CI job that is repeated. */
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/fakes.h"
#include "fsm/rollout/storage/storage.h"

#define ANSWER_AGE_MS MINUTE_MS /* after which a wait asks its hosts again */
#define REPEAT_MS                                                                                            \
    (90 * SECOND_MS)    /* at most; questions wake the hosts, and would hide the delays of idle ones */
#define EAGER_LOOKS 10u /* a second apart */
#define LAZY_MS     (4 * SECOND_MS)

static struct wait {
    struct client_call *call;
    uint64_t asked_ms; /* 0: it hasn't asked its hosts yet */
    uint64_t next_ms;
    uint32_t looks;
    bool is_rollback;
} waits[DAY_VERSIONS_MAX];

static bool is_in_plan(const struct sim_host *host, uint32_t number)
{
    struct plan plan;
    struct plan_node node;
    SCOPED_ARENA(arena, FLEET_ARENA);
    return fleet_plan(reference_view(), number, &arena, &plan) &&
           plan_node_read(view_reader(reference_view()), &plan, host->name, &arena, &node) &&
           node.stage != PLAN_STAGE_NONE;
}

static void check_success(const struct wait *self, const char *awaited)
{
    const uint32_t number = (uint32_t)(self - waits);
    uint32_t serving = 0, unserved = 0;
    EACH_HOST (host) {
        if (truth_has_held(host, FACT_USEFUL, self->asked_ms)) {
            serving++;
            continue;
        }
        if (!is_in_plan(host, number) ||
            (self->is_rollback && truth_has_held(host, FACT_EMPTY, self->asked_ms)))
            continue;
        unserved++;
        PROMISE(!self->is_rollback || !promises_was_moved_back(host, number), "wait/rollback",
                "h%u is rolled back with \"%s\", and has moved %s", number, awaited, truth_describe(host));
        PROMISE(truth_is_listed(host, awaited), "wait/unnamed", "h%u %s with \"%s\", without %s", number,
                self->is_rollback ? "is rolled back" : "completes", awaited, truth_describe(host));
    }
    PROMISE(serving > 0 || (self->is_rollback && unserved == 0), "wait/none-serves",
            "h%u %s, and no host serves", number, self->is_rollback ? "is rolled back" : "completes");
    world.report.compared[unserved > 0 ? COMPARED_WAIT_NAMES : COMPARED_WAIT]++;
}

static void ask_plan(struct wait *self);

static void take_plan(void *context, const struct client_answer *answer)
{
    struct wait *self = context;
    self->call = NULL;
    REQUIRE(answer->status != 500 && answer->status != 422, "http", "a wait gets %u", answer->status);
    if (answer->status != 200)
        return;
    json_t *plan = json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL);
    const char *outcome = member_text(plan, "outcome");
    const bool is_good = strcmp(outcome, self->is_rollback ? "rolled_back" : "completed") == 0;
    if (is_good && self->asked_ms == 0) {
        self->asked_ms = world.now_ms;
        self->looks = 0;
        ask_plan(self);
    } else if (outcome[0] != '\0') {
        if (is_good)
            check_success(self, member_text(plan, "awaited"));
        const uint64_t age = 1 + fleet.shipped - (uint64_t)(self - waits);
        *self = (struct wait){.is_rollback = self->is_rollback,
                              .next_ms = world.now_ms + age * age * world_draw(REPEAT_MS / 4, REPEAT_MS)};
    }
    json_decref(plan);
}

static void ask_plan(struct wait *self)
{
    if (self->asked_ms != 0 && world.now_ms > self->asked_ms + ANSWER_AGE_MS)
        self->asked_ms = world.now_ms;
    const char *question =
        self->asked_ms != 0 ? text_of("&asked_ms=%u", (uint32_t)(world.now_ms - self->asked_ms)) : "";
    self->next_ms = ++self->looks > EAGER_LOOKS ? world.now_ms + LAZY_MS : 0;
    self->call = fake_http_send(
        WORLD_OUTSIDE, &(struct client_request){.base = world.processes[world_draw(0, world.count - 1)].url,
                                                .path = text_of("/v1/rollouts/h%u?nodes=false%s",
                                                                (uint32_t)(self - waits), question),
                                                .timeout_ms = 10 * SECOND_MS,
                                                .done = take_plan,
                                                .context = self});
}

void waits_check(uint32_t number, bool is_rollback)
{
    struct wait *self = &waits[number];
    if (self->call != NULL)
        return;
    if (self->is_rollback != is_rollback)
        *self = (struct wait){.is_rollback = is_rollback};
    if (world.now_ms >= self->next_ms)
        ask_plan(self);
}

void waits_stop(void)
{
    for (struct wait *self = waits; self < waits + DAY_VERSIONS_MAX; self++) {
        client_cancel(self->call);
        self->call = NULL;
    }
}
