/* Goal: counters are measured as Prometheus would select them, and what can't be measured is never 0.
 * Method: pages/ holds the same observations as written by Python's prometheus_client 0.16, in both formats, and by prom-client 15
 * for Node.js. Pages for rarer cases are written out here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/worker/counters.h"
#include "base/definitions.h"
#include "base/disk/file.h"

#define PAGES "tests/unit/agent/worker/pages/"

struct row {
    const char *selector;
    uint64_t slow_after_ms; /* 0: it selects a counter */
    const char *expected;   /* the count, or why it is unmeasured */
};

static struct matched_series matched;

static void expect(struct span text, const struct row *row)
{
    const bool timed = row->slow_after_ms > 0;
    const struct artifact_metrics metrics = {.errors = timed ? NULL : row->selector,
                                             .duration = timed ? row->selector : NULL,
                                             .slow_after_ms = row->slow_after_ms};
    struct worker_counts counts;
    struct error error = {0};
    struct bytes page;
    char count[24];
    const char *seen = count;
    bytes_init(&page, 0);
    bytes_append(&page, text.data, text.bytes);
    if (counters_parse(&metrics, &page, &counts, &matched, &error) == ERROR_OK)
        snprintf(count, sizeof count, "%" PRIu64, timed ? counts.slow : counts.errors);
    else
        seen = error.message + strlen(timed ? "duration: " : "errors: ");
    bytes_done(&page);
    if (strcmp(seen, row->expected) != 0)
        fail_msg("%s: \"%s\" instead of \"%s\"", row->selector, seen, row->expected);
}

static const struct row library_rows[] = {
    {"http_requests_total", 0, "1000077"},
    {"http_requests_total{code=\"500\"}", 0, "23"},
    {"http_requests_total{method=\"get\",code=\"500\"}", 0, "20"},
    {"http_requests_total{code=\"500\",method=\"get\"}", 0, "20"},
    {"http_requests_total{code!=\"200\"}", 0, "77"},
    {"http_requests_total{code=~\"5..\", code!=\"503\"}", 0, "23"},
    {"http_requests_total{code!~\"[24]..\"}", 0, "27"},
    {"http_requests_total{path=\"\"}", 0, "50"},
    {"http_requests_total{path=~\"/k.ln\"}", 0, "4"},
    {"http_requests_total{path='/a\"b\\\\c\\n,code=\"200\"}'}", 0, "3"},
    {"took_seconds_count{method=\"post\"}", 0, "2"},
    {"took_seconds", 100, "4"},
    {"took_seconds", 200, "3"},
    {"took_seconds", 10000, "1"},
    {"took_seconds{method=\"get\"}", 500, "1"},
    /* series that haven't appeared yet */
    {"http_requests_total{code=\"502\"}", 0, "0"},
    {"http_requests_total{code=~\"5\"}", 0, "0"},
    {"failures_total{kind=\"timeout\"}", 0, "0"},
    {"idle_seconds_count", 0, "0"},
    {"idle_seconds", 500, "0"},
    {"took_seconds{method=\"put\"}", 500, "0"},
    /* unmeasured */
    {"http_requests_total{status=\"500\"}", 0, "no series of http_requests_total has the label status"},
    {"http_requests_total{status!=\"200\"}", 0, "no series of http_requests_total has the label status"},
    {"http_requests_total{code=500}", 0, "expected a value in quotes at `500}`"},
    {"http_requests", 0, "no number for http_requests"},
    {"took_seconds", 0, "took_seconds is a histogram; add _count to its name"},
    {"summed_seconds", 0, "summed_seconds is a summary; add _count to its name"},
    {"summed_seconds", 500, "summed_seconds has the type summary; use a histogram"},
    {"took_seconds", 15000, "slow_after is above the highest bucket of took_seconds"},
    {"took_seconds{verb=\"get\"}", 500, "no series of took_seconds_bucket has the label verb"},
    {"took", 500, "no number for took_bucket"},
};

static void pages_of_client_libraries_are_measured_alike(void **state)
{
    static const char *const paths[] = {PAGES "python.txt", PAGES "python-openmetrics.txt", PAGES "node.txt"};
    (void)state;
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct bytes page;
        struct error error = {0};
        bytes_init(&page, 0);
        assert_int_equal(file_read(paths[i], &page, &error), ERROR_OK);
        for (size_t k = 0; k < sizeof library_rows / sizeof library_rows[0]; k++)
            expect(bytes_span(&page), &library_rows[k]);
        bytes_done(&page);
    }
}

static void unusual_pages_are_read_or_unmeasured(void **state)
{
    static const struct {
        const char *page;
        struct row row;
    } rows[] = {
        {"\xef\xbb\xbf"
         "m{a=\"1\",} 2.9 1700000000\r\n\tm { a = \"1\" }\t3\r\nm_more 7\nn{ 1",
         {"m{a=\"1\"}", 0, "5"}},
        {"m{a=\"\xff\"} 2 # {trace=\"x\"} 1\n", {"m{a=~\".\"}", 0, "2"}},
        {"m{a=\"1\"} 2\nm{a=\"2\"} NaN\n", {"m{a=\"1\"}", 0, "2"}},
        {"m{a=\"1\"} 2\nm{a=\"2\"} NaN\n", {"m", 0, "no number for m in line 2"}},
        {"# TYPE m counter\rm 4\r", {"m", 0, "4"}},
        {"m\n5\n", {"m", 0, "no number for m in line 1"}},
        {"m 1,5\n", {"m", 0, "no number for m in line 1"}},
        {"m -1\n", {"m", 0, "no number for m in line 1"}},
        {"m 1e17\n", {"m", 0, "m is too large to be a count"}},
        {"m{a=\"1\"} 2\nm{a=\"2", {"m", 0, "malformed labels in line 2, of m"}},
        {"# TYPE m counter\nm 2\n", {"m_total", 0, "no number for m_total"}},
        {"m{a=\"1\"} 7\n", {"m{error_type!=\"\"}", 0, "0"}},
        {"m{a=\"1\"} 7\n", {"m{error_type=\"\"}", 0, "7"}},
        {"m{a=\"1\"} 7\nm{a=\"1\",error_type=\"500\"} 2\n", {"m{error_type!=\"\"}", 0, "2"}},
        {"m{a=\"1\"} 7\n", {"m{error_typ!=\"\"}", 0, "no series of m has the label error_typ"}},
        {"m{a=\"1\"} 7\n", {"m{error_type!=\"\",b=\"1\"}", 0, "no series of m has the label b"}},
        {"m{a=\"1\"} 7\n", {"n{error_type!=\"\"}", 0, "no number for n"}},
        {"<html>", {"m", 0, "no number for m"}},
        {"m_bucket{le=\"0.7999999999999999\"} 1\nm_bucket{le=\"1\"} 3\nm_bucket{le=\"+Inf\"} 3\n",
         {"m", 800, "2"}},
        {"m_bucket{le=\"1\"} 3\n", {"m", 1000, "only some series of m have both the buckets 1 and +Inf"}},
    };
    static const char nul[] = "m{path=\"\0\",code=\"404\"} 1\nm{code=\"500\"} 2\n";
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        expect(span_text(rows[i].page), &rows[i].row);
    expect(span_of(nul, sizeof nul - 1), &(struct row){"m{code=\"500\"}", 0, "2"});
}

static void matched_series_are_listed_as_far_as_they_fit(void **state)
{
    struct bytes page;
    (void)state;
    bytes_init(&page, 0);
    for (int i = 100; i < 600; i++)
        bytes_printf(&page, "m{code=\"%d\"} 1\n", i);
    expect(bytes_span(&page), &(struct row){"m{code=~\"50[03]\"}", 0, "2"});
    assert_string_equal(matched.text[COUNTER_ERRORS], "2 of 500 series of m: {code=\"500\"} {code=\"503\"}");
    expect(bytes_span(&page), &(struct row){"m", 0, "500"});
    assert_non_null(strstr(matched.text[COUNTER_ERRORS], "{code=\"147\"} and 452 more"));
    bytes_done(&page);
}

static void cold_worker_counts_for_nobody(void **state)
{
    (void)state;
    const struct artifact_metrics warm = {.warm_up_ms = 1000};
    const uint64_t errors[] = {3, 9, 10, 12};
    struct warm_up warm_up = {0};
    for (uint64_t i = 0; i < 4; i++) {
        struct worker_counts counts = {.errors = errors[i], .requests = 100 * i};
        counters_warm(&warm_up, &warm, 5000, 5000 + 600 * i, &counts);
        assert_int_equal(counts.errors, i < 2 ? 0 : errors[i] - 10);
        assert_int_equal(counts.requests, i < 2 ? 0 : 100 * (i - 2));
    }
    struct worker_counts counts = {.errors = 4}; /* another one, which has been warm for long */
    counters_warm(&warm_up, &warm, 9000, 90000, &counts);
    assert_int_equal(counts.errors, 0);
}

static bool falls_after(struct counter_falls *falls, uint64_t began_ms, uint64_t requests)
{
    counters_note_falls(falls, began_ms, &(struct worker_counts){.requests = requests}, 1);
    return counters_keep_falling(falls);
}

static void restarts_are_measured_and_several_processes_are_not(void **state)
{
    (void)state;
    struct counter_falls falls = {0};
    for (uint64_t i = 0; i < 100; i++) /* a child that is recycled */
        assert_false(falls_after(&falls, 1, i % 12));
    for (uint64_t start = 2; start < 9; start++)
        assert_false(falls_after(&falls, start, 100 - start));
    for (uint64_t i = 0; i < 6; i++)
        assert_int_equal(falls_after(&falls, 9, i % 2 ? 50 + i : 70 + i), i == 5);
    for (uint64_t i = 1; i <= 150; i++)
        assert_int_equal(falls_after(&falls, 9, 100 + i), i < 150);
}

/* The processes answer in turn. @return the number of readings */
static size_t take_sample(struct counter_falls *falls, uint64_t requests, size_t processes)
{
    struct worker_counts readings[16] = {0};
    size_t count = 0;
    do {
        readings[count].requests = requests + count % processes;
        count++;
    } while (count < counters_count_wanted(falls, 1, readings, count));
    counters_note_falls(falls, 1, readings, count);
    return count;
}

static void first_busy_sample_shows_several_processes(void **state)
{
    (void)state;
    struct counter_falls several = {0}, one = {0};
    (void)take_sample(&several, 10, 3);
    assert_true(counters_keep_falling(&several));
    for (uint64_t i = 0; i < 16; i++)
        assert_int_equal(take_sample(&one, 10 * i, 1) > 1, i == 1 || i == 2 || i == 4 || i == 8);
    (void)take_sample(&one, 3, 1);
    assert_false(counters_keep_falling(&one));
}

/* Five processes share 100 requests in each sample, which has five readings. */
static struct worker_counts serve(struct counter_falls *falls, struct worker_counts processes[5],
                                  uint32_t samples, uint32_t failing)
{
    const struct worker_counts before = falls->total;
    uint64_t random = samples;
    for (uint32_t i = 0; i < 100 * samples; i++) {
        random = random * 48271 % INT32_MAX;
        struct worker_counts *process = &processes[random % 5];
        process->requests++;
        process->errors += i % 100 < failing;
        for (uint64_t j = 0, draw = random; i % 100 == 99 && j < 5; j++, draw /= 5)
            counters_note_falls(falls, 1, &processes[draw % 5], 1);
    }
    return (struct worker_counts){.errors = falls->total.errors - before.errors,
                                  .requests = falls->total.requests - before.requests};
}

static void estimate_follows_a_late_outage_and_its_end(void **state)
{
    (void)state;
    struct counter_falls falls = {0};
    struct worker_counts processes[5] = {0};
    assert_int_equal(serve(&falls, processes, 5000, 0).errors, 0);
    assert_true(counters_keep_falling(&falls));
    const struct worker_counts outage = serve(&falls, processes, 60, 90);
    assert_in_range(100 * outage.errors / outage.requests, 70, 95);
    (void)serve(&falls, processes, 30, 0);
    const struct worker_counts after = serve(&falls, processes, 1000, 0);
    assert_int_equal(after.errors, 0);
    assert_in_range(after.requests, 90000, 110000);
    const struct worker_counts steady = serve(&falls, processes, 2000, 5);
    assert_in_range(1000 * steady.errors / steady.requests, 40, 60);
}

static void definitions_differ_by_meaning_and_not_by_spelling(void **state)
{
    (void)state;
    struct artifact_metrics defined = {
        .requests = "r", .errors = "r{a=\"1\",b!=\"2\"}", .duration = "d", .slow_after_ms = 500};
    const uint64_t before = counters_hash_definitions(&defined);
    defined.errors = "r{b != '2', a = '1'}";
    assert_int_equal(counters_hash_definitions(&defined), before);
    defined.slow_after_ms = 250;
    assert_true((counters_hash_definitions(&defined) ^ before) & DEFINES_SLOW_RATE);
    assert_false((counters_hash_definitions(&defined) ^ before) & ~DEFINES_SLOW_AFTER);
    defined.errors = "r{a='1',b='2'}";
    assert_true((counters_hash_definitions(&defined) ^ before) & DEFINES_ERRORS);
}

/* Goal: `slow_after` and the mean latency mean the same in every unit. Method: of ten requests, two took over 500 ms, and all 4 s together. */
static void histogram_is_read_in_its_own_unit(void **state)
{
    static const struct {
        const char *name, *declared;
        double per_s;
        const char *said;
    } rows[] = {{"d", "ms", 1e3, "; in milliseconds"},
                {"d", "us", 1e6, "; in microseconds"},
                {"d_seconds", "milliseconds\r", 1e3, "; in milliseconds"},
                {"d_milliseconds", "", 1e3, "; in milliseconds"},
                {"d_ms", "1", 1e3, "; in milliseconds"},
                {"d_nanoseconds_histogram", "", 1e9, "; in nanoseconds"},
                {"ms_orders_seconds", "", 1, "; in seconds"},
                {"ms_us_east", "", 1, "; it states no unit, so seconds are assumed"}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *name = rows[i].name;
        const double per_s = rows[i].per_s;
        struct worker_counts counts;
        struct bytes page;
        bytes_init(&page, 0);
        bytes_printf(&page, "# UNIT other_%s ns\n# UNIT %s %s\n%s_sum %f\n%s_count 10\n", name, name,
                     rows[i].declared, name, 4 * per_s, name);
        bytes_printf(&page, "%s_bucket{le=\"%g\"} 1\n%s_bucket{le=\"%g\"} 8\n%s_bucket{le=\"+Inf\"} 10\n",
                     name, 0.005 * per_s, name, 0.5 * per_s, name);
        assert_int_equal(counters_parse(&(struct artifact_metrics){.duration = name, .slow_after_ms = 500},
                                        &page, &counts, &matched, &(struct error){0}),
                         ERROR_OK);
        assert_int_equal(counts.slow, 2);
        assert_in_range(counts.latency_ms, 3999, 4000);
        assert_non_null(strstr(matched.text[COUNTER_DURATION], rows[i].said));
        bytes_done(&page);
    }
}

/* Goal: early probes excuse no more errors than there were probes, and none that come later. */
static void early_probes_excuse_only_themselves(void **state)
{
    static const struct {
        uint64_t began_ms, probes, requests, errors, requests_left, errors_left;
    } rows[] = {{1, 8, 9, 8, 1, 0},
                {1, 0, 30, 13, 22, 5},
                {2, 8, 0, 0, 0, 0},
                {2, 0, 9, 9, 9, 9},
                {3, 2, 50, 20, 48, 18}};
    struct early_probes probes = {0};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct worker_counts counts = {.requests = rows[i].requests, .errors = rows[i].errors};
        probes.unexplained += rows[i].probes;
        counters_drop_probes(&probes, rows[i].began_ms, &counts);
        assert_int_equal(counts.requests, rows[i].requests_left);
        assert_int_equal(counts.errors, rows[i].errors_left);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pages_of_client_libraries_are_measured_alike),
                                       cmocka_unit_test(unusual_pages_are_read_or_unmeasured),
                                       cmocka_unit_test(matched_series_are_listed_as_far_as_they_fit),
                                       cmocka_unit_test(first_busy_sample_shows_several_processes),
                                       cmocka_unit_test(restarts_are_measured_and_several_processes_are_not),
                                       cmocka_unit_test(estimate_follows_a_late_outage_and_its_end),
                                       cmocka_unit_test(definitions_differ_by_meaning_and_not_by_spelling),
                                       cmocka_unit_test(histogram_is_read_in_its_own_unit),
                                       cmocka_unit_test(early_probes_excuse_only_themselves),
                                       cmocka_unit_test(cold_worker_counts_for_nobody)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
