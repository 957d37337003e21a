/* What changes of the membership do to the quorum: order, refusals, force. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "node/requests/voters.h"

/** One letter a member, n1 first: V a voter in contact, v one that isn't, S and s standbys likewise. */
static struct voters members(const char *text)
{
    struct voters self = {0};
    for (; text[self.count]; self.count++) {
        char letter = text[self.count];
        self.rows[self.count].node_id = self.count + 1;
        self.rows[self.count].role = letter == 'V' || letter == 'v' ? MEMBER_VOTER : MEMBER_STANDBY;
        self.rows[self.count].reachable = letter == 'V' || letter == 'S';
        snprintf(self.rows[self.count].name, sizeof self.rows[0].name, "n%u", self.count + 1);
    }
    return self;
}

/** Plays a change to its end: "-n3 +n4" for a removal and a promotion, "*n2" for a demotion, "!" where one is
 * refused. */
static const char *play(const char *text, uint32_t kind, unsigned node, unsigned replacement, bool force)
{
    static char out[200];
    struct voters self = members(text);
    struct member_change change = {.kind = kind, .node_id = node, .replacement_id = replacement};
    struct error error = {0};
    size_t used = 0;
    out[0] = '\0';
    for (int i = 0; i < 4; i++) {
        struct voters_step step = voters_next(&self, &change);
        if (step.what == STEP_NONE)
            return out;
        used += (size_t)snprintf(out + used, sizeof out - used, "%s%c%s", used ? " " : "", " +*-"[step.what],
                                 step.name);
        if (voters_check(&self, &step, force, &error) != ERROR_OK) {
            snprintf(out + used, sizeof out - used, "!");
            return out;
        }
        voters_apply(&self, &step);
    }
    fail_msg("%s: no end: %s", text, out);
    return out;
}

/* Goal: a replacement takes the dead one out first and the living one last; what is done already is skipped.
 * Method: three and five voters, with the old one dead or alive, and each state that a crash may leave. */
static void replacement_keeps_the_quorum_as_strong_as_it_can_be(void **state)
{
    (void)state;
    assert_string_equal(play("VVvS", MEMBER_CHANGE_REPLACE, 3, 4, false), "-n3 +n4");
    assert_string_equal(play("VVVS", MEMBER_CHANGE_REPLACE, 3, 4, false), "+n4 -n3");
    assert_string_equal(play("VVvV", MEMBER_CHANGE_REPLACE, 3, 4, false), "-n3");
    assert_string_equal(play("VV", MEMBER_CHANGE_REPLACE, 3, 2, false), "");
    assert_string_equal(play("VVS", MEMBER_CHANGE_REPLACE, 9, 3, false), "+n3");
    assert_string_equal(play("VVVvvS", MEMBER_CHANGE_REPLACE, 4, 6, false), "-n4 +n6");
    assert_string_equal(play("VS", MEMBER_CHANGE_REPLACE, 1, 2, false), "+n2 -n1");
}

/* Goal: no change leaves the cluster without a voter or without a majority in contact, forced or not.
 * Method: the last voter, the living half of four, one of two. */
static void the_last_majority_stays(void **state)
{
    (void)state;
    for (int force = 0; force < 2; force++) {
        assert_string_equal(play("V", MEMBER_CHANGE_REMOVE, 1, 0, force), "-n1!");
        assert_string_equal(play("VS", MEMBER_CHANGE_DEMOTE, 1, 0, force), "*n1!");
        assert_string_equal(play("Vv", MEMBER_CHANGE_REMOVE, 1, 0, force), "-n1!");
        assert_string_equal(play("VVv", MEMBER_CHANGE_REMOVE, 1, 0, force), "-n1!");
        assert_string_equal(play("VVVvv", MEMBER_CHANGE_DEMOTE, 2, 0, force), "*n2!");
    }
}

/* Goal: while a voter is out of contact, a change that would leave nobody to spare needs force; taking out
 * the one that is missing doesn't, and neither does a change among healthy ones. Method: promotions,
 * demotions and removals at the edge of it. */
static void a_fragile_quorum_needs_force(void **state)
{
    (void)state;
    assert_string_equal(play("VVvS", MEMBER_CHANGE_PROMOTE, 4, 0, false), "+n4!");
    assert_string_equal(play("VVvS", MEMBER_CHANGE_PROMOTE, 4, 0, true), "+n4");
    assert_string_equal(play("VVvS", MEMBER_CHANGE_REPLACE, 2, 4, false), "+n4!");
    assert_string_equal(play("VVvS", MEMBER_CHANGE_REPLACE, 2, 4, true), "+n4 -n2");
    assert_string_equal(play("VVVVv", MEMBER_CHANGE_REMOVE, 1, 0, false), "-n1!");
    assert_string_equal(play("VVVVv", MEMBER_CHANGE_REMOVE, 1, 0, true), "-n1");
    assert_string_equal(play("VVVVv", MEMBER_CHANGE_REMOVE, 5, 0, false), "-n5");
    assert_string_equal(play("VVVvv", MEMBER_CHANGE_REMOVE, 5, 0, false), "-n5");
    assert_string_equal(play("VVVVvS", MEMBER_CHANGE_PROMOTE, 6, 0, false), "+n6");
    assert_string_equal(play("VVV", MEMBER_CHANGE_DEMOTE, 3, 0, false), "*n3");
    assert_string_equal(play("VS", MEMBER_CHANGE_PROMOTE, 2, 0, false), "+n2");
    assert_string_equal(play("VVvS", MEMBER_CHANGE_REMOVE, 4, 0, false), "-n4");
}

/* Goal: a refusal names who is missing and what to do. */
static void refusals_say_what_to_do(void **state)
{
    (void)state;
    struct error error = {0};
    struct voters self = members("VVvvS");
    struct voters_step step = {.what = STEP_PROMOTE, .node_id = 5, .name = "n5", .reachable = true};
    self.rows[2].reachable = true;
    assert_int_equal(voters_check(&self, &step, false, &error), ERROR_OK);
    self = members("VVvS");
    step.node_id = 4;
    assert_int_equal(voters_check(&self, &step, false, &error), ERROR_CONFLICT);
    assert_non_null(strstr(error.message, "n3 is unreachable"));
    assert_non_null(strstr(error.message, "replace it first"));
    step = (struct voters_step){.what = STEP_REMOVE, .node_id = 1, .name = "n1", .reachable = true};
    self = members("Vvv");
    assert_int_equal(voters_check(&self, &step, true, &error), ERROR_CONFLICT);
    assert_non_null(strstr(error.message, "start n2 and n3"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replacement_keeps_the_quorum_as_strong_as_it_can_be),
        cmocka_unit_test(the_last_majority_stays),
        cmocka_unit_test(a_fragile_quorum_needs_force),
        cmocka_unit_test(refusals_say_what_to_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
