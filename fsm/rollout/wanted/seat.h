/* What an artifact's plans have on record of one host: its seat in each of them, as wanted.h wants to see it. For
 * commands and for views. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

struct roster;

struct seat {
    struct plan *plan;
    struct plan_node node;
    bool there;        /* the plan knows the host */
    bool is_elsewhere; /* it knows the host, but is for another environment. Since level 8 */
    bool changed;      /* the node's record is to be written */
    bool is_member;    /* of a start plan, as the host is now */
    struct refusal {   /* of a turn, in this comparison */
        bool is_refused;
        enum claim list;
        uint64_t group;
    } refusal;
};

struct seats {
    struct host host;
    struct host_artifact *row; /* NULL: the host has nothing to do with the artifact */
    struct wanted_host is;
    struct seat *all;          /* one for each plan, */
    struct wanted_plan *plans; /* and the plan as it concerns the host */
    size_t count;              /* of releases */
    size_t total;              /* with the start plans that follow them, in a lineup */
    uint32_t level;            /* of the state */
    bool
        is_migrated; /* the migration to schema 3 has passed the host, so old plans treat it as new ones do */
};

/** @param plans  of the artifact, the newest first
 * @return false: there is no such host */
bool seats_read(struct reader reader, struct arena *arena, const char *artifact, struct plan *plans,
                size_t plan_count, const char *host_id, struct seats *out);
/** The same with only the newest plans, if older ones can't change anything for this host. The roster reads more as needed.
 * @param leaving  one of its plans, whose rollback the caller will suppose; NULL: none */
bool seats_read_needed(struct roster *roster, struct arena *arena, const char *host_id,
                       const struct plan *leaving, struct seats *out);
/** The same for a host that the caller has read, and which stays as it is. */
void seats_read_for(struct roster *roster, struct arena *arena, const struct host *host,
                    const struct plan *leaving, struct seats *out);
/** The two steps of seats_read(): the host with room for its seats, and the seats that it lacks among the first `plan_count`. */
void seats_begin(struct reader reader, struct arena *arena, const char *artifact, size_t plans_max,
                 const struct host *host, struct seats *out);
void seats_extend(struct seats *self, struct reader reader, struct arena *arena, struct plan *plans,
                  size_t plan_count);
/** Adds the seats in start plans, once those in releases are complete. */
void seats_add_starts(struct seats *self, struct reader reader, struct arena *arena,
                      struct plan *const *plans, size_t count);
bool seat_has_arrived(const struct seats *self, const struct seat *seat);
struct order seat_read_order(const struct seats *self, const struct seat *seat);
/** Has no plan with the other type of order given the host one since this plan's type did? */
bool seats_have_no_later_order(const struct seats *self, const struct seat *seat);
/** Is harm on the host held against this plan? Of two that are under way, the one that had its last turn takes the blame. */
bool seats_blame(const struct seats *self, const struct seat *seat);
/** The open change of settings that the host has got, or the undo that it lacks. Its worker then says little about a version.
 * @return NULL: there is none */
const struct plan *seats_find_unproven_settings(const struct seats *self);
/** A time of the state as the reader's plans have theirs: in a view, by the wall clock. */
uint64_t seats_moment(struct reader reader, uint64_t time_ms);
/** The seat has changed, or its plan: the host's view of the plan follows. */
void seat_look(struct seats *self, const struct seat *seat);
/** @return NULL: of no plan */
struct seat *seat_of(const struct seats *self, const struct wanted_plan *plan);
/** It missed a deadline, and there was no retry since. */
bool seat_is_late(const struct seat *seat);
/** Has the host this offer already, so that it gets no new one? One that gave up going back stays where it is. */
bool seats_offered(const struct seats *self, const struct wanted *wanted);
/** How the state stores its offer. */
enum host_action seats_action(const struct seats *self, const struct wanted *wanted);
/** What the host would run in the end if it had never been ahead of the cluster. */
struct wanted seats_find_planned(const struct seats *self, struct arena *arena);
/** Was its last change the cluster's own, and not a person's? */
bool plan_was_moved_automatically(const struct plan *plan);
