/* Simulated hosts. Each runs up to two programs under the agent's real rules, and asks real nodes. */
#pragma once

#include "agent/flags/flags_state.h"
#include "agent/sync/second_state.h"
#include "chaos/sim/whole/hosts/program.h"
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

struct sim_host {
    char name[16];
    const char *site; /* its label; NULL: none */
    struct sim_program programs[SIM_PROGRAMS];
    uint64_t failing_ms;   /* since when all requests to PROGRAM_WEB fail; 0: they don't */
    uint32_t newest_tried; /* the highest version of PROGRAM_WEB that it has begun to switch to */
    bool is_outside_window, is_slow, gets_no_requests;
    bool is_disk_full, has_read_errors, has_stuck_worker;
    uint32_t broken_below;  /* versions of PROGRAM_WEB with a lower number don't start here */
    bool must_replay;       /* a log, so that starts take 130 s until one has ended */
    bool has_jobs;          /* its `hold` says so */
    uint32_t crash_percent; /* of its agent, after each action */
    bool has_one_stream;    /* its second one never arrives */
    bool is_removed;        /* from the fleet, by a person */
    bool is_offline, gone;  /* gone: offline for good */

    /* Its agent. */
    enum leave_wish leave; /* on its disk */
    bool is_down;
    bool has_changed; /* since the request began */
    uint64_t started_ms;
    uint64_t absent_until_ms; /* it is, or was, down or offline */
    struct alarm start, pause, flags_turn, second_turn;
    struct client_call *call, *second_call;
    struct sync_state sync;
    struct second_state second;
    struct sync_answer answer; /* the last one; its texts are gone */
    uint64_t incarnation;
    uint64_t asked_ms, answered_ms; /* when the newest request left, and the newest that was answered */
    uint64_t asked_index;           /* committed when the request left */
    struct flags_state flags;
    uint32_t differences, misfits; /* that it has applied, and refused */
    bool awaits_file;              /* since a misfit */
    bool flag_is_killed;
    uint64_t killed_index,
        file_index; /* of the newest answer in which FLEET_FLAG was killed, and of its file */
    int64_t value;  /* of FLEET_STAGED */
    bool value_has_fallen;
};

struct client_answer;

struct fleet {
    struct sim_host hosts[FLEET_HOSTS_MAX];
    uint32_t count;
    uint64_t shipped;                /* plans of PROGRAM_WEB, called h1, h2, ... */
    uint64_t streams_stall_until_ms; /* second streams carry nothing until then */
    uint64_t streams_break_until_ms; /* they often break in the middle of an event */
    bool starts_empty;               /* new hosts run nothing */
    bool has_files;                  /* PROGRAM_WEB has no worker */
    bool app_needs_web;              /* and its `start_after` says so */
    bool poisons_workers;            /* those that start now answer with errors, as after a wrong password */
    bool resets_switches;
    bool sends_no_windows;              /* like an older agent, so the nodes have to measure error rates */
    bool reports_usage;                 /* workers have a latency, so releases look for signs */
    uint64_t request_ms;                /* between two requests to a worker; 0: a hundred come each second */
    uint64_t spared_percent;            /* of requests, which a failing worker still answers */
    uint64_t cold_ms;                   /* for which every worker is slow after its start */
    const struct sim_version *versions; /* by number; NULL: the last digit decides */
    const struct sim_value *values;     /* of the one setting, by number; NULL: all are sound */
    enum sim_outage outage;
    uint64_t replayed_ms; /* when a host last finished replaying its log */
    void (*watch_action)(
        const struct sim_program *program);                /* in place of fleet_check_offer(); may be NULL */
    void (*watch_stop)(const struct sim_program *program); /* before the signal; may be NULL */
    void (*watch_one_off)(const struct sim_program *program); /* at each start of one; may be NULL */
    uint64_t files_built;                                     /* of flags, by all nodes */
    json_t *file_tags;                                        /* of those, as keys */
    void (*disturb_answer)(struct sim_host *host, struct client_answer *answer); /* to a sync; may be NULL */
};
extern struct fleet fleet;

/* NOLINTNEXTLINE(bugprone-macro-parentheses): it declares a variable */
#define EACH_HOST(host) for (struct sim_host *host = fleet.hosts; host < fleet.hosts + fleet.count; host++)

/* NOLINTBEGIN(bugprone-macro-parentheses): likewise */
#define EACH_PROGRAM(program, host)                                                                          \
    for (struct sim_program *program = (host)->programs; program < (host)->programs + SIM_PROGRAMS; program++)
/* NOLINTEND(bugprone-macro-parentheses) */

/* fleet.c */
/** Starts hosts that run web 1.0, and waits until all are on record. */
void fleet_open(uint32_t count);
void fleet_add_host(void);
/** More members for the `artifact` of a plan. In every second run, they let hosts fetch that version of PROGRAM_WEB ahead. */
const char *fleet_name_file(uint32_t number);
uint32_t fleet_number(const char *version);
uint32_t fleet_count_running(const char *version);

/* hosts/agent.c */
/** Ends the agent, and starts another after this time. Workers keep running. */
void agent_crash(struct sim_host *host, uint64_t ms);
/** The labels and artifacts that the host reports: a new reference. */
json_t *agent_describe(const struct sim_host *host);
/** Something has changed on the host, so its agent asks again. */
void agent_report(struct sim_host *host);
/** The host reaches no node for this long. */
void agent_disconnect(struct sim_host *host, uint64_t ms);
void agent_reconnect(struct sim_host *host);
void agent_ask_now(struct sim_host *host);
struct process *agent_home(const struct sim_host *host);

/* hosts/agent_second.c */
/** Call it after each event of the sync. */
void agent_second_wake(struct sim_host *host);
void agent_second_cut(struct sim_host *host);

/* hosts/agent_flags.c */
/** @return whether it has killed a flag */
bool agent_flags_take_stops(struct sim_host *host, const struct sync_answer *answer);
/** Counts the differences in the answers to syncs. @param code  of sync_read_with_base() */
void agent_flags_count(struct sim_host *host, struct span answer, enum error_code code);
void agent_flags_init(struct sim_host *host);
void agent_flags_take(struct sim_host *host, const struct sync_verdict *verdict);
void agent_flags_unheard(struct sim_host *host);
/** Call it when PROGRAM_WEB may have begun or ended a switch. */
void agent_flags_note_versions(struct sim_host *host);
void agent_flags_report(struct sim_host *host, json_t *body);

/* fleet_accidents.c */
void fleet_accident(void);
void fleet_remove_gone(void);

/* fleet_check.c */
bool fleet_plan(struct view *view, uint64_t number, struct arena *arena, struct plan *out);
/** The host has a new offer of PROGRAM_WEB, from an answer with this index. */
void fleet_check_offer(const struct sim_host *host, uint64_t index);
/** What the host would be told now. Free it with host_orders_done(). */
void fleet_read_orders(const struct sim_host *host, struct arena *arena, struct host_orders *out);
/** Waits until no host has anything left to do, and checks what each runs. */
void fleet_check_at_rest(void);

/* fleet_print.c */
void fleet_print(void);
