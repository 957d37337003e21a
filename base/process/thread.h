/* Starts a thread that has a name.
 *
 * Threads: any. */
#pragma once

#include <pthread.h>

#include "base/check.h"

/** @param name  what `ps -L` shows: at most 15 characters */
static inline pthread_t thread_start(const char *name, void *(*run)(void *context), void *context)
{
    pthread_t thread;
    int failed = pthread_create(&thread, NULL, run, context);
    CHECK(failed == 0, "pthread_create: %d", failed);
    pthread_setname_np(thread, name);
    return thread;
}
