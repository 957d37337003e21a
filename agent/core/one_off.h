/* Decides about the one-off command of an artifact (fsm/fleet/one_off.h). It runs beside the core's states, and only an
 * offer of another version waits for it.
 *
 * Invariant: an id that the report has is never started, and never called "not started" afterwards. */
#pragma once

#include "agent/install/journal.h"
#include "base/one_off.h"

struct unit_core;
struct unit_wishes;

struct one_off_wish {
    char id[ONE_OFF_ID_BYTES]; /* "" if no command is ordered */
    enum one_off_verb verb;
    char command[NAME_BYTES_MAX + 1], version[ARTIFACT_VERSION_BYTES_MAX + 1];
    char arguments[ONE_OFF_ARGUMENT_BYTES_MAX + ONE_OFF_ARGUMENTS_MAX]; /* with a NUL after each */
    uint32_t argument_count;
    uint64_t seconds;
};

/** The state of the newest one-off command. */
struct one_off_report {
    char id[ONE_OFF_ID_BYTES]; /* "" if no command has been ordered */
    enum one_off_state state;
    char sha256[SHA256_TEXT_BYTES]; /* the digest of the command's version */
    char detail[ONE_OFF_DETAIL_BYTES];
    uint32_t exit_code;
};

enum one_off_step { ONE_OFF_REST, ONE_OFF_SPAWN, ONE_OFF_SIGNAL };

/** Stores this artifact's order from a node's answer. If the answer has none, forgets the previous order. */
void one_off_take_answer(struct one_off_wish *self, const char *artifact, const struct one_off_order *orders,
                         size_t count);
/** Updates the core's report. @return what the driver has to do now */
enum one_off_step one_off_decide(struct unit_core *self, const struct unit_wishes *wishes);
/** For the driver, once no process of the command is left. */
void one_off_end(struct unit_core *self, enum one_off_state state, const char *detail);
