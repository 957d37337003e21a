#include "agent/join/ask.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/sync/pinned.h"
#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: two members of what json_parse() took */

#define CONNECT_MS     5000u
#define ANSWER_MS      20000u
#define ANSWER_BYTES   (64u * 1024u)
#define PAUSE_FIRST_MS 500u
#define PAUSE_LAST_MS  15000u

static enum error_code read_answer(long status, struct span body, json_t **labels, struct error *error)
{
    json_t *json = NULL;
    if (json_parse(body, &json, error) != ERROR_OK) /* a proxy's page */
        return error_set(error, ERROR_UNAVAILABLE, "the answer (HTTP %ld) isn't from a node", status);
    const char *detail = json_string_value(json_object_get(json, "detail"));
    *error = (struct error){0};
    if (status == 200 && json_is_object(json_object_get(json, "labels")))
        *labels = json_incref(json_object_get(json, "labels"));
    else
        (void)error_set(error,
                        status == 409                    ? ERROR_CONFLICT
                        : status == 403 || status == 422 ? ERROR_DENIED
                                                         : ERROR_UNAVAILABLE,
                        "%s", detail ? detail : "the answer isn't from a node");
    json_decref(json);
    return error->code;
}

static enum error_code ask_node(const struct join_question *question, const char *node, const char *body,
                                json_t **labels, struct error *error)
{
    char url[2048], fault[CURL_ERROR_SIZE] = "";
    struct pinned pinned = {.pin = question->invitation->pin, .path = "", .only_reads = true};
    SCOPED_BYTES(answer, ANSWER_BYTES);
    long status = 0;
    struct http_call call = {.url = url,
                             .body = span_text(body),
                             .ca_file = question->ca_file,
                             .proxy = true,
                             .connect_ms = CONNECT_MS,
                             .timeout_ms = ANSWER_MS,
                             .fault = fault,
                             .answer = &answer};
    snprintf(url, sizeof url, "%s/v1/invitations/join", node);
    http_call_header(&call.headers, "Content-Type: application/json");
    if (pinned.pin != NULL && call.ca_file == NULL)
        pinned_set_trust(&pinned, &call);
    pinned.curl = http_call_prepare(NULL, &call);
    const CURLcode result = curl_easy_perform(pinned.curl);
    (void)curl_easy_getinfo(pinned.curl, CURLINFO_RESPONSE_CODE, &status);
    if (result == CURLE_OK)
        (void)read_answer(status, bytes_span(&answer), labels, error);
    else if (result == CURLE_ABORTED_BY_CALLBACK)
        (void)error_set(error, ERROR_UNAVAILABLE,
                        "its authority isn't the invitation's, so nothing was sent. If the authority was "
                        "renewed, make a new invitation");
    else
        (void)error_set(error, ERROR_UNAVAILABLE, "%s", fault[0] ? fault : curl_easy_strerror(result));
    curl_easy_cleanup(pinned.curl);
    curl_slist_free_all(call.headers);
    return error->code;
}

static enum error_code ask_each_node(const struct join_question *question, const char *body, json_t **labels,
                                     struct error *error)
{
    for (size_t i = 0; i < question->invitation->url_count; i++) {
        const char *node = question->invitation->urls[i];
        if (ask_node(question, node, body, labels, error) != ERROR_UNAVAILABLE)
            return error->code;
        fprintf(stderr, "edged join: %s: %s\n", node, error->message);
    }
    return error_set(error, ERROR_UNAVAILABLE,
                     "no node could admit this host. Repeating this is safe, and --wait 10m keeps trying");
}

enum error_code join_ask(const struct join_question *question, json_t **labels, struct error *error)
{
    const uint64_t began_ms = clock_monotonic_ms();
    json_t *json = json_pack("{s:s, s:s, s:s}", "invitation", question->invitation->secret, "host_id",
                             question->name, "token", question->token);
    char *body = json_dumps(json, JSON_COMPACT);
    CHECK(body != NULL, "out of memory");
    for (uint64_t round = 0;; round++) {
        const enum error_code code = ask_each_node(question, body, labels, error);
        uint32_t random;
        if (code == ERROR_OK || code == ERROR_DENIED || clock_monotonic_ms() - began_ms >= question->wait_ms)
            break;
        if (code == ERROR_CONFLICT)
            fprintf(stderr, "edged join: waiting, because %s\n", error->message);
        random_bytes(&random, sizeof random);
        clock_sleep(backoff_spread(backoff_ms(PAUSE_FIRST_MS, PAUSE_LAST_MS, round), random));
    }
    free(body);
    json_decref(json);
    return error->code;
}
