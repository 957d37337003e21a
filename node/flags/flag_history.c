#include "node/flags/flag_history.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static void forget_file(struct flag_history *self, size_t place)
{
    self->bytes -= self->files[place].bytes;
    self->count--;
    free(self->files[place].outline);
    self->files[place].outline = NULL;
    memmove(self->files + place, self->files + place + 1, (self->count - place) * sizeof self->files[0]);
}

void flag_history_add(struct flag_history *self, const struct flag_text *file)
{
    const size_t bytes = file->outline.length;
    for (size_t i = self->count; i-- > 0;)
        if (strcmp(self->files[i].tag, file->tag) == 0)
            forget_file(self, i);
    if (bytes > FLAG_HISTORY_BYTES_MAX)
        return;
    while (self->count == FLAG_HISTORY_FILES_MAX || self->bytes + bytes > FLAG_HISTORY_BYTES_MAX)
        forget_file(self, 0);
    struct known_file *known = &self->files[self->count++];
    memcpy(known->tag, file->tag, sizeof known->tag);
    known->outline = memcpy(memory_zero(1, bytes), file->outline.data, bytes);
    known->bytes = bytes;
    self->bytes += bytes;
}

struct span flag_history_find(const struct flag_history *self, const char *tag)
{
    for (size_t i = self->count; i-- > 0;)
        if (strcmp(self->files[i].tag, tag) == 0)
            return span_of(self->files[i].outline, self->files[i].bytes);
    return (struct span){0};
}

void flag_history_done(struct flag_history *self)
{
    while (self->count > 0)
        forget_file(self, self->count - 1);
}
