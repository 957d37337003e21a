#include "fsm/rollout/health/monitor_signal.h"

#include "base/check.h"

const char *const signal_kind_names[SIGNAL_KINDS_STORED] = {
    "error_rate_bps",          "error_ceiling_bps",  "probe_failures",
    "slow_rate_bps",           "error_bursts",       "refused_rate_bps",
    "good_answers_per_minute", "failing_neighbours", "latency_us",
    "cpu_per_request_us",      "memory_mb",          "open_files"};
const char *const signal_verdict_names[SIGNAL_VERDICTS] = {"unknown", "fine", "suspect", "exceeded"};
const char *const signal_action_names[SIGNAL_ACTIONS] = {"none", "wait", "pause", "rollback"};

void signals_add(struct monitor_signals *self, struct monitor_signal signal)
{
    CHECK(self->count < SIGNALS_MAX, "no room for signal %d", (int)signal.kind);
    self->all[self->count++] = signal;
}

bool signals_have_exceeded(const struct monitor_signals *self, enum signal_kind kind)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->all[i].kind == kind)
            return self->all[i].verdict == SIGNAL_EXCEEDED;
    return false;
}

enum monitor_decision signals_decide(const struct monitor_signals *self)
{
    static const enum monitor_decision decisions[SIGNAL_ACTIONS] = {[SIGNAL_NO_ACTION] = MONITOR_HEALTHY,
                                                                    [SIGNAL_WAITS] = MONITOR_DEGRADE,
                                                                    [SIGNAL_PAUSES] = MONITOR_ESCALATE,
                                                                    [SIGNAL_ROLLS_BACK] = MONITOR_ROLLBACK};
    enum signal_action strongest = SIGNAL_NO_ACTION;
    for (size_t i = 0; i < self->count; i++) {
        const struct monitor_signal *signal = &self->all[i];
        const bool is_early =
            signal->kind >= SIGNAL_BURSTS && signal->kind <= SIGNAL_FILES; /* it holds, but pages no one */
        const bool delays =
            signal->verdict == SIGNAL_SUSPECT && signal->kind != SIGNAL_ERROR_CEILING && !is_early;
        const enum signal_action action = signal->verdict == SIGNAL_EXCEEDED ? signal->action
                                          : delays                           ? SIGNAL_WAITS
                                                                             : SIGNAL_NO_ACTION;
        strongest = action > strongest ? action : strongest;
    }
    return decisions[strongest];
}

struct monitor_signal signals_find_error_limit(const struct monitor_signals *self)
{
    struct monitor_signal found = {.action = SIGNAL_NO_ACTION};
    for (size_t i = 0; i < self->count; i++) {
        const struct monitor_signal *signal = &self->all[i];
        if (signal->kind > SIGNAL_ERROR_CEILING || signal->limit >= MONITOR_BPS)
            continue;
        if (signal->action > found.action || (signal->action == found.action && signal->limit < found.limit))
            found = *signal;
    }
    return found;
}
