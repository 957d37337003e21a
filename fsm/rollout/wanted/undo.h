/* What the files of `undo` share: what is taken back of an artifact, and where its hosts go then. */
#pragma once

#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

#define UNDO_LOOKS_MAX 50000u /* hosts, each times the plans: well below a second */

struct seats;
struct wanted_plan;

struct undo_plan {
    const struct plan *plan;
    const char *version;
    bool ended;       /* it was taken back */
    bool is_meant;    /* it would be taken back now */
    bool goes_on;     /* hosts are on their way back, and answer */
    bool by_hand;     /* it was, and somebody has put its version back on a host */
    uint64_t hosts;   /* that run its version, and aren't on their way back */
    uint64_t offered; /* that don't run it, and were offered it */
};

struct undo_move {
    struct undo_move *next;
    const char *from, *to; /* the same: they stay */
    uint64_t hosts;
};

struct undo {
    struct reader reader;
    struct arena *arena;
    const char *artifact;
    struct plan *plans; /* the newest first */
    struct undo_plan *all;
    uint32_t count, looks;
    bool has_agents;                /* hosts with an agent have to do with the artifact */
    bool meets_barrier;             /* some stay because of no_rollback */
    const struct plan *failed_plan; /* some stay because they failed to go back to its version */
    bool is_cut;                    /* there were more hosts than were looked at */

    const char *version;                /* to be taken back; NULL: none */
    const struct undo_plan *choices[2]; /* the second: of another version that may be meant; NULL: none */
    const struct undo_plan *last;       /* it was taken back, and nothing has happened since; NULL: none */
    bool is_next;                       /* after that one, this version would be taken back as well */
    const char *stays;                  /* a version that hosts run, and can't leave; NULL: none */
    struct undo_move *moves;
    const char *dependent; /* see undo_find_dependent() */
};

/* --- undo.c --- */

/** Reads the artifact's plans. @param self  reader, arena and artifact are set, the rest is zero */
void undo_read_plans(struct undo *self);
/** The same, and looks at its hosts. */
void undo_look(struct undo *self);
/** Finds out what is taken back, and where hosts go then.
 * @param version  NULL: the one that most hosts run */
void undo_find(struct undo *self, const char *version);
/** Changes a host's view of the plan as a rollback would change it now. */
void undo_take_back(const struct plan *plan, struct wanted_plan *seen);
/** The version that a host ends up on, by the plans as its seats have them. @return NULL: it stays */
const char *undo_destination(const struct seats *seats);
/** Counts one more host. @param to  NULL: it stays */
void undo_add_move(struct undo *self, const char *from, const char *to);
/** How many hosts run this version, and aren't on their way back. */
uint64_t undo_hosts_on(const struct undo *self, const char *version);
/** When the plan was taken back last; 0: it wasn't. */
uint64_t undo_taken_back_ms(const struct undo_plan *plan);
/** A running version whose hosts would lose their way back if the plan were withdrawn. It checks a sample of each plan's hosts.
 * @return NULL: none was found, or withdrawing the plan is a real rollback, which moves hosts or stops offers */
const char *undo_find_dependent(struct reader reader, const struct plan *plan, struct arena *arena);

/* --- undo_text.c: sentences, in the arena --- */

const char *undo_actor(const struct undo_plan *plan);
/** "90 hosts go from 3 to 2, 4 stay on 1" */
const char *undo_effect(const struct undo *self);
/** What to ask first; NULL: nothing. */
const char *undo_question(const struct undo *self);
/** Why it can't be done; NULL: it can. @param asked  the version that was asked for; NULL: none was */
const char *undo_refusal(const struct undo *self, const char *asked);
/** "; this also turns new-checkout off on 40 hosts", for flags whose needs the moves no longer meet; else "". It reads all flags. */
const char *undo_say_flags(struct reader reader, const char *artifact, const struct undo_move *moves,
                           struct arena *arena);
