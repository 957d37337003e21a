#include "node/monitor/readings.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "fsm/attention/serving.h"
#include "fsm/rollout/health/release_score.h"

#define BUCKETS    16384u /* a power of 2 */
#define LOOP_EXITS 3u
#define QUIET_MS   60000u

struct readings {
    struct kept_reading *buckets[BUCKETS];
    uint32_t count;
    uint32_t first;      /* the bucket that is visited first */
    uint64_t refused_ms; /* when there was no room last; 0: there always was */
};

static uint32_t bucket_of(const char *host, const char *artifact)
{
    return (uint32_t)(span_hash(span_text(host)) + 31 * span_hash(span_text(artifact))) & (BUCKETS - 1);
}

struct readings *readings_open(void)
{
    return memory_zero(1, sizeof(struct readings));
}

void readings_close(struct readings *self)
{
    for (uint32_t i = 0; self && i < BUCKETS; i++)
        for (struct kept_reading *next, *kept = self->buckets[i]; kept; kept = next) {
            next = kept->next;
            free(kept);
        }
    free(self);
}

uint32_t readings_count(const struct readings *self)
{
    return self->count;
}

struct kept_reading *readings_find(struct readings *self, const char *host, const char *artifact)
{
    struct kept_reading *kept = self->buckets[bucket_of(host, artifact)];
    while (kept && (strcmp(kept->host, host) != 0 || strcmp(kept->artifact, artifact) != 0))
        kept = kept->next;
    return kept;
}

static const char *copy_text(char *out, size_t out_bytes, const char *text)
{
    text = text != NULL ? text : "";
    const size_t length = strnlen(text, out_bytes - 1);
    out[length] = '\0';
    return memcpy(out, text, length);
}

static const char *copy(char out[NAME_BYTES_MAX + 1], const char *text)
{
    return copy_text(out, NAME_BYTES_MAX + 1, text);
}

static bool is_outage(struct rate_counts window)
{
    return release_has_got_worse((struct monitor_counts){window.errors, window.requests},
                                 (struct monitor_counts){0});
}

/* Call it before the reading is kept. What was counted across a long gap may be long over. The totals of a sum have no one
 * start. While counters can't be read, only a bad rate remains, since that is no recovery. */
static void measure_window(struct kept_reading *kept, const struct monitor_reading *reading, uint64_t now_ms)
{
    struct rate_counts totals = monitor_reading_totals(reading);
    const bool is_other = strcmp(kept->process, reading->process) != 0 ||
                          (reading->version != NULL && strcmp(kept->version, reading->version) != 0);
    if (now_ms > kept->heard_ms + QUIET_MS || (is_other && reading->is_sum))
        kept->meter = (struct rate_meter){0};
    totals.ms = reading->is_sum ? 0 : totals.ms;
    if (!monitor_reading_is_blank(reading))
        kept->window = rate_measure(&kept->meter, monitor_reading_process(reading), totals, now_ms);
    else if (is_other)
        kept->window = (struct rate_counts){0};
    if (reading->window.ms != 0)
        kept->window = reading->window;
    if (text_given(reading->unmeasured) && !is_outage(kept->window))
        kept->window = (struct rate_counts){0};
}

/* A changed flag makes agents report, so errors that were dated by their report would make a suspect of the flag that ended them.
 * With steady traffic they have taken their share of the time since the last reading. Half of that allows for uneven traffic. */
static uint64_t date_errors(const struct kept_reading *last, const struct monitor_reading *reading,
                            uint64_t now_ms)
{
    const struct usage before = monitor_reading_usage(&last->reading), total = monitor_reading_usage(reading);
    if (strcmp(last->process, reading->process) != 0 || usage_was_reset(&total, &before) ||
        now_ms < last->heard_ms)
        return now_ms;
    const struct usage news = usage_since(&total, &before);
    return now_ms - (now_ms - last->heard_ms) *
                        release_rate_bps((struct monitor_counts){news.errors, news.requests}) / MONITOR_BPS /
                        2;
}

/* Some services always fail a few requests, so trouble begins again when it turns severe. */
static void note_trouble(struct kept_reading *kept, uint64_t errors_ms, uint64_t now_ms)
{
    struct worker_trouble *trouble = &kept->trouble;
    const struct monitor_counts none = {0}, counts = {kept->window.errors, kept->window.requests};
    const bool is_down = !kept->reading.probe_ok, is_severe = is_down || is_outage(kept->window);
    if (!is_severe && now_ms > trouble->seen_ms + QUIET_MS)
        *trouble = (struct worker_trouble){0};
    if (!is_severe && (trouble->is_severe ||
                       release_rate_worker(counts, none, release_limit_bps(none)) == ERRORS_ACCEPTABLE))
        return;
    if (trouble->began_ms == 0 || is_severe != trouble->is_severe) {
        const bool outlasts_switch = trouble->began_ms == 0 && trouble->seen_ms != 0 && !is_down;
        trouble->began_ms = is_down ? now_ms : errors_ms;
        trouble->is_undated = !kept->was_measured || outlasts_switch;
    }
    trouble->is_severe = is_severe;
    trouble->seen_ms = now_ms;
    trouble->down_ms = is_down ? now_ms : trouble->down_ms;
}

/* Call it before the reading is kept. */
static void note_loop(struct kept_reading *kept, const struct monitor_reading *reading, uint64_t now_ms)
{
    struct crash_loop *loop = &kept->loop;
    /* A thawed node passes on old readings, and a host may have reported elsewhere meanwhile. */
    const bool has_gap = reading->seq < kept->reading.seq || now_ms >= kept->heard_ms + QUIET_MS;
    if (has_gap || (loop->up_ms != 0 && now_ms >= loop->up_ms + QUIET_MS))
        *loop = (struct crash_loop){0};
    if (has_gap || reading->version == NULL || kept->version[0] == '\0')
        return;
    const bool is_recounted =
        strcmp(kept->version, reading->version) != 0 || reading->exits < kept->reading.exits;
    const uint64_t exits =
        reading->has_recycled ? 0 : reading->exits - (is_recounted ? 0 : kept->reading.exits);
    if (exits > 0 && strcmp(loop->versions[0], reading->version) != 0) {
        (void)copy(loop->versions[1], loop->versions[0]);
        (void)copy(loop->versions[0], reading->version);
    }
    if (exits > 0) {
        loop->began_ms = loop->exits == 0 ? now_ms : loop->began_ms;
        loop->ran_ms = loop->up_ms != 0 ? now_ms - loop->up_ms : 0;
        loop->exits += exits;
    }
    if (exits > 0 || is_recounted || loop->up_ms == 0)
        loop->up_ms = reading->probe_ok ? now_ms : 0;
}

bool readings_is_looping(const struct kept_reading *kept, uint64_t now_ms)
{
    const struct crash_loop *loop = &kept->loop;
    const uint64_t run_ms = loop->up_ms != 0 ? now_ms - loop->up_ms : 0;
    return loop->exits >= LOOP_EXITS && loop->exits > kept->reading.exits &&
           now_ms < kept->heard_ms + QUIET_MS && run_ms < QUIET_MS &&
           (run_ms < SERVING_RECOVERY_MS || run_ms < 2 * loop->ran_ms) &&
           (strcmp(kept->version, loop->versions[0]) == 0 || strcmp(kept->version, loop->versions[1]) == 0);
}

static void keep(struct kept_reading *kept, const struct monitor_reading *reading, uint64_t now_ms)
{
    const uint64_t errors_ms = date_errors(kept, reading, now_ms);
    note_loop(kept, reading, now_ms);
    measure_window(kept, reading, now_ms);
    const bool was_failing = kept->trouble.is_severe && kept->trouble.down_ms == 0;
    if (reading->version != NULL && strcmp(kept->version, reading->version) != 0)
        kept->trouble = (struct worker_trouble){.seen_ms = was_failing ? kept->trouble.seen_ms : 0};
    if (strcmp(kept->process, reading->process) != 0)
        kept->former_process = span_hash(span_text(kept->process));
    kept->reading = *reading;
    kept->reading.plan_id = NULL;
    kept->reading.host = copy(kept->host, reading->host);
    kept->reading.artifact = copy(kept->artifact, reading->artifact);
    kept->reading.process = copy(kept->process, reading->process);
    kept->reading.probe_reason = copy(kept->probe_reason, reading->probe_reason);
    kept->reading.version = copy(kept->version, reading->version);
    kept->reading.unmeasured = copy(kept->unmeasured, reading->unmeasured);
    (void)copy_text(kept->output, sizeof kept->output, reading->output);
    kept->reading.output = reading->output ? kept->output : NULL;
    kept->heard_ms = now_ms;
    kept->news = true;
    past_add(&kept->past, reading, now_ms);
    note_trouble(kept, errors_ms, now_ms);
    kept->was_measured |= reading->errors == 0 || reading->seq <= 1 || kept->window.requests > 0;
}

bool readings_overflow(const struct readings *self, uint64_t now_ms)
{
    return self->refused_ms != 0 && now_ms < self->refused_ms + READINGS_KEEP_MS;
}

/* An agent names a process by its start time. Other reporters give no version, and may use any name. */
static bool is_former_process(const struct kept_reading *kept, const struct monitor_reading *reading)
{
    return kept->former_process == span_hash(span_text(reading->process)) ||
           (text_given(reading->version) && strlen(reading->process) == strlen(kept->process) &&
            strcmp(reading->process, kept->process) < 0);
}

/* A node that was frozen passes on old readings as new ones, and after an election every node passes on all that it has. */
static bool is_overtaken(const struct kept_reading *kept, const struct monitor_reading *reading,
                         uint64_t heard_ms)
{
    const bool is_known = strcmp(kept->process, reading->process) == 0 ||
                          (is_former_process(kept, reading) && heard_ms < kept->heard_ms + QUIET_MS);
    return is_known ? reading->seq <= kept->reading.seq : heard_ms < kept->heard_ms;
}

bool readings_hear(struct readings *self, const struct monitor_reading *reading, bool from_zero, bool beside,
                   uint64_t now_ms)
{
    struct kept_reading *kept = readings_find(self, reading->host, reading->artifact);
    if (kept) {
        if (is_overtaken(kept, reading, now_ms))
            return false;
        keep(kept, reading, now_ms);
        return true;
    }
    if (beside && self->count >= READINGS_MAX / 2)
        return false;
    if (self->count >= READINGS_MAX) {
        self->refused_ms = now_ms;
        return false;
    }
    kept = memory_zero(1, sizeof *kept);
    keep(kept, reading, now_ms);
    if (!from_zero)
        monitor_base_take(&kept->own.base, reading);
    struct kept_reading **bucket = &self->buckets[bucket_of(reading->host, reading->artifact)];
    kept->next = *bucket;
    *bucket = kept;
    self->count++;
    return true;
}

void readings_each(struct readings *self, readings_visit_fn *visit, void *context)
{
    const uint32_t first = self->first;
    for (uint32_t i = 0; i < BUCKETS; i++) {
        const uint32_t bucket = (first + i) & (BUCKETS - 1);
        for (struct kept_reading *kept = self->buckets[bucket]; kept; kept = kept->next)
            if (!visit(context, kept)) {
                self->first = bucket;
                return;
            }
    }
}

void readings_expire(struct readings *self, uint64_t now_ms)
{
    for (uint32_t i = 0; i < BUCKETS; i++)
        for (struct kept_reading **at = &self->buckets[i]; *at;) {
            struct kept_reading *kept = *at;
            if (now_ms < kept->heard_ms + READINGS_KEEP_MS) {
                at = &kept->next;
                continue;
            }
            *at = kept->next;
            free(kept);
            self->count--;
        }
}
