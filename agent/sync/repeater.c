#include "agent/sync/repeater.h"

#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"

/* Not fuzzed. Input: the agent's own requests */

#define MISSES_MAX 6u /* a balancer that picks another node each time then costs one extra request in 64 */

/** @param json  NULL packs as nothing */
static bool pack_sample(const json_t *json, struct bytes *out)
{
    struct error error = {0};
    return json == NULL || value_from_json(json, out, &error) == ERROR_OK;
}

/** @return false: more than the numbers of its sample has changed */
static bool list_artifact_counts(const json_t *before, json_t *after, struct bytes *counts)
{
    const char *name;
    json_t *value;
    json_object_foreach(after, name, value)
    {
        if (strcmp(name, "sample") != 0 && !json_equal(value, json_object_get(before, name)))
            return false;
    }
    SCOPED_BYTES(old_sample, 0);
    SCOPED_BYTES(new_sample, 0);
    return json_object_size(before) == json_object_size(after) &&
           pack_sample(json_object_get(before, "sample"), &old_sample) &&
           pack_sample(json_object_get(after, "sample"), &new_sample) &&
           repeat_list_counts(bytes_span(&old_sample), bytes_span(&new_sample), counts);
}

/** Adds `counts`, and the artifacts of which more has changed. @return false: all of them must be sent */
static bool add_artifact_changes(const json_t *before, const json_t *after, json_t *changes)
{
    json_t *replaced = json_array();
    bool is_listed = json_array_size(before) == json_array_size(after);
    SCOPED_BYTES(counts, 0);
    for (size_t i = 0; is_listed && i < json_array_size(after); i++) {
        json_t *old_one = json_array_get(before, i), *new_one = json_array_get(after, i);
        const size_t length = counts.length;
        if (list_artifact_counts(old_one, new_one, &counts))
            continue;
        counts.length = length;
        is_listed = json_equal(json_object_get(old_one, "name"), json_object_get(new_one, "name")) &&
                    list_artifact_counts(old_one, old_one, &counts);
        json_array_append(replaced, new_one);
    }
    is_listed &= counts.length > 0 && json_array_size(replaced) < json_array_size(after);
    if (is_listed)
        json_object_set_new(changes, "counts", json_stringn((const char *)counts.data, counts.length - 1));
    if (is_listed && json_array_size(replaced) > 0)
        json_object_set(changes, "artifacts", replaced);
    json_decref(replaced);
    return is_listed;
}

static json_t *list_changes(json_t *before, json_t *after)
{
    const char *name;
    json_t *value, *changes = json_object();
    json_object_foreach(before, name, value)
    {
        if (json_object_get(after, name) == NULL)
            json_object_set_new(changes, name, json_null());
    }
    json_object_foreach(after, name, value)
    {
        const json_t *old_value = json_object_get(before, name);
        if (json_equal(old_value, value))
            continue;
        if (strcmp(name, "artifacts") != 0 || !add_artifact_changes(old_value, value, changes))
            json_object_set(changes, name, value);
    }
    return changes;
}

void repeater_shorten(struct repeater *self, size_t place, uint32_t route, struct bytes *body)
{
    const uint64_t node = (uint64_t)place << 32 | route;
    self->is_short = self->is_remembered && self->node == node && self->whole_count == 0;
    struct error error = {0};
    json_t *whole = NULL;
    if (json_parse(bytes_span(body), &whole, &error) !=
        ERROR_OK) { /* the node will say what is wrong with it */
        repeater_done(self);
        return;
    }
    json_t *sent = self->is_short ? list_changes(self->request, whole) : json_copy(whole);
    json_object_set_new(sent, "repeats", json_string(self->is_short ? self->tag : ""));
    if (self->is_short && self->answer_bytes > 0) {
        char answer_tag[REPEAT_TAG_BYTES];
        repeat_make_tag(span_of(self->answer, self->answer_bytes), answer_tag);
        json_object_set_new(sent, "has", json_string(answer_tag));
    }
    bytes_clear(body);
    CHECK(json_text(sent, JSON_COMPACT, body), "a request has bounds");
    repeat_make_tag(bytes_span(body), self->tag);
    json_decref(sent);
    json_decref(self->request);
    self->request = whole;
    self->node = node;
    self->is_remembered = false;
    self->whole_count -= self->whole_count > 0;
}

enum repeater_end repeater_finish(struct repeater *self, long *status, struct bytes *answer)
{
    const bool was_short = self->is_short;
    self->is_short = false;
    if (was_short && *status == 412) {
        self->misses += self->misses < MISSES_MAX;
        self->whole_count = (1u << self->misses) - 1;
        return REPEATER_ASK_AGAIN;
    }
    if (was_short)
        self->misses = 0;
    if (was_short && *status == 204 && self->answer_bytes > 0) {
        bytes_clear(answer);
        bytes_append(answer, self->answer, self->answer_bytes);
        *status = 200;
    }
    self->answer_bytes = *status == 200 && answer->length <= sizeof self->answer ? answer->length : 0;
    if (self->answer_bytes > 0)
        memcpy(self->answer, answer->data, self->answer_bytes);
    return REPEATER_ANSWERED;
}

void repeater_confirm(struct repeater *self)
{
    self->is_remembered = self->request != NULL;
}

void repeater_expect_confirmation(struct repeater *self)
{
    self->is_remembered = self->is_short;
}

void repeater_done(struct repeater *self)
{
    json_decref(self->request);
    *self = (struct repeater){0};
}
