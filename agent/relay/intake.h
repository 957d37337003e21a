/* Takes in what programs drop: a file below OUTBOX/STREAM/ becomes a segment when it is done; see intake_walk.h, quiet.h.
 *
 * It is copied, the copy is made durable, the ledger is written, and only then the file is removed. A crash anywhere
 * leaves it there, and it is taken in again under the same id. A file that changes while it is read is left until it
 * doesn't.
 *
 * A program may replace a file at any moment, and no look at a name tells what its removal would remove. So the file is
 * first renamed to .edged-CTIME-NAME, where no program opens it. What turns out to be another one goes back; if there
 * is a newer one by then, or after a crash, it is taken in from there, before all others. CTIME is the time of the one
 * that was taken in, which the rename changes: by it that one is known again.
 *
 * When there is no room in the store, files stay where they are, unless older ones may be dropped; see ledger_begin_segment().
 *
 * Threads: the one that calls intake_look(); intake_put() any. */
#pragma once

#include "agent/relay/ledger.h"

struct intake;

struct intake *intake_open(const struct relay_settings *settings, struct segment_store *store,
                           struct ledger *ledger) __attribute__((returns_nonnull));
void intake_close(struct intake *self);
/** From any thread: a large file that is being copied stays in the outbox. */
void intake_stop(struct intake *self);
/** Takes in some of what is there. @return how many files; 0: there was nothing to do */
size_t intake_look(struct intake *self);
/** After a look that found the outbox empty: a descriptor that is readable once a program on this host has put something
 * there. @return -1: a file waits, or may have been missed; look again soon */
int intake_rest_fd(const struct intake *self);
/** Why files stay in the outbox; "": none does, as far as it is known. */
void intake_trouble(struct intake *self, char out[ERROR_MESSAGE_BYTES]);
/** How many files there will never be taken, such as links, or those of a stream that no peer takes. */
uint64_t intake_stuck(const struct intake *self);

/** Whether any peer takes this stream. @return ERROR_NOT_FOUND, ERROR_INVALID: the name can't be one of a file */
enum error_code intake_check(const struct relay_settings *settings, const char *stream, struct span name,
                             struct error *error) MUST_USE;
/** A file that came another way. @param draft  ended in any case @param id  gets its id
 * @param key  the same file with the same key is known, and isn't sent again; NULL: this one is new */
enum error_code intake_put(struct segment_store *store, struct ledger *ledger, struct segment_draft *draft,
                           const char *stream, struct span name, const char *key, uint64_t wall_ms,
                           char id[SEGMENT_ID_TEXT_BYTES], struct error *error) MUST_USE;
