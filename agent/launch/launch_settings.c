#include "agent/launch/launch_settings.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/confine/shared.h"
#include "agent/sync/sync_request.h"
#include "base/archive/agent_copy.h"
#include "base/disk/path.h"

/** Follows the links in the part of the path that exists. The result ends with a slash. */
static void resolve_path(const char *path, char out[PATH_MAX])
{
    char known[PATH_MAX], real[PATH_MAX] = "/";
    (void)text_print(known, sizeof known, "%s", path);
    while (known[0] && realpath(known, real) == NULL) {
        char *slash = strrchr(known, '/');
        *(slash != NULL ? slash : known) = '\0';
    }
    const size_t length =
        text_print(out, PATH_MAX - 1, "%s%s", known[0] && real[1] ? real : "", path + strlen(known));
    if (length == 0 || out[length - 1] != '/')
        memcpy(out + length, "/", 2);
}

static bool paths_overlap(const char *first, const char *second)
{
    char a[PATH_MAX], b[PATH_MAX];
    resolve_path(first, a);
    resolve_path(second, b);
    return strncmp(a, b, strlen(a)) == 0 || strncmp(a, b, strlen(b)) == 0;
}

static enum error_code check_writable(const char *setting, const char *path, const char *config,
                                      const char *state_dir, struct error *error)
{
    char own[PATH_TEXT_BYTES], shared[PATH_TEXT_BYTES];
    path_join(own, state_dir, "artifacts/" AGENT_COPY_NAME);
    path_join(shared, state_dir, SHARED_FOLDER_NAME);
    if (!paths_overlap(path, own) && !paths_overlap(path, shared) && !paths_overlap(path, config))
        return ERROR_OK;
    return error_set(error, ERROR_INVALID,
                     "%s: %s: with %.200s, workers could change the agent's copies or its keys; name another "
                     "folder, or remove agent_keys",
                     config, setting, path);
}

enum error_code launch_settings_check(const char *config, const struct edge_settings *settings,
                                      struct error *error)
{
    const char *state_dir = settings->state_dir;
    if (settings->agent_key_count == 0)
        return ERROR_OK;
    if (settings->label_count > LABELS_MAX - AGENT_COPY_LABELS)
        return error_set(error, ERROR_INVALID, "%s: labels: agent_keys adds two, so give at most %u", config,
                         LABELS_MAX - AGENT_COPY_LABELS);
    for (size_t i = 0; i < settings->writable_count; i++)
        if (check_writable("writable", settings->writable[i], config, state_dir, error) != ERROR_OK)
            return error->code;
    if (relay_settings_wanted(&settings->relay) &&
        (check_writable("relay.outbox", settings->relay.outbox, config, state_dir, error) != ERROR_OK ||
         check_writable("relay.inbox", settings->relay.inbox, config, state_dir, error) != ERROR_OK))
        return error->code;
    return ERROR_OK;
}
