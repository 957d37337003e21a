#include "node/monitor/gather.h"

#include <stdio.h>
#include <string.h>

#include "fsm/rollout/view/view.h"

#define NO_SAMPLE     "no_sample"
#define POLL_MS       45000u  /* every agent reports within this time */
#define LATELY_MS     10000u  /* the least time by which an old host is judged */
#define COMMON_MS     600000u /* to which the counts of old hosts are scaled */
#define WITNESSES_MAX 16u     /* old hosts whose other workers are looked at */

struct walk {
    struct readings *readings;
    struct view *view;
    const struct monitor_task *task;
    uint64_t now_ms, settled_ms, time_ms, silence_ms;
    struct arena *arena;
    struct gathering out;
    uint64_t old_heard, old_sick;
    uint64_t witnesses, with_neighbours;
    uint32_t severity[MONITOR_WORST_MAX];
};

/* --- what a host has counted since the last check --- */

static bool is_same_process(const struct kept_reading *kept, const struct counted *counted)
{
    return strcmp(kept->process, counted->base.process) == 0;
}

static bool is_counted(const struct counted *counted, const struct monitor_task *task)
{
    return counted->watch == task->watch && strcmp(counted->plan_id, task->plan_id) == 0;
}

/* What its process counted before that belongs to nobody's check, unless the version began with this process. */
static void enter(const struct kept_reading *kept, struct counted *counted, const struct monitor_task *task)
{
    snprintf(counted->plan_id, sizeof counted->plan_id, "%s", task->plan_id);
    counted->watch = task->watch;
    counted->sent_number = 0;
    if (is_same_process(kept, counted))
        monitor_base_take(&counted->base, &kept->reading);
}

static struct monitor_sample count(const struct kept_reading *kept, struct counted *counted,
                                   const struct monitor_task *task)
{
    if (counted->sent_number != 0 && counted->sent_number != task->next_number)
        counted->base = counted->sent; /* the last check is applied: what it counted is behind */
    const struct monitor_sample sample = monitor_reading_since(&kept->reading, &counted->base);
    counted->sent = counted->base;
    monitor_base_take(&counted->sent, &kept->reading);
    counted->sent_number = task->next_number;
    return sample;
}

/* Moves its slow requests to a sum of their own, if the plan judges them apart from errors. */
static void split_slow(const struct walk *walk, struct monitor_sample *sample, uint64_t *sum)
{
    if (!walk->task->has_detail)
        return;
    *sum = usage_add(*sum, sample->slow);
    sample->requests = sample->slow > sample->requests ? sample->slow : sample->requests;
    sample->slow = 0;
}

/* The first host with counts speaks for its side of the comparison. */
static void note_definitions(const struct walk *walk, const struct kept_reading *kept, uint64_t *definitions)
{
    if (*definitions == 0 && walk->task->has_detail && kept->reading.requests > 0)
        *definitions = kept->reading.definitions;
}

static bool is_speaking(const struct walk *walk, const struct kept_reading *kept)
{
    return kept != NULL && walk->now_ms < kept->heard_ms + walk->silence_ms;
}

/* --- hosts on the new version --- */

/* Has it said something since it runs the version? */
static bool has_begun(const struct walk *walk, const struct kept_reading *kept)
{
    const uint64_t since_ms = view_monitor_host_since(walk->view, walk->task->plan_id, kept->host);
    return since_ms != 0 && walk->time_ms >= since_ms &&
           walk->now_ms - kept->heard_ms <= walk->time_ms - since_ms;
}

/* Keeps the worst few in order, the first heard before others as bad. */
static void name_host(struct walk *walk, const char *host, uint32_t severity, const char *problem)
{
    struct monitor_check *sums = &walk->out.sums;
    size_t place = sums->worst_count;
    while (place > 0 && walk->severity[place - 1] < severity)
        place--;
    if (place >= MONITOR_WORST_MAX)
        return;
    const size_t last = sums->worst_count < MONITOR_WORST_MAX ? sums->worst_count++ : MONITOR_WORST_MAX - 1;
    memmove(&sums->worst[place + 1], &sums->worst[place], (last - place) * sizeof *sums->worst);
    memmove(&walk->severity[place + 1], &walk->severity[place], (last - place) * sizeof *walk->severity);
    sums->worst[place] = arena_printf(walk->arena, "%s: %s", host, problem);
    walk->severity[place] = severity;
}

/* Did it have the time to say something in this watch, and this node the time to hear it? */
static bool is_late(const struct walk *walk, const char *host)
{
    if (walk->now_ms < walk->settled_ms + walk->silence_ms)
        return false;
    const uint64_t since_ms = view_monitor_host_since(walk->view, walk->task->plan_id, host);
    return since_ms != 0 && walk->time_ms >= since_ms + walk->silence_ms &&
           walk->time_ms >= walk->task->began_ms + walk->silence_ms;
}

/* A reading names its version. Which settings it has, and whether it has restarted, only the plan knows. */
static enum monitor_side find_side(const struct walk *walk, const struct kept_reading *kept)
{
    return view_monitor_host_side(walk->view, walk->task->plan_id, kept->host);
}

/* It has left the version, or comes to it: what it counts is another's. */
static bool is_elsewhere(const struct walk *walk, const struct kept_reading *kept)
{
    const enum monitor_side side = find_side(walk, kept);
    if (walk->task->version == NULL || side == SIDE_OF_OTHER_PLAN)
        return side != SIDE_NEW;
    return kept->version[0] != '\0' && strcmp(kept->version, walk->task->version) != 0;
}

static bool add_host(void *context, const char *host)
{
    struct walk *walk = context;
    const struct monitor_task *task = walk->task;
    struct kept_reading *kept = readings_find(walk->readings, host, task->artifact);
    struct monitor_sample sample = {.probe_reason = NO_SAMPLE};
    char problem[MONITOR_PROBLEM_BYTES];
    const bool speaks = is_speaking(walk, kept);
    const bool was_heard = kept != NULL && is_counted(&kept->own, task);
    if (speaks && is_elsewhere(walk, kept))
        return true;
    if (!task->is_guarded && (!speaks || !kept->reading.probe_ok) &&
        view_monitor_host_is_switching(walk->view, host, task->artifact))
        return true;
    if (speaks && (was_heard || has_begun(walk, kept))) {
        if (!was_heard)
            enter(kept, &kept->own, task);
        sample = count(kept, &kept->own, task);
        note_definitions(walk, kept, &walk->out.sums.definitions);
        walk->out.news += kept->reading.seq != kept->own.base.seq || !is_same_process(kept, &kept->own);
    } else if (!task->is_guarded && is_late(walk, host)) {
        walk->out.news++;
        walk->out.sums.unheard += !was_heard;
    } else {
        return true;
    }
    split_slow(walk, &sample, &walk->out.sums.slow);
    const uint32_t severity = monitor_check_add(&task->settings, &walk->out.sums, &sample, problem);
    if (severity > 0)
        name_host(walk, host, severity, problem);
    return walk->out.sums.hosts < (task->is_guarded ? MONITOR_GUARDED_HOSTS_MAX : MONITOR_HOSTS_MAX);
}

/* Instead of all hosts of the plan, those that were heard. */
static bool add_heard(void *context, struct kept_reading *kept)
{
    const struct walk *walk = context;
    return strcmp(kept->artifact, walk->task->artifact) != 0 ||
           view_monitor_host_since(walk->view, walk->task->plan_id, kept->host) == 0 ||
           add_host(context, kept->host);
}

static bool is_canary(const struct walk *walk, const char *host)
{
    return walk->task->canary != NULL && strcmp(walk->task->canary, host) == 0;
}

static void add_canary(struct walk *walk)
{
    const struct monitor_task *task = walk->task;
    const struct kept_reading *kept = readings_find(walk->readings, task->canary, task->artifact);
    if (!is_speaking(walk, kept) || !kept->reading.probe_ok || kept->unmeasured[0] != '\0')
        return;
    const enum monitor_side side = find_side(walk, kept);
    if (side == SIDE_OF_OTHER_PLAN || (task->version == NULL && side == SIDE_UNKNOWN))
        return;
    walk->out.sums.canary = (struct canary_check){
        .host = task->canary,
        .version = task->version != NULL ? kept->version
                   : side == SIDE_NEW    ? task->new_name
                                         : task->old_name,
        .process = span_hash(span_text(kept->process)) % MONITOR_COUNT_MAX + 1,
        .total = monitor_reading_usage(&kept->reading),
        .counts = kept->reading.counts,
        .is_reversible = kept->reading.is_reversible,
        .counters_id = kept->reading.counters_id,
        .definitions = kept->reading.definitions,
        .neighbours = view_monitor_count_neighbours(walk->view, task, task->canary, walk->time_ms),
        .old_now.ms = COMMON_MS,
        .old_before.ms = COMMON_MS};
}

/* --- hosts on the old version --- */

static bool is_old(const struct walk *walk, const struct kept_reading *kept)
{
    if (!walk->task->is_guarded)
        return strcmp(kept->version, walk->task->previous_version) == 0;
    if (walk->task->version == NULL)
        return find_side(walk, kept) == SIDE_OLD;
    return kept->version[0] != '\0' && strcmp(kept->version, walk->task->version) != 0 &&
           view_monitor_has_host(walk->view, walk->task->plan_id, kept->host);
}

static bool has_got_worse(const struct usage *now, const struct usage *before)
{
    return release_has_got_worse((struct monitor_counts){now->errors, now->requests},
                                 (struct monitor_counts){before->errors, before->requests});
}

/* A host that was sick before the plan doesn't count as sick, so that a fix can reach it. */
static void add_witness(struct walk *walk, const struct kept_reading *kept)
{
    struct canary_check *canary = &walk->out.sums.canary;
    const struct usage *before = &kept->before, lately = past_sum(&kept->past, LATELY_MS);
    const bool fails = before->requests >= USAGE_REQUESTS_MIN && has_got_worse(&lately, before);
    walk->old_heard++;
    walk->old_sick +=
        kept->was_healthy && ((!kept->reading.probe_ok && !kept->reading.has_recycled) || fails);
    if (canary->host != NULL && lately.ms > 0 && before->ms > 0) {
        usage_combine(&canary->old_now, &lately);
        usage_combine(&canary->old_before, before);
    }
    if (canary->neighbours > 0 && walk->witnesses < WITNESSES_MAX) {
        walk->witnesses++;
        walk->with_neighbours += view_monitor_count_neighbours(walk->view, walk->task, kept->host,
                                                               walk->time_ms) >= canary->neighbours;
    }
}

/* A new leader may know the host only since it fell sick. */
static void note_baseline(struct kept_reading *kept, const struct monitor_task *task)
{
    if (task->is_old_sick) {
        kept->before = (struct usage){.requests = task->baseline.requests, .errors = task->baseline.errors};
        kept->was_healthy = true;
        return;
    }
    kept->before = past_find_baseline(&kept->past, &kept->reading).usage;
    const struct usage lately = past_sum(&kept->past, LATELY_MS);
    kept->was_healthy = kept->reading.probe_ok && !has_got_worse(&lately, &kept->before);
}

static bool add_old(void *context, struct kept_reading *kept)
{
    struct walk *walk = context;
    const struct monitor_task *task = walk->task;
    if (strcmp(kept->artifact, task->artifact) != 0 || !is_old(walk, kept))
        return true;
    if (strcmp(kept->compared.plan_id, task->plan_id) != 0)
        note_baseline(kept, task);
    if (task->has_detail && is_speaking(walk, kept) && !is_canary(walk, kept->host))
        add_witness(walk, kept);
    if (!is_counted(&kept->compared, task)) {
        enter(kept, &kept->compared, task);
        monitor_base_take(&kept->compared.base, &kept->reading); /* its process began before the watch */
    }
    struct monitor_sample sample = count(kept, &kept->compared, task);
    note_definitions(walk, kept, &walk->out.sums.old_definitions);
    split_slow(walk, &sample, &walk->out.sums.old_slow);
    monitor_check_add_old(&walk->out.sums, &sample);
    walk->out.sums.old_hosts += task->is_guarded;
    return walk->out.sums.old_hosts < MONITOR_GUARDED_HOSTS_MAX;
}

/* Idle hosts report less often than a short period has checks. In an outage, a check without their requests compares with nothing. */
static void drop_uncompared_requests(const struct monitor_task *task, struct monitor_check *sums)
{
    if (sums->is_old_sick && !task->accepts_old_sick && sums->old.requests == 0)
        sums->errors = sums->slow = sums->requests = 0;
}

struct gathering gather(struct readings *readings, struct view *view, const struct monitor_task *task,
                        uint64_t now_ms, uint64_t settled_ms, uint64_t time_ms, struct arena *arena)
{
    struct walk walk = {.readings = readings,
                        .view = view,
                        .task = task,
                        .now_ms = now_ms,
                        .settled_ms = settled_ms,
                        .time_ms = time_ms,
                        .silence_ms = 2 * task->settings.interval_ms + (task->is_guarded ? POLL_MS : 0),
                        .arena = arena};
    walk.out.sums.worst = arena_new(arena, MONITOR_WORST_MAX * sizeof *walk.out.sums.worst);
    if (readings_overflow(readings, now_ms))
        readings_each(readings, add_heard, &walk);
    else
        view_monitor_hosts(view, task, add_host, &walk);
    if (task->canary != NULL)
        add_canary(&walk);
    if (task->previous_version != NULL || task->is_guarded)
        readings_each(readings, add_old, &walk);
    const bool is_unknown = now_ms < settled_ms + 2 * (uint64_t)POLL_MS; /* a rate takes two reports */
    walk.out.sums.is_old_sick = 2 * walk.old_sick > walk.old_heard || (task->is_old_sick && is_unknown);
    drop_uncompared_requests(task, &walk.out.sums);
    if (2 * walk.with_neighbours > walk.witnesses)
        walk.out.sums.canary.neighbours = 0;
    return walk.out;
}
