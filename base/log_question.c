#include "base/log_question.h"

#include <string.h>

#include "base/limits.h"

static const struct field question_fields[] = {
    ROW(log_question, id, FIELD_NAME, .required = true),
    ROW(log_question, artifact, FIELD_NAME, .required = true),
    ROW(log_question, lines, FIELD_U64, .required = true, .min = 1, .max = LOG_LINES_MAX),
    ROW(log_question, previous, FIELD_BOOL),
    ROW(log_question, run_id, FIELD_NAME, .omit_empty = true),
};
const struct schema log_question_schema = SCHEMA("log question", struct log_question, question_fields);

static const struct field answer_fields[] = {
    ROW(log_answer, question, FIELD_STRUCT, .schema = &log_question_schema, .required = true),
    ROW(log_answer, version, FIELD_TEXT, .max = NAME_BYTES_MAX, .help = "left out: there is no such worker"),
    ROW(log_answer, output, FIELD_TEXT, .max = LOG_TEXT_BYTES_MAX),
};
const struct schema log_answer_schema = SCHEMA("log answer", struct log_answer, answer_fields);

const char *log_take_lines(char *text, uint64_t lines)
{
    char *end = text + strlen(text);
    if (end > text && end[-1] == '\n')
        *--end = '\0';
    char *begin = end;
    while (begin > text && (size_t)(end - begin) < LOG_TEXT_BYTES_MAX && (begin[-1] != '\n' || lines-- > 1))
        begin--;
    if (begin > text && begin[-1] != '\n' && strchr(begin, '\n') != NULL)
        begin = strchr(begin, '\n') + 1; /* a line that was cut stays only if it is the only one */
    utf8_mend(begin);
    for (char *at = begin; *at != '\0'; at++)
        if (*at != '\n' && *at != '\t')
            memset(at, '?', text_steering(at));
    return begin;
}

void log_read_record(char *record, struct log_answer *answer)
{
    char *version = strsep(&record, "\n");
    if (record == NULL || *version == '\0' || strlen(version) > NAME_BYTES_MAX)
        return;
    answer->version = log_take_lines(version, 1);
    answer->output = log_take_lines(record, answer->question.lines);
}

const char *log_skip_known_lines(const char *before, const char *now)
{
    for (const char *line = before; line != NULL; line = strchr(line, '\n'), line += line != NULL) {
        const size_t length = strlen(line);
        if (strncmp(now, line, length) == 0)
            return now + length + (now[length] == '\n');
    }
    return NULL;
}
