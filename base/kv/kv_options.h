/* How RocksDB is set up for a store: its memory, tables and levels. For kv.c. */
#pragma once

#include <rocksdb/c.h>

#include "base/kv/kv.h"

/* A quarter of the memory each; the last quarter is block cache. The larger a buffer and the more of them lie
 * on the first level before they are merged with the next one, the less often that is written anew: it was a
 * quarter of a write's processor time with buffers of an eighth and four files. For each of those files, a
 * read also looks at its filter. */
#define WRITE_BUFFERS 3
#define SLOW_FILES    20 /* on the first level: from here on writers are slowed down */

/** For write buffers and block cache together. */
size_t kv_options_memory(const struct kv_options *wanted);
rocksdb_options_t *kv_options_make(const struct kv_options *wanted);
