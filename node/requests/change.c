/* One change, from the first node that saw it to its answer.
 *
 *        +--> proposed here ----(applied)-------------------+
 *   idle +                                                  +--> applied here --> in the mirror --> answered
 *        +--> forwarded to the leader --(its answer came)---+
 *
 * A change returns to idle when leadership moved or a connection broke. It is then tried again under the
 * same request id, which makes that harmless, until the deadline. After that, what is known to be in no log
 * is answered as ERROR_UNAVAILABLE, and what may be in one as ERROR_UNKNOWN.
 *
 * Invariants:
 *   (1) `done` runs once. The memory is freed when consensus has let go of it, too.
 *   (2) `maybe` is set before a command leaves for a log. Only a certain "not in the log" about the attempt
 *       that set it clears it again.
 *   (3) A change that came from another node, or from change_as_leader(), is never forwarded.
 *   (4) While an earlier attempt may be in a log, the only certain refusal is one that the state machine remembers. */
#include "node/requests/change.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/link.h"
#include "fsm/request.h"
#include "fsm/result.h"
#include "node/audit/mirror_feed.h"
#include "node/requests/forward.h"
#include "node/requests/status.h"
#include "node/requests/waiter.h"

#define CHANGES_MAX 16384u /* that wait for a leader, the log, another node or the mirror */

struct changes {
    struct waiters waiters;
    struct link mirrored; /* those that wait for the mirror, by mirror_link */
};

enum step { STEP_IDLE, STEP_PROPOSED, STEP_FORWARDED, STEP_APPLYING, STEP_MIRRORING };
enum sender { SENDER_CLIENT, SENDER_NODE, SENDER_LEADER };

struct change {
    struct waiter waiter;
    struct link mirror_link; /* in changes.mirrored while STEP_MIRRORING */
    struct service *service;
    enum step step;
    uint8_t *command;
    size_t command_bytes;
    bool forwarded;
    bool stays;             /* it fails when another node leads */
    bool own;               /* the node's own command, not a client's */
    bool maybe;             /* it may be in a log */
    bool maybe_before;      /* it, before the attempt under way */
    uint64_t asked;         /* the node it was forwarded to */
    struct forward forward; /* while STEP_FORWARDED */
    service_done_fn *done;
    void *context;
    struct outcome outcome; /* once it is known */
    uint8_t *body;
};

static void change_release(struct waiter *waiter)
{
    struct change *change = (struct change *)waiter;
    free(change->command);
    free(change->body);
    free(change);
}

static enum service_change_end end_of(const struct outcome *outcome)
{
    switch (outcome->error) {
    case ERROR_OK:
        if (outcome->code == RESULT_REQUEST_TOO_OLD)
            return CHANGE_UNKNOWN;
        return outcome->repeated                 ? CHANGE_REPEATED
               : result_succeeded(outcome->code) ? CHANGE_APPLIED
                                                 : CHANGE_REFUSED;
    case ERROR_UNKNOWN:
        return CHANGE_UNKNOWN;
    case ERROR_UNAVAILABLE:
    case ERROR_NOT_LEADER:
        return CHANGE_UNAVAILABLE;
    case ERROR_BUSY:
    case ERROR_NO_SPACE:
        return CHANGE_BUSY;
    default:
        return CHANGE_FAILED;
    }
}

/** Takes it back from the way to the leader. What hadn't left yet is in no log. */
static void change_recall(struct change *change)
{
    if (change->step != STEP_FORWARDED)
        return;
    if (!forward_cancel(&change->forward))
        change->maybe = change->maybe_before;
    change->step = STEP_IDLE;
}

static void change_answer(struct change *change, const struct outcome *outcome)
{
    struct service *self = change->service;
    CHECK(change->step != STEP_FORWARDED, "a change is answered while the leader is asked");
    waiter_end(&change->waiter);
    if (change->step == STEP_MIRRORING)
        link_remove(&change->mirror_link);
    self->counts.changes[end_of(outcome)]++;
    status_mark_outdated(self);
    if (change->own && outcome->error == ERROR_OK && result_succeeded(outcome->code))
        agenda_note_news(&self->agenda); /* its part may have more to do */
    else if (change->own)
        agenda_back_off(&self->agenda);
    change->done(change->context, outcome);
    waiter_drop(&change->waiter);
}

static void change_fail(struct change *change, enum error_code code, const char *message)
{
    struct outcome outcome;
    status_refusal(change->service, code, message, &outcome);
    change_answer(change, &outcome);
}

static void change_fail_unknown(struct change *change, const char *why)
{
    char message[ERROR_MESSAGE_BYTES];
    waiter_say_unknown(why, message);
    change_fail(change, ERROR_UNKNOWN, message);
}

/** It is over without a known end. */
static void change_give_up(struct waiter *waiter)
{
    struct change *change = (struct change *)waiter;
    char message[ERROR_MESSAGE_BYTES];
    if (change->step == STEP_APPLYING || change->step == STEP_MIRRORING) {
        change_answer(change, &change->outcome); /* committed: the end is known, only this node is slow */
        return;
    }
    change_recall(change);
    const char *last = waiter->last[0] ? waiter->last : leader_missing(change->service);
    if (change->maybe) {
        change_fail_unknown(change, last);
        return;
    }
    snprintf(message, sizeof message,
             "no leader accepted the change before the deadline; nothing was changed: %.300s", last);
    change_fail(change, ERROR_UNAVAILABLE, message);
}

static void change_retry(struct change *change, const char *why)
{
    change->step = STEP_IDLE;
    waiter_retry(&change->waiter, why);
}

/* --- after commit --- */

static void change_mirror(struct change *change)
{
    struct service *self = change->service;
    if (mirror_feed_has(self->mirror, change->outcome.audit_seq) || self->stopping) {
        change_answer(change, &change->outcome);
        return;
    }
    change->step = STEP_MIRRORING;
    link_append(&self->changes->mirrored, &change->mirror_link);
    mirror_feed_pump(self->mirror);
}

void changes_mirrored(struct service *self)
{
    struct link *link = self->changes->mirrored.next;
    while (link != &self->changes->mirrored) {
        struct change *change = (struct change *)((char *)link - offsetof(struct change, mirror_link));
        link = link->next;
        if (mirror_feed_has(self->mirror, change->outcome.audit_seq))
            change_answer(change, &change->outcome);
    }
}

static void on_own_apply(void *context, uint64_t index, const struct error *error)
{
    struct change *change = context;
    (void)index;
    (void)error; /* a deadline or a stop: the outcome is known all the same */
    if (waiter_goes_on(&change->waiter))
        change_mirror(change);
}

/** Committed by the leader: answer after this node has applied it too. */
static void change_apply_wait(struct change *change)
{
    struct service *self = change->service;
    struct error error = {0};
    change->step = STEP_APPLYING;
    if (change->outcome.index <= self->applied_index || !self->joined) {
        change_mirror(change);
        return;
    }
    if (consensus_wait(self->consensus, change->outcome.index, change->waiter.deadline_ms, on_own_apply,
                       change, &error) == ERROR_OK)
        waiter_hold(&change->waiter);
    else
        change_mirror(change);
}

/* --- on the leader --- */

static void keep_result(struct change *change, const struct result *result)
{
    change->outcome = (struct outcome){.code = result->code,
                                       .index = result->index,
                                       .term = change->service->now.term,
                                       .audit_seq = result->audit_seq,
                                       .repeated = result->repeated};
    change->body = memory_new(result->body.bytes + 1);
    if (result->body.bytes > 0)
        memcpy(change->body, result->body.data, result->body.bytes);
    change->outcome.body = span_of(change->body, result->body.bytes);
}

static bool is_final(enum error_code code)
{
    return code == ERROR_BUSY || code == ERROR_NO_SPACE || code == ERROR_TOO_BIG || code == ERROR_INVALID;
}

/** Ends a change whose refusal says nothing about an earlier attempt, which may still reach the log.
 * @return false: the result stands for all attempts */
static bool change_doubt_refusal(struct change *change, uint32_t code)
{
    char why[ERROR_MESSAGE_BYTES];
    if (!change->maybe_before || result_is_remembered(code) || code == RESULT_REQUEST_TOO_OLD)
        return false;
    snprintf(why, sizeof why, "one attempt got no answer, and the next was refused as %s", result_name(code));
    change_fail_unknown(change, why);
    return true;
}

static void on_proposed(void *context, const struct result *result, const struct error *error)
{
    struct change *change = context;
    if (!waiter_goes_on(&change->waiter))
        return;
    if (result) {
        if (change_doubt_refusal(change, result->code))
            return;
        keep_result(change, result);
        if (change->forwarded)
            change_answer(change, &change->outcome); /* who sent it waits for its own mirror */
        else
            change_mirror(change);
        return;
    }
    /* Whatever isn't "unknown" is a certain "not in the log": it never left the queue. */
    if (error->code != ERROR_UNKNOWN)
        change->maybe = change->maybe_before;
    bool over = change->stays || is_final(error->code); /* its sender retries at the next leader */
    if (over && change->maybe)
        change_fail_unknown(change, error->message);
    else if (over)
        change_fail(change, error->code, error->message);
    else
        change_retry(change, error->message);
}

/** Answers as the state machine would, for an attempt that is in no log. */
static void change_refuse(struct change *change, enum result_code code, const char *detail)
{
    SCOPED_BYTES(body, 0);
    value_map(&body, 1);
    value_text(&body, "detail", detail);
    const struct outcome outcome = {
        .code = code, .term = change->service->now.term, .body = bytes_span(&body)};
    change_answer(change, &outcome);
}

/** Refuses a command that would stop the nodes of an older build. It is in no log, so nothing happened. */
static void change_refuse_level(struct change *change, uint32_t level)
{
    struct service *self = change->service;
    char detail[ERROR_MESSAGE_BYTES];
    if (!leads(self)) { /* it may not know yet that the level was raised */
        change_retry(change, "the new leader is taking office");
        return;
    }
    snprintf(detail, sizeof detail, "this needs level %u, the cluster is at %u", level, self->level);
    change_refuse(change, RESULT_LEVEL_NOT_REACHED, detail);
}

/** @return false when this node doesn't lead */
static bool change_propose(struct change *change)
{
    struct service *self = change->service;
    struct error error = {0};
    const uint32_t level = command_level(change->command, change->command_bytes);
    if (level > self->level) {
        change_refuse_level(change, level);
        return true;
    }
    command_stamp(change->command, change->command_bytes, consensus_time_ms(self->consensus), self->level);
    change->step = STEP_PROPOSED;
    change->maybe_before = change->maybe;
    enum error_code code = consensus_propose(self->consensus, change->command, change->command_bytes,
                                             on_proposed, change, &error);
    if (code == ERROR_OK) {
        waiter_hold(&change->waiter);
        change->maybe = true;
        return true;
    }
    change->step = STEP_IDLE;
    if (code == ERROR_NOT_LEADER)
        return false;
    if (is_final(code) && !change->maybe)
        change_fail(change, code, error.message);
    else
        change_retry(change, error.message);
    return true;
}

/* --- on another node --- */

static void keep_outcome(struct change *change, const struct outcome *outcome)
{
    change->outcome = *outcome;
    change->body = memory_new(outcome->body.bytes + 1);
    if (outcome->body.bytes > 0)
        memcpy(change->body, outcome->body.data, outcome->body.bytes);
    change->outcome.body = span_of(change->body, outcome->body.bytes);
}

static void on_forwarded(void *context, const struct outcome *outcome)
{
    struct change *change = context;
    change->step = STEP_IDLE;
    if (outcome->error == ERROR_OK) {
        if (change_doubt_refusal(change, outcome->code))
            return;
        keep_outcome(change, outcome);
        change_apply_wait(change);
        return;
    }
    if (outcome->error != ERROR_UNKNOWN)
        change->maybe = change->maybe_before;
    if (is_final(outcome->error) && !change->maybe) {
        change_fail(change, outcome->error, outcome->message);
        return;
    }
    change_retry(change, outcome->message);
}

static void change_forward(struct change *change)
{
    struct service *self = change->service;
    change->step = STEP_FORWARDED;
    change->maybe_before = change->maybe;
    change->maybe = true;
    change->asked = self->now.taker_id;
    change->forward = (struct forward){.command = span_of(change->command, change->command_bytes),
                                       .deadline_ms = change->waiter.deadline_ms,
                                       .done = on_forwarded,
                                       .context = change};
    forward_start(self->forwards, &change->forward);
}

/* --- the way --- */

static void change_advance(struct waiter *waiter)
{
    struct change *change = (struct change *)waiter;
    struct service *self = change->service;
    if (change->step != STEP_IDLE || !self->joined || self->consensus_closed)
        return;
    if (self->conversion[0] != '\0' && !change->maybe) { /* it would be committed, and never applied here */
        change_fail(change, ERROR_UNAVAILABLE, self->conversion);
        return;
    }
    if (self->quorum.out && !change->maybe) {
        char message[ERROR_MESSAGE_BYTES];
        snprintf(message, sizeof message, "no quorum, so nothing was changed: %s", self->quorum.missing);
        change_fail(change, ERROR_UNAVAILABLE, message);
        return;
    }
    if (self->now.taker_id == self->now.node_id) {
        if (self->quorum.missing[0] && !change->maybe)
            return; /* in the log its outcome would be unknown: back in a moment, or refused */
        if (change_propose(change))
            return;
        snprintf(waiter->last, sizeof waiter->last, "this node is about to lead");
        return; /* elected, its first command is on the way: on_change comes */
    }
    if (change->stays) {
        change_fail(change, change->maybe ? ERROR_UNKNOWN : ERROR_NOT_LEADER, "another node leads");
        return;
    }
    if (member_url(self, self->now.taker_id)[0])
        change_forward(change);
}

static void change_begin(struct service *self, const struct service_call *call, enum sender sender)
{
    struct change *change = memory_zero(1, sizeof *change);
    change->service = self;
    change->command = memory_new(call->command.bytes);
    memcpy(change->command, call->command.data, call->command.bytes);
    change->command_bytes = call->command.bytes;
    change->waiter.deadline_ms = call->deadline_ms;
    change->forwarded = call->forwarded;
    change->stays = call->forwarded || sender == SENDER_LEADER;
    change->own = sender != SENDER_CLIENT;
    change->done = call->done;
    change->context = call->context;
    link_init(&change->mirror_link);
    waiter_start(&self->changes->waiters, &change->waiter);
    if (self->changes->waiters.count > CHANGES_MAX)
        change_fail(change, ERROR_BUSY, "too many changes wait for their outcome; retry later");
    else if (atomic_load(&self->failed))
        change_fail(change, ERROR_UNAVAILABLE, "this node has failed and is shutting down");
    else if (self->fenced[0])
        change_fail(change, ERROR_UNAVAILABLE, self->fenced);
    else if (!change->forwarded && self->now.disk_full &&
             !leads(self)) /* it takes no entries: it could not answer */
        change_fail(change, ERROR_NO_SPACE, "this node's disk is full; use another node");
    else
        change_advance(&change->waiter);
}

void change_start(struct service *self, const struct service_call *call)
{
    change_begin(self, call, SENDER_CLIENT);
}

/** A change that was forwarded to a former leader would wait for a dead connection. */
static void change_look_again(struct link *link)
{
    struct change *change = (struct change *)link;
    struct service *self = change->service;
    if (change->step == STEP_FORWARDED && self->now.taker_id != 0 && change->asked != self->now.taker_id) {
        change_recall(change);
        change_retry(change, "leadership moved while the leader was asked");
    }
    change_advance(&change->waiter);
}

void changes_advance(struct service *self)
{
    link_each(&self->changes->waiters.all, change_look_again);
}

void changes_sweep(struct service *self, bool all)
{
    waiters_sweep(&self->changes->waiters, all);
}

void change_fail_unsent(enum error_code code, const char *why, service_done_fn *done, void *context)
{
    struct outcome outcome = {.error = code};
    snprintf(outcome.message, sizeof outcome.message, "%s", why);
    done(context, &outcome);
}

void change_by_node(struct service *self, struct own_command command, const char *request_id,
                    service_done_fn *done, void *context)
{
    const struct command_origin origin = {
        .source = AUDIT_ORCHESTRATOR, .request_id = request_id, .principal = SYSTEM_PRINCIPAL};
    change_from(self, command, &origin, done, context);
}

static void begin_own(struct service *self, struct own_command own, const struct command_origin *origin,
                      enum sender sender, service_done_fn *done, void *context)
{
    struct error error = {0};
    SCOPED_BYTES(command, COMMAND_BYTES_MAX);
    enum error_code code = own_command_encode(own, origin, &command, &error);
    if (code == ERROR_OK) {
        change_begin(self,
                     &(struct service_call){.command = bytes_span(&command),
                                            .deadline_ms = clock_now_ms(&self->clock) + SYSTEM_DEADLINE_MS,
                                            .done = done,
                                            .context = context},
                     sender);
    } else {
        change_fail_unsent(code, error.message, done, context);
    }
}

void change_from(struct service *self, struct own_command own, const struct command_origin *origin,
                 service_done_fn *done, void *context)
{
    begin_own(self, own, origin, SENDER_NODE, done, context);
}

void change_as_leader(struct service *self, struct own_command own, const struct command_origin *origin,
                      service_done_fn *done, void *context)
{
    begin_own(self, own, origin, SENDER_LEADER, done, context);
}

/* --- life --- */

struct changes *changes_open(const struct clock *clock)
{
    struct changes *self = memory_zero(1, sizeof *self);
    self->waiters = (struct waiters){
        .clock = clock, .advance = change_advance, .give_up = change_give_up, .release = change_release};
    waiters_open(&self->waiters);
    link_init(&self->mirrored);
    return self;
}

uint32_t changes_count(const struct changes *self)
{
    return self->waiters.count;
}

void changes_close(struct changes *self)
{
    if (self)
        waiters_close(&self->waiters);
    free(self);
}
