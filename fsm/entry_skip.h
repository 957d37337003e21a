/* What takes the place of a committed entry that no node survives. */
#pragma once

#include "fsm/view.h"

struct entry_skipped { /* entry.skipped */
    uint64_t index;
    const char *node, *reason;
};

/** What an entry of the log is; the texts are in the arena. */
struct entry_skip_about {
    const char *command, *principal, *request_id;
    uint64_t wall_ms;
    bool skipped; /* it has been replaced already */
};

/** Makes the command that stands in for an entry: on every node the same.
 * @param out  appended, unless about->skipped
 * @return ERROR_INVALID: this build can't read the entry */
enum error_code entry_skip_make(struct span entry, struct arena *arena, struct entry_skip_about *about,
                                struct bytes *out, struct error *error) MUST_USE;

/** Was the entry at `index` refused in this way, as this state has it? */
bool entry_was_skipped(struct reader reader, uint64_t index);
