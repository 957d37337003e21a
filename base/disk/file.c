#include "base/disk/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/hash.h"

#define SMALL_BYTES_MAX 65536u
#define PART_BYTES      16384u /* a secret that fits leaves no copy in memory when the buffer grows */
#define HASHED_BYTES    65536  /* at a time */
#define AT_POSITION     (-1)   /* an offset: wherever the file is; pipes have no other */

/* --- open files --- */

static bool write_all(int file, const uint8_t *data, size_t length, off_t offset)
{
    for (size_t done = 0; done < length;) {
        const ssize_t put = offset == AT_POSITION
                                ? write(file, data + done, length - done)
                                : pwrite(file, data + done, length - done, offset + (off_t)done);
        if (put == 0)
            errno = ENOSPC;
        if (put == 0 || (put < 0 && errno != EINTR))
            return false;
        done += put > 0 ? (size_t)put : 0;
    }
    return true;
}

static ssize_t read_all(int file, uint8_t *out, size_t length, off_t offset)
{
    size_t done = 0;
    while (done < length) {
        const ssize_t got = offset == AT_POSITION
                                ? read(file, out + done, length - done)
                                : pread(file, out + done, length - done, offset + (off_t)done);
        if (got == 0)
            break;
        if (got < 0 && errno != EINTR)
            return -1;
        done += got > 0 ? (size_t)got : 0;
    }
    return (ssize_t)done;
}

bool file_write(int file, const void *data, size_t length)
{
    return write_all(file, data, length, AT_POSITION);
}

bool file_write_at(int file, const void *data, size_t length, off_t offset)
{
    CHECK(offset >= 0, "no file has a byte %lld", (long long)offset);
    return write_all(file, data, length, offset);
}

ssize_t file_read_at(int file, void *out, size_t length, off_t offset)
{
    CHECK(offset >= 0, "no file has a byte %lld", (long long)offset);
    return read_all(file, out, length, offset);
}

bool file_hash(int file, off_t offset, uint8_t out[DIGEST_BYTES], uint64_t *bytes)
{
    uint8_t *part = memory_new(HASHED_BYTES);
    struct hash *hash = hash_new();
    uint64_t done = 0;
    ssize_t got;
    do {
        got = file_read_at(file, part, HASHED_BYTES, offset + (off_t)done);
        hash_update(hash, part, got > 0 ? (size_t)got : 0);
        done += got > 0 ? (uint64_t)got : 0;
    } while (got == HASHED_BYTES);
    const int reason = errno;
    hash_finish(hash, out);
    hash_free(hash);
    free(part);
    if (bytes)
        *bytes = done;
    errno = reason;
    return got >= 0;
}

/* --- whole files --- */

enum error_code file_read_up_to(const char *path, size_t bytes_max, struct bytes *out, struct error *error)
{
    const size_t before = out->length;
    ssize_t got;
    CHECK(out->length_max == 0, "%s goes into a buffer with a bound", path);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return error_set(error, errno == ENOENT ? ERROR_NOT_FOUND : ERROR_IO, "%s: %s", path,
                         strerror(errno));
    do {
        got = read_all(file, bytes_extend(out, PART_BYTES), PART_BYTES, AT_POSITION);
        out->length -= PART_BYTES - (got > 0 ? (size_t)got : 0);
    } while (got == PART_BYTES && out->length - before <= bytes_max);
    enum error_code code = got < 0 ? path_error(error, path) : ERROR_OK;
    close(file);
    if (code == ERROR_OK && out->length - before > bytes_max)
        code = error_set(error, ERROR_TOO_BIG, "%s: larger than %zu bytes", path, bytes_max);
    if (code != ERROR_OK)
        out->length = before;
    return code;
}

enum error_code file_read(const char *path, struct bytes *out, struct error *error)
{
    return file_read_up_to(path, SMALL_BYTES_MAX, out, error);
}

enum error_code file_digest(const char *path, char out[2 * DIGEST_BYTES + 1], uint64_t *bytes,
                            struct error *error)
{
    uint8_t digest[DIGEST_BYTES];
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return path_error(error, path);
    const enum error_code code = file_hash(file, 0, digest, bytes) ? ERROR_OK : path_error(error, path);
    close(file);
    hex_encode(digest, sizeof digest, out);
    return code;
}

enum error_code file_make(const char *path, struct span content, unsigned mode, bool replace,
                          struct error *error)
{
    char fresh[PATH_TEXT_BYTES + 8];
    if (!replace && access(path, F_OK) == 0)
        return error_set(error, ERROR_EXISTS, "%s is there already; nothing was changed", path);
    snprintf(fresh, sizeof fresh, "%s.fresh", path);
    (void)unlink(fresh); /* of an earlier crash: it may have been readable for others */
    const int file = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file < 0)
        return path_error(error, path);
    const bool written =
        fchmod(file, mode) == 0 && file_write(file, content.data, content.bytes) && fsync(file) == 0;
    enum error_code code = written ? ERROR_OK : path_error(error, path);
    close(file);
    if (code == ERROR_OK)
        code = replace ? disk_replace(fresh, path, error) : disk_move(fresh, path, error);
    if (code != ERROR_OK)
        (void)unlink(fresh);
    return code == ERROR_EXISTS
               ? error_set(error, ERROR_EXISTS, "%s is there already; nothing was changed", path)
               : code;
}

enum error_code file_check_replaceable(const char *path, struct error *error)
{
    struct stat about;
    if (lstat(path, &about) != 0 || S_ISREG(about.st_mode))
        return ERROR_OK; /* if the path can't be examined, writing it says why */
    const char *kind = S_ISDIR(about.st_mode)    ? "folder"
                       : S_ISLNK(about.st_mode)  ? "symbolic link"
                       : S_ISFIFO(about.st_mode) ? "pipe"
                       : S_ISSOCK(about.st_mode) ? "socket"
                                                 : "device";
    return error_set(error, ERROR_INVALID, "%s is a %s, so it won't be replaced; name a regular file", path,
                     kind);
}

bool file_is_exposed(const char *path, struct error *warning)
{
    struct stat about;
    if (!path || stat(path, &about) != 0 || !S_ISREG(about.st_mode) || !(about.st_mode & S_IROTH))
        return false;
    (void)error_set(warning, ERROR_DENIED, "other users can read the secret in %s: chmod o-r %s", path, path);
    return true;
}
