/* What `autonomy release` says while it follows a guarded plan. */
#pragma once

#include "base/archive/artifact.h"
#include "tools/autonomy/cli/cli.h"
#include "tools/autonomy/rollout/promotion.h"

#define RELEASE_TIME_ROWS                                                                                    \
    {.name = "prove",                                                                                        \
     .type = FLAG_DURATION,                                                                                  \
     .value = "DURATION",                                                                                    \
     .fallback = "5m",                                                                                       \
     .help = "how long each stage must stay healthy"},                                                       \
        {.name = "wait",                                                                                     \
         .type = FLAG_DURATION,                                                                              \
         .optional = true,                                                                                   \
         .value = "[DURATION]",                                                                              \
         .fallback = "24h",                                                                                  \
         .help = "keep following while it waits for a person, hosts or its start time; exit with 11 after "  \
                 "DURATION"}

extern const struct flag with_release_course[]; /* for all commands that call release_file() */

/** Releases the command's argument, or else the temporary file, which is deleted before the wait begins. */
enum cli_exit release_file(struct cli *cli, struct promotion *temporary) MUST_USE;

struct release_log {
    uint64_t line_hash, printed_ms; /* of the last line */
    uint32_t rows;                  /* of the block on the terminal */
};

/** What a release of this artifact can't notice: a new array of sentences. */
struct json_t *release_list_undetected(const struct artifact *about, bool has_prometheus);
/** How hosts change to a version that has `ports`. */
const char *release_say_switch(const struct artifact *about, bool is_rehearsal);
/** [{name, needs}]. For files and flags, `needs` is null and `readers_need` names the setting that the signal takes. */
struct json_t *release_list_signals(const struct artifact *about, const struct json_t *prometheus);
/** Adds a warning for each running version whose counters can't be used. */
void release_warn_of_counters(struct cli *cli, const char *artifact, struct json_t *warnings);
void release_print_signals(struct cli *cli, const struct json_t *signals);
/** Prints a trial's cautions to stderr. @return them, a new reference; NULL: it has none */
struct json_t *release_print_cautions(struct cli *cli, const struct json_t *trial);
/** What the query of a dry run has found; NULL prints nothing. */
void release_print_prometheus(struct cli *cli, const struct json_t *found);
/** An empty line, then a line with a bar for each stage of any plan. */
const char *release_draw_stages(struct cli *cli, const struct json_t *plan);
/** The words of the command that rolls the plan back. */
const char *release_say_undo(struct cli *cli, const struct json_t *plan);
/** Redraws the stages in place, with `status` below them. Only for a terminal. */
void release_draw(struct cli *cli, const struct json_t *plan, const char *status, struct release_log *log);
/** Prints the line if it has changed, and at least every five minutes for the sake of CI logs. */
void release_log_line(struct cli *cli, const char *line, struct release_log *log);
/** Draws on a terminal, and logs lines elsewhere. */
void release_log_progress(struct cli *cli, const struct json_t *plan, struct release_log *log);
/** @param exit  what the plan's outcome means */
const char *release_say_state(struct cli *cli, const struct json_t *plan, enum cli_exit exit);
/** The lines that a rollback has kept, if the plan has any. */
void release_print_output(struct cli *cli, const struct json_t *plan);
