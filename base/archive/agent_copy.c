#include "base/archive/agent_copy.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/crypto/signature.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/hash.h"
#include "base/semver.h"

#define DIGEST_TEXT_BYTES (2 * DIGEST_BYTES + 1)
#define SIGNED_BYTES      (ARTIFACT_VERSION_BYTES_MAX + SIGNATURE_TEXT_BYTES + 2)

static int compare_names(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/** An entry of the list is its path, its kind, and its digest or target, each with a NUL. @return false: it can't be read */
static bool add_entry(struct hash *list, const FTSENT *entry, size_t root_bytes)
{
    char content[PATH_TEXT_BYTES] = "";
    struct error ignored = {0};
    const char *kind = entry->fts_info == FTS_F    ? "file"
                       : entry->fts_info == FTS_SL ? "link"
                       : entry->fts_info == FTS_D  ? "folder"
                                                   : "other";
    if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS ||
        (entry->fts_info == FTS_F && file_digest(entry->fts_path, content, NULL, &ignored) != ERROR_OK) ||
        (entry->fts_info == FTS_SL && readlink(entry->fts_path, content, sizeof content - 1) < 0))
        return false;
    const char *const parts[] = {entry->fts_path + root_bytes, kind, content};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        hash_update(list, parts[i], strlen(parts[i]) + 1);
    return true;
}

static enum error_code digest_files(const char *folder, const char *arch, char out[DIGEST_TEXT_BYTES],
                                    struct error *error)
{
    char root[PATH_TEXT_BYTES];
    uint8_t digest[DIGEST_BYTES];
    path_join(root, folder, arch);
    FTS *walk = fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, compare_names);
    struct hash *list = hash_new();
    bool is_whole = walk != NULL;
    while (is_whole) {
        errno = 0;
        const FTSENT *entry = fts_read(walk);
        if (entry == NULL) {
            is_whole = errno == 0;
            break;
        }
        is_whole = entry->fts_info == FTS_DP || add_entry(list, entry, strlen(root));
    }
    if (walk != NULL)
        (void)fts_close(walk);
    hash_finish(list, digest);
    hash_free(list);
    hex_encode(digest, sizeof digest, out);
    return is_whole ? ERROR_OK : error_set(error, ERROR_IO, "its files for %s can't be read", arch);
}

enum error_code agent_copy_sign(const char *folder, const char *arch, const char *version, struct span secret,
                                struct error *error)
{
    char name[NAME_BYTES_MAX], digest[DIGEST_TEXT_BYTES], signature[SIGNATURE_TEXT_BYTES];
    char path[PATH_TEXT_BYTES], line[SIGNED_BYTES];
    (void)text_print(name, sizeof name, AGENT_COPY_NAME "/%s", arch);
    if (digest_files(folder, arch, digest, error) != ERROR_OK ||
        signature_make(secret, &(struct signed_artifact){name, version, digest}, signature, error) !=
            ERROR_OK)
        return error->code;
    (void)text_print(path, sizeof path, "%s/%s.signed", folder, arch);
    (void)text_print(line, sizeof line, "%s %s\n", version, signature);
    return file_make(path, span_text(line), 0644, true, error);
}

static enum error_code read_signed(const char *folder, char out[SIGNED_BYTES], struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, AGENT_COPY_ARCH ".signed");
    SCOPED_BYTES(text, 0);
    const enum error_code code = file_read(path, &text, error);
    bytes_append(&text, "", 1);
    (void)text_print(out, SIGNED_BYTES, "%s", (const char *)text.data);
    if (code == ERROR_NOT_FOUND)
        return error_set(error, code, "it has no signed agent for " AGENT_COPY_ARCH);
    return code == ERROR_OK ? code : error_set(error, ERROR_IO, "its signature can't be read");
}

enum error_code agent_copy_check(const char *folder, const struct agent_copy_trust *trust, bool *is_outdated,
                                 struct error *error)
{
    char line[SIGNED_BYTES], digest[DIGEST_TEXT_BYTES], older[SEMVER_BYTES_MAX], *rest = line;
    if (read_signed(folder, line, error) != ERROR_OK)
        return error->code;
    const char *version = strsep(&rest, " "), *signature = rest ? strsep(&rest, "\n") : "";
    (void)text_print(older, sizeof older, "<%s", trust->installed);
    *is_outdated = semver_meets(version, older);
    if (*is_outdated)
        return ERROR_OK;
    if (digest_files(folder, AGENT_COPY_ARCH, digest, error) != ERROR_OK)
        return error->code;
    const struct signed_artifact subject = {AGENT_COPY_NAME "/" AGENT_COPY_ARCH, version, digest};
    for (size_t i = 0; i < trust->key_count && semver_is_comparable(version); i++)
        if (signature_holds(trust->keys[i], &subject, signature))
            return ERROR_OK;
    return error_set(error, ERROR_DENIED, "its files aren't those that a key of agent_keys has signed");
}

bool agent_copy_is_newer(const char *folder, const char *other_folder)
{
    char line[SIGNED_BYTES], other[SIGNED_BYTES], newer[SEMVER_BYTES_MAX];
    struct error error = {0};
    if (read_signed(folder, line, &error) != ERROR_OK || read_signed(other_folder, other, &error) != ERROR_OK)
        return false;
    line[strcspn(line, " ")] = '\0';
    (void)text_print(newer, sizeof newer, ">%.*s", (int)strcspn(other, " "), other);
    return semver_meets(line, newer);
}
