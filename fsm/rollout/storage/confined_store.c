#include "fsm/rollout/storage/confined_store.h"

#include "base/semver.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

struct confined {
    bool was_tried;
};

static const struct field confined_fields[] = {ROW(confined, was_tried, FIELD_BOOL)};
static const struct schema confined_schema = SCHEMA("confined version", struct confined, confined_fields);

/* The file is part of the key, or another program could escape under the number of an old version. */
static struct store_key make_key(const struct plan_artifact *file)
{
    struct store_key key = store_key_named("confined/", file->name);
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(file->version));
    store_key_append_u8(&key, 0);
    if (file->sha256.bytes != 0)
        store_key_append(&key, file->sha256);
    else if (text_given(file->url))
        store_key_append_u64(&key, span_hash(span_text(file->url)));
    return key;
}

/* A plan without a URL can only mean the file that hosts have. */
static bool is_same_file(const struct plan_artifact *older, const struct plan_artifact *file)
{
    if (older->sha256.bytes != 0 && file->sha256.bytes != 0)
        return span_equal(older->sha256, file->sha256);
    return !text_given(file->url) || text_same(older->url, file->url);
}

struct search {
    struct reader reader;
    const struct plan_artifact *file;
    size_t head;
    uint32_t count;
    bool is_old;
};

static bool compare_with_plan(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct plan_owner owner;
    struct plan older;
    (void)value;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    plan_time_key_read(key, self->head, &one, &owner.order, &owner.plan_id);
    if (plan_read_alone(self->reader, owner.plan_id, &one, &older) &&
        is_same_file(&older.artifact, self->file)) {
        const struct store_key record = make_key(&older.artifact);
        self->is_old = !reader_has(self->reader, &record);
    }
    return !self->is_old && ++self->count < PLAN_SIBLINGS_MAX;
}

void confined_note_start(struct apply *apply, const struct plan *plan)
{
    const struct plan_artifact *file = &plan->artifact;
    if (apply->level < LEVEL_8 || plan_stages_flags(plan) || text_same(file->version, HOST_NO_VERSION))
        return;
    const struct store_key key = make_key(file), plans = plan_version_prefix(file->name, file->version);
    struct search search = {.reader = apply_reader(apply), .file = file, .head = plans.length};
    if (reader_has(search.reader, &key))
        return;
    reader_scan(search.reader, &plans, false, compare_with_plan, &search); /* the oldest first */
    if (!search.is_old)
        store_put_record(apply->store, &key, &confined_schema, &(struct confined){0});
}

/* After a release that had no hosts, the first one is as good as a canary. */
static bool is_trying(const struct plan *plan)
{
    return !plan_phase_terminal(plan->phase) ||
           (plan->phase == PLAN_COMPLETED &&
            plan_sum(plan, NODE_ACTIVATED) + plan_sum(plan, NODE_SUPERSEDED) == 0);
}

/* Whether the host's agent can confine workers, and hasn't reported that it doesn't. */
static bool may_confine(const struct host *host)
{
    return !host->is_unconfined && semver_meets(host->agent_version, ">=0.8.0");
}

void confined_note_run(struct apply *apply, const struct plan *plan, const struct host *host,
                       const struct host_artifact *row)
{
    struct confined record;
    if (apply->level < LEVEL_8 || !is_trying(plan) || !may_confine(host) ||
        !text_same(row->plan_id, plan->plan_id) || !text_same(row->offer_id, row->told.offer_id))
        return;
    const struct store_key key = make_key(&plan->artifact);
    if (store_get_record(apply->store, &key, &confined_schema, apply->arena, &record) && !record.was_tried)
        store_put_record(apply->store, &key, &confined_schema, &(struct confined){.was_tried = true});
}

bool confined_applies(struct reader reader, const struct plan_artifact *file, const struct host *host,
                      const struct host_artifact *row, struct arena *arena)
{
    const struct store_key key = make_key(file);
    struct confined record;
    struct plan plan;
    return reader_get_record(reader, &key, &confined_schema, arena, &record) &&
           (record.was_tried || (may_confine(host) && row->plan_id != NULL &&
                                 plan_read_alone(reader, row->plan_id, arena, &plan) &&
                                 text_same(plan.artifact.version, file->version) && is_trying(&plan)));
}
