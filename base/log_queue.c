#include "base/log_queue.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"

#define ALLOWANCE_MS   50u /* of waiting, in each period */
#define PERIOD_MS      1000u
#define FLUSH_MS       1000u
#define RESERVED_BYTES (2u * LOG_LINE_BYTES_MAX)

static _Atomic pid_t owner; /* the process that has the thread; 0: none */
static pthread_t writer;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `queue`; never held during a write */
static pthread_cond_t has_lines = PTHREAD_COND_INITIALIZER, has_written = PTHREAD_COND_INITIALIZER;
static struct {
    char ring[LOG_QUEUE_BYTES];
    size_t first;             /* back at 0 whenever the ring is empty, so that most of it is never touched */
    uint64_t pushed, written; /* bytes since the start */
    uint64_t dropped, reported; /* lines */
    uint64_t period_ends_ms, waited_ms;
    bool is_stalled, is_stopping;
} queue;

static void write_line(const char *line, size_t length)
{
    while (length > 0) {
        const ssize_t written = write(STDERR_FILENO, line, length);
        if (written > 0) {
            line += written;
            length -= (size_t)written;
        } else if (written < 0 && errno == EAGAIN && owner == getpid()) {
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        } else {
            return; /* there is nowhere to report it */
        }
    }
}

/* --- under the lock --- */

static bool push_line(const char *line, size_t length, size_t bytes_max)
{
    const size_t used = queue.pushed - queue.written;
    if (used + length > bytes_max) {
        queue.dropped++;
        return false;
    }
    for (size_t i = 0; i < length; i++)
        queue.ring[(queue.first + used + i) % LOG_QUEUE_BYTES] = line[i];
    queue.pushed += length;
    pthread_cond_signal(&has_lines);
    return true;
}

static size_t copy_first_line(char out[LOG_LINE_BYTES_MAX])
{
    size_t length = 0;
    do
        out[length] = queue.ring[(queue.first + length) % LOG_QUEUE_BYTES];
    while (out[length++] != '\n' && length < LOG_LINE_BYTES_MAX);
    return length;
}

static bool await_written(uint64_t until_ms)
{
    const uint64_t wanted = queue.pushed;
    while (queue.written < wanted)
        if (!clock_wait(&has_written, &lock, until_ms))
            break;
    return queue.written >= wanted;
}

static void wait_within_allowance(void)
{
    const uint64_t began_ms = clock_monotonic_ms();
    if (began_ms >= queue.period_ends_ms) {
        queue.period_ends_ms = began_ms + PERIOD_MS;
        queue.waited_ms = 0;
    }
    if (queue.is_stalled || queue.waited_ms >= ALLOWANCE_MS)
        return;
    if (!await_written(began_ms + ALLOWANCE_MS - queue.waited_ms))
        queue.is_stalled = true;
    queue.waited_ms += clock_monotonic_ms() - began_ms;
}

static void report_dropped(void)
{
    char line[256], when[TIME_TEXT_BYTES];
    time_format(clock_utc_ms(), when);
    snprintf(line, sizeof line,
             "%s%s warn log lines were dropped while the output was blocked count=%" PRIu64 "\n",
             logger_prefix(LOGGER_WARN), when, queue.dropped - queue.reported);
    queue.reported = queue.dropped;
    (void)push_line(line, strlen(line), LOG_QUEUE_BYTES);
}

/* --- the thread --- */

static void *write_lines(void *context)
{
    char line[LOG_LINE_BYTES_MAX];
    pthread_mutex_lock(&lock);
    while (queue.written < queue.pushed || !queue.is_stopping) {
        if (queue.written == queue.pushed) {
            queue.first = 0;
            queue.is_stalled = false;
            pthread_cond_wait(&has_lines, &lock);
            continue;
        }
        const size_t length = copy_first_line(line);
        pthread_mutex_unlock(&lock);
        write_line(line, length);
        pthread_mutex_lock(&lock);
        queue.first = (queue.first + length) % LOG_QUEUE_BYTES;
        queue.written += length;
        if (queue.dropped > queue.reported && queue.pushed - queue.written < LOG_QUEUE_BYTES / 2)
            report_dropped();
        pthread_cond_broadcast(&has_written);
    }
    pthread_mutex_unlock(&lock);
    return context;
}

void log_queue_flush(void)
{
    if (owner != getpid())
        return;
    const uint64_t until_ms = clock_monotonic_ms() + FLUSH_MS;
    pthread_mutex_lock(&lock);
    if (await_written(until_ms))
        (void)await_written(until_ms); /* the count of dropped lines may have followed */
    pthread_mutex_unlock(&lock);
}

static void stop_writer(void)
{
    if (owner != getpid())
        return;
    log_queue_flush();
    pthread_mutex_lock(&lock);
    const bool is_empty = queue.is_stopping = queue.written == queue.pushed;
    pthread_cond_signal(&has_lines);
    pthread_mutex_unlock(&lock);
    if (!is_empty)
        return;
    pthread_join(writer, NULL);
    owner = 0;
}

void log_queue_start(void)
{
    sigset_t all, before;
    CHECK(owner == 0, "the log's thread is started once");
    sigfillset(&all); /* signals are meant for the other threads */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int failed = pthread_create(&writer, NULL, write_lines, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    CHECK(failed == 0, "pthread_create: %d", failed);
    pthread_setname_np(writer, "stderr");
    owner = getpid();
    CHECK(atexit(stop_writer) == 0, "out of memory");
}

/* --- callers --- */

static void submit_line(const char *line, size_t length, size_t bytes_max)
{
    if (owner != getpid()) {
        write_line(line, length);
        return;
    }
    pthread_mutex_lock(&lock);
    if (push_line(line, length, bytes_max))
        wait_within_allowance();
    pthread_mutex_unlock(&lock);
}

void log_queue_write(const char *line, size_t length)
{
    submit_line(line, length, LOG_QUEUE_BYTES - RESERVED_BYTES);
}

void log_queue_write_last(const char *format, ...)
{
    char line[LOG_LINE_BYTES_MAX] = "";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    const size_t length = strlen(line);
    line[length] = '\n';
    submit_line(line, length + 1, LOG_QUEUE_BYTES);
    log_queue_flush();
}

uint64_t log_queue_dropped_total(void)
{
    pthread_mutex_lock(&lock);
    const uint64_t dropped = queue.dropped;
    pthread_mutex_unlock(&lock);
    return dropped;
}
