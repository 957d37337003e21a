/* How a module registers its command types, and how a logged command is taken apart.
 *
 * Each module exports its entries, and stands in COMMAND_MODULES. Numbers and names are never reused. */
#pragma once

#include <stddef.h>

#include "fsm/apply.h"
#include "fsm/fsm.h"
#include "fsm/view.h"

struct command_entry {
    struct command_type type; /* number, name, schema of the body, permission, safety class */
    command_handler *handler;
};

/** Permission of what only the leader itself proposes; it is admitted when the table of requests is full. */
#define PERMISSION_SYSTEM "system"

/* X(name): the modules that have commands, each with its file and the numbers of their types. A module defines
 * name_commands[] and name_command_count:
 *
 *   {{.type = 15, .name = "rollout.halt", .schema = &halt_schema, .permission = "rollout:write",
 *     .safety_class = "terminal"}, halt_stage} */
/* clang-format off */
#define COMMAND_MODULES(X) \
    X(leadership)   /* leadership*.c, members.c: 1, 31, 32, 60, 61, 70, 105, 106 */ \
    X(tick)         /* tick.c: 2 */ \
    X(plan)         /* plan*.c: 10 .. 22 */ \
    X(rollback)     /* rollback.c: 30 */ \
    X(flag)         /* flag*.c: 40 .. 42 */ \
    X(switch)       /* kill_switch.c: 50, 51 */ \
    X(reset)        /* switch_reset.c: 52 */ \
    X(audit)        /* audit_prune.c: 80 */ \
    X(level)        /* level.c: 110 */ \
    X(recovery)     /* recovery.c: 95 .. 97 */ \
    X(skip)         /* entry_skip.c: 98, 99 */ \
    X(split_brain)  /* split_brain.c: 90 */ \
    X(backup)       /* backup.c: 100 .. 103 */ \
    X(migration)    /* migration.c: 111, 112 */ \
    X(removal)      /* flag_remove.c: 43, 44, 53 */ \
    X(clock)        /* wall_clock.c: 120 */ \
    X(role)         /* role_change.c: 130 .. 132 */ \
    X(credential)   /* credential.c: 133, 134, 138, 139 */ \
    X(break_glass)  /* break_glass.c: 135, 136 */ \
    X(authority)    /* authority.c: 137 */ \
    X(host)         /* host_report.c: 150 .. 153 */ \
    X(monitor)      /* monitor.c: 85 .. 88 */ \
    X(import)       /* flag_import.c: 45 */ \
    X(local_switch) /* switch_local.c: 54 */ \
    X(alert)        /* alert.c: 113 .. 115 */ \
    X(alert_rule)   /* alert_rule.c: 116, 117 */ \
    X(approval)     /* switch_reset.c: 55, 56 */ \
    X(restart)      /* restart.c: 160 .. 162 */ \
    X(issuer)       /* issuer.c: 140 .. 142 */ \
    X(invitation)   /* invitation.c: 170, 171 */ \
    X(incident)     /* incident.c: 180 .. 184 */ \
    X(label)        /* label.c: 190 */
/* clang-format on */
#define COMMAND_MODULE_EXTERN(name)                                                                          \
    extern const struct command_entry name##_commands[];                                                     \
    extern const size_t name##_command_count;
COMMAND_MODULES(COMMAND_MODULE_EXTERN)
#undef COMMAND_MODULE_EXTERN

/** @return NULL: this build doesn't know the type */
const struct command_entry *command_entry_by_type(uint32_t type);
/** What carries it out in a cluster of this level: the handler that came last, up to there. */
command_handler *command_handler_at(const struct command_entry *entry, uint32_t level);

/** One logged command, taken apart; texts and body are in the arena. */
struct command {
    uint64_t wall_ms;
    uint32_t level, version, source;
    const char *request_id, *principal, *credential, *preview; /* see struct command_origin */
    const struct command_entry *entry;
    struct span packed_body; /* what the request's hash covers */
    void *body;              /* a struct of entry->type.schema */
};
/** @return ERROR_INVALID for an envelope, level, type, version or body that this build does not understand */
enum error_code command_decode(struct span data, struct arena *arena, struct command *out,
                               struct error *error) MUST_USE;

/** Carries a command out as the next entry of a trial (view_open_trial()), the way that fsm_apply() would.
 * @param out  its body is in the arena */
void command_try(struct store *trial, struct arena *arena, const struct command *command, struct result *out);

/** What the files of fsm/ itself ask of the rooms: they include no room's header, and commands.c says which functions
 * answer. */
struct rooms {
    struct {
        /** May the command be carried out for its sender? @param why  a sentence when not; lives in the arena */
        bool (*permits)(struct reader reader, struct arena *arena, const struct command *command,
                        const char **why);
        /** Does the sender act by a role taken in an emergency? The records then say so. */
        bool (*break_glass_holds)(struct reader reader, struct arena *arena, const char *principal);
    } access;
    struct {
        bool (*key_is)(struct span key); /* of a flag or a kill switch */
    } flags;
    struct {
        bool (*key_is)(struct span key); /* of a host */
        /** Counts what there is, as fsm/tally.h wants it: everything was 0 before. */
        void (*count)(struct reader reader, uint64_t tally[TALLY_COUNT]);
    } fleet;
    struct {
        /** The token that a preview of the command would give now. */
        void (*token)(struct store *store, struct arena *arena, const struct command *command,
                      char out[PREVIEW_TOKEN_BYTES]);
    } preview;
    struct {
        void (*count)(struct reader reader, uint64_t tally[TALLY_COUNT]);
    } rollout;
    struct {
        /** Chains a record to the trail. @return its seq */
        uint64_t (*append)(struct store *store, struct arena *arena, const struct audit_record *record);
    } trail;
};
extern const struct rooms rooms;
