/* Sends the leader's log to each follower, with flow control.
 *
 * libraft sends everything that isn't acknowledged again whenever a follower is silent for one heartbeat, which floods a
 * long or narrow link. So its appends only say when a heartbeat is due and where to probe, and a stream picks the entries:
 *
 *   probing    It isn't known where the two logs agree, or this log doesn't reach back there. Appends are empty, and libraft
 *              gets the rejections, until the follower accepts one.
 *   streaming  Each entry is sent once. Heartbeats follow the last entry sent, so the follower rejects them if anything was
 *              lost. Only that, or a new connection, rewinds the stream to what the follower has acknowledged.
 *
 * A new leader starts with streaming, since its followers usually have its whole log. */
#include "consensus/engine_internal.h"

#include "base/check.h"

/* Small frames keep a follower hearing from its leader on a narrow link. */
#define FRAME_BYTES       (64u * 1024u)
/* A follower that catches up takes in about sixty in a millisecond, a frame in one turn of its loop. */
#define FRAME_ENTRIES_MAX 256u
/* The least that an entry takes of the window. */
#define ENTRY_BYTES_MIN   (ENGINE_INFLIGHT_BYTES_MAX / ENGINE_INFLIGHT_ENTRIES_MAX)
/* Every frame after a lost one is rejected. For this long, such rejections count as one. */
#define REWIND_HEARTBEATS 2u

/* --- finding a stream --- */

static bool is_leading(const struct engine *self)
{
    return !engine_idle(self) && self->raft.state == RAFT_LEADER;
}

static bool is_in_use(const struct engine *self, const struct engine_stream *stream)
{
    const struct raft_configuration *configuration = &self->raft.configuration;

    if (stream->term != self->raft.current_term || !is_leading(self))
        return false;
    for (unsigned i = 0; i < configuration->n; i++)
        if (configuration->servers[i].id == stream->to)
            return configuration->servers[i].role != RAFT_SPARE;
    return false;
}

static struct engine_stream *find_stream(struct engine *self, uint64_t to)
{
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (self->streams[i].to == to && is_in_use(self, &self->streams[i]))
            return &self->streams[i];
    return NULL;
}

static struct engine_stream *open_stream(struct engine *self, uint64_t to, uint64_t sent_index)
{
    struct engine_stream *stream = self->streams;

    while (is_in_use(self, stream))
        CHECK(++stream < self->streams + NODES_MAX, "more streams than members");
    *stream = (struct engine_stream){.engine = self,
                                     .to = to,
                                     .term = self->raft.current_term,
                                     .sent_index = sent_index,
                                     .read_term = stream->read_term};
    return stream;
}

/* --- the window --- */

static struct engine_flight *flight_at(struct engine_stream *stream, uint32_t position)
{
    return &stream->flights[(stream->flight_first + position) % ENGINE_FLIGHTS_MAX];
}

/* When the ring is full, its newest place takes the frame too. */
static void add_flight(struct engine_stream *stream, uint64_t bytes)
{
    if (stream->flight_count < ENGINE_FLIGHTS_MAX)
        flight_at(stream, stream->flight_count++)->bytes = 0;
    struct engine_flight *flight = flight_at(stream, stream->flight_count - 1);
    flight->last_index = stream->sent_index;
    flight->bytes += bytes;
    stream->flight_bytes += bytes;
}

static void release_flights(struct engine_stream *stream)
{
    const uint64_t match = engine_match_index(stream->engine, stream->to);

    while (stream->flight_count > 0 && flight_at(stream, 0)->last_index <= match) {
        stream->flight_bytes -= flight_at(stream, 0)->bytes;
        stream->flight_first = (stream->flight_first + 1) % ENGINE_FLIGHTS_MAX;
        stream->flight_count--;
    }
    if (stream->sent_index < match)
        stream->sent_index = match;
}

static void rewind_stream(struct engine_stream *stream)
{
    stream->sent_index = stream->rewound_index = engine_match_index(stream->engine, stream->to);
    stream->rewound_ms = engine_now(stream->engine);
    stream->is_probing = stream->sent_index == 0;
    stream->flight_count = 0;
    stream->flight_bytes = 0;
}

/* --- sending --- */

static void send_append(struct engine_stream *stream, uint64_t prev_index, struct entry *entries,
                        uint32_t count)
{
    struct engine *self = stream->engine;
    const uint64_t commit = self->raft.commit_index, end = prev_index + count;
    struct message message = {.kind = MESSAGE_APPEND,
                              .term = stream->term,
                              .append = {.prev_index = prev_index,
                                         .prev_term = log_term_of(self->options.log, prev_index),
                                         .commit = commit,
                                         .entries = entries,
                                         .entry_count = count}};

    if (stream->told_commit < (commit < end ? commit : end))
        stream->told_commit = commit < end ? commit : end;
    if (count == 0)
        stream->bytes_since_heartbeat = 0;
    engine_send_message(self, stream->to, &message);
}

/* A follower answers entries after its sync, but a heartbeat at once. So heartbeats go between the frames of a burst. */
static void count_burst(struct engine_stream *stream, uint64_t bytes)
{
    stream->bytes_since_heartbeat += bytes;
    if (stream->bytes_since_heartbeat >= FRAME_BYTES)
        send_append(stream, stream->sent_index, NULL, 0);
}

/* @return how many of the entries fitted into the frame: at least one */
static uint32_t send_frame(struct engine_stream *stream, struct entry *entries, uint32_t count)
{
    uint64_t bytes = 0;
    uint32_t taken = 0;

    for (; taken < count && taken < FRAME_ENTRIES_MAX && bytes < FRAME_BYTES; taken++)
        bytes += entries[taken].data.bytes > ENTRY_BYTES_MIN ? entries[taken].data.bytes : ENTRY_BYTES_MIN;
    send_append(stream, stream->sent_index, entries, taken);
    stream->sent_index += taken;
    add_flight(stream, bytes);
    count_burst(stream, bytes);
    return taken;
}

/* R13: a configuration leaves, with what follows it, when it is synced here. Otherwise a power cut can take
 * it from its leader and leave it with a follower, who is no voter by it and so neither stands nor, having
 * the longer log, votes. */
static uint64_t last_sendable_index(const struct engine *self)
{
    const struct log *log = self->options.log;
    uint64_t last = log_last_index(log), change;

    while (engine_rule(self, RULE_CHANGE_SYNCED) &&
           (change = log_change_before(log, last, NULL)) > log_durable_index(log))
        last = change - 1;
    return last;
}

static bool log_continues_from(const struct log *log, uint64_t index)
{
    return index + 1 >= log_first_index(log) && (index == 0 || log_term_of(log, index) != 0);
}

static bool pump_stream(struct engine_stream *stream);

/* One read is sent whole, so it may exceed the window by its own size. */
static void on_entries_read(void *context, struct entry *entries, uint32_t count, const struct error *error)
{
    struct engine_stream *stream = context;
    const bool is_next = error == NULL && count > 0 && is_in_use(stream->engine, stream) &&
                         stream->read_term == stream->term && !stream->is_probing &&
                         entries[0].index == stream->sent_index + 1 &&
                         log_continues_from(stream->engine->options.log, stream->sent_index);

    stream->read_term = 0;
    for (uint32_t at = 0; is_next && at < count;)
        at += send_frame(stream, entries + at, count - at);
    log_entries_free(entries, count);
    if (is_next)
        (void)pump_stream(stream);
}

/* Sends a frame from the cache, or has a worker read older entries. */
static void send_next_entries(struct engine_stream *stream, uint64_t wanted)
{
    struct log *log = stream->engine->options.log;
    struct entry entries[FRAME_ENTRIES_MAX];
    uint32_t count = 0;

    while (count < wanted && count < FRAME_ENTRIES_MAX &&
           log_cached(log, stream->sent_index + 1 + count, &entries[count]))
        count++;
    if (count > 0) {
        (void)send_frame(stream, entries, count);
        return;
    }
    stream->read_term = stream->term;
    log_read_later(log, stream->sent_index + 1,
                   wanted < GROUP_COMMANDS_MAX ? (uint32_t)wanted : GROUP_COMMANDS_MAX, on_entries_read,
                   stream);
}

/* @return whether anything was sent */
static bool pump_stream(struct engine_stream *stream)
{
    const struct log *log = stream->engine->options.log;

    release_flights(stream);
    if (!log_continues_from(log, stream->sent_index))
        stream->is_probing = true;
    if (stream->is_probing || stream->is_full || stream->sent_index == log_last_index(log))
        return false;
    const uint64_t before = stream->sent_index, last = last_sendable_index(stream->engine);
    while (stream->sent_index < last && stream->flight_bytes < ENGINE_INFLIGHT_BYTES_MAX &&
           stream->read_term == 0)
        send_next_entries(stream, last - stream->sent_index);
    return stream->sent_index > before;
}

void engine_pump_streams(struct engine *self)
{
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (is_in_use(self, &self->streams[i]))
            (void)pump_stream(&self->streams[i]);
}

/** Entries that the follower has, and doesn't know to be committed. */
static uint64_t count_unannounced(const struct engine_stream *stream)
{
    const uint64_t match = engine_match_index(stream->engine, stream->to),
                   commit = stream->engine->raft.commit_index;
    const uint64_t known = match < commit ? match : commit;

    return known > stream->told_commit ? known - stream->told_commit : 0;
}

void engine_send_append(struct engine *self, uint64_t to, uint64_t prev_index)
{
    if (!is_leading(self))
        return;
    struct engine_stream *stream = find_stream(self, to);
    if (stream == NULL)
        stream = open_stream(self, to, prev_index);
    if (!engine_rule(self, RULE_FLOW_CONTROL) && prev_index < stream->sent_index)
        rewind_stream(stream);
    if (pump_stream(stream))
        return;
    if (!self->hears_append_result || stream->is_probing || count_unannounced(stream) < ENGINE_LOAD_ENTRIES)
        send_append(stream, stream->is_probing ? prev_index : stream->sent_index, NULL, 0);
}

void engine_announce(struct engine *self)
{
    for (unsigned i = 0; i < NODES_MAX; i++) {
        struct engine_stream *stream = &self->streams[i];
        if (!is_in_use(self, stream))
            continue;
        const uint64_t match = engine_match_index(self, stream->to);
        if (count_unannounced(stream) > 0 && log_term_of(self->options.log, match) > 0)
            send_append(stream, match, NULL, 0);
    }
}

void engine_note_other_bytes(struct engine *self, uint64_t to, size_t bytes)
{
    struct engine_stream *stream = find_stream(self, to);

    if (stream != NULL && !stream->is_probing && log_continues_from(self->options.log, stream->sent_index))
        count_burst(stream, bytes);
}

/* --- what the follower says --- */

bool engine_stream_hears(struct engine *self, const struct message *result)
{
    struct engine_stream *stream = find_stream(self, result->from);
    const uint64_t match = engine_match_index(self, result->from), rejected = result->append_result.rejected;

    if (stream == NULL || result->term != stream->term)
        return false;
    stream->is_full = engine_says_full(result);
    if (rejected == 0 && stream->is_probing) {
        rewind_stream(stream); /* release_flights() moves it up to this answer */
        stream->is_probing = false;
    }
    if (rejected <= match || stream->is_probing)
        return false;
    if (match == 0 || match != stream->rewound_index ||
        engine_now(self) >= stream->rewound_ms + (uint64_t)REWIND_HEARTBEATS * self->options.heartbeat_ms)
        rewind_stream(stream);
    return !stream->is_probing;
}

void engine_note_connection(struct engine *self, uint64_t node_id)
{
    struct engine_stream *stream = find_stream(self, node_id);

    if (stream != NULL)
        rewind_stream(stream);
}
