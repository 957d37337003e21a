#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/scope.h"

#include <stddef.h>

const struct flag with_output_text[] = {OUTPUT_ROW("text"), {0}};

#define CONSISTENCY_ROW                                                                                      \
    {.name = "consistency",                                                                                  \
     .type = FLAG_CHOICE,                                                                                    \
     .loose = true,                                                                                          \
     .value = "MODE",                                                                                        \
     .choices = "linearizable|stale",                                                                        \
     .help = "stale: read what the answering node has, even without a quorum"}

const struct flag with_server_read[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), CONSISTENCY_ROW, {0}};
const struct flag with_server_read_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), CONSISTENCY_ROW, {0}};
const struct flag with_server_look[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), {0}};
const struct flag with_server_look_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), {0}};
const struct flag with_server_write[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), REQUEST_ROW, {0}};
const struct flag with_server_write_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), REQUEST_ROW, {0}};

const struct flag with_watched[] = {{.name = "watch",
                                     .type = FLAG_DURATION,
                                     .optional = true,
                                     .value = "[DURATION]",
                                     .fallback = "2s",
                                     .help = "refresh on every change, and at least every DURATION; in a "
                                             "pipe with --output json, print one line for each change"},
                                    {0}};

#define FIND_ROW(is_word)                                                                                    \
    {.name = "find",                                                                                         \
     .type = FLAG_WORD,                                                                                      \
     .filters = true,                                                                                        \
     .as_word = (is_word),                                                                                   \
     .value = "TEXT",                                                                                        \
     .help = "only rows that contain TEXT, in any case; KEY=VALUE matches a label or a JSON member exactly"}
#define ARTIFACT_FILTER_ROW                                                                                  \
    {.name = "artifact",                                                                                     \
     .type = FLAG_WORD,                                                                                      \
     .filters = true,                                                                                        \
     .as_word = true,                                                                                        \
     .value = "ARTIFACT",                                                                                    \
     .help = "only this artifact"}

const struct flag with_find[] = {FIND_ROW(true), {0}};
const struct flag with_find_artifact[] = {ARTIFACT_FILTER_ROW, FIND_ROW(false), {0}};
const struct flag with_find_hosts[] = {ARTIFACT_FILTER_ROW,
                                       {.name = "labels",
                                        .type = FLAG_WORD,
                                        .letter = 'l',
                                        .filters = true,
                                        .value = "KEY=VALUE,...",
                                        .help = "only hosts with these labels"},
                                       FIND_ROW(false),
                                       {0}};

const struct flag with_confirmed[] = {
    {.name = "yes",
     .letter = 'y',
     .type = FLAG_SWITCH,
     .help = "don't ask for confirmation; AUTONOMY_ASSUME_YES=1 does the same"},
    {0}};

const struct flag with_plan_only[] = {PLAN_ROW, {0}};

const struct flag with_reason[] = {REASON_ROW(false), {0}};
const struct flag with_reason_must[] = {REASON_ROW(true), {0}};
const struct flag with_restart_only[] = {
    RESTART_ROW,
    ENVIRONMENT_ROW("its environment, if several have a restart"),
    {.name = "id",
     .type = FLAG_WORD,
     .value = "ID",
     .help = "which one; by default the one that runs, but resume prefers the newest that has stopped"},
    {0}};
