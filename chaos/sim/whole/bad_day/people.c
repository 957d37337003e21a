/* A random operator, and people who log in to hosts. The cluster may refuse whatever they ask. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"

#define REASON    "{'reason': 'r'}"
#define ID_MEMBER "'restart_id': '"

static struct {
    const char *method;
    char path[128], json[512], refusal[1024];
} last;

static bool has_start_plans(void)
{
    return reader_meta(view_reader(reference_view()))->level >= LEVEL_8;
}

/* What the command overrides, if it resumes a restart or a change of settings. */
static enum restart_stop find_resumed_stop(void)
{
    const char *member = strstr(last.json, ID_MEMBER),
               *id = member != NULL ? member + strlen(ID_MEMBER) : NULL;
    if (strcmp(last.path, "/v1/restarts/web/resume") != 0)
        return STOP_NONE;
    return restart_read_stop(id != NULL ? text_of("%.*s", (int)strcspn(id, "'"), id) : NULL);
}

static void note_overrides(void)
{
    const enum restart_stop resumed = find_resumed_stop();
    const bool passes_down = strstr(last.json, "despite_down") != NULL || resumed == STOP_LAST_HOST;
    day.ignores_one_per |=
        strstr(last.json, "despite_one_per") != NULL || strstr(last.json, "'one_per']") != NULL;
    if (strstr(last.json, "skip_failed") != NULL || resumed == STOP_FAILURE || resumed == STOP_HOSTS_DOWN)
        up_excuse_failed_hosts();
    if (passes_down) {
        up_excuse_hosts(MOVE_NONE);
        day.despite_down_ms = world.now_ms;
    }
    if (passes_down || strstr(last.json, "immediate") != NULL)
        day.overridden_ms = world.now_ms;
}

bool people_repeat(void)
{
    if (last.method == NULL)
        return false;
    note_overrides();
    const struct reply reply =
        world_insist((struct question){.method = last.method, .path = last.path, .json = last.json});
    (void)text_print(last.refusal, sizeof last.refusal, "%s", member_text(reply.json, "detail"));
    if (world.options.trace)
        fprintf(stderr, "operator: %s %s %s: %u\n", last.method, last.path, last.json, reply.status);
    note_overrides();
    if (reply.status / 100 == 2 &&
        (strstr(last.path, "/restarts/") != NULL || strstr(last.path, "/settings/") != NULL)) {
        if (!has_start_plans()) /* it replaces one that has stopped */
            up_excuse_hosts(MOVE_RESTART);
        day.restarted_ms = world.now_ms;
    }
    return reply.status / 100 == 2;
}

static bool send_command(const char *method, const char *path, const char *json)
{
    last.method = method;
    (void)text_print(last.path, sizeof last.path, "%s", path);
    (void)text_print(last.json, sizeof last.json, "%s", json);
    return people_repeat();
}

const char *people_send(const char *path, const char *json)
{
    return send_command("POST", path, json) ? NULL : last.refusal;
}

/* --- releases --- */

static struct sim_version draw_version(void)
{
    struct sim_version version = {.flaw = world_chance(40) ? world_draw(1, FLAW_COUNT - 1) : FLAW_NONE};
    version.has_before = world_chance(25) || version.flaw == FLAW_BEFORE || version.flaw == FLAW_HOOK_HANGS;
    version.has_apply = world_chance(25) || version.flaw == FLAW_APPLY;
    version.has_drain = world_chance(40) || version.flaw == FLAW_DRAIN || version.flaw == FLAW_UNDRAIN;
    version.has_hold = world_chance(30);
    version.lacks_probe = world_chance(10) && version.flaw != FLAW_NEVER_UP;
    version.no_rollback = world_chance(10);
    version.start_ms = world_chance(15) ? world_draw(5000, 40000) : 0;
    version.stop_ms = world_chance(15) ? world_draw(5000, 30000) : 0;
    version.hook_ms = world_draw(10, 5000);
    version.is_slow = fleet.reports_usage && world_chance(40);
    version.check_ms = day.is_sick && world_chance(30) ? world_draw(5000, 50000) : 0;
    return version;
}

struct sim_version people_offer_ports(struct sim_version version)
{
    version.has_ports = day.has_ports && version.flaw != FLAW_APPLY && world_chance(85);
    version.has_apply &= !version.has_ports;
    version.lacks_probe &= !version.has_ports;
    return version;
}

bool people_release(struct sim_version version, bool is_guarded)
{
    if (fleet.shipped + 1 == DAY_VERSIONS_MAX)
        return false;
    const uint32_t number = (uint32_t)++fleet.shipped;
    const char *pace =
        is_guarded
            ? text_of("'stages': [{}], 'guard': {'prove_seconds': %u, 'max_parallel': %u%s",
                      day.prove_seconds != 0 ? day.prove_seconds : 5, day.max_parallel,
                      day.ignores_failures  ? ", 'despite': ['failures']}, 'reason': 'r'"
                      : day.value_count > 0 ? ", 'despite': ['settings']}, 'reason': 'r'"
                                            : "}")
            : text_of("'stages': [{'max_parallel': %u, 'healthy_seconds': 3, 'gates': [{'kind': 'health'}]}]",
                      day.max_parallel);
    day.versions[number] = people_offer_ports(version);
    day.released_ms[number] = world.now_ms;
    world_note("release", WORLD_OUTSIDE, number, version.flaw);
    return send_command("POST", "/v1/rollouts",
                        text_of("{'plan_id': 'h%u', 'artifact': {'name': 'web', 'version': '1.%u', "
                                "'no_rollback': %s%s}, 'publish': true, %s%s}",
                                number, number, version.no_rollback ? "true" : "false",
                                fleet_name_file(number), pace, day.has_one_per ? ", 'one_per': 'site'" : ""));
}

/* --- settings --- */

/* Level 7 has an engine of its own, which doesn't keep the promises for settings. */
static bool turns_to_settings(void)
{
    return day.has_settings && has_start_plans() && world_chance(50);
}

static struct sim_value draw_value(void)
{
    struct sim_value value = {.flaw = world_chance(40) ? world_draw(FLAW_ERRORS, FLAW_NEVER_UP) : FLAW_NONE};
    value.start_ms = world_chance(15) ? world_draw(5000, 40000) : 0;
    value.is_slow = fleet.reports_usage && world_chance(40);
    return value;
}

const char *people_set(struct sim_value value)
{
    if (day.value_count + 1 == DAY_VERSIONS_MAX)
        return "the day has no room for another value";
    day.values[++day.value_count] = value;
    world_note("settings", WORLD_OUTSIDE, day.value_count, value.flaw);
    return people_send("/v1/settings/web",
                       text_of("{'values': [{'name': 'A', 'value': '1.%u'}], 'prove_seconds': %u, "
                               "'max_parallel': %u, 'despite': ['release'%s%s], 'reason': 'r'}",
                               day.value_count, day.prove_seconds != 0 ? day.prove_seconds : 5,
                               day.max_parallel, day.ignores_freeze ? ", 'freeze'" : "",
                               day.sets_despite_one_per ? ", 'one_per'" : ""));
}

const char *people_undo_settings(void)
{
    const char *path = "/v1/settings/web/undo", *hint = "all the same, add --revision ",
               *refusal = people_send(path, text_of("{'max_parallel': %u, 'reason': 'r'}", day.max_parallel)),
               *at = refusal != NULL ? strstr(refusal, hint) : NULL;
    if (at == NULL)
        return refusal;
    at += strlen(hint);
    return people_send(path, text_of("{'revision': %.*s, 'max_parallel': %u, 'reason': 'r'}",
                                     (int)strspn(at, "0123456789"), at, day.max_parallel));
}

static void steer_settings(void)
{
    const uint32_t verb = strstr(last.path, "/stop") != NULL ? 1 : world_draw(0, 2);
    if (verb == 2)
        (void)people_send(
            "/v1/settings/web/apply",
            text_of("{'max_parallel': %u, 'prove_seconds': 5, 'reason': 'r'}", day.max_parallel));
    else
        (void)people_send(verb == 0 ? "/v1/restarts/web/stop" : "/v1/restarts/web/resume", REASON);
}

/* --- changes of either kind --- */

void people_release_next(void)
{
    if (turns_to_settings()) {
        (void)people_set(draw_value());
        trouble_invite();
        return;
    }
    const bool is_guarded = world_chance(80);
    const bool migrates = people_release(draw_version(), is_guarded) && day.is_sick && world_chance(40);
    for (uint32_t older = 0; migrates && older < fleet.shipped; older++)
        day.versions[older].is_outdated = true;
    trouble_invite();
}

void people_undo(const char *pace)
{
    const json_t *preview = world_insist((struct question){.path = "/v1/artifacts/web/undo"}).json;
    const char *plan_id = json_string_value(json_array_get(json_object_get(preview, "plans"), 0));
    if (plan_id == NULL || *member_text(preview, "refused") != '\0')
        return;
    world_note("undo", WORLD_OUTSIDE, fleet_number(member_text(preview, "version")), 0);
    (void)send_command("POST", text_of("/v1/rollouts/%s/recover", plan_id),
                       text_of("{'strategy': 'rollback', 'pace': '%s', 'reason': 'r'}", pace != NULL ? pace
                                                                                        : world_chance(80)
                                                                                            ? "staged"
                                                                                            : "immediate"));
    trouble_invite();
}

static void undo_release(void)
{
    if (!turns_to_settings())
        people_undo(NULL);
    else if (people_undo_settings() == NULL)
        trouble_invite();
}

static void steer_rollback(void)
{
    static const char *const ways[] = {"'pace': 'staged'", "'pace': 'immediate'", "'policy': 'keep'",
                                       "'despite_down': true", "'despite_one_per': true"};
    uint32_t number = (uint32_t)fleet.shipped;
    struct plan plan;
    if (turns_to_settings()) {
        steer_settings();
        return;
    }
    SCOPED_ARENA(arena, FLEET_ARENA);
    while (number > 0 &&
           !(fleet_plan(reference_view(), number, &arena, &plan) && plan.revert.state == REVERT_RUNNING))
        number--;
    if (number > 0 && (plan.budget.is_paused || world_chance(20)))
        (void)send_command("POST",
                           text_of("/v1/rollouts/h%u/%s", number, plan.budget.is_paused ? "resume" : "pause"),
                           REASON);
    else if (number > 0)
        (void)send_command("POST", text_of("/v1/rollouts/h%u/recover", number),
                           text_of("{'strategy': 'rollback', 'reason': 'r', %s}", ways[world_draw(0, 4)]));
}

static void steer_plan(void)
{
    static const char *const verbs[] = {"pause", "resume", "recover"};
    if (turns_to_settings()) {
        steer_settings();
        return;
    }
    if (day.is_sick && world_chance(50)) {
        for (uint32_t times = world_draw(1, 2); times > 0; times--)
            (void)send_command("POST", text_of("/v1/rollouts/h%u/recover", (uint32_t)fleet.shipped),
                               "{'strategy': 'skip_failed', 'reason': 'r'}");
        return;
    }
    const uint32_t verb = strstr(last.path, "/pause") != NULL ? 1 : world_draw(0, 2);
    (void)send_command("POST", text_of("/v1/rollouts/h%u/%s", (uint32_t)fleet.shipped, verbs[verb]),
                       verb == 2 ? "{'strategy': 'retry', 'reason': 'r'}" : REASON);
}

/* --- other commands --- */

static void pin_host(void)
{
    const char *method = world_chance(50) ? "PUT" : "DELETE";
    (void)send_command(method, text_of("/v1/hosts/w%u/pins/web", world_draw(0, fleet.count - 1)), REASON);
}

static bool set_switch(const char *name, bool is_on)
{
    return send_command("POST", text_of("/v1/kill-switches/%s/%s", name, is_on ? "activate" : "reset"),
                        is_on ? REASON
                              : "{'reason': 'r', 'approver': 'second@example.com', 'root_cause': 'c'}");
}

static void freeze_releases(void)
{
    static bool is_frozen;
    is_frozen = !is_frozen && world_chance(50);
    (void)set_switch("freeze", is_frozen);
}

static void toggle_kill_switch(void)
{
    const bool activates = day.killed_ms == 0;
    if (!activates && world.now_ms < day.killed_ms + MINUTE_MS && world_chance(80))
        return;
    day.killed_ms = 0;
    if (set_switch("stop", activates) && activates)
        day.killed_ms = world.now_ms;
}

void people_restart(void)
{
    (void)send_command(
        "POST", "/v1/restarts/web",
        text_of("{'reason': 'r', 'max_parallel': %u, 'healthy_seconds': 5}", day.max_parallel));
}

static void repeat_or_raise(void)
{
    if (world_chance(85) || day.is_sick)
        (void)people_repeat();
    else
        world_command("level.raise", text_of("{'level': %u, 'reason': 'r'}", FSM_LEVEL));
}

static void command_on_host(void)
{
    struct sim_program *program = &fleet.hosts[world_draw(0, fleet.count - 1)].programs[PROGRAM_WEB];
    const uint32_t what = world_draw(0, 3);
    const struct release *kept = &program->core.journal.kept[what == 3];
    if (kept->version[0] != '\0')
        program_command(program,
                        (struct offer){.release = *kept,
                                       .restart = what == 0,
                                       .unlock_seconds = what == 1 ? 60 : 0,
                                       .direction = what == 3 ? DIRECTION_ROLLBACK : DIRECTION_FORWARD});
}

void people_act(void)
{
    static void (*const acts[])(void) = {people_release_next, people_release_next, people_release_next,
                                         people_release_next, undo_release,        undo_release,
                                         undo_release,        steer_plan,          pin_host,
                                         freeze_releases,     toggle_kill_switch,  toggle_kill_switch,
                                         people_restart,      repeat_or_raise,     command_on_host,
                                         steer_rollback,      steer_rollback};
    if (fleet.outage != OUTAGE_NONE && day.killed_ms == 0 && world_chance(50))
        toggle_kill_switch();
    acts[world_draw(0, sizeof acts / sizeof acts[0] - 1)]();
}
