/* Simulated hosts. Each runs two programs, and speaks the agent's protocol to real nodes. */
#pragma once

#include "agent/flags/flags_state.h"
#include "agent/sync/sync_state.h"
#include "chaos/sim/whole/world.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

#define FLEET_HOSTS_MAX 24u
#define FLEET_ARENA     (16u << 20)
#define FLEET_STAGED    "limit" /* an integer flag that PROGRAM_WEB reads */
#define FLEET_FLAG      "cart"  /* hosts note whether a kill switch covers it */

/* Versions of PROGRAM_WEB, by the last digit of their number: */
#define FLEET_SICK   3u /* answers with errors */
#define FLEET_BROKEN 4u /* doesn't start */
#define FLEET_FRAIL  6u /* exits after a few seconds */

enum sim_program_kind { PROGRAM_WEB, PROGRAM_APP, SIM_PROGRAMS };
extern const char *const fleet_program_names[SIM_PROGRAMS];

struct sim_program {
    char version[16];                    /* "": none */
    char offer_id[HOST_OFFER_BYTES + 1]; /* the newest that the host has dealt with */
    bool failed, by_hand;                /* as the host reports it */
    bool activated;                      /* an offer brought it, and not as a rollback */
    bool unhealthy;
    char before[16];  /* the host reverts to it if the version exits; "": it doesn't */
    uint64_t gave_up; /* versions, as bits */
    uint64_t started_ms;
};

struct sim_host {
    char name[16];
    const char *site; /* its label; NULL: none */
    struct sim_program programs[SIM_PROGRAMS];
    struct alarm switching, decay;
    uint32_t program; /* that is switching, to: */
    struct sim_program next;
    bool goes_back;
    uint32_t newest_tried; /* the highest version of PROGRAM_WEB that it has begun to switch to */
    bool is_outside_window, is_slow, gets_no_requests;
    char waiting_id[HOST_OFFER_BYTES + 1]; /* the offer that waits for the window */
    bool is_offline, gone;                 /* gone: offline for good */

    /* Its agent. */
    struct alarm pause, flags_turn;
    struct client_call *call;
    struct sync_state sync;
    struct sync_answer answer; /* the last one; its texts are gone */
    bool has_changed;          /* since the request began */
    uint64_t incarnation, seq;
    uint64_t asked_index; /* committed when the request left */
    struct flags_state flags;
    bool flag_is_killed;
    int64_t value; /* of FLEET_STAGED */
    bool value_has_fallen;
};

struct fleet {
    struct sim_host hosts[FLEET_HOSTS_MAX];
    uint32_t count;
    uint64_t shipped;  /* plans of PROGRAM_WEB, called h1, h2, ... */
    bool starts_empty; /* new hosts run nothing */
    bool composes_flags;
    uint64_t files_built; /* of flags, by all nodes */
};
extern struct fleet fleet;

/* NOLINTNEXTLINE(bugprone-macro-parentheses): it declares a variable */
#define EACH_HOST(host) for (struct sim_host *host = fleet.hosts; host < fleet.hosts + fleet.count; host++)

/* agent.c */
/** Starts hosts that run web 1.0, and waits until all are on record. */
void fleet_open(uint32_t count);
/** Something has changed on the host, so its agent asks again. */
void agent_report(struct sim_host *host);
/** The host reaches no node for this long. */
void agent_disconnect(struct sim_host *host, uint64_t ms);
void agent_reconnect(struct sim_host *host);

/* agent_flags.c */
void agent_flags_init(struct sim_host *host);
void agent_flags_take(struct sim_host *host, const struct sync_verdict *verdict);
void agent_flags_unheard(struct sim_host *host);
/** Call it when PROGRAM_WEB may have begun or ended a switch. */
void agent_flags_note_versions(struct sim_host *host);
void agent_flags_report(struct sim_host *host, json_t *body);

/* programs.c */
uint32_t fleet_number(const char *version);
uint32_t fleet_count_running(const char *version);
/** The labels and artifacts that the host reports: a new reference. */
json_t *programs_describe(const struct sim_host *host);
/** @param index  of the answer that brought the offer */
void programs_take_offer(struct sim_host *host, const struct offer *offer, uint64_t index);

/* fleet_accidents.c */
void fleet_accident(void);
void fleet_remove_gone(void);

/* fleet_check.c */
bool fleet_plan(struct view *view, uint64_t number, struct arena *arena, struct plan *out);
/** The host has begun to switch PROGRAM_WEB, because of an answer with this index. */
void fleet_check_switch(const struct sim_host *host, uint64_t index);
/** Waits until no host has anything left to do, and checks what each runs. */
void fleet_check_at_rest(void);

/* fleet_print.c */
void fleet_print(void);
