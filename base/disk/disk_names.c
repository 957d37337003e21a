/* Names that are given durably or not at all. This part of base/disk/disk.h is the same with every disk, so that all of
 * base/ can use it.
 *
 * One call gives the name, and the folder is synced. When that fails, the call is undone and the folder synced again.
 * A crash between any two steps leaves the old names or the new ones. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/path.h"

#define PATH_BYTES_MAX 4096u

static size_t parent_bytes(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? (size_t)(slash - path) : 0;
}

enum error_code disk_sync_parent(const char *path, struct error *error)
{
    char parent[PATH_BYTES_MAX];
    const size_t length = parent_bytes(path);
    if (length >= sizeof parent)
        return error_set(error, ERROR_INVALID, "path %.100s... is too long", path);
    snprintf(parent, sizeof parent, "%.*s", (int)length, path);
    if (length == 0)
        snprintf(parent, sizeof parent, "%s", path[0] == '/' ? "/" : ".");
    if (access(parent, F_OK) != 0 && errno == ENOENT)
        return error_set(error, ERROR_NOT_FOUND, "there is no folder %s", parent);
    const enum error_code code = path_sync(parent, error);
    if (code != ERROR_OK)
        (void)error_prefix(error, "can't sync the folder");
    return code;
}

static enum error_code sync_parents(const char *one, const char *other, struct error *error)
{
    const size_t length = parent_bytes(one);
    const enum error_code code = disk_sync_parent(one, error);
    return code != ERROR_OK || (length == parent_bytes(other) && memcmp(one, other, length) == 0)
               ? code
               : disk_sync_parent(other, error);
}

/** @param undone  the call that gave the name, as far as it can be seen */
static enum error_code take_back(bool undone, const char *path, const char *other, enum error_code code,
                                 struct error *error)
{
    char why[ERROR_MESSAGE_BYTES];
    if ((undone && sync_parents(path, other, NULL) == ERROR_OK) || code == ERROR_UNKNOWN)
        return code;
    snprintf(why, sizeof why, "%s", error ? error->message : "");
    return error_set(error, ERROR_UNKNOWN,
                     "unknown: %.250s is in place or not; look, repeating is safe (%.180s)", path, why);
}

enum error_code disk_taken_back(bool undone, const char *path, enum error_code code, struct error *error)
{
    return take_back(undone, path, path, code, error);
}

static enum error_code refuse(struct error *error, const char *from, const char *to)
{
    const int number = errno;
    const enum error_code code = number == ENOSPC || number == EDQUOT      ? ERROR_NO_SPACE
                                 : number == ENOENT                        ? ERROR_NOT_FOUND
                                 : number == EEXIST || number == ENOTEMPTY ? ERROR_EXISTS
                                                                           : ERROR_IO;
    return error_set(error, code, "can't move %.230s to %.230s: %s", from, to, strerror(number));
}

/** Not every file system knows both `flags`. */
static bool is_unknown_flag(int result)
{
    return result != 0 && (errno == EINVAL || errno == ENOSYS);
}

enum error_code disk_move(const char *from, const char *to, struct error *error)
{
    struct stat status;
    int result = renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
    if (is_unknown_flag(result)) {
        const bool is_free = lstat(to, &status) != 0 && errno == ENOENT;
        errno = EEXIST;
        result = is_free ? rename(from, to) : -1;
    }
    if (result != 0)
        return refuse(error, from, to);
    const enum error_code code = sync_parents(to, from, error);
    return code == ERROR_OK ? code : take_back(rename(to, from) == 0, to, from, code, error);
}

enum error_code disk_replace(const char *made, const char *path, struct error *error)
{
    struct stat status = {0}; /* when it can't be seen, the call below says why */
    if (lstat(path, &status) != 0 && errno == ENOENT)
        return disk_move(made, path, error);
    if (S_ISDIR(status.st_mode))
        return error_set(error, ERROR_EXISTS, "%s is a folder", path);
    /* the old one stays as `made` until the new one is durable */
    int result = renameat2(AT_FDCWD, made, AT_FDCWD, path, RENAME_EXCHANGE);
    const bool kept = !is_unknown_flag(result);
    if (!kept)
        result = rename(made, path);
    if (result != 0)
        return refuse(error, made, path);
    const enum error_code code = sync_parents(path, made, error);
    if (code != ERROR_OK)
        return take_back(kept && renameat2(AT_FDCWD, made, AT_FDCWD, path, RENAME_EXCHANGE) == 0, path, made,
                         code, error);
    if (kept)
        (void)unlink(made);
    return ERROR_OK;
}
