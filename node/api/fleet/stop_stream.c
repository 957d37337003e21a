#include "node/api/fleet/stop_stream.h"

#include "node/flags/flag_text.h"
#include "node/http/access.h"

#define COPIED_BYTES_MAX                                                                                     \
    8192u /* of flags, which saves two writes; longer ones lie in memory once for all streams */
#define EVENT_END "\n\n"

struct stop_stream {
    struct request *request; /* its `call` is the next wait */
    struct host_stops *stops;
    struct bytes message;
    struct flag_text *flags;
    struct span pieces[3]; /* of the event that is being sent */
    uint32_t piece_count, sent_count;
    bool is_last, shares_token;
};

static void drop_event(void *context)
{
    struct stop_stream *self = context;
    bytes_done(&self->message);
    flag_text_release(self->flags);
    self->flags = NULL;
}

static void take_event(struct stop_stream *self, const struct host_sync_result *result)
{
    const struct span flags =
        result->flags != NULL ? span_of(result->flags->text, result->flags->bytes) : span_text("");
    self->message = result->message;
    self->flags = result->flags;
    self->is_last = result->is_last;
    self->sent_count = 0;
    self->piece_count = flags.bytes <= COPIED_BYTES_MAX ? 1 : 3;
    if (self->piece_count == 1) {
        bytes_append(&self->message, flags.data, flags.bytes);
        bytes_append_text(&self->message, EVENT_END);
    }
    self->pieces[0] = bytes_span(&self->message);
    self->pieces[1] = flags;
    self->pieces[2] = span_text(EVENT_END);
}

/** @return false: the stream ends */
static bool look_again(struct stop_stream *self)
{
    struct request *request = self->request;
    struct host_sync_result result;
    request->waiting = false;
    if (!access_is_kept(request))
        return false;
    const enum host_sync_step step = host_stops_advance(self->stops, &request->outcome, &result);
    request->call = result.call;
    if (step == HOST_SYNC_PUSH)
        take_event(self, &result);
    return step == HOST_SYNC_PUSH || step == HOST_SYNC_HEAR;
}

static bool give_piece(void *context, struct span *piece)
{
    struct stop_stream *self = context;
    struct request *request = self->request;
    *piece = (struct span){0};
    if (request->waiting && !look_again(self))
        return false;
    if (self->sent_count < self->piece_count) {
        *piece = self->pieces[self->sent_count++];
        return true;
    }
    drop_event(self);
    if (self->is_last)
        return false;
    request->call.shares_token = self->shares_token;
    request_hear(request, &request->call, NULL);
    return true;
}

void stop_stream_open(struct request *request, struct host_stops *stops, const struct host_sync_result *first)
{
    struct stop_stream *self = arena_new(&request->arena, sizeof *self);
    *self =
        (struct stop_stream){.request = request, .stops = stops, .shares_token = request->call.shares_token};
    request->call = first->call;
    take_event(self, first);
    /* Either one keeps some proxies from buffering. */
    answer_header(request, "Content-Type", "text/event-stream");
    answer_header(request, "X-Accel-Buffering", "no");
    answer_stream(request, give_piece, drop_event, self);
}
