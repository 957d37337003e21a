/* The room of edged, the agent on every host: it brings artifacts to the versions that the control plane offers.
 *
 *     agent (units, what is said of them)
 *       |-- unit, one a thread each      prepare, activate, keepers --> `edged keep`, one a worker
 *       |-- sync, on the main thread     one long poll to the control plane
 *       |-- control                      HTTP on a Unix socket, for edgectl
 *
 * It has no part in consensus and knows nothing of the state machine: it calls base/ only.
 *
 * Threads: the functions here may be called from any. */
#pragma once

#include <stdint.h>

#include "agent/install/unit.h"

#define AGENT_UNITS_MAX AGENT_ARTIFACTS_MAX

struct agent;
struct edge_flags;
struct json_t;
struct relay;

/** Takes the state folder for itself, and begins with all artifacts that are there.
 * @return ERROR_LOCKED: another agent has the folder */
enum error_code agent_open(const struct edge_settings *settings, struct agent **out,
                           struct error *error) MUST_USE;
/** Workers go on. */
void agent_close(struct agent *self);
const struct edge_settings *agent_settings(const struct agent *self);

/** What brings files elsewhere; NULL: nothing does. To be set before sync_run(). */
void agent_set_relay(struct agent *self, struct relay *relay);
/** Likewise. */
void agent_note_taken_flag_port(struct agent *self);
bool agent_lacks_flag_port(const struct agent *self);
struct relay *agent_relay(const struct agent *self);
struct edge_flags *agent_flags(const struct agent *self);
/** The report isn't what it was. @param context  the agent */
void agent_note_change(void *context);

/** Goes up whenever the report isn't what it was. */
uint64_t agent_changes(const struct agent *self);
/** What can be read from after a change or agent_stop(); the reader empties it. */
int agent_wake_fd(const struct agent *self);
/** Ends the loop of sync_run(). Safe in a signal handler. */
void agent_stop(struct agent *self);
bool agent_is_stopping(const struct agent *self);

/** Why a node that answers has nothing for this host, until somebody mends it. */
enum contact_fault {
    CONTACT_GOOD,
    CONTACT_TOKEN,       /* it doesn't take the token, or isn't the one whose pin came with that */
    CONTACT_CERTIFICATE, /* what it shows doesn't hold here */
    CONTACT_NAME,        /* another agent has this host's name */
    CONTACT_CLUSTER,     /* it is of another cluster than the one that this host has followed */
};

/** The last exchange with the control plane. */
struct contact {
    char url[256];
    char note[ERROR_MESSAGE_BYTES]; /* what went wrong, or why nothing new may be activated; "": nothing */
    enum contact_fault fault;
    char followed[65]; /* the cluster, with CONTACT_CLUSTER */
    bool answered;
    char second_url[256]; /* of the node that holds the second stream; "": none does */
    uint64_t lost_ms;     /* as in struct sync_state */
    uint64_t answered_ms; /* when it last did, since 1970; 0: not since the start */
};
/** @param contact  but for `answered_ms` and `second_url` */
void agent_note_contact(struct agent *self, const struct contact *contact);
void agent_note_second(struct agent *self, const char *url);
void agent_contact(struct agent *self, struct contact *out);
/** For downloads from the nodes. */
void agent_note_access(struct agent *self, const struct node_access *access);

/** The renewal of the host's token. */
struct renewal_report {
    uint64_t ends_ms;                  /* the token's end, since 1970; 0: no node has said that it is near */
    char failure[ERROR_MESSAGE_BYTES]; /* why the last attempt failed; "": none has */
};
void agent_note_renewal(struct agent *self, const struct renewal_report *report);
void agent_renewal(struct agent *self, struct renewal_report *out);

/** Calls `visit` for each artifact, in the order in which they came. It must call nothing here. @return whether all of them were looked at */
bool agent_each(struct agent *self, void (*visit)(void *context, const struct unit_report *report),
                void *context);
/** A restart, and whose worker is meant. */
struct agent_restart {
    char name[NAME_BYTES_MAX + 1];
    struct restart_order order;
};
/** In place of those before; agent_want() follows with the rest of the same answer. */
void agent_order_restarts(struct agent *self, const struct agent_restart *restarts, uint32_t count,
                          const struct revision *revisions, size_t revision_count);
/** The artifacts of which this host is still the canary: for a release, and for a change of settings. */
void agent_note_canaries(struct agent *self, const char *const *names, size_t count,
                         const char *const *of_settings, size_t settings_count);
/** The artifacts whose previous version must never start again. */
void agent_bar_ways_back(struct agent *self, const char *const *names, size_t count);
void agent_order_one_offs(struct agent *self, const struct one_off_order *orders, size_t count);
/** All that the control plane wants, in place of what it wanted before. @param held  see unit_want() */
void agent_want(struct agent *self, const struct offer *offers, uint32_t count, bool held);
/** Call it after agent_want(), so that a host which returns knows its next versions. */
void agent_order_maintenance(struct agent *self, enum maintenance_order order);
/** The same for single artifacts. */
void agent_order_stops(struct agent *self, const struct stop_order *orders, size_t count);
enum drain_progress agent_drain_progress(struct agent *self);
/** The machine shuts down. Returns once all workers are drained and stopped; the next agent starts them again. */
void agent_shut_down(struct agent *self);
struct room *agent_room(const struct agent *self);
/** Puts changed files and links of all artifacts back now; see unit_repair(). */
void agent_repair(struct agent *self);
/** What somebody on this host wants. @return ERROR_BUSY, ERROR_TOO_BIG past AGENT_UNITS_MAX */
enum error_code agent_command(struct agent *self, const struct offer *offer, struct error *error) MUST_USE;
