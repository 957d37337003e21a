/* What is to go where, and what became of it: a record for each segment and peer, in a base/kv of its own.
 *
 * Invariants:
 *   (1) An attempt is on disk before it is made; an acknowledgement is, before the segment's content goes.
 *   (2) A record is in one state, and the index has it just there. Both change in one write.
 *   (3) After a crash what was under way is scheduled again, with `doubt`: the peer is asked what it has.
 *   (4) The store is the truth. A ledger that is damaged is put aside and made anew of it, while it runs.
 *
 * Times that decide anything are the relay's own: how long the agent has run in all. No clock can be set that
 * far that something is late or forgotten.
 *
 * Threads: any. */
#pragma once

#include "agent/relay/record.h"
#include "agent/relay/segment_store.h"
#include "agent/relay/settings.h"
#include "base/clock.h"

#define LEDGER_BATCH_MAX 1024u                  /* records in one write */
#define LEDGER_KEPT_MS   (30ull * 86400 * 1000) /* how long it knows what was delivered ... */
#define LEDGER_KEPT_MAX  100000u                /* ... and how many at most */

#define LEDGER_DIGITS_MIN 8u /* of an id that people type */

struct ledger;

enum error_code ledger_open(const struct relay_settings *settings, struct segment_store *store,
                            const struct clock *clock, struct ledger **out, struct error *error) MUST_USE;
void ledger_close(struct ledger *self);
uint64_t ledger_now_ms(const struct ledger *self);

/** How many records are in each state; of `acked` all that there ever were. */
void ledger_counts(struct ledger *self, uint64_t out[RECORD_STATES]);

/** The same of one peer; of `acked` those that are remembered. */
struct tally {
    uint64_t counts[RECORD_STATES];
    uint64_t bytes; /* of those that wait */
};
static inline uint64_t tally_waiting(const struct tally *self)
{
    return self->counts[RECORD_SCHEDULED] + self->counts[RECORD_INFLIGHT] + self->counts[RECORD_FAILED];
}
/** @param peer  its place in the settings */
void ledger_tally(struct ledger *self, size_t peer, struct tally *out);
/** When the oldest segment that waits for it was taken in, since 1970; 0: there is none, or it can't be read. */
uint64_t ledger_oldest_ms(struct ledger *self, size_t peer);

/** What was never sent because the settings say so, over all time. */
struct ledger_dropped {
    uint64_t segments, bytes; /* for room: `when_full: drop_oldest` */
    uint64_t superseded;      /* for a newer file, once for each peer: `keep: newest` */
};
void ledger_dropped(struct ledger *self, struct ledger_dropped *out);

/* --- intake --- */

/** segment_store_begin(). With `when_full: drop_oldest` the draft may pass the store's ceiling by as much as could be
 * dropped for it. Nothing is dropped yet: its content may never come, or turn out to be known.
 * @param bytes  0: unknown, and it stays below the ceiling */
enum error_code ledger_begin_segment(struct ledger *self, const char *stream, uint64_t bytes,
                                     struct segment_draft **out, struct error *error) MUST_USE;

/** Schedules segments that the store has, for each peer that wants their stream. One that is known stays as it is;
 * a dead letter is tried again, and so is one that was dropped for room. With `when_full: drop_oldest` it then makes room
 * for the new ones: of what waits in their stream and in those that are no more important, the least important and oldest goes.
 * @param segments  of one stream @param count  at most LEDGER_BATCH_MAX
 * @return ERROR_BUSY: one was removed from the store meanwhile, and nothing was scheduled: take it in again */
enum error_code ledger_add(struct ledger *self, const struct segment *segments, size_t count,
                           struct error *error) MUST_USE;

/** Removes what the store has of a segment that wasn't added: whoever brought it hears that it failed, and the next start
 * would find it. One that was added before stays. */
void ledger_refuse(struct ledger *self, struct span id);

/* --- sending --- */

enum parcel_fate {
    PARCEL_BROKEN_OFF, /* nobody refused it */
    PARCEL_DELIVERED,
    PARCEL_REFUSED, /* not like this */
    PARCEL_NEVER,
    PARCEL_MISSING, /* the store's copy is damaged or gone */
    PARCEL_NO_ROOM  /* no refusal: for a while only what fits into `room` is taken for this peer */
};
struct parcel {
    struct record record;
    enum parcel_fate fate;
    const char *why; /* in the arena, or constant; may be NULL */
    bool absent;     /* the peer is known to have none of it: the next attempt needn't ask */
    uint64_t room;   /* with PARCEL_NO_ROOM: so many bytes could go now; more than 0 */
};
/** What goes to a peer at a time. */
struct parcels {
    struct arena arena;
    struct parcel *items;
    size_t count;
    uint64_t bytes;
};
void parcels_init(struct parcels *self);
void parcels_done(struct parcels *self);

/** The next ones for this peer: at least one if there is any, whatever its size; but see PARCEL_NO_ROOM.
 * @param out  emptied first */
enum error_code ledger_take(struct ledger *self, const char *peer, size_t count_max, uint64_t bytes_max,
                            struct parcels *out, struct error *error) MUST_USE;
/** What became of them. Content that nobody needs any more is removed. */
enum error_code ledger_settle(struct ledger *self, const struct parcels *parcels,
                              struct error *error) MUST_USE;
/** Whether files wait since the peer has no room for them. @param why  is written only then */
bool ledger_lacks_room(struct ledger *self, size_t peer, char *why, size_t why_bytes);

/* --- operators --- */

/** The segment of this peer whose id begins so. @param digits  hex, at least LEDGER_DIGITS_MIN
 * @return ERROR_NOT_FOUND; ERROR_INVALID: there are several, or it is none */
enum error_code ledger_resolve(struct ledger *self, const char *digits, const char *peer,
                               uint8_t out[SEGMENT_ID_BYTES], struct error *error) MUST_USE;
/** @return ERROR_NOT_FOUND */
enum error_code ledger_find(struct ledger *self, struct span id, const char *peer, struct arena *arena,
                            struct record *out, struct error *error) MUST_USE;
/** The first ones in this state. @param arena  gets them */
enum error_code ledger_list(struct ledger *self, enum record_state state, size_t limit, struct arena *arena,
                            struct record **out, size_t *count, struct error *error) MUST_USE;
/** @param event  RECORD_RETRY, RECORD_REPEAT, or RECORD_GIVE_UP, which is fine again and again
 * @return ERROR_NOT_FOUND; ERROR_CONFLICT: not in this state */
enum error_code ledger_order(struct ledger *self, struct span id, const char *peer, enum record_event event,
                             struct error *error) MUST_USE;
/** Forgets a dead letter; its content goes if no other peer waits for it.
 * @param really  false: only says whether it could @return as above */
enum error_code ledger_purge(struct ledger *self, struct span id, const char *peer, bool really,
                             struct error *error) MUST_USE;

/** Many records at once. */
struct ledger_choice {
    const char *peer, *stream; /* NULL: all */
    uint64_t until_ms;         /* only those that were in their state by then, since 1970; 0: all */
};
/** Visits all that are in this state, with the ledger locked. The record is borrowed. */
enum error_code ledger_each(struct ledger *self, enum record_state state, const struct ledger_choice *choice,
                            void (*visit)(void *context, const struct record *record), void *context,
                            struct error *error) MUST_USE;
enum ledger_sweep { LEDGER_RETRY, LEDGER_PURGE };
struct ledger_swept {
    uint64_t count, bytes;
    uint64_t left; /* not retried: the settings don't name their peer any more */
};
/** Retries or purges dead letters, a batch in each write. @param really  false: only counts them
 * @param out  also after an error: what was done until then */
enum error_code ledger_sweep(struct ledger *self, enum ledger_sweep what, const struct ledger_choice *choice,
                             bool really, struct ledger_swept *out, struct error *error) MUST_USE;

/* --- notes: small things that must outlive a restart --- */

/** @return ERROR_NOT_FOUND without a message */
enum error_code ledger_recall(struct ledger *self, const char *name, struct bytes *out,
                              struct error *error) MUST_USE;
enum error_code ledger_note(struct ledger *self, const char *name, struct span value,
                            struct error *error) MUST_USE;
