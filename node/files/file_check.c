#include "node/files/file_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/hash.h"

struct file_check {
    struct files *files;
    struct bytes ids; /* that are still to be read, from the last to the first */
    bool is_listed;
    struct file_id id;
    int file; /* of `id`; -1: none is open */
    off_t offset;
    struct hash *hash;
};

struct file_check *file_check_new(struct files *files)
{
    struct file_check *self = memory_new(sizeof *self);
    *self = (struct file_check){.files = files, .file = -1, .hash = hash_new()};
    bytes_init(&self->ids, 0);
    return self;
}

void file_check_free(struct file_check *self)
{
    if (self == NULL)
        return;
    if (self->file >= 0)
        close(self->file);
    hash_free(self->hash);
    bytes_done(&self->ids);
    free(self);
}

static void open_next(struct file_check *self, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    self->ids.length -= sizeof self->id;
    memcpy(&self->id, self->ids.data + self->ids.length, sizeof self->id);
    files_make_path(self->files, &self->id, path);
    self->offset = 0;
    self->file = open(path, O_RDONLY | O_CLOEXEC);
    if (self->file >= 0) /* what the kernel has cached says nothing about the disk */
        (void)posix_fadvise(self->file, 0, 0, POSIX_FADV_DONTNEED);
    else if (errno != ENOENT)
        (void)path_error(error, path);
}

static void end_file(struct file_check *self, bool was_read)
{
    uint8_t digest[DIGEST_BYTES];
    char found[sizeof self->id.sha256];
    close(self->file);
    self->file = -1;
    hash_finish(self->hash, digest);
    hex_encode(digest, sizeof digest, found);
    if (!was_read || strcmp(found, self->id.sha256) != 0)
        files_doubt(self->files, &self->id);
}

struct file_check_slice file_check_read(struct file_check *self, uint64_t bytes_max)
{
    struct file_check_slice out = {0};
    if (!self->is_listed)
        (void)!files_list(self->files, &self->ids, &out.error);
    self->is_listed = true;
    if (self->file < 0 && self->ids.length > 0)
        open_next(self, &out.error);
    if (self->file >= 0) {
        void *buffer = memory_new(bytes_max);
        const ssize_t got = file_read_at(self->file, buffer, bytes_max, self->offset);
        if (got > 0) {
            hash_update(self->hash, buffer, (size_t)got);
            self->offset += got;
            out.bytes = (uint64_t)got;
        } else {
            end_file(self, got == 0);
        }
        free(buffer);
    }
    out.is_over = self->file < 0 && self->ids.length == 0;
    return out;
}
