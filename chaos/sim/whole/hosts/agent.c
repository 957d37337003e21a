/* The agent of a simulated host: drives the real agent/sync/sync_state.h over the simulated network. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/sync/artifact_report.h"
#include "base/levels.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/fleet.h"

#define FIRST_LOOK_MS 5000u /* how long the first report waits for a look at every program */

static void ask_node(void *context);

static void take_offer(struct sim_program *program, const struct sync_answer *answer)
{
    const struct offer *offer = NULL;
    for (uint32_t i = 0; i < answer->offer_count; i++)
        if (strcmp(answer->offers[i].name, program->name) == 0)
            offer = &answer->offers[i];
    if (offer != NULL)
        program_open(program);
    if (offer != NULL && offer->direction != DIRECTION_ROLLBACK && !offer->is_prefetch &&
        !report_is_waiting(&program->core.report, offer) && fleet.watch_action == NULL)
        REQUIRE(answer->seen.index >= program->host->asked_index, "fleet",
                "%s gets version %s from a state that is older than its request", program->host->name,
                offer->release.version);
    const bool is_new = offer != NULL && strcmp(offer->offer_id, program->wishes.offer.offer_id) != 0;
    wishes_take_answer(&program->wishes, offer, answer->hold != NULL, program->core.report.offer_id,
                       world.now_ms);
    if (!is_new || program->wishes.offer.name[0] == '\0')
        return;
    world_note(offer->direction == DIRECTION_ROLLBACK ? "host-reverts" : "host-updates", WORLD_OUTSIDE,
               (uint64_t)(program->host - fleet.hosts), fleet_number(offer->release.version));
    if (program == &program->host->programs[PROGRAM_WEB] && fleet.watch_action == NULL)
        fleet_check_offer(program->host, answer->seen.index);
}

static void take_revision(struct sim_program *program, const struct sync_answer *answer)
{
    struct revision_wish *wish = &program->wishes.revision;
    *wish = (struct revision_wish){.answer = wish->answer + 1};
    for (const struct revision *one = answer->revisions; one < answer->revisions + answer->revision_count;
         one++) {
        if (strcmp(one->artifact, program->name) != 0)
            continue;
        program->given = program->given != NULL ? program->given : json_object();
        json_object_set_new(program->given, one->id, json_string(one->count > 0 ? one->values[0].value : ""));
        if (!one->is_ordered)
            (void)text_print(wish->id, sizeof wish->id, "%s", one->id);
    }
}

static void take_restart(struct sim_program *program, const struct sync_answer *answer)
{
    take_revision(program, answer);
    program->wishes.restart = (struct restart_order){0};
    for (uint32_t i = 0; i < answer->restart_count; i++)
        if (strcmp(answer->restarts[i].name, program->name) == 0)
            program->wishes.restart = answer->restarts[i].order;
    program->wishes.is_canary = text_is_listed(answer->canary_of, answer->canary_count, program->name);
    program->wishes.is_settings_canary =
        text_is_listed(answer->settings_canary_of, answer->settings_canary_count, program->name);
    program->wishes.has_no_way_back =
        text_is_listed(answer->no_way_back, answer->no_way_back_count, program->name);
}

static void take_maintenance(struct sim_host *host)
{
    const enum leave_wish leave = wishes_find_leave(host->answer.maintenance, host->leave);
    if (leave == host->leave || (host->is_disk_full && leave == LEAVE_DRAINED))
        return;
    world_note("host-leaves", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), leave);
    host->leave = leave;
    host->has_changed = true;
    EACH_PROGRAM (program, host)
        wishes_set_leave(&program->wishes, leave, program->stop);
}

static void take_stop(struct sim_program *program, const struct sync_answer *answer)
{
    struct sim_host *host = program->host;
    for (const struct stop_order *one = answer->stops; one < answer->stops + answer->stop_count; one++) {
        if (strcmp(one->artifact, program->name) != 0)
            continue;
        const enum leave_wish stop = wishes_find_leave(one->order, program->stop);
        const bool refuses = host->is_disk_full && stop != LEAVE_NONE;
        world_note("program-stops", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), stop);
        host->has_changed |= stop != program->stop || program->wishes.refuses_stop;
        program->wishes.refuses_stop = refuses;
        program->stop = refuses ? program->stop : stop;
        wishes_set_leave(&program->wishes, host->leave, program->stop);
    }
}

static enum drain_progress find_drain_progress(struct sim_host *host)
{
    enum drain_progress progress = DRAIN_FINISHED;
    EACH_PROGRAM (program, host)
        progress = program->is_open ? report_drain_progress(&program->core.report, progress) : progress;
    return host->leave == LEAVE_NONE ? DRAIN_UNORDERED : progress;
}

static enum error_code take_answer(struct sim_host *host, struct span text)
{
    struct error error = {0};
    SCOPED_ARENA(arena, FLEET_ARENA);
    const enum error_code code = sync_read_with_base(text, &host->flags.base, &arena, &host->answer, &error);
    agent_flags_count(host, text, code);
    if (code != ERROR_OK && fleet.disturb_answer != NULL)
        return code;
    REQUIRE(code == ERROR_OK && host->answer.unread[0] == '\0', "http", "%s can't read its answer: %s%s",
            host->name, error.message, host->answer.unread);
    const struct sync_verdict verdict =
        sync_note_answer(&host->sync, &host->answer, host->has_changed, world.now_ms);
    host->answered_ms = host->asked_ms;
    agent_flags_take(host, &verdict);
    if (verdict.takes_restarts)
        take_maintenance(host);
    EACH_PROGRAM (program, host) {
        if (verdict.takes_offers)
            take_offer(program, &host->answer);
        if (verdict.takes_restarts) {
            take_restart(program, &host->answer);
            take_stop(program, &host->answer);
            one_off_take_answer(&program->wishes.one_off, program->name, host->answer.one_offs,
                                host->answer.one_off_count);
        }
        program_wake(program);
    }
    return ERROR_OK;
}

static void end_pause(void *context)
{
    struct sim_host *host = context;
    sync_end_pause(&host->sync);
    ask_node(host);
}

static void begin_pause(struct sim_host *host)
{
    const uint64_t ms = sync_begin_pause(&host->sync, (uint32_t)random_next(&world.random), world.now_ms);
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
    struct client_answer arrived = *answer;
    if (arrived.status == 200 && fleet.disturb_answer != NULL)
        fleet.disturb_answer(host, &arrived);
    sync_end_request(&host->sync, arrived.status, &host->answer);
    const enum error_code code = arrived.status == 200 ? take_answer(host, arrived.body) : ERROR_UNAVAILABLE;
    if (code == ERROR_CONFLICT) {
        agent_ask_now(host);
        return;
    }
    if (code != ERROR_OK && sync_note_failure(&host->sync, world.now_ms)) {
        agent_flags_unheard(host);
        host->has_changed = false; /* only a later change ends the backoff */
    }
    begin_pause(host);
    agent_second_wake(host);
}

json_t *agent_describe(const struct sim_host *host)
{
    json_t *artifacts = json_array();
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++) {
        json_t *artifact = program_describe(&host->programs[i], host->answer.node_level);
        if (artifact != NULL)
            json_array_append_new(artifacts, artifact);
    }
    /* Not this build's version, or each release would change every trace. */
    return json_pack("{s:s, s:s, s:{s:s*}, s:o}", "host_id", host->name, "agent_version", "0.8.0", "labels",
                     "site", host->site, "artifacts", artifacts);
}

static json_t *describe_memory(const struct sim_host *host)
{
    json_t *memory = flags_state_compare(&host->flags), *returns = json_array();
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++)
        artifact_report_returns(&host->programs[i].core.report, returns);
    json_object_set_new(memory, "returns", returns);
    json_object_set_new(memory, "heard_index", json_integer((json_int_t)host->answer.seen.index));
    return memory;
}

static json_t *describe_host(struct sim_host *host)
{
    agent_flags_note_versions(host);
    EACH_PROGRAM (program, host)
        program_read_counters(program);
    json_t *body = agent_describe(host);
    agent_flags_report(host, body);
    sync_add_drain(find_drain_progress(host), body);
    if (host->answer.node_level >= LEVEL_8)
        json_object_set_new(body, "is_whole", json_true());
    json_object_set_new(body, "incarnation", json_sprintf("%" PRIu64, host->incarnation));
    json_object_set_new(body, "seq", json_integer((json_int_t)host->sync.seq));
    sync_add_bearings(&host->sync, switch_order_report(&host->flags.order), body);
    if (host->sync.seen.cluster_id != NULL)
        json_object_set_new(body, "seen", sync_describe_seen(&host->sync));
    if (host->answer.is_ahead)
        json_object_set_new(body, "memory", describe_memory(host));
    return body;
}

static void ask_node(void *context)
{
    struct sim_host *host = context;
    char path[96];
    uint32_t waiting = 0;
    uint64_t health_hash = 0;
    host->sync.unoffered = (struct sync_switch){0};
    host->is_offline = false;
    if (host->is_down)
        return;
    agent_second_wake(host);
    EACH_PROGRAM (program, host) {
        if (program->is_open && !program->core.report.was_looked_at &&
            world.now_ms < host->started_ms + FIRST_LOOK_MS) {
            alarm_set(&host->pause, UNIT_POLL_MS, ask_node, host);
            return;
        }
        sync_find_unoffered(&host->answer, &program->core.report, &host->sync.unoffered);
        health_hash += sync_hash_health(&program->core.report);
        waiting += sync_count_waiting(&host->answer, &program->core.report);
    }
    sync_note_health(&host->sync, health_hash, world.now_ms);
    const struct sync_timing timing = sync_begin_request(&host->sync, &host->answer, waiting, world.now_ms);
    json_t *body = describe_host(host);
    snprintf(path, sizeof path, "/v1/hosts/%s/sync?wait=%us&pause=%ums", host->name, timing.wait_s,
             timing.pause_ms);
    host->has_changed = false;
    host->asked_ms = world.now_ms;
    host->asked_index = reference_index();
    host->call =
        fake_http_send(WORLD_OUTSIDE, &(struct client_request){.base = sync_url(&host->sync),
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

void agent_ask_now(struct sim_host *host)
{
    ask_again_in(host, 0);
}

struct process *agent_home(const struct sim_host *host)
{
    struct process *home = host->sync.nodes.count > 0
                               ? process_at(node_list_url(&host->sync.nodes, host->sync.choice.home))
                               : NULL;
    return home != NULL ? home : world.processes;
}

void agent_report(struct sim_host *host)
{
    host->has_changed = true;
    if (!host->is_offline && (host->call == NULL || sync_may_replace(&host->sync, world.now_ms)))
        ask_again_in(host, 0);
}

static void note_absence(struct sim_host *host, uint64_t ms)
{
    if (world.now_ms + ms > host->absent_until_ms)
        host->absent_until_ms = world.now_ms + ms;
}

void agent_disconnect(struct sim_host *host, uint64_t ms)
{
    note_absence(host, ms);
    host->is_offline = true;
    agent_second_cut(host);
    sync_end_request(&host->sync, 0, &host->answer);
    /* A visit fails first, then the home node. An agent that has never started has neither. */
    while (host->sync.nodes.count > 0 && !sync_note_failure(&host->sync, world.now_ms))
        continue;
    agent_flags_unheard(host);
    ask_again_in(host, ms);
}

void agent_reconnect(struct sim_host *host)
{
    if (host->is_offline && !host->gone)
        ask_again_in(host, 0);
}

/* It has its journals, its flags and `seen` from the disk. */
static void start_agent(void *context)
{
    struct sim_host *host = context;
    const char *urls[NODES_MAX];
    struct sync_state last = host->sync;
    for (uint32_t i = 0; i < world.count; i++)
        urls[i] = world.processes[i].url;
    sync_init(&host->sync,
              &(struct edge_settings){.name = host->name, .urls = urls, .url_count = world.count});
    host->sync.lost_ms = host->is_offline ? world.now_ms : 0;
    host->second = (struct second_state){0};
    if (last.seen.cluster_id != NULL)
        (void)sync_note_seen(&host->sync,
                             &(struct seen){last.cluster_id, last.seen.generation, last.seen.index});
    memcpy(host->sync.history, last.history, sizeof last.history);
    flags_state_note_reference(&host->flags, (struct span){0}, false);
    host->answer.is_ahead = false;
    host->answer.node_level = host->answer.offer_count = host->answer.prefetch_count =
        host->answer.restart_count = 0;
    host->is_down = false;
    host->started_ms = world.now_ms;
    host->incarnation++;
    EACH_PROGRAM (program, host)
        if (program->journal.length > 0)
            program_open(program);
    agent_report(host);
}

void agent_crash(struct sim_host *host, uint64_t ms)
{
    world_note("agent-ends", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts),
               host->programs[PROGRAM_WEB].core.state);
    note_absence(host, ms);
    host->is_down = true;
    agent_second_cut(host);
    host->sync.in_touch = false;
    client_cancel(host->call);
    host->call = NULL;
    EACH_PROGRAM (program, host)
        program_close(program);
    alarm_set(&host->start, ms, start_agent, host);
}
