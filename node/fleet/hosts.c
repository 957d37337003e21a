#include "node/fleet/hosts.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "base/link.h"
#include "base/logger.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"
#include "node/flags/local_switches.h"
#include "node/fleet/hosts_internal.h"
#include "node/fleet/samples.h"
#include "node/fleet/streams.h"
#include "node/fleet/sync.h"
#include "node/monitor/monitors.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define BATCH_ARENA        (16u << 20) /* the reports of one command, unpacked */
#define REPORT_AGAIN_MS    1000u
#define EXPIRE_AGAIN_MS    100u  /* between two walks over all waiting hosts */
#define AWAY_MS            5000u /* see invariant (6) */
#define REPORT_ARENA_BYTES (4u * 1024u * 1024u)

#define OF_LINK(link, member) ((struct heard *)(void *)((char *)(link) - offsetof(struct heard, member)))

struct heard *hosts_find(const struct hosts *self, uint64_t hash, const char *host_id)
{
    struct heard *host = self->buckets[hash % BUCKETS];
    while (host != NULL && (host->hash != hash || (host_id != NULL && strcmp(host->host_id, host_id) != 0)))
        host = host->next;
    return host;
}

static struct heard *meet(struct hosts *self, const char *host_id)
{
    const uint64_t hash = span_hash(span_text(host_id));
    struct heard *host = hosts_find(self, hash, host_id);
    if (host != NULL)
        return host;
    host = memory_zero(1, sizeof *host);
    host->hash = hash;
    host->host_id = strdup(host_id);
    CHECK(host->host_id != NULL, "no memory for a host's name");
    link_append(&self->known, &host->known);
    link_init(&host->waiting);
    link_init(&host->reporting);
    host->touched_index = self->unknown_index;
    host->next = self->buckets[hash % BUCKETS];
    self->buckets[hash % BUCKETS] = host;
    return host;
}

/* --- waiting --- */

static void answer(struct hosts *self, const struct service_call *call, enum error_code code,
                   const char *message)
{
    struct outcome outcome = {.error = code, .index = self->service->applied_index};
    snprintf(outcome.message, sizeof outcome.message, "%s", message);
    call->done(call->context, &outcome);
}

static void end_wait_with(struct hosts *self, struct heard *host, enum error_code code, const char *message)
{
    if (link_is_empty(&host->waiting))
        return;
    link_remove(&host->waiting);
    host->released_ms = clock_now_ms(&self->service->clock);
    host->sent_away_ms = self->service->now.stale ? host->released_ms : 0;
    struct outcome outcome = {.error = code,
                              .index = self->service->applied_index,
                              .follows_streams =
                                  host->follows_streams && host->call.deadline_ms <= host->released_ms};
    snprintf(outcome.message, sizeof outcome.message, "%s", message);
    host->call.done(host->call.context, &outcome);
}

static void end_wait(struct hosts *self, struct heard *host)
{
    end_wait_with(self, host, ERROR_OK, "");
}

static uint32_t count_streams(const struct link *list)
{
    uint32_t count = 0;
    for (const struct link *link = list->next; link != list; link = link->next)
        count += OF_LINK(link, waiting)->has_stream;
    return count;
}

/* Invariant (7). @return when the syncs hear of a kill switch that was just committed; 0: at once */
static uint64_t plan_head_start(const struct hosts *self)
{
    const bool is_current = self->ready && !self->service->now.stale && self->service->members.count > 1;
    return is_current && streams_go_first(count_streams(&self->waiting) + count_streams(&self->paused))
               ? clock_now_ms(&self->service->clock) + STREAMS_HEAD_START_MS
               : 0;
}

/* @param at_ms  for hosts with a second stream; 0: now, like the others */
static void end_waits_at(struct hosts *self, struct link *list, uint64_t at_ms)
{
    for (struct link *link = list->next; link != list;) {
        struct heard *host = OF_LINK(link, waiting);
        link = link->next;
        if (at_ms == 0 || !host->has_stream) {
            end_wait(self, host);
            continue;
        }
        host->follows_streams = true;
        host->call.deadline_ms = amount_min(host->call.deadline_ms, at_ms);
        self->first_deadline_ms = amount_min(self->first_deadline_ms, at_ms);
    }
}

static void end_waits(struct hosts *self, struct link *list)
{
    while (!link_is_empty(list))
        end_wait(self, OF_LINK(list->next, waiting));
}

void hosts_look_at_switches(struct hosts *self)
{
    const uint64_t version = local_switches_version(self->local_switches);
    if (version == self->switches_version)
        return;
    self->switches_version = version;
    self->flags_change++;
    hosts_answer_all(self);
}

/* HTTP checks a request's token whenever its wait ends. */
static void wake_shared_tokens(struct hosts *self, struct link *list)
{
    for (struct link *link = list->next; link != list;) {
        struct heard *host = OF_LINK(link, waiting);
        link = link->next;
        if (host->call.shares_token)
            end_wait(self, host);
    }
}

void hosts_touched(void *context, uint64_t index, const struct fsm_records *records)
{
    struct hosts *self = context;
    const uint64_t at_ms = records != NULL && records->switches ? plan_head_start(self) : 0;
    streams_touch(self->streams, index, records);
    if (records == NULL)
        self->transfer_index = index;
    if (records == NULL || records->flags) {
        self->flags_index = index;
        self->flags_change++;
        end_waits_at(self, &self->waiting, at_ms);
    }
    if (records == NULL || records->switches) {
        self->switches_index = index;
        end_waits_at(self, &self->paused, at_ms);
    }
    if (records == NULL)
        return;
    if (records->access) {
        wake_shared_tokens(self, &self->waiting);
        wake_shared_tokens(self, &self->paused);
    }
    for (uint32_t i = 0; i < records->host_count; i++) {
        struct heard *host = hosts_find(self, records->hosts[i], NULL);
        if (host == NULL) {
            self->unknown_index = index;
            continue;
        }
        host->touched_index = index;
        end_wait(self, host);
    }
}

void hosts_answer_all(struct hosts *self)
{
    streams_wake_all(self->streams);
    end_waits(self, &self->waiting);
    end_waits(self, &self->paused);
}

/* --- telling the log --- */

static void report_drop(struct heard *host)
{
    link_remove(&host->reporting);
    free(host->report);
    host->report = NULL;
    host->sent = false;
}

/* What the log doesn't take would only hold up the others. The host says it again. */
static void note_fault(struct heard *host, const struct outcome *outcome)
{
    char why[ERROR_MESSAGE_BYTES];
    batch_why(outcome, why);
    if (!host->faulty)
        log_error("fleet", "what a host says can't be recorded", "host=%s why=\"%s\"", host->host_id, why);
    host->faulty = true;
}

static void on_reported(void *context, const struct outcome *outcome)
{
    struct hosts *self = context;
    const enum batch_end end = batch_end(&self->batch, outcome);
    self->sending = false;
    self->again_ms = end == BATCH_UNKNOWN ? clock_now_ms(&self->service->clock) + REPORT_AGAIN_MS : 0;
    struct link *link = self->reporting.next;
    while (link != &self->reporting) {
        struct heard *host = OF_LINK(link, reporting);
        link = link->next;
        if (!host->sent)
            continue;
        host->sent = false;
        host->is_recorded |= end == BATCH_TAKEN && host->is_reporting;
        if (host->missed || (!host->is_recorded && !host->is_reporting)) /* invariant (8) */
            end_wait(self, host);
        host->missed = false;
        if (end == BATCH_FAULTY)
            note_fault(host, outcome);
        else if (end == BATCH_TAKEN)
            host->faulty = false;
        if (end == BATCH_FAULTY || end == BATCH_TAKEN)
            report_drop(host);
    }
    if (end != BATCH_UNKNOWN)
        hosts_turn(self);
}

/** The batch has the first reports of the queue. */
static void propose_batch(struct hosts *self)
{
    struct error error = {0};
    enum error_code code = ERROR_OK;
    SCOPED_ARENA(arena, BATCH_ARENA);
    struct host_reports body = {.hosts = arena_new(&arena, self->batch.count * sizeof *body.hosts)};
    for (struct link *link = self->reporting.next; code == ERROR_OK && body.host_count < self->batch.count;
         link = link->next) {
        const struct heard *host = OF_LINK(link, reporting);
        code = schema_unpack(&host_report_schema, span_of(host->report, host->report_bytes), &arena,
                             &body.hosts[body.host_count++], &error);
    }
    if (code == ERROR_OK)
        change_by_node(self->service, OWN_COMMAND(host_report_command, body), "", on_reported, self);
    else
        change_fail_unsent(ERROR_INVALID, error.message, on_reported, self);
}

/* Invariant (6). What has waited in the sockets arrives within a moment. @return whether reports must wait for that */
static bool drop_old_reports(struct hosts *self, uint64_t now_ms)
{
    const bool was_away = self->current_ms != 0 && now_ms > self->current_ms + AWAY_MS;
    if (was_away)
        self->doubted_ms = now_ms + REPORT_AGAIN_MS;
    if (was_away || (leader_is_ready(self->service) && !self->service->now.stale))
        self->current_ms = now_ms;
    if (self->doubted_ms == 0 || now_ms < self->doubted_ms || self->sending)
        return self->doubted_ms != 0;
    self->doubted_ms = 0;
    for (struct link *link = self->reporting.next; link != &self->reporting;) {
        struct heard *host = OF_LINK(link, reporting);
        link = link->next;
        report_drop(host);
        end_wait_with(self, host, ERROR_TIMEOUT, "the report may be out of date");
    }
    return false;
}

static void send_reports(struct hosts *self)
{
    struct service *service = self->service;
    if (drop_old_reports(self, clock_now_ms(&service->clock)) || self->sending ||
        link_is_empty(&self->reporting) || service->stopping || !service->joined ||
        clock_now_ms(&service->clock) < self->again_ms || !leader_is_ready(service))
        return;
    bool full = false;
    batch_begin(&self->batch);
    for (struct link *link = self->reporting.next; link != &self->reporting && !full; link = link->next) {
        struct heard *host = OF_LINK(link, reporting);
        if ((host->faulty && self->batch.count > 0) || !batch_add(&self->batch, host->report_bytes))
            break;
        host->sent = true;
        full = host->faulty;
    }
    self->sending = true;
    propose_batch(self);
}

/* A newer report takes an older one's place; while that is on its way, the host says it again afterwards. */
static void take_report(struct hosts *self, struct heard *host, const struct host_report *report)
{
    host->missed = host->sent;
    if (host->sent)
        return;
    if (host->report != NULL)
        report_drop(host);
    SCOPED_BYTES(packed, 0);
    schema_pack(&host_report_schema, report, &packed);
    host->report = memcpy(memory_new(packed.length), packed.data, packed.length);
    host->report_bytes = packed.length;
    host->is_reporting = !report->is_twin;
    link_append(&self->reporting, &host->reporting);
}

/* --- hearing --- */

/* Each start of an agent has an id of its own. One that comes back after another has asked lives beside it. */
static bool is_twin(struct heard *host, const char *agent, uint64_t now_ms)
{
    if (strcmp(host->agent, agent) == 0)
        return false;
    if (strcmp(host->former_agent, agent) == 0 && now_ms < host->heard_ms + GONE_MS)
        return true;
    memcpy(host->former_agent, host->agent, sizeof host->agent);
    snprintf(host->agent, sizeof host->agent, "%s", agent);
    host->number = 0;
    return false;
}

/* Files have no sample of their own, so a monitor gets the sum of their readers. */
static void pass_readers(const struct hosts *self, const struct host_report *report,
                         const struct host_told *files, const struct monitor_reading *readings,
                         struct arena *arena)
{
    struct monitor_reading sum = sample_begin_sum(files);
    for (size_t i = 0; i < report->artifact_count; i++)
        if (readings[i].counts && evidence_is_reader(files, report->artifacts[i].name))
            sample_add_reader(&sum, &readings[i], arena);
    if (sum.counts && text_given(files->version))
        (void)monitor_hear(self->monitors, report->host_id, files->name, &sum);
}

/** @param is_for_log  the report needs its workers' numbers */
static void pass_samples(const struct hosts *self, struct host_report *report, bool is_for_log,
                         struct arena *arena)
{
    struct monitor_reading *readings = arena_new(arena, (report->artifact_count + 1) * sizeof *readings),
                           reading;
    for (size_t i = 0; i < report->artifact_count; i++) {
        struct host_told *told = &report->artifacts[i];
        if (!sample_read(report->host_id, told, arena, &reading))
            continue;
        if (self->service->level < LEVEL_8) /* an older leader would refuse the reading */
            reading.window = (struct rate_counts){0};
        (void)monitor_hear(self->monitors, report->host_id, told->name, &reading);
        readings[i] = reading;
        if (is_for_log)
            told->worker = monitor_describe_worker(self->monitors, report->host_id, told->name, &reading);
    }
    for (size_t i = 0; i < report->artifact_count; i++)
        if (report->artifacts[i].files &&
            (self->service->level < LEVEL_8 ||
             !host_is_agent(report->artifacts[i].name, report->labels, report->label_count)))
            pass_readers(self, report, &report->artifacts[i], readings, arena);
}

/* What changes all the time isn't for the log, nor is what the cluster's level doesn't know. */
static void keep_lasting(struct host_report *report, uint32_t level)
{
    report->authority = level < LEVEL_8 ? NULL : report->authority;
    report->lacks_flag_port &= level >= LEVEL_8;
    report->is_whole &= level >= LEVEL_8;
    report->is_unconfined = level >= LEVEL_8 && report->is_unconfined;
    for (size_t i = 0; i < report->artifact_count; i++) {
        report->artifacts[i].sample = (struct span){0};
        host_told_limit(&report->artifacts[i], level);
    }
}

static bool has_new_switch(const struct hosts *self, const struct service_call *call)
{
    return self->switches_index > call->index || self->switches_version != call->switches;
}

static bool has_new_flags(const struct hosts *self, const struct service_call *call)
{
    return self->flags_index > call->index || has_new_switch(self, call);
}

static bool must_look_again(const struct hosts *self, const struct service_call *call)
{
    return self->transfer_index > call->index || call->deadline_ms <= clock_now_ms(&self->service->clock) ||
           (call->is_paused ? has_new_switch(self, call) : has_new_flags(self, call));
}

static void refuse_twin(struct hosts *self, struct heard *host, const struct service_call *call)
{
    if (!call->is_repeat && call->flags != SYNC_FLAGS_UNWANTED) {
        host->twin_ms = clock_now_ms(&self->service->clock);
        host->twin_change =
            call->flags == SYNC_FLAGS_HAD && !has_new_flags(self, call) ? self->flags_change : 0;
    }
    answer(self, call, ERROR_CONFLICT,
           "another agent asks under this name: two hosts have the same name, or one agent runs twice");
}

static void hear_stream(struct hosts *self, const struct service_call *call, const struct host_report *agent)
{
    struct heard *host = hosts_find(self, span_hash(span_text(agent->host_id)), agent->host_id);
    const bool is_known = host != NULL && agent->incarnation && strcmp(host->agent, agent->incarnation) == 0;
    if (is_known && call->number > host->number) {
        host->number = call->number;
        host->has_moved = true;
        end_wait_with(self, host, ERROR_TIMEOUT, "the host has asked again");
    }
    if (self->service->stopping)
        answer(self, call, ERROR_UNAVAILABLE, "this node is stopping");
    else if (is_known && !link_is_empty(&host->waiting))
        answer(self, call, ERROR_CONFLICT, "");
    else if (must_look_again(self, call))
        answer(self, call, ERROR_OK, "");
    else
        streams_hold(self->streams, agent, call);
}

static void end_dismissed(struct hosts *self, const struct service_call *call, const char *host_id)
{
    struct heard *host = hosts_find(self, span_hash(span_text(host_id)), host_id);
    if (host != NULL && !link_is_empty(&host->waiting) && service_call_is_dismissed(&host->call))
        end_wait_with(self, host, ERROR_TIMEOUT, "its client has gone");
    streams_end_dismissed(self->streams, host_id);
    answer(self, call, ERROR_OK, "");
}

static void hear(struct hosts *self, const struct service_call *call, struct host_report *report,
                 struct arena *arena)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    struct heard *host = meet(self, report->host_id);
    if (call->is_twin && call->differs) {
        take_report(self, host,
                    &(struct host_report){
                        .host_id = report->host_id, .incarnation = report->incarnation, .is_twin = true});
        send_reports(self);
    }
    if (call->is_twin || (report->incarnation != NULL && is_twin(host, report->incarnation, now_ms))) {
        refuse_twin(self, host, call);
        return;
    }
    if (self->doubted_ms != 0) /* requests that have waited come in any order, and show no twin */
        host->former_agent[0] = '\0';
    if (call->number < host->number) { /* it was overtaken, and what it says isn't true any more */
        answer(self, call, ERROR_TIMEOUT, "the host has asked again");
        return;
    }
    if (call->is_repeat && call->differs &&
        host->is_recorded) { /* invariant (4), unless its look was too early */
        answer(self, call, host->touched_index > call->index ? ERROR_OK : ERROR_TIMEOUT,
               "the record has changed");
        return;
    }
    host->is_reporting &= call->is_repeat;
    host->is_recorded = !call->differs && !host->sent;
    host->has_moved = false;
    host->number = call->number;
    host->heard_ms = host->noted_ms = now_ms;
    if (!call->is_repeat) {
        host->contact_ms = host->own_contact_ms = now_ms;
        host->fresh_ms = host->released_ms;
        host->has_stream = !report->lacks_second;
    }
    end_wait_with(self, host, ERROR_TIMEOUT, "the host has asked again");
    if (!call->is_repeat || call->differs)
        pass_samples(self, report, call->differs, arena);
    if (call->flags == SYNC_FLAGS_HAD && !has_new_flags(self, call)) {
        host->flags_change = self->flags_change;
        own_flags_note(&host->own_flags, &report->memory);
    }
    if (call->differs) {
        keep_lasting(report, self->service->level);
        take_report(self, host, report);
    } else if (host->report != NULL && !host->sent) { /* it is again what its record says */
        report_drop(host);
    }
    host->call = *call;
    host->follows_streams = false;
    link_append(call->is_paused ? &self->paused : &self->waiting, &host->waiting);
    if (call->deadline_ms > now_ms)
        streams_send_away(self->streams, report, call->number);
    host->wants_flags = call->flags != SYNC_FLAGS_UNWANTED;
    if (host->touched_index > call->index || must_look_again(self, call) || self->service->stopping)
        end_wait(self, host);
    else if (call->deadline_ms < self->first_deadline_ms)
        self->first_deadline_ms = call->deadline_ms;
    send_reports(self);
}

void hosts_hear(void *context, const struct service_call *call)
{
    struct hosts *self = context;
    struct host_report report = call->report != NULL ? *call->report : (struct host_report){0};
    struct error error = {0};
    SCOPED_ARENA(arena, REPORT_ARENA_BYTES);
    hosts_look_at_switches(self);
    if (call->report == NULL &&
        schema_unpack(&host_report_schema, call->command, &arena, &report, &error) != ERROR_OK)
        answer(self, call, ERROR_INVALID, error.message);
    else if (call->yields)
        end_dismissed(self, call, report.host_id);
    else if (call->is_stream)
        hear_stream(self, call, &report);
    else
        hear(self, call, &report, &arena);
}

/* --- who is there --- */

void hosts_each(struct hosts *self, hosts_visit_fn *visit, void *context)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    for (struct link *link = self->known.next; link != &self->known; link = link->next) {
        const struct heard *host = OF_LINK(link, known);
        const bool waits = !link_is_empty(&host->waiting);
        const struct host_heard known = {.host_id = host->host_id,
                                         .heard_ms = waits ? now_ms : host->noted_ms,
                                         .here = waits || host->heard_ms == host->noted_ms,
                                         .contact_ms = host->contact_ms,
                                         .own_contact_ms = host->own_contact_ms};
        if (!visit(context, &known))
            return;
    }
}

void hosts_each_stream(struct hosts *self, hosts_stream_fn *visit, void *context)
{
    streams_each(self->streams, visit, context);
}

void hosts_note(struct hosts *self, const char *host_id, uint64_t heard_ms)
{
    struct heard *host = meet(self, host_id);
    if (heard_ms > host->noted_ms)
        host->noted_ms = heard_ms;
}

void hosts_note_contact(struct hosts *self, const char *host_id, uint64_t contact_ms)
{
    struct heard *host = meet(self, host_id);
    host->contact_ms = contact_ms > host->contact_ms ? contact_ms : host->contact_ms;
    hosts_note(self, host_id, contact_ms);
}

bool hosts_ask(struct hosts *self, const char *host_id, uint64_t age_ms)
{
    struct heard *host = hosts_find(self, span_hash(span_text(host_id)), host_id);
    if (host == NULL)
        return false;
    if (host->fresh_ms != 0 && clock_now_ms(&self->service->clock) - host->fresh_ms <= age_ms)
        return host->is_recorded && host->touched_index <= host->call.index;
    end_wait_with(self, host, ERROR_TIMEOUT, "a wait has asked for a new report");
    return false;
}

static void forget(struct heard *host)
{
    link_remove(&host->known);
    free(host->report);
    free(host->host_id);
    free(host);
}

void hosts_forget(struct hosts *self, const char *host_id, uint64_t before_ms)
{
    const uint64_t only = host_id == NULL ? 0 : span_hash(span_text(host_id)) % BUCKETS;
    for (uint64_t i = only; i < (host_id == NULL ? BUCKETS : only + 1); i++)
        for (struct heard **at = &self->buckets[i]; *at != NULL;) {
            struct heard *host = *at;
            if (host->noted_ms >= before_ms || !link_is_empty(&host->waiting) || host->report != NULL ||
                (host_id == NULL && has_twin(host, clock_now_ms(&self->service->clock))) ||
                (host_id != NULL && strcmp(host->host_id, host_id) != 0)) {
                at = &host->next;
                continue;
            }
            *at = host->next;
            if (self->unknown_index < host->touched_index)
                self->unknown_index = host->touched_index;
            forget(host);
        }
}

/* --- life --- */

static void expire_waits(struct hosts *self, struct link *list, uint64_t now_ms)
{
    struct link *link = list->next;
    while (link != list) {
        struct heard *host = OF_LINK(link, waiting);
        link = link->next;
        if (host->call.deadline_ms <= now_ms)
            end_wait(self, host);
        else if (host->call.deadline_ms < self->first_deadline_ms)
            self->first_deadline_ms = host->call.deadline_ms;
    }
}

/* Hosts learn of a new member at once: the nodes that they know may be the next to go. */
static void look_at_members(struct hosts *self)
{
    const struct members *members = &self->service->members;
    uint64_t hash = 0;
    for (uint32_t i = 0; i < members->count && !members->rows[i].removed; i++)
        hash += span_hash(span_text(members->rows[i].url));
    if (hash != self->members_hash)
        end_waits(self, &self->waiting);
    self->members_hash = hash;
}

void hosts_turn(struct hosts *self)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    const bool ready = status_cluster_ready(self->service);
    hosts_look_at_switches(self);
    if (ready && !self->ready) /* now hosts get all flags, and not only killed ones */
        hosts_answer_all(self);
    self->ready = ready;
    look_at_members(self);
    streams_expire(self->streams, now_ms);
    if (now_ms >= self->first_deadline_ms && now_ms >= self->expired_ms + EXPIRE_AGAIN_MS) {
        self->expired_ms = now_ms;
        self->first_deadline_ms = UINT64_MAX;
        expire_waits(self, &self->waiting, now_ms);
        expire_waits(self, &self->paused, now_ms);
    }
    send_reports(self);
}

struct hosts *hosts_open(struct service *service, struct monitors *monitors,
                         struct local_switches *local_switches)
{
    struct hosts *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->monitors = monitors;
    self->local_switches = local_switches;
    self->switches_version = local_switches_version(local_switches);
    self->flags_change = 1;
    self->streams = streams_new();
    link_init(&self->known);
    link_init(&self->waiting);
    link_init(&self->paused);
    link_init(&self->reporting);
    return self;
}

void hosts_close(struct hosts *self)
{
    if (self == NULL)
        return;
    CHECK(link_is_empty(&self->waiting) && link_is_empty(&self->paused), "a host still waits");
    for (uint32_t i = 0; i < BUCKETS; i++)
        while (self->buckets[i] != NULL) {
            struct heard *host = self->buckets[i];
            self->buckets[i] = host->next;
            forget(host);
        }
    streams_free(self->streams);
    free(self);
}
