#include "fsm/rollout/view/prefetch_view.h"

#include <jansson.h>
#include <string.h>

#include "fsm/fleet/host_status.h"
#include "fsm/memo.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/seat.h"

#define UPLOAD_HOSTS_MAX 1000u /* of a plan: more would cost the nodes their refusals, and gain little */
#define URL_HOSTS_MAX    100u  /* a web server can't let offers and rollbacks go first */

static bool is_fetched_ahead(const struct plan *plan)
{
    const struct plan_artifact *file = &plan->artifact;
    if ((plan->phase != PLAN_ACTIVE && plan->phase != PLAN_PAUSED) || plan_halted(plan) ||
        plan->guard.spec.skip_promote || !text_given(file->url) || strlen(file->url) > AGENT_URL_BYTES_MAX ||
        file->sha256.bytes != DIGEST_BYTES)
        return false;
    const struct plan_counts *canaries = &plan->stages[0].counts;
    const bool is_uploaded = strncmp(file->url, UPLOADED_URL, strlen(UPLOADED_URL)) == 0;
    return (plan->current > 0 || canaries->state[NODE_ACTIVATED] > canaries->harmed) &&
           plan->node_count <= (is_uploaded ? UPLOAD_HOSTS_MAX : URL_HOSTS_MAX);
}

/* --- which artifacts are worth a look --- */

struct search {
    struct reader reader;
    struct arena arena;
    uint64_t bits;
};

static uint64_t name_bit(const char *artifact)
{
    return UINT64_C(1) << span_hash(span_text(artifact)) % 64;
}

static bool note_plan(void *context, struct span key, struct span value)
{
    struct search *self = context;
    const size_t head = plan_phase_key(PLAN_ACTIVE, "").length;
    const char *plan_id = arena_text(&self->arena, (const char *)key.data + head, key.bytes - head);
    struct plan plan;
    (void)value;
    if (plan_read_alone(self->reader, plan_id, &self->arena, &plan) && is_fetched_ahead(&plan))
        self->bits |= name_bit(plan.artifact.name);
    arena_clear(&self->arena);
    return true;
}

/* Every answer to a sync asks, so most must get by without a read. @return name_bit() of each artifact with such a plan */
static uint64_t find_artifact_bits(struct view *view)
{
    struct search search = {.reader = view_reader(view)};
    if (view_recall(view, MEMO_PREFETCHED_ARTIFACTS, span_text(""), &search.bits))
        return search.bits;
    const struct store_key active = plan_phase_key(PLAN_ACTIVE, ""), paused = plan_phase_key(PLAN_PAUSED, "");
    arena_init(&search.arena, PLAN_LINEUP_BYTES);
    view_scan(view, &active, false, note_plan, &search);
    view_scan(view, &paused, false, note_plan, &search);
    arena_done(&search.arena);
    view_memorize(view, MEMO_PREFETCHED_ARTIFACTS, span_text(""), search.bits);
    return search.bits;
}

/* --- one host --- */

/* Asks what the host would be offered if its stage were open, and its turn had come. @return NULL: nothing to fetch */
static const struct plan *find_coming_plan(struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++) {
        const struct plan *plan = seats->all[i].plan;
        const struct candidate who = candidate_host(plan, &seats->host);
        if (!is_fetched_ahead(plan) || plan_stage_of(plan, &who) == PLAN_STAGE_NONE)
            continue;
        seats->plans[i].phase = PLAN_ACTIVE;
        seats->plans[i].has = seats->plans[i].offers = true;
        seats->plans[i].halted = false; /* a freeze only delays it */
    }
    const struct wanted wanted = wanted_version(seats->plans, seats->count, &seats->is, true);
    const struct plan *plan = wanted.why == WANTED_OFFERED ? seat_of(seats, wanted.by)->plan : NULL;
    return plan != NULL && is_fetched_ahead(plan) ? plan : NULL;
}

static void add_prefetch(struct reader reader, const struct host *host, const char *artifact, json_t *list)
{
    char digest[2 * DIGEST_BYTES + 1];
    struct roster roster;
    struct seats seats;
    roster_open(&roster, reader, artifact);
    seats_read_for(&roster, &roster.arena, host, NULL, &seats);
    const struct plan *plan = find_coming_plan(&seats);
    if (plan != NULL) {
        const struct plan_artifact *file = &plan->artifact;
        hex_encode(file->sha256.data, DIGEST_BYTES, digest);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s*}", "name", artifact, "version",
                                              file->version, "url", file->url, "sha256", digest, "signature",
                                              file->signature));
    }
    roster_close(&roster);
}

json_t *view_host_prefetches(struct view *view, const char *host_id)
{
    const struct reader reader = view_reader(view);
    const uint64_t bits = find_artifact_bits(view);
    if (bits == 0)
        return NULL;
    json_t *list = json_array();
    struct host host;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const bool takes_part =
        host_read(reader, host_id, &arena, &host) && standing_of(&host, NULL) != STANDING_DRAINED;
    for (size_t i = 0; takes_part && i < host.artifact_count && json_array_size(list) < AGENT_ARTIFACTS_MAX;
         i++) {
        const struct host_artifact *row = &host.artifacts[i];
        if ((bits & name_bit(row->told.name)) != 0 && host_version_on(row) != NULL &&
            !host_row_is_stopped(row))
            add_prefetch(reader, &host, row->told.name, list);
    }
    if (json_array_size(list) > 0)
        return list;
    json_decref(list);
    return NULL;
}
