#include "node/offline/backup_command.h"

#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/limits.h"
#include "base/logger.h"
#include "base/process/exit_code.h"
#include "fsm/fsm.h"
#include "node/backup/access_today.h"
#include "node/backup/files.h"
#include "node/backup/restore.h"
#include "node/backup/secrets.h"
#include "node/backup/tar.h"
#include "node/config.h"
#include "node/offline/defaults.h"
#include "node/offline/peer_survey.h"
#include "node/state/manifest.h"

#define PATH_ARGUMENT_MAX 1024u /* see PATH_TEXT_BYTES */

#define WITHOUT_KEY                                                                                          \
    "Without the old cluster's authority.key, every host is locked out until it gets a new token file "      \
    "(autonomy fleet add NAME), and people must log in again.\n"

static const char usage[] =
    "autonomyd backup: looks at backups and restores them while no cluster runs.\n"
    "\n"
    "Usage:\n"
    "  autonomyd backup list FOLDER             the backups in it, newest first\n"
    "  autonomyd backup verify BACKUP           reads every byte and every block of one\n"
    "  autonomyd backup restore BACKUP --confirm\n"
    "                                           the node of this configuration, which is stopped, begins a "
    "new\n"
    "                                           cluster from it; what its data folder had is set aside\n"
    "  autonomyd backup restore BACKUP --new-cluster DIR\n"
    "                                           a copy to look at, in a data folder that doesn't exist yet: "
    "it\n"
    "                                           acts on nobody until autonomy backup activate\n"
    "\n"
    "  --reason TEXT    why, for the audit trail\n" DEFAULTS_OPERATOR_HELP DEFAULTS_CONFIG_HELP "\n"
    "BACKUP is the folder that has manifest.json, or a file from `autonomy backup download`; to verify a "
    "file,\n"
    "its state is unpacked in $TMPDIR, or /var/tmp. Restore as the user that autonomyd runs as.\n"
    "Nodes of the old cluster can't take part in the new one: they join it with `autonomyd recover rejoin`.\n"
    "\n"
    "Example:\n"
    "  autonomyd backup verify /var/lib/autonomy/backups/20260102T030405Z-4711\n"
    "\n"
    "Exit codes: 0 done; 1 damaged or refused, the message says why; 2 wrong usage; 3 environment (data "
    "folder\n"
    "held: stop the node; disk full).\n";

struct arguments {
    const char *verb, *path, *config, *new_cluster, *principal, *reason;
    bool confirm;
};

static int wrong_usage(const char *what)
{
    fprintf(stderr, "autonomyd backup: %s\n\n%s", what, usage);
    return EXIT_USAGE;
}

static bool fits(const char *text, size_t bytes_max)
{
    return !text || (strlen(text) <= bytes_max && utf8_valid(text, strlen(text)));
}

/** @return -1 to go on, else the exit code */
static int read_arguments(int argc, char **argv, struct arguments *out)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"new-cluster", required_argument, NULL, 'n'},
                                            {"operator", required_argument, NULL, 'o'},
                                            {"reason", required_argument, NULL, 'r'},
                                            {"confirm", no_argument, NULL, 'y'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    const char **const texts[] = {
        ['c'] = &out->config, ['n'] = &out->new_cluster, ['o'] = &out->principal, ['r'] = &out->reason};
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
            *texts[option] = optarg;
    }
    if (optind + 2 != argc)
        return wrong_usage("give one of list, verify and restore, and a folder or file");
    out->verb = argv[optind];
    out->path = argv[optind + 1];
    if (strlen(out->path) > PATH_ARGUMENT_MAX ||
        (out->new_cluster && strlen(out->new_cluster) > PATH_ARGUMENT_MAX))
        return wrong_usage("a folder's path has at most 1,024 bytes");
    out->principal = defaults_operator(out->principal);
    if (!fits(out->reason, REASON_BYTES_MAX) || !fits(out->principal, PRINCIPAL_BYTES_MAX))
        return wrong_usage("--reason takes UTF-8 text of at most 1,024 bytes, --operator of 256");
    if (!out->principal)
        out->principal = "anonymous";
    return -1;
}

static int fail(const struct error *error)
{
    fprintf(stderr, "autonomyd backup: %s\n", error->message);
    return error->code == ERROR_LOCKED || error->code == ERROR_IO || error->code == ERROR_NO_SPACE ||
                   error->code == ERROR_UNKNOWN
               ? EXIT_ENVIRONMENT
               : EXIT_REFUSED;
}

/* --- downloaded files --- */

static bool is_file(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

/** Unpacks the request's file, if it has one, into the folder that it names as its backup. */
static enum error_code unpack_file(const struct restore_request *request, struct error *error)
{
    if (!request->file)
        return ERROR_OK;
    if (disk_remove(request->backup, error) != ERROR_OK)
        return error->code;
    return mkdir(request->backup, 0700) == 0 ? backup_tar_unpack(request->file, request->backup, error)
                                             : path_error(error, request->backup);
}

static void remove_unpacked(const struct restore_request *request)
{
    struct error ignored = {0};
    if (request->file)
        (void)!disk_remove(request->backup, &ignored); /* or the next restore does */
}

static enum error_code verify_file(const char *file, json_t **manifest, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    struct error ignored = {0};
    const char *parent = getenv("TMPDIR");
    path_join(folder, text_given(parent) && strlen(parent) <= PATH_ARGUMENT_MAX ? parent : "/var/tmp",
              "autonomy-verify-XXXXXX");
    if (!mkdtemp(folder))
        return path_error(error, folder);
    enum error_code code = backup_tar_unpack(file, folder, error);
    if (code == ERROR_OK)
        code = backup_verify(folder, NULL, manifest, error);
    (void)!disk_remove(folder, &ignored);
    return code;
}

static void print_archives(const json_t *manifest)
{
    const size_t lacking = json_array_size(json_object_get(manifest, "lacking_archives"));
    printf("archives: %zu in the file", json_array_size(json_object_get(manifest, "archives")));
    if (lacking > 0)
        printf(", and it lacks %zu that hosts run or would return to; after a restore, autonomy status names "
               "them",
               lacking);
    printf("\n");
}

/* --- list, verify --- */

static const char *text_of(const json_t *manifest, const char *key)
{
    const char *text = json_string_value(json_object_get(manifest, key));
    return text ? text : "-";
}

static void show_one(void *context, const char *backup_id)
{
    const struct arguments *arguments = context;
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    json_t *manifest = NULL;
    path_join(path, arguments->path, backup_id);
    if (backup_read(path, &manifest, &error) == ERROR_OK)
        printf("%s  created %s on %s %s, up to index %" PRIu64 " of cluster %s, %" PRIu64 " bytes\n",
               backup_id, text_of(manifest, "created_at"), text_of(manifest, "node"),
               json_is_true(json_object_get(manifest, "scheduled")) ? "by the schedule" : "on request",
               manifest_u64(manifest, "index"), text_of(manifest, "cluster_id"), manifest_bytes(manifest));
    else
        printf("%s  DAMAGED: %s\n", backup_id, error.message);
    json_decref(manifest);
}

static int list(struct arguments *arguments)
{
    struct error error = {0};
    return backup_list(arguments->path, show_one, arguments, &error) == ERROR_OK ? EXIT_CLEAN : fail(&error);
}

static int verify(struct arguments *arguments)
{
    struct error error = {0};
    json_t *manifest = NULL;
    const bool downloaded = is_file(arguments->path);
    if ((downloaded ? verify_file(arguments->path, &manifest, &error)
                    : backup_verify(arguments->path, NULL, &manifest, &error)) != ERROR_OK)
        return fail(&error);
    printf("%s verified: %zu files, %" PRIu64 " bytes, up to index %" PRIu64 " of cluster %s, checksum %s\n",
           text_of(manifest, "backup_id"), json_array_size(json_object_get(manifest, "files")),
           manifest_bytes(manifest), manifest_u64(manifest, "index"), text_of(manifest, "cluster_id"),
           text_of(manifest, "checksum"));
    if (downloaded)
        print_archives(manifest);
    if (json_is_true(json_object_get(manifest, "needs_authority_key")))
        printf("It lacks the authority's key: to restore it on new machines, you also need "
               "authority.key.\n" WITHOUT_KEY);
    json_decref(manifest);
    return EXIT_CLEAN;
}

/* --- restore --- */

/** Old members that still run would go on as the old cluster, beside the new one. The backup knows them, also
 * when this node's own data doesn't any more. */
static enum error_code refuse_living(const struct config *config, const char *backup, struct error *error)
{
    static struct peer_survey others;
    uv_loop_t loop;
    json_t *manifest = NULL;
    struct fsm *fsm = NULL;
    char state[PATH_TEXT_BYTES];
    path_join(state, backup, BACKUP_STATE);
    if (backup_read(backup, &manifest, error) != ERROR_OK)
        return error->code;
    if (fsm_open_read(state, &fsm, error) != ERROR_OK) {
        json_decref(manifest);
        return error->code;
    }
    struct view *view = view_open(fsm);
    peer_survey_add_recorded(view, 0, &others);
    view_close(view);
    fsm_close(fsm);
    CHECK(uv_loop_init(&loop) == 0, "no loop");
    peer_survey_add_configured(config, &others);
    const enum error_code code =
        peer_survey_ask(&loop, config, text_of(manifest, "cluster_id"), &others, error);
    (void)uv_run(&loop, UV_RUN_DEFAULT); /* what the questions left closes */
    (void)uv_loop_close(&loop);
    json_decref(manifest);
    if (code != ERROR_OK)
        return code;
    for (uint32_t i = 0; i < others.count; i++)
        if (others.members[i].answers)
            return error_set(error, ERROR_CONFLICT,
                             "refused: %s of this backup's cluster runs (%s); the old cluster would go on "
                             "beside the new one. Nothing was changed. Stop all its nodes first, or restore "
                             "into a folder of its own: --new-cluster DIR",
                             others.members[i].name, others.members[i].how);
    return ERROR_OK;
}

/** Into the data folder of a node that is stopped: its lock says so. */
static enum error_code restore_here(const struct restore_request *request, const struct config *config,
                                    uint64_t wall_ms, struct bytes *replaced, json_t **manifest,
                                    struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct disk_lock *lock = NULL;
    struct error later = {0};
    path_join(path, request->data_dir, "lock");
    if (disk_folder_make(request->data_dir, error) != ERROR_OK ||
        disk_lock_take(path, &lock, error) != ERROR_OK)
        return error->code;
    enum error_code code = unpack_file(request, error);
    if (code == ERROR_OK)
        code = refuse_living(config, request->backup, error);
    if (code == ERROR_OK)
        code = restore_stage(request, manifest, error);
    remove_unpacked(request);
    if (code == ERROR_OK && restore_swap(request->data_dir, wall_ms, replaced, &later) != ERROR_OK)
        fprintf(stderr,
                "autonomyd backup: the restore is complete, but not in its place yet; the start of the node "
                "finishes it (%s)\n",
                later.message);
    disk_lock_release(lock);
    return code;
}

static enum error_code restore_copy(const struct restore_request *request, uint64_t wall_ms,
                                    json_t **manifest, struct error *error)
{
    enum error_code code = unpack_file(request, error);
    if (code == ERROR_OK)
        code = restore_beside(request, wall_ms, manifest, error);
    remove_unpacked(request);
    return code;
}

/** Within a node's data folder, which is locked; next to a new one, which mustn't exist yet. */
static void find_unpacked_path(char out[PATH_TEXT_BYTES], const char *data_dir, bool is_new)
{
    size_t length = strlen(data_dir);
    while (length > 1 && data_dir[length - 1] == '/')
        length--;
    (void)text_print(out, PATH_TEXT_BYTES, "%.*s%s" RESTORE_UNPACKED, (int)length, data_dir,
                     is_new ? "" : "/");
}

static void warn_of_tokens(const char *data_dir)
{
    struct error error = {0};
    json_t *note = NULL;
    const bool is_lost = restore_note_read(data_dir, &note, &error) == ERROR_OK && access_today_is_lost(note);
    json_decref(note);
    if (!is_lost)
        return;
    SCOPED_BYTES(tokens, 0);
    puts("Mind: " ACCESS_LOST ".");
    if (access_today_list_tokens(data_dir, &tokens, &error) != ERROR_OK)
        bytes_printf(&tokens, "  see autonomy access token list (%s)\n", error.message);
    if (tokens.length > 0)
        printf("These tokens stay valid, even if they were revoked since the backup:\n%.*s",
               (int)tokens.length, (const char *)tokens.data);
}

/** A backup doesn't name its authority, so a new machine may have another one. */
static void warn_of_authority(const struct config *config)
{
    char log[PATH_TEXT_BYTES];
    path_join(log, config->data_dir, "log");
    if (config_is_secure(config) && !disk_exists(log))
        fputs("Before you start this node, check that it was set up with --authority.\n" WITHOUT_KEY, stdout);
}

static void warn_of_unreadable(const struct config *config)
{
    char store[PATH_TEXT_BYTES];
    SCOPED_BYTES(lines, 0);
    path_join(store, config->data_dir, RESTORE_STORE);
    if (!restore_is_staged(config->data_dir))
        backup_name_unreadable_offline(config, store, &lines);
    if (lines.length > 0)
        printf("Mind:%.*s\n", (int)lines.length, (const char *)lines.data);
}

/** @param config  of the node; NULL: into a new folder */
static int restore_into(const struct arguments *arguments, const struct config *config)
{
    const char *data_dir = config ? config->data_dir : arguments->new_cluster;
    const bool downloaded = is_file(arguments->path);
    char unpacked[PATH_TEXT_BYTES];
    find_unpacked_path(unpacked, data_dir, !config);
    struct restore_request request = {.backup = downloaded ? unpacked : arguments->path,
                                      .file = downloaded ? arguments->path : NULL,
                                      .data_dir = data_dir,
                                      .spare_bytes = config ? config->reserve_bytes : 0,
                                      .principal = arguments->principal,
                                      .reason = arguments->reason};
    struct error error = {0};
    json_t *manifest = NULL;
    uint64_t wall_ms = clock_utc_ms();
    SCOPED_BYTES(replaced, 0);
    if (config)
        warn_of_authority(config);
    enum error_code code = config ? restore_here(&request, config, wall_ms, &replaced, &manifest, &error)
                                  : restore_copy(&request, wall_ms, &manifest, &error);
    if (code == ERROR_OK)
        printf("%s restored into %s, up to index %" PRIu64 "\n", text_of(manifest, "backup_id"), data_dir,
               manifest_u64(manifest, "index"));
    if (code == ERROR_OK && downloaded)
        print_archives(manifest);
    if (code == ERROR_OK && replaced.length > 0)
        printf("the previous data: %.*s\n", (int)replaced.length, (const char *)replaced.data);
    if (code == ERROR_OK && config)
        printf("Start its node, and it creates a new cluster. Then, on the host of each other node, before "
               "you start that:\n"
               "  autonomyd recover rejoin %s --confirm\n"
               "Then run autonomy fleet adopt, even without hosts. Until then, hosts get only new kill "
               "switches, and programs that ask a node get safe values for all flags that a switch covers.\n",
               config->api_advertise_url);
    else if (code == ERROR_OK)
        printf("Start a node with this data_dir: it is a copy to look at, and acts on nobody. If it is the "
               "cluster from now "
               "on: autonomy backup activate --reason REASON\n");
    if (code == ERROR_OK)
        warn_of_tokens(data_dir);
    if (code == ERROR_OK && config)
        warn_of_unreadable(config);
    json_decref(manifest);
    return code == ERROR_OK ? EXIT_CLEAN : fail(&error);
}

static int restore(struct arguments *arguments)
{
    struct config config = {0};
    struct error error = {0};
    if (arguments->config && arguments->new_cluster)
        return wrong_usage("restore takes either --config FILE or --new-cluster DIR");
    if (arguments->new_cluster)
        return restore_into(arguments, NULL);
    if (!arguments->confirm) {
        fprintf(stderr, "autonomyd backup: refused: a restore returns the cluster to the backup; nothing was "
                        "changed. To continue, add --confirm\n");
        return EXIT_REFUSED;
    }
    if (config_load(defaults_config_file(arguments->config), &config, &error) != ERROR_OK)
        return fail(&error);
    int code =
        config_check_user(&config, &error) != ERROR_OK ? fail(&error) : restore_into(arguments, &config);
    config_done(&config);
    return code;
}

int backup_command_main(int argc, char **argv)
{
    static const struct {
        const char *verb;
        int (*run)(struct arguments *arguments);
    } verbs[] = {{"list", list}, {"verify", verify}, {"restore", restore}};
    struct arguments arguments = {0};
    int code = read_arguments(argc, argv, &arguments);
    if (code >= 0)
        return code;
    logger_level_set(LOGGER_WARN);
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strcmp(verbs[i].verb, arguments.verb) == 0)
            return verbs[i].run(&arguments);
    return wrong_usage("the commands are list, verify and restore");
}
