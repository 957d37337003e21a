/* The daily pass: reads this node's state, log and archives through. Their owners repair the damage that it meets.
 *
 * The time of the last whole pass is stored, so restarts don't put the next one off.
 *
 * Threads: the loop thread; it reads on the thread "scrub", and the log on consensus' own. */
#pragma once

#include "node/scrub/pace.h"
#include "node/scrub/scrub.h"

struct pass;

/** Both are borrowed. */
struct pass *pass_open(const struct scrub_options *options, struct pace *pace);
/** Before the worker closes. */
void pass_stop(struct pass *self);
void pass_free(struct pass *self);
void pass_turn(struct pass *self);
void pass_describe(const struct pass *self, struct scrub_status *out);
