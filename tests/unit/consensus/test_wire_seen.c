/* Who may speak under an id that has been heard before. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "consensus/wire_seen.h"

static int set_up(void **state)
{
    *state = calloc(1, sizeof(struct wire_seen));
    return 0;
}

static int tear_down(void **state)
{
    free(*state);
    return 0;
}

static struct wire_hello hello_of(const char *incarnation, uint64_t start, uint64_t nonce)
{
    return (struct wire_hello){.node_id = 7,
                               .incarnation = incarnation,
                               .start_counter = start,
                               .nonce = nonce,
                               .address = "home:1"};
}

static struct wire_hello make_copy(uint64_t start, uint64_t nonce)
{
    struct wire_hello hello = hello_of("a", start, nonce);
    hello.address = "lab:1";
    return hello;
}

static void later_starts_replace_earlier_ones(void **state)
{
    struct wire_seen *seen = *state;
    const struct wire_hello first = hello_of("a", 1, 11), third = hello_of("a", 3, 33),
                            reverted = hello_of("a", 2, 22), moved = make_copy(4, 44);
    assert_int_equal(wire_seen_judge(seen, &first, 0, 1000), WIRE_ADMIT);
    assert_int_equal(wire_seen_judge(seen, &first, 1, 1001), WIRE_ADMIT);
    assert_int_equal(wire_seen_judge(seen, &third, 0, 1002), WIRE_ADMIT);
    assert_int_equal(wire_seen_judge(seen, &reverted, 0, 9999999), WIRE_REFUSE_OLDER);
    assert_int_equal(wire_seen_judge(seen, &moved, 0, 9999999), WIRE_ADMIT);
}

static void connected_member_is_never_displaced(void **state)
{
    struct wire_seen *seen = *state;
    const struct wire_hello real = hello_of("a", 5, 11),
                            rivals[] = {make_copy(6, 22), make_copy(5, 23), hello_of("a", 6, 24),
                                        hello_of("b", 1, 25)};
    assert_int_equal(wire_seen_judge(seen, &real, 0, 1000), WIRE_ADMIT);
    for (uint64_t now = 2000; now < 60000; now += 1000) {
        assert_int_equal(wire_seen_judge(seen, &rivals[now / 1000 % 4], 1, now), WIRE_REFUSE_RIVAL);
        assert_int_equal(wire_seen_judge(seen, &real, 1, now), WIRE_ADMIT);
    }
}

static void restart_keeps_its_place_beside_a_copy(void **state)
{
    struct wire_seen *seen = *state;
    const struct wire_hello real = hello_of("a", 5, 11), copy = make_copy(6, 22),
                            again = hello_of("a", 6, 33);
    assert_int_equal(wire_seen_judge(seen, &real, 0, 1000), WIRE_ADMIT);
    assert_int_equal(wire_seen_judge(seen, &copy, 1, 2000), WIRE_REFUSE_RIVAL);
    wire_seen_alive(seen, 7, 3000);
    assert_int_equal(wire_seen_judge(seen, &copy, 0, 3000 + WIRE_RIVAL_MS - 1), WIRE_REFUSE_RIVAL);
    assert_int_equal(wire_seen_judge(seen, &again, 0, 3000 + WIRE_RIVAL_MS - 1), WIRE_ADMIT);
}

static void refusal_ends_when_the_copy_is_gone(void **state)
{
    struct wire_seen *seen = *state;
    struct wire_hello real = hello_of("a", 5, 11), copy = make_copy(9, 22);
    real.log_end = copy.log_end = 100;
    assert_int_equal(wire_seen_judge(seen, &real, 0, 1000), WIRE_ADMIT);
    wire_seen_holds(seen, 7, 100);
    assert_int_equal(wire_seen_judge(seen, &copy, 0, 2000), WIRE_ADMIT);
    wire_seen_holds(seen, 7, 200);
    real = hello_of("a", 6, 33);
    real.log_end = 100;
    assert_int_equal(wire_seen_judge(seen, &real, 1, 3000), WIRE_REFUSE_RIVAL);
    wire_seen_alive(seen, 7, 4000);
    assert_int_equal(wire_seen_judge(seen, &real, 0, 4000 + WIRE_RIVAL_MS - 1), WIRE_REFUSE_RIVAL);
    assert_int_equal(wire_seen_judge(seen, &real, 0, 4000 + WIRE_RIVAL_MS), WIRE_REFUSE_BEHIND);
    wire_seen_forgive(seen, 7);
    real.log_end = 99;
    assert_int_equal(wire_seen_judge(seen, &real, 0, 4000 + WIRE_RIVAL_MS), WIRE_REFUSE_ROLLED_BACK);
    real.log_end = 100;
    assert_int_equal(wire_seen_judge(seen, &real, 0, 4000 + WIRE_RIVAL_MS), WIRE_ADMIT);
}

/* Goal: a node that comes back with less than it acknowledged is refused, however often its folder was
 * started, and nobody else is. Method: it acknowledged 100; hellos with less, as much, and nothing said. */
static void older_copies_of_a_folder_are_refused(void **state)
{
    struct wire_seen *seen = *state;
    struct wire_hello hello = hello_of("a", 5, 11);
    hello.log_end = 90;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 1000), WIRE_ADMIT);
    wire_seen_holds(seen, 7, 100);
    wire_seen_holds(seen, 7, 95);  /* never falls */
    wire_seen_holds(seen, 8, 100); /* unknown: nothing happens */
    hello.start_counter = 9;
    hello.log_end = 99;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 99000), WIRE_REFUSE_ROLLED_BACK);
    hello.log_end = 100;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 99001), WIRE_ADMIT);
    hello.start_counter = 10;
    hello.log_end = 1;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 99002), WIRE_REFUSE_ROLLED_BACK);
    hello.log_end = 0;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 99003), WIRE_ADMIT);
}

/* One node's view of a member and its copy, as each of them starts, stops and knocks once a second. */
struct twins {
    struct wire_seen *seen;
    struct twin {
        struct wire_hello hello;
        bool runs;
    } twins[2], *connected; /* the real one first */
    uint64_t now_ms, commit;
};

static void switch_power(struct twins *self, struct twin *twin)
{
    twin->runs = !twin->runs;
    twin->hello.start_counter += twin->runs;
    twin->hello.nonce = self->now_ms * 2 + (twin != self->twins);
    if (self->connected != twin)
        return;
    self->connected = NULL;
    wire_seen_alive(self->seen, 7, self->now_ms);
}

static void pass_second(struct twins *self)
{
    self->now_ms += 1000;
    for (struct twin *twin = self->twins; twin < self->twins + 2; twin++) {
        if (!twin->runs || self->connected == twin)
            continue;
        const enum wire_verdict verdict =
            wire_seen_judge(self->seen, &twin->hello, self->connected != NULL, self->now_ms);
        assert_true(self->connected == NULL || verdict == WIRE_REFUSE_RIVAL);
        assert_true(twin != self->twins ||
                    (verdict != WIRE_REFUSE_ROLLED_BACK && verdict != WIRE_REFUSE_OLDER));
        if (verdict == WIRE_REFUSE_BEHIND)
            wire_seen_forgive(self->seen, 7);
        self->connected = verdict == WIRE_ADMIT ? twin : self->connected;
    }
    if (self->connected == NULL)
        return;
    self->connected->hello.log_end = self->commit;
    wire_seen_holds(self->seen, 7, self->commit);
}

static void copies_that_boot_at_random_do_no_lasting_harm(void **state)
{
    for (unsigned seed = 1; seed <= 500; seed++) {
        unsigned random = seed;
        struct twins self = {
            .seen = *state, .twins = {{hello_of("a", 1, 1), true}, {make_copy(1, 2)}}, .commit = 1};
        *self.seen = (struct wire_seen){0};
        for (unsigned second = 0; second < 300; second++) {
            pass_second(&self);
            self.commit += rand_r(&random) % 8 == 0;
            const int draw = rand_r(&random) % 40;
            if (draw == 2 && !self.twins[1].runs) { /* a new snapshot */
                self.twins[1].hello.start_counter = self.twins[0].hello.start_counter;
                self.twins[1].hello.log_end = self.twins[0].hello.log_end;
            } else if (draw < 2) {
                switch_power(&self, &self.twins[draw]);
            }
        }
        for (struct twin *twin = self.twins; twin < self.twins + 2; twin++)
            if (twin->runs != (twin == self.twins))
                switch_power(&self, twin);
        for (uint64_t end_ms = self.now_ms + WIRE_RIVAL_MS + 2000; self.now_ms < end_ms;)
            pass_second(&self);
        assert_ptr_equal(self.connected, self.twins);
    }
}

/* Goal: more ids than fit push out the one heard longest ago, and only that.
 * Method: a full table and one more; the first is new again, the second is still known. */
static void full_table_forgets_the_longest_silent(void **state)
{
    struct wire_seen *seen = *state;
    struct wire_hello hello = hello_of("a", 5, 11);
    for (uint64_t i = 0; i < WIRE_SEEN_MAX; i++) {
        hello.node_id = 1000 + i;
        assert_int_equal(wire_seen_judge(seen, &hello, 0, 100 + i), WIRE_ADMIT);
    }
    hello.node_id = 5;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 5000), WIRE_ADMIT);
    hello.start_counter = 4;
    hello.nonce = 12;
    hello.node_id = 1001;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 5001), WIRE_REFUSE_OLDER);
    hello.node_id = 1000;
    assert_int_equal(wire_seen_judge(seen, &hello, 0, 5002), WIRE_ADMIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(later_starts_replace_earlier_ones, set_up, tear_down),
        cmocka_unit_test_setup_teardown(connected_member_is_never_displaced, set_up, tear_down),
        cmocka_unit_test_setup_teardown(restart_keeps_its_place_beside_a_copy, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refusal_ends_when_the_copy_is_gone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(older_copies_of_a_folder_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(copies_that_boot_at_random_do_no_lasting_harm, set_up, tear_down),
        cmocka_unit_test_setup_teardown(full_table_forgets_the_longest_silent, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
