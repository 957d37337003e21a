#include "tools/autonomy/attention/wait.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "tools/autonomy/attention/service_status.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/cli/watch.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/session.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/reach.h"
#include "tools/autonomy/rollout/release.h"
#include "tools/autonomy/rollout/release_compare.h"

/* Not fuzzed. Input: the output of the command itself */

#define REQUEST_MIN_MS 2000u /* even the last look gets time for an answer */
#define REQUEST_MAX_MS 10000u
#define POLL_MS 500u /* a long poll ends after this, since a node's status changes without a log entry */
#define UNHEARD_MS                                                                                           \
    300000u /* without --wait, a release is followed until no node has answered for this long */
#define ASK_PAUSE_MS    20u
#define ANSWER_AGE_MS   60000u /* after which a wait that continues asks its hosts again */
#define SPINNER_COLUMNS 14u

const struct flag with_wait[] = {
    {.name = "wait",
     .type = FLAG_DURATION,
     .optional = true,
     .value = "[DURATION]",
     .fallback = "10m",
     .help = "wait until the hosts have done it, and exit with 8 if a release is rolled back instead, 9 if "
             "it fails, 10 if it is superseded, or 11 after DURATION"},
    {0}};

struct awaited {
    struct awaited *next;
    enum wait_goal goal;
    const char *name;
};

struct wait {
    const char *artifact, *scope; /* of its restart; NULL: the flags name them */
    struct awaited *first;
    const struct awaited *current;
    uint64_t deadline_ms;
    bool was_answered;  /* by any node, if only with a refusal */
    uint64_t asked_ms;  /* when a plan looked finished, and its hosts were first asked; 0: they weren't */
    bool leaves_repair; /* it is enough that a change of settings repairs its first host */
    bool is_repairing;  /* and it has */
    bool is_left;       /* under way, but there is no point in waiting */
    struct release_log log;
    json_t *findings;   /* of a release, for its JSON */
    json_t *remedies;   /* of the last answer; NULL: it had none */
    char message[2048]; /* what the last answer said */
    char trouble[1024]; /* why the last look got no answer; "": it got one */
};

static enum cli_exit note_state(struct cli *cli, enum cli_exit exit, const char *message)
{
    snprintf(cli->wait->message, sizeof cli->wait->message, "%s", message);
    utf8_mend(cli->wait->message);
    return exit;
}

/* --- asking --- */

/* @param out  a new reference, on CLI_DONE only  @return CLI_UNDER_WAY: ask again */
static enum cli_exit ask_cluster(struct cli *cli, const char *path, json_t **out)
{
    struct wait *self = cli->wait;
    struct cluster_answer answer;
    enum cli_exit exit = CLI_UNDER_WAY;
    cluster_client_send(cli->client, "GET", watch_path(cli, path), NULL, &answer);
    cli->watch->index = answer.index;
    self->was_answered |= answer.status != 0;
    self->trouble[0] = '\0';
    if (answer.exit == CLI_DONE && answer.json != NULL) {
        *out = json_incref(answer.json);
        exit = CLI_DONE;
    } else if (strcmp(answer.code, "host_not_found") == 0 && self->current->goal == WAIT_HOST) {
        (void)note_state(cli, exit,
                         arena_printf(&cli->arena, "host %s hasn't enrolled", self->current->name));
    } else if (answer.exit == CLI_DENIED && cli->client->denials > 0) {
        exit = note_state(cli, CLI_UNKNOWN, answer.message);
    } else if (answer.status != 0 && answer.status < 500 && answer.status != 429) {
        exit = cli_call(cli, "GET", path, NULL, out); /* which explains the refusal */
    } else if (!cli->client->stopped) {
        snprintf(self->trouble, sizeof self->trouble, "%s", answer.message);
        utf8_mend(self->trouble);
    }
    cluster_answer_done(&answer);
    return exit;
}

/* --- what an answer means --- */

static enum cli_exit judge_settled(struct cli *cli, const json_t *answer)
{
    const json_t *work = json_object_get(answer, "work");
    const long long silent = json_integer_value(json_object_get(answer, "silent_hosts"));
    const char *text = "";
    for (size_t i = 0; i < json_array_size(work); i++)
        text = arena_printf(&cli->arena, "%s%s%s", text, i > 0 ? "; " : "",
                            json_string_value(json_array_get(work, i)));
    if (!json_is_true(json_object_get(answer, "settled")))
        return note_state(cli, CLI_UNDER_WAY, text);
    return note_state(cli, CLI_DONE,
                      silent == 0 ? "The cluster has settled."
                                  : arena_printf(&cli->arena, "The cluster has settled, but %lld %s silent.",
                                                 silent, silent == 1 ? "host is" : "hosts are"));
}

/* A confirmed read at the node itself shows that it is in contact with the leader, and has applied all changes. */
static enum cli_exit judge_node(struct cli *cli, const json_t *status)
{
    const json_t *members = json_object_get(status, "members");
    const char *name = cli->wait->current->name, *url = "";
    struct cluster_answer answer;
    for (size_t i = 0; i < json_array_size(members); i++)
        if (member_is(cli, json_array_get(members, i), "name", name))
            url = member_text(cli, json_array_get(members, i), "url");
    if (url[0] == '\0')
        return note_state(cli, CLI_UNDER_WAY, arena_printf(&cli->arena, "node %s hasn't joined", name));
    cluster_client_send_to(cli->client, url, "GET", "/v1/settled", NULL, cli->client->timeout_ms, &answer);
    const enum cli_exit exit =
        answer.exit == CLI_DONE
            ? judge_settled(cli, answer.json)
            : note_state(cli, CLI_UNDER_WAY,
                         arena_printf(&cli->arena, "node %s isn't ready: %s", name, answer.message));
    cluster_answer_done(&answer);
    return exit;
}

/* For some minutes after an election or the loss of a node, the cluster can't tell which hosts are silent. */
static bool is_silence_known(struct cli *cli)
{
    struct cluster_answer answer;
    cluster_client_send(cli->client, "GET", "/v1/attention", NULL, &answer);
    const bool is_known = json_is_true(json_object_get(json_object_get(answer.json, "hosts"), "known"));
    cluster_answer_done(&answer);
    return is_known;
}

static enum cli_exit judge_host(struct cli *cli, const json_t *host)
{
    const char *name = cli->wait->current->name;
    json_t *status = NULL;
    if (!json_is_null(json_object_get(host, "silent_since")))
        return note_state(cli, CLI_UNDER_WAY, arena_printf(&cli->arena, "host %s is silent", name));
    if (is_silence_known(cli))
        return CLI_DONE;
    const enum cli_exit exit = ask_cluster(cli, "/v1/ha/status", &status);
    if (exit != CLI_DONE)
        return exit;
    const char *absence = reach_explain_absence(cli, json_object_get(status, "members"), name);
    json_decref(status);
    return absence == NULL ? CLI_DONE : note_state(cli, CLI_UNDER_WAY, absence);
}

static enum cli_exit find_plan_exit(struct cli *cli, const json_t *plan)
{
    const enum wait_goal goal = cli->wait->current->goal;
    if (json_is_null(json_object_get(plan, "outcome")))
        return CLI_UNDER_WAY;
    if (member_is(cli, plan, "outcome", "rolled_back"))
        return goal == WAIT_ROLLBACK ? CLI_DONE : CLI_ROLLED_BACK;
    if (member_is(cli, plan, "outcome", "superseded"))
        return CLI_SUPERSEDED;
    if (goal == WAIT_ROLLBACK) {
        const char *policy = cli_value(cli, "policy");
        const bool may_keep = policy != NULL && strcmp(policy, "keep") == 0;
        return may_keep && member_is(cli, plan, "outcome", "kept") ? CLI_DONE : CLI_HOSTS_FAILED;
    }
    return member_is(cli, plan, goal == WAIT_SKIP ? "condition" : "outcome", "completed") ? CLI_DONE
                                                                                          : CLI_HOSTS_FAILED;
}

/* A plan's records may be old, so the wait asks the hosts before it says that they serve. */
static enum cli_exit confirm_plan_exit(struct cli *cli, const json_t *plan)
{
    struct wait *self = cli->wait;
    const enum cli_exit exit = find_plan_exit(cli, plan);
    if ((exit != CLI_DONE && exit != CLI_ROLLED_BACK) || self->asked_ms != 0)
        return exit;
    self->asked_ms = clock_monotonic_ms();
    return CLI_UNDER_WAY;
}

static enum cli_exit judge_plan(struct cli *cli, const json_t *plan)
{
    const enum cli_exit exit = confirm_plan_exit(cli, plan);
    const char *subject = member_text(cli, plan, "subject"), *detail = member_text(cli, plan, "detail"),
               *hosts = member_text(cli, plan, "awaited");
    if (exit == CLI_SUPERSEDED)
        return note_state(cli, exit,
                          arena_printf(&cli->arena, "%s was superseded by a newer %s.", subject,
                                       cli->for_people ? "release" : "plan"));
    if (json_is_true(json_object_get(plan, "pending")))
        detail = PENDING_TEXT;
    else if (member_is(cli, plan, "condition", "completed"))
        detail =
            member_is(cli, plan, "outcome", "failed") && !*hosts ? "It failed on the remaining hosts." : "";
    const char *text = arena_printf(&cli->arena, "%s %s.%s%s", subject, member_text(cli, plan, "text"),
                                    *detail ? " " : "", detail);
    const bool is_late = exit == CLI_HOSTS_FAILED && (member_is(cli, plan, "condition", "rolling_back") ||
                                                      member_is(cli, plan, "condition", "left_silent") ||
                                                      member_is(cli, plan, "condition", "unconfirmed"));
    const char *label = is_late ? "No answer in time from" : "Not finished:";
    return note_state(cli, exit, *hosts ? arena_printf(&cli->arena, "%s %s %s.", text, label, hosts) : text);
}

static enum cli_exit judge_release(struct cli *cli, const json_t *plan)
{
    const enum cli_exit exit =
        release_show_findings(cli, plan, confirm_plan_exit(cli, plan), &cli->wait->log, cli->wait->findings);
    if (!cli_on(cli, "wait")) {
        cli->wait->deadline_ms = clock_monotonic_ms() + UNHEARD_MS;
        cli->wait->is_left = json_is_string(json_object_get(json_object_get(plan, "guard"), "waits"));
    } else {
        cli->wait->is_left = cli_duration_ms(cli, "wait") == 0; /* one look was asked for */
    }
    release_log_progress(cli, plan, &cli->wait->log);
    return note_state(cli, exit, release_say_state(cli, plan, exit));
}

/* The restart may have completed long ago. Settings that have restarted no host may precede a first installation.
 * @return NULL: a host serves, or the node doesn't say */
static const char *say_outage(struct cli *cli, const json_t *restart)
{
    const char *artifact = member_text(cli, restart, "artifact");
    struct cluster_answer answer;
    cluster_client_send(cli->client, "GET",
                        arena_printf(&cli->arena, "/v1/services/%s", cli_escape(cli, artifact)), NULL,
                        &answer);
    const json_t *hosts = json_object_get(answer.json, "hosts");
    const bool is_early = json_object_get(restart, "settings") != NULL &&
                          member_is(cli, restart, "restarted", "0") &&
                          json_equal(json_object_get(hosts, "changing"), json_object_get(hosts, "total"));
    const char *text = hosts != NULL && service_count_serving(hosts) == 0 && !is_early
                           ? voice_fill(cli, "Now {artifact} {text}.", answer.json)
                           : NULL;
    cluster_answer_done(&answer);
    return text;
}

static bool note_repair(struct cli *cli, const json_t *restart)
{
    cli->wait->is_repairing = cli->wait->leaves_repair && member_is(cli, restart, "is_repair", "true") &&
                              member_is(cli, restart, "phase", "running");
    return cli->wait->is_repairing;
}

static enum cli_exit judge_restart(struct cli *cli, const json_t *restart)
{
    static const char *const lists[][2] = {
        {"failed_hosts", "failed"}, {"skipped_hosts", "was skipped"}, {"current_hosts", "hasn't finished"}};
    const char *restart_id = cli->wait->current->name; /* "": the latest */
    const bool has_settings = json_object_get(restart, "settings") != NULL,
               is_rolled_back = member_is(cli, restart, "settings", "rolled_back");
    if (restart_id[0] != '\0' && (!member_is(cli, restart, "restart_id", restart_id) ||
                                  (member_is(cli, restart, "cause", "for_good") && !is_rolled_back)))
        return note_state(cli, CLI_SUPERSEDED, "The restart was superseded by a newer one.");
    const char *text =
        arena_printf(&cli->arena, "The %s of %s is %s: %s restarted, %s failed, %s skipped.",
                     has_settings ? "change of settings" : "restart", member_text(cli, restart, "artifact"),
                     is_rolled_back ? "rolled back" : member_text(cli, restart, "phase"),
                     member_text(cli, restart, "restarted"), member_text(cli, restart, "failed"),
                     member_text(cli, restart, "skipped"));
    const json_t *failed = json_array_get(json_object_get(restart, "failed_hosts"), 0);
    if (failed == NULL ||
        strstr(member_text(cli, restart, "why_stopped"), member_text(cli, failed, "detail")) == NULL)
        text = arena_printf(&cli->arena, "%s%s", text,
                            voice_fill(cli, "[ The reason: {why_stopped}.]", restart));
    bool is_complete = member_is(cli, restart, "phase", "completed");
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        const json_t *host = json_array_get(json_object_get(restart, lists[i][0]), 0);
        if (host == NULL)
            continue;
        const char *detail = member_text(cli, host, "detail");
        text = arena_printf(&cli->arena, "%s %s %s%s%s.", text, member_text(cli, host, "host_id"),
                            lists[i][1], *detail ? ": " : "", detail);
        is_complete = false;
    }
    if (member_is(cli, restart, "return_phase", "running"))
        return note_state(cli, CLI_UNDER_WAY,
                          arena_printf(&cli->arena, "%s Other hosts are going back.", text));
    if (member_is(cli, restart, "return_phase", "stopped"))
        return note_state(
            cli, CLI_HOSTS_FAILED,
            arena_printf(
                &cli->arena,
                "%s The return of the other hosts has stopped; `autonomy status` says how to continue.",
                text));
    if (is_rolled_back)
        return note_state(cli, CLI_ROLLED_BACK, text);
    if (member_is(cli, restart, "phase", "stopped"))
        text = arena_printf(&cli->arena, "%s %s", text,
                            has_settings ? "`autonomy status` says how to take it back or continue."
                            : member_is(cli, restart, "cause", "for_good") ? "It can't be resumed."
                            : member_is(cli, restart, "cause", "partner")
                                ? "It continues when that partner is back."
                                : voice_fill(cli,
                                             "To continue, once the cause is fixed: autonomy fleet "
                                             "restarts resume {artifact} --reason REASON",
                                             restart));
    if (note_repair(cli, restart))
        return note_state(cli, CLI_DONE,
                          arena_printf(&cli->arena, "%s It has repaired its first host.", text));
    cli->wait->is_left = member_is(cli, restart, "cause", "unproven");
    if (cli->wait->is_left)
        return note_state(cli, CLI_UNDER_WAY, text);
    is_complete |= has_settings && member_is(cli, restart, "phase", "completed") &&
                   member_is(cli, restart, "failed", "0"); /* absent hosts get them later */
    const char *outage = is_complete ? say_outage(cli, restart) : NULL;
    if (outage != NULL)
        return note_state(cli, CLI_HOSTS_FAILED, arena_printf(&cli->arena, "%s %s", text, outage));
    return note_state(cli,
                      member_is(cli, restart, "phase", "running") ? CLI_UNDER_WAY
                      : is_complete                               ? CLI_DONE
                                                                  : CLI_HOSTS_FAILED,
                      text);
}

/* A node of 0.7.0 has one restart for each environment, and refuses a question by id. So that is asked only if another restart answers. */
static void find_own_restart(struct cli *cli, const char *path, json_t **answer)
{
    const char *restart_id = cli->wait->current->name;
    struct cluster_answer own;
    if (restart_id[0] == '\0' || member_is(cli, *answer, "restart_id", restart_id))
        return;
    cluster_client_send(cli->client, "GET", cli_query(cli, path, "restart_id", restart_id), NULL, &own);
    if (member_is(cli, own.json, "restart_id", restart_id)) {
        json_decref(*answer);
        *answer = json_incref(own.json);
    }
    cluster_answer_done(&own);
}

static const struct goal_rule {
    const char *path, *query; /* around the name; NULL: the path has no name */
    enum cli_exit (*judge)(struct cli *cli, const json_t *answer);
    const char *command; /* that shows more */
} rules[] = {
    [WAIT_ROLLOUT] = {"/v1/rollouts/", "?nodes=false", judge_plan, "rollout status --plan-id "},
    [WAIT_SKIP] = {"/v1/rollouts/", "?nodes=false", judge_plan, "rollout status --plan-id "},
    [WAIT_RELEASE] = {"/v1/rollouts/", "?nodes=false", judge_release, "rollout status --plan-id "},
    [WAIT_ROLLBACK] = {"/v1/rollouts/", "?nodes=false", judge_plan, "rollout status --plan-id "},
    [WAIT_RESTART] = {"/v1/restarts/", "", judge_restart, "fleet restarts describe --artifact "},
    [WAIT_NODE] = {"/v1/ha/status", NULL, judge_node, "cluster members list"},
    [WAIT_HOST] = {"/v1/hosts/", "", judge_host, "fleet describe "},
    [WAIT_SETTLED] = {"/v1/settled", NULL, judge_settled, "attention"},
};

static const char *name_resource(struct cli *cli)
{
    const struct awaited *current = cli->wait->current;
    return rules[current->goal].query == NULL
               ? ""
               : cli_escape(cli, current->goal != WAIT_RESTART ? current->name
                                 : cli->wait->artifact != NULL ? cli->wait->artifact
                                                               : cli_value(cli, "artifact"));
}

/* --- waiting --- */

static void show_progress(struct cli *cli)
{
    const uint32_t columns = screen_columns(cli->err);
    const uint32_t room =
        columns > SPINNER_COLUMNS && columns < PROGRESS_TEXT_BYTES ? columns : PROGRESS_TEXT_BYTES;
    const char *text = cli->wait->trouble[0]     ? cli->wait->trouble
                       : cli->wait->log.rows > 0 ? "following"
                                                 : cli->wait->message;
    char *line = arena_printf(&cli->arena, "%.*s", (int)(room - SPINNER_COLUMNS), printable(cli, text));
    utf8_mend(line);
    progress_say(&cli->progress, "%s", line);
    if (cli->progress.terminal == NULL &&
        cli->wait->artifact != NULL) /* a change of settings takes as long as a release */
        release_log_line(cli, text, &cli->wait->log);
}

static const char *spell_question(struct cli *cli)
{
    struct wait *self = cli->wait;
    if (self->asked_ms == 0)
        return "";
    if (clock_monotonic_ms() > self->asked_ms + ANSWER_AGE_MS)
        self->asked_ms = clock_monotonic_ms();
    return arena_printf(&cli->arena, "&asked_ms=%" PRIu64, clock_monotonic_ms() - self->asked_ms);
}

/* Answers take a moment, and cause no log entry. Even a wait whose time is up gets that moment. */
static bool has_just_asked(const struct wait *self)
{
    return self->asked_ms != 0 && clock_monotonic_ms() < self->asked_ms + REQUEST_MIN_MS;
}

static enum cli_exit look_at_goal(struct cli *cli)
{
    const struct goal_rule *rule = &rules[cli->wait->current->goal];
    json_t *answer = NULL;
    const char *path = arena_printf(&cli->arena, "%s%s%s%s", rule->path, name_resource(cli),
                                    rule->query ? rule->query : "", spell_question(cli));
    if (cli->wait->current->goal == WAIT_RESTART)
        path = cli->wait->scope == NULL
                   ? scope_query(cli, path)
                   : cli_query(cli, path, "scope", cli->wait->scope[0] ? cli->wait->scope : NULL);
    enum cli_exit exit = ask_cluster(cli, path, &answer);
    if (exit == CLI_DONE && cli->wait->current->goal == WAIT_RESTART)
        find_own_restart(cli, path, &answer);
    if (exit == CLI_DONE)
        exit = rule->judge(cli, answer);
    json_decref(cli->wait->remedies);
    cli->wait->remedies = json_incref(json_object_get(answer, "remedies"));
    json_decref(answer);
    if (exit == CLI_UNDER_WAY)
        show_progress(cli);
    return exit;
}

static uint64_t choose_request_ms(const struct wait *self)
{
    const char *setting = cli_from_environment("AUTONOMY_TIMEOUT");
    uint64_t request_ms = 0;
    if (setting != NULL && typed_duration_ms(setting, &request_ms) && request_ms > 0)
        return request_ms;
    return clock_monotonic_ms() + REQUEST_MAX_MS < self->deadline_ms ? REQUEST_MAX_MS : REQUEST_MIN_MS;
}

static enum cli_exit await_goal(struct cli *cli)
{
    const uint64_t began_ms = clock_monotonic_ms();
    struct watch watch = {.interval_ms = POLL_MS};
    enum cli_exit exit;
    cli->watch = &watch;
    cli->wait->message[0] = '\0';
    cli->wait->asked_ms = 0;
    for (;;) {
        const uint64_t waited_ms = clock_monotonic_ms() - began_ms;
        watch.timeout_ms = choose_request_ms(cli->wait);
        exit = watch_look(cli, look_at_goal);
        if (cli->wait->trouble[0])
            members_recall(cli->client); /* an earlier look may have found other nodes */
        const bool is_asking = has_just_asked(cli->wait);
        const bool is_over = cli->wait->is_left || clock_monotonic_ms() >= cli->wait->deadline_ms;
        if (exit != CLI_UNDER_WAY || interrupt_seen() || (is_over && !is_asking))
            break;
        const uint64_t pause_ms =
            is_asking ? ASK_PAUSE_MS + clock_monotonic_ms() - cli->wait->asked_ms : waited_ms;
        watch.index = is_asking ? 0 : watch.index;
        clock_sleep(pause_ms < WATCH_PAUSE_MS ? pause_ms : WATCH_PAUSE_MS);
    }
    cli->watch = NULL;
    progress_say(&cli->progress, "%s", "");
    if (exit != CLI_UNDER_WAY)
        return exit;
    return interrupt_seen() ? CLI_INTERRUPTED : cli->wait->was_answered ? CLI_UNDER_WAY : CLI_UNREACHABLE;
}

/* @return NULL: a refusal, which has been explained */
static const char *name_outcome(enum cli_exit exit)
{
    static const char *const names[CLI_INTERRUPTED + 1] = {
        [CLI_DONE] = "done",           [CLI_UNREACHABLE] = "unreachable",
        [CLI_UNKNOWN] = "unknown",     [CLI_ROLLED_BACK] = "rolled_back",
        [CLI_HOSTS_FAILED] = "failed", [CLI_SUPERSEDED] = "superseded",
        [CLI_UNDER_WAY] = "under_way", [CLI_INTERRUPTED] = "interrupted"};
    return names[exit];
}

/* Never the change again: a second undo or restart would be a new one. */
static const char *say_how_to_resume(struct cli *cli)
{
    const enum wait_goal goal = cli->wait->current->goal;
    if (goal == WAIT_NODE || goal == WAIT_HOST || goal == WAIT_SETTLED)
        return cli_repeat(cli, NULL, NULL);
    return arena_printf(&cli->arena, "autonomy wait %s %s", goal == WAIT_RESTART ? "restart" : "plan",
                        name_resource(cli));
}

/* @return the same as JSON, a new reference; NULL after a refusal */
static json_t *report_outcome(struct cli *cli, enum cli_exit exit)
{
    const struct wait *self = cli->wait;
    const char *text = self->message;
    if (name_outcome(exit) == NULL)
        return NULL;
    if (self->trouble[0])
        text =
            arena_printf(&cli->arena, "%s%s%s", self->trouble, *text ? "; the last answer was: " : "", text);
    if (cli->for_people && self->log.rows > 0 &&
        (exit == CLI_DONE || exit == CLI_ROLLED_BACK)) /* below a release's bars */
        voice_verdict(cli, exit == CLI_DONE ? MARK_GOOD : MARK_ROLLED_BACK, text);
    else if (exit == CLI_DONE && !cli->json)
        fprintf(cli->out, "%s\n", printable(cli, text));
    else if (exit != CLI_DONE)
        (void)cli_fail(cli, exit, "%s%s",
                       exit == CLI_UNDER_WAY && !self->is_left ? "timed out; nothing was cancelled: "
                       : exit == CLI_INTERRUPTED               ? "interrupted; nothing was cancelled: "
                       : exit == CLI_UNREACHABLE               ? "no server answered: "
                                                               : "",
                       text);
    hint_list(cli, self->remedies);
    if (exit == CLI_UNKNOWN)
        (void)session_fail_wait(cli, say_how_to_resume(cli));
    else if (exit != CLI_DONE && exit != CLI_UNREACHABLE)
        hint_say(cli, "see the details: autonomy %s%s", rules[self->current->goal].command,
                 name_resource(cli));
    return json_pack("{s:s, s:s}", "outcome", name_outcome(exit), "message", text);
}

/* Stops at the first goal that isn't reached. @param out  see report_outcome() */
static enum cli_exit await_goals(struct cli *cli, uint64_t timeout_ms, json_t **out)
{
    struct wait *self = cli->wait;
    enum cli_exit exit = CLI_DONE;
    CHECK(self->first != NULL, "%s has nothing to wait for", cli->command->path);
    self->deadline_ms = clock_monotonic_ms() + timeout_ms;
    self->was_answered = cli->client->answered_url != NULL;
    cli->client->give_up_ms = POLL_MS; /* the wait repeats a refused request itself, and says why */
    fflush(cli->out);
    interrupt_catch();
    const char *all = ""; /* each plan of an undo counts and names only its own hosts */
    for (const struct awaited *next = self->first; next != NULL && exit == CLI_DONE; next = next->next) {
        self->current = next;
        exit = await_goal(cli);
        all = arena_printf(&cli->arena, "%s%s%s %s: %s", all, *all ? " " : "",
                           cli->for_people ? "Release" : "Plan", next->name, self->message);
    }
    if (exit == CLI_DONE && self->current->goal == WAIT_ROLLBACK && self->current != self->first)
        (void)note_state(cli, exit, all);
    (void)interrupt_release();
    *out = report_outcome(cli, exit);
    json_decref(self->remedies);
    self->remedies = NULL;
    return exit;
}

void wait_add(struct cli *cli, enum wait_goal goal, const char *name)
{
    if (cli->wait == NULL)
        return;
    struct awaited **last = &cli->wait->first;
    while (*last != NULL)
        last = &(*last)->next;
    *last = arena_new(&cli->arena, sizeof **last);
    **last = (struct awaited){.goal = goal, .name = arena_printf(&cli->arena, "%s", name)};
}

/* --- after a change --- */

bool wait_is_asked(const struct cli *cli)
{
    return cli_on(cli, "wait") && command_flag(cli->command, "wait", 0) == with_wait;
}

/* Scripts get one JSON document, so the answer to the change is held back until the outcome is known. */
static enum cli_exit run_for_json(struct cli *cli, json_t **answer)
{
    FILE *out = cli->out;
    char *text = NULL;
    size_t bytes = 0;
    cli->out = open_memstream(&text, &bytes);
    CHECK(cli->out != NULL, "out of memory");
    const enum cli_exit exit = cli->command->run(cli);
    CHECK(fclose(cli->out) == 0, "out of memory");
    cli->out = out;
    *answer = json_loadb(text, bytes, 0, NULL);
    free(text);
    return exit;
}

enum cli_exit wait_after_change(struct cli *cli)
{
    json_t *answer = NULL, *outcome = NULL;
    if (cli_on(cli, "dry-run"))
        return cli_fail(cli, CLI_USAGE, "--dry-run changes nothing, so it doesn't take --wait");
    cli->wait = arena_new(&cli->arena, sizeof *cli->wait);
    enum cli_exit exit = cli->json ? run_for_json(cli, &answer) : cli->command->run(cli);
    if (exit == CLI_DONE && cli->wait->first == NULL)
        exit = cli_fail(cli, CLI_FAILED, "nothing was changed, so there is nothing to wait for");
    if (exit == CLI_DONE) {
        cli->hinted = false;
        exit = await_goals(cli, cli_duration_ms(cli, "wait"), &outcome);
        if (outcome == NULL)
            fputs("the change itself was accepted; only the wait failed\n", cli->err);
    }
    if (answer != NULL) {
        json_object_set(answer, "wait", outcome != NULL ? outcome : json_null());
        json_print(cli, answer);
    }
    json_decref(outcome);
    json_decref(answer);
    return exit;
}

enum cli_exit wait_for_release(struct cli *cli, const char *plan_id, json_t *cautions)
{
    json_t *outcome = NULL;
    cli->wait = arena_new(&cli->arena, sizeof *cli->wait);
    wait_add(cli, WAIT_RELEASE, plan_id);
    cli->wait->findings = json_pack("{s:O*}", "cautions", cautions);
    const enum cli_exit exit =
        await_goals(cli, cli_on(cli, "wait") ? cli_duration_ms(cli, "wait") : UNHEARD_MS, &outcome);
    json_object_set_new(outcome, "plan_id", json_string(plan_id));
    json_object_update_new(outcome, cli->wait->findings);
    if (cli->json && outcome != NULL)
        json_print(cli, outcome);
    json_decref(outcome);
    return exit;
}

enum cli_exit wait_follow_restart(struct cli *cli, const json_t *started, bool *is_repairing,
                                  json_t **outcome)
{
    cli->wait = arena_new(&cli->arena, sizeof *cli->wait);
    cli->wait->artifact = member_text(cli, started, "artifact");
    cli->wait->scope = member_text(cli, started, "scope");
    cli->wait->leaves_repair = is_repairing != NULL;
    wait_add(cli, WAIT_RESTART, member_text(cli, started, "restart_id"));
    const enum cli_exit exit = await_goals(cli, cli_duration_ms(cli, "wait"), outcome);
    json_object_set(*outcome, "change", json_object_get(started, "message"));
    if (is_repairing != NULL)
        *is_repairing = cli->wait->is_repairing;
    return exit;
}

enum cli_exit wait_for_restart(struct cli *cli, const json_t *started)
{
    json_t *outcome = NULL;
    const enum cli_exit exit = wait_follow_restart(cli, started, NULL, &outcome);
    if (cli->json && outcome != NULL)
        json_print(cli, outcome);
    json_decref(outcome);
    return exit;
}

/* --- autonomy wait --- */

static void add_names(struct cli *cli, enum wait_goal goal, const char *list)
{
    json_t *names = cli_split(list != NULL ? list : "");
    for (size_t i = 0; i < json_array_size(names); i++)
        wait_add(cli, goal, json_string_value(json_array_get(names, i)));
    json_decref(names);
}

static enum cli_exit run_wait(struct cli *cli, enum wait_goal goal, const char *name)
{
    json_t *outcome = NULL;
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    cli->wait = arena_new(&cli->arena, sizeof *cli->wait);
    add_names(cli, WAIT_HOST, cli_value(cli, "hosts"));
    add_names(cli, WAIT_NODE, cli_value(cli, "nodes"));
    wait_add(cli, goal, name);
    const enum cli_exit exit = await_goals(cli, cli_duration_ms(cli, "timeout"), &outcome);
    if (cli->json && outcome != NULL)
        json_print(cli, outcome);
    json_decref(outcome);
    return exit;
}

static enum cli_exit run_wait_settled(struct cli *cli)
{
    return run_wait(cli, WAIT_SETTLED, "");
}

static const struct flag with_wait_settled[] = {
    {.name = "nodes",
     .type = FLAG_WORD,
     .names = NAMES_MEMBERS,
     .value = "NODE,NODE",
     .help = "also wait until these nodes have joined, answer and have caught up"},
    {.name = "hosts",
     .type = FLAG_WORD,
     .names = NAMES_HOSTS,
     .value = "HOST,HOST",
     .help = "also wait until these hosts have enrolled, and aren't silent"},
    {0}};

/* AUTONOMY_TIMEOUT is meant for one request, so it doesn't limit a wait. */
static const struct flag with_server_wait[] = {URL_ROW,
                                               OPERATOR_ROW,
                                               {.name = "timeout",
                                                .type = FLAG_DURATION,
                                                .value = "DURATION",
                                                .fallback = "10m",
                                                .help = "how long to wait: 30s, 5m, 2h"},
                                               {0}};

static const struct command wait_settled_row = {
    .path = "wait settled",
    .summary = "Wait until the cluster has finished its work",
    .run = run_wait_settled,
    .sets = {with_wait_settled, with_server_wait, with_output_text},
    .detail =
        "Waits for hosts that are switching or restarting, for changes of members, and for the cluster's own "
        "work. It doesn't wait for approvals, soaks, update windows, silent hosts or missing nodes, and says "
        "nothing about health. Exit codes: 0 settled, 11 still under way, 3 no node ever answered.",
    .example = "autonomy wait settled --nodes n1,n2,n3 --timeout 2m",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it may take minutes; `attention` says whether work is pending"},
};

static enum cli_exit run_wait_plan(struct cli *cli)
{
    return run_wait(cli, WAIT_ROLLOUT, cli_value(cli, "plan-id"));
}

static const struct command wait_plan_row = {
    .path = "wait plan",
    .summary = "Wait until a release has ended on all its hosts",
    .run = run_wait_plan,
    .sets = {with_plan_only, with_server_wait, with_output_text},
    .detail = "Keeps waiting through approvals, pauses and failovers. Exit codes: 0 completed, 8 rolled back "
              "or cancelled, 9 failed on some hosts, 10 superseded, 11 still under way. Interrupting the "
              "command doesn't stop the release.",
    .example = "autonomy wait plan checkout-2.4.1 --timeout 30m",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it may take hours; `rollout plan describe` has the outcome"},
};

static enum cli_exit run_wait_restart(struct cli *cli)
{
    return run_wait(cli, WAIT_RESTART, cli_value(cli, "id") != NULL ? cli_value(cli, "id") : "");
}

static const struct command wait_restart_row = {
    .path = "wait restart",
    .summary = "Wait until an artifact's latest restart has ended",
    .run = run_wait_restart,
    .sets = {with_restart_only, with_server_wait, with_output_text},
    .detail = "Exit codes: 0 every host has restarted, 9 it stopped or skipped hosts, 11 still under way.",
    .example = "autonomy wait restart checkout --timeout 30m",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it may take hours; `fleet restarts describe` has the progress"},
};

const struct command *const wait_rows[] = {&wait_settled_row, &wait_plan_row, &wait_restart_row, NULL};
