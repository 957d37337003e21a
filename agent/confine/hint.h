/* Finds in a confined command's output the signs that confinement is why it fails.
 *
 * Threads: one. */
#pragma once

#include "agent/worker/keeper_log.h"

#define HINT_SUDO "sudo needs `confine: false` in edged.yaml"

/** The signs seen since the command last started. Initialize to zero. */
struct hint {
    bool saw_sudo, saw_refusal;
    bool is_logged;
};

/** Whether the output has sudo's complaint that it can't gain privileges, and confinement is the cause. */
bool hint_blames_sudo(const char *output, size_t length);
/** Call after writing the output to the log. A hint about sudo is logged at once, since sudo's caller may
 * hang rather than exit. */
void hint_read_output(struct hint *self, struct keeper_log *log, const char *output, size_t length);
/** Appends the hint to the reason for a failure. @param bytes  the size of the buffer `reason` */
void hint_add_to_reason(const struct hint *self, char *reason, size_t bytes);
