/* The artifact that is the agent itself. The core switches it like files that have a probe, and the launcher's news are that probe.
 *
 * Moving the link makes the launcher replace this agent, and the next one resumes the switch, as after any restart. */
#include <string.h>
#include <unistd.h>

#include "agent/install/current.h"
#include "agent/install/seal.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "base/archive/agent_copy.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/logger.h"
#include "base/semver.h"

#define INSTALLED_MANIFEST "name: " AGENT_COPY_NAME "\nversion: " AGENT_COPY_INSTALLED "\nagent: true\n"

/* --- the version `installed` --- */

enum error_code own_copy_make_installed(const struct unit *self, struct release *out, struct error *error)
{
    char folder[PATH_TEXT_BYTES], manifest[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];
    path_join(folder, self->versions, LAUNCH_INSTALLED);
    path_join(manifest, folder, ARTIFACT_FILE);
    path_join(seal, self->seals, LAUNCH_INSTALLED);
    *out = (struct release){.version = AGENT_COPY_INSTALLED, .sha256 = LAUNCH_INSTALLED};
    if (disk_exists(manifest) && disk_exists(seal)) /* so a full disk doesn't bar the way back */
        return ERROR_OK;
    if (disk_folder_make(folder, error) != ERROR_OK ||
        file_make(manifest, span_text(INSTALLED_MANIFEST), 0644, true, error) != ERROR_OK)
        return error->code;
    return seal_make(folder, seal, error);
}

void own_copy_record_installed(struct unit *self)
{
    struct journal *journal = &self->core.journal;
    struct release installed;
    struct error error = {0};
    if (journal->now.version[0] || journal->step != STEP_RESTING)
        return;
    if (own_copy_make_installed(self, &installed, &error) != ERROR_OK ||
        current_switch(self->folder, installed.sha256, &error) != ERROR_OK) {
        log_error("unit", "the installed agent can't be recorded", "why=\"%s\"", error.message);
        return;
    }
    journal->now = installed;
    journal->activated_ms = clock_utc_ms();
    journal->is_removed = false;
    journal_keep(journal, &installed, self->owner.settings->limits.versions);
    (void)unit_record(self);
}

/* --- before a switch --- */

enum error_code own_copy_check(const struct unit *self, const struct artifact *artifact, const char *folder,
                               bool *will_run, struct error *error)
{
    const struct edge_settings *settings = self->owner.settings;
    const struct launch_news news = launched_news();
    const struct agent_copy_trust trust = {settings->agent_keys, settings->agent_key_count, news.installed};
    bool is_outdated = true;
    if (!launched_owns(self->name))
        return error_set(error, ERROR_DENIED,
                         "this host takes no agent from the cluster; set agent_keys, and restart edged");
    if (!artifact->is_agent)
        return error_set(error, ERROR_DENIED,
                         "on this host, " AGENT_COPY_NAME
                         " is the agent; pack it with `autonomy fleet upgrade`");
    if (!self->core.journal.now.version[0])
        return error_set(
            error, ERROR_DENIED,
            "there would be no way back, since the installed agent isn't on record; see `edgectl "
            "doctor`, and restart edged");
    if (!text_same(self->action.release->sha256, LAUNCH_INSTALLED) &&
        agent_copy_check(folder, &trust, &is_outdated, error) != ERROR_OK)
        return error->code;
    *will_run = !is_outdated;
    return ERROR_OK;
}

enum error_code own_copy_allow_feature(const char *feature, struct error *error)
{
    const struct launch_news news = launched_news();
    return !launched_is_on() || !semver_meets(news.installed, "<0.8.0")
               ? ERROR_OK
               : error_set(error, ERROR_DENIED,
                           "this host may fall back on its installed agent %s, which doesn't know "
                           "%s; upgrade its package, and restart edged",
                           news.installed, feature);
}

bool own_copy_is_needed(const char *sha256)
{
    const struct launch_news news = launched_news();
    return (launched_is_on() && text_same(sha256, LAUNCH_INSTALLED)) || text_same(sha256, news.running) ||
           text_same(sha256, news.proven[0]) || text_same(sha256, news.proven[1]);
}

/* --- the probe --- */

/** @return ERROR_BUSY: the launcher has yet to follow the link; ERROR_CONFLICT: it has fallen back */
static enum error_code ask_launcher(const struct release *release, struct error *error)
{
    const struct launch_news news = launched_news();
    if (!launched_is_on())
        return error_set(error, ERROR_CONFLICT, "agent_keys isn't set");
    if (!text_same(news.wanted, release->sha256))
        return error_set(error, ERROR_BUSY, "the launcher hasn't started it");
    return news.fault[0] ? error_set(error, ERROR_CONFLICT, "%s", news.fault) : ERROR_OK;
}

/** Only a copy on trial has to reach a node. Going back must work without one. */
void own_copy_look_at_start(struct unit *self, struct unit_event *result)
{
    const struct launch_news news = launched_news();
    const bool is_on_trial =
        !text_same(news.running, LAUNCH_INSTALLED) && !text_same(news.running, news.proven[0]);
    struct error error = {0};
    if (ask_launcher(self->action.release, &error) == ERROR_CONFLICT)
        result->error = error;
    else if (error.code == ERROR_OK && is_on_trial && !launched_has_contact())
        (void)error_set(&error, ERROR_BUSY, "no node has answered it");
    result->look.worker.worker = getpid();
    result->probe.passed = error.code == ERROR_OK;
    (void)text_print(result->probe.why, sizeof result->probe.why, "%s", error.message);
}

bool own_copy_look(const struct unit *self, struct unit_look *look)
{
    struct error error = {0};
    if (ask_launcher(&self->core.journal.now, &error) == ERROR_OK)
        return true;
    (void)text_print(look->why, sizeof look->why, "fell back to agent " AUTONOMY_VERSION ": %s",
                     error.message);
    if (error.code == ERROR_BUSY)
        (void)text_print(look->why, sizeof look->why, "%s", error.message);
    return false;
}
