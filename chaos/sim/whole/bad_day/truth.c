#include "chaos/sim/whole/bad_day/truth.h"

#include <ctype.h>
#include <string.h>

static struct truth truths[FLEET_HOSTS_MAX];

const struct truth *truth_of(const struct sim_host *host)
{
    return &truths[host - fleet.hosts];
}

void truth_forget_host(const struct sim_host *host)
{
    truths[host - fleet.hosts] = (struct truth){0};
}

bool truth_has_held(const struct sim_host *host, enum fact fact, uint64_t since_ms)
{
    const struct truth *self = truth_of(host);
    return (self->facts >> fact & 1) != 0 || (self->ended_ms[fact] != 0 && self->ended_ms[fact] >= since_ms);
}

static uint64_t later_ms(uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

/* A recovery counts from when the agent could report it. */
static uint64_t find_up_ms(const struct sim_host *host)
{
    const uint64_t *ended_ms = truth_of(host)->ended_ms;
    return TRUTH_REPORT_MS + later_ms(later_ms(ended_ms[FACT_DOWN], ended_ms[FACT_SWITCHING]),
                                      later_ms(ended_ms[FACT_AWAY], ended_ms[FACT_BLIND]));
}

static uint64_t version_bit(const struct sim_host *host)
{
    return 1ull << fleet_number(host->programs[PROGRAM_WEB].keeper.version) % 64;
}

static void count_exits(struct truth *self, const struct sim_host *host)
{
    const uint32_t exits = host->programs[PROGRAM_WEB].keeper.status.exits;
    const uint32_t unseen = 1u << FACT_DOWN | 1u << FACT_SWITCHING | 1u << FACT_AWAY | 1u << FACT_BLIND;
    if ((self->facts & unseen) == 0 && world.now_ms > find_up_ms(host) + MINUTE_MS)
        self->exited_versions = self->exits = 0;
    if (exits > self->counted_exits) {
        self->exits += exits - self->counted_exits;
        self->exited_versions |= version_bit(host);
    }
    self->counted_exits = exits;
}

static bool is_shaky(const struct sim_host *host)
{
    const struct truth *self = truth_of(host);
    const struct keeper_status *worker = &host->programs[PROGRAM_WEB].keeper.status;
    const uint64_t up_ms = find_up_ms(host);
    if (self->exits >= KEEPER_RESTARTS_MIN && self->exits > worker->exits &&
        (self->exited_versions & version_bit(host)) != 0)
        return true; /* its crash loop has lasted through a switch */
    if (worker->restarts < 2 || truth_has_held(host, FACT_SWITCHING, world.now_ms) ||
        WORLD_WALL_MS + up_ms < worker->restarts_since_ms)
        return worker->restarts >= 2;
    const uint64_t usual_ms = (WORLD_WALL_MS + up_ms - worker->restarts_since_ms) / (worker->restarts - 1);
    return world.now_ms < up_ms + later_ms(2 * usual_ms, TRUTH_RECOVERY_MS);
}

static uint32_t read_facts(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const struct keeper_status *worker = &program->keeper.status;
    const bool is_restarting = program->restart.step == RESTART_BEGUN && program->restart.order.id[0] != '\0';
    const bool is_being_killed = program->core.state == STATE_RESTART_STOPPING && host->has_stuck_worker;
    const bool is_present = !host->is_down && !host->is_offline && host->asked_ms >= host->started_ms,
               is_up = worker_serves(program) && !program->is_drained,
               is_empty = program->link.version[0] == '\0' || program->core.journal.now.version[0] == '\0',
               is_switching = program_is_switching(program) || program->core.report.doing >= UNIT_SWITCHING,
               is_looping = worker->restarts >= KEEPER_RESTARTS_MIN &&
                            world.now_ms < worker->began_ms + TRUTH_RECOVERY_MS,
               is_steady = is_up && !is_looping;
    const bool holds[FACT_COUNT] = {
        [FACT_PRESENT] = is_present,
        [FACT_AWAY] = !is_present,
        [FACT_UP] = is_up,
        [FACT_DOWN] = !is_up,
        [FACT_UNPROBED] = !is_up || is_being_killed ||
                          (truth_has_held(host, FACT_UNPROBED, world.now_ms) &&
                           (is_switching || program->core.report.absence != ABSENCE_NONE ||
                            program->core.journal.owes_apply || program->core.state == STATE_LOADING_DEBT ||
                            program->core.state == STATE_REPAYING)),
        [FACT_STEADY] = is_steady,
        [FACT_SHAKY] = is_shaky(host),
        [FACT_SWITCHING] = is_switching || program->core.report.absence != ABSENCE_NONE || is_empty ||
                           !program->core.report.was_looked_at || is_restarting,
        [FACT_RESTING] = !is_switching || is_up,
        [FACT_OWING] = program->core.undrain_has_failed || program->core.state == STATE_UNDRAINING ||
                       (day.has_ports && journal_is_drained(&program->core.journal)),
        [FACT_BLIND] = host->has_read_errors || program->core.journal.owes_apply ||
                       !program->core.report.was_looked_at ||
                       (truth_has_held(host, FACT_BLIND, world.now_ms) &&
                        program->core.state != STATE_RESTING && !program->action.keeps_watch),
        [FACT_EMPTY] = is_empty,
        [FACT_ERRORS] = host->failing_ms != 0 || program->keeper.has_errors,
        [FACT_BEARABLE] = host->failing_ms == 0 || !is_steady || is_switching || !is_present,
        [FACT_USEFUL] =
            is_present && is_up && truth_has_held(host, FACT_BEARABLE, world.now_ms - TRUTH_ERRORS_MS)};
    uint32_t facts = 0;
    for (enum fact fact = 0; fact < FACT_COUNT; fact++)
        facts |= (uint32_t)holds[fact] << fact;
    return facts;
}

void truth_update(void)
{
    EACH_HOST (host) {
        struct truth *self = &truths[host - fleet.hosts];
        count_exits(self, host);
        const uint32_t facts = read_facts(host), ended = self->facts & ~facts;
        for (enum fact fact = 0; ended >> fact != 0; fact++)
            if ((ended >> fact & 1) != 0)
                self->ended_ms[fact] = world.now_ms;
        if (facts != self->facts) {
            world_note("facts", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), facts);
            day.changed_ms = world.now_ms;
        }
        self->facts = facts;
        if (!truth_has_held(host, FACT_AWAY, world.now_ms - TRUTH_REPORT_MS))
            self->reported_ms = world.now_ms - TRUTH_REPORT_MS;
        const bool was_unwatched = /* the old worker, while a new one started beside it */
            day.has_ports && truth_has_held(host, FACT_SWITCHING, world.now_ms - TRUTH_ERRORS_MS);
        if (!truth_has_held(host, FACT_AWAY, world.now_ms - TRUTH_ERRORS_MS) && !was_unwatched)
            self->rated_ms = world.now_ms - TRUTH_ERRORS_MS;
    }
}

bool truth_is_pinned(const struct sim_host *host)
{
    SCOPED_ARENA(arena, FLEET_ARENA);
    const struct host_artifact *row =
        host_read_artifact(view_reader(reference_view()), host->name, "web", &arena);
    return row != NULL && row->pin != NULL;
}

const char *truth_describe(const struct sim_host *host)
{
    static const char *const names[FACT_COUNT] = {"present", "away",      "up",      "down",     "steady",
                                                  "shaky",   "switching", "resting", "blind",    "empty",
                                                  "errors",  "bearable",  "useful",  "unprobed", "owing"};
    const struct truth *self = truth_of(host);
    const char *text = "";
    for (enum fact fact = 0; fact < FACT_COUNT; fact++)
        if ((self->facts >> fact & 1) != 0)
            text = text_of("%s, %s", text, names[fact]);
        else if (self->ended_ms[fact] != 0)
            text = text_of("%s, %s %.1f s ago", text, names[fact],
                           (double)(world.now_ms - self->ended_ms[fact]) / 1000);
    return text_of("%s (agent %s%s)", host->name, unit_states[host->programs[PROGRAM_WEB].core.state].name,
                   text);
}

bool truth_is_named(const struct sim_host *host, const char *list)
{
    for (const char *at = list; (at = strstr(at, host->name)) != NULL; at++)
        if (!isdigit((unsigned char)at[strlen(host->name)]))
            return true;
    return false;
}

bool truth_is_listed(const struct sim_host *host, const char *list)
{
    return truth_is_named(host, list) || strstr(list, " more") != NULL || strstr(list, " and others") != NULL;
}
