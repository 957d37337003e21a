#include "tools/autonomy/cli/guesses.h"

#include <string.h>

#include "base/bytes.h"
#include "base/schema/spelling.h"
#include "tools/autonomy/cli/hints.h"

#define UNDO "to take its bad version back: autonomy rollout undo @ --reason REASON"
#define LIST "to list its releases: autonomy rollout list --find @"
#define LOGS "for the last lines of sick workers: autonomy status @"
#define FREEZE                                                                                               \
    "autonomy kill-switch define freeze-@ --artifacts @; then: autonomy kill-switch activate freeze-@ "      \
    "--reason "                                                                                              \
    "REASON"

static const struct guess {
    const char *word;
    const char *with_artifact, *alone; /* @ stands for the artifact; NULL: args.c deals with it */
} guesses[] = {
    {"rollback", UNDO, NULL},
    {"revert", UNDO, NULL},
    {"undo", UNDO, NULL},
    {"releases", LIST, NULL},
    {"history", LIST, NULL},
    {"changes", "for its recent changes: autonomy status @",
     "for all recent changes: autonomy audit query --since 1h"},
    {"logs", LOGS, LOGS},
    {"freeze", FREEZE, FREEZE},
};

static const char *fill_advice(struct cli *cli, const char *pattern, const char *artifact)
{
    const char *text = "";
    for (const char *mark; (mark = strchr(pattern, '@')) != NULL; pattern = mark + 1)
        text = arena_printf(&cli->arena, "%s%.*s%s", text, (int)(mark - pattern), pattern, artifact);
    return arena_printf(&cli->arena, "%s%s", text, pattern);
}

bool guess_advise(struct cli *cli)
{
    const char *name = cli->argument_count > 1 && cli->arguments[1][0] != '-' ? cli->arguments[1] : NULL;
    if (cli->argument_count == 0 || (name != NULL && (!name_valid(name) || spelling_near(name, "execute") ||
                                                      spelling_near(name, "preview"))))
        return false; /* the last two are commands of `rollback` */
    for (const struct guess *guess = guesses; guess < guesses + sizeof guesses / sizeof guesses[0]; guess++) {
        const char *advice = name != NULL ? guess->with_artifact : guess->alone;
        if (advice == NULL || strcmp(guess->word, cli->arguments[0]) != 0)
            continue;
        (void)cli_fail(cli, CLI_USAGE, "there is no command \"autonomy %s%s%s\"", guess->word,
                       name ? " " : "", name ? name : "");
        hint_say(cli, "%s", fill_advice(cli, advice, name != NULL ? name : "ARTIFACT"));
        return true;
    }
    return false;
}
