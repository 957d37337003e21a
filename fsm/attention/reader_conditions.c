/* Readers that don't serve after the rollback of flags or files. */
#include "fsm/attention/search.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

#define RECOVERY_MS                                                                                          \
    180000u /* by default, an agent restarts a stuck reader within 90 s, and a start may take 60 s */

struct readers {
    struct search search;
    struct attention_time *time;
    const char *name;     /* of the first one */
    uint64_t returned_ms; /* when the last of their hosts went back */
};

/* The way back is an offer of its own, which excuses the readers that the files have harmed. So only times tell those from others. */
static const char *find_harmed_by_files(const struct search *self, const struct host *host,
                                        const struct host_artifact *files, struct attention_time *time)
{
    const struct store_meta *meta = reader_meta(view_reader(self->view));
    const uint64_t opened_ms = self->plan->stages[0].opened_ms;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        /* A series of crashes lasts until an hour without one, so an older series doesn't say when the reader went down. */
        const uint64_t down_ms = row->told.restarts > 0 && row->told.restarts_since_ms >= opened_ms
                                     ? row->told.restarts_since_ms
                                     : store_wall_ms(meta, row->since_ms);
        const struct verdict verdict = serving_judge(self->view, host, row, time);
        if (evidence_has_active_worker(row) && row->on != NULL && !verdict_is_up(&verdict) &&
            evidence_is_reader(&files->told, row->told.name) && evidence_was_failing(files, row->told.name) &&
            down_ms >= opened_ms && down_ms < store_wall_ms(meta, files->since_ms) + RECOVERY_MS)
            return row->told.name;
    }
    return NULL;
}

static bool find_down_reader(void *context, const struct plan_node *node)
{
    struct readers *self = context;
    const struct plan *plan = self->search.plan;
    const struct reader reader = view_reader(self->search.view);
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read(reader, node->node_id, &one, &host) ? host_artifact(&host, plan->artifact.name) : NULL;
    const bool is_worker = row != NULL && row->evidence.has_worker;
    const char *name = NULL;
    if (row != NULL && plan_stages_flags(plan))
        name = plan_flags_find_harmed(plan, &host);
    else if (row != NULL && !is_worker && row->action == HOST_REVERT)
        name = find_harmed_by_files(&self->search, &host, row, self->time);
    if (name != NULL) {
        const uint64_t returned_ms = store_wall_ms(reader_meta(reader), row->since_ms);
        self->name = self->name != NULL ? self->name : arena_printf(self->search.arena, "%s", name);
        self->returned_ms = returned_ms > self->returned_ms ? returned_ms : self->returned_ms;
    }
    return !is_worker && note_match(&self->search, name != NULL ? node->node_id : NULL);
}

void readers_find_unserved(struct view *view, const struct plan *plan, struct attention_time *time,
                           struct arena *arena, struct finding *found)
{
    struct readers readers = {.search = {.view = view, .arena = arena, .plan = plan}, .time = time};
    release_hosts(view, plan, NODE_REVERT_OFFERED, find_down_reader, &readers);
    release_hosts(view, plan, NODE_REVERTED, find_down_reader, &readers);
    if (readers.name == NULL)
        return;
    found->condition = RELEASE_UNSERVED;
    found->count = readers.search.count;
    found->names =
        arena_printf(arena, "its reader %s doesn't serve on %s", readers.name, readers.search.names[0]);
    found->kept = found->count > 1 ? "Other hosts have failed, too." : NULL;
    found->may_recover = time_is_before(time, readers.returned_ms + RECOVERY_MS);
    found->why = found->may_recover ? "It has three minutes to recover."
                                    : arena_printf(arena, "To see why, run `autonomy fleet describe %s`.",
                                                   readers.search.names[0]);
}
