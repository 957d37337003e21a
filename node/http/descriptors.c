#include "node/http/descriptors.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/logger.h"

#define DESCRIPTORS_RESERVED 1024u /* two stores, the wire, the audit mirror, state transfers */

/* Each listener may have connections_max. */
static uint32_t count_listeners(const struct http_options *options)
{
    return options->own_tls != NULL ? 2 : 1;
}

static rlim_t descriptors_wanted(const struct http_options *options)
{
    return (rlim_t)options->connections_max * count_listeners(options) + DESCRIPTORS_RESERVED;
}

void descriptors_fit(struct http_options *options)
{
    struct rlimit limit;
    rlim_t wanted = descriptors_wanted(options);
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
        return;
    limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur >= wanted)
        return;
    uint32_t fitting =
        (uint32_t)(limit.rlim_cur >= 2 * DESCRIPTORS_RESERVED ? limit.rlim_cur - DESCRIPTORS_RESERVED
                                                              : limit.rlim_cur / 2) /
        count_listeners(options);
    log_warn("http", "fewer connections than configured", "connections=%u configured=%u open_files=%llu",
             fitting, options->connections_max, (unsigned long long)limit.rlim_cur);
    options->connections_max = fitting;
}

/* The kernel grows the table on demand. That blocks the thread which opens a descriptor for 10 ms or more, and it might be the loop. */
void descriptors_widen(const struct http_options *options, int any)
{
    struct rlimit limit;
    rlim_t wanted = descriptors_wanted(options);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < wanted)
        wanted = limit.rlim_cur;
    int last = fcntl(any, F_DUPFD_CLOEXEC, (int)wanted - 1);
    if (last >= 0)
        close(last);
}
