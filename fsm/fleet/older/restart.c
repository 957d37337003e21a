/* Restarts of an artifact's worker on all its hosts, a few at a time.
 *
 *     running --a host fails, `stop`--> stopped --`resume`--> running --every host has had its turn--> completed
 *
 * Hosts get their turn in the order of their names, from ticks; the first one alone. A turn is the restart's id in the
 * host's record, and stands until the host says what came of it. Its agent does each id once, and watches the new worker.
 * A turn needs a slot in the artifact's budget (restart_budget.h), and hosts that hold one go first.
 * Each environment has its own restart. One that names no environment reaches all hosts, and is kept as production's.
 * A restart may also carry a revision of the service's settings (settings/settings.h).
 *
 * Invariants:
 *   (1) A host's row names a restart exactly while that restart is on record, and has the host in `turns`.
 *   (2) No host up to `after` gets another turn.
 *   (3) Key 'Q' is there exactly while a tick has a turn to give. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/output.h"
#include "fsm/commands.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/fleet/older/restart_internal.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

void older_record_event(struct apply *apply, const struct older_restart *self, const char *event_name,
                        const char *action, enum audit_outcome outcome, const char *reason)
{
    const struct restart shown = older_summarize(self);
    restart_record_event(apply, &shown, event_name, action, outcome, reason);
}

static bool has_turn_to_give(const struct older_restart *self)
{
    const uint64_t most = self->restarted == 0 ? 1 : self->request.max_parallel;
    return self->phase == RESTART_RUNNING && !self->all_seen && !self->is_blocked && self->turn_count < most;
}

static void conclude(struct apply *apply, struct older_restart *self)
{
    if (settings_conclude(apply, self)) {
        self->phase = RESTART_COMPLETED;
        older_record_event(apply, self, EVENT_FLEET_RESTART_COMPLETED, "complete", AUDIT_SUCCESS, NULL);
        return;
    }
    self->phase = RESTART_STOPPED;
    self->why_stopped = "no host could prove it";
    older_record_event(apply, self, EVENT_SETTINGS_ROLLED_BACK, "stop", AUDIT_FAILURE, self->why_stopped);
}

void restart_save(struct apply *apply, struct older_restart *self)
{
    const char *name = older_scoped_name(self, apply->arena);
    const struct store_key key = older_key(name), due = older_due_key(name);
    if (self->phase == RESTART_RUNNING && self->all_seen && self->turn_count == 0)
        conclude(apply, self);
    self->updated_ms = apply->time_ms;
    store_put_record(apply->store, &key, &older_schema, self);
    if (has_turn_to_give(self))
        store_put(apply->store, &due, span_of(NULL, 0));
    else
        store_delete(apply->store, &due);
}

/* --- slots --- */

void restart_drop_name(const char **names, size_t *count, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++)
        if (strcmp(names[i], name) != 0)
            names[kept++] = names[i];
    *count = kept;
}

static const char **make_room(const char **names, size_t count, struct arena *arena)
{
    const char **all = arena_new(arena, (RESTART_PARALLEL_MAX + 1) * sizeof *all);
    if (count > 0)
        memcpy(all, names, count * sizeof *all);
    return all;
}

static void stop_because(struct apply *apply, struct older_restart *self, const char *why)
{
    self->phase = RESTART_STOPPED;
    self->why_stopped = why;
    self->has_stopped_itself = true;
    older_record_event(apply, self,
                       self->is_rolled_back ? EVENT_SETTINGS_ROLLED_BACK : EVENT_FLEET_RESTART_FAILED, "stop",
                       AUDIT_FAILURE, output_remove(why, apply->arena));
    restart_recall_orders(apply, self);
    older_release_hosts(apply, self, self->out, self->out_count);
}

/* The caller has made room in `out`, writes the host, and saves the restart. */
static struct turn claim_slot(struct restart_budget *budget, struct older_restart *self,
                              const struct host *host, enum turn_asker asker)
{
    const char *freeze =
        settings_find_freeze(apply_reader(budget->apply), &self->request, self->started_ms, &budget->arena);
    struct turn turn = {.verdict = TURN_WAIT};
    if (freeze == NULL)
        turn = restart_budget_judge(budget, self, host, asker);
    else if (self->phase == RESTART_RUNNING)
        stop_because(
            budget->apply, self,
            arena_printf(&budget->arena, "kill switch %s freezes it; resume it once that is off", freeze));
    self->is_blocked |= turn.verdict != TURN_GO;
    if (turn.verdict != TURN_GO)
        return turn;
    host_artifact(host, self->request.artifact)->holds_restart = false;
    self->out[self->out_count++] = arena_printf(&budget->arena, "%s", host->host_id);
    restart_budget_note(budget, host);
    return turn;
}

/* A host needs its slot neither while it waits for its window, nor once its new worker serves. One that recovers before its
 * restart has a service to lose again, so it needs the slot of a serving host. */
static void follow_turn(struct apply *apply, struct host *host, struct host_artifact *row, bool was_pending)
{
    const bool waits = host_waits(row) != NULL, is_back = row->evidence.healthy_ms == apply->time_ms &&
                                                          row->told.facts.activity != ACTIVITY_RESTARTING;
    struct restart_budget budget;
    struct older_restart self;
    if ((row->holds_restart ? waits : !waits && !is_back) ||
        !older_read_turn(apply_reader(apply), row, apply->arena, &self))
        return;
    /* An old agent's order is its lease, and a worker that is up again doesn't show that the restart has
     * begun. */
    if (!lease_is_known_to(host) && self.phase == RESTART_RUNNING && !waits && !was_pending &&
        !row->holds_restart)
        return;
    const bool had_slot = text_is_listed(self.out, self.out_count, host->host_id);
    restart_drop_name(self.out, &self.out_count, host->host_id);
    older_release_hosts(apply, &self, &host->host_id, 1);
    row->holds_restart |= was_pending && !waits && self.phase == RESTART_RUNNING;
    if (!row->holds_restart || self.phase != RESTART_RUNNING) {
        row->holds_restart |= waits;
        /* Saving a stopped restart renews its claim on the hosts that it left down. */
        if (had_slot || self.phase == RESTART_RUNNING)
            restart_save(apply, &self);
        return;
    }
    self.out = make_room(self.out, self.out_count, apply->arena);
    older_budget_init(&budget, apply, &self);
    (void)claim_slot(&budget, &self, host, TURN_RESTART_SLOT);
    restart_save(apply, &self);
    restart_budget_done(&budget);
}

/* A host that can't have its lease soon gives up its slot, and a tick decides as for any host that waits. */
static void judge_lease(struct apply *apply, struct host *host, struct host_artifact *row)
{
    struct restart_budget budget;
    struct older_restart self;
    if (row->lease != LEASE_ASKING || row->restart_id == NULL || row->holds_restart ||
        (host_row_has_offer(row) && !row->holds_offer) ||
        !older_read_turn(apply_reader(apply), row, apply->arena, &self) || self.phase != RESTART_RUNNING)
        return;
    restart_drop_name(self.out, &self.out_count, host->host_id);
    self.out = make_room(self.out, self.out_count, apply->arena);
    older_budget_init(&budget, apply, &self);
    const struct turn turn = claim_slot(&budget, &self, host, TURN_RESTART_LEASE);
    row->holds_restart = turn.verdict != TURN_GO &&
                         (turn.hosts.count > 0 || apply->time_ms >= row->lease_ms + BUDGET_ANSWER_MS);
    if (turn.verdict == TURN_GO)
        lease_grant(row, apply->time_ms);
    if (turn.verdict == TURN_GO || row->holds_restart || self.phase != RESTART_RUNNING) {
        restart_save(apply, &self);
        older_wake(apply, row->told.name);
    }
    restart_budget_done(&budget);
}

/* --- the end of a turn --- */

void restart_recall_orders(struct apply *apply, const struct older_restart *self)
{
    const char *artifact = self->request.artifact;
    for (size_t i = 0; i < self->out_count && !plan_wrote_enough(apply); i++) {
        struct apply_part part;
        struct host host;
        apply_part_begin(apply, &part);
        if (host_read(apply_reader(apply), self->out[i], apply->arena, &host) && host.answers &&
            standing_last(&host, host_artifact(&host, artifact)) == STANDING_UP)
            evidence_ask(apply, self->out[i], artifact);
        apply_part_end(apply, &part);
    }
}

static void note_failure(struct apply *apply, struct older_restart *self, const char *host_id,
                         const char *detail)
{
    const char *why = arena_printf(apply->arena, "it failed on %s: %s", host_id, detail);
    restart_name(&self->failed, host_id, detail, apply->arena);
    if (self->phase == RESTART_RUNNING)
        stop_because(apply, self, why);
}

static void count_turn(struct apply *apply, struct older_restart *self, const char *host_id,
                       enum host_restart_outcome outcome, const char *detail)
{
    restart_drop_name(self->turns, &self->turn_count, host_id);
    restart_drop_name(self->out, &self->out_count, host_id);
    older_release_hosts(apply, self, &host_id, 1);
    if (outcome == HOST_RESTARTED)
        self->restarted++;
    else if (outcome == HOST_RESTART_SKIPPED)
        restart_name(&self->skipped, host_id, detail, apply->arena);
    else
        note_failure(apply, self, host_id, detail);
    restart_save(apply, self);
    older_wake(apply, self->request.artifact);
}

static void end_turn(struct apply *apply, const struct host *host, struct host_artifact *row,
                     enum host_restart_outcome outcome, const char *detail)
{
    struct apply_part part;
    struct older_restart restart;
    apply_part_begin(apply, &part);
    if (older_read_turn(apply_reader(apply), row, apply->arena, &restart)) {
        const bool has_missed = outcome == HOST_RESTARTED && restart.request.revision != NULL &&
                                restart_row_lacks(row, restart.request.revision);
        outcome = has_missed ? HOST_RESTART_FAILED : outcome;
        settings_note_turn(apply, &restart, row, outcome == HOST_RESTART_FAILED && host->silent_ms == 0);
        count_turn(apply, &restart, host->host_id, outcome,
                   has_missed           ? "it has restarted without those settings"
                   : text_given(detail) ? detail
                                        : "it gave no reason");
    }
    apply_part_end(apply, &part);
    row->restart_id = NULL;
    row->holds_restart = false;
}

/* If all other hosts fail their requests as badly, the restart isn't the cause. */
static bool fails_alone(struct apply *apply, const struct host *host, const struct host_artifact *row)
{
    struct older_restart self;
    if (standing_failing_ms(host, row) == 0 ||
        !older_read_turn(apply_reader(apply), row, apply->arena, &self))
        return false;
    const struct peers peers = {
        .reader = apply_reader(apply), .host_id = host->host_id, .restart = &self.request};
    const struct peer_rates rates = peers_find_rates(&peers, NULL, standing_failing(host, row));
    return rates.any_does_better || !rates.any_is_up;
}

/* A restart that has stopped for lack of a witness tries again, without the override that a person's `resume` would give. */
static void resume_with_witness(struct apply *apply, struct older_restart *self, const struct host *host)
{
    if (self->spared == NULL || !restart_has_peer(apply_reader(apply), &self->request, host) ||
        text_same(self->spared, host->host_id))
        return;
    self->phase = RESTART_RUNNING;
    self->is_blocked = true;
    self->has_stopped_itself = false;
    self->why_stopped = self->spared = NULL;
    self->despite_down_ms = 0;
    older_record_event(apply, self, EVENT_FLEET_RESTART_RESUMED, "resume", AUDIT_SUCCESS,
                       arena_printf(apply->arena, "%s is back", host->host_id));
    restart_save(apply, self);
    older_wake(apply, self->request.artifact);
}

static void note_return(struct apply *apply, const struct host *host, const struct host_artifact *row)
{
    if (row->restart_id != NULL || standing_of(host, row) != STANDING_UP)
        return;
    const struct older_restarts found = older_read_all(apply_reader(apply), row->told.name, apply->arena);
    for (uint32_t i = 0; i < found.count; i++)
        resume_with_witness(apply, &found.all[i], host);
}

static const char *find_turn_obstacle(struct apply *apply, const struct host *host,
                                      const struct host_artifact *row)
{
    struct older_restart self;
    const char *obstacle = restart_obstacle(host, row);
    return obstacle == NULL && older_read_turn(apply_reader(apply), row, apply->arena, &self)
               ? settings_hinder_turn(apply_reader(apply), &self.request, host, apply->arena)
               : obstacle;
}

void older_hear(struct apply *apply, struct host *host, const struct host_report *report,
                const bool *was_pending)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        note_return(apply, host, row);
        if (row->restart_id == NULL)
            continue;
        const struct host_told *told = host_told_of(report, row->told.name);
        const char *obstacle = find_turn_obstacle(apply, host, row);
        if (told == NULL)
            end_turn(apply, host, row, HOST_RESTART_SKIPPED, "it no longer has the artifact");
        else if (host_restart_has_ended(row, told) && told->restart.outcome == HOST_RESTARTED &&
                 row->lease == LEASE_HARMFUL && !lease_awaits_switch(host, row))
            end_turn(apply, host, row, HOST_RESTART_FAILED,
                     arena_printf(apply->arena, "%s has gone down there since", row->harmed));
        else if (host_restart_has_ended(row, told) && told->restart.outcome == HOST_RESTARTED &&
                 fails_alone(apply, host, row))
            end_turn(apply, host, row, HOST_RESTART_FAILED,
                     "its new worker passes its probe, but fails over 20 % of its requests");
        else if (host_restart_has_ended(row, told))
            end_turn(apply, host, row, told->restart.outcome, told->restart.detail);
        else if (obstacle != NULL)
            end_turn(apply, host, row, HOST_RESTART_SKIPPED, obstacle);
        else
            follow_turn(apply, host, row, was_pending[i]);
        judge_lease(apply, host, row);
    }
}

/* A host reports the end of its wait before it restarts, so a waiting host is skipped. Any other silent
 * host may have died of its restart. */
static void note_silence(struct apply *apply, struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        if (row->restart_id != NULL &&
            (host_waits(row) != NULL || row->holds_restart || lease_holds_back(host, row)))
            end_turn(apply, host, row, HOST_RESTART_SKIPPED, "it fell silent while it waited");
        else if (row->restart_id != NULL)
            end_turn(apply, host, row, HOST_RESTART_FAILED, "it fell silent, and its worker may be down");
    }
}

static void note_removal(struct apply *apply, struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host->artifacts[i].restart_id != NULL)
            end_turn(apply, host, &host->artifacts[i], HOST_RESTART_SKIPPED, "it was removed from the fleet");
}

void older_lose_host(struct apply *apply, struct host *host, bool is_removed)
{
    if (apply->level >= LEVEL_8)
        return;
    if (is_removed)
        note_removal(apply, host);
    else
        note_silence(apply, host);
}

/* --- giving turns --- */

struct first_name {
    char name[SCOPED_NAME_BYTES_MAX + 1];
    bool found;
};

static bool take_first_name(void *context, struct span key, struct span value)
{
    struct first_name *first = context;
    (void)value;
    first->found = key.bytes > 1 && key.bytes <= sizeof first->name;
    if (first->found)
        memcpy(first->name, (const char *)key.data + 1, key.bytes - 1);
    return false;
}

static struct first_name first_due(struct reader reader)
{
    const struct store_key all = older_due_key("");
    struct first_name first = {0};
    reader_scan(reader, &all, false, take_first_name, &first);
    return first;
}

static struct first_name find_next_host(struct reader reader, const struct older_restart *self)
{
    const char *after = self->after;
    const struct store_key all = host_key(""), limit = store_key_after(&all);
    struct store_key from = host_key(after == NULL ? "" : after);
    struct first_name first = {0};
    store_key_append_u8(&from, 0);
    if (self->request.host_id == NULL)
        reader_scan_range(reader, &from, &limit, take_first_name, &first);
    else if (after == NULL)
        first.found = text_print(first.name, sizeof first.name, "%s", self->request.host_id);
    return first;
}

struct meeting {
    struct turn turn; /* the verdict is also TURN_GO for a host that gets no turn */
    const char *obstacle;
    bool has_turn;
};

/* @param host_id  outlives the restart in memory */
static struct meeting meet_host(struct restart_budget *budget, struct older_restart *self,
                                const char *host_id, bool is_early)
{
    struct apply *apply = budget->apply;
    struct apply_part part;
    struct host host;
    apply_part_begin(apply, &part);
    const bool is_new = !text_is_listed(self->early, self->early_count, host_id) &&
                        host_read(apply_reader(apply), host_id, apply->arena, &host),
               is_meant = is_new && restart_concerns(apply_reader(apply), &self->request, &host);
    if (is_new && self->request.revision != NULL)
        settings_note_exposure(apply, &host, self->request.artifact);
    struct host_artifact *row = is_meant ? host_artifact(&host, self->request.artifact) : NULL;
    struct meeting meeting = {.turn.verdict = TURN_GO,
                              .obstacle = is_meant ? restart_obstacle(&host, row) : NULL};
    if (is_meant && meeting.obstacle == NULL)
        meeting.obstacle = settings_hinder_turn(apply_reader(apply), &self->request, &host, apply->arena);
    if (is_meant && row->restart_id != NULL && !text_same(row->restart_id, self->restart_id))
        meeting.obstacle = "it has a turn in the restart of the environment that it has left";
    if (is_meant && meeting.obstacle == NULL && !(is_early && row->evidence.asked != 0)) {
        meeting.turn = claim_slot(budget, self, &host, TURN_RESTART_SLOT);
        meeting.has_turn = meeting.turn.verdict == TURN_GO;
    }
    if (meeting.has_turn) {
        row->restart_id = self->restart_id;
        host_write(apply, &host);
        self->turns[self->turn_count++] = host_id;
    }
    apply_part_end(apply, &part);
    return meeting;
}

static bool has_had_turn(const struct older_restart *self, const char *host_id)
{
    return text_is_listed(self->early, self->early_count, host_id) ||
           (self->after != NULL && strcmp(host_id, self->after) <= 0);
}

static bool is_silent(struct apply *apply, const char *host_id, const char *artifact)
{
    struct host host;
    return host_read(apply_reader(apply), host_id, apply->arena, &host) &&
           standing_of(&host, NULL) != STANDING_DRAINED &&
           evidence_is_overdue(&host, host_artifact(&host, artifact), apply->time_ms, BUDGET_ANSWER_MS);
}

static bool is_failing(struct apply *apply, const char *host_id, const char *artifact)
{
    const struct host_artifact *row =
        host_read_artifact(apply_reader(apply), host_id, artifact, apply->arena);
    return row != NULL && row->evidence.failing_ms != 0;
}

/* The host that is in the way goes first, since a restart may be its cure. Otherwise a person decides. */
static void clear_way(struct restart_budget *budget, struct older_restart *self, const char *host_id,
                      const struct turn *turn)
{
    struct apply *apply = budget->apply;
    uint32_t next = 0;
    while (next + 1 < turn->hosts.count && has_had_turn(self, turn->hosts.ids[next]))
        next++;
    const char *culprit = turn->hosts.ids[next], *why;
    if (turn->hosts.count == 0 || text_is_listed(self->turns, self->turn_count, culprit))
        return;
    if (!has_had_turn(self, culprit) && self->early_count < RESTART_PARALLEL_MAX &&
        self->turn_count < self->request.max_parallel && meet_host(budget, self, culprit, true).has_turn) {
        self->early[self->early_count++] = culprit;
        return;
    }
    if (turn->rule == TURN_WITNESS && is_silent(apply, culprit, self->request.artifact)) {
        self->despite_down_ms = apply->time_ms;
        self->spared = host_id;
        why = arena_printf(apply->arena,
                           "%s doesn't answer, and the next host is the last one that serves; it continues "
                           "when a host returns. "
                           "Resuming restarts that host now, so the service is down meanwhile",
                           culprit);
    } else if (turn->rule == TURN_WITNESS) {
        self->despite_down_ms = apply->time_ms;
        why = arena_printf(
            apply->arena,
            "a worker %s on %s, and the next host is the last one that serves; resuming "
            "restarts it, so the service is down meanwhile",
            is_failing(apply, culprit, self->request.artifact) ? "fails its requests" : "is down", culprit);
    } else if (turn->rule == TURN_PARTNERS) {
        self->awaits_partner = true;
        why = arena_printf(
            apply->arena,
            "%s is down or doesn't answer, and one_per allows only one host of each %s to be out", culprit,
            turn->label);
    } else {
        self->awaits_partner = false;
        self->excused = budget->down;
        why = arena_printf(
            apply->arena,
            "%s is down after a rollout, and max_parallel allows no more; resuming continues past it",
            culprit);
    }
    stop_because(apply, self, why);
}

/* Gives slots to the hosts whose wait ended while no slot was free. */
static void admit_held_hosts(struct restart_budget *budget, struct older_restart *self)
{
    struct apply *apply = budget->apply;
    self->is_blocked = false;
    for (size_t i = 0; i < self->turn_count && !self->is_blocked; i++) {
        struct turn turn = {.verdict = TURN_WAIT};
        struct apply_part part;
        struct host host;
        apply_part_begin(apply, &part);
        const struct host_artifact *row = host_read(apply_reader(apply), self->turns[i], apply->arena, &host)
                                              ? host_artifact(&host, self->request.artifact)
                                              : NULL;
        if (row != NULL && row->holds_restart && host_waits(row) == NULL)
            turn = claim_slot(budget, self, &host, TURN_RESTART_SLOT);
        if (turn.verdict == TURN_GO)
            host_write(apply, &host);
        apply_part_end(apply, &part);
        clear_way(budget, self, self->turns[i], &turn);
    }
}

static void give_turns(struct apply *apply, struct older_restart *self, uint32_t *looks)
{
    struct restart_budget budget;
    older_budget_init(&budget, apply, self);
    *looks -= budget.count < *looks ? budget.count : *looks - 1;
    self->turns = make_room(self->turns, self->turn_count, apply->arena);
    self->out = make_room(self->out, self->out_count, apply->arena);
    self->early = make_room(self->early, self->early_count, apply->arena);
    self->excused = self->excused < budget.down ? self->excused : budget.down;
    if (self->is_blocked)
        admit_held_hosts(&budget, self);
    for (; *looks > 0 && has_turn_to_give(self) && !plan_wrote_enough(apply); --*looks) {
        const struct first_name next = find_next_host(apply_reader(apply), self);
        self->all_seen = !next.found;
        if (!next.found)
            continue;
        const char *host_id = arena_printf(apply->arena, "%s", next.name);
        const struct meeting meeting = meet_host(&budget, self, host_id, false);
        if (meeting.obstacle != NULL)
            restart_name(&self->skipped, host_id, meeting.obstacle, apply->arena);
        self->after = meeting.turn.verdict == TURN_GO ? host_id : self->after;
        clear_way(&budget, self, host_id, &meeting.turn);
    }
    restart_save(apply, self);
    restart_budget_done(&budget);
}

void older_tick(struct apply *apply)
{
    uint32_t budget = RESTART_TICK_HOSTS_MAX;
    if (apply->level >= LEVEL_8) {
        older_convert(apply, NULL);
        return;
    }
    while (budget-- > 1 && !plan_wrote_enough(apply) && !store_failed(apply->store)) {
        const struct first_name due = first_due(apply_reader(apply));
        struct apply_part part;
        struct older_restart restart;
        if (!due.found)
            return;
        apply_part_begin(apply, &part);
        if (older_read(apply_reader(apply), due.name, apply->arena, &restart))
            give_turns(apply, &restart, &budget);
        else
            apply_damaged(apply, "a restart of \"%s\" is due, and there is none", due.name);
        apply_part_end(apply, &part);
    }
}

bool older_wants_tick(struct view *view)
{
    const struct store_key all = older_key("");
    struct first_name any = {0};
    if (reader_meta(view_reader(view))->level < LEVEL_8)
        return first_due(view_reader(view)).found;
    view_scan(view, &all, false, take_first_name, &any);
    return any.found;
}
