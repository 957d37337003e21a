#include "agent/install/logs.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/install/masking.h"
#include "agent/install/unit_internal.h"
#include "base/check.h"
#include "base/disk/file.h"
#include "base/output.h"

#define STOPPED_FILE "worker/log.stopped"
#define READ_BYTES (LOG_TEXT_BYTES_MAX + 4096u) /* so that a secret is masked whole before the text is cut */
#define MASKED_BYTES (2 * READ_BYTES)           /* with room for the names of variables */

/** @return what log.stopped would have for this run folder, to be freed; NULL: nothing has run there */
static char *read_run(const char *folder, const char *run)
{
    char version[ARTIFACT_VERSION_BYTES_MAX + 1] = "unknown", *record = NULL;
    struct keeper_status status;
    if (!keeper_status_read(run, &status))
        return NULL;
    char *text = memory_resize(keeper_read_log(run, READ_BYTES), MASKED_BYTES);
    const bool is_known = masking_clean_log(folder, status.sha256, text, MASKED_BYTES, version);
    if ((is_known || status.worker != 0) &&
        asprintf(&record, "%s\n%s\n", version, log_take_lines(text, LOG_LINES_MAX)) < 0)
        record = NULL;
    free(text);
    return record;
}

static char *read_newest(const char *folder, bool is_second)
{
    char run[PATH_TEXT_BYTES];
    keeper_make_run(run, folder, "worker", is_second);
    return read_run(folder, run);
}

static char *read_one_off(const char *folder, const char *id)
{
    char run[PATH_TEXT_BYTES];
    return one_offs_find_output(folder, id, run) ? read_run(folder, run) : NULL;
}

static char *read_stopped(const char *folder)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    SCOPED_BYTES(content, 0);
    path_join(path, folder, STOPPED_FILE);
    return file_read(path, &content, &error) == ERROR_OK && content.length > 0
               ? strndup((const char *)content.data, content.length)
               : NULL;
}

/** @return NULL: the stop is no way back, or the failure's `detail` has the lines already */
static const struct release *find_left_version(const struct journal *journal)
{
    if (journal->step == STEP_RETURNING)
        return output_find(journal->detail) == NULL ? &journal->next : NULL;
    return journal->step == STEP_SWITCHING &&
                   (journal->is_rollback || journal->goes_back || journal->kept[0].was_rolled_back)
               ? &journal->now
               : NULL;
}

void logs_note_left_version(struct unit *self, const struct keepers *side)
{
    struct unit_report *report = &self->core.report;
    const struct release *left = find_left_version(&self->core.journal);
    struct keeper_status status;
    if (left == NULL || (side != self->keepers && keeper_pid(side->worker) == 0) ||
        !keeper_status_read(side->worker, &status) || strcmp(status.sha256, left->sha256) != 0)
        return;
    keeper_last_lines(side->worker, report->left_output, sizeof report->left_output);
    if (!masking_clean_log(self->folder, left->sha256, report->left_output, sizeof report->left_output,
                           report->left_version))
        report->left_output[0] = '\0';
}

/* No worker runs now, so nothing is synced. */
void logs_keep_stopped(const struct unit *self)
{
    char path[PATH_TEXT_BYTES], *record = read_newest(self->folder, self->action.is_second);
    if (record == NULL)
        return;
    path_join(path, self->folder, STOPPED_FILE);
    (void)unlink(path);
    const int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (file >= 0) {
        (void)!file_write(file, record, strlen(record));
        close(file);
    }
    free(record);
}

struct json_t *logs_answer(const char *state_dir, const struct log_question *question)
{
    char artifacts[PATH_TEXT_BYTES], folder[PATH_TEXT_BYTES], spare[PATH_TEXT_BYTES];
    struct log_answer answer = {.question = *question};
    path_join(artifacts, state_dir, "artifacts");
    path_join(folder, artifacts, question->artifact);
    const bool is_second = keeper_uses_second(folder);
    keeper_make_run(spare, folder, "worker", !is_second);
    char *record = question->run_id != NULL ? read_one_off(folder, question->run_id)
                   : !question->previous    ? read_newest(folder, is_second)
                   : keeper_pid(spare) > 0  ? read_newest(folder, !is_second)
                                            : read_stopped(folder);
    if (record != NULL)
        log_read_record(record, &answer);
    struct json_t *json = schema_to_json(&log_answer_schema, &answer);
    free(record);
    return json;
}
