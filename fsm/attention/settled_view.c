/* Counters decide whether work is finished. A bounded number of hosts is read, mostly to name them. */
#include <jansson.h>

#include "fsm/attention/search.h"
#include "fsm/attention/settled.h"
#include "fsm/fleet/older/older.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/pending.h"

static uint64_t count_changing(struct view *view)
{
    return reader_meta(view_reader(view))->tally[TALLY_HOSTS_CHANGING];
}

static bool find_changing_host(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool matches = view_unpack(self->view, &host_schema, value, &one, &host) && host_is_changing(&host);
    return note_match(self, matches ? host.host_id : NULL);
}

static void list_changing_hosts(struct view *view, struct arena *arena, json_t *sentences)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    const uint64_t count = count_changing(view);
    struct search search = {.view = view, .arena = arena};
    if (count == 0)
        return;
    view_scan(view, &hosts, false, find_changing_host, &search);
    const char *joint = search.count == count ? ": " : search.count > 0 ? ", including " : "";
    json_array_append_new(
        sentences,
        json_sprintf("%s %s changing%s%s", words_count(count, "host", arena), count == 1 ? "is" : "are",
                     joint, search.count > 0 ? words_names(search.names, search.count, arena) : ""));
}

static void find_restart(void *context, const struct restart *restart, struct arena *arena)
{
    struct search *self = context;
    (void)arena;
    if (restart->is_at_work && self->count == 0)
        (void)note_match(self, arena_printf(self->arena, "%s", restart->request.artifact));
}

/* @return NULL: no host is restarting anything */
static const char *find_restarting_artifact(struct view *view, struct arena *arena)
{
    struct search search = {.view = view, .arena = arena};
    restart_visit_all(view_reader(view), find_restart, &search);
    return search.names[0];
}

bool settled_hosts_are_busy(struct view *view)
{
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    return count_changing(view) > 0 || pending_in_any_plan(view) || older_wants_tick(view) ||
           find_restarting_artifact(view, &arena) != NULL;
}

void settled_list_work(struct view *view, json_t *sentences)
{
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    if (pending_in_any_plan(view) || older_wants_tick(view))
        json_array_append_new(sentences,
                              json_string("the cluster is working out which hosts a change affects"));
    else if (view_next_deadline_ms(view, 0) == FSM_DEADLINE_SWEEP)
        json_array_append_new(sentences, json_string("the cluster is pruning or migrating its records"));
    list_changing_hosts(view, &arena, sentences);
    const char *artifact = find_restarting_artifact(view, &arena);
    if (artifact != NULL)
        json_array_append_new(sentences, json_sprintf("hosts are restarting %s", artifact));
}
