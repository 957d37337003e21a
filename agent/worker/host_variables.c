#include "agent/worker/host_variables.h"

#include <string.h>
#include <unistd.h>

#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/logger.h"

#define OWN_FILE    "variables" /* in state_dir: NAME=VALUE by the agent's settings, each ending with a NUL */
#define LABELS_FILE "labels"    /* the same format, for the labels while the cluster overrides them */
#define PAIRS_MAX   4u          /* variables in both files together */

static void append_labels(const struct edge_settings *settings, struct bytes *out)
{
    bytes_append_text(out, "EDGED_LABELS=");
    for (size_t i = 0; i < settings->label_count; i++)
        bytes_printf(out, "%s%s=%s", i > 0 ? "," : "", settings->labels[i].key, settings->labels[i].value);
    bytes_append(out, "", 1);
}

/* An unchanged file isn't written, so a full disk doesn't matter. */
static void store_file(const struct edge_settings *settings, const char *name, struct span content)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, settings->state_dir, name);
    SCOPED_BYTES(stored, 0);
    if (content.bytes == 0)
        (void)unlink(path);
    else if ((file_read(path, &stored, &(struct error){0}) != ERROR_OK ||
              !span_equal(bytes_span(&stored), content)) &&
             file_make(path, content, 0640, true, &error) != ERROR_OK)
        log_warn("agent", "the next workers get the earlier name, labels and flag address", "why=\"%s\"",
                 error.message);
}

void host_variables_store(const struct edge_settings *settings)
{
    SCOPED_BYTES(text, 0);
    bytes_printf(&text, "EDGED_HOST=%s%c", settings->name, '\0');
    if (settings->flags.listen != NULL)
        bytes_printf(&text, "EDGED_FLAGS_URL=http://%s%c", settings->flags.listen, '\0');
    append_labels(settings, &text);
    store_file(settings, OWN_FILE, bytes_span(&text));
}

void host_variables_store_labels(const struct edge_settings *settings, const char *labels)
{
    SCOPED_BYTES(own, 0);
    SCOPED_BYTES(given, 0);
    append_labels(settings, &own);
    bytes_printf(&given, "EDGED_LABELS=%s%c", labels, '\0');
    if (span_equal(bytes_span(&own), bytes_span(&given)))
        bytes_clear(&given);
    store_file(settings, LABELS_FILE, bytes_span(&given));
}

static void read_pairs(const char *path, struct arena *arena, struct field_pair *pairs, size_t *count)
{
    SCOPED_BYTES(text, 0);
    const size_t length = file_read(path, &text, &(struct error){0}) == ERROR_OK ? text.length : 0;
    for (size_t at = 0; at < length && *count < PAIRS_MAX;) {
        const char *begin = (const char *)text.data + at,
                   *pair = arena_text(arena, begin, strnlen(begin, length - at)), *equals = strchr(pair, '=');
        if (equals != NULL)
            pairs[(*count)++] =
                (struct field_pair){arena_text(arena, pair, (size_t)(equals - pair)), equals + 1};
        at += strlen(pair) + 1;
    }
}

const struct field_pair *host_variables_read(const char *folder, struct arena *arena)
{
    const char *artifacts = memrchr(folder, '/', (size_t)(strrchr(folder, '/') - folder));
    const int length = (int)(artifacts - folder);
    struct field_pair *pairs = arena_new(arena, (PAIRS_MAX + 1) * sizeof *pairs);
    size_t count = 0;
    read_pairs(arena_printf(arena, "%.*s/" OWN_FILE, length, folder), arena, pairs, &count);
    read_pairs(arena_printf(arena, "%.*s/" LABELS_FILE, length, folder), arena, pairs, &count);
    return pairs;
}
