/* The checks of an incident: nobody ticks them, the state answers them. A view and the closing command read alike, but only
 * a view knows the hosts' verdicts (checks_view.c). The command goes by the outages that were recorded from them.
 *
 * Apart from those verdicts, their work is bounded by the incident's attachments and the CHECK_*_MAX below, whatever the fleet and the trail hold. */
#pragma once

#include "fsm/incident/incident.h"

#define CHECK_COUNT       8u
#define CHECK_RECORDS_MAX 64u  /* of one resource or one event, newest first */
#define CHECK_HOSTS_MAX   256u /* in one state, of all attached plans together */
#define CHECK_PLANS_MAX   16u  /* of one artifact, newest first */
#define CHECK_QUIET_MS    900000u

/** Of several findings the last in this order counts. */
enum answer_kind { ANSWER_NONE, ANSWER_MET, ANSWER_UNKNOWN, ANSWER_OPEN, ANSWER_COUNT };
extern const char *const answer_names[ANSWER_COUNT];

struct finding {
    enum answer_kind answer;
    const char *text;       /* whole sentences */
    uint64_t since_ms, seq; /* since when it is so, and by which record; 0: not known */
    const char *command;    /* that brings what is missing, or shows more; may be NULL */
};

struct inquiry;
struct check {
    const char *name;
    void (*evaluate)(struct inquiry *inquiry);
    const char *about; /* when it is met */
    const char
        *none; /* what it says when nothing is attached that it could be about; NULL: it always applies */
};
extern const struct check incident_checks[CHECK_COUNT];

/** As of the reader's time. @param cut_off, tally  see view_incident()
 * @param sick  the hosts on which something attached has a sick verdict; NULL: none is known  @param out  texts are in the arena */
void checks_evaluate(struct reader reader, const struct incident *incident, bool cut_off, const char *sick,
                     const uint64_t tally[TALLY_COUNT], struct arena *arena, struct finding out[CHECK_COUNT]);
/** @param findings  NULL: without checks */
struct json_t *incident_json(const struct incident *self, const struct finding *findings, uint64_t now_ms);
