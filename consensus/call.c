/* Both sides of a call between members.
 *
 * Invariants:
 *   (1) Numbers begin at a random one, so an answer to an earlier process of this node matches no call.
 *   (2) A call takes its room until it is answered or lost, also if it was cancelled: its bytes may still be on the way.
 *   (3) Frames of one connection keep their order, so "lost" never overtakes the answer. */
#include "consensus/call.h"

#include <stdlib.h>

#include "base/amount.h"
#include "base/check.h"
#include "consensus/consensus_internal.h"

/* Unanswered at one member. At 2 Mbit/s, Raft's messages wait 65 ms behind that. */
#define WINDOW_BYTES    (16u * 1024u)
#define CALL_ROOM_BYTES 128u   /* the least that a call takes of the window */
#define CHECK_MS        250u   /* between two questions about one call */
#define CANCELLED_MS    10000u /* after which a cancelled call gives up its room anyway */

struct consensus_call {
    struct link link;
    uint64_t to, number;
    size_t room_bytes;
    uint64_t check_ms;
    uint64_t forget_ms;        /* CONSENSUS_NEVER, until it is cancelled */
    struct bytes answer;       /* the pieces so far */
    consensus_answer_fn *done; /* NULL: cancelled */
    void *context;
};

struct served_call {
    struct link link;
    struct consensus_caller caller;
};

/* --- calling --- */

static bool has_room(const struct consensus *self, uint64_t to, size_t bytes)
{
    for (const struct link *link = self->calls.made.next; link != &self->calls.made; link = link->next) {
        const struct consensus_call *call = (const struct consensus_call *)link;
        bytes += call->to == to ? call->room_bytes : 0;
    }
    return bytes <= WINDOW_BYTES;
}

struct consensus_call *consensus_call(struct consensus *self, uint64_t to, uint32_t subject, struct span body,
                                      consensus_answer_fn *done, void *context)
{
    struct message message = {.kind = MESSAGE_CALL,
                              .call = {.number = ++self->calls.number, .subject = subject, .data = body}};

    if (body.bytes > 0 && !has_room(self, to, body.bytes))
        return NULL;
    if (!self->started || self->closing || self->failed || !consensus_send(self, to, &message))
        return NULL;
    struct consensus_call *call = memory_new(sizeof *call);
    *call = (struct consensus_call){.to = to,
                                    .number = message.call.number,
                                    .room_bytes = amount_max(body.bytes, CALL_ROOM_BYTES),
                                    .check_ms = consensus_now(self) + CHECK_MS,
                                    .forget_ms = CONSENSUS_NEVER,
                                    .done = done,
                                    .context = context};
    bytes_init(&call->answer, 0);
    link_append(&self->calls.made, &call->link);
    if (call->check_ms < self->calls.check_ms) {
        self->calls.check_ms = call->check_ms;
        consensus_arm(self);
    }
    return call;
}

void consensus_call_cancel(struct consensus *self, struct consensus_call *call)
{
    if (call == NULL)
        return;
    call->done = NULL;
    call->forget_ms = consensus_now(self) + CANCELLED_MS;
}

static void free_call(struct link *link)
{
    link_remove(link);
    bytes_done(&((struct consensus_call *)link)->answer);
    free(link);
}

static void end_call(struct consensus_call *call, struct span answer)
{
    link_remove(&call->link);
    if (call->done != NULL)
        call->done(call->context, answer);
    free_call(&call->link);
}

static void hear_answer(struct consensus *self, const struct message *message)
{
    for (struct link *link = self->calls.made.next; link != &self->calls.made; link = link->next) {
        struct consensus_call *call = (struct consensus_call *)link;
        if (call->number != message->call.number || call->to != message->from)
            continue;
        if (message->call.data.bytes == 0 || message->call.offset != call->answer.length) {
            end_call(call, (struct span){0});
            return;
        }
        bytes_append(&call->answer, message->call.data.data, message->call.data.bytes);
        if (message->call.is_last)
            end_call(call, bytes_span(&call->answer));
        return;
    }
}

void calls_check(struct consensus *self)
{
    const uint64_t now_ms = consensus_now(self);

    if (now_ms < self->calls.check_ms)
        return;
    self->calls.check_ms = CONSENSUS_NEVER;
    for (struct link *link = self->calls.made.next, *next; link != &self->calls.made; link = next) {
        struct consensus_call *call = (struct consensus_call *)link;
        struct message message = {.kind = MESSAGE_CALL_CHECK, .call.number = call->number};
        next = link->next; /* `done` may add and cancel calls, but frees none */
        if (now_ms >= call->check_ms) {
            if (now_ms >= call->forget_ms || !consensus_send(self, call->to, &message)) {
                end_call(call, (struct span){0});
                continue;
            }
            call->check_ms = now_ms + CHECK_MS;
        }
        self->calls.check_ms = amount_min(self->calls.check_ms, call->check_ms);
    }
}

/* --- being called --- */

void consensus_serve_calls(struct consensus *self, consensus_serve_fn *serve, void *context)
{
    self->calls.serve = serve;
    self->calls.context = context;
}

static struct link *find_served(const struct consensus *self, struct consensus_caller caller)
{
    for (struct link *link = self->calls.served.next; link != &self->calls.served; link = link->next) {
        const struct consensus_caller *other = &((struct served_call *)link)->caller;
        if (other->node_id == caller.node_id && other->number == caller.number)
            return link;
    }
    return NULL;
}

static void free_served(struct link *link)
{
    link_remove(link);
    free(link);
}

void consensus_answer_call(struct consensus *self, struct consensus_caller caller, struct span answer)
{
    struct link *served = find_served(self, caller);
    struct message message = {.kind = MESSAGE_CALL_ANSWER, .call.number = caller.number};

    CHECK(answer.bytes <= CALL_ANSWER_BYTES_MAX, "an answer of %zu bytes", answer.bytes);
    if (served != NULL)
        free_served(served);
    while (!self->closing && !message.call.is_last) {
        const size_t bytes = amount_min(answer.bytes - message.call.offset, CALL_BYTES_MAX);
        if (bytes > 0)
            message.call.data = span_of((const uint8_t *)answer.data + message.call.offset, bytes);
        message.call.is_last = message.call.offset + bytes == answer.bytes;
        if (!consensus_send(self, caller.node_id, &message))
            return; /* the caller's next check finds the call lost */
        if (!self->failed)
            engine_note_other_bytes(self->engine, caller.node_id, bytes);
        message.call.offset += bytes;
    }
}

/* A removed node may keep its connection for a moment. */
static void hear_call(struct consensus *self, struct consensus_caller caller, const struct message *message)
{
    if (self->calls.serve == NULL || configuration_find(self->seen.configuration, caller.node_id) == NULL)
        return;
    struct served_call *served = memory_new(sizeof *served);
    served->caller = caller;
    link_append(&self->calls.served, &served->link);
    self->calls.serve(self->calls.context, caller, (uint32_t)message->call.subject, message->call.data);
}

/* --- both --- */

void calls_hear(struct consensus *self, const struct message *message)
{
    const struct consensus_caller caller = {message->from, message->call.number};

    self->driving = true; /* the owner is called: what it asks for comes after */
    if (message->kind == MESSAGE_CALL)
        hear_call(self, caller, message);
    else if (message->kind == MESSAGE_CALL_ANSWER)
        hear_answer(self, message);
    else if (find_served(self, caller) == NULL)
        consensus_answer_call(self, caller, (struct span){0});
    self->driving = false;
}

void calls_init(struct calls *self, uint64_t seed)
{
    *self = (struct calls){.number = seed, .check_ms = CONSENSUS_NEVER};
    link_init(&self->made);
    link_init(&self->served);
}

void calls_done(struct calls *self)
{
    link_each(&self->made, free_call);
    link_each(&self->served, free_served);
}
