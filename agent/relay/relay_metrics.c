#include "agent/relay/relay_metrics.h"

#include <inttypes.h>
#include <string.h>

#include "agent/relay/outlook.h"
#include "agent/relay/relay_internal.h"

static void head(struct bytes *out, const char *name, const char *type, const char *help)
{
    bytes_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void put(struct bytes *out, const char *name, const char *type, const char *help, uint64_t value)
{
    head(out, name, type, help);
    bytes_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void put_segments(struct relay *self, struct bytes *out)
{
    uint64_t counts[RECORD_STATES];
    ledger_counts(self->ledger, counts);
    head(out, "edged_relay_segments", "gauge", "Undelivered segments, by state.");
    for (size_t i = 0; i < RECORD_STATES; i++)
        if (!record_is_over((uint32_t)i))
            bytes_printf(out, "edged_relay_segments{state=\"%s\"} %" PRIu64 "\n", record_states[i],
                         counts[i]);
    put(out, "edged_relay_delivered_total", "counter", "Segments that a peer has acknowledged.",
        counts[RECORD_ACKED]);
    struct ledger_dropped dropped;
    ledger_dropped(self->ledger, &dropped);
    put(out, "edged_relay_dropped_total", "counter", "Files dropped by when_full because the store was full.",
        dropped.segments);
    put(out, "edged_relay_superseded_total", "counter",
        "Files dropped by keep in favour of a newer one, counted once per peer.", dropped.superseded);
}

static const struct {
    const char *name, *help;
} peer_gauges[] = {
    {"edged_relay_peer_reachable", "1 if the peer answered the last attempt."},
    {"edged_relay_peer_denied", "1 if the peer rejects this host's token, password or key."},
    {"edged_relay_peer_stalled",
     "1 if files are waiting and the peer has accepted nothing for relay.alert_seconds."},
    {"edged_relay_peer_waiting_files", "Files waiting for the peer."},
    {"edged_relay_peer_waiting_bytes", "Bytes waiting for the peer."},
    {"edged_relay_peer_oldest_age_seconds", "How long the oldest file has waited for the peer."},
};
#define PEER_GAUGES (sizeof peer_gauges / sizeof peer_gauges[0])

static void put_peers(struct relay *self, struct bytes *out)
{
    uint64_t values[RELAY_PEERS_MAX][PEER_GAUGES];
    const size_t count = self->settings->peer_count;
    const uint64_t now_ms = clock_utc_ms();
    for (size_t i = 0; i < count; i++) {
        struct outlook peer;
        outlook_of(self, i, &peer);
        const uint64_t age_s =
            peer.oldest_ms > 0 && peer.oldest_ms < now_ms ? (now_ms - peer.oldest_ms) / 1000 : 0;
        const uint64_t row[PEER_GAUGES] = {peer.reached, peer.denied, peer.stalled,
                                           peer.files,   peer.bytes,  age_s};
        memcpy(values[i], row, sizeof row);
    }
    for (size_t gauge = 0; gauge < PEER_GAUGES; gauge++) {
        head(out, peer_gauges[gauge].name, "gauge", peer_gauges[gauge].help);
        for (size_t i = 0; i < count; i++)
            bytes_printf(out, "%s{peer=\"%s\"} %" PRIu64 "\n", peer_gauges[gauge].name,
                         self->settings->peers[i].name, values[i][gauge]);
    }
}

/** What isn't known has no sample. */
static void put_inbox(const struct relay *self, struct bytes *out)
{
    struct inbox_room room;
    outlook_of_inbox(self->settings, &room);
    head(out, "edged_relay_inbox_room_bytes", "gauge", "Space left for files from other hosts.");
    if (room.known)
        bytes_printf(out, "edged_relay_inbox_room_bytes %" PRIu64 "\n", room.bytes);
    put(out, "edged_relay_inbox_low", "gauge",
        "1 if the space left is below both a tenth of the disk and 10 GiB.", room.low);
}

void relay_metrics(struct relay *self, struct bytes *out)
{
    char trouble[ERROR_MESSAGE_BYTES];
    uint64_t segments, bytes;
    struct throttle_view pace;
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    const bool suspended = self->orders.suspended != 0, behind = self->behind;
    pthread_mutex_unlock(&self->lock);
    inbox_counts(self->inbox, &segments, &bytes);
    intake_trouble(self->intake, trouble);
    throttle_look(&self->throttle, &pace);
    put_segments(self, out);
    put_peers(self, out);
    put_inbox(self, out);
    put(out, "edged_relay_suspended", "gauge", "1 if an operator has stopped the relay.", suspended);
    put(out, "edged_relay_behind", "gauge",
        "1 if files are waiting for a peer that has accepted nothing for ten minutes.", behind);
    put(out, "edged_relay_outbox_blocked", "gauge",
        "1 if a file is stuck in the outbox; edgectl relay status says why.", trouble[0] != '\0');
    put(out, "edged_relay_outbox_stuck_files", "gauge", "Files in the outbox that will never be picked up.",
        intake_stuck(self->intake));
    put(out, "edged_relay_store_bytes", "gauge", "Bytes waiting on this host for its peers.",
        segment_store_bytes(self->store));
    put(out, "edged_relay_store_max_bytes", "gauge", "The limit on waiting bytes: relay.store_bytes.",
        self->settings->store_bytes);
    put(out, "edged_relay_throttled_total", "counter", "How often a transfer waited for bandwidth or quota.",
        pace.throttled);
    put(out, "edged_relay_quota_used_bytes", "gauge", "Bytes that peers have accepted in the last 24 hours.",
        pace.used);
    put(out, "edged_relay_wasted_bytes", "gauge", "Bytes sent but not delivered in the last 24 hours.",
        pace.wasted);
    put(out, "edged_relay_received_total", "counter",
        "Segments received from other hosts since the agent started.", segments);
    put(out, "edged_relay_received_bytes_total", "counter",
        "Bytes received from other hosts since the agent started.", bytes);
}
