/* The way of one reader.
 *
 * On the leader: consensus asks the voters whether this node still leads (consensus_confirm()). On a
 * follower: the leader is asked for an index, and the reader waits until this node has applied that far. The
 * readers of a follower share one question: those that came before it was sent share its answer, the others
 * the next one. */
#include "node/requests/read.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/link.h"
#include "node/client/client.h"
#include "node/requests/outcome.h"
#include "node/requests/status.h"
#include "node/requests/waiter.h"
#include "node/requests/wired.h"

/* Fuzzed by: http */

#define READS_MAX 16384u /* that wait for a confirmation, and as many for something newer */

struct reads {
    struct waiters confirms, waits;
    struct link round_waiting, round_asked; /* a follower's: before the question under way, and in it */
    struct consensus_call *round_wired;     /* that question by the wire, or ... */
    struct client_call *round_call;         /* ... by HTTP */
};

enum step { STEP_IDLE, STEP_CONFIRMING, STEP_WAITING_FOR_ROUND, STEP_ASKED, STEP_APPLYING };

struct read {
    struct waiter waiter; /* in reads.confirms, or reads.waits */
    struct link round_link;
    struct service *service;
    enum step step;
    bool is_wait, forwarded;
    uint64_t index;
    service_done_fn *done;
    void *context;
};

static void round_ask(struct service *self);

static void read_answer(struct read *read, const struct outcome *outcome)
{
    waiter_end(&read->waiter);
    link_remove(&read->round_link);
    read->done(read->context, outcome);
    waiter_drop(&read->waiter);
}

static void read_fail(struct read *read, enum error_code code, const char *message)
{
    struct outcome outcome;
    status_refusal(read->service, code, message, &outcome);
    read_answer(read, &outcome);
}

static void read_done(struct read *read, uint64_t index)
{
    struct outcome outcome = {.index = index, .term = read->service->now.term};
    read_answer(read, &outcome);
}

static void read_retry(struct read *read, const char *why)
{
    link_remove(&read->round_link);
    read->step = STEP_IDLE;
    waiter_retry(&read->waiter, why);
}

/* --- this node has applied that far --- */

static void on_applied(void *context, uint64_t index, const struct error *error)
{
    struct read *read = context;
    if (!waiter_goes_on(&read->waiter))
        return;
    if (!error)
        read_done(read, index > read->index ? index : read->index);
    else if (read->is_wait && error->code == ERROR_TIMEOUT)
        read_done(read, read->service->applied_index);
    else if (error->code == ERROR_TIMEOUT)
        read_fail(read, ERROR_UNAVAILABLE,
                  "this node is behind its leader and didn't catch up before the deadline");
    else
        read_fail(read, error->code, error->message);
}

static void apply_wait(struct read *read)
{
    struct service *self = read->service;
    struct error error = {0};
    read->step = STEP_APPLYING;
    if (read->index <= self->applied_index) {
        read_done(read, read->is_wait ? self->applied_index : read->index);
        return;
    }
    if (consensus_wait(self->consensus, read->index, read->waiter.deadline_ms, on_applied, read, &error) ==
        ERROR_OK)
        waiter_hold(&read->waiter);
    else
        read_fail(read, error.code, error.message);
}

/* --- on the leader --- */

static void on_confirmed(void *context, uint64_t index, const struct error *error)
{
    struct read *read = context;
    if (!waiter_goes_on(&read->waiter))
        return;
    if (!error)
        read_done(read, index);
    else if (read->forwarded && error->code == ERROR_NOT_LEADER)
        read_fail(read, error->code, error->message);
    else
        read_retry(read, error->message);
}

static void read_here(struct read *read)
{
    struct service *self = read->service;
    struct error error = {0};
    read->step = STEP_CONFIRMING;
    enum error_code code = consensus_confirm(self->consensus, on_confirmed, read, &error);
    if (code == ERROR_OK)
        waiter_hold(&read->waiter);
    else if (code == ERROR_BUSY)
        read_fail(read, code, error.message);
    else
        read_retry(read, error.message);
}

/* --- on a follower: one question for all that wait --- */

static struct read *of_round(struct link *link)
{
    return (struct read *)((char *)link - offsetof(struct read, round_link));
}

static void round_ended(struct service *self, const struct outcome *outcome)
{
    struct link asked;
    link_init(&asked);
    while (!link_is_empty(&self->reads->round_asked)) {
        struct link *link = self->reads->round_asked.next;
        link_remove(link);
        link_append(&asked, link);
    }
    while (!link_is_empty(&asked)) {
        struct read *read = of_round(asked.next);
        link_remove(&read->round_link);
        if (outcome->error == ERROR_OK) {
            read->index = outcome->index;
            apply_wait(read);
        } else {
            read_retry(read, outcome->message);
        }
    }
    round_ask(self);
}

static void on_round_answer(void *context, const struct client_answer *answer)
{
    struct service *self = context;
    struct outcome outcome = {.error = ERROR_UNAVAILABLE};
    struct error error = {0};
    self->reads->round_call = NULL;
    SCOPED_ARENA(arena, 4u * INTERNAL_BODY_MAX);
    if (answer->error != ERROR_OK)
        snprintf(outcome.message, sizeof outcome.message, "%s", answer->message);
    else if (outcome_decode(answer->body, &arena, &outcome, &error) != ERROR_OK)
        snprintf(outcome.message, sizeof outcome.message, "the leader answered %u", answer->status);
    round_ended(self, &outcome);
}

static void on_wired_answer(void *context, struct span answer)
{
    struct service *self = context;
    struct outcome outcome = {.error = ERROR_UNAVAILABLE, .message = WIRED_LOST};
    struct error error = {0};
    self->reads->round_wired = NULL;
    SCOPED_ARENA(arena, 4u * INTERNAL_BODY_MAX);
    if (answer.bytes > 0 && outcome_decode(answer, &arena, &outcome, &error) != ERROR_OK)
        snprintf(outcome.message, sizeof outcome.message, "the leader's answer can't be read");
    round_ended(self, &outcome);
}

static bool is_asking(const struct reads *self)
{
    return self->round_wired != NULL || self->round_call != NULL;
}

static void round_ask(struct service *self)
{
    const char *url = leader_elsewhere(self);
    struct error error = {0};
    uint64_t now = clock_now_ms(&self->clock), deadline = now;
    if (is_asking(self->reads) || link_is_empty(&self->reads->round_waiting) || !url)
        return;
    while (!link_is_empty(&self->reads->round_waiting)) {
        struct link *link = self->reads->round_waiting.next;
        struct read *read = of_round(link);
        link_remove(link);
        link_append(&self->reads->round_asked, link);
        read->step = STEP_ASKED;
        if (read->waiter.deadline_ms > deadline)
            deadline = read->waiter.deadline_ms;
    }
    self->reads->round_wired =
        wired_call(self, self->now.leader_id, WIRED_CONFIRM, (struct span){0}, on_wired_answer, self);
    if (self->reads->round_wired != NULL)
        return;
    const struct client_request request = {.method = "POST",
                                           .base = url,
                                           .path = "/v1/internal/confirm",
                                           .forwarded = true,
                                           .headers = {"Content-Type: application/octet-stream"},
                                           .timeout_ms = deadline > now ? deadline - now : 1,
                                           .answer_bytes_max = INTERNAL_BODY_MAX,
                                           .done = on_round_answer,
                                           .context = self};
    if (client_send(self->client, &request, &self->reads->round_call, &error) == ERROR_OK)
        return;
    struct outcome outcome = {.error = error.code};
    snprintf(outcome.message, sizeof outcome.message, "%s", error.message);
    round_ended(self, &outcome);
}

/* --- the way --- */

static void read_advance(struct waiter *waiter)
{
    struct read *read = (struct read *)waiter;
    struct service *self = read->service;
    if (read->step != STEP_IDLE || !self->joined || self->consensus_closed)
        return;
    if (self->conversion[0] != '\0') {
        read_fail(read, ERROR_UNAVAILABLE, self->conversion);
        return;
    }
    if (self->quorum.out) {
        char message[ERROR_MESSAGE_BYTES];
        snprintf(message, sizeof message, "no quorum, so the newest state is unknown: %s",
                 self->quorum.missing);
        read_fail(read, ERROR_UNAVAILABLE, message);
        return;
    }
    if (self->now.role == CONSENSUS_LEADER) {
        read_here(read);
        return;
    }
    if (read->forwarded) {
        read_fail(read, ERROR_NOT_LEADER, "another node leads");
        return;
    }
    if (!leader_elsewhere(self))
        return;
    read->step = STEP_WAITING_FOR_ROUND;
    link_append(&self->reads->round_waiting, &read->round_link);
    round_ask(self);
}

static struct read *read_new(struct service *self, const struct service_call *call, struct waiters *list)
{
    struct read *read = memory_zero(1, sizeof *read);
    read->service = self;
    read->waiter.deadline_ms = call->deadline_ms;
    read->forwarded = call->forwarded;
    read->done = call->done;
    read->context = call->context;
    link_init(&read->round_link);
    waiter_start(list, &read->waiter);
    return read;
}

void read_start(struct service *self, const struct service_call *call)
{
    struct read *read = read_new(self, call, &self->reads->confirms);
    if (self->reads->confirms.count > READS_MAX)
        read_fail(read, ERROR_BUSY, "too many readers wait for confirmation; retry later");
    else if (self->fenced[0])
        read_fail(read, ERROR_UNAVAILABLE, self->fenced);
    else
        read_advance(&read->waiter);
}

void read_wait_start(struct service *self, const struct service_call *call)
{
    struct read *read = read_new(self, call, &self->reads->waits);
    read->is_wait = true;
    read->waiter.is_dismissed = call->is_dismissed;
    read->index = call->index + 1;
    if (self->reads->waits.count > READS_MAX)
        read_fail(read, ERROR_BUSY, "too many readers wait for changes; retry later");
    else if (!self->joined || self->consensus_closed)
        read_fail(read, ERROR_UNAVAILABLE, "this node isn't part of a cluster");
    else
        apply_wait(read);
}

static void read_look_again(struct link *link)
{
    read_advance((struct waiter *)link);
}

void reads_advance(struct service *self)
{
    /* A question to a former leader would wait for a dead connection. */
    if (is_asking(self->reads)) {
        struct outcome outcome = {.error = ERROR_NOT_LEADER,
                                  .message = "leadership moved while the leader was asked"};
        wired_cancel(self, self->reads->round_wired);
        client_cancel(self->reads->round_call);
        self->reads->round_wired = NULL;
        self->reads->round_call = NULL;
        round_ended(self, &outcome);
    }
    struct link *link = self->reads->round_waiting.next;
    while (link != &self->reads->round_waiting) { /* this node may lead now */
        struct read *read = of_round(link);
        link = link->next;
        read_retry(read, "leadership moved");
    }
    link_each(&self->reads->confirms.all, read_look_again);
}

static void read_give_up(struct waiter *waiter)
{
    struct read *read = (struct read *)waiter;
    char message[ERROR_MESSAGE_BYTES];
    if (read->is_wait) {
        read_done(read, read->service->applied_index);
        return;
    }
    snprintf(message, sizeof message, "leadership wasn't confirmed before the deadline: %.300s",
             waiter->last[0] ? waiter->last : leader_missing(read->service));
    read_fail(read, ERROR_UNAVAILABLE, message);
}

void reads_sweep(struct service *self, bool all)
{
    waiters_sweep(&self->reads->confirms, all);
    waiters_sweep(&self->reads->waits, all);
}

/* --- life --- */

static void read_release(struct waiter *waiter)
{
    free(waiter); /* the first member of a read */
}

struct reads *reads_open(const struct clock *clock)
{
    struct reads *self = memory_zero(1, sizeof *self);
    self->confirms = self->waits = (struct waiters){
        .clock = clock, .advance = read_advance, .give_up = read_give_up, .release = read_release};
    waiters_open(&self->confirms);
    waiters_open(&self->waits);
    link_init(&self->round_waiting);
    link_init(&self->round_asked);
    return self;
}

uint32_t reads_count(const struct reads *self)
{
    return self->confirms.count;
}

uint32_t reads_waiting(const struct reads *self)
{
    return self->waits.count;
}

void reads_close(struct reads *self)
{
    if (!self)
        return;
    waiters_close(&self->confirms);
    waiters_close(&self->waits);
    free(self);
}
