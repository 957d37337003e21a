/* `autonomy fleet drain` and `fleet undrain`. The cluster keeps no queue, so the command asks until the host has its turn. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/service_hosts.h"

#define PAUSE_MS  500u
#define ASKING_MS 20000u /* without --wait: by then, hosts have answered or count as silent */
#define QUIET_MS  7500u  /* before a wait says what it waits for */
#define ANSWER_MS 50000u /* for which a host's answer counts */

struct errand {
    struct cli *cli;
    const char *host_id, *host_path, *path;
    bool drains;
    json_t *body, *answer;
    json_t *before; /* the host before a drain was ordered; NULL: unknown */
    uint64_t deadline_ms;
    uint64_t healthy_ms; /* since when the host has been back; 0: it isn't */
    const char *said;    /* the last reason for waiting */
};

static void say_waiting(struct errand *self, const char *why)
{
    if (self->said != NULL && strcmp(self->said, why) == 0)
        return;
    self->said = arena_printf(&self->cli->arena, "%s", why);
    fprintf(self->cli->err, "waiting: %s\n", printable(self->cli, why));
}

/* A wait outlasts an election: the host that reboots may also be a node. */
static bool may_ask_again(const struct errand *self, enum cli_exit exit)
{
    return cli_on(self->cli, "wait") && (exit == CLI_UNREACHABLE || exit == CLI_UNKNOWN);
}

/* --- the order --- */

/* A preview leaves no refusal in the audit trail. */
static bool must_wait_for_turn(struct errand *self)
{
    json_t *preview = NULL;
    const bool waits = self->drains && cli_on(self->cli, "wait") &&
                       service_hosts_preview(self->cli, self->path, self->body, &preview) == CLI_DONE &&
                       member_is(self->cli, preview, "code", "no_turn");
    if (waits)
        say_waiting(self, member_text(self->cli, preview, "text"));
    json_decref(preview);
    return waits;
}

static enum cli_exit send_order(struct errand *self)
{
    struct cli *cli = self->cli;
    for (;; clock_sleep(PAUSE_MS)) {
        if (!must_wait_for_turn(self)) {
            json_decref(self->answer);
            self->answer = NULL;
            const enum cli_exit exit = cli_call(cli, "POST", self->path, self->body, &self->answer);
            if (exit == CLI_DONE ? !member_is(cli, self->answer, "state", "asking")
                                 : !(exit == CLI_FAILED && must_wait_for_turn(self)))
                return exit;
            random_id(cli_client(cli)->request_id); /* or the cluster would repeat its answer */
        }
        if (clock_monotonic_ms() >= self->deadline_ms)
            break;
    }
    const enum cli_exit exit =
        cli_fail(cli, cli_on(cli, "wait") ? CLI_UNDER_WAY : CLI_FAILED,
                 "%s didn't get its turn, and stays in service. %s", self->host_id,
                 printable(cli, self->said != NULL ? self->said : member_text(cli, self->answer, "message")));
    hint_say(cli, "see what the other hosts are doing: autonomy status");
    return exit;
}

/* --- the wait --- */

struct outlook {
    const char *why; /* it isn't done; NULL: it is */
    bool is_over;
};

/** A host keeps the failure of an earlier drain until it begins another. Each one has its time. */
static bool is_old_failure(const struct errand *self, const json_t *failure)
{
    const json_t *artifacts = json_object_get(self->before, "artifacts");
    for (size_t i = 0; i < json_array_size(artifacts); i++)
        if (json_equal(json_object_get(json_array_get(artifacts, i), "drain_failure"), failure))
            return true;
    return false;
}

/** Prints the last lines of a hook that has failed. @return its artifact; NULL: the host has told of none */
static const json_t *report_failure(struct errand *self, const json_t *host)
{
    struct cli *cli = self->cli;
    const json_t *artifacts = json_object_get(host, "artifacts");
    for (size_t i = 0; i < json_array_size(artifacts); i++) {
        const json_t *artifact = json_array_get(artifacts, i);
        json_t *failure = json_object_get(artifact, "drain_failure"),
               *output = json_object_get(artifact, "drain_output");
        if (failure == NULL || (self->drains && is_old_failure(self, failure)))
            continue;
        json_object_update_new(self->answer,
                               json_pack("{s:s, s:O, s:O*}", "artifact", member_text(cli, artifact, "name"),
                                         "drain_failure", failure, "drain_output", output));
        if (output != NULL && !cli->json) {
            fprintf(cli->out, "%s\n",
                    printable(cli, voice_fill(cli,
                                              self->drains ? "The last lines of the drain of {name}:"
                                                           : "The last lines of the hook of {name}:",
                                              artifact)));
            voice_quote(cli, json_string_value(output));
            (void)fflush(cli->out);
        }
        return artifact;
    }
    return NULL;
}

static struct outlook judge_drain(struct errand *self, const json_t *host)
{
    const json_t *maintenance = json_object_get(host, "maintenance");
    if (member_is(self->cli, maintenance, "state", "out"))
        return (struct outlook){.why = NULL};
    if (member_is(self->cli, maintenance, "state", "draining"))
        return (struct outlook){.why = "its workers have yet to stop"};
    const json_t *failed = report_failure(self, host);
    return (struct outlook){
        failed != NULL
            ? voice_fill(self->cli, "{name} couldn't be drained: {drain_failure} (override: --despite drain)",
                         failed)
            : "a worker couldn't be drained (override: --despite drain), the order came "
              "too late, or it was undrained; its agent's log says which",
        .is_over = true};
}

/* @return NULL: it serves */
static const char *explain_return(struct cli *cli, const json_t *host, const json_t *back)
{
    const json_t *artifacts = json_object_get(host, "artifacts");
    const char *detail = "";
    for (size_t i = 0; i < json_array_size(artifacts) && member_is(cli, back, "state", "failed"); i++)
        if (member_is(cli, json_array_get(artifacts, i), "name", member_text(cli, back, "artifact")))
            detail = voice_fill(cli, "[: {detail}]", json_array_get(artifacts, i));
    return member_is(cli, back, "state", "serving")
               ? NULL
               : arena_printf(&cli->arena, "%s%s", member_text(cli, back, "message"), detail);
}

static uint64_t find_watch_end_ms(const struct errand *self)
{
    return self->healthy_ms != 0 ? self->healthy_ms + cli_duration_ms(self->cli, "healthy-for") : UINT64_MAX;
}

/* A worker may pass its probe and exit soon after, and then a loop must not continue with the next host. So the host is watched
 * for a while, and must answer after that. @param asked_ms  when the request was sent */
static struct outlook judge_return(struct errand *self, const json_t *host, uint64_t asked_ms)
{
    struct cli *cli = self->cli;
    const json_t *back = json_object_get(host, "return");
    const char *why = explain_return(cli, host, back);
    const bool has_relapsed = self->healthy_ms != 0 && member_is(cli, back, "state", "sick");
    if (why != NULL) {
        self->healthy_ms = 0;
        return (struct outlook){why, .is_over = has_relapsed || member_is(cli, back, "state", "failed")};
    }
    const bool was_watched = asked_ms >= find_watch_end_ms(self);
    self->healthy_ms = self->healthy_ms != 0 ? self->healthy_ms : clock_monotonic_ms();
    if (!was_watched)
        return (struct outlook){.why = "it hasn't been healthy for long enough"};
    return (struct outlook){.why = json_is_false(json_object_get(back, "has_answered"))
                                       ? "it has yet to confirm that it serves"
                                       : NULL};
}

static enum cli_exit read_host(struct errand *self, uint64_t now_ms, json_t **out)
{
    struct cli *cli = self->cli;
    const uint64_t end_ms = find_watch_end_ms(self),
                   asked_ms = now_ms >= end_ms && now_ms - end_ms < ANSWER_MS ? now_ms - end_ms : ANSWER_MS;
    const char *path = self->drains
                           ? self->host_path
                           : arena_printf(&cli->arena, "%s?asked_ms=%" PRIu64, self->host_path, asked_ms);
    return cli_call(cli, "GET", path, NULL, out);
}

static void print_notes(struct cli *cli, const json_t *host)
{
    const json_t *notes = json_object_get(json_object_get(host, "return"), "notes");
    for (size_t i = 0; i < json_array_size(notes); i++)
        fprintf(cli->err, "note: %s\n", printable(cli, json_string_value(json_array_get(notes, i))));
}

static enum cli_exit await_host(struct errand *self)
{
    struct cli *cli = self->cli;
    for (const uint64_t began_ms = clock_monotonic_ms();; clock_sleep(PAUSE_MS)) {
        const uint64_t now_ms = clock_monotonic_ms();
        json_t *host = NULL;
        const enum cli_exit exit = read_host(self, now_ms, &host);
        if (exit != CLI_DONE && !may_ask_again(self, exit))
            return exit;
        struct outlook outlook = {.why = "no node answers"};
        if (exit == CLI_DONE)
            outlook = self->drains ? judge_drain(self, host) : judge_return(self, host, now_ms);
        if (outlook.why == NULL)
            print_notes(cli, host);
        const bool gives_up = outlook.is_over || clock_monotonic_ms() >= self->deadline_ms;
        if (outlook.why != NULL && gives_up && !self->drains)
            (void)report_failure(self, host);
        json_decref(host);
        if (outlook.why == NULL)
            return CLI_DONE;
        if (gives_up)
            return cli_fail(cli, outlook.is_over ? CLI_HOSTS_FAILED : CLI_UNDER_WAY, "%s isn't %s: %s",
                            self->host_id, self->drains ? "out of service" : "back in service",
                            printable(cli, outlook.why));
        if (now_ms >= began_ms + QUIET_MS)
            say_waiting(self, outlook.why);
    }
}

/* --- both commands --- */

static void print_message(const struct errand *self)
{
    if (!self->cli->json)
        fprintf(self->cli->out, "%s\n",
                printable(self->cli, member_text(self->cli, self->answer, "message")));
    (void)fflush(self->cli->out);
}

static enum cli_exit carry_out(struct errand *self)
{
    struct cli *cli = self->cli;
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    if (self->drains && cli_on(cli, "wait"))
        self->before = voice_read(cli, self->host_path);
    enum cli_exit exit = send_order(self);
    if (exit != CLI_DONE)
        return exit;
    print_message(self);
    if (cli_on(cli, "wait"))
        exit = await_host(self);
    if (exit != CLI_DONE) {
        hint_say(cli, "see the ways to continue: autonomy status");
    } else if (cli_on(cli, "wait")) {
        json_object_set_new(self->answer, "state", json_string(self->drains ? "out" : "none"));
        json_object_set_new(self->answer, "message",
                            json_sprintf(self->drains ? "%s is in maintenance, and its workers have stopped."
                                                      : "%s is in service.",
                                         self->host_id));
        print_message(self);
    }
    if (cli->json)
        json_print(cli, self->answer);
    return exit;
}

static enum cli_exit run_maintenance(struct cli *cli)
{
    const char *reason = cli_value(cli, "reason"), *verb = strrchr(cli->command->path, ' ') + 1;
    if (cli_on(cli, "dry-run") && cli_on(cli, "wait"))
        return cli_fail(cli, CLI_USAGE, "--dry-run changes nothing, so it doesn't take --wait");
    struct errand self = {.cli = cli,
                          .host_id = cli->positional[0],
                          .host_path =
                              arena_printf(&cli->arena, "/v1/hosts/%s", cli_escape(cli, cli->positional[0])),
                          .drains = strcmp(verb, "drain") == 0,
                          .body = json_pack("{s:s}", "reason", reason != NULL ? reason : "a dry run"),
                          .deadline_ms = clock_monotonic_ms() +
                                         (cli_on(cli, "wait") ? cli_duration_ms(cli, "wait") : ASKING_MS)};
    self.path = arena_printf(&cli->arena, "%s/%s", self.host_path, verb);
    const enum cli_exit exit = self.drains && !service_hosts_put_overrides(cli, self.body) ? CLI_USAGE
                               : cli_on(cli, "dry-run")
                                   ? service_hosts_show_preview(cli, self.host_id, self.path, self.body)
                                   : carry_out(&self);
    json_decref(self.before);
    json_decref(self.answer);
    json_decref(self.body);
    return exit;
}

static const struct flag with_maintenance[] = {
    {.name = "wait",
     .type = FLAG_DURATION,
     .optional = true,
     .value = "[DURATION]",
     .fallback = "10m",
     .help = "wait until the host has done it; exit with 9 if it fails, or 11 after DURATION"},
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

static const struct flag with_health[] = {{.name = "healthy-for",
                                           .type = FLAG_DURATION,
                                           .value = "DURATION",
                                           .fallback = "20s",
                                           .help = "how long --wait watches its workers"},
                                          {0}};

static const struct command fleet_drain_row = {
    .path = "fleet drain",
    .summary = "Take a host out for maintenance",
    .run = run_maintenance,
    .sets = {with_maintenance, with_drain_overrides, with_server_write, with_output_text},
    .positional = "HOST",
    .names = NAMES_HOSTS,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "Its workers are drained and stopped, and stay so through reboots. If an artifact can't spare "
              "the host now, the command says why, and --wait waits for its turn.",
    .example = "autonomy fleet drain edge-17 --wait --reason \"kernel update\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it belongs to work on the machine itself"},
};

static const struct command fleet_undrain_row = {
    .path = "fleet undrain",
    .summary = "Bring a host back from maintenance",
    .run = run_maintenance,
    .sets = {with_maintenance, with_health, with_server_write, with_output_text},
    .positional = "HOST",
    .names = NAMES_HOSTS,
    .positional_min = 1,
    .positional_max = 1,
    .needs_operator = true,
    .detail = "It starts the versions that it should have by now. --wait asks only about what served before "
              "the drain.",
    .example = "autonomy fleet undrain edge-17 --wait --reason \"it is patched\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it belongs to work on the machine itself"},
};

const struct command *const drain_rows[] = {&fleet_drain_row, &fleet_undrain_row, NULL};
