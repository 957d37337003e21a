/* A unit's inside. unit.c has the thread, and the other files carry out the core's actions. */
#pragma once

#include <pthread.h>

#include "agent/core/core.h"
#include "agent/install/unit.h"
#include "agent/worker/hang.h"
#include "base/archive/artifact.h"

#define DOWNLOAD ".part"  /* how the name of a download ends */
#define AHEAD    ".ahead" /* in the names of a version and a download that have had no offer */

/** What `compare` has printed before a switch. */
struct compare_baseline {
    struct release from, to; /* `to` is empty until both runs are over */
    uint64_t seconds;        /* for each run */
    struct bytes runs[2];
    char fault[COMPARISON_DETAIL_BYTES]; /* "": no run has failed */
    struct answer_diff beside;           /* the result, if both versions ran at once */
};

struct spare {
    enum spare_kind kind;
    uint32_t place; /* in the journal's `kept` */
    char sha256[SHA256_TEXT_BYTES];
};

struct spares {
    struct spare all[2 * JOURNAL_KEPT_MAX]; /* an archive among them may be gone */
    uint32_t count;
    struct spare asked;  /* the version that the thread is to remove; its digest is "": none */
    struct spare failed; /* one that it couldn't remove, until the asker has heard that */
    bool is_removing;
};

/** A spare that is in use again counts as a new process. */
struct comeback {
    uint64_t started_ms, returned_ms; /* of the worker, both since 1970; 0: it has never been the spare */
    struct warm_up counts;            /* that it had by then */
};

struct room_outlook {
    char sha256[SHA256_TEXT_BYTES]; /* the version that has this size, with its archive */
    struct room_size size;
    uint64_t look_at_ms;
};

struct one_off_keeper {
    char run[PATH_TEXT_BYTES]; /* "": there was none */
    pid_t child;               /* 0: it has been reaped, or an earlier agent has started it */
};

struct unit {
    struct unit_owner owner;
    pthread_t thread;
    char name[NAME_BYTES_MAX + 1];
    char folder[PATH_TEXT_BYTES], versions[PATH_TEXT_BYTES], journal_path[PATH_TEXT_BYTES];
    char archives[PATH_TEXT_BYTES], seals[PATH_TEXT_BYTES];
    int wake_fd; /* written with each `wake`, for rest_until_due(); -1: there was no descriptor, and it never rests */

    pthread_mutex_t lock; /* of these: */
    pthread_cond_t wake;
    struct unit_wishes wishes;
    struct bytes given;        /* the last revision from a node, packed */
    struct unit_report report; /* a copy of the core's */
    uint32_t repairs_asked, repairs_done;
    struct spares spares;

    struct unit_core core; /* the thread's own, from here on */
    struct unit_action action;
    bool owes_journal;              /* the disk didn't take its last write */
    char loaded[SHA256_TEXT_BYTES]; /* the version that `artifact` describes; "": none, and it is empty */
    struct compare_baseline baseline;
    struct keepers sides[ARTIFACT_SIDES], *keepers; /* that of the action's side */
    const struct keepers *loaded_for;               /* the side whose port `artifact` has */
    struct comeback comeback;
    struct one_off_keeper one_off;
    struct arena arena;       /* of `artifact` */
    struct artifact artifact; /* of the version whose worker is looked at */
    uint64_t opened_ms, probe_at_ms, look_at_ms, drift_at_ms, folders_at_ms;
    struct room_outlook outlook;
    uint64_t changed_last_ms; /* when files were last found changed, since 1970; 0: not since the start */
    struct probe_result probe;
    uint64_t probed_since_ms; /* `probe` knows nothing of the time before */
    struct hang hang;
    uint64_t switch_ms, arrived_ms; /* when the last switch began, and the one to the version in use */
    uint64_t sample_at_ms;
    struct worker_sample sample;
    struct early_probes early_probes;
    struct warm_up warm_up;
    struct counter_falls falls;
};

/** Carries out the unit's `action`; core.h says which results each has. */
typedef void action_fn(struct unit *self, struct unit_event *result);

/* --- unit.c --- */

/** Whether the action continues. Long ones ask this often, so it also looks after the worker, and gives up spares. */
bool unit_may_continue(void *context);
/** Whether a release is trying a version on this host, by the node's last answer. */
bool unit_is_canary(struct unit *self);
/** Of the side that isn't in use. */
struct keepers *unit_spare(struct unit *self);
/** The lock is held. */
void unit_wake(struct unit *self);
/** Lets other threads see the core's report. */
void unit_publish(struct unit *self);
/** Makes the folders that the artifact lacks. A person may have made some of them, with another owner. */
enum error_code unit_make_folders(const struct unit *self, struct error *error) MUST_USE;
/** Writes the journal. @return false: the disk doesn't take it */
bool unit_record(struct unit *self);
/** Writes and publishes a journal that the driver has changed. */
void unit_amend(struct unit *self);

/* --- prepare.c --- */

action_fn prepare_fetch, prepare_check, prepare_sweep;
/** An agent with keys runs nothing that none of them has signed. */
enum error_code prepare_check_signature(const struct unit *self, const struct release *release,
                                        struct error *error) MUST_USE;
bool prepare_may_have_download(const struct unit *self);
/** The version's folder appears whole, by one rename. @param name  of that folder  @param need  without a size */
enum error_code prepare_unpack_with_room(struct unit *self, const char *archive,
                                         const struct release *release, const char *name,
                                         struct room_need need, struct error *error) MUST_USE;
/** After a download has failed with ERROR_NO_SPACE. @param whole_bytes  see fetch_file() @return ERROR_OK: it can continue */
enum error_code prepare_room_for_download(struct unit *self, const char *archive, uint64_t whole_bytes,
                                          struct room_need need, struct error *error) MUST_USE;

/* --- prefetch.c --- */

action_fn prefetch_version;
/** For an offer: gives a prefetched version its real name, if there is one. */
void prefetch_adopt(const struct unit *self, const struct release *release);
/** Does this name in one of the artifact's folders belong to the prefetch? */
bool prefetch_owns(const struct unit *self, const char *name);
/** Visits what any artifact has fetched ahead of its turn. From any thread, like the next one. */
void prefetch_each(const struct edge_settings *settings, void (*visit)(void *context, const char *path),
                   void *context);
/** @return whether it was there, and is gone */
bool prefetch_remove(const char *path);

/* --- spares.c --- */

enum spare_answer { SPARE_IS_UNLISTED, SPARE_IS_LISTED, SPARE_IS_GOING };
/** Brings `spares` up to date. The lock is held. */
void spares_publish(struct unit *self);
/** From any thread: asks for a version's removal, or withdraws that. The caller repeats it while the version is listed. */
enum spare_answer spares_ask(struct unit *self, const struct spare *spare, bool wants_it);
/** Removes the version that was asked for, if it is still spare. */
void spares_give(struct unit *self);
/** At rest: sets the report's `lacks_room`, when it is time to look. */
void spares_look_ahead(struct unit *self);

/* --- activate.c --- */

action_fn activate_read, activate_claim, activate_stop, activate_link, activate_read_link, activate_run_hook,
    activate_ask_hold;
/** Reads the manifest of a version into `artifact`, which is empty for an empty release. One that can't be read changes
 * nothing. */
enum error_code activate_load(struct unit *self, const struct release *release, struct error *error) MUST_USE;
/** Whether `artifact` is that of the version in use. Otherwise its worker isn't touched. */
bool activate_knows(const struct unit *self);
struct version_traits activate_traits(const struct unit *self, const struct artifact *artifact);
/** The same of the manifest in a folder. */
struct version_traits activate_read_traits(const struct unit *self, const char *folder);
/** Makes the links again that a person has removed: `current`, and those of the version in use. */
void activate_relink(struct unit *self);

/* --- compare.c --- */

/** Fails only with ERROR_CLOSED. */
action_fn compare_before_switch, compare_sides;
/** At rest: puts a canary's result into the report, unless it is there. */
void compare_after_switch(struct unit *self);
void compare_forget(struct unit *self);

/* --- comeback.c --- */

/** The worker is a spare that gets its users back. */
void comeback_note(struct unit *self, const struct keeper_status *status);
/** Dates the worker by its return, if it has had one. */
void comeback_date(struct unit *self, struct keeper_status *status);
/** Leaves out what it had counted by then. @param status  as comeback_date() has left it */
void comeback_count(struct unit *self, const struct keeper_status *status, struct worker_counts *counts);

/* --- confined.c --- */

/** Takes the word of the offer on whether its version is confined. */
enum error_code confined_note(struct unit *self, const struct release *release, struct error *error) MUST_USE;
void confined_sweep(struct unit *self);

/* --- look.c --- */

action_fn look_at_start, look_at_version;

/* --- one_offs.c --- */

/** Finds the command that an earlier agent has started. */
void one_offs_recall(struct unit *self);
/** Call it between actions, and during long ones. @return whether the core's report has changed */
bool one_offs_tend(struct unit *self);
/** From any thread. @param run  gets its run folder @return false: the host has no output of that command to show */
bool one_offs_find_output(const char *folder, const char *id, char run[PATH_TEXT_BYTES]);
/** The host moves into another scope, whose people mustn't read it. */
void one_offs_forget_output(const struct unit *self);

/* --- own_copy.c --- */

/** Makes that version's folder, which has only a manifest. */
enum error_code own_copy_make_installed(const struct unit *self, struct release *out,
                                        struct error *error) MUST_USE;
/** Each host starts at that version, so that its first upgrade can be undone. */
void own_copy_record_installed(struct unit *self);
/** For a manifest that says `agent: true`, and for any of the agent's name. @param will_run  the launcher won't skip it */
enum error_code own_copy_check(const struct unit *self, const struct artifact *artifact, const char *folder,
                               bool *will_run, struct error *error) MUST_USE;
/** Refuses what came with 0.8.0 on a host that may fall back on an older agent. @param feature  for the message */
enum error_code own_copy_allow_feature(const char *feature, struct error *error) MUST_USE;
/** Whether the launcher runs this version, or may fall back on it, as on the installed one. */
bool own_copy_is_needed(const char *sha256);
action_fn own_copy_look_at_start;
/** @return whether it is healthy */
bool own_copy_look(const struct unit *self, struct unit_look *look);

/* --- the others --- */

void stopped_recall(struct unit *self);
action_fn revision_write;
void revision_recall(struct unit *self);
/** The lock is held. @param revision  NULL: the node has none to give */
void revision_keep_given(struct unit *self, const struct revision *revision);
action_fn restart_file_write;
void restart_file_read(struct unit *self);
/** Rebuilds the journal from what is there: what runs, or else what `current` leads to, and all versions on disk. What
 * was being done is lost; the control plane offers again what it wants. @param fault  why it can't be read */
void rebuild_journal(struct unit *self, const struct error *fault);
/** Puts back what a person has changed in the version in use, when it is time to look. */
void drift_look(struct unit *self);
/** After a turn in which nothing was wanted: sleeps while there is nothing to see.
 * @return how long to pause before the next turn; UNIT_LOOK_MS at most */
uint64_t rest_until_due(struct unit *self);
