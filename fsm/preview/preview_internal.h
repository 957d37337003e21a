/* What the files of fsm/preview/ share. Others include fsm/preview/preview.h. */
#pragma once

#include "fsm/preview/preview.h"

struct plan;

/** Gathers what a token stands for. It runs in entries: little work, and nothing that moves with time alone. */
struct facts {
    struct reader reader;
    struct arena *arena;
    const struct command *command;
    struct bytes text;
};
typedef void facts_fn(struct facts *self);

/** Puts a command that has succeeded into words. */
struct telling {
    struct reader before, after;
    struct arena *arena;
    const struct command *command;
    struct preview *out; /* has the plain title and deed already */
};
typedef void tell_fn(struct telling *self);

/* --- preview.c --- */

/** A text of the command's body. @return NULL: it has none of that name */
const char *preview_field(const struct command *command, const char *name);

/* --- preview_words.c --- */

/** Adds a sentence to the text. */
void preview_say(struct telling *self, const char *format, ...) PRINTF(2, 3);
/** "10,000" */
const char *preview_number(struct arena *arena, uint64_t number);
/** "1 host", "10,000 hosts" */
const char *preview_host_count(struct arena *arena, uint64_t count);
/** "a1, a6", or "a1, a2, a3, a4, a5 and 12 more" of `total`. */
const char *preview_list(struct arena *arena, const char *const *names, size_t name_count, uint64_t total);
/** ": a1, a6" to end a sentence with; "" without names. */
const char *preview_host_names(struct arena *arena, const struct preview_hosts *hosts);
/** Keeps the name if there is room. It doesn't count the host. */
void preview_name_host(struct preview_hosts *hosts, struct arena *arena, struct span name);

/* --- preview_plan.c --- */

facts_fn preview_plan_facts;
tell_fn preview_tell_plan;
/** The hosts of opened stages that have the offer or wait for it. */
uint64_t preview_awaited(const struct plan *plan);

/* --- preview_rollback.c --- */

void preview_tell_rollback(struct telling *self, const struct plan *before, const struct plan *after);

/* --- preview_flags.c --- */

facts_fn preview_switch_facts, preview_flag_facts;
tell_fn preview_tell_switch, preview_tell_flag;
