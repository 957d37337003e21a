/* It comes back: a host serves if a version would start there that has served on it since the last change ended.
 * The exceptions are those of docs/architecture.md. promise_back.c checks the same for the host's target. */
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

#define KEPT_MAX 3u
#define NONE     UINT32_MAX

static struct past {
    uint32_t served[KEPT_MAX]; /* versions, the newest first */
    uint32_t count;
    bool has_restored; /* its data, since it last served */
} pasts[FLEET_HOSTS_MAX];

static struct past *past_of(const struct sim_host *host)
{
    return &pasts[host - fleet.hosts];
}

void way_up_forget_host(const struct sim_host *host)
{
    *past_of(host) = (struct past){0};
}

/* --- what was ordered --- */

struct orders {
    uint64_t index;
    uint64_t completed, withdrawn, returning, banned; /* versions, as bits */
    bool is_paused;
};

static void add_plan(struct orders *self, const struct plan *plan, uint32_t number)
{
    const bool is_withdrawn = plan_is_withdrawn(plan);
    self->completed |= (uint64_t)(plan->phase == PLAN_COMPLETED) << number;
    self->returning |= (uint64_t)(plan->revert.state == REVERT_RUNNING) << number;
    self->withdrawn |= (uint64_t)is_withdrawn << number;
    self->banned |=
        (uint64_t)(is_withdrawn && (plan->revert.pace == REVERT_IMMEDIATE || plan->budget.is_final))
        << number;
    self->is_paused |= plan->phase == PLAN_PAUSED || plan->budget.is_paused || plan_is_frozen(plan);
}

static const struct orders *read_orders(void)
{
    static struct orders orders;
    struct plan plan;
    if (orders.index == reference_index())
        return &orders;
    orders = (struct orders){.index = reference_index(), .completed = 1};
    SCOPED_ARENA(arena, FLEET_ARENA);
    for (uint32_t number = 1; number <= fleet.shipped; number++)
        if (fleet_plan(reference_view(), number, &arena, &plan))
            add_plan(&orders, &plan, number);
    return &orders;
}

/* --- what the host has done --- */

/* An agent that couldn't read a manifest has to assume a backup. */
static bool may_restore(const struct sim_program *program, uint32_t from, uint32_t to, bool is_blind)
{
    const struct journal *journal = &program->core.journal;
    bool has_backup = is_blind || day.versions[from].has_before || day.versions[to].has_before ||
                      journal_find(journal, text_of("1.%u", to), NULL) == NULL;
    for (size_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        has_backup |= day.versions[fleet_number(journal->kept[i].version)].has_before;
    return has_backup && (day.versions[from].has_apply || day.versions[to].has_apply);
}

bool way_up_may_restore(const struct sim_program *program, uint32_t from, uint32_t to)
{
    return may_restore(program, from, to, program->host->has_read_errors);
}

static void forget_versions(struct past *self, uint32_t first, uint32_t last)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < self->count; i++)
        if (self->served[i] < first || self->served[i] > last)
            self->served[count++] = self->served[i];
    self->count = count;
}

/* A change has ended for a host once it serves a completed version, and no rollback is under way. */
static void note_service(struct past *self, uint32_t version)
{
    forget_versions(self, version, version);
    memmove(self->served + 1, self->served, (KEPT_MAX - 1) * sizeof self->served[0]);
    self->served[0] = version;
    self->count += self->count < KEPT_MAX;
    self->has_restored = false;
    if (self->count == 1 || (read_orders()->completed >> version & 1) == 0)
        return;
    for (uint32_t other = 0; other <= fleet.shipped; other++)
        if (other < version || ((read_orders()->withdrawn & ~read_orders()->returning) >> other & 1) != 0)
            forget_versions(self, other, other);
}

void way_up_note_service(void)
{
    settings_note_service();
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (program->core.report.well && worker_serves(program))
            note_service(past_of(host), fleet_number(program->core.report.now.version));
    }
}

void way_up_watch_action(const struct sim_program *program)
{
    const struct keeper_command *hook = &program->action.command;
    struct past *self = past_of(program->host);
    way_up_note_service();
    if (program->action.kind != ACTION_HOOK || strcmp(hook->kind, "apply") != 0)
        return;
    const uint32_t from = fleet_number(hook->from), to = fleet_number(hook->to);
    if (to < from && may_restore(program, from, to, program->has_loaded_blind)) {
        forget_versions(self, to + 1, NONE);
        self->has_restored = true;
    }
}

bool way_up_has_restored(const struct sim_host *host)
{
    return past_of(host)->has_restored;
}

/* --- what it is owed --- */

static bool would_start(const struct sim_program *program, uint32_t number)
{
    const struct sim_version *version = &day.versions[number];
    const enum sim_flaw left = program_version(program, program->link.version).flaw;
    return number >= program->host->broken_below && !version->is_outdated &&
           settings_would_start(program_next_value(program)) &&
           (version->flaw == FLAW_NONE || version->flaw == FLAW_ERRORS) &&
           (!version->is_lost ||
            journal_find(&program->core.journal, text_of("1.%u", number), NULL) != NULL) &&
           (version->has_apply || (left != FLAW_APPLY && left != FLAW_HOOK_HANGS));
}

static bool is_forbidden(const struct sim_program *program, uint32_t to)
{
    const uint32_t from = fleet_number(program->link.version);
    for (uint32_t number = to + 1; number <= from; number++)
        if (day.versions[number].no_rollback)
            return true;
    return (read_orders()->banned >> to & 1) != 0 || (to < from && way_up_may_restore(program, from, to));
}

static bool is_left_down(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    return day.is_sick && !worker_serves(program) && program->link.version[0] != '\0' && !host->gone &&
           !program_is_out(program) && !program->core.journal.by_hand && !read_orders()->is_paused &&
           !truth_is_pinned(host);
}

static uint32_t find_owed_version(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const struct past *self = past_of(host);
    for (uint32_t i = 0; i < self->count && is_left_down(host); i++)
        if (self->served[i] != fleet_number(program->link.version) && would_start(program, self->served[i]) &&
            !is_forbidden(program, self->served[i]))
            return self->served[i];
    return NONE;
}

bool way_up_is_owed(void)
{
    EACH_HOST (host)
        if (find_owed_version(host) != NONE || settings_are_owed(host))
            return true;
    return false;
}

/* A host that never had the withdrawn version gets it only from a person. */
static void check_advice(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const uint32_t newest = (uint32_t)fleet.shipped, linked = fleet_number(program->link.version);
    if (is_left_down(host) && linked < newest && day.versions[linked].is_outdated &&
        (read_orders()->withdrawn >> newest & 1) != 0 && would_start(program, newest) &&
        !is_forbidden(program, newest))
        PROMISE(way_out_advises("--despite withdrawn"), "way-out/stranded",
                "%s is down on %s, and `status` doesn't print the release of 1.%u, which would start there",
                host->name, program->link.version, newest);
}

void way_up_check(void)
{
    EACH_HOST (host) {
        const uint32_t owed = find_owed_version(host);
        PROMISE(owed == NONE, "comes-back/way-up", "%s is down on %s, although 1.%u would start there",
                host->name, host->programs[PROGRAM_WEB].link.version, owed);
        PROMISE(!settings_are_owed(host), "comes-back/way-up",
                "%s is down on value %u, although other settings would start there", host->name,
                worker_value(&host->programs[PROGRAM_WEB]));
        check_advice(host);
    }
}
