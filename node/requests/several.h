/* The leader's side of several changes that a follower has sent together, by HTTP or by the wire.
 *
 * Threads: any. */
#pragma once

#include "node/requests/outcome.h"

#define COMMAND_ARENA_BYTES_MAX (16u * 1024u * 1024u) /* for one command as structs */

/** A committed command that no node can read would stop them all. @param scratch  is cleared
 * @return ERROR_TOO_BIG, ERROR_INVALID */
enum error_code several_check_command(struct span command, struct arena *scratch,
                                      struct error *error) MUST_USE;

/** @param outcomes  one for each command, each behind its length; borrowed until return */
typedef void several_done_fn(void *context, struct span outcomes);

/** @return 0: they aren't 1 to SEVERAL_MAX commands, each behind its length */
uint32_t several_count(struct span commands);
/** @param commands  at least one by several_count(); unchanged until `done`
 * @param done  runs once: on the loop thread, or inside this call */
void several_start(struct service *service, struct span commands, uint64_t deadline_ms, several_done_fn *done,
                   void *context);
