/* The memory of all stores of a process. Whoever opens one says what it is best at; only the program knows what there is. */
#pragma once

/** Stores that are opened from now on get this share of their kv_options.memory_bytes. @param percent  1 .. 100 */
void kv_memory_share(unsigned percent);
