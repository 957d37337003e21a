/* What the agent says about one artifact, to the control plane and to people on the host. */
#pragma once

#include "agent/core/answer_diff.h"
#include "agent/core/hold.h"
#include "agent/core/sides.h"
#include "agent/core/wishes.h"
#include "agent/worker/keeper.h"
#include "agent/worker/sample.h"
#include "base/host_facts.h"
#include "base/maintenance.h"

enum unit_doing {
    UNIT_RESTING,
    UNIT_FETCHING,
    UNIT_UNPACKING,
    UNIT_CHECKING,
    UNIT_SWITCHING,
    UNIT_RETURNING
};
extern const char *const unit_doing_names[];

/** How far an artifact has come on a host that leaves the service (leave.c). */
enum absence {
    ABSENCE_NONE,
    ABSENCE_ENDING,
    ABSENCE_DRAINING,
    ABSENCE_FAILING,
    ABSENCE_DRAINED,
    ABSENCE_STOPPING,
    ABSENCE_OUT
};

/** What is said of an artifact. */
struct unit_report {
    char name[NAME_BYTES_MAX + 1];
    enum unit_doing doing;
    enum drain_progress stop; /* of a stop of this artifact alone */
    struct one_off_report one_off;
    struct release now;                                /* what `current` leads to when it rests */
    char next_version[ARTIFACT_VERSION_BYTES_MAX + 1]; /* the other one of a switch; else that of `now` */
    bool is_switching;                                 /* by the journal, so not in a restart */
    bool was_looked_at;                                /* since the agent's start */
    bool well;                                         /* and it runs, and its probe answers */
    char why[KEEPER_REASON_BYTES];                     /* why it isn't well */
    char output[256]; /* the last lines of a worker that is unhealthy or keeps exiting */
    bool unreadable;  /* its artifact.yaml is, so its worker is left as it is */
    bool is_unprobed; /* its worker ran at the last look, but it is unreadable or owes its `apply` */
    char offer_id[OFFER_ID_BYTES];
    bool failed;
    enum artifact_failure failure;
    char detail[DETAIL_BYTES];
    uint64_t changed_ms;       /* as in the journal */
    bool by_hand;              /* likewise */
    bool offered;              /* another version is on its way, and no hold or window keeps it waiting */
    bool commanded;            /* somebody on this host wants something, and has no answer yet */
    bool repairing;            /* unit_repair() was called, and its files haven't been gone through since */
    char answer[DETAIL_BYTES]; /* why the last of these failed; "": it didn't */
    uint64_t activated_ms;
    uint64_t unlocked_ms; /* until when its files may be changed by hand */
    uint64_t lease;       /* the request that it makes or holds; 0: none */
    uint64_t passed_ms,
        failed_ms; /* when its probe last passed, and when a look last found it newly unhealthy */
    struct keeper_status worker;
    struct worker_sample sample;
    uint16_t port, other_port; /* of the worker in use, and of the spare; 0: it has no `ports` */
    struct spare_report spare;
    const char *stopped_first; /* why its last switch or restart did, despite `ports`; NULL: it didn't */
    bool is_beside;   /* its switch or restart, or else the last one, has left the running worker alone */
    bool is_external; /* its worker is only a stand-in */
    bool is_one_way, is_removed;           /* as in the journal */
    bool is_drained, borrowed_hook_failed; /* likewise */
    bool rollback_has_failed;              /* so `now` may be either of its versions */
    bool owes_undrain;                     /* the worker is up, and that hook has failed */
    bool wants_retry;                      /* see retry.c */
    uint32_t retries;                      /* in a row */
    bool files;                            /* the version in use has no worker */
    char named[AGENT_READERS_MAX]
              [NAME_BYTES_MAX + 1]; /* its `readers`, or its worker's `start_after`; "": no further one */
    struct rate_counts window;      /* zeros while nothing is counted */
    enum failing failing;           /* the window's grade, while it is well */
    enum absence absence;
    char drain_failure
        [DETAIL_BYTES]; /* why `drain` or `undrain` last failed, until the next try or another version */
    struct hold_report hold;
    char waiting_version[ARTIFACT_VERSION_BYTES_MAX + 1]; /* of the offer that waits; "": none does */
    struct restart_record restart;                        /* the newest that the control plane has ordered */
    char revision[REVISION_ID_BYTES];          /* of the settings that the next worker gets; "": none */
    char revision_fault[REVISION_FAULT_BYTES]; /* why it couldn't take the one that a node gives */
    bool is_behind;                            /* its worker has started with another one */
    struct release kept[JOURNAL_KEPT_MAX];
    struct answer_diff comparison; /* of `now`, while the host is its canary; the driver fills it */
    /* The version that the last stop went back from, and its last lines; the driver fills them, too. */
    char left_version[ARTIFACT_VERSION_BYTES_MAX + 1], left_output[DETAIL_BYTES];
    /* Likewise: */
    bool lacks_room; /* another version of its size wouldn't fit (agent/install/room.h) */
    char late_folder[KEEPER_REASON_BYTES]; /* that its worker can't read (agent/confine/late_folder.h) */
};

/** Sets `sample` and `window`. `worker` must be up to date. */
void report_take_sample(struct unit_report *self, struct rate_meter *meter,
                        const struct worker_sample *sample, uint64_t now_ms);
/** Fills `commanded`, `offered`, `waiting_version` and `stop` in a copy of the core's report. */
void report_add_wishes(struct unit_report *self, const struct unit_wishes *wishes);
/** Is the offer prepared, and waiting for the window or a hold? */
bool report_is_waiting(const struct unit_report *self, const struct offer *offer);
/** @param others  the result for the artifacts before it, or DRAIN_FINISHED */
enum drain_progress report_drain_progress(const struct unit_report *self, enum drain_progress others);
enum artifact_health report_health(const struct unit_report *self);
enum artifact_activity report_activity(const struct unit_report *self);
