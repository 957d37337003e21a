#include "base/disk/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

void path_join(char out[PATH_TEXT_BYTES], const char *folder, const char *name)
{
    int length = snprintf(out, PATH_TEXT_BYTES, "%s/%s", folder, name);
    CHECK(length > 0 && (size_t)length < PATH_TEXT_BYTES, "a path of %d bytes", length);
}

enum error_code path_error(struct error *error, const char *path)
{
    int number = errno;
    return error_set(error, number == ENOSPC || number == EDQUOT ? ERROR_NO_SPACE : ERROR_IO, "%s: %s", path,
                     strerror(number));
}

enum error_code path_sync(const char *folder, struct error *error)
{
    int file = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0 || fsync(file) != 0) {
        enum error_code code = path_error(error, folder);
        if (file >= 0)
            close(file);
        return code;
    }
    close(file);
    return ERROR_OK;
}
