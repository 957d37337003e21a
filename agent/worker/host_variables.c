#include "agent/worker/host_variables.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/logger.h"

#define HOST        "EDGED_HOST"
#define FLAGS_URL   "EDGED_FLAGS_URL"
#define LABELS      "EDGED_LABELS"
#define LABELS_FILE "labels" /* in state_dir, while they aren't those of its settings */
#define ARENA_BYTES (1u << 20)

void host_variables_export(const struct edge_settings *settings)
{
    const char *labels = "", *listen = settings->flags.listen;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    for (size_t i = 0; i < settings->label_count; i++)
        labels = arena_printf(&arena, "%s%s%s=%s", labels, i > 0 ? "," : "", settings->labels[i].key,
                              settings->labels[i].value);
    const int failed = setenv(HOST, settings->name, 1) | setenv(LABELS, labels, 1) |
                       (listen != NULL ? setenv(FLAGS_URL, arena_printf(&arena, "http://%s", listen), 1)
                                       : unsetenv(FLAGS_URL));
    CHECK(failed == 0, "out of memory");
    arena_done(&arena);
}

void host_variables_store_labels(const struct edge_settings *settings, const char *labels)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    struct bytes stored;
    path_join(path, settings->state_dir, LABELS_FILE);
    if (text_same(labels, getenv(LABELS))) {
        (void)unlink(path);
        return;
    }
    bytes_init(&stored, 0);
    if ((file_read(path, &stored, &(struct error){0}) != ERROR_OK ||
         !span_equal(bytes_span(&stored), span_text(labels))) &&
        file_make(path, span_text(labels), 0640, true, &error) != ERROR_OK)
        log_warn("agent", "the next workers get earlier labels", "why=\"%s\"", error.message);
    bytes_done(&stored);
}

const struct field_pair *host_variables_read(const char *folder, struct arena *arena)
{
    char path[PATH_TEXT_BYTES];
    struct bytes stored;
    const char *artifacts = memrchr(folder, '/', (size_t)(strrchr(folder, '/') - folder));
    (void)text_print(path, sizeof path, "%.*s/" LABELS_FILE, (int)(artifacts - folder), folder);
    bytes_init(&stored, 0);
    const char *labels = file_read(path, &stored, &(struct error){0}) == ERROR_OK
                             ? arena_text(arena, (const char *)stored.data, stored.length)
                             : getenv(LABELS);
    const struct field_pair pairs[] = {
        {HOST, getenv(HOST)}, {FLAGS_URL, getenv(FLAGS_URL)}, {LABELS, labels}, {NULL, NULL}};
    bytes_done(&stored);
    return memcpy(arena_new(arena, sizeof pairs), pairs, sizeof pairs);
}
