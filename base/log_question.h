/* The question of `autonomy logs` and a host's answer to it, as nodes and agents exchange them. */
#pragma once

#include "base/schema/schema.h"

#define LOG_LINES_MAX      200u
#define LOG_TEXT_BYTES_MAX 16384u /* of one host's answer */
#define LOG_HOSTS_MAX      32u    /* that one question goes to */

struct log_question {
    const char *id; /* chosen by the client, which repeats it until it has the answers */
    const char *artifact;
    uint64_t lines;
    bool previous;      /* of the worker that the agent has stopped last */
    const char *run_id; /* of a one-off command, in place of the worker; NULL: none */
};

struct log_answer {
    struct log_question question;
    const char *version; /* NULL: there is no such worker */
    const char *output;
};

extern const struct schema log_question_schema, log_answer_schema;

/** Makes a text safe for JSON and for terminals. Tabs and line breaks stay.
 * @return its last lines without the final line break, within LOG_TEXT_BYTES_MAX */
const char *log_take_lines(char *text, uint64_t lines);
/** Sets `version` from the first line and `output` from the others, unless the record is damaged. Both point into it. */
void log_read_record(char *record, struct log_answer *answer);
/** A host answers with its last lines, which have their times. @return what comes after the lines that both texts have; NULL: none do */
const char *log_skip_known_lines(const char *before, const char *now);
