#include "node/fleet/report_recall.h"

#include <string.h>

#include "base/archive/agent_copy.h"

#define HOST_ARENA_BYTES (16u * 1024u * 1024u)

void report_recall_lacks(struct reader reader, struct host_report *report)
{
    struct host host;
    SCOPED_ARENA(arena, HOST_ARENA_BYTES);
    if (host_read(reader, report->host_id, &arena, &host)) {
        report->is_unconfined |= host.is_unconfined;
        report->lacks_flag_port |= host.lacks_flag_port;
    }
}

const char *report_join_labels(const struct host_report *report, struct arena *arena)
{
    const char *text = "";
    for (const struct field_pair *label = report->labels; label < report->labels + report->label_count;
         label++)
        if (strcmp(label->key, AGENT_COPY_SCOPE_LABEL) != 0 && strcmp(label->key, AGENT_COPY_ARCH_LABEL) != 0)
            text = arena_printf(arena, "%s%s%s=%s", text, text[0] ? "," : "", label->key, label->value);
    return text;
}
