#include "fsm/fleet/drain_turn.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/one_off.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/wanted.h"

#define DOWN_FOR_LONG_MS                                                                                     \
    60000u /* after which a worker needs no witness; a shorter outage may be over in a moment */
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
    struct restart_request everywhere; /* a scope without labels */
    struct restart_budget budget;
    const struct plan *plan; /* the newest that has the host, and sets the limit; NULL: none */
    struct turn_request request;
    uint64_t drained;
    const char *some_drained;
    bool has_long_been_down; /* on this host */
};

static void add_obstacle(struct hearing *self, const char *text)
{
    const char *before = self->turn.obstacles;
    if (before == NULL || (strlen(before) < OBSTACLES_BYTES && strstr(before, text) == NULL))
        self->turn.obstacles = arena_printf(self->arena, "%s%s%s", before != NULL ? before : "",
                                            before != NULL ? "; " : "", text);
}
#define OBSTACLE(self, ...) add_obstacle(self, arena_printf((self)->apply->arena, __VA_ARGS__))

/* --- the question --- */

static void choose_plan(const struct hearing *self, struct stake *stake)
{
    for (const struct plan *plan = stake->budget.plans; plan < stake->budget.plans + stake->budget.count;
         plan++)
        if (plan_has_host(plan, self->host) &&
            (stake->plan == NULL || (plan_is_withdrawn(stake->plan) && !plan_is_withdrawn(plan))))
            stake->plan = plan;
}

/* A plan for this host alone doesn't make it the only one. */
static void choose_peers(const struct hearing *self, struct stake *stake)
{
    struct turn_request *request = &stake->request;
    choose_plan(self, stake);
    request->peers = (struct peers){
        .reader = apply_reader(self->apply), .host_id = self->host->host_id, .plan = stake->plan};
    if (stake->plan != NULL)
        request->standby = witness_find_standby(&request->peers, self->apply->arena);
    if (request->standby.some_peer != NULL)
        return;
    request->peers.restart = &stake->everywhere;
    request->standby = witness_find_standby(&request->peers, self->apply->arena);
}

static void count_drained_host(const struct hearing *self, struct stake *stake, const char *host_id)
{
    const char *label = stake->request.grouping != NULL ? stake->request.grouping->one_per : NULL;
    struct host other;
    if (!host_read(apply_reader(self->apply), host_id, self->apply->arena, &other))
        return;
    const struct host_artifact *row = host_artifact(&other, stake->name);
    const enum maintenance_state state = host_maintenance_of(&other, row)->state;
    if (state == MAINTENANCE_NONE || !standing_is_down(&other, row) ||
        version_same(row->told.version, HOST_NO_VERSION))
        return;
    if (stake->has_long_been_down && state == MAINTENANCE_RETURNING)
        return; /* its maintenance is over, and isn't why the worker is down there */
    if (group_of(&other, label) != 0 && group_of(&other, label) == group_of(self->host, label))
        stake->request.drained_partner = host_id;
    if (stake->request.peers.restart != NULL || plan_has_host(stake->plan, &other)) {
        stake->drained++;
        stake->some_drained = host_id;
    }
}

static uint64_t find_limit(const struct stake *stake, const struct host *host)
{
    const struct plan *plan = stake->plan;
    if (plan == NULL)
        return 1;
    const struct candidate who = candidate_host(plan, host);
    return budget_limit_with(plan, plan_stage_of(plan, &who), stake->drained);
}

static bool is_counted_down(const struct hearing *self, const struct plan *plan)
{
    struct plan_node node;
    return plan->budget.slots[SLOT_DOWN] > 0 &&
           plan_node_read(apply_reader(self->apply), plan, self->host->host_id, self->apply->arena, &node) &&
           node.budget.slot == SLOT_DOWN;
}

/* A restart in another environment takes none of this host's peers. */
static struct budget_restart sum_restarts(const struct hearing *self, const char *artifact)
{
    const struct budget_restarts found =
        budget_read_restarts(apply_reader(self->apply), artifact, self->apply->arena);
    const struct environments all = environments_read(apply_reader(self->apply), self->apply->arena);
    const uint32_t own = environment_of_labels(&all, self->host->labels, self->host->label_count);
    struct budget_restart sum = {0};
    for (const struct budget_restart *each = found.all; each < found.all + found.count; each++)
        if (!environment_is_named(&all, each->labels, each->label_count) ||
            environment_of_labels(&all, each->labels, each->label_count) == own) {
            sum.switching += each->switching;
            sum.down += each->down;
        }
    return sum;
}

/* A drain lasts, so drained hosts count too, and those that went silent in any change. */
static void count_hosts_out(const struct hearing *self, struct stake *stake)
{
    const bool is_moot =
        self->request->artifact != NULL && self->request->despite_max_parallel &&
        self->request->despite_one_per; /* or stopping a whole service would cost its size squared */
    for (uint32_t i = 0; i < self->out_count && !is_moot; i++) {
        struct apply_part part;
        apply_part_begin(self->apply, &part);
        count_drained_host(self, stake, self->out[i]);
        apply_part_end(self->apply, &part);
    }
    const struct budget_restart restart = sum_restarts(self, stake->name);
    stake->request.limit = find_limit(stake, self->host);
    stake->request.switching = stake->budget.switching + restart.switching;
    stake->request.down = stake->budget.down + restart.down + stake->drained;
    for (const struct plan *plan = stake->budget.plans; plan < stake->budget.plans + stake->budget.count;
         plan++)
        stake->request.down += plan->budget.slots[SLOT_LOST] - is_counted_down(self, plan);
}

/* --- the answer --- */

static void say_obstacle(struct hearing *self, const struct stake *stake, const struct turn *turn)
{
    const uint64_t limit = stake->request.limit;
    const char *other = turn->rule == TURN_BUDGET ? stake->some_drained : turn->hosts.ids[0],
               *trouble = other != NULL ? turn_say_trouble(self->apply, other, stake->name) : NULL,
               *cause = other != NULL
                            ? arena_printf(self->apply->arena, "%s %s", other,
                                           trouble != NULL ? trouble
                                                           : "fails requests, or has a worker that is down")
                        : stake->request.switching > 0 ? "a release, rollback or restart is under way"
                                                       : "a release, rollback or restart has left hosts down";
    if (turn->rule == TURN_BUDGET)
        OBSTACLE(self, "%s allows %" PRIu64 " host%s to be out, and %s (override: --despite max_parallel)",
                 stake->name, limit, limit == 1 ? "" : "s", cause);
    else if (turn->rule == TURN_PARTNERS)
        OBSTACLE(self,
                 "%s allows one host of each %s to be out, and %s (override: --despite one_per, which risks "
                 "a quorum)",
                 stake->name, turn->label, cause);
    else
        OBSTACLE(
            self,
            "no other host can serve %s, since %s (override: --despite down, which takes the service down)",
            stake->name, cause);
}

static void judge_stake(struct hearing *self, const struct host_artifact *row)
{
    const struct drain_request *drain = self->request;
    const char *artifact = row->told.name, *orphans = self->turn.orphans;
    const struct restart alike = {.request = {.artifact = artifact,
                                              .labels = self->host->labels,
                                              .label_count = self->host->label_count}};
    struct stake stake = {
        .name = artifact,
        .everywhere.artifact = artifact,
        .request = {.asker = TURN_DRAIN,
                    .host = self->host,
                    .row = row,
                    .despite = {drain->despite_max_parallel, drain->despite_one_per, drain->despite_down}}};
    struct turn_request *request = &stake.request;
    stake.has_long_been_down =
        self->apply->level >= LEVEL_8 && row->evidence.has_worker &&
        standing_is_down_since(self->host, row, self->apply->time_ms - DOWN_FOR_LONG_MS);
    request->despite[TURN_WITNESS] |= stake.has_long_been_down;
    restart_budget_init(&stake.budget, self->apply, &alike);
    request->grouping = restart_budget_find_grouping(&stake.budget, self->host);
    request->is_surveying = request->grouping != NULL && request->grouping->budget.is_surveying;
    choose_peers(self, &stake);
    count_hosts_out(self, &stake);
    if (request->standby.some_peer == NULL)
        self->turn.orphans = arena_printf(self->arena, "%s%s%s", orphans != NULL ? orphans : "",
                                          orphans != NULL ? ", " : "", artifact);
    /* A person wants to hear all obstacles at once. */
    for (struct turn turn;
         (turn = turn_judge(self->apply, request, self->apply->arena)).verdict != TURN_GO;) {
        self->turn.awaits_answers |= turn.verdict == TURN_ASK_AGAIN;
        if (turn.verdict == TURN_WAIT)
            say_obstacle(self, &stake, &turn);
        request->despite[turn.rule] = true;
    }
    restart_budget_done(&stake.budget);
}

/* --- the host itself --- */

/* Another canary would take its place, so an unproven change would reach a second host. */
static bool is_canary(const struct hearing *self, const char *plan_id)
{
    const struct reader reader = apply_reader(self->apply);
    struct plan plan;
    struct plan_node node;
    return plan_id != NULL &&
           (plan_read_alone(reader, plan_id, self->apply->arena, &plan) ||
            start_plan_read(reader, plan_id, self->apply->arena, &plan)) &&
           !plan_phase_terminal(plan.phase) && plan.current == 0 && plan.stage_count > 1 &&
           plan_node_read(reader, &plan, self->host->host_id, self->apply->arena, &node) && node.stage == 0 &&
           (node.state == NODE_OFFERED || node.state == NODE_ACTIVATED);
}

static void judge_artifact(struct hearing *self, const struct host_artifact *row)
{
    const struct host *host = self->host;
    const uint64_t now_ms = self->apply->time_ms;
    const char *only = self->request->artifact;
    const bool stays = only != NULL && strcmp(only, row->told.name) != 0;
    if (stays && !(evidence_has_readers(row) && evidence_is_reader(&row->told, only)))
        return;
    if (is_canary(self, row->plan_id))
        OBSTACLE(self, "it is the canary of release %s, until that passes its first stage or is rolled back",
                 row->plan_id);
    if (row->start.revision != NULL && !row->start.is_urgent && is_canary(self, row->start.plan_id))
        OBSTACLE(self,
                 "it is the first host of a change of the settings of %s, until that is proven or taken back",
                 row->told.name);
    if (one_off_is_open(row->run.outcome.state) && !stays)
        OBSTACLE(self, "%s", one_off_say_open(host, row, self->apply->arena));
    if (row->stop.state == MAINTENANCE_UNDRAINING)
        OBSTACLE(self, "it is starting %s", row->told.name);
    if (stays || host_maintenance_of(host, row)->state == MAINTENANCE_OUT ||
        host_name_is_staged(row->told.name) || version_same(row->told.version, HOST_NO_VERSION))
        return;
    if (evidence_is_overdue(host, row, now_ms, BUDGET_ANSWER_MS))
        add_obstacle(self, "its agent doesn't answer");
    else if (row->lease == LEASE_HELD || row->told.facts.activity >= ACTIVITY_SWITCHING)
        OBSTACLE(self, "it is still switching or starting %s", row->told.name);
    if (host_row_has_nothing(row) || host_row_is_agent(host, row))
        return;
    if (host->answers && row->evidence.answered_ms + WITNESS_FRESH_MS < now_ms) {
        self->turn.awaits_answers = true;
        if (row->evidence.asked == 0)
            evidence_ask(self->apply, host->host_id, row->told.name);
    }
    judge_stake(self, row); /* being down lifts no limit: it may be over in a moment */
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

/* --- leaving an environment --- */

/* The host keeps serving, so neither the budget nor its partners matter. Its environment loses it for good, as in a drain. */
static void judge_departure(struct hearing *self, const struct host_artifact *row)
{
    struct apply *apply = self->apply;
    const struct host *host = self->host;
    const struct restart alike = {.request = {.artifact = row->told.name}};
    struct stake stake = {.name = row->told.name,
                          .everywhere.artifact = row->told.name,
                          .request = {.asker = TURN_DRAIN,
                                      .host = host,
                                      .row = row,
                                      .despite = {[TURN_BUDGET] = true, [TURN_PARTNERS] = true}}};
    struct turn_request *request = &stake.request;
    restart_budget_init(&stake.budget, apply, &alike);
    choose_plan(self, &stake);
    request->peers = (struct peers){.reader = apply_reader(apply),
                                    .host_id = host->host_id,
                                    .plan = stake.plan,
                                    .restart = &stake.everywhere};
    request->standby = witness_find_standby(&request->peers, apply->arena);
    const struct turn turn = turn_judge(apply, request, apply->arena);
    self->turn.awaits_answers |= turn.verdict == TURN_ASK_AGAIN;
    if (request->standby.some_peer == NULL)
        OBSTACLE(self, "no other host there has %s (override: --despite down, which takes the service down)",
                 stake.name);
    else if (turn.verdict == TURN_WAIT)
        say_obstacle(self, &stake, &turn);
    restart_budget_done(&stake.budget);
}

struct drain_turn drain_turn_judge_move(struct apply *apply, const struct host *host)
{
    struct hearing self = {.apply = apply, .arena = apply->arena, .host = host};
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        struct apply_part part;
        if (host_name_is_staged(row->told.name) || version_same(row->told.version, HOST_NO_VERSION) ||
            host_row_is_agent(host, row) || standing_last(host, row) > STANDING_PARTLY_UP)
            continue;
        apply_part_begin(apply, &part);
        judge_departure(&self, row);
        apply_part_end(apply, &part);
    }
    return self.turn;
}
