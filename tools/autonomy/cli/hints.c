#include "tools/autonomy/cli/hints.h"

#include <ctype.h>
#include <jansson.h>
#include <libgen.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/user_identity.h"
#include "tools/autonomy/flags/flags.h"

#define DESCRIBE "autonomy rollout status --plan-id {plan-id}"
#define RECOVER  "autonomy rollout recover --plan-id {plan-id} --reason {reason} --strategy "
#define CREATE   "to start a new release, see: autonomy release --help"
#define RESET                                                                                                \
    "autonomy kill-switch reset {switch} --reason {reason} --root-cause "                                    \
    "WHAT_IT_WAS"

#define WITHOUT_QUORUM                                                                                       \
    "find the cause: autonomy cluster quorum\nA rollback needs a quorum. These work without one:\n"          \
    "  turn flags off: autonomy kill-switch activate DISABLE_NEW --local --reason {reason}\n"                \
    "  on each host, one at a time: edgectl revert {artifact}"

static const struct {
    const char *code, *next;
} hints[] = {
    /* what the state of the cluster forbids: fsm/result.h */
    {"invalid_field", "correct that field; for its format, see: autonomy help all {command}"},
    {"plan_not_found", "list the releases: autonomy rollout list"},
    {"stage_not_found", "see the release's stages: " DESCRIBE},
    {"plan_exists", "see it: " DESCRIBE "; or choose another --plan-id"},
    {"plan_terminal",
     "to take its version off the hosts, roll it back: " RECOVER "rollback --pace staged; " CREATE},
    {"needs_override", "nothing was changed; see what has happened so far: autonomy status"},
    {"plan_phase", "see its phase: " DESCRIBE},
    {"plan_activated", "hosts already run it; roll it back: " RECOVER "rollback --pace staged"},
    {"stage_phase", "see each stage's phase: " DESCRIBE},
    {"stage_halted", "skip the stage, or roll the release back:\n  " RECOVER "skip_failed\n  " RECOVER
                     "rollback --pace staged"},
    {"gate_not_found", "see the stage's gates: " DESCRIBE},
    {"no_manual_gate", "see what the stage waits for: " DESCRIBE},
    {"node_state", "see what the host reported last: " DESCRIBE},
    {"host_unable", "see the hosts and their agents: autonomy fleet status"},
    {"no_turn", "add --wait, or see what the other hosts are doing: autonomy status"},
    {"preview_stale", "get a new preview: autonomy rollback preview --target {target} --resource {resource}"},
    {"monitor_unsupported", "that answer was stored by an earlier release; repeat the command"},
    {"monitor_not_found", "list the monitors: autonomy rollout monitor list"},
    {"alert_target_not_found", "list them: autonomy alerts targets list"},
    {"alert_rule_not_found", "list them: autonomy alerts rules list"},
    {"policy_not_found", "list them: autonomy artifact policy list"},
    {"monitor_phase", "see what it does: autonomy rollout monitor describe {plan-id}"},
    {"not_orchestrated", "see the manual steps: autonomy rollback preview --target {target}"},
    {"flag_not_found", "list the flags: autonomy flags list"},
    {"flag_type", "see the types: autonomy flags list"},
    {"version_mismatch", "it has changed in the meantime; read it again: autonomy flags get {}"},
    {"use_reset", RESET},
    {"no_reset_asked", RESET},
    {"flag_built_in", "choose another name; the built-in flags: autonomy flags list"},
    {"forbidden", "see what you may do: autonomy whoami"},
    {"credential_not_found", "list them: autonomy access token list"},
    {"break_glass_not_found", "see which uses await review: autonomy cluster status"},
    {"host_not_found", "list the hosts: autonomy fleet list"},
    {"issuer_not_found", "list them: autonomy access issuer list"},
    {"settings_not_found", "see what there is: autonomy settings show {artifact}"},
    {"settings_unchanged", "see what was changed: autonomy settings history {artifact}"},
    {"restart_not_found", "list them: autonomy fleet restarts list"},
    {"restart_phase", "see how far it is: autonomy fleet restarts describe --artifact {artifact}"},
    {"drill_not_found", "list them: autonomy cluster drill --list"},
    {"drill_refused", "for what a drill needs: autonomy cluster drill --help"},
    {"incident_not_found", "list them: autonomy incident list"},
    {"incident_closed",
     "it still takes notes and attachments; see the open ones: autonomy incident list --state open"},
    {"host_name_taken", "give each host a `name` of its own in edged.yaml"},
    {"unknown_body", "send the whole request, with an empty `repeats`"},
    {"last_admin", "autonomy access assign WHO --role admin --reason {reason}"},
    {"flag_in_use", "see which kill switch uses it: autonomy kill-switch list"},
    {"kill_switch_not_found", "list them: autonomy kill-switch list"},
    {"kill_switch_active", "see since when and why: autonomy kill-switch list"},
    {"kill_switch_inactive", "its flags already have their set values: autonomy flags list"},
    {"approver_is_actor", "ask a second person to run: autonomy kill-switch approve {switch}"},
    {"unhealthy", "wait for 15 minutes without an unhealthy check, or add --force"},
    {"records_pruned", "start again from the beginning: the remaining records are complete"},
    {"request_reused", "remove --request-id, or repeat the command exactly as before"},
    {"not_stored", "repeat the command until it succeeds, ideally at a node with a working disk; until then, "
                   "restart no node"},
    {"request_too_old", "look for the request id in the audit trail: autonomy audit query --output json"},
    {"requests_full", "repeat the command without --request-id; the audit trail shows who sends so many "
                      "changes: autonomy audit query"},
    {"member_not_found", "list the members: autonomy cluster members list"},
    {"member_name_taken", "give the node another `name` in its configuration, or remove the old one: "
                          "autonomy cluster members remove NAME --reason {reason}"},
    {"member_removed", "start that node with an empty data folder, and it joins as a new member"},
    {"backup_not_found",
     "list the backups: autonomy backup list; or on a node: autonomyd backup list FOLDER"},
    {"has_members", "follow these steps: {docs}/runbooks/backup-restore.md"},
    {"backup_damaged", "choose another backup: autonomy backup list"},
    {"backup_dir_missing",
     "create the folder on that node, and repeat the command; more: {docs}/runbooks/backup-restore.md"},
    {"folder_not_writable", "make it writable for the user that runs autonomyd, and allow it in systemd "
                            "(ReadWritePaths=): {docs}/runbooks/backup-restore.md"},
    {"member_change_open", "wait until the other change has ended: autonomy cluster members list --watch"},
    {"member_change_refused",
     "see which member is unreachable: autonomy cluster members list; --dry-run shows what would happen"},
    {"term_stale", "the leader has changed; repeat the command"},
    {"too_many", "end or delete what you no longer need; the limits: {docs}/reference/rollouts.md"},
    {"recovery_open", "wait until it has ended: autonomy audit query --event-type ha.split_brain.recovered"},
    {"failover_open", "wait until it has ended: autonomy cluster status --watch"},
    {"action_not_found", "see who leads: autonomy cluster status"},
    {"level_too_low",
     "install the newer version on that node; the level of each member: autonomy cluster upgrade status"},
    {"not_rehearsed", "autonomy cluster upgrade rehearse"},
    {"no_backup", "autonomy backup create --reason {reason}"},
    {"level_not_reached",
     "once every node runs the new version: autonomy cluster upgrade finish --reason {reason}"},

    /* what a node says by itself */
    {"malformed", "the node doesn't understand the request; compare the versions: autonomy version --server"},
    {"invalid_header", "use printable characters only in --operator and --request-id"},
    {"unproven", "log in with your token, or add --sso: autonomy login URL"},
    {"other_identity", "a token acts only for its owner: use the right one, and leave --operator out"},
    {"https_required", "begin the URL with https://"},
    {"denied", "see who you are to the cluster: autonomy whoami"},
    {"route_not_found",
     "the node may be older than this program; compare the versions: autonomy version --server"},
    {"not_found", "check the name; more: autonomy {command} --help"},
    {"method_not_allowed",
     "the node may be older than this program; compare the versions: autonomy version --server"},
    {"uri_too_long", "use shorter names or fewer filters"},
    {"unsupported_media_type", "compare the versions: autonomy version --server"},
    {"unknown_coding", "compare the versions: autonomy version --server"},
    {"range_not_satisfiable", "compare the versions: autonomy version --server"},
    {"too_big", "split the change: one has at most 64 KiB"},
    {"conflict",
     "see the current state: autonomy cluster status; or repeat the command without --request-id"},
    {"exists", "choose another name, or move the existing one away"},
    {"locked", "wait until the other process is done, and repeat the command"},
    {"nothing_to_recover", "check what each node reports: autonomy cluster split-brain detect"},
    {"recovery_failed", "see the remaining steps: autonomy cluster split-brain recover --strategy "
                        "manual-reconcile --reason {reason}"},
    {"node_silent",
     "start the node, and check its URL: autonomy cluster members list; a backup can also be read "
     "on that node: autonomyd backup --help"},
    {"two_clusters",
     "compare both clusters (autonomy cluster status), and stop the one that was created by mistake"},
    {"member_leads", "hand leadership over first: autonomy cluster failover --reason {reason}"},
    {"not_adopted", "see what the hosts have kept: autonomy fleet adopt --dry-run"},
    {"rehearsal_failed",
     "don't migrate. The leader's log has the details; report them with: autonomy support-bundle generate"},
    {"failover_refused", "see which node leads, lags or is unreachable: autonomy top"},
    {"failover_failed",
     "the leader stays; find the cause (autonomy cluster status), then repeat the command"},
    {"busy", "repeat the command in a moment; to see whether the cluster is overloaded: autonomy top"},
    {"not_leader",
     "an election may be under way; repeat the command. For the cause: autonomy cluster quorum"},
    {"unavailable", "find the cause: autonomy cluster quorum; see which nodes answer: autonomy top"},
    {"closed", "that node is stopping; use another one: --orchestrator-url"},
    {"unknown", "repeat the command with the same --request-id"},
    {"timeout", "allow more time (--timeout 30s); for the cause: autonomy cluster quorum"},
    {"io", "that node's disk is failing; use another node: --orchestrator-url"},
    {"corrupt", "that node's data is damaged; use another node: --orchestrator-url"},
    {"no_space", "free space on the leader's disk; writes resume automatically"},
};

const char *hint_find(const char *code)
{
    for (size_t i = 0; i < sizeof hints / sizeof hints[0]; i++)
        if (strcmp(hints[i].code, code) == 0)
            return hints[i].next;
    return NULL;
}

/* Installed, they are beside the program: /usr/bin and /usr/share. In a checkout they are where it begins. */
static const char *docs_folder(struct arena *arena)
{
    char program[PATH_MAX];
    const ssize_t length = readlink("/proc/self/exe", program, sizeof program - 1);
    if (length <= 0)
        return "docs";
    program[length] = '\0';
    const char *folder = arena_printf(arena, "%s/../share/doc/autonomy/docs", dirname(program));
    char *installed = realpath(folder, NULL);
    folder = installed ? arena_text(arena, installed, strlen(installed)) : "docs";
    free(installed);
    return folder;
}

/* The plan that the command is about, however it was named. @return NULL: none was */
static const char *named_plan(struct cli *cli)
{
    const char *target = cli_value(cli, "target"), *resource = cli_value(cli, "resource");
    if (target && resource && strncmp(target, "rollout_", 8) == 0)
        return arena_text(&cli->arena, resource, strcspn(resource, "/"));
    if (cli->command->names == NAMES_PLANS && cli->positional_count > 0)
        return cli->positional[0];
    return cli_value(cli, "plan-id");
}

/* @return NULL: the command line doesn't say */
static const char *typed_value(struct cli *cli, const char *name)
{
    const char *word = cli->positional_count > 0 ? cli->positional[0] : NULL;
    if (strcmp(name, "plan-id") == 0)
        return named_plan(cli);
    if (strcmp(name, "artifact") == 0 && strcmp(cli->command->path, "rollout undo") == 0)
        return word;
    if (strcmp(name, "switch") == 0)
        return cli->command->names == NAMES_SWITCHES ? word : NULL;
    if (!*name)
        return word ? arena_text(&cli->arena, word, strcspn(word, "=")) : NULL;
    return cli_value(cli, name);
}

/* What stands for {name}: what was typed, or the name in capitals. */
static const char *value_of(struct cli *cli, const char *name)
{
    if (strcmp(name, "docs") == 0)
        return docs_folder(&cli->arena);
    if (strcmp(name, "command") == 0)
        return cli->command ? command_name(cli->command) : "";
    const char *value = cli->command ? typed_value(cli, name) : NULL;
    if (value && *value)
        return cli_quoted(cli, value);
    char *capitals = arena_printf(&cli->arena, "%s", *name ? name : "key");
    for (char *at = capitals; *at; at++)
        *at = (char)(*at == '-' ? '_' : toupper((unsigned char)*at));
    return capitals;
}

static bool sets_disable_new(const char *change)
{
    static const char key[] = "DISABLE_NEW=";
    return strncmp(change, key, strlen(key)) == 0 &&
           (strcmp(change + strlen(key), "1") == 0 || json_is_true(flag_truth(change + strlen(key))));
}

/* @return the kill switch that `flags set` activates; NULL: none */
static const char *switch_activated(const struct cli *cli)
{
    const char *path = cli->command ? cli->command->path : "";
    for (uint32_t i = 0; i < cli->positional_count && strcmp(path, "flags set") == 0; i++)
        if (sets_disable_new(cli->positional[i]))
            return "DISABLE_NEW";
    return NULL;
}

static const char *hint_activate_locally(struct cli *cli)
{
    static const char *const kept[] = {"reason", "orchestrator-url", "cluster", "operator"};
    const char *words[4 + 2 * sizeof kept / sizeof kept[0]] = {"kill-switch", "activate",
                                                               switch_activated(cli), "--local"};
    if (words[2] == NULL)
        return NULL;
    const char **typed = cli->arguments;
    const uint32_t typed_count = cli->argument_count;
    cli->arguments = words; /* cli_repeat() quotes them for a shell */
    cli->argument_count = 4;
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        if (cli_typed(cli, kept[i]) == NULL)
            continue;
        words[cli->argument_count++] = arena_printf(&cli->arena, "--%s", kept[i]);
        words[cli->argument_count++] = cli_typed(cli, kept[i]);
    }
    const char *line = cli_repeat(cli, NULL, NULL);
    cli->arguments = typed;
    cli->argument_count = typed_count;
    return line;
}

static bool lacks_quorum(const char *code)
{
    return strcmp(code, "unavailable") == 0 || strcmp(code, "not_leader") == 0 ||
           strcmp(code, "timeout") == 0;
}

static bool asks_for_rollback(struct cli *cli)
{
    const char *path = cli->command ? cli->command->path : "",
               *strategy = cli->command ? cli_value(cli, "strategy") : NULL;
    return strategy ? strcmp(strategy, "rollback") == 0
                    : strcmp(path, "rollout undo") == 0 || strcmp(path, "rollback execute") == 0;
}

const char *hint_text(struct cli *cli, const char *code)
{
    const char *at = hint_find(code), *local = lacks_quorum(code) ? hint_activate_locally(cli) : NULL;
    if (local != NULL)
        return local;
    if (!at)
        return NULL;
    if (lacks_quorum(code) && asks_for_rollback(cli))
        at = WITHOUT_QUORUM;
    if (strcmp(code, "invalid_field") == 0 && cli->command && strcmp(cli->command->path, "release") == 0)
        return "see its options: autonomy help all release"; /* most of its refusals are about earlier plans */
    if (strcmp(code, "not_found") == 0 && cli->command && strcmp(cli->command->path, "attention") == 0)
        return "list the artifacts: autonomy fleet status";
    if (strcmp(code, "plan_terminal") == 0 && cli->command &&
        strcmp(cli->command->path, "rollout plan pause") == 0)
        at = arena_printf(&cli->arena, "%s\nA rollback can be paused only while it is under way.", at);
    if (strcmp(code, "plan_terminal") == 0 && asks_for_rollback(cli))
        return CREATE;
    if (strstr(at, "{plan-id}") && cli->command && !named_plan(cli))
        return "find the release, and its phase: autonomy rollout list";
    SCOPED_BYTES(out, 0);
    while (*at) {
        size_t plain = strcspn(at, "{");
        bytes_append(&out, at, plain);
        at += plain;
        if (*at == '{') {
            size_t length = strcspn(at, "}");
            bytes_append_text(&out, value_of(cli, arena_text(&cli->arena, at + 1, length - 1)));
            at += length + 1;
        }
    }
    return arena_text(&cli->arena, (const char *)out.data, out.length);
}

/* --- commands in a hint --- */

#define PROGRAM "autonomy "

/* @return NULL: no command begins here */
static const struct command *command_at(const char *text)
{
    size_t length;
    return strncmp(text, PROGRAM, strlen(PROGRAM)) == 0 ? command_find(text + strlen(PROGRAM), &length)
                                                        : NULL;
}

/* Values are quoted as cli_quoted() does it. */
static size_t command_length(const char *text)
{
    size_t length = 0;
    for (bool quoted = false; text[length] && (quoted || !strchr(";)\n", text[length])); length++) {
        if (!quoted && text[length] == '\\' && text[length + 1])
            length++;
        else if (text[length] == '\'')
            quoted = !quoted;
    }
    return length;
}

static bool lacks_flag(struct cli *cli, const struct command *command, const char *line, const char *name)
{
    const struct flag *flag = command_flag(command, name, 0);
    const char *also = flag ? command_flag_also(command, flag) : NULL;
    return flag && !(also && strstr(line, arena_printf(&cli->arena, " --%s", also))) &&
           !strstr(line, arena_printf(&cli->arena, " --%s", name));
}

/* Without the flags that were typed it would ask another cluster, or be refused for want of a name. */
static void print_command(struct cli *cli, const struct command *command, const char *line)
{
    const char *url = cli->url ? cli->url : cli_typed(cli, "orchestrator-url"),
               *who = cli_typed(cli, "operator");
    fprintf(cli->err, PROGRAM "%s", command_respell(cli, line + strlen(PROGRAM)));
    if (strstr(line, " --help") || strstr(line, " -- "))
        return;
    if (url && lacks_flag(cli, command, line, "orchestrator-url"))
        fprintf(cli->err, " --orchestrator-url %s", cli_quoted(cli, url));
    if (cli_typed(cli, "cluster") && lacks_flag(cli, command, line, "cluster"))
        fprintf(cli->err, " --cluster %s", cli_quoted(cli, cli_typed(cli, "cluster")));
    if (!who && command->needs_operator && !cli_from_environment("AUTONOMY_OPERATOR"))
        who = "ID";
    if (who && !user_identity_is_proven(NULL) && lacks_flag(cli, command, line, "operator"))
        fprintf(cli->err, " --operator %s", cli_quoted(cli, who));
}

void hint_say(struct cli *cli, const char *format, ...)
{
    va_list arguments;
    char *text = NULL;
    va_start(arguments, format);
    CHECK(vasprintf(&text, format, arguments) >= 0, "out of memory");
    va_end(arguments);
    fputs("next: ", cli->err);
    for (const char *at = text; *at;) {
        const struct command *command = command_at(at);
        const size_t length = command ? command_length(at) : 1;
        if (command)
            print_command(cli, command, arena_text(&cli->arena, at, length));
        else
            fputc(*at, cli->err);
        at += length;
    }
    fputc('\n', cli->err);
    free(text);
    cli->hinted = true;
}

void hint_list(struct cli *cli, const json_t *remedies)
{
    for (size_t i = 0; i < json_array_size(remedies); i++)
        if (json_is_string(json_array_get(remedies, i)))
            hint_say(cli, "%s", printable(cli, json_string_value(json_array_get(remedies, i))));
}

void hint_default(struct cli *cli, enum cli_exit exit)
{
    const char *path = cli->command ? command_name(cli->command) : "";
    if (cli->hinted)
        return;
    switch (exit) {
    case CLI_USAGE:
        hint_say(cli, "for usage: autonomy %s%s--help", path, *path ? " " : "");
        break;
    case CLI_FAILED:
        hint_say(cli, "check the cluster: autonomy cluster status; for usage: autonomy %s --help", path);
        break;
    case CLI_UNREACHABLE:
        hint_say(cli, "use another node: --orchestrator-url, or set AUTONOMY_ORCHESTRATOR_FALLBACK_URLS");
        break;
    case CLI_DENIED:
        hint_say(cli, strcmp(path, "login") == 0 ? "for usage: autonomy login --help"
                                                 : "see who you are to the cluster: autonomy whoami");
        break;
    case CLI_INTERRUPTED:
        hint_say(cli, "there is nothing to clean up; to continue, repeat the command");
        break;
    case CLI_POSSIBLE:
    case CLI_DETECTED:
        hint_say(cli, "how to read this, and what to do: %s/runbooks/split-brain.md",
                 docs_folder(&cli->arena));
        break;
    case CLI_DRILL_FAILED:
    case CLI_DRILL_STOPPED:
        hint_say(cli, "see how the cluster is now: autonomy status");
        break;
    case CLI_DONE:
    case CLI_ROLLED_BACK: /* a wait names its own next step */
    case CLI_HOSTS_FAILED:
    case CLI_SUPERSEDED:
    case CLI_UNDER_WAY:
    case CLI_UNKNOWN: /* says the command to repeat */
        break;
    }
}
