#include "node/http/parking.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "node/http/thread.h"

#define EVENTS_MAX 64

struct parking {
    pthread_mutex_t lock; /* list, is_stopped */
    pthread_t thread;
    struct link list;
    bool is_stopped;
    int epoll, stop;
};

/* Under the lock. Its own thread may free it at once. */
static void resume_parked(struct parking *self, struct parked *parked)
{
    CHECK(epoll_ctl(self->epoll, EPOLL_CTL_DEL, parked->fd, NULL) == 0,
          "descriptor %d is no longer the parked socket: errno %d", parked->fd, errno);
    link_remove(&parked->link);
    MHD_resume_connection(parked->connection);
}

static void *watch_parked(void *context)
{
    struct parking *self = context;
    struct epoll_event events[EVENTS_MAX];
    for (bool is_stopped = false; !is_stopped;) {
        const int count = epoll_wait(self->epoll, events, EVENTS_MAX, -1);
        pthread_mutex_lock(&self->lock);
        is_stopped = self->is_stopped;
        for (int i = 0; i < count && !is_stopped; i++)
            resume_parked(self, events[i].data.ptr);
        pthread_mutex_unlock(&self->lock);
    }
    return NULL;
}

struct parking *parking_new(void)
{
    struct parking *self = memory_zero(1, sizeof *self);
    struct epoll_event stop = {.events = EPOLLIN};
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    link_init(&self->list);
    self->epoll = epoll_create1(EPOLL_CLOEXEC);
    self->stop = eventfd(0, EFD_CLOEXEC);
    CHECK(epoll_ctl(self->epoll, EPOLL_CTL_ADD, self->stop, &stop) == 0, "no epoll set: errno %d", errno);
    self->thread = thread_start("http-parking", watch_parked, self);
    return self;
}

bool parking_add(struct parking *self, struct parked *parked)
{
    struct epoll_event readable = {.events = EPOLLIN, .data.ptr = parked};
    pthread_mutex_lock(&self->lock);
    const bool is_open = !self->is_stopped;
    if (is_open && link_is_empty(&parked->link)) {
        MHD_suspend_connection(parked->connection);
        if (epoll_ctl(self->epoll, EPOLL_CTL_ADD, parked->fd, &readable) == 0)
            link_append(&self->list, &parked->link);
        else
            MHD_resume_connection(parked->connection); /* it spins, but is served */
    }
    pthread_mutex_unlock(&self->lock);
    return is_open;
}

void parking_stop(struct parking *self)
{
    pthread_mutex_lock(&self->lock);
    self->is_stopped = true;
    while (!link_is_empty(&self->list))
        resume_parked(self, (struct parked *)self->list.next);
    pthread_mutex_unlock(&self->lock);
    CHECK(eventfd_write(self->stop, 1) == 0, "eventfd_write: errno %d", errno);
    pthread_join(self->thread, NULL);
}

void parking_free(struct parking *self)
{
    close(self->stop);
    close(self->epoll);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
