/* The body of an alert: it names its cluster, and what people typed stays plain text. */
#include "support/plan_fixture.h"

#include "node/alerts/event.h"

#define GAP  "\xe2\x80\x8b" /* a zero-width space */
#define LINK "https://a.example.com/console/#/"

/* The caller releases the result. */
static json_t *body_of(struct fixture *self, uint32_t form, const char *text)
{
    const struct event event = {
        .id = "1", .type = "t", .severity = "info", .text = text, .now = text, .link = LINK};
    struct bytes body;
    bytes_init(&body, 0);
    struct view *view = view_open(self->fsm);
    event_write(&event, &(struct alert_target){.form = form}, view, "0123456789abcdef", &body);
    view_close(view);
    json_t *json = json_loadb((const char *)body.data, body.length, 0, NULL);
    bytes_done(&body);
    assert_non_null(json);
    return json;
}

static const char *member(const json_t *json, const char *name)
{
    return json_string_value(json_object_get(json, name));
}

/* Goal: no text can mention a channel, hide a link behind a label, add a line or steer the display.
 * Method: each kind of markup, and ordinary text that must stay as it is. */
static void chat_text_carries_no_markup(void **state)
{
    static const char *const cases[][2] = {
        {"<!channel> <https://e.example|runbook>", "&lt;!channel&gt; &lt;https://e.example|runbook&gt;"},
        {"&lt;!here&gt;", "&amp;lt;!here&amp;gt;"},
        {"@all (@here)", "@" GAP "all (@" GAP "here)"},
        {"[runbook](https://e.example)", "[runbook]" GAP "(https://e.example)"},
        {"one\r\n[critical]\ttwo", "one  [critical] two"},
        {"\x1b[31m \xc2\x9b \xe2\x80\xae.2\xe2\x80\xac", "?[31m ? ?.2?"},
        {"ann@example.com: caf\xc3\xa9 (50%)", "ann@example.com: caf\xc3\xa9 (50%)"},
    };
    struct fixture *self = *state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *body = body_of(self, ALERT_TEXT, cases[i][0]);
        assert_string_equal(member(body, "text"),
                            arena_printf(&self->arena, "[info] cluster-01234567: %s\n" LINK, cases[i][1]));
        json_decref(body);
    }
}

/* Goal: a CloudEvent has the cluster's name, and sentences that are safe to print but not escaped for chat.
 * Method: name the cluster, and send markup with an escape character. */
static void cloud_event_names_its_cluster(void **state)
{
    struct fixture *self = *state;
    fixture_found(self, 3);
    assert_result(run(self, "label.set", "{\"name\": \"%s\", \"reason\": \"r\"}", "shop"), RESULT_OK);
    json_t *body = body_of(self, ALERT_CLOUDEVENTS, "a < b\x1b[31m");
    const json_t *data = json_object_get(body, "data");
    assert_string_equal(member(data, "cluster"), "shop");
    assert_string_equal(member(data, "text"), "a < b?[31m");
    assert_string_equal(member(data, "now"), "a < b?[31m");
    json_decref(body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        plan_test(chat_text_carries_no_markup),
        plan_test(cloud_event_names_its_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
