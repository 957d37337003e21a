#include "tools/autonomy/rollout/artifact_files.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "base/archive/artifact.h"
#include "base/archive/tarball.h"
#include "base/disk/path.h"
#include "tools/autonomy/cli/output.h"

#define MANIFEST_ARENA_BYTES (4u * 1024u * 1024u)

struct choice {
    struct cli *cli;
    const char *folder, *name;
    /* One for each item of `given`; NULL if the item is a different flag. */
    const char *patterns[CLI_ARGUMENTS_MAX];
    bool has_matched[CLI_ARGUMENTS_MAX];
    const char *secret; /* the first file that is refused; NULL: none */
};

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* --- patterns --- */

static void read_patterns(struct choice *self)
{
    for (uint32_t i = 0; i < self->cli->given_count; i++) {
        const struct given *given = &self->cli->given[i];
        size_t length = strlen(given->value);
        while (length > 1 && given->value[length - 1] == '/')
            length--;
        if (strcmp(given->flag->name, "exclude") == 0 || strcmp(given->flag->name, "include") == 0)
            self->patterns[i] = arena_text(&self->cli->arena, given->value, length);
    }
}

/** A pattern with a slash is a path from the top of the folder; any other is a name at any depth. */
static bool fits_pattern(const char *pattern, const char *path)
{
    if (strchr(pattern, '/') == NULL)
        return fnmatch(pattern, last_part(path), 0) == 0;
    pattern += strncmp(pattern, "./", 2) == 0 ? 2 : pattern[0] == '/';
    return fnmatch(pattern, path, FNM_PATHNAME) == 0;
}

static bool is_named_by(struct choice *self, const char *flag, const char *path)
{
    bool is_named = false;
    for (uint32_t i = 0; i < self->cli->given_count; i++)
        if (strcmp(self->cli->given[i].flag->name, flag) == 0 && fits_pattern(self->patterns[i], path))
            is_named = self->has_matched[i] = true;
    return is_named;
}

/* --- what isn't packed unless it is named --- */

/** A link to an absolute path, such as /etc/shop/.env, puts no secrets into the archive. */
static bool may_hold_secrets(const char *full)
{
    static const char *const templates[] = {".env.example", ".env.sample", ".env.template", ".env.dist"};
    const char *name = last_part(full);
    char first;
    return (strcmp(name, ".env") == 0 || strncmp(name, ".env.", 5) == 0) &&
           !text_is_listed(templates, sizeof templates / sizeof templates[0], name) &&
           !(readlink(full, &first, 1) == 1 && first == '/');
}

/** The manifest inside decides, because shop-assets.tar.gz may be a file that shop needs. */
static bool is_archive_of(const char *file, const char *name)
{
    struct error error = {0};
    struct artifact artifact;
    if (fnmatch("*.tar.gz", file, 0) != 0 && fnmatch("*.tgz", file, 0) != 0)
        return false;
    SCOPED_ARENA(arena, MANIFEST_ARENA_BYTES);
    SCOPED_BYTES(text, ARTIFACT_FILE_BYTES_MAX);
    return tarball_read(file, ARTIFACT_FILE, &text, &error) == ERROR_OK &&
           artifact_parse(bytes_span(&text), &arena, &artifact, &error) == ERROR_OK &&
           text_same(artifact.name, name);
}

/** An archive, its signature, or what an interrupted build has left. */
static bool is_from_earlier_build(const struct choice *self, const char *full)
{
    char signed_file[PATH_TEXT_BYTES] = "";
    if (fnmatch("*.tar.gz.partial", full, 0) == 0)
        return strncmp(last_part(full), self->name, strlen(self->name)) == 0;
    strncat(signed_file, full, strlen(full) - (fnmatch("*.sig", full, 0) == 0 ? strlen(".sig") : 0));
    return is_archive_of(signed_file, self->name);
}

/* --- packing --- */

static bool takes_file(void *context, const char *path)
{
    struct choice *self = context;
    char full[PATH_TEXT_BYTES];
    const bool is_excluded = is_named_by(self, "exclude", path);
    if (is_named_by(self, "include", path) || strcmp(path, ARTIFACT_FILE) == 0)
        return true;
    if (is_excluded)
        return false;
    path_join(full, self->folder, path);
    if (may_hold_secrets(full)) {
        self->secret =
            self->secret != NULL ? self->secret : arena_text(&self->cli->arena, path, strlen(path));
        return false;
    }
    if (strcmp(last_part(path), ".git") != 0 && !is_from_earlier_build(self, full))
        return true;
    fprintf(self->cli->err, "note: %s is left out; --include packs it\n", printable(self->cli, path));
    return false;
}

static enum error_code check_choice(void *context, struct error *error)
{
    const struct choice *self = context;
    struct cli *cli = self->cli;
    if (self->secret != NULL) {
        const char *name = printable(cli, cli_quoted(cli, last_part(self->secret)));
        return error_set(
            error, ERROR_DENIED,
            "%s may hold secrets, which every host would get, so nothing was packed. Add --exclude "
            "%s, and use autonomy settings; or pack it with --include %s",
            printable(cli, self->secret), name, name);
    }
    for (uint32_t i = 0; i < cli->given_count; i++) {
        if (self->patterns[i] == NULL || self->has_matched[i])
            continue;
        const char *pattern = printable(cli, cli_quoted(cli, self->patterns[i]));
        if (strcmp(cli->given[i].flag->name, "include") == 0)
            return error_set(
                error, ERROR_DENIED,
                "--include %s matches nothing. A path begins at the top of this folder, and can't "
                "lead into a folder that is left out",
                pattern);
        fprintf(cli->err, "note: --exclude %s matches nothing; a path begins at the top of the folder\n",
                pattern);
    }
    return ERROR_OK;
}

enum error_code artifact_files_pack(struct cli *cli, const char *folder, const char *name,
                                    struct span manifest, const char *archive, struct error *error)
{
    struct choice self = {.cli = cli, .folder = folder, .name = name};
    read_patterns(&self);
    return tarball_pack_chosen(folder, archive,
                               &(struct tarball_choice){takes_file, check_choice, &self, manifest}, error);
}
