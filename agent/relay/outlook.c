#include "agent/relay/outlook.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "agent/relay/relay_internal.h"

#define INBOX_PLENTY_BYTES (10ull << 30)
#define FRAME_BYTES        64u /* about what goes to an agent with each file, besides its content */

static bool is_suspended(struct relay *relay)
{
    pthread_mutex_lock(&relay->lock);
    const bool suspended = relay->orders.suspended != 0;
    pthread_mutex_unlock(&relay->lock);
    return suspended;
}

uint64_t outlook_turn(struct relay *relay)
{
    const uint64_t now_ms = ledger_now_ms(relay->ledger);
    const bool suspended = is_suspended(relay);
    uint64_t longest_ms = 0;
    for (size_t i = 0; i < relay->settings->peer_count; i++) {
        struct tally tally;
        struct meter_view meter;
        ledger_tally(relay->ledger, i, &tally);
        if (tally_waiting(&tally) == 0 || suspended || throttle_rate(&relay->throttle, i) == RELAY_PAUSED)
            meter_excuse(&relay->meters[i], now_ms);
        meter_look(&relay->meters[i], now_ms, &meter);
        longest_ms = meter.stalled_ms > longest_ms ? meter.stalled_ms : longest_ms;
    }
    return longest_ms;
}

/** What this host does comes before what the peer did last. */
static void find_reason(struct relay *relay, size_t peer, const struct tally *tally,
                        const struct peer_state *state, struct outlook *out)
{
    const uint64_t refused = tally->counts[RECORD_FAILED];
    if (out->files > 0 && is_suspended(relay))
        snprintf(out->why, sizeof out->why, "the relay is suspended; `edgectl relay resume` ends that");
    else if (out->files > 0 && tally->counts[RECORD_INFLIGHT] == 0 &&
             throttle_holds(&relay->throttle, peer, 1, out->why))
        return;
    else if (state->why[0])
        snprintf(out->why, sizeof out->why, "%s", state->why);
    else if (tally->counts[RECORD_INFLIGHT] == 0 &&
             !ledger_lacks_room(relay->ledger, peer, out->why, sizeof out->why) && refused > 0)
        snprintf(out->why, sizeof out->why,
                 "it has refused %" PRIu64
                 ", to be tried again; `edgectl relay deadletter list --state failed` says why",
                 refused);
}

void outlook_of(struct relay *relay, size_t peer, struct outlook *out)
{
    struct tally tally;
    struct meter_view meter;
    struct peer_state state;
    ledger_tally(relay->ledger, peer, &tally);
    meter_look(&relay->meters[peer], ledger_now_ms(relay->ledger), &meter);
    dispatch_look(&relay->dispatch, peer, &state);
    *out = (struct outlook){.files = tally_waiting(&tally),
                            .bytes = tally.bytes,
                            .deadletters = tally.counts[RECORD_DEADLETTER],
                            .oldest_ms = ledger_oldest_ms(relay->ledger, peer),
                            .reached = state.reached,
                            .denied = state.denied};
    find_reason(relay, peer, &tally, &state, out);
    if (out->files == 0)
        return;
    const bool is_agent = relay->settings->peers[peer].type == RELAY_PEER_AGENT;
    const uint64_t all = out->bytes + (is_agent ? out->files * FRAME_BYTES : 0);
    const uint64_t left = all > meter.under_way ? all - meter.under_way : 0;
    /* After a fault the reason stays until a transfer has ended well, and that may be a long one.
     * A peer that refuses this host reads the bytes before it says so: they are no progress. */
    if (!state.denied && meter.under_way > 0 && meter.bytes_per_second > 0)
        out->why[0] = '\0';
    out->bytes_per_second = out->why[0] ? 0 : meter.bytes_per_second;
    out->seconds_left = out->bytes_per_second == 0 ? OUTLOOK_UNKNOWN : left / out->bytes_per_second + 1;
    out->stalled_ms = meter.stalled_ms;
    out->stalled = meter.stalled_ms >= relay->settings->alert_seconds * 1000;
}

void outlook_of_inbox(const struct relay_settings *settings, struct inbox_room *out)
{
    struct statvfs disk = {0};
    *out = (struct inbox_room){.known = settings->accept.listen && statvfs(settings->inbox, &disk) == 0};
    if (!out->known)
        return;
    const uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    const bool takes_files = disk.f_files == 0 || disk.f_favail > 0;
    out->size_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
    out->bytes = takes_files && free_bytes > settings->free_bytes ? free_bytes - settings->free_bytes : 0;
    out->low = out->bytes < out->size_bytes / 10 && out->bytes < INBOX_PLENTY_BYTES;
}
