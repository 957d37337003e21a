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

static struct sim_value read_value(const struct sim_program *self, const struct sim_keeper *keeper)
{
    const uint32_t number = find_value(self, keeper->status.revision);
    return fleet.values != NULL && is_web(self) ? fleet.values[number] : (struct sim_value){0};
}

/* Of its version or its settings. */
static bool has_flaw(const struct sim_program *self, const struct sim_keeper *keeper, enum sim_flaw flaw)
{
    return program_version(self, keeper->version).flaw == flaw || read_value(self, keeper).flaw == flaw;
}

static void wake_neighbour(struct sim_program *self)
{
    if (read_value(self, &self->keeper).breaks_app)
        program_wake(&self->host->programs[PROGRAM_APP]);
}

/* --- a worker's life --- */

static void start_worker(void *context);

static void exit_worker(void *context)
{
    struct sim_keeper *keeper = context;
    struct sim_program *self = keeper->program;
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
                  keeper);
    program_wake(self);
}

static void hang_worker(void *context)
{
    struct sim_keeper *keeper = context;
    keeper->is_up = false;
    program_wake(keeper->program);
}

static void end_startup(void *context)
{
    struct sim_keeper *keeper = context;
    struct sim_program *self = keeper->program;
    const struct sim_version version = program_version(self, keeper->version);
    const struct sim_value value = read_value(self, keeper);
    if (has_flaw(self, keeper, FLAW_NO_START) || version.is_outdated || value.is_outdated ||
        (version.needs_value != 0 && version.needs_value != find_value(self, keeper->status.revision)) ||
        (is_web(self) && fleet_number(keeper->version) < self->host->broken_below) ||
        fleet.outage == OUTAGE_NO_START || fleet.outage == OUTAGE_EXITS) {
        exit_worker(keeper);
        return;
    }
    keeper->is_up = !has_flaw(self, keeper, FLAW_NEVER_UP) || version.lacks_probe;
    fleet.replayed_ms = self->host->must_replay ? world.now_ms : fleet.replayed_ms;
    self->host->must_replay = false;
    if (fleet.outage == OUTAGE_FLAPS ||
        (has_flaw(self, keeper, FLAW_FRAIL) && keeper->status.exits < FRAIL_EXITS))
        alarm_set(&keeper->next, world_draw(100, 5000), exit_worker, keeper);
    else if (value.hangs_ms != 0)
        alarm_set(&keeper->next, value.hangs_ms, hang_worker, keeper);
    program_wake(self);
}

static void start_worker(void *context)
{
    static pid_t last_pid;
    struct sim_keeper *keeper = context;
    struct sim_program *self = keeper->program;
    const struct sim_version version = program_version(self, keeper->version);
    keeper->failed_ms = 0;
    keeper->is_poisoned = fleet.poisons_workers;
    memcpy(keeper->status.revision, self->revisions.current, sizeof keeper->status.revision);
    const struct sim_value value = read_value(self, keeper);
    keeper->has_errors =
        has_flaw(self, keeper, FLAW_ERRORS) || keeper->is_poisoned || value.fails_from_ms != 0;
    wake_neighbour(self);
    keeper->status.worker = ++last_pid;
    keeper->status.began_ms = keeper->counted_ms = world.now_ms;
    keeper->status.started_ms = WORLD_WALL_MS + world.now_ms;
    const uint64_t start_ms =
        version.lacks_probe ? 0 : amount_max(version.start_ms, value.start_ms) + world_draw(20, START_MAX_MS);
    const bool is_alone = !(keeper == &self->keeper ? &self->spare : &self->keeper)->is_up;
    const bool replays = self->host->must_replay && is_alone && self->core.journal.now.version[0] != '\0' &&
                         !version.lacks_probe && fleet_number(keeper->version) >= self->host->broken_below;
    alarm_set(&keeper->next,
              self->host->is_slow ? SLOW_START_MS
              : replays           ? REPLAY_MS
                                  : start_ms,
              end_startup, keeper);
}

void worker_meet_outage(struct sim_program *self)
{
    for (int side = 0; side < 2; side++) {
        struct sim_keeper *keeper = worker_find_side(self, side);
        if (keeper->is_up && (fleet.outage == OUTAGE_EXITS || fleet.outage == OUTAGE_FLAPS))
            alarm_set(&keeper->next, world_draw(0, 1000), exit_worker, keeper);
    }
    program_wake(self);
}

void worker_crash(struct sim_program *self)
{
    if (self->keeper.is_up)
        alarm_set(&self->keeper.next, 0, exit_worker, &self->keeper);
}

uint64_t worker_failing_for_ms(const struct sim_program *self)
{
    const uint64_t expired_ms = read_value(self, &self->keeper).fails_from_ms,
                   failing_ms = expired_ms != 0 ? expired_ms : self->host->failing_ms,
                   began_ms = self->keeper.counted_ms;
    if (failing_ms == 0 || !is_web(self))
        return 0;
    return world.now_ms - (failing_ms > began_ms ? failing_ms : began_ms);
}

static uint64_t sum_failed_ms(const struct sim_program *self)
{
    return self->keeper.failed_ms + worker_failing_for_ms(self);
}

void worker_fail_requests(struct sim_program *self, bool fails)
{
    self->keeper.failed_ms = sum_failed_ms(self);
    self->host->failing_ms = fails ? world.now_ms : 0;
    program_wake(self);
}

/* --- its keeper --- */

struct sim_keeper *worker_find_side(struct sim_program *self, bool is_second)
{
    return is_second == self->has_users_on_second ? &self->keeper : &self->spare;
}

static void kill_keeper(struct sim_program *self, struct sim_keeper *keeper)
{
    wake_neighbour(self);
    alarm_clear(&keeper->next);
    *keeper = (struct sim_keeper){0};
    self->is_unhealthy &= keeper != &self->keeper;
}

void worker_kill(struct sim_program *self)
{
    kill_keeper(self, &self->keeper);
    kill_keeper(self, &self->spare);
}

void worker_keep(struct sim_program *self, struct sim_keeper *keeper, const char *version)
{
    if (strcmp(keeper->version, version) == 0 || !program_has_worker(self))
        return;
    kill_keeper(self, keeper);
    keeper->program = self;
    (void)text_print(keeper->version, sizeof keeper->version, "%s", version);
    memcpy(keeper->status.sha256, release_of(version).sha256, sizeof keeper->status.sha256);
    if (version[0] != '\0')
        start_worker(keeper);
}

static void end_stop(void *context)
{
    struct sim_program *self = ((struct sim_keeper *)context)->program;
    kill_keeper(self, context);
    program_wake(self);
}

uint64_t worker_stop(struct sim_program *self, struct sim_keeper *keeper)
{
    keeper->program = self;
    if (!keeper->is_stopping)
        alarm_set(&keeper->next,
                  keeper->is_up ? program_version(self, keeper->version).stop_ms + world_draw(1, 200) : 0,
                  end_stop, keeper);
    keeper->is_stopping = true;
    keeper->is_up = false;
    return keeper->next.at_ms - world.now_ms;
}

static void move_keeper(struct sim_keeper *from, struct sim_keeper *to)
{
    const struct alarm next = from->next;
    const bool is_set = alarm_is_set(&from->next);
    alarm_clear(&from->next);
    *to = *from;
    to->next = (struct alarm){0};
    if (is_set)
        alarm_set(&to->next, next.at_ms - world.now_ms, next.ring, to);
}

void worker_route(struct sim_program *self, bool is_second)
{
    struct sim_keeper left;
    if (is_second == self->has_users_on_second)
        return;
    move_keeper(&self->keeper, &left);
    move_keeper(&self->spare, &self->keeper);
    move_keeper(&left, &self->spare);
    self->has_users_on_second = is_second;
    self->is_unhealthy = false;
    self->keeper.counted_ms = world.now_ms;
    self->keeper.failed_ms = 0;
}

void worker_come_back(struct sim_keeper *keeper)
{
    keeper->status.started_ms = WORLD_WALL_MS + world.now_ms;
    keeper->counted_ms = world.now_ms;
    keeper->failed_ms = 0;
}

/* --- what can be seen of it --- */

bool worker_passes(const struct sim_program *self, const struct sim_keeper *keeper)
{
    if (!program_has_worker(self))
        return true;
    const struct sim_program *web = &self->host->programs[PROGRAM_WEB];
    const bool fails_probe =
        (self->is_unhealthy && keeper == &self->keeper) || self->lacks_neighbour ||
        fleet.outage == OUTAGE_PROBES ||
        (is_web(self) ? self->host->value < 0 : read_value(web, &web->keeper).breaks_app);
    return keeper->is_up && (!fails_probe || program_version(self, keeper->version).lacks_probe);
}

bool worker_serves(const struct sim_program *self)
{
    return worker_passes(self, &self->keeper);
}

struct keeper_status worker_status(const struct sim_keeper *keeper)
{
    struct keeper_status status = keeper->status;
    if (status.restarts < KEEPER_RESTARTS_MIN ||
        (status.worker != 0 && world.now_ms > status.began_ms + KEEPER_QUIET_MS))
        status.restarts = 0;
    return status;
}

struct worker_sample worker_sample(const struct sim_program *self)
{
    const uint64_t request_ms = fleet.request_ms != 0 ? fleet.request_ms : REQUEST_MS;
    const struct sim_keeper *keeper = &self->keeper;
    const bool counts = keeper->status.worker != 0 && !self->host->gets_no_requests &&
                        self->core.journal.is_second == self->has_users_on_second;
    const uint64_t requests = counts ? (world.now_ms - keeper->counted_ms) / request_ms : 0;
    const uint64_t failed =
        counts ? sum_failed_ms(self) * (100 - fleet.spared_percent) / 100 / request_ms : 0;
    const bool is_sick = has_flaw(self, keeper, FLAW_ERRORS) || self->keeper.is_poisoned;
    struct worker_sample sample = {
        .counts = program_has_worker(self),
        .counted = {.requests = requests, .errors = failed + (is_sick ? (requests - failed) * 2 / 5 : 0)}};
    if (fleet.reports_usage) {
        const struct sim_version version = program_version(self, self->keeper.version);
        const uint64_t cold = fleet.cold_ms / request_ms,
                       slow = version.is_slow || read_value(self, keeper).is_slow || requests < cold
                                  ? requests
                                  : cold;
        sample.counted.ms = requests * request_ms;
        sample.counted.timed = requests;
        sample.counted.latency_ms = 20 * (requests + 9 * slow);
        sample.is_reversible = !version.has_apply;
    }
    return sample;
}
