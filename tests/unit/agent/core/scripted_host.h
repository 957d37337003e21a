/* A host with versions 1 to 3 that carries out the core's actions in virtual time, and writes down its hooks, stops and starts.
 * A test says what the versions have, what fails or hangs, and what is wished. The agent can be killed in any state. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/core.h"

#define STEP_MS        100u
#define SETTLE_STEPS   40u /* enough for a switch and its return; shorter than the pause before a retry */
#define START_SECONDS  60u /* that each version may take to come up */
#define CANARY_SECONDS 20u

static struct scripted_host {
    /* The script: */
    struct edge_settings settings;
    struct version_traits traits[4];
    bool has_backup; /* a version on the host backs its data up */
    const char *
        broken; /* deeds that fail, such as "start1 apply2 "; also fetch, check, load, and with1 for revision 1 */
    const char *hanging;         /* likewise, until they are cancelled */
    enum error_code hold_answer; /* of every `hold` */
    uint32_t exits;              /* of a worker that runs again */
    struct worker_counts counted;
    uint64_t lost_ms;
    bool is_window_closed, has_staged_flags, is_disk_full;

    /* What has happened: */
    char deeds[1024];
    const char *direction; /* that the last hook was told */
    uint64_t now_ms, drain_seconds;
    uint32_t holds, sweeps;

    struct release link, keeper;
    struct journal disk;
    struct restart_record disk_restart;
    struct revisions disk_revisions;
    struct keeper_status started; /* of the newest worker with settings */
    struct unit_core core;
    struct unit_action action;
    struct unit_wishes wishes;
} host;

/* --- the actions --- */

static inline bool is_among(const char *list, const char *kind, const char *version)
{
    char deed[128];
    (void)text_print(deed, sizeof deed, "%s%s ", kind, version);
    const char *found = list ? strstr(list, deed) : NULL;
    return found && (found == list || found[-1] == ' ');
}

static inline void note_deed(const char *kind, const char *version)
{
    const size_t used = strlen(host.deeds);
    (void)text_print(host.deeds + used, sizeof host.deeds - used, "%s%s ", kind, version);
}

static inline struct version_traits read_traits(const struct release *release)
{
    struct version_traits traits = host.traits[release->version[0] ? release->version[0] - '0' : 0];
    traits.is_readable = true;
    traits.is_kept = traits.has_worker && host.keeper.version[0] == release->version[0];
    traits.start_ms = START_SECONDS * UINT64_C(1000);
    traits.stop_ms = 7000;
    return traits;
}

static inline void spoil_manifests(struct unit_event *event)
{
    if (is_among(host.broken, "load", host.action.release->version)) {
        event->error.code = ERROR_IO;
        event->loaded = (struct version_traits){.is_kept = event->loaded.is_kept};
    }
    if (is_among(host.broken, "load", host.action.other->version))
        event->other = (struct version_traits){0};
}

/* A revision's id ends with its number. */
static inline const char *find_number(const char *revision)
{
    return revision[0] ? revision + strlen(revision) - 1 : "";
}

/* A keeper reads the revision at each start, also after an exit. */
static inline void give_settings(bool is_kept)
{
    if (!host.disk_revisions.current[0] ||
        (is_kept && !is_among(host.broken, "with", find_number(host.started.revision))))
        return;
    host.started.started_ms = host.started.began_ms = host.now_ms;
    memcpy(host.started.revision, host.disk_revisions.current, sizeof host.started.revision);
}

static inline void keep_worker(const struct release *release, struct unit_event *event)
{
    struct unit_look *look = &event->look;
    give_settings(event->loaded.is_kept);
    const char *revision = find_number(host.started.revision);
    const bool is_dead =
        is_among(host.broken, "start", release->version) || is_among(host.broken, "with", revision);
    look->is_healthy = event->probe.passed = !is_dead && !is_among(host.hanging, "start", release->version) &&
                                             !is_among(host.hanging, "with", revision);
    if (!event->loaded.has_worker)
        return;
    if (!event->loaded.is_kept)
        note_deed("start", release->version);
    if (!event->loaded.is_kept && revision[0])
        note_deed("with", revision);
    host.keeper = *release;
    look->worker =
        is_dead ? (struct keeper_status){.exits = 3,
                                         .restarts = 3,
                                         .last = "exit code 1",
                                         .began_ms = host.now_ms}
                : (struct keeper_status){.worker = 7, .exits = host.exits, .began_ms = host.started.began_ms};
    look->worker.started_ms = host.started.started_ms;
    memcpy(look->worker.revision, host.started.revision, sizeof look->worker.revision);
    look->sample.counted = host.counted;
    if (!look->is_healthy)
        (void)text_print(look->why, sizeof look->why, "its probe fails");
}

static inline void stop_worker(struct unit_event *event)
{
    note_deed("stop", host.keeper.version);
    if (is_among(host.broken, "stop", host.keeper.version))
        event->error.code = ERROR_IO;
    else
        host.keeper = (struct release){0};
}

static inline void write_journal(void)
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
static inline bool run_command(const char *kind, const char *version, struct unit_event *event)
{
    const bool is_cancelled = unit_must_cancel(&host.core, &host.wishes);
    if (is_cancelled)
        event->error.code = ERROR_CLOSED;
    else if (is_among(host.broken, kind, version))
        (void)error_set(&event->error, ERROR_CONFLICT, "%s%s fails", kind, version);
    return is_cancelled || !is_among(host.hanging, kind, version);
}

static inline bool run_hook(struct unit_event *event)
{
    const struct keeper_command *command = &host.action.command;
    if (!run_command(command->kind, command->sha256, event))
        return false;
    note_deed(command->kind, command->sha256);
    host.direction = command->direction;
    if (strcmp(command->kind, "drain") == 0)
        host.drain_seconds = command->seconds;
    return true;
}

static inline bool run_prefetch(struct unit_event *event)
{
    const char *version = host.core.prefetch.wish.release.version;
    if (!run_command("prefetch", version, event))
        return false;
    if (is_among(host.broken, "busy", version))
        event->error.code = ERROR_UNAVAILABLE;
    note_deed(event->error.code == ERROR_CLOSED ? "cancel" : "prefetch", version);
    return true;
}

/* @return false: it is still running */
static inline bool carry_out_action(struct unit_event *event)
{
    const struct release *release = host.action.release;
    event->may_have_backup = host.has_backup;
    switch (host.action.kind) {
    case ACTION_FETCH:
        event->release = *release;
        event->failure = FAILURE_DOWNLOAD;
        return run_command("fetch", release->version, event);
    case ACTION_PREFETCH:
        return run_prefetch(event);
    case ACTION_CHECK:
        return run_command("check", release->version, event);
    case ACTION_HOOK:
        return run_hook(event);
    case ACTION_HOLD:
        host.holds++;
        event->error.code = host.hold_answer;
        break;
    case ACTION_LOAD:
        spoil_manifests(event);
        break;
    case ACTION_WRITE_JOURNAL:
        if (host.is_disk_full)
            event->error.code = ERROR_IO;
        else
            write_journal();
        break;
    case ACTION_WRITE_RESTART:
        host.disk_restart = host.core.restart.record;
        break;
    case ACTION_WRITE_SETTINGS:
        if (host.is_disk_full)
            event->error.code = ERROR_IO;
        else
            host.disk_revisions = host.core.revisions;
        event->revisions = host.disk_revisions;
        break;
    case ACTION_SWEEP:
        host.sweeps++;
        break;
    case ACTION_LINK:
        host.link = *release;
        break;
    case ACTION_STOP:
        if (event->has_keeper)
            stop_worker(event);
        break;
    case ACTION_START:
        keep_worker(release, event);
        break;
    case ACTION_LOOK:
        if (!host.core.journal.owes_apply)
            keep_worker(release, event);
        break;
    default:
        break;
    }
    return true;
}

/* --- the agent --- */

static inline void look_meanwhile(void)
{
    struct unit_event event = {.loaded = read_traits(&host.core.journal.now)};
    keep_worker(&host.core.journal.now, &event);
    unit_note_look(&host.core, &event);
}

static inline void take_step(void)
{
    host.now_ms += host.action.delay_ms > STEP_MS ? host.action.delay_ms : STEP_MS;
    struct unit_event event = {.wishes = &host.wishes,
                               .now_ms = host.now_ms,
                               .lost_ms = host.lost_ms,
                               .has_staged_flags = host.has_staged_flags,
                               .is_window_closed = host.is_window_closed,
                               .loaded = read_traits(host.action.release),
                               .other = read_traits(host.action.other),
                               .has_keeper = host.keeper.version[0] != '\0',
                               .release = host.link};
    if (carry_out_action(&event)) {
        host.action = unit_step(&host.core, &event);
        if (host.action.dealt)
            wishes_drop(&host.wishes, host.action.dealt);
    } else if (host.action.keeps_watch) {
        look_meanwhile();
    }
}

static inline void take_steps(uint32_t count)
{
    while (count-- > 0)
        take_step();
}

static inline void run_for_seconds(uint64_t seconds)
{
    for (const uint64_t end_ms = host.now_ms + seconds * 1000; host.now_ms < end_ms;)
        take_step();
}

static inline void run_until(enum unit_state state)
{
    for (uint32_t steps = 0; host.core.state != state; take_step())
        assert_true(++steps < SETTLE_STEPS);
}

static inline void start_agent(void)
{
    host.core = (struct unit_core){.settings = &host.settings,
                                   .journal = host.disk,
                                   .is_recorded = true,
                                   .restart.record = host.disk_restart,
                                   .revisions = host.disk_revisions};
    host.wishes = (struct unit_wishes){0};
    host.action = (struct unit_action){.release = &host.link, .other = &host.link};
    unit_core_start(&host.core, "web");
}

static inline void kill_agent_in(enum unit_state state, uint32_t times)
{
    for (; times > 0; times--, start_agent())
        run_until(state);
}

/* The host has run 1, and serves 2. Each version has a worker with a probe, and no hooks. */
static inline int set_up(void **state)
{
    const struct release one = {.version = "1", .sha256 = "1"}, two = {.version = "2", .sha256 = "2"};
    const struct version_traits plain = {.has_worker = true, .has_probe = true};
    (void)state;
    host = (struct scripted_host){
        .settings = {.name = "h",
                     .url_count = 1,
                     .limits = {.crash_seconds = 1, .canary_seconds = CANARY_SECONDS, .versions = 3}},
        .traits = {[1] = plain, [2] = plain, [3] = plain},
        .now_ms = STEP_MS,
        .link = two,
        .keeper = two,
        .disk = {.now = two, .kept = {two, one}}};
    start_agent();
    return 0;
}

/* --- what a test says --- */

/* The offer's id is its version. */
static inline void send_offer(char version, struct offer offer)
{
    offer.name[0] = 'w';
    offer.release.version[0] = offer.release.sha256[0] = version;
    (void)text_print(offer.offer_id, sizeof offer.offer_id, "%c", version);
    wishes_take_answer(&host.wishes, &offer, false, host.core.report.offer_id, host.now_ms);
}

/* As `edgectl` does. */
static inline void send_command(char version, struct offer command)
{
    command.name[0] = 'w';
    command.release.version[0] = command.release.sha256[0] = version;
    host.wishes.command = command;
}

/* A node answers, and wants what it wanted before. */
static inline void repeat_answer(void)
{
    host.wishes.heard_ms = host.now_ms;
}

#define UPDATE(version)    send_offer(version, (struct offer){0})
#define ROLL_BACK(version) send_offer(version, (struct offer){.direction = DIRECTION_ROLLBACK})
#define ACTIVATE(version)  send_command(version, (struct offer){0})
#define REVERT(version)    send_command(version, (struct offer){.direction = DIRECTION_ROLLBACK})

/* Lets time pass. Then checks the deeds since the last check, and whether the host reports that it serves. */
#define EXPECT_AFTER(seconds, expected, serves)                                                              \
    do {                                                                                                     \
        run_for_seconds(seconds);                                                                            \
        assert_string_equal(host.deeds, expected);                                                           \
        assert_int_equal(host.core.report.well, serves);                                                     \
        host.deeds[0] = '\0';                                                                                \
    } while (0)
#define EXPECT(expected, serves) EXPECT_AFTER(SETTLE_STEPS *STEP_MS / 1000, expected, serves)
