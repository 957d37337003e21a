/* The relay's answers to an operator's questions and orders. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "agent/relay/outlook.h"
#include "agent/relay/relay_internal.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/schema/json_text.h"

#define LIST_MAX      LEDGER_BATCH_MAX
#define RECORD_MEMORY (LIST_MAX * 16u * 1024u)

static json_t *number(uint64_t value)
{
    return json_integer((json_int_t)value);
}

static json_t *time_json(uint64_t wall_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(wall_ms, text);
    return wall_ms > 0 ? json_string(text) : json_null();
}

static json_t *now_json(void)
{
    return time_json(clock_utc_ms());
}

/* --- how it does --- */

static json_t *queue_json(struct relay *self)
{
    uint64_t counts[RECORD_STATES], total = 0;
    json_t *queue = json_object();
    ledger_counts(self->ledger, counts);
    for (size_t i = 0; i < RECORD_DROPPED; i++) {
        json_put(queue, record_states[i], number(counts[i]));
        total += counts[i];
    }
    json_put(queue, "total", number(total));
    return queue;
}

static json_t *bandwidth_json(struct relay *self, bool all)
{
    struct throttle_view view;
    json_t *json = json_object();
    throttle_look(&self->throttle, &view);
    json_put(json, "unlimited", json_boolean(view.rate == 0));
    json_put(json, "bytes_per_second", number(view.rate == RELAY_PAUSED ? 0 : view.rate));
    if (view.rate == RELAY_PAUSED)
        json_put(json, "paused", json_true());
    json_put(json, "daily_quota_bytes", number(view.quota));
    if (!all)
        return json;
    json_put(json, "available_tokens", number(view.available));
    json_put(json, "daily_used_bytes", number(view.used));
    json_put(json, "daily_wasted_bytes", number(view.wasted));
    json_put(json, "throttle_count", number(view.throttled));
    json_put(json, "quota_drop_count", number(0)); /* what is over the quota waits */
    return json;
}

static json_t *peers_json(struct relay *self)
{
    json_t *peers = json_array();
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        struct outlook outlook;
        json_t *peer = json_object();
        outlook_of(self, i, &outlook);
        json_put(peer, "peer_id", json_string(self->settings->peers[i].name));
        json_put(peer, "url", json_string(self->settings->peers[i].url));
        json_put(peer, "reachable", json_boolean(outlook.reached));
        json_put(peer, "why", outlook.why[0] ? json_string(outlook.why) : json_null());
        json_put(peer, "files", number(outlook.files));
        json_put(peer, "bytes", number(outlook.bytes));
        json_put(peer, "oldest_at", time_json(outlook.oldest_ms));
        json_put(peer, "bytes_per_second", number(outlook.bytes_per_second));
        json_put(peer, "seconds_left",
                 outlook.seconds_left == OUTLOOK_UNKNOWN ? json_null() : number(outlook.seconds_left));
        json_put(peer, "stalled", json_boolean(outlook.stalled));
        json_put(peer, "denied", json_boolean(outlook.denied));
        json_put(peer, "deadletters", number(outlook.deadletters));
        (void)json_array_append_new(peers, peer);
    }
    return peers;
}

static json_t *dropped_json(struct relay *self)
{
    struct ledger_dropped dropped;
    ledger_dropped(self->ledger, &dropped);
    return json_pack("{s:o, s:o, s:o}", "segments", number(dropped.segments), "bytes", number(dropped.bytes),
                     "superseded", number(dropped.superseded));
}

static struct relay_orders orders_of(struct relay *self)
{
    pthread_mutex_lock(&self->lock);
    const struct relay_orders orders = self->orders;
    pthread_mutex_unlock(&self->lock);
    return orders;
}

static json_t *inbox_json(const struct relay *self)
{
    struct inbox_room room;
    outlook_of_inbox(self->settings, &room);
    return room.known ? json_pack("{s:o, s:b}", "room_bytes", number(room.bytes), "low", room.low)
                      : json_null();
}

/** @param why  stays as it is if there is no fault */
static void find_fault_of_way(struct relay *self, char why[ERROR_MESSAGE_BYTES])
{
    char text[SIZE_TEXT_BYTES + DURATION_TEXT_BYTES];
    struct inbox_room room;
    struct outlook outlook;
    outlook_of_inbox(self->settings, &room);
    if (room.low)
        text_print(why, ERROR_MESSAGE_BYTES, "the inbox has room for %s more; move files out of %s",
                   size_format(room.bytes, text), self->settings->inbox);
    for (size_t i = 0; i < self->settings->peer_count && !why[0]; i++) {
        const char *name = self->settings->peers[i].name;
        outlook_of(self, i, &outlook);
        if (outlook.denied)
            text_print(why, ERROR_MESSAGE_BYTES, "%s doesn't let this host in: %s", name, outlook.why);
        else if (outlook.stalled)
            text_print(why, ERROR_MESSAGE_BYTES, "%s has taken nothing for %s%s%s", name,
                       duration_about(outlook.stalled_ms / 1000, text), outlook.why[0] ? ": " : "",
                       outlook.why);
    }
}

bool relay_is_well(struct relay *self, char why[ERROR_MESSAGE_BYTES])
{
    uint64_t counts[RECORD_STATES];
    ledger_counts(self->ledger, counts);
    intake_trouble(self->intake, why);
    pthread_mutex_lock(&self->lock);
    if (self->deaf[0])
        memcpy(why, self->deaf, sizeof self->deaf);
    pthread_mutex_unlock(&self->lock);
    if (!why[0])
        find_fault_of_way(self, why);
    if (!why[0] && counts[RECORD_DEADLETTER] > 0)
        snprintf(why, ERROR_MESSAGE_BYTES, "%llu files couldn't be delivered",
                 (unsigned long long)counts[RECORD_DEADLETTER]);
    return !why[0];
}

json_t *relay_status(struct relay *self)
{
    char trouble[ERROR_MESSAGE_BYTES];
    uint64_t segments, bytes;
    json_t *json = json_object();
    inbox_counts(self->inbox, &segments, &bytes);
    intake_trouble(self->intake, trouble);
    json_put(json, "enabled", json_true());
    json_put(json, "workers", number(self->settings->workers));
    json_put(json, "success_condition", json_string("ack"));
    json_put(json, "suspended", json_boolean(orders_of(self).suspended != 0));
    json_put(json, "queue_depth", queue_json(self));
    json_put(json, "bandwidth", bandwidth_json(self, false));
    json_put(json, "peers", peers_json(self));
    json_put(json, "store",
             json_pack("{s:o, s:o}", "bytes", number(segment_store_bytes(self->store)), "bytes_max",
                       number(self->settings->store_bytes)));
    json_put(json, "received", json_pack("{s:o, s:o}", "segments", number(segments), "bytes", number(bytes)));
    json_put(json, "inbox", inbox_json(self));
    json_put(json, "dropped", dropped_json(self));
    json_put(json, "outbox_trouble", trouble[0] ? json_string(trouble) : json_null());
    json_put(json, "outbox_stuck_files", number(intake_stuck(self->intake)));
    json_put(json, "queried_at", now_json());
    return json;
}

json_t *relay_config(struct relay *self)
{
    json_t *json = json_object();
    json_put(json, "enabled", json_true());
    json_put(json, "workers", number(self->settings->workers));
    json_put(json, "success_condition", json_string("ack"));
    json_put(json, "dial_timeout_seconds", number(self->settings->dial_timeout_seconds));
    json_put(json, "ack_timeout_seconds", number(self->settings->ack_timeout_seconds));
    json_put(json, "suspended", json_boolean(orders_of(self).suspended != 0));
    json_put(json, "bandwidth", bandwidth_json(self, true));
    return json;
}

/* --- orders --- */

/** What holds now. orders_end() has to follow. */
static struct relay_orders orders_begin(struct relay *self)
{
    pthread_mutex_lock(&self->ordering);
    return orders_of(self);
}

static enum error_code orders_end(struct relay *self, const struct relay_orders *orders, struct error *error)
{
    const enum error_code code = relay_obey(self, orders, error);
    pthread_mutex_unlock(&self->ordering);
    return code;
}

static json_t *applied(const struct relay_orders *orders, const char *note)
{
    json_t *json = json_object();
    json_put(json, "applied", json_true());
    json_put(json, "bytes_per_second", number(orders->rate));
    json_put(json, "daily_quota_bytes", number(orders->quota));
    json_put(json, "suspended", json_boolean(orders->suspended != 0));
    json_put(json, "note", json_string(note));
    return json;
}

enum error_code relay_set_bandwidth(struct relay *self, uint64_t bytes_per_second, const uint64_t *quota,
                                    json_t **out, struct error *error)
{
    struct relay_orders orders = orders_begin(self);
    const bool was = orders.suspended != 0;
    const char *note = "";
    orders.quota = quota ? *quota : orders.quota;
    if (bytes_per_second == 1) { /* the rate itself stays what it was, for the time after */
        orders.suspended = 2;
        orders.by_rate = true;
        note = "1 byte a second is taken for a suspension: nothing is sent until the rate is 0 or another "
               "one, or "
               "`edgectl relay resume`";
    } else {
        orders.rate = bytes_per_second;
        orders.rate_ordered = true;
        if (was && (orders.by_rate || bytes_per_second == 0)) {
            orders.suspended = 0;
            orders.by_rate = false;
            note = "the relay resumes";
        } else if (was) {
            note = "the relay is still suspended; `edgectl relay resume` ends that";
        }
    }
    if (orders_end(self, &orders, error) != ERROR_OK)
        return error->code;
    log_info("relay", "relay.bandwidth.configured",
             "bytes_per_second=%llu daily_quota_bytes=%llu suspended=%d", (unsigned long long)orders.rate,
             (unsigned long long)orders.quota, orders.suspended != 0);
    *out = applied(&orders, note);
    return ERROR_OK;
}

enum error_code relay_suspend(struct relay *self, bool drain, json_t **out, struct error *error)
{
    struct relay_orders orders = orders_begin(self);
    orders.suspended = drain ? 1 : 2;
    orders.by_rate = false;
    if (orders_end(self, &orders, error) != ERROR_OK)
        return error->code;
    log_info("relay", "relay.suspended", "drain=%d", drain);
    *out =
        applied(&orders, drain ? "what is under way may end; nothing else begins until `edgectl relay resume`"
                               : "nothing is sent until `edgectl relay resume`");
    return ERROR_OK;
}

enum error_code relay_resume(struct relay *self, json_t **out, struct error *error)
{
    struct relay_orders orders = orders_begin(self);
    const bool was = orders.suspended != 0;
    orders.suspended = 0;
    orders.by_rate = false;
    if (orders_end(self, &orders, error) != ERROR_OK)
        return error->code;
    relay_wake(self, true);
    log_info("relay", "relay.resumed", "was_suspended=%d", was);
    *out = applied(&orders, was ? "the relay resumes" : "the relay wasn't suspended");
    return ERROR_OK;
}

/* --- dead letters --- */

static json_t *record_json(const struct record *record)
{
    char id[SEGMENT_ID_TEXT_BYTES], name[SEGMENT_NAME_BYTES_MAX + 1];
    const char *why = record->history_count > 0 ? record->history[record->history_count - 1].why : NULL;
    json_t *json = json_object();
    hex_encode(record->segment.id.data, record->segment.id.bytes, id);
    segment_name_show(record->segment.name, name, sizeof name);
    json_put(json, "segment_id", json_string(id));
    json_put(json, "peer_id", json_string(record->peer));
    json_put(json, "state", json_string(record_states[record->state]));
    json_put(json, "stream", json_string(record->segment.stream));
    json_put(json, "name", json_string(name));
    json_put(json, "bytes", number(record->segment.bytes));
    json_put(json, "attempt_count", number(record->attempts));
    json_put(json, "first_queued", time_json(record->segment.queued_ms));
    json_put(json, "last_updated", time_json(record->updated_ms));
    json_put(json, "why", why ? json_string(why) : json_null());
    return json;
}

static json_t *attempt_json(const struct attempt *attempt)
{
    json_t *json = json_object();
    json_put(json, "number", number(attempt->number));
    json_put(json, "started", time_json(attempt->started_ms));
    json_put(json, "completed", time_json(attempt->completed_ms));
    json_put(json, "outcome", json_string(attempt_outcomes[attempt->outcome]));
    json_put(json, "error", attempt->why ? json_string(attempt->why) : json_null());
    return json;
}

struct listing {
    json_t *entries;
    uint64_t limit, total;
};

static void list_record(void *context, const struct record *record)
{
    struct listing *listing = context;
    if (listing->total++ < listing->limit)
        (void)json_array_append_new(listing->entries, record_json(record));
}

/** Without a choice the counts say how many there are, and only the first ones are read. */
static enum error_code list_first(struct relay *self, enum record_state state, struct listing *listing,
                                  struct error *error)
{
    uint64_t counts[RECORD_STATES];
    struct record *records;
    size_t count;
    SCOPED_ARENA(arena, RECORD_MEMORY);
    const enum error_code code =
        ledger_list(self->ledger, state, (size_t)listing->limit, &arena, &records, &count, error);
    for (size_t i = 0; i < count && code == ERROR_OK; i++)
        list_record(listing, &records[i]);
    ledger_counts(self->ledger, counts);
    listing->total = counts[state];
    return code;
}

enum error_code relay_list(struct relay *self, const char *state, const struct ledger_choice *choice,
                           uint64_t limit, json_t **out, struct error *error)
{
    enum record_state which = 0;
    while (which < RECORD_STATES && strcmp(record_states[which], state) != 0)
        which++;
    if (which == RECORD_STATES)
        return error_set(
            error, ERROR_INVALID,
            "state: \"%.40s\" is none of scheduled, inflight, acked, failed, deadletter, dropped", state);
    struct listing listing = {.entries = json_array(), .limit = limit < LIST_MAX ? limit : LIST_MAX};
    const enum error_code code = choice->peer || choice->stream
                                     ? ledger_each(self->ledger, which, choice, list_record, &listing, error)
                                     : list_first(self, which, &listing, error);
    if (code == ERROR_OK)
        *out = json_pack("{s:O, s:o, s:s}", "entries", listing.entries, "total", number(listing.total),
                         "state", state);
    json_decref(listing.entries);
    return code;
}

enum error_code relay_inspect(struct relay *self, const char *segment, const char *peer, json_t **out,
                              struct error *error)
{
    uint8_t id[SEGMENT_ID_BYTES];
    struct record record;
    SCOPED_ARENA(arena, 65536);
    enum error_code code = ledger_resolve(self->ledger, segment, peer, id, error);
    if (code == ERROR_OK)
        code = ledger_find(self->ledger, span_of(id, sizeof id), peer, &arena, &record, error);
    if (code == ERROR_OK) {
        json_t *attempts = json_array();
        *out = record_json(&record);
        for (size_t i = 0; i < record.history_count; i++)
            (void)json_array_append_new(attempts, attempt_json(&record.history[i]));
        json_put(*out, "attempts", attempts);
    }
    return code;
}

enum error_code relay_order(struct relay *self, enum relay_order order, const char *segment, const char *peer,
                            bool really, json_t **out, struct error *error)
{
    static const char *const names[] = {"relay.deadletter.retried", "relay.deadletter.forced",
                                        "relay.deadletter.purged", "relay.deadletter.retried"};
    static const enum record_event events[] = {
        [RELAY_RETRY] = RECORD_RETRY, [RELAY_FORCE] = RECORD_GIVE_UP, [RELAY_REPEAT] = RECORD_REPEAT};
    uint8_t id[SEGMENT_ID_BYTES];
    json_t *before;
    if (ledger_resolve(self->ledger, segment, peer, id, error) != ERROR_OK ||
        relay_inspect(self, segment, peer, &before, error) != ERROR_OK)
        return error->code;
    const struct span whole = span_of(id, sizeof id);
    enum error_code code = order == RELAY_PURGE ? ledger_purge(self->ledger, whole, peer, really, error)
                           : really ? ledger_order(self->ledger, whole, peer, events[order], error)
                                    : ERROR_OK;
    if (code != ERROR_OK) {
        json_decref(before);
        return code;
    }
    json_put(before, "applied", json_boolean(really));
    if (really)
        log_info("relay", names[order], "segment=%s peer=%s",
                 json_string_value(json_object_get(before, "segment_id")), peer);
    if (really && (order == RELAY_RETRY || order == RELAY_REPEAT))
        relay_wake(self, true);
    *out = before;
    return ERROR_OK;
}

static json_t *describe_sweep(enum relay_order order, bool really, const struct ledger_swept *swept)
{
    static const char *const verbs[2][2] = {{"would retry", "retried"}, {"would purge", "purged"}};
    char size[SIZE_TEXT_BYTES], left[96] = "";
    if (swept->left > 0)
        snprintf(left, sizeof left, "; %" PRIu64 " stay: relay.peers doesn't name their peer any more",
                 swept->left);
    return json_sprintf("%s %" PRIu64 " dead letter%s, %s%s", verbs[order == RELAY_PURGE][really],
                        swept->count, swept->count == 1 ? "" : "s", size_format(swept->bytes, size), left);
}

enum error_code relay_order_all(struct relay *self, enum relay_order order,
                                const struct ledger_choice *choice, bool really, json_t **out,
                                struct error *error)
{
    struct ledger_swept swept;
    if (order != RELAY_RETRY && order != RELAY_PURGE)
        return error_set(error, ERROR_INVALID, "only retry and purge take many segments at once; name one");
    const enum error_code code = ledger_sweep(
        self->ledger, order == RELAY_RETRY ? LEDGER_RETRY : LEDGER_PURGE, choice, really, &swept, error);
    if (really && swept.count > 0) {
        log_info("relay", order == RELAY_RETRY ? "relay.deadletter.retried" : "relay.deadletter.purged",
                 "count=%" PRIu64 " peer=%s stream=%s", swept.count, choice->peer ? choice->peer : "*",
                 choice->stream ? choice->stream : "*");
        relay_wake(self, order == RELAY_RETRY);
    }
    if (code != ERROR_OK)
        return error_prefix(error, "stopped after %" PRIu64 " dead letters", swept.count);
    *out = json_pack("{s:b, s:o, s:o, s:o, s:o}", "applied", really, "count", number(swept.count), "bytes",
                     number(swept.bytes), "left", number(swept.left), "note",
                     describe_sweep(order, really, &swept));
    return ERROR_OK;
}

enum error_code relay_invite(struct relay *self, const char *host, json_t **out, struct error *error)
{
    char token[AGENT_IDENTITY_TOKEN_BYTES], digest[AGENT_IDENTITY_DIGEST_BYTES];
    if (!name_valid(host))
        return error_set(error, ERROR_INVALID, "\"%.80s\" can't be the name of a host", host);
    agent_identity_invite(token, digest);
    *out = json_object();
    json_put(*out, "host", json_string(host));
    json_put(*out, "token", json_string(token));
    json_put(*out, "digest", json_string(digest));
    json_put(*out, "pin", self->settings->accept.plain ? json_null() : json_string(self->identity.pin));
    json_put(*out, "peer", json_string(self->settings->host));
    json_put(*out, "listen",
             self->settings->accept.listen ? json_string(self->settings->accept.listen) : json_null());
    explicit_bzero(token, sizeof token);
    return ERROR_OK;
}

/* --- files that are sent --- */

enum error_code relay_put_begin(struct relay *self, const char *stream, struct span name, uint64_t bytes,
                                struct segment_draft **out, struct error *error)
{
    return intake_check(self->settings, stream, name, error) == ERROR_OK
               ? ledger_begin_segment(self->ledger, stream, bytes, out, error)
               : error->code;
}

enum error_code relay_put_add(struct segment_draft *draft, const void *data, size_t length,
                              struct error *error)
{
    return segment_store_add(draft, data, length, error);
}

enum error_code relay_put_end(struct relay *self, struct segment_draft *draft, const char *stream,
                              struct span name, const char *key, json_t **out, struct error *error)
{
    char id[SEGMENT_ID_TEXT_BYTES];
    if (intake_put(self->store, self->ledger, draft, stream, name, key, clock_utc_ms(), id, error) !=
        ERROR_OK)
        return error->code;
    relay_wake(self, false);
    *out = json_object();
    json_put(*out, "segment_id", json_string(id));
    return ERROR_OK;
}

void relay_put_drop(struct segment_draft *draft)
{
    segment_store_drop(draft);
}
