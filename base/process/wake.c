#include "base/process/wake.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"

struct wake {
    uv_poll_t poll;
    int event;
    atomic_bool sent; /* since the loop last looked */
    void (*woken)(void *context);
    void (*release)(void *context);
    void *context;
};

static void on_readable(uv_poll_t *handle, int status, int events)
{
    struct wake *self = handle->data;
    eventfd_t count;
    (void)events;
    CHECK(status == 0, "a loop can't be woken: %s", uv_strerror(status));
    (void)eventfd_read(self->event, &count);
    (void)atomic_exchange(&self->sent, false); /* not a store: it must see what a silent sender did */
    self->woken(self->context);
}

enum error_code wake_open(struct uv_loop_s *loop, void (*woken)(void *context), void *context,
                          struct wake **out, struct error *error)
{
    struct wake *self = memory_zero(1, sizeof *self);
    self->woken = woken;
    self->context = context;
    self->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    const int status =
        self->event < 0 ? uv_translate_sys_error(errno) : uv_poll_init(loop, &self->poll, self->event);
    if (status != 0) {
        if (self->event >= 0)
            close(self->event);
        free(self);
        return error_set(error, ERROR_IO, "can't reach the loop: %s", uv_strerror(status));
    }
    self->poll.data = self;
    CHECK(uv_poll_start(&self->poll, UV_READABLE, on_readable) == 0, "its descriptor is a new one");
    *out = self;
    return ERROR_OK;
}

static void on_closed(uv_handle_t *handle)
{
    struct wake *self = handle->data;
    if (self->release)
        self->release(self->context);
    close(self->event);
    free(self);
}

void wake_close(struct wake *self, void (*release)(void *context))
{
    self->release = release;
    uv_close((uv_handle_t *)&self->poll, on_closed);
}

void wake_send(struct wake *self)
{
    if (!atomic_exchange(&self->sent, true))
        CHECK(eventfd_write(self->event, 1) == 0, "a loop can't be woken: errno %d", errno);
}

void wake_keep_loop(struct wake *self, bool keep)
{
    if (keep)
        uv_ref((uv_handle_t *)&self->poll);
    else
        uv_unref((uv_handle_t *)&self->poll);
}
