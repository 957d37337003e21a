#include "node/backup/tar.h"

#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/schema/json_text.h"
#include "node/backup/files.h"
#include "node/files/files.h"
#include "node/state/manifest.h"

/* Fuzzed by: backup */

#define BLOCK_BYTES      512u
#define END_BYTES        1024u /* two blocks of zeros */
#define COPY_BYTES       65536u
#define MEMBER_BYTES_MAX (1ull << 44) /* so that the sum over the largest manifest doesn't overflow */
#define OCTAL_MAX        077777777777ull
#define FILES            "files" /* in a data folder: node/files/files.h */

/* Offsets in a ustar header. */
enum {
    AT_MODE = 100,
    AT_OWNER = 108,
    AT_GROUP = 116,
    AT_SIZE = 124,
    AT_TIME = 136,
    AT_SUM = 148,
    AT_TYPE = 156,
    AT_MAGIC = 257,
    AT_PREFIX = 345
};

/** The texts point into the manifest. */
struct member {
    const char *name, *sha256; /* sha256 NULL: it is the manifest */
    const char *artifact;      /* NULL: it is no archive */
    uint64_t offset, bytes;    /* of its header; of its content */
};

struct backup_tar {
    json_t *manifest;
    char *text; /* of the manifest */
    uint64_t bytes, time_s;
    size_t count;
    struct member *members;
};

/* --- the layout --- */

static size_t padding_bytes(const struct member *member)
{
    return (BLOCK_BYTES - member->bytes % BLOCK_BYTES) % BLOCK_BYTES;
}

static bool add_member(struct backup_tar *self, struct member member)
{
    member.offset = self->bytes;
    self->members[self->count++] = member;
    self->bytes += BLOCK_BYTES + member.bytes + padding_bytes(&member);
    return member.bytes <= MEMBER_BYTES_MAX;
}

static bool add_rows(struct backup_tar *self, const json_t *rows, bool are_archives)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const struct member member = {.name = json_member_text(row, are_archives ? "sha256" : "name"),
                                      .sha256 = json_member_text(row, "sha256"),
                                      .artifact = are_archives ? json_member_text(row, "artifact") : NULL,
                                      .bytes = manifest_u64(row, "bytes")};
        struct file_id id;
        if ((are_archives && !file_id_make(member.artifact, member.sha256, &id)) || !add_member(self, member))
            return false;
    }
    return true;
}

enum error_code backup_tar_new(json_t *manifest, struct backup_tar **out, struct error *error)
{
    const json_t *files = json_object_get(manifest, "files"),
                 *archives = json_object_get(manifest, "archives");
    struct backup_tar *self = memory_zero(1, sizeof *self);
    uint64_t created_ms = 0;
    self->manifest = json_incref(manifest);
    self->text = backup_manifest_text(manifest);
    self->members =
        memory_zero(1 + json_array_size(files) + json_array_size(archives), sizeof *self->members);
    if (time_parse(json_member_text(manifest, "created_at"), &created_ms) == 0 &&
        created_ms / 1000 <= OCTAL_MAX)
        self->time_s = created_ms / 1000;
    if (strlen(self->text) > MANIFEST_BYTES_MAX ||
        !add_member(self, (struct member){.name = BACKUP_MANIFEST, .bytes = strlen(self->text)}) ||
        !add_rows(self, files, false) || !add_rows(self, archives, true)) {
        backup_tar_free(self);
        return error_set(error, ERROR_CORRUPT, "the manifest is too long, or has an invalid name or size");
    }
    self->bytes += END_BYTES;
    *out = self;
    return ERROR_OK;
}

void backup_tar_free(struct backup_tar *self)
{
    if (!self)
        return;
    json_decref(self->manifest);
    free(self->text);
    free(self->members);
    free(self);
}

uint64_t backup_tar_bytes(const struct backup_tar *self)
{
    return self->bytes;
}

static void put_octal(char *out, size_t digits, uint64_t value)
{
    for (; digits > 0; value >>= 3)
        out[--digits] = (char)('0' + (value & 7));
}

static void make_header(const struct backup_tar *self, const struct member *member, char out[BLOCK_BYTES])
{
    unsigned sum = 0;
    memset(out, 0, BLOCK_BYTES);
    (void)text_print(out, AT_MODE, "%s", member->name);
    if (member->sha256)
        (void)text_print(out + AT_PREFIX, BLOCK_BYTES - AT_PREFIX, "%s%s",
                         member->artifact ? "archives/" : BACKUP_STATE,
                         member->artifact ? member->artifact : "");
    put_octal(out + AT_MODE, 7, 0600);
    put_octal(out + AT_OWNER, 7, 0);
    put_octal(out + AT_GROUP, 7, 0);
    put_octal(out + AT_TIME, 11, self->time_s);
    if (member->bytes <= OCTAL_MAX) {
        put_octal(out + AT_SIZE, 11, member->bytes);
    } else { /* base 256, which GNU tar and libarchive read */
        out[AT_SIZE] = '\x80';
        put_u64((uint8_t *)out + AT_SIZE + 4, member->bytes);
    }
    out[AT_TYPE] = '0';
    memcpy(out + AT_MAGIC, "ustar", sizeof "ustar");
    put_octal(out + AT_MAGIC + sizeof "ustar", 2, 0);
    memset(out + AT_SUM, ' ', 8);
    for (size_t i = 0; i < BLOCK_BYTES; i++)
        sum += (uint8_t)out[i];
    put_octal(out + AT_SUM, 6, sum);
    out[AT_SUM + 6] = '\0';
}

/** @param kind  '.' for a whole file, '-' for the beginning of one */
static void archive_path(char out[PATH_TEXT_BYTES], const char *data_dir, const struct member *member,
                         char kind)
{
    (void)text_print(out, PATH_TEXT_BYTES, "%s/" FILES "/%s%c%s", data_dir, member->sha256, kind,
                     member->artifact);
}

/* --- copying a member --- */

struct place {
    const char *path;
    int file; /* -1: none */
    uint64_t offset;
};

static enum error_code read_exactly(struct place from, void *out, size_t length, struct error *error)
{
    const ssize_t got = file_read_at(from.file, out, length, (off_t)from.offset);
    if (got < 0)
        return path_error(error, from.path);
    return (size_t)got == length ? ERROR_OK : error_set(error, ERROR_CORRUPT, "%s is truncated", from.path);
}

/** Reads a member's content and checks its digest. @param whole, stop  may be NULL */
static enum error_code copy_content(const struct member *member, struct place from, struct place to,
                                    struct hash *whole, const _Atomic bool *stop, struct error *error)
{
    uint8_t buffer[COPY_BYTES], digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    struct hash *own = hash_new();
    enum error_code code = ERROR_OK;
    for (uint64_t left = member->bytes; code == ERROR_OK && left > 0;) {
        const size_t length = left < sizeof buffer ? (size_t)left : sizeof buffer;
        code = stop && atomic_load(stop) ? error_set(error, ERROR_CLOSED, "this node is stopping")
                                         : read_exactly(from, buffer, length, error);
        if (code != ERROR_OK)
            break;
        hash_update(own, buffer, length);
        if (whole)
            hash_update(whole, buffer, length);
        if (to.file >= 0 && !file_write(to.file, buffer, length))
            code = path_error(error, to.path);
        from.offset += length;
        left -= length;
    }
    hash_finish(own, digest);
    hash_free(own);
    hex_encode(digest, DIGEST_BYTES, hex);
    if (code == ERROR_OK && member->sha256 && strcmp(hex, member->sha256) != 0)
        return error_set(error, ERROR_CORRUPT, "%s is damaged: %s%s doesn't match its checksum", from.path,
                         member->artifact ? "an archive of " : "",
                         member->artifact ? member->artifact : member->name);
    return code;
}

/* --- serving --- */

bool backup_tar_measure_archive(const char *data_dir, json_t *row)
{
    const struct member member = {.artifact = json_member_text(row, "artifact"),
                                  .sha256 = json_member_text(row, "sha256")};
    char path[PATH_TEXT_BYTES], hex[2 * DIGEST_BYTES + 1];
    struct error ignored = {0};
    struct file_id id;
    uint64_t bytes = 0;
    archive_path(path, data_dir, &member, '.');
    if (!file_id_make(member.artifact, member.sha256, &id) ||
        file_digest(path, hex, &bytes, &ignored) != ERROR_OK || strcmp(hex, member.sha256) != 0)
        return false;
    json_object_set_new(row, "bytes", json_integer((json_int_t)bytes));
    return true;
}

static struct place open_source(const struct member *member, struct backup_tar_sources sources,
                                char path[PATH_TEXT_BYTES])
{
    if (member->artifact)
        archive_path(path, sources.data_dir, member, '.');
    else
        path_join(path, sources.checkpoint, member->name);
    return (struct place){.path = path, .file = open(path, O_RDONLY | O_CLOEXEC)};
}

/** A range of the file. */
struct range {
    uint64_t offset, bytes;
};

static struct range find_overlap(struct range a, struct range b)
{
    const uint64_t begin = a.offset > b.offset ? a.offset : b.offset, a_end = a.offset + a.bytes,
                   b_end = b.offset + b.bytes, end = a_end < b_end ? a_end : b_end;
    return (struct range){begin, end > begin ? end - begin : 0};
}

static enum error_code read_member(const struct backup_tar *self, const struct member *member,
                                   struct backup_tar_sources sources, struct range wanted, uint8_t *out,
                                   struct error *error)
{
    char header[BLOCK_BYTES], path[PATH_TEXT_BYTES];
    const uint64_t content = member->offset + BLOCK_BYTES;
    struct range part = find_overlap(wanted, (struct range){member->offset, BLOCK_BYTES});
    if (part.bytes > 0) {
        make_header(self, member, header);
        memcpy(out + (part.offset - wanted.offset), header + (part.offset - member->offset), part.bytes);
    }
    part = find_overlap(wanted, (struct range){content, member->bytes});
    if (part.bytes == 0)
        return ERROR_OK;
    out += part.offset - wanted.offset;
    if (!member->sha256) {
        memcpy(out, self->text + (part.offset - content), part.bytes);
        return ERROR_OK;
    }
    struct place from = open_source(member, sources, path);
    if (from.file < 0)
        return path_error(error, path);
    from.offset = part.offset - content;
    const enum error_code code = read_exactly(from, out, part.bytes, error);
    close(from.file);
    return code;
}

enum error_code backup_tar_read(const struct backup_tar *self, struct backup_tar_sources sources,
                                uint64_t offset, void *out, size_t length, struct error *error)
{
    enum error_code code = ERROR_OK;
    memset(out, 0, length);
    for (size_t i = 0; code == ERROR_OK && i < self->count; i++)
        code = read_member(self, &self->members[i], sources, (struct range){offset, length}, out, error);
    return code;
}

static const uint8_t zeros[END_BYTES];

enum error_code backup_tar_digest(const struct backup_tar *self, struct backup_tar_sources sources,
                                  const _Atomic bool *stop, char out[2 * DIGEST_BYTES + 1],
                                  struct error *error)
{
    char header[BLOCK_BYTES], path[PATH_TEXT_BYTES];
    uint8_t digest[DIGEST_BYTES];
    struct hash *whole = hash_new();
    enum error_code code = ERROR_OK;
    for (size_t i = 0; code == ERROR_OK && i < self->count; i++) {
        const struct member *member = &self->members[i];
        make_header(self, member, header);
        hash_update(whole, header, sizeof header);
        if (member->sha256) {
            const struct place from = open_source(member, sources, path);
            code = from.file < 0 ? path_error(error, path)
                                 : copy_content(member, from, (struct place){.file = -1}, whole, stop, error);
            if (from.file >= 0)
                close(from.file);
        } else {
            hash_update(whole, self->text, member->bytes);
        }
        hash_update(whole, zeros, padding_bytes(member));
    }
    hash_update(whole, zeros, END_BYTES);
    hash_finish(whole, digest);
    hash_free(whole);
    if (code == ERROR_OK)
        hex_encode(digest, DIGEST_BYTES, out);
    return code;
}

/* --- reading a file --- */

/** @param length  at most END_BYTES */
static enum error_code expect_bytes(struct place from, uint64_t offset, const void *expected, size_t length,
                                    struct error *error)
{
    uint8_t found[END_BYTES];
    from.offset = offset;
    if (read_exactly(from, found, length, error) != ERROR_OK)
        return error->code;
    return memcmp(found, expected, length) == 0
               ? ERROR_OK
               : error_set(error, ERROR_CORRUPT, "%s is damaged near byte %" PRIu64, from.path, offset);
}

static enum error_code read_manifest(struct place from, json_t **out, struct error *error)
{
    char header[BLOCK_BYTES + 1] = "", name[PATH_TEXT_BYTES];
    if (read_exactly(from, header, BLOCK_BYTES, error) != ERROR_OK)
        return error->code;
    const uint64_t bytes = strtoull(header + AT_SIZE, NULL, 8);
    if (strcmp(header, BACKUP_MANIFEST) != 0 || bytes == 0 || bytes > MANIFEST_BYTES_MAX)
        return error_set(
            error, ERROR_CORRUPT,
            "%s is damaged, or isn't a file from `autonomy backup download`. If it is compressed "
            "or encrypted, undo that first",
            from.path);
    void *text = memory_new(bytes);
    from.offset = BLOCK_BYTES;
    (void)text_print(name, sizeof name, "the manifest in %s", from.path);
    enum error_code code = read_exactly(from, text, bytes, error);
    if (code == ERROR_OK)
        code = backup_manifest_parse(span_of(text, bytes), name, out, error);
    free(text);
    return code;
}

/** Checks everything but the members' contents. */
static enum error_code check_layout(const struct backup_tar *self, struct place from, struct error *error)
{
    char header[BLOCK_BYTES];
    struct stat status;
    if (fstat(from.file, &status) != 0)
        return path_error(error, from.path);
    if ((uint64_t)status.st_size != self->bytes)
        return error_set(error, ERROR_CORRUPT, "%s is %s: it has %" PRIu64 " bytes instead of %" PRIu64,
                         from.path, (uint64_t)status.st_size < self->bytes ? "truncated" : "damaged",
                         (uint64_t)status.st_size, self->bytes);
    for (const struct member *member = self->members; member < self->members + self->count; member++) {
        make_header(self, member, header);
        if (expect_bytes(from, member->offset, header, BLOCK_BYTES, error) != ERROR_OK ||
            expect_bytes(from, member->offset + BLOCK_BYTES + member->bytes, zeros, padding_bytes(member),
                         error) != ERROR_OK)
            return error->code;
    }
    return expect_bytes(from, self->bytes - END_BYTES, zeros, END_BYTES, error);
}

/** @param path  of a new file; NULL: the content is only checked */
static enum error_code extract_member(const struct member *member, struct place from, const char *path,
                                      struct error *error)
{
    const struct place to = {.path = path,
                             .file = path ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1};
    if (path && to.file < 0)
        return path_error(error, path);
    from.offset = member->offset + BLOCK_BYTES;
    enum error_code code = copy_content(member, from, to, NULL, NULL, error);
    if (!path)
        return code;
    if (code == ERROR_OK && member->artifact && fsync(to.file) != 0) /* the state is copied once more */
        code = path_error(error, path);
    if (close(to.file) != 0 && code == ERROR_OK)
        code = path_error(error, path);
    return code;
}

static enum error_code extract_state(const struct backup_tar *self, struct place from, const char *folder,
                                     uint64_t spare_bytes, struct error *error)
{
    char state[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    path_join(state, folder, BACKUP_STATE);
    enum error_code code = backup_space(folder, manifest_bytes(self->manifest), spare_bytes, error);
    if (code == ERROR_OK)
        code = disk_folder_make(state, error);
    for (size_t i = 0; code == ERROR_OK && i < self->count; i++) {
        const struct member *member = &self->members[i];
        path_join(path, member->sha256 ? state : folder, member->name);
        code = extract_member(member, from, member->artifact ? NULL : path, error);
    }
    return code;
}

static enum error_code extract_archive(const struct member *member, struct place from, const char *data_dir,
                                       uint64_t spare_bytes, struct error *error)
{
    char folder[PATH_TEXT_BYTES], partial[PATH_TEXT_BYTES], whole[PATH_TEXT_BYTES];
    path_join(folder, data_dir, FILES);
    archive_path(partial, data_dir, member, '-');
    archive_path(whole, data_dir, member, '.');
    if (disk_folder_make(folder, error) == ERROR_OK && disk_remove(partial, error) == ERROR_OK &&
        backup_space(folder, member->bytes, spare_bytes, error) == ERROR_OK &&
        extract_member(member, from, partial, error) == ERROR_OK &&
        disk_replace(partial, whole, error) == ERROR_OK)
        return ERROR_OK;
    (void)unlink(partial);
    return error->code;
}

static enum error_code extract_archives(const struct backup_tar *self, struct place from,
                                        const char *data_dir, uint64_t spare_bytes, struct error *error)
{
    enum error_code code = ERROR_OK;
    for (size_t i = 0; code == ERROR_OK && i < self->count; i++)
        if (self->members[i].artifact)
            code = extract_archive(&self->members[i], from, data_dir, spare_bytes, error);
    return code;
}

typedef enum error_code extract_fn(const struct backup_tar *self, struct place from, const char *folder,
                                   uint64_t spare_bytes, struct error *error);

static enum error_code extract_file(const char *file, extract_fn *extract, const char *folder,
                                    uint64_t spare_bytes, struct error *error)
{
    const struct place from = {.path = file, .file = open(file, O_RDONLY | O_CLOEXEC)};
    struct backup_tar *self = NULL;
    json_t *manifest = NULL;
    if (from.file < 0)
        return path_error(error, file);
    enum error_code code = read_manifest(from, &manifest, error);
    if (code == ERROR_OK)
        code = backup_tar_new(manifest, &self, error);
    if (self)
        code = check_layout(self, from, error);
    if (self && code == ERROR_OK)
        code = extract(self, from, folder, spare_bytes, error);
    backup_tar_free(self);
    json_decref(manifest);
    close(from.file);
    return code;
}

enum error_code backup_tar_unpack(const char *file, const char *folder, struct error *error)
{
    return extract_file(file, extract_state, folder, 0, error);
}

enum error_code backup_tar_restore_archives(const char *file, const char *data_dir, uint64_t spare_bytes,
                                            struct error *error)
{
    return extract_file(file, extract_archives, data_dir, spare_bytes, error);
}
