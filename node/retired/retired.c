#include "node/retired/retired.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "fsm/retired/converted.h"
#include "node/requests/status.h"
#include "node/retired/conversion.h"
#include "node/retired/explain.h"
#include "node/retired/order.h"
#include "node/retired/stored.h"
#include "node/retired/urls.h"

#define ASK_MS        2000u /* between two questions to members that may have a converted state */
/* Between two questions to the addresses in `join`, in case all members have changed. */
#define ASK_JOIN_MS   30000u
#define AGAIN_MS      5000u /* between two attempts to convert, or to depose a leader */
#define PROGRESS_MS   5000u
/* How long a status must stay the same before it is logged: members come up one by one. */
#define SETTLE_MS     2000u
#define TELL_AGAIN_MS 60000u

enum phase { PHASE_WAITING, PHASE_CHOSEN, PHASE_CONVERTING, PHASE_INSTALLING };

struct retired {
    struct worker_job job; /* must be the struct's first member */
    struct service *service;
    bool is_waiting; /* the node has a retired state, and `tail` has been read */
    enum phase phase;
    struct choice choice;
    struct tail tail;
    struct logged_urls urls;

    uint64_t asked_ms;
    uint32_t asked_members; /* the members that were running when this node last asked for a state */
    uint32_t questions;     /* how often `asked_members` have been asked */
    uint64_t tell_ms;

    struct conversion conversion;
    struct transfer_request request; /* the fetch request that the conversion answers */
    struct error error; /* owned by the worker during a conversion; afterwards, why the last attempt failed */
    uint64_t began_ms, again_ms;

    uint64_t sound_term, depose_ms; /* see depose_old_leader() */
};

static uint64_t now_ms(const struct retired *self)
{
    return clock_now_ms(&self->service->clock);
}

/* --- converting --- */

static void convert_work(struct worker_job *job)
{
    struct retired *self = (struct retired *)job;
    self->error = (struct error){0};
    (void)!conversion_run(&self->conversion, &self->error);
}

static void convert_done(struct worker_job *job)
{
    struct retired *self = (struct retired *)job;
    const struct conversion *conversion = &self->conversion;
    const bool is_done = self->error.code == ERROR_OK;
    self->phase = PHASE_INSTALLING;
    self->again_ms = now_ms(self) + AGAIN_MS;
    if (is_done)
        log_info("convert", "converted", "index=%" PRIu64 " records=%zu refused=%" PRIu64 " ms=%" PRIu64,
                 conversion->result.index, self->tail.count, conversion->refused,
                 now_ms(self) - self->began_ms);
    self->request.done(self->request.context, is_done ? &conversion->result : NULL,
                       is_done ? NULL : &self->error);
}

static void begin_conversion(struct retired *self, const struct transfer_request *request)
{
    const struct consensus_status *now = &self->service->now;
    struct conversion *conversion = &self->conversion;
    const uint64_t committed =
                       now->commit_index < now->durable_index ? now->commit_index : now->durable_index,
                   recorded = tail_last_index(&self->tail);
    self->phase = PHASE_CONVERTING;
    self->request = (struct transfer_request){.done = request->done, .context = request->context};
    self->began_ms = now_ms(self);
    self->tell_ms = self->began_ms + PROGRESS_MS;
    conversion->last_index = committed > recorded ? committed : recorded;
    (void)text_print(conversion->folder, sizeof conversion->folder, "%s", request->folder);
    log_info("convert", "converting a copy of the state",
             "level=%u stored_index=%" PRIu64 " last_index=%" PRIu64, self->service->level,
             now->applied_index, conversion->last_index);
    if (self->tail.count != self->tail.unbroken_seq - self->tail.state_seq)
        log_warn("convert", "the audit folder is damaged: later entries get new records",
                 "last_good_seq=%" PRIu64, self->tail.unbroken_seq);
    self->job = (struct worker_job){.work = convert_work, .done = convert_done};
    worker_submit(self->service->store_worker, &self->job);
}

static void log_progress(struct retired *self)
{
    if (now_ms(self) < self->tell_ms)
        return;
    self->tell_ms = now_ms(self) + PROGRESS_MS;
    const uint64_t index = self->conversion.index;
    log_info("convert", index == 0 ? "still converting the stored state" : "still replaying the log",
             "seconds=%" PRIu64 " index=%" PRIu64 " last_index=%" PRIu64,
             (now_ms(self) - self->began_ms) / 1000, index != 0 ? index : self->service->applied_index,
             self->conversion.last_index);
}

/* --- fetching --- */

static bool lacks_state(const struct service *service, const char *url)
{
    for (uint32_t i = 0; i < service->now.member_count; i++)
        if (service->now.members[i].health.cannot_apply &&
            strcmp(member_url(service, service->now.members[i].node_id), url) == 0)
            return true;
    return false;
}

static bool is_unlisted_source(const struct service *service, const struct consensus_member *member)
{
    return member->node_id != service->now.node_id && !member->health.cannot_apply &&
           member_url(service, member->node_id)[0] == '\0';
}

static void add_logged_sources(struct retired *self, struct transfer_request *request)
{
    const struct service *service = self->service;
    const struct consensus_member *members = service->now.members, *end = members + service->now.member_count;
    bool lacks_url = false;
    for (const struct consensus_member *member = members; member < end; member++)
        lacks_url |= is_unlisted_source(service, member) && urls_find(&self->urls, member->node_id) == NULL;
    if (lacks_url && self->urls.read_index < service->now.durable_index)
        urls_read(&self->urls, service->config->data_dir, service->applied_index);
    for (const struct consensus_member *member = members; member < end; member++) {
        const char *url = urls_find(&self->urls, member->node_id);
        if (url != NULL && is_unlisted_source(service, member) &&
            request->source_count < TRANSFER_SOURCES_MAX)
            request->sources[request->source_count++] = url;
    }
}

bool retired_intercept_fetch(struct retired *self, struct transfer_request *request)
{
    uint32_t count = 0;
    if (!state_is_retired(self->service->state))
        return false;
    if (self->phase == PHASE_CHOSEN) {
        begin_conversion(self, request);
        return true;
    }
    for (uint32_t i = 0; i < request->source_count; i++)
        if (!lacks_state(self->service, request->sources[i]))
            request->sources[count++] = request->sources[i];
    request->source_count = count;
    add_logged_sources(self, request);
    request->replaces_retired = true;
    request->is_ordered = true; /* a dispute with this node's old state would otherwise never end */
    return false;
}

static void ask_for_state(struct retired *self)
{
    const struct service *service = self->service;
    const bool is_news = self->choice.running != self->asked_members;
    /* A joiner whose log has only begun knows neither itself nor the present members. */
    const bool has_source =
        self->choice.running != 0 || member_configured(service, service->now.node_id) == NULL;
    if (is_news)
        self->questions = 0;
    if (service->now.fetching)
        return;
    self->asked_members = self->choice.running;
    if (has_source ? !is_news && now_ms(self) < self->asked_ms + ASK_MS
                   : service->config->join_count == 0 || now_ms(self) < self->asked_ms + ASK_JOIN_MS)
        return;
    self->asked_ms = now_ms(self);
    self->questions++;
    consensus_fetch_state(service->consensus);
}

/* --- the operator's order --- */

static const struct consensus_member *find_member(const struct service *service, const char *name)
{
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        if (strcmp(explain_name(service, member), name) == 0 || strcmp(member->address, name) == 0)
            return member;
    }
    return NULL;
}

static enum error_code give_up_members(struct retired *self, char *names, struct error *error)
{
    const struct service *service = self->service;
    uint32_t bits = 0;
    char *rest = NULL;
    for (const char *name = strtok_r(names, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest)) {
        const struct consensus_member *member = find_member(service, name);
        if (member == NULL)
            return error_set(error, ERROR_NOT_FOUND, "this node knows no member %.80s: %.400s", name,
                             service->conversion);
        if (member->node_id == service->now.node_id || choice_hears(member))
            return error_set(error, ERROR_CONFLICT,
                             "%.80s is running, so it isn't gone: upgrade it, or stop it for good", name);
        bits |= member->bit;
    }
    if (self->choice.verdict == CHOICE_NO_MAJORITY)
        return error_set(error, ERROR_CONFLICT, "a majority of the voters must run: %.400s",
                         service->conversion);
    self->choice.notes.without |= bits;
    return ERROR_OK;
}

static void heed_order(struct retired *self)
{
    const char *data_dir = self->service->config->data_dir;
    char names[ORDER_BYTES], parts[ORDER_BYTES];
    struct error error = {0};
    if (!order_take(data_dir, names))
        return;
    memcpy(parts, names, sizeof parts);
    const bool is_accepted = give_up_members(self, parts, &error) == ERROR_OK;
    if (is_accepted)
        log_warn("convert", "an operator has given members up", "without=%s", names);
    order_answer(data_dir, is_accepted ? NULL : error.message);
}

/* --- waiting --- */

static void begin_waiting(struct retired *self)
{
    struct service *service = self->service;
    struct consensus_status status;
    struct fsm_state state;
    consensus_status(service->consensus, &status);
    state_describe(service->state, &state);
    self->is_waiting = true;
    self->asked_ms = now_ms(self);
    tail_init(&self->tail, service->config->data_dir, state.audit_seq, status.last_index);
    self->choice.notes = (struct conversion_notes){.audit_seq = self->tail.unbroken_seq,
                                                   .state_index = state.index,
                                                   .is_unfit = state.index < status.snapshot_index ||
                                                               state_condemned(service->state) != NULL};
    (void)text_print(service->conversion, sizeof service->conversion, CONVERSION_NEEDED);
    order_forget(service->config->data_dir);
}

static void end_waiting(struct retired *self)
{
    log_info("convert", "this node has the converted state", "index=%" PRIu64, self->service->applied_index);
    tail_done(&self->tail);
    self->is_waiting = false;
    self->phase = PHASE_WAITING;
    self->choice = (struct choice){0};
    self->service->conversion[0] = '\0';
}

static void choose(struct retired *self)
{
    uint64_t ticket = 0;
    while (ticket == 0)
        random_bytes(&ticket, sizeof ticket);
    self->choice = choice_make(&self->service->now, self->choice.notes, ticket);
}

static void explain(struct retired *self)
{
    struct service *service = self->service;
    char text[CONVERSION_TEXT_BYTES];
    const bool has_failed = self->choice.verdict == CHOICE_CONVERT && self->error.code != ERROR_OK;
    if (has_failed)
        (void)text_print(text, sizeof text,
                         CONVERSION_NEEDED
                         ". Its conversion has failed, and has changed nothing. %s (%.250s)",
                         self->error.code == ERROR_NO_SPACE ? "Make space on its disk" : "It tries again",
                         self->error.message);
    else
        explain_choice(service, &self->choice, self->questions > 1, text);
    if (strcmp(text, service->conversion) != 0 && !has_failed)
        self->tell_ms = now_ms(self) + SETTLE_MS;
    memcpy(service->conversion, text, sizeof text);
    if (now_ms(self) < self->tell_ms)
        return;
    self->tell_ms = now_ms(self) + TELL_AGAIN_MS;
    log_warn("convert", "waiting", "why=\"%s\"", text);
}

static void wait_for_state(struct retired *self)
{
    choose(self);
    explain(self);
    heed_order(self);
    if (self->choice.verdict != CHOICE_CONVERT) {
        ask_for_state(self);
    } else if (!self->service->now.fetching && now_ms(self) >= self->again_ms) {
        self->phase = PHASE_CHOSEN;
        consensus_fetch_state(self->service->consensus);
    }
}

/* A member that has lost its state has nothing to convert or to share, and the others need to hear that. */
static void follow_choice(struct retired *self)
{
    const struct consensus_status *now = &self->service->now;
    bool is_needed = false;
    for (uint32_t i = 0; now->state_lost && i < now->member_count; i++) {
        const struct conversion_notes *notes = &now->members[i].health.notes.conversion;
        is_needed |= notes->ticket != 0 && !notes->is_unfit;
    }
    self->choice.notes.is_unfit = true;
    if (is_needed)
        choose(self);
    else
        self->choice.notes = (struct conversion_notes){0};
}

/* An old leader's entries would have one meaning on that leader and another on this node. The next
 * leader's first entry stops the old leader. */
static void depose_old_leader(struct retired *self)
{
    struct service *service = self->service;
    if (service->now.term == self->sound_term || !leader_is_ready(service) || now_ms(self) < self->depose_ms)
        return;
    struct view *view = state_view(service->state);
    const bool is_old = converted_has_old_leader(view);
    state_view_close(service->state, view);
    if (!is_old) {
        self->sound_term = service->now.term;
        return;
    }
    self->depose_ms = now_ms(self) + AGAIN_MS;
    log_error("convert",
              "the leader runs a version from before the conversion, so this node calls an election",
              "leader=%s go_on=\"upgrade that node\"", member_name(service, service->now.leader_id));
    consensus_depose_leader(service->consensus);
}

void retired_turn(struct retired *self)
{
    struct service *service = self->service;
    if (!service->joined || service->stopping || service->failed)
        return;
    if (!state_is_retired(service->state)) {
        if (self->is_waiting)
            end_waiting(self);
        follow_choice(self);
        depose_old_leader(self);
        return;
    }
    status_refresh(service);
    if (!self->is_waiting)
        begin_waiting(self);
    if (self->phase == PHASE_INSTALLING && !service->now.fetching) {
        self->phase = PHASE_WAITING;
        self->tell_ms = 0;
    }
    if (self->phase == PHASE_CONVERTING)
        log_progress(self);
    else if (self->phase == PHASE_WAITING && service->now.state_retired)
        wait_for_state(self);
}

struct conversion_notes retired_get_notes(const struct retired *self)
{
    const bool has_ended = self->is_waiting && !state_is_retired(self->service->state);
    if (self->choice.notes.ticket == 0 || has_ended)
        return (struct conversion_notes){0};
    return self->choice.notes;
}

/* --- opening and closing --- */

struct retired *retired_open(struct service *service)
{
    struct retired *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->conversion.data_dir = service->config->data_dir;
    self->conversion.state = service->state;
    self->conversion.tail = &self->tail;
    struct state_hold *hold = state_hold(service->state);
    if (consensus_has_cluster(service->consensus) &&
        stored_log_is_retired(service->config->data_dir, state_held(hold)))
        state_mark_retired(service->state);
    state_release(service->state, hold);
    if (state_is_retired(service->state))
        begin_waiting(self);
    return self;
}

void retired_stop(struct retired *self)
{
    if (self == NULL)
        return;
    self->conversion.stop = true;
    if (self->phase == PHASE_CONVERTING)
        worker_drain(self->service->store_worker);
}

void retired_close(struct retired *self)
{
    if (self == NULL)
        return;
    CHECK(self->phase != PHASE_CONVERTING, "retired_stop() comes first");
    if (self->is_waiting)
        tail_done(&self->tail);
    urls_done(&self->urls);
    free(self);
}
