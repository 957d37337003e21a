/* A command of an artifact's manifest that runs once, on one host. Since level 8
 *
 *     ordered --> running --> (stopping) --> succeeded, failed
 *        +------> not_started                any open state --> unknown
 *
 * It starts at most once, because only the agent's incarnation of the time of the order is told to start it, and that remembers
 * the id. After ten seconds the same incarnation is told to withdraw it. So "not started" is always an agent's word, and never
 * follows from a clock. Where nobody can give that word, the outcome is unknown, until the host does report one.
 *
 * A row keeps only its newest command. */
#pragma once

#include "fsm/fleet/host.h"

/** Takes what the report means for the row's command, and records its end. The caller writes the host. */
void one_off_take_report(struct apply *apply, const struct host *host, struct host_artifact *row,
                         const struct host_report *report);
/** @param orders is told whether the report must be committed
 * @return an order without an id if there is none */
struct one_off_order one_off_find_order(struct reader reader, const struct host *host,
                                        const struct host_artifact *row, const struct host_report *report,
                                        struct host_orders *orders);
/** Was the host's version taken back, so that it is to get another one? */
bool one_off_is_withdrawn(struct reader reader, const struct host *host, const struct host_artifact *row);
/** Returns a text that names the row's open command and says how to stop it. */
const char *one_off_say_open(const struct host *host, const struct host_artifact *row, struct arena *arena);
