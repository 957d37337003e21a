/* The second stream of a simulated host: drives the real agent/sync/second_state.h over the simulated network. */
#include <inttypes.h>

#include "base/net/event_frames.h"
#include "chaos/sim/whole/fake_http.h"
#include "chaos/sim/whole/fleet.h"

static void take_stops(struct sim_host *host, struct span text, bool is_pushed)
{
    static struct sync_answer answer;
    struct error error = {0};
    SCOPED_ARENA(arena, FLEET_ARENA);
    REQUIRE(sync_read(text, &arena, &answer, &error) == ERROR_OK, "http",
            "%s can't read its second answer: %s", host->name, error.message);
    const bool has_killed = agent_flags_take_stops(host, &answer);
    (is_pushed ? second_note_push : second_note_answer)(&host->second, &host->sync, &answer, has_killed,
                                                        world.now_ms);
}

static bool take_event(void *context, const struct event_frame *frame)
{
    take_stops(context, span_text(frame->data), true);
    return true;
}

static void on_events(void *context, struct bytes *arrived)
{
    struct sim_host *host = context;
    const bool breaks = world.now_ms < fleet.streams_break_until_ms && world_chance(50);
    world_note("pushed", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), breaks);
    if (breaks)
        arrived->length = arrived->length * world_draw(0, 2) / 2;
    (void)event_frames_take(arrived, take_event, host);
    if (breaks)
        agent_second_cut(host);
    agent_second_wake(host);
}

static void on_stops(void *context, const struct client_answer *answer)
{
    struct sim_host *host = context;
    if (answer->status == 200 && host->second.mode != SECOND_POLL)
        (void)event_frames_take(&host->second_call->reply, take_event, host);
    host->second_call = NULL;
    REQUIRE(answer->status != 400 && answer->status != 422 && answer->status != 500, "http",
            "%s gets %u: %.*s", host->name, answer->status, (int)answer->body.bytes,
            (const char *)answer->body.data);
    if (answer->status == 200 && host->second.pushed_ms != 0)
        second_note_end(&host->second, world.now_ms);
    else if (answer->status == 200)
        take_stops(host, answer->body, false);
    else
        second_note_failure(&host->second, &host->sync, answer->status, (uint32_t)random_next(&world.random),
                            world.now_ms);
    agent_second_wake(host);
}

/* Every fourth host has a proxy that passes an answer on only when it has ended. That is no fault, so promises hold there too. */
static bool is_behind_buffer(const struct sim_host *host)
{
    return (world.options.seed + (uint64_t)(host - fleet.hosts)) % 4 == 0;
}

static void ask_second(struct sim_host *host)
{
    char path[96], incarnation[24];
    const struct sync_timing timing = second_timing(&host->second, &host->sync);
    (void)text_print(incarnation, sizeof incarnation, "%" PRIu64, host->incarnation);
    (void)text_print(path, sizeof path, "/v1/hosts/%s/stops?wait=%us", host->name, timing.wait_s);
    json_t *body = second_request(&host->second, &host->sync, incarnation, true);
    host->second_call = fake_http_send(
        WORLD_OUTSIDE, &(struct client_request){.base = node_list_url(&host->sync.nodes, host->second.place),
                                                .path = path,
                                                .json = body,
                                                .timeout_ms = (uint32_t)timing.timeout_ms,
                                                .done = on_stops,
                                                .context = host});
    host->second_call->take = is_behind_buffer(host) ? NULL : on_events;
    host->second_call->stalled_until_ms = &fleet.streams_stall_until_ms;
    json_decref(body);
}

static void drop_call(struct sim_host *host)
{
    client_cancel(host->second_call);
    host->second_call = NULL;
}

static void turn_second(void *context)
{
    struct sim_host *host = context;
    const struct second_host facts = {&host->answer, host->flags.tag,
                                      json_array_size(host->flags.host.staged), false};
    for (enum second_action action;
         (action = second_next(&host->second, &host->sync, &facts, world.now_ms)) != SECOND_WAIT;) {
        if (action == SECOND_MOVE)
            world_note("host-moves", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), agent_home(host)->number);
        if (action == SECOND_MOVE || action == SECOND_REPORT)
            agent_ask_now(host);
        else
            drop_call(host);
        if (action == SECOND_ASK)
            ask_second(host);
    }
    if (host->second.wake_ms != UINT64_MAX)
        alarm_set(&host->second_turn, host->second.wake_ms - world.now_ms, turn_second, host);
}

void agent_second_wake(struct sim_host *host)
{
    if (!host->has_one_stream && !host->is_offline && !host->is_down)
        alarm_set(&host->second_turn, 0, turn_second, host);
}

void agent_second_cut(struct sim_host *host)
{
    drop_call(host);
    alarm_clear(&host->second_turn);
    second_note_failure(&host->second, &host->sync, 0, 0, world.now_ms);
}
