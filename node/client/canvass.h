/* Asks several nodes at once. The owner gives each question a place, such as a member's index, and gets each answer with
 * that place.
 *
 * A canvass must not move in memory while a question is open. Before its memory is freed, cancel it or close its client.
 *
 * Threads: the loop thread. */
#pragma once

#include "node/client/client.h"

#define CANVASS_PLACES_MAX (4u * NODES_MAX) /* members, former members, and the addresses in `join` */

struct canvass_answer {
    const struct client_answer *http;
    bool is_ok;          /* the node answered 200 */
    struct json_t *json; /* the body, whatever the status; borrowed. NULL: there is none, or it isn't JSON */
    const char *why;     /* why `json` is NULL */
};
/** The question is no longer open when this is called. It may ask again, cancel, or free the canvass. */
typedef void canvass_answer_fn(void *context, uint32_t place, const struct canvass_answer *answer);

struct canvass {
    canvass_answer_fn *on_answer;
    void *context;
    struct canvass_question {
        struct canvass *owner;
        struct client_call *call; /* NULL: not open */
    } questions[CANVASS_PLACES_MAX];
};

void canvass_init(struct canvass *self, canvass_answer_fn *on_answer, void *context);
/** @param place  must not be open  @param request  without `done` and `context`
 * @return an error of client_send(); no answer follows then */
enum error_code canvass_ask(struct canvass *self, struct client *client, uint32_t place,
                            const struct client_request *request, struct error *error) MUST_USE;
bool canvass_is_open(const struct canvass *self, uint32_t place);
/** Is no question open? */
bool canvass_is_over(const struct canvass *self);
/** Drops the open questions; they get no answers. */
void canvass_cancel(struct canvass *self);
