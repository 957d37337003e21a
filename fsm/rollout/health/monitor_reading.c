#include "fsm/rollout/health/monitor_reading.h"

#include <stdio.h>
#include <string.h>

#include "base/levels.h"
#include "base/limits.h"

#define COUNTER(member, text)                                                                                \
    ROW(monitor_reading, member, FIELD_U64, .max = MONITOR_COUNT_MAX, .help = (text))
#define READING_ROWS                                                                                         \
    ROW(monitor_reading, host, FIELD_NAME, .required = true, .help = "as the plan knows it"),                \
        ROW(monitor_reading, process, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX,                   \
            .help = "another text after each start, such as its time"),                                      \
        COUNTER(seq, "rises with each reading; an older one is ignored"),                                    \
        COUNTER(errors, "since the process started"), COUNTER(requests, "likewise"),                         \
        ROW(monitor_reading, probe_ok, FIELD_BOOL, .required = true),                                        \
        ROW(monitor_reading, probe_reason, FIELD_TEXT, .max = NAME_BYTES_MAX, .help = "why it failed"),      \
        COUNTER(memory_mb, "resident"),                                                                      \
        ROW(monitor_reading, fd_used, FIELD_U64, .max = UINT32_MAX, .help = "open files"),                   \
        ROW(monitor_reading, fd_limit, FIELD_U64, .max = UINT32_MAX, .help = "0: not known"),                \
        COUNTER(exits, "unexpected ones, over all processes"),                                               \
        COUNTER(source_failures, "probe failures in a row, by the host's own count"),                        \
        ROW(monitor_reading, version, FIELD_TEXT, .max = NAME_BYTES_MAX, .omit_empty = true,                 \
            .help = "that runs; left out: the plan's"),                                                      \
        ROW(monitor_reading, counts, FIELD_BOOL, .omit_empty = true,                                         \
            .help = "requests are counted, so that none of them is no good sign"),                           \
        ROW(monitor_reading, slow, FIELD_U64, .max = MONITOR_COUNT_MAX, .omit_empty = true,                  \
            .help = "requests that took too long, since the process started"),                               \
        ROW(monitor_reading, unmeasured, FIELD_TEXT, .max = NAME_BYTES_MAX, .omit_empty = true,              \
            .help = "why its counters can't be read")

static const struct field reading_fields[] = {
    ROW(monitor_reading, plan_id, FIELD_NAME, .required = true),
    READING_ROWS,
};
const struct schema monitor_reading_schema =
    SCHEMA("monitor reading", struct monitor_reading, reading_fields);

#define FROM_AGENT(member, text)                                                                             \
    ROW(monitor_reading, member, FIELD_U64, .max = MONITOR_COUNT_MAX, .omit_empty = true, .help = (text))
#define WINDOW(member, text)                                                                                 \
    ROW_AS(monitor_reading, window.member, "window_" #member, FIELD_U64, .max = MONITOR_COUNT_MAX,           \
           .omit_empty = true, .level = LEVEL_8, .help = (text))
static const struct field heard_fields[] = {
    ROW(monitor_reading, artifact, FIELD_NAME, .required = true),
    READING_ROWS,
    COUNTER(age_ms, "since the other node heard it"),
    FROM_AGENT(counted_ms, "the time that its counters cover"),
    FROM_AGENT(refused, "requests that were answered with 4xx"),
    FROM_AGENT(timed, "requests whose duration is known"),
    FROM_AGENT(latency_ms, "the sum of those durations"),
    FROM_AGENT(cpu_ms, "of all its processes"),
    FROM_AGENT(counters_id, "differs if requests are counted in another way"),
    ROW(monitor_reading, is_sum, FIELD_BOOL, .omit_empty = true,
        .help = "it adds up the readers of flags or files, so no limit on memory applies"),
    ROW(monitor_reading, is_reversible, FIELD_BOOL, .omit_empty = true,
        .help = "it may be switched for a cross-check"),
    ROW(monitor_reading, has_recycled, FIELD_BOOL, .omit_empty = true,
        .help = "its last exit was a clean one"),
    ROW(monitor_reading, output, FIELD_TEXT, .max = MONITOR_OUTPUT_BYTES_MAX, .omit_empty = true,
        .help = "the last lines of a worker that is unhealthy or keeps exiting"),
    ROW(monitor_reading, definitions, FIELD_U64, .max = DEFINITIONS_MAX, .omit_empty = true,
        .level = ADDED_LATER, .help = "hashes of how its version defines each signal"),
    WINDOW(ms, "the length of its recent window; absent: the node measures one between readings"),
    WINDOW(errors, "in that window"),
    WINDOW(requests, "likewise"),
};
const struct schema monitor_heard_schema = SCHEMA("heard reading", struct monitor_reading, heard_fields);
static const struct field readings_fields[] = {
    ROW(monitor_readings, readings, FIELD_LIST,
        .count_offset = offsetof(struct monitor_readings, reading_count), .schema = &monitor_heard_schema,
        .omit_empty = true, .min = 1, .max = MONITOR_READINGS_MAX),
    ROW(monitor_readings, packed, FIELD_BLOB, .omit_empty = true, .max = MONITOR_PACKED_BYTES_MAX,
        .help = "instead of `readings`: this record as msgpack, which is much cheaper to read"),
};
const struct schema monitor_readings_schema =
    SCHEMA("monitor readings", struct monitor_readings, readings_fields);

bool monitor_reading_is_blank(const struct monitor_reading *self)
{
    return text_given(self->unmeasured) && (self->requests == 0 || self->counted_ms == 0);
}

struct monitor_counts monitor_reading_counts(const struct monitor_reading *self)
{
    return (struct monitor_counts){self->slow > self->errors ? self->slow : self->errors, self->requests};
}

uint64_t monitor_reading_process(const struct monitor_reading *self)
{
    return 1 + span_hash(span_text(self->process)) % UINT32_MAX;
}

struct rate_counts monitor_reading_totals(const struct monitor_reading *self)
{
    return (struct rate_counts){self->counted_ms, self->errors, self->requests};
}

struct usage monitor_reading_usage(const struct monitor_reading *self)
{
    return (struct usage){.ms = self->counted_ms,
                          .requests = self->requests,
                          .errors = self->errors,
                          .slow = self->slow,
                          .refused = self->refused,
                          .timed = self->timed,
                          .latency_ms = self->latency_ms,
                          .cpu_ms = self->cpu_ms,
                          .memory_mb = self->memory_mb,
                          .files = self->fd_used};
}

void monitor_base_take(struct monitor_base *self, const struct monitor_reading *reading)
{
    const bool keeps = monitor_reading_is_blank(reading) && strcmp(self->process, reading->process) == 0;
    self->seq = reading->seq;
    self->exits = reading->exits;
    if (keeps)
        return;
    snprintf(self->process, sizeof self->process, "%s", reading->process);
    self->errors = reading->errors;
    self->requests = reading->requests;
    self->slow = reading->slow;
}

static uint64_t since(uint64_t now, uint64_t before)
{
    return now >= before ? now - before : now;
}

struct monitor_sample monitor_reading_since(const struct monitor_reading *reading,
                                            const struct monitor_base *base)
{
    const bool same = strcmp(reading->process, base->process) == 0;
    return (struct monitor_sample){
        .errors = since(reading->errors, same ? base->errors : 0),
        .requests = since(reading->requests, same ? base->requests : 0),
        .slow = since(reading->slow, same ? base->slow : 0),
        .probe_ok = reading->probe_ok,
        .probe_reason = reading->probe_reason,
        .memory_mb = reading->is_sum ? 0 : reading->memory_mb,
        .fd_used = reading->fd_used,
        .fd_limit = reading->fd_limit,
        .exited = base->process[0] != '\0' && since(reading->exits, base->exits) > 0,
        .source_failures = reading->source_failures,
        .counts = reading->counts,
        .unmeasured = reading->unmeasured,
    };
}
