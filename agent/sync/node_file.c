#include "agent/sync/node_file.h"

#include <inttypes.h>
#include <string.h>

#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/logger.h"

#define HEAD_BYTES     17u
#define FILE_BYTES_MAX (64u * 1024u)

static void hash_urls(const struct edge_settings *settings, char out[HEAD_BYTES])
{
    uint64_t hash = 0;
    for (size_t i = 0; i < settings->url_count; i++)
        hash += span_hash(span_text(settings->urls[i]));
    (void)text_print(out, HEAD_BYTES, "%016" PRIx64, hash);
}

void node_file_write(const struct edge_settings *settings, const struct sync_answer *answer)
{
    char path[PATH_TEXT_BYTES], head[HEAD_BYTES];
    struct error error = {0};
    path_join(path, settings->state_dir, "nodes");
    hash_urls(settings, head);
    SCOPED_BYTES(text, 0);
    SCOPED_BYTES(before, 0);
    bytes_printf(&text, "%s\n", head);
    for (size_t i = 0; i < answer->member_count; i++)
        bytes_printf(&text, "%s\n", answer->members[i]);
    const bool is_same = file_read_up_to(path, FILE_BYTES_MAX, &before, &error) == ERROR_OK &&
                         span_equal(bytes_span(&before), bytes_span(&text));
    if (!is_same && file_make(path, bytes_span(&text), 0640, true, &error) != ERROR_OK)
        log_warn("sync", "the nodes' addresses can't be stored", "why=\"%s\"", error.message);
}

void node_file_recall(const struct edge_settings *settings, struct sync_state *state)
{
    char path[PATH_TEXT_BYTES], head[HEAD_BYTES], *rest = NULL;
    const char *lines[1 + NODES_MAX] = {0};
    struct error error = {0};
    size_t count = 0;
    path_join(path, settings->state_dir, "nodes");
    hash_urls(settings, head);
    SCOPED_BYTES(text, 0);
    if (file_read_up_to(path, FILE_BYTES_MAX, &text, &error) == ERROR_OK) {
        bytes_append(&text, "", 1);
        for (const char *line = strtok_r((char *)text.data, "\n", &rest); line && count <= NODES_MAX;
             line = strtok_r(NULL, "\n", &rest))
            lines[count++] = line;
    }
    if (count > 1 && settings->url_count > 0 && strcmp(lines[0], head) == 0)
        sync_learn_members(state, lines + 1, count - 1);
}
