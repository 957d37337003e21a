/* `autonomy stop` and `autonomy start`. Each host gets its own order, so repeating the command finishes it. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/service_hosts.h"

#define PAUSE_MS  300u
#define UNWELL_MS 45000u /* a worker that has just started may wait for its turn to get new settings */
#define ASKING_MS 30000u /* by then, hosts have answered or count as silent */

struct errand {
    struct cli *cli;
    const char *artifact, *verb;
    bool stops;
    json_t *body;
    json_t *
        hosts; /* by name: {host_id, state, message}; the state is unordered, ordered, done, failed or open */
    uint64_t began_ms;
};

static const char *make_path(const struct errand *self, const char *host_id)
{
    return arena_printf(&self->cli->arena, "/v1/hosts/%s/%s/%s", host_id, self->verb, self->artifact);
}

static void conclude(const struct errand *self, json_t *host, const char *state, const char *message)
{
    struct cli *cli = self->cli;
    json_object_update_new(host, json_pack("{s:s, s:s}", "state", state, "message", message));
    if (!cli->json)
        fprintf(strcmp(state, "done") == 0 ? cli->out : cli->err, "%s: %s\n",
                member_text(cli, host, "host_id"), printable(cli, message));
    (void)fflush(cli->out);
}

/* --- one host --- */

/* One host's refusal doesn't end the others' turns. */
static enum cli_exit give_order(const struct errand *self, json_t *host)
{
    struct cli *cli = self->cli;
    const char *path = make_path(self, member_text(cli, host, "host_id"));
    struct cluster_answer answer;
    random_id(cli->client->request_id); /* a new id, or the cluster would repeat its previous answer */
    cluster_client_send(cli->client, "POST", path, json_value_text(cli, self->body), &answer);
    const enum cli_exit exit = answer.exit == CLI_FAILED && answer.status < 500 ? CLI_DONE : answer.exit;
    if (exit != CLI_DONE)
        cluster_answer_explain(cli, &answer);
    else if (answer.exit != CLI_DONE)
        conclude(self, host, "failed", answer.message);
    else if (!member_is(cli, answer.json, "state", "asking"))
        json_object_set_new(host, "state", json_string("ordered"));
    else if (clock_monotonic_ms() >= self->began_ms + ASKING_MS)
        conclude(self, host, "failed", "it didn't get its turn, because hosts don't answer");
    cluster_answer_done(&answer);
    return exit;
}

static void judge_stop(const struct errand *self, json_t *host, const json_t *row)
{
    struct cli *cli = self->cli;
    const json_t *stop = json_object_get(row, "stop");
    if (member_is(cli, stop, "state", "out"))
        conclude(self, host, "done", voice_fill(cli, "{name} has stopped", row));
    else if (!member_is(cli, stop, "state", "draining"))
        conclude(self, host, "failed",
                 voice_fill(cli,
                            *member_text(cli, row, "drain_failure")
                                ? "{name} still runs: {drain_failure}"
                                : "{name} still runs: the order came too late, or a start has replaced it",
                            row));
}

static void judge_start(const struct errand *self, json_t *host, const json_t *row)
{
    struct cli *cli = self->cli;
    const json_t *stop = json_object_get(row, "stop");
    if (member_is(cli, stop, "state", "undraining") || json_is_true(json_object_get(row, "is_unrated")))
        return;
    if (member_is(cli, row, "state", "stopped"))
        conclude(self, host, "failed", voice_fill(cli, "{name} was stopped again", row));
    else if (member_is(cli, row, "state", "maintenance"))
        conclude(self, host, "open", voice_fill(cli, "{name} starts when the host's maintenance ends", row));
    else if (member_is(cli, row, "state", "failed") ||
             (member_is(cli, row, "state", "unwell") && clock_monotonic_ms() >= self->began_ms + UNWELL_MS))
        conclude(self, host, "failed",
                 voice_fill(cli, "{name} hasn't come up as it should[: {detail}]", row));
    else if (stop == NULL && member_is(cli, row, "verdict", "healthy"))
        conclude(self, host, "done", voice_fill(cli, "{name} {version} serves", row));
    else if (stop == NULL && json_object_get(row, "verdict") == NULL)
        conclude(self, host, "done", "it is to have no version of it any more");
}

static void look_at_host(const struct errand *self, json_t *host)
{
    struct cli *cli = self->cli;
    json_t *now = NULL;
    if (!service_hosts_read(cli, member_text(cli, host, "host_id"), &now))
        conclude(self, host, "failed", "the host was removed");
    if (now != NULL)
        (self->stops ? judge_stop : judge_start)(self, host, service_hosts_find_row(now, self->artifact));
    if (member_is(cli, host, "state", "ordered") && *member_text(cli, now, "silent_since"))
        conclude(self, host, "failed",
                 self->stops ? "its agent is silent, so its worker may still run"
                             : "its agent is silent; the worker starts when that is back");
    json_decref(now);
}

/* --- all hosts --- */

static bool take_round(void *context, enum cli_exit *exit)
{
    const struct errand *self = context;
    struct cli *cli = self->cli;
    const bool is_late = clock_monotonic_ms() >= self->began_ms + cli_duration_ms(cli, "wait");
    const char *host_id;
    json_t *host;
    bool waits = false;
    json_object_foreach(self->hosts, host_id, host)
    {
        if (member_is(cli, host, "state", "unordered") && (*exit = give_order(self, host)) != CLI_DONE)
            return true;
        if (member_is(cli, host, "state", "ordered"))
            look_at_host(self, host);
        if (member_is(cli, host, "state", "ordered") && is_late)
            conclude(self, host, "open", "it has its order, and isn't done yet");
        waits |= member_is(cli, host, "state", "unordered") || member_is(cli, host, "state", "ordered");
    }
    if (waits)
        clock_sleep(PAUSE_MS);
    return !waits;
}

/** @return the names of the hosts in this state; "" if there are none */
static const char *name_hosts(const struct errand *self, const char *state)
{
    const char *host_id;
    json_t *host;
    SCOPED_BYTES(names, 0);
    json_object_foreach(self->hosts, host_id, host) if (member_is(self->cli, host, "state", state))
        bytes_printf(&names, "%s%s", names.length > 0 ? ", " : "", host_id);
    return names.length > 0 ? arena_text(&self->cli->arena, (const char *)names.data, names.length) : "";
}

static enum cli_exit sum_up(const struct errand *self, enum cli_exit exit)
{
    struct cli *cli = self->cli;
    const char *failed = name_hosts(self, "failed"), *open = name_hosts(self, "open"), *host_id;
    json_t *host, *all = json_pack("{s:s, s:b, s:[]}", "artifact", self->artifact, "dry_run",
                                   cli_on(cli, "dry-run"), "hosts");
    json_object_foreach(self->hosts, host_id, host) json_array_append(json_object_get(all, "hosts"), host);
    if (cli->json)
        json_print(cli, all);
    json_decref(all);
    if (exit != CLI_DONE || (!*failed && !*open))
        return exit;
    exit = cli_fail(cli, *failed ? CLI_HOSTS_FAILED : CLI_UNDER_WAY, "%s %s %s on %s", self->artifact,
                    cli_on(cli, "dry-run") ? "wouldn't" : "didn't", self->verb, *failed ? failed : open);
    hint_say(cli, "see why: autonomy status %s; repeating the command finishes it", self->artifact);
    return exit;
}

/** Refusals are final here, so the question leaves out the hosts that refuse. */
static enum cli_exit preview_hosts(const struct errand *self)
{
    struct cli *cli = self->cli;
    const char *host_id;
    json_t *host;
    json_object_foreach(self->hosts, host_id, host)
    {
        json_t *preview = NULL;
        enum cli_exit exit = service_hosts_preview(cli, make_path(self, host_id), self->body, &preview);
        if (member_is(cli, preview, "code", "forbidden"))
            exit = cli_fail(cli, CLI_DENIED, "%s", printable(cli, member_text(cli, preview, "text")));
        else if (json_is_false(json_object_get(preview, "allowed")))
            conclude(self, host, "failed", member_text(cli, preview, "text"));
        json_decref(preview);
        if (exit != CLI_DONE)
            return exit;
    }
    return CLI_DONE;
}

static enum cli_exit carry_out(struct errand *self)
{
    struct cli *cli = self->cli;
    const bool is_dry = cli_on(cli, "dry-run"), asks = self->stops && cli_value(cli, "labels") != NULL;
    if (asks) /* all the hosts are to stop, so none has to stay up for another */
        json_object_update_new(self->body, json_pack("{s:b, s:b, s:b}", "despite_max_parallel", 1,
                                                     "despite_one_per", 1, "despite_down", 1));
    enum cli_exit exit = is_dry || asks ? preview_hosts(self) : CLI_DONE;
    const char *names = name_hosts(self, "unordered"),
               *effect = arena_printf(&cli->arena, "%ss %s on %s", self->verb, self->artifact, names);
    if (exit == CLI_DONE && is_dry && !cli->json)
        fprintf(cli->out, *names ? "This %s.\nNothing was changed.\n" : "%.0sNothing was changed.\n", effect);
    if (exit == CLI_DONE && asks && !is_dry && *names &&
        (exit = confirm(cli, effect, self->artifact)) != CLI_DONE)
        return exit;
    self->began_ms = clock_monotonic_ms();
    return sum_up(self, exit == CLI_DONE && !is_dry ? service_hosts_repeat(cli, take_round, self) : exit);
}

/* Only the host that runs a one-off command would refuse, and the other hosts would serve in the middle
 * of a migration. */
static enum cli_exit check_no_command_runs(const struct errand *self, json_t *rows)
{
    struct cli *cli = self->cli;
    const char *host_id;
    json_t *row;
    json_object_foreach(rows, host_id, row)
    {
        if (!service_hosts_run_is_open(cli, json_object_get(row, "run")))
            continue;
        (void)cli_fail(cli, CLI_FAILED, "a command of %s still runs on %s, so no host was started",
                       self->artifact, host_id);
        hint_say(cli, "wait for its end: autonomy logs %s --run --host %s", self->artifact, host_id);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static enum cli_exit run_stop_or_start(struct cli *cli)
{
    const char *reason = cli_value(cli, "reason"), *host_id;
    struct errand self = {.cli = cli,
                          .artifact = cli->positional[0],
                          .verb = cli->command->path,
                          .stops = strcmp(cli->command->path, "stop") == 0,
                          .body = json_pack("{s:s}", "reason", reason != NULL ? reason : "a dry run"),
                          .hosts = json_object()};
    json_t *rows = NULL, *row;
    enum cli_exit exit = self.stops && !service_hosts_put_overrides(cli, self.body)
                             ? CLI_USAGE
                             : service_hosts_find(cli, self.artifact, &rows);
    json_object_foreach(rows, host_id, row) json_object_set_new(
        self.hosts, host_id,
        json_pack("{s:s, s:s, s:n}", "host_id", host_id, "state", "unordered", "message"));
    if (exit == CLI_DONE && !self.stops)
        exit = check_no_command_runs(&self, rows);
    if (exit == CLI_DONE)
        exit = carry_out(&self);
    json_decref(rows);
    json_decref(self.hosts);
    json_decref(self.body);
    return exit;
}

static const struct flag with_stop[] = {
    {.name = "wait",
     .type = FLAG_DURATION,
     .optional = true,
     .value = "[DURATION]",
     .fallback = "10m",
     .help = "how long to wait for the hosts; then exit with 11"},
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {.name = "yes", .letter = 'y', .type = FLAG_SWITCH, .help = "don't ask"},
    URL_ROW,
    OPERATOR_ROW,
    TIMEOUT_ROW("30s"),
    {0}};

static const struct command stop_row = {
    .path = "stop",
    .summary = "Stop a service's workers until a start",
    .run = run_stop_or_start,
    .sets = {with_service_hosts, with_stop, with_drain_overrides, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "They are drained and stopped, stay so through reboots, and cause no alert. With --host, the "
              "service must be able to "
              "spare that host. With --labels, it stops on all of them at once, after a question. Exits with "
              "9 if a host "
              "refuses. To take a bad version back, use `rollout undo` instead.",
    .example = "autonomy stop shop-jobs --labels env=prod --reason \"the queue moves\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it takes a service down without an alert"},
};

static const struct command start_row = {
    .path = "start",
    .summary = "Start workers that were stopped",
    .run = run_stop_or_start,
    .sets = {with_service_hosts, with_stop, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Each host starts the version that it should have by now. The command waits until the workers "
              "serve, and exits "
              "with 9 if one doesn't.",
    .example = "autonomy start shop-jobs --labels env=prod --reason \"the queue has moved\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it belongs to `stop`"},
};

const struct command *const stop_rows[] = {&stop_row, &start_row, NULL};
