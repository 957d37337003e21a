/* Preloaded into a node to give it a slow disk. Every sync first waits as many milliseconds as the file $SLOW_DISK_FILE says.
 * The file is read again while a sync waits, so removing it frees a disk that hangs.
 *
 * Threads: any. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define STEP_MS 20L

static long read_delay_ms(void)
{
    const char *path = getenv("SLOW_DISK_FILE");
    char text[24] = "";
    const int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    const ssize_t length = read(fd, text, sizeof text - 1);
    (void)close(fd);
    return length > 0 ? strtol(text, NULL, 10) : 0;
}

static int sync_slowly(long call, int fd)
{
    for (long waited_ms = 0; waited_ms < read_delay_ms(); waited_ms += STEP_MS)
        (void)nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000}, NULL);
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_slowly(SYS_fdatasync, fildes);
}
