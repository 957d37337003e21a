#include "node/monitor/pulse.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/attention/name_table.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"
#include "node/monitor/readings.h"

#define PLACE_MS    15000u /* up to twice as long, so that the hosts of a fleet aren't all read at once */
#define FRESH_MS    90000u /* three reports of an idle agent */
#define FORWARD_MS  5000u  /* in which the leader has heard a reading */
#define RATE_MS     20000u
#define USAGE_MS    2000u /* at least */
#define WORKERS_MAX 1000u /* of all artifacts together, beyond the first few of each */
#define WORKERS_MIN 3u

/* One artifact. */
struct collection {
    struct pulse pulse;
    struct pulse_version versions[PULSE_VERSIONS_MAX];
    struct error_limits limits[PULSE_VERSIONS_MAX]; /* zeros: not read yet */
    struct bytes workers;
    uint32_t listed[2]; /* by whether they fail requests */
};

struct collector {
    struct view *view;
    const struct pulses *inherited;
    struct pulses *out;
    struct arena *arena;
    uint64_t now_ms, listed;
    struct environments environments;
    struct name_table names;
    struct collection *all[NAME_SLOTS];
    struct bytes candidates; /* struct candidate_worker */
};

/* A worker that may be listed, once its version's sum is known. */
struct candidate_worker {
    const struct kept_reading *kept;
    struct collection *collection;
    size_t version;
    struct monitor_counts lately;
    const struct pulse_worker *inherited;
};

static const char *copy_text(struct collector *self, const char *text)
{
    return !text_given(text) ? NULL : arena_text(self->arena, text, strlen(text));
}

/* --- versions --- */

/* @return NULL: there is no room for another artifact */
static struct collection *find_collection(struct collector *self, const char *artifact)
{
    const uint32_t slot = name_table_add(&self->names, artifact, self->arena);
    if (slot == NAME_SLOTS)
        return NULL;
    if (self->all[slot] == NULL) {
        struct collection *added = self->all[slot] = arena_new(self->arena, sizeof *added);
        added->pulse = (struct pulse){.artifact = self->names.names[slot], .versions = added->versions};
        bytes_init(&added->workers, 0);
    }
    return self->all[slot];
}

/* @return the version's place; PULSE_VERSIONS_MAX: there is no room for it */
static size_t add_usage(struct collector *self, struct pulse *pulse, const struct kept_reading *kept,
                        const struct usage *lately)
{
    size_t at = 0, others = 0;
    for (; at < pulse->version_count; at++) {
        const bool is_near = pulse->versions[at].environment == kept->place.environment;
        if (is_near && strcmp(pulse->versions[at].version, kept->version) == 0)
            break;
        others += is_near;
    }
    if (others == PULSE_VERSIONS_EACH)
        return PULSE_VERSIONS_MAX;
    struct pulse_version *version = &pulse->versions[at];
    if (at == pulse->version_count)
        pulse->versions[pulse->version_count++].version = arena_printf(self->arena, "%s", kept->version);
    version->environment = kept->place.environment;
    version->counts |= kept->reading.counts;
    version->has_rate |=
        kept->past.count > 1 || kept->past.slices[0].to_ms >= kept->past.slices[0].from_ms + RATE_MS;
    if (version->unmeasured == NULL)
        version->unmeasured = copy_text(self, kept->unmeasured);
    usage_extend(&version->usage, lately);
    return at;
}

static bool has_news(const struct collector *self, const struct kept_reading *kept)
{
    return self->out->records_are_behind || kept->trouble.down_ms != 0 || kept->output[0] != '\0' ||
           readings_is_looping(kept, self->now_ms);
}

/* Silence is no recovery, so a failed probe remains. */
static bool is_outdated(const struct collector *self, const struct kept_reading *kept)
{
    return self->now_ms > kept->heard_ms + FRESH_MS && kept->reading.probe_ok;
}

/* Labels seldom change, so each host is read only now and then. */
static void place_reading(const struct collector *self, struct kept_reading *kept)
{
    struct host host;
    if (kept->place.declared == self->environments.index &&
        (self->environments.count == 0 || self->now_ms < kept->place.until_ms))
        return;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_known = host_read(view_reader(self->view), kept->host, &one, &host);
    kept->place.environment =
        is_known ? environment_of_labels(&self->environments, host.labels, host.label_count) : PRODUCTION;
    kept->place.declared = self->environments.index;
    kept->place.until_ms =
        is_known ? self->now_ms + PLACE_MS + span_hash(span_text(kept->host)) % PLACE_MS : 0;
}

/* Only errors have a window. Slow requests and latency, which nothing here judges, come from the last reports. */
static struct usage find_recent_usage(const struct kept_reading *kept)
{
    struct usage usage = past_sum(&kept->past, USAGE_MS);
    usage.slow = usage_scale(usage.slow, kept->window.requests, usage.requests);
    usage.errors = kept->window.errors;
    usage.requests = kept->window.requests;
    return usage;
}

/* A node keeps the last reading of a host that has moved to another node. The last leader has heard newer ones. */
static bool have_errors_ended(const struct collector *self, const struct kept_reading *kept)
{
    const struct pulses *inherited = self->inherited;
    if (inherited == NULL || kept->window.errors == 0 ||
        self->now_ms - kept->heard_ms < amount_above(self->out->wall_ms, inherited->wall_ms) + FORWARD_MS)
        return false;
    const struct pulse_worker *worker =
        pulses_find_worker(inherited, kept->artifact, kept->host, kept->version);
    return worker == NULL || worker->rating == ERRORS_ACCEPTABLE;
}

static bool add_reading(void *context, struct kept_reading *kept)
{
    struct collector *self = context;
    const bool is_fresh = self->now_ms <= kept->heard_ms + FRESH_MS && !have_errors_ended(self, kept);
    if (is_outdated(self, kept) || host_name_is_staged(kept->artifact))
        return true;
    struct collection *collection = find_collection(self, kept->artifact);
    if (collection == NULL)
        return true;
    place_reading(self, kept);
    const struct usage lately = is_fresh ? find_recent_usage(kept) : (struct usage){0};
    const struct candidate_worker candidate = {
        .kept = kept,
        .collection = collection,
        .version = is_fresh ? add_usage(self, &collection->pulse, kept, &lately) : PULSE_VERSIONS_MAX,
        .lately = {lately.errors, lately.requests},
        .inherited = lately.requests < USAGE_REQUESTS_MIN && !(is_fresh && kept->reading.window.ms != 0)
                         ? pulses_find_worker(self->inherited, kept->artifact, kept->host, kept->version)
                         : NULL};
    collection->pulse.heard += is_fresh;
    if (lately.errors > 0 || candidate.inherited != NULL || has_news(self, kept))
        bytes_append(&self->candidates, &candidate, sizeof candidate);
    return true;
}

/* --- workers --- */

static struct error_limits read_limits(struct view *view, const char *artifact, const char *version)
{
    const struct reader reader = view_reader(view);
    struct plan plan;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const char *plan_id = plan_of_version(reader, artifact, version, &one);
    if (plan_id == NULL || !plan_read_alone(reader, plan_id, &one, &plan))
        plan = (struct plan){0};
    const struct error_limits limits = serving_find_limits(&plan);
    return limits;
}

static struct pulse_worker rate_worker(const struct collector *self, const struct candidate_worker *candidate)
{
    const struct kept_reading *kept = candidate->kept;
    struct pulse_worker worker = {
        .is_undated = kept->trouble.is_undated || kept->trouble.began_ms == 0,
        .errors = candidate->lately.errors,
        .requests = candidate->lately.requests,
        .began_ago_ms =
            self->now_ms - (kept->trouble.began_ms != 0 ? kept->trouble.began_ms : kept->heard_ms)};
    if (candidate->inherited != NULL && candidate->inherited->rating != ERRORS_ACCEPTABLE) {
        worker = *candidate->inherited;
        worker.is_undated = true;
    } else if (worker.errors > 0 && candidate->version < PULSE_VERSIONS_MAX) {
        const struct usage *all = &candidate->collection->versions[candidate->version].usage;
        struct error_limits *limits = &candidate->collection->limits[candidate->version];
        if (limits->limit_bps == 0)
            *limits = read_limits(self->view, kept->artifact, kept->version);
        worker.rating = release_rate_worker(
            candidate->lately, (struct monitor_counts){all->errors, all->requests}, limits->limit_bps);
        worker.is_excused = release_rate_worker(candidate->lately, (struct monitor_counts){0},
                                                limits->excused_bps) == ERRORS_ACCEPTABLE;
    }
    return worker;
}

/* Without a quorum the list stays on this node, so it needs no bound of its own. */
static void add_worker(struct collector *self, const struct candidate_worker *candidate)
{
    const struct kept_reading *kept = candidate->kept;
    struct pulse_worker worker = rate_worker(self, candidate);
    const bool fails = worker.rating != ERRORS_ACCEPTABLE;
    uint32_t *listed = &candidate->collection->listed[fails];
    const uint32_t listed_max = self->listed >= WORKERS_MAX     ? WORKERS_MIN
                                : worker.rating == ERRORS_MINOR ? PULSE_WORKERS_MAX / 2
                                                                : PULSE_WORKERS_MAX;
    if (!self->out->records_are_behind && (*listed >= listed_max || !(fails || has_news(self, kept))))
        return;
    worker.host = copy_text(self, kept->host);
    worker.version = copy_text(self, kept->version);
    worker.reason = copy_text(self, kept->probe_reason);
    worker.output = copy_text(self, kept->output);
    worker.is_down = !kept->reading.probe_ok;
    worker.down_ago_ms = kept->trouble.down_ms != 0 ? self->now_ms - kept->trouble.down_ms + 1 : 0;
    const struct crash_loop *loop = &kept->loop;
    worker.loop_ago_ms = readings_is_looping(kept, self->now_ms) ? self->now_ms - loop->began_ms + 1 : 0;
    worker.other_version =
        worker.loop_ago_ms == 0
            ? NULL
            : copy_text(self, loop->versions[strcmp(loop->versions[0], kept->version) == 0]);
    worker.heard_ago_ms = self->now_ms - kept->heard_ms;
    bytes_append(&candidate->collection->workers, &worker, sizeof worker);
    (*listed)++;
    self->listed++;
}

/* A host that waits at the failed leader has yet to report here, and its errors haven't ended because of that. */
static void add_unheard_workers(struct collector *self, struct readings *readings,
                                const struct pulse *inherited)
{
    for (size_t i = 0; i < inherited->worker_count; i++) {
        const struct pulse_worker *old = &inherited->workers[i];
        const struct kept_reading *kept = readings_find(readings, old->host, inherited->artifact);
        if (old->rating == ERRORS_ACCEPTABLE || old->is_down || (kept != NULL && !is_outdated(self, kept)))
            continue;
        struct collection *collection = find_collection(self, inherited->artifact);
        if (collection == NULL || collection->listed[true] >= PULSE_WORKERS_MAX)
            return;
        const uint64_t age_ms =
            self->out->wall_ms > self->inherited->wall_ms ? self->out->wall_ms - self->inherited->wall_ms : 0;
        const struct pulse_worker worker = {.host = copy_text(self, old->host),
                                            .version = copy_text(self, old->version),
                                            .rating = old->rating,
                                            .errors = old->errors,
                                            .requests = old->requests,
                                            .is_excused = old->is_excused,
                                            .is_undated = true,
                                            .began_ago_ms = old->began_ago_ms + age_ms,
                                            .heard_ago_ms = old->heard_ago_ms + age_ms};
        bytes_append(&collection->workers, &worker, sizeof worker);
        collection->listed[true]++;
    }
}

static struct pulse finish_collection(struct collection *self, struct arena *arena)
{
    self->pulse.worker_count = self->workers.length / sizeof *self->pulse.workers;
    if (self->pulse.worker_count > 0)
        self->pulse.workers =
            memcpy(arena_new(arena, self->workers.length), self->workers.data, self->workers.length);
    bytes_done(&self->workers);
    return self->pulse;
}

void pulse_collect(struct readings *readings, struct view *view, const struct pulses *inherited,
                   uint64_t now_ms, struct arena *arena, struct pulses *out)
{
    struct collector self = {
        .view = view, .inherited = inherited, .out = out, .arena = arena, .now_ms = now_ms};
    struct candidate_worker candidate;
    self.environments = environments_read(view_reader(view), arena);
    bytes_init(&self.candidates, 0);
    readings_each(readings, add_reading, &self);
    for (size_t at = 0; at < self.candidates.length; at += sizeof candidate)
        add_worker(&self, memcpy(&candidate, self.candidates.data + at, sizeof candidate));
    bytes_done(&self.candidates);
    for (size_t i = 0; inherited != NULL && i < inherited->artifact_count; i++)
        add_unheard_workers(&self, readings, &inherited->artifacts[i]);
    out->artifacts = arena_new(arena, (self.names.count + 1) * sizeof *out->artifacts);
    for (uint32_t slot = 0; slot < NAME_SLOTS; slot++)
        if (self.all[slot] != NULL)
            out->artifacts[out->artifact_count++] = finish_collection(self.all[slot], arena);
}
