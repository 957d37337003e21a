/* Goal: a secret opens only for what it was made for, and only with its authority or a successor that was handed its key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/crypto/authority.h"
#include "base/crypto/sealing.h"

#define FOR_A "shop/1/A"

static void secret_is_bound_and_any_damage_is_found(void **state)
{
    struct authority *authority = authority_new();
    const struct span none = {0};
    struct arena arena;
    (void)state;
    arena_init(&arena, 1u << 24);
    const struct span sealed = sealing_seal(authority, FOR_A, "request", "hunter2", &arena);
    assert_string_equal(sealing_open(authority, none, FOR_A, sealed, &arena), "hunter2");
    assert_string_equal(
        sealing_open(authority, none, FOR_A, sealing_seal(authority, FOR_A, "", "", &arena), &arena), "");
    assert_null(sealing_open(authority, none, "shop/1/B", sealed, &arena));
    assert_true(span_equal(sealed, sealing_seal(authority, FOR_A, "request", "hunter2", &arena)));
    assert_false(span_equal(sealed, sealing_seal(authority, FOR_A, "another", "hunter2", &arena)));
    for (size_t i = 0; i < sealed.bytes; i++) {
        uint8_t *damaged = memcpy(arena_new(&arena, sealed.bytes), sealed.data, sealed.bytes);
        damaged[i] ^= 1;
        assert_null(sealing_open(authority, none, FOR_A, span_of(damaged, sealed.bytes), &arena));
        assert_null(sealing_open(authority, none, FOR_A, span_of(sealed.data, i), &arena));
    }
    arena_done(&arena);
    authority_free(authority);
}

static void successors_open_old_secrets_and_not_the_reverse(void **state)
{
    struct authority *all[4] = {authority_new()};
    struct span keys[4] = {{0}}, sealed[4];
    struct arena arena;
    (void)state;
    arena_init(&arena, 1u << 24);
    for (size_t i = 0; i < 4; i++) {
        if (i > 0) {
            all[i] = authority_successor(all[i - 1]);
            keys[i] = sealing_hand_over(all[i - 1], keys[i - 1], all[i], &arena);
        }
        sealed[i] = sealing_seal(all[i], FOR_A, "request", "hunter2", &arena);
    }
    for (size_t reader = 0; reader < 4; reader++)
        for (size_t i = 0; i < 4; i++) {
            assert_int_equal(sealing_open(all[reader], keys[reader], FOR_A, sealed[i], &arena) != NULL,
                             i <= reader);
            assert_int_equal(sealing_open(all[reader], keys[3], FOR_A, sealed[i], &arena) != NULL,
                             reader == 3 || i == reader);
        }
    for (size_t i = 0; i < 4; i++)
        authority_free(all[i]);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(secret_is_bound_and_any_damage_is_found),
                                       cmocka_unit_test(successors_open_old_secrets_and_not_the_reverse)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
