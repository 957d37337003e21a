/* There is a way out: the commands that the cluster prints bring a good version, and good settings, to every host that can run them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/releases.h"

#define COMMANDS_MAX 5u
#define LOOK_MS      (30 * SECOND_MS)
#define PATIENCE_MS  (20 * MINUTE_MS)

static struct {
    uint32_t commands;
    uint64_t moved_ms; /* when the last one was given */
    uint32_t despite;  /* a bit for each of `overrides` */
    bool wants_ports;
    char *advice; /* the answer that was read last */
} person;

static const char *const overrides[] = {"withdrawn", "newer",  "failures", "freeze",
                                        "drain",     "window", "settings"};

static void note_overrides(const char *text)
{
    for (const char *at = text; (at = strstr(at, "--despite ")) != NULL; at++) {
        const char *list = at + strlen("--despite ");
        const char *words = text_of("%.*s", (int)strspn(list, "abcdefghijklmnopqrstuvwxyz_,"), list);
        for (uint32_t i = 0; i < sizeof overrides / sizeof overrides[0]; i++)
            person.despite |= (uint32_t)(strstr(words, overrides[i]) != NULL) << i;
    }
}

static bool has_learnt_override(const char *name)
{
    for (uint32_t i = 0; i < sizeof overrides / sizeof overrides[0]; i++)
        if (strcmp(overrides[i], name) == 0)
            return (person.despite >> i & 1) != 0;
    return false;
}

static void count_command(const char *path, const char *json)
{
    PROMISE(++person.commands <= COMMANDS_MAX, "way-out/commands",
            "five commands weren't enough; the next would be %s %s", path, json);
    person.moved_ms = world.now_ms;
}

static const char *run_command(const char *path, const char *json)
{
    count_command(path, json);
    return people_send(path, json);
}

/* A version with `ports` has no `apply`, so it runs that of the version before it. */
static bool may_borrow_broken_apply(void)
{
    for (uint32_t number = 1; number <= fleet.shipped; number++)
        if (day.versions[number].has_apply && day.versions[number].flaw != FLAW_NONE)
            return true;
    return false;
}

static void release_good_version(void)
{
    const uint32_t number = (uint32_t)++fleet.shipped;
    const char *refusal = "";
    day.released_ms[number] = world.now_ms;
    day.versions[number] = (struct sim_version){.has_drain = !fleet.has_files, .has_apply = !fleet.has_files};
    if (person.wants_ports)
        day.versions[number] = (struct sim_version){.has_drain = true, .has_ports = true};
    else if (!may_borrow_broken_apply())
        day.versions[number] = people_offer_ports(day.versions[number]);
    for (uint32_t refusals = 0; refusal != NULL; refusals++) {
        PROMISE(refusals < 2, "way-out/refusals", "a release is refused a second time: %s", refusal);
        const char *despite = "";
        note_overrides(refusal);
        for (uint32_t i = 0; person.despite >> i != 0; i++)
            despite = (person.despite >> i & 1) != 0
                          ? text_of("%s%s'%s'", despite, *despite ? "," : "", overrides[i])
                          : despite;
        refusal = run_command(
            "/v1/rollouts",
            text_of("{'plan_id': 'h%u', 'artifact': {'name': 'web', 'version': '1.%u'}, 'publish': true, "
                    "'reason': 'r', "
                    "'stages': [{}], 'guard': {'prove_seconds': 5, 'max_parallel': %u, 'despite': [%s]}%s}",
                    number, number, day.max_parallel, despite, day.has_one_per ? ", 'one_per': 'site'" : ""));
    }
}

static const struct sim_host *find_lacking_host(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (host->broken_below <= fleet.shipped && (!worker_serves(program) || program->is_drained ||
                                                    fleet_number(program->version) != fleet.shipped))
            return host;
    }
    return NULL;
}

static bool is_about_settings(const json_t *row)
{
    return strstr(member_text(row, "id"), "settings/web/") != NULL;
}

/* @return its rows */
static const json_t *read_status(void)
{
    const json_t *rows = json_object_get(world_do("GET", "/v1/attention", NULL), "items");
    free(person.advice);
    person.advice = json_dumps(rows, 0);
    if (world.options.trace)
        fprintf(stderr, "advice: %s\n", person.advice);
    return rows;
}

/* An override that is printed for `settings set` is no advice to release again. */
static void note_release_overrides(const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        char *row = json_dumps(json_array_get(rows, i), 0);
        if (!is_about_settings(json_array_get(rows, i)))
            note_overrides(row);
        free(row);
    }
}

bool way_out_advises(const char *words)
{
    (void)read_status();
    return strstr(person.advice, words) != NULL;
}

static bool advises(const char *command)
{
    return strstr(person.advice, text_of("recover h%u %s", (uint32_t)fleet.shipped, command)) != NULL;
}

static bool advises_retry(const char *more)
{
    return strstr(person.advice, text_of("rollout retry h%u %s", (uint32_t)fleet.shipped, more)) != NULL;
}

static bool is_any_host_switching(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (host->broken_below <= fleet.shipped &&
            (program_is_switching(program) || program->core.state == STATE_RESTART_STARTING))
            return true;
    }
    return false;
}

/* @return whether that was advised */
static bool remove_machine(void)
{
    const char *command = "autonomy fleet remove ", *at = strstr(person.advice, command);
    if (at == NULL)
        return false;
    const char *name = text_of("%.*s", (int)strcspn(at + strlen(command), " "), at + strlen(command));
    EACH_HOST (host)
        if (strcmp(host->name, name) == 0) {
            host->site = NULL; /* a machine that is gone for good is nobody's partner */
            host->is_removed = true;
        }
    person.commands++;
    (void)world_do("DELETE", text_of("/v1/hosts/%s?reason=r", name), NULL);
    return true;
}

/* The maintenance lasts until it holds the release up, or the release has had time to end. @return whether that was advised */
static bool end_maintenance(void)
{
    const bool is_due = has_ended(fleet.shipped) || world.now_ms > person.moved_ms + PATIENCE_MS / 2;
    const char *way = day.stops_service ? "autonomy start web --host " : "autonomy fleet undrain ",
               *command =
                   is_due ? way
                          : text_of("%s: %s",
                                    day.stops_service ? "it may run again" : "its maintenance is done", way),
               *at = strstr(person.advice, command);
    if (at == NULL)
        return false;
    const char *name = text_of("%.*s", (int)strcspn(at + strlen(command), " "), at + strlen(command));
    drains_note_undrain(name);
    (void)run_command(drains_make_path(name, true), "{'reason': 'r'}");
    return true;
}

/* @param words  of the command, behind its service */
static void steer_restart(const char *path, const char *words)
{
    const char *id = strncmp(words, "--id ", strlen("--id ")) == 0 ? words + strlen("--id ") : NULL;
    (void)run_command(
        path, id == NULL ? "{'reason': 'r'}"
                         : text_of("{'restart_id': '%.*s', 'reason': 'r'}", (int)strcspn(id, " "), id));
}

/* @return whether that was advised */
static bool resume_restart(void)
{
    const char *command = "autonomy fleet restarts resume web ", *at = strstr(person.advice, command);
    if (at == NULL)
        return false;
    steer_restart("/v1/restarts/web/resume", at + strlen(command));
    return true;
}

/* `status` advises a retry "once the cause is fixed". Settings that have yet to leave the last host may be that cause. */
static bool is_retry_worthwhile(void)
{
    const struct day_settings orders = settings_read_orders();
    const bool is_undoing = orders.is_unfinished && orders.pending == orders.completed;
    return !is_any_host_switching() &&
           !(is_undoing && strstr(person.advice, "is the last host that serves") != NULL);
}

static void follow_status(void)
{
    const uint32_t number = (uint32_t)fleet.shipped, despite = person.despite;
    note_release_overrides(read_status());
    const bool learns_of_ports =
        !person.wants_ports && strstr(person.advice, "release a version with `ports`") != NULL;
    person.wants_ports |= learns_of_ports;
    if (person.despite != despite || learns_of_ports) {
        release_good_version();
        return;
    }
    if (remove_machine() || end_maintenance())
        return;
    if (strstr(person.advice, text_of("monitor acknowledge h%u ", number)) != NULL) {
        (void)run_command(text_of("/v1/monitors/h%u/acknowledge", number), "{'reason': 'r'}");
        return;
    }
    const char *way = advises("rollback --pace staged --despite down")
                          ? "'rollback', 'pace': 'staged', 'despite_down': true"
                      : advises_retry("--despite down")    ? "'retry', 'despite_down': true"
                      : advises_retry("--despite one_per") ? "'retry', 'despite_one_per': true"
                      : advises("skip_failed")             ? "'skip_failed'"
                      : advises_retry("--reason") && is_retry_worthwhile() ? "'retry'"
                                                                           : NULL;
    if (way != NULL)
        (void)run_command(text_of("/v1/rollouts/h%u/recover", number),
                          text_of("{'reason': 'r', 'strategy': %s}", way));
}

void way_out_follow_status(void)
{
    person.commands = 0;
    follow_status();
}

static bool is_bad_value(uint32_t number)
{
    return day.values[number].flaw != FLAW_NONE || day.values[number].is_outdated ||
           day.values[number].breaks_app;
}

/* No version starts on that canary in time, but its old worker has run on. The next release must choose another. */
static bool has_hidden_fault(const char *reason)
{
    static bool has_failed[FLEET_HOSTS_MAX];
    EACH_HOST (host)
        if (day.has_ports && truth_is_named(host, reason) &&
            (host->broken_below > fleet.shipped || host->must_replay) && !has_failed[host - fleet.hosts])
            return has_failed[host - fleet.hosts] = true;
    return false;
}

static void follow_advice(void)
{
    const uint32_t number = (uint32_t)fleet.shipped, despite = person.despite;
    const json_t *plan = world_do("GET", text_of("/v1/rollouts/h%u", number), NULL);
    if (strcmp(member_text(plan, "phase"), "rolled_back") == 0) {
        note_overrides(member_text(plan, "last_reason"));
        PROMISE(person.despite != despite || has_hidden_fault(member_text(plan, "last_reason")),
                "way-out/rolled-back", "a good version is rolled back without advice: %s",
                member_text(plan, "last_reason"));
        release_good_version();
        return;
    }
    follow_status();
}

/* --- settings --- */

/* A change that is still at work refuses another, and its refusal says to stop it. */
static void set_good_value(void)
{
    const char *refusal = "";
    for (uint32_t refusals = 0; refusal != NULL; refusals++) {
        PROMISE(refusals < 2, "way-out/refusals", "settings are refused a second time: %s", refusal);
        note_overrides(refusal);
        day.ignores_freeze = has_learnt_override("freeze");
        const char *command = "autonomy fleet restarts stop web ", *at = strstr(refusal, command);
        if (at != NULL)
            steer_restart("/v1/restarts/web/stop", at + strlen(command));
        count_command("/v1/settings/web", "");
        refusal = people_set((struct sim_value){0});
    }
}

static bool has_sound_version(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const uint32_t linked = fleet_number(program->link.version);
    return program->link.version[0] != '\0' && linked >= host->broken_below &&
           day.versions[linked].flaw == FLAW_NONE && !day.versions[linked].is_outdated;
}

static const struct sim_host *find_host_without_value(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (has_sound_version(host) && (!worker_serves(program) || worker_value(program) != day.value_count))
            return host;
    }
    return NULL;
}

static const json_t *find_settings_row(void)
{
    const json_t *rows = json_object_get(world_do("GET", "/v1/attention", NULL), "items");
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (is_about_settings(json_array_get(rows, i)))
            return json_array_get(rows, i);
    return NULL;
}

/* Of the commands for an unfinished change, the operator takes the one that continues it. */
static void follow_settings_advice(void)
{
    PROMISE(!settings_read_orders().is_rolled_back, "way-out/rolled-back", "good settings are rolled back");
    (void)read_status();
    if (remove_machine() || end_maintenance())
        return;
    char *row = json_dumps(find_settings_row(), 0);
    if (row == NULL)
        return;
    free(person.advice);
    person.advice = row;
    if (strstr(row, "repeat the command with --despite one_per") == NULL) {
        (void)resume_restart();
        return;
    }
    day.sets_despite_one_per = true;
    set_good_value();
}

static void bring_good_settings(void)
{
    person.commands = 0;
    set_good_value();
    for (uint64_t arrived = 0, arrived_ms = 0; find_host_without_value() != NULL; world_run(LOOK_MS)) {
        uint64_t running = 0;
        EACH_HOST (host)
            running += worker_value(&host->programs[PROGRAM_WEB]) == day.value_count;
        arrived_ms = running > arrived ? world.now_ms : arrived_ms;
        arrived = amount_max(arrived, running);
        follow_settings_advice();
        PROMISE(world.now_ms < person.moved_ms + PATIENCE_MS,
                world.now_ms < arrived_ms + PATIENCE_MS ? "way-out/slow" : "way-out/no-advice",
                "%s doesn't serve with the good settings, and `status` has no command",
                truth_describe(find_host_without_value()));
    }
    person.commands = 0;
}

/* No version is good with bad settings, so those go first: an unfinished change by an undo, and a completed one by a new value. */
static void leave_bad_settings(void)
{
    const struct day_settings orders = settings_read_orders();
    bool has_bad_host = false;
    EACH_HOST (host)
        has_bad_host |= is_bad_value(program_next_value(&host->programs[PROGRAM_WEB]));
    if (is_bad_value(orders.completed))
        bring_good_settings();
    else if (orders.is_unfinished && (has_bad_host || is_bad_value(orders.pending)))
        (void)people_undo_settings();
    /* A release is refused until the correction has ended, so the operator waits a while before overriding that. */
    for (const uint64_t until_ms = world.now_ms + PATIENCE_MS / 2;
         is_bad_value(settings_read_orders().completed) && world.now_ms < until_ms; world_run(LOOK_MS))
        if (way_out_advises("too few hosts can take it now") ||
            way_out_advises("continue, if only that host is broken"))
            (void)resume_restart();
}

/* The undo spares the last serving host, and a release may need that host as its canary. The operator waits long before this step. */
static void continue_undo_on_last_host(void)
{
    if (!day.has_settings || world.now_ms < person.moved_ms + PATIENCE_MS / 2)
        return;
    char *row = json_dumps(find_settings_row(), 0);
    if (row == NULL || strstr(row, "is the last host that serves") == NULL) {
        free(row);
        return;
    }
    free(person.advice);
    person.advice = row;
    (void)resume_restart();
}

/* A bad version can have the correction rolled back, so the operator repeats it once a good one runs. */
static void correct_settings_again(uint32_t running)
{
    if (!day.has_settings || running == 0 || !is_bad_value(settings_read_orders().completed))
        return;
    (void)read_status();
    if (strstr(person.advice, "correct it: autonomy settings set") != NULL)
        set_good_value();
}

/* --- both --- */

void way_out_check(void)
{
    if (fleet.shipped + COMMANDS_MAX >= DAY_VERSIONS_MAX)
        return;
    EACH_HOST (host)
        (void)world_insist((struct question){.method = "DELETE",
                                             .path = text_of("/v1/hosts/%s/pins/web", host->name),
                                             .json = "{'reason': 'r'}"});
    leave_bad_settings();
    release_good_version();
    for (uint64_t arrived = 0, arrived_ms = 0; find_lacking_host() != NULL; world_run(LOOK_MS)) {
        const uint32_t running = fleet_count_running(text_of("1.%u", (uint32_t)fleet.shipped));
        arrived_ms = running > arrived ? world.now_ms : arrived_ms;
        arrived = amount_max(arrived, running);
        follow_advice();
        continue_undo_on_last_host();
        correct_settings_again(running);
        PROMISE(world.now_ms < person.moved_ms + PATIENCE_MS,
                world.now_ms < arrived_ms + PATIENCE_MS ? "way-out/slow" : "way-out/no-advice",
                "%s doesn't serve the good version, and `status` has no command",
                truth_describe(find_lacking_host()));
    }
    if (day.has_settings)
        bring_good_settings();
    free(person.advice);
}
