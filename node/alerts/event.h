/* What is sent about an alert: a CloudEvent, a text for people, or an event for PagerDuty.
 *
 * The id of an event is made of its record, so every leader sends it under the same one. The record's hash is
 * in it: after a split brain two sides may have given the same number to different records. */
#pragma once

#include "fsm/trail/alert.h"
#include "node/client/outside.h"

#define EVENT_ID_BYTES        64u
#define EVENT_SIGNATURE_BYTES 100u

struct event {
    const char *id, *type, *severity, *subject, *text;
    const char *now;     /* what is so at present of its plan or kill switch; NULL: it is about neither */
    const char *output;  /* the last lines of an outage's sickest worker; NULL: none */
    const char *link;    /* NULL: it has none */
    const char *lost_at; /* when its reporter lost the quorum; NULL: it is about something else */
    uint64_t time_ms;
    uint64_t worsening; /* the record of the one that it opens or resolves; 0: its subject's first alert */
    uint64_t drill;     /* that has caused it; 0: none */
    const struct audit_record *record; /* NULL: it isn't about one */
};

void event_id(const struct audit_record *record, char out[EVENT_ID_BYTES]);
/** Of the quorum that was lost in this term: the same from each node that tells of it. */
void event_lost_id(const char *term, char out[EVENT_ID_BYTES]);
/** Where the console shows what a record is about; in the arena.
 * @param record  NULL: its first screen @return NULL: the cluster has no URL */
const char *event_link(struct view *view, const struct audit_record *record, struct arena *arena);
/** PagerDuty notifies no one of an alert whose key is open. So a subject that begins again before its end is a worsening, with a key
 * of its own, and the end is sent once for each of them, from the newest on, and last for the first alert.
 * @param resolved  the last worsening that this end has resolved; 0: none yet  @return event.worsening */
uint64_t event_find_worsening(struct view *view, const struct audit_record *record, uint64_t resolved);
/** Appends the request body. Markup and control characters in the event's text are made harmless.
 * @param view  for the cluster's name */
void event_write(const struct event *event, const struct alert_target *target, struct view *view,
                 const char *cluster_id, struct bytes *out);
/** "X-Autonomy-Signature: sha256=..." */
void event_sign(const char *secret, struct span body, char out[EVENT_SIGNATURE_BYTES]);

struct event_wait { /* for the answer */
    uint64_t timeout_ms;
    outside_done_fn *done;
    void *context;
};
/** Sends it, signed if the target asks for that. @return NULL: too many are on their way */
struct outside_post *event_post(struct outside *outside, const struct alert_target *target, const char *id,
                                struct span body, const struct event_wait *wait);
