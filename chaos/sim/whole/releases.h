/* Steps that the scenarios of guarded releases share. A version is the N of web 1.N, and a number the N of plan hN. */
#pragma once

#include "chaos/sim/whole/fleet.h"

#define PROVE_S     15u
#define END_MS      (20 * MINUTE_MS)
#define FOR_LONG_MS (600 * MINUTE_MS)

const char *name_version(uint32_t number);
struct reply post_release(const char *path, uint32_t version);
void start_release(uint32_t version);
bool has_ended(uint64_t number);
void expect_outcome(uint64_t number, const char *expected);
/** Hosts that have begun to switch to it, and to nothing newer. */
uint32_t count_tried(uint32_t version);
/** Brings all hosts online first. */
void expect_everywhere(uint32_t version);
