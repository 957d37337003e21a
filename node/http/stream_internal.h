/* What stream.c (one stream and its connection), stream_hub.c (the ring and the thread that wakes),
 * stream_notice.c (who has fetched changed flags) and stream_status.c (`event: status`) share.
 *
 * Threads: HTTP's and the hub's; struct stream_hub says what its locks guard. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "node/http/access.h"
#include "node/http/stream.h"

#define STREAM_BUCKETS 1024u

/** Of a stream with `filter.refetch`. */
struct notices {
    uint64_t id;
    struct stream *next; /* in the hub's by_id */
    uint64_t news, told,
        fetched; /* how often it has had news; which of them was sent last, and asked for last */
    uint64_t told_ms, pause_ms; /* about when that was sent, and how long until it is sent again */
    uint64_t host_stamp, host_index, host_ms; /* of its host's flags, and when they were looked at */
};

struct stream {
    struct stream *previous, *next; /* the hub's list */
    struct stream_hub *hub;
    struct request *request;
    char *event_types; /* of the filter */
    struct stream_filter filter;
    uint64_t seq;           /* looked at up to this record */
    uint64_t asked_seq;     /* the newest record when the connection last came for more */
    uint64_t beat_at_ms;    /* a comment is due */
    uint64_t local_version; /* of the kill switches that hold here alone, when it last looked */
    uint64_t judged_seq;    /* the hub's auth_seq when it was last asked whether its reader may still read */
    uint64_t judged_ms;     /* ... and when that was */
    const struct authority *judged_by; /* the one that held then */
    uint64_t status_number;            /* of the last status that it has sent */
    struct notices notices;
    bool strayed;         /* its reader's id isn't one of this cluster, and no restore explains that yet */
    uint64_t strayed_seq; /* the newest record when one was last looked for */
    bool parked;          /* its connection is suspended */
    bool beat, overflow;
    bool over; /* the last frame is in `out` */
    const char *end_reason;
    struct bytes out; /* rendered and not yet taken; the connection's thread alone */
    bool has_begun;   /* the opening lines have been taken */
};

struct ring_entry {
    char *frame;
    size_t bytes;
    uint32_t category;
    char event_name[NAME_BYTES_MAX + 1];
};

/** The newest `event: status`. */
struct status_frame {
    _Atomic uint32_t readers;
    _Atomic bool awaited; /* by a new reader */
    json_t *facts;        /* the hub's thread alone: all but the age, when it last looked ... */
    uint64_t made_ms;     /* ... and when it made the frame */
    char *data;           /* under the hub's lock, as `number` is */
    uint64_t number;
};

struct stream_hub {
    struct service *service;
    struct http_server *server;
    struct stream_options options;
    pthread_t thread;

    pthread_mutex_t news_lock; /* what follows, up to `lock` */
    pthread_cond_t news;
    uint64_t told_seq;
    bool told, rewound, walk, stopping, joined;

    pthread_mutex_t lock; /* all below, and the flags of streams */
    struct stream *list;
    struct stream *by_id[STREAM_BUCKETS]; /* those with notices */
    _Atomic uint32_t count;               /* written under the lock, also read without */
    const char *end_reason;               /* NULL: streams are served */
    struct ring_entry ring[STREAM_RING_RECORDS];
    uint64_t local_version;         /* of local_switches.h */
    uint64_t auth_seq;              /* the newest record of who may do what */
    uint64_t ring_first, ring_last; /* seqs; ring_first == ring_last + 1: empty */
    size_t ring_bytes;
    struct status_frame status;
};

static inline struct ring_entry *ring_at(struct stream_hub *self, uint64_t seq)
{
    return &self->ring[seq % STREAM_RING_RECORDS];
}

/* Under the lock: */
/** Whether the ring has, or had, a record for it that it hasn't looked at. */
bool stream_has_records(const struct stream *self);
void notices_begin(struct stream *self);
void notices_end(struct stream *self);
bool notices_are_due(struct stream *self, uint64_t now_ms);
/** One frame for all that is new: a client that asks again gets everything. */
void notices_say(struct stream *self, uint64_t now_ms);
void status_reader_begin(struct stream *self);
bool status_is_due(const struct stream *self);
void status_say(struct stream *self);

/** Makes a new frame if it is time for one (the hub's thread; the lock is not held). */
void status_frame_renew(struct stream_hub *hub);
/** Gives news to some streams whose host has other flags now (likewise). @return whether more are due */
bool notices_check_hosts(struct stream_hub *hub, uint64_t now_ms);
void status_frame_done(struct status_frame *self);
/** A record of at least this seq is in the state (the lock is not held). */
void stream_hub_learn(struct stream_hub *self, uint64_t seq);
