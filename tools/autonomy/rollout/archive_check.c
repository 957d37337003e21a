#include "tools/autonomy/rollout/archive_check.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/archive/programs.h"
#include "base/archive/selector.h"
#include "base/archive/tarball.h"
#include "base/archive/tarball_artifact.h"
#include "base/archive/time_unit.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"

static bool is_not_interrupted(void *context)
{
    (void)context;
    return !interrupt_seen();
}

static void add_warning(void *warnings, const char *warning)
{
    json_array_append_new(warnings, json_string(warning));
}

/* Such a version runs, but its release can't judge it as its manifest asks. */
static void warn_of_counters(json_t *warnings, const struct artifact *artifact)
{
    const char *duration = artifact->worker.metrics.duration;
    struct selector selector;
    struct error error = {0};
    if (artifact_check_new(artifact, &error) != ERROR_OK) {
        utf8_mend(error.message);
        add_warning(warnings, error.message);
    } else if (duration != NULL && artifact_selector_init(&artifact->worker.metrics, COUNTER_DURATION,
                                                          &selector, &error) == ERROR_OK) {
        if (time_unit_find("", selector.name) == NULL)
            json_array_append_new(warnings, json_sprintf("the name %s states no unit, so hosts assume %s "
                                                         "unless the metrics page has a `# UNIT` line for it",
                                                         selector.name, time_unit_assumed->name));
        selector_done(&selector);
    }
}

/* Hosts don't report their limits, so exceeding a default is no reason to refuse. */
static void warn_of_limit(json_t *warnings, uint64_t found, const char *unit, const char *setting,
                          uint64_t standard)
{
    if (found > standard)
        json_array_append_new(warnings,
                              json_sprintf("the archive has %" PRIu64 " %s; hosts refuse more than %" PRIu64
                                           " unless limits.%s is raised in their edged.yaml",
                                           found, unit, standard, setting));
}

/* An outline has only the beginning of the file that it would lead to. */
static bool is_manifest_a_link(struct cli *cli, const char *folder)
{
    struct stat status;
    return lstat(arena_printf(&cli->arena, "%s/" ARTIFACT_FILE, folder), &status) == 0 &&
           (S_ISLNK(status.st_mode) || status.st_nlink > 1);
}

/** Unpacks as a host whose settings allow the most. */
static enum error_code unpack_outline(struct cli *cli, const struct archive_check *check,
                                      struct outline *outline, struct tarball_totals *totals,
                                      struct error *error)
{
    static const char *const anywhere[] = {"/"};
    const char *folder = outline->folder;
    struct tarball_bounds bounds = {.bytes = UINT64_MAX,
                                    .files = TARBALL_FILES_MAX,
                                    .links_to = anywhere,
                                    .links_to_count = 1,
                                    .name = check->name,
                                    .version = check->version,
                                    .top = check->top,
                                    .go_on = is_not_interrupted,
                                    .totals = totals,
                                    .outline = outline};
    const enum error_code code = tarball_unpack(check->path, folder, &bounds, error);
    if (code != ERROR_OK || !is_manifest_a_link(cli, folder))
        return code;
    outline_done(outline);
    bounds.outline = NULL;
    if (disk_remove(folder, error) != ERROR_OK)
        return error->code;
    return mkdir(folder, 0700) == 0 ? tarball_unpack(check->path, folder, &bounds, error)
                                    : path_error(error, folder);
}

/** Does what a host does before it runs anything. */
static enum error_code check_as_host(struct cli *cli, const struct archive_check *check,
                                     struct outline *outline, struct artifact *out, struct error *error)
{
    const char *folder = outline->folder;
    struct tarball_totals totals = {0};
    if (unpack_outline(cli, check, outline, &totals, error) != ERROR_OK ||
        tarball_manifest(folder, &cli->arena, out, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < out->link_count; i++) {
        const char *from = out->links[i].from;
        if (programs_path_leaves(folder, from))
            continue;
        if (outline_reach(outline, from, error) != ERROR_OK)
            return error->code;
        if (!disk_exists(arena_printf(&cli->arena, "%s/%s", folder, from)))
            return error_set(error, ERROR_NOT_FOUND, "links: the archive has no %.300s", from);
    }
    if (check->warnings == NULL)
        return ERROR_OK;
    warn_of_counters(check->warnings, out);
    warn_of_limit(check->warnings, totals.files, "files", "files", TARBALL_DEFAULT_FILES);
    warn_of_limit(check->warnings, totals.archive_bytes, "bytes", "archive_bytes",
                  TARBALL_DEFAULT_ARCHIVE_BYTES);
    warn_of_limit(check->warnings, totals.unpacked_bytes, "bytes when unpacked", "unpacked_bytes",
                  TARBALL_DEFAULT_UNPACKED_BYTES);
    return programs_check(folder, outline, out, add_warning, check->warnings, error);
}

static enum error_code refuse_tmpdir(int number, struct error *error)
{
    return error_set(error, ERROR_IO, "it can't be unpacked for a check: %s; set TMPDIR to another folder",
                     strerror(number));
}

static enum error_code check_in_tmpdir(struct cli *cli, const struct archive_check *check,
                                       struct artifact *out, struct error *error)
{
    const char *parent = cli_from_environment("TMPDIR");
    char folder[PATH_TEXT_BYTES];
    struct error ignored = {0};
    if (parent && strlen(parent) > 1024)
        return refuse_tmpdir(ENAMETOOLONG, error);
    path_join(folder, parent ? parent : "/tmp", "autonomy-check-XXXXXX");
    if (!mkdtemp(folder))
        return refuse_tmpdir(errno, error);
    struct outline outline = {.folder = folder};
    const enum error_code code = check_as_host(cli, check, &outline, out, error);
    outline_done(&outline);
    (void)!disk_remove(folder, &ignored);
    return code == ERROR_NO_SPACE ? refuse_tmpdir(ENOSPC, error) : code;
}

enum error_code archive_check(struct cli *cli, const struct archive_check *check, struct artifact *out,
                              struct error *error)
{
    interrupt_catch(); /* so that the temporary folder goes */
    const enum error_code code = check_in_tmpdir(cli, check, out, error);
    return interrupt_release() ? error_set(error, ERROR_CLOSED, "interrupted") : code;
}
