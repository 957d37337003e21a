/* One artifact on a simulated host: the agent's real core, over fake files and a fake keeper. */
#pragma once

#include "agent/core/core.h"
#include "chaos/sim/whole/world.h"

#define SIM_VERSION_BYTES 16u
#define SIM_STOP_MS       15000u /* `stop_after` */
#define SIM_WARM_MS       60000u /* `keep_warm` */

enum sim_flaw {
    FLAW_NONE,
    FLAW_ERRORS,   /* it answers with errors */
    FLAW_NO_START, /* it exits before it is up */
    FLAW_FRAIL,    /* it exits after a few seconds, three times */
    FLAW_NEVER_UP, /* its probe never passes */
    FLAW_CHECK,    /* these three commands fail */
    FLAW_BEFORE,
    FLAW_APPLY,
    FLAW_HOOK_HANGS,
    FLAW_DRAIN,
    FLAW_UNDRAIN,
    FLAW_COUNT
};

/** All zero: a quick worker with a probe. */
struct sim_version {
    enum sim_flaw flaw;
    bool has_before, has_apply, has_drain, has_hold, lacks_probe, no_rollback;
    bool has_ports;   /* and an `undrain` that moves the users */
    bool is_slow;     /* its requests take ten times as long */
    bool is_outdated; /* it no longer starts, as after a migration */
    bool is_lost;     /* its archive is */
    uint32_t start_ms, stop_ms, hook_ms, check_ms, start_within_ms;
    uint32_t needs_value; /* it starts only with this one; 0: with any */
};

/** What value N of the one setting, "1.N", does to a worker. Number 0 is no value. All zero: nothing. */
struct sim_value {
    enum sim_flaw flaw; /* up to FLAW_NEVER_UP */
    bool is_slow, is_outdated;
    bool breaks_app; /* which then fails its probe */
    uint32_t start_ms;
    uint32_t hangs_ms;      /* after which the worker fails its probe; 0: never */
    uint64_t fails_from_ms; /* when all requests begin to fail, as with an expired password; 0: never */
};

/** Trouble that no version has caused, such as a database that is down. */
enum sim_outage {
    OUTAGE_NONE,
    OUTAGE_NO_START, /* workers that are up stay up */
    OUTAGE_EXITS,    /* and those exit too */
    OUTAGE_FLAPS,    /* workers come up, and exit */
    OUTAGE_PROBES,   /* workers run, and fail their probes */
    OUTAGE_COUNT
};

struct sim_keeper {
    struct sim_program *program;
    char version[SIM_VERSION_BYTES]; /* "": there is no keeper */
    struct keeper_status status;
    struct alarm next; /* change of its worker */
    uint32_t pauses;
    uint64_t counted_ms; /* since when its worker counts requests */
    uint64_t failed_ms;  /* for which this worker has failed all requests, in spells that are over */
    bool is_up, is_stopping, has_errors, is_poisoned;
};

struct sim_program {
    struct sim_host *host;
    const char *name;

    /* What outlives the agent. */
    struct sim_keeper keeper, spare; /* of the side to which the proxy sends the users, and of the other */
    bool has_users_on_second;
    struct bytes journal; /* empty: there is none */
    struct restart_record restart;
    struct revisions revisions;
    struct release link;
    enum leave_wish stop;
    struct sim_one_off {
        struct one_off_report record; /* its id is "": there was none */
        struct alarm end;             /* set while its process runs */
        enum one_off_state result;    /* ONE_OFF_NONE: its keeper has left none */
    } one_off;
    bool is_drained;      /* a `drain` has begun, and no `undrain` has succeeded since */
    bool is_unhealthy;    /* until the next keeper */
    bool lacks_neighbour; /* on which its probe depends */

    /* The agent's memory. */
    bool is_open;
    struct unit_core core;
    struct unit_wishes wishes;
    struct unit_action action;
    struct alarm action_end;
    char loaded[SIM_VERSION_BYTES]; /* the version whose manifest it has read last */
    bool must_look;                 /* something has changed since the last rest */

    /* For checks. */
    bool has_loaded_blind; /* its host had read errors when it last read manifests */
    json_t *given;         /* the revisions that nodes have given it: by id, the value of their one setting */
    char version[SIM_VERSION_BYTES]; /* where the link led when the last switch was over */
    bool activated;                  /* an offer brought it, and not as a rollback */
    uint32_t offered;                /* the number of the version that it worked on last */
    uint64_t gave_up;                /* versions, as bits */
};

/* --- program.c: drives the core, as agent/install/unit.c does --- */

/** Reads the journal, unless it is open already. */
void program_open(struct sim_program *self);
/** Its agent is gone. */
void program_close(struct sim_program *self);
/** Call it when a wish, the worker or the surroundings have changed. */
void program_wake(struct sim_program *self);
/** As if it had always run there. */
void program_preinstall(struct sim_program *self, const char *version);
/** Removes its files and processes. It must be closed. */
void program_erase(struct sim_program *self);
/** A command of a person on the host. It is dropped while another one is at work. */
void program_command(struct sim_program *self, struct offer command);
void program_set_unhealthy(struct sim_program *self, bool is_unhealthy);
/** Has its host taken an order to drain, or to stop it alone? */
bool program_is_out(const struct sim_program *self);
bool program_is_switching(const struct sim_program *self);
/** Has its agent or its worker something left to do? */
bool program_is_busy(const struct sim_program *self);
/** Call it before each request. A real agent reads them at every look, but this one sleeps. */
void program_read_counters(struct sim_program *self);
/** @return a new reference; NULL: there is nothing to report */
json_t *program_describe(const struct sim_program *self, uint64_t node_level);

/* --- actions.c --- */

struct release release_of(const char *version);
/** @return how long the action takes */
uint64_t actions_begin(struct sim_program *self);
void actions_finish(struct sim_program *self, struct unit_event *result);
void actions_look(struct sim_program *self, struct unit_event *result);

/* --- keeper.c --- */

bool program_has_worker(const struct sim_program *self);
struct sim_version program_version(const struct sim_program *self, const char *version);
/** Starts a keeper, and ends that of another version. */
void worker_keep(struct sim_program *self, struct sim_keeper *keeper, const char *version);
struct sim_keeper *worker_find_side(struct sim_program *self, bool is_second);
/** The proxy sends the users to this side. */
void worker_route(struct sim_program *self, bool is_second);
/** A spare counts as a new process, as in agent/install/comeback.c. */
void worker_come_back(struct sim_keeper *keeper);
/** @return how long that takes */
uint64_t worker_stop(struct sim_program *self, struct sim_keeper *keeper);
/** Ends the workers and keepers of both sides at once. */
void worker_kill(struct sim_program *self);
/** The worker exits, and its keeper starts it again. */
void worker_crash(struct sim_program *self);
void worker_meet_outage(struct sim_program *self);
/** All requests fail on this host, whatever the version, although the probe passes. */
void worker_fail_requests(struct sim_program *self, bool fails);
bool worker_passes(const struct sim_program *self, const struct sim_keeper *keeper);
/** The one that has the users. */
bool worker_serves(const struct sim_program *self);
struct keeper_status worker_status(const struct sim_keeper *keeper);
/** For how long this process has now failed its requests; 0: it doesn't. */
uint64_t worker_failing_for_ms(const struct sim_program *self);
struct worker_sample worker_sample(const struct sim_program *self);

/** The number of the value that its worker has started with. */
uint32_t worker_value(const struct sim_program *self);
/** The same for its next worker. */
uint32_t program_next_value(const struct sim_program *self);

/* --- one_off.c: as agent/install/one_offs.c --- */

void one_off_recall(struct sim_program *self);
void one_off_tend(struct sim_program *self);
/** Its machine has lost its power. */
void one_off_kill(struct sim_program *self);
