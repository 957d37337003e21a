/* The data behind the console's pictures: rollouts over time, and hosts by state. Every answer has a bounded size. */
#pragma once

#include "fsm/attention/attention.h"

struct plan;

#define TILES_MAX 600u /* hosts that are named one by one; more are only counted */

/** The worst first. In a plan, `trying` hosts have its version, and `settled` ones don't. */
enum tile { TILE_FAILING, TILE_SILENT, TILE_CHANGING, TILE_TRYING, TILE_SETTLED, TILE_COUNT };
extern const char *const tile_names[TILE_COUNT];

/* --- fleet_view.c --- */

struct fleet_filter { /* NULL: any */
    struct page page; /* its `find` also looks at labels and versions */
    const char *artifact, *version, *label;
    uint32_t state;              /* TILE_COUNT: any */
    struct attention_time *time; /* NULL: the view's */
};
enum error_code view_fleet(struct view *view, const struct fleet_filter *filter, struct json_t **out,
                           struct error *error) MUST_USE;

/** A host_group_shape without hosts. @return a new reference */
struct json_t *host_group_new(const char *name);
/** @param host_id  NULL: the host is only counted */
void host_group_add(struct json_t *group, const char *host_id, enum tile tile);

/* --- releases_view.c --- */

/** An artifact's plans, newest first. @param artifact  NULL: all plans that haven't ended, the worst first */
enum error_code view_releases(struct view *view, const char *artifact, uint32_t limit,
                              struct attention_time *time, struct json_t **out, struct error *error) MUST_USE;
/** A release_summary_shape. @return a new reference */
struct json_t *release_summary_json(struct view *view, const struct plan *plan, struct attention_time *time,
                                    struct arena *arena);

/* --- progress_view.c --- */

enum error_code view_progress(struct view *view, const char *plan_id, struct attention_time *time,
                              struct json_t **out, struct error *error) MUST_USE;

extern const struct schema host_group_shape, fleet_shape, release_summary_shape, release_list_shape,
    progress_shape;
