/* The room that looks for damage before a reader meets it: it compares this node's state with the others', and reads the state,
 * the log and the archives through once a day. docs/decisions/0066 has the design.
 *
 * It owns the file `scrub` in the data folder, and the thread "scrub". It repairs nothing itself: node/damage.h and the copier do.
 *
 * Threads: the loop thread. */
#pragma once

#include "node/requests/operation.h"

struct files;
struct scrub;

struct scrub_options {
    struct service *service;
    struct files *files;
    /** See damage_replace_state(). */
    void (*replace_state)(void *context, const char *why, bool diverged, const uint64_t *sources,
                          uint32_t source_count);
    /** What the operator has to do about damage. @return NULL: nothing */
    const char *(*get_advice)(void *context);
    void *context;
};

enum error_code scrub_open(const struct scrub_options *options, struct scrub **out,
                           struct error *error) MUST_USE;
/** After the client and consensus, and before the state. */
void scrub_close(struct scrub *self);
void scrub_turn(struct scrub *self);
void scrub_describe(const struct scrub *self, struct scrub_status *out);
/** SERVICE_SCRUB_REPORT */
void scrub_report_run(struct operation *operation);
