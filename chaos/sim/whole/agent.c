/* The agent of a simulated host. It polls with the timing of agent/sync/sync.c, and chooses its node by the real rule. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/fleet.h"

#define WAIT_S         30u
#define OFFERED_WAIT_S 1u
#define ANSWER_MS      40000u
#define VISIT_MS       3000u
#define PAUSE_MIN_MS   50u

struct fleet fleet;

static void ask_node(void *context);
static void pause_at_node(void *context);

static void take_flags(struct sim_host *host, const char *text, bool killed_only)
{
    uint8_t digest[DIGEST_BYTES];
    if (text[0] == '\0')
        return;
    json_t *file = json_loads(text, 0, NULL);
    const json_t *flag = json_object_get(json_object_get(file, "flags"), FLEET_FLAG);
    const bool is_killed = json_is_false(
        json_object_get(json_object_get(flag, "variants"), member_text(flag, "defaultVariant")));
    hash_once(text, strlen(text), digest);
    hex_encode(digest, sizeof digest, killed_only ? host->killed_tag : host->flags_tag);
    REQUIRE(is_killed || killed_only || !host->flag_is_killed, "switch", "%s turns a killed flag on again",
            host->name);
    host->flag_is_killed |= is_killed;
    json_decref(file);
}

static void take_answer(struct sim_host *host, const json_t *answer)
{
    const json_t *offers = json_object_get(answer, "offers");
    const struct node_answer node = {.is_stale = json_is_true(json_object_get(answer, "stale")),
                                     .must_stay = json_is_true(json_object_get(answer, "stay")),
                                     .is_held = member_text(answer, "hold")[0] != '\0',
                                     .has_flags = member_text(answer, "flags")[0] != '\0',
                                     .generation = member_number(answer, "generation"),
                                     .index = member_number(answer, "index")};
    const bool follows = node_choice_note_answer(&host->choice, &node);
    take_flags(host, member_text(answer, "flags"),
               !follows || json_is_true(json_object_get(answer, "flags_killed_only")));
    if (fleet.composes_flags)
        agent_flags_take(host, answer,
                         !follows || json_is_true(json_object_get(answer, "flags_killed_only")));
    if (!follows)
        return;
    host->failures = 0;
    host->in_touch = true;
    host->has_offers = json_array_size(offers) > 0;
    host->pause_ms = member_number(answer, "sync_after_ms");
    for (size_t i = 0; i < json_array_size(offers); i++)
        programs_take_offer(host, json_array_get(offers, i), node.index);
    if (node.is_held)
        return;
    json_decref(host->seen);
    host->seen = json_pack("{s:s, s:I, s:I}", "cluster_id", member_text(answer, "cluster_id"), "generation",
                           (json_int_t)node.generation, "index", (json_int_t)node.index);
}

static void on_answer(void *context, const struct client_answer *answer)
{
    struct sim_host *host = context;
    json_t *json = json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL);
    host->call = NULL;
    REQUIRE(answer->status != 400 && answer->status != 422 && answer->status != 500, "http", "%s gets %u: %s",
            host->name, answer->status, member_text(json, "detail"));
    if (answer->status != 200 && !node_choice_is_visit(&host->choice)) {
        host->in_touch = false;
        host->pause_ms = backoff_spread(backoff_ms(SECOND_MS, 30 * SECOND_MS, host->failures++),
                                        (uint32_t)random_next(&world.random));
    }
    if (answer->status == 200)
        take_answer(host, json);
    else
        node_choice_note_failure(&host->choice);
    const bool is_visit = node_choice_is_visit(&host->choice);
    const bool is_older_agent = (host - fleet.hosts) % 4 == 3;
    if (answer->status == 200 && !is_visit && !is_older_agent)
        alarm_set(&host->pause, 1, pause_at_node, host);
    else
        alarm_set(&host->pause, is_visit ? PAUSE_MIN_MS : host->pause_ms, ask_node, host);
    json_decref(json);
}

static void send_sync(struct sim_host *host, uint64_t pause_ms)
{
    const bool is_visit = node_choice_is_visit(&host->choice);
    const uint32_t wait_s = !host->in_touch || is_visit ? 0 : host->has_offers ? OFFERED_WAIT_S : WAIT_S;
    char path[96];
    json_t *body = programs_describe(host);
    if (fleet.composes_flags)
        agent_flags_report(host, body);
    json_object_update_new(body, json_pack("{s:o, s:I, s:O*, s:s, s:s}", "incarnation",
                                           json_sprintf("%" PRIu64, host->incarnation), "seq",
                                           (json_int_t)++host->seq, "seen", host->seen, "flags",
                                           host->flags_tag, "flags_seen", host->killed_tag));
    snprintf(path, sizeof path, "/v1/hosts/%s/sync?wait=%us&pause=%" PRIu64 "ms", host->name, wait_s,
             pause_ms);
    host->is_offline = false;
    host->asked_index = reference_index();
    host->call =
        fake_http_send(WORLD_OUTSIDE, &(struct client_request){.base = world.processes[host->choice.next].url,
                                                               .path = path,
                                                               .json = body,
                                                               .timeout_ms = is_visit ? VISIT_MS : ANSWER_MS,
                                                               .done = on_answer,
                                                               .context = host});
    json_decref(body);
}

static void ask_node(void *context)
{
    send_sync(context, 0);
}

static void pause_at_node(void *context)
{
    struct sim_host *host = context;
    send_sync(host, host->pause_ms);
}

static void ask_again_in(struct sim_host *host, uint64_t ms)
{
    client_cancel(host->call);
    host->call = NULL;
    alarm_set(&host->pause, ms, ask_node, host);
}

void agent_report(struct sim_host *host)
{
    if (!host->is_offline)
        ask_again_in(host, 0);
}

void agent_disconnect(struct sim_host *host, uint64_t ms)
{
    host->is_offline = true;
    host->in_touch = false;
    ask_again_in(host, ms);
}

void agent_reconnect(struct sim_host *host)
{
    if (host->is_offline && !host->gone)
        ask_again_in(host, 0);
}

void fleet_open(uint32_t count)
{
    for (; fleet.count < count; fleet.count++) {
        struct sim_host *host = &fleet.hosts[fleet.count];
        const size_t home = fleet.count % world.count;
        *host = (struct sim_host){
            .site = world_chance(40) ? "lab" : NULL,
            .programs[PROGRAM_WEB] = {.version = "1.0", .started_ms = world.now_ms},
            .choice = {.count = world.count, .next = home, .home = home, .visits = fleet.count}};
        if (fleet.starts_empty)
            host->programs[PROGRAM_WEB].version[0] = '\0';
        snprintf(host->name, sizeof host->name, "w%u", fleet.count);
        ask_again_in(host, world_draw(0, 1000));
    }
    AWAIT(json_array_size(json_object_get(world_do("GET", "/v1/hosts", NULL), "items")) == count, MINUTE_MS,
          "fleet", "a host isn't on record");
}
