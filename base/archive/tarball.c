#include "base/archive/tarball.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/archive/tarball_artifact.h"
#include "base/archive/tarball_internal.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/process/portable.h"

locale_t tarball_names_as_utf8(locale_t *before)
{
    locale_t utf8 = portable_new_utf8_locale();
    *before = utf8 ? uselocale(utf8) : (locale_t)0;
    return utf8;
}

void tarball_names_as_before(locale_t utf8, locale_t before)
{
    if (!utf8)
        return;
    (void)uselocale(before);
    freelocale(utf8);
}

mode_t tarball_kept_mode(mode_t mode)
{
    return (mode & 0755) | (S_ISDIR(mode) ? 0700 : 0400);
}

/* --- writing --- */

struct tarball {
    char path[PATH_TEXT_BYTES], partial[PATH_TEXT_BYTES];
    struct archive *archive;
    bool replace;
    int file;
};

static enum error_code unwritten(const struct tarball *self, struct error *error)
{
    const char *why = archive_error_string(self->archive);
    errno = archive_errno(self->archive);
    return errno > 0 ? path_error(error, self->path)
                     : error_set(error, ERROR_IO, "%s: %s", self->path, why ? why : "it can't be written");
}

enum error_code tarball_begin(const char *path, unsigned mode, bool replace, struct tarball **out,
                              struct error *error)
{
    struct stat status;
    if (strlen(path) > 1024)
        return error_set(error, ERROR_TOO_BIG, "the path %.100s... is too long", path);
    if (!replace && lstat(path, &status) == 0)
        return error_set(error, ERROR_EXISTS, "%s already exists; choose another file", path);
    if (file_check_replaceable(path, error) != ERROR_OK)
        return error->code;
    struct tarball *self = memory_zero(1, sizeof *self);
    *self = (struct tarball){.replace = replace, .archive = archive_write_new()};
    CHECK(self->archive, "out of memory");
    snprintf(self->path, sizeof self->path, "%s", path);
    snprintf(self->partial, sizeof self->partial, "%s.partial", path);
    (void)unlink(self->partial); /* of an earlier try; a link that somebody put there is not followed */
    self->file = open(self->partial, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode);
    (void)archive_write_add_filter_gzip(self->archive);
    (void)archive_write_set_format_pax_restricted(self->archive);
    (void)archive_write_set_options(self->archive, "gzip:!timestamp");
    if (self->file < 0)
        (void)path_error(error, path);
    else if (archive_write_open_fd(self->archive, self->file) != ARCHIVE_OK)
        (void)unwritten(self, error);
    else {
        *out = self;
        return ERROR_OK;
    }
    tarball_abandon(self);
    return error->code;
}

/** @param about  kind, mode, size and time @param target  of a link; else NULL */
static enum error_code write_head(struct tarball *self, const char *path, const struct stat *about,
                                  const char *target, struct error *error)
{
    CHECK(self, "%s goes into no archive", path);
    struct archive_entry *entry = archive_entry_new();
    CHECK(entry, "out of memory");
    archive_entry_copy_pathname(entry, path);
    archive_entry_set_mode(entry, about->st_mode);
    archive_entry_set_mtime(entry, about->st_mtime, 0);
    archive_entry_set_size(entry, about->st_size);
    if (target)
        archive_entry_copy_symlink(entry, target);
    const int written = archive_write_header(self->archive, entry);
    archive_entry_free(entry);
    return written < ARCHIVE_WARN ? unwritten(self, error) : ERROR_OK;
}

static enum error_code write_file(struct tarball *self, const char *name, mode_t mode, struct span content,
                                  uint64_t mtime_s, struct error *error)
{
    const struct stat about = {
        .st_mode = S_IFREG | mode, .st_size = (off_t)content.bytes, .st_mtime = (time_t)mtime_s};
    locale_t before, utf8 = tarball_names_as_utf8(&before);
    enum error_code code = write_head(self, name, &about, NULL, error);
    if (code == ERROR_OK &&
        archive_write_data(self->archive, content.data, content.bytes) != (la_ssize_t)content.bytes)
        code = unwritten(self, error);
    tarball_names_as_before(utf8, before);
    return code;
}

enum error_code tarball_add(struct tarball *self, const char *name, struct span content, uint64_t mtime_s,
                            struct error *error)
{
    return write_file(self, name, 0600, content, mtime_s, error);
}

enum error_code tarball_end(struct tarball *self, struct error *error)
{
    enum error_code code = ERROR_OK;
    if (archive_write_close(self->archive) != ARCHIVE_OK)
        code = unwritten(self, error);
    else if (fsync(self->file) != 0)
        code = path_error(error, self->path);
    else
        code = (self->replace ? disk_replace : disk_move)(self->partial, self->path, error);
    if (code == ERROR_OK)
        self->partial[0] = '\0'; /* it has its name */
    tarball_abandon(self);
    return code;
}

void tarball_abandon(struct tarball *self)
{
    if (!self)
        return;
    (void)archive_write_free(self->archive);
    (void)unlink(self->partial);
    if (self->file >= 0)
        close(self->file);
    free(self);
}

/* --- packing --- */

struct packing {
    struct tarball *tarball;
    const char *folder;
    const struct tarball_choice *choice; /* NULL: all */
    struct stat
        left_out[3]; /* the archive may lie in the folder: it, the one before, and that one's signature */
    char *block;
};

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name); /* whatever the locale says */
}

static int not_dots(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/** @param flags  O_NOFOLLOW or 0 @param size  that the archive says it has */
static enum error_code pack_data(struct packing *self, const char *full, int flags, off_t size,
                                 struct error *error)
{
    const int file = open(full, O_RDONLY | O_CLOEXEC | flags);
    enum error_code code = ERROR_OK;
    ssize_t got = 0;
    if (file < 0)
        return path_error(error, full);
    while (code == ERROR_OK && size >= 0 && (got = read(file, self->block, BLOCK_BYTES)) > 0) {
        size -= got;
        if (size >= 0 && archive_write_data(self->tarball->archive, self->block, (size_t)got) != got)
            code = unwritten(self->tarball, error);
    }
    if (got < 0)
        code = path_error(error, full);
    else if (code == ERROR_OK && size != 0)
        code = error_set(error, ERROR_CONFLICT, "%.300s changed while it was packed", full);
    close(file);
    return code;
}

static enum error_code pack_folder(struct packing *self, const char *path, struct error *error);

static enum error_code pack_entry(struct packing *self, const char *path, struct error *error)
{
    char full[PATH_TEXT_BYTES], target[TARBALL_PATH_BYTES] = "", clean[TARBALL_PATH_BYTES];
    struct stat status;
    path_join(full, self->folder, path);
    if (lstat(full, &status) != 0)
        return path_error(error, full);
    for (size_t i = 0; i < sizeof self->left_out / sizeof self->left_out[0]; i++)
        if (status.st_dev == self->left_out[i].st_dev && status.st_ino == self->left_out[i].st_ino)
            return ERROR_OK;
    if (self->choice && !self->choice->takes(self->choice->context, path))
        return ERROR_OK;
    if (self->choice && self->choice->manifest.bytes > 0 && strcmp(path, ARTIFACT_FILE) == 0)
        return write_file(self->tarball, path, 0644, self->choice->manifest, 0, error);
    if (tarball_path(path, clean, error) != ERROR_OK)
        return error->code;
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode) && !S_ISLNK(status.st_mode))
        return error_set(error, ERROR_INVALID, "%.300s is neither file, folder nor link; remove it", full);
    if (S_ISLNK(status.st_mode) && (readlink(full, target, sizeof target - 1) < 0 ||
                                    (target[0] != '/' && tarball_link(path, target, error) != ERROR_OK)))
        return error->code ? error->code : path_error(error, full);
    const struct stat about = {.st_mode = (status.st_mode & S_IFMT) | tarball_kept_mode(status.st_mode),
                               .st_size = S_ISREG(status.st_mode) ? status.st_size : 0};
    if (write_head(self->tarball, path, &about, S_ISLNK(status.st_mode) ? target : NULL, error) != ERROR_OK)
        return error->code;
    return S_ISREG(status.st_mode)   ? pack_data(self, full, O_NOFOLLOW, status.st_size, error)
           : S_ISDIR(status.st_mode) ? pack_folder(self, path, error)
                                     : ERROR_OK;
}

/** @param path  relative; "" is the whole */
static enum error_code pack_folder(struct packing *self, const char *path, struct error *error)
{
    char full[PATH_TEXT_BYTES], below[PATH_TEXT_BYTES];
    struct dirent **names = NULL;
    enum error_code code = ERROR_OK;
    path_join(full, self->folder, path);
    const int count = scandir(full, &names, not_dots, by_name);
    if (count < 0)
        return path_error(error, full);
    for (int i = 0; i < count; i++) {
        const int length = snprintf(below, sizeof below, "%s%s%s", path, *path ? "/" : "", names[i]->d_name);
        if (code == ERROR_OK && (size_t)length >= TARBALL_PATH_BYTES)
            code = error_set(error, ERROR_TOO_BIG, "the path %.100s... is too long", below);
        else if (code == ERROR_OK)
            code = pack_entry(self, below, error);
        free(names[i]);
    }
    free(names);
    return code;
}

static void leave_out(struct packing *self, const char *file)
{
    static const char *const ends[] = {"", ".partial", ".sig"};
    char path[PATH_TEXT_BYTES];
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        snprintf(path, sizeof path, "%s%s", file, ends[i]);
        (void)!stat(path, &self->left_out[i]); /* what isn't there has no inode */
    }
}

/** @param code  how packing went */
static enum error_code end_packing(struct packing *self, enum error_code code, struct error *error)
{
    free(self->block);
    if (code == ERROR_OK)
        return tarball_end(self->tarball, error);
    tarball_abandon(self->tarball);
    return code;
}

enum error_code tarball_pack(const char *folder, const char *file, struct error *error)
{
    return tarball_pack_chosen(folder, file, NULL, error);
}

enum error_code tarball_pack_chosen(const char *folder, const char *file, const struct tarball_choice *choice,
                                    struct error *error)
{
    struct packing self = {.folder = folder, .choice = choice};
    *error = (struct error){0};
    if (strlen(folder) > 1024)
        return error_set(error, ERROR_TOO_BIG, "the path %.100s... is too long", folder);
    if (tarball_begin(file, 0644, true, &self.tarball, error) != ERROR_OK)
        return error->code;
    leave_out(&self, file);
    self.block = memory_new(BLOCK_BYTES);
    locale_t before, utf8 = tarball_names_as_utf8(&before);
    enum error_code code = pack_folder(&self, "", error);
    tarball_names_as_before(utf8, before);
    if (code == ERROR_OK && choice)
        code = choice->check(choice->context, error);
    return end_packing(&self, code, error);
}

enum error_code tarball_pack_program(const char *program, const char *name, struct span manifest,
                                     const char *file, struct error *error)
{
    struct packing self = {0};
    char path[TARBALL_PATH_BYTES];
    struct stat status;
    if (stat(program, &status) != 0)
        return path_error(error, program);
    if (tarball_begin(file, 0644, true, &self.tarball, error) != ERROR_OK)
        return error->code;
    const struct stat about = {.st_mode = S_IFREG | 0755, .st_size = status.st_size};
    self.block = memory_new(BLOCK_BYTES);
    tarball_program_path(name, path);
    enum error_code code = write_file(self.tarball, ARTIFACT_FILE, 0644, manifest, 0, error);
    if (code == ERROR_OK)
        code = write_head(self.tarball, path, &about, NULL, error);
    if (code == ERROR_OK)
        code = pack_data(&self, program, 0, status.st_size, error);
    return end_packing(&self, code, error);
}
