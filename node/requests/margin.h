/* The one answer to "can this node be stopped?", and what follows from it: how many voters, and which zones, the cluster can lose.
 *
 * Changes go on while a majority of the voters is sound, and all of those reach each other. The one with the longest log can then be
 * elected, and commit. Sets of members are masks of their `bit`s.
 *
 * Threads: any. */
#pragma once

#include "consensus/consensus.h"

enum stop_verdict {
    STOP_IS_SAFE,
    STOP_ENDS_CHANGES,   /* or this node can't tell */
    STOP_RISKS_ARCHIVES, /* changes would go on, but no majority has copied all uploaded archives yet */
    STOP_HELPS_A_COPY,   /* a copy of a voter would take its place, or be needed for every change */
};

/** What is wrong with a voter, as in "n2 can't reach n3". */
struct flaw {
    const char *text;           /* NULL: nothing is */
    uint64_t node_id, other_id; /* the second is 0 unless it ends the sentence */
    bool is_certain;            /* otherwise only a pulse is missing */
};

struct stop_judgement {
    enum stop_verdict verdict;
    struct flaw flaw; /* of a voter that stays; none if too few stay anyway */
};

uint32_t margin_list_voters(const struct consensus_status *status);
/** @param voters  as they are, or as they would be after a change of members  @param stopped  may be 0 */
struct stop_judgement margin_judge_stop(const struct consensus_status *status, uint32_t voters,
                                        uint32_t stopped);
/** The worst one among these members. */
struct flaw margin_find_flaw(const struct consensus_status *status, uint32_t members);

struct margin {
    uint64_t voters; /* CONSENSUS_UNKNOWN: this node can't tell, or there is no sound majority */
    bool is_whole;   /* every voter is sound, and reaches all others at both ports */
    uint32_t zone_count;
    struct margin_zone {
        const char *name; /* points into the status */
        bool can_be_lost;
    } zones[NODES_MAX]; /* of the sound voters */
};

void margin_measure(const struct consensus_status *status, struct margin *out);
