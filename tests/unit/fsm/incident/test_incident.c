/* Goal: the commands of incidents keep their bounds and leave their records, and the timeline has the whole story in any pages.
 * Method: real commands; each test's log is applied once more in one group, and must come to the same digest. */
#include "support/incident_fixture.h"

/* The timeline of incident 1, a line for each item: "note: TEXT". */
static const char *timeline(struct fixture *self, uint32_t limit)
{
    struct page page = {.limit = limit};
    struct error error = {0};
    const char *lines = "";
    struct view *view = view_open(self->fsm);
    do {
        json_t *json = NULL, *item;
        size_t i;
        assert_int_equal(view_incident_timeline(view, "1", &page, &json, &error), ERROR_OK);
        assert_in_range(json_array_size(json_object_get(json, "items")), page.cursor == NULL, limit);
        json_array_foreach(json_object_get(json, "items"), i, item) lines =
            arena_printf(&self->arena, "%s%s: %s\n", lines, json_string_value(json_object_get(item, "kind")),
                         json_string_value(json_object_get(item, "text")));
        page.cursor = fixture_copy(self, json_string_value(json_object_get(json, "next_cursor")));
        json_decref(json);
    } while (page.cursor != NULL);
    view_close(view);
    return lines;
}

static void assert_in_order(const char *text, const char *const *parts)
{
    for (const char *at = text; *parts != NULL; parts++) {
        at = strstr(at, *parts);
        if (at == NULL) {
            fail_msg("\"%s\" is missing, or too early:\n%s", *parts, text);
            return;
        }
    }
}

static void incident_opened_an_hour_late_has_the_whole_story(void **state)
{
    struct fixture *self = *state;
    release_bad(self);
    wait_minutes(self, 5);
    make_noise(self, 3);
    switch_on(self, "DISABLE_NEW");
    wait_minutes(self, 4);
    act(self, "bad", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    wait_minutes(self, 50);
    open_with(self, "'plan/bad', 'switch/DISABLE_NEW'");
    DO(self, "incident.note", "{'incident_id': '1', 'text': 'I am back'}");
    DO(self, "incident.note", "{'incident_id': '1', 'text': 'the provider sees it', 'at': '%s'}",
       ago(self, 52 * MINUTE_MS));
    publish(self, "fix", "3", "1", ONE_STAGE);
    make_noise(self, 1);
    DO(self, "incident.close", "{'incident_id': '1', 'reason': 'r'}");
    wait_minutes(self, 5);
    switch_off(self, "DISABLE_NEW");
    attach(self, "review=there");
    DO(self, "incident.note", "{'incident_id': '1', 'text': 'afterwards'}");
    const char *lines = timeline(self, 100);
    assert_in_order(lines, (const char *const[]){
                               "record: Release bad", "folded: 3 other records: 3 flags.set\n",
                               "record: Kill switch DISABLE_NEW was activated",
                               "note: the provider sees it\n", "rolled back", "record: Incident 1 was opened",
                               "note: I am back\n", "record: Release fix", "folded: Flag SANDBOX_MODE",
                               "record: Incident 1 was closed", "review=there", "note: afterwards\n", NULL});
    assert_null(strstr(lines, "enrolled"));
    assert_null(strstr(lines, "was reset"));
    assert_null(strstr(lines, "Note on incident"));
    for (uint32_t limit = 1; limit <= 4; limit++)
        assert_string_equal(timeline(self, limit), lines);
}

static void page_looks_at_a_bounded_number_of_records(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    json_t *json = NULL;
    make_noise(self, 2100);
    open_with(self, "");
    assert_in_order(timeline(self, 100),
                    (const char *const[]){"folded: 2000 other", "folded: 100 other", "opened", NULL});
    struct view *view = view_open(self->fsm);
    static const char *const cursors[] = {"", "1", "1-2", "0-0-0", "1-2-3-4", "1--3", "a-b-c"};
    for (size_t i = 0; i < sizeof cursors / sizeof cursors[0]; i++)
        assert_int_equal(view_incident_timeline(view, "1", &(struct page){.limit = 10, .cursor = cursors[i]},
                                                &json, &error),
                         ERROR_INVALID);
    assert_int_equal(view_incident_timeline(view, "2", &(struct page){.limit = 10}, &json, &error),
                     ERROR_NOT_FOUND);
    view_close(view);
}

static void open_incident_holds_a_prune_back(void **state)
{
    struct fixture *self = *state;
    make_noise(self, 2);
    wait_minutes(self, 30);
    open_with(self, "");
    DO(self, "incident.note", "{'incident_id': '1', 'text': 'it stays'}");
    assert_string_equal(prune(self), "incident 1 is open");
    assert_int_equal(fixture_count(self, "host.enrolled", AUDIT_SUCCESS), 0);
    assert_in_order(timeline(self, 100), (const char *const[]){"folded: 2 other records", "opened", NULL});
    assert_null(strstr(timeline(self, 100), "were pruned"));
    DO(self, "incident.close", "{'incident_id': '1', 'reason': 'r'}");
    assert_string_not_equal(prune(self), "incident 1 is open");
    assert_in_order(timeline(self, 1), (const char *const[]){"were pruned", "note: it stays", NULL});
}

static void closing_wants_one_reason_for_what_is_missing(void **state)
{
    struct fixture *self = *state;
    open_with(self, "'told=chat'");
    const struct result asked =
        command(self, "incident.close", "{'incident_id': '1', 'cause': 'c', 'reason': ' '}");
    assert_result(asked, RESULT_INVALID);
    assert_non_null(strstr(fixture_text(self, asked, "detail"), "aren't met: evidence, review"));
    DO(self, "incident.close", "{'incident_id': '1', 'cause': 'c', 'reason': 'on Monday'}");
    assert_result(command(self, "incident.close", "{'incident_id': '1', 'reason': 'r'}"),
                  RESULT_INCIDENT_CLOSED);
    attach(self, "review=there");
    const struct fixture_records *closed =
        fixture_records(self, &(struct audit_filter){.event_type = "incident.closed"});
    assert_int_equal(closed->count, 1);
    assert_string_equal(closed->rows[0].reason, "on Monday");
    assert_string_equal(audit_field(&closed->rows[0], "check_review"), "open: No report is attached.");
    assert_string_equal(audit_field(&closed->rows[0], "check_cause"), "met: The root cause: c");

    open_with(self, "'told=chat', 'review=there'");
    DO(self, "incident.attach",
       "{'incident_id': '2', 'files': [{'name': 'b', 'sha256': '%064d', 'bundle_made': '%s'}]}", 1,
       ago(self, 0));
    assert_string_equal(
        body_at(self, command(self, "incident.close", "{'incident_id': '2', 'cause': 'c'}"), "lacking"),
        "null");
}

static void what_is_wrong_is_refused_whole(void **state)
{
    static const struct {
        const char *attach;
        uint32_t code;
    } wrong[] = {{"plan/none", RESULT_PLAN_NOT_FOUND},
                 {"switch/none", RESULT_SWITCH_NOT_FOUND},
                 {"flag/none", RESULT_FLAG_NOT_FOUND},
                 {"host/", RESULT_HOST_NOT_FOUND},
                 {"node/none", RESULT_MEMBER_NOT_FOUND},
                 {"incident/01", RESULT_INCIDENT_NOT_FOUND},
                 {"file/a", RESULT_INVALID},
                 {"review=", RESULT_INVALID},
                 {"plan/p=x", RESULT_INVALID},
                 {"review=a\\nb", RESULT_INVALID}};
    struct fixture *self = *state;
    open_with(self, "'flag/SANDBOX_MODE', 'host/h1', 'host/h1'");
    const uint64_t seq = fixture_describe(self).audit_seq;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_result(
            command(self, "incident.open", "{'title': 't', 'attach': ['a=b', '%s']}", wrong[i].attach),
            wrong[i].code);
    assert_result(command(self, "incident.attach", "{'incident_id': '1', 'attach': ['plan/%0900d']}", 1),
                  RESULT_PLAN_NOT_FOUND);
    assert_result(command(self, "incident.attach", "{'incident_id': '1'}"), RESULT_INVALID);
    assert_result(command(self, "incident.open", "{'title': 't', 'since': '2027-01-01T00:00:00Z'}"),
                  RESULT_INVALID);
    assert_result(
        command(self, "incident.note", "{'incident_id': '1', 'text': 't', 'at': '2027-01-01T00:00:00Z'}"),
        RESULT_INVALID);
    assert_result(command(self, "incident.note", "{'incident_id': '2', 'text': 't'}"),
                  RESULT_INCIDENT_NOT_FOUND);
    assert_int_equal(fixture_describe(self).audit_seq, seq);
}

static void bounds_refuse_the_next_one(void **state)
{
    struct fixture *self = *state;
    for (uint32_t i = 0; i < INCIDENTS_OPEN_MAX; i++)
        open_with(self, "");
    assert_result(command(self, "incident.open", "{'title': 't'}"), RESULT_TOO_MANY);
    for (uint32_t i = 0; i < INCIDENT_NOTES_MAX - 1; i++)
        fixture_append_command(self->log, "incident.note", "bob", "",
                               "{\"incident_id\": \"1\", \"text\": \"t\"}");
    fixture_apply(self, INCIDENT_NOTES_MAX - 1);
    DO(self, "incident.note", "{'incident_id': '1', 'text': '%0*d'}", INCIDENT_NOTE_BYTES_MAX, 1);
    assert_result(command(self, "incident.note", "{'incident_id': '1', 'text': 't'}"), RESULT_TOO_MANY);
    for (uint32_t i = 0; i < INCIDENT_ATTACHMENTS_MAX; i++)
        attach(self, arena_printf(&self->arena, "r%02u=%01020d", i, 1));
    attach(self, "r00=another");
    assert_result(command(self, "incident.attach", "{'incident_id': '1', 'attach': ['a=b']}"),
                  RESULT_TOO_MANY);
    DO(self, "incident.close", "{'incident_id': '1', 'reason': 'r'}");
    assert_string_equal(body_at(self, command(self, "incident.open", "{'title': 't'}"), "id"), "65");
}

static void limited_role_writes_anywhere_and_closes_its_own(void **state)
{
    struct fixture *self = *state;
    release_bad(self);
    DO(self, "role.assign", "{'principal': 'oncall@example.com', 'role': 'admin', 'reason': 'r'}");
    DO(self, "role.assign",
       "{'principal': 'bob', 'role': 'operator', 'only': ['rollout:web'], 'reason': 'r'}");
    DO(self, "role.assign", "{'principal': 'eve', 'role': 'auditor', 'reason': 'r'}");
    open_with(self, "'plan/bad', 'switch/DISABLE_NEW'");
    open_with(self, "'plan/bad'");
    const char *note = "{\"incident_id\": \"1\", \"text\": \"t\"}";
    assert_result(fixture_run_as(self, "incident.note", "eve", "", note), RESULT_FORBIDDEN);
    assert_result(fixture_run_as(self, "incident.note", "bob", "", note), RESULT_OK);
    assert_result(
        fixture_run_as(self, "incident.close", "bob", "", "{\"incident_id\": \"1\", \"reason\": \"r\"}"),
        RESULT_FORBIDDEN);
    assert_result(
        fixture_run_as(self, "incident.close", "bob", "", "{\"incident_id\": \"2\", \"reason\": \"r\"}"),
        RESULT_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        incident_test(incident_opened_an_hour_late_has_the_whole_story),
        incident_test(page_looks_at_a_bounded_number_of_records),
        incident_test(open_incident_holds_a_prune_back),
        incident_test(closing_wants_one_reason_for_what_is_missing),
        incident_test(what_is_wrong_is_refused_whole),
        incident_test(bounds_refuse_the_next_one),
        incident_test(limited_role_writes_anywhere_and_closes_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
