/* The bytes of an answer by HTTP/2.
 *
 * Threads: the connection's. */
#pragma once

#include <sys/types.h>

#include "base/httpd/httpd.h"

#define HTTP2_NUMBER_BYTES 21u

/** Returns the size of the answer's parts and its file together. */
uint64_t http2_answer_count_bytes(const struct httpd_answer *answer);
/** Takes the next bytes of the body out of `rest`. @return how many; -1: the file can't be read, or is too short */
ssize_t http2_answer_copy(struct httpd_answer *rest, uint8_t *out, size_t room);
/** @return the digits, somewhere in `room` */
const char *http2_answer_format_number(uint64_t number, char room[HTTP2_NUMBER_BYTES]);
