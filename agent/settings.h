/* edged.yaml: what the agent of a host is told.
 *
 * Every setting has a value that is safe to start with; without any URL the agent does what `edgectl` says.
 *
 * Threads: read by all; nobody writes after the start. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "agent/relay/settings.h"
#include "base/arena.h"
#include "base/error.h"
#include "base/schema/hours.h"
#include "base/schema/schema.h"

#define EDGE_URLS_MAX   16u
#define EDGE_LABELS_MAX 64u
#define EDGE_KEYS_MAX   16u

struct edge_limits {
    uint64_t archive_bytes, unpacked_bytes, files; /* of one version */
    uint64_t free_bytes;                           /* what the disk must keep free */
    uint64_t fetch_seconds;                        /* how long a download is tried */
    uint64_t check_seconds;                        /* how long a check may take */
    uint64_t start_seconds;                        /* how long a worker may take until its probe answers */
    uint64_t crash_seconds;                        /* how long a new version must run once */
    uint64_t canary_seconds;                       /* how long a canary may reach no node */
    uint64_t verify_seconds;                       /* how often the files in use are looked at */
    uint64_t log_bytes;                            /* of a worker's log, and of the older one */
    uint64_t versions;                             /* of an artifact that stay on disk */
};

struct edge_flag_settings {
    const char *listen;     /* HOST:PORT for programs that can't ask the socket; NULL: nowhere */
    bool is_default;        /* `listen` wasn't given, so the port may be taken */
    uint64_t lease_seconds; /* how long flags hold while nobody answers, where they don't say `hold` */
};

/** Where the agent's lines go. */
enum edge_log { EDGE_LOG_STDERR, EDGE_LOG_FILE };

#define EDGE_TOKEN_FILE "token" /* in `state_dir`: the tokens that the agent has renewed */

struct edge_settings {
    const char *name;          /* of the host; the machine's own name when nobody gives one */
    struct field_pair *values; /* in the place of ${NAME} in artifacts */
    size_t value_count;
    struct field_pair *labels;
    size_t label_count;
    const char **urls; /* of the control plane, none: it is on its own */
    size_t url_count;
    bool listed_urls_only;  /* it uses no addresses that nodes tell it */
    const char *token_file; /* NULL: none */
    const char *ca_file;    /* NULL: whom this system believes, or the pin in the token's file */
    const char *state_dir;
    const char *run_dir; /* for pid, log and sockets; a `state_dir` of one's own when nobody says otherwise */
    uint32_t log;        /* enum edge_log */
    bool journal;        /* what workers print goes to systemd's journal, too */
    const char *metrics; /* HOST:PORT for Prometheus; NULL: nowhere */
    const char **install_roots; /* folders below which artifacts may have links */
    size_t install_root_count;
    const char **links_to; /* folders to which links within artifacts may lead */
    size_t links_to_count;
    const char **trusted_keys;
    size_t trusted_key_count;
    const char **agent_keys; /* see agent/launch/launcher.h */
    size_t agent_key_count;
    const char **settings_names; /* patterns */
    size_t settings_name_count;
    bool confine;          /* the strict form; see agent/confine/confine.h */
    bool has_confine;      /* the file says true or false, so the default form doesn't apply */
    const char **writable; /* what confined workers may change besides their own folders */
    size_t writable_count;
    struct hours *window; /* in which updates may begin; none: always */
    size_t window_count;
    struct edge_limits limits;
    struct relay_settings relay;
    struct edge_flag_settings flags;
};

/** Text that is called `path` in messages. */
enum error_code edge_settings_parse(const char *path, struct span text, struct arena *arena,
                                    struct edge_settings *out, struct error *error) MUST_USE;
/** Reads the file and fills in what it leaves out. @param arena  gets the texts
 * @return ERROR_NOT_FOUND, ERROR_INVALID with a line for each fault */
enum error_code edge_settings_load(const char *path, struct arena *arena, struct edge_settings *out,
                                   struct error *error) MUST_USE;
/** Calls `tell` with a sentence for each file with a secret that the settings name, and that all users can read. */
void edge_settings_exposed(const struct edge_settings *self, void (*tell)(void *context, const char *warning),
                           void *context);
