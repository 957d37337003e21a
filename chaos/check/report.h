/* What a person and a machine get to see of a history and its verdict. */
#pragma once

#include "node/probe/check/check.h"

struct json_t;

/** Availability while one kind of fault was on, and before the first one (name ""). A fault's time lasts
 * until the next one begins, so that its aftermath counts. One that shared its time with another says nothing
 * of its own kind, and is only counted. */
struct availability {
    const char *name;
    uint64_t times, alone; /* all that follows is of those that were alone */
    uint64_t total_ns;
    uint64_t changes;          /* that began meanwhile */
    uint64_t decided;          /* of them: acknowledged, or refused by the state machine */
    uint64_t refused, unknown; /* of them: turned away without effect, without an answer */
    uint64_t longest_gap_ns;   /* between acknowledged changes, begun or ended meanwhile */
};

/** One row for each name of a fault, then one for the time before them. @return rows, freed by the caller
 */
struct availability *availability_of(const struct history *history, size_t *count);

/** When the first operation began, and the last one or fault ended. */
void history_span(const struct history *history, uint64_t *begin_ns, uint64_t *end_ns);

/** {"verdict", "about", "checks": [{"name", "verdict", "looked_at", "objects", "violations", "message",
 * "operations"}], "counts", "availability", "damages", "violations"}: a new reference. */
struct json_t *report_json(const struct history *history, const struct check_report *report);
enum error_code report_write_json(const struct history *history, const struct check_report *report,
                                  const char *path, struct error *error) MUST_USE;
/** One page for people, which needs no other file and no network: page.html and the same JSON. */
enum error_code report_write_page(const struct history *history, const struct check_report *report,
                                  const char *path, struct error *error) MUST_USE;
