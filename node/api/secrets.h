/* Encrypts the secrets of alert targets and issuers at the node that receives them, so that no log sees their values.
 *
 * Threads: HTTP's, the one that has the request's connection; for a trial, the lane for previews. */
#pragma once

#include "node/http/request.h"

/** Checks a change's body, while it is still in clear.
 * @param out  the cluster's level; 0: secrets stay in clear, because it is below 8, or a node may lack security
 * @return ERROR_INVALID, also if the client has sent ciphertext */
enum error_code secrets_check(struct request *request, uint32_t *out, struct error *error) MUST_USE;
/** Encrypts the body's field `name` and moves it to `sealed_name`. An empty or missing field is left
 * alone. */
void secrets_seal(struct request *request, uint32_t level, const char *name, const char *sealed_name,
                  const char *binding);
