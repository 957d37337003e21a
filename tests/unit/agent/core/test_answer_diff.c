/* Goal: noise is ignored, every other difference is found, and the diff is bounded and safe to print.
 * Method: three outputs as texts; then all short outputs, against the rule itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/answer_diff.h"

static void expect_diff(const char *first, const char *second, const char *after, const char *text)
{
    const struct answer_diff diff = answer_diff_make(span_text(first), span_text(second), span_text(after));
    assert_string_equal(diff.text, text ? text : "");
    assert_int_equal(diff.verdict, !text   ? COMPARISON_UNMEASURED
                                   : *text ? COMPARISON_DIFFERENT
                                           : COMPARISON_SAME);
}

static void noise_excuses_exactly_one_line(void **state)
{
    (void)state;
    expect_diff("t1\na\n", "t2\na\n", "t3\na", "");
    expect_diff("t1\na\n", "t2\na\n", "t3\nb\n", "-2: a\n+2: b\n");
    expect_diff("t1\na\n", "t2\na\n", "t3\nerror\na\n", "+2: error\n");
    expect_diff("a\nt1\n", "a\nt2\n", "a\n", "-2: t1\n");
}

static void missing_and_extra_lines_shift_nothing(void **state)
{
    (void)state;
    expect_diff("a\nb\nc", "a\nb\nc", "b\nc", "-1: a\n");
    expect_diff("a\nb", "a\nb", "x\ny\na\nb\nz", "+1: x\n+2: y\n+5: z\n");
    expect_diff("a\nb", "a\nb", "", "-1: a\n-2: b\n");
}

static void no_stable_answer_is_unmeasured(void **state)
{
    (void)state;
    expect_diff("", "", "", NULL);
    expect_diff("t1\n \r\n", "t2\n \r\n", "t3\n \r\n", NULL);
    expect_diff("a\n", "a\nb\n", "a\n", NULL);
}

static void binary_answers_are_compared_whole_and_shown_safely(void **state)
{
    (void)state;
    const struct span old = span_of("a\0b", 3);
    const struct answer_diff diff = answer_diff_make(old, old, span_of("a\0\033\377", 4));
    assert_string_equal(diff.text, "-1: a?b\n+1: a???\n");
}

static void long_answers_are_cut_around_the_difference(void **state)
{
    static char old[100][500], new[100][500];
    (void)state;
    memset(old, 'x', sizeof old);
    memset(new, 'x', sizeof new);
    for (size_t i = 0; i < 100; i++) {
        old[i][499] = new[i][499] = '\n';
        new[i][300] = '!';
    }
    const struct answer_diff diff =
        answer_diff_make(span_of(old, sizeof old), span_of(old, sizeof old), span_of(new, sizeof new));
    assert_string_equal(diff.detail, "100 lines: 100 removed, 100 added, 0 ignored as noise");
    assert_non_null(strstr(diff.text, "x!x"));
    assert_string_equal(diff.text + strlen(diff.text) - 5, "\n...\n");
}

static void many_short_differences_are_cut_after_twenty_lines(void **state)
{
    static const char old[] = "a\na\na\na\na\na\na\na\na\na\na\n",
                      new[] = "b\nb\nb\nb\nb\nb\nb\nb\nb\nb\nb\n";
    (void)state;
    const struct answer_diff diff = answer_diff_make(span_text(old), span_text(old), span_text(new));
    assert_non_null(strstr(diff.text, "-10: "));
    assert_string_equal(strstr(diff.text, "-10: "), "-10: a\n+10: b\n...\n");
}

/* Both answers are in one buffer, so reading past the shorter one would find more equal bytes. */
static void truncated_line_is_shown_where_it_ends(void **state)
{
    char line[200], expected[200];
    (void)state;
    memset(line, 'x', sizeof line);
    const struct span whole = span_of(line, 150), part = span_of(line, 100);
    (void)text_print(expected, sizeof expected, "-1: ...%.90s\n+1: ...%.40s\n", line, line);
    assert_string_equal(answer_diff_make(whole, whole, part).text, expected);
    (void)text_print(expected, sizeof expected, "-1: ...%.40s\n+1: ...%.90s\n", line, line);
    assert_string_equal(answer_diff_make(part, part, whole).text, expected);
}

/** One line for each bit below the highest. */
static struct span spell_bits(unsigned bits, char out[16])
{
    size_t length = 0;
    for (; bits > 1; bits /= 2) {
        out[length++] = bits % 2 ? 'a' : 'b';
        out[length++] = '\n';
    }
    return span_of(out, length);
}

static void same_means_every_stable_line_in_its_place(void **state)
{
    char texts[3][16];
    (void)state;
    for (unsigned first = 16; first < 32; first++)
        for (unsigned noise = 0; noise < 15; noise++)
            for (unsigned after = 1; after < 128; after++) {
                const struct answer_diff diff =
                    answer_diff_make(spell_bits(first, texts[0]), spell_bits(first ^ noise, texts[1]),
                                     spell_bits(after, texts[2]));
                assert_int_equal(diff.verdict,
                                 (first | noise) == (after | noise) ? COMPARISON_SAME : COMPARISON_DIFFERENT);
            }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(noise_excuses_exactly_one_line),
        cmocka_unit_test(missing_and_extra_lines_shift_nothing),
        cmocka_unit_test(no_stable_answer_is_unmeasured),
        cmocka_unit_test(binary_answers_are_compared_whole_and_shown_safely),
        cmocka_unit_test(long_answers_are_cut_around_the_difference),
        cmocka_unit_test(many_short_differences_are_cut_after_twenty_lines),
        cmocka_unit_test(truncated_line_is_shown_where_it_ends),
        cmocka_unit_test(same_means_every_stable_line_in_its_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
