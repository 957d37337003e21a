#include "node/offline/rejoin_command.h"

#include <getopt.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/crypto/authority_folder.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "base/process/exit_code.h"
#include "node/backup/restore.h"
#include "node/config.h"
#include "node/membership/bootstrap_check.h"
#include "node/offline/defaults.h"
#include "node/offline/node_call.h"
#include "node/split_brain/rejoin.h"

static const char usage[] =
    "autonomyd recover rejoin: a node gives its state up and joins as a new member, such as after a\n"
    "restore on another node.\n"
    "\n"
    "Usage, on a host whose autonomyd is stopped, as the user that it runs as:\n"
    "  autonomyd recover rejoin URL --confirm\n"
    "\n" DEFAULTS_CONFIG_HELP "\n"
    "URL is that of a running node of the cluster to join. Log, state and audit trail move into\n"
    "archived-TIME in the data folder; nothing is deleted. The authority's key, backups and the\n"
    "configuration stay. Then start the node.\n"
    "\n"
    "Example:\n"
    "  sudo -u autonomy autonomyd recover rejoin https://n1.example.net:7101 --confirm\n"
    "\n"
    "Exit codes: 0 done; 1 refused, the message says why; 2 wrong usage; 3 environment (data folder\n"
    "held: stop the node; URL doesn't answer).\n";

struct arguments {
    const char *config;
    char url[ADDRESS_BYTES_MAX];
    bool confirm;
};

static int wrong_usage(const char *what)
{
    fprintf(stderr, "autonomyd recover rejoin: %s\n\n%s", what, usage);
    return EXIT_USAGE;
}

/** @return -1 to go on, else the exit code */
static int read_arguments(int argc, char **argv, struct arguments *out)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"confirm", no_argument, NULL, 'y'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option;
    opterr = 0;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (option == 'h') {
            fputs(usage, stdout);
            return EXIT_CLEAN;
        }
        if (option == '?')
            return wrong_usage("unknown option, or an option without its value");
        if (option == 'y')
            out->confirm = true;
        else
            out->config = optarg;
    }
    if (optind + 1 != argc)
        return wrong_usage("the URL of a node is required");
    out->config = defaults_config_file(out->config);
    const char *url = argv[optind];
    size_t length = strlen(url);
    if (length >= sizeof out->url || !utf8_valid(url, length) ||
        (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0))
        return wrong_usage("the URL of a node looks like https://n1.example.net:7101");
    while (url[length - 1] == '/')
        length--;
    snprintf(out->url, sizeof out->url, "%.*s", (int)length, url);
    return -1;
}

/** A state is given up only for a cluster that is there, and that would believe this node. */
static enum error_code check_cluster(const struct config *config, const char *url, struct error *error)
{
    struct authority *authority = NULL;
    json_t *status = NULL;
    if (config_is_secure(config) && authority_load(config->tls_dir, &authority, error) != ERROR_OK)
        return error_prefix(error,
                            "this node lacks the authority, so it needs an invitation (autonomyd invite)");
    const struct client_request request = {.base = url, .path = "/v1/ha/status"};
    const enum error_code code = node_call_as_root(request, authority, config->name, &status, error);
    const char *cluster_id = json_string_value(json_object_get(status, "cluster_id"));
    if (code == ERROR_DENIED && authority)
        (void)error_prefix(error,
                           "if that cluster has another authority by now, copy " AUTHORITY_KEY
                           " from one of its nodes into %.100s first. %.100s says",
                           config->tls_dir, url);
    else if (code != ERROR_OK)
        (void)error_prefix(error, "start the node at %.100s first", url);
    else if (!cluster_id || !cluster_id[0])
        (void)error_set(error, ERROR_CONFLICT, "the node at %s belongs to no cluster yet", url);
    else if (json_is_string(json_object_get(status, "copy")))
        (void)error_set(
            error, ERROR_CONFLICT,
            "the node at %s is a copy to look at, which no node can join: autonomy backup activate", url);
    json_decref(status);
    authority_free(authority);
    return error->code;
}

/** From here on, a start finishes what this command doesn't. */
static enum error_code note_rejoin(const struct config *config, const char *url, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct disk_lock *lock = NULL;
    path_join(path, config->data_dir, "lock");
    if (disk_lock_take(path, &lock, error) != ERROR_OK)
        return error->code;
    if (restore_is_staged(config->data_dir))
        (void)error_set(error, ERROR_CONFLICT, "%s has an unfinished restore; start its node to finish it",
                        config->data_dir);
    else if (check_cluster(config, url, error) == ERROR_OK) {
        bootstrap_check_over(config->data_dir); /* it must not make a cluster of its own */
        (void)!rejoin_ask(config->data_dir, NULL, &url, 1, error);
    }
    disk_lock_release(lock);
    return error->code;
}

static enum error_code set_state_aside(const struct arguments *arguments, struct config *config,
                                       struct error *error)
{
    if (!arguments->confirm)
        return error_set(error, ERROR_CONFLICT,
                         "refused: this node would give its state up; nothing was changed. To continue, add "
                         "--confirm");
    if (config_load(arguments->config, config, error) != ERROR_OK ||
        config_check_user(config, error) != ERROR_OK ||
        note_rejoin(config, arguments->url, error) != ERROR_OK)
        return error->code;
    return rejoin_prepare(config, error) == ERROR_OK
               ? ERROR_OK
               : error_prefix(error,
                              "the next start of the node sets the rest of its state aside, and joins");
}

int rejoin_command_main(int argc, char **argv)
{
    struct arguments arguments = {0};
    struct config config = {0};
    struct error error = {0};
    const int code = read_arguments(argc, argv, &arguments);
    if (code >= 0)
        return code;
    logger_level_set(LOGGER_ERROR);
    const enum error_code result = set_state_aside(&arguments, &config, &error);
    if (result == ERROR_OK)
        printf("The old state of %s is in %s/archived-*. Start the node, and it joins %s.\n", config.name,
               config.data_dir, arguments.url);
    else
        fprintf(stderr, "autonomyd recover rejoin: %s\n", error.message);
    config_done(&config);
    return result == ERROR_OK        ? EXIT_CLEAN
           : result == ERROR_TIMEOUT ? EXIT_ENVIRONMENT
                                     : exit_code_of(result);
}
