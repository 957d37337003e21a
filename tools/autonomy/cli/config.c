#include "tools/autonomy/cli/config.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/disk/file.h"
#include "base/document/document.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/client/logins.h"
#include "tools/autonomy/commands.h"

#define KEY "orchestrator.url" /* the one setting there is; what else the file has stays in it */

static const char *file_path(struct arena *arena)
{
    return logins_path(arena, "config.yaml");
}

/* @param out  a new reference; an empty object when there is no file */
static enum error_code read_settings(struct arena *arena, json_t **out, struct error *error)
{
    const char *path = file_path(arena);
    struct document file = {0};
    if (!path)
        return error_set(error, ERROR_NOT_FOUND, "no home folder: set HOME or XDG_CONFIG_HOME");
    const bool missing = access(path, F_OK) != 0 && errno == ENOENT;
    if (!missing && document_load(path, DOCUMENT_BYTES_MAX, NULL, &file, error) != ERROR_OK)
        return error->code;
    *out = file.json ? json_incref(file.json) : json_object();
    document_done(&file);
    if (json_is_object(*out))
        return ERROR_OK;
    json_decref(*out);
    return error_set(error, ERROR_INVALID, "%s: not a mapping of settings", path);
}

/* @return NULL: it isn't set */
static const char *url_of(struct arena *arena, const json_t *settings)
{
    const char *url = json_string_value(json_object_get(json_object_get(settings, "orchestrator"), "url"));
    return url && *url ? arena_text(arena, url, strlen(url)) : NULL;
}

enum error_code config_url(struct arena *arena, const char **url, struct error *error)
{
    json_t *settings = NULL;
    *url = NULL;
    if (!file_path(arena))
        return ERROR_OK;
    if (read_settings(arena, &settings, error) != ERROR_OK)
        return error->code;
    *url = url_of(arena, settings);
    json_decref(settings);
    return ERROR_OK;
}

static enum cli_exit check_key(struct cli *cli)
{
    if (cli->positional_count == 0 || strcmp(cli->positional[0], KEY) == 0)
        return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "there is no setting \"%s\"; the only one is " KEY, cli->positional[0]);
}

static enum cli_exit failed(struct cli *cli, const struct error *error)
{
    const char *path = file_path(&cli->arena);
    (void)cli_fail(cli, CLI_FAILED, "%s", error->message);
    if (path && access(path, F_OK) == 0)
        hint_say(cli, "correct %s, or move it away and repeat: autonomy config set " KEY " URL", path);
    else
        hint_say(cli, "set HOME to a folder that you can write, or do without settings: export "
                      "AUTONOMY_ORCHESTRATOR_URL=URL");
    return CLI_FAILED;
}

static enum cli_exit run_config_get(struct cli *cli)
{
    struct error error = {0};
    json_t *settings = NULL;
    if (check_key(cli) != CLI_DONE)
        return CLI_USAGE;
    if (read_settings(&cli->arena, &settings, &error) != ERROR_OK)
        return failed(cli, &error);
    const char *url = url_of(&cli->arena, settings);
    json_decref(settings);
    if (cli->positional_count == 0)
        fprintf(cli->out, KEY ": %s\n", url ? url : "-");
    else if (url)
        fprintf(cli->out, "%s\n", url);
    else {
        (void)cli_fail(cli, CLI_FAILED, KEY " isn't set");
        hint_say(cli, "autonomy config set " KEY " URL");
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static const struct flag with_cluster[] = {CLUSTER_ROW, {0}};

static const struct command config_get_row = {
    .path = "config get",
    .summary = "Show your own settings",
    .run = run_config_get,
    .sets = {with_cluster},
    .positional = "[KEY]",
    .positional_max = 1,
    .example = "autonomy config get orchestrator.url",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it is about the person who uses this program"},
};

static enum error_code write_settings(struct arena *arena, const json_t *settings, struct error *error)
{
    const char *path = file_path(arena);
    char *text = NULL;
    if (document_write(settings, &text, error) != ERROR_OK)
        return error->code;
    folder_make(arena, path);
    char *resolved = realpath(path, NULL); /* people link this file to a folder of dotfiles */
    const char *target = resolved ? resolved : path;
    enum error_code code = file_check_replaceable(target, error);
    if (code == ERROR_OK)
        code = file_make(target, span_text(text), 0644, true, error);
    free(resolved);
    free(text);
    return code;
}

enum cli_exit config_check_home(struct cli *cli)
{
    const char *folder = user_folder(&cli->arena, "XDG_CONFIG_HOME", ".config");
    if (folder)
        folder_make(&cli->arena, file_path(&cli->arena));
    if (folder && access(folder, W_OK | X_OK) == 0)
        return CLI_DONE;
    (void)cli_fail(cli, CLI_FAILED, "a login can't be kept here: %s",
                   folder ? arena_printf(&cli->arena, "%s can't be written", folder)
                          : "neither HOME nor XDG_CONFIG_HOME is set");
    hint_say(cli,
             "set HOME to a folder that you can write, or do without a login: export AUTONOMY_TOKEN=TOKEN");
    return CLI_FAILED;
}

enum error_code config_url_save(struct arena *arena, const char *url, struct error *error)
{
    json_t *settings = NULL;
    if (read_settings(arena, &settings, error) != ERROR_OK)
        return error->code;
    json_t *orchestrator = json_object_get(settings, "orchestrator");
    if (!json_is_object(orchestrator)) {
        orchestrator = json_object();
        json_object_set_new(settings, "orchestrator", orchestrator);
    }
    json_object_set_new(orchestrator, "url", json_string(url));
    const enum error_code code = write_settings(arena, settings, error);
    json_decref(settings);
    return code;
}

static enum cli_exit run_config_set(struct cli *cli)
{
    struct error error = {0};
    struct cluster_client probe;
    const char *url = args_fold_word(&cli->arena, cli->positional[1]);
    if (check_key(cli) != CLI_DONE)
        return CLI_USAGE;
    cluster_client_init(&probe, &cli->arena, 0);
    if (cluster_client_add(&probe, url, false, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (probe.url_count == 0)
        return cli_fail(cli, CLI_USAGE, KEY " needs a URL, not \"%s\"", url);
    if (config_url_save(&cli->arena, url, &error) != ERROR_OK)
        return failed(cli, &error);
    if (cli->for_people)
        fprintf(cli->out, "Your default server is now %s\n", url);
    return CLI_DONE;
}

static const struct command config_set_row = {
    .path = "config set",
    .summary = "Save one of your own settings",
    .run = run_config_set,
    .sets = {with_cluster},
    .positional = "KEY VALUE",
    .positional_min = 2,
    .positional_max = 2,
    .example = "autonomy config set orchestrator.url http://127.0.0.1:7101",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it is about the person who uses this program"},
};

const struct command *const config_rows[] = {&config_set_row, &config_get_row, NULL};
