/* Binds a person's name to one account at an issuer, and that account to the name.
 *
 * The first login binds both, and only an admin changes them. No binding is ever deleted, so a name whose owner has left or
 * was renamed doesn't become free. Bindings belong to the issuer's URL and account claim, so they outlive its record. */
#include <string.h>

#include "base/person.h"
#include "base/schema/shape.h"
#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"

enum side { BY_NAME = 'n', BY_ACCOUNT = 'a' };

static void hash_binding(struct arena *arena, const struct issuer *issuer, enum side side, const char *text,
                         uint8_t out[DIGEST_BYTES])
{
    const char *whole =
        arena_printf(arena, "%c\n%s\n%s\n%s", (char)side, issuer->url, issuer_account_claim(issuer), text);
    hash_once(whole, strlen(whole), out);
}

static struct store_key binding_key(struct arena *arena, const struct issuer *issuer, enum side side,
                                    const char *text)
{
    struct store_key key = store_key1('M', span_text("account"));
    uint8_t digest[DIGEST_BYTES];
    hash_binding(arena, issuer, side, text, digest);
    store_key_append(&key, span_of(digest, sizeof digest));
    return key;
}

/** @return the account of a name, or the name of an account; NULL: it has none */
static const char *read_binding(struct reader reader, struct arena *arena, const struct issuer *issuer,
                                enum side side, const char *text)
{
    const struct store_key key = binding_key(arena, issuer, side, text);
    SCOPED_BYTES(value, 0);
    return reader_get(reader, &key, &value) ? arena_text(arena, (const char *)value.data, value.length)
                                            : NULL;
}

const char *account_find_conflict(struct reader reader, struct arena *arena, const struct issuer *issuer,
                                  const char *name, const char *account)
{
    const char *owner = read_binding(reader, arena, issuer, BY_NAME, name),
               *former = read_binding(reader, arena, issuer, BY_ACCOUNT, account), *conflict;
    if (owner != NULL && strcmp(owner, account) != 0)
        conflict = arena_printf(arena, "the name %s belongs to another account at %s", name, issuer->name);
    else if (former != NULL && strcmp(former, name) != 0)
        conflict = arena_printf(arena, "your account at %s is known here as %s, not as %s", issuer->name,
                                former, name);
    else
        return NULL;
    return arena_printf(arena,
                        "%s. Your account is \"%s\". An admin can give it the name: autonomy rbac rebind",
                        conflict, account);
}

void account_bind(struct apply *apply, const struct issuer *issuer, const char *name, const char *account)
{
    const struct store_key by_name = binding_key(apply->arena, issuer, BY_NAME, name),
                           by_account = binding_key(apply->arena, issuer, BY_ACCOUNT, account);
    store_put(apply->store, &by_name, span_text(account));
    store_put(apply->store, &by_account, span_text(name));
}

bool account_is_bound(struct reader reader, struct arena *arena, const char *name)
{
    const struct issuer *issuer = issuer_of_address(reader, arena, name);
    const char *account = issuer != NULL ? read_binding(reader, arena, issuer, BY_NAME, name) : NULL;
    return account != NULL && account_find_conflict(reader, arena, issuer, name, account) == NULL;
}

const char *account_identify(struct reader reader, struct arena *arena, const char *name)
{
    const char *folded = principal_fold(arena, name);
    const struct issuer *issuer = issuer_of_address(reader, arena, folded);
    const char *account = issuer != NULL ? read_binding(reader, arena, issuer, BY_NAME, folded) : NULL;
    if (account == NULL)
        return NULL;
    uint8_t digest[DIGEST_BYTES];
    char *text = arena_new(arena, 2 * DIGEST_BYTES + 1);
    hash_binding(arena, issuer, BY_ACCOUNT, account, digest);
    hex_encode(digest, sizeof digest, text);
    return text;
}

/* --- rebinding --- */

struct account_rebind {
    const char *principal, *account, *reason;
};
static const struct field rebind_fields[] = {
    ROW(account_rebind, principal, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(account_rebind, account, FIELD_TEXT, .required = true, .max = ACCOUNT_BYTES_MAX,
        .help = "its id at the issuer, as a refused login shows it"),
    ROW(account_rebind, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema rebind_schema = SCHEMA("account.rebind", struct account_rebind, rebind_fields);

static const struct field rebound_fields[] = {SHAPE_TEXT("account"), SHAPE_TEXT("issuer"),
                                              SHAPE_TEXT("principal"), SHAPE_COUNT("sessions_ended")};
static const struct schema rebound_shape = SHAPE("account rebound", rebound_fields);

/** Ends the name's sessions of this account, or else those of all others. @return how many were still valid */
static uint64_t end_sessions(struct apply *apply, const char *name, const char *account, bool of_account)
{
    uint64_t count = 0;
    for (const struct credential_found *found = credentials_of(apply_reader(apply), apply->arena, name);
         found; found = found->next) {
        const struct credential *one = &found->credential;
        if (one->kind != CREDENTIAL_SESSION ||
            (one->account != NULL && (strcmp(one->account, account) == 0) != of_account))
            continue;
        count += credential_is_good(apply_reader(apply), one);
        credential_delete(apply, found);
    }
    return count;
}

/** A new name must not lift a block, or let a person review their own break-glass. @return false after a refusal */
static bool may_rename(struct apply *apply, const char *former)
{
    const struct reader reader = apply_reader(apply);
    const char *obstacle =
        rights_of(reader, apply->arena, former, NULL).roles & ROLE_BIT(ROLE_BLOCKED) ? "is blocked"
        : break_glass_is_open(reader, apply->arena, former) ? "has a break-glass that waits for review"
                                                            : NULL;
    if (obstacle != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "account",
                          "account: it can't be renamed while %s %s", former, obstacle);
    return obstacle == NULL;
}

static void rebind_account(struct apply *apply, const void *data)
{
    const struct account_rebind *body = data;
    const struct reader reader = apply_reader(apply);
    const char *name = principal_fold(apply->arena, body->principal);
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_ACCOUNT_REBOUND, "rebind", "principal", name, body->reason);
    if (!apply_named(apply, "rebinding a name"))
        return;
    const struct issuer *issuer = issuer_of_address(reader, apply->arena, name);
    if (issuer == NULL) {
        apply_refuse(apply, RESULT_ISSUER_NOT_FOUND, "no issuer has the domain of \"%s\"", name);
        return;
    }
    const char *owner = read_binding(reader, apply->arena, issuer, BY_NAME, name),
               *former = read_binding(reader, apply->arena, issuer, BY_ACCOUNT, body->account);
    const bool renames = former != NULL && strcmp(former, name) != 0;
    if (renames && !may_rename(apply, former))
        return;
    uint64_t ended = end_sessions(apply, name, body->account, false);
    if (renames)
        ended += end_sessions(apply, former, body->account, true);
    account_bind(apply, issuer, name, body->account);
    struct field_pair fields[] = {{"account", body->account},
                                  {"issuer", issuer->name},
                                  {"previous_account", owner ? owner : ""},
                                  {"previous_name", former ? former : ""}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0]);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 4);
    value_text(answer, "account", body->account);
    value_text(answer, "issuer", issuer->name);
    value_text(answer, "principal", name);
    value_u64(answer, "sessions_ended", ended);
}

const struct command_type account_rebind_command = {
    .number = 143,
    .name = "account.rebind",
    .schema = &rebind_schema,
    .handler = rebind_account,
    .answer = &rebound_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};
