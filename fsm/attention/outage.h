/* Outages: all that is wrong with one artifact's workers in one environment, as one alert and one more at its end.
 *
 * They are compared and committed together with the notices (notice.h). A notice that an outage covers is still recorded, and marked.
 * No record has a worker's output, because more people may read the trail than may read that.
 *
 *   'M' "outage" artifact    struct outage */
#pragma once

#include "fsm/attention/attention.h"

#define OUTAGE_CHANGES_MAX  8u /* of one look; a command may have those of two */
#define OUTAGE_GROWTH_LOOKS 5u /* an alert waits at most so long while further hosts fail */
#define OUTAGE_ERROR_LOOKS  8u /* before errors alone alert; an idle agent reports again by then */
#define OUTAGE_CALM_LOOKS   7u /* before an improvement counts */

struct apply;
struct finding;

struct outage {
    const char *artifact; /* a scoped name */
    uint64_t hosts;       /* that it affects; 0 in a command: it is over */
    bool is_total;        /* no worker is healthy */
    const char *plan_id;  /* that its alert has named; NULL: none */
    const char *text, *detail, *remedy;
    const char *host_id; /* the sickest */
    uint64_t host_bits;  /* of the hosts that it has alerted for, by a hash of their names. Since level 8 */

    /* only in the leader's memory */
    bool is_worse, is_delayed;
    bool awaits_rate;          /* its calm looks count, but only a known error rate ends it */
    bool has_spread;           /* to another host, though outage_is_worse() wouldn't say so */
    uint32_t looks, looks_min; /* in a row that have found this change, and that must */
};
extern const struct schema outage_schema;

struct outage_changes {
    struct outage *items;
    size_t count;
};

/** Harmless twice. */
void outage_apply(struct apply *apply, const struct outage *now);
/** Does `now` leave a record in the trail, and so send an alert? */
bool outage_is_worse(const struct outage *before, const struct outage *now);
struct store_key outage_key(const char *artifact);

/* --- outage_patience.c --- */

/** The changes of this look that have lasted long enough to be committed. It counts their `looks`. */
struct outage_changes outages_select(struct outage_changes before, struct outage_changes now,
                                     struct arena *arena);

/* --- outage_search.c --- */

struct outage_search;
struct outage_search *outage_search_new(struct view *view, struct attention_time *time, struct arena *arena);
/** Takes each finding. @return whether an outage's alert stands for it */
bool outage_search_add(struct outage_search *self, const struct finding *finding);
/** The differences from the outages on record. */
struct outage_changes outage_search_finish(struct outage_search *self,
                                           const struct attention_cluster *cluster);
