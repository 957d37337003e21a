#include "fsm/attention/return_view.h"

#include <jansson.h>
#include <string.h>

#include "fsm/attention/serving.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/trail/audit.h"

#define ARENA_BYTES (16u << 20)
#define RECORDS_MAX 256u /* about a host, since its last drain */

struct judgement {
    struct view *view;
    const struct host *host;
    struct arena *arena;
    uint64_t drained_ms; /* by the wall clock; 0: unknown, so everything counts */
    uint32_t records;
    enum return_state state;
    const char *message, *artifact;
    const char *judged; /* the artifact that is being looked at */
    json_t *notes;
};

static bool look_for_drain(void *context, const struct audit_record *record)
{
    struct judgement *self = context;
    if (strcmp(record->event_name, EVENT_HOST_DRAINED) == 0 && record->outcome == AUDIT_SUCCESS)
        self->drained_ms = record->timestamp;
    return self->drained_ms == 0 && ++self->records < RECORDS_MAX;
}

/* The host's record forgets the drain once nothing is down. */
static void find_drain(struct judgement *self)
{
    struct error latched = {0};
    self->drained_ms = store_wall_ms(reader_meta(view_reader(self->view)), self->host->maintenance.since_ms);
    if (self->drained_ms == 0)
        (void)!view_audit(self->view, &(struct audit_filter){.resource = self->host->host_id}, false, 0,
                          look_for_drain, self, &latched);
}

/* When an artifact went down, by the drains and undrains before that. */
struct fall {
    struct view *view;
    const struct verdict *verdict;
    uint64_t undrained_ms; /* the oldest that has been met */
    uint32_t records;
    bool was_in_maintenance;
};

static bool look_before_fall(void *context, const struct audit_record *record)
{
    struct fall *self = context;
    const bool is_done = record->outcome == AUDIT_SUCCESS;
    if (is_done && strcmp(record->event_name, EVENT_HOST_UNDRAINED) == 0)
        self->undrained_ms = record->timestamp;
    if (!is_done || strcmp(record->event_name, EVENT_HOST_DRAINED) != 0 ||
        verdict_is_down_since(self->verdict, self->view, record->timestamp))
        return ++self->records < RECORDS_MAX;
    self->was_in_maintenance =
        verdict_is_down_since(self->verdict, self->view, self->undrained_ms + CONFIRM_PATIENCE_MS);
    return false;
}

/* A second drain doesn't excuse what has never come back from the first. */
static bool was_down_before(const struct judgement *self, const struct verdict *verdict)
{
    struct fall fall = {.view = self->view, .verdict = verdict};
    struct error latched = {0};
    if (!verdict_is_down_since(verdict, self->view, self->drained_ms))
        return false;
    (void)!view_audit(self->view, &(struct audit_filter){.resource = self->host->host_id}, false, 0,
                      look_before_fall, &fall, &latched);
    return !fall.was_in_maintenance;
}

/* The worst one stays. */
static void conclude(struct judgement *self, enum return_state state, const char *message)
{
    if (state <= self->state)
        return;
    self->state = state;
    self->message = message;
    self->artifact = self->judged;
}

static void judge_artifact(struct judgement *self, const struct host_artifact *row)
{
    struct attention_time time = {view_wall_ms(self->view), UINT64_MAX};
    const struct verdict verdict = serving_judge(self->view, self->host, row, &time);
    const uint64_t offered_ms = store_wall_ms(reader_meta(view_reader(self->view)), row->offered_ms);
    const bool has_given_up = host_end_of(row, &row->told) == HOST_GAVE_UP;
    const char *name = self->judged = row->told.name;
    if (verdict.state == SERVING_ABSENT || host_row_is_agent(self->host, row))
        return;
    if ((row->evidence.ran_count == 0 && host_row_has_nothing(row)) || was_down_before(self, &verdict)) {
        json_array_append_new(self->notes,
                              json_sprintf("%s doesn't serve there, and didn't before the drain", name));
        return;
    }
    const char *state =
        arena_printf(self->arena, "the state of %s is %s", name, serving_names[verdict.state]);
    if (has_given_up && offered_ms >= self->drained_ms)
        conclude(self, RETURN_FAILED,
                 arena_printf(self->arena, "it has given up on %s %s", name, row->version));
    else if (verdict_is_sick(&verdict) && !verdict.is_starting)
        conclude(self, time.now_ms < verdict.since_ms + CONFIRM_PATIENCE_MS ? RETURN_SICK : RETURN_FAILED,
                 state);
    else if (verdict.state != SERVING_YES)
        conclude(self, RETURN_WAITING, state);
    else if (verdict.is_unrated)
        conclude(self, RETURN_WAITING, arena_printf(self->arena, "%s has no error rate yet", name));
    else if ((host_row_is_changing(row) || host_row_has_offer(row)) && host_waits(row) == NULL)
        conclude(self, RETURN_WAITING, arena_printf(self->arena, "the state of %s is changing", name));
}

static void judge_host(struct judgement *self)
{
    const struct host *host = self->host;
    if (standing_of(host, NULL) == STANDING_DRAINED) {
        conclude(self, RETURN_FAILED, "it was drained again");
    } else if (host->maintenance.state == MAINTENANCE_UNDRAINING) {
        conclude(self, RETURN_WAITING, "its agent has yet to answer");
    } else {
        find_drain(self);
        for (size_t i = 0; i < host->artifact_count; i++)
            judge_artifact(self, &host->artifacts[i]);
    }
}

void return_describe(struct view *view, const char *host_id, const struct host_answers *answers,
                     struct json_t *json)
{
    struct host host;
    SCOPED_ARENA(arena, ARENA_BYTES);
    if (host_read(view_reader(view), host_id, &arena, &host)) {
        struct judgement self = {
            .view = view, .host = &host, .arena = &arena, .message = "it serves", .notes = json_array()};
        judge_host(&self);
        json_object_set_new(json, "return",
                            json_pack("{s:s, s:s, s:s*, s:b, s:o}", "state", return_state_names[self.state],
                                      "message", self.message, "artifact", self.artifact, "has_answered",
                                      answers->has_answered[0], "notes", self.notes));
    }
}
