/* For whoever keeps something that was read from a store: it holds for as long as this number stays. */
#pragma once

#include <stdint.h>

struct kv;

/** Rises by one as each kv_write() ends, also a failed one. Any thread. */
uint64_t kv_writes(struct kv *self);
