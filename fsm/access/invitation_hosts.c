#include "fsm/access/invitation_hosts.h"

#include <string.h>

#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/access/limit.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"
#include "fsm/fleet/host_leave.h"

#define ANOTHER       "; make a new one: autonomy fleet invite"
#define YEAR_S        (365ull * 86400)
#define TOKEN_LIFE_MS (YEAR_S * 1000)
#define LABEL_BYTES   128u /* of a key, and of a value: each host's credential has a copy */

/* --- records --- */

struct host_invitation { /* key 'I' "hosts/" id */
    struct span digest;
    const char *names;
    struct host_terms terms;
    uint64_t hosts_max, joined;
    uint64_t added_ms, expires_ms; /* by the wall clock */
    const char *added_by, *added_with, *reason;
};

#define DIGEST_ROW(record, member, ...)                                                                      \
    ROW(record, member, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES, __VA_ARGS__)
/* clang-format off */
#define TERMS_ROWS(record)                                                                                   \
    ROW(record, names, FIELD_TEXT, .required = true, .max = NAME_BYTES_MAX,                                  \
        .help = "of the hosts that may join: one name, or a beginning and *"),                               \
    ROW_AS(record, terms.labels, "labels", FIELD_MAP, .max = HOST_TERMS_LABELS_MAX,                          \
           .count_offset = offsetof(struct record, terms.label_count), .help = "that each host gets"),       \
    ROW_AS(record, terms.forget_after_ms, "forget_after_ms", FIELD_U64, .max = YEAR_S * 1000,                \
           .help = "a host that is silent for this long leaves the fleet; 0: never"),                        \
    ROW(record, hosts_max, FIELD_U64, .help = "how many hosts may join; 0: any number"),                     \
    ROW(record, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)
/* clang-format on */

static const struct field invitation_fields[] = {
    ROW_AS(host_invitation, terms.invitation, "invitation_id", FIELD_NAME, .required = true),
    TERMS_ROWS(host_invitation),
    ROW(host_invitation, joined, FIELD_U64, .help = "how many hosts have joined"),
    ROW_AS(host_invitation, added_ms, "added_at", FIELD_TIME),
    ROW_AS(host_invitation, expires_ms, "expires_at", FIELD_TIME),
    ROW(host_invitation, added_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(host_invitation, added_with, FIELD_TEXT, .max = CREDENTIAL_ID_BYTES - 1, .hidden = true),
    DIGEST_ROW(host_invitation, digest, .hidden = true),
};
const struct schema host_invitation_schema =
    SCHEMA("host invitation", struct host_invitation, invitation_fields);

/** @param id  "": the prefix of all */
static struct store_key invitation_key(const char *id)
{
    struct store_key key = store_key1('I', span_text("hosts/"));
    store_key_append(&key, span_text(id));
    return key;
}

/** Is there while the invitation's expiry has been announced. Since level 8 */
static struct store_key announced_key(const char *id)
{
    struct store_key key = store_key1('I', span_text("announced/"));
    store_key_append(&key, span_text(id));
    return key;
}

static void delete_invitation(struct apply *apply, const char *id)
{
    const struct store_key key = invitation_key(id), announced = announced_key(id);
    store_delete(apply->store, &key);
    if (apply->level >= LEVEL_8)
        store_delete(apply->store, &announced);
}

static bool is_used_up(const struct host_invitation *self)
{
    return self->hosts_max != 0 && self->joined >= self->hosts_max;
}

static const char *id_of(struct arena *arena, struct span digest)
{
    char *id = arena_new(arena, CREDENTIAL_ID_BYTES);
    credential_id(digest.data, id);
    return id;
}

static bool read_invitation(struct reader reader, struct arena *arena, struct span digest,
                            struct host_invitation *out)
{
    const struct store_key key = invitation_key(id_of(arena, digest));
    return reader_get_record(reader, &key, &host_invitation_schema, arena, out) &&
           memcmp(out->digest.data, digest.data, DIGEST_BYTES) == 0;
}

static void write_invitation(struct apply *apply, const struct host_invitation *self)
{
    const struct store_key key = invitation_key(self->terms.invitation);
    store_put_record(apply->store, &key, &host_invitation_schema, self);
}

static struct json_t *invitation_item(void *context, struct view *view, struct span key, struct span value,
                                      struct arena *arena)
{
    struct host_invitation self;
    (void)context, (void)key;
    return view_unpack(view, &host_invitation_schema, value, arena, &self)
               ? schema_to_json(&host_invitation_schema, &self)
               : NULL;
}

enum error_code view_host_invitations(struct view *self, const struct page *page, struct json_t **out,
                                      struct error *error)
{
    const struct store_key all = invitation_key("");
    return view_page(self, &all, page, invitation_item, NULL, out, error);
}

/* --- ending --- */

struct sweep {
    struct apply *apply;
    uint64_t until_ms;
    char (*ended)[NAME_BYTES_MAX + 1]; /* ids */
    uint32_t ended_count, kept_count;
};

static bool sweep_visit(void *context, struct span key, struct span value)
{
    struct sweep *sweep = context;
    struct host_invitation one;
    struct apply_part part;
    apply_part_begin(sweep->apply, &part);
    const bool is_read =
        reader_unpack(apply_reader(sweep->apply), &host_invitation_schema, value, sweep->apply->arena, &one);
    (void)key;
    if (is_read && one.expires_ms <= sweep->until_ms)
        (void)text_print(sweep->ended[sweep->ended_count++], sizeof *sweep->ended, "%s",
                         one.terms.invitation);
    else
        sweep->kept_count++;
    apply_part_end(sweep->apply, &part);
    return is_read && sweep->ended_count < HOST_INVITATIONS_MAX;
}

/** Deletes the invitations that expire by that time. @return how many are left */
static uint32_t sweep_invitations(struct apply *apply, uint64_t until_ms)
{
    const struct store_key all = invitation_key("");
    struct sweep sweep = {.apply = apply,
                          .until_ms = until_ms,
                          .ended = arena_new(apply->arena, HOST_INVITATIONS_MAX * sizeof *sweep.ended)};
    reader_scan(apply_reader(apply), &all, false, sweep_visit, &sweep);
    for (uint32_t i = 0; i < sweep.ended_count; i++)
        delete_invitation(apply, sweep.ended[i]);
    return sweep.kept_count;
}

void host_invitations_end(struct apply *apply)
{
    (void)sweep_invitations(apply, UINT64_MAX);
}

struct invitation_revoke {
    const char *invitation_id, *reason;
};
static const struct field revoke_fields[] = {
    ROW(invitation_revoke, invitation_id, FIELD_NAME, .required = true),
    ROW(invitation_revoke, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema revoke_schema =
    SCHEMA("invitation.revoke", struct invitation_revoke, revoke_fields);

static const struct field revoked_fields[] = {
    SHAPE_TEXT("invitation_id"), SHAPE_COUNT("joined", .help = "hosts that used it; they keep their tokens")};
static const struct schema revoked_shape = SHAPE("invitation revoked", revoked_fields);

static void revoke_invitation(struct apply *apply, const void *data)
{
    const struct invitation_revoke *body = data;
    const struct store_key key = invitation_key(body->invitation_id);
    struct host_invitation self;
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_INVITATION_REVOKED, "revoke", "invitation",
                  body->invitation_id, body->reason);
    if (!apply_named(apply, "revoking an invitation"))
        return;
    if (!reader_get_record(apply_reader(apply), &key, &host_invitation_schema, apply->arena, &self)) {
        apply_refuse(apply, RESULT_CREDENTIAL_NOT_FOUND,
                     "no invitation has the id \"%s\"; see autonomy fleet invitations list",
                     body->invitation_id);
        return;
    }
    delete_invitation(apply, body->invitation_id);
    apply_record_attempt(apply, NULL, 0);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_text(answer, "invitation_id", body->invitation_id);
    value_u64(answer, "joined", self.joined);
}

const struct command_type invitation_revoke_command = {
    .number = 173,
    .name = "invitation.revoke",
    .schema = &revoke_schema,
    .handler = revoke_invitation,
    .answer = &revoked_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_TERMINAL,
    .governs_access = true,
};

/* --- announcing the expiry, as for a token --- */

#define ONE_ARENA_BYTES (64u * 1024u)

/** The invitation that the next tick has to deal with. */
struct next_notice {
    struct reader reader;
    uint64_t now_ms, due_ms; /* by the wall clock; 0: none is to come */
    char id[NAME_BYTES_MAX + 1];
};

/** @return when it has to be announced, or to lose its mark because the clock was set back; 0: never */
static uint64_t find_due_ms(const struct next_notice *next, const struct host_invitation *self)
{
    if (self->expires_ms - self->added_ms <= CREDENTIAL_NOTICE_MS || self->expires_ms <= next->now_ms ||
        is_used_up(self))
        return 0;
    const struct store_key announced = announced_key(self->terms.invitation);
    const uint64_t notice_ms = self->expires_ms - CREDENTIAL_NOTICE_MS;
    if (!reader_has(next->reader, &announced))
        return notice_ms;
    return next->now_ms < notice_ms ? next->now_ms : 0;
}

static bool next_notice_visit(void *context, struct span key, struct span value)
{
    struct next_notice *next = context;
    struct host_invitation one;
    (void)key;
    SCOPED_ARENA(arena, ONE_ARENA_BYTES);
    const bool is_read = reader_unpack(next->reader, &host_invitation_schema, value, &arena, &one);
    const uint64_t due_ms = is_read ? find_due_ms(next, &one) : 0;
    if (due_ms != 0 && (next->due_ms == 0 || due_ms < next->due_ms)) {
        next->due_ms = due_ms;
        (void)text_print(next->id, sizeof next->id, "%s", one.terms.invitation);
    }
    return is_read;
}

static struct next_notice find_next_notice(struct reader reader, uint64_t now_ms)
{
    const struct store_key all = invitation_key("");
    struct next_notice next = {.reader = reader, .now_ms = now_ms};
    if (reader_meta(reader)->level >= LEVEL_8)
        reader_scan(reader, &all, false, next_notice_visit, &next);
    return next;
}

void host_invitations_tick(struct apply *apply)
{
    const struct reader reader = apply_reader(apply);
    const struct next_notice next = find_next_notice(reader, apply_wall_ms(apply));
    const struct store_key key = invitation_key(next.id), announced = announced_key(next.id);
    struct host_invitation self;
    char end[TIME_TEXT_BYTES];
    if (next.due_ms == 0 || next.due_ms > next.now_ms ||
        !reader_get_record(reader, &key, &host_invitation_schema, apply->arena, &self))
        return;
    if (reader_has(reader, &announced)) {
        store_delete(apply->store, &announced);
        return;
    }
    store_put(apply->store, &announced, span_of(NULL, 0));
    time_format(self.expires_ms, end);
    struct field_pair fields[] = {{"expires_at", end}, {"names", self.names}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_AUTH,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_AUTH_INVITATION_ENDING,
                                               .action = "tell",
                                               .resource_type = "invitation",
                                               .resource = self.terms.invitation,
                                               .fields = fields,
                                               .field_count = 2});
}

uint64_t host_invitations_next_deadline_ms(struct view *view)
{
    const struct reader reader = view_reader(view);
    const struct store_meta *meta = reader_meta(reader);
    const struct next_notice next = find_next_notice(reader, store_wall_ms(meta, meta->time_ms));
    return next.due_ms != 0 && next.due_ms <= next.now_ms ? FSM_DEADLINE_SWEEP
                                                          : store_time_ms(meta, next.due_ms);
}

/* --- inviting --- */

struct invitation_add {
    struct span digest;
    const char *names, *reason;
    struct host_terms terms;
    uint64_t hosts_max, valid_s;
};
static const struct field add_fields[] = {
    DIGEST_ROW(invitation_add, digest, .help = "SHA-256 of the invitation's secret, as hex"),
    ROW(invitation_add, valid_s, FIELD_U64, .required = true, .min = 60, .max = 10 * YEAR_S,
        .help = "for how many seconds from now"),
    TERMS_ROWS(invitation_add),
};
static const struct schema add_schema = SCHEMA("invitation.add", struct invitation_add, add_fields);

static const struct field added_fields[] = {SHAPE_TIME("expires_at"), SHAPE_TEXT("invitation_id")};
static const struct schema added_shape = SHAPE("invitation added", added_fields);

static bool check_terms(struct apply *apply, const struct invitation_add *body)
{
    char *example = arena_printf(apply->arena, "%s", body->names), *last = example + strlen(example) - 1;
    if (*last == '*')
        *last = '1';
    if (!name_valid(example)) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "names",
                          "names: \"%s\" must be a host's name, or its beginning and *, such as web-*",
                          body->names);
        return false;
    }
    for (size_t i = 0; i < body->terms.label_count; i++)
        if (strlen(body->terms.labels[i].key) > LABEL_BYTES ||
            strlen(body->terms.labels[i].value) > LABEL_BYTES) {
            apply_refuse_with(apply, RESULT_INVALID, "path", "labels",
                              "labels: a key or a value has at most %u bytes", LABEL_BYTES);
            return false;
        }
    return true;
}

/** Expired invitations go only when their room is needed: they are good again if a wrong clock is corrected. */
static bool make_room(struct apply *apply, const char *id)
{
    const struct store_key key = invitation_key(id);
    if (reader_has(apply_reader(apply), &key))
        apply_refuse(apply, RESULT_INVALID, "an invitation with this id is on record already");
    else if (sweep_invitations(apply, 0) >= HOST_INVITATIONS_MAX &&
             sweep_invitations(apply, apply_wall_ms(apply)) >= HOST_INVITATIONS_MAX)
        apply_refuse(
            apply, RESULT_TOO_MANY,
            "%u invitations for hosts are valid, which is the limit: autonomy fleet invitations revoke",
            HOST_INVITATIONS_MAX);
    return !apply_refused(apply);
}

static void add_invitation(struct apply *apply, const void *data)
{
    const struct invitation_add *body = data;
    const char *id = id_of(apply->arena, body->digest);
    char end[TIME_TEXT_BYTES];
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_INVITATION_ADDED, "add", "invitation", id, body->reason);
    if (!apply_named(apply, "inviting hosts") || !check_terms(apply, body) || !make_room(apply, id))
        return;
    struct host_invitation self = {.digest = body->digest,
                                   .names = body->names,
                                   .terms = body->terms,
                                   .hosts_max = body->hosts_max,
                                   .added_ms = apply_wall_ms(apply),
                                   .expires_ms = apply_wall_ms(apply) + body->valid_s * 1000,
                                   .added_by = apply->principal,
                                   .added_with = text_given(apply->credential) ? apply->credential : NULL,
                                   .reason = body->reason};
    self.terms.invitation = id;
    write_invitation(apply, &self);
    time_format(self.expires_ms, end);
    struct field_pair fields[] = {{"expires_at", end}, {"names", self.names}};
    apply_record_attempt(apply, fields, 2);
    struct bytes *answer = apply_created(apply);
    value_map(answer, 2);
    value_time(answer, "expires_at", self.expires_ms);
    value_text(answer, "invitation_id", id);
}

const struct command_type invitation_add_command = {
    .number = 172,
    .name = "invitation.add",
    .schema = &add_schema,
    .handler = add_invitation,
    .answer = &added_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_REVERSIBLE,
    .governs_access = true,
};

/* --- joining --- */

struct joining {
    struct reader reader;
    struct arena *arena;
    const struct host_join *join;
    /* judge_join() sets the rest: */
    const char *principal, *why;
    uint64_t wall_ms;
    struct host_invitation invitation; /* of JOIN_REPEATED, only the terms */
};

/** @return NULL: the invitation admits this host */
static const char *find_refusal(struct joining *self)
{
    const struct host_invitation *invitation = &self->invitation;
    char end[TIME_TEXT_BYTES];
    if (!read_invitation(self->reader, self->arena, self->join->invitation, &self->invitation))
        return "this invitation is unknown here, or was revoked" ANOTHER;
    time_format(invitation->expires_ms, end);
    if (self->wall_ms >= invitation->expires_ms)
        return arena_printf(self->arena, "this invitation expired at %s" ANOTHER, end);
    if (is_used_up(invitation))
        return "this invitation is used up" ANOTHER;
    if (!pattern_matches(invitation->names, strlen(invitation->names), self->join->host_id))
        return arena_printf(self->arena,
                            "this invitation is for hosts named %s, not for %s; choose a name with --name",
                            invitation->names, self->join->host_id);
    if (rights_of(self->reader, self->arena, self->principal, NULL).assigned & ~ROLE_BIT(ROLE_AGENT))
        return arena_printf(
            self->arena,
            "%s is blocked, or has a role that an invitation can't give; choose another name with --name",
            self->principal);
    if (credential_by_id(self->reader, self->arena, id_of(self->arena, self->join->token)) != NULL)
        return "a token with this id is on record already";
    return NULL;
}

/** Of a host that isn't in the fleet. One that may be forgotten gives way, once it has had the time to report. */
static bool holds_name(const struct joining *self, const struct credential *token)
{
    return credential_is_good(self->reader, token) &&
           (token->terms.forget_after_ms == 0 ||
            self->wall_ms < token->added_ms + token->terms.forget_after_ms);
}

/** A restore replays joins, but not the leaving of hosts. So it can find a record that was gone by then. */
static bool has_left(const struct host *host, const struct host_join *join)
{
    return host->enrolled_ms < join->free_ms && host->returned_ms < join->free_ms;
}

/** @return NULL: the name is free */
static const char *find_namesake(const struct joining *self)
{
    const char *name = self->join->host_id;
    struct host host;
    if (host_read(self->reader, name, self->arena, &host) && !has_left(&host, self->join))
        return arena_printf(self->arena,
                            "the fleet has a host %s already. Choose another name with --name, or if that "
                            "machine is gone: autonomy fleet remove %s --revoke --reason REASON",
                            name, name);
    for (const struct credential_found *found = credentials_of(self->reader, self->arena, self->principal);
         found; found = found->next)
        if (holds_name(self, &found->credential))
            return arena_printf(self->arena,
                                "another machine has a token for %s. Choose another name with --name, or if "
                                "that machine is gone: autonomy access token revoke %s",
                                name, self->principal);
    return NULL;
}

static enum join_verdict judge_join(struct joining *self)
{
    const struct store_meta *meta = reader_meta(self->reader);
    struct credential known;
    self->wall_ms = store_wall_ms(meta, meta->time_ms);
    self->principal = arena_printf(self->arena, PRINCIPAL_HOST "%s", self->join->host_id);
    if (credential_find(self->reader, self->arena, self->join->token, &known, &self->why) &&
        known.terms.invitation != NULL && strcmp(known.principal, self->principal) == 0) {
        self->invitation.terms = known.terms;
        return JOIN_REPEATED;
    }
    self->why = find_refusal(self);
    if (self->why != NULL)
        return JOIN_REFUSED;
    self->why = find_namesake(self);
    return self->why != NULL ? JOIN_NAME_TAKEN : JOIN_NEW;
}

enum join_verdict host_join_judge(struct reader reader, struct arena *arena, const struct host_join *join,
                                  const char **why)
{
    struct joining joining = {.reader = reader, .arena = arena, .join = join};
    const enum join_verdict verdict = judge_join(&joining);
    *why = joining.why;
    return verdict;
}

/** The name's earlier tokens end, so a forgotten machine can't come back as a twin. */
static void admit_host(struct apply *apply, struct joining *self)
{
    struct host_invitation *invitation = &self->invitation;
    const struct credential token = {.principal = self->principal,
                                     .kind = CREDENTIAL_TOKEN,
                                     .added_ms = self->wall_ms,
                                     .expires_ms = self->wall_ms + TOKEN_LIFE_MS,
                                     .added_by = invitation->added_by,
                                     .added_with = invitation->added_with,
                                     .reason = "invited",
                                     .terms = invitation->terms};
    for (const struct credential_found *old = credentials_of(self->reader, self->arena, self->principal); old;
         old = old->next)
        credential_delete(apply, old);
    if (!credential_put(apply, self->join->token.data, &token))
        return;
    host_await_first_report(apply, self->join->host_id);
    invitation->joined++;
    write_invitation(apply, invitation);
    struct field_pair fields[] = {{"credential_id", id_of(self->arena, self->join->token)},
                                  {"invitation_id", invitation->terms.invitation},
                                  {"invited_by", invitation->added_by}};
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_HOST_JOINED, "join", "host", self->join->host_id, NULL);
    apply_record_attempt(apply, fields, 3);
}

static const struct field joined_fields[] = {SHAPE_TEXT("invitation_id"),
                                             SHAPE_ANY("labels", .help = "the host's"), SHAPE_COUNT("index"),
                                             SHAPE_COUNT("audit_seq", OR_LEFT_OUT)};
const struct schema host_joined_shape = SHAPE("host joined", joined_fields);

static void answer_terms(struct bytes *answer, const struct host_terms *terms)
{
    SCOPED_BYTES(labels, 0);
    value_map(&labels, (uint32_t)terms->label_count);
    for (size_t i = 0; i < terms->label_count; i++)
        value_text(&labels, terms->labels[i].key, terms->labels[i].value);
    value_map(answer, 2);
    value_text(answer, "invitation_id", terms->invitation);
    value_packed(answer, "labels", bytes_span(&labels));
}

static void join_host(struct apply *apply, const void *data)
{
    struct joining joining = {.reader = apply_reader(apply), .arena = apply->arena, .join = data};
    credentials_prepare(apply);
    const enum join_verdict verdict = judge_join(&joining);
    if (verdict == JOIN_NEW)
        admit_host(apply, &joining);
    else if (verdict != JOIN_REPEATED)
        apply_refuse(apply, RESULT_FORBIDDEN, "%s", joining.why);
    if (!apply_refused(apply))
        answer_terms(apply_answer(apply), &joining.invitation.terms);
}

static const struct field join_fields[] = {
    DIGEST_ROW(host_join, invitation, .help = "SHA-256 of its secret"),
    DIGEST_ROW(host_join, token, .help = "SHA-256 of the host's"),
    ROW(host_join, host_id, FIELD_NAME, .required = true),
    ROW(host_join, free_ms, FIELD_U64),
};
static const struct schema join_schema = SCHEMA("host.join", struct host_join, join_fields);

const struct command_type host_join_command = {
    .number = 174,
    .name = "host.join",
    .schema = &join_schema,
    .handler = join_host,
    .permission = PERMISSION_SYSTEM,
    .by_node = true,
    .governs_access = true,
};
