#include "node/backup/records.h"

#include <jansson.h>

#include "base/clock.h"
#include "node/state/manifest.h"

/* Not fuzzed. Input: a time in a manifest whose checksum was verified */

static const char *get_text(const json_t *json, const char *key)
{
    return json_string_value(json_object_get(json, key));
}

struct backup backup_from_manifest(const json_t *manifest, const char *folder, char path[PATH_TEXT_BYTES])
{
    struct backup backup = {.backup_id = get_text(manifest, "backup_id"),
                            .node = get_text(manifest, "node"),
                            .checksum = get_text(manifest, "checksum"),
                            .cluster_id = get_text(manifest, "cluster_id"),
                            .path = path,
                            .index = manifest_u64(manifest, "index"),
                            .term = manifest_u64(manifest, "term"),
                            .bytes = manifest_bytes(manifest),
                            .scheduled = json_is_true(json_object_get(manifest, "scheduled"))};
    const char *created_at = get_text(manifest, "created_at");
    if (created_at == NULL || time_parse(created_at, &backup.created_ms) != 0)
        backup.created_ms = UINT64_MAX; /* the schema refuses this, so the backup is not recorded */
    path_join(path, folder, backup.backup_id);
    return backup;
}

struct backup_restored backup_restored_from_note(const json_t *note)
{
    return (struct backup_restored){.backup_id = get_text(note, "backup_id"),
                                    .from_cluster = get_text(note, "from_cluster"),
                                    .checksum = get_text(note, "checksum"),
                                    .reason = get_text(note, "reason"),
                                    .index = manifest_u64(note, "index")};
}

json_t *backup_answer(const struct backup *backup)
{
    json_t *answer = schema_to_json(&backup_schema, backup);
    json_object_del(answer, "damaged");
    json_object_set_new(answer, "status", json_string("verified"));
    return answer;
}
