/* One node from start to end: node.c says what a stop does, startup.c what is opened in which order.
 *
 * Threads: node_run() makes the calling thread the loop thread. */
#pragma once

#include "base/error.h"
#include "base/process/exit_code.h"
#include "node/config.h"

struct node;
struct service;

/** @param config  borrowed until node_free() */
struct node *node_new(const struct config *config);
/** Starts, serves, stops on SIGTERM or SIGINT: gracefully on the first, at once on the second.
 * @return an enum exit_code; `error` says why unless it is EXIT_CLEAN */
int node_run(struct node *self, struct error *error);
void node_free(struct node *self);

/** Opens log and state of a node that is stopped, without starting it, and lets `work` look at them.
 * @return an enum exit_code */
int node_visit(const struct config *config,
               enum error_code (*work)(struct service *service, void *context, struct error *error),
               void *context, struct error *error);
