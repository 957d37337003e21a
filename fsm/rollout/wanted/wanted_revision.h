/* What a start plan wants of one host. Pure, like wanted_version(), and it reads no plan of versions.
 *
 *   (1) A host that lacks what the plan brings gets it in its turn.
 *   (2) A host on which that has failed goes back, and then stays there.
 *   (3) If it serves on neither, it tries both at a rescue's pace, for as long as the plan watches it. The pauses grow to ten minutes.
 *   (4) A host that serves isn't sent back for ever: its way back may be what fails. */
#pragma once

#include <stdint.h>

#define WANTED_RETURNS_MAX 3u

struct start_picture {
    bool is_open; /* the plan brings a revision, and still watches this host */
    bool has_arrived, has_failed;
    bool has_way_back;
    bool is_sent_back;  /* the host is sent back for a cross-check */
    bool had_turn;      /* the host has had its turn, and needs no other to get the revision again */
    bool is_hopeless;   /* the host is down, or fails nearly all requests */
    uint64_t returns;   /* how often the host has been ordered back so far */
    uint64_t failed_ms; /* the time from the host's failure to the end of its last order */
    uint64_t rested_ms; /* the time since the host's last order ended */
};

struct wanted_start {
    enum start_move { START_STAY, START_IN_TURN, START_BACK, START_AGAIN } move;
    uint64_t later_ms; /* the answer changes after this long without any news; 0: it doesn't change */
};

struct wanted_start wanted_revision(const struct start_picture *host);
