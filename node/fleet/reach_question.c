#include "node/fleet/reach_question.h"

#include <jansson.h>
#include <string.h>

#include "node/client/canvass.h"
#include "node/requests/operation.h"

#define NODE_MS        1000u /* for another node's answer */
#define OPERATIONS_MAX 32u /* beyond so many, the places that are left are kept for failovers and the like */
#define ANSWER_BYTES_MAX (16u << 20)

struct question {
    struct canvass canvass;
    json_t *rows;
};

static struct question *question_of(struct operation *operation)
{
    return operation_own(operation, sizeof(struct question));
}

static void end_question(struct operation *operation)
{
    canvass_cancel(&question_of(operation)->canvass);
    json_decref(question_of(operation)->rows);
}

static void answer_if_done(struct operation *operation)
{
    const struct question *self = question_of(operation);
    if (canvass_is_over(&self->canvass)) /* the answer goes to another thread */
        operation_answer(operation, 200, json_pack("{s:o}", "nodes", json_deep_copy(self->rows)));
}

static void on_answer(void *context, uint32_t place, const struct canvass_answer *answer)
{
    json_t *rows = question_of(context)->rows, *row = json_array_get(rows, place);
    const char *refusal = json_string_value(json_object_get(answer->json, "detail"));
    if (answer->is_ok && json_equal(json_object_get(answer->json, "node"), json_object_get(row, "node")))
        json_array_set(rows, place, answer->json);
    else
        json_object_set_new(row, "problem",
                            json_string(answer->is_ok     ? "another node answers at its address"
                                        : refusal != NULL ? refusal
                                                          : answer->why));
    answer_if_done(context);
}

/* The order of /v1/ha/status. @param last  NULL for the first */
static const struct member_row *find_next_by_name(const struct members *all, const struct member_row *last)
{
    const struct member_row *next = NULL;
    for (const struct member_row *row = NULL; (row = members_next(all, row)) != NULL;)
        if ((last == NULL || strcmp(row->name, last->name) > 0) &&
            (next == NULL || strcmp(row->name, next->name) < 0))
            next = row;
    return next;
}

void reach_question_run(struct operation *operation)
{
    struct service *service = operation->service;
    struct question *self = question_of(operation);
    char path[NAME_BYTES_MAX + 64];
    if (operations_count(service->operations) > OPERATIONS_MAX) {
        operation_refuse(operation, 503, "busy", "too many requests are asking the other nodes; try again");
        return;
    }
    text_print(path, sizeof path, "/v1/kill-switches/%s/reach?names=true",
               json_string_value(json_object_get(operation->body, "name")));
    canvass_init(&self->canvass, on_answer, operation);
    self->rows = json_array();
    operation->end = end_question;
    for (const struct member_row *member = NULL;
         (member = find_next_by_name(&service->members, member)) != NULL;) {
        const uint32_t place = (uint32_t)json_array_size(self->rows);
        const struct client_request request = {
            .base = member->url, .path = path, .answer_bytes_max = ANSWER_BYTES_MAX, .timeout_ms = NODE_MS};
        struct error error = {0};
        json_t *row = member->node_id == service->now.node_id
                          ? json_null()
                          : json_pack("{s:s, s:s}", "node", member->name, "problem", "it can't be asked");
        json_array_append_new(self->rows, row);
        if (!json_is_null(row))
            (void)!canvass_ask(&self->canvass, service->client, place, &request, &error);
    }
    answer_if_done(operation);
}
