/* What the running round has measured so far. Only its witness knows that, so another node asks it. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "node/drill/drills_internal.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: a node's answer, which is only passed on */

#define WITNESS_MS   1000u
#define ANSWER_BYTES (256u * 1024u)

static void answer_unknown(struct operation *operation)
{
    operation_answer(operation, 200, json_pack("{s:n, s:n}", "round", "measurement"));
}

static void on_witness_answer(void *context, const struct client_answer *answer)
{
    struct operation *operation = context;
    json_t *json = NULL;
    operation->call = NULL;
    if (answer->error == ERROR_OK && answer->status == 200)
        json = json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL);
    if (json != NULL)
        operation_answer(operation, 200, json);
    else
        answer_unknown(operation);
}

static bool ask_witness(struct operation *operation, uint64_t drill_id, const char *witness)
{
    const struct service *service = operation->service;
    char path[64];
    struct error error = {0};
    struct client_request request = {.path = path,
                                     .timeout_ms = WITNESS_MS,
                                     .answer_bytes_max = ANSWER_BYTES,
                                     .done = on_witness_answer,
                                     .context = operation};
    snprintf(path, sizeof path, "/v1/internal/drills/%" PRIu64 "/live", drill_id);
    for (uint32_t i = 0; witness != NULL && i < service->now.member_count; i++)
        if (strcmp(member_name(service, service->now.members[i].node_id), witness) == 0)
            request.base = member_url(service, service->now.members[i].node_id);
    return text_given(request.base) &&
           client_send(service->client, &request, &operation->call, &error) == ERROR_OK;
}

void drill_live_run(struct operation *operation)
{
    const struct drills *self = operation_room(operation);
    const struct drill *drill = &self->drill;
    if (drill->id == 0 ||
        json_integer_value(json_object_get(operation->body, "drill_id")) != (json_int_t)drill->id) {
        answer_unknown(operation);
        return;
    }
    const struct drill_round *round = &drill->rounds[drill->round];
    if (self->step.witness != NULL)
        operation_answer(operation, 200,
                         json_pack("{s:I, s:o}", "round", (json_int_t)drill->round, "measurement",
                                   witness_show_progress(self, round)));
    else if (!json_is_true(json_object_get(operation->body, "asks_witness")) ||
             !ask_witness(operation, drill->id, round->witness.name))
        answer_unknown(operation);
}
