/* The variables that tell a program its name, version and folders. */
#include <stdlib.h>
#include <string.h>

#include "agent/worker/keeper.h"
#include "agent/worker/temporary.h"
#include "base/archive/agent_copy.h"
#include "base/schema/schema.h"

const struct field_pair *keeper_variables(const char *folder, const char *run,
                                          const struct artifact *artifact, struct arena *arena)
{
    const struct field_pair pairs[] = {{"EDGED_ARTIFACT", artifact->name},
                                       {"EDGED_VERSION", artifact->version},
                                       {"EDGED_DATA", arena_printf(arena, "%s/data", folder)},
                                       {"EDGED_TMP", arena_printf(arena, "%s/" TEMPORARY_FOLDER, run)},
                                       {NULL, NULL}};
    return memcpy(arena_new(arena, sizeof pairs), pairs, sizeof pairs);
}

enum error_code keeper_fill_manifest(const char *folder, const char *run, struct artifact *artifact,
                                     struct arena *arena, struct error *error)
{
    const char *words[] = {AGENT_COPY_ARCH "/" AGENT_COPY_PROGRAM, "--check-config", "--config",
                           getenv(KEEPER_CONFIG_VARIABLE)};
    if (artifact->is_agent && words[3] != NULL) {
        artifact->check = memcpy(arena_new(arena, sizeof words), words, sizeof words);
        artifact->check_count = sizeof words / sizeof words[0];
        return ERROR_OK;
    }
    return artifact_fill(artifact, keeper_variables(folder, run, artifact, arena), arena, error);
}
