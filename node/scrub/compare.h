/* Compares a hash of this node's contents with the other members', outside the log.
 *
 * Threads: the loop thread. */
#pragma once

#include "node/scrub/pace.h"
#include "node/scrub/scrub.h"

struct compare;

/** @param damage  what else is wrong at this node; it is told to the others. All three are borrowed */
struct compare *compare_open(const struct scrub_options *options, struct pace *pace,
                             const struct node_trouble *damage);
void compare_close(struct compare *self);
void compare_turn(struct compare *self);
/** Takes another node's report. @return this node's: a new reference */
struct json_t *compare_answer(struct compare *self, const struct json_t *report);
/** Fills in the comparisons, and the troubles of all members. */
void compare_describe(const struct compare *self, struct scrub_status *out);
