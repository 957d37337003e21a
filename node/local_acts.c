#include "node/local_acts.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "fsm/result.h"
#include "node/client/canvass.h"
#include "node/flags/local_switches.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

#define TELL_WAIT_MS   2000u
#define TELL_AGAIN_MS  1000u /* after a node that didn't answer */
#define COMMIT_WAIT_MS 1000u /* the same for the log */
#define STORE_AGAIN_MS 1000u /* and for the disk */
#define LEAVES_MS                                                                                            \
    5000u /* an act stays after it is on record: longer than a question takes that began before */
#define ACTS_ARENA (256u * 1024u)

struct local_acts {
    struct worker_job store; /* first, so that the job is the whole */
    uint64_t store_ms;       /* when it may run again; UINT64_MAX: it runs */
    struct service *service;
    struct local_switches *switches;
    struct told {
        uint64_t node_id, version, next_ms; /* what it has heard of; when it is asked again */
    } told[NODES_MAX];
    uint32_t told_count;
    struct canvass canvass; /* with the places of `told` */
    bool committing;
    uint64_t commit_ms;
    char leaving[NAME_BYTES_MAX + 1]; /* on record, or without a switch; "": none */
    uint64_t leaves_ms;
};

/* --- the other nodes --- */

static void on_told(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct local_acts *self = context;
    if (answer->is_ok)
        return;
    self->told[place].version = 0;
    self->told[place].next_ms = clock_now_ms(&self->service->clock) + TELL_AGAIN_MS;
}

static struct told *told_of(struct local_acts *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < self->told_count; i++)
        if (self->told[i].node_id == node_id)
            return &self->told[i];
    for (uint32_t i = 0; i < self->told_count; i++) /* members come and go */
        if (!canvass_is_open(&self->canvass, i) &&
            member_configured(self->service, self->told[i].node_id) == NULL) {
            self->told[i] = (struct told){.node_id = node_id};
            return &self->told[i];
        }
    if (self->told_count == NODES_MAX)
        return NULL;
    self->told[self->told_count] = (struct told){.node_id = node_id};
    return &self->told[self->told_count++];
}

static int64_t age_ms(const struct service *service, const struct switch_local *act)
{
    return (int64_t)clock_now_ms(&service->clock) - act->taken_ms;
}

/* Whichever node commits an act needs its age. Nodes of 0.7.0 would refuse that member. */
static json_t *acts_json(const struct service *service, const struct switch_local *acts, uint32_t count)
{
    json_t *list = json_array(), *ages = service->level >= LEVEL_8 ? json_object() : NULL;
    for (uint32_t i = 0; i < count; i++) {
        json_array_append_new(list, schema_to_json(&switch_local_schema, &acts[i]));
        if (ages != NULL && acts[i].taken_ms != 0)
            json_object_set_new(ages, acts[i].act_id, json_integer(age_ms(service, &acts[i])));
    }
    return json_pack("{s:o, s:o*}", "acts", list, "ages_ms", ages);
}

static void tell(struct local_acts *self, const struct switch_local *acts, uint32_t count, uint64_t version)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    const struct member_row *row = NULL;
    json_t *body = acts_json(service, acts, count);
    while ((row = members_next(&service->members, row)) != NULL) {
        struct told *told =
            row->node_id != service->now.node_id && row->url[0] != '\0' ? told_of(self, row->node_id) : NULL;
        struct error error;
        if (told == NULL)
            continue;
        const uint32_t place = (uint32_t)(told - self->told);
        if (canvass_is_open(&self->canvass, place) || told->version == version || now_ms < told->next_ms)
            continue;
        const struct client_request request = {.base = row->url,
                                               .path = "/v1/internal/local-switches",
                                               .json = body,
                                               .timeout_ms = TELL_WAIT_MS};
        told->version = version;
        if (canvass_ask(&self->canvass, service->client, place, &request, &error) != ERROR_OK) {
            told->version = 0;
            told->next_ms = now_ms + TELL_AGAIN_MS;
        }
    }
    json_decref(body);
}

/* --- the log --- */

struct removal {
    struct worker_job job;
    struct local_switches *switches;
    char act_id[NAME_BYTES_MAX + 1];
};

static void remove_act(struct worker_job *job)
{
    struct removal *removal = (struct removal *)job;
    local_switches_remove(removal->switches, removal->act_id);
}

static void removed(struct worker_job *job)
{
    free(job);
}

static void on_committed(void *context, const struct outcome *outcome)
{
    struct local_acts *self = context;
    self->committing = false;
    if (outcome->error != ERROR_OK || !result_succeeded(outcome->code))
        self->commit_ms = clock_now_ms(&self->service->clock) + COMMIT_WAIT_MS;
}

/* The time is corrected only forwards, since the activation may have been put after a reset that its node knew.
 * @param cluster_ms  the cluster's wall clock now; 0: no leader has told it yet */
static void commit(struct local_acts *self, const struct switch_local *act, uint64_t cluster_ms)
{
    struct switch_local dated = *act;
    char request_id[REQUEST_ID_BYTES_MAX + 1];
    if (self->committing || cluster_ms == 0 || !leader_is_ready(self->service) ||
        clock_now_ms(&self->service->clock) < self->commit_ms)
        return;
    const int64_t corrected_ms = (int64_t)cluster_ms - age_ms(self->service, act);
    if (act->taken_ms != 0 && corrected_ms > (int64_t)act->at_ms)
        dated.at_ms = (uint64_t)corrected_ms;
    self->committing = true;
    snprintf(request_id, sizeof request_id, "local-%.100s", act->act_id);
    change_by_node(self->service, OWN_COMMAND(switch_activate_local_command, dated), request_id, on_committed,
                   self);
}

/* One after the other, and not at once: a question that looked at the state before the act was there must still find
 * the act. */
static void let_go(struct local_acts *self, const struct switch_local *act)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    if (strcmp(self->leaving, act->act_id) != 0) {
        snprintf(self->leaving, sizeof self->leaving, "%s", act->act_id);
        self->leaves_ms = now_ms + LEAVES_MS;
        log_warn("flags", "a kill switch that was activated without waiting for a quorum is on record",
                 "id=%s switch=%s", act->act_id, act->name);
    }
    if (now_ms < self->leaves_ms)
        return;
    self->leaves_ms = now_ms + LEAVES_MS; /* when its file can't be deleted */
    struct removal *removal = memory_zero(1, sizeof *removal);
    removal->job = (struct worker_job){.work = remove_act, .done = removed};
    removal->switches = self->switches;
    snprintf(removal->act_id, sizeof removal->act_id, "%s", act->act_id);
    worker_submit(self->service->store_worker, &removal->job);
}

/* --- a write that failed --- */

static void store_acts(struct worker_job *job)
{
    local_switches_store(((struct local_acts *)job)->switches);
}

static void on_stored(struct worker_job *job)
{
    struct local_acts *self = (struct local_acts *)job;
    self->store_ms = clock_now_ms(&self->service->clock) + STORE_AGAIN_MS;
}

static void retry_store(struct local_acts *self)
{
    if (clock_now_ms(&self->service->clock) < self->store_ms || !local_switches_has_failed(self->switches))
        return;
    self->store_ms = UINT64_MAX;
    self->store = (struct worker_job){.work = store_acts, .done = on_stored};
    worker_submit(self->service->store_worker, &self->store);
}

/* --- life --- */

void local_acts_turn(struct local_acts *self)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    const uint64_t version = local_switches_version(self->switches);
    if (version == 0 || self->service->stopping || !self->service->joined)
        return;
    SCOPED_ARENA(arena, ACTS_ARENA);
    const uint32_t all = local_switches_copy(self->switches, &arena, acts);
    struct view *view = all > 0 ? state_view(self->service->state) : NULL;
    struct switch_local gone = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < all; i++) {
        const struct switch_local act = acts[i];
        if (switch_local_counts(view_reader(view), &act))
            acts[count++] = act;
        else if (gone.act_id == NULL || strcmp(act.act_id, self->leaving) == 0)
            gone = act;
    }
    const uint64_t cluster_ms =
        count > 0 ? local_switches_cluster_ms(view_reader(view), service_request_date_ms(self->service)) : 0;
    if (view != NULL)
        state_view_close(self->service->state, view);
    if (count > 0) {
        tell(self, acts, count, version);
        commit(self, &acts[0], cluster_ms);
        retry_store(self);
    }
    if (gone.act_id != NULL && leader_is_ready(self->service))
        let_go(self, &gone);
}

struct local_acts *local_acts_open(struct service *service, struct local_switches *switches)
{
    struct local_acts *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->switches = switches;
    canvass_init(&self->canvass, on_told, self);
    return self;
}

void local_acts_close(struct local_acts *self)
{
    free(self); /* the client has ended its calls */
}
