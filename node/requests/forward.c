#include "node/requests/forward.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/net/refusal.h"
#include "base/schema/schema.h"
#include "node/client/client.h"
#include "node/requests/outcome.h"
#include "node/requests/status.h"
#include "node/requests/wired.h"

/* Fuzzed by: http */

/* A wire that has lost changes may be one that loses large packets. It would lose them again, and Raft's messages with them. */
#define AVOID_WIRE_MS           30000u
/* On a full link a large change is likely to lose a packet, and Raft's messages would wait until it is sent again. */
#define WIRED_COMMAND_BYTES_MAX 4096u

struct trip { /* one request to the leader */
    struct link link;
    struct forwards *forwards;
    uint64_t to;
    struct consensus_call *wired;        /* by the wire, or ... */
    struct client_call *call;            /* ... by HTTP */
    uint32_t count, holds;               /* who is still waiting for it; one more while they are told */
    struct forward *riders[SEVERAL_MAX]; /* NULL: cancelled, or told */
};

struct forwards {
    struct service *service;
    struct link waiting, trips;
    uint64_t avoided_id, avoided_until_ms; /* changes for that node go by HTTP, unless that fails too */
};

struct forwards *forwards_open(struct service *service)
{
    struct forwards *self = memory_zero(1, sizeof *self);
    self->service = service;
    link_init(&self->waiting);
    link_init(&self->trips);
    return self;
}

static void trip_free(struct link *link)
{
    link_remove(link);
    free(link); /* the first member of a trip */
}

void forwards_close(struct forwards *self)
{
    if (self)
        link_each(&self->trips, trip_free);
    free(self);
}

void forward_start(struct forwards *self, struct forward *forward)
{
    forward->trip = NULL;
    link_append(&self->waiting, &forward->link);
}

static void trip_drop(struct trip *self)
{
    if (--self->holds > 0)
        return;
    wired_cancel(self->forwards->service, self->wired);
    client_cancel(self->call);
    trip_free(&self->link);
}

bool forward_cancel(struct forward *forward)
{
    struct trip *trip = forward->trip;
    link_remove(&forward->link);
    if (!trip)
        return false;
    for (uint32_t i = 0; i < trip->count; i++)
        if (trip->riders[i] == forward)
            trip->riders[i] = NULL;
    forward->trip = NULL;
    trip_drop(trip);
    return true;
}

/* --- the answer --- */

static void trip_tell(struct trip *self, uint32_t position, const struct outcome *outcome)
{
    struct forward *rider = self->riders[position];
    if (!rider)
        return;
    self->riders[position] = NULL;
    self->holds--;
    rider->trip = NULL;
    rider->done(rider->context, outcome);
}

static void trip_fail(struct trip *self, enum error_code code, const char *why)
{
    struct outcome outcome = {.error = code};
    (void)text_print(outcome.message, sizeof outcome.message, "%s", why);
    for (uint32_t i = 0; i < self->count; i++)
        trip_tell(self, i, &outcome);
}

/** Tells each rider its outcome, up to the first that can't be read. */
static enum error_code trip_read(struct trip *self, struct span body, bool is_several, struct error *error)
{
    enum error_code code = ERROR_OK;
    SCOPED_ARENA(arena, 4u * INTERNAL_BODY_MAX);
    for (uint32_t i = 0; i < self->count && code == ERROR_OK; i++) {
        struct span packed = body;
        struct outcome outcome;
        if (is_several && !several_next(&body, &packed))
            code = error_set(error, ERROR_CORRUPT, "it ends after %u of %u outcomes", i, self->count);
        else if ((code = outcome_decode(packed, &arena, &outcome, error)) == ERROR_OK)
            trip_tell(self, i, &outcome);
    }
    return code;
}

/** The leader refused before it read anything: it is full, or stopping. A proxy's 503 doesn't say that. */
static bool was_turned_away(const struct client_answer *answer)
{
    struct error error = {0};
    json_t *json = NULL;
    const bool is =
        answer->status == 503 && json_parse(answer->body, &json, &error) == ERROR_OK && refusal_is_ours(json);
    json_decref(json);
    return is;
}

static void on_answer(void *context, const struct client_answer *answer)
{
    struct trip *self = context;
    struct error error = {0};
    self->call = NULL;
    self->holds++;
    if (answer->error != ERROR_OK) {
        self->forwards->avoided_until_ms = 0;
        trip_fail(self, answer->sent ? ERROR_UNKNOWN : ERROR_UNAVAILABLE, answer->message);
    } else if (was_turned_away(answer)) {
        trip_fail(self, ERROR_UNAVAILABLE, "the leader is busy or stopping");
    } else if (trip_read(self, answer->body, self->count > 1, &error) != ERROR_OK) {
        error_prefix(&error, "the leader's answer (status %u) can't be read", answer->status);
        trip_fail(self, ERROR_UNKNOWN, error.message);
    }
    trip_drop(self);
}

static void on_wired_answer(void *context, struct span answer)
{
    struct trip *self = context;
    struct error error = {0};
    self->wired = NULL;
    self->holds++;
    if (answer.bytes == 0) {
        self->forwards->avoided_id = self->to;
        self->forwards->avoided_until_ms = clock_now_ms(&self->forwards->service->clock) + AVOID_WIRE_MS;
        trip_fail(self, ERROR_UNKNOWN, WIRED_LOST);
    } else if (trip_read(self, answer, true, &error) != ERROR_OK) {
        error_prefix(&error, "the leader's answer can't be read");
        trip_fail(self, ERROR_UNKNOWN, error.message);
    }
    trip_drop(self);
}

/* --- leaving --- */

/** Takes the oldest that wait. @param body  the commands @return the latest of their deadlines */
static uint64_t trip_board(struct trip *self, struct bytes *body)
{
    struct link *waiting = &self->forwards->waiting;
    uint64_t deadline_ms = 0;
    while (!link_is_empty(waiting) && self->count < SEVERAL_MAX) {
        struct forward *next = (struct forward *)waiting->next;
        if (self->count > 0 && body->length + SEVERAL_HEAD_BYTES + next->command.bytes > SEVERAL_BYTES_MAX)
            break;
        several_append(body, next->command);
        link_remove(&next->link);
        next->trip = self;
        self->riders[self->count++] = next;
        if (next->deadline_ms > deadline_ms)
            deadline_ms = next->deadline_ms;
    }
    self->holds += self->count;
    return deadline_ms;
}

static void trip_send_by_http(struct trip *trip, struct span commands, uint64_t deadline_ms)
{
    struct service *service = trip->forwards->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    struct error error = {0};
    const struct client_request request = {.base = member_url(service, trip->to),
                                           .path = trip->count > 1 ? "/v1/internal/changes"
                                                                   : "/v1/internal/change",
                                           .body = trip->count > 1 ? commands : trip->riders[0]->command,
                                           .forwarded = true,
                                           .headers = {"Content-Type: application/octet-stream"},
                                           .timeout_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 1,
                                           .answer_bytes_max = INTERNAL_BODY_MAX,
                                           .done = on_answer,
                                           .context = trip};
    const enum error_code code = client_send(service->client, &request, &trip->call, &error);
    if (code != ERROR_OK)
        trip_fail(trip, code == ERROR_BUSY ? code : ERROR_UNAVAILABLE,
                  request.base[0] ? error.message : leader_missing(service));
}

static bool may_take_wire(const struct trip *self)
{
    const struct forwards *forwards = self->forwards;
    for (uint32_t i = 0; i < self->count; i++)
        if (self->riders[i]->command.bytes > WIRED_COMMAND_BYTES_MAX)
            return false;
    return self->to != forwards->avoided_id ||
           clock_now_ms(&forwards->service->clock) >= forwards->avoided_until_ms;
}

static void trip_begin(struct forwards *self)
{
    struct service *service = self->service;
    struct trip *trip = memory_new(sizeof *trip);
    *trip = (struct trip){.forwards = self, .to = service->now.taker_id, .holds = 1};
    link_append(&self->trips, &trip->link);
    SCOPED_BYTES(body, 0);
    const uint64_t deadline_ms = trip_board(trip, &body);
    CHECK(trip->count > 0, "a request to the leader without a change");
    if (may_take_wire(trip))
        trip->wired = wired_call(service, trip->to, WIRED_CHANGES, bytes_span(&body), on_wired_answer, trip);
    if (trip->wired == NULL)
        trip_send_by_http(trip, bytes_span(&body), deadline_ms);
    trip_drop(trip);
}

void forwards_turn(struct forwards *self)
{
    while (!link_is_empty(&self->waiting))
        trip_begin(self);
}
