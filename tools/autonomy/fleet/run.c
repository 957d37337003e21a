#include "tools/autonomy/fleet/run.h"

#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/log_question.h"
#include "base/one_off.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/service_hosts.h"

#define PAUSE_MS    200u
#define OUTPUT_MS   2000u  /* the interval between requests for output, and the wait for each answer */
#define LAST_MS     10000u /* the wait for the last answer with output */
#define PATIENCE_MS 60000u /* how long to keep trying when no node answers */
#define TIME_BYTES  (sizeof "2026-01-02T03:04:05.678Z") /* before each line, with its blank */

/* --- the command's output --- */

struct following {
    struct cli *cli;
    const char *artifact, *host_id, *run_id;
    json_t *output; /* the host's last answer; NULL: there was none */
    uint64_t heard_ms, ask_at_ms;
    bool is_cancelled; /* this process has cancelled the command */
};

/** @return a new reference to the host's row, or NULL if the host hasn't answered */
static json_t *ask_for_output(const struct following *self, uint64_t wait_ms)
{
    struct cli *cli = self->cli;
    char id[REQUEST_ID_BYTES_MAX + 1];
    random_id(id);
    const char *path =
        arena_printf(&cli->arena, "/v1/artifacts/%s/logs?question=%s&lines=%u&hosts=%s&run_id=%s",
                     self->artifact, id, LOG_LINES_MAX, self->host_id, self->run_id);
    for (const uint64_t end_ms = clock_monotonic_ms() + wait_ms; clock_monotonic_ms() < end_ms;
         clock_sleep(PAUSE_MS)) {
        json_t *answer = voice_read(cli, path),
               *row = json_incref(json_array_get(json_object_get(answer, "items"), 0));
        json_decref(answer);
        if (row != NULL && !member_is(cli, row, "state", "no_answer"))
            return row;
        json_decref(row);
    }
    return NULL;
}

static void print_new_lines(const struct following *self, const json_t *row)
{
    struct cli *cli = self->cli;
    char *all = arena_printf(&cli->arena, "%s", member_text(cli, row, "output"));
    const char *before = member_text(cli, self->output, "output"),
               *lines = log_take_lines(all, LOG_LINES_MAX),
               *rest = *before ? log_skip_known_lines(before, lines) : lines;
    uint32_t count = 1;
    for (const char *at = lines; (at = strchr(at, '\n')) != NULL; at++)
        count++;
    if (rest == NULL || (!*before && (count == LOG_LINES_MAX || strlen(lines) > LOG_TEXT_BYTES_MAX / 8 * 7)))
        fprintf(cli->err,
                "Some lines may be missing here; one-off/log in the artifact's folder on %s has them.\n",
                self->host_id);
    rest = rest != NULL ? rest : lines;
    for (char *left = *rest ? arena_printf(&cli->arena, "%s", rest) : NULL; left != NULL;) {
        const char *line = strsep(&left, "\n");
        const bool has_time = strlen(line) >= TIME_BYTES && strncmp(line + TIME_BYTES - 2, "Z ", 2) == 0;
        fprintf(cli->out, "%s\n", has_time ? line + TIME_BYTES : line);
    }
    (void)fflush(cli->out);
}

/** @return false if the host has sent no output */
static bool take_output(struct following *self, uint64_t wait_ms)
{
    self->ask_at_ms = clock_monotonic_ms() + OUTPUT_MS;
    json_t *row = ask_for_output(self, wait_ms);
    if (!member_is(self->cli, row, "state", "answered")) {
        json_decref(row);
        return false;
    }
    if (!self->cli->json)
        print_new_lines(self, row);
    json_decref(self->output);
    self->output = row;
    return true;
}

/* --- the command's result --- */

static enum cli_exit say_end(const struct following *self, const json_t *run)
{
    struct cli *cli = self->cli;
    const char *what = printable(
                   cli,
                   voice_fill(cli, *member_text(cli, run, "command") ? "{command}" : "the command", run)),
               *detail = printable(cli, member_text(cli, run, "detail"));
    enum cli_exit exit = CLI_DONE;
    if (member_is(cli, run, "state", "succeeded")) {
        fprintf(cli->err, "%s has finished on %s: %s.\n", what, self->host_id, detail);
    } else if (self->is_cancelled && !service_hosts_run_is_open(cli, run) &&
               !member_is(cli, run, "state", "unknown")) {
        fprintf(cli->err, "%s has ended on %s: %s.\n", what, self->host_id, detail);
    } else if (member_is(cli, run, "state", "not_started")) {
        exit = cli_fail(cli, CLI_FAILED, "%s didn't start on %s: %s", what, self->host_id, detail);
        hint_say(cli, "nothing has run, so it is safe to repeat the command");
    } else if (member_is(cli, run, "state", "failed")) {
        exit = cli_fail(cli, CLI_HOSTS_FAILED, "%s has failed on %s: %s", what, self->host_id, detail);
        hint_say(cli, "see what it has done before you repeat it");
    } else if (member_is(cli, run, "state", "unknown")) {
        exit = cli_fail(cli, CLI_HOSTS_FAILED, "%s may have run on %s, in whole or in part: %s", what,
                        self->host_id, detail);
        hint_say(cli, "see what it has done before you repeat it; and: autonomy audit query --resource %s",
                 self->host_id);
    } else {
        exit = cli_fail(cli, CLI_UNDER_WAY, "%s may still run on %s: %s", what, self->host_id, detail);
        hint_say(cli, "follow it again: autonomy logs %s --run --host %s", self->artifact, self->host_id);
    }
    return exit;
}

/** Takes ownership of `run`. */
static enum cli_exit finish(struct following *self, json_t *run)
{
    struct cli *cli = self->cli;
    const bool has_exited =
        member_is(cli, run, "state", "succeeded") || member_is(cli, run, "state", "failed");
    if (!member_is(cli, run, "state", "not_started") &&
        !take_output(self, has_exited ? LAST_MS : OUTPUT_MS) && has_exited)
        fprintf(cli->err, "%s didn't give its last lines, or your role may not read them.\n", self->host_id);
    const enum cli_exit exit = say_end(self, run);
    json_object_update_new(run, json_pack("{s:s, s:s, s:s, s:O?}", "host_id", self->host_id, "artifact",
                                          self->artifact, "run_id", self->run_id, "output",
                                          json_object_get(self->output, "output")));
    if (cli->json)
        json_print(cli, run);
    json_decref(run);
    return exit;
}

static json_t *make_end(const char *state, const char *detail)
{
    return json_pack("{s:s, s:s}", "state", state, "detail", detail);
}

/** @return a new reference, or NULL if the command is still open and worth waiting for */
static json_t *look_for_end(struct following *self)
{
    struct cli *cli = self->cli;
    json_t *host = NULL, *end = NULL;
    if (!service_hosts_read(cli, self->host_id, &host))
        return make_end("unknown", "the host was removed");
    if (host == NULL)
        return clock_monotonic_ms() < self->heard_ms + PATIENCE_MS ? NULL
                                                                   : make_end("ordered", "no node answers");
    self->heard_ms = clock_monotonic_ms();
    json_t *run = json_object_get(service_hosts_find_row(host, self->artifact), "run");
    const bool is_open = service_hosts_run_is_open(cli, run),
               is_silent = *member_text(cli, host, "silent_since") != '\0';
    if (is_open && is_silent)
        json_object_set_new(run, "detail", json_string("its agent is silent"));
    if (!member_is(cli, run, "run_id", self->run_id))
        end = make_end("unknown",
                       "the cluster no longer has it, because of a removal, a restore or a newer command");
    else if (!is_open || is_silent)
        end = json_incref(run);
    else if (!member_is(cli, run, "state", "ordered") && self->heard_ms >= self->ask_at_ms)
        (void)take_output(self, OUTPUT_MS);
    json_decref(host);
    return end;
}

static bool take_round(void *context, enum cli_exit *exit)
{
    json_t *end = look_for_end(context);
    if (end != NULL)
        *exit = finish(context, end);
    else
        clock_sleep(PAUSE_MS);
    return end != NULL;
}

static enum cli_exit follow_run(struct cli *cli, const char *host_id, const char *run_id, bool is_cancelled)
{
    struct following self = {.cli = cli,
                             .artifact = cli->positional[0],
                             .host_id = host_id,
                             .run_id = run_id,
                             .heard_ms = clock_monotonic_ms(),
                             .is_cancelled = is_cancelled};
    const enum cli_exit exit = service_hosts_repeat(cli, take_round, &self);
    json_decref(self.output);
    return exit;
}

/* --- choosing a host --- */

/** An open command is preferred to a newer one that has ended.
 * @return the command's host, or NULL if there is no such command */
static const char *find_newest(struct cli *cli, json_t *rows, const char *command, bool must_be_open)
{
    const char *host_id, *found = NULL, *found_rank = "";
    json_t *row;
    json_object_foreach(rows, host_id, row)
    {
        const json_t *run = json_object_get(row, "run");
        const char *rank = arena_printf(
            &cli->arena, "%d%s", service_hosts_run_is_open(cli, run),
            json_value_text(cli, run != NULL ? json_object_get(run, "ordered_at") : json_null()));
        if (run == NULL || (must_be_open && !service_hosts_run_is_open(cli, run)) ||
            (command != NULL && !member_is(cli, run, "command", command)) || strcmp(rank, found_rank) <= 0)
            continue;
        found = host_id;
        found_rank = rank;
    }
    return found;
}

enum cli_exit run_follow_newest(struct cli *cli)
{
    json_t *rows = NULL;
    enum cli_exit exit = service_hosts_find(cli, cli->positional[0], &rows);
    const char *host_id = find_newest(cli, rows, NULL, false);
    const json_t *run = json_object_get(json_object_get(rows, host_id), "run");
    if (exit == CLI_DONE && host_id == NULL) {
        exit = cli_fail(cli, CLI_FAILED, "no command of %s has run there", cli->positional[0]);
    } else if (exit == CLI_DONE) {
        fprintf(cli->err, "%s: %s\n", host_id,
                printable(cli, voice_fill(cli, "{command}[, ordered by {by}][ at {ordered_at}]", run)));
        exit = follow_run(cli, host_id, member_text(cli, run, "run_id"), false);
    }
    json_decref(rows);
    return exit;
}

static const char *make_path(struct cli *cli, const char *host_id)
{
    return arena_printf(&cli->arena, "/v1/hosts/%s/runs/%s%s", host_id, cli->positional[0],
                        cli_on(cli, "stop") ? "/cancel" : "");
}

/** The list of hosts may be older than another caller's order. That order must not make this caller move
 * on to the next host. */
static void read_row_again(struct cli *cli, json_t *rows, const char *host_id)
{
    json_t *host = NULL;
    if (service_hosts_read(cli, host_id, &host) && host != NULL)
        json_object_update(json_object_get(rows, host_id), service_hosts_find_row(host, cli->positional[0]));
    json_decref(host);
}

/** Picks the first host by name that would accept the order. If none would, picks the first host, whose
 * refusal then says why. */
static enum cli_exit find_willing(struct cli *cli, json_t *rows, const json_t *body, const char **out)
{
    const char *host_id;
    json_t *row;
    *out = json_object_iter_key(json_object_iter(rows));
    json_object_foreach(json_object_size(rows) > 1 ? rows : NULL, host_id, row)
    {
        json_t *preview = NULL;
        const enum cli_exit exit = service_hosts_preview(cli, make_path(cli, host_id), body, &preview);
        const bool is_willing = json_is_true(json_object_get(preview, "allowed"));
        json_decref(preview);
        if (is_willing || exit != CLI_DONE) {
            *out = host_id;
            return exit;
        }
        read_row_again(cli, rows, host_id);
    }
    return CLI_DONE;
}

/** A command line that is printed for repeating the request must go to the same host, whatever the other
 * hosts do by then. */
static void note_choice(struct cli *cli, const char *host_id)
{
    const char **words = arena_new(&cli->arena, (cli->argument_count + 2) * sizeof *words);
    words[0] = cli->arguments[0];
    words[1] = "--host";
    words[2] = host_id;
    memcpy(words + 3, cli->arguments + 1, (cli->argument_count - 1) * sizeof *words);
    cli->arguments = words;
    cli->argument_count += 2;
}

/* A caller that was cut off and tries again must not start the same command on the next host. */
static enum cli_exit choose_host(struct cli *cli, json_t *rows, const json_t *body, const char **out)
{
    const char *artifact = cli->positional[0],
               *command = cli->positional_count > 1 ? cli->positional[1] : NULL;
    if (cli_on(cli, "stop")) {
        *out = find_newest(cli, rows, command, true);
        return *out != NULL ? CLI_DONE
                            : cli_fail(cli, CLI_FAILED, "no %scommand of %s runs there",
                                       command != NULL ? "such " : "", artifact);
    }
    const enum cli_exit exit = find_willing(cli, rows, body, out);
    if (exit != CLI_DONE || cli_value(cli, "host") != NULL)
        return exit;
    const char *busy = find_newest(cli, rows, command, true);
    if (busy == NULL) {
        note_choice(cli, *out);
        return CLI_DONE;
    }
    (void)cli_fail(cli, CLI_UNDER_WAY,
                   "%s runs on %s already; to run it on another host as well, name that with --host", command,
                   busy);
    hint_say(cli, "follow it: autonomy logs %s --run --host %s", artifact, busy);
    return CLI_UNDER_WAY;
}

/* --- the order --- */

static json_t *make_body(struct cli *cli)
{
    const char *reason = cli_value(cli, "reason");
    json_t *body = json_pack("{s:s}", "reason", reason != NULL ? reason : "a dry run");
    if (cli_on(cli, "stop"))
        return body;
    json_t *arguments = json_array();
    for (uint32_t i = 2; i < cli->positional_count; i++)
        json_array_append_new(arguments, json_string(cli->positional[i]));
    json_object_update_new(body, json_pack("{s:s, s:o, s:I}", "command", cli->positional[1], "arguments",
                                           arguments, "within_seconds",
                                           (json_int_t)(cli_duration_ms(cli, "within") + 999) / 1000));
    return body;
}

static enum cli_exit send_order(struct cli *cli, const char *host_id, const json_t *body)
{
    json_t *answer = NULL;
    if (cli_on(cli, "dry-run"))
        return service_hosts_show_preview(cli, host_id, make_path(cli, host_id), body);
    enum cli_exit exit = cli_call(cli, "POST", make_path(cli, host_id), body, &answer);
    if (exit == CLI_DONE) {
        fprintf(cli->err, "%s%s\n", printable(cli, member_text(cli, answer, "message")),
                cli_on(cli, "stop") ? "" : " Ctrl-C doesn't stop it.");
        exit = follow_run(cli, host_id, member_text(cli, answer, "run_id"), cli_on(cli, "stop"));
    }
    json_decref(answer);
    return exit;
}

static enum cli_exit check_words(struct cli *cli)
{
    const uint64_t within_ms = cli_duration_ms(cli, "within");
    if (cli_on(cli, "stop") ? cli->positional_count > 2 : cli->positional_count < 2)
        return cli_fail(cli, CLI_USAGE,
                        cli_on(cli, "stop")
                            ? "--stop takes no arguments for the command"
                            : "give an artifact, and the name of one of its manifest's `commands`");
    if (cli->positional_count > 1 && !name_valid(cli->positional[1]))
        return cli_fail(cli, CLI_USAGE,
                        "give the name of one of the manifest's `commands`; no other program can run");
    if (within_ms == 0 || within_ms > ONE_OFF_SECONDS_MAX * UINT64_C(1000))
        return cli_fail(cli, CLI_USAGE, "--within takes 1s to 24h");
    for (uint32_t i = 2; i < cli->positional_count; i++)
        if (!utf8_valid(cli->positional[i], strlen(cli->positional[i])))
            return cli_fail(cli, CLI_USAGE, "argument %u isn't UTF-8", i - 1);
    return CLI_DONE;
}

static enum cli_exit run_command(struct cli *cli)
{
    json_t *rows = NULL;
    if (check_words(cli) != CLI_DONE)
        return CLI_USAGE;
    json_t *body = make_body(cli);
    enum cli_exit exit = service_hosts_find(cli, cli->positional[0], &rows);
    const char *host_id = NULL;
    if (exit == CLI_DONE)
        exit = choose_host(cli, rows, body, &host_id);
    if (exit == CLI_DONE)
        exit = send_order(cli, host_id, body);
    json_decref(rows);
    json_decref(body);
    return exit;
}

static const struct flag with_run[] = {
    {.name = "within",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .fallback = "1h",
     .help = "stop the command after this time; 24h at most"},
    {.name = "stop", .type = FLAG_SWITCH, .help = "stop the command that runs there, and wait for its end"},
    REASON_OF_CHANGE_ROW,
    DRY_RUN_ROW,
    {0}};

static const struct command run_row = {
    .path = "run",
    .summary = "Run one of a service's commands once, on one host",
    .run = run_command,
    .sets = {with_service_hosts, with_run, with_server_write, with_output_text},
    .positional = "ARTIFACT COMMAND [-- ARGUMENT...]",
    .positional_min = 1,
    .positional_max = 2 + ONE_OFF_ARGUMENTS_MAX,
    .needs_operator = true,
    .detail =
        "Only what the manifest lists under `commands` can run. It gets the worker's folder and settings, "
        "and starts at "
        "most once. With --labels, the first host by name that can takes it. The audit trail shows the "
        "arguments. Exits "
        "with 1 if it didn't start, 9 if it failed or its outcome is unknown, and 11 if it may still run.",
    .example = "autonomy run shop manage --labels env=prod --reason \"fill the new column\" -- backfill 2026",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it can't be undone, and a person reads its output"},
};

const struct command *const run_rows[] = {&run_row, NULL};
