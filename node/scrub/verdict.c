#include "node/scrub/verdict.h"

#include <string.h>

bool ballots_agree(const struct ballot *one, const struct ballot *other)
{
    return one->has_hash && other->has_hash && memcmp(one->hash, other->hash, DIGEST_BYTES) == 0;
}

enum verdict verdict_find(const struct ballot *ballots, uint32_t count, const struct ballot *own,
                          uint64_t majority[NODES_MAX], uint32_t *majority_count)
{
    uint32_t voters = 0;
    bool has_difference = false;
    for (uint32_t i = 0; i < count; i++) {
        voters += ballots[i].votes;
        has_difference = has_difference || (ballots[i].has_hash && !ballots_agree(&ballots[i], own));
    }
    for (const struct ballot *one = ballots; one < ballots + count; one++) {
        uint32_t witnesses = 0;
        *majority_count = 0;
        for (const struct ballot *other = ballots; other < ballots + count; other++)
            if (other->votes && ballots_agree(one, other)) {
                majority[(*majority_count)++] = other->node_id;
                witnesses += !other->is_copy;
            }
        if (witnesses > voters / 2 || (voters > 0 && *majority_count == voters))
            return ballots_agree(one, own) ? VERDICT_AGREES : VERDICT_DIFFERS;
        if (*majority_count > voters / 2 && !has_difference)
            return VERDICT_UNOPPOSED;
    }
    *majority_count = 0;
    return has_difference ? VERDICT_DISPUTED : VERDICT_OPEN;
}
