/* Shared by the files of node/drill/. */
#pragma once

#include "fsm/drill/drill.h"
#include "node/drill/drills.h"
#include "node/drill/roll_call.h"

#define FAULT_LEAD_MS 1000u /* from the last claim to the fault: the chart begins with a healthy cluster */

enum fault_phase { FAULT_WAITING, FAULT_ACTIVE, FAULT_OVER };

struct drills {
    struct service *service;
    struct local_switches *switches;
    struct http_server *const *http;
    char process[33];
    bool has_been_current, is_reporting;

    /* The state, as of `read_index`: */
    uint64_t read_index;
    struct arena arena;
    struct drill drill; /* all 0: none is running */
    const char *obstacle;
    struct roll_call roll;

    /* What this process knows of the drill's current step: */
    struct drill_step {
        uint64_t index, began_ms;
        uint64_t claimed_ms; /* when it saw the last claim; 0: one is missing */
        enum fault_phase fault;
        uint64_t fault_ends_ms;
        uint64_t releases_ms;           /* the next look for a release that objects */
        struct witness *witness;        /* NULL: this process isn't measuring */
        char stop[ERROR_MESSAGE_BYTES]; /* why the drill must stop; "": no reason is known */
    } step;
};

/* --- drills.c --- */

struct roll_answer drills_describe_node(struct drills *self, struct arena *arena);
/** Ends this node's fault, and has the drill stopped. The first reason stays. */
void drills_stop(struct drills *self, const char *format, ...) PRINTF(2, 3);
/** Proposes a step, unless one is on its way. Call it again until the state shows the step. */
void drills_report(struct drills *self, const struct command_type *command, struct drill_report report);

/* --- fault.c --- */

/** For a target of the running round. */
void fault_turn(struct drills *self, const struct drill_round *round, uint64_t now_ms);
void fault_end(struct drills *self);

/* --- witness.c --- */

/** For the witness of the running round. */
void witness_turn(struct drills *self, const struct drill_round *round, uint64_t now_ms, struct arena *arena);
/** The measurement so far. Its fault may still lie ahead. */
struct json_t *witness_show_progress(const struct drills *self, const struct drill_round *round);
void witness_free(struct witness *self);
