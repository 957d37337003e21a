#include "base/process/set_up.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/disk/path.h"

enum error_code set_up_lock(const char *folder, struct error *error)
{
    const int file = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return file >= 0 && flock(file, LOCK_EX) == 0 ? ERROR_OK : path_error(error, folder);
}

static bool run_systemctl(const char *verb, const char *unit)
{
    const char *const words[] = {"systemctl", "--quiet", verb, unit, NULL};
    pid_t child;
    int status;
    return posix_spawnp(&child, words[0], NULL, NULL, (char *const *)(uintptr_t)words, environ) == 0 &&
           waitpid(child, &status, 0) == child && status == 0;
}

bool set_up_has_systemd(void)
{
    return access("/run/systemd/system", F_OK) == 0;
}

bool set_up_is_running(const char *unit)
{
    return run_systemctl("is-active", unit);
}

enum error_code set_up_start(const char *unit, struct error *error)
{
    if (run_systemctl("enable", unit) && run_systemctl("restart", unit))
        return ERROR_OK;
    return error_set(error, ERROR_UNAVAILABLE,
                     "the files are in place, but %s didn't start; see journalctl -u %s", unit, unit);
}
