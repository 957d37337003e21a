/* How much memory this process may use before the kernel throttles or kills it. */
#pragma once

#include <stdint.h>

/** The lowest limit of its control group (v1 or v2) and of those above, as far as it can see them.
 * @param root  where /proc and /sys are: "" but in tests
 * @return bytes; 0: there is none */
uint64_t memory_limit_read(const char *root);
