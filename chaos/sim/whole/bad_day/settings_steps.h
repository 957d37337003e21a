/* The steps of written-out situations in which settings change. */
#pragma once

#include "chaos/sim/whole/bad_day/rule_steps.h"

extern uint64_t
    tried[DAY_VERSIONS_MAX]; /* by value: a bit for each host on which a worker has started with it */
extern uint64_t returned;    /* a bit for each host that has had value 2, and then value 1 */

/** Starts a fleet with value 1 on all hosts. */
void open_with_settings(uint32_t hosts);
/** The same with three hosts, which then get version 1.2. */
void begin_beside_code(bool old_version_starts);
/** Updates `tried` and `returned`. An open fleet does so after each event. */
void note_values(void);
uint32_t count_tried_value(uint32_t value);
uint32_t count_on_value(uint32_t value);
void await_value(uint32_t value, uint32_t hosts, uint64_t seconds);
void await_completed(uint32_t value, uint64_t seconds);
void expect_rollback(uint64_t seconds);
void set_value(struct sim_value value, uint32_t prove_seconds);
void undo_value(void);
/** Brings a good new value to all hosts. */
void complete_value(void);
/** With value 1, workers exit, or fail their requests. */
void revoke_password(bool exits);
/** From now on, workers with this value fail their requests. */
void spoil_value(uint32_t value);
