/* Carries out the core's actions on fake files and processes, in place of agent/install. */
#include <string.h>

#include "base/amount.h"
#include "chaos/sim/whole/fleet.h"

struct release release_of(const char *version)
{
    struct release release = {0};
    char padded[DIGEST_BYTES] = "";
    (void)text_print(padded, sizeof padded, "%s", version);
    (void)text_print(release.version, sizeof release.version, "%s", version);
    if (version[0] != '\0')
        hex_encode((const uint8_t *)padded, sizeof padded, release.sha256);
    return release;
}

static void fail_if(bool fails, enum error_code code, const char *why, struct unit_event *result)
{
    if (fails)
        (void)error_set(&result->error, code, "%s", why);
}

/* --- files --- */

static struct version_traits read_traits(const struct sim_program *self, const struct release *release,
                                         bool is_in_memory)
{
    if (release->version[0] == '\0' || (self->host->has_read_errors && !is_in_memory))
        return (struct version_traits){.is_readable = release->version[0] == '\0'};
    const struct sim_version version = program_version(self, release->version);
    return (struct version_traits){.is_readable = true,
                                   .has_worker = program_has_worker(self),
                                   .has_probe = program_has_worker(self) && !version.lacks_probe,
                                   .has_hold = version.has_hold,
                                   .has_before = version.has_before,
                                   .may_back_up = version.has_before,
                                   .has_apply = version.has_apply,
                                   .has_drain = version.has_drain,
                                   .has_undrain = version.has_drain || version.has_ports,
                                   .stop_ms = SIM_STOP_MS,
                                   .warm_ms = SIM_WARM_MS,
                                   .ports = {version.has_ports ? 8001 : 0, version.has_ports ? 8002 : 0},
                                   .no_rollback = version.no_rollback,
                                   .start_ms = version.start_within_ms != 0
                                                   ? version.start_within_ms
                                                   : self->core.settings->limits.start_seconds * SECOND_MS};
}

static struct version_traits load_traits(struct sim_program *self, const struct release *release,
                                         bool is_in_memory)
{
    const struct version_traits traits = read_traits(self, release, is_in_memory);
    if (traits.is_readable)
        (void)text_print(self->loaded, sizeof self->loaded, "%s", release->version);
    return traits;
}

static struct sim_keeper *find_keeper(struct sim_program *self)
{
    return worker_find_side(self, self->action.is_second);
}

static void load_versions(struct sim_program *self, struct unit_event *result)
{
    const struct sim_keeper *keeper = find_keeper(self);
    result->loaded = load_traits(self, self->action.release, false);
    result->other = read_traits(self, self->action.other, false);
    self->has_loaded_blind = self->host->has_read_errors;
    result->may_have_backup =
        self->has_loaded_blind || result->loaded.may_back_up || result->other.may_back_up;
    for (size_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        result->may_have_backup |= read_traits(self, &self->core.journal.kept[i], false).may_back_up;
    result->has_keeper = keeper->version[0] != '\0';
    result->loaded.is_kept =
        result->has_keeper && strcmp(keeper->version, self->action.release->version) == 0;
    fail_if(!result->loaded.is_readable, ERROR_IO, "artifact.yaml can't be read", result);
}

/* A write that fails may have reached the disk. */
static void write_journal(struct sim_program *self, struct unit_event *result)
{
    struct journal stored;
    struct error error = {0};
    if (!self->host->is_disk_full || world_chance(10)) {
        self->journal.length = 0;
        journal_pack(&self->core.journal, &self->journal);
    }
    fail_if(self->host->is_disk_full, ERROR_IO, "the disk is full", result);
    result->may_be_switching = self->host->is_disk_full &&
                               journal_unpack(bytes_span(&self->journal), &stored, &error) == ERROR_OK &&
                               stored.step == STEP_SWITCHING;
}

static void write_settings(struct sim_program *self, struct unit_event *result)
{
    const struct revisions *wanted = &self->core.revisions;
    const char *coming = wanted->is_pending ? wanted->next : wanted->current;
    const bool is_missing = coming[0] != '\0' && json_object_get(self->given, coming) == NULL;
    fail_if(self->host->is_disk_full || is_missing, ERROR_IO, "it can't be written", result);
    if (!is_missing && (!self->host->is_disk_full || world_chance(10)))
        self->revisions = *wanted;
    result->revisions = self->revisions;
}

static void write_restart(struct sim_program *self, struct unit_event *result)
{
    fail_if(self->host->is_disk_full, ERROR_NO_SPACE, "the disk is full", result);
    if (!self->host->is_disk_full)
        self->restart = self->core.restart.record;
}

static bool is_on_disk(const struct sim_program *self)
{
    return journal_find(&self->core.journal, self->action.release->version, NULL) != NULL;
}

static void fetch_version(struct sim_program *self, struct unit_event *result)
{
    result->release = release_of(self->action.release->version);
    result->failure = FAILURE_DOWNLOAD;
    fail_if(!is_on_disk(self) &&
                (self->host->is_disk_full || program_version(self, result->release.version).is_lost),
            ERROR_IO, "the download has failed", result);
}

static void prefetch_version(struct sim_program *self, struct unit_event *result)
{
    const struct release *release = &self->core.prefetch.wish.release;
    fail_if(self->host->is_offline || world_chance(20), ERROR_UNAVAILABLE, "other transfers go first",
            result);
    fail_if(self->host->is_disk_full || program_version(self, release->version).is_lost, ERROR_IO,
            "the download has failed", result);
}

static void write_link(struct sim_program *self, struct unit_event *result)
{
    (void)result;
    self->link = *self->action.release;
    world_note("host-links", WORLD_OUTSIDE, (uint64_t)(self->host - fleet.hosts),
               fleet_number(self->link.version));
}

static void read_link(struct sim_program *self, struct unit_event *result)
{
    result->release = self->link;
}

/* --- commands --- */

static void run_check(struct sim_program *self, struct unit_event *result)
{
    fail_if(!self->action.skips_command &&
                program_version(self, self->action.release->version).flaw == FLAW_CHECK,
            ERROR_CONFLICT, "its check ended with exit code 1", result);
}

static void ask_hold(struct sim_program *self, struct unit_event *result)
{
    fail_if(self->host->has_jobs, world_chance(70) ? ERROR_BUSY : ERROR_UNAVAILABLE, "a job runs", result);
}

static struct sim_version find_hook_owner(const struct sim_program *self)
{
    const struct unit_action *action = &self->action;
    const bool is_own = strcmp(action->command.sha256, action->release->sha256) == 0;
    return program_version(self, (is_own ? action->release : action->other)->version);
}

static bool is_hook(const struct sim_program *self, const char *kind)
{
    return strcmp(self->action.command.kind, kind) == 0;
}

static uint64_t begin_hook(struct sim_program *self)
{
    const struct sim_version owner = find_hook_owner(self);
    const uint64_t seconds = self->action.command.seconds;
    self->is_drained |= is_hook(self, "drain");
    return owner.flaw != FLAW_HOOK_HANGS
               ? owner.hook_ms
               : (seconds != 0 ? seconds : self->core.settings->limits.check_seconds) * SECOND_MS;
}

static void run_hook(struct sim_program *self, struct unit_event *result)
{
    const enum sim_flaw flaw = find_hook_owner(self).flaw;
    const enum sim_flaw fatal = is_hook(self, "before")  ? FLAW_BEFORE
                                : is_hook(self, "apply") ? FLAW_APPLY
                                : is_hook(self, "drain") ? FLAW_DRAIN
                                                         : FLAW_UNDRAIN;
    fail_if(flaw == FLAW_HOOK_HANGS || flaw == fatal || fleet.outage == OUTAGE_NO_START, ERROR_CONFLICT,
            "its hook has failed", result);
    if (result->error.code != ERROR_OK) /* more than a report has room for */
        memset(result->output, 'x', sizeof result->output - 1);
    if (result->error.code != ERROR_OK || !is_hook(self, "undrain"))
        return;
    self->is_drained = false;
    if (find_hook_owner(self).has_ports)
        worker_route(self, self->action.is_second);
}

/* --- the worker --- */

static uint64_t begin_stop(struct sim_program *self)
{
    struct sim_keeper *other = worker_find_side(self, !self->action.is_second);
    if (self->host->has_stuck_worker)
        return self->action.only_signals ? 0 : 10 * SECOND_MS;
    if (fleet.watch_stop != NULL)
        fleet.watch_stop(self);
    const uint64_t other_ms =
        self->action.stops_both && other->version[0] != '\0' ? worker_stop(self, other) : 0;
    const uint64_t own_ms = worker_stop(self, find_keeper(self));
    return self->action.only_signals ? 0 : amount_max(other_ms, own_ms);
}

static void end_stop(struct sim_program *self, struct unit_event *result)
{
    fail_if(find_keeper(self)->version[0] != '\0' && !self->action.only_signals, ERROR_TIMEOUT,
            "a process can't be killed", result);
}

static void look_at_start(struct sim_program *self, struct unit_event *result)
{
    struct sim_keeper *keeper = find_keeper(self);
    worker_keep(self, keeper, self->action.release->version);
    if (self->action.reuses)
        worker_come_back(keeper);
    result->look.worker = worker_status(keeper);
    result->probe.passed = worker_passes(self, keeper);
}

void actions_look(struct sim_program *self, struct unit_event *result)
{
    const struct journal *journal = &self->core.journal;
    struct unit_look *look = &result->look;
    struct sim_keeper *keeper = worker_find_side(self, journal->is_second);
    result->loaded = load_traits(self, &journal->now, strcmp(self->loaded, journal->now.version) == 0);
    const bool may_probe = result->loaded.is_readable && !journal->owes_apply;
    if (may_probe)
        worker_keep(self, keeper, journal->now.version);
    look->worker = worker_status(keeper);
    look->is_healthy = may_probe && (!result->loaded.has_worker || worker_passes(self, keeper));
    look->sample = worker_sample(self);
    if (fleet.app_needs_web && self == &self->host->programs[PROGRAM_APP])
        (void)text_print(look->named[0], sizeof look->named[0], "%s", fleet_program_names[PROGRAM_WEB]);
    look->passed_ms = look->is_healthy ? world.now_ms : 0;
    if (!look->is_healthy)
        (void)text_print(look->why, sizeof look->why, "its probe gets no answer");
}

/* --- any action --- */

uint64_t actions_begin(struct sim_program *self)
{
    switch (self->action.kind) {
    case ACTION_FETCH:
        return is_on_disk(self) ? 0 : world_draw(5, 800);
    case ACTION_PREFETCH:
        return random_scale(&world.random, 5, MINUTE_MS); /* long enough for anything to interrupt it */
    case ACTION_CHECK:
        return world_draw(5, 200) + (self->action.skips_command
                                         ? 0
                                         : program_version(self, self->action.release->version).check_ms);
    case ACTION_HOLD:
        return world_draw(5, 200);
    case ACTION_HOOK:
        return begin_hook(self);
    case ACTION_STOP:
        return begin_stop(self);
    case ACTION_WRITE_JOURNAL:
    case ACTION_WRITE_RESTART:
    case ACTION_WRITE_SETTINGS:
        return world_draw(1, 10);
    default:
        return 0;
    }
}

void actions_finish(struct sim_program *self, struct unit_event *result)
{
    static void (*const actions[UNIT_ACTION_COUNT])(struct sim_program *, struct unit_event *) = {
        [ACTION_LOOK] = actions_look,
        [ACTION_WRITE_JOURNAL] = write_journal,
        [ACTION_WRITE_RESTART] = write_restart,
        [ACTION_WRITE_SETTINGS] = write_settings,
        [ACTION_FETCH] = fetch_version,
        [ACTION_PREFETCH] = prefetch_version,
        [ACTION_CHECK] = run_check,
        [ACTION_HOLD] = ask_hold,
        [ACTION_HOOK] = run_hook,
        [ACTION_LOAD] = load_versions,
        [ACTION_CLAIM] = load_versions,
        [ACTION_STOP] = end_stop,
        [ACTION_LINK] = write_link,
        [ACTION_READ_LINK] = read_link,
        [ACTION_START] = look_at_start,
    };
    if (actions[self->action.kind] != NULL)
        actions[self->action.kind](self, result);
}
