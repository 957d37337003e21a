/* Differences between flag files: they give the exact file or are refused, they are small, and nodes share them within bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/evaluation/flag_difference.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/snapshot.h"
#include "chaos/sim/random.h"
#include "node/flags/flag_history.h"

#define STEPS      150u
#define BEHIND_MAX 8u

static struct flag_history history;

static int forget_files(void **state)
{
    (void)state;
    flag_history_done(&history);
    return 0;
}

static json_t *make_flag(uint32_t number, json_t *value)
{
    return json_pack("{s:o, s:o, s:b}", "key", json_sprintf("f%u", number), "default", value, "safe", 0);
}

static json_t *make_flags(uint32_t count)
{
    json_t *flags = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(flags, make_flag(i, json_true()));
    return flags;
}

static struct flag_text *build_file(const json_t *flags)
{
    struct flag_snapshot *snapshot = flag_snapshot_new();
    json_t *copy = json_deep_copy(flags);
    flag_snapshot_sort(snapshot);
    struct flag_text *file = flag_text_all(copy, snapshot);
    flag_history_add(&history, file);
    flag_snapshot_release(snapshot);
    json_decref(copy);
    return file;
}

/* @return borrowed from the file */
static const struct flag_text *find_answer(struct flag_text *file, const char *base_tag)
{
    struct flag_text *text = flag_text_since(file, base_tag, flag_history_find(&history, base_tag));
    flag_text_release(text);
    return text;
}

/* Whatever is accepted must be the file. */
static bool leads_to(const struct flag_text *base, const struct flag_text *difference,
                     const struct flag_text *file)
{
    struct bytes result;
    json_t *parts = json_loads(difference->text, JSON_DISABLE_EOF_CHECK, NULL);
    const bool fits = flag_difference_apply(bytes_span(&base->plain), parts, file->tag, &result);
    assert_true(!fits || span_equal(bytes_span(&result), bytes_span(&file->plain)));
    bytes_done(&result);
    json_decref(parts);
    return fits;
}

static void change_at_random(json_t *flags, uint32_t number, struct random *random)
{
    static const char *const odd[] = {"\"", "\\", "},\"", "{[", "]}", "\xc3\xa4,\xf0\x9f\x98\x80", "\n", ""};
    const uint32_t last = (uint32_t)json_array_size(flags) - 1, kind = random_below(random, 4);
    const uint32_t place =
        random_chance(random, 40) ? last * random_below(random, 2) : random_below(random, last);
    json_t *value = json_sprintf("%u%s", number, odd[random_below(random, sizeof odd / sizeof odd[0])]);
    if (kind == 0)
        json_array_insert_new(flags, place + random_below(random, 2), make_flag(number, value));
    else
        json_object_set_new(json_array_get(flags, place), "default", value);
    if (kind == 1)
        json_array_remove(flags, place);
}

/* Flags come, change and go, often at the file's ends. Each difference is also tried on a wrong base. */
static void random_changes_give_small_and_exact_differences(void **state)
{
    const char *seed = getenv("AUTONOMY_SEED");
    struct random random = random_of(seed ? strtoull(seed, NULL, 10) : 0, 0);
    struct flag_text *files[STEPS];
    json_t *flags = make_flags(STEPS + 10);
    uint32_t refused = 0;
    (void)state;
    for (uint32_t i = 0; i < STEPS; i++) {
        change_at_random(flags, 1000 + i, &random);
        files[i] = build_file(flags);
        for (uint32_t behind = 0; behind <= i && behind <= BEHIND_MAX; behind++) {
            const struct flag_text *base = files[i - behind], *difference = find_answer(files[i], base->tag);
            assert_true(leads_to(base, difference, files[i]));
            assert_in_range(difference->bytes, 1, 100 + 400 * behind);
            assert_ptr_equal(find_answer(files[i], base->tag), difference);
            refused += !leads_to(files[random_below(&random, i)], difference, files[i]);
        }
    }
    assert_true(refused > STEPS);
    for (uint32_t i = 0; i < STEPS; i++)
        flag_text_release(files[i]);
    json_decref(flags);
}

static void insertion_into_a_long_list_is_small(void **state)
{
    json_t *list = json_array(), *flags = json_pack("[o]", make_flag(0, list));
    (void)state;
    for (uint32_t i = 0; i < 3000; i++)
        json_array_append_new(list, json_sprintf("company-%u", i));
    struct flag_text *base = build_file(flags);
    json_array_insert_new(list, 100, json_string("new"));
    struct flag_text *file = build_file(flags);
    assert_true(leads_to(base, find_answer(file, base->tag), file));
    assert_in_range(find_answer(file, base->tag)->bytes, 1, 1200);
    flag_text_release(base);
    flag_text_release(file);
    json_decref(flags);
}

static void host_gets_the_whole_file_past_each_bound(void **state)
{
    json_t *flags = make_flags(10);
    struct flag_text *files[FLAG_HISTORY_FILES_MAX + 1];
    (void)state;
    for (uint32_t i = 0; i <= FLAG_HISTORY_FILES_MAX; i++) {
        json_array_set_new(flags, 5,
                           make_flag(5, json_sprintf("%*u", i < FLAG_HISTORY_FILES_MAX ? 1 : 50000, i)));
        files[i] = build_file(flags);
    }
    struct flag_text *file = files[FLAG_HISTORY_FILES_MAX];
    assert_ptr_equal(find_answer(file, ""), file);
    assert_ptr_equal(find_answer(file, files[0]->tag), file);
    size_t bytes = 0;
    for (uint32_t i = 1; i < FLAG_HISTORY_FILES_MAX; i++)
        if (find_answer(file, files[i]->tag) != file)
            bytes += find_answer(file, files[i]->tag)->bytes;
    assert_in_range(bytes, FLAG_TEXT_DIFFERENCES_BYTES_MAX / 4, FLAG_TEXT_DIFFERENCES_BYTES_MAX);

    const size_t more = FLAG_HISTORY_BYTES_MAX - file->outline.length;
    memset(bytes_extend(&file->outline, more), 0, more);
    flag_history_add(&history, file);
    assert_int_equal(history.count, 1);
    for (uint32_t i = 0; i <= FLAG_HISTORY_FILES_MAX; i++)
        flag_text_release(files[i]);
    json_decref(flags);
}

static bool gives_abc(struct span base, const char *text)
{
    struct bytes result;
    json_t *parts = json_loads(text, 0, NULL);
    assert_non_null(parts);
    const bool fits = flag_difference_apply(
        base, parts, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad", &result);
    assert_in_range(result.length, 0, FLAG_FILE_BYTES_MAX);
    bytes_done(&result);
    json_decref(parts);
    return fits;
}

static void malformed_parts_are_refused(void **state)
{
    static const char *const malformed[] = {"{}",
                                            "[]",
                                            "[[0,3]]",
                                            "[[0,2],[2,1]]",
                                            "[[-1,3]]",
                                            "[[1,-1]]",
                                            "[[null,2],\"c\"]",
                                            "[[0,2,0],\"c\"]",
                                            "[\"abc\",7]",
                                            "[[1,9223372036854775807]]",
                                            "[\"abd\"]"};
    static char large[FLAG_FILE_BYTES_MAX];
    (void)state;
    assert_true(gives_abc(span_of("abc", 2), "[[0,2],\"c\"]"));
    for (size_t i = 0; i < sizeof malformed / sizeof malformed[0]; i++)
        assert_false(gives_abc(span_of("abc", 2), malformed[i]));
    assert_false(gives_abc(span_of(large, sizeof large), "[[0,8000000],[0,8000000]]"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(random_changes_give_small_and_exact_differences, forget_files),
        cmocka_unit_test_teardown(insertion_into_a_long_list_is_small, forget_files),
        cmocka_unit_test_teardown(host_gets_the_whole_file_past_each_bound, forget_files),
        cmocka_unit_test(malformed_parts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
