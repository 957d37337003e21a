/* The commands and flags that help shows first. All others are named on one line, and explained by `autonomy help all`. */
#pragma once

#include "tools/autonomy/cli/cli.h"

enum daily_place {
    DAILY_FIRST_AID, /* at the top of `autonomy --help` */
    DAILY_START,     /* below that */
    DAILY_GROUP      /* only in its group's help */
};

struct daily {
    const char *name;
    enum daily_place place;
    const char *flags; /* besides the required ones, separated by spaces; NULL: all of its own */
};

extern const struct daily daily_commands[]; /* in the order of the help; ends with an empty row */

/** @return NULL: the command isn't for daily use */
const struct daily *daily_find(const struct command *command);
bool daily_has_flag(const struct command *command, const struct flag *flag);
