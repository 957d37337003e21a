/* `autonomy logs ARTIFACT`: asks its hosts for their worker's last lines, and repeats the question until they have answered. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log_question.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/run.h"

#define PAUSE_MIN_MS 100u
#define PAUSE_MAX_MS 1000u
#define FOLLOW_MS    2000u

struct logs {
    const char *artifact;
    json_t *hosts; /* each one's newest row, by its name */
    json_int_t unasked;
    uint64_t lines; /* that each host is asked for */
    bool has_asked;
};

static void add_host(struct logs *self, const char *host_id)
{
    json_object_set_new(self->hosts, host_id,
                        json_pack("{s:s, s:s}", "host_id", host_id, "state", "no_answer"));
}

/* The node lists the worst hosts first. */
static enum cli_exit choose_hosts(struct cli *cli, struct logs *self)
{
    json_t *fleet = NULL;
    if (cli_value(cli, "host") != NULL) {
        add_host(self, cli_value(cli, "host"));
        return CLI_DONE;
    }
    const enum cli_exit exit =
        cli_call(cli, "GET",
                 cli_query(cli,
                           arena_printf(&cli->arena, "/v1/fleet?consistency=stale&artifact=%s&limit=%u",
                                        self->artifact, LOG_HOSTS_MAX),
                           "label", cli_value(cli, "labels")),
                 NULL, &fleet);
    const json_t *items = json_object_get(fleet, "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        add_host(self, member_text(cli, json_object_get(json_array_get(items, i), "host"), "host_id"));
    self->unasked =
        json_integer_value(json_object_get(fleet, "matching")) - (json_int_t)json_array_size(items);
    json_decref(fleet);
    if (exit != CLI_DONE || json_object_size(self->hosts) > 0)
        return exit;
    (void)cli_fail(cli, CLI_FAILED, "no host%s has %s; for one that had it, add --host HOST --previous",
                   cli_value(cli, "labels") != NULL ? " with these labels" : "", self->artifact);
    hint_say(cli, "see what the hosts have: autonomy fleet status");
    return CLI_FAILED;
}

static const char *list_hosts(struct cli *cli, const struct logs *self, const char *state,
                              const char *separator)
{
    const char *names = "", *host_id;
    json_t *row;
    json_object_foreach(self->hosts, host_id, row)
    {
        if (member_is(cli, row, "state", state))
            names = arena_printf(&cli->arena, "%s%s%s", names, *names ? separator : "", host_id);
    }
    return names;
}

static enum cli_exit ask_once(struct cli *cli, struct logs *self, const char *path)
{
    json_t *answer = NULL, *row;
    size_t i;
    const enum cli_exit exit = cli_call(
        cli, "GET", cli_query(cli, path, "hosts", list_hosts(cli, self, "no_answer", ",")), NULL, &answer);
    json_array_foreach(json_object_get(answer, "items"), i, row)
        json_object_set(self->hosts, member_text(cli, row, "host_id"), row);
    json_decref(answer);
    return exit;
}

static enum cli_exit collect_answers(struct cli *cli, struct logs *self, uint64_t wait_ms)
{
    uint8_t raw[8];
    char id[2 * sizeof raw + 1];
    random_bytes(raw, sizeof raw);
    hex_encode(raw, sizeof raw, id);
    const char *path =
        arena_printf(&cli->arena, "/v1/artifacts/%s/logs?question=%s&lines=%u&previous=%s", self->artifact,
                     id, (unsigned)self->lines, cli_on(cli, "previous") ? "true" : "false");
    const uint64_t end_ms = clock_monotonic_ms() + wait_ms;
    for (uint64_t pause_ms = PAUSE_MIN_MS;; pause_ms += PAUSE_MIN_MS) {
        const bool is_last = clock_monotonic_ms() >= end_ms;
        const enum cli_exit exit = ask_once(cli, self, path);
        if (exit != CLI_DONE || is_last || *list_hosts(cli, self, "no_answer", ",") == '\0')
            return exit;
        clock_sleep(pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
    }
}

/* Each line names its host, so that it can be searched for, and so that no worker can pass for another. */
static void print_lines(struct cli *cli, const json_t *row)
{
    const char *head = printable(cli, arena_printf(&cli->arena, "%s %s", member_text(cli, row, "host_id"),
                                                   member_text(cli, row, "version")));
    const char *lines =
        log_take_lines(arena_printf(&cli->arena, "%s", member_text(cli, row, "output")), LOG_LINES_MAX);
    if (*lines == '\0') {
        fprintf(cli->err, "%s\n",
                printable(cli, voice_fill(cli, "Version {version} has printed nothing on {host_id}.", row)));
        return;
    }
    for (char *rest = arena_printf(&cli->arena, "%s", lines); rest != NULL;)
        fprintf(cli->out, "%s | %s\n", head, strsep(&rest, "\n"));
    fflush(cli->out);
}

static void print_answers(struct cli *cli, const struct logs *self)
{
    const char *host_id;
    json_t *row,
        *all = json_pack("{s:s, s:[], s:I}", "artifact", self->artifact, "hosts", "unasked", self->unasked);
    json_object_foreach(self->hosts, host_id, row)
    {
        json_array_append(json_object_get(all, "hosts"), row);
        if (!cli->json && member_is(cli, row, "state", "answered"))
            print_lines(cli, row);
    }
    if (cli->json)
        json_print(cli, all);
    json_decref(all);
}

static enum cli_exit explain_gaps(struct cli *cli, const struct logs *self)
{
    static const struct {
        const char *state, *text;
        enum cli_exit exit;
    } gaps[] = {{"old_agent", "the agent is too old, so read worker/log on", CLI_HOSTS_FAILED},
                {"no_answer", "no answer from", CLI_HOSTS_FAILED},
                {"unknown_host", "there is no host", CLI_FAILED}};
    enum cli_exit exit = CLI_DONE;
    const char *idle = printable(cli, list_hosts(cli, self, "no_worker", ", "));
    if (*idle)
        fprintf(cli->err, "%s has no %sworker on %s.\n", self->artifact,
                cli_on(cli, "previous") ? "previous " : "", idle);
    const char *hidden = printable(cli, list_hosts(cli, self, "forbidden", ", "));
    if (*hidden)
        fprintf(cli->err, "Your role doesn't cover %s.\n", hidden);
    if (self->unasked > 0)
        fprintf(cli->err, "This leaves out %s; choose one with --host.\n",
                voice_count(cli, (uint64_t)self->unasked, "host"));
    for (size_t i = 0; i < sizeof gaps / sizeof gaps[0]; i++) {
        const char *names = list_hosts(cli, self, gaps[i].state, ", ");
        if (*names)
            exit = cli_fail(cli, gaps[i].exit, "%s %s", gaps[i].text, printable(cli, names));
    }
    if (exit != CLI_DONE)
        hint_say(cli, "see the hosts: autonomy fleet list --consistency stale");
    return exit;
}

/* --- following --- */

/** @param before  the host's last row that had lines; NULL: there was none */
static void print_new_lines(struct cli *cli, const json_t *before, const json_t *row)
{
    char *all = arena_printf(&cli->arena, "%s", member_text(cli, row, "output"));
    const char *host_id = member_text(cli, row, "host_id"),
               *lines = log_take_lines(all, before ? LOG_LINES_MAX : cli_number(cli, "lines"));
    const char *rest =
        before != NULL ? log_skip_known_lines(member_text(cli, before, "output"), lines) : lines;
    if (rest == NULL)
        fprintf(cli->err,
                "%s has a new worker, or prints too fast to follow; worker/log there has all lines.\n",
                printable(cli, host_id));
    lines = rest != NULL ? rest : lines;
    if (*lines == '\0')
        return;
    json_t *news = json_pack("{s:s, s:s, s:s}", "host_id", host_id, "version",
                             member_text(cli, row, "version"), "output", lines);
    if (cli->json && json_dumpf(news, cli->out, JSON_COMPACT) == 0)
        fputc('\n', cli->out);
    else
        print_lines(cli, news);
    json_decref(news);
}

/** Says a gap once, when it begins. @param answered  each host's last row with lines */
static enum cli_exit follow_once(struct cli *cli, struct logs *self, json_t *answered)
{
    json_t *before = self->hosts, *row;
    const char *host_id;
    bool has_new_gap = !self->has_asked;
    /* A silent host mustn't hold up the others' lines. */
    const uint64_t wait_ms = self->has_asked ? FOLLOW_MS : cli_duration_ms(cli, "timeout");
    self->has_asked = true;
    self->hosts = json_object();
    json_object_foreach(before, host_id, row) add_host(self, host_id);
    enum cli_exit exit = collect_answers(cli, self, wait_ms);
    json_object_foreach(self->hosts, host_id, row)
    {
        if (!member_is(cli, row, "state", "answered")) {
            has_new_gap |=
                !member_is(cli, json_object_get(before, host_id), "state", member_text(cli, row, "state"));
            continue;
        }
        print_new_lines(cli, json_object_get(answered, host_id), row);
        json_object_set(answered, host_id, row);
    }
    if (exit == CLI_DONE && has_new_gap && explain_gaps(cli, self) == CLI_FAILED)
        exit = CLI_FAILED;
    json_decref(before);
    return fflush(cli->out) == 0 ? exit : CLI_FAILED;
}

/** Until Ctrl-C. It outlasts nodes that don't answer. */
static enum cli_exit follow_logs(struct cli *cli, struct logs *self)
{
    if (cli_client(cli) == NULL) /* it must not be made in the memory of one round */
        return CLI_USAGE;
    json_t *answered = json_object();
    const struct arena outer = cli->arena;
    enum cli_exit exit;
    do {
        const uint64_t next_ms = clock_monotonic_ms() + FOLLOW_MS;
        arena_init(&cli->arena, CLI_MEMORY_MAX);
        exit = follow_once(cli, self, answered);
        arena_done(&cli->arena);
        const uint64_t now_ms = clock_monotonic_ms();
        if ((exit == CLI_DONE || exit == CLI_UNREACHABLE) && now_ms < next_ms)
            clock_sleep(next_ms - now_ms);
    } while (exit == CLI_DONE || exit == CLI_UNREACHABLE);
    cli->arena = outer;
    json_decref(answered);
    return exit;
}

static enum cli_exit run_logs(struct cli *cli)
{
    if (!name_valid(cli->positional[0]))
        return cli_fail(cli, CLI_USAGE, "give an artifact's name, such as checkout");
    if (cli_value(cli, "host") != NULL && !name_valid(cli_value(cli, "host")))
        return cli_fail(cli, CLI_USAGE, "--host takes one host's name");
    if (cli_on(cli, "run"))
        return run_follow_newest(cli);
    if (cli_number(cli, "lines") == 0 || cli_number(cli, "lines") > LOG_LINES_MAX)
        return cli_fail(cli, CLI_USAGE, "--lines takes 1 to %u; the rest is in worker/log on the host",
                        LOG_LINES_MAX);
    if (cli_on(cli, "follow") && cli_on(cli, "previous"))
        return cli_fail(cli, CLI_USAGE,
                        "the previous worker has stopped, so give either --follow or --previous");
    struct logs self = {.artifact = cli->positional[0],
                        .hosts = json_object(),
                        .lines = cli_on(cli, "follow") ? LOG_LINES_MAX : cli_number(cli, "lines")};
    enum cli_exit exit = choose_hosts(cli, &self);
    if (exit == CLI_DONE && cli_on(cli, "follow"))
        exit = follow_logs(cli, &self);
    if (exit == CLI_DONE)
        exit = collect_answers(cli, &self, cli_duration_ms(cli, "timeout"));
    if (exit == CLI_DONE) {
        print_answers(cli, &self);
        exit = explain_gaps(cli, &self);
    }
    json_decref(self.hosts);
    return exit;
}

static const struct flag with_logs[] = {
    {.name = "host",
     .type = FLAG_WORD,
     .names = NAMES_HOSTS,
     .value = "HOST",
     .help = "only this host; otherwise up to 32, the worst first"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only hosts with these labels"},
    {.name = "lines",
     .type = FLAG_NUMBER,
     .letter = 'n',
     .value = "N",
     .fallback = "20",
     .help = "for each host, up to 200 or 16 KiB"},
    {.name = "follow",
     .type = FLAG_SWITCH,
     .letter = 'f',
     .help = "ask again every two seconds, and print the new lines, until Ctrl-C; as JSON, one object on "
             "each line"},
    {.name = "previous",
     .type = FLAG_SWITCH,
     .help = "the worker that the last release, rollback or restart stopped"},
    {.name = "run",
     .type = FLAG_SWITCH,
     .help = "follow the newest command of `autonomy run` to its end, and exit as that does; needs --host or "
             "--labels"},
    URL_ROW,
    OPERATOR_ROW,
    TIMEOUT_ROW("10s"),
    {0}};

static const struct command logs_row = {
    .path = "logs",
    .summary = "A worker's last lines, straight from its hosts",
    .run = run_logs,
    .sets = {with_logs, with_output_text},
    .positional = "ARTIFACT",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "Needs the right to release it on those hosts, but no quorum. Exits with 9 if an agent is too "
              "old or doesn't answer.",
    .example = "autonomy logs checkout --host web-1 --previous",
    .mcp = {.kind = MCP_LEFT_OUT,
            .why = "a service's users can put text into its output, so a person reads it"},
};

const struct command *const logs_rows[] = {&logs_row, NULL};
