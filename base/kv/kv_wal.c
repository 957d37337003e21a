/* The form: blocks of 32 KiB; in them records of checksum 4, length 2, type 1, payload (little-endian; the
 * checksum is CRC-32C over type and payload, rotated and shifted by a constant). A record that doesn't fit is
 * cut: first, middle ..., last. What is left of a block when no head fits is zero, and so is what was only
 * preallocated. */
#include "base/kv/kv_wal.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/hash.h"
#include "base/logger.h"

/* Fuzzed by: wal */

#define BLOCK_BYTES       32768u
#define HEAD_BYTES        7u
#define BATCH_HEAD_BYTES  12u /* of a write batch: its first sequence number 8, how many it takes 4 */
#define CHECKSUM_SHIFT    0xa282ead8u
#define CRC32C_POLYNOMIAL 0x82f63b78u
#define FILES_MAX         256u
#define FILE_BYTES_MAX    (1024u * 1024u * 1024u)

enum { TYPE_ZERO = 0, TYPE_FULL = 1, TYPE_FIRST = 2, TYPE_MIDDLE = 3, TYPE_LAST = 4 };

struct names {
    uint64_t numbers[FILES_MAX];
    uint32_t count;
    bool too_many;
};

static void note_name(void *context, const char *name)
{
    struct names *names = context;
    char digits[32];
    const char *dot = strchr(name, '.');
    uint64_t number;
    if (!dot || strcmp(dot, ".log") != 0 || (size_t)(dot - name) >= sizeof(digits))
        return;
    memcpy(digits, name, (size_t)(dot - name));
    digits[dot - name] = '\0';
    if (!parse_u64(digits, UINT64_MAX, &number))
        return;
    if (names->count == FILES_MAX)
        names->too_many = true;
    else
        names->numbers[names->count++] = number;
}

static int by_number(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static uint32_t little_endian(const uint8_t *in, size_t bytes)
{
    uint32_t value = 0;
    for (size_t i = 0; i < bytes; i++)
        value |= (uint32_t)in[i] << (8 * i);
    return value;
}

/* The whole length of the valid record at `at`; 0 when there is none. Records never cross blocks. */
static size_t record_at(const uint8_t *data, size_t bytes, size_t at)
{
    size_t block_left = BLOCK_BYTES - at % BLOCK_BYTES;
    if (block_left < HEAD_BYTES || bytes - at < HEAD_BYTES)
        return 0;
    size_t length = little_endian(data + at + 4, 2);
    uint8_t type = data[at + 6];
    if (type < TYPE_FULL || type > TYPE_LAST || HEAD_BYTES + length > block_left ||
        HEAD_BYTES + length > bytes - at)
        return 0;
    uint32_t sum = crc32c(0, data + at + 6, 1 + length);
    uint32_t masked = (sum >> 15 | sum << 17) + CHECKSUM_SHIFT;
    return masked == little_endian(data + at, 4) ? HEAD_BYTES + length : 0;
}

static bool all_zero(const uint8_t *data, size_t from, size_t to)
{
    for (; from < to; from++)
        if (data[from])
            return false;
    return true;
}

/* Moves over valid records and the rests of blocks. @return where that ends: at `bytes`, or at what is no
 * record */
static size_t skip_valid(const uint8_t *data, size_t bytes, size_t at)
{
    while (at < bytes) {
        size_t block_left = BLOCK_BYTES - at % BLOCK_BYTES;
        size_t step = record_at(data, bytes, at);
        if (step == 0 && block_left < HEAD_BYTES)
            step = block_left < bytes - at ? block_left : bytes - at;
        if (step == 0)
            break;
        at += step;
    }
    return at;
}

/* True if a record begins, whole in this block, anywhere behind `at`. Middles and ends may be those of the
 * damaged one. */
static bool begins_later(const uint8_t *data, size_t bytes, size_t at)
{
    for (at++; at < bytes; at++) {
        if (bytes - at < HEAD_BYTES)
            return false;
        uint8_t type = data[at + 6];
        if ((type == TYPE_FULL || type == TYPE_FIRST) && record_at(data, bytes, at) > 0)
            return true;
    }
    return false;
}

typedef enum error_code visit_fn(void *context, const char *path, struct bytes *log, struct error *error);

/* Reads the write-ahead logs of a store, the oldest first. */
static enum error_code visit_files(const char *folder, visit_fn *visit, void *context, struct error *error)
{
    struct names names = {.count = 0};
    char path[512];
    enum error_code code = disk_list(folder, note_name, &names, error);
    if (code == ERROR_OK && names.too_many)
        code = error_set(error, ERROR_IO, "%s has more than %u write-ahead logs", folder, FILES_MAX);
    qsort(names.numbers, names.count, sizeof(names.numbers[0]), by_number);
    for (uint32_t i = 0; code == ERROR_OK && i < names.count; i++) {
        int length = snprintf(path, sizeof(path), "%s/%06" PRIu64 ".log", folder, names.numbers[i]);
        if (length < 0 || (size_t)length >= sizeof(path))
            return error_set(error, ERROR_INVALID, "path %.100s... is too long", folder);
        SCOPED_BYTES(log, 0);
        code = file_read_up_to(path, FILE_BYTES_MAX, &log, error);
        if (code == ERROR_OK)
            code = visit(context, path, &log, error);
    }
    return code;
}

/* --- checking --- */

struct damage { /* the first thing that is no record, in the oldest file that has one */
    bool across, found;
    char path[512];
    size_t offset;
};

static enum error_code check_file(void *context, const char *path, struct bytes *log, struct error *error)
{
    struct damage *damage = context;
    size_t end = skip_valid(log->data, log->length, 0);
    bool follows = damage->across && damage->found && end > 0;
    if (!follows && end < log->length) {
        follows = begins_later(log->data, log->length, end);
        if (follows || !all_zero(log->data, end, log->length)) {
            damage->found = true;
            damage->offset = end;
            snprintf(damage->path, sizeof(damage->path), "%s", path);
        }
    }
    if (!follows)
        return ERROR_OK;
    return error_set(error, ERROR_CORRUPT, "%s is damaged at byte %zu, and whole records follow",
                     damage->path, damage->offset);
}

enum error_code kv_wal_check(const char *folder, bool across, struct error *error)
{
    struct damage damage = {.across = across};
    return visit_files(folder, check_file, &damage, error);
}

/* --- correcting one bit --- */

/* Flips a bit of the record at `at`, and keeps that if it makes the record valid. */
static bool try_flip(struct bytes *log, size_t at, size_t bit)
{
    log->data[at + bit / 8] ^= (uint8_t)(1u << bit % 8);
    if (record_at(log->data, log->length, at) > 0)
        return true;
    log->data[at + bit / 8] ^= (uint8_t)(1u << bit % 8);
    return false;
}

/* A CRC is linear: the difference between the two checksums says how far from the end a single bit was flipped. At
 * this length no other error of one or two bits gives the same difference.
 * @return the place of the byte that was corrected in memory; SIZE_MAX: none */
static size_t correct_record(struct bytes *log, size_t at)
{
    if (log->length - at < HEAD_BYTES)
        return SIZE_MAX;
    for (size_t bit = 0; bit < (size_t)8 * HEAD_BYTES; bit++)
        if (try_flip(log, at, bit))
            return at + bit / 8;
    const size_t length = little_endian(log->data + at + 4, 2);
    if (HEAD_BYTES + length > log->length - at)
        return SIZE_MAX;
    const uint32_t rotated = little_endian(log->data + at, 4) - CHECKSUM_SHIFT;
    const uint32_t difference = (rotated >> 17 | rotated << 15) ^ crc32c(0, log->data + at + 6, 1 + length);
    uint32_t effect = 1;
    for (size_t bit = 8 * (HEAD_BYTES + length) - 1; bit >= (size_t)8 * HEAD_BYTES; bit--) {
        effect = effect >> 1 ^ (effect & 1 ? CRC32C_POLYNOMIAL : 0);
        if (effect == difference && try_flip(log, at, bit))
            return at + bit / 8;
    }
    return SIZE_MAX;
}

static enum error_code correct_file(void *context, const char *path, struct bytes *log, struct error *error)
{
    (void)context;
    for (size_t at = 0, place; (at = skip_valid(log->data, log->length, at)) < log->length &&
                               (place = correct_record(log, at)) != SIZE_MAX;) {
        const int file = open(path, O_WRONLY | O_CLOEXEC);
        const bool is_written =
            file >= 0 && file_write_at(file, log->data + place, 1, (off_t)place) && fsync(file) == 0;
        const enum error_code code = is_written ? ERROR_OK : path_error(error, path);
        if (file >= 0)
            close(file);
        if (code)
            return code;
        log_warn("store", "corrected a flipped bit; check this disk", "file=%s byte=%zu", path, place);
    }
    return ERROR_OK;
}

enum error_code kv_wal_correct(const char *folder, struct error *error)
{
    return visit_files(folder, correct_file, NULL, error);
}

/* --- what follows the damage --- */

struct tail {
    struct bytes *batches;
    struct bytes batch; /* being put together */
    bool has_beginning; /* of that batch */
    uint64_t sequence;  /* that the next batch begins with; 0: there was none yet */
    bool has_skipped, has_gap;
};

static void add_batch(struct tail *tail)
{
    const uint8_t *head = tail->batch.data;
    if (tail->batch.length < BATCH_HEAD_BYTES)
        return;
    const uint64_t sequence = (uint64_t)little_endian(head + 4, 4) << 32 | little_endian(head, 4);
    if (tail->has_skipped || (tail->sequence != 0 && sequence != tail->sequence)) {
        bytes_clear(tail->batches);
        tail->has_gap = true;
    }
    tail->has_skipped = false;
    tail->sequence = sequence + little_endian(head + 8, 4);
    put_u32(bytes_extend(tail->batches, 4), (uint32_t)tail->batch.length);
    bytes_append(tail->batches, tail->batch.data, tail->batch.length);
}

static enum error_code gather_tail(void *context, const char *path, struct bytes *log, struct error *error)
{
    struct tail *tail = context;
    (void)path, (void)error;
    for (size_t at = 0; at < log->length;) {
        const size_t bytes = record_at(log->data, log->length, at);
        const uint8_t type = bytes > 0 ? log->data[at + 6] : TYPE_ZERO;
        const bool begins = type == TYPE_FULL || type == TYPE_FIRST;
        const bool is_lost = bytes == 0 && BLOCK_BYTES - at % BLOCK_BYTES >= HEAD_BYTES;
        tail->has_skipped = tail->has_skipped || is_lost;
        tail->has_beginning = begins || (tail->has_beginning && !is_lost);
        if (begins)
            bytes_clear(&tail->batch);
        if (tail->has_beginning && bytes > 0)
            bytes_append(&tail->batch, log->data + at + HEAD_BYTES, bytes - HEAD_BYTES);
        if (tail->has_beginning && (type == TYPE_FULL || type == TYPE_LAST)) {
            add_batch(tail);
            tail->has_beginning = false;
        }
        at += bytes > 0 ? bytes : 1;
    }
    return ERROR_OK;
}

enum error_code kv_wal_tail(const char *folder, struct bytes *batches, struct error *error)
{
    struct tail tail = {.batches = batches};
    bytes_init(&tail.batch, 0);
    enum error_code code = visit_files(folder, gather_tail, &tail, error);
    bytes_done(&tail.batch);
    if (code == ERROR_OK && !tail.has_gap)
        code = error_set(error, ERROR_NOT_FOUND, "no write in %s follows a lost one", folder);
    return code;
}
