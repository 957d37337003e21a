/* What the files named relay*.c and outlook.c share. */
#pragma once

#include <pthread.h>

#include "agent/relay/agent_identity.h"
#include "agent/relay/courier.h"
#include "agent/relay/inbox.h"
#include "agent/relay/intake.h"
#include "agent/relay/ledger.h"
#include "agent/relay/receive.h"
#include "agent/relay/relay.h"

/** What an operator has said, which outlives a restart. */
struct relay_orders {
    uint64_t suspended;                     /* 0: no; 1: nothing begins; 2: and nothing goes on */
    bool by_rate;                           /* a rate of 1 did it, and any other one undoes it */
    uint64_t rate, quota;                   /* what he set ... */
    uint64_t settings_rate, settings_quota; /* ... while the settings said this: a change there counts more */
    bool rate_ordered;                      /* though it may be that of the settings */
};

/** What the control plane is told; see relay_fleet_changed(). */
struct relay_told {
    uint64_t flags, deadletters; /* what it hears of at once */
    struct json_t *figures;      /* of peers and inbox; NULL: there is nothing to say */
    uint64_t at_ms, look_ms;     /* when they were taken; the next look */
};

struct relay {
    const struct relay_settings *settings;
    struct agent_identity identity;
    struct segment_store *store;
    struct ledger *ledger;
    struct inbox *inbox;
    struct receiver *receiver; /* NULL: nobody may send here, or not yet */
    struct intake *intake;
    struct throttle throttle;
    struct meter meters[RELAY_PEERS_MAX];
    struct dispatch dispatch;
    struct pace pace;
    int wake_fd; /* ends a rest; -1: there was no descriptor, and it never rests */

    pthread_mutex_t ordering; /* two operators at once: each order builds on the one before */
    pthread_mutex_t lock;     /* of the rest */
    pthread_cond_t wake;
    bool stopping;
    bool is_resting; /* there is nothing to do: workers wait for `wake` */
    struct relay_orders orders;
    bool behind; /* a peer has taken nothing for ten minutes of what waits for it */
    struct relay_told told;
    char deaf[ERROR_MESSAGE_BYTES]; /* why it can't listen, though it should; "": it can */
    relay_changed_fn *changed;
    void *context;
    uint32_t worker_count;
    pthread_t workers[RELAY_WORKERS_MAX], keeper;
};

/** Writes the orders down, and does what they say. */
enum error_code relay_obey(struct relay *self, const struct relay_orders *orders,
                           struct error *error) MUST_USE;
/** There may be something to do. @param now  also for peers that didn't answer */
void relay_wake(struct relay *self, bool now);
