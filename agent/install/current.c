#include "agent/install/current.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/disk/path.h"

#define VERSIONS "versions/"

static bool read_link(const char *path, char sha256[SHA256_TEXT_BYTES])
{
    const size_t prefix = sizeof VERSIONS - 1;
    char target[sizeof VERSIONS + SHA256_TEXT_BYTES];
    const ssize_t length = readlink(path, target, sizeof target);
    if (length != (ssize_t)(prefix + SHA256_TEXT_BYTES - 1) || memcmp(target, VERSIONS, prefix) != 0)
        return false;
    memcpy(sha256, target + prefix, SHA256_TEXT_BYTES - 1);
    sha256[SHA256_TEXT_BYTES - 1] = '\0';
    return true;
}

static bool leads_to(const char *path, const char *sha256)
{
    char found[SHA256_TEXT_BYTES];
    return read_link(path, found) && strcmp(found, sha256) == 0;
}

static void waiting_path(const char *folder, const char *sha256, char out[PATH_TEXT_BYTES])
{
    char name[sizeof CURRENT + SHA256_TEXT_BYTES];
    snprintf(name, sizeof name, CURRENT ".%s", sha256);
    path_join(out, folder, name);
}

bool current_read(const char *folder, char sha256[SHA256_TEXT_BYTES])
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, CURRENT);
    return read_link(path, sha256);
}

const char *current_waits_for(const char *name)
{
    const size_t prefix = sizeof CURRENT;
    return strncmp(name, CURRENT ".", prefix) == 0 ? name + prefix : NULL;
}

enum error_code current_prepare(const char *folder, const char *sha256, struct error *error)
{
    char current[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES], target[sizeof VERSIONS + SHA256_TEXT_BYTES];
    path_join(current, folder, CURRENT);
    waiting_path(folder, sha256, path);
    if (leads_to(current, sha256) || leads_to(path, sha256))
        return ERROR_OK;
    snprintf(target, sizeof target, VERSIONS "%s", sha256);
    return (unlink(path) == 0 || errno == ENOENT) && symlink(target, path) == 0 ? ERROR_OK
                                                                                : path_error(error, path);
}

/** After an exchange: the link that led to the version before waits under that one's name. */
static void keep_old(const char *folder, const char *path)
{
    char sha256[SHA256_TEXT_BYTES], kept[PATH_TEXT_BYTES];
    if (!read_link(path, sha256)) {
        (void)unlink(path);
        return;
    }
    waiting_path(folder, sha256, kept);
    (void)!rename(path, kept);
}

static enum error_code point_to(const char *folder, const char *current, const char *sha256,
                                struct error *error)
{
    char next[PATH_TEXT_BYTES];
    if (current_prepare(folder, sha256, error) != ERROR_OK)
        return error->code;
    waiting_path(folder, sha256, next);
    if (renameat2(AT_FDCWD, next, AT_FDCWD, current, RENAME_EXCHANGE) == 0)
        keep_old(folder, next);
    else if (rename(next, current) != 0) /* there was none, or this file system can't exchange */
        return path_error(error, current);
    return ERROR_OK;
}

enum error_code current_switch(const char *folder, const char *sha256, struct error *error)
{
    char current[PATH_TEXT_BYTES];
    struct error ignored = {0};
    path_join(current, folder, CURRENT);
    if (leads_to(current, sha256))
        return ERROR_OK;
    if (sha256[0] && point_to(folder, current, sha256, error) != ERROR_OK)
        return error->code;
    if (!sha256[0] && unlink(current) != 0 && errno != ENOENT)
        return path_error(error, current);
    (void)!path_sync(folder, &ignored); /* the journal says which version is in use */
    return ERROR_OK;
}
