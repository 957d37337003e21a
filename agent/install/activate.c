/* The actions of a switch: manifests, links, hooks, and the end of a worker. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/install/current.h"
#include "agent/install/links.h"
#include "agent/install/logs.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "agent/worker/group_limits.h"
#include "base/clock.h"
#include "base/logger.h"

/* Not fuzzed. Input: numbers that the kernel has written */

#define LINE_BYTES     160u
#define OUTPUT_BYTES   16384u
#define AGENT_START_MS 120000u /* the launcher gives up first, and says why */

/* --- manifests --- */

enum error_code activate_load(struct unit *self, const struct release *release, struct error *error)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact = {0};
    struct arena arena;
    path_join(version, self->versions, release->sha256);
    arena_init(&arena, ARTIFACT_MEMORY);
    if (release->sha256[0] &&
        (artifact_read(version, &arena, &artifact, error) != ERROR_OK ||
         keeper_fill_manifest(self->folder, self->keepers->worker, &artifact, &arena, error) != ERROR_OK)) {
        arena_done(&arena);
        return error->code;
    }
    arena_done(&self->arena);
    self->arena = arena;
    self->artifact = artifact;
    if (strcmp(self->loaded, release->sha256) != 0 || self->loaded_for != self->keepers)
        self->hang = (struct hang){0};
    self->loaded_for = self->keepers;
    memcpy(self->loaded, release->sha256, sizeof self->loaded);
    self->probe = (struct probe_result){0};
    self->probed_since_ms = clock_monotonic_ms();
    self->probe_at_ms = 0;
    self->sample_at_ms = 0; /* else the last version's counts would be reported as this one's */
    return ERROR_OK;
}

bool activate_knows(const struct unit *self)
{
    return strcmp(self->loaded, self->core.journal.now.sha256) == 0 &&
           (self->loaded_for == self->keepers || !self->loaded[0]);
}

struct version_traits activate_traits(const struct unit *self, const struct artifact *artifact)
{
    const struct artifact_worker *worker = &artifact->worker;
    return (struct version_traits){
        .is_readable = true,
        .has_worker = worker->command_count > 0,
        .has_probe = worker->probe.kind != PROBE_NONE || artifact->is_agent,
        .has_hold = artifact->hold_count > 0,
        .has_before = artifact->before_count > 0,
        .has_apply = artifact->apply_count > 0,
        .has_compare = artifact->compare_count > 0,
        .has_drain = artifact->drain_count > 0,
        .has_undrain = artifact->undrain_count > 0,
        .stop_ms = worker->stop_after_ms,
        .warm_ms = worker->keep_warm_ms,
        .ports = {worker->port_numbers[0], worker->port_numbers[1]},
        .hooks_ms = artifact->hooks_within_ms > 0 ? artifact->hooks_within_ms
                                                  : self->owner.settings->limits.check_seconds * 1000,
        .is_external = artifact->is_external,
        .no_rollback = artifact->no_rollback,
        .may_back_up = artifact->before_count > 0 || artifact->restores,
        .says_restores = artifact->restores,
        .start_ms = artifact->is_agent            ? AGENT_START_MS
                    : worker->start_within_ms > 0 ? worker->start_within_ms
                                                  : self->owner.settings->limits.start_seconds * 1000};
}

struct version_traits activate_read_traits(const struct unit *self, const char *folder)
{
    struct artifact artifact = {0};
    struct error error = {0};
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    const bool is_readable = artifact_read(folder, &arena, &artifact, &error) == ERROR_OK &&
                             artifact_fill_ports(&artifact, &arena, &error) == ERROR_OK;
    struct version_traits traits = activate_traits(self, &artifact);
    traits.is_readable = is_readable;
    return traits;
}

static bool may_back_up(const struct unit *self, const struct release *release)
{
    char folder[PATH_TEXT_BYTES];
    if (!release->sha256[0])
        return false;
    path_join(folder, self->versions, release->sha256);
    const struct version_traits traits = activate_read_traits(self, folder);
    return traits.may_back_up || !traits.is_readable;
}

static bool may_have_backup(const struct unit *self)
{
    bool may = may_back_up(self, self->action.release) || may_back_up(self, self->action.other);
    for (size_t i = 0; i < JOURNAL_KEPT_MAX && !may; i++)
        may = may_back_up(self, &self->core.journal.kept[i]);
    return may;
}

/** @return UINT64_MAX: the kernel doesn't say */
static uint64_t read_free_mb(void)
{
    static const char name[] = "MemAvailable:";
    char text[512];
    (void)kernel_text("/proc/meminfo", text, sizeof text);
    const char *line = strstr(text, name);
    return line != NULL ? strtoull(line + strlen(name), NULL, 10) / 1024 : UINT64_MAX;
}

void activate_read(struct unit *self, struct unit_event *result)
{
    const struct release *release = self->action.release, *other = self->action.other;
    char folder[PATH_TEXT_BYTES];
    struct keeper_status status;
    if (activate_load(self, release, &result->error) == ERROR_OK)
        result->loaded = activate_traits(self, &self->artifact);
    result->loaded.is_kept = release->version[0] && keepers_look(self->keepers, release->sha256, &status);
    result->free_mb = result->loaded.ports[0] != 0 ? read_free_mb() : 0;
    result->has_keeper = keeper_pid(self->keepers->worker) != 0;
    path_join(folder, self->versions, other->sha256);
    if (other->sha256[0])
        result->other = activate_read_traits(self, folder);
    result->may_have_backup = (result->loaded.has_apply || result->other.has_apply) && may_have_backup(self);
}

/* --- links --- */

/** The links of this version, and none that only another one has. */
static void renew_links(struct unit *self, const struct release *now)
{
    const struct journal *journal = &self->core.journal;
    struct error error = {0};
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX + 2; i++) {
        const struct release *other = i < JOURNAL_KEPT_MAX    ? &journal->kept[i]
                                      : i == JOURNAL_KEPT_MAX ? &journal->now
                                                              : &journal->next;
        char version[PATH_TEXT_BYTES];
        struct artifact before = {0};
        if (!other->version[0] || strcmp(other->sha256, now->sha256) == 0)
            continue;
        SCOPED_ARENA(arena, ARTIFACT_MEMORY);
        path_join(version, self->versions, other->sha256);
        if (artifact_read(version, &arena, &before, &error) == ERROR_OK)
            links_remove(self->folder, &before, &self->artifact);
    }
    error = (struct error){0};
    if (links_make(self->owner.settings, self->folder, &self->artifact, &error) != ERROR_OK)
        log_error("unit", "a link is missing", "artifact=%s why=\"%s\"", self->name, error.message);
}

void activate_relink(struct unit *self)
{
    const struct journal *journal = &self->core.journal;
    const char *wanted = journal->now.sha256;
    char found[SHA256_TEXT_BYTES];
    struct error error = {0};
    if ((!current_read(self->folder, found) || strcmp(found, wanted) != 0) &&
        current_switch(self->folder, wanted, &error) == ERROR_OK)
        log_warn("unit", "the link to the version in use had been moved", "artifact=%s", self->name);
    for (size_t i = 0; i < JOURNAL_KEPT_MAX && journal->kept[i].version[0] && error.code == ERROR_OK; i++)
        (void)!current_prepare(self->folder, journal->kept[i].sha256, &error);
    if (error.code != ERROR_OK || (activate_knows(self) && links_make(self->owner.settings, self->folder,
                                                                      &self->artifact, &error) != ERROR_OK))
        log_warn("unit", "a link can't be made again", "artifact=%s why=\"%s\"", self->name, error.message);
}

/** Limits and links don't keep a version that has run here from coming back. */
void activate_claim(struct unit *self, struct unit_event *result)
{
    const struct release *release = self->action.release;
    const bool is_new = !self->core.journal.next_is_back;
    struct error *error = &result->error;
    activate_read(self, result);
    if (!release->version[0] && launched_owns(self->name))
        (void)error_set(error, ERROR_DENIED,
                        "it is the agent; to stop upgrades, remove agent_keys from edged.yaml");
    if (error->code == ERROR_OK && is_new &&
        group_limits_allow(&self->artifact.worker.limits, error) != ERROR_OK)
        (void)error_prefix(error, "worker.limits can't be applied");
    if (error->code == ERROR_OK && release->version[0])
        error->code = current_prepare(self->folder, release->sha256, error);
    if (error->code == ERROR_OK && is_new)
        error->code = links_claim(self->folder, &self->artifact, error);
}

void activate_link(struct unit *self, struct unit_event *result)
{
    const struct release *release = self->action.release;
    logs_note_left_version(self, &self->sides[!self->action.is_second]);
    result->error.code = current_switch(self->folder, release->sha256, &result->error);
    if (result->error.code == ERROR_OK && strcmp(self->loaded, release->sha256) == 0)
        renew_links(self, release);
}

void activate_read_link(struct unit *self, struct unit_event *result)
{
    if (!current_read(self->folder, result->release.sha256))
        result->release.sha256[0] = '\0';
}

/* --- processes --- */

void activate_stop(struct unit *self, struct unit_event *result)
{
    struct keepers *other = &self->sides[!self->action.is_second];
    if (self->action.only_signals) {
        (void)keepers_ask_to_end(self->keepers->worker);
        return;
    }
    if (self->action.stops_both && keeper_pid(other->worker) != 0)
        result->error.code = keepers_stop(other, &result->error);
    if (self->core.state != STATE_RETIRING) {
        self->core.report.left_output[0] = '\0';
        logs_note_left_version(self, self->keepers);
    }
    if (result->error.code == ERROR_OK)
        result->error.code = keepers_stop(self->keepers, &result->error);
    logs_keep_stopped(self);
    if (self->core.state == STATE_LEAVE_STOPPING) /* or clients would queue for a worker that doesn't come */
        sockets_close(&self->keepers->sockets);
}

void activate_run_hook(struct unit *self, struct unit_event *result)
{
    struct keeper_command command = self->action.command;
    char folder[PATH_TEXT_BYTES];
    path_join(folder, self->versions, command.sha256);
    if (command.seconds == 0)
        command.seconds = activate_read_traits(self, folder).hooks_ms / 1000;
    if (keepers_run(self->keepers, &command, unit_may_continue, self, &result->error) == ERROR_CONFLICT)
        keeper_last_lines(self->keepers->check, result->output, sizeof result->output);
}

/** As text that fits into a line of a table. */
static void read_first_line(const char *run, char out[LINE_BYTES])
{
    char lines[OUTPUT_BYTES];
    keeper_last_lines(run, lines, sizeof lines);
    snprintf(out, LINE_BYTES, "%.*s", (int)LINE_BYTES - 1, lines);
    out[strcspn(out, "\r\n")] = '\0';
    for (char *at = out; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = ' ';
    utf8_mend(out);
}

/** 126 and 127 stand for a program that couldn't be started. @param end  as its keeper says it */
static bool is_answer(const char *end)
{
    return strncmp(end, "exit code ", 10) == 0 && strncmp(end + 10, "126", 3) != 0 &&
           strncmp(end + 10, "127", 3) != 0;
}

void activate_ask_hold(struct unit *self, struct unit_event *result)
{
    struct keeper_status status = {0};
    char line[LINE_BYTES];
    if (keepers_run(self->keepers, &self->action.command, unit_may_continue, self, &result->error) ==
        ERROR_OK)
        return;
    (void)keeper_status_read(self->keepers->check, &status);
    read_first_line(self->keepers->check, line);
    if (is_answer(status.last))
        (void)error_set(&result->error, ERROR_BUSY, "%s", line[0] ? line : status.last);
    else
        (void)error_set(&result->error, ERROR_UNAVAILABLE, "%s",
                        status.last[0] ? status.last : "it didn't start");
}
