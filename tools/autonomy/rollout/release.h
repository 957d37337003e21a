/* What `autonomy release` says while it follows a guarded plan. */
#pragma once

#include "base/archive/artifact.h"
#include "tools/autonomy/cli/cli.h"

#define RELEASE_TIME_ROWS                                                                                    \
    {.name = "prove",                                                                                        \
     .type = FLAG_DURATION,                                                                                  \
     .value = "DURATION",                                                                                    \
     .fallback = "5m",                                                                                       \
     .help = "how long each stage must stay healthy"},                                                       \
    {                                                                                                        \
        .name = "wait", .type = FLAG_DURATION, .optional = true, .value = "[DURATION]", .fallback = "24h",   \
        .help = "keep following while it waits for a person, hosts or its start time; exit with 11 after "   \
                "DURATION"                                                                                   \
    }

struct release_log {
    uint64_t line_hash, printed_ms; /* of the last line */
    uint32_t rows;                  /* of the block on the terminal */
};

/** What a release of this artifact can't notice: a new array of sentences. */
struct json_t *release_list_undetected(const struct artifact *about, bool has_prometheus);
/** [{name, needs}]; empty for files, whose readers decide. */
struct json_t *release_list_signals(const struct artifact *about, const struct json_t *prometheus);
void release_print_signals(struct cli *cli, const struct json_t *signals);
/** What the query of a dry run has found; NULL prints nothing. */
void release_print_prometheus(struct cli *cli, const struct json_t *found);
/** An empty line, then a line with a bar for each stage of any plan. */
const char *release_draw_stages(struct cli *cli, const struct json_t *plan);
/** The words of the command that rolls the plan back. */
const char *release_say_undo(struct cli *cli, const struct json_t *plan);
/** Redraws the stages in place, with `status` below them. Only for a terminal. */
void release_draw(struct cli *cli, const struct json_t *plan, const char *status, struct release_log *log);
/** Draws on a terminal. Elsewhere it prints a line when something has changed, and at least every five minutes for the sake of CI logs. */
void release_log_progress(struct cli *cli, const struct json_t *plan, struct release_log *log);
/** @param exit  what the plan's outcome means */
const char *release_say_state(struct cli *cli, const struct json_t *plan, enum cli_exit exit);
