#include "node/http/allowance.h"

#include <string.h>
#include <unistd.h>

#include "base/amount.h"
#include "base/httpd/budget.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/server.h"

#define MEMORY_SHARE     8u
#define BODY_COPIES      4u                  /* as it came, as JSON, as a struct, and the node's own */
#define ANSWERS_MIN      4u                  /* in each thread */
#define CONNECTION_BYTES ((size_t)64 * 1024) /* with TLS and HTTP/2 */

void allowance_init(struct allowance *self, const struct http_options *options)
{
    const uint64_t machine_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    const uint64_t share_bytes =
        (options->memory_bytes != 0 ? options->memory_bytes : machine_bytes) / MEMORY_SHARE;
    const uint64_t each_bytes = share_bytes / (options->own_tls != NULL ? 2 : 1);
    /* In each thread, the heavy half must take two of the longest bodies. */
    const uint64_t least_bytes = 4ull * options->threads * options->body_bytes_max;
    *self = (struct allowance){.budget_bytes = each_bytes > least_bytes ? each_bytes : least_bytes,
                               .body_bytes_max = options->body_bytes_max,
                               .waiting_bytes_max = share_bytes / 2};
    self->answer_bytes_max = self->budget_bytes / options->threads / ANSWERS_MIN;
}

uint32_t allowance_for_body(const struct allowance *self, const struct request *request)
{
    return request->route != NULL ? route_limit_body(request->route, self->body_bytes_max)
                                  : self->body_bytes_max;
}

static size_t count_held_bytes(const struct request *request)
{
    return sizeof *request + request->arena.used + request->decoded.used + request->body.length +
           request->answer.raw.capacity;
}

/* A read can be repeated. The outcome of a change, and a host's orders, must arrive. */
static size_t count_unsent_bytes(const struct allowance *self, const struct request *request)
{
    const struct answer *answer = &request->answer;
    const bool may_be_cut = answer->ready && answer->raw.capacity > BUDGET_LIGHT_BYTES_MAX &&
                            answer->stream == NULL && strcmp(request->http->method, "GET") == 0 &&
                            !request_is_host_poll(request);
    return may_be_cut ? amount_min(answer->raw.capacity, self->answer_bytes_max) : 0;
}

bool allowance_begin_wait(struct allowance *self, struct request *request)
{
    if (!request->stranger)
        return true;
    request->waiting_bytes = CONNECTION_BYTES + count_held_bytes(request) + 2 * request->http->headers.bytes +
                             BODY_COPIES * request->body.length;
    self->waiting_bytes += request->waiting_bytes;
    if (self->waiting_bytes <= self->waiting_bytes_max)
        return true;
    problem_answer(request, 503, "busy", "too many clients are waiting to be let in; try again");
    return false;
}

void allowance_update(struct allowance *self, struct request *request)
{
    request->http->is_proven = !request->stranger;
    if (request->waiting) /* the rest is another thread's */
        return;
    if (request->waiting_bytes > 0)
        self->waiting_bytes -= request->waiting_bytes;
    request->waiting_bytes = 0;
    if (request->stranger && request->answer.ready)
        request_drop_body(request);
    request->http->held_bytes = count_held_bytes(request);
    request->http->unsent_bytes = count_unsent_bytes(self, request);
}
