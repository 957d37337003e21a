#include "agent/flags/reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define MODE        0640u
#define SPARE_BYTES 16384u /* killed flags are longer: they name their switch */

static int open_reserve(const char *path, char reserve[PATH_TEXT_BYTES])
{
    (void)text_print(reserve, PATH_TEXT_BYTES, "%s.reserve", path);
    return open(reserve, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, MODE);
}

void reserve_space(const char *path, size_t file_bytes)
{
    char reserve[PATH_TEXT_BYTES];
    const int file = open_reserve(path, reserve);
    if (file < 0)
        return;
    for (size_t bytes = 2 * file_bytes + SPARE_BYTES;
         bytes > file_bytes / 2 && posix_fallocate(file, 0, (off_t)bytes) != 0;)
        bytes = bytes * 3 / 4;
    close(file);
}

/* Deleting the reserve first would give its space to the program that fills the disk. */
static bool write_into_reserve(const char *path, struct span content)
{
    char reserve[PATH_TEXT_BYTES];
    struct error ignored = {0};
    const int file = open_reserve(path, reserve);
    if (file < 0)
        return false;
    const bool is_written = fchmod(file, MODE) == 0 && file_write(file, content.data, content.bytes) &&
                            ftruncate(file, (off_t)content.bytes) == 0 && fsync(file) == 0;
    close(file);
    return is_written && disk_replace(reserve, path, &ignored) == ERROR_OK;
}

enum error_code reserve_replace(const char *path, struct span content, struct error *error)
{
    struct error failure = {0};
    const enum error_code code = file_make(path, content, MODE, true, &failure);
    const bool is_written = code == ERROR_OK || (code == ERROR_NO_SPACE && write_into_reserve(path, content));
    reserve_space(path, content.bytes);
    if (!is_written)
        *error = failure;
    return is_written ? ERROR_OK : code;
}
