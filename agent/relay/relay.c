#include "agent/relay/relay.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/relay/outlook.h"
#include "agent/relay/relay_fleet.h"
#include "agent/relay/relay_internal.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"

/* Not fuzzed. Input: what the agent has written into a store with checksums */

#define BATCH_BYTES_MIN 65536u
#define BATCH_S         10u /* what goes at a time takes about so long at most, when there is a rate */
#define ENDPOINT_BATCH  16u
#define LOOK_MS         200u   /* between two looks at the outbox that take nothing */
#define TIDY_MS         60000u /* between two writes of the counts, and the like */
#define BEHIND_MS       600000u
#define LISTEN_MS       5000u /* between two tries */
#define SETTLE_MS       1000u
#define THROTTLE_NOTE   "bucket"
#define ORDERS_FILE     "orders" /* beside the ledger, which may have to be made anew */

/* --- what operators have said --- */

static const struct field orders_fields[] = {
    ROW(relay_orders, suspended, FIELD_U64, .max = 2),
    ROW(relay_orders, by_rate, FIELD_BOOL),
    ROW(relay_orders, rate, FIELD_U64),
    ROW(relay_orders, quota, FIELD_U64),
    ROW(relay_orders, settings_rate, FIELD_U64),
    ROW(relay_orders, settings_quota, FIELD_U64),
    ROW(relay_orders, rate_ordered, FIELD_BOOL),
};
/* Not fuzzed as "relay orders": written and read by the agent itself, in a store with checksums */
static const struct schema orders_schema = SCHEMA("relay orders", struct relay_orders, orders_fields);

void relay_wake(struct relay *self, bool now)
{
    dispatch_wake(&self->dispatch, now);
    pthread_mutex_lock(&self->lock);
    self->is_resting = false;
    pthread_cond_broadcast(&self->wake);
    pthread_mutex_unlock(&self->lock);
    (void)eventfd_write(self->wake_fd, 1);
}

static void follow(struct relay *self, const struct relay_orders *orders)
{
    pthread_mutex_lock(&self->lock);
    self->orders = *orders;
    atomic_store(&self->pace.break_off, self->stopping || orders->suspended == 2);
    pthread_mutex_unlock(&self->lock);
    throttle_set(&self->throttle, orders->rate, orders->rate_ordered || orders->rate != orders->settings_rate,
                 orders->quota);
    relay_wake(self, false);
}

enum error_code relay_obey(struct relay *self, const struct relay_orders *orders, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, self->settings->folder, ORDERS_FILE);
    SCOPED_BYTES(packed, 0);
    schema_pack(&orders_schema, orders, &packed);
    const enum error_code code = disk_small_write(path, bytes_span(&packed), error);
    if (code == ERROR_OK)
        follow(self, orders);
    return code;
}

static void recall(struct relay *self)
{
    const struct relay_settings *settings = self->settings;
    struct relay_orders orders = {0};
    struct error error = {0};
    char path[PATH_TEXT_BYTES];
    path_join(path, settings->folder, ORDERS_FILE);
    SCOPED_ARENA(arena, 4096);
    SCOPED_BYTES(text, 0);
    bool known = disk_exists(path);
    if (known && (disk_small_read(path, &text, &error) != ERROR_OK ||
                  schema_unpack(&orders_schema, bytes_span(&text), &arena, &orders, &error) != ERROR_OK)) {
        log_error("relay", "what operators have set is forgotten, a suspension too", "why=\"%s\"",
                  error.message);
        orders = (struct relay_orders){0};
        known = false;
    }
    if (!known || orders.settings_rate != settings->bytes_per_second ||
        orders.settings_quota != settings->daily_quota_bytes) {
        orders.rate = orders.settings_rate = settings->bytes_per_second;
        orders.rate_ordered = false;
        orders.quota = orders.settings_quota = settings->daily_quota_bytes;
    }
    bytes_clear(&text);
    if (ledger_recall(self->ledger, THROTTLE_NOTE, &text, &error) == ERROR_OK)
        throttle_read(&self->throttle, bytes_span(&text));
    follow(self, &orders);
}

static void note_throttle(struct relay *self)
{
    struct error error = {0};
    SCOPED_BYTES(text, 0);
    throttle_write(&self->throttle, &text);
    if (ledger_note(self->ledger, THROTTLE_NOTE, bytes_span(&text), &error) != ERROR_OK)
        log_error("relay", "the counts can't be kept", "why=\"%s\"", error.message);
}

/* --- threads --- */

/** @return false: the agent ends. The lock is held */
static bool wait_for(struct relay *self, uint64_t ms)
{
    if (!self->stopping)
        (void)clock_wait(&self->wake, &self->lock, clock_monotonic_ms() + ms);
    return !self->stopping;
}

/** What became of the parcels must get into the ledger, whatever it takes. Else the next start asks the peers. */
static void settle(struct relay *self, const struct parcels *parcels)
{
    struct error error = {0};
    bool more = true;
    while (ledger_settle(self->ledger, parcels, &error) != ERROR_OK && more) {
        log_error("relay", "the ledger can't be written", "why=\"%s\"", error.message);
        error = (struct error){0};
        pthread_mutex_lock(&self->lock);
        more = wait_for(self, SETTLE_MS);
        pthread_mutex_unlock(&self->lock);
    }
}

static uint64_t batch_bytes(struct relay *self, size_t peer)
{
    const uint64_t rate = throttle_rate(&self->throttle, peer);
    struct meter_view meter;
    meter_look(&self->meters[peer], ledger_now_ms(self->ledger), &meter);
    if (rate == 0 || rate >= meter.batch_bytes / BATCH_S)
        return meter.batch_bytes;
    return rate * BATCH_S > BATCH_BYTES_MIN ? rate * BATCH_S : BATCH_BYTES_MIN;
}

/** Only a file tells whether an endpoint takes any, so without one its last refusal would stand for ever. */
static void acquit_endpoint(struct relay *self, size_t peer)
{
    struct tally tally;
    ledger_tally(self->ledger, peer, &tally);
    if (self->settings->peers[peer].type == RELAY_PEER_ENDPOINT && tally_waiting(&tally) == 0)
        dispatch_acquit(&self->dispatch, peer);
}

static void give_back(struct relay *self, struct parcels *parcels, size_t peer)
{
    for (size_t i = 0; i < parcels->count; i++) {
        parcels->items[i].fate = PARCEL_BROKEN_OFF;
        parcels->items[i].why = "the peer has asked for a pause";
    }
    settle(self, parcels);
    dispatch_idle(&self->dispatch, ledger_now_ms(self->ledger), peer);
}

static void send_some(struct relay *self, struct courier *courier, struct parcels *parcels, size_t peer)
{
    const struct relay_peer *to = &self->settings->peers[peer];
    char why[THROTTLE_WHY_BYTES];
    struct courier_result result;
    struct peer_state state;
    struct error error = {0};
    if (throttle_holds(&self->throttle, peer, 1, why)) {
        dispatch_idle(&self->dispatch, ledger_now_ms(self->ledger), peer);
        return;
    }
    const enum error_code code =
        ledger_take(self->ledger, to->name, to->type == RELAY_PEER_AGENT ? LEDGER_BATCH_MAX : ENDPOINT_BATCH,
                    batch_bytes(self, peer), parcels, &error);
    if (code != ERROR_OK)
        log_error("relay", "the ledger can't be read or written", "why=\"%s\"", error.message);
    if (code != ERROR_OK || parcels->count == 0) {
        acquit_endpoint(self, peer);
        dispatch_idle(&self->dispatch, ledger_now_ms(self->ledger), peer);
        return;
    }
    dispatch_look(&self->dispatch, peer, &state);
    if (ledger_now_ms(self->ledger) < state.asked_until_ms) { /* another worker has heard that meanwhile */
        give_back(self, parcels, peer);
        return;
    }
    courier_send(courier, peer, state.patience, parcels, &result);
    /* First: once they are settled, other workers can take them. */
    dispatch_heed(&self->dispatch, ledger_now_ms(self->ledger), peer, result.denied ? result.why : NULL,
                  result.retry_after_ms);
    settle(self, parcels);
    dispatch_report(&self->dispatch, ledger_now_ms(self->ledger), peer, result.contact, result.timed_out,
                    result.why);
}

static void probe(struct relay *self, struct courier *courier, size_t peer)
{
    struct courier_result result;
    struct peer_state state, after;
    dispatch_look(&self->dispatch, peer, &state);
    courier_probe(courier, peer, state.patience, &result);
    dispatch_heed(&self->dispatch, ledger_now_ms(self->ledger), peer, result.denied ? result.why : NULL, 0);
    dispatch_report(&self->dispatch, ledger_now_ms(self->ledger), peer, result.contact, result.timed_out,
                    result.why);
    dispatch_look(&self->dispatch, peer, &after);
    if (after.why[0] && strcmp(after.why, state.why) != 0)
        log_warn("relay", "a peer takes nothing", "peer=%s why=\"%s\"", self->settings->peers[peer].name,
                 after.why);
    if (after.reached) /* there is work for the others, too */
        relay_wake(self, false);
}

static void *work(void *context)
{
    struct relay *self = context;
    struct courier courier;
    struct parcels parcels;
    bool more = true;
    courier_init(&courier, &self->pace);
    parcels_init(&parcels);
    while (more) {
        size_t peer = 0;
        uint64_t wait_ms = 1000;
        pthread_mutex_lock(&self->lock);
        const bool suspended = self->orders.suspended != 0;
        more = !self->stopping;
        pthread_mutex_unlock(&self->lock);
        const enum dispatch_job job =
            suspended || !more ? DISPATCH_NOTHING
                               : dispatch_next(&self->dispatch, ledger_now_ms(self->ledger), &peer, &wait_ms);
        if (job == DISPATCH_SEND)
            send_some(self, &courier, &parcels, peer);
        else if (job == DISPATCH_PROBE)
            probe(self, &courier, peer);
        if (job != DISPATCH_NOTHING)
            continue;
        pthread_mutex_lock(&self->lock);
        more = wait_for(self, self->is_resting ? TIDY_MS : wait_ms + 1);
        pthread_mutex_unlock(&self->lock);
    }
    parcels_done(&parcels);
    courier_done(&courier);
    return NULL;
}

static void watch(struct relay *self)
{
    const bool behind = outlook_turn(self) > BEHIND_MS;
    pthread_mutex_lock(&self->lock);
    self->behind = behind;
    pthread_mutex_unlock(&self->lock);
    if (relay_fleet_changed(self))
        self->changed(self->context);
}

/** An address may come later than the agent, and what was to be sent needs none. */
static void listen_for_others(struct relay *self)
{
    struct error error = {0};
    if (!self->settings->accept.listen || self->receiver)
        return;
    (void)!receiver_open(self->settings, &self->identity, self->inbox, &self->receiver, &error);
    pthread_mutex_lock(&self->lock);
    const bool fresh = strcmp(self->deaf, error.message) != 0;
    memcpy(self->deaf, error.message, sizeof self->deaf);
    pthread_mutex_unlock(&self->lock);
    if (fresh && error.code != ERROR_OK)
        log_error("relay", "no peer can send to this host", "why=\"%s\"", error.message);
    else if (fresh)
        log_info("relay", "others can send to this host again", "listen=%s", self->settings->accept.listen);
}

/** Nothing waits for any peer, and no peer has to be asked whether it is back. */
static bool are_peers_served(struct relay *self)
{
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        struct tally tally;
        struct peer_state state;
        ledger_tally(self->ledger, i, &tally);
        dispatch_look(&self->dispatch, i, &state);
        if (tally_waiting(&tally) > 0 || !state.reached || state.denied || state.why[0])
            return false;
    }
    return true;
}

/** Sleeps while there is nothing to do, and lets the workers sleep. It ends when relay_fleet_changed() is due, once a
 * second: that turn also finds what came without an event, such as a file on NFS.
 * @return how long to pause before the next look */
static uint64_t rest(struct relay *self)
{
    struct pollfd events[] = {{self->wake_fd, POLLIN, 0}, {intake_rest_fd(self->intake), POLLIN, 0}};
    const bool is_resting = events[0].fd >= 0 && events[1].fd >= 0 && are_peers_served(self);
    const uint64_t began_ms = ledger_now_ms(self->ledger);
    eventfd_t wakes;
    pthread_mutex_lock(&self->lock);
    if (self->is_resting && !is_resting)
        pthread_cond_broadcast(&self->wake);
    self->is_resting = is_resting;
    pthread_mutex_unlock(&self->lock);
    if (!is_resting)
        return LOOK_MS;
    const int ready =
        poll(events, 2, self->told.look_ms > began_ms ? (int)(self->told.look_ms - began_ms) : 0);
    const uint64_t now_ms = ledger_now_ms(self->ledger);
    (void)eventfd_read(self->wake_fd, &wakes);
    for (size_t i = 0; i < self->settings->peer_count; i++)
        meter_excuse(&self->meters[i], now_ms); /* no peer was stalled meanwhile */
    /* At the usual pace, so that files that come together go together. */
    return ready == 0 ? 0 : LOOK_MS - (now_ms - began_ms) % LOOK_MS;
}

/** Looks into the outbox, and does what is to be done now and then. */
static void *keep(void *context)
{
    struct relay *self = context;
    uint64_t tidied_ms = ledger_now_ms(self->ledger);
    uint64_t listened_ms = tidied_ms;
    bool more = true;
    while (more) {
        const size_t taken = intake_look(self->intake);
        if (taken > 0)
            relay_wake(self, false);
        watch(self);
        if (ledger_now_ms(self->ledger) >= listened_ms + LISTEN_MS) {
            listened_ms = ledger_now_ms(self->ledger);
            listen_for_others(self);
        }
        if (ledger_now_ms(self->ledger) >= tidied_ms + TIDY_MS) {
            tidied_ms = ledger_now_ms(self->ledger);
            note_throttle(self);
            inbox_tidy(self->inbox);
        }
        const uint64_t pause_ms = taken > 0 ? 0 : rest(self);
        pthread_mutex_lock(&self->lock);
        more = pause_ms == 0 ? !self->stopping : wait_for(self, pause_ms);
        pthread_mutex_unlock(&self->lock);
    }
    return NULL;
}

/* --- life --- */

static uint64_t own_ms(void *context)
{
    return ledger_now_ms(context);
}

static uint64_t wall_ms(void *context)
{
    (void)context;
    return clock_utc_ms();
}

/** The folders of the streams that the settings name, so that programs find them. */
static enum error_code make_folders(const struct relay_settings *settings, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    if (disk_folders_make(settings->folder, error) != ERROR_OK ||
        disk_folders_make(settings->outbox, error) != ERROR_OK ||
        disk_folders_make(settings->inbox, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < settings->priority_count; i++) {
        path_join(path, settings->outbox, settings->priority[i]);
        if (mkdir(path, 0770) != 0 && errno != EEXIST)
            return path_error(error, path);
    }
    return ERROR_OK;
}

static enum error_code open_parts(struct relay *self, struct error *error)
{
    const struct relay_settings *settings = self->settings;
    const struct segment_store_limits limits = {settings->store_bytes, settings->free_bytes};
    const struct clock clock = clock_system();
    if (make_folders(settings, error) != ERROR_OK ||
        agent_identity_load(settings->folder, settings->host, clock_utc_ms() / 1000, &self->identity,
                            error) != ERROR_OK ||
        segment_store_open(settings->folder, &limits, &self->store, error) != ERROR_OK ||
        ledger_open(settings, self->store, &clock, &self->ledger, error) != ERROR_OK)
        return error->code;
    self->pace = (struct pace){.settings = settings,
                               .store = self->store,
                               .throttle = &self->throttle,
                               .meters = self->meters,
                               .clock = {own_ms, wall_ms, self->ledger},
                               .agent = self->identity.agent};
    throttle_init(&self->throttle, settings, &self->pace.clock);
    for (size_t i = 0; i < settings->peer_count; i++)
        meter_init(&self->meters[i], ledger_now_ms(self->ledger));
    return inbox_open(settings, &self->pace.clock, &self->inbox, error);
}

static void start(struct relay *self)
{
    int failed = pthread_create(&self->keeper, NULL, keep, self);
    CHECK(failed == 0, "no thread: %s", strerror(failed));
    while (self->settings->peer_count > 0 && self->worker_count < dispatch_workers(self->settings)) {
        failed = pthread_create(&self->workers[self->worker_count++], NULL, work, self);
        CHECK(failed == 0, "no thread: %s", strerror(failed));
    }
}

enum error_code relay_open(const struct relay_settings *settings, relay_changed_fn *changed, void *context,
                           struct relay **out, struct error *error)
{
    struct relay *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    self->changed = changed;
    self->context = context;
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_init(&self->ordering, NULL);
    pthread_cond_init(&self->wake, NULL);
    self->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    dispatch_init(&self->dispatch, settings);
    if (open_parts(self, error) != ERROR_OK) {
        relay_close(self);
        return error->code;
    }
    self->intake = intake_open(settings, self->store, self->ledger);
    recall(self);
    listen_for_others(self);
    start(self);
    *out = self;
    return ERROR_OK;
}

void relay_close(struct relay *self)
{
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    atomic_store(&self->pace.break_off, true);
    pthread_cond_broadcast(&self->wake);
    pthread_mutex_unlock(&self->lock);
    (void)eventfd_write(self->wake_fd, 1);
    if (self->intake)
        intake_stop(self->intake);
    for (uint32_t i = 0; i < self->worker_count; i++)
        pthread_join(self->workers[i], NULL);
    if (self->intake) {
        pthread_join(self->keeper, NULL);
        note_throttle(self);
    }
    receiver_close(self->receiver);
    intake_close(self->intake);
    inbox_close(self->inbox);
    ledger_close(self->ledger);
    segment_store_close(self->store);
    agent_identity_done(&self->identity);
    if (self->pace.throttle)
        throttle_done(&self->throttle);
    for (size_t i = 0; self->pace.meters && i < self->settings->peer_count; i++)
        meter_done(&self->meters[i]);
    json_decref(self->told.figures);
    dispatch_done(&self->dispatch);
    if (self->wake_fd >= 0)
        close(self->wake_fd);
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    pthread_mutex_destroy(&self->ordering);
    free(self);
}
