/* The relays of hosts: what they say of files that they couldn't deliver, and what somebody orders about those.
 *
 * An order stands in the host's record until the host says what became of it. It carries the index and the time of its
 * entry, by which the host knows whether it has done it already. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/rollout/record/plan.h"

#define SEGMENT_DIGITS_MIN 8u
#define SEGMENT_DIGITS_MAX 64u
#define STREAM             "stream="
#define MANY "all" /* in an order, in the place of an id: an agent that knows no such order refuses it */
#define WHY_BYTES_MAX 400u

static const struct field letter_fields[] = {
    ROW(host_letter, segment_id, FIELD_NAME, .required = true),
    ROW(host_letter, peer_id, FIELD_NAME, .required = true),
    ROW(host_letter, stream, FIELD_NAME),
    ROW(host_letter, attempts, FIELD_U64),
    ROW(host_letter, why, FIELD_TEXT, .max = WHY_BYTES_MAX),
};
static const struct schema letter_schema = SCHEMA("host dead letter", struct host_letter, letter_fields);

static const struct field end_fields[] = {
    ROW(host_order_end, order_id, FIELD_TEXT, .required = true, .max = HOST_OFFER_BYTES),
    ROW(host_order_end, failed, FIELD_BOOL),
    ROW(host_order_end, detail, FIELD_TEXT, .max = WHY_BYTES_MAX),
};
static const struct schema end_schema = SCHEMA("host order end", struct host_order_end, end_fields);

static const struct field peer_fields[] = {
    ROW(host_peer, peer_id, FIELD_NAME, .required = true),
    ROW(host_peer, stalled, FIELD_BOOL,
        .help = "files wait for it, and it has taken nothing for relay.alert_seconds"),
    ROW(host_peer, denied, FIELD_BOOL, .help = "it doesn't take the host's token, password or key"),
    ROW(host_peer, files, FIELD_U64, .help = "that wait for it"),
    ROW(host_peer, bytes, FIELD_U64),
    ROW_AS(host_peer, oldest_ms, "oldest_at", FIELD_TIME, .help = "since when the oldest waits"),
    ROW(host_peer, bytes_per_second, FIELD_U64),
    ROW(host_peer, seconds_left, FIELD_U64, .help = "at that rate; 0: nothing moves"),
    ROW(host_peer, why, FIELD_TEXT, .max = WHY_BYTES_MAX, .help = "nothing moves"),
};
const struct schema host_peer_schema = SCHEMA("host relay peer", struct host_peer, peer_fields);

static const struct field relay_fields[] = {
    ROW(host_relay, deadletters, FIELD_U64, .help = "files that it couldn't deliver"),
    ROW(host_relay, suspended, FIELD_BOOL, .help = "an operator has stopped it"),
    ROW(host_relay, behind, FIELD_BOOL,
        .help = "files wait for a peer, and it has taken nothing for ten minutes"),
    ROW(host_relay, letters, FIELD_LIST, .count_offset = offsetof(struct host_relay, letter_count),
        .schema = &letter_schema, .max = HOST_LETTERS_MAX, .help = "the first of these files"),
    ROW(host_relay, ends, FIELD_LIST, .count_offset = offsetof(struct host_relay, end_count),
        .schema = &end_schema, .max = HOST_RELAY_ORDERS_MAX, .omit_empty = true,
        .help = "what became of the last orders"),
    ROW(host_relay, peers, FIELD_LIST, .count_offset = offsetof(struct host_relay, peer_count),
        .schema = &host_peer_schema, .max = HOST_PEERS_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "for which files have waited for a minute, or which don't let the host in"),
    ROW(host_relay, inbox_low, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "little room is left for files of other hosts"),
    ROW_AS(host_relay, figures_ms, "figures_at", FIELD_TIME, .omit_empty = true, .level = ADDED_LATER,
           .help = "when these two were taken"),
};
const struct schema host_relay_schema = SCHEMA("host relay", struct host_relay, relay_fields);

#define TEXT(member, ...) ROW(host_relay_order, member, FIELD_TEXT, __VA_ARGS__)
static const struct field order_fields[] = {
    TEXT(order_id, .required = true, .max = HOST_OFFER_BYTES),
    ROW(host_relay_order, segment_id, FIELD_NAME, .required = true),
    ROW(host_relay_order, peer_id, FIELD_NAME, .required = true),
    ROW(host_relay_order, strategy, FIELD_NAME, .required = true),
    TEXT(resource, .max = 2 * NAME_BYTES_MAX + 1),
    TEXT(principal, .max = PRINCIPAL_BYTES_MAX),
    TEXT(reason, .max = REASON_BYTES_MAX),
};
const struct schema host_relay_order_schema =
    SCHEMA("host relay order", struct host_relay_order, order_fields);

/* --- what a host says --- */

bool host_relay_same(const struct host_relay *a, const struct host_relay *b)
{
    struct host_relay left = *a, right = *b;
    left.end_count = right.end_count = 0;
    SCOPED_BYTES(one, 0);
    SCOPED_BYTES(other, 0);
    schema_pack(&host_relay_schema, &left, &one);
    schema_pack(&host_relay_schema, &right, &other);
    const bool same = span_equal(bytes_span(&one), bytes_span(&other));
    return same;
}

const struct host_order_end *host_order_end_of(const struct host_relay *told,
                                               const struct host_relay_order *order)
{
    for (size_t i = 0; i < told->end_count; i++)
        if (strcmp(told->ends[i].order_id, order->order_id) == 0)
            return &told->ends[i];
    return NULL;
}

bool host_relay_has_ended(const struct host *host, const struct host_relay *told)
{
    for (size_t i = 0; i < host->relay_order_count; i++)
        if (host_order_end_of(told, &host->relay_orders[i]) != NULL)
            return true;
    return false;
}

static void record_end(struct apply *apply, const struct host_relay_order *order,
                       const struct host_order_end *end)
{
    struct field_pair fields[] = {
        {"kind", "KindRelayDeadletter"},
        {"order_id", order->order_id},
        {"requested_by", order->principal},
        {"safety_class", strcmp(order->strategy, "purge") == 0 ? "terminal" : "idempotent"},
        {"strategy", order->strategy},
        {"detail", end->detail}};
    const size_t count = sizeof fields / sizeof fields[0];
    const struct audit_record record = {.category = AUDIT_ROLLBACK,
                                        .outcome = end->failed ? AUDIT_FAILURE : AUDIT_SUCCESS,
                                        .event_name = EVENT_ROLLBACK_EXECUTED,
                                        .action = "execute",
                                        .reason = order->reason,
                                        .resource_type = "relay_deadletter",
                                        .resource = order->resource,
                                        .fields = fields,
                                        .field_count = end->detail == NULL ? count - 1 : count};
    apply_record(apply, &record);
}

void host_relay_drop(struct apply *apply, const struct host *host)
{
    const struct host_order_end end = {.failed = true, .detail = "the host was removed from the fleet"};
    for (size_t i = 0; i < host->relay_order_count; i++)
        record_end(apply, &host->relay_orders[i], &end);
}

static void note_trouble(struct host_relay_troubles *troubles, const char *host_id, const char *peer_id,
                         const char *what)
{
    if (troubles->count == 0)
        snprintf(troubles->host_id, sizeof troubles->host_id, "%s", host_id);
    if (troubles->count++ < HOST_TROUBLES_NAMED_MAX)
        text_print(troubles->named[troubles->count - 1], sizeof troubles->named[0], "%s: %s %s", host_id,
                   peer_id, what);
}

static const struct host_peer *find_peer(const struct host_relay *relay, const char *peer_id)
{
    static const struct host_peer well = {0};
    for (size_t i = 0; i < relay->peer_count; i++)
        if (strcmp(relay->peers[i].peer_id, peer_id) == 0)
            return &relay->peers[i];
    return &well;
}

static void note_troubles(const struct host *host, const struct host_relay *told,
                          struct host_relay_troubles *troubles)
{
    if (told->inbox_low && !host->relay.inbox_low)
        note_trouble(troubles, host->host_id, "its inbox", "is nearly full");
    for (size_t i = 0; i < told->peer_count; i++) {
        const struct host_peer *now = &told->peers[i], *before = find_peer(&host->relay, now->peer_id);
        if (now->denied && !before->denied)
            note_trouble(troubles, host->host_id, now->peer_id, "doesn't let it in");
        else if (now->stalled && !before->stalled)
            note_trouble(troubles, host->host_id, now->peer_id, "takes nothing");
    }
}

void host_relay_record_troubles(struct apply *apply, const struct host_relay_troubles *troubles)
{
    const char *text = "";
    if (troubles->count == 0)
        return;
    for (size_t i = 0; i < troubles->count && i < HOST_TROUBLES_NAMED_MAX; i++)
        text = arena_printf(apply->arena, "%s%s%s", text, i == 0 ? "" : "; ", troubles->named[i]);
    if (troubles->count > HOST_TROUBLES_NAMED_MAX)
        text = arena_printf(apply->arena, "%s; and %" PRIu64 " more", text,
                            troubles->count - HOST_TROUBLES_NAMED_MAX);
    struct field_pair fields[] = {{"troubles", text}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_RELAY,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_RELAY_TROUBLE_DETECTED,
                                               .action = "detect",
                                               .resource_type = "host",
                                               .resource = troubles->host_id,
                                               .fields = fields,
                                               .field_count = 1});
}

void host_relay_take(struct apply *apply, struct host *host, const struct host_relay *told,
                     struct host_relay_troubles *troubles)
{
    size_t kept = 0;
    note_troubles(host, told, troubles);
    for (size_t i = 0; i < host->relay_order_count; i++) {
        const struct host_order_end *end = host_order_end_of(told, &host->relay_orders[i]);
        if (end == NULL)
            host->relay_orders[kept++] = host->relay_orders[i];
        else
            record_end(apply, &host->relay_orders[i], end);
    }
    host->relay_order_count = kept;
    host->relay = *told;
    host->relay.ends = NULL;
    host->relay.end_count = 0;
}

/* --- what is ordered --- */

bool host_relay_parse(const char *resource, struct arena *arena, struct host_relay_target *out)
{
    const char *first = resource == NULL ? NULL : strchr(resource, '/');
    if (first == NULL)
        return false;
    const size_t length = strcspn(first + 1, "/");
    const char *which = arena_text(arena, first + 1, length), *second = first + 1 + length;
    *out = (struct host_relay_target){.host_id = arena_text(arena, resource, (size_t)(first - resource)),
                                      .peer_id =
                                          *second ? arena_text(arena, second + 1, strlen(second + 1)) : NULL};
    if (!name_valid(out->host_id) || (out->peer_id != NULL && !name_valid(out->peer_id)))
        return false;
    if (strncmp(which, STREAM, strlen(STREAM)) == 0) {
        out->stream = which + strlen(STREAM);
        return name_valid(out->stream);
    }
    if (strcmp(which, MANY) == 0)
        return true;
    out->segment_id = which;
    return out->peer_id != NULL && length >= SEGMENT_DIGITS_MIN && length <= SEGMENT_DIGITS_MAX &&
           strspn(which, "0123456789abcdef") == length;
}

const struct host_letter *host_letter(const struct host *host, const struct host_relay_target *target)
{
    for (size_t i = 0; i < host->relay.letter_count; i++) {
        const struct host_letter *letter = &host->relay.letters[i];
        if ((target->peer_id == NULL || strcmp(letter->peer_id, target->peer_id) == 0) &&
            (target->stream == NULL || text_same(letter->stream, target->stream)) &&
            (target->segment_id == NULL ||
             strncmp(letter->segment_id, target->segment_id, strlen(target->segment_id)) == 0))
            return letter;
    }
    return NULL;
}

static void add_order(struct apply *apply, struct host *host, const struct host_relay_order *order)
{
    CHECK(host->relay_order_count < HOST_RELAY_ORDERS_MAX, "host %s has %zu orders", host->host_id,
          host->relay_order_count);
    struct host_relay_order *orders = arena_new(apply->arena, (host->relay_order_count + 1) * sizeof *orders);
    if (host->relay_order_count > 0)
        memcpy(orders, host->relay_orders, host->relay_order_count * sizeof *orders);
    orders[host->relay_order_count++] = *order;
    host->relay_orders = orders;
    host_write(apply, host);
}

bool host_relay_order(struct apply *apply, const char *resource, const char *strategy, const char *reason)
{
    struct host_relay_target target = {0};
    struct host host = {0};
    if (!host_relay_parse(resource, apply->arena, &target))
        apply_refuse_with(
            apply, RESULT_INVALID, "path", "resource",
            "resource: \"%s\" is not of the form HOST/SEGMENT_ID/PEER_ID, with at least %u digits of the "
            "segment's id, nor HOST/all[/PEER_ID] or HOST/stream=NAME[/PEER_ID]",
            resource == NULL ? "" : resource, SEGMENT_DIGITS_MIN);
    else if (target.segment_id == NULL && strcmp(strategy, "force") == 0)
        apply_refuse_with(apply, RESULT_INVALID, "path", "strategy",
                          "strategy: force takes one segment; only retry and purge take many");
    else if (!host_read(apply_reader(apply), target.host_id, apply->arena, &host))
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", target.host_id);
    else if (host.relay_order_count == HOST_RELAY_ORDERS_MAX)
        apply_refuse(apply, RESULT_TOO_MANY,
                     "host \"%s\" hasn't done %u orders yet, and takes no more; does its agent run?",
                     target.host_id, HOST_RELAY_ORDERS_MAX);
    if (apply_refused(apply))
        return false;
    const struct host_relay_order order = {
        .order_id = arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64, apply->index, apply->time_ms),
        .segment_id = target.segment_id == NULL ? MANY : target.segment_id,
        .peer_id = target.peer_id == NULL ? MANY : target.peer_id,
        .strategy = strategy,
        .resource = resource,
        .principal = apply->principal,
        .reason = reason};
    add_order(apply, &host, &order);
    struct field_pair fields[] = {{"order_id", order.order_id}, {"strategy", strategy}};
    const struct audit_record record = {.category = AUDIT_RELAY,
                                        .outcome = AUDIT_PENDING,
                                        .event_name = EVENT_RELAY_DEADLETTER_ORDERED,
                                        .action = strategy,
                                        .reason = reason,
                                        .resource_type = "relay_deadletter",
                                        .resource = resource,
                                        .fields = fields,
                                        .field_count = 2};
    apply_record(apply, &record);
    return true;
}
