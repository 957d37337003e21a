/* Memory that is released all at once: what decoding one command or rendering one answer needs. */
#pragma once

#include <stddef.h>

struct arena_block;
struct arena {
    struct arena_block *blocks; /* newest first */
    size_t used;                /* bytes handed out */
    size_t used_max;            /* what input may take: past it schema_unpack() and the like refuse */
    bool full;                  /* something was refused, or handed out past the bound */
};

void arena_init(struct arena *self, size_t used_max);
void arena_done(struct arena *self);  /* frees everything */
void arena_clear(struct arena *self); /* keeps one block for the next round */
/** Declares an arena that is freed on every way out of its block. */
#define SCOPED_ARENA(name, max) __attribute__((cleanup(arena_done))) struct arena name = {.used_max = (max)}
/** Would so many bytes more stay within the bound? */
bool arena_has_room(const struct arena *self, size_t bytes);
/** Zeroed, aligned for any type. Never NULL, past the bound either: what somebody sends or has stored must not
 * end the process. Whoever gathers much looks at `full`. */
void *arena_new(struct arena *self, size_t bytes) __attribute__((returns_nonnull));
char *arena_text(struct arena *self, const char *text, size_t length) __attribute__((returns_nonnull));
/** Always UTF-8: '?' stands for what the format has cut short (%.64s). */
char *arena_printf(struct arena *self, const char *format, ...) __attribute__((format(printf, 2, 3)));
