#include "agent/install/masking.h"

#include <string.h>
#include <sys/stat.h>

#include "agent/install/unit_internal.h"
#include "agent/worker/mask.h"
#include "base/output.h"

#define MASKING_MEMORY (128u * ARTIFACT_MEMORY) /* for two files of the shortest possible lines */

static bool read_manifest(const char *folder, const char *sha256, struct arena *arena, struct artifact *out)
{
    char run[PATH_TEXT_BYTES], versions[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(run, folder, "worker");
    path_join(versions, folder, "versions");
    path_join(version, versions, sha256);
    return artifact_read(version, arena, out, &error) == ERROR_OK &&
           keeper_fill_manifest(folder, run, out, arena, &error) == ERROR_OK;
}

/** @return NULL: it has none, or it is the loaded version */
static const char *find_other_file(const struct unit *self, struct arena *arena)
{
    const struct unit_action *action = &self->action;
    const char *sha256 = action->kind == ACTION_CHECK ? action->release->sha256 : action->command.sha256;
    struct artifact artifact;
    if (!text_given(sha256) || strcmp(sha256, self->loaded) == 0)
        return NULL;
    return read_manifest(self->folder, sha256, arena, &artifact) ? artifact.worker.environment_file : NULL;
}

/** @return whether all of them are known */
static bool add_variables(const char *folder, const char *path, struct arena *arena, struct variable **list)
{
    struct environment_file file;
    struct stat status;
    /* Reading a pipe would empty it, and no keeper can pass on a larger file. */
    if (!path || stat(path, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size > ARTIFACT_MEMORY)
        return path == NULL;
    environment_file_read(path, arena, &file);
    while (*list)
        list = &(*list)->next;
    const enum environment_syntax syntax = environment_syntax_of(folder);
    *list = file.variables[syntax];
    return file.faults[syntax].code == ERROR_OK;
}

void masking_clean_text(const struct unit *self, char *text)
{
    struct variable *variables = NULL;
    struct arena arena;
    if (!text[0])
        return;
    arena_init(&arena, MASKING_MEMORY);
    (void)add_variables(self->folder, self->artifact.worker.environment_file, &arena, &variables);
    (void)add_variables(self->folder, find_other_file(self, &arena), &arena, &variables);
    mask_values(text, variables);
    mask_url_passwords(text);
    arena_done(&arena);
}

bool masking_clean_log(const char *folder, const char *sha256, char *text, size_t bytes,
                       char version[ARTIFACT_VERSION_BYTES_MAX + 1])
{
    struct variable *variables = NULL;
    struct artifact artifact;
    struct arena arena;
    arena_init(&arena, MASKING_MEMORY);
    const bool is_known = read_manifest(folder, sha256, &arena, &artifact);
    if (is_known) {
        (void)text_print(version, ARTIFACT_VERSION_BYTES_MAX + 1, "%s", artifact.version);
        if (!add_variables(folder, artifact.worker.environment_file, &arena, &variables))
            (void)text_print(text, bytes,
                             "(withheld: its environment_file can't be read, so secrets can't be masked)");
        mask_values(text, variables);
        mask_url_passwords(text);
    }
    arena_done(&arena);
    return is_known;
}

/* The agent's own words stay whole, because nodes find the output by them. */
static void clean_reason(const struct unit *self, char *reason)
{
    const char *output = output_take(reason);
    if (output)
        masking_clean_text(self, reason + (output - reason));
}

void masking_clean_event(const struct unit *self, struct unit_event *event)
{
    masking_clean_text(self, event->output);
    clean_reason(self, event->probe.why);
    clean_reason(self, event->look.why);
    if (self->action.kind == ACTION_HOLD && event->error.code == ERROR_BUSY)
        masking_clean_text(self, event->error.message);
}
