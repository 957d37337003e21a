#include "fsm/migrations/schema_3.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

static const char *read_id(struct span key, struct arena *arena)
{
    return arena_text(arena, (const char *)key.data + 1, key.bytes - 1);
}

/* --- artifacts --- */

/* This key exists only during the migration. Most clusters get none, and then no plan is read for their
 * hosts. */
static struct store_key old_rules_key(const char *artifact)
{
    struct store_key key = store_key1('m', span_text("old-rules/"));
    store_key_append(&key, span_text(artifact));
    return key;
}

static void note_artifact(struct apply *apply, struct span key)
{
    const char *artifact = read_id(key, apply->arena), *version = artifact + strlen(artifact) + 1, *plan_id;
    const size_t head = 1 + strlen(artifact) + 1 + strlen(version) + 1;
    uint64_t order;
    struct plan plan;
    plan_time_key_read(key, head, apply->arena, &order, &plan_id);
    const struct store_key note = old_rules_key(artifact);
    if (!reader_has(apply_reader(apply), &note) &&
        plan_read_alone(apply_reader(apply), plan_id, apply->arena, &plan) && plan_has_old_rules(&plan))
        store_put(apply->store, &note, span_of(NULL, 0));
}

/* --- hosts --- */

/* Where the plans take a host: now, and once it has had all its turns. NULL: it has no version, and gets none */
struct course {
    const char *next, *last;
};

static struct course find_course(struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++)
        seats->plans[i].is_suspended = false;
    wanted_suspend_plans(seats->plans, seats->count, &seats->is);
    const char *next = wanted_version(seats->plans, seats->count, &seats->is, false).version,
               *last = wanted_version(seats->plans, seats->count, &seats->is, true).version;
    return (struct course){next != NULL ? next : seats->is.on, last != NULL ? last : seats->is.on};
}

static bool is_same_course(struct course one, struct course other)
{
    return text_same(one.next, other.next) && text_same(one.last, other.last);
}

/* The last moment at which a plan with old rules gave an order. */
static uint64_t find_last_old_order_ms(const struct seats *seats)
{
    uint64_t last_ms = 0;
    for (size_t i = 0; i < seats->count; i++) {
        const struct wanted_plan *plan = &seats->plans[i];
        if (plan_has_old_rules(seats->all[i].plan))
            last_ms = amount_max(amount_max(last_ms, plan->ordered_ms),
                                 amount_max(plan->retried_ms, plan->repeated_ms));
    }
    return last_ms;
}

/* Tries rule (8) of wanted.h in memory: the host keeps this version against all orders up to that moment. */
static struct course try_keeping(struct seats *seats, const char *version, uint64_t since_ms)
{
    seats->is.adopted = (typeof(seats->is.adopted)){.version = version, .since_ms = since_ms};
    return find_course(seats);
}

/* A host that is on its way back continues to the version that it was promised. */
static bool keep_destination(struct seats *seats, struct course before)
{
    const struct wanted_plan *left = wanted_decider(seats->plans, seats->count, seats->is.on);
    return left != NULL && wanted_taken_back(left) && left->repeated_ms > 0 &&
           is_same_course(try_keeping(seats, before.next, left->repeated_ms - 1), before);
}

/* Newer plans still reach the host, unless only ignoring them keeps it in place. */
static void keep_place(const struct apply *apply, struct seats *seats, struct course before)
{
    const char *on = seats->is.on != NULL ? seats->is.on : HOST_NO_VERSION;
    const struct course kept = try_keeping(seats, on, find_last_old_order_ms(seats));
    if (!text_same(kept.next, seats->is.on) ||
        !(text_same(kept.last, seats->is.on) || text_same(kept.last, before.last)))
        (void)try_keeping(seats, on, host_moment(apply));
}

/* @return whether `seats->is.adopted` must be stored */
static bool keep_course(const struct apply *apply, struct seats *seats, struct course before,
                        struct course after)
{
    const struct host_artifact *row = seats->row;
    const bool has_given_up = row->version != NULL && host_end_of(row, &row->told) == HOST_GAVE_UP;
    if (!text_same(before.next, seats->is.on) && !has_given_up)
        return !text_same(after.next, before.next) && keep_destination(seats, before);
    if (text_same(after.next, seats->is.on) && text_same(after.last, seats->is.on))
        return false;
    keep_place(apply, seats, before);
    return true;
}

/* Old rules trust a plan's previous version, and know no other way back. Today's rules may choose another version. */
static void hold_artifact(struct apply *apply, const char *host_id, const char *artifact)
{
    const struct reader reader = apply_reader(apply);
    struct roster roster;
    struct seats seats;
    roster_open(&roster, reader, artifact);
    roster_read_newest(&roster, roster.line_count);
    if (seats_read(reader, apply->arena, artifact, roster.plans, roster.count, host_id, &seats)) {
        const struct course before = find_course(&seats);
        for (size_t i = 0; i < seats.count; i++)
            seats.plans[i].checks_previous = true;
        const struct course after = find_course(&seats);
        const bool differs = !is_same_course(before, after);
        if (differs && keep_course(apply, &seats, before, after)) {
            seats.row->adopted = (struct host_adopted){.version = seats.is.adopted.version,
                                                       .since_ms = seats.is.adopted.since_ms};
            host_write(apply, &seats.host);
            adoption_note_kept_version(apply);
        }
        if (differs)
            plan_round_join(apply, artifact, &host_id, 1);
    }
    roster_close(&roster);
}

static void hold_host(struct apply *apply, const char *host_id)
{
    struct host host;
    if (!host_read(apply_reader(apply), host_id, apply->arena, &host))
        return;
    for (size_t i = 0; i < host.artifact_count; i++) {
        const struct store_key note = old_rules_key(host.artifacts[i].told.name);
        if (!reader_has(apply_reader(apply), &note))
            continue;
        struct apply_part part;
        apply_part_begin(apply, &part);
        hold_artifact(apply, host_id, host.artifacts[i].told.name);
        apply_part_end(apply, &part);
    }
}

/* --- plans --- */

static bool is_old_plan(const struct plan *plan)
{
    return plan_has_old_rules(plan) || (plan_is_guarded(plan) && !plan->guard.score.detail.applies);
}

/* Hosts may now owe a report, so a deadline starts over. The scores for slow requests and bursts start at zero. */
static void rewrite_plan(struct apply *apply, struct plan *plan, void *)
{
    if (plan_has_old_rules(plan) && plan->started && !plan_phase_terminal(plan->phase))
        plan->thawed_ms = apply->time_ms;
    plan->rules = LEVEL_FLOOR;
    plan->guard.score.detail.applies = plan_is_guarded(plan);
}

static void move_plan(struct apply *apply, const char *plan_id)
{
    struct plan plan;
    if (!plan_read_alone(apply_reader(apply), plan_id, apply->arena, &plan))
        return;
    const struct store_key note = old_rules_key(plan.artifact.name);
    if (reader_has(apply_reader(apply), &note))
        store_delete(apply->store, &note);
    if (is_old_plan(&plan))
        plan_with(apply, plan_id, rewrite_plan, NULL);
}

/* --- monitors --- */

static bool is_old_watch(const struct monitor_watch *watch)
{
    return !watch->strict || !watch->adds_up;
}

/* A watch that is over is only shown, so it gets the sums and the limit that explain its verdict. */
static void complete_watch(struct monitor_watch *watch)
{
    const struct monitor_settings *settings = &watch->settings;
    for (size_t i = 0; !watch->adds_up && i < watch->window_count; i++)
        (void)monitor_score_add(&watch->score, settings->error_rate_bps, settings->window_checks,
                                &(struct monitor_counts){watch->window[i].errors, watch->window[i].requests},
                                &(struct monitor_counts){0});
    for (size_t i = 0; i < watch->window_count; i++)
        watch->window[i].allowed_bps = monitor_score_allowed_bps(&watch->score, settings->error_rate_bps);
}

/* Checks from before the migration count for no rule that is new to them. */
static void continue_watch(struct monitor_watch *watch, uint64_t now_ms)
{
    for (size_t i = 0; i < watch->window_count; i++)
        watch->window[i].allowed_bps = MONITOR_BPS;
    /* the watch has passed, and continues to check for as long as its stage is open */
    if (watch->next_ms == 0)
        watch->next_ms = now_ms + watch->settings.interval_ms;
}

static void move_monitor(struct apply *apply, const char *plan_id)
{
    const struct reader reader = apply_reader(apply);
    struct monitor monitor;
    struct monitor_watch *watch = &monitor.watch;
    struct plan plan;
    if (!monitor_read(reader, plan_id, apply->arena, &monitor) || !is_old_watch(watch))
        return;
    if ((watch->phase == MONITOR_WATCHING || watch->phase == MONITOR_PASSED) &&
        plan_read_alone(reader, plan_id, apply->arena, &plan) && monitor_current(reader, &plan, &monitor))
        continue_watch(watch, apply->time_ms);
    else
        complete_watch(watch);
    watch->strict = watch->adds_up = true;
    monitor_write(apply, &monitor);
}

static void name_watched_version(struct apply *apply, const char *plan_id)
{
    const struct store_key key = monitor_plan_key(plan_id);
    struct plan plan;
    if (plan_read_alone(apply_reader(apply), plan_id, apply->arena, &plan))
        store_put(apply->store, &key,
                  span_text(arena_printf(apply->arena, "%s/%s", plan.artifact.name, plan.artifact.version)));
}

/* --- the row --- */

void schema_3_move_record(struct apply *apply, struct span key, struct span value)
{
    struct apply_part part;
    apply_part_begin(apply, &part);
    const char kind = *(const char *)key.data, *id = read_id(key, apply->arena);
    if (kind == 'V')
        note_artifact(apply, key);
    else if (kind == 'h')
        hold_host(apply, id);
    else if (kind == 'p')
        move_plan(apply, id);
    else if (kind == 'w')
        move_monitor(apply, id);
    else if (value.bytes == 0)
        name_watched_version(apply, id);
    apply_part_end(apply, &part);
}

bool schema_3_has_record(struct reader reader, struct arena *arena, struct span key, struct span value)
{
    struct plan plan;
    struct monitor monitor;
    switch (*(const char *)key.data) {
    case 'p':
        return reader_unpack(reader, &plan_schema, value, arena, &plan) && !is_old_plan(&plan);
    case 'w':
        return reader_unpack(reader, &monitor_schema, value, arena, &monitor) &&
               !is_old_watch(&monitor.watch);
    case 'W':
        return value.bytes > 0;
    default:
        return true;
    }
}
