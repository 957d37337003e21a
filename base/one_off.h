/* What agents and nodes say to each other about a command that runs once. fsm/fleet/one_off.h has the rules. */
#pragma once

#include "base/schema/schema.h"

#define ONE_OFF_ID_BYTES           42u /* with its NUL */
#define ONE_OFF_ARGUMENTS_MAX      64u
#define ONE_OFF_ARGUMENT_BYTES_MAX 1024u /* all arguments together */
#define ONE_OFF_DETAIL_BYTES       256u  /* with its NUL */
#define ONE_OFF_SECONDS_MAX        86400u

enum one_off_state {
    ONE_OFF_NONE,
    ONE_OFF_ORDERED, /* only the cluster reports this state, never an agent */
    ONE_OFF_RUNNING,
    ONE_OFF_STOPPING,
    ONE_OFF_SUCCEEDED,
    ONE_OFF_FAILED,
    ONE_OFF_NOT_STARTED, /* the command hasn't started, and never will */
    ONE_OFF_UNKNOWN,
    ONE_OFF_STATE_COUNT
};
extern const char *const one_off_state_names[ONE_OFF_STATE_COUNT];

enum one_off_verb {
    ONE_OFF_START,
    ONE_OFF_WITHDRAW, /* never start the command, but leave it alone if it has started */
    ONE_OFF_STOP,
    ONE_OFF_VERB_COUNT
};

struct one_off_order {
    const char *id, *artifact;
    uint32_t verb;
    const char *command, *version;
    const char **arguments;
    size_t argument_count;
    uint64_t seconds;
};

struct one_off_outcome {
    const char *id; /* NULL: there was no command */
    uint32_t state;
    const char *detail;
    uint64_t exit_code; /* also 0 if the command has no exit code */
};

extern const struct schema one_off_order_schema, one_off_outcome_schema;

/** Whether a command in this state may be running, or may still start. */
bool one_off_is_open(enum one_off_state state);
size_t one_off_count_bytes(const char *const *arguments, size_t count);
