/* What the agent has begun and what it has reached with one artifact: a record on disk, replaced whole.
 *
 * The record is written, and synced, before anything that it announces is done. So whoever starts after a crash
 * knows which version was whole, and which one was to follow:
 *
 *   step        the link `current` leads to     the next start
 *   RESTING     `now`                           starts its worker, if that doesn't run
 *   SWITCHING   `now` or `next`                 goes on with `next`, JOURNAL_TRIES_MAX times; then RETURNING. A rollback or removal never gives up
 *   RETURNING   `next` or `now`                 goes back to `now`
 *
 * Threads: the artifact's own. */
#pragma once

#include <stdint.h>

#include "base/archive/artifact.h"
#include "base/crypto/signature.h"
#include "base/error.h"
#include "base/host_facts.h"
#include "base/limits.h"

#define OFFER_ID_BYTES    65u
#define DETAIL_BYTES      1001u /* what a report may say, with its NUL */
#define JOURNAL_KEPT_MAX  5u
#define JOURNAL_TRIES_MAX 3u
#define SHA256_TEXT_BYTES (2 * DIGEST_BYTES + 1)

enum journal_step { STEP_RESTING, STEP_SWITCHING, STEP_RETURNING, STEP_COUNT };

struct release {
    char version[ARTIFACT_VERSION_BYTES_MAX + 1]; /* "": none */
    char sha256[SHA256_TEXT_BYTES];               /* names its folder in versions/ */
    char signature[SIGNATURE_TEXT_BYTES];         /* "": it has none */
    bool was_rolled_back; /* by the cluster, or it is before a no_rollback; only among `kept` */
};

struct journal {
    uint32_t step;                   /* enum journal_step */
    struct release now, next;        /* `next` counts only while it isn't RESTING */
    uint32_t tries;                  /* how often the switch to `next` was begun */
    char next_offer[OFFER_ID_BYTES]; /* what asked for `next`; "": somebody on this host */
    char offer_id[OFFER_ID_BYTES];   /* the newest offer that was dealt with; "": none */
    bool failed;                     /* it didn't end in its version running */
    enum artifact_failure failure;   /* where */
    char detail[DETAIL_BYTES];       /* why */
    uint64_t activated_ms;           /* when `now` became that, since 1970 */
    bool next_is_back;               /* `next` ran before: somebody reverts */
    bool on_trial;                   /* `now` is new, and goes if it ends again and again */
    uint64_t changed_ms;             /* since when its files are changed by others; 0: never were */
    uint64_t unlocked_ms;            /* until when its files may be changed by hand */
    bool is_canary;                  /* the newest switch is undone if contact is lost */
    bool goes_back;                  /* it leads to an older version */
    bool is_one_way;                 /* it crosses a version with no_rollback */
    bool owes_before;                /* its `before` hook hasn't succeeded, so nothing has changed yet */
    bool owes_apply;                 /* after it was undone, the `apply` hook hasn't succeeded */
    bool is_rollback;                /* the control plane has ordered it as one */
    bool is_immediate;               /* at that pace */
    bool was_serving;                /* `now` was, when the switch began */
    bool borrowed_hook_failed;       /* on the way back, the `apply` of the version that it left */
    bool may_retry;                  /* another version, while `now` doesn't serve */
    struct release drainer;          /* whose `drain` has begun, and owes an `undrain`; empty: none */
    bool is_removed;                 /* by a release of the control plane, if `now` is empty */
    bool by_hand;                    /* `now` came from somebody on this host */
    bool is_second;                  /* the side of `now` (agent/core/sides.c) */
    bool is_beside;                  /* `next` starts on the other side, while `now` serves */
    uint32_t shadow;                 /* enum shadow, of the offer of `next` */
    bool has_same_answers;           /* `now` had those of the version before it, when both ran */
    struct release kept[JOURNAL_KEPT_MAX]; /* on disk, the newest activation first; ends with an empty one */
};

/** @return ERROR_NOT_FOUND, ERROR_CORRUPT: rebuild.c makes it anew of what is there */
enum error_code journal_read(const char *path, struct journal *out, struct error *error) MUST_USE;
/** Durable on return. */
enum error_code journal_write(const char *path, const struct journal *self, struct error *error) MUST_USE;
/** A record as it lies on disk. */
void journal_pack(const struct journal *self, struct bytes *out);
enum error_code journal_unpack(struct span packed, struct journal *out, struct error *error) MUST_USE;
/** The version on disk; NULL: it isn't there. @param sha256  NULL: whatever has that version */
const struct release *journal_find(const struct journal *self, const char *version, const char *sha256);
bool journal_is_drained(const struct journal *self);
/** Has a rollback left the host on its destination, which has yet to come up? */
bool journal_is_stranded(const struct journal *self);
/** Puts it first among those that are kept, and forgets what is beyond `count`. An empty one forgets all. */
void journal_keep(struct journal *self, const struct release *release, uint64_t count);
