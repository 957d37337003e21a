#include "agent/control/control_text.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/confine/confine.h"
#include "agent/confine/gaps.h"
#include "agent/control/control.h"
#include "agent/control/setup_checks.h"
#include "agent/flags/flags.h"
#include "agent/install/connections.h"
#include "agent/install/links.h"
#include "agent/install/seal.h"
#include "agent/launch/launched.h"
#include "agent/relay/relay.h"
#include "agent/sync/sync_request.h"
#include "agent/worker/after_stop.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/schema/json_text.h"

#define SILENT_MS 120000u /* a control plane is away when it hasn't answered for so long */

static json_t *text_or_null(const char *text)
{
    return text[0] ? json_string(text) : json_null();
}

/* --- status --- */

static json_t *worker_json(const struct keeper_status *status)
{
    if (!status->sha256[0])
        return json_null();
    return json_pack("{s:i, s:o, s:i, s:o, s:i, s:o}", "pid", (int)status->worker, "started_at",
                     json_of_time(status->started_ms), "exits", (int)status->exits, "last_exit",
                     text_or_null(status->last), "restarts", (int)status->restarts, "restarts_since",
                     json_of_time(status->restarts > 0 ? status->restarts_since_ms : 0));
}

static void read_after_stop(const struct edge_settings *settings, const char *name, struct after_stop *out)
{
    char folder[PATH_TEXT_BYTES], run[PATH_TEXT_BYTES];
    (void)text_print(folder, sizeof folder, "%s/artifacts/%s", settings->state_dir, name);
    keeper_make_run(run, folder, "worker", keeper_uses_second(folder));
    after_stop_read(run, "", out);
}

struct list {
    json_t *artifacts;
    const char *folder;
    const struct edge_settings *settings;
};

static void note_entry(void *context, const char *name)
{
    (void)name;
    *(bool *)context = true;
}

/** The worker's own folder, if something is in it: no removal touches that. */
static json_t *data_json(const char *folder, const char *name)
{
    char artifact[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    struct error error = {0};
    bool any = false;
    path_join(artifact, folder, name);
    path_join(data, artifact, "data");
    (void)!disk_list(data, note_entry, &any, &error);
    return any ? json_string(data) : json_null();
}

static json_t *waiting_json(const struct unit_report *report)
{
    return !report->hold.id[0]          ? json_null()
           : report->waiting_version[0] ? json_sprintf("version %s", report->waiting_version)
                                        : json_string("a restart");
}

static json_t *spare_json(const struct unit_report *report)
{
    const struct spare_report *spare = &report->spare;
    if (!spare->version[0])
        return json_null();
    return json_pack("{s:s, s:i, s:i, s:b, s:o}", "version", spare->version, "pid", (int)spare->worker,
                     "port", (int)report->other_port, "is_way_back", spare->is_way_back, "until",
                     json_of_time(spare->until_ms));
}

static void add_artifact(void *context, const struct unit_report *report)
{
    const struct list *list = context;
    json_t *json = json_object(), *versions = json_array();
    struct after_stop after_stop;
    read_after_stop(list->settings, report->name, &after_stop);
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX && report->kept[i].version[0]; i++)
        (void)json_array_append_new(versions, json_pack("{s:s, s:s}", "version", report->kept[i].version,
                                                        "sha256", report->kept[i].sha256));
    json_put(json, "name", json_string(report->name));
    json_put(json, "version", text_or_null(report->now.version));
    json_put(json, "well", json_boolean(report->well));
    json_put(json, "why", text_or_null(report->why));
    json_put(json, "unmeasured", text_or_null(report->sample.unmeasured));
    json_put(json, "doing", json_string(unit_doing_names[report->doing]));
    json_put(json, "waiting", waiting_json(report));
    json_put(json, "waits", text_or_null(report->hold.reason));
    json_put(json, "activated_at", json_of_time(report->activated_ms));
    json_put(json, "worker", report->is_external ? json_null() : worker_json(&report->worker));
    json_put(json, "port", report->port != 0 ? json_integer(report->port) : json_null());
    json_put(json, "spare", spare_json(report));
    json_put(json, "stopped_first", text_or_null(report->stopped_first != NULL ? report->stopped_first : ""));
    json_put(json, "after_stop_failure", text_or_null(after_stop.failure));
    json_put(json, "offer_id", text_or_null(report->offer_id));
    json_put(json, "failed", json_boolean(report->failed));
    json_put(json, "detail", text_or_null(report->detail));
    json_put(json, "commanded", json_boolean(report->commanded));
    json_put(json, "pending",
             json_boolean(report->doing != UNIT_RESTING || report->offered || report->commanded ||
                          report->repairing ||
                          (report->restart.order.id[0] && report->restart.step == RESTART_BEGUN)));
    json_put(json, "answer", text_or_null(report->answer));
    json_put(json, "versions", versions);
    if (launched_owns(report->name))
        json_put(json, "is_agent", json_true());
    json_put(json, "data", data_json(list->folder, report->name));
    (void)json_array_append_new(list->artifacts, json);
}

static json_t *renewal_json(struct agent *agent)
{
    struct renewal_report renewal;
    agent_renewal(agent, &renewal);
    if (!renewal.failure[0])
        return json_null();
    return json_pack("{s:s, s:o}", "why", renewal.failure, "good_until", json_of_time(renewal.ends_ms));
}

json_t *control_status(struct agent *agent)
{
    const struct edge_settings *settings = agent_settings(agent);
    struct contact contact;
    char folder[PATH_TEXT_BYTES];
    json_t *json = json_object();
    struct list list = {json_array(), folder, settings};
    path_join(folder, settings->state_dir, "artifacts");
    agent_contact(agent, &contact);
    const bool has_looked = agent_each(agent, add_artifact, &list);
    json_put(json, "name", json_string(settings->name));
    json_put(json, "agent_version", json_string(AUTONOMY_VERSION));
    json_put(json, "starting", json_boolean(!has_looked));
    json_put(json, "control_plane",
             json_pack("{s:o, s:b, s:o, s:o, s:b}", "url", text_or_null(contact.url), "answered",
                       contact.answered, "answered_at", json_of_time(contact.answered_ms), "note",
                       text_or_null(contact.note), "pending",
                       settings->url_count > 0 && (!contact.answered || contact.note[0])));
    json_put(json_object_get(json, "control_plane"), "second_url", text_or_null(contact.second_url));
    json_put(json, "renewal_failure", renewal_json(agent));
    json_put(json, "confinement_gaps", gaps_list(agent));
    json_put(json, "artifacts", list.artifacts);
    json_put(json, "flags", edge_flags_status(agent_flags(agent)));
    return json;
}

/* --- files --- */

struct files {
    json_t *list;
    char folder[PATH_TEXT_BYTES];  /* of the artifact */
    char current[PATH_TEXT_BYTES]; /* the link there, by which people know the version */
    char version[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];
    bool manifest_changed; /* so it can't tell which links there are */
};

static void files_of(struct agent *agent, const struct unit_report *report, struct files *out)
{
    char folder[PATH_TEXT_BYTES];
    path_join(folder, agent_settings(agent)->state_dir, "artifacts");
    path_join(out->folder, folder, report->name);
    path_join(out->current, out->folder, "current");
    path_join(folder, out->folder, "versions");
    path_join(out->version, folder, report->now.sha256);
    path_join(folder, out->folder, "seals");
    path_join(out->seal, folder, report->now.sha256);
    out->list = json_array();
    out->manifest_changed = false;
}

/** A path of an archive may have bytes that are no text. */
static json_t *path_json(const char *folder, const char *name)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, name);
    utf8_mend(path);
    return json_string(path);
}

static void add_file_difference(void *context, const struct seal_entry *entry)
{
    struct files *self = context;
    if (!entry->fault)
        return;
    self->manifest_changed = self->manifest_changed || strcmp(entry->path, ARTIFACT_FILE) == 0;
    (void)json_array_append_new(self->list,
                                json_pack("{s:o, s:s, s:s}", "path", path_json(self->current, entry->path),
                                          "kind", "file", "fault", entry->fault));
}

static void add_link_difference(void *context, const char *path, const char *fault)
{
    struct files *self = context;
    (void)json_array_append_new(self->list,
                                json_pack("{s:s, s:s, s:s}", "path", path, "kind", "link", "fault", fault));
}

static void add_file(void *context, const struct seal_entry *entry)
{
    struct files *self = context;
    if (!entry->is_link) /* whoever checks sums would read the file that it leads to */
        (void)json_array_append_new(
            self->list,
            json_pack("{s:o, s:s}", "path", path_json(self->current, entry->path), "sha256", entry->sha256));
}

static void look_at_links(struct files *self)
{
    char *found = realpath(self->current, NULL), *wanted = realpath(self->version, NULL);
    struct artifact artifact = {0};
    struct error error = {0};
    if (!found || !wanted || strcmp(found, wanted) != 0)
        add_link_difference(self, self->current, found ? "changed" : "missing");
    free(found);
    free(wanted);
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    if (!self->manifest_changed && artifact_read(self->version, &arena, &artifact, &error) == ERROR_OK)
        links_look(self->folder, &artifact, add_link_difference, self);
}

static enum error_code look_at_files(struct files *self, const struct unit_report *report,
                                     seal_visit_fn *visit, struct error *error)
{
    const enum error_code code = seal_look(self->version, self->seal, visit, self, error);
    if (code == ERROR_OK)
        return code;
    json_decref(self->list);
    return code != ERROR_NOT_FOUND
               ? code
               : error_set(
                     error, ERROR_CONFLICT,
                     "there is no record of the files of %s %s; `edgectl uninstall %s` and activate it again",
                     report->name, report->now.version, report->name);
}

enum error_code control_verify(struct agent *agent, const struct unit_report *report, json_t **out,
                               struct error *error)
{
    const bool unlocked = clock_utc_ms() < report->unlocked_ms;
    struct files files;
    char data[PATH_TEXT_BYTES];
    files_of(agent, report, &files);
    if (look_at_files(&files, report, add_file_difference, error) != ERROR_OK)
        return error->code;
    if (report->doing < UNIT_SWITCHING) /* else they may lead to the next version already */
        look_at_links(&files);
    path_join(data, files.folder, "data");
    *out = json_pack("{s:s, s:s, s:s, s:s, s:o, s:b, s:o}", "name", report->name, "version",
                     report->now.version, "folder", files.version, "data", data, "unlocked_until",
                     json_of_time(unlocked ? report->unlocked_ms : 0), "repairing", report->repairing,
                     "differences", files.list);
    return ERROR_OK;
}

enum error_code control_manifest(struct agent *agent, const struct unit_report *report, json_t **out,
                                 struct error *error)
{
    struct files files;
    files_of(agent, report, &files);
    if (look_at_files(&files, report, add_file, error) != ERROR_OK)
        return error->code;
    *out = json_pack("{s:s, s:s, s:o}", "name", report->name, "version", report->now.version, "files",
                     files.list);
    return ERROR_OK;
}

/* --- doctor --- */

struct doctor {
    const struct edge_settings *settings;
    json_t *checks;
    bool healthy;
};

static void __attribute__((format(printf, 5, 6))) check(struct doctor *self, const char *name, bool ok,
                                                        const char *fix, const char *format, ...)
{
    char detail[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    self->healthy = self->healthy && ok;
    (void)json_array_append_new(self->checks,
                                json_pack("{s:s, s:b, s:s, s:o}", "name", name, "ok", ok, "detail", detail,
                                          "mend", ok ? json_null() : json_string(fix)));
}

static void check_after_stop(struct doctor *self, const struct unit_report *report)
{
    char name[NAME_BYTES_MAX + 16], fix[NAME_BYTES_MAX + 80];
    struct after_stop after_stop;
    read_after_stop(self->settings, report->name, &after_stop);
    if (!after_stop.failure[0] || !report->worker.sha256[0])
        return;
    snprintf(name, sizeof name, "after_stop of %s", report->name);
    snprintf(fix, sizeof fix, "read worker/log in its folder; `edgectl restart %s` runs it again",
             report->name);
    check(self, name, false, fix, "its last run failed: %s", after_stop.failure);
}

static void check_metrics(struct doctor *self, const struct unit_report *report)
{
    const struct worker_sample *sample = &report->sample;
    char name[NAME_BYTES_MAX + 32];
    for (enum counter i = 0; i < COUNTERS; i++) {
        snprintf(name, sizeof name, "metrics.%s of %s", artifact_counter_names[i], report->name);
        if (sample->matched.text[i][0])
            check(self, name, true, "", "%s", sample->matched.text[i]);
    }
    snprintf(name, sizeof name, "metrics of %s", report->name);
    if (sample->unmeasured[0])
        check(self, name, false, "correct `metrics` in its artifact.yaml, or the program's metrics page",
              "unmeasured: %s", sample->unmeasured);
}

static bool has_outdated_confinement(const struct doctor *self, const struct unit_report *report)
{
    char folder[PATH_TEXT_BYTES], run[PATH_TEXT_BYTES];
    (void)text_print(folder, sizeof folder, "%s/artifacts/%s", self->settings->state_dir, report->name);
    keeper_make_run(run, folder, "worker", keeper_uses_second(folder));
    return !report->is_external && confine_is_outdated(keeper_pid(run), folder, report->now.sha256);
}

/** The launcher may fall back on the agent's previous version, and a drained host may need its hooks. */
static void check_room(struct doctor *self, const struct unit_report *report)
{
    const struct release *previous = room_find_previous(report->kept);
    char name[NAME_BYTES_MAX + 16], urgent[PATH_TEXT_BYTES + 512] = "", fix[sizeof urgent + 128];
    if (!report->lacks_room)
        return;
    if (previous != NULL && !launched_owns(report->name) && !report->is_drained)
        (void)text_print(
            urgent, sizeof urgent,
            ". For an urgent fix, give up the way back to %s: delete %s/artifacts/%s/versions/%s",
            previous->version, self->settings->state_dir, report->name, previous->sha256);
    snprintf(name, sizeof name, "room for %s", report->name);
    snprintf(fix, sizeof fix, "free bytes or inodes on the disk of state_dir; see disk-full.md%s", urgent);
    check(self, name, false, fix, "%s", "another version of its size wouldn't fit, even without spare files");
}

static void check_late_folder(struct doctor *self, const struct unit_report *report)
{
    char name[NAME_BYTES_MAX + 16], fix[NAME_BYTES_MAX + 32];
    snprintf(name, sizeof name, "folders of %s", report->name);
    snprintf(fix, sizeof fix, "edgectl restart %s", report->name);
    if (report->late_folder[0])
        check(self, name, false, fix,
              "its worker can't read %s, which was mounted or created after its start", report->late_folder);
}

/** Only open connections show where a proxy sends its users. Those to a spare may be from before the switch. */
static void check_route(struct doctor *self, const struct unit_report *report)
{
    char name[NAME_BYTES_MAX + 16];
    if (report->port == 0 || !report->well || report->doing != UNIT_RESTING)
        return;
    const uint32_t own = connections_count(report->port), other = connections_count(report->other_port);
    snprintf(name, sizeof name, "route of %s", report->name);
    if (own + other == 0)
        check(self, name, true, "",
              "its users should be on port %u; no connection is open, so that isn't checked", report->port);
    else
        check(self, name, own > 0,
              "check that its `undrain` hook changes what the proxy reads; see two-workers.md",
              "its users should be on port %u, which has %" PRIu32 " open connections; port %u has %" PRIu32,
              report->port, own, report->other_port, other);
}

static void check_artifact(void *context, const struct unit_report *report)
{
    struct doctor *self = context;
    char name[NAME_BYTES_MAX + 16], fix[NAME_BYTES_MAX + 80];
    snprintf(name, sizeof name, "artifact %s", report->name);
    if (report->absence != ABSENCE_NONE && report->now.version[0] && !report->well)
        check(self, name, report->absence != ABSENCE_FAILING, "read check/log in its folder", "%s",
              report->why);
    else if (report->doing != UNIT_RESTING)
        check(self, name, true, "", "it is %s", unit_doing_names[report->doing]);
    else if (!report->now.version[0])
        check(self, name, true, "", "no version is active%s%s", report->detail[0] ? ": " : "",
              report->detail);
    else {
        if (report->unreadable)
            snprintf(fix, sizeof fix,
                     "fix the file that it names, or put its files back: edgectl doctor --repair");
        else if (launched_owns(report->name))
            snprintf(
                fix, sizeof fix,
                "read the agent's log; then `autonomy rollout undo edged`, or restart edged to try it again");
        else if (has_outdated_confinement(self, report))
            snprintf(fix, sizeof fix, "it is still confined by earlier settings: edgectl restart %s",
                     report->name);
        else
            snprintf(fix, sizeof fix, "edgectl revert %s, or read worker/log in its folder", report->name);
        if (report->well && report->worker.restarts > 0)
            check(self, name, false, fix,
                  "%s runs now, and keeps ending: %" PRIu32 " times, the last time with %s",
                  report->now.version, report->worker.restarts, report->worker.last);
        else
            check(self, name, report->well, fix, "%s %s%s%s", report->now.version,
                  report->well ? "runs" : "isn't well", report->why[0] ? ": " : "", report->why);
    }
    check_metrics(self, report);
    check_after_stop(self, report);
    check_room(self, report);
    check_late_folder(self, report);
    check_route(self, report);
}

/** A disk may have free bytes and take nothing: without inodes, over a quota, or if it copies what it changes. */
static bool takes_a_file(const char *folder, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, "doctor");
    const bool taken = disk_small_write(path, span_text("can this be written?"), error) == ERROR_OK;
    (void)unlink(path);
    return taken;
}

static void check_disk(struct doctor *self, const struct edge_settings *settings)
{
    char free_text[SIZE_TEXT_BYTES], kept_text[SIZE_TEXT_BYTES];
    uint64_t free_bytes = 0;
    struct error error = {0};
    const bool known = disk_free_bytes(settings->state_dir, &free_bytes);
    check(self, "disk", known && free_bytes > 2 * settings->limits.free_bytes,
          "make room there, or lower limits.free_bytes; see disk-full.md", "%s are free in %s; %s stay free",
          size_format(free_bytes, free_text), settings->state_dir,
          size_format(settings->limits.free_bytes, kept_text));
    if (room_check_inodes(settings->state_dir, 0, &error) != ERROR_OK)
        check(self, "inodes", false, "remove files there", "the disk of %s has too few free inodes",
              settings->state_dir);
    const bool writable = takes_a_file(settings->state_dir, &error);
    check(self, "folder", writable,
          error.code == ERROR_NO_SPACE ? "the disk is full: make room there, also for more files"
                                       : "mount it writable, and run the agent as its owner",
          "%s", writable ? settings->state_dir : error.message);
}

/** @return what mends the way to the control plane */
static void suggest_contact_fix(const struct edge_settings *settings, const struct contact *contact,
                                char out[512])
{
    static const char *const texts[] = {
        [CONTACT_GOOD] = "check `urls`, `token_file` and `ca_file` in edged.yaml, and the network",
        [CONTACT_CERTIFICATE] = "set this host's clock, or fix `urls`, `ca_file` or the pin in `token_file`",
        [CONTACT_NAME] = "give each host a `name` of its own in edged.yaml"};
    if (contact->fault == CONTACT_TOKEN)
        snprintf(out, 512, "write the token and pin that `autonomy fleet add %s` prints into %s%s",
                 settings->name,
                 settings->token_file ? settings->token_file : "a file, and name that in `token_file`",
                 settings->ca_file ? ", and the cluster's authority into `ca_file`" : "");
    else if (contact->fault == CONTACT_CLUSTER)
        snprintf(out, 512,
                 "fix `urls` in edged.yaml; if this cluster takes the old one's place: "
                 "autonomy fleet adopt %s --reason REASON",
                 contact->followed);
    else
        snprintf(out, 512, "%s", texts[contact->fault]);
}

static void check_contact(struct doctor *self, struct agent *agent)
{
    struct contact contact;
    char fix[512];
    agent_contact(agent, &contact);
    suggest_contact_fix(agent_settings(agent), &contact, fix);
    if (agent_settings(agent)->url_count == 0)
        check(self, "control plane", true, "", "none: this host does what edgectl says");
    else
        check(self, "control plane",
              contact.fault == CONTACT_GOOD &&
                  (contact.answered || clock_utc_ms() < contact.answered_ms + SILENT_MS),
              fix, "%s%s%s", contact.url[0] ? contact.url : "it hasn't answered yet",
              contact.note[0] ? ": " : "", contact.note);
}

static void check_token(struct doctor *self, struct agent *agent)
{
    struct renewal_report renewal;
    char until[TIME_TEXT_BYTES], fix[512];
    agent_renewal(agent, &renewal);
    if (!renewal.failure[0])
        return;
    time_format(renewal.ends_ms, until);
    suggest_contact_fix(agent_settings(agent), &(struct contact){.fault = CONTACT_TOKEN}, fix);
    check(self, "token", false, fix, "it is good until %s, and the agent keeps trying to renew it: %s", until,
          renewal.failure);
}

static void check_flags(struct doctor *self, struct agent *agent)
{
    json_t *status = edge_flags_status(agent_flags(agent));
    const char *problem = json_string_value(json_object_get(status, "problem"));
    const char *left_out = json_string_value(json_object_get(status, "left_out"));
    const json_int_t count = json_integer_value(json_object_get(status, "count"));
    if (problem)
        check(self, "flags", false, "make room on the disk, or fix the folder; they are sent again", "%s",
              problem);
    else if (json_is_true(json_object_get(status, "lease_lost")))
        check(self, "flags", false, "restore the connection to the cluster",
              "safe values hold: no node answered for %" PRIu64 " s",
              agent_settings(agent)->flags.lease_seconds);
    else if (left_out)
        check(self, "flags", false, "make these flags smaller, or delete unused ones",
              "%" PRId64 " for the programs of this host, and not all: %s", (int64_t)count, left_out);
    else if (count > 0)
        check(self, "flags", true, "", "%" PRId64 " for the programs of this host", (int64_t)count);
    json_decref(status);
}

static void check_relay(struct doctor *self, const struct control_relay *relay)
{
    char why[ERROR_MESSAGE_BYTES] = "";
    if (relay->why[0]) {
        check(self, "relay", false, "fix that, then restart edged", "it doesn't run: %s", relay->why);
    } else if (relay->relay) {
        const bool well = relay_is_well(relay->relay, why);
        check(self, "relay", well, "edgectl relay status; edgectl relay deadletter list", "%s",
              well ? "files leave this host" : why);
    }
}

static void check_confinement(struct doctor *self, struct agent *agent)
{
    json_t *gaps = self->settings->has_confine ? gaps_list(agent) : gaps_list_default(agent);
    if (json_is_array(gaps) && json_array_size(gaps) == 0)
        check(self, "confinement", true, "", "workers, hooks and probes are confined");
    for (size_t i = 0; i < json_array_size(gaps); i++) {
        const json_t *gap = json_array_get(gaps, i);
        const char *detail = json_string_value(json_object_get(gap, "detail"));
        const char *fix = json_string_value(json_object_get(gap, "mend"));
        if (json_is_true(json_object_get(gap, "severe")))
            check(self, "confinement", false, fix, "%s", detail);
        else
            check(self, "confinement", true, "", "warning: %s; %s", detail, fix);
    }
    json_decref(gaps);
}

static void tell_exposed(void *context, const char *warning)
{
    check(context, "secrets", true, "", "warning: %s", warning);
}

static void tell_finding(void *context, const char *name, const char *detail, const char *fix)
{
    check(context, name, fix == NULL, fix, "%s", detail);
}

json_t *control_doctor(struct agent *agent, const struct control_relay *relay)
{
    const struct edge_settings *settings = agent_settings(agent);
    struct doctor self = {.settings = settings, .checks = json_array(), .healthy = true};
    check_disk(&self, settings);
    setup_check_folders(settings, tell_finding, &self);
    setup_check_shutdown(settings, tell_finding, &self);
    check_contact(&self, agent);
    check_token(&self, agent);
    check(&self, "signatures", true, "",
          settings->trusted_key_count > 0 ? "nothing unsigned runs"
                                          : "no trusted_keys: unsigned artifacts run, too");
    if (settings->label_count > LABELS_MAX)
        check(&self, "labels", false, "have fewer in edged.yaml",
              "plans see the first %u: %s and those after it are missing", LABELS_MAX,
              settings->labels[LABELS_MAX].key);
    edge_settings_exposed(settings, tell_exposed, &self);
    check_confinement(&self, agent);
    check_flags(&self, agent);
    check_relay(&self, relay);
    (void)agent_each(agent, check_artifact, &self);
    return json_pack("{s:b, s:o}", "healthy", self.healthy, "checks", self.checks);
}
