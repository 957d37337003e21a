/* The flags of `autonomy incident`. */
#include "tools/autonomy/incident/incident.h"

const struct flag with_incident[] = {{.name = "incident",
                                      .type = FLAG_WORD,
                                      .as_word = true,
                                      .value = "NUMBER",
                                      .help = "which incident; when absent, the only open one"},
                                     {0}};
const struct flag with_incident_open[] = {
    {.name = "since", .type = FLAG_TIME, .value = "TIME", .help = "when it began; an hour ago when absent"},
    {.name = "attach",
     .type = FLAG_SENTENCE,
     .repeat = true,
     .value = "WHAT",
     .help = "attach this, too: plan/ID, switch/NAME, NAME=TEXT and so on"},
    {.name = "no-search", .type = FLAG_SWITCH, .help = "attach only what --attach names"},
    {0}};
const struct flag with_incident_note[] = {
    {.name = "at", .type = FLAG_TIME, .value = "TIME", .help = "when it happened; now when absent"}, {0}};
const struct flag with_incident_attach[] = {
    {.name = "file",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "FILE",
     .help = "a file, such as a support bundle; only its name, size and SHA-256 are kept"},
    {0}};
const struct flag with_incident_close[] = {
    {.name = "cause", .type = FLAG_SENTENCE, .value = "TEXT", .help = "the root cause"},
    {.name = "reason",
     .type = FLAG_SENTENCE,
     .loose = true,
     .value = "REASON",
     .help = "why you close it though checks are open or unknown"},
    {0}};
const struct flag with_incident_show[] = {{.name = "format",
                                           .type = FLAG_CHOICE,
                                           .value = "FORMAT",
                                           .choices = "text|markdown",
                                           .fallback = "text",
                                           .help = "markdown: to begin the report with"},
                                          {0}};
const struct flag with_incident_list[] = {
    {.name = "state", .type = FLAG_CHOICE, .value = "STATE", .choices = "open|closed", .help = "only these"},
    {.name = "limit",
     .type = FLAG_NUMBER,
     .value = "N",
     .fallback = "100",
     .help = "at most this many; 0: all"},
    {0}};
