/* Goes through a tar archive, a zip archive or a single program, and hides how they differ: each entry comes with the path that it
 * is unpacked to. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/archive/tarball_artifact.h"
#include "base/archive/tarball_internal.h"
#include "base/check.h"
#include "base/disk/file.h"

#define DISK_BLOCK     4096u /* a file takes whole ones */
#define TAR_MAGIC_AT   257u
#define ZIP_ROW_BYTES  512u /* for each file in a zip archive's list; a usual row has about 100 */
#define ZIP_HEAD_BYTES (4u * BLOCK_BYTES) /* besides that list */

/* --- the file --- */

static enum error_code refuse_file(struct error *error)
{
    return error_set(error, errno == ENOENT ? ERROR_NOT_FOUND : ERROR_IO, "it can't be read: %s",
                     strerror(errno));
}

/** By its first bytes: a program may have a zip archive at its end, and a tar archive begins with a file's name. */
static enum error_code find_kind(int file, enum tarball_kind *out, struct error *error)
{
    char head[TAR_MAGIC_AT + 5] = "";
    if (file < 0 || file_read_at(file, head, sizeof head, 0) < 0)
        return refuse_file(error);
    if (memcmp(head, "PK\3\4", 4) == 0)
        *out = TARBALL_ZIP;
    else if (tarball_is_program(span_of(head, sizeof head)) && memcmp(head + TAR_MAGIC_AT, "ustar", 5) != 0)
        *out = TARBALL_PROGRAM;
    else
        *out = TARBALL_TAR;
    return ERROR_OK;
}

static int open_file(const char *file)
{
    return open(file, O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* a pipe is refused, not waited for */
}

enum error_code tarball_kind(const char *file, enum tarball_kind *out, struct error *error)
{
    const int opened = open_file(file);
    const enum error_code code = find_kind(opened, out, error);
    if (opened >= 0)
        close(opened);
    return code;
}

static la_ssize_t read_input(struct archive *archive, void *context, const void **out)
{
    struct tarball_reader *self = context;
    if (self->head_bytes_left == 0)
        return ARCHIVE_FATAL; /* read_head() says why */
    const ssize_t got = file_read_at(self->file, self->input, BLOCK_BYTES, self->offset);
    if (got < 0) {
        archive_set_error(archive, errno, "%s", strerror(errno));
        return ARCHIVE_FATAL;
    }
    self->offset += got;
    self->head_bytes_left -= (uint64_t)got < self->head_bytes_left ? (uint64_t)got : self->head_bytes_left;
    *out = self->input;
    return got;
}

static la_int64_t seek_input(struct archive *archive, void *context, la_int64_t by, int whence)
{
    struct tarball_reader *self = context;
    const int64_t from = whence == SEEK_SET ? 0 : whence == SEEK_CUR ? self->offset : self->file_bytes;
    (void)archive;
    if (by < -from || by > self->file_bytes - from)
        return ARCHIVE_FATAL;
    self->offset = from + by;
    return self->offset;
}

static void choose_format(struct tarball_reader *self)
{
    struct archive *archive = self->archive;
    if (self->kind == TARBALL_PROGRAM) {
        (void)archive_read_support_format_raw(archive);
    } else if (self->kind == TARBALL_ZIP) { /* modes and links are known only to the list at its end */
        (void)archive_read_support_format_zip_seekable(archive);
        (void)archive_read_set_seek_callback(archive, seek_input);
    } else {
        /* Not filter_all: that runs programs for compressions which libarchive doesn't know itself. */
        (void)archive_read_support_filter_gzip(archive);
        (void)archive_read_support_filter_bzip2(archive);
        (void)archive_read_support_filter_xz(archive);
        (void)archive_read_support_filter_lzma(archive);
        (void)archive_read_support_filter_zstd(archive);
        (void)archive_read_support_filter_lz4(archive);
        (void)archive_read_support_format_tar(archive);
    }
}

enum error_code tarball_reader_fault(const struct tarball_reader *self, struct error *error)
{
    const char *why = archive_error_string(self->archive);
    (void)error_set(error, ERROR_CORRUPT, "the archive can't be read: %.*s",
                    why ? (int)strcspn(why, "\n") : 20, why ? why : "it is damaged");
    text_disarm(error->message); /* it may quote a name */
    return ERROR_CORRUPT;
}

/** libarchive composes the names (NFC) that it reads as UTF-8, and has no option against that. But it keeps one converter
 * for each pair of character sets, and the one that it makes for writing UTF-8 only copies. This makes that one first. */
static void keep_name_bytes(struct archive *archive)
{
    struct archive_entry *entry = archive_entry_new2(archive);
    CHECK(entry, "out of memory");
    archive_entry_copy_pathname(entry, "name");
    (void)archive_entry_pathname_utf8(entry);
    archive_entry_free(entry);
}

/** Begins before the first entry. */
static enum error_code rewind_archive(struct tarball_reader *self, struct error *error)
{
    (void)archive_read_free(self->archive);
    self->archive = archive_read_new();
    CHECK(self->archive, "out of memory");
    self->offset = 0;
    self->bytes = 0;
    self->head_bytes_left = UINT64_MAX;
    if (!self->bounds->composes_names)
        keep_name_bytes(self->archive);
    choose_format(self);
    if (archive_read_open(self->archive, self, NULL, read_input, NULL) == ARCHIVE_OK)
        return ERROR_OK;
    if (archive_errno(self->archive) != EILSEQ) /* libarchive's word for a format that it doesn't know */
        return tarball_reader_fault(self, error);
    return error_set(error, ERROR_CORRUPT, "the archive can't be read: %s",
                     self->kind == TARBALL_ZIP ? "it is a zip archive whose end is missing"
                                               : "it is neither tar nor zip, nor a program (ELF or #!)");
}

/* --- bounds --- */

enum error_code tarball_reader_ask(const struct tarball_reader *self, struct error *error)
{
    return !self->bounds->go_on || self->bounds->go_on(self->bounds->context)
               ? ERROR_OK
               : error_set(error, ERROR_CLOSED, "unpacking was ended");
}

enum error_code tarball_reader_count(struct tarball_reader *self, uint64_t bytes, struct error *error)
{
    char size[SIZE_TEXT_BYTES];
    if (bytes <= self->bytes_max - self->bytes) {
        self->bytes += bytes;
        return ERROR_OK;
    }
    (void)size_format(self->bytes_max, size);
    if (self->bytes_max == self->bounds->bytes)
        return error_set(error, ERROR_TOO_BIG, "the archive unpacks to more than %s (limits.unpacked_bytes)",
                         size);
    return error_set(error, ERROR_TOO_BIG,
                     "the archive unpacks to more than %s, which is over %u times its size; if that is "
                     "right, pack it without compression",
                     size, TARBALL_GROWTH_MAX);
}

/* --- entries --- */

enum error_code tarball_reader_path(const struct tarball_reader *self, const char *written,
                                    char out[TARBALL_PATH_BYTES], struct error *error)
{
    const size_t length = strlen(self->top);
    if (tarball_path(written, out, error) != ERROR_OK)
        return error->code;
    if (length > 0 && strncmp(out, self->top, length) == 0 && out[length] == '/')
        memmove(out, out + length + 1, strlen(out + length));
    else if (length > 0)
        out[0] = '\0';
    return ERROR_OK;
}

/** Some programs on Windows write `bin\run`, and `bin\` for a folder. */
static enum error_code find_zip_path(const struct tarball_reader *self, struct archive_entry *entry,
                                     const char *written, char out[TARBALL_PATH_BYTES], struct error *error)
{
    const size_t length = strlen(written);
    char *name = memory_new(length + 1);
    memcpy(name, written, length + 1);
    for (char *at = name; (at = strchr(at, '\\'));)
        *at = '/';
    if (length > 0 && name[length - 1] == '/')
        archive_entry_set_mode(entry, AE_IFDIR | archive_entry_perm(entry) |
                                          (archive_entry_perm(entry) & 0444) >> 2);
    const enum error_code code = tarball_reader_path(self, name, out, error);
    free(name);
    return code;
}

static int read_head(struct tarball_reader *self, struct archive_entry **entry)
{
    if (self->kind == TARBALL_ZIP) /* libarchive holds the whole list in memory before the first entry */
        self->head_bytes_left = ZIP_HEAD_BYTES + self->bounds->files * ZIP_ROW_BYTES;
    const int found = archive_read_next_header(self->archive, entry);
    if (found < ARCHIVE_WARN && self->head_bytes_left == 0)
        archive_set_error(self->archive, EFBIG, "its list of files is too long for limits.files");
    self->head_bytes_left = UINT64_MAX;
    return found;
}

enum error_code tarball_reader_next(struct tarball_reader *self, struct archive_entry **entry,
                                    char path[TARBALL_PATH_BYTES], struct error *error)
{
    const int found = read_head(self, entry);
    path[0] = '\0';
    if (found == ARCHIVE_EOF) {
        *entry = NULL;
        return ERROR_OK;
    }
    if (archive_read_has_encrypted_entries(self->archive) > 0)
        return error_set(error, ERROR_DENIED,
                         "the archive is encrypted, and hosts have no password for it; pack it without one");
    if (found < ARCHIVE_WARN)
        return tarball_reader_fault(self, error);
    if (self->kind == TARBALL_PROGRAM) {
        archive_entry_set_size(*entry, self->file_bytes);
        tarball_program_path(self->bounds->name, path);
        return ERROR_OK;
    }
    const char *written = archive_entry_pathname(*entry);
    /* A zip archive doesn't say in which code page its other names are. */
    if (!written || (self->kind == TARBALL_ZIP && !utf8_valid(written, strlen(written))))
        return error_set(error, ERROR_DENIED, "the archive has a name that isn't UTF-8");
    return self->kind == TARBALL_ZIP ? find_zip_path(self, *entry, written, path, error)
                                     : tarball_reader_path(self, written, path, error);
}

/** Goes past an entry's content. Only in a tar archive does that take long. */
static enum error_code pass_entry(struct tarball_reader *self, struct archive_entry *entry,
                                  struct error *error)
{
    enum error_code code = tarball_reader_count(self, (uint64_t)archive_entry_size(entry), error);
    la_ssize_t got = self->kind == TARBALL_TAR;
    while (code == ERROR_OK && got > 0 && (code = tarball_reader_ask(self, error)) == ERROR_OK)
        got = archive_read_data(self->archive, self->block, BLOCK_BYTES);
    return got < 0 ? tarball_reader_fault(self, error) : code;
}

/* --- life --- */

/** What macOS puts beside the folder that it packs. */
static bool is_of_macos(const char *path)
{
    return strncmp(path, "._", 2) == 0 || (strcspn(path, "/") == 8 && strncmp(path, "__MACOSX", 8) == 0);
}

/** Reads until two entries are in different folders, or one is in none. It has to be known before the first link is judged.
 * @param entry  the one that shows that there is no top folder, with its path; NULL: no entry does */
static enum error_code find_top(struct tarball_reader *self, struct archive_entry **entry,
                                char path[TARBALL_PATH_BYTES], struct error *error)
{
    char top[TARBALL_PATH_BYTES] = "";
    for (uint64_t files = 0; files <= self->bounds->files; files++) { /* more of them are refused later */
        if (tarball_reader_next(self, entry, path, error) != ERROR_OK)
            return error->code;
        if (!*entry) {
            memcpy(self->top, top, sizeof top);
            break;
        }
        if (path[0] && !is_of_macos(path)) {
            const size_t length = strcspn(path, "/");
            const bool in_folder = path[length] == '/' || archive_entry_filetype(*entry) == AE_IFDIR;
            if (!in_folder || (top[0] && (strlen(top) != length || memcmp(top, path, length) != 0)))
                return ERROR_OK;
            memcpy(top, path, length);
        }
        if (pass_entry(self, *entry, error) != ERROR_OK)
            return error->code;
    }
    *entry = NULL;
    return ERROR_OK;
}

static enum error_code settle_top(struct tarball_reader *self, struct error *error)
{
    char path[TARBALL_PATH_BYTES];
    struct archive_entry *entry;
    if (self->bounds->top == NULL)
        return find_top(self, &entry, path, error) == ERROR_OK ? rewind_archive(self, error) : error->code;
    snprintf(self->top, sizeof self->top, "%s", self->bounds->top);
    return ERROR_OK;
}

enum error_code tarball_reader_open(struct tarball_reader *self, const char *file,
                                    const struct tarball_bounds *bounds, struct error *error)
{
    struct stat status;
    *self = (struct tarball_reader){
        .bounds = bounds, .block = memory_new(BLOCK_BYTES), .input = memory_new(BLOCK_BYTES)};
    self->utf8 = tarball_names_as_utf8(&self->locale_before);
    self->file = open_file(file);
    if (find_kind(self->file, &self->kind, error) != ERROR_OK)
        return error->code;
    if (fstat(self->file, &status) != 0)
        return refuse_file(error);
    if (self->kind == TARBALL_PROGRAM && !(bounds->name && bounds->version))
        return error_set(error, ERROR_INVALID,
                         "it is a single program, which has no name and version; pack it with `autonomy "
                         "artifact build FILE --name NAME --version VERSION`");
    const uint64_t grown = (uint64_t)status.st_size * TARBALL_GROWTH_MAX;
    self->file_bytes = status.st_size;
    self->bytes_max = grown > TARBALL_SMALL_BYTES ? grown : TARBALL_SMALL_BYTES;
    if (bounds->bytes < self->bytes_max)
        self->bytes_max = bounds->bytes;
    if (rewind_archive(self, error) != ERROR_OK)
        return error->code;
    return self->kind == TARBALL_PROGRAM ? ERROR_OK : settle_top(self, error);
}

void tarball_reader_close(struct tarball_reader *self)
{
    (void)archive_read_free(self->archive);
    if (self->file >= 0)
        close(self->file);
    free(self->block);
    free(self->input);
    tarball_names_as_before(self->utf8, self->locale_before);
}

/* --- looking without unpacking --- */

enum error_code tarball_measure(const char *file, const struct tarball_bounds *bounds, uint64_t *out,
                                struct error *error)
{
    struct tarball_reader self;
    struct archive_entry *entry;
    char path[TARBALL_PATH_BYTES];
    uint64_t sum = 0, files = 0;
    enum error_code code = tarball_reader_open(&self, file, bounds, error);
    while (code == ERROR_OK && (code = tarball_reader_next(&self, &entry, path, error)) == ERROR_OK &&
           entry) {
        sum += ((uint64_t)archive_entry_size(entry) + DISK_BLOCK - 1) / DISK_BLOCK * DISK_BLOCK;
        files++;
        code = pass_entry(&self, entry, error);
    }
    if (code == ERROR_OK)
        *out = sum;
    if (code == ERROR_OK && bounds->totals)
        *bounds->totals = (struct tarball_totals){(uint64_t)self.file_bytes, self.bytes, files};
    tarball_reader_close(&self);
    return code;
}

static enum error_code read_named(struct tarball_reader *self, const char *name, struct bytes *out,
                                  struct error *error)
{
    struct archive_entry *entry;
    char path[TARBALL_PATH_BYTES], size[SIZE_TEXT_BYTES];
    la_ssize_t got = 0;
    enum error_code code = find_top(self, &entry, path, error);
    /* Without a top folder, the entries that were passed are all in folders, so the search continues. */
    if (code == ERROR_OK && !entry && (code = rewind_archive(self, error)) == ERROR_OK)
        code = tarball_reader_next(self, &entry, path, error);
    while (code == ERROR_OK && entry && strcmp(path, name) != 0)
        if ((code = pass_entry(self, entry, error)) == ERROR_OK)
            code = tarball_reader_next(self, &entry, path, error);
    if (code != ERROR_OK)
        return code;
    if (!entry)
        return tarball_lacks(name, error);
    while (!out->overflow && (got = archive_read_data(self->archive, self->block, BLOCK_BYTES)) > 0)
        bytes_append(out, self->block, (size_t)got);
    if (out->overflow)
        return error_set(error, ERROR_TOO_BIG, "%s is larger than %s", name,
                         size_format(out->length_max, size));
    return got < 0 ? tarball_reader_fault(self, error) : ERROR_OK;
}

enum error_code tarball_read_with_top(const char *file, const char *name, struct bytes *out,
                                      char top[TARBALL_PATH_BYTES], struct error *error)
{
    const struct tarball_bounds bounds = {.bytes = UINT64_MAX, .files = TARBALL_FILES_MAX, .top = ""};
    struct tarball_reader self;
    enum error_code code = tarball_reader_open(&self, file, &bounds, error);
    if (code == ERROR_OK)
        code = read_named(&self, name, out, error);
    if (code == ERROR_OK)
        memcpy(top, self.top, sizeof self.top);
    tarball_reader_close(&self);
    return code;
}

enum error_code tarball_read(const char *file, const char *name, struct bytes *out, struct error *error)
{
    char top[TARBALL_PATH_BYTES];
    return tarball_read_with_top(file, name, out, top, error);
}
