/* The rows about hosts that were taken out or moved, for tests/unit/fsm/attention/test_attention.c. */
#pragma once

#include "support/attention_fixture.h"

#define HAS_WEB "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\"}]"

static void maintenance_is_harm_only_if_no_host_is_left(void **state)
{
    struct fixture *self = *state;
    host_says(self, "x", "\"drain\": \"finished\", " HAS_WEB);
    assert_non_null(strstr(row_says(self, "hosts/all_out"), "so web serves nowhere"));
    host_says(self, "y", HAS_WEB);
    assert_done(run(self, "host.silent", "{\"hosts\": [\"x\"]}"));
    assert_non_null(strstr(row_says(self, "hosts/maintenance"), "1 of 2 hosts is in maintenance: x"));
    assert_row("hosts/silent", "no row");
}

static void stops_and_commands_are_no_harm(void **state)
{
#define WEB_WITH(more)                                                                                       \
    "\"agent_version\": \"0.8.0\", \"incarnation\": \"a\", \"is_whole\": true, \"artifacts\": [{\"name\": "  \
    "\"web\", \"facts\": {\"installed\": \"1\", \"activity\": \"restarting\"}, " more "}]"
    struct fixture *self = *state;
    host_says(self, "x", WEB_WITH("\"stop\": \"finished\""));
    assert_non_null(strstr(row_says(self, "hosts/stopped"), "web was stopped on x"));
    assert_row("hosts/all_out", "no row");
    assert_row("hosts/unwell", "no row");
    assert_done(
        run(self, "host.run",
            "{\"host_id\": \"x\", \"artifact\": \"web\", \"command\": \"flush\", \"reason\": \"r\"}"));
    assert_non_null(strstr(row_says(self, "hosts/one_off"), "until flush has ended"));
    assert_done(
        run(self, "host.cancel_run", "{\"host_id\": \"x\", \"artifact\": \"web\", \"reason\": \"r\"}"));
    host_says(self, "x", "\"incarnation\": \"b\", \"is_whole\": true");
    assert_row("hosts/one_off", "no row");
    assert_non_null(
        strstr(row_says(self, "hosts/stopped"), "web was stopped on x")); /* although its disk is new */
}

static void host_that_moved_keeps_a_service_that_no_release_covers(void **state)
{
    struct fixture *self = *state;
    host_says(self, "x", "\"labels\": {\"env\": \"prod\"}, " HAS_WEB);
    publish(self, "p", "1", NULL, "[{\"stage_id\": \"all\", \"target\": {\"labels\": {\"env\": \"prod\"}}}]");
    assert_row("hosts/leftover", "no row");
    assert_done(
        run(self, "host.label", "{\"host_id\": \"x\", \"labels\": {\"env\": \"lab\"}, \"reason\": \"r\"}"));
    assert_non_null(strstr(row_says(self, "hosts/leftover"), "no release covers any more: x"));
}
