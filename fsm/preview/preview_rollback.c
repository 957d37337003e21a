/* The preview of a rollback. Where each host goes is decided from the state after the trial, by the function that decides it
 * after the real one (wanted.h), so it is right in the middle of a stage, a pause or another rollback.
 *
 * The plan's counters say how many hosts run its version. Where they go is asked host by host, until UNDO_LOOKS_MAX. */
#include "fsm/preview/preview_internal.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/seat.h"

#define DESTINATIONS_NAMED_MAX 4u

struct forecast {
    struct undo undo; /* its moves are of those that leave */
    const struct plan *plan;
    struct preview_hosts *leaving;
    uint64_t staying, silent, looked_at;
};

static bool brings_hosts_back(const struct plan *plan)
{
    return plan->revert.state == REVERT_RUNNING || plan->revert.state == REVERT_DONE;
}

static uint64_t running_hosts(const struct plan *plan)
{
    return plan_exposed(plan) + plan_revert_stay(plan) + plan_sum(plan, NODE_REVERT_OFFERED) +
           plan_sum(plan, NODE_REVERT_FAILED);
}

/* @param to  NULL: it stays */
static void count_host(struct forecast *self, const char *node_id, const char *to, bool silent)
{
    const char *version = self->plan->artifact.version;
    if (to == NULL || version_same(to, version)) {
        self->staying++;
        return;
    }
    undo_add_move(&self->undo, version, to);
    preview_name_host(self->leaving, self->undo.arena, span_text(node_id));
    self->leaving->total++;
    self->silent += silent;
}

static void follow_host(struct forecast *self, const struct plan_node *node, struct arena *one)
{
    const struct undo *undo = &self->undo;
    const struct plan *plan = self->plan;
    struct seats seats;
    const bool has_agent =
        seats_read(undo->reader, one, undo->artifact, undo->plans, undo->count, node->node_id, &seats);
    const bool silent = has_agent && seats.host.silent_ms != 0;
    if (has_agent) {
        if (!version_same(seats.is.on, plan->artifact.version))
            return;
        const char *to = undo_destination(&seats);
        count_host(self, node->node_id, to, silent);
        undo_note_host(&self->undo, &seats, to);
    } else if (node->exposed || node->state != NODE_ACTIVATED) { /* else it is a host that was removed */
        const bool leaves = brings_hosts_back(plan) && (node->exposed || node->state == NODE_REVERT_OFFERED);
        count_host(self, node->node_id, leaves ? destinations_named(plan, has_agent) : NULL, silent);
    }
}

static bool visit_node(void *context, struct span key, struct span value)
{
    struct forecast *self = context;
    struct undo *undo = &self->undo;
    struct plan_node node;
    (void)key;
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    const bool whole = plan_node_unpack(undo->reader, self->plan, value, &one, &node);
    if (whole && (node.exposed || node.state == NODE_ACTIVATED || node.state == NODE_REVERT_OFFERED ||
                  node.state == NODE_REVERT_FAILED)) {
        undo->is_cut = undo->looks >= UNDO_LOOKS_MAX;
        if (!undo->is_cut) {
            undo->looks += undo->count > 0 ? undo->count : 1;
            self->looked_at++;
            follow_host(self, &node, &one);
        }
    }
    return whole && !undo->is_cut;
}

/* Those that weren't looked at count as leaving, unless they were asked to stay. */
static void count_the_rest(struct forecast *self)
{
    const uint64_t running = running_hosts(self->plan),
                   rest = running > self->looked_at ? running - self->looked_at : 0;
    if (self->plan->revert.state == REVERT_KEPT)
        self->staying += rest;
    else
        self->leaving->total += rest;
}

/* --- sentences --- */

/* "1,990 to 2.4.0, 10 to 2.3.0" */
static const char *moves_in_words(struct arena *arena, const struct undo_move *move)
{
    const char *text = "";
    for (uint32_t i = 0; move != NULL && i < DESTINATIONS_NAMED_MAX; move = move->next, i++)
        text = arena_printf(arena, "%s%s%s to %s", text, i == 0 ? "" : ", ",
                            preview_number(arena, move->hosts), move->to);
    return move == NULL ? text : arena_printf(arena, "%s, others to other versions", text);
}

static void say_leaving(struct telling *self, const struct forecast *forecast)
{
    const struct plan *plan = forecast->plan;
    const struct undo_move *moves = forecast->undo.moves;
    const bool is_cut = forecast->undo.is_cut;
    struct preview *out = self->out;
    const char *hosts = preview_host_count(self->arena, out->hosts.total);
    out->deed = arena_printf(self->arena, "Roll back %s", hosts);
    if (moves != NULL && moves->next == NULL)
        out->title = arena_printf(self->arena, "Roll %s back to %s?", plan->artifact.name, moves->to);
    preview_say(self, "%s%s will stop running %s %s%s.", is_cut ? "Up to " : "", hosts,
                plan->artifact.version, plan->revert.pace == REVERT_STAGED ? "stage by stage" : "at once",
                preview_host_names(self->arena, &out->hosts));
    if (moves != NULL && is_cut)
        preview_say(self, "Where the first %s go: %s.", preview_number(self->arena, forecast->looked_at),
                    moves_in_words(self->arena, moves));
    else if (moves != NULL && moves->next != NULL)
        preview_say(self, "Where they go: %s.", moves_in_words(self->arena, moves));
    if (forecast->silent > 0)
        preview_say(self, "%s%s silent, and will follow only when back in contact.",
                    preview_host_count(self->arena, forecast->silent),
                    forecast->silent == 1 ? " is" : " are");
    const char *pace = undo_say_pace(&forecast->undo, plan->revert.pace);
    if (pace != NULL)
        preview_say(self, "%s", pace);
}

static void say_staying(struct telling *self, const struct forecast *forecast)
{
    const struct plan *plan = forecast->plan;
    preview_say(self, "%s will keep running %s%s.", preview_host_count(self->arena, forecast->staying),
                plan->artifact.version,
                plan->revert.state == REVERT_KEPT ? ", as asked for"
                : plan->revert.state == REVERT_NO_TARGET
                    ? ": the release names no previous version"
                    : ": there is no version to go back to, or another release has the same one");
}

void preview_tell_rollback(struct telling *self, const struct plan *before, const struct plan *after)
{
    const struct store_key nodes = plan_node_key(after->plan_id, "");
    struct preview_hosts *hosts = &self->out->hosts;
    struct forecast forecast = {
        .undo = {.reader = self->after, .arena = self->arena, .artifact = after->artifact.name},
        .plan = after,
        .leaving = hosts};
    if (plan_stages_flags(after)) {
        preview_say(self, "With the rollback, %s.", plan_flags_say_rollback(after));
        hosts->total = before->ended_ms == 0 ? plan_exposed(before) : 0;
        if (hosts->total > 0)
            preview_say(self, "The change has reached %s.", preview_host_count(self->arena, hosts->total));
        return;
    }
    undo_read_plans(&forecast.undo);
    for (uint32_t i = 0; i < forecast.undo.count; i++)
        forecast.undo.all[i].is_meant = version_same(forecast.undo.plans[i].plan_id, after->plan_id);
    reader_scan(self->after, &nodes, false, visit_node, &forecast);
    if (forecast.undo.is_cut)
        count_the_rest(&forecast);

    if (before->phase == PLAN_ROLLED_BACK)
        preview_say(self, "It was rolled back already, by %s.",
                    before->last_actor != NULL ? before->last_actor : "system");
    if (hosts->total > 0)
        say_leaving(self, &forecast);
    const char *flags = undo_say_flags(self->after, after->artifact.name, forecast.undo.moves, self->arena);
    if (*flags)
        preview_say(self, "Flags need this version%s.", flags);
    if (forecast.staying > 0)
        say_staying(self, &forecast);
    if (hosts->total + forecast.staying == 0)
        preview_say(self, "No host runs %s by this release.", after->artifact.version);
    const bool offered = before->phase != PLAN_ROLLED_BACK && before->phase != PLAN_CANCELLED;
    if (offered && preview_awaited(before) > 0)
        preview_say(self, "It is no longer offered to the %s still waiting for it%s.",
                    preview_host_count(self->arena, preview_awaited(before)),
                    brings_hosts_back(after) ? "; any that start it first go back too" : "");
}
