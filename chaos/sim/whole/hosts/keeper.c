/* A fake worker, and a keeper that restarts it with the pauses of agent/worker/keeper.c. */
#include <string.h>

#include "base/amount.h"
#include "base/backoff.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/fleet.h"

#define START_MAX_MS  2500u
#define SLOW_START_MS 200000u
#define REPLAY_MS     130000u
#define REQUEST_MS    10u /* between two requests to a worker */
#define FRAIL_EXITS   3u

static bool is_web(const struct sim_program *self)
{
    return self == &self->host->programs[PROGRAM_WEB];
}

bool program_has_worker(const struct sim_program *self)
{
    return !fleet.has_files || !is_web(self);
}

struct sim_version program_version(const struct sim_program *self, const char *version)
{
    static const enum sim_flaw flaws[10] = {
        [FLEET_SICK] = FLAW_ERRORS, [FLEET_BROKEN] = FLAW_NO_START, [FLEET_FRAIL] = FLAW_FRAIL};
    const uint32_t number = is_web(self) ? fleet_number(version) : 0;
    return fleet.versions != NULL
               ? fleet.versions[number]
               : (struct sim_version){.flaw = flaws[number % 10], .start_within_ms = 2 * SLOW_START_MS};
}

static uint32_t find_value(const struct sim_program *self, const char *revision)
{
    const char *text = revision[0] != '\0' ? json_string_value(json_object_get(self->given, revision)) : "";
    REQUIRE(text != NULL, "settings/given", "%s has revision %s, which it was never given", self->host->name,
            revision);
    return fleet_number(text);
}

uint32_t worker_value(const struct sim_program *self)
{
    return find_value(self, self->keeper.status.revision);
}

uint32_t program_next_value(const struct sim_program *self)
{
    return find_value(self, self->revisions.current);
}

static struct sim_value read_value(const struct sim_program *self)
{
    const uint32_t number = worker_value(self);
    return fleet.values != NULL && is_web(self) ? fleet.values[number] : (struct sim_value){0};
}

/* Of its version or its settings. */
static bool has_flaw(const struct sim_program *self, enum sim_flaw flaw)
{
    return program_version(self, self->keeper.version).flaw == flaw || read_value(self).flaw == flaw;
}

static void wake_neighbour(struct sim_program *self)
{
    if (read_value(self).breaks_app)
        program_wake(&self->host->programs[PROGRAM_APP]);
}

/* --- a worker's life --- */

static void start_worker(void *context);

static void exit_worker(void *context)
{
    struct sim_program *self = context;
    struct sim_keeper *keeper = &self->keeper;
    struct keeper_status *status = &keeper->status;
    if (world.now_ms - status->began_ms > KEEPER_CALM_MS)
        keeper->pauses = 0;
    keeper->is_up = false;
    status->worker = 0;
    status->exits++;
    if (status->restarts++ == 0)
        status->restarts_since_ms = WORLD_WALL_MS + world.now_ms;
    (void)text_print(status->last, sizeof status->last, "exit code 1");
    const uint64_t pause_ms = backoff_ms(KEEPER_PAUSE_MIN_MS, KEEPER_PAUSE_MAX_MS, keeper->pauses++);
    if (status->exits <= FRAIL_EXITS || !mutant_is("keeper-gives-up"))
        alarm_set(&keeper->next, backoff_spread(pause_ms, (uint32_t)random_next(&world.random)), start_worker,
                  self);
    program_wake(self);
}

static void hang_worker(void *context)
{
    struct sim_program *self = context;
    self->keeper.is_up = false;
    program_wake(self);
}

static void end_startup(void *context)
{
    struct sim_program *self = context;
    struct sim_keeper *keeper = &self->keeper;
    const struct sim_version version = program_version(self, keeper->version);
    const struct sim_value value = read_value(self);
    if (has_flaw(self, FLAW_NO_START) || version.is_outdated || value.is_outdated ||
        (version.needs_value != 0 && version.needs_value != worker_value(self)) ||
        (is_web(self) && fleet_number(keeper->version) < self->host->broken_below) ||
        fleet.outage == OUTAGE_NO_START || fleet.outage == OUTAGE_EXITS) {
        exit_worker(self);
        return;
    }
    keeper->is_up = !has_flaw(self, FLAW_NEVER_UP) || version.lacks_probe;
    fleet.replayed_ms = self->host->must_replay ? world.now_ms : fleet.replayed_ms;
    self->host->must_replay = false;
    if (fleet.outage == OUTAGE_FLAPS || (has_flaw(self, FLAW_FRAIL) && keeper->status.exits < FRAIL_EXITS))
        alarm_set(&keeper->next, world_draw(100, 5000), exit_worker, self);
    else if (value.hangs_ms != 0)
        alarm_set(&keeper->next, value.hangs_ms, hang_worker, self);
    program_wake(self);
}

static void start_worker(void *context)
{
    static pid_t last_pid;
    struct sim_program *self = context;
    struct sim_keeper *keeper = &self->keeper;
    const struct sim_version version = program_version(self, keeper->version);
    keeper->failed_ms = 0;
    keeper->is_poisoned = fleet.poisons_workers;
    memcpy(keeper->status.revision, self->revisions.current, sizeof keeper->status.revision);
    const struct sim_value value = read_value(self);
    keeper->has_errors = has_flaw(self, FLAW_ERRORS) || keeper->is_poisoned || value.fails_from_ms != 0;
    wake_neighbour(self);
    keeper->status.worker = ++last_pid;
    keeper->status.began_ms = world.now_ms;
    keeper->status.started_ms = WORLD_WALL_MS + world.now_ms;
    const uint64_t start_ms =
        version.lacks_probe ? 0 : amount_max(version.start_ms, value.start_ms) + world_draw(20, START_MAX_MS);
    const bool replays = self->host->must_replay && self->core.journal.now.version[0] != '\0' &&
                         !version.lacks_probe && fleet_number(keeper->version) >= self->host->broken_below;
    alarm_set(&keeper->next,
              self->host->is_slow ? SLOW_START_MS
              : replays           ? REPLAY_MS
                                  : start_ms,
              end_startup, self);
}

void worker_meet_outage(struct sim_program *self)
{
    if (self->keeper.is_up && (fleet.outage == OUTAGE_EXITS || fleet.outage == OUTAGE_FLAPS))
        alarm_set(&self->keeper.next, world_draw(0, 1000), exit_worker, self);
    program_wake(self);
}

void worker_crash(struct sim_program *self)
{
    if (self->keeper.is_up)
        alarm_set(&self->keeper.next, 0, exit_worker, self);
}

static uint64_t sum_failed_ms(const struct sim_program *self)
{
    const uint64_t expired_ms = read_value(self).fails_from_ms,
                   failing_ms = expired_ms != 0 ? expired_ms : self->host->failing_ms,
                   began_ms = self->keeper.status.began_ms;
    if (failing_ms == 0 || !is_web(self))
        return self->keeper.failed_ms;
    return self->keeper.failed_ms + world.now_ms - (failing_ms > began_ms ? failing_ms : began_ms);
}

void worker_fail_requests(struct sim_program *self, bool fails)
{
    self->keeper.failed_ms = sum_failed_ms(self);
    self->host->failing_ms = fails ? world.now_ms : 0;
    program_wake(self);
}

/* --- its keeper --- */

void worker_kill(struct sim_program *self)
{
    wake_neighbour(self);
    alarm_clear(&self->keeper.next);
    self->keeper = (struct sim_keeper){0};
    self->is_unhealthy = false;
}

void worker_keep(struct sim_program *self, const char *version)
{
    if (strcmp(self->keeper.version, version) == 0 || !program_has_worker(self))
        return;
    worker_kill(self);
    (void)text_print(self->keeper.version, sizeof self->keeper.version, "%s", version);
    if (version[0] != '\0')
        start_worker(self);
}

static void end_stop(void *context)
{
    worker_kill(context);
    program_wake(context);
}

uint64_t worker_stop(struct sim_program *self)
{
    struct sim_keeper *keeper = &self->keeper;
    if (!keeper->is_stopping)
        alarm_set(&keeper->next,
                  keeper->is_up ? program_version(self, keeper->version).stop_ms + world_draw(1, 200) : 0,
                  end_stop, self);
    keeper->is_stopping = true;
    keeper->is_up = false;
    return keeper->next.at_ms - world.now_ms;
}

/* --- what can be seen of it --- */

bool worker_serves(const struct sim_program *self)
{
    if (!program_has_worker(self))
        return true;
    const bool fails_probe =
        self->is_unhealthy || self->lacks_neighbour || fleet.outage == OUTAGE_PROBES ||
        (is_web(self) ? self->host->value < 0 : read_value(&self->host->programs[PROGRAM_WEB]).breaks_app);
    return self->keeper.is_up && (!fails_probe || program_version(self, self->keeper.version).lacks_probe);
}

struct keeper_status worker_status(const struct sim_program *self)
{
    struct keeper_status status = self->keeper.status;
    if (status.restarts < KEEPER_RESTARTS_MIN ||
        (status.worker != 0 && world.now_ms > status.began_ms + KEEPER_QUIET_MS))
        status.restarts = 0;
    return status;
}

struct worker_sample worker_sample(const struct sim_program *self)
{
    const uint64_t request_ms = fleet.request_ms != 0 ? fleet.request_ms : REQUEST_MS;
    const bool counts = self->keeper.status.worker != 0 && !self->host->gets_no_requests;
    const uint64_t requests = counts ? (world.now_ms - self->keeper.status.began_ms) / request_ms : 0;
    const uint64_t failed = counts ? sum_failed_ms(self) / request_ms : 0;
    const bool is_sick = has_flaw(self, FLAW_ERRORS) || self->keeper.is_poisoned;
    struct worker_sample sample = {
        .counts = program_has_worker(self),
        .counted = {.requests = requests, .errors = failed + (is_sick ? (requests - failed) * 2 / 5 : 0)}};
    if (fleet.reports_usage) {
        const struct sim_version version = program_version(self, self->keeper.version);
        const uint64_t cold = fleet.cold_ms / request_ms,
                       slow =
                           version.is_slow || read_value(self).is_slow || requests < cold ? requests : cold;
        sample.counted.ms = requests * request_ms;
        sample.counted.timed = requests;
        sample.counted.latency_ms = 20 * (requests + 9 * slow);
        sample.is_reversible = !version.has_apply;
    }
    return sample;
}
