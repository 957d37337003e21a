#include "node/monitor/watched.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/view/view.h"

#define TEXTS_BYTES (64u << 20)

struct row {
    const char *artifact, *version;
};

struct watched {
    struct arena texts;
    struct row *rows; /* by artifact */
    size_t count, room;
};

struct watched *watched_open(void)
{
    struct watched *self = memory_zero(1, sizeof *self);
    arena_init(&self->texts, TEXTS_BYTES);
    return self;
}

void watched_close(struct watched *self)
{
    if (self == NULL)
        return;
    free(self->rows);
    arena_done(&self->texts);
    free(self);
}

static void add_row(void *context, const char *artifact, const char *version)
{
    struct watched *self = context;
    if (self->count == self->room) {
        self->room = 2 * self->room + 16;
        self->rows = memory_resize(self->rows, self->room * sizeof *self->rows);
    }
    self->rows[self->count++] = (struct row){arena_text(&self->texts, artifact, strlen(artifact)),
                                             arena_text(&self->texts, version, strlen(version))};
}

static int compare_rows(const void *a, const void *b)
{
    return strcmp(((const struct row *)a)->artifact, ((const struct row *)b)->artifact);
}

void watched_refresh(struct watched *self, struct view *view)
{
    arena_clear(&self->texts);
    self->count = 0;
    view_monitor_versions(view, add_row, self);
    if (self->count > 0)
        qsort(self->rows, self->count, sizeof *self->rows, compare_rows);
}

/* The first row of the artifact, or where it would stand. */
static size_t place_of(const struct watched *self, const char *artifact)
{
    size_t first = 0, end = self->count;
    while (first < end) {
        const size_t middle = first + (end - first) / 2;
        if (strcmp(self->rows[middle].artifact, artifact) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

bool watched_has(const struct watched *self, const char *artifact, const char *version)
{
    for (size_t i = place_of(self, artifact);
         i < self->count && strcmp(self->rows[i].artifact, artifact) == 0; i++)
        if (!text_given(version) || !text_given(self->rows[i].version) ||
            strcmp(self->rows[i].version, version) == 0)
            return true;
    return false;
}
