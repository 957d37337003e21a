/* edgectl: what a person on the host asks edged, over its Unix socket. */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/edgectl/edgectl.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/version.h"

/* Not fuzzed. Input: a time on its own command line */

static const char usage[] =
    "edgectl: inspect and change what runs on this host.\n"
    "\n"
    "Usage:\n"
    "  edgectl status\n"
    "      show each artifact's version and health\n"
    "  edgectl activate FILE\n"
    "      run the version in this archive; FILE.sig is its signature, if it has one\n"
    "  edgectl revert NAME [VERSION]\n"
    "      return to the previous version, or to another one that is still on disk\n"
    "  edgectl restart NAME\n"
    "      stop the worker gracefully, start it again, and wait until it is healthy\n"
    "  edgectl wait settled [--timeout 10m]\n"
    "      wait until the agent is up, has reached the cluster, and has no work left\n"
    "  edgectl wait artifact NAME [VERSION] [--timeout 10m]\n"
    "      wait until the artifact is installed and healthy\n"
    "  edgectl unlock NAME --reason REASON [--for 15m]\n"
    "      allow manual edits of the artifact's files; they are restored when the time is up\n"
    "  edgectl uninstall NAME | --all\n"
    "      stop the worker and remove the artifact, but keep its data. The default is --all,\n"
    "      which on a terminal asks for confirmation\n"
    "  edgectl doctor\n"
    "      check the agent and its environment, and suggest a fix for each problem\n"
    "  edgectl doctor --repair\n"
    "      restore changed files and links first, except those of unlocked artifacts\n"
    "  edgectl doctor --manifest\n"
    "      print the SHA-256 of every active file, in the format of `sha256sum -c`\n"
    "  edgectl verify [NAME]\n"
    "      list the files that have changed since they were unpacked, for one artifact or all\n"
    "  edgectl run NAME -- COMMAND [ARGS...]\n"
    "      run a program of the active version as your user, unless its files have changed; COMMAND is "
    "a\n"
    "      path within the artifact, or an absolute one\n"
    "  edgectl route haproxy MAP SOCKET | nginx FOLDER\n"
    "      as the `undrain` hook of a worker with `ports`: send the proxy's users to $EDGED_PORT\n"
    "\n"
    "The relay, which sends files from this host:\n"
    "  edgectl relay status\n"
    "      show each peer's backlog, the time left, and what blocks it\n"
    "  edgectl relay config get | set-bandwidth --bytes-per-second N [--daily-quota-bytes N]\n"
    "      show or set the bandwidth limit; 0 is unlimited, and 1 suspends the relay\n"
    "  edgectl relay suspend [--drain] | resume\n"
    "      stop sending until `resume`, even across restarts; --drain finishes running transfers\n"
    "  edgectl relay deadletter list [--limit 50] [--state failed] [--peer-id P] [--stream S]\n"
    "      list the files that couldn't be delivered, and why\n"
    "  edgectl relay deadletter inspect SEGMENT PEER\n"
    "      show each delivery attempt and its result\n"
    "  edgectl relay deadletter retry SEGMENT PEER [--anyway] | force SEGMENT PEER\n"
    "      retry sends the file again (--anyway: even if the peer has had it); force gives it up\n"
    "  edgectl relay deadletter purge --segment-id S --peer-id P [--force]\n"
    "      show what would be deleted; --force deletes the dead letter and its file\n"
    "  edgectl relay deadletter retry | purge --all [--peer-id P] [--stream S] [--force]\n"
    "      the same for all dead letters, or for those of a peer or a stream\n"
    "  edgectl relay invite HOST\n"
    "      create a token that lets HOST send to this host, and print the settings for both\n"
    "\n"
    "Flags:\n"
    "  --output text|json   output format (default: text)\n"
    "  --wait [DURATION]    time limit for activate, revert, restart and uninstall (default: 10m;\n"
    "                       unlimited without this flag)\n"
    "  --socket PATH        the agent's socket; or set EDGED_SOCKET (default: /run/edged/ctl.sock)\n"
    "\n"
    "Examples:\n"
    "  edgectl revert checkout\n"
    "  edgectl wait artifact checkout 2.4.1 --timeout 5m\n"
    "  edgectl verify checkout\n"
    "  edgectl run checkout -- bin/checkout --self-test\n"
    "  edgectl doctor --manifest | sha256sum -c --quiet\n"
    "  edgectl doctor --repair\n"
    "\n"
    "Exit codes: 0 done; 1 refused, failed, or a problem was found; 2 wrong usage; 3 the agent doesn't "
    "answer;\n"
    "11 still under way when the time was up. `run` exits with the code of its program.\n";

#define SOCKET_STANDARD "/run/edged/ctl.sock"
#define UNLOCK_SECONDS  900u
#define WAIT_STANDARD   "10m"

/* --- commands --- */

static void print_sides(const json_t *artifact)
{
    const json_t *port = json_object_get(artifact, "port"), *spare = json_object_get(artifact, "spare");
    if (json_is_integer(port))
        printf("  port: %lld\n", json_integer_value(port));
    if (json_is_object(spare))
        printf("  spare: version %s on port %lld, until %s\n", edgectl_text(spare, "version"),
               json_integer_value(json_object_get(spare, "port")),
               json_is_string(json_object_get(spare, "until")) ? edgectl_text(spare, "until")
                                                               : "`undrain` has passed");
    if (json_is_string(json_object_get(artifact, "stopped_first")))
        printf("  its last change stopped the worker first: %s\n", edgectl_text(artifact, "stopped_first"));
}

static void print_artifact(const json_t *artifact)
{
    const char *doing = edgectl_text(artifact, "doing");
    const bool rests = strcmp(doing, "resting") == 0, well = json_is_true(json_object_get(artifact, "well"));
    const bool any = json_is_string(json_object_get(artifact, "version"));
    const json_t *worker = json_object_get(artifact, "worker");
    const int64_t restarts = json_integer_value(json_object_get(worker, "restarts"));
    printf("%-20s %-16s %-10s %s\n", edgectl_text(artifact, "name"), edgectl_text(artifact, "version"),
           !rests ? doing
           : !any ? "-"
           : well ? "well"
                  : "not well",
           edgectl_text(artifact, "activated_at"));
    if (rests && any && !well)
        printf("  why: %s\n", edgectl_text(artifact, "why"));
    print_sides(artifact);
    if (json_is_string(json_object_get(artifact, "waits")))
        printf("  %s waits: %s\n", edgectl_text(artifact, "waiting"), edgectl_text(artifact, "waits"));
    if (json_is_string(json_object_get(artifact, "unmeasured")))
        printf("  its errors can't be counted: %s\n", edgectl_text(artifact, "unmeasured"));
    if (restarts > 0)
        printf("  it keeps ending: %" PRIi64 " times since %s, the last time with %s\n", restarts,
               edgectl_text(worker, "restarts_since"), edgectl_text(worker, "last_exit"));
    if (json_is_string(json_object_get(artifact, "after_stop_failure")))
        printf("  after_stop failed: %s\n", edgectl_text(artifact, "after_stop_failure"));
    if (json_is_true(json_object_get(artifact, "failed")))
        printf("  offer %s failed: %s\n", edgectl_text(artifact, "offer_id"),
               edgectl_text(artifact, "detail"));
}

static enum exit run_status(const struct edgectl *self)
{
    json_t *status;
    const enum exit exit = edgectl_ask(self, "/v1/status", NULL, &status);
    if (exit != EXIT_DONE)
        return exit;
    if (!edgectl_printed_as_json(self, status)) {
        const json_t *plane = json_object_get(status, "control_plane"),
                     *failure = json_object_get(status, "renewal_failure"),
                     *all = json_object_get(status, "artifacts");
        const bool note = json_is_string(json_object_get(plane, "note"));
        printf("host %s, edged %s; control plane: %s%s%s\n", edgectl_text(status, "name"),
               edgectl_text(status, "agent_version"), edgectl_text(plane, "url"), note ? ": " : "",
               note ? edgectl_text(plane, "note") : "");
        if (json_is_object(failure))
            printf("its token is good until %s, and can't be renewed: %s\n",
                   edgectl_text(failure, "good_until"), edgectl_text(failure, "why"));
        const json_t *gaps = json_object_get(status, "confinement_gaps");
        for (size_t i = 0; i < json_array_size(gaps); i++)
            printf("confinement is incomplete: %s; %s\n", edgectl_text(json_array_get(gaps, i), "detail"),
                   edgectl_text(json_array_get(gaps, i), "mend"));
        printf("\n%-20s %-16s %-10s %s\n", "ARTIFACT", "VERSION", "STATE", "ACTIVATED");
        for (size_t i = 0; i < json_array_size(all); i++)
            print_artifact(json_array_get(all, i));
        if (json_array_size(all) == 0)
            puts("none");
    }
    json_decref(status);
    return EXIT_DONE;
}

json_t *edgectl_find_artifact(const json_t *status, const char *name)
{
    const json_t *all = json_object_get(status, "artifacts");
    for (size_t i = 0; i < json_array_size(all); i++)
        if (strcmp(edgectl_text(json_array_get(all, i), "name"), name) == 0)
            return json_array_get(all, i);
    return NULL;
}

/** Says how it ended. */
static enum exit tell_end(const struct edgectl *self, const json_t *artifact)
{
    const bool failed = json_is_string(json_object_get(artifact, "answer")),
               runs = json_is_string(json_object_get(artifact, "version"));
    if (edgectl_printed_as_json(self, artifact))
        return failed ? EXIT_FAILED : EXIT_DONE;
    if (failed)
        edgectl_print_refusal(self, edgectl_text(artifact, "answer"));
    else if (runs)
        printf("%s %s %s\n", edgectl_text(artifact, "name"), edgectl_text(artifact, "version"),
               strcmp(self->words[0], "restart") == 0 ? "was restarted, and is well" : "is active");
    else
        printf("%s is removed%s%s\n", edgectl_text(artifact, "name"),
               json_is_string(json_object_get(artifact, "data")) ? "; kept: " : "",
               json_is_string(json_object_get(artifact, "data")) ? edgectl_text(artifact, "data") : "");
    return failed ? EXIT_FAILED : EXIT_DONE;
}

/** Looks until the agent has done what was asked. */
static enum exit wait_for_end(const struct edgectl *self, const json_t *asked)
{
    for (;;) {
        json_t *status;
        enum exit exit = edgectl_ask(self, "/v1/status", NULL, &status);
        if (exit != EXIT_DONE)
            return exit;
        const json_t *found = edgectl_find_artifact(status, edgectl_text(asked, "name"));
        const bool done = !json_is_true(json_object_get(found, "commanded"));
        if (found && done)
            exit = tell_end(self, found);
        else if (done) /* other artifacts needed its place since */
            exit = EXIT_FAILED;
        char state[EDGECTL_PATH_BYTES];
        snprintf(state, sizeof state, "the agent is still working on %s (%s)", edgectl_text(asked, "name"),
                 edgectl_text(found, "doing"));
        if (!done && !edgectl_pause(self, state)) {
            (void)edgectl_printed_as_json(self, found);
            exit = EXIT_UNDER_WAY;
        }
        json_decref(status);
        if (done || exit == EXIT_UNDER_WAY)
            return exit;
    }
}

/** @param body  taken over */
static enum exit change(const struct edgectl *self, const char *path, json_t *body)
{
    json_t *asked;
    enum exit exit = edgectl_ask(self, path, body, &asked);
    if (exit != EXIT_DONE)
        return exit;
    exit = wait_for_end(self, asked);
    json_decref(asked);
    return exit;
}

static enum exit run_activate(const struct edgectl *self)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    json_t *asked;
    FILE *file = fopen(self->words[1], "re");
    if (!file) {
        fprintf(stderr, "edgectl: %.200s: %s\n", self->words[1], strerror(errno));
        return EXIT_FAILED;
    }
    SCOPED_BYTES(signature, 0);
    snprintf(path, sizeof path, "%s.sig", self->words[1]);
    (void)!file_read(path, &signature, &error);
    bytes_append(&signature, "", 1);
    char *text = (char *)signature.data;
    text[strcspn(text, "\r\n")] = '\0';
    enum exit exit = edgectl_ask_question(
        self, &(struct edgectl_question){.path = "/v1/archive", .file = file, .signature = text}, &asked);
    fclose(file);
    if (exit != EXIT_DONE)
        return exit;
    exit = wait_for_end(self, asked);
    json_decref(asked);
    return exit;
}

static enum exit run_revert(const struct edgectl *self)
{
    return change(
        self, "/v1/revert",
        json_pack("{s:s, s:s}", "name", self->words[1], "version", self->words[2] ? self->words[2] : ""));
}

static enum exit run_restart(const struct edgectl *self)
{
    return change(self, "/v1/restart", json_pack("{s:s}", "name", self->words[1]));
}

static bool is_removable(const json_t *artifact)
{
    return json_is_string(json_object_get(artifact, "version")) &&
           !json_is_true(json_object_get(artifact, "is_agent"));
}

static enum exit remove_one(const struct edgectl *self, const char *name)
{
    return change(self, "/v1/remove", json_pack("{s:s}", "name", name));
}

static enum exit run_unlock(const struct edgectl *self)
{
    return change(self, "/v1/unlock",
                  json_pack("{s:s, s:s, s:I}", "name", self->words[1], "reason",
                            self->reason ? self->reason : "", "seconds", (json_int_t)self->seconds));
}

/** Asks whoever types. Scripts have always removed all without a question. */
static bool is_confirmed(const struct edgectl *self, const json_t *artifacts)
{
    char answer[16] = "";
    size_t count = 0;
    if (self->all || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO))
        return true;
    for (size_t i = 0; i < json_array_size(artifacts); i++)
        if (is_removable(json_array_get(artifacts, i)))
            printf("%s %s", count++ == 0 ? "This ends and removes all artifacts of this host:" : ",",
                   edgectl_text(json_array_get(artifacts, i), "name"));
    if (count == 0)
        return true;
    printf("\nTheir data stays. Type all to continue: ");
    (void)fflush(stdout);
    if (fgets(answer, sizeof answer, stdin) && strcmp(answer, "all\n") == 0)
        return true;
    fputs("edgectl: not confirmed; nothing was changed. To remove one: edgectl uninstall NAME\n", stderr);
    return false;
}

static enum exit remove_all(const struct edgectl *self)
{
    json_t *status;
    enum exit exit = edgectl_ask(self, "/v1/status", NULL, &status);
    if (exit != EXIT_DONE)
        return exit;
    const json_t *all = json_object_get(status, "artifacts");
    if (!is_confirmed(self, all))
        exit = EXIT_FAILED;
    for (size_t i = 0, count = exit == EXIT_DONE ? json_array_size(all) : 0; i < count; i++) {
        const json_t *artifact = json_array_get(all, i);
        if (is_removable(artifact) && remove_one(self, edgectl_text(artifact, "name")) != EXIT_DONE)
            exit = EXIT_FAILED;
    }
    json_decref(status);
    return exit;
}

static enum exit run_uninstall(const struct edgectl *self)
{
    return self->words[1] ? remove_one(self, self->words[1]) : remove_all(self);
}

static const struct {
    const char *word;
    int least, most; /* words behind it */
    enum exit (*run)(const struct edgectl *self);
} commands[] = {
    {"status", 0, 0, run_status},     {"activate", 1, 1, run_activate},   {"revert", 1, 2, run_revert},
    {"unlock", 1, 1, run_unlock},     {"uninstall", 0, 1, run_uninstall}, {"doctor", 0, 0, edgectl_doctor},
    {"verify", 0, 1, edgectl_verify}, {"run", 1, 1, edgectl_run},         {"relay", 1, 4, edgectl_relay},
    {"restart", 1, 1, run_restart},   {"wait", 1, 3, edgectl_wait},       {"route", 2, 3, edgectl_route},
};

/* --- arguments --- */

enum exit edgectl_wrong_usage(const char *what)
{
    fprintf(stderr, "edgectl: %s\n\n%s", what, usage);
    return EXIT_WRONG;
}

static enum exit run(const struct edgectl *self)
{
    const bool runs = strcmp(self->words[0], "run") == 0, checks = strcmp(self->words[0], "doctor") == 0;
    if (runs && (self->word_count != 2 || !self->program[0]))
        return edgectl_wrong_usage(
            "run takes a name, `--` and a program: edgectl run checkout -- bin/checkout");
    if (self->repair + self->manifest > (checks ? 1 : 0))
        return edgectl_wrong_usage("--repair and --manifest go with doctor, one at a time");
    if (self->all && strcmp(self->words[0], "relay") != 0 &&
        (strcmp(self->words[0], "uninstall") != 0 || self->words[1]))
        return edgectl_wrong_usage("--all goes with dead letters, or with uninstall and no name");
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(commands[i].word, self->words[0]) == 0)
            return self->word_count - 1 >= commands[i].least && self->word_count - 1 <= commands[i].most
                       ? commands[i].run(self)
                       : edgectl_wrong_usage("this command takes other arguments");
    return edgectl_wrong_usage("there is no such command");
}

/** @return NULL, or what is wrong with it */
static const char *take_word(struct edgectl *self, const char *word)
{
    if (self->word_count == 0 && strcmp(word, "deadletter") == 0) /* as some runbooks have it */
        self->words[self->word_count++] = "relay";
    if (self->word_count + 1 == sizeof self->words / sizeof self->words[0])
        return "too many arguments";
    self->words[self->word_count++] = word;
    return NULL;
}

/** Likewise. */
static const char *take_limit(struct edgectl *self, const char *value)
{
    uint64_t limit_ms;
    if (!parse_duration_ms(value ? value : WAIT_STANDARD, &limit_ms))
        return "--wait and --timeout take a time, such as 5m";
    self->deadline_ms = clock_monotonic_ms() + limit_ms;
    return NULL;
}

/** Likewise. */
static const char *take_flag(struct edgectl *self, int option, const char *value)
{
    uint64_t for_ms;
    switch (option) {
    case 's':
        self->socket = value;
        return NULL;
    case 'o':
        self->json = strcmp(value, "json") == 0;
        return self->json || strcmp(value, "text") == 0 ? NULL : "--output takes text or json";
    case 'r':
        self->reason = value;
        return NULL;
    case 'f':
        if (!parse_duration_ms(value, &for_ms) || for_ms < 1000)
            return "--for takes a time, such as 15m";
        self->seconds = for_ms / 1000;
        return NULL;
    case 'w':
    case 't':
        return take_limit(self, value);
    case 'a':
        self->all = true;
        return NULL;
    case 'p':
        self->repair = true;
        return NULL;
    case 'm':
        self->manifest = true;
        return NULL;
    case 'S':
        self->segment = value;
        return NULL;
    case 'P':
        self->peer = value;
        return NULL;
    case 'M':
        self->stream = value;
        return NULL;
    case 'T':
        self->state = value;
        return NULL;
    case 'F':
        self->force = true;
        return NULL;
    case 'A':
        self->anyway = true;
        return NULL;
    case 'D':
        self->drain = true;
        return NULL;
    case 'B':
        self->has_rate = parse_size(value, &self->rate) && self->rate <= INT64_MAX;
        return self->has_rate ? NULL : "--bytes-per-second takes a size, such as 100000 or 500kB";
    case 'Q':
        self->has_quota = parse_size(value, &self->quota) && self->quota <= INT64_MAX;
        return self->has_quota ? NULL : "--daily-quota-bytes takes a size, such as 2GB";
    case 'L':
        return parse_u64(value, INT64_MAX, &self->limit) ? NULL : "--limit takes a whole number";
    default:
        return "unknown flag, or a flag without its value";
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"socket", required_argument, NULL, 's'},
                                            {"output", required_argument, NULL, 'o'},
                                            {"reason", required_argument, NULL, 'r'},
                                            {"for", required_argument, NULL, 'f'},
                                            {"wait", optional_argument, NULL, 'w'},
                                            {"timeout", required_argument, NULL, 't'},
                                            {"all", no_argument, NULL, 'a'},
                                            {"repair", no_argument, NULL, 'p'},
                                            {"manifest", no_argument, NULL, 'm'},
                                            {"segment-id", required_argument, NULL, 'S'},
                                            {"peer-id", required_argument, NULL, 'P'},
                                            {"stream", required_argument, NULL, 'M'},
                                            {"state", required_argument, NULL, 'T'},
                                            {"force", no_argument, NULL, 'F'},
                                            {"anyway", no_argument, NULL, 'A'},
                                            {"drain", no_argument, NULL, 'D'},
                                            {"bytes-per-second", required_argument, NULL, 'B'},
                                            {"daily-quota-bytes", required_argument, NULL, 'Q'},
                                            {"limit", required_argument, NULL, 'L'},
                                            {"version", no_argument, NULL, 'v'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    const char *named = getenv("EDGED_SOCKET");
    struct edgectl self = {
        .socket = named && named[0] ? named : SOCKET_STANDARD, .seconds = UNLOCK_SECONDS, .limit = 50};
    int option;
    opterr = 0;
    while ((option = getopt_long(argc, argv, "-hv", options, NULL)) != -1) { /* -: a word is option 1 */
        if (option == 'h' || option == 'v') {
            if (option == 'h')
                fputs(usage, stdout);
            else
                printf("edgectl %s (%s)\n", AUTONOMY_VERSION, version_commit());
            return EXIT_DONE;
        }
        uint64_t limit_ms; /* needs a unit here: in `revert web --wait 2`, the number is a version */
        if (option == 'w' && !strchr(argv[optind - 1], '=') && optind < argc &&
            strpbrk(argv[optind], "smhd") && parse_duration_ms(argv[optind], &limit_ms))
            optarg = argv[optind++];
        const char *fault = option == 1 ? take_word(&self, optarg) : take_flag(&self, option, optarg);
        if (fault)
            return (int)edgectl_wrong_usage(fault);
    }
    self.program = argv + optind; /* behind `--` */
    const bool runs = self.word_count > 0 && strcmp(self.words[0], "run") == 0;
    for (; !runs && optind < argc; optind++) {
        const char *fault = take_word(&self, argv[optind]);
        if (fault)
            return (int)edgectl_wrong_usage(fault);
    }
    if (self.word_count == 0)
        return (int)edgectl_wrong_usage("say what to do");
    if (self.deadline_ms == 0 && strcmp(self.words[0], "wait") == 0)
        (void)take_limit(&self, NULL);
    self.file = strcmp(self.words[0], "activate") == 0 ? self.words[1] : NULL;
    return (int)run(&self);
}
