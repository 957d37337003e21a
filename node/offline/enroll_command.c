#include "node/offline/enroll_command.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crypto/authority_folder.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/package_paths.h"
#include "base/disk/path.h"
#include "base/process/exit_code.h"
#include "base/process/set_up.h"
#include "base/schema/schema.h"
#include "node/config.h"
#include "node/membership/bootstrap_check.h"
#include "node/membership/own_address.h"
#include "node/offline/invitation.h"

/* Not fuzzed. Input: its own arguments */

#define FOLDER_MAX   1024u        /* see PATH_TEXT_BYTES */
#define UNFINISHED   "unfinished" /* in the data folder, while a set-up with --if-needed writes its files */
#define INVITED_MS   3600000ull   /* of an invitation: an hour */
#define FIRST_NODES  2u           /* that init invites: the others of three */
#define DAY_MS       86400000ull
#define ADMIN_MS     900000ull /* of an admin's token: a quarter of an hour */
#define VALID_MAX_MS (30 * DAY_MS)

static const char usage[] =
    "autonomyd init, join, invite, pin, admin-token: who belongs to a cluster with encryption and proven "
    "identity.\n"
    "\n"
    "Usage:\n"
    "  autonomyd init --name NAME --host HOST [--nodes 2] [--for 1h]\n"
    "      on the host of the first node: make the cluster's authority and a configuration with `security: "
    "on`;\n"
    "      print how to log in, and the command for further nodes\n"
    "  autonomyd join --name NAME --host HOST --invitation CODE --pin PIN URL\n"
    "      on the host of a further node: get the authority from the node at URL, and make a configuration\n"
    "  autonomyd invite [--nodes 1] [--for 1h]\n"
    "      on any node: print that command again, with a new invitation\n"
    "  autonomyd invite --end-all [--reason TEXT]\n"
    "      on any node: end all invitations that were made until now\n"
    "  autonomyd pin\n"
    "      on any node: print the pin of the cluster's authority, which is no secret\n"
    "  autonomyd admin-token [--for 15m]\n"
    "      on any node: print a token with which you may do everything for a while, also without a leader:\n"
    "      AUTONOMY_TOKEN=$(sudo autonomyd admin-token) autonomy ...; the trail says admin-token@NODE\n"
    "\n"
    "  --host HOST      the name or address under which the others reach this host\n"
    "  --invitation-file FILE  instead of --invitation, so that it isn't in the shell's history; -: standard "
    "input\n"
    "  --start          with init and join: also enable and start the systemd unit\n"
    "  --if-needed      with init and join: finish an interrupted attempt. If this node is set up already,\n"
    "                   succeed with output that begins with \"unchanged:\"\n"
    "  --nodes N        how many nodes the invitation serves, each of them once\n"
    "  --dir DIR        where the configuration is (default /etc/autonomy)\n"
    "  --data-dir DIR   of the new node (default /var/lib/autonomy)\n"
    "  --api-port PORT  of the new node (default 7101)\n"
    "  --wire-port PORT the same for other nodes (default 7201)\n"
    "  --authority FILE with init: the authority.key of an earlier cluster, instead of a new one: whoever\n"
    "                   believed that one believes this one\n"
    "\n"
    "Whoever has authority.key can make himself a node: it is readable for its owner only. Nothing that is\n"
    "there already is overwritten; an earlier configuration is kept beside the new one.\n"
    "\n"
    "Example:\n"
    "  sudo autonomyd init --name n1 --host 10.0.0.1\n"
    "\n"
    "Exit codes: 0 done; 1 refused, the message says why; 2 wrong usage; 3 environment (disk, network).\n";

struct arguments {
    const char *verb, *dir, *data_dir, *name, *host, *pin, *authority, *valid, *url, *invitation_file;
    const char *nodes, *reason;
    bool end_all, if_needed, start;
    char invitation[AUTHORITY_PERMIT_BYTES];
    uint64_t api_port, wire_port, valid_ms, node_count;
    char tls_dir[PATH_TEXT_BYTES]; /* of the new node */
};

static int wrong_usage(const char *verb, const char *what)
{
    fprintf(stderr, "autonomyd %s: %s\n\n%s", verb, what, usage);
    return EXIT_USAGE;
}

static int fail(const struct arguments *arguments, const struct error *error)
{
    fprintf(stderr, "autonomyd %s: %s\n", arguments->verb, error->message);
    return error->code == ERROR_IO || error->code == ERROR_NO_SPACE || error->code == ERROR_UNAVAILABLE ||
                   error->code == ERROR_TIMEOUT || error->code == ERROR_UNKNOWN
               ? EXIT_ENVIRONMENT
               : EXIT_REFUSED;
}

bool enroll_command_is(const char *verb)
{
    return strcmp(verb, "init") == 0 || strcmp(verb, "join") == 0 || strcmp(verb, "invite") == 0 ||
           strcmp(verb, "pin") == 0 || strcmp(verb, "admin-token") == 0;
}

/** @return -1 to go on, else the exit code */
static int check_inviting(struct arguments *arguments)
{
    const char *verb = arguments->verb, *reason = arguments->reason;
    const bool is_invite = strcmp(verb, "invite") == 0, is_init = strcmp(verb, "init") == 0;
    if (arguments->end_all && (!is_invite || arguments->nodes || arguments->valid))
        return wrong_usage(verb, "--end-all is for invite, without --nodes and --for");
    if (reason &&
        (!arguments->end_all || strlen(reason) > REASON_BYTES_MAX || !utf8_valid(reason, strlen(reason))))
        return wrong_usage(verb, "--reason is for --end-all, and takes UTF-8 text of at most 1,024 bytes");
    if (arguments->nodes && !is_invite && !is_init)
        return wrong_usage(verb, "--nodes is for init and invite");
    arguments->node_count = is_init ? FIRST_NODES : 1;
    if (arguments->nodes &&
        (!parse_u64(arguments->nodes, NODES_MAX, &arguments->node_count) || arguments->node_count == 0))
        return wrong_usage(verb, "--nodes takes a number from 1 to 15");
    return -1;
}

/** @return -1 to go on, else the exit code */
static int check_arguments(struct arguments *arguments)
{
    const char *verb = arguments->verb;
    const bool makes_node = strcmp(verb, "init") == 0 || strcmp(verb, "join") == 0;
    const char *colon = arguments->host ? strchr(arguments->host, ':') : NULL;
    if (strlen(arguments->dir) > FOLDER_MAX || strlen(arguments->data_dir) > FOLDER_MAX)
        return wrong_usage(verb, "a folder's path has at most 1,024 bytes");
    if (makes_node && (!arguments->name || !name_valid(arguments->name)))
        return wrong_usage(
            verb, "--name NAME is required: a letter or digit, then at most 127 of A-Z a-z 0-9 . _ -");
    if (makes_node && (!arguments->host || !arguments->host[0] || strlen(arguments->host) > 200 ||
                       strpbrk(arguments->host, " \t\"'<>/\\{}[]#") != NULL))
        return wrong_usage(verb, "--host HOST is required: a name or an address, without a port");
    if (makes_node && colon && !strchr(colon + 1, ':')) /* an IPv6 address has more of them */
        return wrong_usage(verb, "--host HOST takes no port; see --api-port and --wire-port");
    if (strcmp(verb, "join") == 0 &&
        ((!arguments->invitation[0] && !arguments->invitation_file) || !arguments->pin || !arguments->url))
        return wrong_usage(
            verb, "--invitation, --pin and the URL of a node are required: autonomyd invite prints them");
    if (arguments->invitation[0] && arguments->invitation_file)
        return wrong_usage(verb, "give --invitation or --invitation-file, not both");
    if (strcmp(verb, "join") != 0 && arguments->url)
        return wrong_usage(verb, "unexpected argument");
    if (arguments->authority && strcmp(verb, "init") != 0)
        return wrong_usage(verb, "--authority FILE is for init; join gets it from the node at URL");
    if ((arguments->if_needed || arguments->start) && !makes_node)
        return wrong_usage(verb, "--if-needed and --start are for init and join");
    if (arguments->start && (strcmp(arguments->dir, PACKAGE_CONFIG_DIR) != 0 || !set_up_has_systemd()))
        return wrong_usage(verb, "--start needs systemd, and the default --dir");
    return check_inviting(arguments);
}

/** @return -1 to go on, else the exit code */
static int read_arguments(int argc, char **argv, struct arguments *out)
{
    static const struct option options[] = {{"dir", required_argument, NULL, 'd'},
                                            {"data-dir", required_argument, NULL, 'D'},
                                            {"name", required_argument, NULL, 'n'},
                                            {"host", required_argument, NULL, 'H'},
                                            {"invitation", required_argument, NULL, 'i'},
                                            {"invitation-file", required_argument, NULL, 'I'},
                                            {"pin", required_argument, NULL, 'p'},
                                            {"authority", required_argument, NULL, 'A'},
                                            {"for", required_argument, NULL, 'v'},
                                            {"nodes", required_argument, NULL, 'N'},
                                            {"end-all", no_argument, NULL, 'e'},
                                            {"if-needed", no_argument, NULL, 'f'},
                                            {"start", no_argument, NULL, 's'},
                                            {"reason", required_argument, NULL, 'r'},
                                            {"api-port", required_argument, NULL, 'a'},
                                            {"wire-port", required_argument, NULL, 'w'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    const char **const texts[] = {
        ['d'] = &out->dir,   ['D'] = &out->data_dir,  ['n'] = &out->name,  ['H'] = &out->host,
        ['p'] = &out->pin,   ['A'] = &out->authority, ['v'] = &out->valid, ['I'] = &out->invitation_file,
        ['N'] = &out->nodes, ['r'] = &out->reason};
    int option;
    opterr = 0;
    out->verb = argv[0];
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (option == 'h') {
            fputs(usage, stdout);
            return EXIT_CLEAN;
        }
        if (option == '?')
            return wrong_usage(out->verb, "unknown option, or an option without its value");
        uint64_t *port = option == 'a' ? &out->api_port : option == 'w' ? &out->wire_port : NULL;
        if (port && (!parse_u64(optarg, 65535, port) || *port == 0))
            return wrong_usage(out->verb, "a port is a number from 1 to 65535");
        if (option == 'i') { /* everybody can read the arguments of a process */
            snprintf(out->invitation, sizeof out->invitation, "%s", optarg);
            memset(optarg, '*', strlen(optarg));
        } else if (option == 'e') {
            out->end_all = true;
        } else if (option == 'f') {
            out->if_needed = true;
        } else if (option == 's') {
            out->start = true;
        } else if (!port) {
            *texts[option] = optarg;
        }
    }
    if (optind < argc)
        out->url = argv[optind++];
    if (optind < argc)
        return wrong_usage(out->verb, "unexpected argument");
    if (out->valid && (!parse_duration_ms(out->valid, &out->valid_ms) || out->valid_ms < 60000 ||
                       out->valid_ms > VALID_MAX_MS))
        return wrong_usage(out->verb, "--for takes a duration from 1m to 30d");
    return check_arguments(out);
}

/* --- files --- */

/** What root makes belongs to whom it is for. */
static void give_to(const char *path, uid_t user, gid_t group)
{
    if (geteuid() == 0 && user != 0)
        (void)!chown(path, user, group);
}

/** The service runs as the owner of its data. */
static void give_to_service(const char *path, const char *data_dir)
{
    struct stat about;
    if (stat(data_dir, &about) == 0)
        give_to(path, about.st_uid, about.st_gid);
}

/** The service has another working folder. */
static const char *absolute(const char *path, char out[PATH_TEXT_BYTES])
{
    char here[FOLDER_MAX];
    if (path[0] == '/' || !getcwd(here, sizeof here))
        return path;
    path_join(out, here, path);
    return out;
}

static const char *bracket(const char *host, char out[ADDRESS_BYTES_MAX])
{
    CHECK(host != NULL, "read_arguments() wants it");
    snprintf(out, ADDRESS_BYTES_MAX, strchr(host, ':') ? "[%s]" : "%s", host);
    return out;
}

/** As JSON writes it, which YAML reads whatever is in it. */
static void add_setting(struct bytes *text, const char *name, const char *value)
{
    json_t *json = json_string(value);
    char *quoted = json ? json_dumps(json, JSON_ENCODE_ANY) : NULL;
    bytes_printf(text, "%s: %s\n", name, quoted ? quoted : "\"\"");
    free(quoted);
    json_decref(json);
}

static void add_address(struct bytes *text, const char *name, const char *scheme, const char *host,
                        uint64_t port)
{
    char address[ADDRESS_BYTES_MAX + 32];
    snprintf(address, sizeof address, "%s%s:%" PRIu64, scheme, host, port);
    add_setting(text, name, address);
}

/** The configuration of the new node, checked. @param join  the URL of one that is there; NULL: it is the first */
static enum error_code make_config(const struct arguments *arguments, const char *join, struct bytes *text,
                                   struct error *error)
{
    char host[ADDRESS_BYTES_MAX], address[ADDRESS_BYTES_MAX + 8];
    struct config config;
    bracket(arguments->host, host);
    snprintf(address, sizeof address, "%s:1", host);
    const char *listen = address_is_loopback(address)   ? host
                         : strchr(arguments->host, ':') ? "[::]"
                                                        : "0.0.0.0";
    add_setting(text, "name", arguments->name);
    add_setting(text, "data_dir", arguments->data_dir);
    bytes_append_text(text, "security: on\napi:\n");
    add_address(text, "  listen", "", listen, arguments->api_port);
    add_address(text, "  advertise_url", "https://", host, arguments->api_port);
    bytes_append_text(text, "wire:\n");
    add_address(text, "  listen", "", listen, arguments->wire_port);
    add_address(text, "  advertise", "", host, arguments->wire_port);
    if (join)
        bytes_printf(text, "join:\n  - %s\n", join);
    const enum error_code code =
        config_parse("the new configuration", (const char *)text->data, text->length, &config, error);
    if (code == ERROR_OK)
        config_done(&config);
    return code;
}

/** The configuration of an attempt, to be taken back when that fails. */
struct config_files {
    char path[PATH_TEXT_BYTES], before[PATH_TEXT_BYTES + 16]; /* the one that was there; "": none was */
};

/** An earlier one gets a second name that nothing has, so that there always is one. */
static enum error_code write_config(const struct arguments *arguments, const struct bytes *text,
                                    struct config_files *files, struct error *error)
{
    if (authority_folder_make(arguments->dir, error) != ERROR_OK)
        return error->code;
    path_join(files->path, arguments->dir, "autonomyd.yaml");
    for (unsigned number = 1; disk_exists(files->path); number++) {
        snprintf(files->before, sizeof files->before, "%s.before-%u", files->path, number);
        if (link(files->path, files->before) == 0)
            break;
        if (errno != EEXIST) {
            (void)path_error(error, files->before);
            *files = (struct config_files){0}; /* the old one stays */
            return error->code;
        }
    }
    return file_make(files->path, bytes_span(text), 0644, true, error);
}

/** Lets the first start with this folder make the cluster, once: with a lasting `bootstrap: true` a node that lost
 * its data would make another one. A folder that has a cluster stays as it is. */
static enum error_code allow_founding(const char *data_dir, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, data_dir, "log");
    if (access(path, F_OK) == 0)
        return ERROR_OK;
    if (disk_folders_make(data_dir, error) != ERROR_OK)
        return error->code;
    const enum error_code code = bootstrap_check_confirm(data_dir, error);
    path_join(path, data_dir, "found");
    give_to_service(path, data_dir);
    return code;
}

/** An `init` on this host was a mistake, or failed: a node that joins makes no cluster, whoever is away. */
static enum error_code forbid_founding(const char *data_dir, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, data_dir, "found");
    return disk_remove(path, error);
}

/** Who has a key here belongs to a cluster, or has tried to. */
static enum error_code check_free(const struct arguments *arguments, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, arguments->tls_dir, AUTHORITY_KEY);
    if (access(path, F_OK) != 0)
        return ERROR_OK;
    return error_set(
        error, ERROR_EXISTS,
        "%s is there: this host belongs to a cluster already; nothing was changed. If that is over, or an "
        "earlier attempt was cut off, remove it first",
        path);
}

static enum error_code write_authority(const struct authority *authority, const struct arguments *arguments,
                                       struct error *error)
{
    static const char *const names[] = {AUTHORITY_KEY, AUTHORITY_CERTIFICATE};
    char path[PATH_TEXT_BYTES];
    if (disk_folders_make(arguments->data_dir, error) != ERROR_OK ||
        authority_save(authority, arguments->tls_dir, false, error) != ERROR_OK)
        return error->code;
    give_to_service(arguments->tls_dir, arguments->data_dir); /* it writes there, too */
    for (size_t i = 0; i < 2; i++) {
        path_join(path, arguments->tls_dir, names[i]);
        give_to_service(path, arguments->data_dir);
    }
    return ERROR_OK;
}

static enum error_code mark_unfinished(const struct arguments *arguments, bool is_unfinished,
                                       struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, arguments->data_dir, UNFINISHED);
    if (is_unfinished)
        return file_make(path, span_text(arguments->verb), 0644, true, error);
    return disk_exists(path) ? disk_remove(path, error) : ERROR_OK;
}

/** What failed must not count later: half of it would be a host that makes a cluster of its own. */
static enum error_code take_back(const struct arguments *arguments, const struct config_files *config,
                                 enum error_code code, struct error *error)
{
    const char *const made[] = {"found", "security/" AUTHORITY_KEY, "security/" AUTHORITY_CERTIFICATE};
    const struct error why = *error;
    struct error failure = {0};
    char path[PATH_TEXT_BYTES];
    for (size_t i = 0; i < sizeof made / sizeof made[0] && failure.code == ERROR_OK; i++) {
        path_join(path, arguments->data_dir, made[i]);
        (void)!disk_remove(path, &failure);
    }
    if (failure.code == ERROR_OK)
        (void)!mark_unfinished(arguments, false, &failure);
    if (failure.code == ERROR_OK && config->before[0])
        (void)!disk_replace(config->before, config->path, &failure);
    else if (failure.code == ERROR_OK && config->path[0])
        (void)!disk_remove(config->path, &failure);
    return failure.code == ERROR_OK
               ? code
               : error_set(error, ERROR_UNKNOWN,
                           "unknown: a part may be in place; look, remove %.150s/security/" AUTHORITY_KEY
                           " if it is there, and repeat (%.120s; %.120s)",
                           arguments->data_dir, why.message, failure.message);
}

static bool has_data(const struct arguments *arguments, const char *name)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, arguments->data_dir, name);
    return disk_exists(path);
}

/** A node that turns security on keeps its data, and the person has just said at which address. If this fails, the node waits,
 * and names the command that repeats it. */
static void confirm_address(const struct arguments *arguments, const char *config_file)
{
    char path[PATH_TEXT_BYTES];
    struct config config = {0};
    struct error error = {0};
    if (!has_data(arguments, "log"))
        return;
    if (config_load(config_file, &config, &error) != ERROR_OK ||
        own_address_confirm(&config, &error) != ERROR_OK)
        fprintf(stderr, "If the node's address has changed, run `autonomyd recover confirm-move`: %s\n",
                error.message);
    config_done(&config);
    path_join(path, arguments->data_dir, OWN_ADDRESS_FILE);
    give_to_service(path, arguments->data_dir);
}

/** @param founds  this is the first node of a new cluster. What allows it comes last: nothing else decides. */
static enum error_code write_files(const struct arguments *arguments, const struct authority *authority,
                                   const struct bytes *config, bool founds, struct error *error)
{
    struct config_files files = {0};
    if (mark_unfinished(arguments, arguments->if_needed, error) != ERROR_OK)
        return error->code;
    enum error_code code = write_authority(authority, arguments, error);
    if (code == ERROR_EXISTS) /* since check_free() looked: it is another attempt's */
        return code;
    if (code == ERROR_OK)
        code = write_config(arguments, config, &files, error);
    if (code == ERROR_OK && founds)
        code = allow_founding(arguments->data_dir, error);
    if (code == ERROR_OK)
        code = mark_unfinished(arguments, false, error);
    if (code != ERROR_OK)
        return take_back(arguments, &files, code, error);
    confirm_address(arguments, files.path);
    if (files.before[0])
        printf("The configuration that was there is %s now.\n", files.before);
    return ERROR_OK;
}

/* --- what is printed --- */

static struct invitation_wish wish_of(const struct arguments *arguments)
{
    return (struct invitation_wish){.nodes = arguments->node_count,
                                    .valid_ms = arguments->valid ? arguments->valid_ms : INVITED_MS};
}

static void print_start(const struct arguments *arguments)
{
    if (!arguments->start)
        printf(
            "Start it:\n  autonomyd --config %s/autonomyd.yaml     (or: systemctl enable --now autonomyd)\n",
            arguments->dir);
}

/* --- the commands --- */

/** A new one, or that of an earlier cluster. */
static enum error_code make_authority(const struct arguments *arguments, struct authority **out,
                                      struct error *error)
{
    struct bytes pem;
    if (!arguments->authority) {
        *out = authority_new();
        return ERROR_OK;
    }
    bytes_init(&pem, 0);
    enum error_code code = file_read(arguments->authority, &pem, error);
    if (code == ERROR_OK && authority_read(bytes_span(&pem), out, error) != ERROR_OK)
        code = error_prefix(error, "%s", arguments->authority);
    bytes_forget(&pem);
    return code;
}

/** Everything is made and checked before the first file is written. */
static enum error_code init_files(const struct arguments *arguments, const struct authority *authority,
                                  struct error *error)
{
    SCOPED_BYTES(config, 0);
    enum error_code code = check_free(arguments, error);
    if (code == ERROR_OK)
        code = make_config(arguments, NULL, &config, error);
    if (code == ERROR_OK)
        code = write_files(arguments, authority, &config, true, error);
    return code;
}

static int run_init(struct arguments *arguments)
{
    struct error error = {0};
    char host[ADDRESS_BYTES_MAX], url[ADDRESS_BYTES_MAX + 24];
    struct authority *authority = NULL;
    if (make_authority(arguments, &authority, &error) != ERROR_OK ||
        init_files(arguments, authority, &error) != ERROR_OK) {
        authority_free(authority);
        return fail(arguments, &error);
    }
    snprintf(url, sizeof url, "https://%s:%" PRIu64, bracket(arguments->host, host), arguments->api_port);
    printf("%s is the first node of a new cluster; its configuration is in %s.\n", arguments->name,
           arguments->dir);
    print_start(arguments);
    const bool is_default_dir = strcmp(arguments->dir, PACKAGE_CONFIG_DIR) == 0;
    printf("\nThen make yourself its first admin:\n"
           "  sudo autonomyd admin-token%s%s | autonomy login --operator you@example.com\n\n",
           is_default_dir ? "" : " --dir ", is_default_dir ? "" : arguments->dir);
    invitation_print_first(authority, arguments->name, url, wish_of(arguments));
    printf("\nKeep a copy of %s/" AUTHORITY_KEY " in a safe. With a backup, it brings the cluster back\n"
           "on new hosts, and those who use it believe it.\n",
           arguments->tls_dir);
    authority_free(authority);
    return EXIT_CLEAN;
}

static int run_join(struct arguments *arguments)
{
    struct error error = {0};
    struct authority *authority = NULL;
    CHECK(arguments->url != NULL, "read_arguments() wants it");
    if (strncmp(arguments->url, "https://", 8) != 0)
        return wrong_usage(arguments->verb, "the URL of a node begins with https://");
    const struct invitation_trade trade = {.invitation = arguments->invitation,
                                           .pin = arguments->pin,
                                           .url = arguments->url,
                                           .name = arguments->name,
                                           .dir = arguments->dir};
    SCOPED_BYTES(config, 0);
    if ((!arguments->invitation_file ||
         invitation_read(arguments->invitation_file, arguments->invitation, &error) == ERROR_OK) &&
        check_free(arguments, &error) == ERROR_OK &&
        make_config(arguments, arguments->url, &config, &error) == ERROR_OK &&
        invitation_trade(&trade, &authority, &error) == ERROR_OK &&
        forbid_founding(arguments->data_dir, &error) == ERROR_OK)
        (void)!write_files(arguments, authority, &config, false, &error);
    authority_free(authority);
    if (error.code != ERROR_OK)
        return fail(arguments, &error);
    invitation_trade_over(arguments->dir);
    printf("%s has the authority of the cluster at %s, and a configuration in %s.\n", arguments->name,
           arguments->url, arguments->dir);
    print_start(arguments);
    return EXIT_CLEAN;
}

/* --- setting up again --- */

/** Takes back an attempt that was cut off. A node that has run keeps its key, whatever the mark says. */
static enum error_code clear_unfinished(const struct arguments *arguments, struct error *error)
{
    if (disk_folders_make(arguments->data_dir, error) != ERROR_OK ||
        set_up_lock(arguments->data_dir, error) != ERROR_OK)
        return error->code;
    if (has_data(arguments, UNFINISHED) && !has_data(arguments, "log"))
        return take_back(arguments, &(struct config_files){0}, ERROR_OK, error);
    return mark_unfinished(arguments, false, error);
}

/** @return NULL: the node is as the arguments say. Other settings are the operator's. */
static const char *find_difference(const struct config *found, const struct config *wanted)
{
    if (!config_is_secure(found))
        return "`security: off`";
    if (strcmp(found->name, wanted->name) != 0)
        return "another name";
    if (strcmp(found->data_dir, wanted->data_dir) != 0)
        return "another data folder";
    if (strcmp(found->api_advertise_url, wanted->api_advertise_url) != 0 ||
        strcmp(found->wire_advertise, wanted->wire_advertise) != 0)
        return "another host or port";
    return NULL;
}

static enum error_code check_same_config(const struct arguments *arguments, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct config found = {0}, wanted = {0};
    const char *difference = NULL;
    SCOPED_BYTES(text, 0);
    path_join(path, arguments->dir, "autonomyd.yaml");
    if (config_load(path, &found, error) == ERROR_OK &&
        make_config(arguments, NULL, &text, error) == ERROR_OK &&
        config_parse(path, (const char *)text.data, text.length, &wanted, error) == ERROR_OK)
        difference = find_difference(&found, &wanted);
    config_done(&found);
    config_done(&wanted);
    return difference ? error_set(error, ERROR_EXISTS, "%s has %s", path, difference) : error->code;
}

static enum error_code check_same_authority(const struct arguments *arguments, struct error *error)
{
    char pin[AUTHORITY_PIN_BYTES], given[AUTHORITY_PIN_BYTES];
    struct authority *found = NULL, *wanted = NULL;
    if (authority_load(arguments->tls_dir, &found, error) == ERROR_OK &&
        (!arguments->authority || make_authority(arguments, &wanted, error) == ERROR_OK)) {
        authority_pin(found, pin);
        authority_pin(wanted ? wanted : found, given);
        if (strcmp(pin, arguments->pin ? arguments->pin : given) != 0)
            (void)error_set(error, ERROR_EXISTS,
                            "its authority is another cluster's, or was renewed since: %s", pin);
    }
    authority_free(found);
    authority_free(wanted);
    return error->code;
}

/** `init` and `join`, with --if-needed and --start. */
static int set_up_node(struct arguments *arguments, int (*run)(struct arguments *))
{
    struct error error = {0};
    if (arguments->if_needed && clear_unfinished(arguments, &error) != ERROR_OK)
        return fail(arguments, &error);
    if (!arguments->if_needed || !has_data(arguments, "security/" AUTHORITY_KEY)) {
        const int code = run(arguments);
        if (code != EXIT_CLEAN || !arguments->start)
            return code;
    } else if (check_same_config(arguments, &error) != ERROR_OK ||
               check_same_authority(arguments, &error) != ERROR_OK) {
        (void)error_prefix(&error, "this host has a cluster's key already, and nothing was changed");
        return fail(arguments, &error);
    } else if (!arguments->start || set_up_is_running("autonomyd")) {
        printf(SET_UP_UNCHANGED "%s is set up already.\n", arguments->name);
        return EXIT_CLEAN;
    }
    if (set_up_start("autonomyd", &error) != ERROR_OK)
        return fail(arguments, &error);
    printf("%s is started.\n", arguments->name);
    return EXIT_CLEAN;
}

/* --- on a node that is set up --- */

/** The commands for the host of a node that has the authority. */
static int run_permit(struct arguments *arguments)
{
    struct error error = {0};
    struct authority *authority = NULL;
    struct config config = {0};
    char path[PATH_TEXT_BYTES], text[AUTHORITY_PERMIT_BYTES];
    path_join(path, arguments->dir, "autonomyd.yaml");
    if (config_load(path, &config, &error) != ERROR_OK ||
        authority_load(config.tls_dir, &authority, &error) != ERROR_OK) {
        config_done(&config);
        return fail(arguments, &error);
    }
    char pin[AUTHORITY_PIN_BYTES];
    authority_pin(authority, pin);
    if (strcmp(arguments->verb, "pin") == 0) {
        puts(pin);
    } else if (arguments->end_all) {
        if (invitation_end_all(authority, &config, arguments->reason, &error) == ERROR_OK)
            puts(
                "All invitations have ended. Who has used one: autonomy audit query --event-type "
                "auth.invitation.used,auth.host.joined\n"
                "Hosts keep their tokens. To evict one: autonomy fleet remove HOST --revoke --reason REASON");
    } else if (strcmp(arguments->verb, "invite") == 0) {
        invitation_print(authority, &config, wish_of(arguments));
    } else {
        const uint64_t valid_ms = arguments->valid ? arguments->valid_ms : ADMIN_MS;
        const struct permit permit = {.purpose = PERMIT_ADMIN,
                                      .holder = config.name,
                                      .until_s = (uint64_t)time(NULL) + valid_ms / 1000};
        authority_permit(authority, &permit, text);
        printf("%s %s %s\n", text, pin, config.api_advertise_url);
    }
    authority_free(authority);
    config_done(&config);
    return error.code == ERROR_OK ? EXIT_CLEAN : fail(arguments, &error);
}

int enroll_command_main(int argc, char **argv)
{
    struct arguments arguments = {
        .dir = PACKAGE_CONFIG_DIR, .data_dir = PACKAGE_DATA_DIR, .api_port = 7101, .wire_port = 7201};
    char dir[PATH_TEXT_BYTES], data_dir[PATH_TEXT_BYTES], url[ADDRESS_BYTES_MAX];
    const int code = read_arguments(argc, argv, &arguments);
    if (code >= 0)
        return code;
    arguments.dir = absolute(arguments.dir, dir);
    arguments.data_dir = absolute(arguments.data_dir, data_dir);
    if (arguments.url) { /* without the slash at its end */
        snprintf(url, sizeof url, "%s", arguments.url);
        for (size_t length = strlen(url); length > 8 && url[length - 1] == '/';)
            url[--length] = '\0';
        arguments.url = url;
    }
    path_join(arguments.tls_dir, arguments.data_dir, "security");
    return strcmp(arguments.verb, "init") == 0   ? set_up_node(&arguments, run_init)
           : strcmp(arguments.verb, "join") == 0 ? set_up_node(&arguments, run_join)
                                                 : run_permit(&arguments);
}
