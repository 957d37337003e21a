/* Counters decide whether work is finished. A bounded number of hosts is read, mostly to name them. */
#include <jansson.h>

#include "fsm/attention/search.h"
#include "fsm/attention/settled.h"
#include "fsm/fleet/restart.h"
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
    struct arena one;
    (void)key;
    arena_init(&one, PLAN_ARENA_BYTES);
    const bool matches = view_unpack(self->view, &host_schema, value, &one, &host) && host_is_changing(&host);
    const bool continues = note_match(self, matches ? host.host_id : NULL);
    arena_done(&one);
    return continues;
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

static bool is_restarting(struct view *view, const struct restart *restart)
{
    bool found = false;
    for (size_t i = 0; restart->phase == RESTART_RUNNING && i < restart->turn_count && !found; i++) {
        struct arena one;
        arena_init(&one, PLAN_ARENA_BYTES);
        const struct host_artifact *row =
            host_read_artifact(view_reader(view), restart->turns[i], restart->request.artifact, &one);
        found = row != NULL && host_waits(row) == NULL;
        arena_done(&one);
    }
    return found;
}

static bool find_restart(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct restart restart;
    (void)key;
    arena_clear(self->arena);
    if (view_unpack(self->view, &restart_schema, value, self->arena, &restart) &&
        is_restarting(self->view, &restart))
        (void)note_match(self, restart.request.artifact);
    return self->count == 0;
}

/* Clears the arena. @return NULL: no host is restarting anything */
static const char *find_restarting_artifact(struct view *view, struct arena *arena)
{
    const struct store_key restarts = restart_key("");
    struct search search = {.view = view, .arena = arena};
    view_scan(view, &restarts, false, find_restart, &search);
    return search.names[0];
}

bool settled_hosts_are_busy(struct view *view)
{
    struct arena arena;
    arena_init(&arena, PLAN_ARENA_BYTES);
    const bool are_busy = count_changing(view) > 0 || pending_in_any_plan(view) || restart_wants_tick(view) ||
                          find_restarting_artifact(view, &arena) != NULL;
    arena_done(&arena);
    return are_busy;
}

void settled_list_work(struct view *view, json_t *sentences)
{
    struct arena arena;
    arena_init(&arena, PLAN_ARENA_BYTES);
    if (pending_in_any_plan(view) || restart_wants_tick(view))
        json_array_append_new(sentences,
                              json_string("the cluster is working out which hosts a change affects"));
    else if (view_next_deadline_ms(view, 0) == FSM_DEADLINE_SWEEP)
        json_array_append_new(sentences, json_string("the cluster is pruning or migrating its records"));
    list_changing_hosts(view, &arena, sentences);
    const char *artifact = find_restarting_artifact(view, &arena);
    if (artifact != NULL)
        json_array_append_new(sentences, json_sprintf("hosts are restarting %s", artifact));
    arena_done(&arena);
}
