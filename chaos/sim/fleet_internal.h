/* What the files about the fleet share. Others see sim_internal.h. */
#pragma once

#include "chaos/sim/sim_internal.h"
#include "fsm/rollout/record/plan.h"

#define FLEET_ARENA (16u << 20)

/* Versions by the last digit of their number: */
#define FLEET_BROKEN 4u /* doesn't come up anywhere, */
#define FLEET_FRAIL  6u /* dies a few seconds later, */
#define FLEET_SICK   3u /* or answers with errors */

#define FLEET_WAVE_MS 5000u /* how long a rollback stage by stage waits for silent hosts */

extern const char *const fleet_program_names[SIM_PROGRAMS];

/* fleet.c */
/** The number of a version. */
uint32_t fleet_number(const char *version);
void fleet_host_id(const struct sim_host *host, char out[16]);
/** What the host says to a node, for the log. */
void fleet_say(const struct sim_host *host, char out[FLEET_REPORT_BYTES]);

/* fleet_duties.c: what the operator and the leader do now, and nodes for their hosts. */
void fleet_duties(struct sim *self);

/* fleet_accidents.c: what people and bad luck do to hosts. */
void fleet_accident(struct sim *self, uint32_t node);
/** A host that will never be back is removed. */
void fleet_remove_gone(struct sim *self, uint32_t node);

/* fleet_duties.c */
/** Proposes a command at this node, whatever comes of it.
 * @param busy  NULL, or true from now on until its fate is known */
void fleet_propose(struct sim *self, uint32_t node, const char *name, const char *principal, const char *json,
                   bool *busy);

/* fleet_check.c */
/** Plan `number` of the operator as the reference has it. @return false: there is none */
bool fleet_plan(struct sim *self, uint64_t number, struct arena *arena, struct plan *out);
/** Does any plan offer the version to the host now? */
bool fleet_is_offered(struct sim *self, const struct sim_host *host, const char *version);
/** A host changes over. Was it changed by hand, and did nothing happen to plans since? */
void fleet_check_hand(struct sim *self, const struct sim_host *host);
/** A host begins with a new version: do too many? */
void fleet_check_turns(struct sim *self, const struct sim_host *host);
