/* A version that a plan will offer is downloaded and unpacked beforehand, so that the host's turn is short.
 *
 * Nothing of it runs, and neither the journal nor the report shows it. The offer then takes its usual way, and finds the version on
 * disk, or fetches the rest. So a failure here is only logged. */
#include "agent/core/steps.h"
#include "base/backoff.h"

#define RETRY_MIN_MS 5000u
#define RETRY_MAX_MS 120000u

static bool is_same_wish(const struct unit_core *self, const struct unit_wishes *wishes)
{
    return strcmp(self->prefetch.wish.release.sha256, wishes->prefetch.release.sha256) == 0;
}

void prefetch_follow_wish(struct unit_core *self, const struct unit_wishes *wishes)
{
    struct prefetch *prefetch = &self->prefetch;
    if (is_same_wish(self, wishes))
        return;
    if (prefetch->wish.release.sha256[0]) {
        memcpy(prefetch->former, prefetch->wish.release.sha256, sizeof prefetch->former);
        self->needs_sweep = true;
    }
    prefetch->wish = wishes->prefetch;
    prefetch->retry_at_ms = 0;
    prefetch->failures = 0;
}

/* The worker is looked at during the download, but after_watching() doesn't judge it. So there must be nothing to judge. */
static bool is_calm(const struct unit_core *self)
{
    const struct unit_report *report = &self->report;
    const bool is_on_trial = self->journal.on_trial && report->worker.worker != 0;
    return report->well && report->failing == FAILS_FEW && !is_on_trial && !self->journal.is_canary &&
           !unit_awaits_time(self);
}

bool prefetch_may_run(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct release *release = &self->prefetch.wish.release;
    return release->sha256[0] && is_same_wish(self, wishes) && !wishes->is_held && !wishes_first(wishes) &&
           !restart_is_ordered(self, wishes) && !revision_is_wished(self, wishes) && is_calm(self) &&
           !journal_find(&self->journal, release->version, release->sha256);
}

enum unit_state after_prefetching(struct unit_core *self, const struct unit_event *event)
{
    struct prefetch *prefetch = &self->prefetch;
    const char *version = prefetch->wish.release.version;
    if (event->error.code == ERROR_CLOSED)
        return watch_begin(self, event);
    if (!has_failed(event))
        log_info("unit", "fetched ahead of its turn", "artifact=%s version=%s", self->report.name, version);
    else if (prefetch->failures == 0 || event->error.code != ERROR_UNAVAILABLE)
        log_info("unit", "not fetched ahead of its turn", "artifact=%s version=%s why=\"%s\"",
                 self->report.name, version, event->error.message);
    prefetch->retry_at_ms = event->error.code == ERROR_UNAVAILABLE
                                ? event->now_ms + backoff_ms(RETRY_MIN_MS, RETRY_MAX_MS, prefetch->failures++)
                                : UINT64_MAX;
    return watch_begin(self, event);
}
