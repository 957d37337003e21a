/* Migrating the state's schema, with the build after this one (tests/next/build.c): schema 4 files plans by
 * their version. */
#include "base/clock.h"
#include "fsm/cluster/migration.h"
#include "fsm/fsm_internal.h"
#include "support/fsm_fixture.h"

#define PLANS 2100u /* three ticks' worth */

static void plan(struct fixture *fixture, unsigned number)
{
    char json[300];
    snprintf(json, sizeof json,
             "{\"plan_id\": \"p%05u\", \"artifact\": {\"name\": \"a%u\", \"version\": \"2\"}, \"stages\": "
             "[{\"stage_id\": \"s\", \"target\": {\"percent\": 100}}]}",
             number, number % 7);
    assert_true(result_succeeded(fixture_run(fixture, "rollout.create", json).code));
}

static struct result begin(struct fixture *fixture)
{
    return fixture_run(fixture, "migration.begin", "{\"schema\": 4, \"reason\": \"r\"}");
}

static void receipt(struct fixture *fixture)
{
    assert_result(fixture_run(fixture, "migration.rehearsed",
                              "{\"from\": 3, \"to\": 4, \"index\": 1, \"digest\": \"00\", \"node\": \"n1\"}"),
                  RESULT_OK);
}

static void back_up(struct fixture *fixture)
{
    char json[300], time[TIME_TEXT_BYTES];
    time_format(fixture->log->wall_ms, time);
    snprintf(json, sizeof json,
             "{\"backup_id\": \"b%llu\", \"node\": \"n1\", \"path\": \"/b\", \"checksum\": \"00\", "
             "\"created_at\": \"%s\"}",
             (unsigned long long)fixture->log->wall_ms, time);
    assert_result(fixture_run(fixture, "backup.created", json), RESULT_OK);
}

/** The backup that back_up() made last. */
static void check(struct fixture *fixture, const char *damaged)
{
    char json[120];
    snprintf(json, sizeof json, "{\"backup_id\": \"b%llu\", \"damaged\": %s}",
             (unsigned long long)fixture->log->wall_ms, damaged);
    assert_result(fixture_run(fixture, "backup.checked", json), RESULT_OK);
}

static bool ticks_wanted(struct fixture *fixture)
{
    struct view *view = view_open(fixture->fsm);
    const uint64_t deadline_ms = view_next_deadline_ms(view, 0);
    view_close(view);
    return deadline_ms == FSM_DEADLINE_SWEEP;
}

static bool count_visit(void *context, struct span key, struct span value)
{
    (void)key;
    (void)value;
    ++*(uint32_t *)context;
    return true;
}

/* How many plans are found by their version. */
static uint32_t filed(struct fsm *fsm)
{
    uint32_t count = 0;
    struct view *view = view_open(fsm);
    const struct store_key prefix = store_key1('9', span_of(NULL, 0));
    view_scan(view, &prefix, false, count_visit, &count);
    view_close(view);
    return count;
}

/* Goal: a migration begins when its level is committed, and a rehearsal and a backup are a day old at most.
 * Method: each missing in turn; a receipt and a backup of yesterday; a damaged backup; then it begins. */
static void begins_when_level_rehearsal_and_backup_are_there(void **state)
{
    struct fixture *fixture = *state;
    receipt(fixture);
    back_up(fixture);
    assert_result(begin(fixture), RESULT_LEVEL_NOT_REACHED);
    fixture_raise(fixture, FSM_LEVEL);
    fixture->log->wall_ms += MIGRATION_FRESH_MS + 1;
    assert_result(begin(fixture), RESULT_NOT_REHEARSED);
    assert_result(fixture_run(fixture, "migration.begin", "{\"schema\": 5, \"reason\": \"r\"}"),
                  RESULT_LEVEL_NOT_REACHED);
    assert_false(ticks_wanted(fixture));
    receipt(fixture);
    assert_result(begin(fixture), RESULT_NO_BACKUP);
    back_up(fixture);
    check(fixture, "true");
    assert_result(begin(fixture), RESULT_NO_BACKUP);
    check(fixture, "false");
    assert_result(begin(fixture), RESULT_OK);
    assert_true(ticks_wanted(fixture));
    assert_result(begin(fixture), RESULT_OK); /* the same one, under way */
    assert_int_equal(fixture_count(fixture, "system.migration.started", AUDIT_SUCCESS), 1);
}

/* Goal: ticks carry a migration on through restarts, beside other commands, and every replica ends with the
 * same digest; once done, beginning it again changes nothing. Method: more plans than a tick takes; a restart
 * after every tick; plans made meanwhile, ahead of and behind where it stands; the same log applied in one
 * group. */
static void ticks_and_restarts_lead_to_one_state(void **state)
{
    struct fixture *fixture = *state;
    for (unsigned i = 1; i <= PLANS; i++)
        plan(fixture, 2 * i);
    fixture_raise(fixture, FSM_LEVEL);
    receipt(fixture);
    back_up(fixture);
    assert_result(begin(fixture), RESULT_OK);
    uint32_t ticks = 0;
    while (ticks_wanted(fixture)) {
        (void)fixture_run(fixture, "tick", "{}");
        plan(fixture, 1 + 2 * ticks);
        plan(fixture, 3 * PLANS + ticks++);
        fixture_restart(fixture, ticks % 2 == 0);
        while (fixture_describe(fixture).index < fixture->log->count)
            fixture_apply(fixture, 1);
    }
    assert_int_equal(ticks, 3);
    assert_int_equal(fixture_describe(fixture).schema, 4);
    assert_int_equal(filed(fixture->fsm), PLANS + 2 * ticks);
    assert_result(begin(fixture), RESULT_OK);
    assert_false(ticks_wanted(fixture));

    struct fixture *twin = fixture_new();
    struct fixture_log *own = twin->log;
    twin->log = fixture->log;
    fixture_apply(twin, twin->log->count);
    assert_memory_equal(fixture_describe(twin).digest, fixture_describe(fixture).digest, DIGEST_BYTES);
    twin->log = own;
    fixture_free(twin);
}

/* On a slow disk every second write meets a stall: the linker puts this before it (test_migration.libs). */
static bool slow_disk, stall_next;
enum error_code __real_kv_overlay_write(struct kv_overlay *overlay, struct kv_write_options options,
                                        struct error *error);
enum error_code __wrap_kv_overlay_write(struct kv_overlay *overlay, struct kv_write_options options,
                                        struct error *error);
enum error_code __wrap_kv_overlay_write(struct kv_overlay *overlay, struct kv_write_options options,
                                        struct error *error)
{
    stall_next = slow_disk && !stall_next;
    return stall_next ? error_set(error, ERROR_BUSY, "a stall")
                      : __real_kv_overlay_write(overlay, options, error);
}

static enum error_code rehearse(struct fixture *fixture, bool damaged, struct rehearsing *out,
                                struct error *error)
{
    char path[100];
    struct fsm *copy = NULL;
    enum error_code code = ERROR_OK;
    snprintf(path, sizeof path, "%s/copy", fixture->folder);
    assert_int_equal(fsm_checkpoint(fixture->fsm, path, error), ERROR_OK);
    assert_int_equal(fsm_open(path, false, &copy, error), ERROR_OK);
    if (damaged) {
        struct store *store = fsm_store(copy);
        const struct store_key key = store_key1('p', span_text("p00001"));
        store_begin(store);
        store_entry_begin(store);
        store_put(store, &key, span_text("no plan"));
        (void)store_entry_end(store);
        store_meta(store)->index++;
        assert_int_equal(store_commit(store, error), ERROR_OK);
    }
    slow_disk = true;
    while (code == ERROR_OK && !out->done)
        code = rehearse_step(copy, out, error);
    slow_disk = false;
    if (code == ERROR_OK && out->from < out->to)
        assert_int_equal(filed(copy), out->records);
    fsm_close(copy);
    assert_int_equal(kv_destroy(path, &(struct error){0}), ERROR_OK);
    return code;
}

/* Goal: a rehearsal migrates a copy, before the level is raised too, and leaves the state alone, on a slow
 * disk as on another; what would fail in earnest fails there. Method: rehearse over some plans; with a
 * damaged one; over none left to migrate. */
static void rehearsal_tries_it_on_a_copy(void **state)
{
    struct fixture *fixture = *state;
    struct rehearsing first = {0}, damaged = {0}, again = {0};
    struct error error = {0};
    for (unsigned i = 1; i <= 1500; i++)
        plan(fixture, i);
    const struct fsm_state before = fixture_describe(fixture);
    assert_int_equal(rehearse(fixture, false, &first, &error), ERROR_OK);
    assert_int_equal(first.from, 3);
    assert_int_equal(first.to, 4);
    assert_int_equal(first.records, 1500);
    assert_int_equal(first.index, before.index);
    assert_int_equal(filed(fixture->fsm), 0);
    assert_memory_equal(fixture_describe(fixture).digest, before.digest, DIGEST_BYTES);
    assert_int_equal(rehearse(fixture, true, &damaged, &error), ERROR_CORRUPT);

    fixture_raise(fixture, FSM_LEVEL);
    receipt(fixture);
    back_up(fixture);
    assert_result(begin(fixture), RESULT_OK);
    while (ticks_wanted(fixture))
        (void)fixture_run(fixture, "tick", "{}");
    assert_int_equal(rehearse(fixture, false, &again, &error), ERROR_OK);
    assert_int_equal(again.from, 4);
    assert_int_equal(again.records, 0);
}

int main(void)
{
#define TEST(name) fixture_test_at(name, FSM_LEVEL - 1)
    const struct CMUnitTest tests[] = {
        TEST(begins_when_level_rehearsal_and_backup_are_there),
        TEST(ticks_and_restarts_lead_to_one_state),
        TEST(rehearsal_tries_it_on_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
