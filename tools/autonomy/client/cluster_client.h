/* Asks the cluster one thing, at whichever node answers.
 *
 * A client holds the nodes to try, in order: the URLs it was given, the configured fallbacks, then the
 * members it last saw. One request goes to one node after the other until somebody gives a definite answer or
 * the deadline is over:
 *   - nothing was sent (refused, unknown host): the next node at once;
 *   - connected, but the handshake took too long: the next node. While nobody else answers, it is asked again, and may
 * take its whole share;
 *   - a node's 503: nothing happened there; the next node, and round again until the deadline;
 *   - sent, and silence past the node's share of the deadline, 504 or a proxy's 5xx: the next node, and for a change the
 * outcome stays unknown unless a later node knows better: the same Idempotency-Key makes that safe. Slow isn't
 * dead, so the silent node's request stays open, and the first definite answer of any node counts;
 *   - sent, and the connection was closed without an answer: the node was killed, or is dead behind a tunnel, or the
 * request has ended it and would end the next one, too. So it ends at most two nodes: a second close is the outcome.
 * A read is asked of one other node only, whatever that one says, and no node is asked twice. A change, or a read that
 * is repeated for hours (--watch), goes on, since those meet a node's end by chance;
 *   - anything else is the answer. But after an attempt with an unknown outcome, a refusal that is about the caller, the node or a
 * proxy leaves the outcome unknown.
 *
 * A client that hurries gives out no shares. Each node gets all the time that is left, and the next one is asked too after a short
 * silence. A sole URL may be a load balancer, so it is then asked on a second connection. */
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/error.h"
#include "base/limits.h"
#include "tools/autonomy/cli/cli.h"

#define CLUSTER_CLIENT_URLS_MAX         16u
#define CLUSTER_CLIENT_SHARE_MIN_MS     250u /* of the deadline, for one node */
/* Who left a request unanswered is asked last for so long; who closed the connection, as long as the command runs. */
#define CLUSTER_CLIENT_AVOID_MS         5000u
/* Of a share, for the way there and back and for a node that looks at its deadlines ten times a second: an
 * eighth, within these bounds. */
#define CLUSTER_CLIENT_MARGIN_MIN_MS    50u
#define CLUSTER_CLIENT_MARGIN_MAX_MS    300u
#define CLUSTER_CLIENT_CONNECT_MAX_MS   1000u /* a host that drops packets costs no more */
/* one answer; lists come in pages of at most 1,000 rows */
#define CLUSTER_CLIENT_ANSWER_BYTES_MAX (32ul << 20)

#define CODE_REQUEST_TOO_OLD "request_too_old" /* the one 504 that is final */
#define CODE_REQUESTS_FULL   "requests_full"   /* the one 503 that every node would give */
#define CODE_NOT_STORED      "not_stored"      /* a 504: the kill switch is in force, but only in memory */

struct cluster_url {
    const char *url;         /* "http://127.0.0.1:7101", no slash at its end */
    bool remembered;         /* a member seen earlier: asked only when it still belongs to `cluster_id` */
    bool is_second;          /* the first URL again, asked only while that is silent */
    bool refused;            /* it isn't asked again during this request */
    bool busy;               /* ... unless nobody else answers: its handshake took too long */
    uint64_t avoid_until_ms; /* it left a request without an answer: it is asked last */
};

struct cluster_client {
    struct arena *arena;
    struct cluster_url urls[CLUSTER_CLIENT_URLS_MAX];
    uint32_t url_count;
    bool url_assumed;                          /* nobody named one */
    char cluster_id[CLUSTER_ID_BYTES];         /* of the remembered members; "" unknown */
    const char *principal;                     /* NULL: anonymous */
    bool says_who;                             /* that was typed: it is sent beside a proof, too */
    char request_id[REQUEST_ID_BYTES_MAX + 1]; /* one for each invocation */
    uint64_t timeout_ms;
    uint64_t give_up_ms;     /* "nothing happened" is asked again no longer than this; 0: until the timeout */
    const char *unknown_why; /* an earlier call left the outcome of this change unknown; NULL: none did */
    const char *missed_code; /* of the answer to a change that has missed the log (cli.expects_no_quorum) */
    bool hurries;            /* for kill switches */
    bool is_urgent;  /* a kill switch or a rollback needs its lists, so they don't wait for other people's */
    bool watches;    /* asks again and again */
    uint32_t closed; /* connections without an answer, of all reads of the command or of one change */
    uint64_t token_ends_ms; /* a node has said that it does so soon; 0: none has */
    bool is_anonymous;      /* it sends no token */
    bool was_admitted;      /* a request of this command has succeeded */
    uint32_t denials;       /* 401 and 403 since the last such success */
    bool member_sync;       /* refresh the remembered members after an answer */
    void *multi;            /* libcurl's, made by the first request: it keeps connections */
    /* Called about ten times a second while a request is under way, with who is asked and for how long;
     * false ends the waiting. May be NULL. */
    bool (*look)(struct cluster_client *self, const char *url, uint64_t waited_ms);
    void *look_context;
    int wake_fd;              /* what can be read there ends a pause at once; -1: none */
    const char *answered_url; /* who gave the last definite answer; NULL: no node has yet */
    bool stopped;             /* `look` said no during the last cluster_client_send() */
};

struct cluster_answer {
    enum cli_exit exit;
    bool closed;         /* the connection was, without an answer */
    bool slow;           /* a node took the request, and had not answered when the time was over */
    bool busy;           /* a host took the connection, and the handshake wasn't over in time */
    long status;         /* HTTP; 0: nobody answered */
    struct json_t *json; /* the body, owned; NULL unless it was JSON */
    char *text;          /* the body as it came, owned; NULL when there was none */
    size_t text_bytes;   /* its length */
    const char *url;     /* who answered; NULL: nobody */
    uint64_t index;      /* X-Autonomy-Index; 0 without */
    char code[64];       /* problem+json's, "" without */
    char message[1024];  /* what went wrong, a sentence */
    char request_id[REQUEST_ID_BYTES_MAX + 1]; /* X-Request-Id; "" without */
    const char *next_cursor; /* X-Autonomy-Next-Cursor, in the client's arena; NULL without */
};

/** Adds a comma-separated list of URLs; "host:port" is read as http. Doubles are left out, and so is what is
 * past the bound.
 * @return ERROR_INVALID naming the text that is no URL */
enum error_code cluster_client_add(struct cluster_client *self, const char *list, bool remembered,
                                   struct error *error) MUST_USE;
void cluster_client_init(struct cluster_client *self, struct arena *arena, uint64_t timeout_ms);
void cluster_client_done(struct cluster_client *self);

/** One request with failover. @param body  JSON text or NULL */
void cluster_client_send(struct cluster_client *self, const char *method, const char *path, const char *body,
                         struct cluster_answer *out);
/** One request to one node: no failover, no second try. */
void cluster_client_send_to(struct cluster_client *self, const char *url, const char *method,
                            const char *path, const char *body, uint64_t timeout_ms,
                            struct cluster_answer *out);
void cluster_answer_done(struct cluster_answer *answer);
/** Prints why a read failed, as cli_call() does. */
void cluster_answer_explain(struct cli *cli, const struct cluster_answer *answer);

/* --- members.c: the members last seen, in $XDG_CACHE_HOME/autonomy/members; best effort, keyed by the first
 * URL --- */

void members_recall(struct cluster_client *self);
void members_remember(struct cluster_client *self,
                      const struct json_t *status);    /* an `ha status` or `cluster members list` answer */
bool members_stale(const struct cluster_client *self); /* older than five minutes or not there */
/** One node sees no quorum: asks the other known URLs whether their cluster takes changes.
 * @return the URL of a current node that says so; NULL: none did */
const char *members_find_current(struct cluster_client *self, const char *except_url);
/** $<variable>/autonomy, else ~/<fallback>/autonomy. NULL when there is no home. */
const char *user_folder(struct arena *arena, const char *variable, const char *fallback);
/** Makes the folders that lead to `path`; what can't be made shows when the file is opened. */
void folder_make(struct arena *arena, const char *path);
