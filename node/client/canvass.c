#include "node/client/canvass.h"

#include <jansson.h>

#include "base/check.h"
#include "base/schema/schema.h"

/* Fuzzed by: answer */

void canvass_init(struct canvass *self, canvass_answer_fn *on_answer, void *context)
{
    *self = (struct canvass){.on_answer = on_answer, .context = context};
}

static void pass_answer(void *context, const struct client_answer *http)
{
    struct canvass_question *question = context;
    const struct canvass *self = question->owner;
    struct canvass_answer answer = {
        .http = http, .is_ok = http->error == ERROR_OK && http->status == 200, .why = http->message};
    struct error error = {0};
    question->call = NULL;
    if (http->error == ERROR_OK && json_parse(http->body, &answer.json, &error) != ERROR_OK)
        answer.why = error.message;
    self->on_answer(self->context, (uint32_t)(question - self->questions), &answer);
    json_decref(answer.json);
}

enum error_code canvass_ask(struct canvass *self, struct client *client, uint32_t place,
                            const struct client_request *request, struct error *error)
{
    CHECK(!canvass_is_open(self, place), "question %u is still open", place);
    struct canvass_question *question = &self->questions[place];
    struct client_request own = *request;
    question->owner = self;
    own.done = pass_answer;
    own.context = question;
    return client_send(client, &own, &question->call, error);
}

bool canvass_is_open(const struct canvass *self, uint32_t place)
{
    CHECK(place < CANVASS_PLACES_MAX, "question %u of at most %u", place, CANVASS_PLACES_MAX);
    return self->questions[place].call != NULL;
}

bool canvass_is_over(const struct canvass *self)
{
    for (uint32_t place = 0; place < CANVASS_PLACES_MAX; place++)
        if (canvass_is_open(self, place))
            return false;
    return true;
}

void canvass_cancel(struct canvass *self)
{
    for (uint32_t place = 0; place < CANVASS_PLACES_MAX; place++) {
        client_cancel(self->questions[place].call);
        self->questions[place].call = NULL;
    }
}
