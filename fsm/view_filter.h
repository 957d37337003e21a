/* Lets a view change each record as it is read, so that nothing that is made of it can show what the caller may not see. */
#pragma once

struct arena;
struct schema;
struct view;

struct view_filter {
    /** @param artifact  that the record belongs to, if the record doesn't name it; may be NULL */
    void (*apply)(struct view *view, const struct schema *schema, void *record, const char *artifact,
                  struct arena *arena);
};

/** @param filter  borrowed until the view is closed; NULL: records are read as they are stored */
void view_set_filter(struct view *self, struct view_filter *filter);
/** @param self  may be NULL */
struct view_filter *view_filter(const struct view *self);
