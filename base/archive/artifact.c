#include "base/archive/artifact.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/archive/agent_copy.h"
#include "base/archive/artifact_commands.h"
#include "base/archive/artifact_ports.h"
#include "base/archive/selector.h"
#include "base/archive/tarball_rules.h"
#include "base/bytes.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/document/document.h"
#include "base/document/variables.h"
#include "base/limits.h"
#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define LINKS_MAX           256u
#define VARIABLES_MAX       256u
#define LINK_BYTES_MAX      1000u
#define EVERY_MS_STANDARD   2000u
#define STOP_MS_STANDARD    10000u
#define WARM_MS_STANDARD    600000u
#define TIMEOUT_MS_STANDARD 5000u
#define PERIOD_MS_MAX       3600000u
#define MEMORY_BYTES_MIN    (1024u * 1024u) /* less is a number whose unit was forgotten */
#define CPU_PERCENT_MAX     102400u
#define DATA_FOLDER         "${EDGED_DATA}/"

static const struct field probe_fields[] = {
    ROW(artifact_probe, http, FIELD_TEXT, .max = 1024, .help = "URL that answers 2xx while it is well"),
    ROW(artifact_probe, host, FIELD_TEXT, .max = ARTIFACT_HOST_BYTES_MAX,
        .help = "the Host header for `http`"),
    ROW(artifact_probe, tcp, FIELD_TEXT, .max = 256,
        .help = "address that takes connections while it is well"),
    ROW(artifact_probe, command, FIELD_TEXTS, .count_offset = offsetof(struct artifact_probe, command_count),
        .max = ARTIFACT_WORDS_MAX, .help = "program and arguments; ends with 0 while it is well"),
    ROW(artifact_probe, notify, FIELD_BOOL, .help = "it says READY=1 as sd_notify() does"),
    ROW(artifact_probe, every, FIELD_TEXT, .max = 16, .help = "how often to ask: 2s"),
    ROW(artifact_probe, timeout, FIELD_TEXT, .max = 16, .help = "how long the command may take: 5s"),
    ROW(artifact_probe, watchdog, FIELD_TEXT, .max = 16,
        .help = "it says WATCHDOG=1 at least this often: 30s"),
};
static const struct schema probe_schema = SCHEMA("probe", struct artifact_probe, probe_fields);

static const struct field limit_fields[] = {
    ROW(artifact_limits, memory, FIELD_TEXT, .max = 256, .help = "it is killed when it needs more: 512MiB"),
    ROW(artifact_limits, cpu, FIELD_TEXT, .max = 256, .help = "its share of one core: 50%, or 200% for two"),
};
static const struct schema limits_schema = SCHEMA("worker limits", struct artifact_limits, limit_fields);

static const struct field metrics_fields[] = {
    ROW(artifact_metrics, url, FIELD_TEXT, .required = true, .max = 1024,
        .help = "where the worker shows its counters"),
    ROW(artifact_metrics, host, FIELD_TEXT, .max = ARTIFACT_HOST_BYTES_MAX,
        .help = "the Host header for `url`"),
    ROW(artifact_metrics, errors, FIELD_TEXT, .required = true, .max = SELECTOR_BYTES_MAX,
        .help = "the one that counts failed requests"),
    ROW(artifact_metrics, requests, FIELD_TEXT, .required = true, .max = SELECTOR_BYTES_MAX,
        .help = "the one that counts all"),
    ROW(artifact_metrics, duration, FIELD_TEXT, .max = SELECTOR_BYTES_MAX,
        .help = "a histogram of how long they take, in seconds"),
    ROW(artifact_metrics, slow_after, FIELD_TEXT, .max = 16,
        .help = "a request that takes longer counts as failed: 500ms"),
    ROW(artifact_metrics, warm_up, FIELD_TEXT, .max = 16,
        .help = "what a new worker counts for so long doesn't matter: 30s"),
};
static const struct schema metrics_schema = SCHEMA("metrics", struct artifact_metrics, metrics_fields);

static const struct field worker_fields[] = {
    ROW(artifact_worker, command, FIELD_TEXTS,
        .count_offset = offsetof(struct artifact_worker, command_count), .required = true, .min = 1,
        .max = ARTIFACT_WORDS_MAX, .help = "program and arguments"),
    ROW(artifact_worker, probe, FIELD_STRUCT, .schema = &probe_schema, .help = "how to tell that it is well"),
    ROW(artifact_worker, limits, FIELD_STRUCT, .schema = &limits_schema,
        .help = "what its processes may use together"),
    ROW(artifact_worker, start_within, FIELD_TEXT, .max = 16,
        .help = "how long it may take until its probe passes: 10m"),
    ROW(artifact_worker, restart_after, FIELD_TEXT, .max = 16,
        .help = "restarts the worker when its probe has had no answer for this long: 2m"),
    ROW(artifact_worker, stop_after, FIELD_TEXT, .max = 16, .help = "from SIGTERM to SIGKILL: 15s"),
    ROW(artifact_worker, stop_signal, FIELD_TEXT, .max = 16,
        .help = "stops the worker, and goes to its main process only: TERM"),
    ROW(artifact_worker, after_stop, FIELD_TEXTS,
        .count_offset = offsetof(struct artifact_worker, after_stop_count), .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; runs once the worker has ended, whatever ended it"),
    ROW(artifact_worker, metrics, FIELD_STRUCT, .schema = &metrics_schema,
        .help = "what a monitor judges the version by"),
    ROW(artifact_worker, environment, FIELD_MAP,
        .count_offset = offsetof(struct artifact_worker, environment_count), .max = VARIABLES_MAX,
        .help = "variables for it and for `check`"),
    ROW(artifact_worker, environment_file, FIELD_TEXT, .max = LINK_BYTES_MAX,
        .help = "a file of the host with more of them, such as passwords: NAME=VALUE in each line"),
    ROW(artifact_worker, start_after, FIELD_TEXTS,
        .count_offset = offsetof(struct artifact_worker, start_after_count), .max = AGENT_ARTIFACTS_MAX,
        .help = "artifacts that are to run before it when the host starts"),
    ROW(artifact_worker, listen, FIELD_TEXTS, .count_offset = offsetof(struct artifact_worker, listen_count),
        .max = ARTIFACT_LISTEN_MAX, .help = "ports, or addresses with one, whose sockets it is handed"),
    ROW(artifact_worker, ports, FIELD_TEXTS, .count_offset = offsetof(struct artifact_worker, port_count),
        .max = ARTIFACT_LISTEN_MAX,
        .help = "two; a new worker starts beside the old one, and has the free one as EDGED_PORT"),
    ROW(artifact_worker, keep_warm, FIELD_TEXT, .max = 16,
        .help = "how long the old one then stays as a way back: 10m"),
};
static const struct schema worker_schema = SCHEMA("worker", struct artifact_worker, worker_fields);

static const struct field link_fields[] = {
    ROW(artifact_link, from, FIELD_TEXT, .required = true, .max = LINK_BYTES_MAX,
        .help = "a file or folder of it"),
    ROW(artifact_link, to, FIELD_TEXT, .required = true, .max = LINK_BYTES_MAX,
        .help = "where the link appears"),
};
static const struct schema link_schema = SCHEMA("artifact link", struct artifact_link, link_fields);

static const struct field artifact_fields[] = {
    ROW(artifact, name, FIELD_NAME, .required = true, .help = "as plans call it"),
    ROW(artifact, version, FIELD_TEXT, .required = true, .max = ARTIFACT_VERSION_BYTES_MAX,
        .help = "as plans call it"),
    ROW(artifact, worker, FIELD_STRUCT, .schema = &worker_schema, .help = "what runs; may be left out"),
    ROW(artifact, check, FIELD_TEXTS, .count_offset = offsetof(struct artifact, check_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; must end with 0 before the version is activated"),
    ROW(artifact, hold, FIELD_TEXTS, .count_offset = offsetof(struct artifact, hold_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; while it ends with anything but 0, this version is busy and isn't "
                "updated"),
    ROW(artifact, links, FIELD_LIST, .schema = &link_schema,
        .count_offset = offsetof(struct artifact, link_count), .max = LINKS_MAX,
        .help = "links from elsewhere on the host into it"),
    ROW(artifact, readers, FIELD_TEXTS, .count_offset = offsetof(struct artifact, reader_count),
        .max = AGENT_READERS_MAX,
        .help = "without a worker: the artifacts whose workers read these files; all when absent"),
    ROW(artifact, before, FIELD_TEXTS, .count_offset = offsetof(struct artifact, before_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; backs up or migrates before the switch to this version"),
    ROW(artifact, apply, FIELD_TEXTS, .count_offset = offsetof(struct artifact, apply_count),
        .max = ARTIFACT_WORDS_MAX, .help = "program and arguments; reloads the service after each switch"),
    ROW(artifact, drain, FIELD_TEXTS, .count_offset = offsetof(struct artifact, drain_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; takes the host out of service before each planned stop"),
    ROW(artifact, undrain, FIELD_TEXTS, .count_offset = offsetof(struct artifact, undrain_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; puts the host back once the probe has passed"),
    ROW(artifact, compare, FIELD_TEXTS, .count_offset = offsetof(struct artifact, compare_count),
        .max = ARTIFACT_WORDS_MAX,
        .help = "program and arguments; prints answers that shouldn't change between versions"),
    ROW_AS(artifact, packed_commands, "commands", FIELD_VALUE, .of_words = true,
           .help = "for `autonomy run`: by name, a program and its arguments; a final \"...\" admits more"),
    ROW(artifact, hooks_within, FIELD_TEXT, .max = 16, .help = "how long each hook may take: 10m"),
    ROW(artifact, restores, FIELD_BOOL,
        .help = "`apply` restores data from a backup that no `before` hook has made"),
    ROW(artifact, no_rollback, FIELD_BOOL, .help = "no rollback goes to a version before this one"),
    ROW(artifact, probe, FIELD_STRUCT, .schema = &probe_schema,
        .help = "without a worker: of a service that the host runs itself"),
    ROW(artifact, metrics, FIELD_STRUCT, .schema = &metrics_schema, .help = "likewise"),
    ROW_AS(artifact, is_agent, "agent", FIELD_BOOL,
           .help = "it is the agent itself; `fleet upgrade` writes this"),
};
static const struct schema artifact_schema = SCHEMA("artifact", struct artifact, artifact_fields);

int artifact_version_valid(const char *version)
{
    const size_t length = strlen(version);
    if (length == 0 || length > ARTIFACT_VERSION_BYTES_MAX)
        return 0;
    for (const char *at = version; *at; at++)
        if (!isgraph((unsigned char)*at))
            return 0;
    return 1;
}

int artifact_variable_valid(const char *name)
{
    for (const char *at = name; *at; at++)
        if (!isalpha((unsigned char)*at) && *at != '_' && (at == name || !isdigit((unsigned char)*at)))
            return 0;
    return name[0] != '\0' && strncmp(name, "EDGED_", 6) != 0;
}

socklen_t artifact_address(const char *text, struct sockaddr_storage *out)
{
    char host[INET6_ADDRSTRLEN + 2] = "0.0.0.0";
    const char *colon = strrchr(text, ':');
    const size_t length = colon ? (size_t)(colon - text) : 0;
    struct sockaddr_in *v4 = (struct sockaddr_in *)out;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)out;
    uint64_t port;
    memset(out, 0, sizeof *out);
    if (length >= sizeof host || !parse_u64(colon ? colon + 1 : text, UINT16_MAX, &port) || port == 0)
        return 0;
    if (colon)
        snprintf(host, sizeof host, "%.*s", (int)length, text);
    else if (access("/proc/net/if_inet6", F_OK) == 0)
        snprintf(host, sizeof host, "[::]"); /* takes IPv4, too */
    if (inet_pton(AF_INET, host, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons((uint16_t)port);
        return sizeof *v4;
    }
    const size_t end = strlen(host);
    if (end < 2 || host[0] != '[' || host[end - 1] != ']')
        return 0;
    host[end - 1] = '\0';
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons((uint16_t)port);
    return inet_pton(AF_INET6, host + 1, &v6->sin6_addr) == 1 ? sizeof *v6 : 0;
}

socklen_t artifact_probe_address(const char *text, struct sockaddr_storage *out)
{
    char whole[32];
    snprintf(whole, sizeof whole, "127.0.0.1:%.16s", text);
    return artifact_address(strchr(text, ':') ? text : whole, out);
}

/* --- what may wait for a host's own value, and is looked at when it has that --- */

static bool is_known(const char *text)
{
    return text && !strstr(text, "${");
}

static enum error_code check_listen(const struct artifact_worker *worker, struct error *error)
{
    struct sockaddr_storage address;
    for (size_t i = 0; i < worker->listen_count; i++)
        if (is_known(worker->listen[i]) && artifact_address(worker->listen[i], &address) == 0)
            return error_set(error, ERROR_INVALID,
                             ARTIFACT_FILE ": worker.listen: \"%.80s\" isn't a port, or an address with one, "
                                           "such as 8080 or 127.0.0.1:8080",
                             worker->listen[i]);
    return ERROR_OK;
}

static in_port_t port_of(const struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET ? ((const struct sockaddr_in *)address)->sin_port
                                         : ((const struct sockaddr_in6 *)address)->sin6_port;
}

static enum error_code check_tcp(const struct artifact_worker *worker, struct error *error)
{
    const char *text = worker->probe.tcp;
    struct sockaddr_storage probed, held;
    if (!is_known(text))
        return ERROR_OK;
    if (artifact_probe_address(text, &probed) == 0)
        return error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE ": worker.probe.tcp: \"%.80s\" isn't a port, or an address with one, "
                                       "such as 5432 or 127.0.0.1:5432",
                         text);
    for (size_t i = 0; i < worker->listen_count; i++)
        if (artifact_address(worker->listen[i], &held) > 0 && port_of(&held) == port_of(&probed))
            return error_set(error, ERROR_INVALID,
                             ARTIFACT_FILE
                             ": worker.probe.tcp: port %u is in worker.listen, so it is open even "
                             "when the worker is down; probe with http, command or notify",
                             (unsigned)ntohs(port_of(&held)));
    return ERROR_OK;
}

static bool parse_percent(const char *text, uint64_t *out)
{
    char number[16];
    const size_t length = strcspn(text, "%");
    if (length >= sizeof number || strcmp(text + length, "%") != 0)
        return false;
    snprintf(number, sizeof number, "%.*s", (int)length, text);
    return parse_u64(number, CPU_PERCENT_MAX, out) && *out > 0;
}

static enum error_code check_limits(struct artifact_limits *limits, struct error *error)
{
    if (is_known(limits->memory) &&
        (!parse_size(limits->memory, &limits->memory_bytes) || limits->memory_bytes < MEMORY_BYTES_MIN))
        return error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE
                         ": worker.limits.memory: \"%.40s\" isn't a size of at least 1MiB, such as 512MiB",
                         limits->memory);
    if (is_known(limits->cpu) && !parse_percent(limits->cpu, &limits->cpu_percent))
        return error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE
                         ": worker.limits.cpu: \"%.40s\" isn't a share of one core, such as 50%%, "
                         "or 200%% for two cores",
                         limits->cpu);
    return ERROR_OK;
}

static enum error_code check_host(const char *field, const char *host, struct error *error)
{
    if (!is_known(host))
        return ERROR_OK;
    size_t length = 0;
    while (host[length] && (isalnum((unsigned char)host[length]) || strchr("-_.:[]", host[length])))
        length++;
    if (length > 0 && length <= ARTIFACT_HOST_BYTES_MAX && host[length] == '\0')
        return ERROR_OK;
    return error_set(error, ERROR_INVALID,
                     ARTIFACT_FILE
                     ": worker.%s.host must be a name such as shop.example.com, with an optional port",
                     field);
}

static enum error_code check_values(struct artifact_worker *worker, struct error *error)
{
    if (check_listen(worker, error) != ERROR_OK || artifact_ports_parse(worker, error) != ERROR_OK ||
        check_tcp(worker, error) != ERROR_OK || check_host("probe", worker->probe.host, error) != ERROR_OK ||
        check_host("metrics", worker->metrics.host, error) != ERROR_OK)
        return error->code;
    return check_limits(&worker->limits, error);
}

/* --- all else --- */

static enum error_code period(const char *path, const char *name, const char *text, uint64_t standard_ms,
                              uint64_t *out, struct error *error)
{
    *out = standard_ms;
    if (!text || (parse_duration_ms(text, out) && *out > 0 && *out <= PERIOD_MS_MAX))
        return ERROR_OK;
    return error_set(error, ERROR_INVALID, "%s: %s: \"%.20s\" isn't a time up to 1h, such as 500ms or 10s",
                     path, name, text);
}

/** Brings `from` into its one form. */
static enum error_code check_links(const char *path, struct arena *arena, struct artifact *out,
                                   struct error *error)
{
    char clean[TARBALL_PATH_BYTES];
    for (size_t i = 0; i < out->link_count; i++) {
        struct artifact_link *link = &out->links[i];
        if (tarball_path(link->from, clean, error) != ERROR_OK || clean[0] == '\0')
            return error_set(error, ERROR_INVALID,
                             "%s: links[%zu].from: \"%.80s\" must lie within the artifact", path, i,
                             link->from);
        link->from = arena_text(arena, clean, strlen(clean));
        if (link->to[0] != '/' || strstr(link->to, "/../") || link->to[strlen(link->to) - 1] == '/')
            return error_set(error, ERROR_INVALID,
                             "%s: links[%zu].to: \"%.80s\" must be the whole path of a file", path, i,
                             link->to);
    }
    return ERROR_OK;
}

static enum error_code check_environment(const char *path, const struct artifact_worker *worker,
                                         struct error *error)
{
    for (size_t i = 0; i < worker->environment_count; i++) {
        const char *name = worker->environment[i].key;
        if (!artifact_variable_valid(name))
            return error_set(
                error, ERROR_INVALID,
                "%s: worker.environment: \"%.80s\" isn't a variable's name, or one of the agent's own", path,
                name);
    }
    if (worker->environment_file && worker->environment_file[0] != '/' &&
        strncmp(worker->environment_file, DATA_FOLDER, strlen(DATA_FOLDER)) != 0)
        return error_set(error, ERROR_INVALID, "%s: worker.environment_file: \"%.80s\" must be a whole path",
                         path, worker->environment_file);
    return ERROR_OK;
}

static enum error_code check_metrics(const char *path, struct artifact_metrics *metrics, struct error *error)
{
    if ((metrics->duration == NULL) != (metrics->slow_after == NULL))
        return error_set(error, ERROR_INVALID,
                         "%s: worker.metrics: `duration` and `slow_after` belong together", path);
    if (period(path, "worker.metrics.slow_after", metrics->slow_after, 0, &metrics->slow_after_ms, error) !=
        ERROR_OK)
        return error->code;
    return period(path, "worker.metrics.warm_up", metrics->warm_up, 0, &metrics->warm_up_ms, error);
}

static enum error_code check_probe(const char *path, struct artifact_probe *probe, struct error *error)
{
    const bool given[] = {[PROBE_HTTP] = probe->http != NULL,
                          [PROBE_TCP] = probe->tcp != NULL,
                          [PROBE_COMMAND] = probe->command_count > 0,
                          [PROBE_NOTIFY] = probe->notify};
    for (enum probe_kind kind = PROBE_HTTP; kind <= PROBE_NOTIFY; kind++) {
        if (given[kind] && probe->kind != PROBE_NONE)
            return error_set(error, ERROR_INVALID,
                             "%s: worker.probe: give only one of http, tcp, command and notify", path);
        if (given[kind])
            probe->kind = kind;
    }
    if (probe->http && strncmp(probe->http, "http://", 7) != 0)
        return error_set(error, ERROR_INVALID, "%s: worker.probe.http: \"%.80s\" must begin with http://",
                         path, probe->http);
    if (probe->host && probe->kind != PROBE_HTTP)
        return error_set(error, ERROR_INVALID, "%s: worker.probe: `host` needs `http`", path);
    if (probe->timeout && probe->kind != PROBE_COMMAND)
        return error_set(error, ERROR_INVALID, "%s: worker.probe: `timeout` needs `command`", path);
    if (probe->watchdog && probe->kind != PROBE_NOTIFY)
        return error_set(error, ERROR_INVALID, "%s: worker.probe: `watchdog` needs `notify: true`", path);
    if (period(path, "worker.probe.timeout", probe->timeout, TIMEOUT_MS_STANDARD, &probe->timeout_ms,
               error) != ERROR_OK ||
        period(path, "worker.probe.watchdog", probe->watchdog, 0, &probe->watchdog_ms, error) != ERROR_OK)
        return error->code;
    return period(path, "worker.probe.every", probe->every, EVERY_MS_STANDARD, &probe->every_ms, error);
}

static enum error_code add_stand_in(const char *path, struct arena *arena, struct artifact *out,
                                    struct error *error)
{
    static const char *const words[] = {"sleep", "2147483647"};
    const struct artifact_probe *probe = &out->probe;
    out->is_external = probe->http || probe->tcp || probe->command_count > 0 || probe->notify ||
                       probe->host || probe->every || probe->timeout || probe->watchdog || out->metrics.url;
    if (!out->is_external)
        return ERROR_OK;
    if (out->worker.command_count > 0)
        return error_set(error, ERROR_INVALID, "%s: with a worker, probe and metrics belong under `worker`",
                         path);
    if (probe->notify)
        return error_set(error, ERROR_INVALID, "%s: probe.notify needs a worker; use http, tcp or command",
                         path);
    out->worker =
        (struct artifact_worker){.command = memcpy(arena_new(arena, sizeof words), words, sizeof words),
                                 .command_count = sizeof words / sizeof words[0],
                                 .probe = *probe,
                                 .metrics = out->metrics};
    if (out->metrics.warm_up ==
        NULL) /* its counters outlive a reload, and what they had before isn't this version's */
        out->worker.metrics.warm_up = "1ms";
    return ERROR_OK;
}

static enum error_code check_stop_signal(const char *path, struct artifact_worker *worker,
                                         struct error *error)
{
    static const struct {
        const char *name;
        int number;
    } signals[] = {{"TERM", SIGTERM}, {"INT", SIGINT},   {"QUIT", SIGQUIT},  {"HUP", SIGHUP},
                   {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"WINCH", SIGWINCH}};
    const char *name = worker->stop_signal;
    if (!name)
        return ERROR_OK;
    if (strncasecmp(name, "SIG", 3) == 0)
        name += 3;
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        if (strcasecmp(name, signals[i].name) == 0) {
            worker->stop_signal_number = signals[i].number;
            return ERROR_OK;
        }
    return error_set(error, ERROR_INVALID,
                     "%s: worker.stop_signal: \"%.20s\" isn't TERM, INT, QUIT, HUP, USR1, USR2 or WINCH",
                     path, worker->stop_signal);
}

static enum error_code check_hooks(const char *path, struct artifact *out, struct error *error)
{
    if (period(path, "hooks_within", out->hooks_within, 0, &out->hooks_within_ms, error) != ERROR_OK)
        return error->code;
    out->hooks_within_ms = (out->hooks_within_ms + 999) / 1000 * 1000;
    return ERROR_OK;
}

static enum error_code check_all(const char *path, struct arena *arena, struct artifact *out,
                                 struct error *error)
{
    struct artifact_worker *worker = &out->worker;
    if (!artifact_version_valid(out->version))
        return error_set(error, ERROR_INVALID, "%s: version: \"%.80s\" must be ASCII without blanks", path,
                         out->version);
    if (add_stand_in(path, arena, out, error) != ERROR_OK ||
        check_links(path, arena, out, error) != ERROR_OK ||
        check_stop_signal(path, worker, error) != ERROR_OK || check_hooks(path, out, error) != ERROR_OK ||
        check_environment(path, worker, error) != ERROR_OK ||
        check_metrics(path, &worker->metrics, error) != ERROR_OK ||
        check_probe(path, &worker->probe, error) != ERROR_OK ||
        artifact_commands_parse(out, arena, error) != ERROR_OK ||
        artifact_ports_check(out, error) != ERROR_OK || check_values(worker, error) != ERROR_OK)
        return error->code;
    if (worker->start_within && worker->probe.kind == PROBE_NONE)
        return error_set(error, ERROR_INVALID,
                         "%s: worker.start_within needs a probe, which tells when it has started", path);
    if (worker->restart_after &&
        (worker->probe.kind == PROBE_NONE || (worker->probe.notify && !worker->probe.watchdog)))
        return error_set(error, ERROR_INVALID,
                         "%s: worker.restart_after needs a probe that notices a hang: http, tcp, command, or "
                         "notify with watchdog",
                         path);
    if (period(path, "worker.keep_warm", worker->keep_warm, WARM_MS_STANDARD, &worker->keep_warm_ms, error) !=
            ERROR_OK ||
        period(path, "worker.restart_after", worker->restart_after, 0, &worker->restart_after_ms, error) !=
            ERROR_OK ||
        period(path, "worker.start_within", worker->start_within, 0, &worker->start_within_ms, error) !=
            ERROR_OK)
        return error->code;
    return period(path, "worker.stop_after", worker->stop_after, STOP_MS_STANDARD, &worker->stop_after_ms,
                  error);
}

static enum error_code take_document(const struct document *document, struct arena *arena,
                                     struct artifact *out, struct error *error)
{
    struct artifact artifact = {0};
    enum error_code code;
    SCOPED_BYTES(faults, 0);
    if (!document_take(document, document->json, &artifact_schema, arena, &artifact, &faults))
        code = error_set(error, ERROR_INVALID, "%.*s", (int)faults.length - 1, (const char *)faults.data);
    else if (artifact.is_agent &&
             (!text_same(artifact.name, AGENT_COPY_NAME) || document_count_keys(document) != 3))
        code = error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE ": `agent` goes with the name " AGENT_COPY_NAME
                                       ", a version, and nothing else");
    else
        code = check_all(ARTIFACT_FILE, arena, &artifact, error);
    if (code == ERROR_OK)
        *out = artifact;
    return code;
}

enum error_code artifact_parse(struct span text, struct arena *arena, struct artifact *out,
                               struct error *error)
{
    struct document document;
    if (document_parse_archived(ARTIFACT_FILE, text, &artifact_schema, &document, error) != ERROR_OK)
        return error->code;
    const enum error_code code = take_document(&document, arena, out, error);
    document_done(&document);
    return code;
}

static enum error_code read_text(const char *folder, struct bytes *text, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, ARTIFACT_FILE);
    bytes_init(text, 0);
    const enum error_code code = file_read(path, text, error);
    if (code == ERROR_NOT_FOUND)
        return error_set(error, code, "there is no %s at its root", ARTIFACT_FILE);
    if (code == ERROR_OK && text->length > ARTIFACT_FILE_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "%s has more than %u bytes", ARTIFACT_FILE,
                         ARTIFACT_FILE_BYTES_MAX);
    return code;
}

enum error_code artifact_read(const char *folder, struct arena *arena, struct artifact *out,
                              struct error *error)
{
    struct bytes text;
    enum error_code code = read_text(folder, &text, error);
    if (code == ERROR_OK)
        code = artifact_parse(bytes_span(&text), arena, out, error);
    bytes_done(&text);
    return code;
}

static enum error_code write_manifest(const struct document *document, struct arena *arena, struct span *out,
                                      struct error *error)
{
    char *text;
    if (document_write(document->json, &text, error) != ERROR_OK)
        return error->code;
    const size_t length = strlen(text);
    if (length <= ARTIFACT_FILE_BYTES_MAX)
        *out = span_text(arena_text(arena, text, length));
    free(text);
    return length <= ARTIFACT_FILE_BYTES_MAX
               ? ERROR_OK
               : error_set(error, ERROR_TOO_BIG, "with its aliases written out, %s has more than %u bytes",
                           ARTIFACT_FILE, ARTIFACT_FILE_BYTES_MAX);
}

enum error_code artifact_read_source(const char *folder, const char *version, struct arena *arena,
                                     struct artifact *out, struct span *manifest, struct error *error)
{
    struct bytes text;
    struct document document;
    enum error_code code = read_text(folder, &text, error);
    if (code == ERROR_OK)
        code = document_parse(ARTIFACT_FILE, (const char *)text.data, text.length, &artifact_schema,
                              &document, error);
    bytes_done(&text);
    if (code != ERROR_OK)
        return code;
    if (version != NULL)
        document_put_text(&document, "version", version);
    code = take_document(&document, arena, out, error);
    if (code == ERROR_OK && version != NULL)
        code = write_manifest(&document, arena, manifest, error);
    document_done(&document);
    return code;
}

/* --- counters --- */

const char *const artifact_counter_names[COUNTERS] = {"errors", "requests", "duration"};

const char *artifact_counter(const struct artifact_metrics *metrics, enum counter counter)
{
    const char *const texts[COUNTERS] = {metrics->errors, metrics->requests, metrics->duration};
    return texts[counter];
}

enum error_code artifact_selector_init(const struct artifact_metrics *metrics, enum counter counter,
                                       struct selector *out, struct error *error)
{
    const char *text = artifact_counter(metrics, counter);
    return counter == COUNTER_DURATION ? selector_init_histogram(out, text, error)
                                       : selector_init(out, text, error);
}

enum error_code artifact_check_new(const struct artifact *self, struct error *error)
{
    if (strchr(self->version, '$') != NULL)
        return error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE
                         ": version: nothing fills in %s; pass it with autonomy artifact build --version",
                         self->version);
    const char *url = self->worker.metrics.url;
    if (url != NULL && url[0] != '$' && strstr(url, "://") != NULL && strncasecmp(url, "http://", 7) != 0)
        return error_set(
            error, ERROR_INVALID,
            ARTIFACT_FILE
            ": worker.metrics.url must begin with http://, since the agent reads it on the host without TLS");
    for (enum counter i = 0; i < COUNTERS; i++) {
        struct selector selector;
        if (artifact_counter(&self->worker.metrics, i) == NULL)
            continue;
        if (artifact_selector_init(&self->worker.metrics, i, &selector, error) != ERROR_OK)
            return error_prefix(error, ARTIFACT_FILE ": worker.metrics.%s", artifact_counter_names[i]);
        selector_done(&selector);
    }
    return ERROR_OK;
}

/* --- a host's own values --- */

static enum error_code fill_text(const char **text, const struct field_pair *others, struct arena *arena,
                                 struct error *error)
{
    char name[NAME_BYTES_MAX + 1] = "NAME";
    if (variables_fill(text, ARTIFACT_VALUE, others, arena, name) && (*text == NULL || !strstr(*text, "${")))
        return ERROR_OK;
    return error_set(error, ERROR_INVALID,
                     "%s: \"%.80s\" needs a value that this host hasn't: write `values: {%.60s: "
                     "...}` into edged.yaml, or leave out the braces if a shell should expand it",
                     ARTIFACT_FILE, *text, name);
}

enum error_code artifact_fill_ports(struct artifact *self, struct arena *arena, struct error *error)
{
    for (size_t i = 0; i < self->worker.port_count; i++)
        if (fill_text(&self->worker.ports[i], &(struct field_pair){NULL, NULL}, arena, error) != ERROR_OK)
            return error->code;
    return artifact_ports_parse(&self->worker, error);
}

enum error_code artifact_fill(struct artifact *self, const struct field_pair *others, struct arena *arena,
                              struct error *error)
{
    struct artifact_worker *worker = &self->worker;
    const char **const texts[] = {&worker->probe.http,    &worker->probe.tcp,   &worker->metrics.url,
                                  &worker->limits.memory, &worker->limits.cpu,  &worker->environment_file,
                                  &worker->probe.host,    &worker->metrics.host};
    enum error_code code = ERROR_OK;
    for (size_t i = 0; code == ERROR_OK && i < sizeof texts / sizeof texts[0]; i++)
        code = fill_text(texts[i], others, arena, error);
    for (size_t i = 0; code == ERROR_OK && i < worker->environment_count; i++)
        code = fill_text(&worker->environment[i].value, others, arena, error);
    const struct {
        const char **words;
        size_t count;
    } lists[] = {{worker->command, worker->command_count},
                 {worker->probe.command, worker->probe.command_count},
                 {worker->after_stop, worker->after_stop_count},
                 {worker->listen, worker->listen_count},
                 {self->check, self->check_count},
                 {self->hold, self->hold_count},
                 {self->before, self->before_count},
                 {self->apply, self->apply_count},
                 {self->compare, self->compare_count},
                 {self->drain, self->drain_count},
                 {self->undrain, self->undrain_count}};
    for (size_t list = 0; list < sizeof lists / sizeof lists[0]; list++)
        for (size_t i = 0; code == ERROR_OK && i < lists[list].count; i++)
            code = fill_text(&lists[list].words[i], others, arena, error);
    for (const struct artifact_command *one = self->commands; one < self->commands + self->command_count;
         one++)
        for (size_t i = 0; code == ERROR_OK && i < one->word_count; i++)
            code = fill_text(&one->words[i], others, arena, error);
    return code == ERROR_OK ? check_values(worker, error) : code;
}
