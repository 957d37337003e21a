/* Drives the agent's core for one artifact. Each action ends with an alarm, so anything may happen between two of them. */
#include <string.h>

#include "agent/sync/artifact_report.h"
#include "chaos/sim/whole/fleet.h"

#define TRIAL_LOOK_MS 2000u /* a change of the worker wakes it earlier */

static const struct edge_settings settings = {
    .url_count = 1,
    .limits = {
        .check_seconds = 60, .start_seconds = 60, .crash_seconds = 60, .canary_seconds = 300, .versions = 3}};

/* --- a step --- */

static void note_for_checks(struct sim_program *self)
{
    const struct unit_core *core = &self->core;
    struct sim_host *host = self->host;
    if (core->state == STATE_BEGINNING) {
        self->offered = fleet_number(core->journal.next.version);
        self->activated = core->offer.offer_id[0] != '\0' && core->offer.direction != DIRECTION_ROLLBACK;
        if (self == &host->programs[PROGRAM_WEB] && self->offered > host->newest_tried)
            host->newest_tried = self->offered;
    }
    if (core->state == STATE_BEGINNING_BACK) {
        self->gave_up |= 1ull << self->offered % 64;
        self->activated = false;
    }
    if (!core->report.is_switching)
        (void)text_print(self->version, sizeof self->version, "%s", self->link.version);
    if (fleet.watch_action != NULL)
        fleet.watch_action(self);
}

static void publish_report(struct sim_program *self)
{
    if (self->action.dealt != NULL)
        wishes_drop(&self->wishes, self->action.dealt);
    self->action.dealt = NULL;
    if (!self->core.has_news)
        return;
    self->core.has_news = false;
    agent_flags_note_versions(self->host);
    agent_report(self->host);
}

static void end_action(void *context);

static void end_delay(void *context)
{
    struct sim_program *self = context;
    alarm_set(&self->action_end, actions_begin(self), end_action, self);
}

/* An idle host sleeps until something wakes it. */
static void begin_rest(struct sim_program *self)
{
    const struct unit_core *core = &self->core;
    if (self->must_look || unit_has_work(core, &self->wishes))
        alarm_set(&self->action_end, 1, end_action, self);
    else if (!self->action.is_idle || unit_awaits_time(core))
        alarm_set(&self->action_end, UNIT_LOOK_MS, end_action, self);
    else if (core->journal.on_trial || core->journal.is_canary || core->report.failing != FAILS_FEW ||
             self->keeper.has_errors || self->host->failing_ms != 0)
        alarm_set(&self->action_end, TRIAL_LOOK_MS, end_action, self);
    self->must_look = false;
}

/* A real neighbour is probed all the time, but this one sleeps. */
static bool awaits_neighbour(const struct sim_program *self)
{
    EACH_PROGRAM (other, self->host)
        if (other != self && other->is_open &&
            lease_awaits_neighbour(&self->core.lease, &other->core.report)) {
            if (!alarm_is_set(&other->action_end))
                program_wake(other);
            return true;
        }
    return false;
}

static void take_step(struct sim_program *self, struct unit_event *event)
{
    struct sim_host *host = self->host;
    event->wishes = &self->wishes;
    event->now_ms = world.now_ms;
    event->wall_ms = WORLD_WALL_MS + world.now_ms;
    event->lost_ms = host->sync.lost_ms;
    event->has_staged_flags = host->flags.staged_ms > self->core.up_ms;
    event->is_window_closed = host->is_outside_window;
    event->awaits_neighbour =
        self->core.state == STATE_WATCHING && self->core.lease.granted_ms != 0 && awaits_neighbour(self);
    event->spare = worker_status(worker_find_side(self, !self->core.journal.is_second));
    const enum unit_state before = self->core.state;
    one_off_tend(self);
    self->action = unit_step(&self->core, event);
    one_off_tend(self);
    if (self->core.state != before && self->action.kind != ACTION_REST && self->action.kind != ACTION_LOOK)
        world_note(unit_states[self->core.state].name, WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts),
                   worker_serves(self));
    note_for_checks(self);
    publish_report(self);
    if (self->action.kind == ACTION_EXIT)
        agent_crash(host, world_draw(100, 3000));
    else if (self->action.kind == ACTION_REST)
        begin_rest(self);
    else if (self->action.kind == ACTION_STOP && self->action.delay_ms != 0)
        alarm_set(&self->action_end, self->action.delay_ms, end_delay, self);
    else
        alarm_set(&self->action_end,
                  unit_must_cancel(&self->core, &self->wishes) ? 1
                                                               : self->action.delay_ms + actions_begin(self),
                  end_action, self);
    /* A real agent keeps looking during the download. This one was just woken by the worker's exit, and gets no other call. */
    if (self->action.kind == ACTION_PREFETCH && program_has_worker(self) && !worker_serves(self))
        program_wake(self);
}

static void end_action(void *context)
{
    struct sim_program *self = context;
    const enum unit_action_kind kind = self->action.kind;
    struct unit_event event = {0};
    if (unit_must_cancel(&self->core, &self->wishes) && kind != ACTION_PAUSE && kind != ACTION_START)
        (void)error_set(&event.error, ERROR_CLOSED, "it was cancelled");
    else
        actions_finish(self, &event);
    const bool is_polling = kind == ACTION_REST || kind == ACTION_LOOK || self->action.delay_ms != 0;
    if (!is_polling && self->host->crash_percent != 0 && world_chance(self->host->crash_percent))
        agent_crash(self->host, world_draw(100, 3000));
    else
        take_step(self, &event);
}

void program_wake(struct sim_program *self)
{
    if (!self->is_open)
        return;
    self->must_look = self->action.kind != ACTION_REST;
    if (self->action.kind == ACTION_REST || unit_must_cancel(&self->core, &self->wishes)) {
        alarm_set(&self->action_end, 0, end_action, self);
    } else if (self->action.keeps_watch && unit_may_look(&self->core, world.now_ms)) {
        struct unit_event look = {0};
        actions_look(self, &look);
        unit_note_look(&self->core, &look);
        publish_report(self);
        if (unit_must_cancel(&self->core, &self->wishes))
            alarm_set(&self->action_end, 0, end_action, self);
    }
}

/* --- its life --- */

void program_open(struct sim_program *self)
{
    struct error error = {0};
    if (self->is_open)
        return;
    self->is_open = true;
    wishes_set_leave(&self->wishes, self->host->leave, self->stop);
    self->core = (struct unit_core){.settings = &settings,
                                    .is_recorded = true,
                                    .restart.record = self->restart,
                                    .revisions = self->revisions};
    REQUIRE(self->journal.length == 0 ||
                journal_unpack(bytes_span(&self->journal), &self->core.journal, &error) == ERROR_OK,
            "journal", "%s can't read what it has written: %s", self->host->name, error.message);
    if (self->core.journal.step == STEP_RESTING) /* an agent mends its links */
        self->link = self->core.journal.now;
    unit_core_start(&self->core, self->name);
    one_off_recall(self);
    program_wake(self);
}

void program_close(struct sim_program *self)
{
    alarm_clear(&self->action_end);
    self->is_open = false;
    self->loaded[0] = '\0';
    self->wishes = (struct unit_wishes){0};
    self->action = (struct unit_action){.kind = ACTION_REST};
}

void program_preinstall(struct sim_program *self, const char *version)
{
    const struct release release = release_of(version);
    journal_pack(&(struct journal){.now = release, .kept = {release}}, &self->journal);
    worker_keep(self, &self->keeper, version);
    alarm_clear(&self->keeper.next);
    self->keeper.is_up = true;
    program_open(self);
}

void program_erase(struct sim_program *self)
{
    worker_kill(self);
    one_off_kill(self);
    bytes_done(&self->journal);
    json_decref(self->given);
    *self = (struct sim_program){.host = self->host, .name = self->name};
    bytes_init(&self->journal, 0);
}

/* --- for scenarios and the sync --- */

void program_command(struct sim_program *self, struct offer command)
{
    if (self->host->is_down || self->host->leave != LEAVE_NONE || self->stop != LEAVE_NONE ||
        self->wishes.command.name[0] != '\0')
        return;
    program_open(self);
    (void)text_print(command.name, sizeof command.name, "%s", self->name);
    self->wishes.command = command;
    program_wake(self);
}

void program_set_unhealthy(struct sim_program *self, bool is_unhealthy)
{
    self->is_unhealthy = is_unhealthy;
    program_wake(self);
}

bool program_is_out(const struct sim_program *self)
{
    return self->host->leave != LEAVE_NONE || self->stop != LEAVE_NONE;
}

bool program_is_switching(const struct sim_program *self)
{
    return self->core.report.is_switching;
}

bool program_is_busy(const struct sim_program *self)
{
    return program_is_switching(self) || wishes_first(&self->wishes) != NULL ||
           alarm_is_set(&self->keeper.next);
}

void program_read_counters(struct sim_program *self)
{
    const struct worker_sample sample = worker_sample(self);
    struct unit_report report = self->core.report;
    if (self->is_open)
        report_take_sample(&report, &self->core.meter, &sample, world.now_ms);
}

json_t *program_describe(const struct sim_program *self, uint64_t node_level)
{
    if (!self->is_open)
        return NULL;
    struct unit_report report = self->core.report;
    report_add_wishes(&report, &self->wishes);
    struct rate_meter meter = self->core.meter;
    const struct worker_sample sample = worker_sample(self);
    report_take_sample(&report, &meter, &sample, world.now_ms);
    if (fleet.sends_no_windows)
        report.window = (struct rate_counts){0};
    return artifact_report(&report, node_level, false, world.now_ms);
}
