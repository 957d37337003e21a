/* What an agent needs in order to use several nodes: their addresses and zones, and the place of an answer's flags in the cluster's
 * history (agent/flags/switch_order.h). Both of its requests get these.
 *
 * Threads: any. */
#pragma once

#include "node/requests/service.h"

#define BEARINGS_TAG_BYTES 17u
/** Between two looks for a host that switches without an offer. No entry touches its record when that version is rolled back. */
#define UNOFFERED_LOOK_MS  400u

/** A `--local` activation that a host obeys. */
struct held_act {
    const char *id, *name;
    uint64_t at_ms;
};
extern const struct schema held_act_schema;

/** The member `order` of an answer. Call it after the flags were read.
 * @param time_ms  of the view's last entry  @return a new reference */
struct json_t *bearings_order(struct view *view, uint64_t time_ms, struct local_switches *switches);
/** Does this state know the activation, a later one of the same switch, or a later reset? Then its flags decide. */
bool bearings_is_settled(struct view *view, const struct held_act *act);
/** A number that changes with each activation, even if the same flags were killed before. */
uint64_t bearings_hash_switches(struct view *view, struct local_switches *switches);

/** This node's zone; NULL: it has none, or all members share it. */
const char *bearings_zone(const struct service_status *node);
void bearings_members_tag(const struct service_status *node, char out[BEARINGS_TAG_BYTES]);
/** Sets `members` and `members_tag`. */
void bearings_add_members(const struct service_status *node, struct json_t *answer);
