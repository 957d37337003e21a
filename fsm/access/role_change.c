/* Who holds roles, the commands that give and take them, and the record of a refusal. */
#include <string.h>

#include "base/person.h"
#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/person_spellings.h"

#define HOLDERS_MAX      1000u   /* people, programs and groups */
#define HOST_HOLDERS_MAX 125000u /* beside those */
#define ADMIN_AMONG      16u     /* the first so many holders, an admin is looked for to be named */

#define ONLY_ROW(record, ...)                                                                                \
    ROW(record, only, FIELD_TEXTS, .count_offset = offsetof(struct record, only_count), .max = LIMITS_MAX,   \
        __VA_ARGS__)
#define ROLE_ROW(record)                                                                                     \
    ROW(record, role, FIELD_ENUM, .required = true, .names = role_names, .names_count = ROLE_COUNT)

static const struct field limited_fields[] = {ROLE_ROW(limited_role),
                                              ONLY_ROW(limited_role, .required = true, .min = 1)};
const struct schema limited_role_schema = SCHEMA("limited role", struct limited_role, limited_fields);

static const struct field holder_fields[] = {
    ROW(role_holder, principal, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(role_holder, roles, FIELD_U64, .max = ROLE_BIT(ROLE_COUNT) - 1),
    ROW_AS(role_holder, changed_ms, "changed_at", FIELD_TIME),
    ROW(role_holder, changed_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(role_holder, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(role_holder, limited, FIELD_LIST, .schema = &limited_role_schema,
        .count_offset = offsetof(struct role_holder, limited_count), .max = LIMITED_ROLES_MAX,
        .level = ADDED_LATER, .omit_empty = true),
};
const struct schema role_holder_schema = SCHEMA("role holder", struct role_holder, holder_fields);

static const struct field change_fields[] = {
    ROW(role_change, principal, FIELD_TEXT, .required = true, .min = 1, .max = PRINCIPAL_BYTES_MAX),
    ROLE_ROW(role_change),
    ROW(role_change, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ONLY_ROW(
        role_change, .level = ADDED_LATER, .omit_empty = true,
        .help =
            "when assigning: limits, such as rollout:checkout or flag:checkout-*; they replace those that "
            "the role had"),
};
const struct schema role_change_schema = SCHEMA("role change", struct role_change, change_fields);

static struct store_key holder_key(const char *principal)
{
    return store_key1('g', span_text(principal));
}

bool role_holder_read(struct reader reader, const char *principal, struct arena *arena,
                      struct role_holder *out)
{
    const struct store_key key = holder_key(principal);
    return reader_get_record(reader, &key, &role_holder_schema, arena, out);
}

uint64_t role_holder_all_roles(const struct role_holder *self)
{
    uint64_t roles = self->roles;
    for (size_t i = 0; i < self->limited_count; i++)
        roles |= ROLE_BIT(self->limited[i].role);
    return roles;
}

struct span roles_find_affected(const struct store_op *op)
{
    const char *key = (const char *)op->key.data;
    if (key[0] != 'g' && (key[0] != 'L' || op->put))
        return span_of(NULL, 0);
    return span_of(key + 1, strnlen(key + 1, op->key.bytes - 1));
}

static struct store_key responders_key(void)
{
    return store_key1('M', span_text("responders"));
}

bool responders_are_named(struct reader reader)
{
    const struct store_key key = responders_key();
    return reader_has(reader, &key);
}

/* --- admins --- */

struct admins {
    struct reader reader;
    struct arena *arena, one; /* `one` holder's record at a time: a thousand with long reasons are much */
    const char *first, *except;
    uint32_t holders, holders_max;
    bool must_log_in; /* only an admin who can log in counts */
};

/** Issuers fail, and groups change without us: only a plain name can be relied on. */
static bool is_admin(const struct role_holder *holder)
{
    return holder->roles & ROLE_BIT(ROLE_ADMIN) && !(holder->roles & ROLE_BIT(ROLE_BLOCKED)) &&
           strpbrk(holder->principal, ":*") == NULL;
}

/** With a valid token or certificate, or with an account that an issuer has logged in before. */
static bool can_log_in(struct reader reader, const char *principal)
{
    SCOPED_ARENA(arena, APPLY_PART_BYTES);
    const struct credential_found *found = credentials_of(reader, &arena, principal);
    while (found != NULL &&
           (found->credential.kind == CREDENTIAL_SESSION || !credential_is_good(reader, &found->credential)))
        found = found->next;
    return found != NULL || account_is_bound(reader, &arena, principal);
}

static bool admins_visit(void *context, struct span key, struct span value)
{
    struct admins *admins = context;
    struct role_holder holder;
    (void)key;
    if (!reader_unpack(admins->reader, &role_holder_schema, value, &admins->one, &holder))
        return false;
    admins->holders++;
    if (admins->first == NULL && is_admin(&holder) && strcmp(holder.principal, admins->except) != 0 &&
        !blocked_in_other_spelling(admins->reader, holder.principal) &&
        (!admins->must_log_in || can_log_in(admins->reader, holder.principal)))
        admins->first = arena_text(admins->arena, holder.principal, strlen(holder.principal));
    arena_clear(&admins->one);
    return admins->holders < admins->holders_max;
}

/** Passes over hosts. @param holders_max  looks no further @param except  isn't counted as an admin */
static struct admins find_admins(struct reader reader, struct arena *arena, uint32_t holders_max,
                                 const char *except, bool must_log_in)
{
    struct admins admins = {.reader = reader,
                            .arena = arena,
                            .holders_max = holders_max,
                            .except = except,
                            .must_log_in = must_log_in};
    const struct store_key all = holder_key(""), end = store_key_after(&all),
                           hosts = holder_key(PRINCIPAL_HOST), after_hosts = store_key_after(&hosts);
    arena_init(&admins.one, HOLDER_ARENA_BYTES);
    reader_scan_range(reader, &all, &hosts, admins_visit, &admins);
    if (admins.holders < holders_max)
        reader_scan_range(reader, &after_hosts, &end, admins_visit, &admins);
    arena_done(&admins.one);
    return admins;
}

const char *roles_some_admin(struct reader reader, struct arena *arena)
{
    /* Naming an admin is a courtesy: a refusal costs the same however many hold roles. */
    return find_admins(reader, arena, ADMIN_AMONG, "", false).first;
}

/* --- changing --- */

static bool check_request(struct apply *apply, const struct role_change *body, bool adds)
{
    if (body->only_count > 0 && !adds)
        return apply_refuse_field(apply, "only", "a role is taken back whole; to narrow it, assign it again");
    if (body->only_count > 0 && !(ROLE_BIT(body->role) & ROLES_OF_PARTS))
        return apply_refuse_field(apply, "only", "limits go with the roles operator, approver and client");
    for (size_t i = 0; i < body->only_count; i++) {
        const char *fault = limit_fault(body->only[i]);
        if (fault == NULL && body->role == ROLE_CLIENT && strncmp(body->only[i], "flag:", 5) != 0)
            fault = "a client only evaluates flags";
        if (fault != NULL)
            return apply_refuse_field(apply, arena_printf(apply->arena, "only[%zu]", i), fault);
    }
    return true;
}

static bool has_none(const struct role_holder *holder)
{
    return holder->roles == 0 && holder->limited_count == 0;
}

static bool has_room(struct apply *apply, const struct role_holder *after, uint32_t others)
{
    const bool host = principal_is_host(after->principal);
    const uint32_t room = host ? HOST_HOLDERS_MAX : HOLDERS_MAX;
    if ((host ? store_meta(apply->store)->role_holder_count - others : others) < room)
        return true;
    apply_refuse(apply, RESULT_TOO_MANY, "%u %s have roles, which is all there is room for", room,
                 host ? "hosts" : "people and programs");
    return false;
}

static bool may_change(struct apply *apply, const struct role_holder *before, const struct role_holder *after)
{
    const struct reader reader = apply_reader(apply);
    if (has_none(after) && has_none(before))
        return true;
    const uint64_t both = ROLE_BIT(ROLE_ADMIN) | ROLE_BIT(ROLE_BLOCKED);
    const bool demotes =
        (before->roles & both) == ROLE_BIT(ROLE_ADMIN) && (after->roles & both) != ROLE_BIT(ROLE_ADMIN);
    const bool must_log_in = demotes && (can_log_in(reader, after->principal) ||
                                         issuer_of_name(reader, apply->arena, after->principal) != NULL);
    const struct admins others = find_admins(reader, apply->arena, UINT32_MAX, after->principal, must_log_in);
    if (store_meta(apply->store)->role_holder_count == 0 && !(after->roles & ROLE_BIT(ROLE_ADMIN)))
        return apply_refuse_field(apply, "role",
                                  "the first role must be admin, else nobody could give another one");
    if (store_meta(apply->store)->role_holder_count == 0 && !is_admin(after))
        return apply_refuse_field(apply, "principal",
                                  "the first admin must be a person with a token, not a group");
    if (has_none(before))
        return has_room(apply, after, others.holders);
    if (demotes && others.first == NULL)
        apply_refuse(apply, RESULT_LAST_ADMIN,
                     must_log_in ? "%s is the last admin who can log in; another admin needs a token first "
                                   "(autonomy rbac token issue)"
                                 : "%s is the last admin; make somebody else one first",
                     after->principal);
    return !apply_refused(apply);
}

/** The holder with this change made; its limited roles stand in the order of their numbers. */
static struct role_holder changed(struct apply *apply, const struct role_holder *before,
                                  const struct role_change *body, bool adds)
{
    struct role_holder after = *before;
    after.principal = body->principal;
    after.roles &= ~ROLE_BIT(body->role);
    after.roles |= adds && body->only_count == 0 ? ROLE_BIT(body->role) : 0;
    after.limited = arena_new(apply->arena, (LIMITED_ROLES_MAX + 1) * sizeof *after.limited);
    after.limited_count = 0;
    for (uint32_t role = 0; role < ROLE_COUNT; role++) {
        if (role == body->role && body->only_count > 0)
            after.limited[after.limited_count++] = (struct limited_role){role, body->only, body->only_count};
        for (size_t i = 0; i < before->limited_count; i++)
            if (before->limited[i].role == role && role != body->role)
                after.limited[after.limited_count++] = before->limited[i];
    }
    return after;
}

static bool are_same(const struct role_holder *a, const struct role_holder *b)
{
    struct bytes packed[2];
    for (size_t i = 0; i < 2; i++) {
        bytes_init(&packed[i], 0);
        schema_pack(&role_holder_schema, i == 0 ? a : b, &packed[i]);
    }
    const bool same =
        packed[0].length == packed[1].length && memcmp(packed[0].data, packed[1].data, packed[0].length) == 0;
    bytes_done(&packed[0]);
    bytes_done(&packed[1]);
    return same;
}

static void save_holder(struct apply *apply, const struct role_change *body, struct role_holder *holder,
                        bool was_there)
{
    const struct store_key key = holder_key(body->principal), responders = responders_key();
    struct store_meta *meta = store_meta(apply->store);
    if (has_none(holder)) {
        store_delete(apply->store, &key);
        meta->role_holder_count--;
        return;
    }
    holder->changed_ms = apply_wall_ms(apply);
    holder->changed_by = apply->principal;
    holder->reason = body->reason;
    store_put_record(apply->store, &key, &role_holder_schema, holder);
    meta->role_holder_count += !was_there;
    if (holder->roles & ROLE_BIT(ROLE_RESPONDER))
        store_put(apply->store, &responders, span_of(NULL, 0));
}

/** Changes the record of one spelling. @return false: it stays as it was, or the change is refused */
static bool change_holder(struct apply *apply, const struct role_change *body, bool adds)
{
    struct role_holder before = {.principal = body->principal};
    const bool was_there = role_holder_read(apply_reader(apply), body->principal, apply->arena, &before);
    struct role_holder after = changed(apply, &before, body, adds);
    if (!may_change(apply, &before, &after) || are_same(&before, &after))
        return false;
    const char *only = "";
    for (size_t i = 0; i < body->only_count; i++)
        only = arena_printf(apply->arena, "%s%s%s", only, i > 0 ? " " : "", body->only[i]);
    save_holder(apply, body, &after, was_there);
    struct field_pair fields[] = {{"role", role_names[body->role]},
                                  {"only", audit_value_text(apply->arena, span_text(only))}};
    apply->attempt.resource = body->principal;
    apply_record_attempt(apply, fields, body->only_count > 0 ? 2 : 1);
    return true;
}

/** The spellings that a change reaches: the one of logins and new tokens, and all that have a role or a credential. */
static struct spelling *spellings_to_change(struct apply *apply, const char *principal)
{
    const struct reader reader = apply_reader(apply);
    const char *folded = principal_fold(apply->arena, principal);
    struct spelling *all = spellings_under(reader, apply->arena, 'g', folded);
    credentials_prepare(apply);
    for (const struct spelling *owner = spellings_under(reader, apply->arena, 'L', folded); owner;
         owner = owner->next)
        spellings_add(all, apply->arena, owner->name);
    return all;
}

/** A plain name usually gets its token after its role, so it is doubted only where people log in through an issuer.
 * @return why no login can have this name; NULL: one can */
static const char *doubt_name(struct apply *apply, const struct spelling *all)
{
    const struct reader reader = apply_reader(apply);
    const char *name = all->name, *star = strchr(name, '*');
    for (const struct spelling *one = all; one; one = one->next)
        if (credentials_of(reader, apply->arena, one->name) != NULL)
            return NULL;
    if (issuer_of_name(reader, apply->arena, name) != NULL)
        return star != NULL && star[1] != '\0' ? "* is a wildcard only at the end" : NULL;
    if (strchr(name, ':') != NULL && !principal_is_host(name))
        return arena_printf(apply->arena, "there is no issuer \"%.*s\"", (int)strcspn(name, ":"), name);
    if (star != NULL)
        return "* is a wildcard only for an issuer's groups and jobs";
    if (principal_is_host(name) || !issuers_exist(reader) ||
        issuer_of_address(reader, apply->arena, name) != NULL)
        return NULL;
    return "it has no token, and is neither an address in an issuer's domain nor ISSUER:GROUP";
}

/** @return why the new role may not do what the admin expects; NULL: no reason is known */
static const char *warn_of_assignment(struct apply *apply, const struct spelling *all, uint32_t role)
{
    struct issuer issuer;
    const char *doubt = doubt_name(apply, all), *colon = strchr(all->name, ':');
    if (doubt != NULL)
        return arena_printf(apply->arena, "%s matches no one yet: %s", all->name, doubt);
    if (colon == NULL ||
        !issuer_read(apply_reader(apply), arena_text(apply->arena, all->name, (size_t)(colon - all->name)),
                     apply->arena, &issuer) ||
        issuer.jobs)
        return NULL;
    if (issuer_has_address(&issuer, colon + 1))
        return arena_printf(apply->arena, "%s names a group; for the person, assign %s", all->name,
                            colon + 1);
    return role == ROLE_BLOCKED ? "members who are logged in may keep their roles until their sessions end: "
                                  "autonomy rbac token revoke NAME"
                                : NULL;
}

static void change_role(struct apply *apply, const struct role_change *body, bool adds)
{
    apply_attempt(apply, AUDIT_AUTH, adds ? EVENT_AUTH_ROLE_ASSIGNED : EVENT_AUTH_ROLE_UNASSIGNED,
                  adds ? "assign" : "unassign", "principal", body->principal, body->reason);
    if (!apply_named(apply, "changing roles") || !check_request(apply, body, adds))
        return;
    const struct spelling *all = spellings_to_change(apply, body->principal);
    const char *stored = all->name;
    struct role_change one = *body;
    bool differs = false;
    for (const struct spelling *spelling = all; spelling; spelling = spelling->next) {
        one.principal = spelling->name;
        differs |= change_holder(apply, &one, adds);
        if (apply_refused(apply))
            return;
    }
    const char *warning = adds ? warn_of_assignment(apply, all, body->role) : NULL;
    struct bytes *answer = apply_answer(apply);
    value_map(answer, warning != NULL ? 4 : 3);
    value_bool(answer, "changed", differs);
    value_text(answer, "principal", stored);
    value_text(answer, "role", role_names[body->role]);
    if (warning != NULL)
        value_text(answer, "warning", warning);
}

static void assign_role(struct apply *apply, const void *body)
{
    change_role(apply, body, true);
}

const struct command_type role_assign_command = {
    .number = 130,
    .name = "role.assign",
    .schema = &role_change_schema,
    .handler = assign_role,
    .answer = &role_changed_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

static void unassign_role(struct apply *apply, const void *body)
{
    change_role(apply, body, false);
}

const struct command_type role_unassign_command = {
    .number = 131,
    .name = "role.unassign",
    .schema = &role_change_schema,
    .handler = unassign_role,
    .answer = &role_changed_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

/* --- refused before it came to the log --- */

static const struct field denied_fields[] = {
    ROW(access_denied, principal, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(access_denied, permission, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX),
    ROW(access_denied, action, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX),
    ROW(access_denied, unrecorded, FIELD_U64, .help = "refusals before this one that left no record"),
};
static const struct schema denied_schema = SCHEMA("access denied", struct access_denied, denied_fields);

static void record_denied(struct apply *apply, const void *data)
{
    const struct access_denied *body = data;
    struct field_pair fields[] = {{"unrecorded", apply_number(apply, body->unrecorded)}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_AUTH,
                                               .outcome = AUDIT_DENIED,
                                               .event_name = EVENT_AUTH_ACCESS_DENIED,
                                               .action = body->action,
                                               .actor = body->principal,
                                               .resource_type = "permission",
                                               .resource = body->permission,
                                               .fields = fields,
                                               .field_count = body->unrecorded > 0 ? 1 : 0});
    value_map(apply_answer(apply), 0);
}

const struct command_type access_denied_command = {
    .number = 132,
    .name = "access.denied",
    .schema = &denied_schema,
    .handler = record_denied,
    .permission = PERMISSION_SYSTEM,
};
