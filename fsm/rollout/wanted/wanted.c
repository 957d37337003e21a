#include "fsm/rollout/wanted/wanted.h"

#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "base/limits.h"
#include "fsm/rollout/storage/storage.h"

/* The plans of one artifact, and the host that they are asked for. */
struct question {
    const struct wanted_plan *plans;
    size_t plan_count;
    const struct wanted_host *host;
};

bool version_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

void wanted_stage_add(struct wanted_plan *self, const struct wanted_stage *stage)
{
    CHECK(stage->may_have || !stage->has, "plan %s has a host that no stage may have", self->plan_id);
    self->may_have |= stage->may_have;
    if (!stage->has || stage->phase == STAGE_PENDING)
        return;
    self->has = true;
    self->offers |= stage->phase != STAGE_HALTED;
    self->spoke_ms = amount_max(self->spoke_ms, stage->opened_ms);
}

/* --- what a plan says to the host --- */

bool wanted_taken_back(const struct wanted_plan *plan)
{
    return plan->phase == PLAN_CANCELLED || (plan->phase == PLAN_ROLLED_BACK && !plan->keeps);
}

static bool concerns(const struct wanted_plan *plan)
{
    return plan->has && plan->phase != PLAN_CANCELLED;
}

static bool offers_now(const struct wanted_plan *plan)
{
    return concerns(plan) && plan->offers && !plan->halted && !plan->is_suspended &&
           (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED);
}

static uint64_t last_word_ms(const struct wanted_plan *plan)
{
    return amount_max(plan->retried_ms, plan->spoke_ms);
}

static bool is_given_up(const struct wanted_plan *plan)
{
    return plan->failed_ms > plan->retried_ms;
}

/* Only a guarded plan remembers that after its rollback. */
static bool has_completed(const struct wanted_plan *plan)
{
    return plan->phase == PLAN_COMPLETED || (plan->is_on_trial && !plan->uninstalls);
}

/* --- what holds for a version --- */

static bool has_run(const struct question *all, const char *version)
{
    for (size_t i = 0; i < all->plan_count; i++)
        if (all->plans[i].ran && version_same(all->plans[i].version, version))
            return true;
    return version_same(all->host->on, version);
}

static bool was_healthy(const struct wanted_host *host, const char *version)
{
    for (size_t i = 0; i < host->ran_count; i++)
        if (version_same(host->ran[i], version))
            return true;
    return false;
}

const struct wanted_plan *wanted_decider(const struct wanted_plan *plans, size_t plan_count,
                                         const char *version)
{
    const struct wanted_plan *by_which_it_ran = NULL, *that_may_have = NULL;
    for (size_t i = 0; i < plan_count; i++) {
        const struct wanted_plan *plan = &plans[i];
        if (!version_same(plan->version, version))
            continue;
        if (concerns(plan))
            return plan;
        if (plan->ran && by_which_it_ran == NULL)
            by_which_it_ran = plan;
        if (plan->may_have && that_may_have == NULL)
            that_may_have = plan;
    }
    return by_which_it_ran != NULL ? by_which_it_ran : that_may_have;
}

bool wanted_is_foreign(const struct wanted_plan *plans, size_t plan_count, const char *version)
{
    bool ran_elsewhere = false, has_own = false;
    for (const struct wanted_plan *plan = plans; plan < plans + plan_count; plan++) {
        if (plan->may_have && version_same(plan->version, version))
            return false;
        ran_elsewhere |= plan->is_elsewhere && version_same(plan->version, version);
        has_own |= plan->may_have && has_completed(plan);
    }
    return ran_elsewhere && has_own;
}

static bool is_released_to_others(const struct question *all, const char *version)
{
    for (size_t i = 0; i < all->plan_count; i++)
        if (all->plans[i].is_for_others && version_same(all->plans[i].version, version))
            return true;
    return false;
}

/* It wasn't taken back for this host, which hasn't given it up either. */
static bool is_usable(const struct question *all, const char *version)
{
    const struct wanted_plan *plan = wanted_decider(all->plans, all->plan_count, version);
    return version != NULL && (plan == NULL || (!wanted_taken_back(plan) && !is_given_up(plan)));
}

/* The newest version that was healthy on the host and can still be used, other than the plan's. NULL: none is known */
static const char *find_last_run(const struct question *all, const struct wanted_plan *plan)
{
    for (size_t i = 0; plan != NULL && plan->checks_previous && i < all->host->ran_count; i++)
        if (!version_same(all->host->ran[i], plan->version) && is_usable(all, all->host->ran[i]) &&
            !wanted_is_foreign(all->plans, all->plan_count, all->host->ran[i]))
            return all->host->ran[i];
    return NULL;
}

/* A typed previous version may be a typo, or may still wait for an approval. */
static bool has_usable_previous(const struct question *all, const struct wanted_plan *plan)
{
    const char *version = plan->previous_version;
    if (!is_usable(all, version) || wanted_is_foreign(all->plans, all->plan_count, version))
        return false;
    if (!plan->checks_previous || has_run(all, version) || was_healthy(all->host, version))
        return true;
    const struct wanted_plan *its_plan = wanted_decider(all->plans, all->plan_count, version);
    if (its_plan != NULL)
        return concerns(its_plan) && !its_plan->is_on_trial;
    /* The host may have it on disk, and nothing better is known. */
    return find_last_run(all, plan) == NULL && !is_released_to_others(all, version);
}

bool wanted_adrift(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host)
{
    if (host->on == NULL)
        return host->by_hand_ms == 0;
    const struct wanted_plan *plan = wanted_decider(plans, plan_count, host->on);
    return plan != NULL && wanted_taken_back(plan) && host->by_hand_ms <= plan->repeated_ms;
}

/* --- the decision --- */

/* Its rollback brings the host to the previous version: one that ran the bad version, or came later. */
static bool brings_back(const struct question *all, const struct wanted_plan *plan)
{
    const bool came_later = all->host->has_agent && all->host->enrolled_ms > plan->ended_ms;
    return concerns(plan) && wanted_taken_back(plan) && (came_later || has_run(all, plan->version)) &&
           has_usable_previous(all, plan);
}

static bool may_uninstall(const struct question *all, const struct wanted_plan *leaves)
{
    const struct wanted_host *host = all->host;
    if (leaves->may_be_innocent || host->ran_count > (was_healthy(host, leaves->version) ? 1u : 0u))
        return false;
    for (size_t i = 0; i < all->plan_count; i++) {
        const struct wanted_plan *plan = &all->plans[i];
        if ((plan->may_have && has_completed(plan)) || (plan->ran && !plan->uninstalls))
            return false;
    }
    return leaves->uninstalls;
}

/* An artifact's newest plan whose version can't be used says what came before it. */
static struct wanted before_all(const struct question *all, const struct wanted_plan *waits_for)
{
    for (size_t i = 0; i < all->plan_count; i++) {
        const struct wanted_plan *plan = &all->plans[i];
        if (!is_usable(all, plan->version) && has_usable_previous(all, plan))
            return (struct wanted){plan->previous_version, plan, waits_for, WANTED_TAKEN_BACK};
    }
    const struct wanted_plan *leaves = wanted_decider(all->plans, all->plan_count, all->host->on);
    const char *last_run = find_last_run(all, leaves);
    if (last_run != NULL)
        return (struct wanted){last_run, leaves, waits_for, WANTED_TAKEN_BACK};
    if (leaves != NULL && may_uninstall(all, leaves))
        return (struct wanted){HOST_NO_VERSION, leaves, waits_for, WANTED_TAKEN_BACK};
    return (struct wanted){.waits_for = waits_for,
                           .why = all->host->on != NULL ? WANTED_NO_WAY_BACK : WANTED_NO_PLAN};
}

static bool keeps_trying(const struct question *all, const struct wanted_plan *plan)
{
    return all->host->has_nothing && plan->phase == PLAN_COMPLETED && is_given_up(plan) && offers_now(plan) &&
           wanted_decider(all->plans, all->plan_count, plan->version) == plan;
}

/* A host that returns from maintenance has to start some version meanwhile, so it takes the newest completed one. */
static struct wanted wait_for_plan(const struct question *all, const struct wanted_plan *next)
{
    const struct wanted_host *host = all->host;
    const bool catches_up = host->is_returning && host->by_hand_ms == 0 && next->phase != PLAN_COMPLETED;
    for (const struct wanted_plan *plan = next + 1;
         catches_up && plan < all->plans + all->plan_count && !version_same(host->on, plan->version); plan++)
        if (plan->phase == PLAN_COMPLETED && concerns(plan) && !wanted_taken_back(plan) && offers_now(plan) &&
            is_usable(all, plan->version))
            return (struct wanted){plan->version, plan, next, WANTED_OFFERED};
    return (struct wanted){NULL, next, next, WANTED_WAITS};
}

static struct wanted follow_plans(const struct wanted_plan *plans, size_t plan_count,
                                  const struct wanted_host *host, bool all_turns, bool skips_unproven)
{
    const struct question all = {plans, plan_count, host};
    const bool adrift = wanted_adrift(plans, plan_count, host);
    const struct wanted_plan *waits_for = NULL,
                             *leaves = adrift ? wanted_decider(plans, plan_count, host->on) : NULL;
    struct wanted home = {.by = NULL};
    uint64_t home_ms = 0; /* what older plans said before counts no more */
    for (const struct wanted_plan *plan = plans; plan < plans + plan_count; plan++) {
        const uint64_t word_ms = last_word_ms(plan);
        const bool is_on = version_same(host->on, plan->version);
        const bool is_way_back = leaves != NULL && plan > leaves;
        if ((host->is_pinned && plan < leaves) ||
            (is_way_back && skips_unproven && plan->phase == PLAN_ACTIVE && !plan->ran))
            continue;
        if (brings_back(&all, plan) && word_ms >= home_ms) {
            const bool keeps = host->by_hand_ms > plan->repeated_ms;
            home = (struct wanted){.version = keeps ? NULL : plan->previous_version,
                                   .by = plan,
                                   .why = keeps ? WANTED_BY_HAND : WANTED_TAKEN_BACK};
            home_ms = plan->ended_ms;
            continue;
        }
        if (plan->is_superseded && home.by == NULL &&
            version_same(find_last_run(&all, leaves), plan->version))
            return (struct wanted){plan->version, leaves, waits_for, WANTED_TAKEN_BACK};
        if (home.by == NULL && keeps_trying(&all, plan))
            return (struct wanted){NULL, plan, waits_for, WANTED_KEEPS_TRYING};
        if (!concerns(plan) || wanted_taken_back(plan) || !is_usable(&all, plan->version) ||
            (!offers_now(plan) && (!is_on || word_ms < home_ms)))
            continue;
        if (word_ms < home_ms)
            break;
        if (is_on)
            return (struct wanted){plan->version, plan, waits_for, WANTED_RUNS_IT};
        if (host->by_hand_ms > amount_max(plan->started_ms, plan->retried_ms) && !adrift)
            return (struct wanted){NULL, plan, waits_for, WANTED_BY_HAND};
        if (plan->had_turn || all_turns ||
            (plan->phase == PLAN_COMPLETED && (host->is_pinned || waits_for != NULL || is_way_back)))
            return (struct wanted){plan->version, plan, waits_for, WANTED_OFFERED};
        if (waits_for == NULL && !host->is_pinned) {
            waits_for = plan;
            if (!adrift)
                return wait_for_plan(&all, plan);
        }
    }
    if (home.by != NULL) {
        home.waits_for = waits_for;
        return home;
    }
    return adrift ? before_all(&all, waits_for)
                  : (struct wanted){.waits_for = waits_for, .why = WANTED_NO_PLAN};
}

/* --- the way back --- */

static struct wanted prefer_proven(const struct wanted_plan *plans, size_t plan_count,
                                   const struct wanted_host *host, bool all_turns)
{
    const struct wanted wanted = follow_plans(plans, plan_count, host, all_turns, true);
    const bool has_none = wanted.why == WANTED_NO_WAY_BACK ||
                          (wanted.why == WANTED_TAKEN_BACK && version_same(wanted.version, HOST_NO_VERSION));
    return has_none ? follow_plans(plans, plan_count, host, all_turns, false) : wanted;
}

/* An agent names no version while its worker is down, so the last healthy one stands for it. */
static const struct wanted_plan *find_plan_left(const struct question *all)
{
    const struct wanted_host *host = all->host;
    const bool is_unnamed = version_same(host->on, "unknown") && host->ran_count > 0;
    return wanted_decider(all->plans, all->plan_count, is_unnamed ? host->ran[0] : host->on);
}

bool wanted_is_rollback(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                        const struct wanted *wanted)
{
    if (wanted->why != WANTED_OFFERED)
        return wanted->why == WANTED_TAKEN_BACK;
    const struct wanted_plan *left = find_plan_left(&(struct question){plans, plan_count, host}),
                             *to = wanted->by;
    if (left == NULL ||
        version_same(to->version, HOST_NO_VERSION)) /* a host reports a released removal as a version */
        return false;
    if (to == left) /* its agent has gone back already */
        return to->ran;
    return to > left && (wanted_taken_back(left) || is_given_up(left)) &&
           (to->ran || to->phase == PLAN_COMPLETED);
}

/* @return NULL: no destination has failed */
static const struct wanted_plan *find_failed_destination(const struct question *all)
{
    const struct wanted_plan *left = find_plan_left(all);
    if (left == NULL || !wanted_taken_back(left))
        return NULL;
    for (const struct wanted_plan *plan = left + 1; plan < all->plans + all->plan_count; plan++)
        if (concerns(plan) && !wanted_taken_back(plan) && is_given_up(plan) &&
            plan->failed_ms > left->ended_ms &&
            (plan->phase == PLAN_COMPLETED || was_healthy(all->host, plan->version)))
            return plan;
    return NULL;
}

static struct wanted keep_destination(const struct question *all, struct wanted wanted)
{
    const struct wanted_plan *failed = find_failed_destination(all);
    if (failed == NULL || (wanted.version == NULL && wanted.why != WANTED_NO_WAY_BACK))
        return wanted;
    const struct wanted_plan *to = wanted_decider(all->plans, all->plan_count, wanted.version),
                             *next = wanted.waits_for != NULL && wanted.waits_for < failed ? wanted.waits_for
                                                                                           : NULL;
    return to != NULL && to < failed ? wanted : (struct wanted){NULL, failed, next, WANTED_WAY_BACK_FAILED};
}

const struct wanted_plan *wanted_find_barrier(const struct wanted_plan *plans, size_t plan_count,
                                              const char *newer, const char *older)
{
    const struct wanted_plan *first = wanted_decider(plans, plan_count, newer),
                             *end = wanted_decider(plans, plan_count, older);
    for (const struct wanted_plan *plan = first;
         plan != NULL && plan < (end != NULL ? end : plans + plan_count); plan++)
        if (plan->no_rollback && (plan == first || plan->may_have) && !plan->despite_no_rollback &&
            !first->despite_no_rollback)
            return plan;
    return NULL;
}

/* A host with nothing installed meets the data of the others, so it counts as coming from the newest version that has completed.
 * One whose version is unknown may have any that it has tried. */
static const char *find_origin(const struct wanted_plan *plans, size_t plan_count,
                               const struct wanted_host *host)
{
    const bool has_nothing = host->on == NULL || version_same(host->on, "unknown");
    for (const struct wanted_plan *plan = plans; has_nothing && plan < plans + plan_count; plan++)
        if ((plan->may_have && has_completed(plan)) ||
            (!host->has_nothing && (plan->ran || plan->failed_ms != 0)))
            return plan->version;
    return host->on;
}

/* --- after a recovery --- */

bool wanted_may_return(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                       const char *version)
{
    for (size_t i = 0; i < host->adopted.return_count; i++)
        if (version_same(host->adopted.returns_to[i], version))
            return true;
    for (size_t i = 0; i < plan_count; i++) /* then these plans have every barrier */
        if (plans[i].ordered_ms <= host->adopted.since_ms &&
            version_same(plans[i].version, host->adopted.version))
            return true;
    return version_same(host->adopted.version, version) ||
           version_same(host->adopted.version, HOST_NO_VERSION);
}

/* A suspended plan may roll itself back only because its hosts have moved on. A new plan of the host's own version has changed
 * nothing there, so only a person takes that version back. */
static bool is_recalled(const struct wanted_host *host, const struct wanted_plan *plan)
{
    return plan != NULL && wanted_taken_back(plan) && plan->repeated_ms > host->adopted.since_ms &&
           !(plan->is_automatic &&
             (plan->is_suspended || (plan->ordered_ms > host->adopted.since_ms &&
                                     version_same(plan->version, host->adopted.version))));
}

void wanted_suspend_plans(struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host)
{
    const uint64_t since_ms = host->adopted.since_ms;
    for (struct wanted_plan *plan = plans; host->adopted.version != NULL && plan < plans + plan_count; plan++)
        plan->is_suspended =
            plan->ordered_ms <= since_ms &&
            (plan->retried_ms <= since_ms || !wanted_may_return(plans, plan_count, host, plan->version));
    /* Once a person has rolled the host's version back, the plans before it are the way back, even if the host never ran them. */
    const struct wanted_plan *its_plan = wanted_decider(plans, plan_count, host->adopted.version);
    if (its_plan != NULL && its_plan->ordered_ms <= since_ms && is_recalled(host, its_plan))
        for (size_t i = (size_t)(its_plan - plans) + 1; i < plan_count; i++)
            plans[i].is_suspended &= plans[i].phase != PLAN_COMPLETED;
}

size_t wanted_count_newer(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                          const char *version)
{
    if (!version_same(host->adopted.version, version) || wanted_decider(plans, plan_count, version) != NULL)
        return plan_count;
    size_t count = 0;
    while (count < plan_count && plans[count].ordered_ms > host->adopted.since_ms)
        count++;
    return count;
}

static struct wanted keep_adopted(const struct question *all, struct wanted wanted)
{
    const struct wanted_host *host = all->host;
    const char *kept = host->adopted.version;
    if (kept == NULL || wanted.version == NULL || version_same(wanted.version, host->on))
        return wanted;
    const struct wanted stays = {.waits_for = wanted.waits_for, .why = WANTED_ADOPTED};
    const struct wanted_plan *to = wanted_decider(all->plans, all->plan_count, wanted.version),
                             *its_plan = wanted_decider(all->plans, all->plan_count, kept),
                             *left = find_plan_left(all);
    const bool is_new = to != NULL && !to->is_suspended;
    if (is_new && wanted.why == WANTED_OFFERED)
        return wanted;
    if (!is_recalled(host, left) && (left == NULL || left->is_suspended || !is_given_up(left)))
        return stays;
    if (is_new && (its_plan == NULL || to <= its_plan || is_recalled(host, its_plan)))
        return wanted;
    if (to != NULL && its_plan != NULL && to < its_plan && to->is_suspended)
        return stays; /* the lost history may have rolled that version back */
    if (is_recalled(host, its_plan))
        return wanted_may_return(all->plans, all->plan_count, host, wanted.version) ||
                       left->despite_no_rollback
                   ? wanted
                   : (struct wanted){NULL, its_plan, wanted.waits_for, WANTED_NO_ROLLBACK};
    const bool is_lost = version_same(kept, "unknown") || version_same(kept, host->on) ||
                         (version_same(kept, HOST_NO_VERSION) && !left->uninstalls);
    return is_lost ? stays : (struct wanted){kept, left, wanted.waits_for, WANTED_TAKEN_BACK};
}

/* --- all rules together --- */

struct wanted wanted_version(const struct wanted_plan *plans, size_t plan_count,
                             const struct wanted_host *host, bool all_turns)
{
    if (host->is_pinned && (host->on == NULL || !wanted_adrift(plans, plan_count, host)))
        return (struct wanted){.why = WANTED_PINNED};
    const struct question all = {plans, plan_count, host};
    const struct wanted wanted =
        keep_adopted(&all, keep_destination(&all, prefer_proven(plans, plan_count, host, all_turns)));
    const char *to = wanted.version != NULL     ? wanted.version
                     : wanted.waits_for != NULL ? wanted.waits_for->version
                                                : NULL;
    const struct wanted_plan *barrier =
        to != NULL ? wanted_find_barrier(plans, wanted_count_newer(plans, plan_count, host, to),
                                         find_origin(plans, plan_count, host), to)
                   : NULL;
    if (barrier == NULL)
        return wanted;
    const struct wanted_plan *next =
        wanted.waits_for != NULL && wanted.waits_for <= barrier ? wanted.waits_for : NULL;
    if (next != NULL &&
        next->phase == PLAN_COMPLETED) /* the host has skipped it, and has nowhere else to go */
        return (struct wanted){next->version, next, NULL, WANTED_OFFERED};
    return (struct wanted){NULL, barrier, next, WANTED_NO_ROLLBACK};
}

const struct wanted_plan *wanted_find_retry(const struct wanted_plan *plans, size_t plan_count,
                                            const struct wanted_host *host, enum retry_choice choice)
{
    if (host->is_pinned || host->by_hand_ms != 0)
        return NULL;
    const struct wanted_plan *installed = wanted_decider(plans, plan_count, host->on);
    bool may_have_lost_offer = host->has_nothing; /* to a newer plan, before its failure was on record */
    for (const struct wanted_plan *plan = plans; plan < plans + plan_count && plan != installed; plan++) {
        if (!concerns(plan) || wanted_taken_back(plan) ||
            wanted_decider(plans, plan_count, plan->version) != plan)
            continue;
        const bool is_completed = plan->phase == PLAN_COMPLETED;
        const bool has_tried = plan->failed_ms != 0 || plan->had_turn;
        const bool is_chosen =
            choice == RETRY_ANY_OPEN ||
            (choice == RETRY_SERVED_OPEN && text_is_listed(host->ran, host->ran_count, plan->version));
        if (offers_now(plan) &&
            (is_completed ? has_tried || may_have_lost_offer : has_tried && !host->has_nothing && is_chosen))
            return wanted_find_barrier(plans, plan_count, find_origin(plans, plan_count, host),
                                       plan->version) == NULL
                       ? plan
                       : NULL;
        if (is_completed)
            break;
        may_have_lost_offer = true;
    }
    return NULL;
}
