#include "node/offline/node_call.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <uv.h>

#include "base/check.h"
#include "base/crypto/authority.h"
#include "base/crypto/tls.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: one member of what json_parse() took */

#define TOKEN_VALID_S 900u /* the two clocks may differ */

struct question {
    bool over;
    json_t *json;
    struct error error;
};

static enum error_code code_of(uint32_t status)
{
    return status == 404                    ? ERROR_NOT_FOUND
           : status == 409                  ? ERROR_CONFLICT
           : status == 429 || status >= 500 ? ERROR_UNAVAILABLE
                                            : ERROR_DENIED;
}

static void on_answer(void *context, const struct client_answer *answer)
{
    struct question *question = context;
    json_t *json = NULL;
    question->over = true;
    if (answer->error != ERROR_OK) {
        (void)error_set(&question->error, answer->error, "%s", answer->message);
        return;
    }
    if (json_parse(answer->body, &json, &question->error) != ERROR_OK)
        return;
    const char *detail = json_string_value(json_object_get(json, "detail"));
    if (answer->status == 200)
        question->json = json_incref(json);
    else
        (void)error_set(&question->error, code_of(answer->status), "%s",
                        detail ? detail : "the node refused without a reason");
    json_decref(json);
}

enum error_code node_call(struct client_request request, const char *pin, json_t **out, struct error *error)
{
    struct question question = {0};
    struct tls *tls = NULL;
    struct client_call *call = NULL;
    uv_loop_t loop;
    if (pin && tls_open_pinned(pin, &tls, error) != ERROR_OK)
        return error->code;
    CHECK(uv_loop_init(&loop) == 0, "no loop");
    struct client *client = client_open(&loop, tls);
    request.timeout_ms = request.timeout_ms > 0 ? request.timeout_ms : NODE_CALL_MS;
    request.done = on_answer;
    request.context = &question;
    if (client_send(client, &request, &call, &question.error) == ERROR_OK)
        while (!question.over)
            uv_run(&loop, UV_RUN_ONCE);
    client_close(client);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    tls_close(tls);
    *error = question.error;
    if (error->code == ERROR_OK)
        *out = question.json;
    return error->code;
}

enum error_code node_call_as_root(struct client_request request, const struct authority *authority,
                                  const char *name, json_t **out, struct error *error)
{
    char token[AUTHORITY_PERMIT_BYTES], header[AUTHORITY_PERMIT_BYTES + 32], pin[AUTHORITY_PIN_BYTES];
    if (!authority)
        return node_call(request, NULL, out, error);
    if (strncmp(request.base, "https://", 8) != 0)
        return error_set(error, ERROR_INVALID, "with `security: on`, the URL of a node begins with https://");
    const struct permit permit = {
        .purpose = PERMIT_ADMIN, .holder = name, .until_s = (uint64_t)time(NULL) + TOKEN_VALID_S};
    authority_permit(authority, &permit, token);
    authority_pin(authority, pin);
    snprintf(header, sizeof header, "Authorization: Bearer %s", token);
    request.headers[0] = header;
    return node_call(request, pin, out, error);
}
