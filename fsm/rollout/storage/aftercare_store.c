#include "fsm/rollout/storage/aftercare_store.h"

#define WATCH_MS    86400000u
#define ROLLBACK_MS 900000u
#define DROPS_MAX   4u

static struct store_key aftercare_key(uint64_t until_ms, const char *plan_id)
{
    struct store_key key = store_key1('m', span_text("aftercare/"));
    store_key_append_u64(&key, until_ms);
    store_key_append(&key, span_text(plan_id));
    return key;
}

bool aftercare_follows_rollback(const struct plan *plan)
{
    return !plan->guard.has_completed || (plan->phase == PLAN_ROLLED_BACK && !plan_stages_flags(plan));
}

static struct store_key watch_key(const struct plan *plan)
{
    return aftercare_key(plan->ended_ms + (aftercare_follows_rollback(plan) ? ROLLBACK_MS : WATCH_MS),
                         plan->plan_id);
}

bool aftercare_drop_watch(struct apply *apply, const struct plan *plan)
{
    const struct store_key key = watch_key(plan);
    if (!reader_has(apply_reader(apply), &key))
        return false;
    store_delete(apply->store, &key);
    return true;
}

uint64_t aftercare_verdict_due_ms(struct reader reader, const struct plan *plan)
{
    const struct store_key key = watch_key(plan);
    return aftercare_follows_rollback(plan) && reader_has(reader, &key) ? plan->ended_ms + ROLLBACK_MS : 0;
}

static struct store_key latest_key(const char *artifact)
{
    struct store_key key = store_key1('m', span_text("latest-change/"));
    store_key_append(&key, span_text(artifact));
    return key;
}

static void note_latest(struct apply *apply, const struct plan *plan)
{
    const bool has_readers = plan_stages_flags(plan);
    for (size_t i = 0; i < (has_readers ? plan->flags.canary_count : 1); i++) {
        const struct store_key key =
            latest_key(has_readers ? plan->flags.canaries[i].reader : plan->artifact.name);
        store_put(apply->store, &key, span_text(plan->plan_id));
    }
}

bool aftercare_is_latest(struct reader reader, const struct plan *plan, const char *artifact)
{
    const struct store_key key = latest_key(artifact);
    SCOPED_BYTES(value, 0);
    return reader_get(reader, &key, &value) && span_equal(bytes_span(&value), span_text(plan->plan_id));
}

static bool take_first(void *context, struct span key, struct span value)
{
    (void)value;
    store_key_append(context, key);
    return false;
}

void aftercare_file(struct apply *apply, const struct plan *plan)
{
    const struct store_key first = aftercare_key(0, ""), limit = aftercare_key(apply->time_ms, ""),
                           key = watch_key(plan);
    if (!aftercare_follows_rollback(plan))
        note_latest(apply, plan);
    if (plan->guard.score.counts)
        store_put(apply->store, &key, span_of(NULL, 0));
    for (uint32_t i = 0; i < DROPS_MAX; i++) {
        struct store_key old = {.length = 0};
        store_scan_range(apply->store, &first, &limit, false, take_first, &old);
        if (old.length > 0)
            store_delete(apply->store, &old);
    }
}

void aftercare_file_regression(struct apply *apply, const struct plan *plan)
{
    const struct store_key key = aftercare_key(AFTERCARE_FAILING, plan->plan_id), watch = watch_key(plan);
    if (aftercare_follows_rollback(plan))
        store_delete(apply->store, &watch);
    if (plan->guard.regression.failing > 0)
        store_put(apply->store, &key, span_of(NULL, 0));
    else
        store_delete(apply->store, &key);
}

const char *aftercare_find_next(struct view *view, uint64_t time_ms, struct store_key *after,
                                struct arena *arena)
{
    const struct store_key limit = aftercare_key(UINT64_MAX, "");
    struct store_key first = after->length > 0 ? *after : aftercare_key(time_ms, "");
    store_key_append_u8(&first, 0);
    after->length = 0;
    view_scan_range(view, &first, &limit, false, take_first, after);
    const struct span found = store_key_span(after);
    return found.bytes > limit.length
               ? arena_text(arena, (const char *)found.data + limit.length, found.bytes - limit.length)
               : NULL;
}
