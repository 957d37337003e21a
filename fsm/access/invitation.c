#include "fsm/access/invitation.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/access/invitation_hosts.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"

/* Fuzzed by: route */

#define ANOTHER       "; make a new one on any node: autonomyd invite"
#define UNTIL_S_MAX   253402300799ull /* the end of the year 9999 */
#define USE_KEY_BYTES (1u + 2u * DIGEST_BYTES)

/* --- terms: INVITER+SERIES+NODES+NONCE --- */

void invitation_terms_write(const struct invitation_terms *terms, uint32_t nonce,
                            char out[AUTHORITY_PERMIT_BYTES])
{
    snprintf(out, AUTHORITY_PERMIT_BYTES, "%s+%" PRIu64 "+%" PRIu64 "+%08" PRIx32, terms->inviter,
             terms->series, terms->nodes_max, nonce);
}

/** The text up to the next `separator`, which `rest` is moved past. */
static const char *take_part(const char **rest, const char *separator, struct arena *arena)
{
    const size_t length = strcspn(*rest, separator);
    const char *part = arena_text(arena, *rest, length);
    *rest += length + ((*rest)[length] != '\0');
    return part;
}

static uint64_t take_number(const char **rest, const char *separator, uint64_t absent, struct arena *arena)
{
    uint64_t number;
    return parse_u64(take_part(rest, separator, arena), INT64_MAX, &number) ? number : absent;
}

struct invitation_terms invitation_terms_read(const char *invitation, const char *holder, struct arena *arena)
{
    struct invitation_terms terms = {.inviter = take_part(&holder, "+", arena)};
    terms.series = take_number(&holder, "+", 0, arena);
    terms.nodes_max = take_number(&holder, "+", NODES_MAX, arena);
    (void)take_part(&invitation, "-", arena); /* its purpose */
    terms.until_s = take_number(&invitation, "-", 0, arena);
    return terms;
}

/* --- records --- */

struct series { /* key 'I' */
    uint64_t number;
};
static const struct field series_fields[] = {ROW(series, number, FIELD_U64)};
static const struct schema series_schema = SCHEMA("invitation series", struct series, series_fields);

struct used { /* key 'I' digest key */
    const char *node;
    uint64_t used_ms, until_s; /* by the wall clock */
};
static const struct field used_fields[] = {
    ROW(used, node, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(used, used_ms, FIELD_TIME),
    ROW(used, until_s, FIELD_U64),
};
static const struct schema used_schema = SCHEMA("invitation used", struct used, used_fields);

static struct store_key series_key(void)
{
    return store_key1('I', span_of(NULL, 0));
}

static struct store_key use_key(const struct invitation_use *use)
{
    struct store_key key = store_key1('I', use->digest);
    store_key_append(&key, use->key);
    return key;
}

uint64_t invitation_series(struct reader reader)
{
    const struct store_key key = series_key();
    struct series series = {0};
    SCOPED_ARENA(arena, 4096);
    const bool found = reader_get_record(reader, &key, &series_schema, &arena, &series);
    return found ? series.number : 0;
}

struct uses {
    struct reader reader;
    struct arena *arena;
    struct listed_use {
        struct listed_use *next;
        struct store_key key;
        struct used used;
    } *first;
    uint32_t count;
};

static bool list_use(void *context, struct span key, struct span value)
{
    struct uses *uses = context;
    if (key.bytes != USE_KEY_BYTES) /* the series, or an invitation for hosts */
        return true;
    struct listed_use *one = arena_new(uses->arena, sizeof *one);
    if (!reader_unpack(uses->reader, &used_schema, value, uses->arena, &one->used))
        return false;
    store_key_append(&one->key, key);
    one->next = uses->first;
    uses->first = one;
    uses->count++;
    return true;
}

/** @param digest  of one invitation; empty: of all */
static struct uses find_uses(struct reader reader, struct span digest, struct arena *arena)
{
    const struct store_key prefix = store_key1('I', digest);
    struct uses uses = {.reader = reader, .arena = arena};
    reader_scan(reader, &prefix, false, list_use, &uses);
    return uses;
}

/* --- using one --- */

const char *invitation_spent(struct reader reader, const struct invitation_use *use, struct arena *arena)
{
    const struct store_key own = use_key(use);
    if (use->terms.series < invitation_series(reader))
        return "this invitation was ended (autonomyd invite --end-all)" ANOTHER;
    const struct uses uses = find_uses(reader, use->digest, arena);
    if (uses.count < use->terms.nodes_max || reader_has(reader, &own))
        return NULL;
    const char *users = "";
    for (const struct listed_use *one = uses.first; one; one = one->next) {
        char when[TIME_TEXT_BYTES];
        time_format(one->used.used_ms, when);
        users = arena_printf(arena, "%s%s%s at %s", users, users[0] ? ", " : "", one->used.node, when);
    }
    return arena_printf(arena, "this invitation is used up (by %s)" ANOTHER, users);
}

static const struct field use_fields[] = {
    ROW(invitation_use, digest, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(invitation_use, key, FIELD_BLOB, .required = true, .min = DIGEST_BYTES, .max = DIGEST_BYTES),
    ROW(invitation_use, node, FIELD_TEXT, .required = true, .min = 1, .max = PRINCIPAL_BYTES_MAX),
    ROW_AS(invitation_use, terms.inviter, "inviter", FIELD_NAME, .required = true),
    ROW_AS(invitation_use, terms.series, "series", FIELD_U64),
    ROW_AS(invitation_use, terms.nodes_max, "nodes_max", FIELD_U64, .required = true, .min = 1,
           .max = NODES_MAX),
    ROW_AS(invitation_use, terms.until_s, "until_s", FIELD_U64, .required = true, .max = UNTIL_S_MAX),
};
static const struct schema use_schema = SCHEMA("invitation.use", struct invitation_use, use_fields);

static bool has_expired(const struct apply *apply, uint64_t until_s)
{
    return apply_wall_ms(apply) / 1000 >= until_s;
}

/** Only when it is needed: a clock that is set back would make a forgotten invitation good again. */
static bool make_room(struct apply *apply)
{
    const struct uses uses = find_uses(apply_reader(apply), span_of(NULL, 0), apply->arena);
    uint32_t left = uses.count;
    for (const struct listed_use *one = uses.first; one && uses.count >= INVITATION_USES_MAX; one = one->next)
        if (has_expired(apply, one->used.until_s)) {
            store_delete(apply->store, &one->key);
            left--;
        }
    return left < INVITATION_USES_MAX;
}

/** @return NULL: it is good */
static const char *judge_use(struct apply *apply, const struct invitation_use *use)
{
    if (has_expired(apply, use->terms.until_s)) /* whatever the clock of the node that was asked shows */
        return "this invitation has expired" ANOTHER;
    if (use->terms.series > invitation_series(apply_reader(apply)))
        return "this invitation was made before the cluster was restored" ANOTHER;
    return invitation_spent(apply_reader(apply), use, apply->arena);
}

static void use_invitation(struct apply *apply, const void *data)
{
    const struct invitation_use *use = data;
    const struct store_key key = use_key(use);
    const char *against = judge_use(apply, use);
    if (against) {
        apply_refuse(apply, RESULT_FORBIDDEN, "%s", against);
        return;
    }
    if (!reader_has(apply_reader(apply), &key)) { /* else the same node asks again */
        if (!make_room(apply)) {
            apply_refuse(apply, RESULT_TOO_MANY,
                         "%u uses of invitations that haven't expired are on record, which is all there is "
                         "room for: autonomyd invite --end-all, then make a new one",
                         INVITATION_USES_MAX);
            return;
        }
        const struct used used = {
            .node = use->node, .used_ms = apply_wall_ms(apply), .until_s = use->terms.until_s};
        struct field_pair fields[] = {{"invited_by", use->terms.inviter}};
        store_put_record(apply->store, &key, &used_schema, &used);
        apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_INVITATION_USED, "use", "node", use->node, NULL);
        apply_record_attempt(apply, fields, 1);
    }
    value_map(apply_answer(apply), 0);
}

const struct command_type invitation_use_command = {
    .number = 170,
    .name = "invitation.use",
    .schema = &use_schema,
    .handler = use_invitation,
    .permission = PERMISSION_SYSTEM,
    .by_node = true,
    .governs_access = true,
};

/* --- ending all --- */

struct invitation_end {
    const char *reason;
};
static const struct field end_fields[] = {ROW(invitation_end, reason, FIELD_TEXT, .max = REASON_BYTES_MAX)};
static const struct schema end_schema = SCHEMA("invitation.end_all", struct invitation_end, end_fields);

static const struct field ended_fields[] = {SHAPE_SERIES};
static const struct schema invitations_ended_shape = SHAPE("invitations ended", ended_fields);

static void end_invitations(struct apply *apply, const void *data)
{
    const struct invitation_end *body = data;
    const struct store_key key = series_key();
    apply_attempt(apply, AUDIT_AUTH, EVENT_AUTH_INVITATIONS_ENDED, "end", "invitation", "all", body->reason);
    if (!apply_named(apply, "ending invitations"))
        return;
    /* Not a count: after a restore, that would come to a number again that invitations carry already. */
    const uint64_t now_s = apply_wall_ms(apply) / 1000, next = invitation_series(apply_reader(apply)) + 1;
    const struct series series = {.number = now_s > next ? now_s : next};
    const struct uses uses = find_uses(apply_reader(apply), span_of(NULL, 0), apply->arena);
    for (const struct listed_use *one = uses.first; one; one = one->next)
        store_delete(apply->store, &one->key);
    host_invitations_end(apply);
    store_put_record(apply->store, &key, &series_schema, &series);
    apply_record_attempt(apply, NULL, 0);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_u64(answer, "series", series.number);
}

const struct command_type invitation_end_all_command = {
    .number = 171,
    .name = "invitation.end_all",
    .schema = &end_schema,
    .handler = end_invitations,
    .answer = &invitations_ended_shape,
    .permission = PERMISSION_ROLES,
    .safety = COMMAND_TERMINAL,
    .governs_access = true,
};
