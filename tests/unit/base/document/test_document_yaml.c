/* The core schema of YAML 1.2, anchors and merge keys, and the bounds of what aliases expand to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/document/document.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))

struct release {
    const char *version;
    uint64_t count;
};
static const struct field release_fields[] = {ROW(release, version, FIELD_TEXT, .max = 64),
                                              ROW(release, count, FIELD_U64, .max = 100)};
static const struct schema release_schema = SCHEMA("release", struct release, release_fields);

static void assert_reads(const struct schema *schema, const char *yaml, const char *json)
{
    struct document document;
    struct error error = {0};
    if (document_parse("f", yaml, strlen(yaml), schema, &document, &error) != ERROR_OK)
        fail_msg("%s: %s", yaml, error.message);
    char *text = json_dumps(document.json, JSON_COMPACT | JSON_SORT_KEYS);
    document_done(&document);
    assert_string_equal(text, json);
    free(text);
}

static void assert_refused(struct span yaml, const char *says)
{
    struct document document;
    struct error error = {0};
    assert_int_not_equal(document_parse("f", yaml.data, yaml.bytes, &document_any, &document, &error),
                         ERROR_OK);
    if (strstr(error.message, says) == NULL)
        fail_msg("\"%s\" is not in: %s", says, error.message);
}

static void plain_scalars_follow_the_core_schema(void **state)
{
    (void)state;
    assert_reads(&document_any, "[True, FALSE, Null, .5, -.25, +5, 0x1F, 0o17, 5., +1e3]",
                 "[true,false,null,0.5,-0.25,5,31,15,5.0,1000.0]");
    assert_reads(
        &document_any,
        "[on, no, tRue, 'True', 007, 0x, 0o8, +-5, 1_000, 1:30, ., +, e5, 1e, inf, 0x52908400098527886E]",
        "[\"on\",\"no\",\"tRue\",\"True\",\"007\",\"0x\",\"0o8\",\"+-5\",\"1_000\",\"1:30\",\".\",\"+\","
        "\"e5\",\"1e\",\"inf\",\"0x52908400098527886E\"]");
    assert_reads(&document_any, "[9223372036854775808]", "[9.2233720368547758e18]");
    assert_refused(span_text("a: -.inf"), "f:1:4: JSON has no such number");
    assert_refused(span_text("a: .NaN"), "f:1:4: JSON has no such number");
}

/* Goal: the table decides, also for an alias: by the place where it is used. */
static void texts_of_a_table_stay_texts(void **state)
{
    (void)state;
    assert_reads(&release_schema, "version: 1.10", "{\"version\":\"1.10\"}");
    assert_reads(&release_schema, "version: True\ncount: +5", "{\"count\":5,\"version\":\"True\"}");
    assert_reads(&release_schema, "count: &n 0x1F\nversion: *n", "{\"count\":31,\"version\":\"0x1F\"}");
    assert_reads(&release_schema, "x-usual: &u {Version: 1.10, count: 1}\n<<: *u\ncount: 2",
                 "{\"count\":2,\"version\":\"1.10\"}");
}

static void aliases_and_merges_are_copies(void **state)
{
    static const struct {
        const char *yaml, *json;
    } rows[] = {
        {"a: &x [1]\nb: *x", "{\"a\":[1],\"b\":[1]}"},
        {"[&x 1, *x, &x 2, *x]", "[1,1,2,2]"},
        {"&k a: 1\nb: {*k : 2}", "{\"a\":1,\"b\":{\"a\":2}}"},
        {"[&p {a: 1, b: 1}, {b: 2, <<: *p}]", "[{\"a\":1,\"b\":1},{\"a\":1,\"b\":2}]"},
        {"x-all: [&p {a: 1}, &q {a: 2, b: 2}, &r {<<: [*p, *q]}]\nc: {<<: *r}", "{\"c\":{\"a\":1,\"b\":2}}"},
        {"x-forwarded-for: a\n'<<': 1", "{\"<<\":1,\"x-forwarded-for\":\"a\"}"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_reads(&document_any, rows[i].yaml, rows[i].json);
}

/* Goal: a small file can't stand for a large one.
 * Method: each line uses the one before it, so that values, depth or merges pile up; one long text many times. */
static void expansion_is_bounded(void **state)
{
    static const struct {
        const char *before, *between, *after, *says;
    } rows[] = {{"[", ", ", "]", "more than 65536 values"},
                {"{<<: [", ", ", "]}", "more than 65536 values"},
                {"[", NULL, "]", "nested deeper than 32"},
                {"{<<: ", NULL, "}", "nested deeper than 32"}};
    struct bytes text;
    (void)state;
    bytes_init(&text, 0);
    for (size_t i = 0; i < COUNT(rows); i++) {
        bytes_append_text(&text, "- &a0 {}\n");
        for (unsigned line = 0; line < 60; line++) {
            bytes_printf(&text, "- &a%u %s*a%u", line + 1, rows[i].before, line);
            if (rows[i].between != NULL)
                bytes_printf(&text, "%s*a%u", rows[i].between, line);
            bytes_printf(&text, "%s\n", rows[i].after);
        }
        assert_refused(bytes_span(&text), rows[i].says);
        bytes_clear(&text);
    }
    bytes_printf(&text, "- &long %0100000d\n", 1);
    for (unsigned line = 0; line < 30; line++)
        bytes_append_text(&text, "- *long\n");
    assert_refused(bytes_span(&text), "more than 2 MiB of text");
    bytes_done(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_scalars_follow_the_core_schema),
        cmocka_unit_test(texts_of_a_table_stay_texts),
        cmocka_unit_test(aliases_and_merges_are_copies),
        cmocka_unit_test(expansion_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
