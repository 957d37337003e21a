#include "node/http/log_desk.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"

struct place {
    char host_id[NAME_BYTES_MAX + 1];
    json_t *question, *answer; /* only copies leave the lock */
    uint64_t asked_ms;
};

struct log_desk {
    pthread_mutex_t lock;
    struct place places[LOG_DESK_PLACES];
    uint32_t count;
};

struct log_desk *log_desk_new(void)
{
    struct log_desk *self = memory_zero(1, sizeof *self);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    return self;
}

static void drop_place(struct log_desk *self, struct place *place)
{
    json_decref(place->question);
    json_decref(place->answer);
    *place = self->places[--self->count];
}

void log_desk_free(struct log_desk *self)
{
    if (self == NULL)
        return;
    while (self->count > 0)
        drop_place(self, self->places);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

/** Drops expired places on its way. @param question  NULL: any without an answer */
static struct place *find_place(struct log_desk *self, const char *host_id, const json_t *question,
                                uint64_t now_ms)
{
    for (uint32_t i = self->count; i-- > 0;) {
        struct place *place = &self->places[i];
        if (now_ms > place->asked_ms + LOG_DESK_KEEP_MS)
            drop_place(self, place);
        else if (strcmp(place->host_id, host_id) == 0 &&
                 (question != NULL ? json_equal(place->question, question) : place->answer == NULL))
            return place;
    }
    return NULL;
}

static struct place *add_place(struct log_desk *self, const char *host_id, const json_t *question)
{
    struct place *oldest = self->places;
    for (uint32_t i = 0; i < self->count; i++)
        oldest = self->places[i].asked_ms < oldest->asked_ms ? &self->places[i] : oldest;
    if (self->count == LOG_DESK_PLACES)
        drop_place(self, oldest);
    struct place *place = &self->places[self->count++];
    *place = (struct place){.question = json_deep_copy(question)};
    (void)text_print(place->host_id, sizeof place->host_id, "%s", host_id);
    return place;
}

json_t *log_desk_ask(struct log_desk *self, const char *host_id, const struct log_question *question,
                     uint64_t now_ms)
{
    json_t *asked = schema_to_json(&log_question_schema, question);
    pthread_mutex_lock(&self->lock);
    struct place *place = find_place(self, host_id, asked, now_ms);
    if (place == NULL)
        place = add_place(self, host_id, asked);
    place->asked_ms = now_ms;
    json_t *answer = json_deep_copy(place->answer);
    pthread_mutex_unlock(&self->lock);
    json_decref(asked);
    return answer;
}

json_t *log_desk_find_question(struct log_desk *self, const char *host_id, uint64_t now_ms)
{
    pthread_mutex_lock(&self->lock);
    const struct place *place = find_place(self, host_id, NULL, now_ms);
    json_t *question = place != NULL ? json_deep_copy(place->question) : NULL;
    pthread_mutex_unlock(&self->lock);
    return question;
}

void log_desk_take_answer(struct log_desk *self, const char *host_id, const struct log_answer *answer,
                          uint64_t now_ms)
{
    char output[LOG_TEXT_BYTES_MAX + 1];
    json_t *asked = schema_to_json(&log_question_schema, &answer->question);
    (void)text_print(output, sizeof output, "%s", answer->output != NULL ? answer->output : "");
    const char *lines = log_take_lines(output, answer->question.lines);
    pthread_mutex_lock(&self->lock);
    struct place *place = find_place(self, host_id, asked, now_ms);
    if (place != NULL && place->answer == NULL)
        place->answer = text_given(answer->version)
                            ? json_pack("{s:s, s:s}", "version", answer->version, "output", lines)
                            : json_object();
    pthread_mutex_unlock(&self->lock);
    json_decref(asked);
}
