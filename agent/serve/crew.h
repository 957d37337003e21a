/* Threads for jobs that may block. No job waits for another: if no thread is free, a new one starts. A thread that has been idle for
 * a while exits. The caller bounds how many jobs there are.
 *
 * Threads: crew_run() any; the rest the owner's. */
#pragma once

struct crew;

struct crew *crew_new(void) __attribute__((returns_nonnull));
/** If the system refuses another thread, the job runs before this returns. */
void crew_run(struct crew *self, void (*job)(void *context), void *context);
/** Waits for all jobs. NULL is fine. */
void crew_free(struct crew *self);
