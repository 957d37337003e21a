/* Reads a worker's `environment_file`. Values may be passwords, so no message contains one.
 *
 * Agents before 0.5.0 took values literally, apart from one pair of quotes. An artifact keeps that syntax until its folder has the
 * file ENVIRONMENT_MARK, which agent/install/syntax.c makes only when that changes no value.
 *
 * Threads: any. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"

#define ENVIRONMENT_MARK "systemd-syntax"

enum environment_syntax { SYNTAX_LITERAL, SYNTAX_SYSTEMD, SYNTAXES };

struct variable {
    const char *name, *value;
    struct variable *next;
};

/** What a file means in each syntax. */
struct environment_file {
    struct variable *variables[SYNTAXES]; /* one for each name, with its last value */
    struct error faults[SYNTAXES];        /* why the file is refused */
};

/** @param folder  of the artifact */
enum environment_syntax environment_syntax_of(const char *folder);
/** @param path  for messages */
void environment_file_parse(const char *path, struct span text, struct arena *arena,
                            struct environment_file *out);
void environment_file_read(const char *path, struct arena *arena, struct environment_file *out);
/** @return the names whose values depend on the syntax, or the fault that one syntax finds; NULL: both read the same */
const char *environment_file_difference(const struct environment_file *self, struct arena *arena);
