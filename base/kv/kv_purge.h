/* Takes replaced and deleted values out of a store's files, where they otherwise stay until a merge happens to meet them.
 *
 * Threads: any that may wait for the disk. */
#pragma once

#include "base/error.h"

/** Rewrites the tables that may have keys with one of these first bytes. If the store is a checkpoint, the
 * original keeps its tables.
 * @param folder holds a store that has no write-ahead log and isn't open */
enum error_code kv_purge(const char *folder, const char *first_bytes, struct error *error) MUST_USE;
