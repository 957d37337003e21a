/* Goal: whatever its actions answer and whatever is wished, the core keeps its invariants, and comes to rest once things work again.
 * Method: seeded walks in which any action may fail, wishes change at any moment, and the agent is killed between any two actions.
 * The core's own checks end the program at a step that its table doesn't have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/core.h"
#include "base/logger.h"
#include "chaos/sim/random.h"

#define SEEDS 300u
#define STEPS 2000u

static const struct edge_settings settings = {
    .limits = {.crash_seconds = 5, .canary_seconds = 5, .versions = 3}};

struct walk {
    struct random random;
    uint32_t failure_percent; /* 0: everything works */
    uint64_t now_ms;
    struct unit_core core;
    struct unit_action action;
    struct unit_wishes wishes;
    struct journal journal; /* on disk, like these three: */
    struct restart_record restart;
    struct release linked;
    struct revisions revisions;
    bool has_ports;
    struct keeper_status spare;
    unit_state_set visited;
};

static bool chance(struct walk *self, uint32_t percent)
{
    return random_chance(&self->random, percent);
}

static bool goes_wrong(struct walk *self)
{
    return chance(self, self->failure_percent);
}

static void start_agent(struct walk *self)
{
    self->core = (struct unit_core){.settings = &settings,
                                    .journal = self->journal,
                                    .is_recorded = true,
                                    .revisions = self->revisions,
                                    .restart.record = self->restart};
    self->wishes = (struct unit_wishes){0};
    self->action = (struct unit_action){.kind = ACTION_REST};
    unit_core_start(&self->core, "web");
}

static struct offer draw_offer(struct walk *self)
{
    struct offer offer = {.name = "web",
                          .direction = (enum offer_direction)(
                              chance(self, 50) ? 0 : random_between(&self->random, 0, DIRECTION_ROLLBACK))};
    offer.is_immediate = chance(self, 20);
    offer.is_retry = chance(self, 10);
    offer.aborts = chance(self, 10);
    offer.remove = chance(self, 10);
    offer.shadow = self->has_ports ? random_between(&self->random, 0, SHADOW_COUNT - 1) : SHADOW_NONE;
    offer.release.version[0] = (char)random_between(&self->random, '1', '5');
    if (chance(self, 80))
        offer.release.sha256[0] = offer.release.version[0];
    return offer;
}

/* Of two scopes, or none. */
static void draw_revision(struct walk *self, char id[REVISION_ID_BYTES])
{
    static const char *const ids[] = {"", "", REVISION_NONE, "aaaaaaaa.1", "aaaaaaaa.2", "bbbbbbbb.3"};
    snprintf(id, REVISION_ID_BYTES, "%s", ids[random_between(&self->random, 0, 5)]);
}

static void change_wishes(struct walk *self)
{
    struct unit_wishes *wishes = &self->wishes;
    struct offer offer = draw_offer(self);
    const uint32_t what = random_between(&self->random, 0, 12);
    if (what < 4)
        snprintf(offer.offer_id, sizeof offer.offer_id, "%u", (unsigned)self->now_ms);
    else if (what < 7)
        offer = wishes->offer;
    offer.is_prefetch = what == 7 && chance(self, 70);
    if (what < 8) {
        wishes_take_answer(wishes, (what < 7 || offer.is_prefetch) && offer.name[0] ? &offer : NULL,
                           chance(self, 15), self->core.report.offer_id, self->now_ms);
        wishes->is_canary = chance(self, 50);
        wishes->is_settings_canary = chance(self, 50);
        draw_revision(self, wishes->revision.id);
        wishes->revision.answer++;
    } else if (what == 8 && !wishes->command.name[0]) {
        offer.restart = chance(self, 25);
        offer.unlock_seconds = chance(self, 15);
        wishes->command = offer;
    } else if (what == 9) {
        snprintf(wishes->restart.id, sizeof wishes->restart.id, "%u", (unsigned)self->now_ms);
        draw_revision(self, wishes->restart.revision);
        wishes->restart.healthy_seconds = chance(self, 30);
    } else if (what == 12) {
        wishes->leave = wishes->leave != LEAVE_NONE ? LEAVE_NONE
                        : chance(self, 70)          ? LEAVE_DRAINED
                                                    : LEAVE_ANYWAY;
    } else if (what == 10) {
        wishes->is_stopping = true;
    } else {
        start_agent(self);
    }
}

static struct version_traits draw_traits(struct walk *self)
{
    const uint64_t bits = random_next(&self->random);
    const bool has_ports = self->has_ports && (bits & 61440) != 0;
    return (struct version_traits){.is_readable = true,
                                   .ports = {has_ports, 2 * has_ports},
                                   .has_worker = bits & 3,
                                   .has_probe = bits & 4,
                                   .has_hold = bits & 8,
                                   .has_before = bits & 16,
                                   .has_apply = (bits & 32) && !has_ports,
                                   .no_rollback = (bits & 192) == 0,
                                   .is_kept = (bits & 768) == 0,
                                   .has_drain = bits & 1024,
                                   .has_undrain = (bits & 2048) || has_ports,
                                   .start_ms = 3000};
}

static void write_journal(struct walk *self)
{
    struct error error = {0};
    struct bytes packed;
    bytes_init(&packed, 0);
    journal_pack(&self->core.journal, &packed);
    assert_int_equal(journal_unpack(bytes_span(&packed), &self->journal, &error), ERROR_OK);
    assert_int_equal(self->journal.failure, self->core.journal.failure);
    bytes_done(&packed);
}

static void act_on_disk(struct walk *self, struct unit_event *event)
{
    const enum unit_action_kind kind = self->action.kind;
    const bool takes_effect = event->error.code == ERROR_OK || chance(self, 50);
    if (kind == ACTION_WRITE_JOURNAL && takes_effect)
        write_journal(self);
    if (kind == ACTION_WRITE_RESTART && takes_effect)
        self->restart = self->core.restart.record;
    if (kind == ACTION_WRITE_SETTINGS && takes_effect)
        self->revisions = self->core.revisions;
    event->revisions = self->revisions;
    if (kind == ACTION_LINK && takes_effect)
        self->linked = *self->action.release;
    if (self->core.state == STATE_STOPPING)
        assert_int_equal(self->journal.step, STEP_SWITCHING);
    if (kind == ACTION_HOOK && strcmp(self->action.command.kind, "drain") == 0)
        assert_true(journal_is_drained(&self->journal));
    event->may_be_switching = self->journal.step == STEP_SWITCHING;
    event->release = kind == ACTION_FETCH ? *self->action.release : self->linked;
    event->release.sha256[0] = event->release.version[0];
}

static void take_step(struct walk *self)
{
    static const enum error_code errors[] = {ERROR_IO, ERROR_CONFLICT, ERROR_BUSY, ERROR_CLOSED,
                                             ERROR_UNAVAILABLE};
    struct unit_event event = {.wishes = &self->wishes,
                               .failure = FAILURE_DOWNLOAD,
                               .look.worker = {.worker = 7, .began_ms = 1, .started_ms = 1}};
    event.now_ms = event.wall_ms = self->now_ms += random_between(&self->random, 1, 800);
    event.loaded = draw_traits(self);
    event.other = draw_traits(self);
    event.has_keeper = chance(self, 50);
    event.lost_ms = goes_wrong(self);
    event.is_window_closed = goes_wrong(self);
    event.look.worker.exits = goes_wrong(self) ? 3 : 0;
    event.look.is_healthy = event.probe.passed = !goes_wrong(self);
    if (goes_wrong(self))
        event.error.code = errors[random_between(&self->random, 0, 4)];
    if (unit_must_cancel(&self->core, &self->wishes) && chance(self, 80))
        event.error.code = ERROR_CLOSED;
    act_on_disk(self, &event);
    if (self->action.kind == ACTION_STOP)
        self->spare = (struct keeper_status){0};
    if (self->action.kind == ACTION_START && self->core.journal.is_beside)
        self->spare = (struct keeper_status){.worker = 8, .sha256 = {self->core.journal.now.sha256[0]}};
    event.spare = self->spare;
    if (self->action.kind == ACTION_COMPARE)
        event.comparison.verdict = chance(self, 50) ? COMPARISON_SAME : COMPARISON_DIFFERENT;
    const struct lease_terms terms = {chance(self, 80), chance(self, 30) ? self->core.report.lease : 0};
    const bool must_wait = self->core.state == STATE_ASKING_LEASE && self->core.report.well &&
                           terms.is_needed && terms.granted == 0;
    self->wishes.offer.lease = self->wishes.restart.lease = terms;
    event.awaits_neighbour = chance(self, 50);
    self->action = unit_step(&self->core, &event);
    assert_false(must_wait &&
                 (self->core.state == STATE_INSPECTING || self->core.state == STATE_RESTART_BEGINNING));
    if (self->action.kind != ACTION_WRITE_SETTINGS) /* it reports what the next worker would get */
        assert_string_equal(self->core.report.revision, self->revisions.current);
    self->visited |= (unit_state_set)1 << self->core.state;
    if (self->action.dealt)
        wishes_drop(&self->wishes, self->action.dealt);
    if (self->action.kind == ACTION_EXIT)
        start_agent(self);
}

static void assert_comes_to_rest(struct walk *self)
{
    self->failure_percent = 0;
    self->wishes.is_held = false;
    self->wishes.leave = LEAVE_NONE;
    for (uint32_t i = 0; i < 300; i++) {
        self->wishes.heard_ms = self->now_ms;
        take_step(self);
    }
    assert_null(wishes_first(&self->wishes));
    assert_true(self->core.is_idle);
    assert_int_equal(self->core.report.absence, ABSENCE_NONE);
    assert_int_equal(self->core.report.lease, 0);
    assert_false(self->core.journal.owes_apply);
    assert_false(journal_is_drained(&self->core.journal));
    assert_int_equal(report_activity(&self->core.report), ACTIVITY_IDLE);
}

static void random_walks_keep_to_the_table(void **state)
{
    const char *first = getenv("AUTONOMY_SEED");
    unit_state_set visited = 0;
    (void)state;
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct walk walk = {.failure_percent = 5 + seed % 40, .has_ports = seed % 3 == 0};
        walk.random = random_of(first ? strtoull(first, NULL, 10) : 0, seed);
        start_agent(&walk);
        for (uint32_t i = 0; i < STEPS; i++) {
            while (chance(&walk, 3 + seed % 25))
                change_wishes(&walk);
            take_step(&walk);
        }
        assert_comes_to_rest(&walk);
        visited |= walk.visited;
    }
    assert_true(visited == ((unit_state_set)1 << UNIT_STATE_COUNT) - 1);
}

/* --- the table in agent/README.md --- */

static void print_row(FILE *out, const struct unit_state_row *row)
{
    fprintf(out, "| %s | %s |", row->name, unit_action_names[row->action]);
    for (uint32_t i = 0, count = 0; i < UNIT_INTERRUPT_COUNT; i++)
        if (row->interrupts >> i & 1)
            fprintf(out, "%s %s", count++ > 0 ? "," : "", unit_interrupt_names[i]);
    fputs(" |", out);
    for (uint32_t i = 0, count = 0; i < UNIT_STATE_COUNT; i++)
        if (row->successors >> i & 1)
            fprintf(out, "%s %s", count++ > 0 ? "," : "", unit_states[i].name);
    fputs(" |\n", out);
}

static void readme_prints_the_table(void **state)
{
    static char table[16384], readme[65536];
    FILE *out = fmemopen(table, sizeof table, "w"), *in = fopen("agent/README.md", "r");
    (void)state;
    assert_true(out && in && fread(readme, 1, sizeof readme - 1, in) > 0);
    fputs("| state | action | cancelled by | next |\n| --- | --- | --- | --- |\n", out);
    for (uint32_t i = 0; i < UNIT_STATE_COUNT; i++)
        print_row(out, &unit_states[i]);
    fclose(out);
    fclose(in);
    if (strstr(readme, table) == NULL) {
        fputs(table, stdout);
        fail_msg("agent/README.md needs the table above");
    }
}

/* Takes the place of the logger, which would print a line for every failed action. */
void logger_write(enum logger_level level, const char *module, const char *event, const char *format, ...)
{
    (void)level, (void)module, (void)event, (void)format;
}

const char *logger_prefix(enum logger_level level)
{
    (void)level;
    return "";
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_walks_keep_to_the_table),
                                       cmocka_unit_test(readme_prints_the_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
