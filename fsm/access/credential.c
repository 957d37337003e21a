#include "fsm/access/credential.h"

#include <string.h>

#include "base/clock.h"
#include "base/person.h"
#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/person_spellings.h"

#define VALID_MIN_S  60u
#define VALID_MAX_S  (3650ull * 86400) /* ten years */
#define ISSUED_NAMED 100u              /* by the answer to a revocation */

const char *const credential_kind_names[CREDENTIAL_KIND_COUNT] = {"token", "certificate", "session"};

/* --- finding --- */

bool principal_is_host(const char *principal)
{
    return strncmp(principal, PRINCIPAL_HOST, strlen(PRINCIPAL_HOST)) == 0;
}

uint64_t credential_end_ms(struct reader reader, const struct credential *self)
{
    return self->dated ? self->expires_ms : store_wall_ms(reader_meta(reader), self->expires_ms);
}

bool credential_is_good(struct reader reader, const struct credential *self)
{
    const struct store_meta *meta = reader_meta(reader);
    return (self->dated ? store_wall_ms(meta, meta->time_ms) : meta->time_ms) < self->expires_ms;
}

static const char *how_to_replace(struct arena *arena, const struct credential *self)
{
    if (self->kind == CREDENTIAL_SESSION)
        return self->job ? "log in again (autonomy login --jwt-file)" : "log in again (autonomy login --sso)";
    if (principal_is_host(self->principal))
        return arena_printf(arena, "have a new one issued (autonomy fleet add %s)",
                            self->principal + strlen(PRINCIPAL_HOST));
    return "have a new one issued (autonomy rbac token issue)";
}

bool credential_find(struct reader reader, struct arena *arena, struct span digest, struct credential *out,
                     const char **why)
{
    const struct store_key key = store_key1('C', digest);
    char end[TIME_TEXT_BYTES];
    *why = "this token or certificate is unknown here, or was revoked: have a new one issued (autonomy "
           "rbac token issue)";
    if (!reader_get_record(reader, &key, &credential_schema, arena, out))
        return false;
    if (credential_is_good(reader, out))
        return true;
    time_format(credential_end_ms(reader, out), end);
    *why = arena_printf(arena, "this %s of %s expired at %s: %s", credential_kind_names[out->kind],
                        out->principal, end, how_to_replace(arena, out));
    return false;
}

bool credential_holds(struct reader reader, struct arena *arena, const char *id, const char *principal,
                      struct credential *out)
{
    for (const struct credential_found *found = credential_by_id(reader, arena, id); found;
         found = found->next)
        if (strcmp(found->credential.principal, principal) == 0) {
            *out = found->credential;
            return credential_is_good(reader, out);
        }
    return false;
}

static struct credential_found *credentials_of_host(struct reader reader, struct arena *arena,
                                                    const char *host)
{
    return credentials_of(reader, arena, arena_printf(arena, PRINCIPAL_HOST "%s", host));
}

struct host_terms credential_host_terms(struct reader reader, struct arena *arena, const char *host)
{
    struct host_terms terms = {0};
    for (const struct credential_found *found = credentials_of_host(reader, arena, host); found;
         found = found->next)
        if (found->credential.terms.invitation != NULL) /* the first use of another token ends this one */
            terms = found->credential.terms;
    return terms;
}

void credential_mark_host(struct apply *apply, const char *host, bool is_removed)
{
    if (apply->level < LEVEL_8)
        return;
    for (struct credential_found *found = credentials_of_host(apply_reader(apply), apply->arena, host); found;
         found = found->next) {
        const struct store_key key = store_key1('C', span_of(found->digest, DIGEST_BYTES));
        found->credential.is_removed = is_removed; /* no index depends on it */
        store_put_record(apply->store, &key, &credential_schema, &found->credential);
    }
}

/* The first use of a new token ends the marked ones. */
bool credential_host_is_removed(struct reader reader, struct arena *arena, const char *host)
{
    if (reader_meta(reader)->level < LEVEL_8)
        return false;
    for (const struct credential_found *found = credentials_of_host(reader, arena, host); found;
         found = found->next)
        if (found->credential.is_removed)
            return true;
    return false;
}

/* --- adding --- */

#define DIGEST_ROW(record, about)                                                                            \
    ROW(record, digest, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES,              \
        .help = (about))

struct credential_add {
    const char *principal, *reason;
    uint32_t kind;
    struct span digest;
    uint64_t valid_s;
};
static const struct field add_fields[] = {
    ROW(credential_add, principal, FIELD_TEXT, .required = true, .min = 1, .max = PRINCIPAL_BYTES_MAX,
        .help = "whose it is"),
    ROW(credential_add, kind, FIELD_ENUM, .required = true, .names = credential_kind_names,
        .names_count = CREDENTIAL_SESSION /* which only a login gives */),
    DIGEST_ROW(credential_add, "SHA-256 of the token, or of the certificate's public key, as hex"),
    ROW(credential_add, valid_s, FIELD_U64, .required = true, .min = VALID_MIN_S, .max = VALID_MAX_S,
        .help = "for how many seconds from now"),
    ROW(credential_add, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema add_schema = SCHEMA("credential.add", struct credential_add, add_fields);

static void answer_credential(struct bytes *body, struct span digest, const char *principal, uint64_t end_ms)
{
    char id[CREDENTIAL_ID_BYTES];
    credential_id(digest.data, id);
    value_map(body, 3);
    value_text(body, "credential_id", id);
    value_time(body, "expires_at", end_ms);
    value_text(body, "principal", principal);
}

/** Asked for again, it is the same one. @return true: it is on record, and that was answered or refused */
static bool is_on_record(struct apply *apply, struct span digest, const char *principal)
{
    struct credential known;
    const char *why;
    if (!credential_find(apply_reader(apply), apply->arena, digest, &known, &why))
        return false;
    if (principal_is_same(known.principal, principal))
        answer_credential(apply_answer(apply), digest, known.principal,
                          credential_end_ms(apply_reader(apply), &known));
    else
        apply_refuse(apply, RESULT_INVALID, "this token or certificate is somebody else's already");
    return true;
}

static void put_and_answer(struct apply *apply, struct span digest, const struct credential *self)
{
    char id[CREDENTIAL_ID_BYTES], end[TIME_TEXT_BYTES];
    if (!credential_put(apply, digest.data, self))
        return;
    credential_id(digest.data, id);
    time_format(self->expires_ms, end);
    struct field_pair fields[] = {
        {"credential_id", id}, {"expires_at", end}, {"kind", credential_kind_names[self->kind]}};
    apply_record_attempt(apply, fields, 3);
    answer_credential(apply_created(apply), digest, self->principal, self->expires_ms);
}

static bool may_have_one(struct apply *apply, const char *principal)
{
    const char *issuer = issuer_of_name(apply_reader(apply), apply->arena, principal);
    if (principal_is_reserved(principal))
        apply_refuse_with(apply, RESULT_INVALID, "path", "principal",
                          "principal: \"%s\" is a name that the cluster uses itself", principal);
    else if (issuer != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "principal",
                          "principal: names that begin with \"%s:\" are the groups and jobs of that issuer",
                          issuer);
    return !apply_refused(apply);
}

/** A spelling that has roles in converted data is kept, so that its next token has those roles too. */
static const char *owner_to_store(struct apply *apply, const char *principal)
{
    struct role_holder holder;
    if (role_holder_read(apply_reader(apply), principal, apply->arena, &holder))
        return principal;
    return principal_fold(apply->arena, principal);
}

static void add_credential(struct apply *apply, const void *data)
{
    const struct credential_add *body = data;
    const char *owner = owner_to_store(apply, body->principal);
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_CREDENTIAL_ADDED, "add", "principal", owner, body->reason);
    credentials_prepare(apply);
    if (!apply_named(apply, "issuing a token or certificate") || !may_have_one(apply, owner) ||
        is_on_record(apply, body->digest, owner))
        return;
    const struct credential self = {.principal = owner,
                                    .kind = body->kind,
                                    .expires_ms = apply_wall_ms(apply) + body->valid_s * 1000,
                                    .added_ms = apply_wall_ms(apply),
                                    .added_by = apply->principal,
                                    .reason = body->reason,
                                    .added_with = text_given(apply->credential) ? apply->credential : NULL,
                                    .unused =
                                        principal_is_host(owner) &&
                                        credentials_of(apply_reader(apply), apply->arena, owner) != NULL};
    put_and_answer(apply, body->digest, &self);
}

const struct command_type credential_add_command = {
    .number = 133,
    .name = "credential.add",
    .schema = &add_schema,
    .handler = add_credential,
    .answer = &credential_added_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

/* --- a host's next token --- */

struct credential_renew {
    struct span digest;
};
static const struct field renew_fields[] = {DIGEST_ROW(credential_renew, "SHA-256 of the new token, as hex")};
static const struct schema renew_schema = SCHEMA("credential.renew", struct credential_renew, renew_fields);

/** The token with which a host has asked. @return NULL after a refusal */
static struct credential_found *token_of_host(struct apply *apply)
{
    struct credential_found *own = credential_by_id(apply_reader(apply), apply->arena, apply->credential);
    if (own != NULL && own->credential.kind == CREDENTIAL_TOKEN && principal_is_host(apply->principal) &&
        strcmp(own->credential.principal, apply->principal) == 0)
        return own;
    apply_refuse(
        apply, RESULT_FORBIDDEN,
        "only the token of a host renews itself. An admin can issue a new one for %s: autonomy rbac token "
        "issue",
        apply->principal);
    return NULL;
}

/** The old one stays good until the new one is used: the host may never hear this answer, or be unable to keep it. */
static void renew_credential(struct apply *apply, const void *data)
{
    const struct credential_renew *body = data;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_CREDENTIAL_RENEWED, "renew", "principal", apply->principal,
                  NULL);
    credentials_prepare(apply);
    const struct credential_found *own = token_of_host(apply);
    if (own == NULL || is_on_record(apply, body->digest, apply->principal))
        return;
    char id[CREDENTIAL_ID_BYTES];
    credential_id(body->digest.data, id);
    if (credential_by_id(apply_reader(apply), apply->arena, id) != NULL) { /* a host may name any digest */
        apply_refuse(apply, RESULT_INVALID, "a token with this id is on record already");
        return;
    }
    const struct credential *old = &own->credential;
    for (const struct credential_found *other =
             credentials_of(apply_reader(apply), apply->arena, old->principal);
         other; other = other->next)
        if (other->credential.renewed && other->credential.unused &&
            memcmp(other->digest, own->digest, DIGEST_BYTES) != 0)
            credential_delete(apply, other);
    struct credential self = *old; /* whoever has issued that one still answers for it */
    self.added_ms = apply_wall_ms(apply);
    self.expires_ms = self.added_ms + (old->expires_ms > old->added_ms + VALID_MIN_S * 1000ull
                                           ? old->expires_ms - old->added_ms
                                           : VALID_MIN_S * 1000ull);
    self.unused = self.renewed = true;
    put_and_answer(apply, body->digest, &self);
}

const struct command_type credential_renew_command = {
    .number = 138,
    .name = "credential.renew",
    .schema = &renew_schema,
    .handler = renew_credential,
    .answer = &credential_added_shape,
    .permission = PERMISSION_NONE, /* see token_of_host() */
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

static const struct field use_fields[] = {DIGEST_ROW(credential_use, "of the token that a host has shown")};
static const struct schema use_schema = SCHEMA("credential.use", struct credential_use, use_fields);

/** What an admin has issued since, and the host doesn't have yet, stays: else a thief could end it by renewing. */
static bool outlives(const struct credential *other, const struct credential *used)
{
    return other->unused && !other->renewed && (used->renewed || other->added_ms > used->added_ms);
}

static void use_credential(struct apply *apply, const void *data)
{
    const struct credential_use *body = data;
    struct credential_found used = {0};
    char id[CREDENTIAL_ID_BYTES];
    const char *why;
    uint64_t ended = 0;
    memcpy(used.digest, body->digest.data, DIGEST_BYTES);
    if (!credential_find(apply_reader(apply), apply->arena, body->digest, &used.credential, &why) ||
        !used.credential.unused)
        return;
    for (const struct credential_found *other =
             credentials_of(apply_reader(apply), apply->arena, used.credential.principal);
         other; other = other->next)
        if (memcmp(other->digest, used.digest, DIGEST_BYTES) != 0 &&
            !outlives(&other->credential, &used.credential)) {
            credential_delete(apply, other);
            ended++;
        }
    const struct store_key key = store_key1('C', body->digest);
    used.credential.unused = false; /* no index depends on it */
    store_put_record(apply->store, &key, &credential_schema, &used.credential);
    credential_id(used.digest, id);
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_CREDENTIAL_REPLACED, "replace", "principal",
                  used.credential.principal, "the host uses its new token");
    struct field_pair fields[] = {{"count", apply_number(apply, ended)}, {"credential_id", id}};
    apply_record_attempt(apply, fields, 2);
}

const struct command_type credential_use_command = {
    .number = 139,
    .name = "credential.use",
    .schema = &use_schema,
    .handler = use_credential,
    .permission = PERMISSION_SYSTEM,
    .governs_access = true,
};

/* --- revoking --- */

struct credential_revoke {
    const char *credential, *reason;
};
static const struct field revoke_fields[] = {
    ROW(credential_revoke, credential, FIELD_TEXT, .required = true, .min = 1, .max = PRINCIPAL_BYTES_MAX,
        .help = "the id of one, or a name: all that it has"),
    ROW(credential_revoke, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
const struct schema credential_revoke_schema =
    SCHEMA("credential.revoke", struct credential_revoke, revoke_fields);

/** Anybody may take back their own: a lost laptop can't wait for an admin. */
static bool may_revoke(struct apply *apply, const struct credential_found *found)
{
    struct rights rights;
    const char *why;
    (void)rights_read(apply_reader(apply), apply->arena, apply->principal, apply->credential, &rights);
    for (; found; found = found->next)
        if (!principal_is_same(found->credential.principal, apply->principal) &&
            !rights_permit(apply_reader(apply), apply->arena, &rights, PERMISSION_ROLES, &why)) {
            apply_refuse(apply, RESULT_FORBIDDEN, "%s", why);
            return false;
        }
    return true;
}

/** A thief may have issued them. @return "NAME (ID), ..."; NULL: none is left */
static const char *issued_with(struct apply *apply, const struct credential_found *revoked)
{
    char id[CREDENTIAL_ID_BYTES];
    uint32_t count = 0;
    SCOPED_BYTES(names, 0);
    for (; revoked && count <= ISSUED_NAMED; revoked = revoked->next) {
        credential_id(revoked->digest, id);
        for (const struct credential_found *found =
                 credentials_added_with(apply_reader(apply), apply->arena, id, ISSUED_NAMED + 1 - count);
             found; found = found->next) {
            credential_id(found->digest, id);
            if (++count > ISSUED_NAMED)
                bytes_append_text(&names, ", and more");
            else
                bytes_printf(&names, "%s%s (%s)", count > 1 ? ", " : "", found->credential.principal, id);
        }
    }
    return count > 0 ? arena_text(apply->arena, (const char *)names.data, names.length) : NULL;
}

static struct credential_found *credentials_of_person(struct apply *apply, const char *name)
{
    struct credential_found *all = NULL, **end = &all;
    for (const struct spelling *one = spellings_under(apply_reader(apply), apply->arena, 'L', name); one;
         one = one->next)
        for (*end = credentials_of(apply_reader(apply), apply->arena, one->name); *end != NULL;)
            end = &(*end)->next;
    return all;
}

static void revoke_credential(struct apply *apply, const void *data)
{
    const struct credential_revoke *body = data;
    uint64_t count = 0;
    credentials_prepare(apply);
    const struct credential_found *all =
        credential_by_id(apply_reader(apply), apply->arena, body->credential);
    if (all == NULL)
        all = credentials_of_person(apply, body->credential);
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_CREDENTIAL_REVOKED, "revoke", "principal",
                  all ? all->credential.principal : body->credential, body->reason);
    if (!apply_named(apply, "revoking a token or certificate") || !may_revoke(apply, all))
        return;
    if (all == NULL) {
        apply_refuse(apply, RESULT_CREDENTIAL_NOT_FOUND,
                     "no token or certificate has the id or the owner \"%s\"", body->credential);
        return;
    }
    for (const struct credential_found *found = all; found; found = found->next, count++)
        credential_delete(apply, found);
    struct field_pair fields[] = {{"count", apply_number(apply, count)}, {"credential", body->credential}};
    apply_record_attempt(apply, fields, 2);
    const char *issued = issued_with(apply, all);
    struct bytes *out = apply_answer(apply);
    value_map(out, issued ? 3 : 2);
    if (issued)
        value_text(out, "issued_with_it", issued);
    value_text(out, "principal", all->credential.principal);
    value_u64(out, "revoked", count);
}

const struct command_type credential_revoke_command = {
    .number = 134,
    .name = "credential.revoke",
    .schema = &credential_revoke_schema,
    .handler = revoke_credential,
    .answer = &credential_revoked_shape,
    .permission = PERMISSION_NONE, /* see may_revoke() */
    .safety = COMMAND_TERMINAL,
    .governs_access = true,
};
