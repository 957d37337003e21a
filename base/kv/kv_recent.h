/* Rows that were read lately, as the store has them now. Most commands read a row and write it again; finding
 * it among all its versions in RocksDB costs ten times a look in here.
 *
 * A key has one of four places, by its hash, and takes it from whichever key had it. Long rows aren't kept. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

struct kv_recent;

struct kv_recent *kv_recent_new(void);
void kv_recent_free(struct kv_recent *self);
void kv_recent_clear(struct kv_recent *self);
/** Appends the value to `value`. @param hash  of the key, here and below @return false: it isn't kept */
bool kv_recent_get(const struct kv_recent *self, struct span key, uint32_t hash, struct bytes *value);
/** It was read, and the store has it so. */
void kv_recent_keep(struct kv_recent *self, struct span key, uint32_t hash, struct span value);
/** It was written to the store. @param value  NULL: deleted */
void kv_recent_follow(struct kv_recent *self, struct span key, uint32_t hash, const struct span *value);
