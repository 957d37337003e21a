/* What the files of fsm/preview/ share. Others include fsm/preview/preview.h. */
#pragma once

#include "fsm/preview/preview.h"
#include "fsm/rollout/record/plan_table.h"

/** Puts a command that has succeeded into words. */
struct telling {
    struct reader before, after;
    struct arena *arena;
    const struct command *command;
    struct preview *out; /* has the plain title and deed already */
};
typedef void tell_fn(struct telling *self);

/* --- preview_token.c --- */

#define NO_EVENT PLAN_EVENT_COUNT

struct preview_verb {
    const char *plan_id; /* NULL: it isn't about a plan */
    enum plan_event event;
};

/** A text of the command's body. @return NULL: it has none of that name */
const char *preview_field(const struct command *command, const char *name);
struct preview_verb preview_verb_of(const struct command *command, struct arena *arena);
size_t preview_opened_stages(const struct plan *plan);
bool preview_offers_version(enum plan_event event);
uint64_t preview_hosts_of(const struct plan_counts *counts);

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

tell_fn preview_tell_plan;
/** The hosts of opened stages that have the offer or wait for it. */
uint64_t preview_awaited(const struct plan *plan);

/* --- preview_rollback.c --- */

void preview_tell_rollback(struct telling *self, const struct plan *before, const struct plan *after);

/* --- preview_flags.c --- */

tell_fn preview_tell_switch, preview_tell_flag, preview_tell_labels;
