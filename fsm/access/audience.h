/* Decides who sees what workers have printed, and takes it out of every record that a view reads for anyone else.
 *
 * A worker may print secrets, so its output is for those who could replace it on that host. What isn't tied to one host is for
 * those who could replace it everywhere. */
#pragma once

#include "fsm/access/limit.h"
#include "fsm/view_filter.h"

struct audience {
    struct view_filter filter;
    /* The caller sets these. With none set, the audience sees no output. */
    const char *principal, *credential;
    bool is_trusted;     /* the cluster asks for no proof */
    struct arena *arena; /* for the principal's rights */
    /* Read when the first output is met: */
    bool has_rights, sees_all, reads_trail;
    struct limits limits;
};

/** @param self  borrowed until the view is closed */
void audience_attach(struct audience *self, struct view *view);
/** @param artifact  NULL: it could be any  @param labels  that each host in question has */
bool audience_sees_scope(struct view *view, const char *artifact, const struct field_pair *labels,
                         size_t count);
/** Two views with the same text show the same, so they may share an answer. */
const char *audience_describe(struct view *view, struct arena *arena);
