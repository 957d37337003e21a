/* Keeps a blocked stderr from stopping a daemon: lines go into a bounded buffer, and one thread writes them.
 *
 * While stderr works, a caller waits for its line, so that a crash right afterwards doesn't lose it. All such waits share a small
 * allowance of time. Once that is spent, no caller waits until the buffer is empty again. Lines that don't fit are counted.
 *
 * Before log_queue_start(), and in a forked child, lines are written directly.
 *
 * Threads: any, but no signal handler. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define LOG_QUEUE_BYTES    (256u * 1024u)
#define LOG_LINE_BYTES_MAX 2048u /* under PIPE_BUF, so that one write stays one line in a pipe, too */

/** Once, after the last fork whose child continues as the daemon. exit() then flushes the buffer. */
void log_queue_start(void);
/** @param line  ends with a line break */
void log_queue_write(const char *line, size_t length);
/** Writes why the process exits, in room that is reserved for it, and flushes. Adds the line break. */
void log_queue_write_last(const char *format, ...) __attribute__((format(printf, 1, 2)));
/** Waits up to a second for the buffer to empty. */
void log_queue_flush(void);
uint64_t log_queue_dropped_total(void);
