#include "agent/worker/counters.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "agent/install/fetch.h"
#include "agent/worker/series.h"
#include "base/amount.h"
#include "base/archive/regexp.h"
#include "base/archive/time_unit.h"
#include "base/clock.h"
#include "base/definitions.h"

#define METRICS_BYTES_MAX (4u * 1024u * 1024u)
#define MB                (1024u * 1024u)
#define COUNT_MAX         9e15 /* a double holds larger counts only roughly */
#define NAME_BYTES        (SELECTOR_BYTES_MAX + sizeof "_bucket")
#define LIST_BYTES (COUNTERS_MATCHED_BYTES - NAME_BYTES - 130) /* leaves room for the words around the list */
#define LIMIT_TOLERANCE 1e-9 /* computed bucket limits look like 0.7999999999999999 */

/* --- the series that match --- */

struct total {
    double sum;
    size_t count, listed;
    char list[LIST_BYTES];
};

static void add_series(void *context, const struct series *series)
{
    struct total *self = context;
    const size_t used = strlen(self->list);
    self->sum += series->value;
    self->count++;
    if (series->labels.bytes == 0 || used + 1 + series->labels.bytes >= sizeof self->list)
        return;
    snprintf(self->list + used, sizeof self->list - used, " %.*s", (int)series->labels.bytes,
             (const char *)series->labels.data);
    self->listed++;
}

static void describe_total(const struct total *total, const char *name, size_t existing,
                           char out[COUNTERS_MATCHED_BYTES])
{
    const size_t length = text_print(out, COUNTERS_MATCHED_BYTES, "%zu of %zu series of %s%s%s", total->count,
                                     existing, name, total->listed > 0 ? ":" : "", total->list);
    if (total->listed > 0 && total->listed < total->count)
        snprintf(out + length, COUNTERS_MATCHED_BYTES - length, " and %zu more",
                 total->count - total->listed);
    text_disarm(out);
}

static enum error_code convert_count(double count, const char *name, uint64_t *out, struct error *error)
{
    if (!(count < COUNT_MAX))
        return error_set(error, ERROR_INVALID, "%s is too large to be a count", name);
    *out = count > 0 ? (uint64_t)count : 0;
    return ERROR_OK;
}

/* --- counters --- */

static bool is_distribution(const char *type)
{
    return strcmp(type, "histogram") == 0 || strcmp(type, "summary") == 0;
}

/* Finds the type that the page declares for `name` without `suffix`. @return false if the name has no such suffix */
static bool find_family(const char *page, const char *name, const char *suffix, char family[NAME_BYTES],
                        char type[SERIES_TYPE_BYTES])
{
    const size_t length = strlen(name), cut = strlen(suffix);
    if (length <= cut || strcmp(name + length - cut, suffix) != 0)
        return false;
    snprintf(family, NAME_BYTES, "%.*s", (int)(length - cut), name);
    series_find_type(page, family, type);
    return true;
}

/* A counter without series is 0 only if the page declares it; otherwise its name may be misspelled. OpenMetrics declares
 * x_total as x, so series under the other spelling prove that the name is wrong. */
static bool is_declared(const char *page, const char *name, const char *own_type)
{
    char other[NAME_BYTES], type[SERIES_TYPE_BYTES];
    if (own_type[0] != '\0') {
        snprintf(other, sizeof other, "%s_total", name);
        return !series_exist(page, other);
    }
    if (find_family(page, name, "_total", other, type))
        return strcmp(type, "counter") == 0 && !series_exist(page, other);
    return find_family(page, name, "_count", other, type) && is_distribution(type);
}

static enum error_code sum_counter(const char *page, const struct selector *selector, uint64_t *out,
                                   char matched[COUNTERS_MATCHED_BYTES], struct error *error)
{
    const char *name = selector->name;
    char type[SERIES_TYPE_BYTES];
    struct total total = {0};
    size_t existing = 0;
    series_find_type(page, name, type);
    if (is_distribution(type))
        return error_set(error, ERROR_INVALID, "%.64s is a %s; add _count to its name", name, type);
    if (series_select(page, name, selector, add_series, &total, &existing, error) != ERROR_OK)
        return error->code;
    if (existing == 0 && !is_declared(page, name, type))
        return error_set(error, ERROR_INVALID, "no number for %s", name);
    describe_total(&total, name, existing, matched);
    return convert_count(total.sum, name, out, error);
}

/* --- histograms --- */

struct buckets {
    double slow_after;   /* in the histogram's unit */
    double limit;        /* the lowest bucket limit from there on */
    size_t count;        /* of all matching buckets */
    struct total within; /* the buckets with that limit */
    struct total all;    /* the buckets +Inf */
};

static void add_bucket(void *context, const struct series *series)
{
    struct buckets *self = context;
    self->count++;
    if (series->le >= INFINITY) {
        add_series(&self->all, series);
    } else if (series->le >= self->slow_after * (1 - LIMIT_TOLERANCE) && series->le <= self->limit) {
        if (series->le < self->limit)
            self->within = (struct total){0};
        self->limit = series->le;
        add_series(&self->within, series);
    }
}

/* @param is_assumed  neither the page nor the name states it */
static const struct time_unit *find_unit(const char *page, const char *name, bool *is_assumed)
{
    char declared[SERIES_TYPE_BYTES];
    series_find_unit(page, name, declared);
    const struct time_unit *unit = time_unit_find(declared, name);
    *is_assumed = unit == NULL;
    return unit != NULL ? unit : time_unit_assumed;
}

static enum error_code count_slow(const char *page, const struct selector *selector, uint64_t slow_after_ms,
                                  uint64_t *out, char matched[COUNTERS_MATCHED_BYTES], struct error *error)
{
    const char *name = selector->name;
    char bucket[NAME_BYTES], type[SERIES_TYPE_BYTES];
    bool is_assumed;
    const struct time_unit *unit = find_unit(page, name, &is_assumed);
    struct buckets buckets = {.slow_after = (double)slow_after_ms * unit->per_ms, .limit = INFINITY};
    size_t existing = 0;
    snprintf(bucket, sizeof bucket, "%s_bucket", name);
    series_find_type(page, name, type);
    if (series_select(page, bucket, selector, add_bucket, &buckets, &existing, error) != ERROR_OK)
        return error->code;
    if (existing == 0 && type[0] == '\0')
        return error_set(error, ERROR_INVALID, "no number for %s", bucket);
    if (existing == 0 && strcmp(type, "histogram") != 0)
        return error_set(error, ERROR_INVALID, "%.64s has the type %s; use a histogram", name, type);
    if (buckets.count > 0 && buckets.within.count == 0)
        return error_set(error, ERROR_INVALID, "slow_after is above the highest bucket of %s", name);
    if (buckets.within.count != buckets.all.count)
        return error_set(error, ERROR_INVALID, "only some series of %.48s have both the buckets %g and +Inf",
                         name, buckets.limit);
    describe_total(&buckets.within, bucket, existing, matched);
    (void)text_print(matched + strlen(matched), COUNTERS_MATCHED_BYTES - strlen(matched),
                     is_assumed ? "; it states no unit, so %s are assumed" : "; in %s", unit->name);
    return convert_count(buckets.all.sum - buckets.within.sum, name, out, error);
}

/* --- counts that the artifact needn't name; they are 0 if the page lacks them --- */

static uint64_t sum_optional(const char *page, const struct selector *selector, const char *suffix,
                             double factor)
{
    char name[NAME_BYTES];
    struct total total = {0};
    struct error error = {0};
    size_t existing = 0;
    snprintf(name, sizeof name, "%s%s", selector->name, suffix);
    const bool is_read =
        series_select(page, name, selector, add_series, &total, &existing, &error) == ERROR_OK;
    return is_read && total.sum * factor < COUNT_MAX ? (uint64_t)(total.sum * factor) : 0;
}

static void count_refused(const struct artifact_metrics *metrics, const char *page, struct worker_counts *out)
{
    struct selector selector;
    struct regexp *refusals = NULL;
    struct error error = {0};
    if (metrics->errors == NULL ||
        artifact_selector_init(metrics, COUNTER_ERRORS, &selector, &error) != ERROR_OK)
        return;
    struct matcher *status = selector_find_status(&selector);
    if (status != NULL && regexp_new("4..", &refusals, &error) == ERROR_OK) {
        regexp_free(status->regexp);
        *status = (struct matcher){.label = status->label, .value = "4..", .regexp = refusals};
        out->refused = sum_optional(page, &selector, "", 1);
    }
    selector_done(&selector);
}

static void sum_latency(const struct artifact_metrics *metrics, const char *page, struct worker_counts *out)
{
    struct selector selector;
    struct error error = {0};
    if (metrics->duration == NULL ||
        artifact_selector_init(metrics, COUNTER_DURATION, &selector, &error) != ERROR_OK)
        return;
    out->latency_ms =
        sum_optional(page, &selector, "_sum", 1 / find_unit(page, selector.name, &(bool){false})->per_ms);
    out->timed = out->latency_ms > 0 ? sum_optional(page, &selector, "_count", 1) : 0;
    selector_done(&selector);
}

/* --- the page --- */

static enum error_code measure_counter(const struct artifact_metrics *metrics, enum counter counter,
                                       const char *page, uint64_t *out, char matched[COUNTERS_MATCHED_BYTES],
                                       struct error *error)
{
    struct selector selector;
    if (artifact_counter(metrics, counter) == NULL)
        return ERROR_OK;
    if (artifact_selector_init(metrics, counter, &selector, error) != ERROR_OK)
        return error->code;
    const enum error_code code =
        counter == COUNTER_DURATION ? count_slow(page, &selector, metrics->slow_after_ms, out, matched, error)
                                    : sum_counter(page, &selector, out, matched, error);
    selector_done(&selector);
    return code;
}

/* Label values may come from requests, so any byte can occur. A NUL must not hide the rest of the page. */
static const char *clean_page(struct bytes *page)
{
    const bool only_returns = page->length > 0 && memchr(page->data, '\n', page->length) == NULL;
    for (size_t i = 0; i < page->length; i++) {
        if (page->data[i] == '\0')
            page->data[i] = '?';
        else if (page->data[i] == '\r' && only_returns)
            page->data[i] = '\n';
    }
    bytes_append(page, "", 1);
    if (page->overflow)
        return NULL;
    char *text = (char *)page->data;
    utf8_mend(text);
    return strncmp(text, "\xef\xbb\xbf", 3) == 0 ? text + 3 : text;
}

enum error_code counters_parse(const struct artifact_metrics *metrics, struct bytes *page,
                               struct worker_counts *out, struct matched_series *matched, struct error *error)
{
    uint64_t counts[COUNTERS] = {0};
    const char *text = clean_page(page);
    *matched = (struct matched_series){0};
    if (text == NULL)
        return error_set(error, ERROR_TOO_BIG, "the metrics page has more than %u MiB",
                         METRICS_BYTES_MAX / MB);
    for (enum counter i = 0; i < COUNTERS; i++)
        if (measure_counter(metrics, i, text, &counts[i], matched->text[i], error) != ERROR_OK)
            return error_prefix(error, "%s", artifact_counter_names[i]);
    *out = (struct worker_counts){.errors = counts[COUNTER_ERRORS],
                                  .requests = counts[COUNTER_REQUESTS],
                                  .slow = counts[COUNTER_DURATION]};
    count_refused(metrics, text, out);
    sum_latency(metrics, text, out);
    return ERROR_OK;
}

static enum error_code read_page(const struct artifact_metrics *metrics, struct worker_counts *out,
                                 struct matched_series *matched, struct error *error)
{
    char why[KEEPER_REASON_BYTES];
    SCOPED_BYTES(page, METRICS_BYTES_MAX);
    return fetch_metrics(metrics, &page, why) || page.overflow
               ? counters_parse(metrics, &page, out, matched, error)
               : error_set(error, ERROR_UNAVAILABLE, "%.60s: %s", metrics->url, why);
}

/* --- counters that keep falling --- */

/* If requests are spread evenly, as in Node's cluster mode, each process overtakes the others between two samples. Only readings in
 * quick succession show a fall then. Services may count those as requests, so they follow only a fall, and the 1st, 2nd, 4th... busy sample. */
#define FALLS_MAX       3u
#define CLOSE_SAMPLES   10u  /* falls that are further apart are restarts */
#define CALM_SAMPLES    150u /* without a fall, after which the counters are trusted again */
#define SUSPECT_SAMPLES 2u
#define READINGS_MAX    12u /* in a suspect sample */
#define SPOT_READINGS   5u
#define REACH_MIN       50u
#define READINGS_MS     250u

bool counters_keep_falling(const struct counter_falls *self)
{
    return self->count >= FALLS_MAX;
}

/* A page doesn't say which process has answered, so a reading continues the nearest earlier one. One with the same errors comes
 * first, or an outage that is over would count again. @return NULL: none is within reach */
static struct process_counts *find_predecessor(struct counter_falls *self,
                                               const struct worker_counts *reading, uint64_t reach)
{
    struct process_counts *best = NULL;
    uint64_t least = UINT64_MAX;
    for (struct process_counts *each = self->kept; each < self->kept + COUNTERS_KEPT_READINGS; each++) {
        if (each->requests == 0 || each->requests > reading->requests || each->errors > reading->errors)
            continue;
        const uint64_t requests = reading->requests - each->requests, errors = reading->errors - each->errors;
        const uint64_t distance = requests + (errors > 0 ? reach : 0);
        if (errors <= requests && requests <= reach && distance < least) {
            best = each;
            least = distance;
        }
    }
    return best;
}

static void add_to_total(struct counter_falls *self, const struct worker_counts *reading)
{
    const uint64_t reach = self->reach + REACH_MIN;
    struct process_counts *before = find_predecessor(self, reading, reach);
    const uint64_t step = reading->requests - (before != NULL ? before->requests : 0);
    self->reach = self->reach - self->reach / 32 + (step < reach ? step : reach) / 4;
    if (before != NULL) {
        self->total.requests += step;
        self->total.errors += reading->errors - before->errors;
        self->total.refused += amount_above(reading->refused, before->refused);
        *before = (struct process_counts){0};
    }
    self->kept[self->next_kept] =
        (struct process_counts){reading->requests, reading->errors, reading->refused};
    self->next_kept = (self->next_kept + 1) % COUNTERS_KEPT_READINGS;
}

void counters_note_falls(struct counter_falls *self, uint64_t began_ms, const struct worker_counts *readings,
                         size_t count)
{
    uint32_t falls = 0;
    if (self->began_ms != began_ms)
        *self = (struct counter_falls){
            .began_ms = began_ms, .suspect = counters_keep_falling(self) ? CLOSE_SAMPLES : self->suspect};
    self->busy += readings[0].requests > self->requests;
    for (size_t i = 0; i < count; i++) {
        falls += readings[i].requests < self->requests || readings[i].errors < self->errors;
        self->requests = readings[i].requests;
        self->errors = readings[i].errors;
        add_to_total(self, &readings[i]);
    }
    self->suspect -= self->suspect > 0;
    self->calm = falls > 0 ? 0 : self->calm + 1;
    if (falls > 0 && !counters_keep_falling(self)) {
        self->count += falls;
        self->suspect = self->count < FALLS_MAX ? self->suspect + SUSPECT_SAMPLES : 0;
    }
    if (self->calm >= (counters_keep_falling(self) ? CALM_SAMPLES : CLOSE_SAMPLES))
        self->count = 0;
    if (!counters_keep_falling(self))
        self->total = readings[count - 1];
}

size_t counters_count_wanted(const struct counter_falls *self, uint64_t began_ms,
                             const struct worker_counts *readings, size_t count)
{
    const bool is_new = self->began_ms != began_ms;
    const uint64_t before = is_new ? 0 : self->requests;
    const uint32_t busy = is_new ? 0 : self->busy;
    if (counters_keep_falling(self))
        return is_new ? READINGS_MAX : SPOT_READINGS;
    for (size_t i = 0; i < count; i++)
        if (self->suspect > 0 || readings[i].requests < (i > 0 ? readings[i - 1].requests : before))
            return READINGS_MAX;
    return readings[0].requests > before && (busy & (busy + 1)) == 0 ? SPOT_READINGS : 1;
}

enum error_code counters_read(const struct artifact_metrics *metrics, struct counter_falls *falls,
                              uint64_t began_ms, struct worker_counts *out, struct matched_series *matched,
                              struct error *error)
{
    struct worker_counts readings[READINGS_MAX] = {0};
    const uint64_t until_ms = clock_monotonic_ms() + READINGS_MS;
    size_t count = 0;
    do {
        if (read_page(metrics, &readings[count++], matched, error) != ERROR_OK)
            return error->code;
    } while (count < counters_count_wanted(falls, began_ms, readings, count) &&
             clock_monotonic_ms() < until_ms);
    counters_note_falls(falls, began_ms, readings, count);
    *out = falls->total;
    if (counters_keep_falling(falls))
        return error_set(error, ERROR_INVALID,
                         "its counters keep falling, as if each process counted alone; export their sum "
                         "(multiprocess mode, AggregatorRegistry)");
    return ERROR_OK;
}

/* --- definitions --- */

static uint64_t hash_counter(const struct artifact_metrics *metrics, enum counter counter, uint64_t part)
{
    struct selector selector;
    struct error error = {0};
    char text[2 * SELECTOR_BYTES_MAX];
    if (artifact_counter(metrics, counter) == NULL ||
        artifact_selector_init(metrics, counter, &selector, &error) != ERROR_OK)
        return 0;
    uint64_t hash = span_hash(span_text(selector.name));
    for (const struct matcher *each = selector.matchers; each < selector.matchers + selector.matcher_count;
         each++) {
        (void)text_print(text, sizeof text, "%s %d%d %s", each->label, each->negated, each->regexp != NULL,
                         each->value);
        hash += span_hash(span_text(text));
    }
    selector_done(&selector);
    return definitions_make_part(part, hash);
}

uint64_t counters_hash_definitions(const struct artifact_metrics *metrics)
{
    return hash_counter(metrics, COUNTER_REQUESTS, DEFINES_REQUESTS) |
           hash_counter(metrics, COUNTER_ERRORS, DEFINES_ERRORS) |
           hash_counter(metrics, COUNTER_DURATION, DEFINES_DURATION) |
           definitions_make_part(DEFINES_SLOW_AFTER, metrics->slow_after_ms);
}

/* --- the warm-up --- */

/* @return how much of a count's rise the new probes explain */
static uint64_t explain_rise(const struct early_probes *self, uint64_t now, uint64_t before)
{
    return amount_above(now, before) < self->unexplained ? amount_above(now, before) : self->unexplained;
}

void counters_drop_probes(struct early_probes *self, uint64_t began_ms, struct worker_counts *counts)
{
    if (self->began_ms != began_ms || counts->requests < self->seen.requests)
        *self = (struct early_probes){.began_ms = began_ms, .unexplained = self->unexplained};
    self->dropped.errors += explain_rise(self, counts->errors, self->seen.errors);
    self->dropped.refused += explain_rise(self, counts->refused, self->seen.refused);
    self->unexplained = 0;
    self->seen = (struct process_counts){counts->requests, counts->errors, counts->refused};
    counts->errors = amount_above(counts->errors, self->dropped.errors);
    counts->refused = amount_above(counts->refused, self->dropped.refused);
    counts->requests = amount_above(counts->requests, self->dropped.errors + self->dropped.refused);
}

void counters_warm(struct warm_up *self, const struct artifact_metrics *metrics, uint64_t began_ms,
                   uint64_t now_ms, struct worker_counts *counts)
{
    if (metrics->warm_up_ms == 0)
        return;
    if (self->began_ms != began_ms)
        *self = (struct warm_up){.began_ms = began_ms};
    if (!self->over) {
        self->before = *counts;
        self->over = now_ms >= began_ms + metrics->warm_up_ms;
    }
    if (counts->requests < self->before.requests) /* a service of the host has restarted */
        self->before = (struct worker_counts){0};
    *counts = (struct worker_counts){.errors = amount_above(counts->errors, self->before.errors),
                                     .requests = amount_above(counts->requests, self->before.requests),
                                     .slow = amount_above(counts->slow, self->before.slow),
                                     .refused = amount_above(counts->refused, self->before.refused),
                                     .timed = amount_above(counts->timed, self->before.timed),
                                     .latency_ms = amount_above(counts->latency_ms, self->before.latency_ms),
                                     .ms = amount_above(counts->ms, self->before.ms),
                                     .cpu_ms = amount_above(counts->cpu_ms, self->before.cpu_ms)};
}
