/* How a logged command is taken apart, and what the files of fsm/ itself need from the subjects. */
#pragma once

#include <stddef.h>

#include "fsm/apply.h"
#include "fsm/fsm.h"
#include "fsm/view.h"

/** What carries it out in a cluster of this level: the handler that came last, up to there. */
command_handler *command_handler_at(const struct command_type *type, uint32_t level);

/** One logged command, taken apart; texts and body are in the arena. */
struct command {
    uint64_t wall_ms;
    uint32_t level, version, source;
    const char *request_id, *principal, *credential, *preview; /* see struct command_origin */
    const struct command_type *type;
    struct span packed_body; /* what the request's hash covers */
    void *body;              /* a struct of type->schema */
};
/** @return ERROR_INVALID for an envelope, level, type, version or body that this build does not understand */
enum error_code command_decode(struct span data, struct arena *arena, struct command *out,
                               struct error *error) MUST_USE;

/** Carries a command out as the next entry of a trial (view_open_trial()), the way that fsm_apply() would.
 * @param out  its body is in the arena */
void command_try(struct store *trial, struct arena *arena, const struct command *command, struct result *out);

struct attachment;
struct environments;

/** What the files of fsm/ itself ask of the rooms: they include no room's header, and commands.c says which functions
 * answer. */
struct rooms {
    struct {
        /** May the command be carried out for its sender? @param why  a sentence when not; lives in the arena */
        bool (*permits)(struct reader reader, struct arena *arena, const struct command *command,
                        const char **why);
        /** Does the sender act by a role taken in an emergency? The records then say so. */
        bool (*break_glass_holds)(struct reader reader, struct arena *arena, const char *principal);
        /** Whose access may this write have ended? @return no bytes: no one's */
        struct span (*find_affected)(const struct store_op *op);
        /** Do the sender's limits cover this attachment of an incident? */
        bool (*covers_attachment)(struct apply *apply, const struct attachment *attachment);
        /** With security off, everyone is. */
        bool (*is_admin)(struct reader reader, struct arena *arena, const char *principal,
                         const char *credential);
        /** An id of the account that a name is bound to, which survives renaming. @return NULL: there is none */
        const char *(*identify_account)(struct reader reader, struct arena *arena, const char *name);
    } access;
    struct {
        bool (*key_is)(struct span key); /* of a flag or a kill switch */
        bool (*is_switch_key)(struct span key);
        /** Drops what removed environments leave behind. @return false after a refusal */
        bool (*follow_environments)(struct apply *apply, const struct environments *before,
                                    const struct environments *after);
    } flags;
    struct {
        bool (*key_is)(struct span key); /* of a host */
        /** Counts what there is, as fsm/tally.h wants it: everything was 0 before. */
        void (*count)(struct reader reader, uint64_t tally[TALLY_COUNT]);
        bool (*follow_environments)(struct apply *apply, const struct environments *before,
                                    const struct environments *after);
        /** May the level be raised to 8? @return false after a refusal */
        bool (*permit_raise)(struct apply *apply);
        /** May the settings be left with this declaration? @return false after a refusal */
        bool (*permit_environments)(struct apply *apply, const struct environments *before,
                                    const struct environments *after);
    } fleet;
    struct {
        /** The token that a preview of the command would give now. */
        void (*token)(struct store *store, struct arena *arena, const struct command *command,
                      char out[PREVIEW_TOKEN_BYTES]);
    } preview;
    struct {
        void (*count)(struct reader reader, uint64_t tally[TALLY_COUNT]);
        void (*end_staged_changes)(struct apply *apply); /* after a handler that has marked some */
        bool (*safeguards_permit)(struct apply *apply, const struct command *command);
    } rollout;
    struct {
        /** Chains a record to the trail. @return its seq */
        uint64_t (*append)(struct store *store, struct arena *arena, const struct audit_record *record);
    } trail;
};
extern const struct rooms rooms;
