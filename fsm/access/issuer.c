#include "fsm/access/issuer.h"

#include <string.h>
#include <strings.h>

#include "fsm/answers.h"
#include "fsm/commands.h"

#define SESSION_OF_PEOPLE_S (12ull * 3600)
#define SESSION_OF_JOBS_S   3600u
#define KEYS_BYTES_MAX      32768u

#define NAME_ROW                                                                                             \
    ROW(issuer, name, FIELD_NAME, .required = true, .help = "what its groups and jobs begin with")
#define GIVEN_ROWS                                                                                           \
    NAME_ROW,                                                                                                \
        ROW(issuer, url, FIELD_TEXT, .required = true, .max = 512,                                           \
            .help = "exactly as its JWTs have it in `iss`"),                                                 \
        ROW(issuer, jobs, FIELD_BOOL, .help = "its JWTs are about jobs, not people"),                        \
        ROW(issuer, audience, FIELD_TEXT, .required = true, .max = 512,                                      \
            .help = "what its JWTs must have in `aud`; for people the client id"),                           \
        ROW(issuer, domain, FIELD_TEXT, .max = 200, .help = "for people: the domain of their addresses"),    \
        ROW(issuer, name_claim, FIELD_TEXT, .max = 256,                                                      \
            .help = "by default email for people, sub for jobs"),                                            \
        ROW(issuer, groups_claim, FIELD_TEXT, .max = 256,                                                    \
            .help = "by default groups for people, none for jobs"),                                          \
        ROW(issuer, session_s, FIELD_U64, .min = 60, .max = 86400,                                           \
            .help = "how long a session lasts; by default 12 hours for people, one for jobs"),               \
        ROW(issuer, keys, FIELD_VALUE, .max = KEYS_BYTES_MAX,                                                \
            .help = "its public keys as a JWK set, where nodes can't fetch them"),                           \
        ROW(issuer, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)

static const struct field kept_fields[] = {
    GIVEN_ROWS,
    ROW(issuer, version, FIELD_U64),
    ROW_AS(issuer, changed_ms, "changed_at", FIELD_TIME),
    ROW(issuer, changed_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
};
const struct schema issuer_schema = SCHEMA("issuer", struct issuer, kept_fields);
static const struct field set_fields[] = {GIVEN_ROWS};
static const struct schema set_schema = SCHEMA("issuer.set", struct issuer, set_fields);
static const struct field remove_fields[] = {
    NAME_ROW, ROW(issuer, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)};
static const struct schema remove_schema = SCHEMA("issuer.remove", struct issuer, remove_fields);

/* --- reading --- */

static struct store_key key_of(const char *name)
{
    return store_key1('O', span_text(name));
}

bool issuer_read(struct reader reader, const char *name, struct arena *arena, struct issuer *out)
{
    const struct store_key key = key_of(name);
    return reader_get_record(reader, &key, &issuer_schema, arena, out);
}

struct gathering {
    struct reader reader;
    struct arena *arena;
    struct issuer *all;
    uint32_t count;
};

static bool gather_issuer(void *context, struct span key, struct span value)
{
    struct gathering *self = context;
    (void)key;
    return reader_unpack(self->reader, &issuer_schema, value, self->arena, &self->all[self->count]) &&
           ++self->count < ISSUERS_MAX;
}

uint32_t issuers_read(struct reader reader, struct arena *arena, struct issuer out[ISSUERS_MAX])
{
    const struct store_key all = key_of("");
    struct gathering gathering = {.reader = reader, .arena = arena, .all = out};
    reader_scan(reader, &all, false, gather_issuer, &gathering);
    return gathering.count;
}

const char *issuer_of_name(struct reader reader, struct arena *arena, const char *principal)
{
    const size_t length = strcspn(principal, ":");
    const struct store_key key = store_key1('O', span_of(principal, length));
    return principal[length] == ':' && reader_has(reader, &key) ? arena_text(arena, principal, length) : NULL;
}

bool issuer_has_address(struct reader reader, struct arena *arena, const char *address)
{
    const char *at = strchr(address, '@');
    struct issuer *all = arena_new(arena, ISSUERS_MAX * sizeof *all);
    const uint32_t count = at != NULL ? issuers_read(reader, arena, all) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (all[i].domain != NULL && strcmp(all[i].domain, at + 1) == 0)
            return true;
    return false;
}

/* --- changing --- */

/** Whoever answers there says who may log in, so nobody else may be able to: TLS, or this machine. */
static bool is_safe_url(const char *url)
{
    static const char loopback[] = "http://127.0.0.1:";
    const bool here = strncmp(url, loopback, strlen(loopback)) == 0;
    if (!here && strncmp(url, "https://", 8) != 0)
        return false;
    const char *rest = url + (here ? strlen(loopback) : 8);
    for (const char *at = rest; *at != '\0'; at++)
        if ((uint8_t)*at <= ' ' || (uint8_t)*at > '~' || strchr("@?#\\", *at) != NULL)
            return false;
    return strcspn(rest, "/") > 0 && (!here || strspn(rest, "0123456789") == strcspn(rest, "/"));
}

/** @return "FIELD: what is wrong"; NULL: nothing */
static const char *fault_of(const struct issuer *self)
{
    if (strlen(self->name) > ISSUER_NAME_BYTES_MAX)
        return "name: at most 32 bytes";
    if (strcasecmp(self->name, "host") == 0)
        return "name: hosts have that one";
    if (!is_safe_url(self->url))
        return "url: it begins with https://, and has no user, query or fragment";
    if (self->jobs && text_given(self->domain))
        return "domain: jobs have none";
    if (!self->jobs && !text_given(self->domain))
        return "domain: required for people, so that this issuer speaks for nobody else's";
    if (!self->jobs && self->domain[strspn(self->domain, "abcdefghijklmnopqrstuvwxyz0123456789.-")] != '\0')
        return "domain: in lower case and without @, such as example.com";
    if (self->keys.bytes > 0 && !value_is_map(self->keys))
        return "keys: an object with the member \"keys\"";
    return NULL;
}

/** No two issuers can give one name, and none a name that has a token. */
static const char *conflict_of(struct apply *apply, const struct issuer *self, bool known)
{
    struct issuer *all = arena_new(apply->arena, ISSUERS_MAX * sizeof *all);
    const uint32_t count = issuers_read(apply_reader(apply), apply->arena, all);
    const char *owner = known ? NULL
                              : credential_owner_like(apply_reader(apply), apply->arena,
                                                      arena_printf(apply->arena, "%s:", self->name));
    if (owner != NULL)
        return arena_printf(apply->arena, "name: %s has a token, and would pass for one of its groups",
                            owner);
    if (!known && count == ISSUERS_MAX)
        return "name: there are 16 issuers, which is all there is room for";
    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(all[i].name, self->name) == 0)
            continue;
        if (self->domain != NULL && all[i].domain != NULL && strcmp(all[i].domain, self->domain) == 0)
            return arena_printf(apply->arena, "domain: it is that of %s", all[i].name);
        if (strcmp(all[i].url, self->url) == 0 && strcmp(all[i].audience, self->audience) == 0 &&
            (self->jobs || all[i].jobs))
            return arena_printf(apply->arena, "audience: %s has the same one and the same URL", all[i].name);
    }
    return NULL;
}

static struct issuer with_defaults(const struct apply *apply, const struct issuer *given)
{
    struct issuer self = *given;
    self.domain = text_given(self.domain) ? self.domain : NULL;
    if (!text_given(self.name_claim))
        self.name_claim = self.jobs ? "sub" : "email";
    if (!text_given(self.groups_claim))
        self.groups_claim = self.jobs ? NULL : "groups";
    if (self.session_s == 0)
        self.session_s = self.jobs ? SESSION_OF_JOBS_S : SESSION_OF_PEOPLE_S;
    self.version = apply->index;
    self.changed_ms = apply_wall_ms(apply);
    self.changed_by = apply->principal;
    return self;
}

static bool same_text(const char *a, const char *b)
{
    return strcmp(a ? a : "", b ? b : "") == 0;
}

/** Would a JWT mean the same to both? New keys, or another length of sessions, end none. */
static bool names_alike(const struct issuer *a, const struct issuer *b)
{
    return a->jobs == b->jobs && same_text(a->url, b->url) && same_text(a->audience, b->audience) &&
           same_text(a->domain, b->domain) && same_text(a->name_claim, b->name_claim) &&
           same_text(a->groups_claim, b->groups_claim);
}

static void answer_change(struct apply *apply, struct bytes *answer, const struct issuer *self,
                          uint64_t ended)
{
    struct field_pair fields[] = {{"audience", self->audience},
                                  {"for", self->jobs ? "jobs" : self->domain},
                                  {"sessions_ended", apply_number(apply, ended)},
                                  {"url", self->url}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0]);
    value_map(answer, 2);
    value_text(answer, "name", self->name);
    value_u64(answer, "sessions_ended", ended);
}

static void set_issuer(struct apply *apply, const void *body)
{
    const struct issuer self = with_defaults(apply, body);
    const struct store_key key = key_of(self.name);
    struct issuer before;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_ISSUER_SET, "set", "issuer", self.name, self.reason);
    credentials_prepare(apply);
    if (!apply_named(apply, "adding an issuer"))
        return;
    const bool known = issuer_read(apply_reader(apply), self.name, apply->arena, &before);
    const char *fault = fault_of(&self);
    if (fault != NULL || (fault = conflict_of(apply, &self, known)) != NULL) {
        apply_refuse_with(apply, RESULT_INVALID, "path", arena_text(apply->arena, fault, strcspn(fault, ":")),
                          "%s", fault);
        return;
    }
    store_put_record(apply->store, &key, &issuer_schema, &self);
    const uint64_t ended =
        known && !names_alike(&before, &self) ? credentials_end_sessions(apply, self.name) : 0;
    answer_change(apply, known ? apply_answer(apply) : apply_created(apply), &self, ended);
}

const struct command_type issuer_set_command = {
    .number = 140,
    .name = "issuer.set",
    .level = LEVEL_3,
    .schema = &set_schema,
    .handler = set_issuer,
    .answer = &issuer_changed_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

static void remove_issuer(struct apply *apply, const void *data)
{
    const struct issuer *body = data;
    const struct store_key key = key_of(body->name);
    struct issuer self;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_ISSUER_REMOVED, "remove", "issuer", body->name, body->reason);
    if (!apply_named(apply, "removing an issuer"))
        return;
    if (!issuer_read(apply_reader(apply), body->name, apply->arena, &self)) {
        apply_refuse(apply, RESULT_ISSUER_NOT_FOUND, "there is no issuer \"%s\"", body->name);
        return;
    }
    store_delete(apply->store, &key);
    answer_change(apply, apply_answer(apply), &self, credentials_end_sessions(apply, self.name));
}

const struct command_type issuer_remove_command = {
    .number = 141,
    .name = "issuer.remove",
    .level = LEVEL_3,
    .schema = &remove_schema,
    .handler = remove_issuer,
    .answer = &issuer_changed_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_TERMINAL,
    .governs_access = true,
};
