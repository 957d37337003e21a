#include "node/relay/relay_metrics.h"

#include <inttypes.h>

#include "node/relay/relay_internal.h"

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
    head(out, "edged_relay_segments", "gauge", "Segments that aren't delivered, by state.");
    for (size_t i = 0; i < RECORD_STATES; i++)
        if (!record_is_over((uint32_t)i))
            bytes_printf(out, "edged_relay_segments{state=\"%s\"} %" PRIu64 "\n", record_states[i],
                         counts[i]);
    put(out, "edged_relay_delivered_total", "counter", "Segments that a peer has acknowledged.",
        counts[RECORD_ACKED]);
    struct ledger_dropped dropped;
    ledger_dropped(self->ledger, &dropped);
    put(out, "edged_relay_dropped_total", "counter", "Files that a full store has dropped: when_full.",
        dropped.segments);
    put(out, "edged_relay_superseded_total", "counter", "Files that weren't sent for a newer one: keep.",
        dropped.superseded);
}

static void put_peers(struct relay *self, struct bytes *out)
{
    struct peer_state state;
    head(out, "edged_relay_peer_reachable", "gauge", "1: the peer answered last time.");
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        dispatch_look(&self->dispatch, i, &state);
        bytes_printf(out, "edged_relay_peer_reachable{peer=\"%s\"} %d\n", self->settings->peers[i].name,
                     state.reached);
    }
}

void relay_metrics(struct relay *self, struct bytes *out)
{
    char trouble[ERROR_MESSAGE_BYTES];
    uint64_t segments, bytes;
    struct bucket_view pace;
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    const bool suspended = self->orders.suspended != 0, behind = self->behind;
    pthread_mutex_unlock(&self->lock);
    inbox_counts(self->inbox, &segments, &bytes);
    intake_trouble(self->intake, trouble);
    bucket_look(&self->bucket, ledger_now_ms(self->ledger), &pace);
    put_segments(self, out);
    put_peers(self, out);
    put(out, "edged_relay_suspended", "gauge", "1: an operator has stopped the relay.", suspended);
    put(out, "edged_relay_behind", "gauge",
        "1: something waits, and nothing has been delivered for ten minutes.", behind);
    put(out, "edged_relay_outbox_blocked", "gauge",
        "1: a file stays in the outbox; edgectl relay status says why.", trouble[0] != '\0');
    put(out, "edged_relay_outbox_stuck_files", "gauge", "Files in the outbox that will never be taken.",
        intake_stuck(self->intake));
    put(out, "edged_relay_store_bytes", "gauge", "What waits on this host for its peers.",
        segment_store_bytes(self->store));
    put(out, "edged_relay_store_max_bytes", "gauge", "What may wait here: relay.store_bytes.",
        self->settings->store_bytes);
    put(out, "edged_relay_throttled_total", "counter", "How often a transfer waited for bandwidth or quota.",
        pace.throttled);
    put(out, "edged_relay_received_total", "counter", "Segments of other hosts since the start.", segments);
    put(out, "edged_relay_received_bytes_total", "counter", "Their bytes.", bytes);
}
