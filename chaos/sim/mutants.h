/* Planted bugs, by name: `sim --mutant NAME` runs with one of them, and must find it.
 *
 * A mutant is either a rule of consensus/rules.h that is switched off, or a hook at one of the simulator's
 * seams, which asks mutant_is() whether it shall misbehave: the disk and the store (fake_disk.c, fake_kv.c),
 * the worker (fake_worker.c), the wire (fake_wire.c), and what lies between consensus and the state machine
 * (machine_fsm.c), and functions that decide what hosts run (whole/mutants.c). The product itself has no mutants in it. */
#pragma once

#include <stdint.h>

#include "consensus/rules.h"

struct mutant {
    const char *name;
    const char *how;       /* one line: what it does wrong */
    uint32_t rules_off;    /* of consensus/rules.h; 0: a hook plants it */
    const char *caught_by; /* checks with `|` between: it must be one of these */
    uint32_t seeds;        /* seeds 1 to this one: one of them must catch it */
    uint32_t first_seed;   /* in place of 1, where a seed is a row of a table; 0: none */
    const char *faults;    /* that help; NULL: all */
    uint32_t nodes;        /* 0: drawn */
    const char *scenario;  /* played where random seeds need many; NULL: none */
    uint32_t explored;     /* the seed of the scenario `explore` that must catch it, too; 0: none */
};

#define HOOK(mutant_name, text, ...) {.name = mutant_name, .how = text, __VA_ARGS__}
#define RULE(rule_name, rule, text, ...)                                                                     \
    {.name = "rule-" rule_name, .how = text, .rules_off = RULE_##rule, __VA_ARGS__}

/** Each of the two programs has its own list, which ends with a row without a name. */
extern const struct mutant sim_mutants[];

/** By position; NULL past the last. */
const struct mutant *mutant_at(uint32_t position);
/** NULL: no mutant has this name. */
const struct mutant *mutant_find(const char *name);
/** From now on this one is planted; NULL: none. One at a time. */
void mutant_plant(const struct mutant *mutant);
/** For hooks: is this one planted? */
bool mutant_is(const char *name);

/** Plays seeds 1, 2, ... of each mutant (or of the one) until one catches it; prints a table.
 * @param explores  plays each one's seed of the explorer instead
 * @param jobs  mutants at a time  @return false: one was not caught in time, or by another check */
bool mutants_table(const char *only, bool explores, uint32_t jobs);
