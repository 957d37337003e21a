#include "fsm/fleet/drain_turn.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/turns/witness.h"

#define ERRORS_MAX_BPS  2000u /* of a witness */
#define FRESH_MS        5000u /* an older answer is asked for again */
#define OUT_HOSTS_MAX   1000u /* in maintenance at once: each is read for each artifact */
#define OBSTACLES_BYTES 600u  /* after which further ones are left out */

struct hearing {
    struct apply *apply;
    struct arena *arena; /* outlives each artifact's part of the entry */
    const struct drain_request *request;
    const struct host *host;
    struct drain_turn turn;
    const char **out; /* the other hosts in maintenance */
    uint32_t out_count;
};

/* One artifact of the host. */
struct stake {
    const char *name;
    struct restart everywhere; /* a scope without labels */
    struct restart_budget budget;
    const struct plan *plan; /* the newest that has the host, and sets the limit; NULL: none */
    struct plan *grouping;   /* likewise with one_per */
    struct peers peers;
    uint64_t now_ms, peer_count, drained;
    bool has_serving_peer, awaits_peer;
    const char *unasked; /* that peer, if it needs a question */
    struct arena *arena;
    const char *some_peer, *some_drained, *drained_partner;
};

static void add_obstacle(struct hearing *self, const char *text)
{
    const char *before = self->turn.obstacles;
    if (before == NULL || (strlen(before) < OBSTACLES_BYTES && strstr(before, text) == NULL))
        self->turn.obstacles = arena_printf(self->arena, "%s%s%s", before != NULL ? before : "",
                                            before != NULL ? "; " : "", text);
}
#define OBSTACLE(self, ...) add_obstacle(self, arena_printf((self)->apply->arena, __VA_ARGS__))

/* @return NULL: it serves, and may only owe an answer */
static const char *find_trouble(struct apply *apply, const char *host_id, const char *artifact)
{
    struct host host;
    if (!host_read(apply_reader(apply), host_id, apply->arena, &host))
        return "is gone";
    const struct host_artifact *row = host_artifact(&host, artifact);
    if (standing_of(&host, NULL) == STANDING_DRAINED)
        return "is in maintenance";
    if (evidence_is_overdue(&host, row, apply->time_ms, BUDGET_ANSWER_MS))
        return "doesn't answer";
    if (standing_last(&host, row) != STANDING_UP && host.maintenance.state != MAINTENANCE_NONE)
        return "hasn't come back from maintenance";
    if (row != NULL && evidence_is_switching(row) && !row->holds_offer && !row->holds_restart)
        return "is changing";
    return standing_last(&host, row) != STANDING_UP || standing_is_shaky(row, apply->time_ms) ? "is down"
                                                                                              : NULL;
}

static bool fails_requests(const struct host_artifact *row)
{
    const struct usage *recent = &row->evidence.recent.usage;
    return release_is_excess((struct monitor_counts){recent->errors, recent->requests}, ERRORS_MAX_BPS);
}

/* --- the scope --- */

static void choose_plans(struct stake *stake, const struct host *host)
{
    for (uint32_t i = 0; i < stake->budget.count; i++) {
        struct plan *plan = &stake->budget.plans[i];
        if (!plan_has_host(plan, host))
            continue;
        if (stake->plan == NULL || (plan_is_withdrawn(stake->plan) && !plan_is_withdrawn(plan)))
            stake->plan = plan;
        if (stake->grouping == NULL && plan->one_per != NULL)
            stake->grouping = plan;
    }
}

static bool count_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct stake *stake = context;
    if (stake->peer_count++ == 0)
        stake->some_peer = arena_printf(stake->arena, "%s", host->host_id);
    const bool is_fresh = !host->answers || row->evidence.answered_ms + FRESH_MS >= stake->now_ms;
    stake->has_serving_peer = standing_last(host, row) <= STANDING_PARTLY_UP &&
                              !(is_fresh && fails_requests(row)) &&
                              !evidence_is_overdue(host, row, stake->now_ms, BUDGET_ANSWER_MS);
    stake->awaits_peer = stake->has_serving_peer && !is_fresh;
    if (stake->awaits_peer && row->evidence.asked == 0)
        stake->unasked = arena_printf(stake->arena, "%s", host->host_id);
    return !stake->has_serving_peer;
}

/* A plan for this host alone doesn't make it the only one. */
static void choose_peers(const struct hearing *self, struct stake *stake)
{
    stake->peers = (struct peers){
        .reader = apply_reader(self->apply), .host_id = self->host->host_id, .plan = stake->plan};
    if (stake->plan != NULL)
        peers_visit(&stake->peers, count_peer, stake);
    if (stake->peer_count > 0)
        return;
    stake->peers.restart = &stake->everywhere.request;
    peers_visit(&stake->peers, count_peer, stake);
}

static void count_drained_host(const struct hearing *self, struct stake *stake, const char *host_id)
{
    const char *label = stake->grouping != NULL ? stake->grouping->one_per : NULL;
    struct host other;
    if (!host_read(apply_reader(self->apply), host_id, self->apply->arena, &other))
        return;
    const struct host_artifact *row = host_artifact(&other, stake->name);
    if (!standing_is_down(&other, row) || version_same(row->told.version, HOST_NO_VERSION))
        return;
    if (group_of(&other, label) != 0 && group_of(&other, label) == group_of(self->host, label))
        stake->drained_partner = host_id;
    if (stake->peers.restart != NULL || plan_has_host(stake->plan, &other)) {
        stake->drained++;
        stake->some_drained = host_id;
    }
}

/* --- the three rules --- */

static uint64_t find_limit(const struct stake *stake, const struct host *host)
{
    const struct plan *plan = stake->plan;
    if (plan == NULL)
        return 1;
    if (plan_is_guarded(plan)) /* drained hosts have left its scope */
        return guard_pace(&plan->guard.spec, guard_count_live(plan) + stake->drained);
    const struct candidate who = candidate_host(plan, host);
    return budget_limit(plan, plan_stage_of(plan, &who));
}

static bool is_counted_down(const struct hearing *self, const struct plan *plan)
{
    struct plan_node node;
    return plan->budget.slots[SLOT_DOWN] > 0 &&
           plan_node_read(apply_reader(self->apply), plan, self->host->host_id, self->apply->arena, &node) &&
           node.budget.slot == SLOT_DOWN;
}

static void judge_budget(struct hearing *self, const struct stake *stake)
{
    const struct budget_restart restart =
        budget_read_restart(apply_reader(self->apply), stake->name, stake->arena);
    const uint64_t limit = find_limit(stake, self->host),
                   switching = stake->budget.switching + restart.switching;
    uint64_t down = stake->budget.down + restart.down + stake->drained;
    for (uint32_t i = 0; i < stake->budget.count; i++)
        down +=
            stake->budget.plans[i].budget.slots[SLOT_LOST] - is_counted_down(self, &stake->budget.plans[i]);
    if (budget_count_free(limit, switching, down, CLAIM_SERVING) > 0)
        return;
    const char *cause = stake->drained > 0
                            ? arena_printf(stake->arena, "%s %s", stake->some_drained,
                                           find_trouble(self->apply, stake->some_drained, stake->name))
                        : switching > 0 ? "a release, rollback or restart is under way"
                                        : "a release, rollback or restart has left hosts down";
    OBSTACLE(self, "%s allows %" PRIu64 " host%s to be out, and %s (override: --despite max_parallel)",
             stake->name, limit, limit == 1 ? "" : "s", cause);
}

static void judge_partners(struct hearing *self, const struct stake *stake)
{
    struct apply *apply = self->apply;
    const char *label = stake->grouping->one_per;
    const uint64_t group = group_of(self->host, label);
    if (group == 0)
        return;
    const char *partner =
        stake->drained_partner != NULL
            ? stake->drained_partner
            : group_find_busy(apply_reader(apply), stake->name, group, self->host->host_id, apply->arena);
    const char *trouble = partner != NULL ? find_trouble(apply, partner, stake->name) : NULL;
    if (trouble != NULL)
        OBSTACLE(self,
                 "%s allows one host of each %s to be out, and %s %s (override: --despite one_per, which "
                 "risks a quorum)",
                 stake->name, label, partner, trouble);
    else if (partner != NULL || stake->grouping->budget.is_surveying ||
             peers_ask_partners(apply, stake->grouping, self->host, apply->time_ms - FRESH_MS))
        self->turn.awaits_answers = true;
}

/* A drain lasts, so unlike a switch it doesn't proceed beside peers that don't answer, or because the limit allows all at once. */
static void judge_witness(struct hearing *self, const struct stake *stake)
{
    const struct witness_search search = {
        .peers = stake->peers, .host = self->host, .fresh_ms = stake->now_ms - FRESH_MS, .limit = 1};
    const struct witness witness = witness_find(&search, stake->arena);
    for (uint32_t i = 0; i < witness.unasked.count; i++)
        evidence_ask(self->apply, witness.unasked.ids[i], stake->name);
    self->turn.awaits_answers |= witness.verdict == WITNESS_AWAITED || stake->awaits_peer;
    if (stake->unasked != NULL)
        evidence_ask(self->apply, stake->unasked, stake->name);
    if (stake->has_serving_peer && witness.verdict != WITNESS_MISSING)
        return;
    const char *peer = witness.down.count > 0 ? witness.down.ids[0] : stake->some_peer,
               *trouble = find_trouble(self->apply, peer, stake->name);
    OBSTACLE(
        self,
        "no other host can serve %s, since %s %s (override: --despite down, which takes the service down)",
        stake->name, peer, trouble != NULL ? trouble : "fails requests, or has a worker that is down");
}

static void judge_stake(struct hearing *self, const char *artifact)
{
    const struct drain_request *request = self->request;
    const char *orphans = self->turn.orphans;
    struct stake stake = {.name = artifact,
                          .everywhere.request.artifact = artifact,
                          .now_ms = self->apply->time_ms,
                          .arena = self->apply->arena};
    const struct restart alike = {.request = {.artifact = artifact,
                                              .labels = self->host->labels,
                                              .label_count = self->host->label_count}};
    restart_budget_init(&stake.budget, self->apply, &alike);
    choose_plans(&stake, self->host);
    choose_peers(self, &stake);
    for (uint32_t i = 0; i < self->out_count; i++) {
        struct apply_part part;
        apply_part_begin(self->apply, &part);
        count_drained_host(self, &stake, self->out[i]);
        apply_part_end(self->apply, &part);
    }
    if (!request->despite_max_parallel)
        judge_budget(self, &stake);
    if (!request->despite_one_per && stake.grouping != NULL)
        judge_partners(self, &stake);
    if (stake.peer_count == 0)
        self->turn.orphans = arena_printf(self->arena, "%s%s%s", orphans != NULL ? orphans : "",
                                          orphans != NULL ? ", " : "", artifact);
    else if (!request->despite_down)
        judge_witness(self, &stake);
    restart_budget_done(&stake.budget);
}

/* --- the host itself --- */

/* Another canary would take its place, so an unproven version would reach a second host. */
static bool is_canary(const struct hearing *self, const struct host_artifact *row)
{
    const struct reader reader = apply_reader(self->apply);
    struct plan plan;
    struct plan_node node;
    return row->plan_id != NULL && plan_read_alone(reader, row->plan_id, self->apply->arena, &plan) &&
           !plan_phase_terminal(plan.phase) && plan.current == 0 && plan.stage_count > 1 &&
           plan_node_read(reader, &plan, self->host->host_id, self->apply->arena, &node) && node.stage == 0 &&
           (node.state == NODE_OFFERED || node.state == NODE_ACTIVATED);
}

static void judge_artifact(struct hearing *self, const struct host_artifact *row)
{
    const struct host *host = self->host;
    const uint64_t now_ms = self->apply->time_ms;
    if (is_canary(self, row))
        OBSTACLE(self, "it is the canary of release %s, until that passes its first stage or is rolled back",
                 row->plan_id);
    if (host_name_is_staged(row->told.name) || version_same(row->told.version, HOST_NO_VERSION))
        return;
    if (evidence_is_overdue(host, row, now_ms, BUDGET_ANSWER_MS))
        add_obstacle(self, "its agent doesn't answer");
    else if (row->lease == LEASE_HELD || row->told.facts.activity >= ACTIVITY_SWITCHING)
        OBSTACLE(self, "it is still switching or starting %s", row->told.name);
    if (host_row_has_nothing(row))
        return;
    if (host->answers && row->evidence.answered_ms + FRESH_MS < now_ms) {
        self->turn.awaits_answers = true;
        if (row->evidence.asked == 0)
            evidence_ask(self->apply, host->host_id, row->told.name);
    }
    judge_stake(self, row->told.name); /* being down lifts no limit: it may be over in a moment */
}

static bool add_drained_host(void *context, struct span key, struct span value)
{
    struct hearing *self = context;
    const size_t head = maintenance_key("").length;
    const char *host_id = arena_text(self->arena, (const char *)key.data + head, key.bytes - head);
    (void)value;
    if (name_valid(host_id) && strcmp(host_id, self->host->host_id) != 0)
        self->out[self->out_count++] = host_id;
    return self->out_count < OUT_HOSTS_MAX;
}

struct drain_turn drain_turn_judge(struct apply *apply, const struct drain_request *request,
                                   const struct host *host)
{
    const struct store_key all = maintenance_key("");
    struct hearing self = {.apply = apply,
                           .arena = apply->arena,
                           .request = request,
                           .host = host,
                           .out = arena_new(apply->arena, OUT_HOSTS_MAX * sizeof *self.out)};
    reader_scan(apply_reader(apply), &all, false, add_drained_host, &self);
    if (self.out_count == OUT_HOSTS_MAX)
        OBSTACLE(&self, "%u hosts are in maintenance already", OUT_HOSTS_MAX);
    if (host->silent_ms != 0)
        add_obstacle(&self, "its agent doesn't answer");
    else if (host->maintenance.state == MAINTENANCE_UNDRAINING)
        add_obstacle(&self, "it is being undrained");
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        judge_artifact(&self, &host->artifacts[i]);
        apply_part_end(apply, &part);
    }
    return self.turn;
}
