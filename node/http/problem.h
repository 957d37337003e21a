/* Errors as application/problem+json (RFC 9457); base/net/refusal.h has their statuses.
 *
 * Threads: the one that has the request (request.h); problem_code_at() any. */
#pragma once

#include <stdint.h>

#include "base/net/refusal.h"
#include "node/http/request.h"

/** Answers a problem.
 *
 * @param code    stable, for programs: "plan_terminal"
 * @param format  the detail: one sentence a person can act on */
void problem_answer(struct request *request, uint32_t status, const char *code, const char *format, ...)
    PRINTF(4, 5);
/** The same with more members, such as `phase` (stolen; NULL: none): they never replace the standard ones. */
void problem_members(struct request *request, uint32_t status, const char *code, const char *detail,
                     json_t *members);
/** Answers for an error of the service, a view or a check. */
void problem_error(struct request *request, const struct error *error);
struct problem_code {
    const char *code;
    uint32_t status;
};
/** Every code that a problem may have, from 0; a code may be there with several statuses. @return false: past
 * the last */
bool problem_code_at(uint32_t position, struct problem_code *out);
