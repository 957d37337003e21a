/* One simulated run: nodes of the real consensus/ and fsm/ over a simulated disk, network and clock, clients
 * that use them, faults that meet them, checks that look at all of it. One thread, virtual time, and one seed
 * that decides everything.
 *
 * Two programs implement this header, and share main.c. sim.c drives consensus and the state machine directly, with faults
 * down to single bits. whole/run.c runs whole nodes, which clients and hosts reach over HTTP. */
#pragma once

#include "base/hash.h"
#include "chaos/sim/cluster.h"
#include "chaos/sim/expected.h"
#include "chaos/sim/random.h"

#define SIM_CLIENTS_MAX  8u
#define SIM_FLAGS        4u
#define SIM_SWITCHES     2u
#define SIM_REGISTERS    (SIM_FLAGS + SIM_SWITCHES)
#define SIM_EVENTS_SHOWN 60u
#define SIM_FAULT_KINDS  32u

struct sim_options {
    uint64_t seed;
    uint64_t minutes;     /* of virtual time, before everything is repaired; 0: 3 */
    uint32_t nodes;       /* 0: the seed draws it */
    uint32_t faults;      /* bits by fault_names(): the seed draws among them */
    uint32_t rules_off;   /* of consensus/rules.h */
    const char *mutant;   /* "": none */
    const char *scenario; /* its name; NULL: the seed decides */
    bool releases_only;   /* random days change no settings */
    bool trace;           /* print every event */
    const uint32_t *only; /* the faults to play, by their numbers in the schedule; NULL: all */
    uint32_t only_count;
    const struct expected_failure *enforced; /* counts as a violation; NULL: none does */
};

/* What one seed draws for itself: the swarm. */
struct sim_config {
    uint32_t nodes, clients;
    uint32_t election_timeout_ms, heartbeat_ms;
    uint32_t snapshot_entries, trailing_entries;
    uint32_t delay_min_ms, delay_max_ms, sync_max_ms, fetch_max_ms;
    uint32_t loss_ppm, double_ppm;
    bool keep_order;
    uint32_t think_ms,
        beat_ms; /* between two requests of a client; all begin at multiples of a beat: groups */
    uint32_t fault_every_ms, fault_lasts_ms, restart_ms;
    uint32_t big_percent; /* of the commands that aren't checked one by one: nearly as big as they may be */
    uint32_t faults;      /* the kinds that this seed uses */
};

/** What the checks of "green is true" count. */
enum sim_compared {
    COMPARED_VIEWS,
    COMPARED_DOWN, /* a verdict with the truth; likewise the next five */
    COMPARED_CRASHING,
    COMPARED_ERRORS,
    COMPARED_SILENT,
    COMPARED_CHANGING,
    COMPARED_HEALTHY,
    COMPARED_OUTAGE,
    COMPARED_NO_OUTAGE,
    COMPARED_WAIT,
    COMPARED_WAIT_NAMES,
    COMPARED_KINDS
};

struct sim_report { /* what a run leaves behind: plain data, sent to the parent process */
    uint64_t seed;
    uint8_t hash[DIGEST_BYTES];
    uint64_t virtual_ms, events, committed, acknowledged, reads, faults, restarts, installs, snapshots,
        elections;
    uint32_t nodes;
    bool violated, hashed; /* the hash is that of the whole trace */
    uint32_t fault_count;  /* in the schedule */
    uint32_t met[SIM_FAULT_KINDS];
    uint32_t compared[COMPARED_KINDS];
    bool checks_promises;
    uint32_t expected;   /* failures that it has met, as bits */
    char violation[512]; /* "<check>: <what>" */
};

/** Plays the seed. @return false: there was a violation; schedule and last events are printed */
bool sim_run(const struct sim_options *options, struct sim_report *report);

/** A signal ends the run: says what led there, and what is known of it.
 * @param whole  the trace can be hashed: it ended where it ends on every run  @return false: no run is under
 * way */
bool sim_interrupted(bool whole, struct sim_report *report);

/** The faults by name; NULL past the last. */
const char *sim_fault_name(uint32_t kind);

/** The same for scenarios. */
const char *sim_scenario_name(uint32_t position);

/** For the help. */
extern const char sim_program[], sim_summary[];
