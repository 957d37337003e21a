#include "fsm/fleet/agents.h"

#include <stdio.h>

#include "base/semver.h"

#define PLACES TALLY_AGENT_VERSIONS_MAX

uint64_t agents_pack_version(const char *text)
{
    struct semver parsed;
    if (text == NULL || !semver_parse(span_text(text), &parsed) || parsed.prerelease.bytes > 0 ||
        (parsed.numbers[0] | parsed.numbers[1] | parsed.numbers[2]) > UINT16_MAX)
        return 0;
    return parsed.numbers[0] << 32 | parsed.numbers[1] << 16 | parsed.numbers[2];
}

/* @return PLACES: the version has none */
static uint32_t find_place(const uint64_t *versions, uint64_t version)
{
    uint32_t at = 0;
    while (at < PLACES && versions[at] != version)
        at++;
    return at;
}

void agents_add_host(uint64_t tally[TALLY_COUNT], uint64_t version)
{
    uint64_t *versions = &tally[TALLY_AGENT_VERSIONS], *hosts = &tally[TALLY_AGENT_HOSTS];
    uint32_t at = find_place(versions, version);
    if (version == 0) {
        tally[TALLY_AGENTS_UNKNOWN]++;
    } else if (at < PLACES) {
        hosts[at]++;
    } else if (versions[PLACES - 1] != 0 || tally[TALLY_AGENTS_OTHER] > 0) {
        tally[TALLY_AGENTS_OTHER]++;
    } else {
        for (at = PLACES - 1; at > 0 && versions[at - 1] < version; at--) {
            versions[at] = versions[at - 1];
            hosts[at] = hosts[at - 1];
        }
        versions[at] = version;
        hosts[at] = 1;
    }
}

void agents_remove_host(uint64_t tally[TALLY_COUNT], uint64_t version)
{
    uint64_t *versions = &tally[TALLY_AGENT_VERSIONS], *hosts = &tally[TALLY_AGENT_HOSTS];
    uint32_t at = find_place(versions, version);
    if (version == 0) {
        tally[TALLY_AGENTS_UNKNOWN]--;
    } else if (at == PLACES) {
        tally[TALLY_AGENTS_OTHER]--;
    } else if (--hosts[at] == 0) {
        for (; at + 1 < PLACES; at++) {
            versions[at] = versions[at + 1];
            hosts[at] = hosts[at + 1];
        }
        versions[at] = hosts[at] = 0;
    }
}

uint32_t agents_list_counts(const uint64_t tally[TALLY_COUNT], struct agent_count out[AGENT_COUNTS_MAX])
{
    uint32_t count = 0;
    for (; count < PLACES && tally[TALLY_AGENT_VERSIONS + count] != 0; count++) {
        const uint64_t version = tally[TALLY_AGENT_VERSIONS + count];
        snprintf(out[count].version, sizeof out[count].version, "%hu.%hu.%hu", (uint16_t)(version >> 32),
                 (uint16_t)(version >> 16), (uint16_t)version);
        out[count].hosts = tally[TALLY_AGENT_HOSTS + count];
    }
    if (tally[TALLY_AGENTS_OTHER] > 0)
        out[count++] = (struct agent_count){"other", tally[TALLY_AGENTS_OTHER]};
    if (tally[TALLY_AGENTS_UNKNOWN] > 0)
        out[count++] = (struct agent_count){"unknown", tally[TALLY_AGENTS_UNKNOWN]};
    return count;
}
