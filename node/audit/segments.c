#include "node/audit/segments.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/archive/gzip.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/disk/disk.h"

/* Fuzzed by: mirror */

#define SEQ_PREFIX "{\"seq\":"
#define END_BYTES  (256u * 1024u) /* of a segment: more than its last line takes */

#define PLAIN_SEGMENTS       2u           /* the newest: jq always finds a whole segment's worth of records */
#define COMPRESSED_BYTES_MAX (512u << 20) /* of the content: `autonomy audit query` takes no more */
#define COMPRESSING          ".compressing"
#define ENDS_COMMENT         "records %llu to %llu, %llu bytes" /* in a compressed segment's header */

bool segment_number(const char *name, uint64_t *first_seq)
{
    char digits[11];
    if (strlen(name) < 16 || (strcmp(name + 10, ".jsonl") != 0 && strcmp(name + 10, ".jsonl.gz") != 0))
        return false;
    memcpy(digits, name, 10);
    digits[10] = '\0';
    return parse_u64(digits, UINT64_MAX, first_seq);
}

void segment_path(const char *folder, uint64_t first_seq, char out[SEGMENT_PATH_BYTES])
{
    snprintf(out, SEGMENT_PATH_BYTES, "%s/%010llu.jsonl", folder, (unsigned long long)first_seq);
}

void segment_compressed_path(const char *folder, uint64_t first_seq, char out[SEGMENT_PATH_BYTES])
{
    snprintf(out, SEGMENT_PATH_BYTES, "%s/%010llu.jsonl.gz", folder, (unsigned long long)first_seq);
}

bool segment_line_seq(const char *line, size_t length, uint64_t *seq)
{
    char digits[24];
    const size_t prefix = strlen(SEQ_PREFIX);
    size_t used = 0;
    if (length < prefix || memcmp(line, SEQ_PREFIX, prefix) != 0)
        return false;
    while (used < sizeof digits - 1 && prefix + used < length && line[prefix + used] >= '0' &&
           line[prefix + used] <= '9') {
        digits[used] = line[prefix + used];
        used++;
    }
    digits[used] = '\0';
    return parse_u64(digits, UINT64_MAX, seq);
}

static enum error_code io_error(struct error *error, const char *doing, const char *path)
{
    return error_set(error, ERROR_IO, "audit mirror: %s %s: %s", doing, path, strerror(errno));
}

/* --- which there are --- */

struct listing {
    uint64_t *firsts;
    size_t count, capacity;
};

static void list_visit(void *context, const char *name)
{
    struct listing *listing = context;
    uint64_t first = 0;
    if (!segment_number(name, &first))
        return;
    if (listing->count == listing->capacity) {
        listing->capacity = listing->capacity > 0 ? listing->capacity * 2 : 16;
        listing->firsts = memory_resize(listing->firsts, listing->capacity * sizeof *listing->firsts);
    }
    listing->firsts[listing->count++] = first;
}

static int by_number(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

enum error_code segments_list(const char *folder, uint64_t **out, size_t *count, struct error *error)
{
    struct listing listing = {0};
    enum error_code code = disk_list(folder, list_visit, &listing, error);
    if (code == ERROR_OK) /* one pass can miss both names of a segment that is being compressed */
        code = disk_list(folder, list_visit, &listing, error);
    if (code != ERROR_OK) {
        free(listing.firsts);
        return code;
    }
    if (listing.count > 1)
        qsort(listing.firsts, listing.count, sizeof *listing.firsts, by_number);
    *out = listing.firsts;
    *count = 0;
    for (size_t i = 0; i < listing.count; i++)
        if (*count == 0 || listing.firsts[i] != listing.firsts[*count - 1])
            listing.firsts[(*count)++] = listing.firsts[i];
    return ERROR_OK;
}

enum error_code segments_prune(const char *folder, uint64_t first_seq, size_t *removed, struct error *error)
{
    uint64_t *firsts = NULL;
    size_t count = 0;
    enum error_code code = segments_list(folder, &firsts, &count, error);
    *removed = 0;
    for (size_t i = 0; code == ERROR_OK && i + 1 < count && firsts[i + 1] <= first_seq; i++) {
        char path[SEGMENT_PATH_BYTES], compressed[SEGMENT_PATH_BYTES];
        segment_path(folder, firsts[i], path);
        segment_compressed_path(folder, firsts[i], compressed);
        if (unlink(path) != 0 && errno != ENOENT)
            code = io_error(error, "can't remove", path);
        else if (unlink(compressed) != 0 && errno != ENOENT)
            code = io_error(error, "can't remove", compressed);
        else
            ++*removed;
    }
    free(firsts);
    return code;
}

/* --- what is missing --- */

/* The seq of the last whole line. @return false: there is none in sight */
static bool last_seq(const char *text, size_t length, uint64_t *seq)
{
    while (length > 0 && text[length - 1] != '\n')
        length--; /* what is torn is the writer's business */
    if (length == 0)
        return false;
    const char *before = memrchr(text, '\n', length - 1);
    const char *line = before ? before + 1 : text;
    return segment_line_seq(line, (size_t)(text + length - line), seq);
}

/* The first and the last record of a segment; 0: unknown. */
struct ends {
    uint64_t first, last;
};

static struct ends plain_ends(int file, off_t bytes)
{
    struct ends ends = {0};
    char *text = memory_new(END_BYTES);
    const ssize_t head = pread(file, text, 64, 0);
    if (head <= 0 || !segment_line_seq(text, (size_t)head, &ends.first))
        ends.first = 0;
    const ssize_t tail =
        pread(file, text, END_BYTES, bytes > (off_t)END_BYTES ? bytes - (off_t)END_BYTES : 0);
    if (tail <= 0 || !last_seq(text, (size_t)tail, &ends.last))
        ends.last = 0;
    free(text);
    return ends;
}

/* From its header, since changes wait for this thread. @return false: it has none of ours, or was cut short */
static bool described_ends(int file, struct ends *out)
{
    char comment[GZIP_COMMENT_BYTES];
    uint32_t plain_bytes = 0;
    uint64_t numbers[3];
    char *at = comment;
    if (!gzip_describe(file, comment, &plain_bytes))
        return false;
    for (size_t i = 0; i < 3; i++)
        numbers[i] = strtoull(at + strcspn(at, "0123456789"), &at, 10);
    *out = (struct ends){numbers[0], numbers[1]};
    return numbers[2] == plain_bytes && plain_bytes != 0;
}

/* As far as it can be read. */
static enum error_code decompressed_ends(const char *path, struct ends *out, struct error *error)
{
    FILE *file = gzip_open(path);
    if (!file)
        return io_error(error, "can't read", path);
    char *line = memory_new(END_BYTES);
    *out = (struct ends){0};
    for (bool begins = true; fgets(line, END_BYTES, file); begins = false) {
        if (!last_seq(line, strlen(line), &out->last))
            out->last = 0;
        if (begins)
            out->first = out->last;
    }
    if (ferror(file))
        out->last = 0;
    free(line);
    fclose(file);
    return ERROR_OK;
}

static enum error_code segment_ends(const char *folder, uint64_t named, struct ends *out, struct error *error)
{
    char path[SEGMENT_PATH_BYTES];
    struct stat about;
    enum error_code code = ERROR_OK;
    segment_path(folder, named, path);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    const bool compressed = file < 0 && errno == ENOENT;
    if (compressed) {
        segment_compressed_path(folder, named, path);
        file = open(path, O_RDONLY | O_CLOEXEC);
    }
    if (file < 0 || fstat(file, &about) != 0)
        code = io_error(error, "can't read", path);
    else if (!compressed)
        *out = plain_ends(file, about.st_size);
    else if (!described_ends(file, out))
        code = decompressed_ends(path, out, error);
    if (file >= 0)
        close(file);
    return code;
}

static void say_missing(char *damage, size_t damage_bytes, uint64_t from, uint64_t to, uint64_t before)
{
    snprintf(damage, damage_bytes, "records %llu to %llu are missing before %010llu.jsonl",
             (unsigned long long)from, (unsigned long long)to, (unsigned long long)before);
}

static enum error_code check_segment(const char *folder, uint64_t named, uint64_t next, char *damage,
                                     size_t damage_bytes, struct error *error)
{
    struct ends ends = {0};
    const enum error_code code = segment_ends(folder, named, &ends, error);
    if (code != ERROR_OK)
        return code;
    const uint64_t last = ends.last;
    if (ends.first != named)
        snprintf(damage, damage_bytes, "%010llu.jsonl doesn't begin with the record it is named for",
                 (unsigned long long)named);
    else if (next != 0 && last == 0)
        snprintf(damage, damage_bytes, "%010llu.jsonl doesn't end with a record", (unsigned long long)named);
    else if (next > last + 1)
        say_missing(damage, damage_bytes, last + 1, next - 1, next);
    else if (next != 0 && next < last + 1)
        snprintf(damage, damage_bytes,
                 "%010llu.jsonl goes on to record %llu, past the start of %010llu.jsonl",
                 (unsigned long long)named, (unsigned long long)last, (unsigned long long)next);
    return ERROR_OK;
}

enum error_code segments_check(const char *folder, uint64_t first_seq, char *damage, size_t damage_bytes,
                               struct error *error)
{
    uint64_t *firsts = NULL;
    size_t count = 0;
    enum error_code code = segments_list(folder, &firsts, &count, error);
    damage[0] = '\0';
    if (code == ERROR_OK && count > 0 && firsts[0] > first_seq)
        say_missing(damage, damage_bytes, first_seq, firsts[0] - 1, firsts[0]);
    for (size_t i = 0; code == ERROR_OK && damage[0] == '\0' && i < count; i++) {
        const uint64_t next = i + 1 < count ? firsts[i + 1] : 0;
        if (next == 0 || next > first_seq) /* a pruned one is back for a moment if it was being compressed */
            code = check_segment(folder, firsts[i], next, damage, damage_bytes, error);
    }
    free(firsts);
    return code;
}

/* --- compressing --- */

/* Names are relative to the open folder: the mirror may set it aside, and begin another history at its path. */
struct compression {
    const char *folder;
    int open_folder;
    uint64_t spare_bytes;
    const _Atomic bool *stop;
};

/* Makes COMPRESSING, durably. @return false: errno says why */
static bool write_compressed(const struct compression *self, int plain, const struct stat *about)
{
    char comment[GZIP_COMMENT_BYTES];
    uint64_t free_bytes = 0;
    const uint64_t bytes = (uint64_t)about->st_size;
    const struct ends ends = plain_ends(plain, about->st_size);
    if (bytes > COMPRESSED_BYTES_MAX) {
        errno = EFBIG;
        return false;
    }
    if (disk_free_bytes(self->folder, &free_bytes) && free_bytes < self->spare_bytes + bytes / 2) {
        errno = ENOSPC;
        return false;
    }
    snprintf(comment, sizeof comment, ENDS_COMMENT, (unsigned long long)ends.first,
             (unsigned long long)ends.last, (unsigned long long)bytes);
    const int file = openat(self->open_folder, COMPRESSING, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
                            about->st_mode & 0666);
    if (file < 0)
        return false;
    const bool written = gzip_write(plain, file, comment, self->stop) && fsync(file) == 0;
    const int number = errno;
    close(file);
    errno = number;
    return written;
}

/* (1). @return false: errno says why */
static bool replace_plain(int folder, const char *plain, const char *compressed)
{
    if (renameat(folder, COMPRESSING, folder, compressed) != 0 || fsync(folder) != 0)
        return false;
    if (unlinkat(folder, plain, 0) == 0)
        return true;
    if (errno == ENOENT && unlinkat(folder, compressed, 0) == 0) /* it was pruned meanwhile */
        errno = ENOENT;
    return false;
}

/* @return ERROR_NOT_FOUND: it is compressed already, or was pruned */
static enum error_code compress_segment(const struct compression *self, uint64_t named, struct error *error)
{
    char plain[SEGMENT_PATH_BYTES], compressed[SEGMENT_PATH_BYTES];
    struct stat about;
    enum error_code code = ERROR_OK;
    segment_path(".", named, plain);
    segment_compressed_path(".", named, compressed);
    const int file = openat(self->open_folder, plain, O_RDONLY | O_CLOEXEC);
    if (file < 0 || fstat(file, &about) != 0 || !write_compressed(self, file, &about) ||
        !replace_plain(self->open_folder, plain, compressed)) {
        segment_path(self->folder, named, plain);
        code = errno == ENOENT ? ERROR_NOT_FOUND : io_error(error, "can't compress", plain);
    }
    if (file >= 0)
        close(file);
    return code;
}

enum error_code segments_compress(const char *folder, uint64_t spare_bytes, const _Atomic bool *stop,
                                  size_t *compressed, struct error *error)
{
    const struct compression self = {folder, open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), spare_bytes,
                                     stop};
    uint64_t *firsts = NULL;
    size_t count = 0;
    *compressed = 0;
    if (self.open_folder < 0)
        return io_error(error, "can't open", folder);
    enum error_code code = segments_list(folder, &firsts, &count, error);
    for (size_t i = 0; i + PLAIN_SEGMENTS < count && !atomic_load(stop); i++) {
        const enum error_code result = compress_segment(&self, firsts[i], error);
        if (result == ERROR_OK)
            ++*compressed;
        else if (result != ERROR_NOT_FOUND)
            code = result;
    }
    (void)unlinkat(self.open_folder, COMPRESSING, 0); /* left by a failure, or by a crash */
    close(self.open_folder);
    free(firsts);
    return code;
}
