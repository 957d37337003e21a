#include "node/alerts/lookout.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/process/worker.h"
#include "fsm/access/audience.h"
#include "fsm/attention/census.h"
#include "fsm/attention/notice.h"
#include "fsm/attention/pulses.h"
#include "fsm/trail/alert.h"
#include "node/api/attention/routes_attention.h"
#include "node/requests/bulletin.h"
#include "node/requests/change.h"
#include "node/requests/internal.h"

#define LOOK_EVERY_MS 5000u

struct look {
    struct arena arena;
    struct notice_changes changes;
    uint64_t term;
};

struct lookout {
    struct worker_job job; /* while it runs, `now`, `cluster`, `wall_ms` and `memo` are the worker's */
    struct service *service;
    struct look looks[2], *now, *before;
    struct attention_cluster cluster;
    struct notice_memo memo;
    uint64_t wall_ms, next_ms, turn_ms;
    bool is_looking, has_looked;
    bool compares, counts; /* what this look is for: alerts, metrics */
};

static void compare_state(struct lookout *self, struct view *view)
{
    self->now->changes = notices_compare(view, &self->cluster, self->wall_ms, &self->memo, &self->now->arena);
    if (view_result(view, NULL) != ERROR_OK) { /* a row that can't be read hasn't ended */
        self->now->changes = (struct notice_changes){0};
        self->memo.holds_until_ms = 0;
    }
}

static void post_census(struct lookout *self, struct view *view)
{
    SCOPED_BYTES(census, 0);
    census_take(view, &self->cluster, self->wall_ms, &census);
    if (view_result(view, NULL) == ERROR_OK)
        bulletin_post(self->service, bytes_span(&census));
}

static void read_state(struct worker_job *job)
{
    struct lookout *self = (struct lookout *)job;
    struct error error = {0};
    struct view *view;
    if (service_view(self->service, &view, &error) != ERROR_OK)
        return;
    struct pulses *pulses = bulletin_hold_pulses(self->service);
    struct pulses for_alerts = pulses != NULL ? *pulses : (struct pulses){0};
    for_alerts.unheard_count = 0; /* a host is worth a page only after fleet.stale_after */
    view_set_pulses(view, &for_alerts);
    struct audience trail = {0};
    audience_attach(&trail, view);
    if (self->compares)
        compare_state(self, view);
    view_set_pulses(view, pulses);
    if (self->counts)
        post_census(self, view);
    service_view_close(self->service, view);
    bulletin_drop_pulses(pulses);
}

static void end_look(struct worker_job *job)
{
    struct lookout *self = (struct lookout *)job;
    self->is_looking = false;
    self->has_looked = true;
    self->next_ms = clock_now_ms(&self->service->clock) + LOOK_EVERY_MS;
}

static void begin_look(struct lookout *self)
{
    struct service *service = self->service;
    struct look *look = self->before;
    self->before = self->now;
    self->now = look;
    arena_clear(&look->arena);
    look->changes = (struct notice_changes){0};
    look->term = service->now.term;
    self->next_ms = clock_now_ms(&service->clock) + LOOK_EVERY_MS;

    struct view *view = state_view(service->state);
    self->compares = alert_event_is_wanted(view_reader(view), EVENT_OUTAGE_BEGAN, &look->arena) ||
                     alert_event_is_wanted(view_reader(view), EVENT_ATTENTION_BEGAN, &look->arena);
    state_view_close(service->state, view);
    self->counts = bulletin_is_due(service);
    self->is_looking = self->compares || self->counts;
    if (!self->is_looking)
        return;
    self->cluster = attention_see_cluster(service, &look->arena);
    self->wall_ms = service_wall_ms(service);
    self->job = (struct worker_job){.work = read_state, .done = end_look};
    worker_submit(service->store_worker, &self->job);
}

static bool has_change(const struct look *look, const struct notice *change)
{
    for (size_t i = 0; i < look->changes.count; i++) {
        const struct notice *other = &look->changes.items[i];
        if (other->rank == change->rank && strcmp(other->id, change->id) == 0)
            return (other->condition == NULL) == (change->condition == NULL);
    }
    return false;
}

/* The next look finds again whatever wasn't committed. */
static void ignore_outcome(void *context, const struct outcome *outcome)
{
    (void)context, (void)outcome;
}

static struct outage_changes outages_of(const struct look *look)
{
    return (struct outage_changes){look->changes.outages, look->changes.outage_count};
}

static void commit_lasting(struct lookout *self)
{
    struct notice items[NOTICE_RANKS * NOTICE_CHANGES_MAX];
    const struct outage_changes due =
        outages_select(outages_of(self->before), outages_of(self->now), &self->now->arena);
    struct notice_changes lasting = {.items = items, .outages = due.items, .outage_count = due.count};
    for (size_t i = 0; i < self->now->changes.count; i++)
        if (has_change(self->before, &self->now->changes.items[i]))
            items[lasting.count++] = self->now->changes.items[i];
    if (lasting.count + due.count > 0 && self->before->term == self->service->now.term)
        change_by_node(self->service, OWN_COMMAND(attention_report_command, lasting), "", ignore_outcome,
                       NULL);
}

void lookout_turn(struct lookout *self)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    if (now_ms > self->turn_ms + LOOK_EVERY_MS) /* a thawed node may not know yet that another one leads */
        self->before->term = self->now->term = 0;
    self->turn_ms = now_ms;
    if (self->has_looked)
        commit_lasting(self);
    self->has_looked = false;
    if (!self->is_looking && now_ms >= self->next_ms)
        begin_look(self);
}

struct lookout *lookout_open(struct service *service)
{
    struct lookout *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->now = &self->looks[0];
    self->before = &self->looks[1];
    arena_init(&self->now->arena, NOTICE_ARENA_BYTES);
    arena_init(&self->before->arena, NOTICE_ARENA_BYTES);
    return self;
}

void lookout_close(struct lookout *self)
{
    arena_done(&self->now->arena);
    arena_done(&self->before->arena);
    free(self);
}
