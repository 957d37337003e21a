#include "agent/install/links.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/path.h"
#include "base/logger.h"

/** Where a link has to lead. */
static void target_of(const char *folder, const struct artifact_link *link, char out[2 * PATH_TEXT_BYTES])
{
    snprintf(out, 2 * PATH_TEXT_BYTES, "%s/current/%s", folder, link->from);
}

enum place { PLACE_FREE, PLACE_OURS, PLACE_TAKEN };

static enum place look_at(const char *folder, const struct artifact_link *link)
{
    char found[2 * PATH_TEXT_BYTES], wanted[2 * PATH_TEXT_BYTES];
    const ssize_t length = readlink(link->to, found, sizeof found - 1);
    if (length < 0)
        return errno == ENOENT ? PLACE_FREE : PLACE_TAKEN;
    found[length] = '\0';
    snprintf(wanted, sizeof wanted, "%s/current/",
             folder); /* another file of this artifact: an earlier version's */
    return strncmp(found, wanted, strlen(wanted)) == 0 ? PLACE_OURS : PLACE_TAKEN;
}

/** The folder that it stands in, after all links on the way, lies below a root. */
static enum error_code check_root(const struct edge_settings *settings, const struct artifact_link *link,
                                  struct error *error)
{
    const char *slash = strrchr(link->to, '/');
    char *parent = strndup(link->to, slash > link->to ? (size_t)(slash - link->to) : 1),
         *real = realpath(parent, NULL);
    enum error_code code = ERROR_DENIED;
    free(parent);
    if (!real)
        return error_set(error, ERROR_NOT_FOUND, "links: the folder of %.300s isn't there", link->to);
    for (size_t i = 0; i < settings->install_root_count && code != ERROR_OK; i++) {
        char *root = realpath(settings->install_roots[i], NULL);
        const size_t length = root ? strlen(root) : 0;
        if (root && (strcmp(root, "/") == 0 ||
                     (strncmp(real, root, length) == 0 && (real[length] == '\0' || real[length] == '/'))))
            code = ERROR_OK;
        free(root);
    }
    free(real);
    return code == ERROR_OK
               ? code
               : error_set(error, code, "links: %.300s is below none of this host's install_roots", link->to);
}

static enum error_code taken(const struct artifact_link *link, struct error *error)
{
    return error_set(error, ERROR_EXISTS, "links: %.300s is there already, and isn't ours; move it away",
                     link->to);
}

enum error_code links_check(const struct edge_settings *settings, const char *folder, const char *version,
                            const struct artifact *artifact, struct error *error)
{
    for (size_t i = 0; i < artifact->link_count; i++) {
        const struct artifact_link *link = &artifact->links[i];
        char source[2 * PATH_TEXT_BYTES];
        struct stat status;
        snprintf(source, sizeof source, "%s/%s", version, link->from);
        if (stat(source, &status) != 0)
            return error_set(error, ERROR_NOT_FOUND, "links: the archive has no %.300s", link->from);
        if (check_root(settings, link, error) != ERROR_OK)
            return error->code;
        if (look_at(folder, link) == PLACE_TAKEN)
            return taken(link, error);
    }
    return ERROR_OK;
}

enum error_code links_claim(const char *folder, const struct artifact *artifact, struct error *error)
{
    for (size_t i = 0; i < artifact->link_count; i++) {
        const struct artifact_link *link = &artifact->links[i];
        char target[2 * PATH_TEXT_BYTES];
        target_of(folder, link, target);
        if (symlink(target, link->to) != 0 && errno != EEXIST)
            return path_error(error, link->to);
        if (look_at(folder, link) != PLACE_OURS)
            return taken(link, error);
    }
    return ERROR_OK;
}

static bool leads_to(const char *path, const char *target)
{
    char found[2 * PATH_TEXT_BYTES];
    const ssize_t length = readlink(path, found, sizeof found);
    return length == (ssize_t)strlen(target) && memcmp(found, target, (size_t)length) == 0;
}

/** In one rename, so that whoever opens it finds the old one or the new one. What came to a free place stays. */
static enum error_code make_one(const char *folder, const struct artifact_link *link, struct error *error)
{
    char target[2 * PATH_TEXT_BYTES], fresh[PATH_TEXT_BYTES];
    target_of(folder, link, target);
    if (leads_to(link->to, target) || symlink(target, link->to) == 0)
        return ERROR_OK;
    if (errno != EEXIST)
        return path_error(error, link->to);
    if (look_at(folder, link) != PLACE_OURS)
        return taken(link, error);
    snprintf(fresh, sizeof fresh, "%s.edged", link->to);
    if ((unlink(fresh) != 0 && errno != ENOENT) || symlink(target, fresh) != 0 ||
        rename(fresh, link->to) != 0)
        return path_error(error, link->to);
    return ERROR_OK;
}

enum error_code links_make(const struct edge_settings *settings, const char *folder,
                           const struct artifact *artifact, struct error *error)
{
    enum error_code code = ERROR_OK;
    for (size_t i = 0; i < artifact->link_count; i++) {
        const struct artifact_link *link = &artifact->links[i];
        struct error fault = {0};
        if (check_root(settings, link, &fault) == ERROR_OK && make_one(folder, link, &fault) == ERROR_OK)
            continue;
        *error = fault;
        code = fault.code;
    }
    return code;
}

void links_look(const char *folder, const struct artifact *artifact,
                void (*visit)(void *context, const char *path, const char *fault), void *context)
{
    for (size_t i = 0; i < artifact->link_count; i++) {
        const struct artifact_link *link = &artifact->links[i];
        char target[2 * PATH_TEXT_BYTES];
        target_of(folder, link, target);
        if (!leads_to(link->to, target))
            visit(context, link->to, look_at(folder, link) == PLACE_FREE ? "missing" : "changed");
    }
}

static int has_link(const struct artifact *artifact, const char *to)
{
    for (size_t i = 0; artifact && i < artifact->link_count; i++)
        if (strcmp(artifact->links[i].to, to) == 0)
            return 1;
    return 0;
}

void links_remove(const char *folder, const struct artifact *before, const struct artifact *now)
{
    for (size_t i = 0; i < before->link_count; i++) {
        const struct artifact_link *link = &before->links[i];
        if (!has_link(now, link->to) && look_at(folder, link) == PLACE_OURS && unlink(link->to) != 0)
            log_warn("links", "one can't be removed", "path=%s why=\"%s\"", link->to, strerror(errno));
    }
}
