/* `edged join`: reads the arguments, and says what happened. */
#include <curl/curl.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/join/join.h"
#include "base/bytes.h"
#include "base/crypto/signature.h"
#include "base/disk/package_paths.h"
#include "base/disk/path.h"
#include "base/process/exit_code.h"
#include "base/process/set_up.h"

/* Not fuzzed. Input: its own arguments */

#define SETTINGS     PACKAGE_CONFIG_DIR "/edged.yaml"
#define MEMORY_BYTES (16u * 1024u * 1024u)
#define FILE_BYTES   (64u * 1024u) /* in which an invitation is looked for */

static const char usage[] =
    "edged join: makes this machine a host of the fleet, and starts its agent.\n"
    "\n"
    "Usage:\n"
    "  edged join [OPTIONS] INVITATION\n"
    "      get a token with an invitation from `autonomy fleet invite`, and add the missing settings\n"
    "  edged join --check\n"
    "      change nothing, and ask no node; exit with 0 if this machine has joined\n"
    "\n"
    "  --invitation-file FILE  instead of INVITATION, to keep it out of logs; -: standard input\n"
    "  --name NAME      of the host (default: the one in the settings, or the machine's)\n"
    "  --confine        let workers write only to their own folders: `confine: true`\n"
    "  --agent-key KEY  let the cluster upgrade this agent with copies that this public key has signed\n"
    "  --wait DURATION  keep trying while the cluster is unavailable, or the name is taken\n"
    "  --no-start       don't enable and start the systemd unit\n"
    "  --config FILE    instead of " SETTINGS "; implies --no-start\n"
    "\n"
    "Repeating it is safe. It finishes an interrupted join. On a host that has joined, it changes and\n"
    "restarts nothing, and its output begins with \"unchanged:\".\n"
    "\n"
    "Example:\n"
    "  sudo edged join --confine --wait 10m --invitation-file invitation.txt\n"
    "\n"
    "Exit codes: 0 joined, now or earlier; 1 refused, and the message says why; 2 wrong usage;\n"
    "3 environment (disk, network).\n";

struct arguments {
    struct join_wish wish;
    const char *invitation, *invitation_file;
    bool help;
};

/** @return what is wrong; NULL: nothing */
static const char *take_option(struct arguments *self, int option, struct arena *arena)
{
    struct join_wish *wish = &self->wish;
    char here[PATH_TEXT_BYTES];
    switch (option) {
    case 'c':
        wish->config = optarg[0] != '/' && getcwd(here, sizeof here)
                           ? arena_printf(arena, "%s/%s", here, optarg)
                           : optarg;
        wish->start = false;
        return optarg[0] && strlen(wish->config) <= 500 && utf8_valid(wish->config, strlen(wish->config))
                   ? NULL
                   : "--config takes a path of at most 500 bytes, in UTF-8";
    case 'n':
        wish->name = optarg;
        return name_valid(optarg) ? NULL
                                  : "--name takes a letter or digit, then at most 127 of A-Z a-z 0-9 . _ -";
    case 'w':
        return parse_duration_ms(optarg, &wish->wait_ms) ? NULL : "--wait takes a duration, such as 10m";
    case 'f':
        self->invitation_file = optarg;
        return NULL;
    case 'C':
        wish->confine = true;
        return NULL;
    case 'a':
        wish->agent_key = optarg;
        return signature_key_valid(optarg)
                   ? NULL
                   : "--agent-key takes the public key that `autonomy artifact keygen` prints";
    case 'k':
        wish->only_checks = true;
        return NULL;
    case 's':
        wish->start = false;
        return NULL;
    case 'h':
        self->help = true;
        return NULL;
    default:
        return "unknown option, or an option without its value";
    }
}

/** @return what is wrong; NULL: nothing */
static const char *read_arguments(int argc, char **argv, struct arena *arena, struct arguments *out)
{
    static const struct option options[] = {
        {"config", required_argument, NULL, 'c'}, {"name", required_argument, NULL, 'n'},
        {"wait", required_argument, NULL, 'w'},   {"invitation-file", required_argument, NULL, 'f'},
        {"confine", no_argument, NULL, 'C'},      {"agent-key", required_argument, NULL, 'a'},
        {"check", no_argument, NULL, 'k'},        {"no-start", no_argument, NULL, 's'},
        {"help", no_argument, NULL, 'h'},         {NULL, 0, NULL, 0}};
    opterr = 0;
    for (int option; (option = getopt_long(argc, argv, "c:h", options, NULL)) != -1;) {
        const char *wrong = take_option(out, option, arena);
        if (wrong != NULL || out->help)
            return wrong;
    }
    if (argc - optind + (out->invitation_file != NULL) + out->wish.only_checks != 1)
        return "give one of INVITATION, --invitation-file FILE and --check";
    if (optind < argc) { /* every user can read the arguments of a process */
        out->invitation = arena_printf(arena, "%s", argv[optind]);
        memset(argv[optind], '*', strlen(argv[optind]));
    }
    return NULL;
}

/** Leaves out NULs, which makes an invitation in UTF-16 readable, as PowerShell's `>` writes it. */
static enum error_code read_file(const char *path, struct arena *arena, const char **out, struct error *error)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    char *text = arena_new(arena, FILE_BYTES + 1);
    if (file == NULL)
        return path_error(error, path);
    const size_t bytes = fread(text, 1, FILE_BYTES, file);
    const enum error_code code = ferror(file) ? path_error(error, path) : ERROR_OK;
    size_t length = 0;
    for (size_t i = 0; i < bytes; i++)
        if (text[i] != '\0')
            text[length++] = text[i];
    text[length] = '\0';
    if (file != stdin)
        (void)fclose(file);
    *out = text;
    return code;
}

static int run_join(struct arguments *self, struct arena *arena)
{
    struct join_wish *wish = &self->wish;
    struct join_outcome outcome;
    struct error error = {0};
    if ((self->invitation_file &&
         read_file(self->invitation_file, arena, &self->invitation, &error) != ERROR_OK) ||
        (self->invitation &&
         invitation_text_read(self->invitation, arena, &wish->invitation, &error) != ERROR_OK) ||
        join_fleet(wish, arena, &outcome, &error) != ERROR_OK) {
        fprintf(stderr, "edged join: %s\n", error.message);
        return exit_code_of(error.code);
    }
    if (!outcome.changed)
        printf(SET_UP_UNCHANGED "%s has already joined the fleet.\n", outcome.name);
    else if (wish->start)
        printf("%s has joined the fleet, and its agent is started.\n", outcome.name);
    else
        printf("%s has joined the fleet. Start its agent: edged --config %s\n", outcome.name, wish->config);
    return EXIT_CLEAN;
}

int join_main(int argc, char **argv)
{
    struct arguments arguments = {.wish = {.config = SETTINGS, .start = set_up_has_systemd()}};
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return EXIT_ENVIRONMENT;
    SCOPED_ARENA(arena, MEMORY_BYTES);
    const char *wrong = read_arguments(argc, argv, &arena, &arguments);
    int code = wrong != NULL ? EXIT_USAGE : EXIT_CLEAN;
    if (wrong != NULL)
        fprintf(stderr, "edged join: %s\n\n%s", wrong, usage);
    else if (arguments.help)
        fputs(usage, stdout);
    else
        code = run_join(&arguments, &arena);
    curl_global_cleanup();
    return code;
}
