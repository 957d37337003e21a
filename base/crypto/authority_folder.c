#include "base/crypto/authority_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

enum error_code authority_load(const char *folder, struct authority **out, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, AUTHORITY_KEY);
    return authority_load_file(path, out, error);
}

enum error_code authority_load_file(const char *path, struct authority **out, struct error *error)
{
    struct bytes pem;
    bytes_init(&pem, 0);
    enum error_code code = file_read(path, &pem, error);
    if (code == ERROR_OK && authority_read(bytes_span(&pem), out, error) != ERROR_OK)
        code = error_prefix(error, "%s", path);
    bytes_forget(&pem);
    return code;
}

enum error_code authority_folder_check(const char *folder, struct error *error)
{
    static const char *const names[] = {AUTHORITY_KEY, AUTHORITY_CERTIFICATE};
    char path[PATH_TEXT_BYTES];
    struct statx about;
    if (access(folder, W_OK | X_OK) != 0 && (errno == EROFS || errno == EACCES || errno == EPERM))
        return error_set(error, ERROR_DENIED, "%.200s can't be written: %s", folder, strerror(errno));
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        path_join(path, folder, names[i]);
        if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &about) == 0 &&
            (about.stx_attributes & (STATX_ATTR_MOUNT_ROOT | STATX_ATTR_IMMUTABLE)))
            return error_set(error, ERROR_DENIED, "%.200s is mounted there, or immutable", path);
    }
    return ERROR_OK;
}

enum error_code authority_folder_make(const char *folder, struct error *error)
{
    if (mkdir(folder, 0755) != 0)
        return errno == EEXIST ? ERROR_OK : path_error(error, folder);
    const enum error_code code = disk_sync_parent(folder, error);
    return code == ERROR_OK ? code : disk_taken_back(rmdir(folder) == 0, folder, code, error);
}

enum error_code authority_show(const struct authority *self, const char *folder, struct error *error)
{
    char path[PATH_TEXT_BYTES], wanted[AUTHORITY_PIN_BYTES], shown[AUTHORITY_PIN_BYTES] = "";
    path_join(path, folder, AUTHORITY_CERTIFICATE);
    SCOPED_BYTES(pem, 0);
    authority_pin(self, wanted);
    enum error_code code = file_read(path, &pem, NULL);
    if (code != ERROR_OK || !authority_pin_read(bytes_span(&pem), shown) || strcmp(shown, wanted) != 0) {
        bytes_clear(&pem);
        authority_certificate(self, &pem);
        code = file_make(path, bytes_span(&pem), 0644, true, error);
    }
    return code;
}

enum error_code authority_save(const struct authority *self, const char *folder, bool replace,
                               struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct bytes key;
    path_join(path, folder, AUTHORITY_KEY);
    if (authority_folder_make(folder, error) != ERROR_OK)
        return error->code;
    bytes_init(&key, 0);
    authority_write(self, &key);
    enum error_code code = file_make(path, bytes_span(&key), 0600, replace, error); /* first: it decides */
    bytes_forget(&key);
    if (code != ERROR_OK)
        return code;
    code = authority_show(self, folder, error);
    return code == ERROR_OK || replace ? code : disk_taken_back(unlink(path) == 0, path, code, error);
}
