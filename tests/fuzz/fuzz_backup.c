/* A downloaded backup is refused with a sentence, or is byte for byte the file that its manifest describes; nothing is written
 * beside the folders that were named.
 *
 * The first byte chooses: 'f', the rest is the file; otherwise a manifest, a NUL and what follows the manifest in the file. That
 * manifest is sealed here, so that mutations get past its checksum. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/hash.h"
#include "base/schema/schema.h"
#include "fuzz/fuzz.h"
#include "node/backup/files.h"
#include "node/backup/tar.h"

#define BLOCK_BYTES 512u

static void count_name(void *context, const char *name)
{
    (void)name;
    ++*(unsigned *)context;
}

static void check_canonical(const char *unpacked, struct span content)
{
    char state[PATH_TEXT_BYTES];
    struct error error = {0};
    struct backup_tar *tar = NULL;
    json_t *manifest = NULL;
    void *again = memory_new(content.bytes);
    path_join(state, unpacked, BACKUP_STATE);
    CHECK(backup_read(unpacked, &manifest, &error) == ERROR_OK, "%s", error.message);
    CHECK(backup_tar_new(manifest, &tar, &error) == ERROR_OK, "%s", error.message);
    CHECK(backup_tar_bytes(tar) == content.bytes, "it has the length that its manifest implies");
    const struct backup_tar_sources sources = {.checkpoint = state, .data_dir = unpacked};
    CHECK(backup_tar_read(tar, sources, 0, again, content.bytes, &error) == ERROR_OK, "%s", error.message);
    CHECK(memcmp(again, content.data, content.bytes) == 0, "a node would serve the same bytes");
    backup_tar_free(tar);
    json_decref(manifest);
    free(again);
}

static void check_file(struct span content)
{
    char file[PATH_TEXT_BYTES], unpacked[PATH_TEXT_BYTES];
    struct error error = {0};
    unsigned names = 0;
    fuzz_file("backup.tar", content.data, content.bytes);
    path_join(file, fuzz_folder(), "backup.tar");
    path_join(unpacked, fuzz_folder(), "unpacked");
    CHECK(disk_folder_make(unpacked, &error) == ERROR_OK, "%s", error.message);
    const enum error_code code = backup_tar_unpack(file, unpacked, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
    } else {
        CHECK(backup_tar_restore_archives(file, unpacked, 0, &error) == ERROR_OK, "%s", error.message);
        check_canonical(unpacked, content);
        fuzz_reached("backup file taken");
    }
    CHECK(disk_remove(unpacked, NULL) == ERROR_OK, "%s", unpacked);
    CHECK(disk_list(fuzz_folder(), count_name, &names, NULL) == ERROR_OK && names == 1, "%u names", names);
}

static char *seal_manifest(json_t *manifest)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    (void)json_object_del(manifest, "checksum");
    char *text = backup_manifest_text(manifest);
    hash_once(text, strlen(text), digest);
    free(text);
    hex_encode(digest, DIGEST_BYTES, hex);
    json_object_set_new(manifest, "checksum", json_string(hex));
    return backup_manifest_text(manifest);
}

static void check_sealed(json_t *json, struct span rest)
{
    struct error error = {0};
    struct backup_tar *tar = NULL;
    struct bytes content;
    json_t *manifest = NULL;
    char *text = seal_manifest(json);
    const size_t length = BLOCK_BYTES + (strlen(text) + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    bytes_init(&content, 0);
    if (backup_manifest_parse(span_text(text), "the manifest", &manifest, &error) != ERROR_OK ||
        backup_tar_new(manifest, &tar, &error) != ERROR_OK) {
        check_error(&error, error.code);
    } else {
        CHECK(backup_tar_read(tar, (struct backup_tar_sources){0}, 0, bytes_extend(&content, length), length,
                              &error) == ERROR_OK,
              "%s", error.message);
        bytes_append(&content, rest.data, rest.bytes);
        check_file(bytes_span(&content));
    }
    bytes_done(&content);
    backup_tar_free(tar);
    json_decref(manifest);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    const uint8_t *end = length > 1 ? memchr(data + 1, '\0', length - 1) : NULL;
    struct error error = {0};
    json_t *json = NULL;
    if (length > 0 && data[0] == 'f')
        check_file(span_of(data + 1, length - 1));
    else if (end && json_parse(span_of(data + 1, (size_t)(end - data - 1)), &json, &error) == ERROR_OK &&
             json_is_object(json))
        check_sealed(json, span_of(end + 1, length - (size_t)(end + 1 - data)));
    json_decref(json);
    return 0;
}
