#include "node/http/guard.h"

#include <errno.h>
#include <linux/sockios.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/http/thread.h"

#define GUARD_TICK_MS 200u
#define LATE_MS_MAX   2000u /* of a cut */
#define ENDED_MAX     1024  /* looked at in one tick; the others have their turn in the next */

struct guarded {
    struct guarded *previous, *next;
    const void *group;
    int socket;
    int unsent; /* bytes of its answer in the kernel's queue, when the guard looked last */
    _Atomic uint64_t deadline_ms;
    _Atomic uint32_t patience_ms;    /* 0: the deadline stands */
    _Atomic uint64_t rests_since_ms; /* 0: it doesn't rest */
    bool displaced;                  /* under the guard's lock */
    bool is_in_ends;
};

struct guard {
    pthread_mutex_t lock; /* list, stopping, idle */
    pthread_cond_t wake;  /* for the stop, and for a connection while the thread is idle */
    pthread_t thread;
    struct guarded *list;
    bool stopping, idle;
    int ends; /* an epoll set that tells whose client has shut down its side */
    _Atomic uint64_t cut_total, displaced_total;
};

/* The client takes what it is sent: the kernel's queue moves, or it is empty, and then the server is late. */
static bool is_taking(struct guarded *connection)
{
    int unsent = 0;
    if (ioctl(connection->socket, SIOCOUTQ, &unsent) != 0)
        return false;
    const bool taking = unsent == 0 || unsent != connection->unsent;
    connection->unsent = unsent;
    return taking;
}

/* When the connection is to be cut; 0: not now. */
static uint64_t deadline_of(struct guarded *connection, uint64_t now_ms)
{
    uint64_t deadline_ms = atomic_load_explicit(&connection->deadline_ms, memory_order_relaxed);
    const uint32_t patience_ms = atomic_load_explicit(&connection->patience_ms, memory_order_relaxed);
    /* Answers that have just begun cost no system call: a kill switch makes thousands at once. */
    const bool is_recent = deadline_ms + GUARD_TICK_MS > now_ms + patience_ms;
    if (deadline_ms == 0 || patience_ms == 0 || is_recent || !is_taking(connection))
        return deadline_ms;
    /* what an HTTP thread has set meanwhile stands */
    const bool extended =
        atomic_compare_exchange_strong(&connection->deadline_ms, &deadline_ms, now_ms + patience_ms);
    return extended ? now_ms + patience_ms : deadline_ms;
}

/** @return when to look again: a millisecond later for each connection, since the walk takes longer with each */
static uint64_t cut_late(struct guard *self, uint64_t now_ms)
{
    uint32_t count = 0;
    for (struct guarded *each = self->list; each != NULL; each = each->next, count++) {
        const uint64_t deadline_ms = deadline_of(each, now_ms);
        if (deadline_ms == 0 || now_ms < deadline_ms)
            continue;
        atomic_store_explicit(&each->deadline_ms, 0, memory_order_relaxed);
        if (atomic_load(&each->rests_since_ms) == 0)
            atomic_fetch_add_explicit(&self->cut_total, 1, memory_order_relaxed);
        shutdown(each->socket, SHUT_RDWR);
    }
    return now_ms + (count < LATE_MS_MAX ? count : LATE_MS_MAX);
}

/* The client sends nothing more, so SHUT_RD changes nothing, except that it wakes the thread of the connection. */
static void point_out_ends(struct guard *self)
{
    struct epoll_event events[ENDED_MAX];
    const int count = epoll_wait(self->ends, events, ENDED_MAX, 0);
    for (int i = 0; i < count; i++) {
        const struct guarded *ended = events[i].data.ptr;
        if (atomic_load(&ended->deadline_ms) != 0 && atomic_load(&ended->patience_ms) == 0)
            shutdown(ended->socket, SHUT_RD);
    }
}

static void *watch(void *context)
{
    struct guard *self = context;
    pthread_mutex_lock(&self->lock);
    for (uint64_t walk_ms = 0; !self->stopping;) {
        const uint64_t now_ms = clock_monotonic_ms();
        if (now_ms >= walk_ms)
            walk_ms = cut_late(self, now_ms);
        point_out_ends(self);
        (void)clock_wait(&self->wake, &self->lock, now_ms + GUARD_TICK_MS);
        self->idle = self->list == NULL;
        while (self->idle && !self->stopping)
            pthread_cond_wait(&self->wake, &self->lock);
    }
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

struct guard *guard_new(void)
{
    struct guard *self = memory_zero(1, sizeof(*self));
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->wake, NULL);
    self->ends = epoll_create1(EPOLL_CLOEXEC);
    CHECK(self->ends >= 0, "epoll_create1: %d", errno);
    self->thread = thread_start("http-guard", watch, self);
    return self;
}

void guard_free(struct guard *self)
{
    if (self == NULL)
        return;
    pthread_mutex_lock(&self->lock);
    CHECK(self->list == NULL, "a connection is still guarded");
    self->stopping = true;
    pthread_cond_signal(&self->wake);
    pthread_mutex_unlock(&self->lock);
    pthread_join(self->thread, NULL);
    close(self->ends);
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

struct guarded *guard_enter(struct guard *self, int socket, const void *group, uint64_t deadline_ms)
{
    struct guarded *connection = memory_zero(1, sizeof(*connection));
    connection->socket = socket;
    connection->group = group;
    atomic_init(&connection->deadline_ms, deadline_ms);
    pthread_mutex_lock(&self->lock);
    connection->next = self->list;
    if (self->list != NULL)
        self->list->previous = connection;
    self->list = connection;
    if (self->idle)
        pthread_cond_signal(&self->wake);
    self->idle = false;
    pthread_mutex_unlock(&self->lock);
    return connection;
}

void guard_watch_end(struct guard *self, struct guarded *connection)
{
    struct epoll_event end = {.events = EPOLLRDHUP, .data.ptr = connection};
    pthread_mutex_lock(&self->lock);
    /* If this fails, the connection ends at its deadline. */
    connection->is_in_ends = epoll_ctl(self->ends, EPOLL_CTL_ADD, connection->socket, &end) == 0;
    pthread_mutex_unlock(&self->lock);
}

void guard_leave(struct guard *self, struct guarded *connection)
{
    pthread_mutex_lock(&self->lock);
    CHECK(!connection->is_in_ends || epoll_ctl(self->ends, EPOLL_CTL_DEL, connection->socket, NULL) == 0,
          "descriptor %d is no longer the watched socket: errno %d", connection->socket, errno);
    if (connection->previous != NULL)
        connection->previous->next = connection->next;
    else
        self->list = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
    pthread_mutex_unlock(&self->lock);
    free(connection);
}

void guard_deadline(struct guarded *connection, uint64_t deadline_ms)
{
    atomic_store(&connection->rests_since_ms, 0);
    atomic_store_explicit(&connection->patience_ms, 0, memory_order_relaxed);
    atomic_store_explicit(&connection->deadline_ms, deadline_ms, memory_order_relaxed);
}

void guard_taking(struct guarded *connection, uint64_t now_ms, uint32_t patience_ms)
{
    guard_deadline(connection, now_ms + patience_ms);
    atomic_store_explicit(&connection->patience_ms, patience_ms, memory_order_relaxed);
}

void guard_rest(struct guarded *connection, uint64_t now_ms, uint32_t patience_ms)
{
    guard_deadline(connection, now_ms + patience_ms);
    atomic_store(&connection->rests_since_ms, now_ms);
}

/** @return NULL: none has rested for long enough, or one is leaving already */
static struct guarded *find_longest_resting(struct guard *self, const void *group)
{
    struct guarded *longest = NULL;
    uint64_t earliest_ms = clock_monotonic_ms() - GUARD_REST_MS;
    for (struct guarded *each = self->list; each != NULL; each = each->next) {
        const uint64_t since_ms = atomic_load(&each->rests_since_ms);
        if (each->group != group || since_ms == 0)
            continue;
        if (each->displaced)
            return NULL;
        if (since_ms <= earliest_ms) {
            longest = each;
            earliest_ms = since_ms;
        }
    }
    return longest;
}

void guard_make_room(struct guard *self, const void *group)
{
    pthread_mutex_lock(&self->lock);
    struct guarded *longest = find_longest_resting(self, group);
    if (longest != NULL) {
        longest->displaced = true;
        atomic_fetch_add(&self->displaced_total, 1);
        shutdown(longest->socket, SHUT_RD); /* a request that has just arrived is still answered */
    }
    pthread_mutex_unlock(&self->lock);
}

uint64_t guard_displaced_total(const struct guard *self)
{
    return atomic_load(&self->displaced_total);
}

uint64_t guard_cut_total(const struct guard *self)
{
    return atomic_load_explicit(&self->cut_total, memory_order_relaxed);
}
