#include "base/httpd/handling.h"

#include <string.h>
#include <time.h>

#include "base/check.h"

#define REQUEST_BYTES 2048u /* our structs for one request, and the parser's */

const struct httpd_fault fault_https_required = {400, "https_required",
                                                 "this port speaks HTTPS: begin the URL with https://"},
                         fault_bad_host = {400, "malformed", "a request must have exactly one Host header"},
                         fault_long_headers = {431, "headers_too_big",
                                               "the headers are too long; cookies are the usual cause"};

static struct handling *note_verdict(struct httpd_request *request, enum verdict verdict)
{
    struct handling *self = (struct handling *)request;
    CHECK(self->verdict == VERDICT_NONE, "a handler answers, pauses or cuts, and only once");
    self->verdict = verdict;
    return self;
}

void httpd_answer(struct httpd_request *request, const struct httpd_answer *answer)
{
    struct handling *self = note_verdict(request, VERDICT_ANSWER);
    CHECK(!self->has_answer, "a request is answered once");
    self->has_answer = true;
    self->patience_ms = answer->patience_ms != 0 ? answer->patience_ms : self->loop->options->idle_ms;
    self->take_answer(self, answer);
}

void httpd_cut(struct httpd_request *request)
{
    (void)note_verdict(request, VERDICT_CUT);
}

void httpd_pause(struct httpd_request *request)
{
    (void)note_verdict(request, VERDICT_PAUSE);
}

void httpd_resume(struct httpd_request *request)
{
    const struct handling *self = (struct handling *)request;
    loop_post(self->loop, self->resumption);
}

enum verdict handling_take_verdict(struct handling *self)
{
    const enum verdict verdict = self->verdict;
    self->verdict = VERDICT_NONE;
    CHECK(verdict != VERDICT_NONE || self->has_answer || (!self->is_whole && self->request.fault == NULL),
          "a request that has ended needs an answer");
    return verdict;
}

size_t handling_count_held(const struct handling *self, size_t buffered_bytes)
{
    return self->request.is_proven && self->is_whole
               ? self->request.unsent_bytes
               : REQUEST_BYTES + buffered_bytes + self->request.held_bytes;
}

void handling_tell_gone(struct handling *self)
{
    if (self->loop->options->handlers->on_gone != NULL)
        self->loop->options->handlers->on_gone(&self->request);
}

const char *handling_format_date(void)
{
    static thread_local char text[32];
    static thread_local time_t written = -1;
    const time_t now = time(NULL);
    struct tm parts;
    if (now != written && gmtime_r(&now, &parts) != NULL)
        (void)strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts);
    written = now;
    return text;
}

bool handling_allows_value(const char *value)
{
    return value[0] != '\0' && strpbrk(value, "\r\n") == NULL;
}
