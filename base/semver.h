/* Versions as semver.org orders them; "v1" and "1.2" are versions, too. Pure. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

struct semver {
    uint64_t numbers[3];
    struct span prerelease; /* "alpha.1"; empty: a release, which comes after all of them */
};

bool semver_parse(struct span text, struct semver *out);
/** @param relation  =, !=, <, <=, >, >=, ^ (same major) or ~ (same minor)  @param known  false for any other */
bool semver_holds(const struct semver *a, struct span relation, const struct semver *b, bool *known);

/** A need is a relation and a version: ">=2.4.0". */
bool semver_need_is_valid(const char *need);
/** False if either is NULL, or can't be parsed. */
bool semver_meets(const char *version, const char *need);
