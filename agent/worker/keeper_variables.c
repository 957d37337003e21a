/* The sides of an artifact's folder, and the variables that tell a program its name, version, folders and port. */
#include <stdlib.h>
#include <string.h>

#include "agent/worker/keeper.h"
#include "agent/worker/temporary.h"
#include "base/archive/agent_copy.h"
#include "base/schema/schema.h"

void keeper_make_run(char out[PATH_TEXT_BYTES], const char *folder, const char *name, bool is_second)
{
    (void)text_print(out, PATH_TEXT_BYTES, "%s/%s%s", folder, name, is_second ? KEEPER_SECOND : "");
}

bool keeper_is_second(const char *run_or_kind)
{
    return text_same(strrchr(run_or_kind, '.'), KEEPER_SECOND);
}

bool keeper_uses_second(const char *folder)
{
    char path[PATH_TEXT_BYTES];
    struct journal journal;
    path_join(path, folder, "journal");
    return journal_read(path, &journal, &(struct error){0}) == ERROR_OK && journal.is_second;
}

const struct field_pair *keeper_variables(const char *folder, const char *run,
                                          const struct artifact *artifact, struct arena *arena)
{
    const char *port = artifact->worker.port_count > 0 ? artifact->worker.ports[keeper_is_second(run)] : NULL;
    const struct field_pair pairs[] = {{"EDGED_ARTIFACT", artifact->name},
                                       {"EDGED_VERSION", artifact->version},
                                       {"EDGED_DATA", arena_printf(arena, "%s/data", folder)},
                                       {"EDGED_TMP", arena_printf(arena, "%s/" TEMPORARY_FOLDER, run)},
                                       {port != NULL ? ARTIFACT_PORT_VARIABLE : NULL, port},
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
    if (artifact_fill_ports(artifact, arena, error) != ERROR_OK)
        return error->code;
    return artifact_fill(artifact, keeper_variables(folder, run, artifact, arena), arena, error);
}
