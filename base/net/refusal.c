#include "base/net/refusal.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* 4xx: the request is at fault; 503: it may go away by itself; 504: it may have happened. */
static const uint16_t statuses[ERROR_COUNT][REFUSAL_BY_COUNT] = {
    /* API, operation, agent */
    [ERROR_INVALID] = {422, 422, 400},    [ERROR_TOO_BIG] = {413, 413, 400},
    [ERROR_NOT_FOUND] = {404, 503, 404},  [ERROR_EXISTS] = {409, 409, 400},
    [ERROR_CONFLICT] = {409, 409, 409},   [ERROR_BUSY] = {503, 503, 409},
    [ERROR_NOT_LEADER] = {503, 503, 400}, [ERROR_UNAVAILABLE] = {503, 503, 400},
    [ERROR_UNKNOWN] = {504, 504, 400},    [ERROR_TIMEOUT] = {504, 504, 400},
    [ERROR_DENIED] = {403, 503, 400},     [ERROR_IO] = {500, 503, 500},
    [ERROR_NO_SPACE] = {507, 507, 507},   [ERROR_CORRUPT] = {500, 503, 400},
    [ERROR_LOCKED] = {409, 503, 400},     [ERROR_CLOSED] = {503, 503, 400},
};

uint32_t refusal_status(enum refusal_by by, enum error_code code)
{
    CHECK(code > ERROR_OK && code < ERROR_COUNT, "error code %d", (int)code);
    return statuses[code][by];
}

struct json_t *refusal_json(const char *code, const char *detail)
{
    return json_pack("{s:s, s:s}", "code", code, "detail", detail);
}

void refusal_title(const char *code, char out[REFUSAL_TITLE_BYTES])
{
    snprintf(out, REFUSAL_TITLE_BYTES, "%s", code);
    for (char *at = out; *at != '\0'; at++)
        if (*at == '_')
            *at = ' ';
    out[0] = (char)toupper((unsigned char)out[0]);
}

bool refusal_is_ours(const struct json_t *json)
{
    const char *type = json_string_value(json_object_get(json, "type"));
    return type && strncmp(type, PROBLEM_TYPE_PREFIX, strlen(PROBLEM_TYPE_PREFIX)) == 0;
}

struct json_t *refusal_problem(uint32_t status, const char *code, const char *detail)
{
    char title[REFUSAL_TITLE_BYTES];
    refusal_title(code, title);
    return json_pack("{s:s+, s:s, s:i, s:s, s:s}", "type", PROBLEM_TYPE_PREFIX, code, "title", title,
                     "status", (int)status, "detail", detail, "code", code);
}
