/* The preview of `rollout undo`, with all of its options. */
#pragma once

#include "fsm/view.h"

/** Each member may be NULL. */
struct undo_request {
    const char *version, *to; /* the bad version, or the one to return to */
    const char *labels;       /* "env=prod,zone=a" */
    bool (*has_archive)(void *context, const char *artifact, const char *sha256);
    void *context;
};

/** See view_undo(). */
enum error_code view_undo_with(struct view *self, const char *artifact, const struct undo_request *request,
                               struct json_t **out, struct error *error) MUST_USE;
