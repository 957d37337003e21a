/* A request in its owner's hands, whichever protocol brought it. The owner's calls only note a verdict, which the protocol carries
 * out when the handler has returned.
 *
 * Threads: the connection's. */
#pragma once

#include "base/httpd/loop.h"

enum verdict { VERDICT_NONE, VERDICT_PAUSE, VERDICT_ANSWER, VERDICT_CUT };

struct handling {
    struct httpd_request request; /* first: the owner's pointer leads here */
    struct loop *loop;
    struct loop_letter *resumption; /* posted by httpd_resume() */
    void (*take_answer)(struct handling *self, const struct httpd_answer *answer);
    enum verdict verdict;
    uint32_t patience_ms;                      /* of the answer */
    bool is_announced, is_continued, is_whole; /* on_head has run; 100 Continue was sent; on_whole has run */
    bool has_answer;
};

extern const struct httpd_fault fault_https_required, fault_bad_host, fault_long_headers;

/** Returns the verdict, and forgets it. */
enum verdict handling_take_verdict(struct handling *self);

/** What counts against the budget, unless the request is paused. @param buffered_bytes  that the protocol keeps of it */
size_t handling_count_held(const struct handling *self, size_t buffered_bytes);
/** Tells the owner of a paused request. */
void handling_tell_gone(struct handling *self);

/** The value of an answer's Date header. */
const char *handling_format_date(void);
/** Whether an answer's header is sent. Its value may come from a client, who could forge headers with a line break. */
bool handling_allows_value(const char *value);
