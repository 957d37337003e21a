/* Plays a guarded release against made-up traffic. docs/releases.md describes the noise. */
#include <math.h>

#include "fsm/rollout/gates/guard.h"
#include "tools/autonomy/rollout/odds.h"

#define DAY_MS          86400000u
#define BASELINE_MS     3600000u /* that the old version has run */
#define SWITCH_MS       20000u
#define BURST_MS        30000u
#define BURSTS_A_DAY    4.0 /* on each host */
#define DAILY_OUTAGE_MS 300000u

struct fleet {
    const struct traffic *traffic;
    uint64_t *seed, hosts_seed;
    uint64_t now_ms, outage_from_ms, outage_to_ms;
    uint64_t reached;
    struct release_score score;
    struct arena arena;
};

/* What hosts from `first` to before `end` have counted in the last `ms`. */
static struct monitor_counts count_hosts(const struct fleet *self, uint64_t first, uint64_t end, double rate,
                                         uint64_t ms)
{
    const double hosts = (double)(end - first);
    double out_ms =
        (double)overlap_ms(self->now_ms - ms, self->now_ms, self->outage_from_ms, self->outage_to_ms);
    if (rate < 0 || first == end)
        return (struct monitor_counts){0};
    if (self->traffic->is_noisy) {
        double factors = 0;
        for (uint64_t host = first; host < end; host++)
            factors += (0.5 + draw(&(uint64_t){self->hosts_seed + host})) *
                       (ms < BASELINE_MS ? 0.5 + draw(self->seed) : 1);
        rate *= rate < OUTAGE_RATE ? factors / hosts : 1;
        out_ms += (double)(BURST_MS * draw_arrivals(self->seed, hosts * BURSTS_A_DAY * (double)ms / DAY_MS)) /
                  hosts;
    }
    const double out = fmin(out_ms / (double)ms, 1);
    const uint64_t requests = draw_arrivals(self->seed, hosts * self->traffic->per_ms * (double)ms);
    return (struct monitor_counts){draw_errors(self->seed, requests, rate + (1 - rate) * OUTAGE_RATE * out),
                                   requests};
}

static struct monitor_check make_check(const struct fleet *self, uint64_t ms)
{
    const struct traffic *traffic = self->traffic;
    const struct monitor_counts counted = count_hosts(self, 0, self->reached, traffic->rate, ms);
    return (struct monitor_check){.hosts = self->reached,
                                  .counting = self->reached,
                                  .errors = counted.errors,
                                  .requests = counted.requests,
                                  .old =
                                      count_hosts(self, self->reached, traffic->hosts, traffic->old_rate, ms),
                                  .old_hosts = traffic->hosts - self->reached};
}

/* Of the signs, made-up traffic can raise only that of good answers. */
static void play_signs(struct fleet *self, const struct monitor_watch *watch, struct monitor_check *check,
                       struct canary_check *canary)
{
    struct signs *signs = &self->score.detail.signs;
    const uint64_t ms = watch->settings.interval_ms;
    const bool is_back = signs_send_back(signs, canary->host);
    const struct monitor_counts counted = is_back ? count_hosts(self, 0, 1, self->traffic->old_rate, ms)
                                                  : (struct monitor_counts){check->errors, check->requests};
    if (is_back)
        check->errors = check->requests = 0;
    canary->version = is_back ? signs->old_version : signs->new_version;
    usage_extend(&canary->total,
                 &(struct usage){.ms = ms, .requests = counted.requests, .errors = counted.errors});
    signs_take(signs, canary,
               release_score_setting(&self->score, watch, check, self->now_ms, self->traffic->hosts > 1));
}

static enum end play_stage(struct fleet *self, uint64_t quota, uint64_t pace)
{
    struct monitor_settings settings = release_score_settings(RELEASE_PROVE_SECONDS);
    struct monitor_watch watch;
    monitor_settings_resolve(&settings);
    monitor_counts_add(&self->score.before,
                       count_hosts(self, self->reached, quota, self->traffic->old_rate, BASELINE_MS));
    const struct monitor_counts recent =
        count_hosts(self, self->reached, quota, self->traffic->old_rate, settings.watch_ms);
    const struct usage usage = {
        .ms = settings.watch_ms, .requests = recent.requests, .errors = recent.errors};
    struct release_detail *detail = &self->score.detail;
    struct canary_check canary = {.host = "canary", .process = 1, .counts = true, .is_reversible = true};
    usage_extend(&detail->recent, &usage);
    if (self->reached > 0)
        release_score_next_stage(&self->score, false);
    else
        detail->signs = (struct signs){
            .host = canary.host,
            .old_version = "old",
            .new_version = "new",
            .baseline = {.usage = usage, .fewest_good = MONITOR_COUNT_MAX, .is_reversible = true}};
    self->now_ms += (quota - self->reached + pace - 1) / pace * SWITCH_MS;
    self->reached = quota;
    monitor_watch_begin(&watch, &settings, self->now_ms);
    while (watch.phase == MONITOR_WATCHING && self->score.doubt == DOUBT_NONE) {
        self->now_ms += settings.interval_ms;
        watch.next_ms = self->now_ms;
        struct monitor_check check = make_check(self, settings.interval_ms);
        check.is_old_sick = release_has_got_worse(check.old, self->score.before);
        play_signs(self, &watch, &check, &canary);
        (void)release_score_take(&self->score, &watch, watch.checks + 1, self->now_ms, &check, &self->arena);
    }
    return watch.phase == MONITOR_ROLLED_BACK ? ROLLED_BACK : watch.phase == MONITOR_PASSED ? PASSED : LEFT;
}

struct played release_odds_play(const struct traffic *traffic, uint64_t *seed)
{
    static const struct plan_guard_spec defaults;
    struct fleet self = {.traffic = traffic, .seed = seed, .hosts_seed = ~*seed, .now_ms = BASELINE_MS};
    const bool is_daily = traffic->is_noisy && traffic->outage_ms == 0;
    enum end end = PASSED;
    self.score.detail.applies = true;
    self.outage_from_ms = is_daily ? (uint64_t)(draw(seed) * DAY_MS)
                                   : BASELINE_MS + (uint64_t)(draw(seed) * RELEASE_PROVE_SECONDS * 1000);
    self.outage_to_ms = self.outage_from_ms + (is_daily ? DAILY_OUTAGE_MS : traffic->outage_ms);
    arena_init(&self.arena, ODDS_ARENA_BYTES);
    for (uint64_t stage = 0; stage < GUARD_STAGES && end == PASSED; stage++) {
        const uint64_t quota = guard_quota(&defaults, traffic->hosts, stage);
        if (quota > self.reached)
            end = play_stage(&self, quota, guard_pace(&defaults, traffic->hosts));
    }
    arena_done(&self.arena);
    return (struct played){end, self.now_ms - BASELINE_MS, self.reached};
}
