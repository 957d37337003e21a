/* Converts the folders written by agents before 0.7.0. README.md lists what each of them left.
 *
 * Each conversion runs once at the start, when its part of the folder is opened. It finds its work in the data, and each of its
 * writes is atomic. So after a crash between any two lines, the next start does the rest.
 *
 * Threads: that of the part's owner. */
#pragma once

#include <stdint.h>

#include "base/error.h"

struct journal;
struct kv;
struct ledger;
struct tarball_bounds;

/** Gives the ledger's records the keys that they lack. Call it before anything reads the index. */
enum error_code retired_convert_ledger(struct ledger *self, struct error *error) MUST_USE;
/** Gives a turn to each landing that has none. @param turns  the next free number; it advances */
enum error_code retired_convert_landings(struct kv *arrived, uint64_t *turns, struct error *error) MUST_USE;
/** Moves an artifact to systemd's syntax of `environment_file`, unless that changes a value for a version on this host. */
void retired_convert_syntax(const char *folder, const char *name, const struct journal *journal);

/** A version stays as it was sealed, so a repair may have to unpack it as an older agent did. Sets the bounds to the next older way.
 * @return false: there is none */
bool retired_choose_older_unpacker(struct tarball_bounds *bounds);
