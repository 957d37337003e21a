/* The `commands` of a manifest. */
#pragma once

#include "base/archive/artifact.h"

/** Fills `commands` from `packed_commands`. */
enum error_code artifact_commands_parse(struct artifact *self, struct arena *arena,
                                        struct error *error) MUST_USE;
/** @return NULL with `error` set: no such command, or it was given arguments and takes none */
const struct artifact_command *artifact_commands_find(const struct artifact *self, const char *name,
                                                      bool has_arguments, struct error *error);
