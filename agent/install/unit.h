/* One artifact on this host, with a thread of its own: brings it to what is wanted, and looks after it.
 *
 *     offer or command -> fetch -> unpack -> check -> hold.h -> | stop, switch `current`, start, wait for the probe -> runs
 *                          what fails here: refused             | what fails here: back to the version before
 *
 * The bar is the journal's first record (journal.h). Before it an offer may be withdrawn at any moment; behind it
 * the switch comes to an end, one or the other.
 *
 * Invariants:
 *   (1) `current` leads to a whole version: it was unpacked, synced and renamed before.
 *   (2) An offer is dealt with once; what became of it is in the journal before it is reported.
 *   (3) No artifact waits for another one's download, check or worker.
 *
 * FOLDER/ (state_dir/artifacts/NAME/):
 *   versions/SHA256/  what was unpacked      current  a link to one of them
 *   worker/, check/   see keeper.h           journal  see journal.h
 *   SHA256.part       a download             data/    the worker's own; never touched
 *   archives/SHA256   what it came from      seals/SHA256  what its files were
 *   restart           see restart.h
 *
 * Threads: the functions here may be called from any; they wait for no disk and no worker, but for unit_open(),
 * unit_join(), unit_is_unused(), unit_forget() and unit_take_room(). */
#pragma once

#include <stdbool.h>

#include "agent/install/hold.h"
#include "agent/install/node_fetch.h"
#include "agent/install/restart.h"
#include "agent/settings.h"
#include "agent/worker/keeper.h"
#include "agent/worker/sample.h"

#define OFFER_URL_BYTES (AGENT_URL_BYTES_MAX + 1)

struct offer {
    char offer_id[OFFER_ID_BYTES]; /* "": somebody on this host wants it */
    char name[NAME_BYTES_MAX + 1];
    struct release release;        /* its digest may be "" when the version is on disk */
    char url[OFFER_URL_BYTES];     /* "": likewise */
    char archive[PATH_TEXT_BYTES]; /* on this host already, and taken over; "": it comes from `url` */
    bool revert;
    bool at_once;     /* no revert, but what runs was taken back */
    bool is_older;    /* its plan is, than that of what runs */
    bool no_rollback; /* this version, or one that the host skips, can't be undone */
    bool remove;      /* no version at all */
    bool restart;     /* the worker of the version in use, and nothing else is wanted; only from this host */
    uint64_t unlock_seconds; /* files may be changed for so long, and nothing else is wanted; likewise */
    char reason[201];
};

enum unit_doing {
    UNIT_RESTING,
    UNIT_FETCHING,
    UNIT_UNPACKING,
    UNIT_CHECKING,
    UNIT_SWITCHING,
    UNIT_RETURNING
};
extern const char *const unit_doing_names[];

/** What is said of an artifact. */
struct unit_report {
    char name[NAME_BYTES_MAX + 1];
    enum unit_doing doing;
    struct release now;            /* what `current` leads to when it rests */
    bool well;                     /* and it runs, and its probe answers */
    char why[KEEPER_REASON_BYTES]; /* why it isn't well */
    bool unreadable;               /* its artifact.yaml is, so its worker is left as it is */
    char offer_id[OFFER_ID_BYTES];
    bool failed;
    char detail[DETAIL_BYTES];
    uint64_t changed_ms;       /* as in the journal */
    bool by_hand;              /* likewise */
    bool offered;              /* another version is on its way, and no hold or window keeps it waiting */
    bool commanded;            /* somebody on this host wants something, and has no answer yet */
    char answer[DETAIL_BYTES]; /* why the last of these failed; "": it didn't */
    uint64_t activated_ms;
    uint64_t unlocked_ms; /* until when its files may be changed by hand */
    bool repairing;       /* unit_repair() was called, and its files haven't been gone through since */
    struct keeper_status worker;
    struct worker_sample sample;
    bool is_external;                                    /* its worker is only a stand-in */
    bool is_one_way, is_removed;                         /* as in the journal */
    bool files;                                          /* the version in use has no worker */
    char readers[AGENT_READERS_MAX][NAME_BYTES_MAX + 1]; /* "": no further one */
    struct hold_report hold;
    char waiting_version[ARTIFACT_VERSION_BYTES_MAX + 1]; /* of the offer that waits; "": none does */
    struct restart_record restart;                        /* the newest that the control plane has ordered */
    struct release kept[JOURNAL_KEPT_MAX];
};

struct unit;

/** What a unit's owner lends it. */
struct unit_owner {
    const struct edge_settings *settings;
    void (*changed)(void *context); /* the report isn't what it was; called from the unit's thread */
    bool (*is_on_its_way)(void *context,
                          const char *name); /* has that artifact a version that isn't well yet? */
    void *context;
    const _Atomic uint64_t *lost_ms; /* since when no node answers, by the steady clock; 0: one does */
    void (*find_access)(void *context, struct node_access *out);
    struct edge_flags *flags; /* they depend on its versions */
};

/** Begins where the journal ends. */
enum error_code unit_open(const struct unit_owner *owner, const char *name, struct unit **out,
                          struct error *error) MUST_USE;
/** Tells the thread to end, and to leave the worker as it is. */
void unit_stop(struct unit *self);
/** Waits for that end: up to two seconds for a probe, or as long as a worker takes that is being ended. */
void unit_join(struct unit *self);
/** After unit_join(). */
void unit_free(struct unit *self);
/** Whether it has no version, nothing to do, and no download that may be gone on with. */
bool unit_is_unused(struct unit *self);
/** Ends and frees it, and removes its folder but for what its workers wrote. If the control plane has offered it once, all stays: that
 * offer mustn't bring it back. */
void unit_forget(struct unit *self);
/** What the control plane wants from now on; NULL: nothing new. The same offer again changes nothing.
 * @param held  nothing new may be activated now: without an offer, what is on its way is prepared and waits */
void unit_want(struct unit *self, const struct offer *offer, bool held);
/** The restart that the control plane wants, with the answer that unit_want() gets next; NULL: none. An offer comes first. */
void unit_order_restart(struct unit *self, const struct restart_order *order);
/** Whether this host is the canary of a release, by the answer that unit_want() gets next. */
void unit_note_canary(struct unit *self, bool is_canary);
/** What somebody on this host wants; it comes first. @return ERROR_BUSY: another such command isn't done yet */
enum error_code unit_command(struct unit *self, const struct offer *offer, struct error *error) MUST_USE;
/** What an artifact is asked when the disk is full: how much could go; then the oldest archive that isn't in use is removed, or
 * the oldest version. */
enum room { ROOM_NONE, ROOM_SPARE, ROOM_ARCHIVE, ROOM_VERSION };
/** Asks, and doesn't wait. One question at a time. */
void unit_ask_room(struct unit *self, enum room kind);
/** Waits for the answer, while the unit may be busy with its worker.
 * @return bytes that could go, or 1: something went; 0: there is nothing, or the unit is at work */
uint64_t unit_take_room(struct unit *self);
/** Puts changed files and links back now, and not when it is time to. An unlocked artifact is left alone. */
void unit_repair(struct unit *self);
/** @return false: its worker hasn't been looked at since the agent's start, so nobody knows how it does */
bool unit_report(struct unit *self, struct unit_report *out);
