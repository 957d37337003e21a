/* Waking a loop from other threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/resource.h>
#include <uv.h>

#include "base/process/wake.h"

#define SENDERS 3u
#define SENDS   20000u

struct scene {
    uv_loop_t loop;
    struct wake *wake;
    atomic_uint done; /* by senders, each time before they send */
    unsigned woken, released;
};

static void on_released(void *context)
{
    struct scene *scene = context;
    scene->released++;
}

static void end_when_all_is_done(void *context)
{
    struct scene *scene = context;
    scene->woken++;
    if (atomic_load_explicit(&scene->done, memory_order_relaxed) == SENDERS * SENDS)
        wake_keep_loop(scene->wake, false);
}

static void send_many(void *context)
{
    struct scene *scene = context;
    for (unsigned i = 0; i < SENDS; i++) {
        atomic_fetch_add_explicit(&scene->done, 1, memory_order_relaxed);
        wake_send(scene->wake);
    }
}

static void scene_end(struct scene *scene)
{
    assert_int_equal(uv_run(&scene->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(scene->released, 1);
    assert_int_equal(uv_loop_close(&scene->loop), 0);
}

/* Goal: the loop sees what was done before the last send, however sends and looks interleave.
 * Method: threads count and send; the loop runs until it has seen the whole count, or for ever. */
static void last_send_is_never_lost(void **state)
{
    struct scene scene = {0};
    uv_thread_t threads[SENDERS];
    (void)state;
    assert_int_equal(uv_loop_init(&scene.loop), 0);
    assert_int_equal(wake_open(&scene.loop, end_when_all_is_done, &scene, &scene.wake, NULL), ERROR_OK);
    for (unsigned i = 0; i < SENDERS; i++)
        assert_int_equal(uv_thread_create(&threads[i], send_many, &scene), 0);
    assert_int_equal(uv_run(&scene.loop, UV_RUN_DEFAULT), 0);
    for (unsigned i = 0; i < SENDERS; i++)
        assert_int_equal(uv_thread_join(&threads[i]), 0);
    assert_in_range(scene.woken, 1, SENDERS * SENDS);
    wake_close(scene.wake, on_released);
    scene_end(&scene);
}

static void send_and_close(void *context)
{
    struct scene *scene = context;
    scene->woken++;
    wake_send(scene->wake);
    wake_close(scene->wake, on_released);
    assert_int_equal(scene->released, 0);
}

/* Goal: sends before a look count once; it can be closed from its own callback, and wakes nobody afterwards.
 * Method: two sends, and a third just before it is closed. */
static void closed_one_wakes_nobody(void **state)
{
    struct scene scene = {0};
    (void)state;
    assert_int_equal(uv_loop_init(&scene.loop), 0);
    assert_int_equal(wake_open(&scene.loop, send_and_close, &scene, &scene.wake, NULL), ERROR_OK);
    wake_send(scene.wake);
    wake_send(scene.wake);
    scene_end(&scene);
    assert_int_equal(scene.woken, 1);
}

/* Goal: without a descriptor it says why, and leaves nothing in the loop. Method: a limit of none. */
static void lack_of_descriptors_is_told(void **state)
{
    struct scene scene = {0};
    struct error error = {0};
    struct rlimit before;
    (void)state;
    assert_int_equal(uv_loop_init(&scene.loop), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
    const enum error_code code = wake_open(&scene.loop, send_and_close, &scene, &scene.wake, &error);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(code, ERROR_IO);
    assert_non_null(strstr(error.message, "too many open files"));
    assert_int_equal(uv_loop_close(&scene.loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(last_send_is_never_lost),
        cmocka_unit_test(closed_one_wakes_nobody),
        cmocka_unit_test(lack_of_descriptors_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
