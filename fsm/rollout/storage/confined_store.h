/* Which versions agents confine by default (docs/confinement.md). Since level 8.
 *
 * Confinement can break a version, so a release must meet it first, under its gates. A file gets a record when its first plan starts.
 * So a file that was released below level 8 has none, also after a restore, and a later plan of it gets none either.
 * The release's own offers ask for confinement. The record says yes, for all other offers, once an agent that confines has started the
 * file for that release. An offer would prove nothing: a new host gets it before its second request, which says whether it confines.
 *
 * Records never go back to no. Like the plans that they belong to, they are never deleted, since a host may return to any version. */
#pragma once

#include "fsm/rollout/storage/storage.h"

struct host;
struct host_artifact;

/** Call this before the plan's first stage opens. */
void confined_note_start(struct apply *apply, const struct plan *plan);
/** Call this when the host runs the plan's version, before the plan has counted the host. */
void confined_note_run(struct apply *apply, const struct plan *plan, const struct host *host,
                       const struct host_artifact *row);
/** Whether the offer in the host's row asks for confinement. */
bool confined_applies(struct reader reader, const struct plan_artifact *file, const struct host *host,
                      const struct host_artifact *row, struct arena *arena);
