/* A sick day on which `app` depends on `web`, which is its proxy or its settings. Clients see only `app`, so promise 2 is checked
 * against that. */
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/releases.h"

#define NOTICE_MS 300u             /* until `app` meets a new version of `web` */
#define NEWS_MS   (15 * SECOND_MS) /* for a lease to run out, and for a report */

static struct client_view {
    uint64_t served_ms, unserved_ms; /* when `app` last did, and didn't */
    uint64_t stopped_ms;             /* when a turn last began while it served */
    uint32_t linked;                 /* the version of `web` */
    bool is_ours;                    /* it served when `web` last began to switch */
    uint32_t value;                  /* of its setting, when `web` last started */
    bool has_bad_web;
    struct alarm notice;
} views[FLEET_HOSTS_MAX];

static bool breaks_app[DAY_VERSIONS_MAX]; /* on hosts that switch to it from now on */
static uint32_t app_releases;

static struct client_view *view_of(const struct sim_host *host)
{
    return &views[host - fleet.hosts];
}

static void wake_app(void *context)
{
    program_wake(context);
}

static void update_apps(void)
{
    EACH_HOST (host) {
        struct client_view *view = view_of(host);
        struct sim_program *web = &host->programs[PROGRAM_WEB], *app = &host->programs[PROGRAM_APP];
        const uint32_t linked = fleet_number(web->link.version);
        if (linked != view->linked) {
            view->has_bad_web = breaks_app[linked];
            view->linked = linked;
            alarm_set(&view->notice, NOTICE_MS, wake_app, app);
        }
        view->value = web->keeper.version[0] != '\0' ? worker_value(web) : view->value;
        const bool lacks_web =
            (alarm_is_set(&view->notice) ? app->lacks_neighbour : view->has_bad_web) || !worker_serves(web);
        if (app->lacks_neighbour != lacks_web) {
            app->lacks_neighbour = lacks_web;
            program_wake(app);
        }
        *(worker_serves(app) ? &view->served_ms : &view->unserved_ms) = world.now_ms;
    }
}

/* --- the checks --- */

static bool serves_at_rest(const struct sim_host *host)
{
    const struct sim_program *web = &host->programs[PROGRAM_WEB], *app = &host->programs[PROGRAM_APP];
    return worker_serves(app) && !program_is_switching(web) && !program_is_switching(app);
}

/* A rollback may stop the last host once the others have had their try. */
static void check_last_host(const struct sim_host *mine, bool is_rollback)
{
    const struct sim_host *awaited = NULL;
    EACH_HOST (host) {
        const struct client_view *other = view_of(host);
        if (host == mine)
            continue;
        if (serves_at_rest(host) ||
            (world.now_ms < other->served_ms + NEWS_MS && other->served_ms > other->stopped_ms + SECOND_MS))
            return;
        const bool has_tried =
            is_rollback && (other->linked != view_of(mine)->linked || other->value != view_of(mine)->value);
        awaited = has_tried || other->served_ms < day.despite_down_ms ? awaited : host;
    }
    PROMISE(awaited == NULL, "stays-up/last-neighbour",
            "%s is the last host whose app serves, and is stopped beside %s", mine->name, awaited->name);
}

static void check_broken_hosts(const struct sim_host *mine)
{
    EACH_HOST (host) {
        const struct client_view *other = view_of(host);
        PROMISE(host == mine || !other->is_ours ||
                    !(other->has_bad_web || day.values[other->value].breaks_app) ||
                    other->stopped_ms < day.despite_down_ms,
                fleet.has_files ? "stays-up/readers" : "stays-up/neighbours",
                "web switches on %s, although it has taken the app down on %s", mine->name, host->name);
    }
}

static void watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const struct sim_host *host = program->host;
    const bool is_web = program == &host->programs[PROGRAM_WEB],
               switches = core->state == STATE_BEGINNING && core->journal.tries == 1 &&
                          core->journal.next_offer[0] != '\0';
    struct client_view *view = view_of(host);
    if (!switches && core->state != STATE_RESTART_BEGINNING)
        return;
    const bool changes = switches || core->restart.record.order.revision[0] != '\0';
    const bool serves = world.now_ms > view->unserved_ms + TRUTH_REPORT_MS;
    if (serves && is_web)
        check_broken_hosts(host);
    if (serves)
        check_last_host(host, switches ? core->offer.direction == DIRECTION_ROLLBACK
                                       : core->restart.record.order.is_urgent);
    view->is_ours = is_web && changes ? serves : view->is_ours;
    view->stopped_ms = serves ? world.now_ms : view->stopped_ms;
}

/* --- what happens --- */

static bool turns_to_settings(void)
{
    return day.has_settings && world_chance(50);
}

static void release_web(void)
{
    if (turns_to_settings()) {
        const uint32_t start_ms = world_draw(0, 8000);
        (void)people_set((struct sim_value){.start_ms = start_ms, .breaks_app = world_chance(30)});
        return;
    }
    breaks_app[(fleet.shipped + 1) % DAY_VERSIONS_MAX] = world_chance(30);
    (void)people_release(
        (struct sim_version){.start_ms = world_draw(0, 8000), .check_ms = world_draw(0, 1) * 25000}, true);
}

static void release_app(void)
{
    (void)people_send(
        "/v1/rollouts",
        text_of("{'artifact': {'name': 'app', 'version': '1.%u'}, 'plan_id': 'a%u', 'publish': true, "
                "'stages': [{}], 'guard': {'prove_seconds': 5, 'max_parallel': 1}}",
                app_releases + 1, app_releases + 1));
    app_releases++;
}

/* An old version that no host has any longer may have stopped working. */
static void undo_web(void)
{
    const uint32_t old = (uint32_t)fleet.shipped - 1;
    if (turns_to_settings()) {
        (void)people_undo_settings();
        return;
    }
    breaks_app[old] |= fleet_count_running(text_of("1.%u", old)) == 0 && world_chance(50);
    people_undo("staged");
}

static void restart_web(void)
{
    (void)people_send("/v1/restarts/web", "{'reason': 'r', 'healthy_seconds': 5}");
}

static void sicken_apps(void)
{
    const struct sim_host *spared = &fleet.hosts[world_draw(0, fleet.count - 1)];
    EACH_HOST (host)
        program_set_unhealthy(&host->programs[PROGRAM_APP], host != spared && world_chance(70));
}

void neighbours_play_day(void)
{
    static void (*const acts[])(void) = {release_web, release_web, release_app, undo_web,
                                         undo_web,    restart_web, sicken_apps};
    world.report.checks_promises = day.is_calm = true;
    day.max_parallel = 1;
    day_form_cluster(world.options.nodes != 0 ? world.options.nodes : 1);
    fleet.has_files = world_chance(50);
    day.has_settings &= !fleet.has_files; /* they have no worker that could take settings */
    fleet.app_needs_web = true;
    fleet.watch_action = watch_action;
    fleet_open(world_draw(2, 4));
    EACH_HOST (host)
        program_preinstall(&host->programs[PROGRAM_APP], "1.0");
    world.after_alarm = update_apps;
    world_run(NEWS_MS);
    (void)people_release((struct sim_version){0}, true);
    expect_outcome(fleet.shipped, "completed");
    if (world_chance(50))
        sicken_apps();
    for (const uint64_t end_ms = world.now_ms + 2 * world.options.minutes * MINUTE_MS;
         world.now_ms < end_ms;) {
        world_run(world_draw(0, 1) * world_draw(0, MINUTE_MS));
        acts[world_draw(0, sizeof acts / sizeof acts[0] - 1)]();
    }
    way_out_check();
}
