#include "node/fleet/report_output.h"

#include <string.h>

#include "base/levels.h"
#include "base/output.h"

static size_t count_spare_bytes(const struct host_report *report)
{
    struct bytes packed;
    bytes_init(&packed, 0);
    schema_pack(&host_report_schema, report, &packed);
    const size_t used = packed.length + 2; /* a longer text may need a longer header */
    bytes_done(&packed);
    return used < HOST_REPORT_BYTES_MAX ? HOST_REPORT_BYTES_MAX - used : 0;
}

void report_protect_output(struct host_report *report, uint32_t level, struct arena *arena)
{
    for (size_t i = 0; i < report->artifact_count; i++) {
        struct host_told *told = &report->artifacts[i];
        if (told->changed_ms != 0 && !told->failed) /* the record of changed files quotes this */
            told->detail = output_remove(told->detail, arena);
        if (level >= LEVEL_6)
            continue;
        told->restart.detail = output_remove(told->restart.detail, arena);
        if (output_find(told->detail) == NULL)
            continue;
        const size_t room = strlen(told->detail) + count_spare_bytes(report);
        told->detail = output_enclose(told->detail, report->host_id,
                                      room < HOST_DETAIL_BYTES_MAX ? room : HOST_DETAIL_BYTES_MAX, arena);
    }
}
