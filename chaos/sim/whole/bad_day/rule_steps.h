/* The steps of written-out situations. The checks of a sick day apply throughout. */
#pragma once

#include "chaos/sim/whole/bad_day/truth.h"

#define WEB(number) (&fleet.hosts[number].programs[PROGRAM_WEB])

extern uint64_t starts[DAY_VERSIONS_MAX];    /* how often each version was started in switches and returns */
extern const struct sim_host *first_stopped; /* the first host to stop since the last complete_release() */

/** Starts a fleet with version 1.1 on all hosts. */
void open_fleet(uint32_t hosts);
void install_app(void);
void pass_seconds(uint64_t seconds);
uint32_t count_serving(uint32_t version);
void await_serving(uint32_t version, uint32_t hosts, uint64_t minutes);
void complete_release(struct sim_version version);
void have_outage(uint64_t seconds);
void fail_requests_everywhere(bool fails);
/** Rolls back 1.2. @param more  extra JSON members for the request */
void roll_back(const char *more);
