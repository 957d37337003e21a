/* The indexes of the budget (gates/budget.h). A host that switches without trouble, in a plan without one_per, is in none.
 *
 *   'm' "down/" plan \0 slot(1) host               hosts that it has switched, and that don't serve
 *   'm' "list/" plan \0 list(1) number(8) host     hosts that wait, by stage or by group
 *   'm' "busy/" artifact \0 group(8) host          hosts that keep their partners from switching
 *   'm' "group/" artifact \0 label(8) host         the group under which a host is busy
 *   'm' "member/" and "joined/"                    like these two, for all hosts of a group that answer questions
 *
 * A group is a hash of a label and its value. Two groups with one hash only wait for each other needlessly. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/storage/storage.h"

/* These two keep the plan's counters in step; the caller saves the node. */
void slot_set(struct apply *apply, struct plan *plan, struct plan_node *node, enum slot slot);
/** @param group  0 unless it waits for a partner @return whether the node changed */
bool slot_set_list(struct apply *apply, struct plan *plan, struct plan_node *node, enum claim list,
                   uint64_t group);

struct slot_hosts {
    const char *ids[16];
    uint32_t count;
};
/** The first hosts with SLOT_DOWN, SLOT_LOST or SLOT_EXCUSED. */
struct slot_hosts slot_find_hosts(struct reader reader, const struct plan *plan, enum slot slot,
                                  struct arena *arena);
/** The next hosts of a list. @param number  their stage, or their group; 0: any group */
struct slot_hosts slot_find_waiting(struct reader reader, const struct plan *plan, enum claim list,
                                    uint64_t number, struct arena *arena);

/** @return 0: the host lacks the label, or `label` is NULL */
uint64_t group_of(const struct host *host, const char *label);
/** @param group  0: the host isn't busy @return the group that it has stopped holding up; 0: none */
uint64_t group_set_busy(struct apply *apply, const char *artifact, const char *label, const char *host_id,
                        uint64_t group);
/** A busy host of the group other than this one; NULL: none. */
const char *group_find_busy(struct reader reader, const char *artifact, uint64_t group, const char *host_id,
                            struct arena *arena);
/** @param group  0: the host is in none */
void group_set_member(struct apply *apply, const char *artifact, const char *label, const char *host_id,
                      uint64_t group);
/** Its first hosts. */
struct slot_hosts group_find_members(struct reader reader, const char *artifact, uint64_t group,
                                     struct arena *arena);
