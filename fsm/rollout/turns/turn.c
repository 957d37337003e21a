#include "fsm/rollout/turns/turn.h"

#include <string.h>

#include "fsm/apply.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/standing.h"

/* --- will a busy partner stay so? --- */

static bool has_waited_long(struct apply *apply, const struct turn_request *request, const char *partner)
{
    (void)partner;
    return request->asker == TURN_PLAN_SLOT || apply->time_ms >= request->row->lease_ms + BUDGET_ANSWER_MS;
}

static bool is_stuck(struct apply *apply, const struct turn_request *request, const char *partner)
{
    struct host host;
    const struct host_artifact *row = host_read(apply_reader(apply), partner, apply->arena, &host)
                                          ? host_artifact(&host, peers_artifact(&request->peers))
                                          : NULL;
    if (row == NULL || standing_of(&host, row) >= STANDING_SILENT)
        return true;
    if (row->evidence.asked != 0)
        return apply->time_ms >= row->evidence.asked_ms + BUDGET_ANSWER_MS;
    return standing_of(&host, row) != STANDING_UP && !host_row_is_changing(row) && row->restart_id == NULL;
}

const char *turn_say_trouble(struct apply *apply, const char *host_id, const char *artifact)
{
    struct host host;
    if (!host_read(apply_reader(apply), host_id, apply->arena, &host))
        return "is gone";
    const struct host_artifact *row = host_artifact(&host, artifact);
    const enum standing standing = standing_of(&host, row);
    if (standing == STANDING_DRAINED)
        return host_row_is_stopped(host_find_stopper(&host, row)) ? "has it stopped" : "is in maintenance";
    if (evidence_is_overdue(&host, row, apply->time_ms, BUDGET_ANSWER_MS))
        return "doesn't answer";
    if (standing != STANDING_UP && host.maintenance.state != MAINTENANCE_NONE)
        return "hasn't come back from maintenance";
    if (row != NULL && evidence_is_switching(row) && !row->holds_offer && !row->holds_restart)
        return "is changing";
    return standing != STANDING_UP || standing_is_shaky(row, apply->time_ms) ? "is down" : NULL;
}

static bool has_trouble(struct apply *apply, const struct turn_request *request, const char *partner)
{
    return turn_say_trouble(apply, partner, peers_artifact(&request->peers)) != NULL;
}

/* --- how the askers differ --- */

#define AS_ITS_LEASE 0u

/* clang-format off */
static const struct turn_rules {
    enum standing serving;   /* a host up to this standing takes a further slot, and waits for its partners */
    enum standing witnessed; /* and up to this one, it needs a witness */
    uint64_t fresh_ms;       /* an older answer of another host is asked for again */
    bool trusts_records;     /* of a witness, since a lease follows */
    bool lasts;              /* so no limit lets all hosts go, and a witness must answer both us and its requests */
    bool (*stays_busy)(struct apply *apply, const struct turn_request *request, const char *partner);
} turn_rules[] = {
    [TURN_PLAN_SLOT]     = {STANDING_UP,      STANDING_PARTLY_UP, BUDGET_ANSWER_MS, true,  false, has_waited_long},
    [TURN_PLAN_LEASE]    = {STANDING_UP,      STANDING_PARTLY_UP, AS_ITS_LEASE,     false, false, has_waited_long},
    [TURN_RESTART_SLOT]  = {STANDING_UP,      STANDING_UP,        BUDGET_ANSWER_MS, true,  false, is_stuck},
    [TURN_RESTART_LEASE] = {STANDING_UP,      STANDING_UP,        AS_ITS_LEASE,     false, false, is_stuck},
    [TURN_DRAIN]         = {STANDING_DRAINED, STANDING_DRAINED,   WITNESS_FRESH_MS, false, true,  has_trouble},
};
/* clang-format on */

/* --- the three rules --- */

struct hearing {
    struct apply *apply;
    struct arena *arena;
    const struct turn_request *request;
    const struct turn_rules *rules;
    enum standing standing;
    uint64_t fresh_ms; /* answers count if their question is from then or later */
};

static struct turn blame_host(enum turn_verdict verdict, const char *host_id)
{
    return (struct turn){.verdict = verdict, .hosts = {{host_id}, host_id != NULL}};
}

static bool has_room(const struct hearing *self)
{
    const struct turn_request *request = self->request;
    const struct plan_node *node = request->node;
    if (request->asker == TURN_PLAN_SLOT)
        return budget_room(request->peers.plan, node->stage, request->claim) > 0;
    if (request->asker != TURN_PLAN_LEASE)
        return budget_count_free(request->limit, request->switching, request->down,
                                 self->standing <= self->rules->serving ? CLAIM_SERVING : CLAIM_OUT) > 0;
    /* We have taken the host out already if we have harmed a neighbour, or a reader has gone down since it got its slot. */
    return self->standing > (node->budget.was_down ? STANDING_PARTLY_UP : STANDING_UP) ||
           (self->apply->level >= LEVEL_8 && request->row->harmed != NULL) ||
           budget_allows_stop(request->peers.plan, node->stage, request->host->host_id);
}

static struct turn judge_budget(const struct hearing *self)
{
    const char *culprit = self->request->switching == 0 ? self->request->down_host : NULL;
    if (has_room(self) || (culprit != NULL && strcmp(culprit, self->request->host->host_id) == 0))
        return (struct turn){.verdict = TURN_GO};
    return blame_host(TURN_WAIT, culprit);
}

/* A worker that runs and can't be probed may be all that its group has. */
static bool may_serve(const struct hearing *self)
{
    const struct host_artifact *row = self->request->row;
    return self->standing <= self->rules->serving ||
           (self->apply->level >= LEVEL_8 && row != NULL && row->told.facts.is_unprobed);
}

static struct turn judge_partners(const struct hearing *self)
{
    const struct turn_request *request = self->request;
    const struct host *host = request->host;
    if (request->grouping == NULL || !may_serve(self))
        return (struct turn){.verdict = TURN_GO};
    if (request->is_surveying && !self->rules->lasts)
        return (struct turn){.verdict = TURN_ASK_AGAIN};
    const uint64_t group = group_of(host, request->grouping->one_per);
    if (group == 0)
        return (struct turn){.verdict = TURN_GO};
    if (request->asker == TURN_PLAN_SLOT && host->answers && request->row->evidence.asked != 0)
        return (struct turn){.verdict = TURN_ASK_AGAIN}; /* until it answers, it is busy to its partners */
    const char *partner = request->drained_partner != NULL
                              ? request->drained_partner
                              : group_find_busy(request->peers.reader, peers_artifact(&request->peers), group,
                                                host->host_id, self->arena);
    if (partner != NULL)
        return blame_host(self->rules->stays_busy(self->apply, request, partner) ? TURN_WAIT : TURN_ASK_AGAIN,
                          partner);
    if (request->is_surveying)
        return (struct turn){.verdict = TURN_ASK_AGAIN};
    const bool has_asked = peers_ask_partners(self->apply, request->grouping, host, self->fresh_ms);
    return (struct turn){.verdict = has_asked ? TURN_ASK_AGAIN : TURN_GO, .has_asked = has_asked};
}

static struct turn judge_witness(const struct hearing *self)
{
    const struct turn_request *request = self->request;
    const struct turn_rules *rules = self->rules;
    const struct witness_standby *standby = &request->standby;
    if (self->standing > rules->witnessed || (rules->lasts && standby->some_peer == NULL))
        return (struct turn){.verdict = TURN_GO};
    const struct witness_search search = {.peers = request->peers,
                                          .host = request->host,
                                          .fresh_ms = rules->trusts_records ? 0 : self->fresh_ms,
                                          .limit = rules->lasts ? 1 : request->limit,
                                          .began_ms = rules->lasts ? self->apply->time_ms : request->began_ms,
                                          .despite_down_ms = request->despite_down_ms};
    const struct witness witness = witness_find(&search, self->arena);
    for (uint32_t i = 0; i < witness.unasked.count; i++)
        evidence_ask(self->apply, witness.unasked.ids[i], peers_artifact(&request->peers));
    if (standby->unasked != NULL)
        evidence_ask(self->apply, standby->unasked, peers_artifact(&request->peers));
    if (witness.verdict == WITNESS_MISSING)
        return (struct turn){.verdict = TURN_WAIT, .hosts = witness.down};
    if (standby->verdict == WITNESS_MISSING)
        return blame_host(TURN_WAIT, witness.down.count > 0 ? witness.down.ids[0] : standby->some_peer);
    const bool is_awaited = witness.verdict == WITNESS_AWAITED || standby->verdict == WITNESS_AWAITED;
    return (struct turn){.verdict = is_awaited && !rules->trusts_records ? TURN_ASK_AGAIN : TURN_GO};
}

struct turn turn_judge(struct apply *apply, const struct turn_request *request, struct arena *arena)
{
    static struct turn (*const judges[TURN_RULE_COUNT])(const struct hearing *) = {
        judge_budget, judge_partners, judge_witness};
    const struct turn_rules *rules = &turn_rules[request->asker];
    const struct hearing self = {.apply = apply,
                                 .arena = arena,
                                 .request = request,
                                 .rules = rules,
                                 .standing = standing_last(request->host, request->row),
                                 .fresh_ms = rules->fresh_ms == AS_ITS_LEASE
                                                 ? lease_fresh_ms(request->row, apply->time_ms)
                                                 : apply->time_ms - rules->fresh_ms};
    struct turn turn = {.verdict = TURN_GO};
    for (enum turn_rule rule = 0; rule < TURN_RULE_COUNT && turn.verdict == TURN_GO; rule++) {
        turn = request->despite[rule] ? turn : judges[rule](&self);
        turn.rule = rule;
    }
    turn.label = request->grouping != NULL ? request->grouping->one_per : NULL;
    return turn;
}

struct witness turn_find_witness(struct reader reader, const struct plan *plan, const struct host *host,
                                 uint64_t limit, struct arena *arena)
{
    const struct witness_search search = {.peers = {.reader = reader, .host_id = host->host_id, .plan = plan},
                                          .host = host,
                                          .limit = limit,
                                          .despite_down_ms = plan->budget.despite_down_ms};
    /* A removal is meant to stop the last host. */
    if (text_same(plan->artifact.version, HOST_NO_VERSION))
        return (struct witness){.verdict = WITNESS_FOUND};
    return witness_find(&search, arena);
}
