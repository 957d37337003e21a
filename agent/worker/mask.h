/* Replaces secrets in a worker's output with stars. The text never grows. */
#pragma once

#include "agent/worker/environment_file.h"

#define MASK_BYTES_MIN 6u /* a shorter value, such as a port or "true", would match harmless words */

/** Each line of each value, and the passwords of URLs in them. */
void mask_values(char *text, const struct variable *variables);
void mask_url_passwords(char *text);
