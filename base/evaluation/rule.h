/* A flag's targeting with the shared rules that it names by `$ref`: they are put in place before it is compiled. */
#pragma once

#include "base/error.h"

#define RULE_EVALUATORS "$evaluators" /* the member of a file, or of a flag, with shared rules by name */

struct json_t;
struct logic;

/** @param evaluators  the shared rules; may be NULL
 * @param used         gets those that the rule names, by name; may be NULL
 * @param out          NULL: there is no rule
 * @return ERROR_INVALID naming the place */
enum error_code rule_compile(const struct json_t *targeting, const struct json_t *evaluators,
                             struct json_t *used, struct logic **out, struct error *error) MUST_USE;
/** The rule with the shared ones in place. @return a new reference; NULL: it is invalid */
struct json_t *rule_expand(const struct json_t *targeting, const struct json_t *evaluators);
/** Moves the shared rules of a flag into those of a file. Two flags may have different ones of one name, from different
 * files: then the later ones get other names. */
void rule_share(struct json_t *flag, struct json_t *shared);
