#include "node/split_brain/fence.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/schema/schema.h"

/* Fuzzed by: answer */

#define PATH_BYTES 1200u

static void path_of(const char *data_dir, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/fence", data_dir);
}

enum error_code fence_read(const char *data_dir, char reason[ERROR_MESSAGE_BYTES], struct error *error)
{
    char path[PATH_BYTES];
    struct bytes text;
    json_t *json = NULL;
    path_of(data_dir, path);
    reason[0] = '\0';
    bytes_init(&text, 0);
    enum error_code code = disk_small_read(path, &text, error);
    if (code == ERROR_OK)
        code = json_parse(bytes_span(&text), &json, error);
    bytes_done(&text);
    if (code == ERROR_NOT_FOUND)
        return ERROR_OK;
    if (code == ERROR_IO)
        return code;
    const char *since = json_string_value(json_object_get(json, "since"));
    const char *why = json_string_value(json_object_get(json, "reason"));
    if (since && why)
        snprintf(reason, ERROR_MESSAGE_BYTES, "since %.40s: %.400s", since, why);
    else
        snprintf(reason, ERROR_MESSAGE_BYTES, "%.400s says so, and can't be read", path);
    json_decref(json);
    return ERROR_OK;
}

enum error_code fence_write(const char *data_dir, const char *reason, struct error *error)
{
    char path[PATH_BYTES], since[TIME_TEXT_BYTES];
    path_of(data_dir, path);
    time_format(clock_utc_ms(), since);
    json_t *json = json_pack("{s:s, s:s}", "since", since, "reason", reason);
    char *text = json_dumps(json, JSON_COMPACT);
    json_decref(json);
    CHECK(text != NULL, "reasons are made here, and are UTF-8");
    enum error_code code = disk_small_write(path, span_text(text), error);
    free(text);
    return code;
}
