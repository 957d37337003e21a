/* The row of a command: everything that the state machine and the routes know about it.
 *
 * A row follows its handler, in its subject's file. The build finds it there (cmake/command_list.cmake), so no list
 * needs an edit. It has to begin in this form:
 *
 *   const struct command_type incident_note_command = {
 *       .number = 181, */
#pragma once

#include <stdint.h>

#include "fsm/permissions.h"

struct apply;
struct schema;

/** Carries one command out. @param body  a struct of the command's schema, in the arena */
typedef void command_handler(struct apply *apply, const void *body);

/** What a limited role must cover to send the command. fsm/access/touch.c has the checks. */
enum command_touches {
    TOUCHES_UNSTATED,        /* no limited role has its permission */
    TOUCHES_CLUSTER,         /* something that no limit covers */
    TOUCHES_NOTHING,         /* every limit allows it */
    TOUCHES_FLAG,            /* the flag in the body's `key` */
    TOUCHES_FLAG_DEFINITION, /* its definition */
    TOUCHES_FLAGS,           /* the flags of a struct flags_set */
    TOUCHES_IMPORTED_FLAGS,  /* the flags of a struct flags_import */
    TOUCHES_RELEASED_FLAGS,  /* the flags of a struct flags_release */
    TOUCHES_UNDONE_FLAGS,    /* all flags of the last change of `key` */
    TOUCHES_SWITCH,          /* the kill switch in `name` */
    TOUCHES_DEFINED_SWITCH,  /* its old flags and its new ones */
    TOUCHES_DELETED_SWITCH,  /* all flags, because monitors fall back on DISABLE_NEW */
    TOUCHES_PLAN,            /* the plan in `plan_id` */
    TOUCHES_NEW_PLAN,        /* the stages and the monitor of a struct plan_create */
    TOUCHES_ROLLBACK_TARGET, /* the plan in `resource` */
    TOUCHES_RESTART,         /* the restart of `artifact` */
    TOUCHES_ARTIFACT,        /* for any of its hosts; the body is its name */
    TOUCHES_HOST_ARTIFACT,   /* `artifact` on the host `host_id` */
    TOUCHES_NEW_RESTART,     /* the hosts of a struct restart_request */
    TOUCHES_SETTINGS,        /* the scope of a struct settings_request */
    TOUCHES_ATTACHMENTS,     /* everything attached to the incident in `incident_id` */
    TOUCHES_COUNT
};

/** The state that a preview's token depends on (fsm/preview/preview_token.c). "Plainly" means that the preview only names the
 * command; the others also describe its effect. */
enum command_previews {
    PREVIEWS_PLAINLY,
    PREVIEWS_PLAN,
    PREVIEWS_PLAN_PLAINLY,
    PREVIEWS_SWITCH,
    PREVIEWS_SWITCH_PLAINLY,
    PREVIEWS_FLAG,
    PREVIEWS_FLAG_PLAINLY,
    PREVIEWS_MESSAGE, /* plainly, with the `message` of its answer */
    PREVIEWS_HOST_LABELS,
    PREVIEWS_COUNT
};

/** Whether it can be undone. Previews show this. */
enum command_safety { COMMAND_UNCLASSIFIED, COMMAND_IDEMPOTENT, COMMAND_REVERSIBLE, COMMAND_TERMINAL };

struct command_type {
    uint32_t number;             /* in the log; never reused */
    const char *name;            /* "rollout.halt" */
    uint32_t level;              /* the first one that has this command; 0: all have it */
    const struct schema *schema; /* of its body */
    command_handler *handler;
    const struct schema *answer; /* for the OpenAPI document; NULL: no route passes its answer on */
    const char *permission;
    enum command_touches touches;
    enum command_previews previews;
    enum command_safety safety;
    bool urgent;         /* needed in an emergency: accepted even when the table of requests is full */
    bool by_node;        /* only nodes propose it, also for a client, who then needs no permission */
    bool governs_access; /* a restore replays it to learn who may use the cluster today */
};

#include "base/levels.h"
#include "generated/command_list.h" /* declares every row */
