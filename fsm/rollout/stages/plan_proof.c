/* A node counts for its stage once it has run the version well for `healthy_seconds`; a host for a minute if the stage says
 * nothing, because its agent may take the version back until then. Before, it is unproven: gates wait for it. If the stage says
 * how long, it also keeps its place among those that may change at the same time.
 *
 * Key 't' has a stage's unproven nodes by when they count. One that isn't well has no time, and no key, until it
 * is well again.
 *
 * Unless the plan has old rules, time alone proves no host with an agent: when it is over, the host is asked for a report. */

#include "fsm/fleet/evidence.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

#define ANSWER_MS 60000u /* that a deadline waits for an answer: the agent may have to change nodes */
#define FRESH_MS  1000u  /* an answer to a question this recent also does for the stage's question */

static struct store_key stage_prefix(const struct plan *plan, uint64_t stage)
{
    struct store_key key = store_key1('t', span_text(plan->plan_id));
    store_key_append_u8(&key, 0);
    store_key_append_u8(&key, (uint8_t)(stage >> 8));
    store_key_append_u8(&key, (uint8_t)stage);
    return key;
}

static struct store_key proof_key(const struct plan *plan, const struct plan_node *node)
{
    struct store_key key = stage_prefix(plan, node->stage);
    store_key_append_u64(&key, node->proven_ms);
    store_key_append(&key, span_text(node->node_id));
    return key;
}

bool plan_proof_set_timer(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t at_ms)
{
    struct plan_stage *stage = &plan->stages[node->stage];
    if (node->proven_ms == at_ms)
        return false;
    plan_proof_stop(apply, plan, node);
    node->proven_ms = at_ms;
    stage->proven_ms = plan_earlier(stage->proven_ms, at_ms);
    const struct store_key key = proof_key(plan, node);
    if (at_ms != 0)
        store_put(apply->store, &key, span_of(NULL, 0));
    return true;
}

static void begin(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t proven_ms)
{
    plan->stages[node->stage].counts.unproven += !node->unproven;
    node->unproven = true;
    (void)plan_proof_set_timer(apply, plan, node, proven_ms);
}

static bool may_begin(const struct plan *plan, const struct plan_node *node)
{
    return node->stage != PLAN_STAGE_NONE && !plan_phase_terminal(plan->phase) && node->proven_ms == 0;
}

void plan_proof_begin(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    const uint64_t seconds =
        node->stage == PLAN_STAGE_NONE ? 0 : plan->stages[node->stage].spec.healthy_seconds;
    if (seconds != 0 && may_begin(plan, node))
        begin(apply, plan, node, apply->time_ms + seconds * 1000);
}

void plan_proof_begin_host(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t since_ms)
{
    if (!may_begin(plan, node))
        return;
    const uint64_t proven_ms = since_ms + stage_healthy_seconds(&plan->stages[node->stage]) * 1000;
    if (proven_ms > apply->time_ms)
        begin(apply, plan, node, proven_ms);
    else
        plan_proof_end(apply, plan, node);
}

void plan_proof_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to)
{
    const uint64_t proven_ms = node->proven_ms;
    const bool goes_on = node->unproven && to != PLAN_STAGE_NONE;
    plan_proof_end(apply, plan, node);
    node->stage = to;
    if (goes_on)
        begin(apply, plan, node, proven_ms);
}

void plan_proof_stop(struct apply *apply, const struct plan *plan, struct plan_node *node)
{
    if (node->proven_ms == 0)
        return;
    const struct store_key key = proof_key(plan, node);
    store_delete(apply->store, &key);
    node->proven_ms = 0;
}

void plan_proof_end(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    plan_proof_stop(apply, plan, node);
    if (node->unproven)
        plan_counts_of(plan, node->stage)->unproven--;
    plan_counts_of(plan, node->stage)->unheard -= node->unheard;
    plan_counts_of(plan, node->stage)->harmed -= node->harmed;
    node->unproven = node->unheard = node->harmed = false;
}

/* --- by evidence --- */

/* Asks the host if it owes an answer to a question from `due_ms` or later. @return when to look at it again; 0: on news */
static uint64_t ask_when_due(struct apply *apply, const struct plan *plan, const struct plan_node *node,
                             const struct evidence *evidence, uint64_t due_ms)
{
    if (due_ms > apply->time_ms)
        return due_ms;
    if (evidence->asked_ms >= due_ms)
        return evidence->asked_ms + ANSWER_MS > apply->time_ms ? evidence->asked_ms + ANSWER_MS : 0;
    evidence_ask(apply, node->node_id, plan->artifact.name);
    return apply->time_ms + ANSWER_MS;
}

/* When an unhealthy host will have failed a guarded plan; 0: never, or it has. */
static uint64_t find_failure_ms(const struct apply *apply, const struct plan *plan,
                                const struct evidence *evidence)
{
    const uint64_t at_ms = evidence->unhealthy_ms + EVIDENCE_UNHEALTHY_MS;
    return plan_is_guarded(plan) && evidence->unhealthy_ms != 0 && at_ms > apply->time_ms ? at_ms : 0;
}

/* When to look again at a worker that is unrated, or may be about to fail a guarded plan; 0: it is neither. */
static uint64_t find_rate_ms(const struct apply *apply, const struct plan *plan,
                             const struct evidence *evidence)
{
    const uint64_t until_ms = evidence_unrated_until_ms(evidence);
    if (until_ms > apply->time_ms)
        return until_ms;
    return plan_is_guarded(plan) ? evidence_next_look_ms(evidence, apply->time_ms) : 0;
}

bool plan_proof_weigh(struct apply *apply, struct plan *plan, struct plan_node *node,
                      const struct evidence *evidence)
{
    if (plan->phase == PLAN_COMPLETED && (evidence->has_worker || evidence->is_agent) && !evidence->is_proven)
        evidence_note_proof(apply, node->node_id, plan->artifact.name);
    if (node->stage == PLAN_STAGE_NONE || plan_phase_terminal(plan->phase) ||
        (node->stage < plan->current && node->answers && !node->unproven && !plan_is_guarded(plan)))
        return false;
    struct plan_stage *stage = &plan->stages[node->stage];
    const uint64_t due_ms = evidence->healthy_ms + stage_healthy_seconds(stage) * 1000;
    const bool is_healthy = evidence->healthy_ms != 0;
    const bool unheard =
        stage->asked_ms != 0 && (!is_healthy || evidence->answered_ms + FRESH_MS < stage->asked_ms);
    const bool is_early = unheard || evidence->answered_ms < due_ms;
    const uint64_t rate_ms = find_rate_ms(apply, plan, evidence);
    const bool unproven = is_early || !is_healthy || rate_ms != 0;
    const uint64_t look_ms =
        plan_earlier(rate_ms, is_early && is_healthy ? ask_when_due(apply, plan, node, evidence,
                                                                    unheard ? stage->asked_ms : due_ms)
                                                     : find_failure_ms(apply, plan, evidence));
    stage->has_agents = true;

    if (node->answers && node->unproven == unproven && node->unheard == unheard && node->proven_ms == look_ms)
        return false;
    if (node->proven_ms != 0 &&
        stage->spec.on_deadline != DEADLINE_WAITS) /* its deadline may have waited for this host */
        stage->proven_ms = apply->time_ms;
    plan_proof_end(apply, plan, node);
    if (unproven)
        begin(apply, plan, node, look_ms);
    node->answers = true;
    node->unheard = unheard;
    stage->counts.unheard += unheard;
    return true;
}

/* --- when the time has come --- */

struct due {
    struct arena *arena;
    size_t head;
    uint64_t now_ms, next_ms; /* 0: none is left */
    uint32_t count, count_max;
    const char **node_ids;
};

static bool gather_due(void *context, struct span key, struct span value)
{
    struct due *due = context;
    uint64_t time_ms = 0;
    const char *node_id = NULL;
    (void)value;
    plan_time_key_read(key, due->head, due->arena, &time_ms, &node_id);
    if (time_ms > due->now_ms || due->count == due->count_max) {
        due->next_ms = time_ms;
        return false;
    }
    due->node_ids[due->count++] = node_id;
    return true;
}

static void run_stage(struct apply *apply, struct plan *plan, uint64_t stage, plan_compare_fn *compare,
                      uint32_t *budget)
{
    const struct store_key prefix = stage_prefix(plan, stage);
    struct due due = {.arena = apply->arena,
                      .head = prefix.length,
                      .now_ms = apply->time_ms,
                      .count_max = *budget,
                      .node_ids = arena_new(apply->arena, (*budget + 1) * sizeof *due.node_ids)};
    store_scan(apply->store, &prefix, false, gather_due, &due);
    plan->stages[stage].proven_ms = due.next_ms;
    uint32_t done = 0;
    for (; done < due.count && *budget > 0; done++) {
        const size_t before = store_entry_bytes(apply->store);
        struct apply_part part;
        struct plan_node node;
        apply_part_begin(apply, &part);
        if (plan_node_read(apply_reader(apply), plan, due.node_ids[done], apply->arena, &node)) {
            if (node.answers)
                plan_proof_stop(apply, plan, &node);
            else
                plan_proof_end(apply, plan, &node);
            plan_node_save(apply, plan, &node);
            if (node.answers)
                compare(apply, plan, node.node_id, budget);
        }
        apply_part_end(apply, &part);
        plan_spend(apply, 1, before, budget);
    }
    if (done < due.count)
        plan->stages[stage].proven_ms = apply->time_ms;
}

void plan_proof_run(struct apply *apply, struct plan *plan, plan_compare_fn *compare, uint32_t *budget)
{
    for (uint64_t i = 0;
         (plan->phase == PLAN_ACTIVE || start_plan_watches_at_rest(plan)) && i < plan_count_live_stages(plan);
         i++)
        if (plan->stages[i].proven_ms != 0 && plan->stages[i].proven_ms <= apply->time_ms)
            run_stage(apply, plan, i, compare, budget);
}
