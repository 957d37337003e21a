#include "node/membership/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "fsm/cluster/leadership.h"
#include "fsm/result.h"
#include "node/membership/away.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define AGAIN_MS     500u   /* between two attempts at what can't be done yet */
#define SETTLE_MS    1000u  /* a new leader has heard from everybody by then, or they are away */
#define HEALTH_MS    3000u  /* a member that has just started has said by then that it is well */
#define REQUEST_MS   5000u  /* a new leader waits this long for a client to repeat its request */
#define FINISH_MS    30000u /* so long a half-done replacement waits, and a leader tries to hand over */
#define GHOST_MS     60000u /* so long a standby without a record has to be silent before it is taken out */
#define CHANGE_ARENA (1u << 20)

struct membership {
    struct service *service;
    struct away *away;
    uint64_t term, since_ms;            /* in which this node leads, and since when */
    bool busy;                          /* a command, an alteration or a handover of ours is under way */
    uint64_t again_ms;                  /* not before */
    uint64_t held_id;                   /* the standby of which the log says why it isn't promoted */
    uint64_t change_index, change_ms;   /* the change under way, and since when this node has seen it */
    char handover[ERROR_MESSAGE_BYTES]; /* why the last one for that change failed; "": none did */
    uint64_t ghost_id, ghost_ms;        /* a standby without a record, and since when this node has seen it */
    uint32_t returned;                  /* so many removed members in Raft's configuration are in the log */
    bool unrecorded;                    /* the last record failed, which is in the log */
};

static void later(struct membership *self)
{
    self->again_ms = clock_now_ms(&self->service->clock) + AGAIN_MS;
}

/* --- facts --- */

static bool is_recorded(const struct service *service, uint64_t node_id)
{
    const struct member_row *row = members_find(&service->members, node_id);
    return row && !row->removed;
}

static void on_recorded(void *context, const struct outcome *outcome)
{
    struct membership *self = context;
    bool failed = outcome->error != ERROR_OK || outcome->code != 0;
    self->busy = false;
    if (failed && !self->unrecorded)
        log_warn("membership", "can't record a change", "code=%s error=\"%s\"", result_name(outcome->code),
                 outcome->message);
    if (failed)
        later(self);
    self->unrecorded = failed;
}

/** Records one difference between Raft's configuration and the record.
 * @return false: there is none */
static bool record(struct membership *self)
{
    struct service *service = self->service;
    uint32_t returned = 0;
    for (uint32_t i = 0; i < service->members.count; i++) {
        const struct member_row *row = &service->members.rows[i];
        const struct consensus_member *member = member_configured(service, row->node_id);
        if (member && row->removed) { /* for good: the state machine would refuse it */
            if (++returned > self->returned) {
                self->returned = returned;
                log_warn("membership", "removed, but still in Raft's configuration", "node=%016" PRIx64,
                         row->node_id);
            }
            continue;
        }
        if (member ? row->role == (uint32_t)member->role : row->removed)
            continue;
        self->busy = true;
        const struct member_sync body = {.node_id = row->node_id,
                                         .role = member ? (uint32_t)member->role : MEMBER_ROLE_REMOVED};
        change_by_node(service, OWN_COMMAND(member_sync_command, body), "", on_recorded, self);
        return true;
    }
    return false;
}

/* --- what may be done now --- */

void membership_voters(const struct service *service, struct voters *out)
{
    *out = (struct voters){.count = service->now.member_count};
    for (uint32_t i = 0; i < out->count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        const char *name = member_name(service, member->node_id);
        out->rows[i].node_id = member->node_id;
        out->rows[i].bit = member->bit;
        out->rows[i].role = member->role;
        out->rows[i].reachable = member->connected || member->node_id == service->now.node_id;
        if (name[0])
            snprintf(out->rows[i].name, sizeof out->rows[i].name, "%s", name);
        else
            snprintf(out->rows[i].name, sizeof out->rows[i].name, "%016" PRIx64, member->node_id);
    }
}

/** Could this member vote? A voter has to help at once, or everything waits for what it lacks. */
static enum error_code can_vote(const struct service *service, uint64_t node_id, struct error *error)
{
    const struct consensus_member *member = member_configured(service, node_id);
    const char *name = member_name(service, node_id);
    if (!member)
        return error_set(error, ERROR_CONFLICT, "%s has left the cluster", name);
    if (member->role == MEMBER_VOTER)
        return ERROR_OK;
    if (member->connected && member->fetching)
        return error_set(error, ERROR_CONFLICT,
                         "%s is still fetching the state (%u%%); wait until it is done", name,
                         member->fetched_percent);
    if (!member->connected || member->match_index == 0)
        return error_set(error, ERROR_CONFLICT, "%s is unreachable; start it first", name);
    if (member->match_index + CONSENSUS_LAG_ENTRIES_MAX < service->now.commit_index)
        return error_set(error, ERROR_CONFLICT,
                         "%s still lacks %" PRIu64 " entries: wait until it has caught up", name,
                         service->now.commit_index - member->match_index);
    return ERROR_OK;
}

/** Would the cluster take changes, and keep its archives, without the member that this step takes out?
 * @return ERROR_BUSY: no, but that may pass */
static enum error_code can_spare(const struct service *service, const struct voters *voters,
                                 const struct voters_step *step, bool force, struct error *error)
{
    uint32_t staying = 0, leaving = 0;
    char flaw[2 * NAME_BYTES_MAX + 64] = "this node has no quorum";
    for (uint32_t i = 0; i < voters->count; i++) {
        if (voters->rows[i].role == MEMBER_VOTER)
            *(voters->rows[i].node_id == step->node_id ? &leaving : &staying) |= voters->rows[i].bit;
    }
    const struct stop_judgement stop = margin_judge_stop(&service->now, staying, leaving);
    if (leaving == 0 || stop.verdict == STOP_IS_SAFE || force)
        return ERROR_OK;
    if (stop.flaw.text != NULL)
        status_say_flaw(service, stop.flaw, flaw, sizeof flaw);
    return error_set(error, ERROR_BUSY,
                     stop.verdict == STOP_ENDS_CHANGES
                         ? "%s, so nothing could be changed without %s: fix that first, or use force"
                     : stop.verdict == STOP_HELPS_A_COPY
                         ? "%s, so changes may be lost without %s: stop the copy first, or use force"
                         : "%s, which may be lost without %s: wait for that with `autonomy wait settled "
                           "--nodes`, or use force",
                     flaw, step->name);
}

enum error_code membership_check(const struct service *service, const struct voters *voters,
                                 const struct member_change *change, const struct voters_step *step,
                                 struct error *error)
{
    enum error_code code = voters_check(voters, step, change->force, error);
    if (code == ERROR_OK && step->what == STEP_PROMOTE)
        code = can_vote(service, step->node_id, error);
    else if (code == ERROR_OK &&
             change->kind == MEMBER_CHANGE_REPLACE) /* nobody goes before the next one can come */
        code = can_vote(service, change->replacement_id, error);
    if (code == ERROR_OK && step->what != STEP_PROMOTE && step->reachable)
        code = can_spare(service, voters, step, change->force, error);
    return code;
}

/* --- what somebody asked for --- */

static void on_ended(void *context, const struct outcome *outcome)
{
    struct membership *self = context;
    self->busy = false;
    if (outcome->error != ERROR_OK)
        later(self);
}

static void refuse(struct membership *self, const struct member_change *change, const char *why)
{
    char request_id[64], detail[ERROR_MESSAGE_BYTES + 200];
    const struct consensus_member *left = member_configured(self->service, change->node_id);
    bool half = change->kind == MEMBER_CHANGE_REPLACE && !left;
    snprintf(detail, sizeof detail, "%s%s%s%s%s", half ? change->member : "", half ? " is out, but " : "",
             why, half ? "; as soon as it can, it becomes a voter by itself: " : "",
             half ? change->replacement : "");
    snprintf(request_id, sizeof request_id, "member-change-outcome/%" PRIu64, change->index);
    log_warn("membership", "change refused", "change=%s member=%s why=\"%s\"",
             member_change_kinds[change->kind], change->member, detail);
    self->busy = true;
    const struct member_change_outcome body = {.change_index = change->index, .detail = detail};
    change_by_node(self->service, OWN_COMMAND(member_change_outcome_command, body), request_id, on_ended,
                   self);
}

/** A new leader doesn't know yet who is there, and a half-done change is worth some patience. */
static bool may_wait(const struct membership *self, const struct member_change *change, enum error_code code)
{
    uint64_t now = clock_now_ms(&self->service->clock);
    bool half = change->kind == MEMBER_CHANGE_REPLACE && !member_configured(self->service, change->node_id);
    return now < self->since_ms + SETTLE_MS || (code == ERROR_BUSY && now < self->change_ms + HEALTH_MS) ||
           (half && now < self->change_ms + FINISH_MS);
}

static void on_altered(void *context, const struct result *result, const struct error *error)
{
    struct membership *self = context;
    (void)result;
    self->busy = false;
    agenda_note_news(&self->service->agenda);
    if (error) {
        log_info("membership", "a change of Raft's configuration ended with an error", "error=\"%s\"",
                 error->message);
        later(self);
    }
}

static void on_handed_over(void *context, uint64_t new_leader, uint64_t new_term, const struct error *error)
{
    struct membership *self = context;
    self->busy = false;
    if (error) {
        snprintf(self->handover, sizeof self->handover, "leadership can't be handed over: %.400s",
                 error->message);
        later(self);
    }
    log_info("membership", error ? "leadership not handed over" : "leadership handed over",
             "to=%s term=%" PRIu64 " error=\"%s\"", member_name(self->service, new_leader), new_term,
             error ? error->message : "");
}

static enum error_code alter(struct membership *self, const struct voters_step *step, struct error *error)
{
    struct consensus *consensus = self->service->consensus;
    self->busy = true;
    enum error_code code;
    if (step->node_id == self->service->now.node_id) /* whoever leads then goes on */
        code = consensus_transfer(consensus, 0, on_handed_over, self, error);
    else if (step->what == STEP_REMOVE)
        code = consensus_member_remove(consensus, step->node_id, on_altered, self, error);
    else
        code = consensus_member_assign(consensus, step->node_id,
                                       step->what == STEP_PROMOTE ? MEMBER_VOTER : MEMBER_STANDBY, on_altered,
                                       self, error);
    self->busy = code == ERROR_OK;
    return code;
}

/** The client may be waiting at the member that is to be removed, and a removed node is refused when it asks for the
 * answer. So a new leader lets the repeated request arrive first. */
static bool awaits_request(struct membership *self, const struct member_change *change,
                           const struct voters_step *step)
{
    struct service *service = self->service;
    return step->what == STEP_REMOVE && step->node_id != service->now.node_id &&
           !operations_has_request(service->operations, change->request_id ? change->request_id : "") &&
           !agenda_is_due(&service->agenda, self->since_ms + REQUEST_MS, clock_now_ms(&service->clock));
}

static void work_on(struct membership *self, const struct member_change *change)
{
    struct service *service = self->service;
    struct voters voters;
    struct error error = {0};
    if (self->change_index != change->index) {
        self->change_index = change->index;
        self->change_ms = clock_now_ms(&service->clock);
        self->handover[0] = '\0';
    }
    membership_voters(service, &voters);
    const struct voters_step step = voters_next(&voters, change);
    if (step.what == STEP_NONE) /* the last fact is on its way into the state */
        return;
    if (awaits_request(self, change, &step))
        return;
    if (self->handover[0] && step.node_id == service->now.node_id &&
        clock_now_ms(&service->clock) >= self->change_ms + FINISH_MS) { /* writes pause in each attempt */
        refuse(self, change, self->handover);
        return;
    }
    enum error_code code = away_check(service, change, &error);
    if (code == ERROR_OK)
        code = membership_check(service, &voters, change, &step, &error);
    if (code == ERROR_OK)
        code = alter(self, &step, &error);
    if (code == ERROR_OK)
        log_info("membership", "changing", "change=%s member=%s step=%s node=%s",
                 member_change_kinds[change->kind], change->member,
                 (const char *const[]){"none", "promote", "demote", "remove"}[step.what], step.name);
    else if (code == ERROR_NOT_LEADER || may_wait(self, change, code))
        later(self);
    else
        refuse(self, change, error.message);
}

/* --- by itself --- */

static bool stays_standby(const struct service *service, uint64_t node_id)
{
    const struct member_row *row = members_find(&service->members, node_id);
    return !row || row->removed || row->stays_standby; /* no row: it isn't recorded yet */
}

static bool promote(struct membership *self, const struct voters *voters)
{
    static const struct member_change by_itself = {.kind = MEMBER_CHANGE_PROMOTE};
    struct service *service = self->service;
    for (uint32_t i = 0; i < voters->count; i++) {
        struct voters_step step = {STEP_PROMOTE, voters->rows[i].node_id, voters->rows[i].name, true};
        struct error error = {0};
        if (voters->rows[i].role != MEMBER_STANDBY || stays_standby(service, step.node_id) ||
            can_vote(service, step.node_id, &error) != ERROR_OK)
            continue;
        if (membership_check(service, voters, &by_itself, &step, &error) == ERROR_OK &&
            alter(self, &step, &error) == ERROR_OK) {
            log_info("membership", "promoting", "node=%016" PRIx64 " name=%s", step.node_id, step.name);
            return true;
        }
        if (self->held_id != step.node_id)
            log_info("membership", "not promoted yet", "name=%s why=\"%s\"", step.name, error.message);
        self->held_id = step.node_id;
    }
    return false;
}

static void on_asked(void *context, const struct outcome *outcome)
{
    struct membership *self = context;
    self->busy = false;
    later(self);
    if (outcome->error == ERROR_OK && outcome->code != RESULT_OK)
        log_warn("membership", "can't ask for a change", "code=%s", result_name(outcome->code));
}

/** Asks for what an operator would ask for. */
static void ask_about_absent(struct membership *self)
{
    struct away_wish wish;
    if (self->service->is_in_drill || !away_wish(self->away, &wish))
        return;
    const struct member_change_request body = {.kind = wish.kind,
                                               .member = wish.member,
                                               .replacement = wish.replacement[0] ? wish.replacement : NULL,
                                               .reason = wish.reason};
    self->busy = true;
    change_by_node(self->service, OWN_COMMAND(member_change_command, body), wish.request_id, on_asked, self);
}

/** Takes out a standby that was let in by a leader that died before it recorded that, if the standby lost
 * its folder as well. It would keep its address for good, and nobody could name it. A standby that lives
 * records itself.
 * @return false: there is none, or not yet */
static bool remove_ghost(struct membership *self)
{
    const struct service *service = self->service;
    uint64_t now = clock_now_ms(&service->clock);
    struct error error = {0};
    for (uint32_t i = 0; is_recorded(service, service->now.node_id) && i < service->now.member_count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        if (member->role == MEMBER_VOTER || member->heard_ms < GHOST_MS ||
            is_recorded(service, member->node_id))
            continue;
        if (self->ghost_id != member->node_id) {
            self->ghost_id = member->node_id;
            self->ghost_ms = now;
        }
        const struct voters_step step = {STEP_REMOVE, member->node_id, "", false};
        if (now < self->ghost_ms + GHOST_MS || alter(self, &step, &error) != ERROR_OK)
            return false;
        log_warn("membership", "removing a standby that was never recorded", "node=%016" PRIx64 " address=%s",
                 member->node_id, member->address);
        return true;
    }
    self->ghost_id = 0;
    return false;
}

/* --- the whole --- */

struct membership *membership_open(struct service *service)
{
    struct membership *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->away = away_open(service);
    return self;
}

void membership_turn(struct membership *self)
{
    struct service *service = self->service;
    struct member_change change;
    struct error error = {0};
    struct voters voters;
    if (self->term != service->now.term) {
        self->term = service->now.term;
        self->since_ms = clock_now_ms(&service->clock);
        self->again_ms = self->held_id = self->ghost_id = 0; /* the change keeps its time */
        self->returned = 0;
    }
    away_watch(self->away);
    if (self->busy || service->now.membership_pending || service->now.transferring ||
        !agenda_is_due(&service->agenda, self->again_ms, clock_now_ms(&service->clock)) || record(self))
        return;
    SCOPED_ARENA(arena, CHANGE_ARENA);
    struct view *view = state_view(service->state);
    enum error_code code = view_member_change(view, 0, &arena, &change, &error);
    state_view_close(service->state, view);
    membership_voters(service, &voters);
    if (code == ERROR_OK)
        work_on(self, &change);
    else if (code == ERROR_NOT_FOUND && !promote(self, &voters) && !remove_ghost(self))
        ask_about_absent(self);
}

void membership_close(struct membership *self)
{
    if (self)
        away_close(self->away);
    free(self);
}
