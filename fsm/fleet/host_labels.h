/* Labels that an operator has given a host. They override those keys in each of its reports, and leave the others.
 *
 * They have a record of their own, so that a node can choose a host's flags without reading the host. It outlives a removal: a
 * machine that comes back under that name must not slip into the environment that it was taken out of.
 *
 *   'm' "labels/" host_id    struct host_labels */
#pragma once

#include "fsm/fleet/host.h"

#define HOST_LABELS_GIVEN_MAX 8u

struct host_labels {
    struct field_pair *given;
    size_t given_count;
    struct field_pair *own; /* what the host had before the first of them, for the preview of a reset */
    size_t own_count;
    bool
        is_from_setup; /* only `fleet add` has given them, so they are that machine's, and not the name's. Since level 8 */
};

extern const struct schema host_labels_schema;

struct host_relabel { /* host.label */
    const char *host_id, *reason;
    struct field_pair *labels;
    size_t label_count;
    bool reset;
    bool is_joining;            /* the host needn't be on record, and isn't moved. Since level 8 */
    bool despite_down, may_ask; /* since level 8 */
};

struct store_key host_labels_key(const char *host_id); /* "": the prefix of all */
struct host_labels host_labels_read(struct reader reader, const char *host_id, struct arena *arena);
/** Lays the given labels over the report's. Harmless twice. */
void host_labels_impose(struct reader reader, struct host_report *report, struct arena *arena);
/** The host is removed, or another machine takes its name. */
void host_labels_end_setup(struct apply *apply, const char *host_id);
/** Replaces the labels in a host's record, which the caller writes. */
void host_labels_replace(struct apply *apply, struct host *host, struct field_pair *labels, size_t count);
