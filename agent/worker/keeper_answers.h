/* Collects the standard output of a `compare` command, apart from its errors, and leaves it in the run folder.
 *
 * Threads: the keeper's one. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#define KEEPER_ANSWERS           "answers"
#define KEEPER_ANSWERS_BYTES_MAX 1048576u

struct keeper_answers {
    int ends[2]; /* of the pipe; -1: the command is of another kind */
    struct bytes text;
};

bool keeper_answers_open(struct keeper_answers *self, const char *kind);
void keeper_answers_read(struct keeper_answers *self);
/** Writes the file, if there is a pipe. */
enum error_code keeper_answers_close(struct keeper_answers *self, const char *run,
                                     struct error *error) MUST_USE;
