/* Goal: the core follows the table of a rollback, pays for each drain, and tries again while nothing serves.
 * Method: a scripted host with versions 1 to 3 writes down its hooks, stops and starts. The agent can be killed in any state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/core.h"

#define STEP_MS      100u
#define SETTLE_STEPS 40u /* enough for a switch and its return; shorter than the pause before a retry */

static const struct edge_settings settings = {.limits = {.crash_seconds = 1, .versions = 3}};

static struct scripted_host {
    struct version_traits traits[4];
    const char *broken;  /* deeds that fail, such as "start1 apply2 " */
    const char *hanging; /* likewise, until they are cancelled */
    char deeds[1024];
    uint64_t now_ms, drain_seconds;
    struct release link, keeper;
    struct journal disk;
    struct unit_core core;
    struct unit_action action;
    struct unit_wishes wishes;
} host;

/* --- the host --- */

static bool is_among(const char *list, const char *kind, const char *version)
{
    char deed[128];
    (void)text_print(deed, sizeof deed, "%s%s ", kind, version);
    const char *found = list ? strstr(list, deed) : NULL;
    return found && (found == list || found[-1] == ' ');
}

static void note_deed(const char *kind, const char *version)
{
    const size_t used = strlen(host.deeds);
    (void)text_print(host.deeds + used, sizeof host.deeds - used, "%s%s ", kind, version);
}

static struct version_traits read_traits(const struct release *release)
{
    struct version_traits traits = host.traits[release->version[0] ? release->version[0] - '0' : 0];
    traits.is_readable = true;
    traits.has_worker = traits.has_probe = release->version[0] != '\0';
    traits.is_kept = traits.has_worker && host.keeper.version[0] == release->version[0];
    traits.start_ms = 60000;
    traits.stop_ms = 7000;
    return traits;
}

static void keep_worker(struct unit_event *event)
{
    const struct release *release = host.action.release;
    const bool is_dead = is_among(host.broken, "start", release->version);
    if (event->loaded.has_worker && !event->loaded.is_kept)
        note_deed("start", release->version);
    host.keeper = *release;
    event->look.worker = is_dead ? (struct keeper_status){.exits = 3, .restarts = 3, .began_ms = host.now_ms}
                                 : (struct keeper_status){.worker = 7};
    event->look.is_healthy = event->probe.passed =
        !is_dead && !is_among(host.hanging, "start", release->version);
}

static void write_journal(void)
{
    struct error error = {0};
    struct bytes packed;
    bytes_init(&packed, 0);
    journal_pack(&host.core.journal, &packed);
    const enum error_code code = journal_unpack(bytes_span(&packed), &host.disk, &error);
    bytes_done(&packed);
    assert_int_equal(code, ERROR_OK);
}

/* @return false: it is still running */
static bool run_hook(struct unit_event *event)
{
    const struct keeper_command *command = &host.action.command;
    const bool is_cancelled = unit_must_cancel(&host.core, &host.wishes);
    if (!is_cancelled && is_among(host.hanging, command->kind, command->sha256))
        return false;
    note_deed(command->kind, command->sha256);
    if (strcmp(command->kind, "drain") == 0)
        host.drain_seconds = command->seconds;
    event->error.code = is_cancelled                                            ? ERROR_CLOSED
                        : is_among(host.broken, command->kind, command->sha256) ? ERROR_CONFLICT
                                                                                : ERROR_OK;
    return true;
}

static void take_step(void)
{
    const enum unit_action_kind kind = host.action.kind;
    host.now_ms += STEP_MS;
    struct unit_event event = {.wishes = &host.wishes,
                               .now_ms = host.now_ms,
                               .loaded = read_traits(host.action.release),
                               .other = read_traits(host.action.other),
                               .has_keeper = host.keeper.version[0] != '\0',
                               .release = kind == ACTION_FETCH ? *host.action.release : host.link};
    if (kind == ACTION_HOOK && !run_hook(&event))
        return;
    if (kind == ACTION_WRITE_JOURNAL)
        write_journal();
    if (kind == ACTION_LINK)
        host.link = *host.action.release;
    if (kind == ACTION_STOP && event.has_keeper) {
        note_deed("stop", host.keeper.version);
        host.keeper = (struct release){0};
    }
    if (kind == ACTION_START || (kind == ACTION_LOOK && !host.core.journal.owes_apply))
        keep_worker(&event);
    host.action = unit_step(&host.core, &event);
    if (host.action.dealt)
        wishes_drop(&host.wishes, host.action.dealt);
}

static void take_steps(uint32_t count)
{
    while (count-- > 0)
        take_step();
}

static void start_agent(void)
{
    host.core = (struct unit_core){.settings = &settings, .journal = host.disk, .is_recorded = true};
    host.wishes = (struct unit_wishes){0};
    host.action = (struct unit_action){.release = &host.link, .other = &host.link};
    unit_core_start(&host.core, "web");
}

static void kill_agent_in(enum unit_state state, uint32_t times)
{
    for (; times > 0; times--, start_agent())
        for (uint32_t steps = 0; host.core.state != state; take_step())
            assert_true(++steps < SETTLE_STEPS);
}

/* The host has run 1, and serves 2. */
static int set_up(void **state)
{
    const struct release one = {.version = "1", .sha256 = "1"}, two = {.version = "2", .sha256 = "2"};
    (void)state;
    host = (struct scripted_host){.link = two, .keeper = two, .disk = {.now = two, .kept = {two, one}}};
    start_agent();
    return 0;
}

static void send_offer(char version, struct offer offer)
{
    offer.name[0] = 'w';
    offer.release.version[0] = offer.release.sha256[0] = version;
    (void)text_print(offer.offer_id, sizeof offer.offer_id, "%c", version);
    wishes_take_answer(&host.wishes, &offer, false, host.core.report.offer_id, host.now_ms);
}

#define UPDATE(version)    send_offer(version, (struct offer){0})
#define ROLL_BACK(version) send_offer(version, (struct offer){.direction = DIRECTION_ROLLBACK})
#define EXPECT(expected, serves)                                                                             \
    do {                                                                                                     \
        take_steps(SETTLE_STEPS);                                                                            \
        assert_string_equal(host.deeds, expected);                                                           \
        assert_int_equal(host.core.report.well, serves);                                                     \
        host.deeds[0] = '\0';                                                                                \
    } while (0)

/* --- a destination that doesn't come up --- */

static void serving_host_returns_however_often_its_agent_is_killed(void **state)
{
    (void)state;
    host.broken = "start1 ";
    ROLL_BACK('1');
    kill_agent_in(STATE_STARTING, 5);
    EXPECT("stop2 start1 stop1 start2 ", true);
    assert_true(host.core.report.failed);
}

static void dead_host_stays_and_arrives_later(void **state)
{
    (void)state;
    host.broken = "start1 start2 ";
    ROLL_BACK('1');
    kill_agent_in(STATE_STARTING, 5);
    EXPECT("stop2 start1 ", false);
    assert_true(host.core.report.rollback_has_failed);
    start_agent();
    host.broken = NULL;
    EXPECT("", true);
    assert_false(host.core.report.failed);
}

static void own_return_to_a_dead_version_is_no_arrival(void **state)
{
    (void)state;
    host.broken = "start2 start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 stop3 start2 ", false);
    ROLL_BACK('2');
    EXPECT("", false);
    assert_true(host.core.report.rollback_has_failed);
    host.broken = NULL;
    EXPECT("", true);
    assert_false(host.core.report.failed);
}

static void update_that_becomes_a_rollback_gets_no_trial(void **state)
{
    (void)state;
    host.hanging = "start1 ";
    UPDATE('1');
    EXPECT("stop2 start1 ", false);
    ROLL_BACK('1');
    host.hanging = NULL;
    take_steps(5);
    host.broken = "start1 ";
    EXPECT("", false);
}

static void update_waits_until_the_node_knows_the_new_version(void **state)
{
    (void)state;
    host.hanging = "start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 ", false);
    send_offer('1', (struct offer){.from = "2"});
    host.hanging = NULL;
    EXPECT("", true);
    assert_false(unit_has_work(&host.core, &host.wishes));
    send_offer('1', (struct offer){.from = "2"}); /* the record may still lag */
    EXPECT("stop3 start1 ", true);
}

static void failed_trial_ends_while_an_update_waits_for_the_node(void **state)
{
    (void)state;
    UPDATE('3');
    while (host.core.state != STATE_RECORDING)
        take_step();
    send_offer('1', (struct offer){.from = HOST_NO_VERSION});
    host.broken = "start3 ";
    EXPECT("stop2 start3 stop3 start2 ", true);
}

static void first_answer_sends_no_dead_host_there_and_back(void **state)
{
    (void)state;
    host.broken = "start1 start2 ";
    send_offer('1', (struct offer){.from = HOST_NO_VERSION, .is_blind = true});
    EXPECT("", false);
    ROLL_BACK('1');
    EXPECT("stop2 start1 ", false);
}

static void restored_data_bars_the_return(void **state)
{
    (void)state;
    host.traits[1].has_apply = true;
    host.broken = "start1 ";
    ROLL_BACK('1');
    EXPECT("stop2 apply1 start1 ", false);
}

static void immediate_pace_ends_the_drain_and_bars_the_return(void **state)
{
    (void)state;
    host.traits[2].has_drain = true;
    host.hanging = "drain2 ";
    host.broken = "start1 ";
    ROLL_BACK('1');
    EXPECT("", false);
    send_offer('1', (struct offer){.direction = DIRECTION_ROLLBACK, .is_immediate = true});
    EXPECT("drain2 stop2 start1 ", false);
}

static void only_a_first_version_is_uninstalled(void **state)
{
    const struct offer removal = {.direction = DIRECTION_ROLLBACK, .remove = true};
    (void)state;
    send_offer('a', removal);
    EXPECT("", true);
    host.core.journal.kept[1] = (struct release){0};
    send_offer('b', removal);
    kill_agent_in(STATE_LINKING, 5);
    EXPECT("stop2 ", false);
    assert_string_equal(host.link.version, "");
}

/* --- hooks --- */

static void borrowed_apply_fails_once(void **state)
{
    (void)state;
    host.traits[2].has_apply = true;
    host.broken = "apply2 ";
    ROLL_BACK('1');
    EXPECT("stop2 apply2 start1 ", true);
    start_agent();
    EXPECT("", true);
    assert_true(host.core.report.borrowed_hook_failed);
    host.traits[1].is_external = true;
    EXPECT("", false);
}

static void own_apply_must_succeed(void **state)
{
    (void)state;
    host.traits[1].has_apply = true;
    host.broken = "start2 apply1 ";
    ROLL_BACK('1');
    EXPECT("stop2 apply1 apply1 ", false);
    host.broken = NULL;
    EXPECT("apply1 start1 ", true);
}

static void rollback_interrupts_only_a_forward_apply(void **state)
{
    (void)state;
    host.traits[2].has_apply = host.traits[3].has_apply = true;
    host.hanging = "apply3 apply2 ";
    UPDATE('3');
    EXPECT("stop2 ", false);
    send_offer('3', (struct offer){.direction = DIRECTION_ROLLBACK, .aborts = true});
    EXPECT("apply3 ", false);
    ROLL_BACK('1');
    EXPECT("", false);
}

static void unreported_no_rollback_is_not_crossed(void **state)
{
    (void)state;
    host.traits[3].no_rollback = true;
    host.hanging = "start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 ", false);
    send_offer('1', (struct offer){.direction = DIRECTION_ROLLBACK, .from = "2"});
    host.hanging = NULL;
    EXPECT("", true);
    send_offer('1', (struct offer){.direction = DIRECTION_ROLLBACK, .from = "3"});
    EXPECT("stop3 start1 ", true);
}

/* --- drain --- */

static void drain_is_paid_after_a_crash_at_any_step(void **state)
{
    for (uint32_t steps = 0; steps < SETTLE_STEPS; steps++) {
        set_up(state);
        host.traits[2].has_drain = host.traits[2].has_undrain = true;
        UPDATE('3');
        take_steps(steps);
        start_agent();
        UPDATE('3');
        take_steps(SETTLE_STEPS);
        assert_non_null(strstr(host.deeds, "drain2 stop2 start3 undrain2 "));
        assert_true(host.core.report.well);
    }
}

static void failed_drain_holds_an_update_but_no_rollback(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[1].has_undrain = true;
    host.broken = "drain2 ";
    UPDATE('3');
    EXPECT("drain2 undrain2 ", true);
    assert_int_equal(host.drain_seconds, 0);
    ROLL_BACK('1');
    EXPECT("drain2 stop2 start1 undrain1 ", true);
    assert_int_equal(host.drain_seconds, 7);
}

static void failed_undrain_is_no_failed_start(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = true;
    host.broken = "undrain2 ";
    ROLL_BACK('1');
    EXPECT("drain2 stop2 start1 undrain2 ", false);
    assert_true(host.core.report.owes_undrain);
    assert_false(host.core.report.failed);
    host.broken = NULL;
    EXPECT("undrain2 ", true);
}

/* --- retries --- */

static void versions_alternate_while_neither_starts(void **state)
{
    (void)state;
    host.broken = "start2 start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 stop3 start2 ", false);
    send_offer('3', (struct offer){.is_retry = true}); /* too early */
    EXPECT("", false);
    assert_true(host.core.report.wants_retry);
    host.broken = "start2 ";
    send_offer('3', (struct offer){.is_retry = true});
    EXPECT("stop2 start3 ", true);
    assert_false(host.core.report.wants_retry || host.core.report.failed);
}

static void restored_data_bars_a_retry(void **state)
{
    (void)state;
    host.traits[2].has_apply = true;
    host.broken = "start2 start3 ";
    UPDATE('3');
    take_steps(50 * SETTLE_STEPS);
    assert_false(host.core.report.wants_retry);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(serving_host_returns_however_often_its_agent_is_killed, set_up),
        cmocka_unit_test_setup(dead_host_stays_and_arrives_later, set_up),
        cmocka_unit_test_setup(own_return_to_a_dead_version_is_no_arrival, set_up),
        cmocka_unit_test_setup(update_that_becomes_a_rollback_gets_no_trial, set_up),
        cmocka_unit_test_setup(update_waits_until_the_node_knows_the_new_version, set_up),
        cmocka_unit_test_setup(failed_trial_ends_while_an_update_waits_for_the_node, set_up),
        cmocka_unit_test_setup(first_answer_sends_no_dead_host_there_and_back, set_up),
        cmocka_unit_test_setup(restored_data_bars_the_return, set_up),
        cmocka_unit_test_setup(immediate_pace_ends_the_drain_and_bars_the_return, set_up),
        cmocka_unit_test_setup(only_a_first_version_is_uninstalled, set_up),
        cmocka_unit_test_setup(borrowed_apply_fails_once, set_up),
        cmocka_unit_test_setup(own_apply_must_succeed, set_up),
        cmocka_unit_test_setup(rollback_interrupts_only_a_forward_apply, set_up),
        cmocka_unit_test_setup(unreported_no_rollback_is_not_crossed, set_up),
        cmocka_unit_test_setup(drain_is_paid_after_a_crash_at_any_step, set_up),
        cmocka_unit_test_setup(failed_drain_holds_an_update_but_no_rollback, set_up),
        cmocka_unit_test_setup(failed_undrain_is_no_failed_start, set_up),
        cmocka_unit_test_setup(versions_alternate_while_neither_starts, set_up),
        cmocka_unit_test_setup(restored_data_bars_a_retry, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
