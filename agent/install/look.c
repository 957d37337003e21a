/* Keeps a keeper on the worker, and finds out how that does. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/confine/late_folder.h"
#include "agent/install/connections.h"
#include "agent/install/fetch.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "agent/worker/group_limits.h"
#include "base/amount.h"
#include "base/clock.h"
#include "base/definitions.h"
#include "base/hash.h"
#include "base/logger.h"

#define PROBE_START_MS 250u   /* between two questions while a worker comes up */
#define FOLDERS_MS     10000u /* between two looks for late folders */

/** Sees to it that a keeper looks after this version's worker, and none after another one's. */
static void hold_worker(struct unit *self, const struct release *release, struct keeper_status *out)
{
    struct error error = {0};
    if (keepers_look(self->keepers, release->sha256, out))
        return;
    if (keepers_busy_elsewhere(self->keepers, release->sha256) &&
        keepers_stop(self->keepers, &error) != ERROR_OK)
        log_error("unit", "an old worker can't be ended", "artifact=%s why=\"%s\"", self->name,
                  error.message);
    else if (keeper_pid(self->keepers->worker) == 0 &&
             keepers_start(self->keepers, release->sha256, &error) != ERROR_OK)
        log_error("unit", "a worker can't be started", "artifact=%s why=\"%s\"", self->name, error.message);
}

/** Before a keeper starts, and again and again: group_limits.h says why. @return false: they can't be applied */
static bool hold_limits(const struct unit *self, struct error *error)
{
    const struct artifact_limits *limits = &self->artifact.worker.limits;
    struct group group;
    if (!limits->memory && !limits->cpu)
        return true;
    group_find(self->keepers->worker, &group);
    return group_limits_allow(limits, error) == ERROR_OK &&
           group_limits_set(&group, limits, error) == ERROR_OK;
}

/** A worker joins its group just after its start. */
static bool is_within_limits(const struct unit *self, const struct keeper_status *status)
{
    const struct artifact_limits *limits = &self->artifact.worker.limits;
    struct group group;
    if ((!limits->memory && !limits->cpu) || clock_monotonic_ms() < status->began_ms + UNIT_SETTLED_MS)
        return true;
    group_find(self->keepers->worker, &group);
    return group_has(&group, status->worker);
}

static bool probe_address(const char *address, struct probe_result *result)
{
    const int reason = sockets_probe(address);
    result->is_unanswered = reason == ETIMEDOUT || reason == ECONNREFUSED;
    (void)text_print(result->why, sizeof result->why, "%.64s: %s", address, strerror(reason));
    return reason == 0;
}

/** Asks the probe when it is time to; or takes the keeper's word, where that runs it. */
static void ask_probe(struct unit *self, const struct keeper_status *status, uint64_t every_ms)
{
    const struct artifact_probe *wanted = &self->artifact.worker.probe;
    struct probe_result *result = &self->probe;
    const uint32_t failures = result->failures;
    if (!wanted->http && !wanted->tcp) {
        *result = status->probe;
    } else if (clock_monotonic_ms() >= self->probe_at_ms) {
        if (wanted->http ? fetch_probe(wanted, result) : probe_address(wanted->tcp, result))
            *result = (struct probe_result){.passed = true};
        else
            result->failures++;
        self->probe_at_ms = clock_monotonic_ms() + every_ms;
    }
    if (!result->passed && !result->is_unanswered && result->failures > failures)
        self->early_probes.unexplained += result->failures - failures;
}

/** After a reboot, the side in use needs its worker too. Another program on the free port would pass the probe, and get the users. */
static enum error_code prepare_sides(struct unit *self, struct error *error)
{
    const struct journal *journal = &self->core.journal;
    struct keepers *in_use = &self->sides[journal->is_second];
    const uint16_t port = self->artifact.worker.port_numbers[self->action.is_second];
    if (!journal->is_beside || keeper_pid(self->keepers->worker) != 0)
        return ERROR_OK;
    if (keeper_pid(in_use->worker) == 0 && keepers_start(in_use, journal->now.sha256, error) != ERROR_OK)
        return error->code;
    return connections_have_listener(port) && keeper_pid(self->keepers->worker) == 0
               ? error_set(error, ERROR_CONFLICT, "another program listens on port %u", port)
               : ERROR_OK;
}

void look_at_start(struct unit *self, struct unit_event *result)
{
    struct keeper_status *status = &result->look.worker;
    struct error unlimited = {0}; /* told once it is up */
    if (self->artifact.is_agent) {
        own_copy_look_at_start(self, result);
        return;
    }
    if (self->loaded_for != self->keepers &&
        activate_load(self, self->action.release, &result->error) != ERROR_OK)
        return; /* a restart has loaded it with the other port */
    if (prepare_sides(self, &result->error) != ERROR_OK)
        return;
    (void)hold_limits(self, &unlimited);
    hold_worker(self, self->action.release, status);
    if (self->action.reuses)
        comeback_note(self, status);
    if (status->worker != 0 && (status->exits == 0 || self->action.reuses) && !self->action.skips_probe &&
        self->artifact.worker.probe.kind != PROBE_NONE)
        ask_probe(self, status, PROBE_START_MS);
    result->probe = self->probe;
    keeper_last_lines(self->keepers->worker, result->output, sizeof result->output);
}

/* --- the version in use --- */

/** How long another artifact may take to start. */
static uint64_t start_ms_of_other(const struct unit *self, const char *name)
{
    char path[PATH_TEXT_BYTES];
    (void)text_print(path, sizeof path, "%s/artifacts/%s/current", self->owner.settings->state_dir, name);
    return activate_read_traits(self, path).start_ms;
}

/** When the host starts, those come first that the worker needs, if they come up in time. */
static bool waits_for_others(const struct unit *self, char why[KEEPER_REASON_BYTES])
{
    const struct artifact_worker *worker = &self->artifact.worker;
    if (worker->start_after_count == 0 || keeper_pid(self->keepers->worker) != 0)
        return false;
    for (size_t i = 0; i < worker->start_after_count; i++)
        if (self->owner.is_on_its_way(self->owner.context, worker->start_after[i]) &&
            clock_monotonic_ms() <= self->opened_ms + start_ms_of_other(self, worker->start_after[i])) {
            snprintf(why, KEEPER_REASON_BYTES, "it waits for %.100s", worker->start_after[i]);
            return true;
        }
    return false;
}

/** A canary is left hanging, so that its plan judges what the change really does. */
static void restart_if_hung(struct unit *self, const struct keeper_status *status)
{
    const struct version_traits traits = activate_traits(self, &self->artifact);
    struct hang_look look = {.probe = &self->probe,
                             .now_ms = clock_monotonic_ms(),
                             .began_ms = status->began_ms,
                             .restart_after_ms = self->artifact.worker.restart_after_ms,
                             .start_within_ms = retry_start_ms(&traits, self->hang.restarts)};
    if (look.restart_after_ms == 0)
        return;
    random_bytes(&look.random, sizeof look.random);
    if (self->core.journal.is_canary || self->core.revisions.is_canary || unit_is_canary(self))
        self->hang = (struct hang){0};
    else if (hang_is_due(&self->hang, &look))
        keepers_restart(self->keepers, status->worker, KEEPER_HANG_SIGNAL);
}

/** A keeper remembers the probes that it runs. An `http` or `tcp` probe may have passed before this agent began to ask it. */
static bool has_never_come_up(const struct unit *self, const struct keeper_status *status)
{
    const struct artifact_probe *probe = &self->artifact.worker.probe;
    const bool is_known = (!probe->http && !probe->tcp) || status->began_ms >= self->probed_since_ms;
    const bool has_failed = self->probe.failures >= PROBE_FAILURES_UNWELL || probe->kind == PROBE_NOTIFY;
    return activate_knows(self) && !self->core.journal.owes_apply && is_known && has_failed &&
           !self->probe.passed &&
           clock_monotonic_ms() >= status->began_ms + activate_traits(self, &self->artifact).start_ms;
}

/** Only a worker that has never come up is restarted for it. One that has served may fail for a cause that all hosts share. */
static void look_for_late_folder(struct unit *self, const struct keeper_status *status)
{
    const uint64_t now_ms = clock_monotonic_ms();
    char folder[KEEPER_REASON_BYTES] = "";
    if (status->worker > 0 && !self->artifact.is_external) {
        if (status->worker == self->core.report.worker.worker && now_ms < self->folders_at_ms)
            return;
        self->folders_at_ms =
            now_ms + amount_min(FOLDERS_MS, self->owner.settings->limits.verify_seconds * 1000);
        late_folder_find(keeper_pid(self->keepers->worker), folder);
    }
    if (strcmp(folder, self->core.report.late_folder) != 0) {
        if (folder[0])
            log_warn("confine", "a worker can't read a folder that came after its start",
                     "artifact=%s folder=\"%s\"", self->name, folder);
        memcpy(self->core.report.late_folder, folder, sizeof folder);
        self->core.has_news = true;
    }
    if (folder[0] && has_never_come_up(self, status))
        keepers_restart(self->keepers, status->worker, KEEPER_FOLDER_SIGNAL);
}

/** @return how the worker of `now` does; `why` says what isn't well, as far as that is known */
static bool ask_worker(struct unit *self, struct keeper_status *status, char why[KEEPER_REASON_BYTES])
{
    const struct artifact_probe *probe = &self->artifact.worker.probe;
    struct error unlimited = {0};
    if (waits_for_others(self, why))
        return false;
    const bool limited = hold_limits(self, &unlimited);
    hold_worker(self, &self->core.journal.now, status);
    if (status->worker == 0) {
        self->probe.passed = false;
        snprintf(why, KEEPER_REASON_BYTES, "it doesn't run: %.100s",
                 status->last[0] ? status->last : "it is being started");
        return false;
    }
    if (probe->kind != PROBE_NONE) {
        ask_probe(self, status, probe->every_ms);
        restart_if_hung(self, status);
        memcpy(why, self->probe.why, KEEPER_REASON_BYTES);
        if (!self->probe.passed || self->probe.failures >= PROBE_FAILURES_UNWELL)
            return false;
    }
    if (limited && is_within_limits(self, status))
        return true;
    (void)text_print(why, KEEPER_REASON_BYTES, "it runs without worker.limits: %s",
                     limited ? "it isn't in its control group; `edgectl restart` puts it there"
                             : unlimited.message);
    return false;
}

/** A worker that has started beside another had no users before `undrain`. A new agent's hook doesn't move any. */
static uint64_t find_first_user_ms(const struct unit *self, const struct keeper_status *status)
{
    const bool was_routed = self->artifact.worker.port_count > 0 && status->began_ms > self->opened_ms &&
                            self->comeback.returned_ms == 0;
    return was_routed ? amount_max(status->began_ms, self->core.sides.routed_ms) : status->began_ms;
}

/** Not more often than the probe is asked, since it may take a while. A new process must not get the counts of the last one. */
static void take_sample(struct unit *self, const struct keeper_status *status)
{
    const struct artifact_metrics *metrics = &self->artifact.worker.metrics;
    if (status->worker > 0 && status->started_ms == self->core.report.worker.started_ms &&
        clock_monotonic_ms() < self->sample_at_ms)
        return;
    sample_take(self->keepers->worker, status, metrics, &self->falls, &self->sample);
    self->sample.definitions = definitions_make_part(DEFINES_PROCESS, self->artifact.is_external) |
                               (counters_hash_definitions(metrics) &
                                (counters_keep_falling(&self->falls) ? DEFINES_ERROR_RATE : DEFINITIONS_MAX));
    self->sample.is_reversible = self->artifact.apply_count == 0 && !self->artifact.is_external &&
                                 self->core.settings->window_count == 0;
    /* Without counts, the warm-up's last ones are unknown. */
    if (!self->sample.unmeasured[0] || self->sample.counted.requests > 0) {
        counters_drop_probes(&self->early_probes, status->began_ms, &self->sample.counted);
        counters_warm(&self->warm_up, metrics, find_first_user_ms(self, status), clock_monotonic_ms(),
                      &self->sample.counted);
        comeback_count(self, status, &self->sample.counted);
    }
    self->sample_at_ms = clock_monotonic_ms() + self->artifact.worker.probe.every_ms;
}

/** What the version in use wants. A journal that was rebuilt may not know what it is called. */
static bool learn(struct unit *self, char why[KEEPER_REASON_BYTES])
{
    struct release *now = &self->core.journal.now;
    struct error error = {0};
    if (activate_knows(self))
        return true;
    if (activate_load(self, now, &error) != ERROR_OK) {
        if (error.code == ERROR_INVALID && launched_is_on())
            (void)error_prefix(&error, "it may need a newer agent than " AUTONOMY_VERSION);
        snprintf(why, KEEPER_REASON_BYTES, "%.*s", (int)KEEPER_REASON_BYTES - 1, error.message);
        return false;
    }
    if (now->version[0] && strncmp(now->version, now->sha256, strlen(now->version)) == 0) {
        snprintf(now->version, sizeof now->version, "%s", self->artifact.version);
        self->core.journal.kept[0] = *now;
        unit_amend(self);
    }
    return true;
}

/** @return whether it is healthy */
static bool look_after_worker(struct unit *self, struct unit_look *look)
{
    struct error error = {0};
    if (self->artifact.is_agent)
        return own_copy_look(self, look);
    if (self->artifact.worker.command_count > 0)
        return ask_worker(self, &look->worker, look->why);
    if (keeper_pid(self->keepers->worker) > 0)
        (void)!keepers_stop(self->keepers, &error); /* one that came late */
    else
        sockets_close(&self->keepers->sockets); /* no worker is to come */
    return true;
}

/** A keeper doesn't say when it ran the probe, so that may be a whole period ago. */
static uint64_t date_probe(const struct unit *self)
{
    const struct artifact_probe *probe = &self->artifact.worker.probe;
    const uint64_t next_ms = probe->http || probe->tcp ? self->probe_at_ms : clock_monotonic_ms();
    if (probe->kind == PROBE_NONE)
        return next_ms;
    return self->probe.failures == 0 && next_ms > probe->every_ms ? next_ms - probe->every_ms : 0;
}

void look_at_version(struct unit *self, struct unit_event *result)
{
    struct unit_look *look = &result->look;
    const bool is_readable = learn(self, look->why);
    if (is_readable)
        result->loaded = activate_traits(self, &self->artifact);
    if (is_readable && !self->core.journal.owes_apply)
        look->is_healthy = look_after_worker(self, look);
    else /* whatever runs continues */
        (void)keepers_look(self->keepers, self->core.journal.now.sha256, &look->worker);
    look_for_late_folder(self, &look->worker);
    look->passed_ms = date_probe(self);
    comeback_date(self, &look->worker);
    take_sample(self, &look->worker);
    look->sample = self->sample;
    const struct artifact *artifact = &self->artifact;
    for (size_t i = 0;
         i < AGENT_READERS_MAX && i < artifact->reader_count + artifact->worker.start_after_count; i++)
        (void)text_print(look->named[i], sizeof look->named[i], "%s",
                         i < artifact->reader_count
                             ? artifact->readers[i]
                             : artifact->worker.start_after[i - artifact->reader_count]);
    if (!look->is_healthy || look->worker.restarts > 0 ||
        (self->action.wants_output && look->worker.exits > 0))
        keeper_last_lines(self->keepers->worker, result->output, sizeof result->output);
}
