/* Kill switches: named sets of flags. While a switch is active its flags evaluate to their safe values,
 * whatever is set; what was set is kept for the day of the reset. DISABLE_NEW is built in and covers all
 * flags.
 *
 * Activating is made easy (one command, a reason); resetting is not: a reason, a root cause, and an approver
 * who is not the one who resets. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/schema/schema.h"
#include "fsm/view.h"

struct apply;

#define KILL_SWITCHES_MAX     256u
#define KILL_SWITCH_ROWS_MAX  (KILL_SWITCHES_MAX + 1u) /* with the built-in one */
#define KILL_SWITCH_FLAGS_MAX 256u                     /* named by one switch */
#define KILL_SWITCH_ACTS_MAX  64u                      /* that one remembers */

struct switch_asked { /* a reset that somebody else has yet to approve; `by` NULL: none */
    const char *by, *reason, *root_cause;
    bool force;
    uint64_t at_ms, decided_ms;
    const char *account; /* of `by`, with single sign-on */
};

struct kill_switch { /* key 'k'; while it is active also key 'K' */
    const char *name;
    const char **flags;
    size_t flag_count;
    const char *prefix;
    bool all;
    const char *description;
    bool active;
    uint64_t version; /* from 1; rises with every definition, activation and reset */
    uint64_t activated_ms;
    const char *activated_by, *activate_reason;
    uint64_t reset_ms;
    const char *reset_by, *approver, *reset_reason, *root_cause;
    bool forced;
    uint64_t reset_asked_ms; /* what was activated before it, the latest reset has ended */
    uint64_t pressed_ms;     /* when somebody last activated it though it was active */
    const char **acts;       /* ids of the latest local activations, oldest first */
    size_t act_count;
    struct switch_asked asked;
    const char **artifacts; /* whose releases it freezes (freeze.h); a name may end with * */
    size_t artifact_count;
    uint64_t until_ms; /* when this activation ends, by the wall clock; 0: with a reset */
    bool built_in;
};

struct switch_define {
    const char *name;
    const char **flags;
    size_t flag_count;
    const char *prefix;
    bool all;
    const char *description, *reason;
    const char **artifacts;
    size_t artifact_count;
};
struct switch_activate {
    const char *name, *reason;
    uint64_t until_ms;
};
struct switch_delete {
    const char *name, *reason;
};
struct switch_reset {
    const char *name, *reason, *approver, *root_cause;
    bool force;
    uint64_t asked_ms; /* 0: not told */
};
struct switch_approve {
    const char *name;
    bool despite_approver;
};
struct switch_local { /* an activation that a node has obeyed before it was committed */
    const char *act_id, *name, *reason, *actor;
    uint64_t at_ms;   /* as well as that node could tell */
    int64_t taken_ms; /* the same by this node's monotonic clock; 0: unknown. No part of the schema */
};

extern const struct schema kill_switch_schema, switch_define_schema, switch_activate_schema,
    switch_reset_schema, switch_delete_schema, switch_local_schema, switch_asked_schema,
    switch_approve_schema;

/** @return false: there is no such switch, built in or defined */
bool kill_switch_read(struct reader reader, const char *name, struct arena *arena, struct kill_switch *out);
bool kill_switch_covers(const struct kill_switch *self, const char *flag_key);
/** The first active switch, by name, that covers the flag. @param name  in the arena */
bool kill_switch_covering(struct reader reader, const char *flag_key, struct arena *arena, const char **name);
/** The same for many flags, with each switch read once. @param keys  sorted @param out  NULL: none covers it */
void kill_switch_cover(struct reader reader, const char *const *keys, uint32_t count, struct arena *arena,
                       const char **out);
/** The first switch, by name, whose list has the flag; active or not. @param name  in the arena */
bool kill_switch_naming(struct reader reader, const char *flag_key, struct arena *arena, const char **name);
/** The first switch, by name, that covers the flag and isn't built in; active or not. @param name  in the arena */
bool kill_switch_defined_for(struct reader reader, const char *flag_key, struct arena *arena,
                             const char **name);
/** Activates, leaves killswitch.activated. @return false after a refusal: unknown, or active already */
bool kill_switch_activate(struct apply *apply, const char *name, const char *reason);
/** @return false after a refusal: there is none */
bool kill_switch_find(struct apply *apply, const char *name, struct kill_switch *out);
void kill_switch_answer(struct apply *apply, const struct kill_switch *self);
/** Inactive from now on, and stored one version later. */
void kill_switch_turn_off(struct apply *apply, struct kill_switch *self);
/** Stores it one version later. */
void kill_switch_save(struct apply *apply, struct kill_switch *self);
/** The same, active from now on. @param actor  who is to be named for it */
void kill_switch_turn_on(struct apply *apply, struct kill_switch *self, const char *actor,
                         const char *reason);
/** Since when a reset is on its way, at most: what is activated later, it doesn't end. */
uint64_t kill_switch_asked_ms(const struct apply *apply, const struct switch_reset *request);
#define SWITCH_ACT_ID_BYTES 16u
/** The id that every node gives the activation of this request, with or without a quorum. */
const char *switch_make_act_id(struct arena *arena, const char *request_id, const char *principal,
                               const char *name, const char *reason);
/** Does this activation still say more than the record? It doesn't once it is there, or without such a switch. */
bool switch_local_counts(struct reader reader, const struct switch_local *act);
/** {name, flags | prefix | all, description, active, version, activated_at, activated_by, reason, last_reset,
 * built_in}; the scope as the one member that applies. A new reference, or NULL: it has no JSON form. */
struct json_t *kill_switch_json(const struct kill_switch *self);
/** Otherwise it is only a freeze. */
bool kill_switch_has_flags(const struct kill_switch *self);
