/* From an offer to a whole version on disk: signature, download, digest, unpacking, check. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/install/current.h"
#include "agent/install/fetch.h"
#include "agent/install/links.h"
#include "agent/install/seal.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "agent/retired/environment.h"
#include "base/archive/agent_copy.h"
#include "base/archive/tarball.h"
#include "base/archive/tarball_artifact.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define FRESH        ".new" /* no digest, so it is no version */
#define OTHER_INODES 8u     /* that a version takes beside its files: its folder, seal, archive and links */

/** The agent is unconfined, so its copies have keys of their own. */
enum error_code prepare_check_signature(const struct unit *self, const struct release *release,
                                        struct error *error)
{
    const struct edge_settings *settings = self->owner.settings;
    const struct signed_artifact signed_one = {self->name, release->version, release->sha256};
    const bool is_own = launched_owns(self->name);
    const char *const *keys = is_own ? settings->agent_keys : settings->trusted_keys;
    const size_t count = is_own ? settings->agent_key_count : settings->trusted_key_count;
    for (size_t i = 0; i < count; i++)
        if (release->signature[0] && signature_holds(keys[i], &signed_one, release->signature))
            return ERROR_OK;
    if (is_own)
        return error_set(error, ERROR_DENIED,
                         "%s %s isn't signed by any of this host's agent_keys; release it with `autonomy "
                         "fleet upgrade --sign KEYFILE`",
                         self->name, release->version);
    if (count == 0)
        return ERROR_OK;
    return error_set(
        error, ERROR_DENIED, "%s %s %s; sign it with `autonomy artifact sign FILE --key KEYFILE`", self->name,
        release->version,
        release->signature[0] ? "isn't signed by any of this host's trusted_keys" : "isn't signed");
}

/* --- unpacking --- */

/** @param is_known  the folder is a version already */
static enum error_code check_manifest(struct unit *self, const char *folder, const struct release *release,
                                      bool is_known, struct error *error)
{
    struct artifact artifact;
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    enum error_code code = tarball_manifest(folder, &arena, &artifact, error);
    if (code == ERROR_OK &&
        (strcmp(artifact.name, self->name) != 0 || strcmp(artifact.version, release->version) != 0))
        code = error_set(error, ERROR_INVALID,
                         is_known ? "this host has the same file as %s %.100s, but %s %.100s was offered; "
                                    "`autonomy artifact build` makes a file for each version"
                                  : "the archive holds %s %.100s, but %s %.100s was offered",
                         artifact.name, artifact.version, self->name, release->version);
    if (code == ERROR_OK)
        code = keeper_fill_manifest(self->folder, self->keepers->worker, &artifact, &arena, error);
    return code;
}

static enum error_code sync_all(const char *folder, struct error *error)
{
    const int file = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0)
        return path_error(error, folder);
    const enum error_code code = syncfs(file) == 0 ? ERROR_OK : path_error(error, folder);
    close(file);
    return code;
}

static struct tarball_bounds find_bounds(struct unit *self, const struct release *release,
                                         uint64_t free_bytes)
{
    const struct edge_limits *limits = &self->owner.settings->limits;
    return (struct tarball_bounds){.bytes = limits->unpacked_bytes,
                                   .files = limits->files,
                                   .free_bytes = free_bytes,
                                   .links_to = self->owner.settings->links_to,
                                   .links_to_count = self->owner.settings->links_to_count,
                                   .name = self->name,
                                   .version = release->version,
                                   .go_on = unit_may_continue,
                                   .context = self};
}

static enum error_code unpack(struct unit *self, const char *archive, const struct release *release,
                              const char *name, uint64_t free_bytes, struct error *error)
{
    const struct tarball_bounds bounds = find_bounds(self, release, free_bytes);
    char fresh[PATH_TEXT_BYTES], final[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];
    struct error ignored = {0};
    path_join(fresh, self->versions, FRESH);
    path_join(seal, self->seals, release->sha256);
    path_join(final, self->versions, name);
    enum error_code code = disk_remove(fresh, error);
    if (code == ERROR_OK && mkdir(fresh, 0755) != 0)
        code = path_error(error, fresh);
    if (code == ERROR_OK)
        code = tarball_unpack(archive, fresh, &bounds, error);
    if (code == ERROR_OK)
        code = check_manifest(self, fresh, release, false, error);
    if (code == ERROR_OK)
        code = seal_make(fresh, seal, error);
    if (code == ERROR_OK)
        code = room_check_inodes(fresh, 0, error);
    if (code == ERROR_OK)
        code = sync_all(fresh, error);
    if (code == ERROR_OK)
        code = disk_move(fresh, final, error);
    if (code != ERROR_OK)
        (void)!disk_remove(fresh, &ignored);
    return code;
}

/* --- room --- */

/** @param error  says what the disk lacks, and stays unless the action was cancelled */
static enum error_code make_room(struct unit *self, const struct room_need *need, struct error *error)
{
    const enum error_code code = room_make(self->owner.room, need);
    return code == ERROR_CLOSED ? error_set(error, code, "it was ended while it waited for room") : code;
}

/* The version takes at least as much as its archive, as a rule. */
enum error_code prepare_room_for_download(struct unit *self, const char *archive, uint64_t whole_bytes,
                                          struct room_need need, struct error *error)
{
    struct stat status;
    const uint64_t here = stat(archive, &status) == 0 ? (uint64_t)status.st_size : 0;
    need.is_guess = whole_bytes == FETCH_SIZE_UNKNOWN;
    if (need.is_guess)
        whole_bytes = self->owner.settings->limits.archive_bytes;
    if (whole_bytes > self->owner.settings->limits.archive_bytes)
        return ERROR_NO_SPACE;
    need.size = (struct room_size){2 * whole_bytes - (here < whole_bytes ? here : whole_bytes), OTHER_INODES};
    return make_room(self, &need, error);
}

/* Measuring reads the whole archive. It comes first only where the files could use up the inodes, which workers need too. */
enum error_code prepare_unpack_with_room(struct unit *self, const char *archive,
                                         const struct release *release, const char *name,
                                         struct room_need need, struct error *error)
{
    const struct edge_limits *limits = &self->owner.settings->limits;
    const uint64_t free_bytes = limits->free_bytes * (need.is_prefetch ? 2 : 1);
    struct tarball_bounds bounds = find_bounds(self, release, free_bytes);
    struct tarball_totals totals = {0};
    struct error fault = {0};
    const bool has_inodes = room_check_inodes(self->versions, limits->files, &fault) == ERROR_OK;
    enum error_code code =
        has_inodes ? unpack(self, archive, release, name, free_bytes, error) : ERROR_NO_SPACE;
    if (code != ERROR_NO_SPACE)
        return code;
    bounds.totals = &totals;
    if (tarball_measure(archive, &bounds, &need.size.bytes, &fault) != ERROR_OK) {
        *error = fault;
        return error->code;
    }
    need.size.inodes = (totals.files < limits->files ? totals.files : limits->files) + OTHER_INODES;
    need.is_exact = true;
    for (bool was_tried = has_inodes;; was_tried = false) {
        if (room_check_inodes(self->versions, need.size.inodes, error) == ERROR_OK && !was_tried)
            code = unpack(self, archive, release, name, free_bytes, error);
        if (code != ERROR_NO_SPACE)
            return code;
        if (make_room(self, &need, error) != ERROR_OK)
            return error->code;
    }
}

/* --- all of it --- */

/** Where the archive is, or will be. */
static void archive_path(const struct unit *self, const struct offer *offer, const struct release *release,
                         char out[PATH_TEXT_BYTES])
{
    char name[SHA256_TEXT_BYTES + 8];
    snprintf(name, sizeof name, "%s" DOWNLOAD, release->sha256[0] ? release->sha256 : "unnamed");
    path_join(out, self->folder, name);
    if (offer->archive[0])
        memcpy(out, offer->archive, sizeof offer->archive);
}

static void report_retry(void *context, const char *why)
{
    struct unit *self = context;
    (void)text_print(self->core.report.detail, sizeof self->core.report.detail, AGENT_RETRYING "%s", why);
    self->core.has_news = true;
    unit_publish(self);
}

static void report_progress(struct unit *self, enum unit_doing doing)
{
    self->core.report.doing = doing;
    unit_publish(self);
}

static enum error_code fetch(struct unit *self, const struct offer *offer, struct release *release,
                             const char *archive, uint64_t *whole_bytes, struct error *error)
{
    const struct edge_limits *limits = &self->owner.settings->limits;
    char sha256[SHA256_TEXT_BYTES];
    if (offer->archive[0])
        return ERROR_OK;
    if (!offer->url[0])
        return error_set(error, ERROR_NOT_FOUND, "the plan has no download URL for %s %s", self->name,
                         release->version);
    report_progress(self, UNIT_FETCHING);
    const struct fetch wanted = {
        .url = offer->url,
        .path = archive,
        .nodes = {self->owner.settings, self->name, self->owner.find_access, self->owner.context, false},
        .sha256 = release->sha256,
        .bytes_max = limits->archive_bytes,
        .free_bytes = limits->free_bytes,
        .seconds = limits->fetch_seconds,
        .retries = offer->offer_id[0] ? report_retry : NULL,
        .go_on = unit_may_continue,
        .context = self};
    const enum error_code code = fetch_file(&wanted, sha256, whole_bytes, error);
    if (code == ERROR_OK)
        memcpy(release->sha256, sha256, sizeof sha256);
    return code;
}

/** A download that became a version stays, to put back what somebody changes (drift.c). */
static void keep_archive(const struct unit *self, const char *archive, const struct release *release)
{
    char kept[PATH_TEXT_BYTES];
    path_join(kept, self->archives, release->sha256);
    if (rename(archive, kept) != 0 && errno != ENOENT)
        (void)unlink(archive);
}

static bool is_unpacked(const struct unit *self, const struct release *release, char version[PATH_TEXT_BYTES])
{
    path_join(version, self->versions, release->sha256);
    return release->sha256[0] && disk_exists(version);
}

static enum error_code fetch_with_room(struct unit *self, const struct offer *offer, struct release *release,
                                       const char *archive, const struct room_need *need, struct error *error)
{
    for (uint64_t whole_bytes = 0;;) {
        const enum error_code code = fetch(self, offer, release, archive, &whole_bytes, error);
        if (code != ERROR_NO_SPACE)
            return code;
        if (prepare_room_for_download(self, archive, whole_bytes, *need, error) != ERROR_OK)
            return error->code;
    }
}

static enum error_code bring(struct unit *self, const struct offer *offer, struct release *release,
                             struct error *error)
{
    char archive[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES];
    const struct room_need need = {.folder = self->versions, .artifact = self->name, .asker = self};
    if (unit_make_folders(self, error) != ERROR_OK)
        return error->code;
    prefetch_adopt(self, release);
    archive_path(self, offer, release, archive);
    enum error_code code = is_unpacked(self, release, version)
                               ? ERROR_OK
                               : fetch_with_room(self, offer, release, archive, &need, error);
    if (code == ERROR_CLOSED)
        return code; /* the next time it goes on from here */
    /* Before a crash, or as another version. An offer without a digest has one only now. */
    if (code == ERROR_OK && is_unpacked(self, release, version)) {
        keep_archive(self, archive, release);
        return check_manifest(self, version, release, true, error);
    }
    if (code == ERROR_OK) {
        report_progress(self, UNIT_UNPACKING);
        code = prepare_unpack_with_room(self, archive, release, release->sha256, need, error);
    }
    if (code == ERROR_OK)
        keep_archive(self, archive, release);
    else
        (void)unlink(archive);
    return code;
}

/** Whether its links can be made, and its own check, if it has one. */
static enum error_code check(struct unit *self, const struct release *release, struct error *error)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact = {0};
    path_join(version, self->versions, release->sha256);
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    enum error_code code = tarball_manifest(version, &arena, &artifact, error);
    bool has_command = artifact.check_count > 0;
    if (code == ERROR_OK && (artifact.is_agent || launched_owns(self->name)))
        code = own_copy_check(self, &artifact, version, &has_command, error);
    if (code == ERROR_OK && artifact.worker.port_count > 0)
        code = own_copy_allow_feature("worker.ports", error);
    if (code == ERROR_OK && artifact.packed_commands.bytes > 0)
        code = own_copy_allow_feature("`commands`", error);
    if (code == ERROR_OK)
        code = links_check(self->owner.settings, self->folder, version, &artifact, error);
    if (code == ERROR_OK && !self->core.journal.now.version[0] && !self->core.journal.kept[0].version[0])
        code = retired_environment_mark(self->folder, error); /* its first version */
    if (code != ERROR_OK || !has_command || self->action.skips_command)
        return code;
    report_progress(self, UNIT_CHECKING);
    const struct keeper_command command = {
        .kind = "check", .sha256 = release->sha256, .seconds = self->owner.settings->limits.check_seconds};
    return keepers_run(self->keepers, &command, unit_may_continue, self, error);
}

/** Whoever reads a refusal knows the URL that they gave, and no path of the agent's: that goes to the log. */
static enum error_code name_source(const struct unit *self, const struct offer *offer, struct error *error)
{
    char url[FETCH_SHOWN_BYTES];
    const char *cause = strrchr(error->message, ':');
    if (strstr(error->message, self->folder)) {
        log_warn("unit", "a version can't be stored", "artifact=%s why=\"%s\"", self->name, error->message);
        (void)error_set(
            error, error->code, "this host can't store it in its state_dir%s; %s", cause ? cause : "",
            error->code == ERROR_NO_SPACE ? "make room, " TARBALL_URGENT_ADVICE : "see `edgectl doctor`");
    }
    if (!offer->url[0])
        return error->code;
    fetch_show(offer->url, url);
    return strstr(error->message, url) ? error->code : error_prefix(error, "%s", url);
}

/** The archive itself is at fault if it has arrived and there is room for it. */
static enum artifact_failure classify_failure(const struct unit *self, enum error_code code)
{
    if (self->core.report.doing == UNIT_UNPACKING)
        return code == ERROR_NO_SPACE || code == ERROR_IO ? FAILURE_DOWNLOAD : FAILURE_VERIFICATION;
    return code == ERROR_CORRUPT || code == ERROR_INVALID ? FAILURE_VERIFICATION : FAILURE_DOWNLOAD;
}

void prepare_fetch(struct unit *self, struct unit_event *result)
{
    const struct offer *offer = &self->core.offer;
    struct release *release = &result->release;
    struct error error = {0}; /* may be left over from a try before room was made */
    char version[PATH_TEXT_BYTES];
    *release = *self->action.release;
    if (launched_owns(self->name) && text_same(release->version, AGENT_COPY_INSTALLED))
        result->failure =
            own_copy_make_installed(self, release, &error) == ERROR_OK ? FAILURE_NONE : FAILURE_DOWNLOAD;
    else if (prepare_check_signature(self, release, &error) != ERROR_OK)
        result->failure = FAILURE_VERIFICATION;
    else if (journal_find(&self->core.journal, release->version, release->sha256) &&
             is_unpacked(self, release, version))
        (void)!confined_note(self, release, &error); /* a full disk mustn't block the way back */
    else if (bring(self, offer, release, &error) != ERROR_OK ||
             confined_note(self, release, &error) != ERROR_OK)
        result->failure = classify_failure(self, error.code);
    if (result->failure == FAILURE_NONE)
        return;
    result->error = error;
    (void)name_source(self, offer, &result->error);
}

void prepare_check(struct unit *self, struct unit_event *result)
{
    result->error.code = check(self, self->action.release, &result->error);
    if (result->error.code != ERROR_OK &&
        name_source(self, &self->core.offer, &result->error) == ERROR_CONFLICT)
        keeper_last_lines(self->keepers->check, result->output, sizeof result->output);
}

/* --- what may go --- */

struct sweep {
    struct unit *unit;
    const char *folder;
};

static bool is_kept(const struct unit_core *core, const char *sha256)
{
    const struct journal *journal = &core->journal;
    bool kept = strcmp(core->sides.spare.sha256, sha256) == 0 || strcmp(journal->now.sha256, sha256) == 0 ||
                strcmp(journal->drainer.sha256, sha256) == 0 ||
                (journal->owes_apply && strcmp(journal->next.sha256, sha256) == 0) ||
                own_copy_is_needed(sha256);
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX && !kept; i++)
        kept = strcmp(journal->kept[i].sha256, sha256) == 0;
    return kept;
}

static void sweep_version(void *context, const char *name)
{
    const struct sweep *sweep = context;
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    if (is_kept(&sweep->unit->core, name) || prefetch_owns(sweep->unit, name))
        return;
    path_join(path, sweep->folder, name);
    if (disk_remove(path, &error) != ERROR_OK)
        log_warn("unit", "an old version can't be removed", "why=\"%s\"", error.message);
}

/** Downloads, and links that wait for a version that is gone. */
static void sweep_file(void *context, const char *name)
{
    const struct unit *self = context;
    char path[PATH_TEXT_BYTES];
    const char *end = strrchr(name, '.'), *waits_for = current_waits_for(name);
    if (waits_for ? is_kept(&self->core, waits_for)
                  : !end || strcmp(end, DOWNLOAD) != 0 || prefetch_owns(self, name))
        return;
    path_join(path, self->folder, name);
    (void)unlink(path);
}

static void note_download(void *context, const char *name)
{
    const char *end = strrchr(name, '.');
    bool *found = context;
    *found = *found || (end && strcmp(end, DOWNLOAD) == 0);
}

bool prepare_may_have_download(const struct unit *self)
{
    struct error error = {0};
    bool found = false;
    return disk_list(self->folder, note_download, &found, &error) != ERROR_OK || found;
}

void prepare_sweep(struct unit *self, struct unit_event *result)
{
    const char *const folders[] = {self->versions, self->archives, self->seals};
    if (self->action.spares_download && prepare_may_have_download(self))
        return;
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        struct sweep sweep = {self, folders[i]};
        (void)!disk_list(folders[i], sweep_version, &sweep, &result->error);
    }
    (void)!disk_list(self->folder, sweep_file, self, &result->error);
    confined_sweep(self);
}
