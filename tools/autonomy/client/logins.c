#include "tools/autonomy/client/logins.h"

#include <dirent.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/disk/file.h"
#include "base/limits.h"
#include "base/schema/schema.h"
#include "tools/autonomy/client/cluster_client.h"

/* Not fuzzed. Input: what `autonomy login` has written */

static struct {
    char name[NAME_BYTES_MAX + 1]; /* "": the default */
    bool has_folder;               /* otherwise the default login has that name */
    bool may_be_new;
} chosen;

static const char *path_in(struct arena *arena, const char *name, const char *file)
{
    const char *folder = user_folder(arena, "XDG_CONFIG_HOME", ".config");
    if (folder == NULL)
        return NULL;
    return name != NULL ? arena_printf(arena, "%s/clusters/%s/%s", folder, name, file)
                        : arena_printf(arena, "%s/%s", folder, file);
}

static bool has_login(struct arena *arena, const char *name)
{
    const char *path = path_in(arena, name, "config.yaml");
    return path != NULL && access(path, F_OK) == 0;
}

/* As the cluster called itself at the login. @return NULL: it isn't known */
static const char *read_default_name(struct arena *arena)
{
    const char *path = path_in(arena, NULL, "credentials");
    struct bytes text;
    json_t *json = NULL;
    bytes_init(&text, 0);
    if (path != NULL && file_read(path, &text, NULL) == ERROR_OK)
        (void)!json_parse(bytes_span(&text), &json, &(struct error){0});
    bytes_forget(&text);
    const char *name = json_string_value(json_object_get(json, "cluster"));
    name = name_valid(name) ? arena_printf(arena, "%s", name) : NULL;
    json_decref(json);
    return name;
}

/* @return "": there are none */
static const char *list_named(struct arena *arena)
{
    const char *path = path_in(arena, NULL, "clusters"), *names = "";
    struct dirent **entries = NULL;
    const int count = path != NULL ? scandir(path, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        if (name_valid(entries[i]->d_name) && has_login(arena, entries[i]->d_name))
            names = arena_printf(arena, "%s%s%s", names, *names ? ", " : "", entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
    return names;
}

enum error_code logins_choose(struct arena *arena, const char *name, bool may_be_new, struct error *error)
{
    if (name != NULL && !name_valid(name))
        return error_set(error, ERROR_INVALID,
                         "a cluster's name has letters, digits and . _ -, such as staging");
    (void)text_print(chosen.name, sizeof chosen.name, "%s", name != NULL ? name : "");
    chosen.may_be_new = may_be_new;
    chosen.has_folder = name != NULL && (may_be_new || has_login(arena, name));
    if (name == NULL || chosen.has_folder || text_same(name, read_default_name(arena)))
        return ERROR_OK;
    const char *names = list_named(arena);
    return error_set(error, ERROR_INVALID,
                     "you have no login named %s%s%s. To add it: autonomy login URL --cluster %s", name,
                     *names ? "; you have " : "", names, name);
}

const char *logins_chosen(void)
{
    return chosen.name[0] != '\0' ? chosen.name : NULL;
}

bool logins_override(const char *variable)
{
    static const char *const variables[] = {"AUTONOMY_ORCHESTRATOR_URL",
                                            "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS", "AUTONOMY_TOKEN",
                                            "AUTONOMY_CA_FILE", "AUTONOMY_CERTIFICATE_FILE"};
    return logins_chosen() != NULL && !chosen.may_be_new &&
           text_is_listed(variables, sizeof variables / sizeof variables[0], variable);
}

const char *logins_path(struct arena *arena, const char *file)
{
    return path_in(arena, chosen.has_folder ? chosen.name : NULL, file);
}

const char *logins_say_cluster(struct arena *arena)
{
    if (logins_chosen() != NULL)
        return arena_printf(arena, " in cluster %s", chosen.name);
    if (*list_named(arena) == '\0')
        return "";
    const char *url = getenv("AUTONOMY_ORCHESTRATOR_URL"), *name = read_default_name(arena);
    return text_given(url) ? arena_printf(arena, " at %s", url)
           : name != NULL  ? arena_printf(arena, " in cluster %s", name)
                           : " in your default cluster";
}

/* --- keeping the default login --- */

static bool has_authority(struct arena *arena, struct span authority)
{
    SCOPED_BYTES(kept, 0);
    const bool has = file_read(path_in(arena, NULL, "authority.pem"), &kept, NULL) == ERROR_OK &&
                     span_equal(bytes_span(&kept), authority);
    return has;
}

static const char *find_free_name(struct arena *arena)
{
    const char *own = read_default_name(arena), *first = own != NULL ? own : "previous", *name = first;
    for (uint32_t i = 2; has_login(arena, name); i++)
        name = arena_printf(arena, "%.100s-%u", first, i);
    return name;
}

enum error_code logins_keep_default(struct arena *arena, const char *old_url, const char *new_url,
                                    struct span new_authority, const char **name, struct error *error)
{
    /* config.yaml comes last, because it makes the folder a login. */
    static const char *const files[] = {"authority.pem", "credentials", "config.yaml"};
    const char *credentials = path_in(arena, NULL, "credentials");
    enum error_code code = ERROR_OK;
    *name = NULL;
    if (chosen.has_folder || old_url == NULL || strcmp(old_url, new_url) == 0 || credentials == NULL ||
        access(credentials, F_OK) != 0 || has_authority(arena, new_authority))
        return ERROR_OK;
    *name = find_free_name(arena);
    for (size_t i = 0; i < sizeof files / sizeof files[0] && code == ERROR_OK; i++) {
        const char *copy = path_in(arena, *name, files[i]);
        struct bytes text;
        bytes_init(&text, 0);
        folder_make(arena, copy);
        if (file_read(path_in(arena, NULL, files[i]), &text, NULL) == ERROR_OK)
            code = file_make(copy, bytes_span(&text), 0600, true, error);
        bytes_forget(&text);
    }
    return code;
}
