/* The audit trail as JSON lines in a folder, so that jq works when the cluster doesn't:
 * DATA_DIR/audit/NNNNNNNNNN.jsonl. Older segments may be compressed meanwhile (compressor.h).
 *
 * The store is the truth, and this is a copy of it. What a crash took from its end is written again from the
 * store. A line reaches the page cache before its change is answered, so it survives the process, but not
 * the machine. Segments are synced when they are full.
 *
 * Invariants:
 *   (1) Lines are consecutive in `seq`. A segment is named for the first one in it.
 *   (2) Only the last line can be half written. It is cut off when the folder is opened, or after a failed
 *       write.
 *   (3) A record is written once: what is in the folder already is skipped. When the store's history doesn't
 *       continue the folder's (its hash chain breaks), the folder is set aside as FOLDER.replaced.N. Two
 *       histories are never mixed, and nothing is deleted.
 *
 * Threads: one at a time; the feed (mirror_feed.h) gives it a worker of its own. */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "fsm/trail/audit.h"

struct mirror;

/** Opens or makes the folder and finds where it ends.
 * @return ERROR_IO, ERROR_NO_SPACE */
enum error_code mirror_open(const char *folder, uint64_t segment_bytes, struct mirror **out,
                            struct error *error) MUST_USE;
/** Takes one record, in order; those up to mirror_seq() are skipped. Written when enough has gathered, or by
 * mirror_flush().
 * @return ERROR_EXISTS when the folder was another history's and was set aside: begin again with the first
 * record */
enum error_code mirror_append(struct mirror *self, const struct audit_record *record,
                              struct error *error) MUST_USE;
/** Writes what was appended. On failure nothing of it counts as written; append it again later.
 * @return ERROR_EXISTS as above, also when somebody removed the folder */
enum error_code mirror_flush(struct mirror *self, struct error *error) MUST_USE;
const char *mirror_folder(const struct mirror *self);
/** The last record that is in the folder; 0: none. */
uint64_t mirror_seq(const struct mirror *self);
/** Flushes what it can, syncs and closes. */
void mirror_close(struct mirror *self);
