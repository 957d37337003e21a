#include "tools/autonomy/cli/guesses.h"

#include <string.h>

#include "base/bytes.h"
#include "base/schema/spelling.h"
#include "tools/autonomy/cli/daily.h"
#include "tools/autonomy/cli/hints.h"

#define TYPED_WORDS_MAX 2u
#define SUGGESTIONS_MAX 4u

#define UNDO    "to take a bad version back: autonomy rollout undo @ --reason REASON"
#define PAUSE   "to hold a release where it is: autonomy rollout pause @"
#define RELEASE "to release a version: autonomy release FILE"
#define RESTART "to restart its workers in turn: autonomy fleet restart @ --reason REASON"
#define REMOVE  "to take an artifact off its hosts: autonomy release @ --remove --reason REASON"
#define OR      "\n      "

/* What users of kubectl, systemctl and nomad type. The longest match counts. */
static const struct meaning {
    const char *typed;   /* alternatives, separated by | */
    const char *subject; /* stands for @ if no name follows */
    const char *advice;
} meanings[] = {
    {"apply|create|install|push|update|set image|job run|rollout apply|rollout start|rollout "
     "deploy",
     "", RELEASE},
    {"upgrade", "", RELEASE OR "to upgrade the nodes: autonomy cluster upgrade --help"},
    {"diff|plan|job plan", "", "to preview a release: autonomy release FILE --dry-run"},
    {"rollback|revert|undo|back|job revert|rollout revert|rollout back", "ARTIFACT", UNDO},
    {"abort|cancel|halt|rollout abort|rollout stop|deployment fail", "ARTIFACT",
     UNDO OR PAUSE OR "if no host runs it yet: autonomy rollout cancel @"},
    {"kill|job stop", "ARTIFACT",
     "to stop its workers: autonomy stop @ --labels KEY=VALUE --reason REASON" OR PAUSE OR UNDO OR REMOVE},
    {"delete|remove|rm|uninstall", "ARTIFACT", REMOVE},
    {"promote|rollout promote|job promote|deployment promote", "ARTIFACT",
     "to take a version to production: autonomy release @ --version VERSION --labels KEY=VALUE,..." OR
     "to pass a stage that waits for you: autonomy rollout approve @ STAGE --reason REASON"},
    {"unpause|rollout unpause|rollout continue", "ARTIFACT", "to continue: autonomy rollout resume @"},
    {"restart|reload|rollout restart|job restart|alloc restart|delete pod", "ARTIFACT", RESTART},
    {"scale|job scale", "",
     "each host runs one worker; to choose the hosts: autonomy release FILE --labels KEY=VALUE"},
    {"get|describe|show|inspect|is-active|health", "ARTIFACT",
     "for an artifact: autonomy status @" OR "for a host: autonomy fleet describe HOST"},
    {"secret|secrets|env|create secret|get secrets|set env", "ARTIFACT",
     "to set one: autonomy settings set @ --secret NAME --reason REASON" OR
     "to list them: autonomy settings show @"},
    {"get nodes|get node|node status|node list", "",
     "for the hosts that run your software: autonomy fleet list" OR
     "for the cluster's own nodes: autonomy cluster members list"},
    {"drain|cordon|node drain|maintenance|fleet cordon", "HOST",
     "to take a host out: autonomy fleet drain @ --wait --reason REASON"},
    {"undrain|uncordon|fleet uncordon", "HOST",
     "to bring a host back: autonomy fleet undrain @ --wait --reason REASON"},
    {"describe node", "HOST", "for a host: autonomy fleet describe @"},
    {"delete node|delete host|fleet delete|fleet rm", "HOST",
     "to forget a host: autonomy fleet remove @ --reason REASON"},
    {"label|taint", "HOST", "to label a host: autonomy fleet label @ KEY=VALUE --reason REASON"},
    {"exec|ssh|attach|alloc exec", "ARTIFACT",
     "to run a command that its manifest names: autonomy run @ COMMAND --host HOST --reason REASON" OR
     "no command opens a shell on a host; use ssh, and edgectl there"},
    {"log|journal|tail|alloc logs", "ARTIFACT", "for the last lines of its workers: autonomy logs @"},
    {"changes", "ARTIFACT",
     "for its recent changes: autonomy status @" OR
     "for all recent changes: autonomy audit query --since 1h"},
    {"freeze", "ARTIFACT",
     "autonomy kill-switch define freeze-@ --artifacts @; then: autonomy kill-switch activate freeze-@ "
     "--reason REASON"},
    {"disable", "",
     "to force flags to their safe values: autonomy kill-switch activate NAME --reason REASON"},
    {"enable", "", "to change a flag: autonomy flags release KEY=VALUE --reason REASON"},
    {"unfreeze|kill-switch deactivate|kill-switch off", "",
     "to end a kill switch: autonomy kill-switch reset --help"},
    {"leader|quorum|members", "", "for the nodes and their leader: autonomy cluster status"},
    /* Spellings that are gone, and that a runbook may still have. */
    {"rbac", "", "for roles, tokens and break-glass: autonomy access --help"},
    {"monitor", "", "for health monitors: autonomy rollout monitor --help"},
    {"ha members|ha check|ha drill|ha probe", "", "it is in another group: autonomy cluster --help"},
    {"ha level", "", "to show or raise the level: autonomy cluster upgrade --help"},
};

static bool is_plain_word(const struct cli *cli, uint32_t at)
{
    return at < cli->argument_count && cli->arguments[at][0] != '-';
}

/* "deployment web", "deployment/web" and "web.service" all name web. @return NULL: no name follows */
static const char *find_name(struct cli *cli, uint32_t at)
{
    if (is_plain_word(cli, at) &&
        args_list_has("deployment deploy pod job service artifact node host set get list show", ' ',
                      cli->arguments[at]))
        at++;
    if (!is_plain_word(cli, at))
        return NULL;
    const char *slash = strchr(cli->arguments[at], '/'), *name = slash ? slash + 1 : cli->arguments[at];
    const char *suffix = strrchr(name, '.');
    if (suffix != NULL && strcmp(suffix, ".service") == 0)
        name = arena_text(&cli->arena, name, (size_t)(suffix - name));
    return name_valid(name) ? name : NULL;
}

static const char *fill_advice(struct cli *cli, const char *pattern, const char *name)
{
    const char *text = "";
    for (const char *mark; (mark = strchr(pattern, '@')) != NULL; pattern = mark + 1)
        text = arena_printf(&cli->arena, "%s%.*s%s", text, (int)(mark - pattern), pattern, name);
    return arena_printf(&cli->arena, "%s%s", text, pattern);
}

/* @return whether the first `count` arguments have a meaning */
static bool advise_by_meaning(struct cli *cli, uint32_t count)
{
    if (count == 0 || count > TYPED_WORDS_MAX || count > cli->argument_count)
        return false;
    const char *typed = count == 1 ? cli->arguments[0]
                                   : arena_printf(&cli->arena, "%s %s", cli->arguments[0], cli->arguments[1]);
    for (size_t i = 0; i < sizeof meanings / sizeof meanings[0]; i++) {
        if (!args_list_has(meanings[i].typed, '|', typed))
            continue;
        const char *name = find_name(cli, count);
        hint_say(cli, "%s", fill_advice(cli, meanings[i].advice, name ? name : meanings[i].subject));
        return true;
    }
    return false;
}

/* The command or group that the line names if arguments[at] is a slip for the next word of `spelling`. @return NULL: none */
static const char *correct_slip(struct cli *cli, const char *group, uint32_t at, const char *spelling)
{
    if (!help_in_group(spelling, group))
        return NULL;
    const char *rest = spelling + strlen(group) + (*group ? 1 : 0), *typed = cli->arguments[at], *words;
    const char *word = arena_text(&cli->arena, rest, strcspn(rest, " "));
    if (strlen(typed) < 3 || spelling_distance(typed, word) > 1) /* two letters make "remove" "recover" */
        return NULL;
    cli->arguments[at] = word;
    (void)args_find_command(cli, &words);
    const struct command *found = cli->command;
    cli->arguments[at] = typed;
    cli->command = NULL;
    return found == NULL ? words : command_name(found->successor ? found->successor : found);
}

/* Commands with one wrong letter, and daily commands that were typed without their group. @return whether there is one */
static bool suggest_commands(struct cli *cli, const char *group, uint32_t at)
{
    const struct command *row;
    const char *shown = "";
    uint32_t count = 0;
    for (uint32_t i = 0; (row = command_row(i)) != NULL && count < SUGGESTIONS_MAX; i++) {
        const char *name = command_name(row), *meant = correct_slip(cli, group, at, name);
        const char *second = correct_slip(cli, group, at, row->path);
        if ((second != NULL &&
             (strcmp(second, name) == 0 || (*group && !meant && help_in_group(row->path, second)))) ||
            (daily_find(row) && help_in_group(name, group) && args_list_has(name, ' ', cli->arguments[at])))
            meant = name;
        if (meant == NULL || args_list_has(shown, '|', meant))
            continue;
        fprintf(cli->err, "  did you mean: autonomy %s?\n", meant);
        shown = arena_printf(&cli->arena, "%s|%s", shown, meant);
        count++;
    }
    return count > 0;
}

void guess_advise(struct cli *cli, const char *group, uint32_t at)
{
    for (uint32_t count = TYPED_WORDS_MAX; count > at; count--)
        if (advise_by_meaning(cli, count))
            return;
    if (suggest_commands(cli, group, at) || !advise_by_meaning(cli, at)) /* as in "rollback checkout" */
        hint_say(cli, "list the commands: autonomy%s%s --help", *group ? " " : "", group);
}
