#include "node/requests/margin.h"

#include <string.h>

/* A follower keeps its connection to a frozen process, so there only a pulse shows that a member lives. */
static bool is_healthy_voter(const struct consensus_status *status, const struct consensus_member *member)
{
    const bool lives = member->lag_ms != CONSENSUS_UNKNOWN || status->role == CONSENSUS_LEADER ||
                       member->node_id == status->leader_id;
    return member->role == MEMBER_VOTER && member->connected && lives && !member->stale;
}

/* A voter without a zone may be in any of them. */
static uint32_t count_in_zone(const struct consensus_status *status, const char *zone)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct consensus_member *member = &status->members[i];
        count +=
            is_healthy_voter(status, member) && (member->zone[0] == '\0' || strcmp(member->zone, zone) == 0);
    }
    return count;
}

static void add_zone(struct margin *self, const struct consensus_status *status, const char *zone)
{
    for (uint32_t i = 0; i < self->zone_count; i++)
        if (strcmp(self->zones[i].name, zone) == 0)
            return;
    self->zones[self->zone_count++] =
        (struct margin_zone){.name = zone, .can_be_lost = count_in_zone(status, zone) <= self->voters};
}

void margin_measure(const struct consensus_status *status, struct margin *out)
{
    uint32_t voters = 0, healthy = 0, voter_bits = 0, blocked = 0;
    for (uint32_t i = 0; i < status->member_count; i++) {
        if (status->members[i].role != MEMBER_VOTER)
            continue;
        voters++;
        voter_bits |= status->members[i].bit;
        blocked |= status->members[i].blocked;
        healthy += is_healthy_voter(status, &status->members[i]);
    }
    *out = (struct margin){.voters = CONSENSUS_UNKNOWN};
    if (!status->quorum || healthy <= voters / 2)
        return;
    out->is_whole = healthy == voters && (blocked & voter_bits) == 0;
    out->voters = healthy - (voters / 2 + 1);
    for (uint32_t i = 0; i < status->member_count; i++)
        if (is_healthy_voter(status, &status->members[i]) && status->members[i].zone[0] != '\0')
            add_zone(out, status, status->members[i].zone);
}
