/* Which plan a node belongs to: of all plans of an artifact, the one whose version it runs.
 *
 * It is the newest started plan that the node told to have activated. Older ones leave the node alone: their
 * rollbacks don't reach it, and their gates don't wait for it. When it goes back to an earlier version it
 * belongs to the newest plan of that one, and if that plan was rolled back too, it is offered the way back
 * from there: nobody stays on a version that was taken back.
 *
 * What this file writes: key 'X' finds started plans by artifact, key 'V' by artifact and version, key 'H' a
 * node's plan. All of it is new with level 2; what is older is filed by the migration to schema 2. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/plan_internal.h"
#include "fsm/rollout/record/plan_target.h"

struct owner { /* key 'H' */
    const char *plan_id;
    uint64_t order; /* of its start: milliseconds since the epoch, made unique */
};
static const struct field owner_fields[] = {
    {.name = "plan_id", .type = FIELD_NAME, .offset = offsetof(struct owner, plan_id), .required = true},
    {.name = "order", .type = FIELD_U64, .offset = offsetof(struct owner, order)},
};
static const struct schema owner_schema = SCHEMA("node's plan", struct owner, owner_fields);

static struct store_key owner_key(const char *artifact, const char *node_id)
{
    struct store_key key = store_key1('H', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(node_id));
    return key;
}

struct store_key plan_owner_prefix(const char *artifact)
{
    return owner_key(artifact, "");
}

bool plan_owner_unpack(struct reader reader, struct span value, struct arena *arena, const char **plan_id)
{
    struct owner owner = {0};
    const bool good = reader_unpack(reader, &owner_schema, value, arena, &owner);
    *plan_id = owner.plan_id;
    return good;
}

static struct owner owner_of(const struct plan *plan)
{
    /* level 1 knew no order but the time */
    return (struct owner){.plan_id = plan->plan_id,
                          .order = plan->order != 0 ? plan->order : plan->stages[0].opened_ms};
}

static bool newer(const struct owner *a, const struct owner *b)
{
    return a->order != b->order ? a->order > b->order : strcmp(a->plan_id, b->plan_id) > 0;
}

/* --- finding plans --- */

/* Started plans of an artifact by when they started: those that run apart from those that have ended. */
static struct store_key started_key(const char *artifact, bool running)
{
    struct store_key key = store_key1('X', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append_u8(&key, running);
    return key;
}

static struct store_key version_key(const char *artifact, const char *version)
{
    struct store_key key = store_key1('V', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(version));
    store_key_append_u8(&key, 0);
    return key;
}

static void append_owner(struct store_key *key, const struct owner *owner)
{
    store_key_append_u64(key, owner->order);
    store_key_append(key, span_text(owner->plan_id));
}

struct store_key plan_version_key(const struct plan *plan)
{
    const struct owner self = owner_of(plan);
    struct store_key key = version_key(plan->artifact.name, plan->artifact.version);
    append_owner(&key, &self);
    return key;
}

/* Hosts may still take what a cancelled plan had offered them. */
static bool was_offered(const struct plan *plan)
{
    return plan->level >= LEVEL_3 &&
           plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_ACTIVATED) + plan_sum(plan, NODE_FAILED) > 0;
}

struct ended {
    struct reader reader;
    size_t head;
    struct store_key keys[PLAN_SIBLINGS_MAX + 1]; /* newest first */
    uint64_t targets[PLAN_SIBLINGS_MAX + 1];      /* a hash of those of its stages */
    bool hides[PLAN_SIBLINGS_MAX + 1];            /* it has the last word for every host that it may have */
    uint32_t count;
};

static bool gather_ended(void *context, struct span key, struct span value)
{
    struct ended *self = context;
    (void)value;
    store_key_append(&self->keys[self->count], key);
    return ++self->count <= PLAN_SIBLINGS_MAX;
}

static void read_ended(struct ended *self, uint32_t place)
{
    struct arena one;
    struct bytes packed;
    struct plan plan;
    struct owner owner;
    arena_init(&one, PLAN_ARENA_BYTES);
    bytes_init(&packed, 0);
    plan_time_key_read(store_key_span(&self->keys[place]), self->head, &one, &owner.order, &owner.plan_id);
    const bool found = plan_read_alone(self->reader, owner.plan_id, &one, &plan);
    self->hides[place] =
        found && plan.phase == PLAN_COMPLETED && !stage_is_share(&plan.stages[plan.stage_count - 1]);
    for (size_t i = 0; found && i < plan.stage_count; i++) {
        schema_pack(&plan_target_schema, &plan.stages[i].spec.target, &packed);
        self->hides[place] &= plan.stages[i].phase == STAGE_PROMOTED;
    }
    self->targets[place] = span_hash(bytes_span(&packed));
    bytes_done(&packed);
    arena_done(&one);
}

/* Hosts follow the newest PLAN_SIBLINGS_MAX plans that have ended. A pipeline that deploys to staging all day would push
 * out the one that production runs. So the oldest plan goes that many newer ones with its targets hide. */
static void thin_ended(struct apply *apply, const char *artifact)
{
    const struct store_key prefix = started_key(artifact, false);
    struct ended *all = memory_zero(1, sizeof *all);
    all->reader = apply_reader(apply);
    all->head = prefix.length;
    reader_scan(all->reader, &prefix, true, gather_ended, all);
    const struct store_key *surplus = NULL;
    for (uint32_t i = 0; all->count > PLAN_SIBLINGS_MAX && i < all->count; i++) {
        uint32_t newer_alike = 0;
        read_ended(all, i);
        for (uint32_t j = 0; j < i; j++)
            newer_alike += all->hides[j] && all->targets[j] == all->targets[i];
        if (newer_alike >= PLAN_WAY_BACK_MAX)
            surplus = &all->keys[i];
    }
    if (surplus != NULL)
        store_delete(apply->store, surplus);
    free(all);
}

void plan_file(struct apply *apply, const struct plan *plan)
{
    const struct owner self = owner_of(plan);
    const bool running = plan->phase == PLAN_ACTIVE || plan->phase == PLAN_PAUSED;
    if (!plan->started)
        return;
    for (int side = 0; side < 2; side++) {
        struct store_key key = started_key(plan->artifact.name, side == 1);
        append_owner(&key, &self);
        const bool belongs = (plan->phase != PLAN_CANCELLED || was_offered(plan)) && running == (side == 1),
                   has_ended = belongs && side == 0 && plan->level >= LEVEL_3 &&
                               !reader_has(apply_reader(apply), &key);
        if (belongs)
            store_put(apply->store, &key, span_of(NULL, 0));
        else
            store_delete(apply->store, &key);
        if (has_ended)
            thin_ended(apply, plan->artifact.name);
    }
    const struct store_key key = plan_version_key(plan);
    store_put(apply->store, &key, span_of(NULL, 0));
    /* also when it completes: one that began at level 1 wasn't filed yet */
    if (plan->level >= LEVEL_3 && (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED))
        plan_reach_file(apply, plan);
}

struct last_plan {
    struct arena *arena;
    size_t head;
    struct owner found; /* plan_id NULL: none */
};

static bool take_last(void *context, struct span key, struct span value)
{
    struct last_plan *last = context;
    (void)value;
    plan_time_key_read(key, last->head, last->arena, &last->found.order, &last->found.plan_id);
    return false;
}

static struct owner last_of(struct reader reader, struct store_key prefix, struct arena *arena)
{
    struct last_plan last = {.arena = arena, .head = prefix.length};
    reader_scan(reader, &prefix, true, take_last, &last);
    return last.found;
}

static struct owner newest_owner(struct reader reader, const char *artifact, struct arena *arena)
{
    const struct owner running = last_of(reader, started_key(artifact, true), arena);
    const struct owner ended = last_of(reader, started_key(artifact, false), arena);
    if (running.plan_id == NULL || ended.plan_id == NULL)
        return running.plan_id == NULL ? ended : running;
    return newer(&running, &ended) ? running : ended;
}

const char *plan_of_version(struct reader reader, const char *artifact, const char *version,
                            struct arena *arena)
{
    return last_of(reader, version_key(artifact, version), arena).plan_id;
}

struct file_search {
    struct reader reader;
    const struct candidate *who;
    struct last_plan last;
};

static bool take_if_for_host(void *context, struct span key, struct span value)
{
    struct file_search *self = context;
    struct arena one;
    struct plan plan;
    struct owner owner;
    bool may_have = false;
    arena_init(&one, PLAN_ARENA_BYTES);
    plan_time_key_read(key, self->last.head, &one, &owner.order, &owner.plan_id);
    const bool found = plan_read_alone(self->reader, owner.plan_id, &one, &plan);
    for (size_t i = 0; found && i < plan.stage_count && !may_have; i++)
        may_have = stage_may_have(&plan, i, self->who);
    arena_done(&one);
    return !may_have || take_last(&self->last, key, value);
}

const char *plan_of_version_for(struct reader reader, const struct candidate *who, const char *artifact,
                                const char *version, struct arena *arena)
{
    const struct store_key prefix = version_key(artifact, version);
    struct file_search search = {
        .reader = reader, .who = who, .last = {.arena = arena, .head = prefix.length}};
    reader_scan(reader, &prefix, true, take_if_for_host, &search);
    return search.last.found.plan_id != NULL ? search.last.found.plan_id
                                             : plan_of_version(reader, artifact, version, arena);
}

struct started {
    struct arena *arena;
    size_t head;
    struct owner plans[PLAN_SIBLINGS_MAX];
    uint32_t count;
};

static bool gather_started(void *context, struct span key, struct span value)
{
    struct started *started = context;
    struct owner *one = &started->plans[started->count];
    (void)value;
    plan_time_key_read(key, started->head, started->arena, &one->order, &one->plan_id);
    return ++started->count < PLAN_SIBLINGS_MAX;
}

uint32_t plan_started(struct reader reader, const char *artifact, struct arena *arena, uint32_t count_max,
                      const char **plan_ids)
{
    struct started sides[2]; /* that have ended, that run; each newest first */
    uint32_t at[2] = {0}, count = 0;
    for (int side = 0; side < 2; side++) {
        const struct store_key prefix = started_key(artifact, side == 1);
        sides[side] = (struct started){.arena = arena, .head = prefix.length};
        reader_scan(reader, &prefix, true, gather_started, &sides[side]);
    }
    while (count < count_max && (at[0] < sides[0].count || at[1] < sides[1].count)) {
        const bool runs = at[0] == sides[0].count ||
                          (at[1] < sides[1].count && newer(&sides[1].plans[at[1]], &sides[0].plans[at[0]]));
        plan_ids[count++] = sides[runs].plans[at[runs]++].plan_id;
    }
    return count;
}

struct next_artifact {
    char *name;
    bool found;
};

static bool take_artifact(void *context, struct span key, struct span value)
{
    struct next_artifact *next = context;
    const char *name = (const char *)key.data + 1;
    (void)value;
    snprintf(next->name, NAME_BYTES_MAX + 1, "%.*s", (int)strnlen(name, key.bytes - 1), name);
    next->found = true;
    return false;
}

bool plan_artifact_after(struct reader reader, const char *artifact, char out[NAME_BYTES_MAX + 1])
{
    const struct store_key all = store_key1('X', span_of(NULL, 0)), limit = store_key_after(&all);
    struct store_key first = store_key1('X', span_text(artifact));
    struct next_artifact next = {.name = out};
    if (artifact[0] != '\0')
        store_key_append_u8(&first, 1); /* behind its keys, which go on with 0 */
    reader_scan_range(reader, &first, &limit, take_artifact, &next);
    return next.found;
}

const char *plan_newest(struct reader reader, const char *artifact, struct arena *arena)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count = plan_started(reader, artifact, arena, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; i < count; i++) {
        const struct store_key cancelled = plan_phase_key(PLAN_CANCELLED, plan_ids[i]);
        if (!reader_has(reader, &cancelled))
            return plan_ids[i];
    }
    return NULL;
}

uint64_t plan_order_next(struct apply *apply, const char *artifact)
{
    const struct owner last = newest_owner(apply_reader(apply), artifact, apply->arena);
    return last.plan_id != NULL && last.order >= apply->time_ms ? last.order + 1 : apply->time_ms;
}

bool plan_doubted_by(const struct plan *plan, const struct plan *other)
{
    const uint64_t opened_ms = plan->stages[plan->current].opened_ms;
    return strcmp(plan->plan_id, other->plan_id) != 0 &&
           strcmp(plan->artifact.version, other->artifact.version) == 0 && other->phase == PLAN_ROLLED_BACK &&
           other->revert.state != REVERT_KEPT &&
           other->ended_ms > (plan->retried_ms > opened_ms ? plan->retried_ms : opened_ms);
}

struct doubts {
    struct reader reader;
    const struct plan *plan;
    size_t head;
    bool found;
};

static bool doubt(void *context, struct span key, struct span value)
{
    struct doubts *doubts = context;
    struct arena one;
    struct plan other;
    uint64_t order;
    const char *plan_id;
    (void)value;
    arena_init(&one, PLAN_ARENA_BYTES);
    plan_time_key_read(key, doubts->head, &one, &order, &plan_id);
    const struct store_key other_key = plan_key(plan_id);
    doubts->found = strcmp(plan_id, doubts->plan->plan_id) != 0 &&
                    reader_get_record(doubts->reader, &other_key, &plan_schema, &one, &other) &&
                    plan_doubted_by(doubts->plan, &other);
    arena_done(&one);
    return !doubts->found;
}

bool plan_version_doubted(struct reader reader, const struct plan *plan)
{
    const struct store_key prefix = version_key(plan->artifact.name, plan->artifact.version);
    struct doubts doubts = {.reader = reader, .plan = plan, .head = prefix.length};
    reader_scan(reader, &prefix, true, doubt, &doubts);
    return doubts.found;
}

/* --- older plans leave the node alone --- */

void plan_node_let_go(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    plan_node_expose(apply, plan, node, false);
    if (node->state != NODE_ACTIVATED && node->state != NODE_REVERTED)
        plan_node_move(apply, plan, node, NODE_SUPERSEDED);
}

static void let_go(struct apply *apply, struct plan *plan, const struct plan_errand *errand)
{
    struct plan_node node;
    if (!plan_node_read(apply_reader(apply), plan, errand->node_id, apply->arena, &node))
        return; /* only after a read error, which the store keeps */
    plan_node_let_go(apply, plan, &node);
    plan_node_save(apply, plan, &node);
}

struct siblings {
    struct arena *arena;
    size_t head;
    const char *plan_ids[PLAN_SIBLINGS_MAX];
    uint32_t count;
};

static bool gather_older(void *context, struct span key, struct span value)
{
    struct siblings *siblings = context;
    struct owner one;
    (void)value;
    plan_time_key_read(key, siblings->head, siblings->arena, &one.order, &one.plan_id);
    siblings->plan_ids[siblings->count++] = one.plan_id;
    return siblings->count < PLAN_SIBLINGS_MAX;
}

static bool node_awaited(struct apply *apply, const char *plan_id, const char *node_id)
{
    uint32_t state;
    return plan_node_state(apply, plan_id, node_id, &state) &&
           (state == NODE_PENDING || state == NODE_OFFERED || state == NODE_FAILED);
}

void plan_owner_alone(struct apply *apply, const struct plan *plan, const char *node_id)
{
    CHECK(plan->level >= LEVEL_2, "plans of level %u don't know of each other", plan->level);
    const struct owner self = owner_of(plan);
    const struct store_key first = started_key(plan->artifact.name, true);
    struct store_key limit = first;
    struct siblings siblings = {.arena = apply->arena, .head = first.length};
    append_owner(&limit, &self);
    store_scan_range(apply->store, &first, &limit, true, gather_older, &siblings);
    for (uint32_t i = 0; i < siblings.count; i++)
        if (node_awaited(apply, siblings.plan_ids[i], node_id))
            plan_send(apply, siblings.plan_ids[i], &(struct plan_errand){.act = let_go, .node_id = node_id});
}

bool plan_owner_take(struct apply *apply, const struct plan *plan, const struct plan_node *node)
{
    CHECK(plan->level >= LEVEL_2, "plans of level %u don't know of each other", plan->level);
    const struct store_key key = owner_key(plan->artifact.name, node->node_id);
    const struct owner self = owner_of(plan);
    struct owner before = {0};
    if (store_get_record(apply->store, &key, &owner_schema, apply->arena, &before)) {
        if (strcmp(before.plan_id, self.plan_id) == 0)
            return true;
        if (newer(&before, &self))
            return false;
        plan_send(apply, before.plan_id, &(struct plan_errand){.act = let_go, .node_id = node->node_id});
    }
    store_put_record(apply->store, &key, &owner_schema, &self);
    plan_owner_alone(apply, plan, node->node_id);
    return true;
}

const char *plan_owner_newer(struct apply *apply, const struct plan *plan, const char *node_id)
{
    const struct store_key key = owner_key(plan->artifact.name, node_id);
    const struct owner self = owner_of(plan);
    struct owner owner = {0};
    return store_get_record(apply->store, &key, &owner_schema, apply->arena, &owner) && newer(&owner, &self)
               ? owner.plan_id
               : NULL;
}

/* --- going back --- */

/* A plan that has taken the node back already does so again only if the node went on by itself in between:
 * else two plans, each with the other's version as its previous one, would send it to and fro for ever. */
static bool may_return(const struct plan_node *there, const struct plan_node *from)
{
    return there->state != NODE_REVERTED || from->activated_ms > there->updated_ms;
}

static void come_home(struct apply *apply, struct plan *plan, const struct plan_errand *errand)
{
    const struct plan_node *from = errand->from;
    struct plan_node node, there;
    if (from == NULL) {
        const struct store_key key = plan_node_key(errand->from_id, errand->node_id);
        if (!store_get_record(apply->store, &key, &plan_node_schema, apply->arena, &there))
            return; /* only after a read error, which the store keeps */
        from = &there;
    }
    const struct candidate who = candidate_node(plan, from->node_id, from->labels, from->label_count);
    if (!plan_node_meet(apply, plan, &who, &node) || !may_return(&node, from))
        return;
    plan_node_resettle(apply, plan, &node);
    const uint64_t activated_ms = node.activated_ms;
    plan_node_move(apply, plan, &node, NODE_ACTIVATED);
    plan_counts_of(plan, node.stage)->activated_untold--; /* no news: it only came back */
    node.activated_ms = activated_ms;
    node.version = plan->artifact.version;
    plan_node_save(apply, plan, &node);
    if (plan->phase != PLAN_CANCELLED && plan->phase != PLAN_ROLLED_BACK)
        return;
    plan_move(apply, plan); /* it has something to do again, since now */
    if (plan->revert.state == REVERT_NONE)
        plan_revert_start(apply, plan, &(struct plan_recover){.policy = REVERT_PREVIOUS});
    else
        plan->revert.nodes++;
}

void plan_node_left(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    plan_node_expose(apply, plan, node, false);
    node->back_on = node->version;
    plan_owner_leave(apply, plan, node);
}

void plan_owner_leave(struct apply *apply, const struct plan *plan, const struct plan_node *node)
{
    CHECK(plan->level >= LEVEL_2, "plans of level %u don't know of each other", plan->level);
    const char *back_on = node->back_on != NULL ? node->back_on : plan->artifact.previous_version;
    const struct store_key key = owner_key(plan->artifact.name, node->node_id);
    struct owner owner = {0};
    if (store_get_record(apply->store, &key, &owner_schema, apply->arena, &owner)) {
        if (strcmp(owner.plan_id, plan->plan_id) != 0)
            return; /* a late answer: it runs a newer plan's version by now */
        store_delete(apply->store, &key);
    }
    if (back_on == NULL)
        return;
    const char *home = plan_of_version(apply_reader(apply), plan->artifact.name, back_on, apply->arena);
    if (home != NULL && strcmp(home, plan->plan_id) != 0)
        plan_send(apply, home,
                  &(struct plan_errand){
                      .act = come_home, .node_id = node->node_id, .from = node, .from_id = plan->plan_id});
}
