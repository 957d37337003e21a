#include "fsm/rollout/view/pending.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/plan_share.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

#define READS_MAX       4096u /* records that one view reads to foresee offers; each takes some 10 us */
#define SHARE_HOSTS_MAX 256u  /* from which a share is estimated */
#define LIVE_PLANS_MAX  1024u /* that are searched for hosts in a queue */
#define QUEUES_MAX      64u   /* plans with such hosts */

static void spend_reads(uint32_t *reads, size_t cost)
{
    *reads -= cost < *reads ? (uint32_t)cost : *reads;
}

/* --- plans --- */

bool pending_in_any_plan(struct view *view)
{
    const uint64_t due_ms = plan_next_deadline_ms(view, 0);
    return (due_ms != 0 && due_ms <= reader_meta(view_reader(view))->time_ms) ||
           plan_shares_wait(view_reader(view));
}

bool pending_in_plan(struct reader reader, const struct plan *plan)
{
    return plan->started && (plan_round_waits(reader, plan->artifact.name) || plan_share_waits(plan));
}

struct census {
    struct roster lineup;
    uint32_t place; /* of the plan in the lineup */
    uint32_t reads;
    uint64_t hosts;
};

static bool count_new_host(void *context, struct span key, struct span value)
{
    struct census *self = context;
    struct roster *lineup = &self->lineup;
    struct seats seats;
    (void)value;
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    const char *host_id = arena_text(&one, (const char *)key.data + 1, key.bytes - 1);
    if (seats_read_needed(lineup, &one, host_id, NULL, &seats) && !seats.all[self->place].there)
        self->hosts +=
            wanted_version(seats.plans, seats.count, &seats.is, true).by == &seats.plans[self->place];
    spend_reads(&self->reads, 2 + lineup->count);
    return self->reads > 0;
}

uint64_t pending_count_hosts(struct reader reader, const struct plan *plan)
{
    if (plan->phase != PLAN_ACTIVE || !pending_in_plan(reader, plan))
        return 0;
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    struct census self = {.reads = READS_MAX};
    roster_open(&self.lineup, reader, plan->artifact.name);
    struct plan *own = roster_read_plan(&self.lineup, plan->plan_id);
    if (own != NULL) {
        self.place = (uint32_t)(own - self.lineup.plans);
        plan_share_foresee(reader, own, SHARE_HOSTS_MAX);
        reader_scan(reader, &hosts, false, count_new_host, &self);
    }
    roster_close(&self.lineup);
    return self.hosts;
}

/* --- hosts --- */

struct pending {
    struct reader reader;
    struct arena arena, scratch;
    bool has_rounds;
    uint32_t reads, plans_seen;
    struct plan queues[QUEUES_MAX]; /* plans whose hosts wait for a count, a free slot or a revert wave */
    uint32_t queue_count;
    /* During pending_find_offers(): */
    const struct host *host;
    pending_offer_fn *visit;
    void *context;
};

static bool has_queue(const struct plan *plan)
{
    for (size_t i = 0; plan->phase == PLAN_ACTIVE && i < plan->stage_count; i++)
        if (plan->stages[i].counts.queued > 0)
            return true;
    return plan_share_waits(plan) || (plan->revert.state == REVERT_RUNNING && plan_exposed(plan) > 0);
}

static bool keep_queue(void *context, struct span key, struct span value)
{
    struct pending *self = context;
    struct plan *plan = &self->queues[self->queue_count];
    const size_t head = plan_unmoved_key(false, 0, "").length;
    (void)value;
    arena_clear(&self->scratch);
    const char *plan_id = arena_text(&self->scratch, (const char *)key.data + head, key.bytes - head);
    if (plan_read_alone(self->reader, plan_id, &self->scratch, plan) && has_queue(plan))
        self->queue_count += plan_read_alone(self->reader, plan_id, &self->arena, plan);
    return self->queue_count < QUEUES_MAX && ++self->plans_seen < LIVE_PLANS_MAX;
}

struct pending *pending_new(struct view *view)
{
    const struct store_key live = store_key1('u', span_of(NULL, 0)); /* active, or being rolled back */
    struct pending *self = memory_zero(1, sizeof *self);
    self->reader = view_reader(view);
    self->reads = READS_MAX;
    self->has_rounds = plan_rounds_wait(view);
    arena_init(&self->arena, PLAN_LINEUP_BYTES);
    arena_init(&self->scratch, PLAN_LINEUP_BYTES);
    view_scan(view, &live, false, keep_queue, self);
    return self;
}

void pending_free(struct pending *self)
{
    if (self == NULL)
        return;
    arena_done(&self->arena);
    arena_done(&self->scratch);
    free(self);
}

static bool awaits_count(const struct plan *plan, const struct host *host)
{
    if (plan->phase != PLAN_ACTIVE || !stage_uncounted(&plan->stages[plan->current]))
        return false;
    const struct candidate who = candidate_host(plan, host);
    return stage_may_have(plan, plan->current, &who) && plan_stage_of(plan, &who) >= plan->current;
}

static bool is_in_queue(struct pending *self, const struct plan *plan)
{
    struct plan_node node;
    arena_clear(&self->scratch);
    return awaits_count(plan, self->host) ||
           (plan_node_read(self->reader, plan, self->host->host_id, &self->scratch, &node) &&
            (plan->phase == PLAN_ACTIVE ? node.queued : node.exposed));
}

/* @return false: the host's record is up to date */
static bool foresee_offer(struct pending *self, struct roster *lineup, struct pending_offer *offer)
{
    struct seats seats;
    const bool is_host = seats_read_needed(lineup, &lineup->arena, self->host->host_id, NULL, &seats);
    spend_reads(&self->reads, 2 + 2 * lineup->count);
    if (!is_host)
        return false;
    const bool gets_turns = self->host->silent_ms == 0;
    const struct wanted wanted = wanted_version(seats.plans, seats.count, &seats.is, gets_turns);
    if (wanted.version != NULL && !version_same(wanted.version, seats.is.on)) {
        offer->version = wanted.version;
        offer->plan_id = wanted.by->plan_id;
        return !seats_offered(&seats, &wanted);
    }
    for (uint32_t i = 0; i < lineup->count; i++)
        if (awaits_count(&lineup->plans[i], self->host))
            return true;
    return false;
}

/* Once the budget is spent, a record that may be out of date counts as pending. */
static void check_artifact(struct pending *self, const char *artifact)
{
    struct pending_offer offer = {.artifact = artifact};
    struct roster lineup = {0};
    if (host_name_is_staged(artifact))
        return;
    if (self->reads > 0)
        roster_open(&lineup, self->reader, artifact);
    if (self->reads == 0 || foresee_offer(self, &lineup, &offer))
        self->visit(self->context, &offer);
    roster_close(&lineup);
}

static void check_new_artifact(void *context, const char *artifact)
{
    struct pending *self = context;
    spend_reads(&self->reads, 1);
    if (self->reads > 0 && host_artifact(self->host, artifact) == NULL &&
        plan_round_waits(self->reader, artifact))
        check_artifact(self, artifact);
}

void pending_find_offers(struct pending *self, const struct host *host, pending_offer_fn *visit,
                         void *context)
{
    self->host = host;
    self->visit = visit;
    self->context = context;
    for (uint32_t i = 0; i < self->queue_count; i++)
        if (is_in_queue(self, &self->queues[i]))
            check_artifact(self, self->queues[i].artifact.name);
    for (size_t i = 0; self->has_rounds && i < host->artifact_count; i++)
        if (plan_round_waits(self->reader, host->artifacts[i].told.name))
            check_artifact(self, host->artifacts[i].told.name);
    if (self->has_rounds && self->reads > 0) {
        plan_reach_find(self->reader, host, check_new_artifact, self);
        spend_reads(&self->reads, 2 + host->label_count);
    }
}
