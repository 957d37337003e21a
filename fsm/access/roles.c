#include "fsm/access/roles.h"

#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "fsm/commands.h"
#include "fsm/person_spellings.h"

const char *const role_names[ROLE_COUNT] = {"viewer",  "operator", "approver",  "auditor",      "agent",
                                            "admin",   "client",   "responder", "alertmanager", "scraper",
                                            "blocked", "backup",   "overrider"};

#define VIEWER       ROLE_BIT(ROLE_VIEWER)
#define OPERATOR     ROLE_BIT(ROLE_OPERATOR)
#define APPROVER     ROLE_BIT(ROLE_APPROVER)
#define AUDITOR      ROLE_BIT(ROLE_AUDITOR)
#define AGENT        ROLE_BIT(ROLE_AGENT)
#define READERS      (VIEWER | OPERATOR | APPROVER | AUDITOR)
#define TO_OPERATORS "an operator or admin"

#define SPELLINGS_BYTES (1u << 20) /* the names of all 1,000 holders would fit */

/* An admin has all of them. */
static const struct permission {
    const char *name;
    uint64_t roles;
    bool for_parts;           /* a role with limits has it, too */
    const char *deed, *takes; /* for refusals */
} permissions[] = {
    {PERMISSION_READ, READERS, true, "read the cluster's state", "a viewer or operator"},
    {PERMISSION_READ_FLAGS, READERS | AGENT | ROLE_BIT(ROLE_CLIENT), true, "evaluate flags",
     "a client or viewer"},
    {PERMISSION_READ_AUDIT, OPERATOR | APPROVER | AUDITOR, true, "read the audit trail",
     "an auditor or operator"},
    {PERMISSION_READ_METRICS, READERS | ROLE_BIT(ROLE_SCRAPER), true, "read metrics", "a scraper or viewer"},
    {PERMISSION_READ_PLANS, READERS | AGENT, true, "read plans", "a viewer or operator"},
    {PERMISSION_WRITE_CLUSTER, OPERATOR, false, "change the cluster", TO_OPERATORS},
    {PERMISSION_WRITE_PLANS, OPERATOR, true, "change rollouts", TO_OPERATORS},
    {PERMISSION_RECOVER_PLANS, OPERATOR, true, "roll back", TO_OPERATORS},
    {PERMISSION_APPROVE_STAGES, APPROVER, true, "approve a stage", "an approver or admin"},
    {PERMISSION_REPORT, AGENT, false, "report for hosts", "an agent"},
    {PERMISSION_ALERT_HOOK, OPERATOR | ROLE_BIT(ROLE_ALERTMANAGER), true, "call the webhook",
     "the role alertmanager"},
    {PERMISSION_WRITE_FLAGS, OPERATOR, true, "change flags", TO_OPERATORS},
    {PERMISSION_WRITE_SWITCHES, OPERATOR, true, "define kill switches", TO_OPERATORS},
    {PERMISSION_ACTIVATE_SWITCHES, OPERATOR, true, "activate a kill switch", TO_OPERATORS},
    {PERMISSION_RESET_SWITCHES, OPERATOR, true, "reset a kill switch", TO_OPERATORS},
    {PERMISSION_PRUNE_AUDIT, 0, false, "prune the audit trail", "an admin"},
    {PERMISSION_ROLES, 0, false, "give roles or tokens", "an admin"},
    {PERMISSION_WRITE_ALERTS, 0, false, "change alerts", "an admin"},
    {PERMISSION_APPROVE_RESETS, OPERATOR | APPROVER, true, "approve a reset",
     "an approver, operator or admin"},
    {PERMISSION_INCIDENTS, OPERATOR | APPROVER, true, "work on incidents", "an operator, approver or admin"},
    {PERMISSION_INJECT_FAULTS, 0, false, "inject faults in a drill", "an admin"},
    {PERMISSION_DOWNLOAD_BACKUPS, ROLE_BIT(ROLE_BACKUP), false, "download a backup",
     "an admin, or the role backup"},
    {PERMISSION_WRITE_POLICIES, 0, false, "change policies", "an admin"},
    {PERMISSION_OVERRIDE, ROLE_BIT(ROLE_OVERRIDER), false, "override a policy",
     "an admin, or the role overrider"},
};

const char *permission_at(uint32_t position)
{
    return position < sizeof permissions / sizeof permissions[0] ? permissions[position].name : NULL;
}

static const struct permission *permission_named(const char *name)
{
    static const struct permission other = {"", 0, false, "do this", "an admin"};
    for (size_t i = 0; i < sizeof permissions / sizeof permissions[0]; i++)
        if (strcmp(permissions[i].name, name) == 0)
            return &permissions[i];
    return &other;
}

bool roles_have(uint64_t roles, const char *permission)
{
    if (roles & ROLE_BIT(ROLE_BLOCKED))
        return false;
    return permission[0] == '\0' || /* whoever has proven who they are */
           (roles & (permission_named(permission)->roles | ROLE_BIT(ROLE_ADMIN))) != 0;
}

bool roles_have_for_parts(uint64_t roles, const char *permission)
{
    return permission_named(permission)->for_parts && roles_have(roles, permission);
}

bool principal_is_reserved(const char *principal)
{
    return strcasecmp(principal, "system") == 0 || strcasecmp(principal, PRINCIPAL_ANONYMOUS) == 0 ||
           strncasecmp(principal, PRINCIPAL_ROOT, strlen(PRINCIPAL_ROOT)) == 0;
}

/* --- what somebody has --- */

static void add_holder(struct reader reader, struct arena *arena, const char *name, struct rights *self)
{
    struct role_holder *holder = &self->holders[self->holder_count];
    if (!role_holder_read(reader, name, arena, holder))
        return;
    self->holder_count++;
    self->roles |= holder->roles;
    for (size_t i = 0; i < holder->limited_count; i++)
        self->limited |= ROLE_BIT(holder->limited[i].role);
}

/* One command may ask this for every holder, so it keeps no memory. */
bool blocked_in_other_spelling(struct reader reader, const char *principal)
{
    struct role_holder holder;
    bool blocked = false;
    SCOPED_ARENA(names, SPELLINGS_BYTES);
    SCOPED_ARENA(one, HOLDER_ARENA_BYTES);
    for (const struct spelling *other = spellings_under(reader, &names, 'g', principal)->next;
         other && !blocked; other = other->next) {
        blocked =
            role_holder_read(reader, other->name, &one, &holder) && holder.roles & ROLE_BIT(ROLE_BLOCKED);
        arena_clear(&one);
    }
    return blocked;
}

struct rights rights_of(struct reader reader, struct arena *arena, const char *principal,
                        const struct credential *proof)
{
    struct rights self = {.principal = principal,
                          .job = proof != NULL && proof->job,
                          .session = proof != NULL && proof->kind == CREDENTIAL_SESSION};
    const size_t group_count = proof != NULL ? proof->group_count : 0;
    if (reader_meta(reader)->role_holder_count == 0 ||
        strncmp(principal, PRINCIPAL_ROOT, strlen(PRINCIPAL_ROOT)) == 0) {
        self.roles = self.assigned = principal_is_host(principal) ? AGENT : ROLE_BIT(ROLE_ADMIN);
        return self;
    }
    self.holders = arena_new(arena, (1 + group_count) * sizeof *self.holders);
    add_holder(reader, arena, principal, &self);
    if (proof != NULL && proof->terms.invitation != NULL)
        self.roles |= AGENT;
    for (size_t i = 0; i < group_count; i++)
        if (strcmp(proof->groups[i], principal) != 0) /* a job's name matches itself */
            add_holder(reader, arena, proof->groups[i], &self);
    if (self.roles & ROLE_BIT(ROLE_BLOCKED) || blocked_in_other_spelling(reader, principal)) {
        self.roles = ROLE_BIT(ROLE_BLOCKED);
        self.limited = 0;
    }
    self.assigned = self.roles | self.limited;
    if (break_glass_holds(reader, arena, principal) && !break_glass_lacks_role(reader, &self) &&
        !break_glass_would_widen(&self) && !break_glass_excludes(&self))
        self.roles |= OPERATOR;
    return self;
}

bool rights_read(struct reader reader, struct arena *arena, const char *principal, const char *credential,
                 struct rights *out)
{
    struct credential proof = {0};
    const bool holds =
        credential[0] == '\0' || credential_holds(reader, arena, credential, principal, &proof);
    *out = holds ? rights_of(reader, arena, principal, &proof) : (struct rights){.principal = principal};
    return holds;
}

/* --- judging --- */

bool rights_permit(struct reader reader, struct arena *arena, const struct rights *self,
                   const char *permission, const char **why)
{
    if (roles_have(self->roles, permission) || roles_have_for_parts(self->limited, permission))
        return true;
    const struct permission *needed = permission_named(permission);
    /* A host may not read who has which role. */
    const char *found = principal_is_host(self->principal) ? NULL : roles_some_admin(reader, arena);
    const char *admin = found ? found : "An admin";
    if (self->roles & ROLE_BIT(ROLE_BLOCKED))
        *why = arena_printf(arena, "%s is blocked here. %s can end that: autonomy rbac unassign",
                            self->principal, admin);
    else
        *why =
            arena_printf(arena, "%s may not %s: that takes %s%s. %s can give the role: autonomy rbac assign",
                         self->principal, needed->deed, needed->takes,
                         roles_have(self->limited, permission) ? " without limits" : "", admin);
    return false;
}

bool rights_limit(struct arena *arena, const struct rights *self, const char *permission, struct limits *out)
{
    if (roles_have(self->roles, permission))
        return false;
    *out =
        (struct limits){.texts = arena_new(arena, (self->holder_count * LIMITED_ROLES_MAX * LIMITS_MAX + 1) *
                                                      sizeof(char *))};
    for (size_t i = 0; i < self->holder_count; i++)
        for (size_t j = 0; j < self->holders[i].limited_count; j++) {
            const struct limited_role *one = &self->holders[i].limited[j];
            const bool counts = self->limited != 0 && roles_have(ROLE_BIT(one->role), permission);
            for (size_t k = 0; counts && k < one->only_count; k++)
                out->texts[out->count++] = one->only[k];
        }
    return true;
}

bool rights_cover(struct reader reader, struct arena *arena, const struct rights *self,
                  const struct command_type *type, const void *body, const char **why)
{
    struct limits limits;
    if (!rights_limit(arena, self, type->permission, &limits))
        return true;
    const char *beyond = touch_beyond(reader, arena, &limits, type, body);
    if (beyond != NULL)
        *why = arena_printf(arena, "%s %s, and %s", self->principal, limits_in_words(&limits, arena), beyond);
    return beyond == NULL;
}

bool access_permits(struct reader reader, struct arena *arena, const struct command *command,
                    const char **why)
{
    const struct command_type *type = command->type;
    struct rights rights;
    *why = "the token or certificate with which this was asked for was revoked, or has expired";
    return rights_read(reader, arena, command->principal, command->credential, &rights) &&
           rights_permit(reader, arena, &rights, type->permission, why) &&
           rights_cover(reader, arena, &rights, type, command->body, why) &&
           !break_glass_bars(reader, arena, &rights, type, NULL, why);
}

bool access_is_admin(struct reader reader, struct arena *arena, const char *principal, const char *credential)
{
    struct rights rights;
    return !rights_read(reader, arena, principal, credential, &rights) ||
           (rights.roles & ROLE_BIT(ROLE_ADMIN)) != 0;
}
