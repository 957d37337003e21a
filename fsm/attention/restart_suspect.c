#include "fsm/attention/restart_suspect.h"

#include "base/revision.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/turns/standing.h"

static void read_restart(struct restart_suspect *self, struct reader reader, const char *artifact,
                         struct arena *arena)
{
    struct restart restart;
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    self->is_read = true;
    if (self->restart_id != NULL &&
        restart_find(reader, &(struct restart_verb){.artifact = artifact, .restart_id = self->restart_id},
                     &one, &restart)) {
        const struct restart_request *request = &restart.request;
        const bool brings = request->revision != NULL && !self->is_return;
        self->revision = brings ? arena_printf(arena, "%s", request->revision) : NULL;
        self->reached = restart.restarted + restart.current.count + restart.failed.count;
        self->is_new = brings && revision_time_ms(request->revision) >= restart.started_ms;
        self->is_secondary = request->host_id != NULL || (brings && !request->is_undo && !self->is_new);
    }
}

/* A later order replaces the one in the host's row, but the plan still knows when its own was given. */
static struct node_start read_turn(const struct restart_suspect *self, struct view *view, const char *host_id)
{
    const struct store_key key = plan_node_key(self->restart_id, host_id);
    struct plan_node node;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_known = view_get_record(view, &key, &plan_node_schema, &one, &node);
    return is_known ? node.start : (struct node_start){0};
}

uint64_t restart_suspect_find_turn(struct restart_suspect *self, struct view *view, const struct host *host,
                                   const struct host_artifact *row, struct arena *arena)
{
    const struct reader reader = view_reader(view);
    if (!self->is_read)
        read_restart(self, reader, row->told.name, arena);
    if (self->revision != NULL && restart_row_lacks(row, self->revision))
        return 0;
    if (reader_meta(reader)->level < LEVEL_8 || self->restart_id == NULL) /* no turns are recorded */
        return self->at_ms;
    const struct node_start turn = read_turn(self, view, host->host_id);
    const bool is_its_undo = /* an undo is a plan of its own */
        self->is_return && row->start.is_urgent &&
        store_wall_ms(reader_meta(reader), row->start.given_ms) >= self->at_ms;
    const bool has_order =
        (text_same(row->start.plan_id, self->restart_id) || is_its_undo) && host_waits(row) == NULL;
    const uint64_t given_ms = has_order ? row->start.given_ms : turn.seen_ms;
    if (given_ms == 0) /* the host may have got the revision without a turn, at a start of its own */
        return self->is_new ? self->at_ms : 0;
    const bool was_as_sick = turn.failing != FAILS_FEW && turn.failing >= standing_failing(host, row) &&
                             row->evidence.good_ms < given_ms;
    return was_as_sick ? 0 : store_wall_ms(reader_meta(reader), given_ms);
}
