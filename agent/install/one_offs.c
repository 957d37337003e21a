/* Starts, watches and stops the keeper of a one-off command, as agent/core/one_off.h decides.
 *
 * The file `one-off.order` tells the next agent what that keeper runs. It is written after the last command's run folder has
 * gone, so no crash gives a command the result of another. */
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/install/unit_internal.h"
#include "agent/worker/processes.h"
#include "base/archive/artifact_commands.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/logger.h"

/* Not fuzzed as "one-off record": the agent's own file, with a checksum */
/* Not fuzzed. Input: the agent's own record, and an exit code that its keeper has written */

#define RECORD_FILE "one-off.order"
#define SHOWN_FILE  "shown" /* exists in the run folder while the command's output may leave the host */
#define HEAD_WORDS  7u      /* words on the keeper's command line before the command's arguments */

struct record {
    const char *id, *sha256;
    bool is_second;
};
static const struct field record_fields[] = {
    ROW(record, id, FIELD_NAME, .required = true, .max = ONE_OFF_ID_BYTES - 1),
    ROW(record, sha256, FIELD_NAME, .required = true, .max = SHA256_TEXT_BYTES - 1),
    ROW(record, is_second, FIELD_BOOL),
};
static const struct schema record_schema = SCHEMA("one-off record", struct record, record_fields);

/** @param run  gets the command's run folder @return false if no command is on record */
static bool read_record(const char *folder, struct one_off_report *out, char run[PATH_TEXT_BYTES])
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    struct record record;
    SCOPED_BYTES(packed, 0);
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    path_join(path, folder, RECORD_FILE);
    const bool is_read =
        disk_small_read(path, &packed, &error) == ERROR_OK &&
        schema_unpack(&record_schema, bytes_span(&packed), &arena, &record, &error) == ERROR_OK;
    if (is_read) {
        *out = (struct one_off_report){.state = ONE_OFF_RUNNING};
        (void)text_print(out->id, sizeof out->id, "%s", record.id);
        (void)text_print(out->sha256, sizeof out->sha256, "%s", record.sha256);
        keeper_make_run(run, folder, KEEPER_ONE_OFF, record.is_second);
    }
    return is_read;
}

static enum error_code write_record(struct unit *self, struct error *error)
{
    const struct one_off_report *own = &self->core.report.one_off;
    const struct record record = {own->id, own->sha256, self->core.journal.is_second};
    char path[PATH_TEXT_BYTES];
    for (size_t side = 0; side < ARTIFACT_SIDES; side++) {
        keeper_make_run(path, self->folder, KEEPER_ONE_OFF, side > 0);
        if (keeper_pid(path) != 0)
            return error_set(error, ERROR_BUSY, "an earlier command still runs in %s", path);
        if (disk_remove(path, error) != ERROR_OK)
            return error->code;
    }
    keeper_make_run(self->one_off.run, self->folder, KEEPER_ONE_OFF, record.is_second);
    SCOPED_BYTES(packed, DISK_SMALL_BYTES_MAX);
    schema_pack(&record_schema, &record, &packed);
    path_join(path, self->folder, RECORD_FILE);
    const bool is_written = disk_small_write(path, bytes_span(&packed), error) == ERROR_OK &&
                            disk_folder_make(self->one_off.run, error) == ERROR_OK;
    path_join(path, self->one_off.run, SHOWN_FILE);
    return is_written ? file_make(path, span_text(""), 0640, true, error) : error->code;
}

/* --- starting, watching and stopping the command --- */

static enum error_code check_command(const struct unit *self, const struct one_off_wish *wish,
                                     struct error *error)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact;
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    path_join(version, self->versions, self->core.report.one_off.sha256);
    const bool is_there =
        artifact_read(version, &arena, &artifact, error) == ERROR_OK &&
        artifact_commands_find(&artifact, wish->command, wish->argument_count > 0, error) != NULL;
    return is_there ? ERROR_OK : error->code;
}

static enum error_code start_keeper(struct unit *self, const struct one_off_wish *wish, struct error *error)
{
    char seconds[24];
    if (check_command(self, wish, error) != ERROR_OK || write_record(self, error) != ERROR_OK)
        return error->code;
    (void)text_print(seconds, sizeof seconds, "%" PRIu64, wish->seconds);
    const char *words[HEAD_WORDS + ONE_OFF_ARGUMENTS_MAX + 1] = {"edged",
                                                                 "keep",
                                                                 self->folder,
                                                                 strrchr(self->one_off.run, '/') + 1,
                                                                 self->core.report.one_off.sha256,
                                                                 seconds,
                                                                 wish->command};
    const char *argument = wish->arguments;
    for (uint32_t i = 0; i < wish->argument_count; i++, argument += strlen(argument) + 1)
        words[HEAD_WORDS + i] = argument;
    log_info("unit", "a one-off command starts", "artifact=%s command=%s id=%s", self->name, wish->command,
             wish->id);
    return keepers_spawn(words, &self->one_off.child, error);
}

static void look_at_keeper(struct unit *self)
{
    struct one_off_keeper *keeper = &self->one_off;
    struct keeper_status status;
    uint64_t exit_code = 0;
    if (keeper->child > 0 && waitpid(keeper->child, NULL, WNOHANG) != 0)
        keeper->child = 0;
    if (keeper->child > 0 || keeper_pid(keeper->run) != 0)
        return;
    if (!keeper_status_read(keeper->run, &status) || !status.last[0]) {
        (void)processes_end(keeper->run, 0);
        one_off_end(&self->core, ONE_OFF_UNKNOWN,
                    "it left no result: the host has restarted, or its keeper was killed");
        return;
    }
    const bool has_exited = strncmp(status.last, KEEPER_EXIT_CODE, strlen(KEEPER_EXIT_CODE)) == 0 &&
                            parse_u64(status.last + strlen(KEEPER_EXIT_CODE), UINT8_MAX, &exit_code);
    self->core.report.one_off.exit_code = (uint32_t)exit_code;
    one_off_end(&self->core, has_exited && exit_code == 0 ? ONE_OFF_SUCCEEDED : ONE_OFF_FAILED, status.last);
}

void one_offs_recall(struct unit *self)
{
    if (read_record(self->folder, &self->core.report.one_off, self->one_off.run))
        look_at_keeper(self);
}

bool one_offs_tend(struct unit *self)
{
    const struct one_off_report *own = &self->core.report.one_off;
    const enum one_off_state before = own->state;
    struct one_off_wish wish;
    struct error error = {0};
    if (one_off_is_open(before))
        look_at_keeper(self);
    pthread_mutex_lock(&self->lock);
    const enum one_off_step step = one_off_decide(&self->core, &self->wishes);
    const bool is_new = strcmp(own->id, self->report.one_off.id) != 0;
    wish = self->wishes.one_off;
    pthread_mutex_unlock(&self->lock);
    if (step == ONE_OFF_SPAWN && start_keeper(self, &wish, &error) != ERROR_OK)
        one_off_end(&self->core, ONE_OFF_NOT_STARTED, error.message);
    if (step == ONE_OFF_SIGNAL)
        (void)keepers_ask_to_end(self->one_off.run);
    return is_new || own->state != before;
}

/* --- the command's output --- */

bool one_offs_find_output(const char *folder, const char *id, char run[PATH_TEXT_BYTES])
{
    char shown[PATH_TEXT_BYTES];
    struct one_off_report newest;
    if (!read_record(folder, &newest, run) || strcmp(newest.id, id) != 0)
        return false;
    path_join(shown, run, SHOWN_FILE);
    return disk_exists(shown);
}

void one_offs_forget_output(const struct unit *self)
{
    static const char *const names[] = {SHOWN_FILE, "log", "log.1"};
    char path[PATH_TEXT_BYTES];
    for (size_t i = 0; self->one_off.run[0] && i < sizeof names / sizeof names[0]; i++) {
        path_join(path, self->one_off.run, names[i]);
        (void)unlink(path);
    }
}
