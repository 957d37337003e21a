/* The agent of a simulated host: drives the real agent/sync/sync_state.h over the simulated network. */
#include <inttypes.h>
#include <stdio.h>

#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/fleet.h"

struct fleet fleet;

static void ask_node(void *context);

static void take_answer(struct sim_host *host, struct span text)
{
    struct error error = {0};
    struct arena arena;
    arena_init(&arena, FLEET_ARENA);
    REQUIRE(sync_read(text, &arena, &host->answer, &error) == ERROR_OK && host->answer.unread[0] == '\0',
            "http", "%s can't read its answer: %s%s", host->name, error.message, host->answer.unread);
    const struct sync_verdict verdict = sync_note_answer(&host->sync, &host->answer, host->has_changed);
    agent_flags_take(host, &verdict);
    for (uint32_t i = 0; verdict.takes_offers && i < host->answer.offer_count; i++)
        programs_take_offer(host, &host->answer.offers[i], host->answer.seen.index);
    arena_done(&arena);
}

static void end_pause(void *context)
{
    struct sim_host *host = context;
    sync_end_pause(&host->sync);
    ask_node(host);
}

static void begin_pause(struct sim_host *host)
{
    const bool is_older_agent = (host - fleet.hosts) % 4 == 3; /* it never pauses at a node */
    const uint64_t ms = sync_begin_pause(&host->sync, is_older_agent ? LEVEL_3 : host->answer.node_level,
                                         (uint32_t)random_next(&world.random), world.now_ms);
    if (host->has_changed)
        alarm_set(&host->pause, 0, ask_node, host);
    else
        alarm_set(&host->pause, ms, end_pause, host);
}

static void on_answer(void *context, const struct client_answer *answer)
{
    struct sim_host *host = context;
    host->call = NULL;
    REQUIRE(answer->status != 400 && answer->status != 422 && answer->status != 500, "http",
            "%s gets %u: %.*s", host->name, answer->status, (int)answer->body.bytes,
            (const char *)answer->body.data);
    sync_end_request(&host->sync, answer->status, &host->answer);
    if (answer->status == 200) {
        take_answer(host, answer->body);
    } else if (sync_note_failure(&host->sync, world.now_ms)) {
        agent_flags_unheard(host);
        host->has_changed = false; /* only a later change ends the backoff */
    }
    begin_pause(host);
}

static json_t *describe_host(struct sim_host *host)
{
    const struct seen *seen = &host->sync.seen;
    agent_flags_note_versions(host);
    json_t *body = programs_describe(host);
    agent_flags_report(host, body);
    json_object_set_new(body, "incarnation", json_sprintf("%" PRIu64, host->incarnation));
    json_object_set_new(body, "seq", json_integer((json_int_t)++host->seq));
    if (seen->cluster_id != NULL)
        json_object_set_new(body, "seen",
                            json_pack("{s:s, s:I, s:I}", "cluster_id", seen->cluster_id, "generation",
                                      (json_int_t)seen->generation, "index", (json_int_t)seen->index));
    return body;
}

static void ask_node(void *context)
{
    struct sim_host *host = context;
    char path[96];
    json_t *body = describe_host(host);
    const struct sync_timing timing = sync_begin_request(&host->sync, &host->answer, 0, world.now_ms);
    snprintf(path, sizeof path, "/v1/hosts/%s/sync?wait=%us&pause=%ums", host->name, timing.wait_s,
             timing.pause_ms);
    host->is_offline = host->has_changed = false;
    host->asked_index = reference_index();
    host->call = fake_http_send(WORLD_OUTSIDE,
                                &(struct client_request){.base = world.processes[host->sync.choice.next].url,
                                                         .path = path,
                                                         .json = body,
                                                         .timeout_ms = (uint32_t)timing.timeout_ms,
                                                         .done = on_answer,
                                                         .context = host});
    json_decref(body);
}

static void ask_again_in(struct sim_host *host, uint64_t ms)
{
    client_cancel(host->call);
    host->call = NULL;
    alarm_set(&host->pause, ms, ask_node, host);
}

void agent_report(struct sim_host *host)
{
    host->has_changed = true;
    if (!host->is_offline && (host->call == NULL || sync_may_replace(&host->sync, world.now_ms)))
        ask_again_in(host, 0);
}

void agent_disconnect(struct sim_host *host, uint64_t ms)
{
    host->is_offline = true;
    sync_end_request(&host->sync, 0, &host->answer);
    while (!sync_note_failure(&host->sync, world.now_ms)) /* a visit fails first, then the home node */
        continue;
    agent_flags_unheard(host);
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
            .sync.choice = {.count = world.count, .next = home, .home = home, .visits = fleet.count}};
        agent_flags_init(host);
        if (fleet.starts_empty)
            host->programs[PROGRAM_WEB].version[0] = '\0';
        snprintf(host->name, sizeof host->name, "w%u", fleet.count);
        ask_again_in(host, world_draw(0, 1000));
    }
    AWAIT(json_array_size(json_object_get(world_do("GET", "/v1/hosts", NULL), "items")) == count, MINUTE_MS,
          "fleet", "a host isn't on record");
}
