/* Which member converts the cluster's state. Two that each converted their own would diverge, so exactly one may.
 *
 * A member that waits has a random *ticket*, and names in its pulse the ticket of the furthest member that it hears. That
 * one converts once all the other members name its ticket. Nothing is stored, so no agreement outlives a process.
 *
 * Invariants:
 *   (1) A ticket stands for one choice. A member that chooses another draws a new ticket, as it does at each start.
 *       So two members can't both be confirmed by each other, however late a pulse arrives.
 *   (2) A chosen member keeps its notes, and doesn't ask again, until its conversion is installed or has failed.
 *   (3) A member with a converted state has no ticket, so it confirms no other.
 *   (4) Members that an operator has given up needn't confirm, but a majority of the voters always must.
 *
 * Threads: any. The simulator runs it too. */
#pragma once

#include "consensus/consensus.h"

enum choice_verdict {
    CHOICE_MEMBER_RUNS,   /* a member isn't waiting: it has a converted state, or runs an older program */
    CHOICE_NO_MAJORITY,   /* too few voters are heard */
    CHOICE_MEMBER_ABSENT, /* a member isn't heard, and hasn't been given up */
    CHOICE_NO_STATE,      /* no member's state can be converted */
    CHOICE_ANOTHER,       /* `node_id` is further than this node */
    CHOICE_UNCONFIRMED,   /* this node is the furthest, but not all members have confirmed that yet */
    CHOICE_CONVERT
};

struct choice {
    enum choice_verdict verdict;
    struct conversion_notes notes; /* for this node's pulse, and for the next call */
    uint64_t node_id;              /* of the furthest member that waits */
    uint32_t running, absent;      /* bits of the members that don't wait, and of those that are missed */
    uint32_t unconfirmed;          /* bits of the members that wait, and don't name this node's ticket */
};

/** @param own     the last call's notes; at a start, only `audit_seq`, `state_index` and `is_unfit` are set
 *  @param ticket  random, and not 0: taken if a new one is needed */
struct choice choice_make(const struct consensus_status *status, struct conversion_notes own,
                          uint64_t ticket);
/** Is there a process under this member's id? */
bool choice_hears(const struct consensus_member *member);
