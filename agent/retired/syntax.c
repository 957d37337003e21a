/* Moves an artifact's `environment_file` to systemd's syntax, once that changes no value for any version on this host. */
#include <sys/stat.h>

#include "agent/retired/environment.h"
#include "agent/retired/retired.h"
#include "agent/worker/keeper.h"
#include "base/logger.h"

/** @return NULL: the version gets the same variables in both syntaxes */
static const char *find_difference(const char *folder, const struct release *release, struct arena *arena)
{
    struct artifact artifact;
    struct error error = {0};
    struct stat status;
    const char *version = arena_printf(arena, "%s/versions/%s", folder, release->sha256),
               *run = arena_printf(arena, "%s/worker", folder);
    if (artifact_read(version, arena, &artifact, &error) != ERROR_OK ||
        keeper_fill_manifest(folder, run, &artifact, arena, &error) != ERROR_OK)
        return "unknown, because its manifest can't be read";
    const char *path = artifact.worker.environment_file;
    if (!path)
        return NULL;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) /* reading a pipe would block, or empty it */
        return "unknown, because it isn't a regular file";
    struct environment_readings *both = arena_new(arena, sizeof *both);
    retired_environment_read_both(path, arena, both);
    return retired_environment_compare(both, arena);
}

static bool needs_literal_syntax(const char *folder, const char *name, const struct release *release)
{
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    const char *difference = release->version[0] ? find_difference(folder, release, &arena) : NULL;
    if (difference)
        log_warn("unit", "environment_file keeps the syntax of 0.4.0",
                 "artifact=%s version=%s differs=\"%s\"", name, release->version, difference);
    return difference != NULL;
}

void retired_convert_syntax(const char *folder, const char *name, const struct journal *journal)
{
    struct error harmless = {0}; /* both syntaxes agree, and the next start tries again */
    if (!journal->now.version[0] || !retired_environment_is_literal(folder) ||
        needs_literal_syntax(folder, name, &journal->now) ||
        (journal->step != STEP_RESTING && needs_literal_syntax(folder, name, &journal->next)))
        return;
    for (size_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        if (needs_literal_syntax(folder, name, &journal->kept[i]))
            return;
    (void)!retired_environment_mark(folder, &harmless);
}
