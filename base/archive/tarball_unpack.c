/* Makes files of an archive's entries. Each is made from the folder above it, and no link is followed on the way. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/archive/tarball_artifact.h"
#include "base/archive/tarball_internal.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define LOOK_BYTES (1024u * 1024u) /* how often the disk and the caller are asked */

struct unpacking {
    struct tarball_reader reader;
    int root;
    uint64_t files, looked_at;
    int parent; /* of the last entry, which the next one mostly shares; -1: none */
    char parent_path[TARBALL_PATH_BYTES];
    char head[OUTLINE_HEAD_BYTES]; /* of the last file */
    size_t head_bytes;
};

enum error_code tarball_disk_full(uint64_t free_bytes, struct error *error)
{
    char size[SIZE_TEXT_BYTES];
    return error_set(error, ERROR_NO_SPACE,
                     "the disk is full: %s must stay free; make room, lower limits.free_bytes and restart "
                     "edged, " TARBALL_URGENT_ADVICE,
                     size_format(free_bytes, size));
}

/** Opens the folder in which the path's last name lies, and makes what is missing. No link is followed.
 * @return -1 with errno */
static int parent_open(const struct unpacking *self, const char *path, const char **last)
{
    char walked[TARBALL_PATH_BYTES];
    size_t at = 0;
    int folder = fcntl(self->root, F_DUPFD_CLOEXEC, 0);
    for (const char *slash; folder >= 0 && (slash = strchr(path + at, '/'));
         at = (size_t)(slash + 1 - path)) {
        snprintf(walked, sizeof walked, "%.*s", (int)(slash - path), path);
        int below = -1;
        if (outline_make(self->reader.bounds->outline, walked) &&
            (mkdirat(folder, walked + at, 0755) == 0 || errno == EEXIST))
            below = openat(folder, walked + at, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        const int number = errno;
        close(folder);
        errno = number;
        folder = below;
    }
    *last = path + at;
    return folder;
}

/** The same, but the folder stays open for the next entry. */
static int parent_enter(struct unpacking *self, const char *path, const char **last)
{
    const char *slash = strrchr(path, '/');
    const size_t length = slash ? (size_t)(slash + 1 - path) : 0;
    *last = path + length;
    if (self->parent >= 0 && strlen(self->parent_path) == length &&
        memcmp(self->parent_path, path, length) == 0)
        return self->parent;
    if (self->parent >= 0)
        close(self->parent);
    snprintf(self->parent_path, sizeof self->parent_path, "%.*s", (int)length, path);
    self->parent = parent_open(self, path, last);
    return self->parent;
}

static enum error_code failed(const char *path, struct error *error)
{
    if (errno == EEXIST)
        return error_set(error, ERROR_DENIED, "the archive has \"%.200s\" twice", path);
    if (errno == ENOTDIR || errno == ELOOP)
        return error_set(error, ERROR_DENIED, "the archive has \"%.200s\" below what is no folder", path);
    return path_error(error, path);
}

/** Asks whether there is room and reason to go on. */
static enum error_code look(struct unpacking *self, struct error *error)
{
    const uint64_t free_bytes = self->reader.bounds->free_bytes;
    struct statvfs status;
    self->looked_at = self->reader.bytes;
    if (tarball_reader_ask(&self->reader, error) != ERROR_OK)
        return error->code;
    if (fstatvfs(self->root, &status) == 0 &&
        (uint64_t)status.f_bavail * status.f_frsize < free_bytes + LOOK_BYTES)
        return tarball_disk_full(free_bytes, error);
    return ERROR_OK;
}

static enum error_code count_bytes(struct unpacking *self, uint64_t bytes, struct error *error)
{
    if (tarball_reader_count(&self->reader, bytes, error) != ERROR_OK)
        return error->code;
    return self->reader.bytes - self->looked_at >= LOOK_BYTES ? look(self, error) : ERROR_OK;
}

/** @param file  -1: only the head is kept  @param size  with the hole at its end, of which libarchive says nothing */
static enum error_code copy_data(struct unpacking *self, int file, uint64_t size, const char *path,
                                 struct error *error)
{
    char *block = self->reader.block;
    la_ssize_t got;
    uint64_t written = 0;
    self->head_bytes = 0;
    for (; (got = archive_read_data(self->reader.archive, block, BLOCK_BYTES)) > 0;
         written += (uint64_t)got) {
        if (written == 0) {
            self->head_bytes = (size_t)got < sizeof self->head ? (size_t)got : sizeof self->head;
            memcpy(self->head, block, self->head_bytes);
        }
        if (count_bytes(self, (uint64_t)got, error) != ERROR_OK)
            return error->code;
        if (file >= 0 && !file_write(file, block, (size_t)got))
            return failed(path, error);
    }
    if (got < 0)
        return tarball_reader_fault(&self->reader, error);
    if (written >= size)
        return ERROR_OK;
    if (count_bytes(self, size - written, error) != ERROR_OK)
        return error->code;
    return file < 0 || ftruncate(file, (off_t)size) == 0 ? ERROR_OK : failed(path, error);
}

/** Follows copy_data(). Windows and many build servers write zip archives without modes, and libarchive doesn't tell which. */
static mode_t choose_mode(const struct unpacking *self, mode_t kept)
{
    const bool is_program = tarball_is_program(span_of(self->head, self->head_bytes));
    return is_program && self->reader.kind != TARBALL_TAR ? kept | (kept & 0444) >> 2 : kept;
}

/** Not the files that are read whole or right away, nor one whose name is taken. */
static bool may_leave_out(const struct outline *outline, int folder, const char *name, const char *path)
{
    struct stat status;
    return outline != NULL && outline->count < OUTLINE_FILES_MAX && strcmp(path, ARTIFACT_FILE) != 0 &&
           strncmp(name, "._", 2) != 0 && fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) != 0 &&
           errno == ENOENT;
}

static enum error_code make_file(struct unpacking *self, struct archive_entry *entry, int folder,
                                 const char *name, const char *path, struct error *error)
{
    const mode_t kept = tarball_kept_mode(archive_entry_mode(entry));
    const uint64_t size = (uint64_t)archive_entry_size(entry);
    struct outline *outline = self->reader.bounds->outline;
    if (may_leave_out(outline, folder, name, path)) {
        if (copy_data(self, -1, size, path, error) != ERROR_OK)
            return error->code;
        outline_add(outline, path, choose_mode(self, kept), span_of(self->head, self->head_bytes));
        return ERROR_OK;
    }
    const int file = openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, kept);
    if (file < 0)
        return failed(path, error);
    enum error_code code = copy_data(self, file, size, path, error);
    if (code == ERROR_OK && fchmod(file, choose_mode(self, kept)) != 0) /* whatever the umask says */
        code = failed(path, error);
    close(file);
    return code;
}

/** It may be there already, made for a file in it. */
static enum error_code make_folder(int folder, const char *name, const char *path, mode_t mode,
                                   struct error *error)
{
    if (mkdirat(folder, name, 0755) != 0 && errno != EEXIST)
        return failed(path, error);
    const int made = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (made < 0)
        return ERROR_OK; /* a file or link has its name, and stays */
    const enum error_code code = fchmod(made, tarball_kept_mode(mode)) == 0 ? ERROR_OK : failed(path, error);
    close(made);
    return code;
}

/** Another name for a file that is there already. A link isn't one: elsewhere it would lead elsewhere. */
static enum error_code make_hard_link(struct unpacking *self, int folder, const char *name, const char *path,
                                      const char *written, struct error *error)
{
    char target[TARBALL_PATH_BYTES];
    const char *last;
    struct stat status;
    if (tarball_reader_path(&self->reader, written, target, error) != ERROR_OK)
        return error->code;
    const int from =
        outline_make(self->reader.bounds->outline, target) ? parent_open(self, target, &last) : -1;
    if (from < 0)
        return failed(target, error);
    enum error_code code = ERROR_OK;
    if (fstatat(from, last, &status, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(status.st_mode))
        code = error_set(error, ERROR_DENIED,
                         "the archive has \"%.200s\" as another name for what is no file", path);
    else if (linkat(from, last, folder, name, 0) != 0)
        code = failed(path, error);
    close(from);
    return code;
}

static enum error_code make_entry(struct unpacking *self, struct archive_entry *entry, int folder,
                                  const char *name, const char *path, struct error *error)
{
    const char *hard = archive_entry_hardlink(entry), *target = archive_entry_symlink(entry);
    const struct tarball_bounds *bounds = self->reader.bounds;
    if (hard)
        return make_hard_link(self, folder, name, path, hard, error);
    switch (archive_entry_filetype(entry)) {
    case AE_IFREG:
        return make_file(self, entry, folder, name, path, error);
    case AE_IFDIR:
        return make_folder(folder, name, path, archive_entry_mode(entry), error);
    case AE_IFLNK:
        if (!target)
            return tarball_reader_fault(&self->reader, error);
        if (!tarball_link_to_host(target, bounds->links_to, bounds->links_to_count) &&
            !tarball_link_to_python(target) && tarball_link(path, target, error) != ERROR_OK)
            return error->code;
        return symlinkat(target, folder, name) == 0 ? ERROR_OK : failed(path, error);
    default:
        return error_set(error, ERROR_DENIED,
                         "the archive has \"%.200s\", which is a device, a pipe or a socket", path);
    }
}

/* macOS keeps a file's attributes in `._NAME`, which programs mistake for one of their own: Python stops at `._x.pth`. */
static bool holds_macos_attributes(int folder, const char *name)
{
    char magic[4] = "";
    const int file =
        strncmp(name, "._", 2) == 0 ? openat(folder, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (file < 0)
        return false;
    (void)!file_read_at(file, magic, sizeof magic, 0);
    close(file);
    return memcmp(magic, "\x00\x05\x16\x07", sizeof magic) == 0;
}

static enum error_code take_entry(struct unpacking *self, struct archive_entry *entry, const char *path,
                                  struct error *error)
{
    const char *name;
    if (++self->files > self->reader.bounds->files)
        return error_set(error, ERROR_TOO_BIG, "the archive has more than %llu files (limits.files)",
                         (unsigned long long)self->reader.bounds->files);
    if (self->files % 1024 == 0 && look(self, error) != ERROR_OK)
        return error->code;
    if (path[0] == '\0') /* "./", or the top folder */
        return ERROR_OK;
    const bool drops_macos = !self->reader.bounds->keeps_macos_files;
    if (drops_macos && self->reader.kind == TARBALL_ZIP && strcspn(path, "/") == 8 &&
        strncmp(path, "__MACOSX", 8) == 0)
        return ERROR_OK;
    const int folder = parent_enter(self, path, &name);
    if (folder < 0 || !outline_make(self->reader.bounds->outline, path))
        return failed(path, error);
    enum error_code code = make_entry(self, entry, folder, name, path, error);
    if (code == ERROR_OK && drops_macos && holds_macos_attributes(folder, name) &&
        unlinkat(folder, name, 0) != 0)
        code = failed(path, error);
    return code;
}

static enum error_code make_manifest(const struct unpacking *self, struct error *error)
{
    const struct tarball_bounds *bounds = self->reader.bounds;
    const int file = openat(self->root, ARTIFACT_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file < 0)
        return path_error(error, ARTIFACT_FILE);
    SCOPED_BYTES(text, 0);
    tarball_program_manifest(&(struct tarball_program){.name = bounds->name, .version = bounds->version},
                             &text);
    const bool made = file_write(file, text.data, text.length) && fchmod(file, 0644) == 0;
    const enum error_code code = made ? ERROR_OK : path_error(error, ARTIFACT_FILE);
    close(file);
    return code;
}

static enum error_code unpack_all(struct unpacking *self, struct error *error)
{
    struct archive_entry *entry;
    char path[TARBALL_PATH_BYTES];
    enum error_code code = look(self, error);
    while (code == ERROR_OK && (code = tarball_reader_next(&self->reader, &entry, path, error)) == ERROR_OK &&
           entry)
        code = take_entry(self, entry, path, error);
    return code == ERROR_OK && self->reader.kind == TARBALL_PROGRAM ? make_manifest(self, error) : code;
}

enum error_code tarball_unpack(const char *file, const char *folder, const struct tarball_bounds *bounds,
                               struct error *error)
{
    struct unpacking self = {.root = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), .parent = -1};
    if (self.root < 0)
        return path_error(error, folder);
    enum error_code code = tarball_reader_open(&self.reader, file, bounds, error);
    if (code == ERROR_OK)
        code = unpack_all(&self, error);
    if (code == ERROR_OK && bounds->totals)
        *bounds->totals =
            (struct tarball_totals){(uint64_t)self.reader.file_bytes, self.reader.bytes, self.files};
    tarball_reader_close(&self.reader);
    if (self.parent >= 0)
        close(self.parent);
    close(self.root);
    return code;
}
