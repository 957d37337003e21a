/* The form: blocks of 32 KiB; in them records of checksum 4, length 2, type 1, payload (little-endian; the
 * checksum is CRC-32C over type and payload, rotated and shifted by a constant). A record that doesn't fit is
 * cut: first, middle ..., last. What is left of a block when no head fits is zero, and so is what was only
 * preallocated. */
#include "base/kv/kv_wal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"

/* Fuzzed by: wal */

#define BLOCK_BYTES    32768u
#define HEAD_BYTES     7u
#define FILES_MAX      256u
#define FILE_BYTES_MAX (1024u * 1024u * 1024u)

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
    uint32_t masked = (sum >> 15 | sum << 17) + 0xa282ead8u;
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

struct damage { /* the first thing that is no record, in the oldest file that has one */
    bool found;
    char path[512];
    size_t offset;
};

static enum error_code check_file(const char *path, bool across, struct damage *damage, struct error *error)
{
    struct bytes log;
    bytes_init(&log, 0);
    enum error_code code = file_read_up_to(path, FILE_BYTES_MAX, &log, error);
    if (code) {
        bytes_done(&log);
        return code;
    }
    size_t end = skip_valid(log.data, log.length, 0);
    bool follows = across && damage->found && end > 0;
    if (!follows && end < log.length) {
        follows = begins_later(log.data, log.length, end);
        if (follows || !all_zero(log.data, end, log.length)) {
            damage->found = true;
            damage->offset = end;
            snprintf(damage->path, sizeof(damage->path), "%s", path);
        }
    }
    bytes_done(&log);
    if (!follows)
        return ERROR_OK;
    return error_set(error, ERROR_CORRUPT, "%s is damaged at byte %zu, and whole records follow",
                     damage->path, damage->offset);
}

enum error_code kv_wal_check(const char *folder, bool across, struct error *error)
{
    struct names names = {.count = 0};
    struct damage damage = {.found = false};
    char path[512];
    enum error_code code = disk_list(folder, note_name, &names, error);
    if (code == ERROR_OK && names.too_many)
        code = error_set(error, ERROR_IO, "%s has more than %u write-ahead logs", folder, FILES_MAX);
    qsort(names.numbers, names.count, sizeof(names.numbers[0]), by_number);
    for (uint32_t i = 0; code == ERROR_OK && i < names.count; i++) {
        int length = snprintf(path, sizeof(path), "%s/%06" PRIu64 ".log", folder, names.numbers[i]);
        if (length < 0 || (size_t)length >= sizeof(path))
            return error_set(error, ERROR_INVALID, "path %.100s... is too long", folder);
        code = check_file(path, across, &damage, error);
    }
    return code;
}
