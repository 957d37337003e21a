/* Tells libcurl where the host of a URL is (base/net/resolver.h), so that it never looks a name up itself. If it
 * did, the end of such a request would wait for the thread that looks, and the loop, a stop or a deadline
 * with it.
 *
 * Threads: the one that uses the handle. */
#pragma once

#include "base/error.h"

struct curl_slist;

/** @param easy  a CURL handle whose URL this is
 * @param kept  what the handle borrows from now on, or NULL; free it after the handle
 * @return what resolver_find() returns; ERROR_INVALID for what is no URL */
enum error_code locate(void *easy, const char *url, struct curl_slist **kept, struct error *error) MUST_USE;
/** A request to this URL got no answer: its host may have moved. */
void locate_doubt(const char *url);
