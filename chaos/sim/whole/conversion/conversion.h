/* The scenario `conversion`: a cluster of an old release gets this build, and exactly one node converts its state.
 *
 * The old release is this build in disguise. It founds the log below the floor, and applies it by today's rules. When a node
 * is upgraded, its stored state gets that level. So this tests node/retired, and the rules of fsm/retired only in passing. */
#pragma once

#include "chaos/sim/whole/world.h"

#define OLD_LEVEL (LEVEL_FLOOR - 1)

/* NOLINTNEXTLINE(bugprone-macro-parentheses): it declares a variable */
#define EACH_PROCESS(node)                                                                                   \
    for (struct process * (node) = world.processes; (node) < world.processes + world.count; (node)++)

/* machines.c */
/** Stops a node cleanly, or kills it, or cuts its power, which may take the end of its audit folder. */
void machines_stop(struct process *node);
/** Installs the old release or this build. The node must be down. */
void machines_install(struct process *node, bool is_old);
/** Orders a conversion, as `autonomyd recover convert` does. */
void machines_order_conversion(const struct process *node, const struct process *without);

/* trouble.c */
/** Faults of upgraded nodes that run, some of them aimed at the moment of a conversion. */
void conversion_trouble_begin(void);
void conversion_trouble_end(void);
void conversion_trouble_aim(uint64_t converter_id);

/* checks.c */
/** A client keeps defining flags through random nodes. */
void conversion_writes_begin(void);
void conversion_writes_end(void);
/** Lets time pass, and checks that all converted states come from one conversion. */
void conversion_watch(uint64_t ms);
bool conversion_has_happened(void);
/** All members must reach the same converted state, with every acknowledged change. */
void conversion_check_end(void);
