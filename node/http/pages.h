/* Keeps the unused part of each connection's buffer out of memory.
 *
 * libmicrohttpd clears all of that buffer for each request, which makes every page resident. It has no option against that, so its
 * calls of memset() are bound to a function with the same result that doesn't write to pages which are zero already.
 * See docs/decisions/0079.
 *
 * Threads: any. */
#pragma once

#include <stddef.h>

/** Call it before libmicrohttpd starts. If the library can't be rebound, it works as before, with more memory. */
void pages_rebind_memset(void);
/** Returns the whole pages in this part of the heap to the kernel; their content is lost. */
void pages_release(void *start, size_t bytes);
/** Does so for the next buffer that libmicrohttpd clears on this thread: malloc() may have given it pages that were resident. */
void pages_release_next_buffer(void);
