#include "agent/install/connections.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>

/* Not fuzzed. Input: /proc/net/tcp */

static uint32_t count_in(const char *path, uint16_t port, unsigned wanted)
{
    char line[256], local[5], state[3];
    uint32_t count = 0;
    FILE *table = fopen(path, "re");
    if (table == NULL)
        return 0;
    while (fgets(line, sizeof line, table) != NULL)
        count += sscanf(line, " %*[0-9]: %*[0-9A-F]:%4s %*s %2s", local, state) == 2 &&
                 strtoul(local, NULL, 16) == port && strtoul(state, NULL, 16) == wanted;
    fclose(table);
    return count;
}

static uint32_t count_sockets(uint16_t port, unsigned state)
{
    return count_in("/proc/net/tcp", port, state) + count_in("/proc/net/tcp6", port, state);
}

uint32_t connections_count(uint16_t port)
{
    return count_sockets(port, TCP_ESTABLISHED);
}

bool connections_have_listener(uint16_t port)
{
    return count_sockets(port, TCP_LISTEN) > 0;
}
