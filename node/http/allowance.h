/* How much memory requests may hold before they are whole and proven, and while a large answer waits for its reader.
 *
 * base/httpd keeps them within its budget by cutting the oldest. It can't cut one that waits for the node, so strangers' requests
 * wait only while they fit into a second, smaller sum.
 *
 * Threads: HTTP's, the one that has the request's connection. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct http_options;
struct request;

struct allowance {
    size_t budget_bytes;     /* of each listener */
    size_t answer_bytes_max; /* that one answer is charged, so that a few of any size always fit */
    uint32_t body_bytes_max;
    size_t waiting_bytes_max;
    _Atomic size_t waiting_bytes;
};

void allowance_init(struct allowance *self, const struct http_options *options);
/** The longest body that a request for this route may have. */
uint32_t allowance_for_body(const struct allowance *self, const struct request *request);
/** Call it before a request may begin to wait. @return false: too many strangers wait, and 503 was answered */
bool allowance_begin_wait(struct allowance *self, struct request *request);
/** Call it at the end of a handler. It tells base/httpd what the request holds, and notes the end of its wait. */
void allowance_update(struct allowance *self, struct request *request);
