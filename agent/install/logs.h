/* A worker's last lines for the control plane: when a rollback stops it, and when `autonomy logs` asks.
 *
 * A failed version is soon deleted, and with it the manifest that says what to mask. So each stop leaves worker/log.stopped, which
 * has the version in its first line, and then the masked end of the log. */
#pragma once

#include "base/log_question.h"

struct keepers;
struct unit;

/** Before a stop, whose own noise would push the cause out: fills the report's `left_version` and `left_output`. */
void logs_note_left_version(struct unit *self, const struct keepers *side);
/** After a stop. A full disk only loses the lines. */
void logs_keep_stopped(const struct unit *self);
/** Any thread. @return a struct log_answer as JSON, a new reference */
struct json_t *logs_answer(const char *state_dir, const struct log_question *question);
