#include "node/api/rollout/archives.h"

#include <jansson.h>

#include "node/files/file_jobs.h"

static bool is_arriving(struct files *files, const struct file_id *id)
{
    return files_find(files, id).bytes > 0 &&
           file_jobs_ask(files_jobs(files), id, FILE_FETCH).source[0] != '\0';
}

json_t *archives_find_missing(struct files *files, const json_t *needed)
{
    json_t *missing = json_array();
    for (size_t i = 0; files != NULL && i < json_array_size(needed); i++) {
        const json_t *row = json_array_get(needed, i);
        struct file_id id;
        if (file_id_make(json_string_value(json_object_get(row, "artifact")),
                         json_string_value(json_object_get(row, "sha256")), &id) &&
            !files_exist(files, &id) && !is_arriving(files, &id))
            json_array_append_new(missing, json_deep_copy(row));
    }
    return missing;
}
