/* Any node whose time has come opens a round:
 *
 *   1. It tells all to *hold* their contents at an index that none should have passed. If one has, it tries again further
 *      ahead. If the log doesn't get that far, it tries again at the log's end.
 *   2. Once it holds its own, it tells them to *hash*.
 *   3. Each node tells its hash to all, and judges only itself.
 *
 * Invariants:
 *   (1) Only hashes of one cluster, generation, method, round, index and term are compared. Different terms mean different
 *       logs, which is for node/split_brain.
 *   (2) A node that differs takes no part until its state is replaced, so every verdict rests on a majority that is in service.
 *   (3) Of two rounds that are being opened, the one with the higher number wins. Hashing is never interrupted for another.
 *   (4) A fetched state outvotes no other until it has agreed with a majority that needs no copies, or with all voters. */
#include "node/scrub/compare.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "node/requests/status.h"
#include "node/scrub/peers.h"
#include "node/scrub/reading.h"
#include "node/state/transfer.h"

#define SMALL_STATE_BYTES (24u << 20) /* a larger one is compared less often, in proportion */
#define ATTEMPTS_MAX      8u
#define REACH_MS          2000u  /* that the opener waits for the log to reach the index */
#define HOLD_MS           30000u /* that the others wait for the index, and for the order to hash */
#define TELL_EVERY_MS     30000u /* in case a report was lost */
/* Parts of the period: */
#define FIRST_SHARE       60u /* after a start or a transfer */
#define AGAIN_SHARE       6u  /* after a round that failed */
#define STAGGER_SHARE     30u /* between two members, so that one opens the round */

struct compare {
    const struct scrub_options *options;
    struct service *service;
    struct pace *pace;
    const struct node_trouble *damage;
    struct peers peers;

    struct round {
        uint64_t number, index, term;
        enum scrub_stage stage;
        bool may_hash, is_judged;
        uint64_t until_ms; /* of waiting and holding */
        struct reading *reading;
        struct ballot own;
    } round;
    struct opening {
        uint32_t attempts; /* 0: this node isn't opening a round */
        uint64_t ahead;    /* of the log's end, in entries */
        uint64_t until_ms;
    } opening;

    uint64_t due_ms; /* of the next round; 0: the first isn't planned yet */
    uint64_t state_bytes, installs, tell_ms;
    enum state_trouble told_trouble;
    struct node_trouble dispute;
    struct scrub_comparisons counts;
};

static uint64_t now_ms(const struct compare *self)
{
    return clock_now_ms(&self->service->clock);
}

static void plan_round(struct compare *self, uint32_t share)
{
    const struct consensus_status *now = &self->service->now;
    const uint64_t bytes = self->state_bytes > SMALL_STATE_BYTES ? self->state_bytes : SMALL_STATE_BYTES;
    const uint64_t every_ms = self->service->config->scrub_compare_every_ms;
    uint64_t place = 0;
    for (uint32_t i = 0; i < now->member_count; i++)
        place += now->members[i].node_id < now->node_id;
    self->due_ms = now_ms(self) + every_ms * (bytes >> 20) / (SMALL_STATE_BYTES >> 20) / share +
                   place * every_ms / STAGGER_SHARE;
}

static bool can_take_part(const struct compare *self)
{
    const struct service *service = self->service;
    return service->joined && !service->stopping && service->config->scrub_compare_every_ms != 0 &&
           !service->now.state_lost && !service->now.state_halted && !service->now.removed;
}

/* --- reports --- */

static const struct node_trouble *get_own_trouble(const struct compare *self)
{
    return self->dispute.kind > self->damage->kind ? &self->dispute : self->damage;
}

static json_t *make_report(const struct compare *self, enum scrub_order order)
{
    const struct round *round = &self->round;
    const struct node_trouble *trouble = get_own_trouble(self);
    uint8_t node_id[8];
    put_u64(node_id, self->service->now.node_id);
    const struct scrub_report report = {
        .cluster_id = self->service->now.cluster_id,
        .node_id = span_of(node_id, sizeof node_id),
        .generation = self->service->now.generation,
        .method = CONTENTS_METHOD,
        .applied_index = self->service->applied_index,
        .order = order,
        .stage = round->stage,
        .round = round->number,
        .index = round->index,
        .term = round->term,
        .hash = span_of(round->own.hash, round->stage == SCRUB_HASHED ? DIGEST_BYTES : 0),
        .is_copy = round->own.is_copy,
        .trouble = trouble->kind,
        .why = trouble->why};
    return schema_to_json(&scrub_report_schema, &report);
}

static void tell_peers(struct compare *self, enum scrub_order order)
{
    json_t *report = make_report(self, order);
    peers_tell(&self->peers, report);
    json_decref(report);
    self->told_trouble = get_own_trouble(self)->kind;
    self->tell_ms = now_ms(self) + TELL_EVERY_MS;
}

static bool is_in_round(const struct compare *self, const struct peer *peer)
{
    return peer->round == self->round.number && peer->index == self->round.index;
}

static bool is_at_work(enum scrub_stage stage)
{
    return stage == SCRUB_WAITING || stage == SCRUB_HOLDING || stage == SCRUB_HASHING;
}

/* --- this node's part in a round --- */

static void leave_round(struct compare *self, enum scrub_stage stage)
{
    reading_want(self->service, 0);
    reading_free(self->round.reading);
    self->round.reading = NULL;
    self->round.stage = stage;
}

static void take_contents(struct compare *self)
{
    struct round *round = &self->round;
    if (self->service->applied_index < round->index)
        return;
    round->reading = reading_new(self->pace, round->index);
    if (round->reading == NULL) {
        leave_round(self, SCRUB_PASSED);
        return;
    }
    round->term = reading_term(round->reading);
    round->stage = SCRUB_HOLDING;
}

static void join_round(struct compare *self, uint64_t number, uint64_t index)
{
    leave_round(self, SCRUB_OUT);
    self->round = (struct round){
        .number = number, .index = index, .stage = SCRUB_WAITING, .until_ms = now_ms(self) + HOLD_MS};
    for (uint32_t i = 0; i < NODES_MAX; i++)
        self->peers.all[i].ballot.has_hash = false;
    plan_round(self, AGAIN_SHARE);
    reading_want(self->service, index);
    take_contents(self);
}

static void hash_contents(struct compare *self)
{
    struct contents_progress progress;
    const struct error *error = reading_turn(self->round.reading, &progress);
    if (error == NULL && !progress.is_over)
        return;
    if (error != NULL)
        log_warn("scrub", "can't hash the state", "error=\"%s\"", error->message);
    else
        self->state_bytes = progress.bytes;
    self->round.own.has_hash = error == NULL;
    self->round.own.is_copy = state_is_copy(self->service->state);
    memcpy(self->round.own.hash, progress.hash, DIGEST_BYTES);
    leave_round(self, error == NULL ? SCRUB_HASHED : SCRUB_OUT);
    plan_round(self, 1);
    tell_peers(self, ORDER_NONE);
}

static void advance_round(struct compare *self)
{
    struct round *round = &self->round;
    if (round->stage == SCRUB_WAITING)
        take_contents(self);
    if (round->stage == SCRUB_HOLDING && round->may_hash)
        round->stage = SCRUB_HASHING;
    if (round->stage == SCRUB_HASHING)
        hash_contents(self);
    else if (is_at_work(round->stage) && now_ms(self) >= round->until_ms)
        leave_round(self, SCRUB_OUT);
}

static bool may_join(const struct compare *self, const struct scrub_report *report)
{
    const struct round *round = &self->round;
    if (!can_take_part(self) || report->index == 0 || round->stage == SCRUB_HASHING)
        return false;
    return !is_at_work(round->stage) || report->round > round->number ||
           (report->round == round->number && report->index > round->index);
}

static void on_report(void *context, struct peer *peer, const struct scrub_report *report)
{
    struct compare *self = context;
    if (report->method != CONTENTS_METHOD) {
        peer->stage = SCRUB_OUT;
        return;
    }
    if (report->order == ORDER_HOLD && !is_in_round(self, peer) && may_join(self, report)) {
        self->opening = (struct opening){0};
        join_round(self, report->round, report->index);
    }
    if (!is_in_round(self, peer))
        return;
    /* A node that hashes was told to, so a lost order does no harm. */
    self->round.may_hash =
        self->round.may_hash || report->order == ORDER_HASH || report->stage >= SCRUB_HASHING;
    if (report->stage == SCRUB_HASHED && report->hash.bytes == DIGEST_BYTES &&
        report->term == self->round.term) {
        peer->ballot.has_hash = true;
        peer->ballot.is_copy = report->is_copy;
        memcpy(peer->ballot.hash, report->hash.data, DIGEST_BYTES);
    }
}

/* --- opening a round --- */

static void propose_index(struct compare *self, uint64_t ahead)
{
    const uint64_t wall_ms = clock_wall_ms(&self->service->clock);
    const uint64_t number = wall_ms > self->round.number ? wall_ms : self->round.number + 1;
    self->opening = (struct opening){.attempts = self->opening.attempts + 1, .ahead = ahead};
    join_round(self, number, self->service->now.last_index + ahead);
    tell_peers(self, ORDER_HOLD);
}

struct turnout {
    uint32_t ready;     /* other nodes that hold the contents, or will */
    uint64_t passed_by; /* entries, at most; 0: nobody has passed the index */
};

static void note_passing(const struct compare *self, uint64_t applied_index, struct turnout *turnout)
{
    const uint64_t by = applied_index > self->round.index ? applied_index - self->round.index : 1;
    turnout->passed_by = by > turnout->passed_by ? by : turnout->passed_by;
}

static struct turnout count_turnout(const struct compare *self)
{
    struct turnout turnout = {0};
    if (self->round.stage == SCRUB_PASSED)
        note_passing(self, self->service->applied_index, &turnout);
    for (const struct peer *peer = self->peers.all; peer < self->peers.all + NODES_MAX; peer++) {
        turnout.ready += is_in_round(self, peer) && is_at_work(peer->stage);
        if (is_in_round(self, peer) && peer->stage == SCRUB_PASSED)
            note_passing(self, peer->applied_index, &turnout);
    }
    return turnout;
}

static void advance_opening(struct compare *self)
{
    struct opening *opening = &self->opening;
    if (!peers_have_answered(&self->peers))
        return;
    const struct turnout turnout = count_turnout(self);
    const bool may_repeat = opening->attempts < ATTEMPTS_MAX;
    if (opening->until_ms == 0)
        opening->until_ms = now_ms(self) + REACH_MS;
    if (turnout.passed_by > 0 && may_repeat) {
        propose_index(self, 2 * (opening->ahead + turnout.passed_by));
    } else if (turnout.ready > 0 && self->round.stage == SCRUB_HOLDING) {
        *opening = (struct opening){0};
        self->round.may_hash = true;
        tell_peers(self, ORDER_HASH);
    } else if (turnout.ready == 0 || self->round.stage != SCRUB_WAITING ||
               (now_ms(self) >= opening->until_ms && !may_repeat)) {
        *opening = (struct opening){0};
        leave_round(self, SCRUB_OUT);
        plan_round(self, AGAIN_SHARE);
    } else if (now_ms(self) >= opening->until_ms) {
        propose_index(self, 0);
    }
}

static bool is_round_due(const struct compare *self)
{
    const struct consensus_status *now = &self->service->now;
    return now_ms(self) >= self->due_ms && self->round.stage != SCRUB_HASHING && now->member_count > 1 &&
           status_freshness(self->service) == NODE_CURRENT && self->service->caught_up &&
           self->service->applied_index > 0;
}

/* --- the verdict --- */

struct poll {
    struct ballot ballots[NODES_MAX];
    const struct ballot *own;
    bool is_complete; /* no further hash is to be expected */
};

static void gather_ballots(const struct compare *self, struct poll *out)
{
    const struct consensus_status *now = &self->service->now;
    *out = (struct poll){.is_complete = peers_have_answered(&self->peers)};
    for (uint32_t i = 0; i < now->member_count; i++) {
        struct ballot *ballot = &out->ballots[i];
        if (now->members[i].node_id == now->node_id) {
            *ballot = self->round.own;
            out->own = ballot;
        }
        for (const struct peer *peer = self->peers.all; peer < self->peers.all + NODES_MAX; peer++) {
            if (peer->node_id != now->members[i].node_id)
                continue;
            *ballot = peer->ballot;
            out->is_complete = out->is_complete && !(is_in_round(self, peer) && is_at_work(peer->stage));
        }
        ballot->node_id = now->members[i].node_id;
        ballot->votes = now->members[i].role == MEMBER_VOTER;
    }
}

static void say_difference(const struct compare *self, const struct poll *poll, char why[TROUBLE_BYTES])
{
    SCOPED_BYTES(names, 0);
    for (const struct ballot *other = poll->ballots; other < poll->ballots + NODES_MAX; other++)
        if (other->has_hash && !ballots_agree(other, poll->own))
            bytes_printf(&names, "%s%s", names.length > 0 ? ", " : "",
                         member_name(self->service, other->node_id));
    (void)text_print(why, TROUBLE_BYTES, "at index %" PRIu64 ", the state of %s differs from that of %.*s",
                     self->round.index, self->service->config->name, (int)names.length,
                     names.length > 0 ? (const char *)names.data : "");
}

static void note_dispute(struct compare *self, const struct poll *poll)
{
    say_difference(self, poll, self->dispute.why);
    if (self->dispute.kind == TROUBLE_NONE)
        log_error("scrub", "states differ, and none has a majority: nothing is changed", "why=\"%s\"",
                  self->dispute.why);
    self->dispute.kind = TROUBLE_DISPUTED;
    self->counts.disputed++;
    plan_round(self, AGAIN_SHARE);
}

static void judge_round(struct compare *self)
{
    const struct consensus_status *now = &self->service->now;
    uint64_t majority[NODES_MAX];
    uint32_t majority_count = 0;
    char why[TROUBLE_BYTES];
    struct poll poll;
    gather_ballots(self, &poll);
    if (poll.own == NULL || now->membership_pending)
        return;
    const enum verdict verdict =
        verdict_find(poll.ballots, now->member_count, poll.own, majority, &majority_count);
    if (verdict == VERDICT_OPEN ||
        ((verdict == VERDICT_DISPUTED || verdict == VERDICT_UNOPPOSED) && !poll.is_complete))
        return;
    self->round.is_judged = true;
    if (verdict == VERDICT_DISPUTED) {
        note_dispute(self, &poll);
        return;
    }
    if (verdict == VERDICT_UNOPPOSED && self->dispute.kind != TROUBLE_NONE)
        return; /* the other side is only silent */
    self->dispute.kind = TROUBLE_NONE;
    if (verdict == VERDICT_AGREES)
        state_confirm(self->service->state);
    if (verdict != VERDICT_DIFFERS) {
        self->counts.agreed++;
        self->counts.agreed_ms = clock_wall_ms(&self->service->clock);
        self->counts.agreed_index = self->round.index;
        if (self->counts.agreed == 1)
            log_info("scrub", "the state agrees with a majority", "index=%" PRIu64, self->round.index);
        return;
    }
    self->counts.differed++;
    say_difference(self, &poll, why);
    log_error("scrub", "the state differs from a majority: this node stops serving until it is replaced",
              "why=\"%s\"", why);
    self->options->replace_state(self->options->context, why, true, majority, majority_count);
}

/* --- from outside --- */

/* What was found out about a store says nothing about the one that replaces it. */
static void follow_store(struct compare *self)
{
    if (self->due_ms != 0 && self->installs == self->service->now.installs_total)
        return;
    self->installs = self->service->now.installs_total;
    if (self->installs > 0 && transfer_took_disputed(self->service->transfer))
        state_confirm(self->service->state);
    self->opening = (struct opening){0};
    leave_round(self, SCRUB_OUT);
    plan_round(self, FIRST_SHARE);
}

void compare_turn(struct compare *self)
{
    peers_refresh(&self->peers);
    follow_store(self);
    if (self->service->now.member_count == 1)
        self->dispute.kind = TROUBLE_NONE;
    if (can_take_part(self)) {
        if (self->opening.attempts == 0 && is_round_due(self))
            propose_index(self, 0);
        advance_round(self);
        if (self->opening.attempts > 0)
            advance_opening(self);
        if (self->round.stage == SCRUB_HASHED && !self->round.is_judged)
            judge_round(self);
    } else if (is_at_work(self->round.stage) || self->opening.attempts > 0) {
        self->opening = (struct opening){0};
        leave_round(self, SCRUB_OUT);
    }
    if (peers_have_answered(&self->peers) &&
        (now_ms(self) >= self->tell_ms || self->told_trouble != get_own_trouble(self)->kind))
        tell_peers(self, ORDER_NONE);
}

json_t *compare_answer(struct compare *self, const json_t *report)
{
    if (self->service->joined && self->due_ms != 0)
        (void)peers_hear(&self->peers, report);
    return make_report(self, ORDER_NONE);
}

void compare_describe(const struct compare *self, struct scrub_status *out)
{
    out->comparisons = self->counts;
    out->is_comparing = self->round.stage == SCRUB_HASHING;
    out->own = *get_own_trouble(self);
    out->own.node_id = self->service->now.node_id;
    for (const struct peer *peer = self->peers.all; peer < self->peers.all + NODES_MAX; peer++)
        if (peer->trouble.kind != TROUBLE_NONE)
            out->others[out->other_count++] = peer->trouble;
}

struct compare *compare_open(const struct scrub_options *options, struct pace *pace,
                             const struct node_trouble *damage)
{
    struct compare *self = memory_zero(1, sizeof *self);
    self->options = options;
    self->service = options->service;
    self->pace = pace;
    self->damage = damage;
    self->state_bytes = disk_folder_bytes(state_folder(self->service->state));
    peers_init(&self->peers, self->service, on_report, self);
    return self;
}

void compare_close(struct compare *self)
{
    leave_round(self, SCRUB_OUT); /* the client has ended its calls */
    free(self);
}
