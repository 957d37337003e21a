/* What nodes write for hosts: whatever flags there are, agents read it, and what is killed is always there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/evaluation/flag_file.h"
#include "base/evaluation/snapshot.h"
#include "base/limits.h"
#include "fsm/flags/flag.h"
#include "node/flags/flag_text.h"

static bool is_killed(const void *context, const char *key)
{
    (void)context;
    return strncmp(key, "killed", 6) == 0;
}

struct texts {
    struct flag_text *all, *killed;
};

/* Those whose keys begin with "killed" are. */
static struct texts text_of(json_t *flags, const char *switch_name)
{
    struct flag_snapshot *snapshot = flag_snapshot_new();
    const json_t *flag;
    size_t i;
    json_array_foreach(flags, i, flag)
    {
        const struct flag_terms terms = {.key = json_string_value(json_object_get(flag, "key")),
                                         .safe = json_object_get(flag, "safe")};
        flag_snapshot_add(snapshot, &terms, (struct span){0});
    }
    flag_snapshot_sort(snapshot);
    flag_snapshot_cover(snapshot, switch_name, is_killed, NULL);
    const struct texts texts = {flag_text_all(flags, snapshot), flag_text_killed(snapshot, 0, 0)};
    flag_snapshot_release(snapshot);
    json_decref(flags);
    return texts;
}

static void add_flag(json_t *flags, const char *key, json_t *value)
{
    json_array_append_new(flags, json_pack("{s:s, s:O, s:O}", "key", key, "default", value, "safe", value));
}

/* As an agent does it: an answer's member, then the file in it. */
static json_t *read_part(const struct flag_text *part, size_t bytes_max)
{
    struct error error = {0};
    json_t *text = NULL, *file = NULL;
    if (json_parse(span_of(part->text, part->bytes - 1), &text, &error) != ERROR_OK)
        fail_msg("%s", error.message);
    assert_in_range(json_string_length(text), 1, bytes_max);
    if (json_parse(span_of(json_string_value(text), json_string_length(text)), &file, &error) != ERROR_OK)
        fail_msg("%s", error.message);
    json_decref(text);
    return file;
}

static json_t *read_all(struct texts texts)
{
    return read_part(texts.all, FLAG_FILE_BYTES_MAX);
}

static bool has(const json_t *file, const char *key)
{
    return json_object_get(json_object_get(file, "flags"), key) != NULL;
}

static json_t *nested(uint32_t depth)
{
    json_t *value = json_true();
    while (depth-- > 0)
        value = json_pack("[o]", value);
    return value;
}

/* Goal: agents read the file whatever values the state takes, and lack only those that are too deep for it.
 * Method: a flag with a value of each depth; the deepest one is under a kill switch, too. */
static void deep_flag_keeps_nothing_from_hosts(void **state)
{
    json_t *flags = json_array();
    char key[16];
    (void)state;
    for (uint32_t depth = 0; depth <= JSON_DEPTH_MAX; depth++) {
        json_t *value = nested(depth);
        snprintf(key, sizeof key, "deep-%u", depth);
        add_flag(flags, key, value);
        if (depth == JSON_DEPTH_MAX)
            add_flag(flags, "killed", value);
        json_decref(value);
    }
    const struct texts texts = text_of(flags, "stop");
    json_t *file = read_all(texts), *killed = read_part(texts.killed, FLAG_KILLED_BYTES_MAX);
    assert_true(has(file, "deep-28"));
    assert_false(has(file, "deep-29"));
    assert_int_equal(json_object_size(json_object_get(file, "flags")), 28 + 2);
    assert_string_equal(
        json_string_value(json_object_get(file, FLAG_FILE_LEFT_OUT)),
        "deep-29 is nested deeper than hosts can read; deep-30 is nested deeper than hosts can "
        "read; deep-31 is nested deeper than hosts can read; deep-32 is nested deeper than hosts "
        "can read");
    assert_true(has(file, "killed") && has(killed, "killed"));
    assert_int_equal(json_object_size(json_object_get(killed, "flags")), 1);
    json_decref(file);
    json_decref(killed);
    flag_text_release(texts.all);
    flag_text_release(texts.killed);
}

/* Goal: with more flags than hosts take, the largest are missing, and the file says so; what is killed never is.
 * Method: 9 MiB of flags, of which the largest is killed. */
static void too_many_flags_keep_nothing_from_hosts(void **state)
{
    json_t *flags = json_array(), *small = json_false();
    char key[16];
    static char content[300001];
    (void)state;
    add_flag(flags, "small", small);
    for (size_t i = 0; i < 30; i++) {
        memset(content, 'x', 300000);
        json_t *value = json_stringn(content, i < 2 ? 300000 : 150000);
        snprintf(key, sizeof key, i == 0 ? "killed" : "big-%02zu", i);
        add_flag(flags, key, value);
        json_decref(value);
    }
    add_flag(flags, "z-small", small);
    const struct texts texts = text_of(flags, "stop");
    json_t *file = read_all(texts);
    assert_true(has(file, "small") && has(file, "z-small") && has(file, "killed") && has(file, "big-02"));
    assert_false(has(file, "big-01"));
    const char *left_out = json_string_value(json_object_get(file, FLAG_FILE_LEFT_OUT));
    assert_non_null(left_out);
    assert_non_null(strstr(left_out, "big-01 is too large beside all others"));
    json_decref(file);
    flag_text_release(texts.all);
    flag_text_release(texts.killed);
}

/* Goal: what is killed stays small when everything is at its bounds.
 * Method: as many flags as there may be, all killed, with the longest names and large values. */
static void killed_flags_always_fit(void **state)
{
    json_t *flags = json_array();
    char key[NAME_BYTES_MAX + 1], switch_name[NAME_BYTES_MAX + 1] = "";
    char content[601] = "";
    (void)state;
    memset(switch_name, 's', NAME_BYTES_MAX);
    memset(content, '"', sizeof content - 1);
    json_t *value = json_string(content);
    for (uint32_t i = 0; i < FLAGS_MAX; i++) {
        memset(key, 'k', NAME_BYTES_MAX);
        snprintf(key, sizeof key, "killed-%04u", i);
        key[strlen(key)] = 'k';
        key[NAME_BYTES_MAX] = '\0';
        add_flag(flags, key, value);
    }
    const struct texts texts = text_of(flags, switch_name);
    json_t *killed = read_part(texts.killed, FLAG_KILLED_BYTES_MAX), *file = read_all(texts);
    assert_int_equal(json_object_size(json_object_get(killed, "flags")), FLAGS_MAX);
    assert_int_equal(json_object_size(json_object_get(file, "flags")), FLAGS_MAX);
    assert_null(json_object_get(file, FLAG_FILE_LEFT_OUT));
    json_decref(value);
    json_decref(killed);
    json_decref(file);
    flag_text_release(texts.all);
    flag_text_release(texts.killed);
}

static void without_kill_switches_nothing_goes_ahead(void **state)
{
    json_t *flags = json_array(), *value = json_true();
    (void)state;
    add_flag(flags, "f", value);
    const struct texts texts = text_of(flags, "stop");
    assert_true(texts.killed->is_empty);
    flag_text_release(texts.all);
    flag_text_release(texts.killed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deep_flag_keeps_nothing_from_hosts),
        cmocka_unit_test(too_many_flags_keep_nothing_from_hosts),
        cmocka_unit_test(killed_flags_always_fit),
        cmocka_unit_test(without_kill_switches_nothing_goes_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
