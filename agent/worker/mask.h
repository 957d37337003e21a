/* Replaces what may be a secret in a worker's output with stars. */
#pragma once

#include "base/archive/environment_file.h"

#define MASK_BYTES_MIN 6u /* a shorter value, such as a port or "true", would match harmless words */

/** Masks each line of each value, the passwords of URLs, and what follows words such as `password=` and `Bearer`, also where JSON has
 * escaped them. A value becomes ***NAME***, or only stars if there is no room for its name.
 * @param bytes  of the room that `text` is in */
void mask_secrets(char *text, size_t bytes, const struct variable *variables);
