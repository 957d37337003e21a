/* The keys that keep landings of one name in their order: 'k', a digest of the name, a number, and the segment's key.
 *
 * Threads: any. */
#pragma once

#include "agent/relay/inbox_place.h"
#include "agent/relay/partial.h"
#include "base/schema/schema.h"

#define ROW_BYTES  (1u + 8u)                            /* the prefix shared by all turns of one name */
#define TURN_BYTES (ROW_BYTES + 8u + PARTIAL_KEY_BYTES) /* the whole key of a turn */

extern const struct schema landing_schema;

void turn_make(const struct landing *landing, uint64_t number, const uint8_t key[PARTIAL_KEY_BYTES],
               uint8_t out[TURN_BYTES]);
const uint8_t *turn_key(const uint8_t turn[TURN_BYTES]);
/** Finds the previous turn with the same name.
 * @param out  gets that turn's segment key
 * @return ERROR_NOT_FOUND, without a message, if there is none */
enum error_code turn_before(struct kv *kv, const uint8_t turn[TURN_BYTES], uint8_t out[PARTIAL_KEY_BYTES],
                            struct error *error) MUST_USE;
