#include "base/archive/outline.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/archive/tarball_rules.h"
#include "base/check.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

struct left_file {
    const char *path; /* in `bytes`, after the head */
    mode_t mode;
    size_t head_bytes;
    char bytes[];
};

static int compare_paths(const void *a, const void *b)
{
    return strcmp(((const struct left_file *)a)->path, ((const struct left_file *)b)->path);
}

void outline_done(struct outline *self)
{
    tdestroy(self->tree, free);
    self->tree = NULL;
}

void outline_add(struct outline *self, const char *path, mode_t mode, struct span head)
{
    struct left_file *file = memory_new(sizeof *file + head.bytes + strlen(path) + 1);
    *file = (struct left_file){.mode = mode, .head_bytes = head.bytes};
    memcpy(file->bytes, head.data, head.bytes);
    file->path = memcpy(file->bytes + head.bytes, path, strlen(path) + 1);
    struct left_file **place = tsearch(file, &self->tree, compare_paths);
    CHECK(place != NULL && *place == file, "%s can't be added to an outline", path);
    self->count++;
}

static bool join_path(char out[PATH_MAX], const char *folder, const char *name)
{
    const int length = snprintf(out, PATH_MAX, "%s/%s", folder, name);
    errno = ENAMETOOLONG;
    return length > 0 && length < PATH_MAX;
}

bool outline_make(struct outline *self, const char *path)
{
    char whole[PATH_MAX];
    struct left_file **place =
        self ? tfind(&(struct left_file){.path = path}, &self->tree, compare_paths) : NULL;
    if (place == NULL)
        return true;
    struct left_file *left = *place;
    (void)tdelete(left, &self->tree, compare_paths);
    /* Each parent in the path was a folder when the file was added, and stays a folder. */
    const int file = join_path(whole, self->folder, path)
                         ? open(whole, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, left->mode)
                         : -1;
    const bool is_made =
        file >= 0 && file_write(file, left->bytes, left->head_bytes) && fchmod(file, left->mode) == 0;
    const int number = errno;
    if (file >= 0)
        close(file);
    free(left);
    errno = number;
    return is_made;
}

static bool is_within(const char *path, const char *root)
{
    const size_t length = strlen(root);
    return strncmp(path, root, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

enum error_code outline_reach(struct outline *self, const char *path, struct error *error)
{
    char root[PATH_MAX], parent[PATH_MAX], whole[PATH_MAX], found[PATH_MAX], target[TARBALL_PATH_BYTES];
    if (self == NULL)
        return ERROR_OK;
    if (realpath(self->folder, root) == NULL || !join_path(whole, root, path))
        return path_error(error, path);
    for (uint32_t links = 0; links <= TARBALL_LINKS_MAX; links++) {
        char *slash = strrchr(whole, '/');
        *slash = '\0';
        if (realpath(whole, parent) == NULL || !is_within(parent, root) ||
            !join_path(found, parent, slash + 1))
            break;
        const ssize_t length = readlink(found, target, sizeof target - 1);
        if (length <= 0)
            return outline_make(self, found + strlen(root) + 1) ? ERROR_OK : path_error(error, path);
        target[length] = '\0';
        if (target[0] == '/' || !join_path(whole, parent, target))
            break;
    }
    return ERROR_OK; /* the path leads to no file of the archive */
}
