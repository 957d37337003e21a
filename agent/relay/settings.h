/* The section `relay` of edged.yaml: what leaves this host, and what it takes from others.
 *
 * Threads: read by all; nobody writes after the start. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/error.h"
#include "base/schema/hours.h"
#include "base/schema/schema.h"

#define RELAY_PEERS_MAX   16u
#define RELAY_STREAMS_MAX 64u
#define RELAY_HOSTS_MAX   1024u
#define RELAY_WORKERS_MAX 32u

enum relay_peer_type {
    RELAY_PEER_AGENT,   /* another edged */
    RELAY_PEER_ENDPOINT /* anything that takes PUT */
};

#define RELAY_PAUSED UINT64_MAX /* as a rate: nothing is sent */

/** Another rate for some hours of each day. */
struct relay_bandwidth {
    struct hours hours;
    const char *rate;          /* as written */
    uint64_t bytes_per_second; /* 0: no bound; may be RELAY_PAUSED */
};

enum relay_keep { RELAY_KEEP_ALL, RELAY_KEEP_NEWEST };
enum relay_sequence { RELAY_OLDEST_FIRST, RELAY_NEWEST_FIRST };
enum relay_when_full { RELAY_WAIT, RELAY_DROP_OLDEST };

struct relay_peer {
    const char *name;
    const char *url;           /* without its query, which may be a secret */
    uint32_t type;             /* enum relay_peer_type */
    const char *token_file;    /* NULL: none. The token, and behind it the pin of the peer's key */
    const char *ca_file;       /* NULL: whom this system believes, or the pin */
    bool plain;                /* http:// is fine beyond this host */
    uint64_t bytes_per_second; /* 0: only the host's bound */
    struct relay_bandwidth *bandwidth;
    size_t bandwidth_count;
    /* Of endpoints; NULL: none. */
    const char *query, *query_file; /* of a signed URL */
    const char *headers_file;       /* "Name: value" in each line */
    const char *password_file;      /* "USER:PASSWORD" */
    const char *s3_region;          /* then that is "KEY_ID:SECRET_KEY", and requests are signed */
    const char **streams;           /* that go there; none: all */
    size_t stream_count;
    uint32_t keep;  /* enum relay_keep: of the files with one name that wait */
    uint32_t order; /* enum relay_sequence */
};

struct relay_accept {
    const char *listen;       /* NULL: nobody may send anything here */
    bool plain;               /* without TLS */
    struct field_pair *hosts; /* name: "sha256:" and the digest of its token */
    size_t host_count;
};

struct relay_settings {
    const char *outbox, *inbox; /* folders; below `state_dir` when nobody says otherwise */
    const char **priority;      /* streams, the most important first; all others come behind them */
    size_t priority_count;
    struct relay_peer *peers;
    size_t peer_count;
    struct relay_accept accept;
    uint64_t workers;                  /* transfers at a time */
    uint64_t bytes_per_second;         /* 0: as fast as the link is */
    struct relay_bandwidth *bandwidth; /* the first that has the hour counts */
    size_t bandwidth_count;
    uint64_t alert_seconds;     /* a peer that has taken nothing for so long is stalled */
    uint64_t daily_quota_bytes; /* 0: none */
    uint64_t store_bytes;       /* what may lie here, waiting for a peer */
    uint64_t retries;           /* so often a peer may refuse a segment */
    uint64_t retry_seconds; /* from the first refusal to the next attempt; then twice that, up to an hour */
    uint64_t dial_timeout_seconds; /* until a peer takes the connection */
    uint64_t ack_timeout_seconds;  /* without a sign of life */
    const char *settle;            /* as written; `settle_ms` says it in numbers */
    uint64_t settle_ms;            /* so long a file must have been quiet before it is taken */
    uint32_t when_full;            /* enum relay_when_full */
    /* From the agent's other settings. */
    const char *host;
    const char *folder;  /* of the relay: its store, its ledger */
    uint64_t free_bytes; /* what the disk keeps free */
};

extern const struct schema relay_settings_schema;

/** Fills in what the file leaves out, and looks at what it says.
 * @param folder  the agent's `state_dir` */
enum error_code relay_settings_complete(struct relay_settings *self, const char *folder, struct arena *arena,
                                        struct error *error) MUST_USE;
/** Has this host anything to send or to take? */
bool relay_settings_wanted(const struct relay_settings *self);
/** The place of a stream in the order of `priority`; those that it doesn't name share the last one. */
uint32_t relay_settings_priority(const struct relay_settings *self, const char *stream);
/** Does this stream go to that peer? */
bool relay_peer_wants(const struct relay_peer *peer, const char *stream);
/** Does this address mean the same host? Only there nobody else can listen. @param address  "HOST:PORT" or "HOST/..." */
bool relay_is_loopback(const char *address);
