#include "fsm/fleet/unheard.h"

#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_leave.h"
#include "fsm/fsm_internal.h"

#define ARENA_BYTES (16u * 1024u * 1024u)

struct host_walk {
    struct view *view;
    bool (*visit)(void *context, const struct host *host);
    void *context;
    size_t prefix_bytes; /* of each key, before the host's name */
};

static struct store_key unheard_key(const char *host_id)
{
    return store_key_named("unheard/", host_id);
}

static bool visit_key(void *context, struct span key, struct span value)
{
    const struct host_walk *walk = context;
    struct host host;
    (void)value;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const char *host_id =
        arena_text(&arena, (const char *)key.data + walk->prefix_bytes, key.bytes - walk->prefix_bytes);
    const struct reader reader = view_reader(walk->view);
    const bool has_record =
        host_read(reader, host_id, &arena, &host) || host_read_forgotten(reader, host_id, &arena, &host);
    return !has_record || walk->visit(walk->context, &host);
}

static bool mark_host(void *batch, const struct host *host)
{
    const struct store_key key = unheard_key(host->host_id);
    kv_batch_put(batch, store_key_span(&key), span_text(""));
    return true;
}

void unheard_mark_all(struct view *view, struct kv_batch *batch)
{
    const struct store_key all = host_key("");
    view_scan(view, &all, false, visit_key, &(struct host_walk){view, mark_host, batch, all.length});
}

void unheard_mark(struct apply *apply, const char *host_id)
{
    const struct store_key key = unheard_key(host_id);
    store_put(apply->store, &key, span_text(""));
}

bool unheard_any(struct reader reader)
{
    const struct store_key all = unheard_key("");
    return reader_has_prefix(reader, &all);
}

bool unheard_is_marked(struct reader reader, const char *host_id)
{
    const struct store_key key = unheard_key(host_id);
    return reader_has(reader, &key);
}

void unheard_unmark(struct apply *apply, const char *host_id)
{
    const struct store_key key = unheard_key(host_id);
    if (unheard_is_marked(apply_reader(apply), host_id))
        store_delete(apply->store, &key);
}

void unheard_each(struct view *view, bool (*visit)(void *context, const struct host *host), void *context)
{
    const struct store_key all = unheard_key("");
    view_scan(view, &all, false, visit_key, &(struct host_walk){view, visit, context, all.length});
}
