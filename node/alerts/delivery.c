#include "node/alerts/delivery.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/renamed.h"
#include "fsm/attention/attention.h"
#include "fsm/drill/drill.h"
#include "fsm/environment.h"
#include "fsm/trail/record_text.h"
#include "node/alerts/event.h"

#define ARENA_BYTES   (64u << 20) /* the targets, and what one search looks at */
#define LATE_MS       60000u      /* behind what it tells: then the text says when that was */
#define LOOK_AGAIN_MS 100u        /* when there was more than one look finds, or no way to send it */

struct courier {
    char name[NAME_BYTES_MAX + 1];
    uint64_t number;    /* of the target's definition; 0: this courier is free */
    uint64_t handed;    /* up to this record everything has been taken */
    uint64_t committed; /* the same, as the state has it */
    uint64_t proposed;  /* the same, as it was proposed last */
    uint64_t looked;    /* up to this record there is nothing else for it */
    uint64_t carries;   /* this record; 0: none */
    uint64_t resolves;  /* the worsening for which it is sent, if it is an end; 0: this is its last letter */
    uint64_t resolved;  /* the same, of its last letter that was taken */
    uint32_t tries;     /* of that letter */
    uint32_t refusals;  /* among them */
    uint64_t refused_since_ms;
    uint64_t next_ms;  /* not before; 0: when the state has something new */
    uint64_t given_up; /* a record that has yet to be put on record as refused; 0: none */
    bool gone;
    char detail[ALERT_DETAIL_BYTES_MAX];
};

struct delivery {
    struct delivery_ports ports;
    struct courier couriers[ALERT_TARGETS_MAX];
    uint64_t index;    /* of the state at the last look */
    uint64_t searched; /* up to this record, for all targets at once */
    bool found;        /* an alert behind it */
    bool looked, committing;
    uint64_t commit_ms; /* not before */
    uint64_t wall_ms;   /* at the last look */
};

/* --- answers --- */

enum verdict { TAKEN, GONE, REFUSED, SHUT, LATER };

static enum verdict judge(uint32_t status)
{
    if (status >= 200 && status < 300)
        return TAKEN;
    switch (status) {
    case 410:
        return GONE;
    case 400:
    case 413:
    case 415:
    case 422:
        return REFUSED;
    case 408:
    case 425:
    case 429:
        return LATER;
    default:
        return status >= 400 && status < 500 ? SHUT : LATER;
    }
}

static uint64_t pause_ms(const struct courier *self, uint64_t asked_ms)
{
    const uint64_t ms = backoff_ms(DELIVERY_FIRST_MS, DELIVERY_LAST_MS, self->tries - 1);
    asked_ms = asked_ms < DELIVERY_ASKED_MS ? asked_ms : DELIVERY_ASKED_MS;
    return asked_ms > ms ? asked_ms : ms;
}

/* Goes on to the next record, or to the next letter of this one. */
static void go_on(struct courier *self, uint64_t resolved, uint64_t now_ms)
{
    self->resolved = resolved;
    self->handed = self->looked = self->carries - (resolved != 0);
    self->carries = self->tries = self->refusals = 0;
    self->refused_since_ms = 0;
    self->next_ms = now_ms;
}

static void note(struct courier *self, const struct delivery_answer *answer)
{
    if (answer->status != 0)
        snprintf(self->detail, sizeof self->detail, "it answered %u", answer->status);
    else
        snprintf(self->detail, sizeof self->detail, "no answer: %s", answer->detail ? answer->detail : "");
}

void delivery_answered(struct delivery *self, uint32_t courier, const struct delivery_answer *answer,
                       uint64_t now_ms)
{
    struct courier *who = &self->couriers[courier];
    const enum verdict verdict = judge(answer->status);
    CHECK(who->carries != 0, "courier %u carries nothing", courier);
    if (verdict == TAKEN) {
        if (who->tries > 1)
            log_info("alerts", "delivered again", "target=%s tries=%u", who->name, who->tries);
        go_on(who, who->resolves, now_ms);
        return;
    }
    note(who, answer);
    if (who->tries == 1)
        log_warn("alerts", "not delivered", "target=%s seq=%" PRIu64 " why=\"%s\"", who->name, who->carries,
                 who->detail);
    if (who->refused_since_ms == 0)
        who->refused_since_ms = now_ms;
    if (verdict == GONE) {
        who->gone = true;
    } else if ((verdict == REFUSED && ++who->refusals >= DELIVERY_TRIES) ||
               (verdict == SHUT && now_ms - who->refused_since_ms >= DELIVERY_REFUSE_MS)) {
        who->given_up = who->carries;
        go_on(who, 0, now_ms);
        return;
    }
    if (verdict == LATER)
        who->refused_since_ms = 0;
    who->next_ms = now_ms + pause_ms(who, answer->retry_after_ms);
    who->looked = who->carries - 1;
    who->carries = 0;
}

/* --- who is there --- */

static void leave(struct delivery *self, uint32_t number)
{
    if (self->couriers[number].carries != 0)
        self->ports.forget(self->ports.context, number);
    self->couriers[number] = (struct courier){0};
}

static bool is_of(const struct courier *courier, const struct alert_target *target)
{
    return courier->number == target->number && strcmp(courier->name, target->name) == 0;
}

/** Whose target was removed, or defined anew, leaves; what comes then finds room. */
static void let_go(struct delivery *self, const struct alert_target *targets, uint32_t count)
{
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++) {
        bool wanted = false;
        for (uint32_t j = 0; j < count && !wanted; j++)
            wanted = is_of(&self->couriers[i], &targets[j]);
        if (self->couriers[i].number != 0 && !wanted)
            leave(self, i);
    }
}

static struct courier *courier_of(struct delivery *self, const struct alert_target *target)
{
    struct courier *unused = NULL;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++) {
        if (is_of(&self->couriers[i], target))
            return &self->couriers[i];
        if (self->couriers[i].number == 0 && !unused)
            unused = &self->couriers[i];
    }
    CHECK(unused != NULL, "%u couriers for as many targets", ALERT_TARGETS_MAX);
    snprintf(unused->name, sizeof unused->name, "%s", target->name);
    unused->number = target->number;
    unused->handed = unused->looked = unused->proposed = target->delivered;
    return unused;
}

/* --- sending --- */

/** What happened, for whoever hears of it now. */
static const char *text_of(const struct delivery *self, const struct audit_record *record,
                           struct arena *arena)
{
    char time[TIME_TEXT_BYTES];
    const char *text = renamed_respell(record_text(record, arena), arena);
    time_format(record->timestamp, time);
    return self->wall_ms < record->timestamp + LATE_MS
               ? text
               : arena_printf(arena, "At %.10s %.8s UTC: %s", time, time + 11, text);
}

/* A notice names its drill, because it may end after the round. */
/* Not fuzzed. Input: a number in a record that the state machine has written */
static uint64_t find_drill(struct view *view, const struct audit_record *record, struct arena *arena)
{
    const char *named = audit_field(record, "drill");
    uint64_t id;
    return named != NULL && parse_u64(named, INT64_MAX, &id)
               ? id
               : drill_find_cause(view_reader(view), record, arena);
}

/* The trail must not have it, so it comes from memory. */
static const char *find_output(const struct delivery *self, const struct audit_record *record,
                               struct arena *arena)
{
    const char *host = audit_field(record, "host");
    return host != NULL && strcmp(record->event_name, EVENT_OUTAGE_BEGAN) == 0
               ? self->ports.find_output(self->ports.context, host,
                                         environment_strip(record->resource, arena))
               : NULL;
}

static void hand_over(struct delivery *self, struct courier *courier, const struct alert_target *target,
                      const struct alert_kind *kind, const struct audit_record *record, struct view *view,
                      const char *cluster_id, struct arena *arena)
{
    char id[EVENT_ID_BYTES];
    event_id(record, id);
    const uint64_t worsening =
        target->form == ALERT_PAGERDUTY ? event_find_worsening(view, record, courier->resolved) : 0;
    const struct event event = {.id = id,
                                .worsening = worsening,
                                .type = kind->type,
                                .severity = alert_severity(view_reader(view), kind, record),
                                .subject = record->resource,
                                .text = text_of(self, record, arena),
                                .now = attention_sentence(view, record, self->wall_ms, arena),
                                .output =
                                    alert_takes_output(target) ? find_output(self, record, arena) : NULL,
                                .link = event_link(view, record, arena),
                                .drill = find_drill(view, record, arena),
                                .lost_at = audit_field(record, "lost_at"),
                                .time_ms = record->timestamp,
                                .record = record};
    SCOPED_BYTES(body, 0);
    event_write(&event, target, view, cluster_id, &body);
    const struct delivery_letter letter = {.target = target, .id = id, .body = bytes_span(&body)};
    if (self->ports.post(self->ports.context, (uint32_t)(courier - self->couriers), &letter)) {
        courier->carries = record->seq;
        courier->resolves = worsening != record->seq ? worsening : 0;
        courier->tries++;
    }
}

/* The alert waits as for a target that is down: the key may be on its way to this node, or the target is added again. */
static void hold_back(struct delivery *self, struct courier *courier, uint64_t seq, uint64_t now_ms)
{
    courier->carries = seq;
    courier->tries++;
    delivery_answered(self, (uint32_t)(courier - self->couriers),
                      &(struct delivery_answer){.detail = ALERT_UNREADABLE}, now_ms);
}

/** The next record that it is told of. The loss of a quorum isn't: it was told while it lasted, and is on record only when
 * it is over, together with its end. */
static const struct alert_kind *find_next(struct courier *courier, struct view *view,
                                          const struct alert_target *target, struct arena *arena,
                                          struct audit_record *out)
{
    const struct alert_kind *kind = alert_next(view_reader(view), target, &courier->looked, arena, out);
    while (kind && strcmp(out->event_name, EVENT_HA_QUORUM_LOST) == 0) {
        courier->handed = courier->looked = out->seq;
        kind = alert_next(view_reader(view), target, &courier->looked, arena, out);
    }
    return kind;
}

static void visit(struct delivery *self, struct view *view, const struct alert_target *target,
                  const char *cluster_id, uint64_t now_ms, struct arena *arena)
{
    struct courier *courier = courier_of(self, target);
    struct audit_record record;
    courier->committed = target->delivered;
    if (target->off) { /* it is on record */
        courier->gone = false;
        courier->tries = 0;
    }
    /* What waits to be put on record comes first: a courier has room for one. */
    if (target->off || courier->carries != 0 || courier->gone || courier->given_up != 0 ||
        now_ms < courier->next_ms)
        return;
    if (courier->looked >= self->searched && !self->found) {
        courier->looked = view_audit_last(view);
        courier->next_ms = 0;
        return;
    }
    const struct alert_kind *kind = find_next(courier, view, target, arena, &record);
    const bool more = kind || courier->looked < view_audit_last(view);
    courier->next_ms = more ? now_ms + LOOK_AGAIN_MS : 0;
    if (kind == NULL)
        return;
    struct alert_target opened = *target;
    if (alert_target_open(view, &opened, arena))
        hand_over(self, courier, &opened, kind, &record, view, cluster_id, arena);
    else
        hold_back(self, courier, record.seq, now_ms);
}

/* --- progress --- */

static bool has_news(const struct courier *courier)
{
    return courier->number != 0 &&
           (courier->handed > courier->committed || courier->gone || courier->given_up != 0);
}

static void propose(struct delivery *self, uint64_t now_ms)
{
    if (self->committing || now_ms < self->commit_ms)
        return;
    struct alert_progress targets[ALERT_TARGETS_MAX];
    struct alert_progresses body = {.targets = targets};
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++) {
        struct courier *courier = &self->couriers[i];
        if (!has_news(courier))
            continue;
        courier->proposed = courier->handed;
        targets[body.count++] = (struct alert_progress){.name = courier->name,
                                                        .number = courier->number,
                                                        .delivered = courier->handed,
                                                        .refused = courier->given_up,
                                                        .gone = courier->gone,
                                                        .detail = courier->detail};
    }
    if (body.count == 0)
        return;
    self->committing = true;
    self->ports.commit(self->ports.context, &body);
}

void delivery_committed(struct delivery *self, bool done, uint64_t now_ms)
{
    self->committing = false;
    self->commit_ms = now_ms + DELIVERY_COMMIT_MS;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX && done; i++) {
        struct courier *courier = &self->couriers[i];
        if (courier->given_up != 0 && courier->given_up <= courier->proposed)
            courier->given_up = 0;
        if (courier->committed < courier->proposed)
            courier->committed = courier->proposed;
    }
}

/* --- the whole --- */

uint32_t delivery_failing(const struct delivery *self)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++)
        count += self->couriers[i].tries > (self->couriers[i].carries != 0); /* the first try is under way */
    return count;
}

bool delivery_is_due(const struct delivery *self, uint64_t index, uint64_t now_ms)
{
    if (!self->looked || index != self->index)
        return true;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++) {
        const struct courier *courier = &self->couriers[i];
        const bool waits = courier->number != 0 && courier->carries == 0 && !courier->gone;
        if ((waits && courier->next_ms != 0 && now_ms >= courier->next_ms) ||
            (has_news(courier) && !self->committing && now_ms >= self->commit_ms))
            return true;
    }
    return false;
}

/** Mostly nothing that is new is an alert, and one look tells it for all targets. */
static void search(struct delivery *self, struct view *view, struct arena *arena)
{
    const char *named[] = {ALERT_TOPIC_PROGRESS, "problem",
                           "host"}; /* these have more for a target that names them */
    const struct alert_target all_topics[] = {
        {.name = ""}, {.name = "", .topics = named, .topic_count = sizeof named / sizeof named[0]}};
    struct audit_record record;
    self->found = false;
    for (size_t i = 0; i < sizeof all_topics / sizeof all_topics[0] && !self->found; i++) {
        uint64_t after = self->searched;
        self->found = alert_next(view_reader(view), &all_topics[i], &after, arena, &record) != NULL ||
                      after < view_audit_last(view);
    }
}

void delivery_turn(struct delivery *self, struct view *view, const char *cluster_id, uint64_t now_ms,
                   uint64_t wall_ms)
{
    SCOPED_ARENA(arena, ARENA_BYTES);
    struct alert_target *targets = arena_new(&arena, ALERT_TARGETS_MAX * sizeof *targets);
    const uint32_t count = alert_targets(view_reader(view), &arena, targets);
    let_go(self, targets, count);
    self->wall_ms = wall_ms;
    if (count > 0)
        search(self, view, &arena);
    for (uint32_t i = 0; i < count; i++)
        visit(self, view, &targets[i], cluster_id, now_ms, &arena);
    self->searched = view_audit_last(view); /* who has more to do has looked less far */
    propose(self, now_ms);
    self->index = view_index(view);
    self->looked = true;
}

struct delivery *delivery_open(const struct delivery_ports *ports)
{
    struct delivery *self = memory_zero(1, sizeof *self);
    self->ports = *ports;
    return self;
}

void delivery_close(struct delivery *self)
{
    if (!self)
        return;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++)
        leave(self, i);
    free(self);
}
