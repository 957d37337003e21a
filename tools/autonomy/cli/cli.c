#include "tools/autonomy/cli/cli.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/autonomy/access/credential.h"
#include "tools/autonomy/attention/attention.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/watch.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/logins.h"
#include "tools/autonomy/client/user_identity.h"
#include "tools/autonomy/rollout/plan_name.h"

static void prepare_output(struct cli *cli)
{
    const struct flag *flag = command_flag(cli->command, "output", 0);
    const char *no_colour = getenv("NO_COLOR");
    const bool has_formats = flag && flag->type == FLAG_CHOICE;
    cli->for_people = isatty(fileno(cli->out)) && !(has_formats && cli_typed(cli, "output"));
    cli->json = has_formats && !cli->for_people && strcmp(cli_value(cli, "output"), "json") == 0;
    cli->columns = screen_columns(cli->out);
    cli->colour = screen_able(cli->out) && !(no_colour && *no_colour);
}

/* Parsing needs to know who asks, so this flag is read before it. */
bool cli_identify(struct cli *cli, struct error *error)
{
    const char *name = cli_from_environment("AUTONOMY_CLUSTER"), *words = "";
    for (uint32_t i = 0; i < cli->argument_count && strcmp(cli->arguments[i], "--") != 0; i++)
        if (strncmp(cli->arguments[i], "--cluster=", strlen("--cluster=")) == 0)
            name = cli->arguments[i] + strlen("--cluster=");
        else if (strcmp(cli->arguments[i], "--cluster") == 0 && i + 1 < cli->argument_count)
            name = cli->arguments[++i];
    (void)args_find_command(cli, &words);
    cli->command = NULL;
    return logins_choose(&cli->arena, name, strcmp(words, "login") == 0 || strcmp(words, "config set") == 0,
                         error) == ERROR_OK &&
           user_identity_load(&cli->arena, error) == ERROR_OK;
}

static enum cli_exit run(struct cli *cli)
{
    bool help = false;
    const char *only = cli->argument_count == 1 ? cli->arguments[0] : "";
    if (strcmp(only, "--help-markdown") == 0 || strcmp(only, "--help-man") == 0) {
        (strcmp(only, "--help-man") == 0 ? man_print : help_markdown)(cli->out);
        return CLI_DONE;
    }
    if (cli->argument_count == 2 && strcmp(cli->arguments[0], "--help-man") == 0) {
        struct error error = {0};
        return man_write(&cli->arena, cli->arguments[1], &error) == ERROR_OK
                   ? CLI_DONE
                   : cli_fail(cli, CLI_FAILED, "%s", error.message);
    }
    if (cli->argument_count >= 3 && strcmp(cli->arguments[0], "--complete") == 0)
        return complete(cli);
    /* autonomy --parse COMMAND...: only says whether the line is right. */
    const bool only_parses = cli->argument_count > 1 && strcmp(cli->arguments[0], "--parse") == 0;
    cli->arguments += only_parses;
    cli->argument_count -= only_parses;
    cli->helps_fully = cli->argument_count >= 2 && strcmp(cli->arguments[0], "help") == 0 &&
                       strcmp(cli->arguments[1], "all") == 0;
    if (cli->helps_fully) {
        cli->arguments++;
        cli->argument_count--;
        cli->arguments[0] = "help";
    }
    if (cli->argument_count > 0 && strcmp(cli->arguments[0], "help") == 0) {
        /* "help rollout plan" is "rollout plan --help" */
        memmove(cli->arguments, cli->arguments + 1, (cli->argument_count - 1) * sizeof *cli->arguments);
        cli->arguments[cli->argument_count - 1] = "--help";
    }
    if (strcmp(only, "--version") == 0 || strcmp(only, "-v") == 0 || strcmp(only, "-V") == 0)
        cli->arguments[0] = "version";
    struct error error = {0};
    const bool asks_help =
        cli->argument_count > 0 && strcmp(cli->arguments[cli->argument_count - 1], "--help") == 0;
    const bool is_known = cli_identify(cli, &error);
    if (!is_known && !asks_help) /* the hint for this failure is --help */
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (cli->argument_count == 0 && attention_greet(cli)) {
        help_first_aid(cli->err); /* more would push the verdict off the screen */
        hint_say(cli, "for more commands: autonomy --help");
        return CLI_USAGE;
    }
    enum cli_exit exit = args_parse(cli, &help);
    if (exit != CLI_DONE || help || only_parses)
        return exit;
    if (!is_known) /* "-- --help" */
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    prepare_output(cli);
    user_identity_warn(user_identity_file(), cli->err);
    progress_init(&cli->progress, cli->err);
    exit = plan_name_resolve(cli);
    if (exit == CLI_DONE)
        exit = cli_typed(cli, "watch") ? watch_run(cli)
               : wait_is_asked(cli)    ? wait_after_change(cli)
                                       : cli->command->run(cli);
    progress_wipe(&cli->progress);
    credential_warn(cli);
    return exit;
}

int cli_run(int argc, char **argv, FILE *out, FILE *err)
{
    struct cli *cli = calloc(1, sizeof *cli);
    if (!cli || argc < 1 || argc > (int)CLI_ARGUMENTS_MAX) {
        free(cli);
        fprintf(err, "autonomy: more than %u arguments\n", CLI_ARGUMENTS_MAX);
        return CLI_USAGE;
    }
    arena_init(&cli->arena, CLI_MEMORY_MAX);
    cli->out = out;
    cli->err = err;
    cli->arguments = arena_new(&cli->arena, (size_t)argc * sizeof *cli->arguments);
    cli->argument_count = args_fold(&cli->arena, (uint32_t)argc - 1, argv + 1, cli->arguments);
    enum cli_exit exit = run(cli);
    hint_default(cli, exit);
    /* A full disk behind `> file` is a failure, not a short file. A reader that has left (`| head`) is none.
     */
    if (fflush(out) != 0 && errno != EPIPE && exit == CLI_DONE) {
        exit = cli_fail(cli, CLI_FAILED, "the output can't be written: %s", strerror(errno));
        hint_say(cli, "free some space there (df -h .), and repeat the command");
    }
    if (cli->client)
        cluster_client_done(cli->client);
    arena_done(&cli->arena);
    free(cli);
    return (int)exit;
}
