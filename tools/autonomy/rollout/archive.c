#include "tools/autonomy/rollout/archive.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/archive/artifact.h"
#include "base/archive/tarball.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/document/document.h"

/* Only hosts that share this machine's files can fetch it. */
static json_t *file_url(struct cli *cli, const char *path)
{
    char *whole = realpath(path, NULL), *rest = NULL;
    const char *url = "file://";
    if (whole == NULL)
        return NULL;
    for (const char *part = strtok_r(whole, "/", &rest); part; part = strtok_r(NULL, "/", &rest))
        url = arena_printf(&cli->arena, "%s/%s", url, cli_escape(cli, part));
    free(whole);
    return json_string(url);
}

static enum error_code put_signature(const char *path, json_t *artifact, struct error *error)
{
    if (!disk_exists(path))
        return ERROR_OK;
    SCOPED_BYTES(text, 0);
    enum error_code code = file_read_up_to(path, DOCUMENT_BYTES_MAX, &text, error);
    while (text.length > 0 && text.data[text.length - 1] == '\n')
        text.length--;
    if (code == ERROR_OK &&
        json_object_set_new(artifact, "signature", json_stringn((const char *)text.data, text.length)) != 0)
        code = error_set(error, ERROR_INVALID, "%s holds no signature", path);
    return code;
}

enum error_code archive_put_file(struct cli *cli, const char *path, json_t *artifact, struct error *error)
{
    char sha256[2 * DIGEST_BYTES + 1];
    if (file_digest(path, sha256, NULL, error) != ERROR_OK)
        return error->code;
    json_object_set_new(artifact, "sha256", json_string(sha256));
    if (json_object_get(artifact, "url") == NULL)
        json_object_set_new(artifact, "url", file_url(cli, path));
    return put_signature(arena_printf(&cli->arena, "%s.sig", path), artifact, error);
}

static enum error_code put_same(json_t *artifact, const char *member, const char *value, struct error *error)
{
    const char *given = json_string_value(json_object_get(artifact, member));
    if (given != NULL && strcmp(given, value) != 0)
        return error_set(error, ERROR_CONFLICT,
                         "the archive has the %s %s, but the plan says %s; hosts would refuse it", member,
                         value, given);
    json_object_set_new(artifact, member, json_string(value));
    return ERROR_OK;
}

enum error_code archive_put_identity(struct cli *cli, const char *path, json_t *artifact,
                                     struct archive_identity *out, struct error *error)
{
    struct artifact *about = &out->about;
    *about = (struct artifact){.name = "", .version = ""};
    SCOPED_BYTES(text, DOCUMENT_BYTES_MAX);
    enum error_code code = tarball_read_with_top(path, "artifact.yaml", &text, out->top, error);
    if (code == ERROR_OK)
        code = artifact_parse(bytes_span(&text), &cli->arena, about, error);
    if (code == ERROR_OK)
        code = put_same(artifact, "name", about->name, error);
    if (about->no_rollback)
        json_object_set_new(artifact, "no_rollback", json_true());
    return code != ERROR_OK ? code : put_same(artifact, "version", about->version, error);
}
