#include "fsm/rollout/commands/plan_share.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/commands.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

#define HOST_ARENA_BYTES (1024u * 1024u)

static const struct field share_fields[] = {
    ROW(plan_share, plan_id, FIELD_NAME, .required = true),
    ROW(plan_share, stage_id, FIELD_NAME, .required = true),
    ROW(plan_share, end, FIELD_U64, .max = 1000000),
    ROW(plan_share, hosts, FIELD_U64),
    ROW(plan_share, of, FIELD_U64),
};
const struct schema plan_share_schema = SCHEMA("share", struct plan_share, share_fields);

/* --- counting --- */

static uint64_t share_of(uint64_t host_count, uint64_t percent)
{
    const uint64_t part = (host_count * percent + 99) / 100;
    return host_count > 1 && part == host_count ? host_count - 1 : part;
}

/* Hosts that an earlier stage has by name or label are left out; those of earlier shares are part of this one. */
static void add(struct share_count *self, const struct plan *plan, const struct candidate *who)
{
    bool inside = false;
    if (!stage_may_have(plan, self->stage, who))
        return;
    for (size_t i = 0; i < self->stage; i++) {
        const bool has = stage_has(plan, i, who);
        if (has && !stage_is_share(&plan->stages[i]) && !stage_left_halted(plan, i))
            return;
        inside |= has && stage_is_share(&plan->stages[i]);
    }
    if (inside)
        self->inside++;
    else
        bytes_append(&self->places, &who->place, sizeof who->place);
}

struct counting {
    struct reader reader;
    const struct plan *plan;
    struct share_count *count;
    uint32_t left;
};

static bool visit_host(void *context, struct span key, struct span value)
{
    struct counting *counting = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    const bool whole = reader_unpack(counting->reader, &host_schema, value, &one, &host);
    if (whole) {
        const struct candidate who = candidate_host(counting->plan, &host);
        snprintf(counting->count->after, sizeof counting->count->after, "%s", host.host_id);
        if (standing_of(&host, host_artifact(&host, counting->plan->artifact.name)) < STANDING_SILENT)
            add(counting->count, counting->plan, &who);
    }
    return whole && --counting->left > 0;
}

/* @return whether all hosts were looked at */
static bool go_on(struct reader reader, const struct plan *plan, struct share_count *self, uint32_t host_max)
{
    const struct store_key all = store_key1('h', span_of(NULL, 0)), limit = store_key_after(&all);
    struct store_key first = store_key1('h', span_text(self->after));
    struct counting counting = {reader, plan, self, host_max};
    if (self->after[0] != '\0')
        store_key_append_u8(&first, 0);
    reader_scan_range(reader, &first, &limit, visit_host, &counting);
    return counting.left > 0;
}

static int compare_places(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static struct plan_share result(struct share_count *self, const struct plan *plan)
{
    const struct plan_stage_spec *spec = &plan->stages[self->stage].spec;
    uint32_t *places = (uint32_t *)(void *)self->places.data;
    const size_t others = self->places.length / sizeof *places;
    const uint64_t all = self->inside + others, wanted = share_of(all, spec->target.percent),
                   missing = wanted > self->inside ? wanted - self->inside : 0;
    if (others > 0)
        qsort(places, others, sizeof *places, compare_places);
    return (struct plan_share){.plan_id = plan->plan_id,
                               .stage_id = spec->stage_id,
                               .end = missing == 0 ? 0 : (uint64_t)places[missing - 1] + 1,
                               .hosts = self->inside + missing,
                               .of = all};
}

void share_count_end(struct share_count *self)
{
    bytes_done(&self->places);
    *self = (struct share_count){.stage = 0};
}

void plan_share_foresee(struct reader reader, struct plan *plan, uint32_t host_max)
{
    for (size_t i = 0; i < plan->stage_count; i++) {
        struct plan_stage *stage = &plan->stages[i];
        struct share_count count = {.stage = i};
        if (!stage_is_share(stage) || (stage->phase != STAGE_PENDING && !stage_uncounted(stage)))
            continue;
        (void)go_on(reader, plan, &count, host_max);
        stage->share_end = result(&count, plan).end;
        stage->counted_ms = NEVER_COUNTED - 1; /* nobody has come later */
        share_count_end(&count);
    }
}

/* --- for the leader --- */

static bool take_first(void *context, struct span key, struct span value)
{
    struct share_count *count = context;
    (void)value;
    CHECK(key.bytes - 1 < sizeof count->plan_id, "a plan's name of %zu bytes", key.bytes - 1);
    memcpy(count->plan_id, (const char *)key.data + 1, key.bytes - 1);
    return false;
}

bool plan_shares_wait(struct reader reader)
{
    const struct store_key all = plan_share_key("");
    struct share_count first = {.stage = 0};
    reader_scan(reader, &all, false, take_first, &first);
    return first.plan_id[0] != '\0';
}

bool view_share_count(struct view *self, struct share_count *count, uint32_t host_max, struct arena *arena,
                      struct plan_share *out)
{
    const struct reader reader = view_reader(self);
    const struct store_key all = plan_share_key("");
    struct plan plan;
    const bool begins = count->plan_id[0] == '\0';
    if (begins)
        reader_scan(reader, &all, false, take_first, count);
    if (count->plan_id[0] == '\0')
        return false;
    if (!plan_read(reader, count->plan_id, arena, &plan) || !plan_share_waits(&plan) ||
        (!begins && count->stage != plan.current)) {
        share_count_end(count); /* it waits no longer */
        return false;
    }
    count->stage = plan.current;
    struct error error = {0};
    const bool over = go_on(reader, &plan, count, host_max);
    if (view_result(self, &error) != ERROR_OK) { /* some hosts may be missing: it begins anew */
        share_count_end(count);
        return false;
    }
    if (!over)
        return false;
    *out = result(count, &plan);
    share_count_end(count);
    return true;
}

/* --- rollout.share --- */

static void plan_share_handle(struct apply *apply, const void *body)
{
    const struct plan_share *request = body;
    struct plan plan;
    if (!plan_load(apply, request->plan_id, &plan))
        return;
    struct plan_stage *stage = &plan.stages[plan.current];
    if (stage->phase != STAGE_OPEN || !stage_uncounted(stage) ||
        strcmp(stage->spec.stage_id, request->stage_id) != 0) {
        apply_refuse(apply, RESULT_STAGE_PHASE, "stage \"%s\" of plan \"%s\" waits for no count of hosts",
                     request->stage_id, plan.plan_id);
        return;
    }
    const struct plan_verdict verdict = {.previous_phase = plan.phase};
    stage->counted_ms = plan_moment(apply);
    stage->share_end = request->end;
    plan_stage_begin(apply, &plan);
    plan.revision++;
    plan_record(apply, &plan, request->stage_id, EVENT_ROLLOUT_STAGE_COUNTED, "count", NULL, "plan_id",
                plan.plan_id, "stage_id", request->stage_id, "hosts", apply_number(apply, request->hosts),
                "of", apply_number(apply, request->of), NULL);
    plan_save(apply, &plan);
    plan_answer(apply, &plan, &verdict, 0);
}

const struct command_type rollout_share_command = {
    .number = 21,
    .name = "rollout.share",
    .schema = &plan_share_schema,
    .handler = plan_share_handle,
    .permission = PERMISSION_SYSTEM,
};
