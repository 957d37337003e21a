/* How two revisions of settings differ. Secrets are compared by their ciphertext, which stays if a secret is set again. */
#pragma once

#include "base/arena.h"
#include "base/revision.h"

/** @return NULL: there is none of that name */
const struct setting *settings_find_value(const struct setting *values, size_t count, const char *name);
/** @param other  may be NULL */
bool settings_are_same(const struct setting *one, const struct setting *other);
/** The names in `these` that `those` lacks, or with `counts_values` has with another value. @return NULL: none */
const char *settings_name_differences(const struct revision *these, const struct revision *those,
                                      bool counts_values, struct arena *arena);
/** "sets POOL, and removes OLD". @return NULL: they are the same */
const char *settings_describe_changes(const struct revision *from, const struct revision *to,
                                      struct arena *arena);
