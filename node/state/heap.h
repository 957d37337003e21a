/* The allocator, set up for one thread that applies and a loop that must not wait.
 *
 * What is applied goes to random places of RocksDB's memtables: 48 MiB in the heap of the thread that writes
 * them. In small pages, a quarter of the time went into page faults and address translation. */
#pragma once

#include <stdint.h>

/** First in main(): no two threads share a heap, and what was a memtable serves the next one. Where memory is scarce,
 * the stores get less, and what is freed goes back instead.
 * @param memory_bytes  that the process may use; 0: no limit
 * @return the share of their memory that the stores get, in percent */
unsigned heap_open(uint64_t memory_bytes);
/** From the thread that will apply: asks for huge pages in its heap. Without heap_open(), or where memory is scarce, it does nothing. */
void heap_in_huge_pages(void);
