/* edged: reads the arguments; agent.h says what it does. */
#include <curl/curl.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/confine/confine.h"
#include "agent/confine/gaps.h"
#include "agent/confine/secrets.h"
#include "agent/control/control.h"
#include "agent/control/metrics.h"
#include "agent/flags/flags_http.h"
#include "agent/join/join.h"
#include "agent/launch/launch_settings.h"
#include "agent/launch/launched.h"
#include "agent/launch/launcher.h"
#include "agent/relay/relay.h"
#include "agent/sync/sync.h"
#include "agent/sync/sync_request.h"
#include "agent/worker/group_limits.h"
#include "agent/worker/keeper.h"
#include "agent/worker/keeper_log.h"
#include "base/archive/artifact.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/log_queue.h"
#include "base/logger.h"
#include "base/process/exit_code.h"
#include "base/process/portable.h"
#include "base/process/reaper.h"
#include "base/process/signals.h"
#include "base/version.h"

static const char usage[] =
    "edged: the agent on every host. It brings artifacts to the versions that the control plane offers.\n"
    "\n"
    "Usage:\n"
    "  edged --config FILE\n"
    "      run with this configuration\n"
    "  edged --check-config --config FILE\n"
    "      check the configuration\n"
    "  edged join INVITATION\n"
    "      make this machine a host of a fleet; see edged join --help\n"
    "  edged --version | --help\n"
    "\n"
    "Example:\n"
    "  printf 'name: web-1\\nurls: [\"http://127.0.0.1:7101\"]\\nstate_dir: /var/lib/edged\\n' >edged.yaml\n"
    "  edged --config edged.yaml\n"
    "\n"
    "Workers keep running while the agent is stopped or upgraded.\n"
    "With `agent_keys`, this process stays as a launcher, and runs the agent that the cluster has released.\n"
    "SIGPWR makes it drain and stop them before it exits; its service sends that at shutdown.\n"
    "\n"
    "Exit codes: 0 stopped as asked; 1 refused to start, and the message says why;\n"
    "2 wrong usage; 3 environment (folder in use, disk full).\n";

#define LOG_BYTES_MAX   (10 * 1024 * 1024) /* looked at when the agent starts */
#define LAST_REPORT_MS  1000u
#define SETTINGS_MEMORY (4u * 1024u * 1024u)

static struct agent *running; /* for the signals' sake */
static atomic_bool is_shutting_down;
static sem_t shutdown_begins;

static void take_signal(int number)
{
    if (number == SIGPWR)
        is_shutting_down = true;
    if (is_shutting_down)
        (void)sem_post(&shutdown_begins);
    else
        agent_stop(running);
}

static void *await_shutdown(void *context)
{
    while (sem_wait(&shutdown_begins) != 0)
        continue;
    if (is_shutting_down) {
        agent_shut_down(running);
        clock_sleep(LAST_REPORT_MS);
        agent_stop(running);
    }
    return context;
}

/** The sync continues during a shutdown, so the cluster hears that the workers stop, and kill switches still arrive. */
static void sync_until_stopped(void)
{
    pthread_t thread;
    const int failed = pthread_create(&thread, NULL, await_shutdown, NULL);
    CHECK(failed == 0, "no thread: %s", strerror(failed));
    sync_run(running);
    (void)sem_post(&shutdown_begins);
    pthread_join(thread, NULL);
}

static int wrong_usage(const char *what)
{
    fprintf(stderr, "edged: %s\n\n%s", what, usage);
    return EXIT_USAGE;
}

/** @return -1 to go on, else the exit code */
static int read_arguments(int argc, char **argv, const char **config, bool *check)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"check-config", no_argument, NULL, 'k'},
                                            {"version", no_argument, NULL, 'v'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option;
    opterr = 0;
    while ((option = getopt_long(argc, argv, "c:vh", options, NULL)) != -1) {
        switch (option) {
        case 'c':
            *config = optarg;
            break;
        case 'k':
            *check = true;
            break;
        case 'v':
            printf("edged %s (%s)\n", AUTONOMY_VERSION, version_commit());
            return EXIT_CLEAN;
        case 'h':
            fputs(usage, stdout);
            return EXIT_CLEAN;
        default:
            return wrong_usage("unknown option, or an option without its value");
        }
    }
    if (optind < argc)
        return wrong_usage("unexpected argument");
    return *config ? -1 : wrong_usage("give --config FILE");
}

/** Whoever reads the log, or wants to stop the agent, finds both in one folder. */
static enum error_code prepare_run_dir(const struct edge_settings *settings, struct error *error)
{
    char path[PATH_TEXT_BYTES], older[PATH_TEXT_BYTES], text[24];
    struct error unwritten = {0};
    struct stat status;
    if (disk_folders_make(settings->run_dir, error) != ERROR_OK)
        return error->code;
    if (settings->log == EDGE_LOG_FILE) {
        path_join(path, settings->run_dir, "log");
        path_join(older, settings->run_dir, "log.1");
        if (stat(path, &status) == 0 && status.st_size > LOG_BYTES_MAX)
            (void)rename(path, older);
        const int file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
        if (file < 0 || dup2(file, STDERR_FILENO) < 0)
            return path_error(error, path);
        close(file);
    }
    path_join(path, settings->run_dir, "pid");
    snprintf(text, sizeof text, "%d\n", (int)(launched_is_on() ? getppid() : getpid()));
    if (file_make(path, span_text(text), 0644, true, &unwritten) !=
        ERROR_OK) { /* a full disk mustn't keep the agent from starting */
        log_warn("agent", "the pid file can't be written", "why=\"%s\"", unwritten.message);
        (void)unlink(path);
    }
    return ERROR_OK;
}

/** Keepers inherit them. */
static void export_values(const struct edge_settings *settings)
{
    char name[sizeof ARTIFACT_VALUE + 1024];
    for (size_t i = 0; i < settings->value_count; i++) {
        snprintf(name, sizeof name, ARTIFACT_VALUE "%s", settings->values[i].key);
        const int failed = setenv(name, settings->values[i].value, 1);
        CHECK(failed == 0, "out of memory");
    }
}

static void catch_signals(void)
{
    const struct sigaction stop = {.sa_handler = take_signal}, ignore = {.sa_handler = SIG_IGN};
    (void)sem_init(&shutdown_begins, 0, 0);
    (void)sigaction(SIGTERM, &stop, NULL);
    (void)sigaction(SIGINT, &stop, NULL);
    (void)sigaction(SIGPWR, &stop, NULL);
    (void)sigaction(SIGPIPE, &ignore, NULL);
}

/** What keeps the relay from starting concerns no worker of this host. */
static void open_relay(const struct edge_settings *settings, struct control_relay *out)
{
    struct error error = {0};
    if (!relay_settings_wanted(&settings->relay) ||
        relay_open(&settings->relay, agent_note_change, running, &out->relay, &error) == ERROR_OK)
        return;
    log_error("relay", "not started", "why=\"%s\"", error.message);
    memcpy(out->why, error.message, sizeof out->why);
}

/** Serves TCP clients: up to half of the descriptors that a process has, as a rule. @param address  NULL: nothing */
static enum error_code open_port(const char *setting, const char *address, struct serve_table table,
                                 struct serve **out, struct error *error)
{
    const struct serve_options options = {.setting = setting,
                                          .address = address,
                                          .tables = {table},
                                          .connections_max = 500,
                                          .silence_s = 10,
                                          .body_bytes_max = 1024 * 1024};
    return address ? serve_open(&options, out, error) : ERROR_OK;
}

/** No one has asked for the default port, so the agent runs without it. */
static enum error_code open_flag_port(struct agent *agent, struct serve **out, struct error *error)
{
    const struct edge_flag_settings *flags = &agent_settings(agent)->flags;
    if (open_port("flags.listen", flags->listen, (struct serve_table){flags_routes, agent_flags(agent)}, out,
                  error) == ERROR_OK ||
        !flags->is_default)
        return error->code;
    log_warn("agent", "no flags are served on their port", "why=\"%s\"", error->message);
    agent_note_taken_flag_port(agent);
    *error = (struct error){0};
    return ERROR_OK;
}

static void log_exposed(void *context, const char *warning)
{
    (void)context;
    log_warn("agent", "a secret isn't private", "why=\"%s\"", warning);
}

/** @return false: the cluster takes all labels */
static bool describe_extra_labels(const struct edge_settings *settings, char out[ERROR_MESSAGE_BYTES])
{
    if (settings->label_count <= LABELS_MAX)
        return false;
    size_t used =
        text_print(out, ERROR_MESSAGE_BYTES,
                   "the cluster takes %u of these %zu labels, so no release or policy sees:", LABELS_MAX,
                   settings->label_count);
    for (size_t i = LABELS_MAX; i < settings->label_count; i++)
        used += text_print(out + used, ERROR_MESSAGE_BYTES - used, " %s", settings->labels[i].key);
    return true;
}

static int print_check(const char *config, const struct edge_settings *settings)
{
    char warning[ERROR_MESSAGE_BYTES];
    if (describe_extra_labels(settings, warning))
        fprintf(stderr, "edged: warning: %s\n", warning);
    return printf("%s is valid: host %s, %zu URLs, state in %s\n", config, settings->name,
                  settings->url_count, settings->state_dir) > 0
               ? EXIT_CLEAN
               : EXIT_ENVIRONMENT;
}

static int run(const char *config, const struct edge_settings *settings, struct error *error)
{
    char pid[PATH_TEXT_BYTES], warning[ERROR_MESSAGE_BYTES];
    struct control *control = NULL;
    struct control_relay relay = {0};
    struct serve *metrics = NULL, *flags = NULL;
    export_values(settings); /* before there are other threads */
    keeper_log_export(settings->limits.log_bytes, settings->journal);
    confine_export(settings, config);
    signals_watch();
    log_queue_start();
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return EXIT_ENVIRONMENT;
    if (agent_open(settings, &running, error) != ERROR_OK)
        return exit_code_of(error->code);
    catch_signals();
    edge_settings_exposed(settings, log_exposed, NULL);
    if (prepare_run_dir(settings, error) == ERROR_OK)
        open_relay(settings, &relay);
    if (describe_extra_labels(settings, warning))
        log_warn("agent", "too many labels", "why=\"%s\"", warning);
    agent_set_relay(running, relay.relay);
    if (error->code == ERROR_OK &&
        open_port("metrics", settings->metrics, (struct serve_table){metrics_routes, running}, &metrics,
                  error) == ERROR_OK &&
        open_flag_port(running, &flags, error) == ERROR_OK &&
        control_open(running, &relay, &control, error) == ERROR_OK) {
        log_info("agent", "started", "name=%s version=%s state_dir=%s", settings->name, AUTONOMY_VERSION,
                 settings->state_dir);
        if (settings->journal && !disk_exists(KEEPER_JOURNAL))
            log_warn("agent", "there is no journal; workers' output goes only to worker/log", "socket=%s",
                     KEEPER_JOURNAL);
        gaps_log(running);
        sync_until_stopped();
        path_join(pid, settings->run_dir, "pid");
        (void)unlink(pid);
        log_info("agent", is_shutting_down ? "stopped" : "stopped; workers keep running", "name=%s",
                 settings->name);
    }
    control_close(control);
    serve_close(flags);
    serve_close(metrics);
    relay_close(relay.relay);
    agent_close(running);
    curl_global_cleanup();
    return error->code == ERROR_OK ? EXIT_CLEAN : exit_code_of(error->code);
}

static enum error_code load_settings(const char *config, struct arena *arena, struct edge_settings *out,
                                     struct error *error)
{
    return edge_settings_load(config, arena, out, error) == ERROR_OK
               ? launch_settings_check(config, out, error)
               : error->code;
}

/** With `agent_keys`, this process becomes the launcher, unless a launcher has started it. Each agent reads the settings as they are then. */
static int run_or_launch(const char *given_config, struct edge_settings *settings, struct arena *arena,
                         struct error *error)
{
    char config[PATH_MAX];
    int code = LAUNCHER_IN_CHILD;
    const bool is_launcher = settings->agent_key_count > 0 && getenv(LAUNCH_VARIABLE) == NULL;
    if (is_launcher && geteuid() == 0)
        return exit_code_of(error_set(error, ERROR_DENIED,
                                      "with agent_keys, the agent must not run as root, or their holders "
                                      "would be root; start it as the user edged"));
    if (realpath(given_config, config) == NULL)
        (void)text_print(config, sizeof config, "%s", given_config);
    group_leave_home(); /* before there are keepers, or a reaper: no process may stay there */
    reaper_start();
    if (is_launcher)
        code = launcher_run(config, settings);
    if (code == LAUNCHER_IN_CHILD) {
        launched_init(config);
        code = is_launcher && load_settings(config, arena, settings, error) != ERROR_OK
                   ? exit_code_of(error->code)
                   : run(config, settings, error);
    }
    if (!launched_is_on() &&
        error->code != ERROR_LOCKED) /* workers keep their limits from one copy to the next */
        group_limits_release();
    return code;
}

int main(int argc, char **argv)
{
    struct edge_settings settings;
    struct error error = {0};
    const char *config = NULL;
    bool check = false;
    portable_init();
    logger_open();
    if (argc > 1 && strcmp(argv[1], "keep") == 0)
        return keeper_main(argc - 1, argv + 1);
    if (argc == 3 && strcmp(argv[1], "hide-token") == 0)
        return secrets_hide_token(argv[2]);
    if (argc > 1 && strcmp(argv[1], "join") == 0)
        return join_main(argc - 1, argv + 1);
    if (argc == 2 && strcmp(argv[1], "release") == 0) { /* the service does it for an agent that was killed */
        group_limits_release();
        return EXIT_CLEAN;
    }
    int code = read_arguments(argc, argv, &config, &check);
    if (code >= 0)
        return code;
    SCOPED_ARENA(arena, SETTINGS_MEMORY);
    if (load_settings(config, &arena, &settings, &error) != ERROR_OK)
        code = exit_code_of(error.code);
    else if (check)
        code = print_check(config, &settings);
    else
        code = run_or_launch(config, &settings, &arena, &error);
    if (error.code != ERROR_OK)
        log_queue_write_last("%sedged: %s", logger_prefix(LOGGER_ERROR), error.message);
    return code;
}
