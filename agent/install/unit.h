/* One artifact on this host, with a thread of its own that carries out what the core (agent/core/core.h) decides.
 *
 * Invariants:
 *   (1) `current` leads to a whole version: it was unpacked, synced and renamed before.
 *   (2) No artifact waits for another one's download, check or worker.
 *
 * FOLDER/ (state_dir/artifacts/NAME/):
 *   versions/SHA256/  what was unpacked      current  a link to one of them
 *   worker/, check/   see keeper.h           journal  see journal.h
 *   SHA256.part       a download             data/    the worker's own; never touched
 *   archives/SHA256   what it came from      seals/SHA256  what its files were
 *   versions/SHA256.ahead/, SHA256.ahead.part  see prefetch.c
 *   restart           see restart.h          settings/  see revision_files.h
 *   confined/SHA256   see confined.c         one-off/, one-off.order  see one_offs.c
 *   stopped/          see stopped.c
 *
 * Threads: the functions here may be called from any; they wait for no disk and no worker, but for unit_open(),
 * unit_join(), unit_is_unused() and unit_forget(). */
#pragma once

#include "agent/core/report.h"
#include "agent/install/node_fetch.h"
#include "agent/install/room.h"
#include "agent/settings.h"

struct unit;

struct unit_absence {
    char name[NAME_BYTES_MAX + 1];
    enum absence absence;
    bool stays;            /* it isn't told to leave */
    bool is_starting;      /* it has a version or is getting one, which isn't well yet */
    bool changes_my_files; /* of the artifact that asks */
};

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
    bool (*awaits_neighbour)(void *context, const char *name, const struct lease *lease);
    /** Fills in the host's artifacts. @return how many there are */
    uint32_t (*list_absences)(void *context, const char *name, struct unit_absence out[AGENT_ARTIFACTS_MAX]);
    enum leave_wish leave; /* at its opening */
    struct room *room;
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
/** The restart that the control plane wants, with the answer that unit_want() gets next; NULL: none. An offer comes first.
 * @param revision  the settings that it gives, for that restart or for the next start; NULL: none */
void unit_order_restart(struct unit *self, const struct restart_order *order,
                        const struct revision *revision);
/** Those of all artifacts, with the answer that unit_want() gets next. */
void unit_order_one_off(struct unit *self, const struct one_off_order *orders, size_t count);
/** Whether this host is the canary of a release, by the answer that unit_want() gets next. */
void unit_note_canary(struct unit *self, bool is_canary, bool is_settings_canary);
void unit_bar_way_back(struct unit *self, bool is_barred);
/** Takes it out of service, or back. */
void unit_leave(struct unit *self, enum leave_wish leave);
/** The same for this artifact alone. It waits for the disk. @return whether its report has changed */
bool unit_order_stop(struct unit *self, enum maintenance_order order);
/** What somebody on this host wants; it comes first. @return ERROR_BUSY: another such command isn't done yet */
enum error_code unit_command(struct unit *self, const struct offer *offer, struct error *error) MUST_USE;
/** Puts changed files and links back now, and not when it is time to. An unlocked artifact is left alone. */
void unit_repair(struct unit *self);
/** @return false: its worker hasn't been looked at since the agent's start, so nobody knows how it does */
bool unit_report(struct unit *self, struct unit_report *out);
