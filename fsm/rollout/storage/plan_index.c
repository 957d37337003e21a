/* Finds started plans: by artifact (key 'X'), by artifact and version ('V'), and by the node that runs them ('H'). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

static const struct field owner_fields[] = {
    {.name = "plan_id", .type = FIELD_NAME, .offset = offsetof(struct plan_owner, plan_id), .required = true},
    {.name = "order", .type = FIELD_U64, .offset = offsetof(struct plan_owner, order)},
};
const struct schema plan_owner_schema = SCHEMA("node's plan", struct plan_owner, owner_fields);

struct store_key plan_owner_key(const char *artifact, const char *node_id)
{
    struct store_key key = store_key1('H', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(node_id));
    return key;
}

struct store_key plan_owner_prefix(const char *artifact)
{
    return plan_owner_key(artifact, "");
}

bool plan_owner_unpack(struct reader reader, struct span value, struct arena *arena, const char **plan_id)
{
    struct plan_owner owner = {0};
    const bool good = reader_unpack(reader, &plan_owner_schema, value, arena, &owner);
    *plan_id = owner.plan_id;
    return good;
}

struct plan_owner plan_as_owner(const struct plan *plan)
{
    /* a converted plan may have no order but the time */
    return (struct plan_owner){.plan_id = plan->plan_id,
                               .order = plan->order != 0 ? plan->order : plan->stages[0].opened_ms};
}

bool plan_owner_is_newer(const struct plan_owner *a, const struct plan_owner *b)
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

struct store_key plan_version_prefix(const char *artifact, const char *version)
{
    struct store_key key = store_key1('V', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(version));
    store_key_append_u8(&key, 0);
    return key;
}

static void append_owner(struct store_key *key, const struct plan_owner *owner)
{
    store_key_append_u64(key, owner->order);
    store_key_append(key, span_text(owner->plan_id));
}

struct store_key plan_version_key(const struct plan *plan)
{
    const struct plan_owner self = plan_as_owner(plan);
    struct store_key key = plan_version_prefix(plan->artifact.name, plan->artifact.version);
    append_owner(&key, &self);
    return key;
}

/* Hosts may still take what a cancelled plan had offered them. */
static bool was_offered(const struct plan *plan)
{
    return plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_ACTIVATED) + plan_sum(plan, NODE_FAILED) > 0;
}

/* --- which ended plans hosts follow --- */

struct ended_plan {
    struct store_key key;
    uint64_t targets, version, previous_version; /* hashes */
    bool hides;                                  /* it has the last word for every host that it may have */
    bool is_superseded, is_withdrawn, is_barrier;
    bool is_unused;       /* no host runs it */
    uint32_t newer_alike; /* plans with its targets that hide it */
    bool is_last_barrier; /* none of those has no_rollback, too */
};

struct ended {
    struct ended_plan plans[PLAN_SIBLINGS_MAX + 1]; /* newest first */
    uint32_t count;
};

static bool gather_ended(void *context, struct span key, struct span value)
{
    struct ended *self = context;
    (void)value;
    store_key_append(&self->plans[self->count].key, key);
    return ++self->count <= PLAN_SIBLINGS_MAX;
}

static void read_ended(struct apply *apply, size_t head, struct ended_plan *self)
{
    struct plan plan;
    struct plan_owner owner;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    SCOPED_BYTES(packed, 0);
    plan_time_key_read(store_key_span(&self->key), head, &one, &owner.order, &owner.plan_id);
    if (plan_read_alone(apply_reader(apply), owner.plan_id, &one, &plan)) {
        const char *previous = plan.artifact.previous_version;
        self->version = span_hash(span_text(plan.artifact.version));
        self->previous_version = span_hash(span_text(previous != NULL ? previous : ""));
        self->is_unused = plan_exposed(&plan) == 0;
        self->is_superseded = plan.superseded_by != NULL;
        self->is_withdrawn = plan_is_withdrawn(&plan);
        self->is_barrier = plan.artifact.no_rollback && !plan.despite_no_rollback;
        self->hides = plan.phase == PLAN_COMPLETED && !stage_is_share(&plan.stages[plan.stage_count - 1]);
        for (size_t i = 0; i < plan.stage_count; i++) {
            schema_pack(&plan_target_schema, &plan.stages[i].spec.target, &packed);
            self->hides &= plan.stages[i].phase == STAGE_PROMOTED;
        }
    }
    self->targets = span_hash(bytes_span(&packed));
}

static void compare_with_newer(const struct ended *all, struct ended_plan *plan)
{
    plan->is_last_barrier = plan->is_barrier;
    for (const struct ended_plan *newer = all->plans; newer < plan; newer++)
        if (newer->hides && newer->targets == plan->targets) {
            plan->newer_alike++;
            plan->is_last_barrier &= !newer->is_barrier;
        }
}

/* The release that its targets should run, or the one before that. */
static bool is_in_force(const struct ended_plan *plan)
{
    return plan->hides && plan->newer_alike < 2;
}

/* Without this plan, another one would lead hosts to the version that it has withdrawn. */
static bool keeps_version_withdrawn(const struct ended *all, const struct ended_plan *plan)
{
    for (const struct ended_plan *other = all->plans; plan->is_withdrawn && other < all->plans + all->count;
         other++)
        if ((other > plan && other->version == plan->version) || other->previous_version == plan->version)
            return true;
    return false;
}

/* A barrier never goes before an older plan, which a rollback could then reach. @return NULL: hosts stop following the oldest */
static const struct ended_plan *choose_surplus(const struct ended *all)
{
    const struct ended_plan *oldest = &all->plans[all->count - 1], *superseded = NULL, *hidden = NULL,
                            *unused = NULL;
    for (const struct ended_plan *plan = all->plans + PLAN_WAY_BACK_MAX; plan <= oldest; plan++) {
        if (plan->is_last_barrier && plan != oldest)
            continue;
        if (plan->is_superseded && plan->is_unused)
            superseded = plan;
        if (plan->newer_alike >= PLAN_WAY_BACK_MAX)
            hidden = plan;
        if (plan->is_unused && !is_in_force(plan) && !keeps_version_withdrawn(all, plan))
            unused = plan;
    }
    if (superseded != NULL || hidden != NULL)
        return superseded != NULL ? superseded : hidden;
    return is_in_force(oldest) || !oldest->is_unused ? unused : NULL;
}

/* Hosts follow the newest PLAN_SIBLINGS_MAX plans that have ended. A pipeline that deploys to staging all day would push
 * out the one that production runs, so a plan that matters less goes instead.
 * A plan that is too old to be followed frees no place: it would go to one whose records are stale or pruned. */
static void thin_ended(struct apply *apply, const char *artifact, const struct store_key *added)
{
    const struct store_key prefix = started_key(artifact, false);
    struct ended *all = memory_zero(1, sizeof *all);
    reader_scan(apply_reader(apply), &prefix, true, gather_ended, all);
    bool needs_place = false;
    for (uint32_t i = 0; i < all->count; i++)
        needs_place |= span_equal(store_key_span(&all->plans[i].key), store_key_span(added));
    needs_place &= all->count > PLAN_SIBLINGS_MAX;
    for (uint32_t i = 0; needs_place && i < all->count; i++) {
        read_ended(apply, prefix.length, &all->plans[i]);
        compare_with_newer(all, &all->plans[i]);
    }
    const struct ended_plan *surplus = needs_place ? choose_surplus(all) : NULL;
    if (surplus != NULL)
        store_delete(apply->store, &surplus->key);
    free(all);
}

/* --- filing plans --- */

void plan_file(struct apply *apply, const struct plan *plan)
{
    const struct plan_owner self = plan_as_owner(plan);
    const bool running = plan->phase == PLAN_ACTIVE || plan->phase == PLAN_PAUSED;
    if (!plan->started)
        return;
    for (int side = 0; side < 2; side++) {
        struct store_key key = started_key(plan->artifact.name, side == 1);
        append_owner(&key, &self);
        const bool belongs = (plan->phase != PLAN_CANCELLED || was_offered(plan) ||
                              plan->superseded_by != NULL || plan_stages_flags(plan)) &&
                             running == (side == 1),
                   has_ended = belongs && side == 0 && !reader_has(apply_reader(apply), &key);
        if (belongs)
            store_put(apply->store, &key, span_of(NULL, 0));
        else
            store_delete(apply->store, &key);
        if (has_ended)
            thin_ended(apply, plan->artifact.name, &key);
    }
    const struct store_key key = plan_version_key(plan);
    store_put(apply->store, &key, span_of(NULL, 0));
    /* also when it completes: a converted one may not be filed yet */
    if (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED)
        plan_reach_file(apply, plan);
}

void plan_unfile(struct apply *apply, const struct plan *plan)
{
    const struct plan_owner self = plan_as_owner(plan);
    const struct store_key version = plan_version_key(plan);
    struct store_key ended = started_key(plan->artifact.name, false);
    append_owner(&ended, &self);
    store_delete(apply->store, &ended);
    store_delete(apply->store, &version);
    plan_reach_unfile(apply, plan);
}

struct last_plan {
    struct arena *arena;
    size_t head;
    struct plan_owner found; /* plan_id NULL: none */
};

static bool take_last(void *context, struct span key, struct span value)
{
    struct last_plan *last = context;
    (void)value;
    plan_time_key_read(key, last->head, last->arena, &last->found.order, &last->found.plan_id);
    return false;
}

static struct plan_owner last_of(struct reader reader, struct store_key prefix, struct arena *arena)
{
    struct last_plan last = {.arena = arena, .head = prefix.length};
    reader_scan(reader, &prefix, true, take_last, &last);
    return last.found;
}

static struct plan_owner newest_owner(struct reader reader, const char *artifact, struct arena *arena)
{
    const struct plan_owner running = last_of(reader, started_key(artifact, true), arena);
    const struct plan_owner ended = last_of(reader, started_key(artifact, false), arena);
    if (running.plan_id == NULL || ended.plan_id == NULL)
        return running.plan_id == NULL ? ended : running;
    return plan_owner_is_newer(&running, &ended) ? running : ended;
}

const char *plan_of_version(struct reader reader, const char *artifact, const char *version,
                            struct arena *arena)
{
    return last_of(reader, plan_version_prefix(artifact, version), arena).plan_id;
}

struct file_search {
    struct reader reader;
    const struct candidate *who;
    bool takes_former; /* plans that have had the host count too */
    struct last_plan last;
};

static bool take_if_for_host(void *context, struct span key, struct span value)
{
    struct file_search *self = context;
    struct plan plan;
    struct plan_owner owner;
    bool may_have = false;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    plan_time_key_read(key, self->last.head, &one, &owner.order, &owner.plan_id);
    const bool found = plan_read_alone(self->reader, owner.plan_id, &one, &plan);
    for (size_t i = 0; found && i < plan.stage_count && !may_have; i++)
        may_have = stage_may_have(&plan, i, self->who);
    struct plan_node node;
    if (found && !may_have && self->takes_former)
        may_have = plan_node_read(self->reader, &plan, self->who->node_id, &one, &node);
    return !may_have || take_last(&self->last, key, value);
}

const char *plan_of_version_for(struct reader reader, const struct candidate *who, const char *artifact,
                                const char *version, struct arena *arena)
{
    const struct store_key prefix = plan_version_prefix(artifact, version);
    struct file_search search = {
        .reader = reader, .who = who, .last = {.arena = arena, .head = prefix.length}};
    reader_scan(reader, &prefix, true, take_if_for_host, &search);
    if (search.last.found.plan_id == NULL && reader_meta(reader)->level < LEVEL_8)
        return plan_of_version(reader, artifact, version, arena);
    search.takes_former = true;
    if (search.last.found.plan_id == NULL)
        reader_scan(reader, &prefix, true, take_if_for_host, &search);
    return search.last.found.plan_id;
}

struct started {
    struct arena *arena;
    size_t head;
    struct plan_owner plans[PLAN_SIBLINGS_MAX];
    uint32_t count;
};

static bool gather_started(void *context, struct span key, struct span value)
{
    struct started *started = context;
    struct plan_owner *one = &started->plans[started->count];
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
        const bool runs =
            at[0] == sides[0].count ||
            (at[1] < sides[1].count && plan_owner_is_newer(&sides[1].plans[at[1]], &sides[0].plans[at[0]]));
        plan_ids[count++] = sides[runs].plans[at[runs]++].plan_id;
    }
    return count;
}

struct earlier {
    struct arena *arena;
    size_t head;
    const char **plan_ids;
    uint32_t skipped, count, count_max;
};

static bool gather_earlier(void *context, struct span key, struct span value)
{
    struct earlier *self = context;
    uint64_t order;
    (void)value;
    if (self->skipped < PLAN_SIBLINGS_MAX)
        self->skipped++;
    else
        plan_time_key_read(key, self->head, self->arena, &order, &self->plan_ids[self->count++]);
    return self->count < self->count_max;
}

uint32_t plan_started_earlier(struct reader reader, const char *artifact, struct arena *arena,
                              uint32_t count_max, const char **plan_ids)
{
    const struct store_key prefix = started_key(artifact, false);
    struct earlier self = {
        .arena = arena, .head = prefix.length, .plan_ids = plan_ids, .count_max = count_max};
    reader_scan(reader, &prefix, true, gather_earlier, &self);
    return self.count;
}

struct next_artifact {
    char name[NAME_BYTES_MAX + 1];
    bool found;
};

static bool take_artifact(void *context, struct span key, struct span value)
{
    struct next_artifact *next = context;
    const char *name = (const char *)key.data + 1;
    (void)value;
    snprintf(next->name, sizeof next->name, "%.*s", (int)strnlen(name, key.bytes - 1), name);
    next->found = !host_name_is_staged(next->name);
    return !next->found;
}

bool plan_artifact_after(struct reader reader, const char *artifact, char out[NAME_BYTES_MAX + 1])
{
    const struct store_key all = store_key1('X', span_of(NULL, 0)), limit = store_key_after(&all);
    struct store_key first = store_key1('X', span_text(artifact));
    struct next_artifact next = {0};
    if (artifact[0] != '\0')
        store_key_append_u8(&first, 1); /* behind its keys, which go on with 0 */
    reader_scan_range(reader, &first, &limit, take_artifact, &next);
    if (next.found)
        memcpy(out, next.name, sizeof next.name);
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
    const struct plan_owner last = newest_owner(apply_reader(apply), artifact, apply->arena);
    return last.plan_id != NULL && last.order >= apply->time_ms ? last.order + 1 : apply->time_ms;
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
    struct plan other;
    uint64_t order;
    const char *plan_id;
    (void)value;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    plan_time_key_read(key, doubts->head, &one, &order, &plan_id);
    const struct store_key other_key = plan_key(plan_id);
    doubts->found = strcmp(plan_id, doubts->plan->plan_id) != 0 &&
                    reader_get_record(doubts->reader, &other_key, &plan_schema, &one, &other) &&
                    plan_doubted_by(doubts->plan, &other);
    return !doubts->found;
}

bool plan_version_doubted(struct reader reader, const struct plan *plan)
{
    const struct store_key prefix = plan_version_prefix(plan->artifact.name, plan->artifact.version);
    struct doubts doubts = {.reader = reader, .plan = plan, .head = prefix.length};
    reader_scan(reader, &prefix, true, doubt, &doubts);
    return doubts.found;
}

const char *plan_owner_newer(struct apply *apply, const struct plan *plan, const char *node_id)
{
    const struct store_key key = plan_owner_key(plan->artifact.name, node_id);
    const struct plan_owner self = plan_as_owner(plan);
    struct plan_owner owner = {0};
    return store_get_record(apply->store, &key, &plan_owner_schema, apply->arena, &owner) &&
                   plan_owner_is_newer(&owner, &self)
               ? owner.plan_id
               : NULL;
}

uint32_t plan_older_running(struct apply *apply, const struct plan *plan, const char *out[PLAN_SIBLINGS_MAX])
{
    const struct plan_owner self = plan_as_owner(plan);
    const struct store_key first = started_key(plan->artifact.name, true);
    struct store_key limit = first;
    struct started older = {.arena = apply->arena, .head = first.length};
    append_owner(&limit, &self);
    store_scan_range(apply->store, &first, &limit, true, gather_started, &older);
    for (uint32_t i = 0; i < older.count; i++)
        out[i] = older.plans[i].plan_id;
    return older.count;
}
