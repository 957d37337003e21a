/* The part of libuv that a node uses, and base/process/wake.h, in virtual time. */
#include <stdlib.h>
#include <uv.h>

#include "base/check.h"
#include "base/process/wake.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"

#define TIMERS_MAX       4u
#define TURNS_PER_MS_MAX 50u /* a busy loop uses time */

struct fake_timer {
    uv_timer_t *handle;
    uv_timer_cb callback;
    uint64_t at_ms, repeat_ms; /* UINT64_MAX: it is stopped */
};

struct wake {
    void (*woken)(void *context);
    void *context;
    bool is_sent;
};

struct fake_loop {
    struct fake_timer timers[TIMERS_MAX];
    uint32_t timer_count;
    struct wake wake;
    uv_idle_t *idle; /* NULL: it is stopped */
    uv_idle_cb on_idle;
    uv_check_t *check;
    uv_check_cb on_check;
    uv_prepare_t *prepare;
    uv_prepare_cb on_prepare;
    bool is_touched;
    uint64_t turn_ms, turns; /* the last turn, and how many there were in that millisecond */
};

static struct fake_loop *loop_of(const void *handle)
{
    return ((const uv_handle_t *)handle)->loop->data;
}

static struct fake_timer *timer_of(const void *handle)
{
    struct fake_loop *loop = loop_of(handle);
    uint32_t i = 0;
    while (i < loop->timer_count && loop->timers[i].handle != handle)
        i++;
    CHECK(i < loop->timer_count, "the handle is no timer");
    return &loop->timers[i];
}

void fake_loop_touch(uv_loop_t *loop)
{
    ((struct fake_loop *)loop->data)->is_touched = true;
}

uint64_t fake_loop_next_ms(const struct fake_loop *self)
{
    const uint64_t soonest_ms = self->turn_ms + (self->turns >= TURNS_PER_MS_MAX);
    uint64_t at_ms = self->is_touched || self->wake.is_sent || self->idle != NULL ? 0 : UINT64_MAX;
    for (uint32_t i = 0; i < self->timer_count; i++)
        at_ms = self->timers[i].at_ms < at_ms ? self->timers[i].at_ms : at_ms;
    return at_ms > soonest_ms ? at_ms : soonest_ms;
}

/* In libuv's order, from one sleep to the next. */
void fake_loop_turn(struct fake_loop *self)
{
    self->turns = self->turn_ms == world.now_ms ? self->turns + 1 : 0;
    self->turn_ms = world.now_ms;
    self->is_touched = false;
    if (self->wake.is_sent) {
        self->wake.is_sent = false;
        self->wake.woken(self->wake.context);
    }
    self->on_check(self->check);
    for (struct fake_timer *timer = self->timers; timer < self->timers + self->timer_count; timer++)
        if (timer->at_ms <= world.now_ms) {
            timer->at_ms = timer->repeat_ms == 0 ? UINT64_MAX : world.now_ms + timer->repeat_ms;
            timer->callback(timer->handle);
        }
    if (self->idle != NULL)
        self->on_idle(self->idle);
    self->on_prepare(self->prepare);
}

/* --- base/process/wake.h --- */

enum error_code wake_open(uv_loop_t *loop, void (*woken)(void *context), void *context, struct wake **out,
                          struct error *error)
{
    (void)error;
    *out = &((struct fake_loop *)loop->data)->wake;
    **out = (struct wake){.woken = woken, .context = context};
    return ERROR_OK;
}

void wake_send(struct wake *self)
{
    self->is_sent = true;
}

void wake_close(struct wake *self, void (*release)(void *context))
{
    CHECK(release == NULL, "only the node's own wake-up is simulated");
    self->is_sent = false;
}

/* --- libuv. The real library still opens and closes the loop and its handles, but none of them is started there. --- */

WRAP(uv_loop_init, int, uv_loop_t *loop)
{
    const int result = REAL(uv_loop_init)(loop);
    loop->data = world.starting->loop = memory_zero(1, sizeof(struct fake_loop));
    fake_loop_touch(loop);
    return result;
}

WRAP(uv_hrtime, uint64_t, void)
{
    return world.now_ms * 1000000;
}

WRAP(uv_metrics_idle_time, uint64_t, uv_loop_t *loop)
{
    (void)loop;
    return world.now_ms * 1000000;
}

WRAP(uv_stop, void, uv_loop_t *loop)
{
    fake_loop_touch(loop);
}

WRAP(uv_timer_init, int, uv_loop_t *loop, uv_timer_t *handle)
{
    struct fake_loop *self = loop->data;
    CHECK(self->timer_count < TIMERS_MAX, "%u timers", self->timer_count);
    self->timers[self->timer_count++] = (struct fake_timer){.handle = handle, .at_ms = UINT64_MAX};
    return REAL(uv_timer_init)(loop, handle);
}

WRAP(uv_timer_start, int, uv_timer_t *handle, uv_timer_cb callback, uint64_t after_ms, uint64_t repeat_ms)
{
    *timer_of(handle) = (struct fake_timer){handle, callback, world.now_ms + after_ms, repeat_ms};
    return 0;
}

WRAP(uv_timer_stop, int, uv_timer_t *handle)
{
    timer_of(handle)->at_ms = UINT64_MAX;
    return 0;
}

WRAP(uv_is_active, int, const uv_handle_t *handle)
{
    return timer_of(handle)->at_ms != UINT64_MAX;
}

WRAP(uv_idle_start, int, uv_idle_t *handle, uv_idle_cb callback)
{
    loop_of(handle)->idle = handle;
    loop_of(handle)->on_idle = callback;
    return 0;
}

WRAP(uv_idle_stop, int, uv_idle_t *handle)
{
    loop_of(handle)->idle = NULL;
    return 0;
}

WRAP(uv_check_start, int, uv_check_t *handle, uv_check_cb callback)
{
    loop_of(handle)->check = handle;
    loop_of(handle)->on_check = callback;
    return 0;
}

WRAP(uv_prepare_start, int, uv_prepare_t *handle, uv_prepare_cb callback)
{
    loop_of(handle)->prepare = handle;
    loop_of(handle)->on_prepare = callback;
    return 0;
}
