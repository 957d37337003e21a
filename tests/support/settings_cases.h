/* The rows about settings, for tests/unit/fsm/attention/test_attention.c. */
#pragma once

#include "fsm/fleet/settings/settings.h"
#include "support/attention_fixture.h"

#define CURRENT_AGENT "\"agent_version\": \"0.7.0\", "
#define SEALED    "\"secret\": true, \"sealed\": \"" TEN_BYTES TEN_BYTES TEN_BYTES TEN_BYTES TEN_BYTES "\""
#define TEN_BYTES "00112233445566778899"

static const char *settings_row(struct fixture *self, const char *kind)
{
    struct view *view = view_open(self->fsm);
    const struct settings_scope scope = settings_read_scope(view_reader(view), "web", NULL, 0, &self->arena);
    view_close(view);
    return row_says(self, arena_printf(&self->arena, "%s/web/%s", kind, scope.id));
}

static void settings_that_wait_for_a_person(void **state)
{
    struct fixture *self = *state;
    assert_done(run(self, "settings.set",
                    "{\"artifact\": \"web\", \"values\": [{\"name\": \"A\", " SEALED
                    "}], \"reason\": \"r\"}"));
    assert_done(run(self, "fleet.restart.stop", "{\"artifact\": \"web\", \"reason\": \"typo\"}"));
    assert_non_null(strstr(settings_row(self, "settings"), "web has a change of settings that has stopped"));
    assert_done(run(self, "fleet.restart.resume", "{\"artifact\": \"web\", \"reason\": \"r\"}"));
    tick(self);
    assert_string_equal(settings_row(self, "settings"), "no row");
    assert_non_null(strstr(settings_row(self, "secrets"), "can't decrypt: A"));
    host_says(self, "x", CURRENT_AGENT "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\"}]");
    assert_non_null(strstr(row_says(self, "hosts/lack_settings"), "no token of its own"));
    host_says(self, "y",
              CURRENT_AGENT "\"artifacts\": [{\"name\": \"db\", \"version\": \"1\", \"is_behind\": true}]");
    assert_non_null(strstr(row_says(self, "hosts/old_settings"), "with older settings: y"));
}

static void share_secret(struct fixture *self, const char *artifact, const char *command)
{
    assert_done(run(self, "settings.set",
                    arena_printf(&self->arena,
                                 "{\"artifact\": \"%s\", \"values\": [{\"name\": \"A\", " SEALED
                                 "}], \"reason\": \"r\", "
                                 "\"shared\": {\"services\": [\"web\", \"jobs\"], \"command\": \"%s\"}}",
                                 artifact, command)));
    tick(self);
}

static void secret_that_one_service_has_missed(void **state)
{
    struct fixture *self = *state;
    share_secret(self, "web", "first");
    assert_non_null(strstr(settings_row(self, "split"), "hasn't reached jobs"));
    share_secret(self, "jobs", "first");
    assert_string_equal(settings_row(self, "split"), "no row");
    share_secret(self, "web", "second");
    assert_non_null(strstr(settings_row(self, "split"), "hasn't reached jobs"));
}

static void settings_that_staging_has_had(void **state)
{
    struct fixture *self = *state;
    assert_done(run(self, "settings.set",
                    "{\"artifact\": \"web\", \"values\": [{\"name\": \"A\", " SEALED
                    "}], \"reason\": \"r\"}"));
    tick(self);
    struct view *view = view_open(self->fsm);
    const char *revision = settings_read_scope(view_reader(view), "web", NULL, 0, &self->arena).completed;
    view_close(view);
    host_says(self, "x",
              arena_printf(&self->arena,
                           CURRENT_AGENT
                           "\"labels\": {\"env\": \"staging\"}, \"artifacts\": [{\"name\": \"web\", "
                           "\"version\": \"1\", \"revision\": \"%s\"}]",
                           revision));
    assert_string_equal(row_says(self, "hosts/shared_settings"), "no row");
    assert_done(run(self, "label.set", "{\"environments\": \"env=prod,staging\", \"reason\": \"r\"}"));
    assert_non_null(strstr(row_says(self, "hosts/shared_settings"), "rotate these secrets: A."));
    assert_done(
        run(self, "settings.set",
            "{\"artifact\": \"web\", \"values\": [{\"name\": \"B\", \"value\": \"1\"}], \"reason\": \"r\"}"));
    tick(self);
    assert_non_null(strstr(settings_row(self, "exposed"), "outside production have had: A"));
    assert_done(run(self, "settings.set", "{\"artifact\": \"web\", \"unset\": [\"A\"], \"reason\": \"r\"}"));
    tick(self);
    assert_string_equal(settings_row(self, "exposed"), "no row");
}

static const char *open_nothing(const void *context, struct span older_keys, const char *binding,
                                struct span sealed, struct arena *arena)
{
    (void)context, (void)older_keys, (void)binding, (void)sealed, (void)arena;
    return NULL;
}

static void plain_passwords_are_a_row_with_security_on(void **state)
{
    struct fixture *self = *state;
    assert_done(run(self, "settings.set",
                    "{\"artifact\": \"web\", \"reason\": \"r\", \"values\": ["
                    "{\"name\": \"DB\", \"value\": \"redis://shop:hunter2@db\"}, "
                    "{\"name\": \"SECRET_KEY_BASE\", \"value\": \"hunter2\"}, "
                    "{\"name\": \"TOKEN_TTL\", \"value\": \"5\"}]}"));
    tick(self);
    assert_string_equal(settings_row(self, "plain"), "no row");
    unsealer.open = open_nothing;
    assert_non_null(strstr(settings_row(self, "plain"), "every viewer can read: DB, SECRET_KEY_BASE |"));
}
