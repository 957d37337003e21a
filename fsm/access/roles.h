/* Who may do what.
 *
 * A command has a permission in its table (commands.h); so has a read. A role is a set of permissions. While
 * nobody has a role, everybody may do everything: a cluster begins so. From the first role on, which must be
 * that of an admin, whoever has none may do nothing. The last admin stays one.
 *
 * A session also has the roles of its groups, and a role may have limits (limit.h).
 *
 * A role counts only for the spelling under which it is stored, so no spelling gains another one's rights. The role
 * `blocked` counts for all of them (fsm/person_spellings.h). */
#pragma once

#include <stdint.h>

#include "base/schema/schema.h"
#include "fsm/access/credential.h"
#include "fsm/access/limit.h"
#include "fsm/apply.h"
#include "fsm/view.h"

#define HOLDER_ARENA_BYTES (64u * 1024u) /* for one holder's record */

#define ROLE_BIT(role) (1ull << (role))

struct command;

enum role { /* stored by its place: a new one comes last */
            ROLE_VIEWER,
            ROLE_OPERATOR,
            ROLE_APPROVER,
            ROLE_AUDITOR,
            ROLE_AGENT,
            ROLE_ADMIN,
            ROLE_CLIENT,
            ROLE_RESPONDER,
            ROLE_ALERTMANAGER,
            ROLE_SCRAPER,
            ROLE_BLOCKED,
            ROLE_BACKUP,
            ROLE_OVERRIDER,
            ROLE_COUNT
};
extern const char *const role_names[ROLE_COUNT];
/** The roles that can have limits. */
#define ROLES_OF_PARTS (ROLE_BIT(ROLE_OPERATOR) | ROLE_BIT(ROLE_APPROVER) | ROLE_BIT(ROLE_CLIENT))

#define LIMITED_ROLES_MAX 3u

struct limited_role {
    uint32_t role; /* enum role */
    const char **only;
    size_t only_count;
};
struct role_holder { /* key 'g' principal; it has some role */
    const char *principal;
    uint64_t roles; /* ROLE_BIT()s of those without limits */
    uint64_t changed_ms;
    const char *changed_by, *reason;
    struct limited_role *limited; /* apart, so that code which doesn't know limits grants nothing */
    size_t limited_count;
};
/** The body of role.assign and role.unassign. */
struct role_change {
    const char *principal, *reason;
    uint32_t role; /* enum role */
    const char **only;
    size_t only_count;
};
/** Somebody took the role of an operator for a while (break_glass.c). */
struct break_glass {
    const char *principal, *reason;
    uint64_t began_ms; /* by the wall clock */
    uint64_t until_ms; /* in state time */
};
/** The body of access.denied: what a node refused before it came to the log. */
struct access_denied {
    const char *principal, *permission, *action;
    uint64_t unrecorded;
};
extern const struct schema role_change_schema, role_holder_schema, limited_role_schema, break_glass_schema;

/** What somebody has at this moment: by name, by the groups of a session, and by break-glass. */
struct rights {
    const char *principal;
    uint64_t roles;    /* ROLE_BIT()s of those that hold everywhere */
    uint64_t limited;  /* of those that hold for parts */
    uint64_t assigned; /* of both, without what break-glass gives */
    bool job, session;
    struct role_holder *holders; /* where they come from */
    size_t holder_count;
};

/* --- roles.c --- */

/** A name that the cluster uses itself, or for whoever gives none. */
bool principal_is_reserved(const char *principal);
/** Every permission that a role can have, from 0; NULL past the last. */
const char *permission_at(uint32_t position);

bool roles_have(uint64_t roles, const char *permission);
/** The same for roles with limits: is it a read, or a change that some limit could cover? */
bool roles_have_for_parts(uint64_t roles, const char *permission);
bool role_holder_read(struct reader reader, const char *principal, struct arena *arena,
                      struct role_holder *out);
/** ROLE_BIT()s of its roles, with or without limits. */
uint64_t role_holder_all_roles(const struct role_holder *self);
/** Is the role `blocked` stored under another spelling of this name? */
bool blocked_in_other_spelling(struct reader reader, const char *principal);
/** @param proof  that has proven who it is; NULL: only the name counts */
struct rights rights_of(struct reader reader, struct arena *arena, const char *principal,
                        const struct credential *proof);
/** The same by what a command or a request carries. @param credential  its id; "": none
 * @return false: that was revoked, or has ended */
bool rights_read(struct reader reader, struct arena *arena, const char *principal, const char *credential,
                 struct rights *out);
bool access_is_admin(struct reader reader, struct arena *arena, const char *principal,
                     const char *credential);
/** Everywhere, or for some part. @param why  a sentence when not: who that is, what it takes, who can give it */
bool rights_permit(struct reader reader, struct arena *arena, const struct rights *self,
                   const char *permission, const char **why);
/** @return false: the permission holds everywhere */
bool rights_limit(struct arena *arena, const struct rights *self, const char *permission, struct limits *out);
/** Is all that the command touches within the limits? @param why  a sentence when not */
bool rights_cover(struct reader reader, struct arena *arena, const struct rights *self,
                  const struct command_type *type, const void *body, const char **why);
/** May the command be carried out, by its sender's credential, roles, limits and break-glass?
 * @param why  a sentence when not; lives in the arena */
bool access_permits(struct reader reader, struct arena *arena, const struct command *command,
                    const char **why);

/* --- role_change.c --- */

/** Somebody to ask for a role. @return NULL: none is found among the first holders */
const char *roles_some_admin(struct reader reader, struct arena *arena);
/** Has an admin ever made somebody a responder? */
bool responders_are_named(struct reader reader);
/** Is it the key of a name's roles, or of one of its credentials that is deleted? @return the name; no bytes: it isn't */
struct span roles_find_affected(const struct store_op *op);

/* --- issuer_roles.c: the roles of the groups and jobs of the issuer with this name --- */

bool roles_of_issuer_exist(struct reader reader, struct arena *arena, const char *issuer);
bool roles_of_issuer_block(struct reader reader, struct arena *arena, const char *issuer);
/** Unassigns them, each with a record; it may refuse. @return how many there were */
uint64_t roles_remove_of_issuer(struct apply *apply, const char *issuer);

/* --- break_glass.c --- */

/** Have they taken the role of an operator, and isn't their time over? */
bool break_glass_holds(struct reader reader, struct arena *arena, const char *principal);
/** Has the person used it, and has no one reviewed that yet? */
bool break_glass_is_open(struct reader reader, struct arena *arena, const char *principal);
/** Does break-glass give them nothing, since they are no responder? Below level 8, that holds only for sessions. */
bool break_glass_lacks_role(struct reader reader, const struct rights *rights);
/** Would it take them beyond the limits that an admin has set? Then it gives them no role. */
bool break_glass_would_widen(const struct rights *rights);
/** Would it help somebody who lacks this? */
bool break_glass_gives(const char *permission);
/** A host, a job, or a program by its roles: an emergency is for people. */
bool break_glass_excludes(const struct rights *rights);
/** Is this command kept from them because of what they are? Break-glass is for responders, and neither a job nor anybody who
 * acts by break-glass approves or acknowledges.
 * @param about  whom an acknowledgement is about; NULL: nobody
 * @param why    a sentence that says what to do; lives in the arena */
bool break_glass_bars(struct reader reader, struct arena *arena, const struct rights *rights,
                      const struct command_type *type, const char *about, const char **why);

/* --- roles_view.c: `credential` is the id of the one that has proven who it is, which must still be good; "": none.
 * `why` is ERROR_DENIED with a sentence for a refusal --- */

struct access_question {
    const char *principal, *credential, *permission;
    const struct command_type *command; /* that the request would propose; may be NULL */
    const char *about;                  /* whom an acknowledgement is about; may be NULL */
};
enum access_verdict {
    ACCESS_NO_ROLE,
    ACCESS_BARRED, /* no role would help */
    ACCESS_FOR_PARTS,
    ACCESS_PERMITTED
};
enum access_verdict view_judge(struct view *self, const struct access_question *question, struct error *why);
/** Everywhere, or for some part. */
bool view_permits(struct view *self, const char *principal, const char *credential, const char *permission,
                  struct error *why);
/** For what a node does without the log: is what this command would touch within the limits? */
bool view_covers(struct view *self, const char *principal, const char *credential,
                 const struct command_type *command, const void *body, struct error *why);
/** The names that can become operators by break-glass now, and can't at level 8. @return a new reference */
struct json_t *view_name_glass_losers(struct view *self);
/** {principal, roles, grants, permissions, enforced, expires_at}. */
enum error_code view_whoami(struct view *self, const char *principal, const char *credential,
                            struct json_t **out, struct error *error) MUST_USE;
