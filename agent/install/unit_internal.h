/* A unit's inside, shared by unit.c (the thread), prepare.c (up to the switch) and activate.c (from there on). */
#pragma once

#include <pthread.h>

#include "agent/install/unit.h"
#include "agent/worker/keepers.h"
#include "base/archive/artifact.h"

#define DOWNLOAD     ".part" /* how the name of a download ends */
#define UNIT_LOOK_MS 500u    /* how often the worker is looked at; but see rest.c */

/** Who wants something: somebody on this host comes first. */
enum wish { WISH_HERE, WISH_CONTROL_PLANE, WISHES };

struct unit {
    struct unit_owner owner;
    pthread_t thread;
    char name[NAME_BYTES_MAX + 1];
    char folder[PATH_TEXT_BYTES], versions[PATH_TEXT_BYTES], journal_path[PATH_TEXT_BYTES];
    char archives[PATH_TEXT_BYTES], seals[PATH_TEXT_BYTES];
    int wake_fd; /* written with each `wake`, for rest_until_due(); -1: there was no descriptor, and it never rests */

    pthread_mutex_t lock; /* of these: */
    pthread_cond_t wake;
    struct offer wanted[WISHES]; /* name "": nothing */
    bool stopping, looked, held;
    bool heard;     /* the control plane, with all that it wants */
    bool is_canary; /* by its last answer */
    uint32_t repairs_asked, repairs_done;
    enum room room_asked;   /* by unit_ask_room(); unit_take_room() waits until it is ROOM_NONE again */
    uint64_t room_until_ms; /* and not longer */
    uint64_t room_bytes;    /* the answer */
    struct unit_report report;
    struct restart_order ordered; /* by the control plane */
    uint64_t heard_ms;            /* when that last said all that it wants, by the steady clock */

    struct hold hold;        /* the thread's own */
    struct release prepared; /* of the offer that waits */
    struct restart restart;

    struct offer offer; /* the thread's own, from here on: what it works on */
    struct journal journal;
    bool recorded; /* as it is */
    bool unswept; /* there may be downloads that nobody goes on with, or what an agent left that was killed */
    char loaded[SHA256_TEXT_BYTES]; /* the version that `artifact` describes; "": none, and it is empty */
    struct keepers keepers;
    struct arena arena;       /* of `artifact` */
    struct artifact artifact; /* of the version whose worker is looked at */
    uint64_t opened_ms, probe_at_ms, look_at_ms, apply_at_ms, drift_at_ms;
    uint64_t up_ms;           /* when `now` had come up, by the steady clock; 0: before the agent's start */
    uint64_t changed_last_ms; /* when files were last found changed, since 1970; 0: not since the start */
    struct probe_result probe;
    uint64_t sample_at_ms;
    struct worker_sample sample;
    struct warm_up warm_up;
};

/** Whether the offer is still wanted. Asked while something long is under way, it looks at the worker, too. */
bool unit_still_wants(void *self);
/** The version that is coming up was taken back, or somebody at the host wants another. A newer one waits until this
 * one runs, or has failed: a host that gave up each version for the next could end up without any. */
bool unit_is_pressed(struct unit *self, const struct release *coming);
bool unit_is_stopping(struct unit *self);
void unit_say(struct unit *self, enum unit_doing doing);
/** The report says what the journal says. */
void unit_publish(struct unit *self, enum unit_doing doing);
/** Writes the journal. A disk that can't take it ends the agent's work on this artifact for now: false. */
bool unit_record(struct unit *self);

/** Fetches, unpacks and checks what is offered, unless it is on disk.
 * @return ERROR_CLOSED: it isn't wanted any more */
enum error_code prepare(struct unit *self, const struct offer *offer, struct release *out,
                        struct error *error) MUST_USE;
/** See enum room. */
bool prepare_room(struct unit *self, enum room kind);
/** What could go that way. */
uint64_t prepare_spare_bytes(const struct unit *self);
/** Removes versions that the journal doesn't keep, and downloads that nobody goes on with. */
void prepare_sweep(struct unit *self);

/** Reads the manifest of a version into `artifact`, which is empty for an empty release. One that can't be read changes
 * nothing. */
enum error_code activate_load(struct unit *self, const struct release *release, struct error *error) MUST_USE;
/** Whether `artifact` is that of the version in use. Else nobody knows what that wants, and its worker isn't touched. */
bool activate_knows(const struct unit *self);
/** Makes the journal anew of what is there: what runs, or else what `current` leads to, and all versions on disk. What
 * was being done is lost; the control plane offers again what it wants. @param fault  why it can't be read */
void rebuild_journal(struct unit *self, const struct error *fault);

/** How long this worker may take until its probe answers. */
uint64_t activate_start_ms(const struct unit *self, const struct artifact_worker *worker);
/** Plans the switch to `next`; activate_finish() does it. @param is_back  it ran before, and somebody reverts to it */
void activate_begin(struct unit *self, const struct release *next, const char *offer_id, bool is_back);
/** Brings what the journal has begun to its end. It may be ended by unit_is_stopping(), and goes on after the
 * next start. */
void activate_finish(struct unit *self);
/** Ends the worker of `now` as a switch does, and starts it again. One that couldn't be started isn't ended.
 * @return whether it came up; if not, `reason` says why, and it is started again by and by */
bool activate_restart(struct unit *self, char reason[DETAIL_BYTES]);
/** Starts the worker of `now` when it is gone, and asks its probe when it is time. */
void activate_look(struct unit *self);
/** The same, and goes back to the version before when the worker ends again and again. */
void activate_watch(struct unit *self);
/** Goes back to the version before, or to none, and forgets the offer, so that the same one can come again. */
void activate_undo_offer(struct unit *self, const char *reason);
/** Notes what became of an offer, with the reason if it failed. */
void activate_dealt(struct unit *self, const char *offer_id, const char *reason);
/** Somebody on this host wants this version: what was offered before doesn't run, nor does what waits.
 * @param version  "": none */
void activate_leave_offer(struct unit *self, const char *version);
/** A reason, and the last lines of what it is about, as far as they fit. @param run  NULL: there are none */
void activate_describe(char out[DETAIL_BYTES], const char *reason, const char *run);

/** Makes the links again that somebody has removed: `current`, and those of the version in use. */
void activate_relink(struct unit *self);
/** Puts back what somebody has changed in the version in use, when it is time to look. */
void drift_look(struct unit *self);
/** Before the switch that an offer asks for: notes in the journal whether this host does it as a canary. */
void canary_begin(struct unit *self);
/** Reverts a canary that has reached no node for limits.canary_seconds. */
void canary_watch(struct unit *self);

/** After a turn in which nothing was wanted: sleeps while there is nothing to see.
 * @return how long to pause before the next turn; UNIT_LOOK_MS at most */
uint64_t rest_until_due(struct unit *self);
