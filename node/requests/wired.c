#include "node/requests/wired.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/requests/internal.h"
#include "node/requests/several.h"

static_assert(INTERNAL_BODY_MAX <= CALL_ANSWER_BYTES_MAX, "an answer takes the outcomes of one trip");

/* --- on a follower --- */

struct consensus_call *wired_call(struct service *self, uint64_t to, enum wired_subject subject,
                                  struct span body, consensus_answer_fn *done, void *context)
{
    if (self->consensus == NULL)
        return NULL;
    return consensus_call(self->consensus, to, subject, body, done, context);
}

void wired_cancel(struct service *self, struct consensus_call *call)
{
    if (self->consensus != NULL) /* otherwise its calls have gone with it */
        consensus_call_cancel(self->consensus, call);
}

/* --- on the leader --- */

struct served {
    struct service *service;
    struct consensus_caller caller;
    struct service_call confirm;
    uint8_t body[];
};

static void answer_caller(void *context, struct span answer)
{
    struct served *self = context;
    if (self->service->consensus != NULL)
        consensus_answer_call(self->service->consensus, self->caller, answer);
    free(self);
}

static void on_confirmed(void *context, const struct outcome *outcome)
{
    SCOPED_BYTES(packed, 0);
    outcome_encode(outcome, &packed);
    answer_caller(context, bytes_span(&packed));
}

static void start_confirm(struct served *self, uint64_t deadline_ms)
{
    struct error error = {0};
    self->confirm = (struct service_call){
        .deadline_ms = deadline_ms, .forwarded = true, .done = on_confirmed, .context = self};
    if (service_confirm(self->service, &self->confirm, &error) == ERROR_OK)
        return;
    struct outcome refused = {.error = error.code};
    (void)text_print(refused.message, sizeof refused.message, "%s", error.message);
    on_confirmed(self, &refused);
}

/* Calls go through the mailbox, so that they gather with those of this node's own clients. */
void wired_serve(void *context, struct consensus_caller caller, uint32_t subject, struct span body)
{
    struct service *service = context;
    const struct member_row *member = members_find(&service->members, caller.node_id);
    const bool is_removed = member != NULL && member->removed;
    const uint64_t deadline_ms = clock_now_ms(&service->clock) + service->config->api_write_timeout_ms;
    struct served *self = memory_new(sizeof *self + body.bytes);
    self->service = service;
    self->caller = caller;
    if (!is_removed && subject == WIRED_CONFIRM) {
        start_confirm(self, deadline_ms);
    } else if (!is_removed && subject == WIRED_CHANGES && several_count(body) > 0) {
        memcpy(self->body, body.data, body.bytes);
        several_start(service, span_of(self->body, body.bytes), deadline_ms, answer_caller, self);
    } else {
        answer_caller(self, (struct span){0});
    }
}
