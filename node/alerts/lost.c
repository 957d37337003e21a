#include "node/alerts/lost.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"
#include "fsm/drill/drill.h"
#include "fsm/trail/alert.h"
#include "fsm/trail/record_text.h"
#include "node/alerts/delivery.h"
#include "node/alerts/event.h"
#include "node/client/outside.h"
#include "node/requests/internal.h"

#define LOOK_MS     100u  /* between two looks at the targets */
#define FIRST_MS    2000u /* before the second try */
#define TIMEOUT_MS  5000u
#define ARENA_BYTES (8u << 20)

struct told {
    struct lost *owner;
    char name[NAME_BYTES_MAX + 1]; /* of a target; "": nobody */
    uint32_t tries;
    uint64_t next_ms;
    bool under_way, done;
    uint64_t round; /* that is under way */
};

struct lost {
    struct service *service;
    struct outside *outside;
    uint64_t losses;      /* as the service has counted them */
    uint64_t restored_ms; /* the last end that it has seen */
    uint64_t round;       /* rises with each loss and each end */
    uint64_t look_ms;     /* not before */
    bool telling, is_over;
    char term[24], text[ERROR_MESSAGE_BYTES];
    struct told told[ALERT_TARGETS_MAX];
};

static void on_answer(void *context, const struct outside_answer *answer)
{
    struct told *told = context;
    const uint64_t asked_ms =
        clock_now_ms(&told->owner->service->clock) + amount_min(answer->retry_after_ms, DELIVERY_LAST_MS);
    told->under_way = false;
    if (answer->retry_after_ms != 0 && asked_ms > told->next_ms)
        told->next_ms = asked_ms;
    told->done = told->round == told->owner->round && answer->status >= 200 && answer->status < 300;
    if (told->done && !told->owner->is_over)
        log_info("alerts", "the loss of the quorum was told", "target=%s", told->name);
}

static void tell(struct lost *self, struct told *told, const struct alert_target *target, struct view *view,
                 struct arena *arena)
{
    char id[EVENT_ID_BYTES], lost_at[TIME_TEXT_BYTES];
    struct field_pair fields[] = {{"reported_by", self->service->config->name}, {"term", self->term}};
    const struct audit_record seen = {.event_name =
                                          self->is_over ? EVENT_HA_QUORUM_RESTORED : EVENT_HA_QUORUM_LOST,
                                      .reason = self->text,
                                      .resource = "cluster",
                                      .fields = fields,
                                      .field_count = 2};
    const struct alert_kind *kind = alert_kind_of(&seen);
    CHECK(kind != NULL, "%s is an alert", seen.event_name);
    event_lost_id(self->term, id);
    time_format(self->service->quorum.last_lost_ms, lost_at);
    const struct event event = {
        .id = id,
        .type = kind->type,
        .severity = kind->severity,
        .subject = seen.resource,
        .text = self->is_over ? "The node reaches a majority again"
                              : arena_printf(arena,
                                             "%s. Without a majority, no outage can alert: check services "
                                             "with `autonomy status ARTIFACT`.",
                                             record_text(&seen, arena)),
        .link = event_link(view, &seen, arena),
        .lost_at = lost_at,
        .drill = self->is_over ? 0 : drill_find_cause(view_reader(view), &seen, arena),
        .time_ms = self->is_over ? self->restored_ms : self->service->quorum.last_lost_ms};
    SCOPED_BYTES(body, 0);
    event_write(&event, target, view, self->service->now.cluster_id, &body);
    told->under_way = event_post(self->outside, target, id, bytes_span(&body),
                                 &(struct event_wait){TIMEOUT_MS, on_answer, told}) != NULL;
    told->round = self->round;
    told->tries++;
}

/* Targets can change while an end is told, and then their places do. */
static struct told *find_told(struct lost *self, uint32_t place, const struct alert_target *target)
{
    struct told *told = &self->told[place];
    if (!told->under_way && strcmp(told->name, target->name) != 0) {
        *told = (struct told){.owner = self};
        snprintf(told->name, sizeof told->name, "%s", target->name);
    }
    return told;
}

static void tell_all(struct lost *self, uint64_t now_ms)
{
    struct service *service = self->service;
    SCOPED_ARENA(arena, ARENA_BYTES);
    struct alert_target *targets = arena_new(&arena, ALERT_TARGETS_MAX * sizeof *targets);
    struct view *view = state_view(service->state);
    const struct audit_record seen = {.event_name = EVENT_HA_QUORUM_LOST};
    const struct alert_kind *kind = alert_kind_of(&seen);
    const uint32_t count = alert_targets(view_reader(view), &arena, targets);
    self->telling = !self->is_over;
    self->look_ms = now_ms + LOOK_MS;
    for (uint32_t i = 0; i < count; i++) {
        struct told *told = find_told(self, i, &targets[i]);
        if (targets[i].off || !alert_wants(view_reader(view), &targets[i], kind, &seen) || told->done ||
            (self->is_over && targets[i].form != ALERT_PAGERDUTY))
            continue;
        self->telling = true;
        if (told->under_way || now_ms < told->next_ms)
            continue;
        told->next_ms = now_ms + backoff_ms(FIRST_MS, DELIVERY_LAST_MS, told->tries);
        if (alert_target_open(view, &targets[i], &arena))
            tell(self, told, &targets[i], view, &arena);
    }
    state_view_close(service->state, view);
}

static void begin_round(struct lost *self, bool is_over)
{
    self->round++;
    self->telling = true;
    self->is_over = is_over;
    self->restored_ms = self->service->quorum.last_restored_ms;
    for (uint32_t i = 0; i < ALERT_TARGETS_MAX; i++)
        self->told[i] =
            (struct told){.owner = self, .under_way = self->told[i].under_way, .round = self->told[i].round};
}

void lost_turn(struct lost *self)
{
    const struct service *service = self->service;
    const bool out = service->quorum.out && !service->now.removed;
    if (service->quorum.losses != self->losses && out) {
        self->losses = service->quorum.losses;
        snprintf(self->term, sizeof self->term, "%" PRIu64, service->epoch.term);
        snprintf(self->text, sizeof self->text, "%s", service->quorum.missing);
        begin_round(self, false);
    } else if (service->quorum.last_restored_ms != self->restored_ms) {
        begin_round(self, true);
    }
    self->telling = self->telling && (out || self->is_over);
    if (self->telling && clock_now_ms(&service->clock) >= self->look_ms)
        tell_all(self, clock_now_ms(&service->clock));
}

struct lost *lost_open(struct service *service, struct outside *outside)
{
    struct lost *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->outside = outside;
    return self;
}

void lost_close(struct lost *self)
{
    free(self);
}
