/* Which of the archives that hosts run, or would return to, this node lacks.
 *
 * Threads: a lane's (lane.h), since it looks at the disk. */
#pragma once

struct files;
struct json_t;

/** @param files   NULL: this node stores none
 * @param needed  from view_needed_archives()
 * @return a new array with copies of the rows whose archive is neither here nor arriving from another node */
struct json_t *archives_find_missing(struct files *files, const struct json_t *needed);
