/* `autonomy cluster probe`: a drill's measurement without its faults. It runs in this process, because any node may be the one that fails. */
#include "node/probe/probe.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/transfer.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/drill/drill.h"

#define FIRST_SWITCH_MS 500u
#define SWITCH_EVERY_MS 30000u /* each test wakes every host */
#define REQUEST_BYTES   (1u << 20)

struct probing {
    struct cli *cli;
    struct probe_options options;
    struct drill_bounds bounds;
    const char *urls[NODES_MAX];
    struct probe *probe;
    struct transfer transfers[PROBE_PLACES];
    struct arena arenas[PROBE_PLACES]; /* the texts of each */
    json_t *about;                     /* the result's `probe` */
};

/* --- requests --- */

static bool send_request(void *context, uint32_t place, const struct probe_request *request)
{
    struct probing *self = context;
    struct arena *arena = &self->arenas[place];
    char *body = request->json != NULL ? json_dumps(request->json, JSON_COMPACT) : NULL;
    arena_clear(arena);
    self->transfers[place] = (struct transfer){.url = self->urls[request->node],
                                               .method = body != NULL ? "POST" : "GET",
                                               .path = arena_printf(arena, "%s", request->path),
                                               .body = body != NULL ? arena_printf(arena, "%s", body) : NULL,
                                               .timeout_ms = PROBE_TIMEOUT_MS,
                                               .may_arrive_twice = true};
    snprintf(self->cli->client->request_id, sizeof self->cli->client->request_id, "%s",
             request->request_id != NULL ? request->request_id : "");
    transfer_begin(&self->transfers[place], self->cli->client);
    free(body);
    return true;
}

static void print_write(void *context, uint32_t node, uint64_t waited_ms, uint32_t retries)
{
    const struct probing *self = context;
    fprintf(self->cli->err, "%" PRIu64 " %" PRIu64 " %u %s\n", clock_monotonic_us(), waited_ms, retries,
            self->options.nodes[node]);
}

static enum cli_exit take_answer(struct probing *self, struct transfer *transfer)
{
    struct cluster_answer *answer = &transfer->answer;
    transfer_end(transfer);
    probe_take_answer(self->probe, (uint32_t)(transfer - self->transfers),
                      &(struct probe_answer){(uint32_t)answer->status, transfer->kind == ATTEMPT_UNSENT,
                                             answer->index, answer->json},
                      clock_monotonic_ms());
    const enum cli_exit exit =
        answer->exit == CLI_DENIED ? cli_fail(self->cli, CLI_DENIED, "%s", answer->message) : CLI_DONE;
    cluster_answer_done(answer);
    return exit;
}

static enum cli_exit run_turn(struct probing *self)
{
    const uint64_t next_ms = probe_turn(self->probe, clock_monotonic_ms());
    struct transfer *ended =
        transfer_wait(self->cli->client, self->transfers, PROBE_PLACES, clock_monotonic_ms(), next_ms);
    const uint64_t now_ms = clock_monotonic_ms();
    if (ended == NULL && now_ms < next_ms)
        clock_sleep(next_ms - now_ms);
    return ended != NULL ? take_answer(self, ended) : CLI_DONE;
}

/* Ctrl-C ends it early, with a result. */
static enum cli_exit measure_cluster(struct probing *self, struct measurement *out)
{
    const uint64_t began_ms = clock_monotonic_ms(), ends_ms = began_ms + cli_duration_ms(self->cli, "for");
    enum cli_exit exit = CLI_DONE;
    self->probe = probe_new(&self->options, began_ms);
    for (uint32_t i = 0; i < PROBE_PLACES; i++)
        arena_init(&self->arenas[i], REQUEST_BYTES);
    interrupt_catch();
    fprintf(self->cli->err, "Measuring for %s. Ctrl-C ends it early, with a result.\n",
            cli_value(self->cli, "for"));
    progress_say(&self->cli->progress, "measuring");
    for (uint64_t now_ms = began_ms, switch_ms = began_ms;
         exit == CLI_DONE &&
         ((now_ms < ends_ms && !interrupt_seen()) || probe_is_testing_switch(self->probe));
         now_ms = clock_monotonic_ms()) {
        if (interrupt_seen()) {
            probe_hurry_switch(self->probe);
        } else if ((now_ms >= switch_ms || probe_sees_new_fault(self->probe)) &&
                   !probe_is_testing_switch(self->probe)) {
            probe_test_switch(self->probe, now_ms + FIRST_SWITCH_MS);
            switch_ms = now_ms + SWITCH_EVERY_MS;
        }
        exit = run_turn(self);
    }
    (void)interrupt_release();
    *out = probe_measure(self->probe, clock_monotonic_ms(), &self->cli->arena);
    for (uint32_t i = 0; i < PROBE_PLACES; i++) {
        if (self->transfers[i].curl != NULL)
            (void)take_answer(self, &self->transfers[i]);
        arena_done(&self->arenas[i]);
    }
    probe_free(self->probe);
    return exit;
}

/* --- before and after --- */

static bool add_node(struct probing *self, const char *name, const char *url)
{
    if (!name_valid(name) || self->options.node_count == NODES_MAX)
        return false;
    self->urls[self->options.node_count] = arena_printf(&self->cli->arena, "%s", url);
    snprintf(self->options.nodes[self->options.node_count++], sizeof *self->options.nodes, "%s", name);
    return true;
}

static bool add_typed_node(struct probing *self, const char *text)
{
    const size_t length = strcspn(text, "=");
    struct cluster_client list = {.arena = &self->cli->arena};
    struct error error = {0};
    return text[length] == '=' && cluster_client_add(&list, text + length + 1, false, &error) == ERROR_OK &&
           list.url_count == 1 &&
           add_node(self, arena_text(&self->cli->arena, text, length), list.urls[0].url);
}

static enum cli_exit find_nodes(struct probing *self)
{
    struct cli *cli = self->cli;
    json_t *status = NULL;
    for (const struct given *given = cli->given; given < cli->given + cli->given_count; given++)
        if (strcmp(given->flag->name, "node") == 0 && !add_typed_node(self, given->value))
            return cli_fail(cli, CLI_USAGE, "--node takes NAME=URL, up to %u times", NODES_MAX);
    const enum cli_exit exit = cli_call(cli, "GET", "/v1/ha/status", NULL, &status);
    const json_t *members = self->options.node_count == 0 ? json_object_get(status, "members") : NULL;
    for (size_t i = 0; i < json_array_size(members); i++)
        (void)add_node(self, member_text(cli, json_array_get(members, i), "name"),
                       member_text(cli, json_array_get(members, i), "url"));
    json_object_set(self->about, "cluster_id", json_object_get(status, "cluster_id"));
    json_decref(status);
    return exit;
}

static void note_time(struct probing *self, const char *name)
{
    const struct clock clock = clock_system();
    char text[TIME_TEXT_BYTES];
    time_format(clock.wall_ms(clock.context), text);
    json_object_set_new(self->about, name, json_string(text));
}

static enum cli_exit record_start(struct probing *self)
{
    json_t *answer = NULL, *body = json_pack("{s:s*}", "reason", cli_value(self->cli, "reason"));
    const enum cli_exit exit = cli_call(self->cli, "POST", "/v1/ha/probes", body, &answer);
    self->options.id = drill_number(answer, "index");
    self->options.date_ms = drill_number(answer, "date_ms");
    json_object_set(self->about, "started_seq", json_object_get(answer, "audit_seq"));
    json_object_update_new(self->about, body);
    note_time(self, "started_at");
    json_decref(answer);
    return exit;
}

/* The result matters most when the cluster is down, so it is delivered without its record, too. */
static void record_end(struct probing *self, struct measurement measurement, json_t *bounds)
{
    struct cli *cli = self->cli;
    json_t *answer = NULL,
           *body = json_pack("{s:o, s:O}", "measurement", schema_to_json(&measurement_schema, &measurement),
                             "bounds", bounds);
    random_id(cli->client->request_id);
    if (cli_call(cli, "POST", arena_printf(&cli->arena, "/v1/ha/probes/%" PRIu64 "/end", self->options.id),
                 body, &answer) != CLI_DONE)
        fputs("The result may be missing from the audit trail.\n", cli->err);
    json_object_set(self->about, "ended_seq", json_object_get(answer, "audit_seq"));
    json_decref(answer);
    json_decref(body);
}

static enum cli_exit conclude_probe(struct probing *self, const struct measurement *measurement)
{
    const char *failure = measurement_judge(measurement, self->bounds, &self->cli->arena),
               *state = failure != NULL ? "failed" : "passed";
    json_t *measured = schema_to_json(&measurement_schema, measurement),
           *bounds = schema_to_json(&drill_bounds_schema, &self->bounds);
    note_time(self, "ended_at");
    record_end(self, *measurement, bounds);
    json_object_update_new(self->about,
                           json_pack("{s:s, s:s?, s:[{s:s, s:s, s:o}]}", "state", state, "detail", failure,
                                     "rounds", "fault", "none", "state", state, "bounds", bounds));
    json_t *result = json_pack("{s:O, s:[o]}", "probe", self->about, "measurements", measured);
    const enum cli_exit exit = result_deliver(self->cli, result);
    json_decref(result);
    return exit;
}

static enum cli_exit run_ha_probe(struct cli *cli)
{
    struct measurement measurement;
    struct probing *self = arena_new(&cli->arena, sizeof *self);
    self->cli = cli;
    self->about = json_object();
    self->bounds = drill_bounds_complete(drill_read_bounds(cli), 0);
    self->bounds.catch_up_ms = 0;
    self->options = (struct probe_options){
        .every_ms = cli_typed(cli, "every") != NULL ? cli_duration_ms(cli, "every") : PROBE_EVERY_MS,
        .switch_limit_ms = self->bounds.switch_ms,
        .send = send_request,
        .on_write = cli_on(cli, "trace") ? print_write : NULL,
        .context = self};
    enum cli_exit exit = drill_check_flags(cli);
    if (exit == CLI_DONE)
        exit = find_nodes(self);
    if (exit == CLI_DONE)
        exit = record_start(self);
    if (exit == CLI_DONE)
        exit = measure_cluster(self, &measurement);
    if (exit == CLI_DONE)
        exit = conclude_probe(self, &measurement);
    json_decref(self->about);
    return exit;
}

static const struct flag with_probe[] = {
    FOR_ROW("1m", "how long to measure"),
    {.name = "node",
     .type = FLAG_WORD,
     .repeat = true,
     .value = "NAME=URL",
     .help = "measure through only these nodes, such as tunnels; when absent, all members at their own URLs"},
    {.name = "every",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "between two test changes; 10ms when absent"},
    {.name = "trace",
     .type = FLAG_SWITCH,
     .help = "print a line on stderr for each change: the monotonic time in microseconds, its wait in "
             "milliseconds, its retries, and the node"},
    REASON_ROW(false),
    {0}};

const struct command ha_probe_row = {
    .path = "cluster probe",
    .summary = "Measure what clients feel, while something else causes faults",
    .run = run_ha_probe,
    .sets = {with_probe, with_measuring, with_server_write_long, with_output_text},
    .detail = "Writes and reads through every node, and checks that nothing is lost, doubled or stale. It "
              "changes no flag, and leaves two audit records. Use it beside a chaos tool, a firewall rule or "
              "an upgrade. Exits with 0 if it passed, and with 12 if it failed.",
    .example = "autonomy cluster probe --for 10m --max-gap 2s",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it runs for minutes"},
};
