#include "agent/relay/inbox_place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/path.h"
#include "base/hash.h"
#include "base/logger.h"

/* Not fuzzed. Input: numbers that the agent has written into a store with checksums */

#define ENDING_BYTES_MAX 16u /* what is longer is no ending such as .jpg */
#define KEY_BYTES        (1 + DIGEST_BYTES)

/* --- folders --- */

static void close_keeping_errno(int fd)
{
    const int fault = errno;
    close(fd);
    errno = fault;
}

/** Makes it if it is missing. @param parent  is closed; -1: there is none @return -1, with errno */
static int open_below(int parent, const char *name, int flags)
{
    if (parent < 0)
        return -1;
    int fd = openat(parent, name, O_PATH | O_DIRECTORY | O_CLOEXEC | flags);
    if (fd < 0 && errno == ENOENT && (mkdirat(parent, name, 0750) == 0 || errno == EEXIST))
        fd = openat(parent, name, O_PATH | O_DIRECTORY | O_CLOEXEC | flags);
    close_keeping_errno(parent);
    return fd;
}

/** @param name  is cut into its parts @param leaf  gets the last one @return the folder of that; -1, with errno */
static int open_folder(const char *inbox, const struct landing *landing, char *name, const char **leaf)
{
    int fd = open(inbox, O_PATH | O_DIRECTORY | O_CLOEXEC);
    fd = open_below(open_below(fd, landing->host, 0), landing->stream,
                    0); /* operators may have linked these */
    for (char *slash; (slash = strchr(name, '/')); name = slash + 1) {
        *slash = '\0';
        fd = open_below(fd, name, O_NOFOLLOW);
    }
    *leaf = name;
    return fd;
}

/* --- numbers --- */

/** The number goes before the ending, by which programs know the file; the rest is cut where it gets too long. */
static void number_name(const char *leaf, uint64_t number, char out[SEGMENT_NAME_BYTES_MAX + 1])
{
    char tail[32 + ENDING_BYTES_MAX];
    const char *ending = strrchr(leaf, '.');
    if (ending && ending - leaf > 4 && strncmp(ending - 4, ".tar", 4) == 0)
        ending -= 4;
    if (!ending || strlen(ending) > ENDING_BYTES_MAX)
        ending = leaf + strlen(leaf);
    const size_t more = (size_t)snprintf(tail, sizeof tail, "~%" PRIu64 "%s", number, ending);
    size_t kept = (size_t)(ending - leaf);
    if (kept + more > SEGMENT_NAME_BYTES_MAX) {
        kept = SEGMENT_NAME_BYTES_MAX - more;
        for (int i = 0; i < 3 && (leaf[kept] & 0xc0) == 0x80; i++) /* not within a character */
            kept--;
    }
    memcpy(out, leaf, kept);
    memcpy(out + kept, tail, more + 1);
}

static bool has_number(int folder, const char *leaf, uint64_t number)
{
    char name[SEGMENT_NAME_BYTES_MAX + 1];
    struct stat status;
    number_name(leaf, number, name);
    return fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

static void make_key(const struct landing *landing, uint8_t out[KEY_BYTES])
{
    struct hash *hash = hash_new();
    hash_update(hash, landing->host, strlen(landing->host) + 1);
    hash_update(hash, landing->stream, strlen(landing->stream) + 1);
    hash_update(hash, landing->name.data, landing->name.bytes);
    out[0] = INBOX_PLACE_KEY;
    hash_finish(hash, out + 1);
    hash_free(hash);
}

/** @return 1: none is known */
static uint64_t recall_number(struct kv *numbers, struct span key)
{
    struct error error = {0};
    SCOPED_BYTES(value, 0);
    const bool known = kv_get(numbers, NULL, key, &value, &error) == ERROR_OK && value.length >= 8;
    return known ? get_u64(value.data) : 1;
}

static void note_number(struct kv *numbers, struct span key, uint64_t number, uint64_t now_ms)
{
    uint8_t value[16];
    struct error error = {0};
    struct kv_batch *batch = kv_batch_new();
    put_u64(value, number);
    put_u64(value + 8, now_ms);
    kv_batch_put(batch, key, span_of(value, sizeof value));
    if (kv_write(numbers, batch, (struct kv_write_options){.sync = false}, &error) != ERROR_OK)
        log_debug("relay", "a file's number isn't remembered", "why=\"%s\"", error.message);
    kv_batch_free(batch);
}

/* --- the rename --- */

/** @return false, with errno; EEXIST: the name is taken */
static bool rename_to_free(const char *from, int folder, const char *name)
{
    struct stat status;
    if (renameat2(AT_FDCWD, from, folder, name, RENAME_NOREPLACE) == 0)
        return true;
    if (errno != EINVAL) /* else this file system can't do that */
        return false;
    if (fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0)
        errno = EEXIST;
    return errno == ENOENT && renameat(AT_FDCWD, from, folder, name) == 0;
}

/** @param last  the number that was given last; gets this one */
static bool rename_to_number(const char *from, int folder, const char *leaf, uint64_t *last)
{
    char name[SEGMENT_NAME_BYTES_MAX + 1];
    bool moved;
    if (!has_number(folder, leaf, *last) && !has_number(folder, leaf, 2)) /* a program has taken them away */
        *last = 1;
    do {
        number_name(leaf, ++*last, name);
        moved = rename_to_free(from, folder, name);
    } while (!moved && errno == EEXIST);
    return moved;
}

bool inbox_place(const char *inbox, const char *from, const struct landing *landing, struct kv *numbers,
                 uint64_t now_ms)
{
    char name[SEGMENT_NAME_BYTES_MAX + 1] = "";
    uint8_t key[KEY_BYTES];
    const char *leaf;
    errno = EINVAL;
    if (!segment_name_valid(landing->name))
        return false;
    memcpy(name, landing->name.data, landing->name.bytes);
    const int folder = open_folder(inbox, landing, name, &leaf);
    if (folder < 0)
        return false;
    bool moved = rename_to_free(from, folder, leaf);
    if (!moved && errno == EEXIST) {
        make_key(landing, key);
        uint64_t number = recall_number(numbers, span_of(key, sizeof key));
        moved = rename_to_number(from, folder, leaf, &number);
        if (moved)
            note_number(numbers, span_of(key, sizeof key), number, now_ms);
    }
    close_keeping_errno(folder);
    return moved;
}
