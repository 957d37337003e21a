/* Reads an `environment_file` in the syntax that its artifact follows.
 *
 * Agents before 0.5.0 took values literally, apart from one pair of quotes. An artifact keeps that syntax until its folder has the
 * file `systemd-syntax`. Values may be passwords, so no message contains one.
 *
 * Threads: any. */
#pragma once

#include "base/archive/environment_file.h"

/** What a file means in each syntax. */
struct environment_readings {
    struct environment_file literal, systemd;
};

/** @param path  for messages */
void retired_environment_parse(const char *path, struct span text, struct arena *arena,
                               struct environment_readings *out);
/** @return the names whose values depend on the syntax, or the fault that one syntax finds; NULL: both read the same */
const char *retired_environment_compare(const struct environment_readings *self, struct arena *arena);
/** Reads the file once, since it may be a pipe. */
void retired_environment_read_both(const char *path, struct arena *arena, struct environment_readings *out);
/** @param folder  the artifact's folder, as in the functions below
 * @return a warning if the other syntax, which other hosts may follow, gives other values; else NULL */
const char *retired_environment_read(const char *folder, const char *path, struct arena *arena,
                                     struct environment_file *out);

bool retired_environment_is_literal(const char *folder);
/** The artifact follows systemd's syntax from now on. Call it before an artifact's first version runs anything. */
enum error_code retired_environment_mark(const char *folder, struct error *error) MUST_USE;
