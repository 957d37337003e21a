#include "base/process/memory_limit.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/disk/file.h"

/* Not fuzzed. Input: a number that the kernel wrote; test_memory_limit.c has odd ones */

#define NONE_FROM (1ull << 62) /* v1 has no word for "none", only a number near the largest */

/** @return false: it can't be read; else `out` ends with a NUL */
static bool read_text(const char *path, struct bytes *out)
{
    bytes_init(out, 0);
    const bool is_there = file_read(path, out, NULL) == ERROR_OK;
    bytes_append(out, "", 1);
    return is_there;
}

/** From the group up to the top. In a container only the top may be there: it is the container's own group. */
static uint64_t lower_by_groups(uint64_t lowest, const char *root, const char *top, const char *group,
                                const char *file)
{
    char path[PATH_MAX];
    for (const char *end = group + strlen(group); end != NULL;
         end = memrchr(group, '/', (size_t)(end - group))) {
        struct bytes text;
        uint64_t limit = 0;
        snprintf(path, sizeof path, "%s%s%.*s/%s", root, top, (int)(end - group), group, file);
        if (read_text(path, &text)) {
            text.data[strcspn((char *)text.data, "\n")] = '\0';
            if (parse_u64((char *)text.data, NONE_FROM, &limit) && limit < lowest)
                lowest = limit;
        }
        bytes_done(&text);
    }
    return lowest;
}

uint64_t memory_limit_read(const char *root)
{
    char path[PATH_MAX], *rest = NULL;
    struct bytes groups;
    uint64_t lowest = NONE_FROM;
    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    (void)read_text(path, &groups);
    for (char *line = strtok_r((char *)groups.data, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        const char *v1 = strstr(line, ":memory:");
        if (strncmp(line, "0::", 3) == 0) {
            lowest = lower_by_groups(lowest, root, "/sys/fs/cgroup", line + 3, "memory.max");
            lowest = lower_by_groups(lowest, root, "/sys/fs/cgroup", line + 3, "memory.high");
        } else if (v1 != NULL) {
            lowest = lower_by_groups(lowest, root, "/sys/fs/cgroup/memory", v1 + strlen(":memory:"),
                                     "memory.limit_in_bytes");
        }
    }
    bytes_done(&groups);
    return lowest == NONE_FROM ? 0 : lowest;
}
