/* The variables that tell a program its name, version and folders. */
#include <string.h>

#include "agent/worker/keeper.h"
#include "agent/worker/temporary.h"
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
    return artifact_fill(artifact, keeper_variables(folder, run, artifact, arena), arena, error);
}
