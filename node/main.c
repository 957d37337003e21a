/* autonomyd: reads the arguments; node.c does the work. */
#include <getopt.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/document/document.h"
#include "base/invariant.h"
#include "base/log_queue.h"
#include "base/logger.h"
#include "base/process/portable.h"
#include "base/process/reaper.h"
#include "base/process/signals.h"
#include "base/version.h"
#include "node/membership/bootstrap_check.h"
#include "node/node.h"
#include "node/offline/backup_command.h"
#include "node/offline/defaults.h"
#include "node/offline/enroll_command.h"
#include "node/offline/recover_command.h"
#include "node/retired/stored.h"
#include "node/security/identity.h"
#include "node/split_brain/rejoin.h"
#include "node/state/heap.h"

/* Not fuzzed. Input: a port on the command line */

static const char usage[] =
    "autonomyd: one node of the control plane.\n"
    "\n"
    "Usage:\n"
    "  autonomyd --config FILE\n"
    "      run with this configuration\n"
    "  autonomyd --check-config [--config FILE]\n"
    "      check the configuration, its keys and the age of the data, and print every setting;\n"
    "      the default is AUTONOMY_CONFIG_FILE, or " PACKAGE_CONFIG_FILE "\n"
    "  autonomyd --dev [--port PORT] [--data-dir DIR]\n"
    "      run a single node for development: the API on 127.0.0.1:PORT (7101),\n"
    "      the port for other nodes on PORT+100, the data in DIR (./autonomy-dev)\n"
    "  autonomyd --found --config FILE\n"
    "      create a cluster even though the other nodes of `join` don't answer\n"
    "  autonomyd recover force-quorum --help\n"
    "      when a majority of the voters is lost for good\n"
    "  autonomyd recover skip-entry --help\n"
    "      when every node ends while it applies the same entry of the log\n"
    "  autonomyd recover rejoin --help\n"
    "      give this node's state up and join as a new member, such as after a restore\n"
    "  autonomyd recover confirm-move --help\n"
    "      let this node vote at its new address\n"
    "  autonomyd recover convert --help\n"
    "      convert an older release's data without a member that is gone for good\n"
    "  autonomyd backup --help\n"
    "      list, verify and restore backups while no cluster runs\n"
    "  autonomyd init | join | invite | pin | admin-token --help\n"
    "      set up a cluster with encryption and proven identity\n"
    "  autonomyd --version | --help\n"
    "\n"
    "Examples:\n"
    "  autonomyd --dev &\n"
    "  curl -s http://127.0.0.1:7101/v1/ha/status | jq .\n"
    "\n"
    "  printf 'name: n1\\ndata_dir: /var/lib/autonomy\\nbootstrap: true\\n' >n1.yaml\n"
    "  autonomyd --config n1.yaml\n"
    "\n"
    "Exit codes: 0 stopped as asked; 1 refused to start, and the message says why;\n"
    "2 wrong usage; 3 environment (port in use, data folder in use, disk full);\n"
    "70 failed while running, start it again; 130 stopped at once by a second signal.\n";

#define DEV_PORT     7101u
#define DEV_PORT_MAX (65535u - CONFIG_DEV_WIRE)

struct arguments {
    const char *config, *data_dir;
    bool dev, check, found;
    uint32_t port; /* of --dev; 0: not given */
};

enum option_id {
    OPTION_CONFIG = 256,
    OPTION_DEV,
    OPTION_DATA_DIR,
    OPTION_PORT,
    OPTION_CHECK,
    OPTION_FOUND,
    OPTION_VERSION,
    OPTION_HELP
};

static int wrong_usage(const char *what)
{
    fprintf(stderr, "autonomyd: %s\n\n%s", what, usage);
    return EXIT_USAGE;
}

/** @return -1 to go on, else the exit code */
static int read_arguments(int argc, char **argv, struct arguments *out)
{
    static const struct option options[] = {{"config", required_argument, NULL, OPTION_CONFIG},
                                            {"dev", no_argument, NULL, OPTION_DEV},
                                            {"data-dir", required_argument, NULL, OPTION_DATA_DIR},
                                            {"port", required_argument, NULL, OPTION_PORT},
                                            {"check-config", no_argument, NULL, OPTION_CHECK},
                                            {"found", no_argument, NULL, OPTION_FOUND},
                                            {"version", no_argument, NULL, OPTION_VERSION},
                                            {"help", no_argument, NULL, OPTION_HELP},
                                            {NULL, 0, NULL, 0}};
    uint64_t port;
    int option;
    opterr = 0;
    while ((option = getopt_long(argc, argv, "hv", options, NULL)) != -1) {
        switch (option) {
        case OPTION_CONFIG:
            out->config = optarg;
            break;
        case OPTION_DEV:
            out->dev = true;
            break;
        case OPTION_DATA_DIR:
            out->data_dir = optarg;
            break;
        case OPTION_PORT:
            if (!parse_u64(optarg, DEV_PORT_MAX, &port) || port == 0)
                return wrong_usage("--port takes 1 to 65435");
            out->port = (uint32_t)port;
            break;
        case OPTION_CHECK:
            out->check = true;
            break;
        case OPTION_FOUND:
            out->found = true;
            break;
        case 'v':
        case OPTION_VERSION:
            printf("autonomyd %s (%s)\n", NODE_VERSION, version_commit());
            return EXIT_CLEAN;
        case 'h':
        case OPTION_HELP:
            fputs(usage, stdout);
            return EXIT_CLEAN;
        default:
            return wrong_usage("unknown option, or an option without its value");
        }
    }
    if (optind < argc)
        return wrong_usage("unexpected argument");
    if (out->check && !out->dev)
        out->config = defaults_config_file(out->config);
    if (out->dev == (out->config != NULL))
        return wrong_usage("give either --config FILE or --dev");
    if (out->found && (out->dev || out->check))
        return wrong_usage("--found goes with --config FILE alone");
    if (out->data_dir && !utf8_valid(out->data_dir, strlen(out->data_dir)))
        return wrong_usage("--data-dir: the path must be UTF-8");
    if (out->data_dir && (out->data_dir[0] == '\0' || strlen(out->data_dir) > 1024))
        return wrong_usage("--data-dir takes a path of 1 to 1,024 bytes");
    if ((out->data_dir || out->port > 0) && !out->dev)
        return wrong_usage("--data-dir and --port belong to --dev; with --config they are settings");
    return -1;
}

static void set_log_level(const char *name)
{
    static const char *const names[] = {"error", "warn", "info", "debug"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(names[i], name) == 0)
            logger_level_set((enum logger_level)i);
}

static void complain(const struct error *error)
{
    log_queue_write_last("%sautonomyd: %s", logger_prefix(LOGGER_ERROR), error->message);
}

static void print_config(const char *name, const struct config *config)
{
    struct error error = {0};
    char *text = NULL;
    json_t *json = config_to_json(config);
    printf("%s is valid: node %s, API on %s, wire on %s, data in %s\n", name, config->name,
           config->api_listen, config->wire_listen, config->data_dir);
    if (document_write(json, &text, &error) == ERROR_OK)
        printf("all settings:\n%s", text);
    free(text);
    json_decref(json);
}

static int confirm_founding(const struct config *config)
{
    struct error error = {0};
    if (!config->bootstrap)
        (void)error_set(&error, ERROR_INVALID, "%s has no `bootstrap: true`, so it doesn't create a cluster",
                        config->name);
    else if (bootstrap_check_confirm(config->data_dir, &error) == ERROR_OK)
        printf("confirmed: %s creates a new cluster as soon as it runs, unless it or a node that it reaches "
               "belongs to one\n",
               config->name);
    if (error.code == ERROR_OK)
        return EXIT_CLEAN;
    complain(&error);
    return exit_code_of(error.code);
}

static void plan_memory(const struct config *config)
{
    const uint64_t bytes = config_find_memory_bytes(config);
    const unsigned percent = heap_open(bytes);
    if (percent < 100)
        log_info("node", "smaller caches, to fit the memory limit", "limit_mib=%llu percent=%u",
                 (unsigned long long)(bytes >> 20), percent);
    if (bytes != 0 && bytes < CONFIG_MEMORY_BYTES_MIN)
        log_warn("node", "the memory limit is too low: under load the kernel may kill this node",
                 "limit_mib=%llu needed_mib=%u", (unsigned long long)(bytes >> 20),
                 CONFIG_MEMORY_BYTES_MIN >> 20);
}

static int run_once(struct config *config, struct error *error)
{
    *error = (struct error){0};
    if (config_check_start(config, error) != ERROR_OK || rejoin_prepare(config, error) != ERROR_OK)
        return exit_code_of(error->code);
    struct node *node = node_new(config);
    int code = node_run(node, error);
    node_free(node);
    return code;
}

int main(int argc, char **argv)
{
    struct arguments arguments = {0};
    struct config config = {0};
    struct error error = {0};
    portable_init();
    logger_open();
    invariants_tolerate();
    if (argc > 1 && strcmp(argv[1], "recover") == 0)
        return recover_command_main(argc - 1, argv + 1, node_visit);
    if (argc > 1 && strcmp(argv[1], "backup") == 0)
        return backup_command_main(argc - 1, argv + 1);
    if (argc > 1 && enroll_command_is(argv[1]))
        return enroll_command_main(argc - 1, argv + 1);
    int code = read_arguments(argc, argv, &arguments);
    if (code >= 0)
        return code;
    if (arguments.dev) {
        config_dev(arguments.data_dir ? arguments.data_dir : "autonomy-dev",
                   arguments.port > 0 ? arguments.port : DEV_PORT, &config);
    } else if (config_load(arguments.config, &config, &error) != ERROR_OK) {
        complain(&error);
        return error.code == ERROR_IO ? EXIT_ENVIRONMENT : EXIT_REFUSED;
    }
    if (arguments.check &&
        (config_check_folder(&config, &error) != ERROR_OK || identity_check(&config, &error) != ERROR_OK ||
         stored_check_floor(config.data_dir, &error) != ERROR_OK)) {
        complain(&error);
        config_done(&config);
        return EXIT_REFUSED;
    }
    if (arguments.check) {
        print_config(arguments.dev ? "--dev" : arguments.config, &config);
        config_done(&config);
        return EXIT_CLEAN;
    }
    if (arguments.found) {
        code = confirm_founding(&config);
        config_done(&config);
        return code;
    }
    set_log_level(config.log_level);
    reaper_start();
    signals_watch();
    log_queue_start();
    plan_memory(&config);
    do
        code = run_once(&config, &error);
    while (code == EXIT_AGAIN);
    if (code != EXIT_CLEAN)
        complain(&error);
    config_done(&config);
    return code;
}
