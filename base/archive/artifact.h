/* What an artifact says of itself: artifact.yaml at the root of its archive.
 *
 * An artifact is a folder that a host activates whole: files, perhaps a worker that runs from them, perhaps a
 * check that must pass first. The command line reads the file before it packs the folder, the agent after it
 * has unpacked it, so both refuse the same things, except for artifact_check_new().
 *
 * Threads: any. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"

#define ARTIFACT_FILE              "artifact.yaml"
#define ARTIFACT_FILE_BYTES_MAX    (64u * 1024u)
#define ARTIFACT_VERSION_BYTES_MAX 128u
#define ARTIFACT_MEMORY            (1024u * 1024u) /* what an arena for it must have room for */
#define ARTIFACT_HOST_BYTES_MAX    260u            /* a DNS name and a port */
#define ARTIFACT_LISTEN_MAX        16u
#define ARTIFACT_WORDS_MAX         256u /* of a command */
#define ARTIFACT_SIDES             2u
#define ARTIFACT_PORT_VARIABLE     "EDGED_PORT"

struct field_pair;
struct selector;

enum probe_kind { PROBE_NONE, PROBE_HTTP, PROBE_TCP, PROBE_COMMAND, PROBE_NOTIFY };

/** How to tell that the worker is well: by http, tcp, command or notify; without any it is well while it runs. */
struct artifact_probe {
    const char *host;     /* the Host header for `http`; NULL: as in the URL */
    const char *http;     /* a URL that answers 2xx */
    const char *tcp;      /* an address that takes a connection; see artifact_probe_address() */
    const char **command; /* ends with 0 */
    size_t command_count;
    bool notify;                            /* it says READY=1, as to systemd */
    const char *every, *timeout, *watchdog; /* as written; the members below say it in numbers */
    enum probe_kind kind;
    uint64_t every_ms;
    uint64_t timeout_ms;  /* of the command */
    uint64_t watchdog_ms; /* the longest time from one WATCHDOG=1 to the next; 0: it needn't say that */
};

/** What all processes of the worker may use together; 0: no limit. */
struct artifact_limits {
    const char *memory, *cpu; /* as written */
    uint64_t memory_bytes;
    uint64_t cpu_percent; /* of one core */
};

enum counter { COUNTER_ERRORS, COUNTER_REQUESTS, COUNTER_DURATION, COUNTERS };
extern const char *const artifact_counter_names[COUNTERS]; /* their fields in `metrics` */

/** Counters that the worker shows in Prometheus' text format. Each is a selector, and its series are added up. */
struct artifact_metrics {
    const char *url;  /* NULL: it shows none */
    const char *host; /* the Host header; NULL: as in the URL */
    const char *errors, *requests;
    const char *duration;   /* a histogram of how long requests take, in seconds; NULL: none */
    const char *slow_after; /* a request that takes longer counts as failed */
    const char *warm_up;    /* of a new worker: what it counts meanwhile doesn't matter */
    uint64_t slow_after_ms, warm_up_ms;
};

struct artifact_worker {
    const char **command; /* relative to the artifact's folder, or absolute */
    size_t command_count; /* 0: no worker */
    struct artifact_probe probe;
    struct artifact_metrics metrics;
    struct artifact_limits limits;
    const char **after_stop; /* runs once the worker has ended, whatever ended it */
    size_t after_stop_count;
    const char *start_within, *stop_after, *stop_signal, *restart_after;
    uint64_t restart_after_ms;      /* without an answer to its probe; 0: never */
    int stop_signal_number;         /* for the main process only; 0: all processes get SIGTERM */
    uint64_t start_within_ms;       /* until its probe passes; 0: as the host's settings say */
    uint64_t stop_after_ms;         /* from the first signal to SIGKILL; after_stop has as long */
    struct field_pair *environment; /* variables of the worker and of `check` */
    size_t environment_count;
    const char *environment_file; /* on the host, with more of them, which count first; NULL: none */
    const char **start_after;     /* artifacts that are to run before it when the host starts */
    size_t start_after_count;
    const char **listen; /* addresses whose sockets it is handed; see artifact_address() */
    size_t listen_count;
    const char **ports; /* none, or one for each side of the host; see agent/core/sides.c */
    size_t port_count;
    uint16_t port_numbers[ARTIFACT_SIDES]; /* 0: it has none, or they wait for the host's values */
    const char *keep_warm;
    uint64_t keep_warm_ms; /* how long the worker before it stays as a way back */
};

/** From elsewhere on the host into the artifact, whatever version it is in. */
struct artifact_link {
    const char *from; /* relative to the artifact's folder */
    const char *to;   /* the whole path where the link appears */
};

/** What `autonomy run` may start. */
struct artifact_command {
    const char *name;
    const char **words;
    size_t word_count;
    bool takes_arguments; /* its last word was "...", which isn't among `words` */
};

struct artifact {
    const char *name, *version;
    struct artifact_worker worker;
    const char **check; /* ends with 0, or this version isn't activated */
    size_t check_count;
    const char **hold; /* of the version in use: while it ends with anything but 0, no update begins */
    size_t hold_count;
    struct artifact_link *links;
    size_t link_count;
    const char **readers; /* artifacts whose workers read these files; none: all on the host */
    size_t reader_count;
    const char **before, **apply; /* hooks around a switch; see agent/core/switch.c */
    size_t before_count, apply_count;
    /* Hooks before a planned stop, and after the next worker's probe has passed. */
    const char **drain, **undrain;
    size_t drain_count, undrain_count;
    const char **compare; /* prints answers that shouldn't change; see agent/install/compare.c */
    size_t compare_count;
    struct span packed_commands; /* as written; the next two have them */
    struct artifact_command *commands;
    size_t command_count;
    const char *hooks_within;
    uint64_t hooks_within_ms; /* for each hook, in whole seconds; 0: limits.check_seconds */
    bool restores;            /* its `apply` restores data on the way back, although it has no `before` */
    bool no_rollback;         /* it changes data so that earlier versions can't run any more */
    /* A service under the host's own manager has these two instead of a worker. Parsing moves them to a stand-in worker that only
 * sleeps, so that they work as for any other. */
    struct artifact_probe probe;
    struct artifact_metrics metrics;
    bool is_external;
    bool is_agent; /* see agent_copy.h */
};

/** Reads FOLDER/artifact.yaml. @param arena  gets the texts
 * @return ERROR_NOT_FOUND, ERROR_INVALID with the line */
enum error_code artifact_read(const char *folder, struct arena *arena, struct artifact *out,
                              struct error *error) MUST_USE;
/** As artifact_read(), for a folder that isn't packed yet: the marks of pasted text are refused, not removed.
 * @param version  replaces the file's, and `manifest` gets the text to pack instead; NULL: neither */
enum error_code artifact_read_source(const char *folder, const char *version, struct arena *arena,
                                     struct artifact *out, struct span *manifest,
                                     struct error *error) MUST_USE;
/** As artifact_read(), of text that was read elsewhere. */
enum error_code artifact_parse(struct span text, struct arena *arena, struct artifact *out,
                               struct error *error) MUST_USE;
/** The selector of a counter as written; NULL if the artifact has none. */
const char *artifact_counter(const struct artifact_metrics *metrics, enum counter counter);
/** Parses that selector, which must exist. The caller ends it with selector_done(). */
enum error_code artifact_selector_init(const struct artifact_metrics *metrics, enum counter counter,
                                       struct selector *out, struct error *error) MUST_USE;
/** Refuses a version with a `$`, and selectors that can't be parsed. Only for packing: earlier releases packed any text, and those artifacts must still run. */
enum error_code artifact_check_new(const struct artifact *self, struct error *error) MUST_USE;
/** Puts a host's own values in the place of ${NAME} in commands and URLs, so that one archive fits hosts that differ.
 * They come from the environment, as ARTIFACT_VALUE "NAME".
 * @param others  the agent's values, up to a NULL key; the host's take precedence
 * @return ERROR_INVALID: the host has none of that name */
#define ARTIFACT_VALUE "EDGED_VALUE_"
enum error_code artifact_fill(struct artifact *self, const struct field_pair *others, struct arena *arena,
                              struct error *error) MUST_USE;
/** The same for `ports` alone. Call it first, since one of the agent's values is a port. */
enum error_code artifact_fill_ports(struct artifact *self, struct arena *arena, struct error *error) MUST_USE;
/** Where a worker listens: "8080" (at all addresses of the host), "127.0.0.1:8080", "[::1]:8080".
 * @return how many bytes of `out` count; 0: it isn't that */
socklen_t artifact_address(const char *text, struct sockaddr_storage *out);
/** The same for a probe, where a port alone is one of 127.0.0.1. */
socklen_t artifact_probe_address(const char *text, struct sockaddr_storage *out);
/** A version is a word that fits into a line: no blanks, nothing unseen, not too long. */
int artifact_version_valid(const char *version);
/** Letters, digits and `_`, and not one that the agent sets itself. */
int artifact_variable_valid(const char *name);
