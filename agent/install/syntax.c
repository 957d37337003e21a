/* Moves an artifact's `environment_file` to systemd's syntax, once that changes no value for any version on this host. */
#include <sys/stat.h>

#include "agent/install/unit_internal.h"
#include "base/archive/environment_file.h"
#include "base/disk/disk.h"
#include "base/logger.h"

/** @return NULL: the version gets the same variables in both syntaxes */
static const char *find_difference(const struct unit *self, const struct release *release,
                                   struct arena *arena)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact;
    struct error error = {0};
    struct stat status;
    path_join(version, self->versions, release->sha256);
    if (artifact_read(version, arena, &artifact, &error) != ERROR_OK ||
        keeper_fill_manifest(self->folder, self->keepers.worker, &artifact, arena, &error) != ERROR_OK)
        return "unknown, because its manifest can't be read";
    const char *path = artifact.worker.environment_file;
    if (!path)
        return NULL;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) /* reading a pipe would block, or empty it */
        return "unknown, because it isn't a regular file";
    struct environment_file *file = arena_new(arena, sizeof *file);
    environment_file_read(path, arena, file);
    return environment_file_difference(file, arena);
}

static bool needs_literal_syntax(const struct unit *self, const struct release *release)
{
    struct arena arena;
    arena_init(&arena, ARTIFACT_MEMORY);
    const char *difference = release->version[0] ? find_difference(self, release, &arena) : NULL;
    if (difference)
        log_warn("unit", "environment_file keeps the syntax of 0.4.0",
                 "artifact=%s version=%s differs=\"%s\"", self->name, release->version, difference);
    arena_done(&arena);
    return difference != NULL;
}

enum error_code syntax_upgrade(const struct unit *self, const struct release *coming, struct error *error)
{
    const struct journal *journal = &self->core.journal;
    const bool is_first = !journal->now.version[0] && !journal->kept[0].version[0];
    char mark[PATH_TEXT_BYTES];
    struct error harmless = {0}; /* both syntaxes agree, and a full disk mustn't block a rollback */
    if (environment_syntax_of(self->folder) == SYNTAX_SYSTEMD ||
        (!is_first && needs_literal_syntax(self, coming)))
        return ERROR_OK;
    for (size_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        if (needs_literal_syntax(self, &journal->kept[i]))
            return ERROR_OK;
    path_join(mark, self->folder, ENVIRONMENT_MARK);
    const enum error_code code = disk_small_write(mark, span_text(""), is_first ? error : &harmless);
    return is_first ? code : ERROR_OK;
}
