#include "base/evaluation/ofrep.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/logic.h"
#include "base/evaluation/snapshot.h"
#include "base/hash.h"
#include "base/schema/json_lenient.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: targeting */

#define STEPS_MAX          (10u * LOGIC_STEPS_MAX) /* of all flags together */
#define CONTEXT_VALUES_MAX 65536u                  /* of a body: an empty list takes two bytes of it */

void ofrep_refuse(const char *key, const char *code, const char *details, struct bytes *out)
{
    /* Java's provider throws at an answer without metadata, before it looks at the status. */
    json_t *json = json_pack("{s:s, s:s, s:{}}", "errorCode", code, "errorDetails", details, "metadata");
    if (key != NULL)
        json_object_set_new(json, "key", json_string(key));
    const bool written = json_text(json, JSON_COMPACT, out);
    CHECK(written, "a refusal has bounds");
    json_decref(json);
}

static bool refuse(const struct ofrep_question *question, const char *code, const char *details,
                   struct bytes *out)
{
    ofrep_refuse(question->key, code, details, out);
    return false;
}

/* @param body  the parsed one, to be let go of  @param context  in it; NULL: empty  @return false: refused */
static bool read_context(const struct ofrep_question *question, json_t **body, const json_t **context,
                         struct bytes *out)
{
    struct error error = {0};
    if (question->body.bytes == 0)
        return true;
    if (json_tokens(question->body) > CONTEXT_VALUES_MAX)
        return refuse(question, "INVALID_CONTEXT", "the context has more than 65536 values and keys", out);
    if (json_parse_leniently(question->body, body, &error) != ERROR_OK) {
        *body = NULL;
        return refuse(question, "PARSE_ERROR", error.message, out);
    }
    const json_t *given = json_object_get(*body, "context");
    const json_t *targeting_key = json_object_get(given, "targetingKey");
    if (!json_is_object(*body) || (given != NULL && !json_is_object(given) && !json_is_null(given)))
        return refuse(question, "INVALID_CONTEXT", "the body is {\"context\": {...}}, with an object", out);
    if (targeting_key != NULL && !json_is_string(targeting_key) && !json_is_null(targeting_key))
        return refuse(question, "INVALID_CONTEXT", "targetingKey: it is a text", out);
    *context = json_is_object(given) ? given : NULL;
    return true;
}

static uint32_t evaluate(const struct flag_snapshot *flags, const struct ofrep_question *question,
                         const json_t *context, struct bytes *out)
{
    uint32_t steps_left = STEPS_MAX, status = 200;
    SCOPED_ARENA(arena, LOGIC_ARENA_BYTES);
    struct flag_asker asker = {.context = context,
                               .wall_s = question->wall_s,
                               .arena = &arena,
                               .sees = question->sees,
                               .own = question->own,
                               .viewer = question->viewer};
    if (question->key == NULL) {
        asker.steps_left = &steps_left;
        bytes_append_text(out, "{\"flags\":[");
        flag_snapshot_evaluate_all(flags, &asker, out);
        bytes_append_text(out, "]");
    } else if (question->sees != NULL && !question->sees(question->viewer, question->key)) {
        ofrep_refuse(question->key, "FLAG_NOT_FOUND", "this flag is beyond the limits of your role", out);
        status = 404;
    } else if (!flag_snapshot_evaluate(flags, question->key, &asker, question->metadata, out)) {
        ofrep_refuse(question->key, "FLAG_NOT_FOUND", "there is no such flag", out);
        status = 404;
    }
    return status;
}

uint32_t ofrep_answer(const struct flag_snapshot *flags, const struct ofrep_question *question,
                      struct bytes *out)
{
    json_t *body = NULL;
    const json_t *context = NULL;
    struct ofrep_question asked = *question;
    char *key = question->key != NULL ? text_copy(question->key) : NULL;
    for (size_t i = 0; key != NULL && key[i] != '\0'; i++)
        if (key[i] == '+') /* Ruby escapes a space in this way, and no key has a plus */
            key[i] = ' ';
    asked.key = key;
    const uint32_t status =
        read_context(&asked, &body, &context, out) ? evaluate(flags, &asked, context, out) : 400;
    free(key);
    json_decref(body);
    return status;
}

void ofrep_tag(struct span flags, char out[OFREP_TAG_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(flags.data, flags.bytes, digest);
    hex_encode(digest, (OFREP_TAG_BYTES - 1) / 2, out);
}

bool ofrep_knows(const char *list, const char *tag)
{
    return list != NULL && (strcmp(list, "*") == 0 || strstr(list, tag) != NULL);
}
