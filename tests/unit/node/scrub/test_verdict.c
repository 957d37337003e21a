/* Goal: only a majority of the voters condemns a state, and silence is no difference.
 * Method: one letter a member, which is its hash; lower case doesn't vote, and a dot is a voter without an answer. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/scrub/verdict.h"

/* @param copies  a bit for each member, the first one lowest */
static enum verdict judge_with_copies(const char *members, uint32_t copies)
{
    struct ballot ballots[NODES_MAX] = {{0}};
    uint64_t majority[NODES_MAX];
    uint32_t count = 0, majority_count = 0;
    for (; members[count] != '\0'; count++) {
        const unsigned char letter = (unsigned char)members[count];
        ballots[count] = (struct ballot){.node_id = count + 1,
                                         .votes = !islower(letter),
                                         .is_copy = copies >> count & 1,
                                         .has_hash = letter != '.',
                                         .hash = {(uint8_t)toupper(letter)}};
    }
    const enum verdict verdict = verdict_find(ballots, count, &ballots[0], majority, &majority_count);
    for (uint32_t i = 0; verdict == VERDICT_DIFFERS && i < majority_count; i++)
        assert_false(ballots_agree(&ballots[majority[i] - 1], &ballots[0]));
    return verdict;
}

static enum verdict judge_first(const char *members)
{
    return judge_with_copies(members, 0);
}

static void majority_decides(void **state)
{
    (void)state;
    assert_int_equal(judge_first("AAB"), VERDICT_AGREES);
    assert_int_equal(judge_first("BAA"), VERDICT_DIFFERS);
    assert_int_equal(judge_first("BBAAA"), VERDICT_DIFFERS);
    assert_int_equal(judge_first("ABC"), VERDICT_DISPUTED);
    assert_int_equal(judge_first("AABB"), VERDICT_DISPUTED);
}

static void silent_voters_count_for_nobody(void **state)
{
    (void)state;
    assert_int_equal(judge_first("A.."), VERDICT_OPEN);
    assert_int_equal(judge_first("AA..."), VERDICT_OPEN);
    assert_int_equal(judge_first("AAA.."), VERDICT_AGREES);
    assert_int_equal(judge_first("BAA.."), VERDICT_DISPUTED);
}

static void standbys_are_judged_and_judge_nobody(void **state)
{
    (void)state;
    assert_int_equal(judge_first("bAA."), VERDICT_DIFFERS);
    assert_int_equal(judge_first("BA.aa"), VERDICT_DISPUTED);
    assert_int_equal(judge_first("Abb"), VERDICT_AGREES);
}

static void copy_outvotes_no_other_state(void **state)
{
    (void)state;
    assert_int_equal(judge_with_copies("BAA", 4), VERDICT_DISPUTED);
    assert_int_equal(judge_with_copies("ABA", 4), VERDICT_DISPUTED);
    assert_int_equal(judge_with_copies("A.A", 1), VERDICT_UNOPPOSED);
    assert_int_equal(judge_with_copies("AAA", 3), VERDICT_AGREES);
    assert_int_equal(judge_with_copies("BAA", 1), VERDICT_DIFFERS);
    assert_int_equal(judge_with_copies("BAAAA", 2), VERDICT_DIFFERS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(copy_outvotes_no_other_state),
                                       cmocka_unit_test(majority_decides),
                                       cmocka_unit_test(silent_voters_count_for_nobody),
                                       cmocka_unit_test(standbys_are_judged_and_judge_nobody)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
