/* syncfs() for writers that share a file system. When the disk has lost what somebody wrote, the kernel says so once, to
 * whoever asks first; here all hear of it whose data may have been among it.
 *
 * Threads: any. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/error.h"

struct losses {
    const char *folder; /* there; for messages */
    int fd;
    _Atomic uint64_t count;
    pthread_rwlock_t syncing; /* held for reading by whoever syncs */
};

/** @param folder  lies in the file system, and exists; borrowed until losses_close() @return ERROR_IO */
enum error_code losses_open(struct losses *self, const char *folder, struct error *error) MUST_USE;
void losses_close(struct losses *self);
/** To be taken before the first byte is written. */
uint64_t losses_so_far(const struct losses *self);
/** All that was written is durable. @param since  what losses_so_far() said then
 * @return ERROR_IO, ERROR_NO_SPACE: some of it may be lost, also what can still be read */
enum error_code losses_sync(struct losses *self, uint64_t since, struct error *error) MUST_USE;
