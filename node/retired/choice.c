#include "node/retired/choice.h"

struct candidate {
    uint64_t node_id;
    const struct conversion_notes *notes;
};

/* The audit folder comes first, because only it says what became of the entries that no state has stored. */
static bool is_further(struct candidate one, struct candidate other)
{
    if (one.notes->is_unfit != other.notes->is_unfit)
        return other.notes->is_unfit;
    if (one.notes->audit_seq != other.notes->audit_seq)
        return one.notes->audit_seq > other.notes->audit_seq;
    if (one.notes->state_index != other.notes->state_index)
        return one.notes->state_index > other.notes->state_index;
    return one.node_id > other.node_id;
}

bool choice_hears(const struct consensus_member *member)
{
    return member->connected || member->lag_ms != CONSENSUS_UNKNOWN;
}

/** Sets of members, with one bit for each member. */
struct census {
    uint32_t own, voters, waiting, running, silent, given_up;
    struct candidate furthest;
};

static struct census take_census(const struct consensus_status *status, const struct conversion_notes *own)
{
    struct census census = {.given_up = (uint32_t)own->without, .furthest = {status->node_id, own}};
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct consensus_member *member = &status->members[i];
        const struct candidate candidate = {member->node_id, &member->health.notes.conversion};
        census.voters |= member->role == MEMBER_VOTER ? member->bit : 0;
        if (member->node_id == status->node_id) {
            census.own = member->bit;
        } else if (candidate.notes->ticket != 0) {
            census.waiting |= member->bit;
            if (candidate.notes->configuration_index == status->configuration_index)
                census.given_up |= (uint32_t)candidate.notes->without;
            if (is_further(candidate, census.furthest))
                census.furthest = candidate;
        } else if (choice_hears(member)) {
            census.running |= member->bit;
        } else {
            census.silent |= member->bit;
        }
    }
    return census;
}

/* A member with a later configuration may know of members that this node doesn't, and one of those may have converted. */
static uint32_t list_unconfirmed(const struct consensus_status *status, uint32_t waiting, uint64_t ticket)
{
    uint32_t unconfirmed = 0;
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct conversion_notes *notes = &status->members[i].health.notes.conversion;
        if (notes->choice != ticket || notes->configuration_index > status->configuration_index)
            unconfirmed |= status->members[i].bit;
    }
    return unconfirmed & waiting;
}

static enum choice_verdict find_verdict(const struct census *census, const struct choice *choice)
{
    const bool is_furthest = choice->notes.choice == choice->notes.ticket;
    const int heard = __builtin_popcount((census->own | census->waiting) & census->voters);
    if (census->own != 0 && census->own == census->voters)
        return choice->notes.is_unfit ? CHOICE_NO_STATE : CHOICE_CONVERT;
    if (choice->running != 0)
        return CHOICE_MEMBER_RUNS;
    if (heard <= __builtin_popcount(census->voters) / 2)
        return CHOICE_NO_MAJORITY;
    if (choice->absent != 0)
        return CHOICE_MEMBER_ABSENT;
    if (census->furthest.notes->is_unfit)
        return CHOICE_NO_STATE;
    if (!is_furthest)
        return CHOICE_ANOTHER;
    return choice->unconfirmed != 0 || census->own == 0 ? CHOICE_UNCONFIRMED : CHOICE_CONVERT;
}

struct choice choice_make(const struct consensus_status *status, struct conversion_notes own, uint64_t ticket)
{
    if (own.configuration_index != status->configuration_index)
        own.without = 0; /* the bits referred to a different set of members */
    own.configuration_index = status->configuration_index;
    struct census census = take_census(status, &own);
    if (census.own != 0 && census.own == census.voters)
        census.furthest = (struct candidate){status->node_id, &own};
    if (own.ticket == 0 || own.choice != census.furthest.notes->ticket)
        own.ticket = ticket; /* invariant (1) in choice.h */
    own.choice = census.furthest.notes->ticket;
    own.without &= census.silent; /* a member that has returned may convert, and then be cut off */
    struct choice choice = {.notes = own,
                            .node_id = census.furthest.node_id,
                            .running = census.running,
                            .absent = census.silent & ~census.given_up,
                            .unconfirmed = list_unconfirmed(status, census.waiting, own.ticket)};
    choice.verdict = find_verdict(&census, &choice);
    if (choice.verdict == CHOICE_NO_MAJORITY)
        choice.absent = census.silent;
    return choice;
}
