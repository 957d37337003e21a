/* The indexes of start plans (record/plan_start.h). No index of releases has them, and plan_read() doesn't find them.
 *
 *   'm' "start/" plan id              struct plan
 *   'm' "starting/" artifact          the plans that are busy, which the artifact's lineup reads
 *   'm' "starts/" group               the group's plans, newest first
 *   'm' "started/" scoped artifact    the newest plan that a person has begun in that environment */
#pragma once

#include "fsm/rollout/storage/storage.h"

#define START_BUSY_MAX 512u /* plans of one artifact */
#define START_KEPT_MAX 20u  /* plans of one group */

struct start_ids {
    const char **ids;
    size_t count;
};

struct store_key start_key(const char *plan_id);
/* With "", start_busy_key() and start_newest_key() return the prefix of all their keys. */
struct store_key start_busy_key(const char *artifact);
struct store_key start_newest_key(const char *scoped_name);

/** @return an empty list if there is no such record */
struct start_ids start_read_ids(struct reader reader, struct store_key key, struct arena *arena);
void start_write_ids(struct apply *apply, struct store_key key, const struct start_ids *ids);
struct store_key start_group_key(const char *group);

/** Keeps the list of busy plans in step with a plan that is being written. */
void start_file(struct apply *apply, const struct plan *plan);
/** Deletes the record of a host that has no slot, timer or place in a list. */
void start_delete_node(struct apply *apply, struct plan *plan, const struct plan_node *node);

/** Adds a host to a list, or only counts it once the list is full. */
void restart_name(struct restart_hosts *hosts, const char *host_id, const char *detail, struct arena *arena);

struct start_census {
    uint64_t restarted;
    struct restart_hosts current, failed, skipped;
};
/** @param names whether to name the first hosts of each list too, which reads their records */
struct start_census start_count_hosts(struct reader reader, const struct plan *plan, bool names,
                                      struct arena *arena);
