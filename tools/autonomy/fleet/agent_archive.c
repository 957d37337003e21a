#include "tools/autonomy/fleet/agent_archive.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/archive/agent_copy.h"
#include "base/archive/tarball.h"
#include "base/archive/tarball_rules.h"
#include "base/crypto/signature.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/schema/schema.h"
#include "base/semver.h"
#include "tools/autonomy/cli/output.h"

/* In a tarball: a line with its version and architecture, then one for each folder and file that the agent needs. */
#define AGENT_LIST "AGENT"

#define BUILD_BYTES_MAX 32u

struct packing {
    struct cli *cli;
    struct agent_archive *archive;
    struct bytes key;
    const char *build;
    const char *unpacked, *packed; /* temporary folders: one tarball, and the artifact */
};

static const char *join(const struct packing *self, const char *folder, const char *name)
{
    return arena_printf(&self->cli->arena, "%s/%s", folder, name);
}

static bool is_not_interrupted(void *context)
{
    (void)context;
    return !interrupt_seen();
}

/** Modes are part of the archive, so the umask must not decide them. */
static enum error_code make_folder(const char *path, struct error *error)
{
    return mkdir(path, 0755) == 0 && chmod(path, 0755) == 0 ? ERROR_OK : path_error(error, path);
}

static enum error_code read_list(const struct packing *self, char **out, struct error *error)
{
    SCOPED_BYTES(text, 0);
    const enum error_code code = file_read(join(self, self->unpacked, AGENT_LIST), &text, error);
    bytes_append(&text, "", 1);
    *out = arena_printf(&self->cli->arena, "%s", (const char *)text.data);
    return code == ERROR_NOT_FOUND ? error_set(error, code,
                                               "it isn't a tarball of autonomy 0.7.0 or later, such as "
                                               "autonomy-VERSION-linux-amd64.tar.gz")
                                   : code;
}

static enum error_code take_heading(struct agent_archive *archive, char *line, struct error *error)
{
    const char *version = strsep(&line, " "), *arch = line;
    if (arch == NULL || !name_valid(arch) || !artifact_version_valid(version) ||
        !semver_is_comparable(version))
        return error_set(error, ERROR_INVALID, "its file " AGENT_LIST " names no version and architecture");
    if (archive->version != NULL && !text_same(archive->version, version))
        return error_set(error, ERROR_INVALID, "it has version %s, but the first tarball has %s", version,
                         archive->version);
    if (text_is_listed(archive->archs, archive->arch_count, arch))
        return error_set(error, ERROR_INVALID, "it is the second tarball for %s", arch);
    archive->version = version;
    archive->archs[archive->arch_count++] = arch;
    return ERROR_OK;
}

static enum error_code take_file(const struct packing *self, const char *folder, const char *line,
                                 struct error *error)
{
    char path[TARBALL_PATH_BYTES];
    if (tarball_path(line, path, error) != ERROR_OK)
        return error->code;
    if (line[strlen(line) - 1] == '/')
        return make_folder(join(self, folder, path), error);
    return rename(join(self, self->unpacked, path), join(self, folder, path)) == 0 ? ERROR_OK
                                                                                   : path_error(error, path);
}

static enum error_code take_tarball(struct packing *self, const char *file, struct error *error)
{
    const struct tarball_bounds bounds = {
        .bytes = TARBALL_DEFAULT_UNPACKED_BYTES, .files = TARBALL_DEFAULT_FILES, .go_on = is_not_interrupted};
    struct agent_archive *archive = self->archive;
    char *rest;
    if (make_folder(self->unpacked, error) != ERROR_OK ||
        tarball_unpack(file, self->unpacked, &bounds, error) != ERROR_OK ||
        read_list(self, &rest, error) != ERROR_OK ||
        take_heading(archive, strsep(&rest, "\n"), error) != ERROR_OK)
        return error->code;
    const char *arch = archive->archs[archive->arch_count - 1], *folder = join(self, self->packed, arch);
    if (make_folder(folder, error) != ERROR_OK)
        return error->code;
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] && take_file(self, folder, line, error) != ERROR_OK)
            return error->code;
    return disk_remove(self->unpacked, error);
}

static enum error_code sign_and_pack(struct packing *self, const char *key_path, struct error *error)
{
    const struct agent_archive *archive = self->archive;
    const char *path = archive->files.path;
    char sha256[2 * DIGEST_BYTES + 1], signature[SIGNATURE_TEXT_BYTES];
    const struct signed_artifact subject = {AGENT_COPY_NAME, archive->version, sha256};
    const char *manifest = arena_printf(
        &self->cli->arena, "name: " AGENT_COPY_NAME "\nversion: \"%s\"\nagent: true\n", archive->version);
    for (size_t i = 0; i < archive->arch_count; i++)
        if (agent_copy_sign(self->packed, archive->archs[i], archive->version, bytes_span(&self->key),
                            error) != ERROR_OK)
            return error_prefix(error, "%s", key_path);
    if (file_make(join(self, self->packed, ARTIFACT_FILE), span_text(manifest), 0644, true, error) !=
            ERROR_OK ||
        tarball_pack(self->packed, path, error) != ERROR_OK ||
        file_digest(path, sha256, NULL, error) != ERROR_OK ||
        signature_make(bytes_span(&self->key), &subject, signature, error) != ERROR_OK)
        return error->code;
    return file_make(arena_printf(&self->cli->arena, "%s.sig", path), span_text(signature), 0644, true,
                     error);
}

static enum error_code pack_agent(struct packing *self, const char *key_path, struct error *error)
{
    const struct cli *cli = self->cli;
    if (file_read(key_path, &self->key, error) != ERROR_OK || make_folder(self->packed, error) != ERROR_OK)
        return error->code;
    for (uint32_t i = 0; i < cli->positional_count; i++)
        if (take_tarball(self, cli->positional[i], error) != ERROR_OK)
            return error_prefix(error, "%s", cli->positional[i]);
    if (self->build != NULL)
        self->archive->version = arena_printf(&self->cli->arena, "%s%c%s", self->archive->version,
                                              strchr(self->archive->version, '+') ? '.' : '+', self->build);
    return sign_and_pack(self, key_path, error);
}

enum cli_exit agent_archive_make(struct cli *cli, const char *key_path, const char *build,
                                 struct agent_archive *out)
{
    struct packing self = {.cli = cli, .archive = out, .build = build};
    struct error error = {0}, ignored = {0};
    if (build != NULL &&
        (strlen(build) > BUILD_BYTES_MAX ||
         !semver_is_comparable(arena_printf(&cli->arena, "1.0.0+%s", build)) || !name_valid(build)))
        return cli_fail(cli, CLI_USAGE, "--build takes up to %u letters and digits, such as 2",
                        BUILD_BYTES_MAX);
    const enum cli_exit exit = promotion_begin(cli, AGENT_COPY_NAME, &out->files);
    if (exit != CLI_DONE)
        return exit;
    self.unpacked = join(&self, out->files.folder, "unpacked");
    self.packed = join(&self, out->files.folder, "packed");
    bytes_init(&self.key, 0);
    interrupt_catch(); /* so that the temporary folder goes */
    const enum error_code code = pack_agent(&self, key_path, &error);
    bytes_forget(&self.key);
    (void)!disk_remove(self.unpacked, &ignored);
    (void)!disk_remove(self.packed, &ignored);
    if (interrupt_release())
        return cli_fail(cli, CLI_INTERRUPTED, "interrupted; nothing was released");
    utf8_mend(error.message);
    return code == ERROR_OK ? CLI_DONE : cli_fail(cli, CLI_FAILED, "%s", printable(cli, error.message));
}
