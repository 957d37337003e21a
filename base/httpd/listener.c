#include "base/httpd/listener.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/process/thread.h"

#define TURN_MAX          64u   /* connections of one socket, before another one has its turn */
#define SHORTAGE_PAUSE_MS 100   /* until there may be descriptors, or room, again */
#define SHORTAGE_LOG_MS   60000 /* between two lines about that */

struct listener {
    struct listen_sockets sockets;
    uint32_t connections_max;
    _Atomic uint32_t connections; /* taken, and not yet left */
    atomic_bool stopping;
    int wake; /* an eventfd: a connection left, or the end */
    pthread_t thread;
    listener_take_fn *take;
    listener_crowded_fn *crowded;
    void *context;
    uint64_t logged_ms; /* when a shortage was last told; the thread's */
};

static bool is_full(const struct listener *self)
{
    return atomic_load(&self->connections) >= self->connections_max;
}

static void wake(struct listener *self)
{
    const uint64_t one = 1;
    CHECK(write(self->wake, &one, sizeof(one)) == sizeof(one), "eventfd: %d", errno);
}

static void log_shortage(struct listener *self, int reason)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (self->logged_ms != 0 && now_ms - self->logged_ms < SHORTAGE_LOG_MS)
        return;
    self->logged_ms = now_ms;
    log_warn("http", "clients wait: no connection can be taken", "connections=%u error=\"%s\"",
             atomic_load(&self->connections), strerror(reason));
}

/* Takes who waits at one socket. @return false: there is no room, or the process is short of descriptors or memory */
static bool take_waiting(struct listener *self, int socket)
{
    if (is_full(self)) {
        (void)self->crowded(self->context);
        return false;
    }
    for (uint32_t i = 0; i < TURN_MAX && !is_full(self) && !atomic_load(&self->stopping); i++) {
        struct sockaddr_storage address;
        socklen_t bytes = sizeof(address);
        const int fd = accept4(socket, (struct sockaddr *)&address, &bytes, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
            log_shortage(self, errno);
            return false;
        }
        if (fd < 0)
            return true; /* no client is waiting any more */
        atomic_fetch_add(&self->connections, 1);
        self->take(self->context, fd, &address);
    }
    return true;
}

static void *work(void *context)
{
    struct listener *self = context;
    struct pollfd polled[1 + LISTEN_SOCKETS_MAX] = {{.fd = self->wake, .events = POLLIN}};
    for (uint32_t i = 0; i < self->sockets.count; i++)
        polled[1 + i] = (struct pollfd){.fd = self->sockets.fds[i], .events = POLLIN};
    bool is_short = false;
    while (!atomic_load(&self->stopping)) {
        const nfds_t count = is_short ? 1 : 1 + self->sockets.count;
        const int ready = poll(polled, count, is_short ? SHORTAGE_PAUSE_MS : -1);
        uint64_t woken;
        if (ready > 0 && polled[0].revents != 0)
            (void)!read(self->wake, &woken, sizeof(woken));
        is_short = false;
        for (nfds_t i = 1; ready > 0 && i < count; i++)
            if (polled[i].revents != 0)
                is_short = !take_waiting(self, polled[i].fd) || is_short;
    }
    return NULL;
}

struct listener *listener_new(const struct listen_sockets *sockets, uint32_t connections_max,
                              listener_take_fn *take, listener_crowded_fn *crowded, void *context)
{
    struct listener *self = memory_zero(1, sizeof(*self));
    self->sockets = *sockets;
    self->connections_max = connections_max;
    self->take = take;
    self->crowded = crowded;
    self->context = context;
    self->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(self->wake >= 0, "eventfd: %d", errno);
    return self;
}

void listener_start(struct listener *self)
{
    self->thread = thread_start("http-listener", work, self);
}

bool listener_enter(struct listener *self)
{
    if (self == NULL || atomic_fetch_add(&self->connections, 1) < self->connections_max ||
        self->crowded(self->context))
        return true;
    listener_left(self);
    return false;
}

void listener_left(struct listener *self)
{
    if (self != NULL && atomic_fetch_sub(&self->connections, 1) >= self->connections_max)
        wake(self);
}

void listener_stop(struct listener *self)
{
    if (atomic_exchange(&self->stopping, true))
        return;
    wake(self);
    pthread_join(self->thread, NULL);
    listen_close(&self->sockets);
}

void listener_free(struct listener *self)
{
    if (self == NULL)
        return;
    listener_stop(self);
    close(self->wake);
    free(self);
}
