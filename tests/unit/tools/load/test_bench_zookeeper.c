/* Goal: only a whole reply without an error counts as an operation of ZooKeeper's.
 * Method: replies as lists of 32-bit words, fed in pieces of every size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/load/zookeeper.h"

#define FAILED     UINT32_MAX
#define NO_NODE    ((uint32_t)-101)
#define ZXID       0, 7
#define SYNCED     20, 2, ZXID, 0, 0
#define DATA       28, 1, ZXID, 0, 8, 'a', 'b'
#define WORDS(...) (const uint32_t[]){__VA_ARGS__}, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t)

static struct response response;

static void assert_read(const uint32_t *words, size_t count, enum response_verdict wanted, uint32_t status)
{
    uint8_t raw[128];
    const size_t length = 4 * count;
    for (size_t i = 0; i < count; i++)
        put_u32(raw + 4 * i, words[i]);
    for (size_t step = 1; step <= length; step++) {
        enum response_verdict verdict = RESPONSE_MORE;
        response_init(&response);
        for (size_t at = 0; at < length; at += step)
            verdict =
                zookeeper_feed(&response, (const char *)raw + at, length - at < step ? length - at : step);
        assert_int_equal(verdict, wanted);
        if (wanted == RESPONSE_DONE)
            assert_int_equal(response.status, status);
    }
}

static void good_replies_are_read_however_cut(void **state)
{
    (void)state;
    assert_read(WORDS(36, 0, 30000, 1, 2, 16, 9, 9, 9, 9), RESPONSE_DONE, 200); /* a session */
    assert_read(WORDS(DATA), RESPONSE_DONE, 200);
    assert_read(WORDS(SYNCED, DATA), RESPONSE_DONE, 200);
    assert_read(WORDS(24, 3, ZXID, 0, 5, 0), RESPONSE_DONE, 200); /* a multi */
    assert_true(response.keep_alive);
}

static void errors_are_no_operations(void **state)
{
    (void)state;
    assert_read(WORDS(16, 1, ZXID, NO_NODE), RESPONSE_DONE, 500);
    assert_read(WORDS(16, 2, ZXID, NO_NODE, DATA), RESPONSE_DONE, 500);
    assert_read(WORDS(24, 3, ZXID, 0, FAILED, 0), RESPONSE_DONE, 500); /* its head has no error */
    assert_true(response.keep_alive);
    assert_read(WORDS(36, 0, 0, 0, 0, 16, 0, 0, 0, 0), RESPONSE_DONE, 500); /* no session */
    assert_false(response.keep_alive);
}

static void beginnings_are_not_the_end(void **state)
{
    (void)state;
    assert_read(WORDS(SYNCED), RESPONSE_MORE, 0);
    assert_read(WORDS(28, 1, ZXID, 0, 8, 'a'), RESPONSE_MORE, 0);
}

static void flaws_are_refused(void **state)
{
    (void)state;
    assert_read(WORDS(0), RESPONSE_BAD, 0);
    assert_read(WORDS(12, 1, ZXID), RESPONSE_BAD, 0);
    assert_read(WORDS(0x48545450), RESPONSE_BAD, 0); /* "HTTP" */
    assert_read(WORDS(16, 3, ZXID, 0), RESPONSE_BAD, 0);
    assert_read(WORDS(20, FAILED, ZXID, 0, 0), RESPONSE_BAD, 0); /* a watch's event */
    assert_read(WORDS(DATA, DATA), RESPONSE_BAD, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(good_replies_are_read_however_cut),
        cmocka_unit_test(errors_are_no_operations),
        cmocka_unit_test(beginnings_are_not_the_end),
        cmocka_unit_test(flaws_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
