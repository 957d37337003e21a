/* The open questions of `autonomy logs`, and the answers that hosts have brought to this node.
 *
 * This is only a cache: the client repeats its question at all nodes, so a host may answer at another one than it heard it from.
 *
 * Threads: any. */
#pragma once

#include "base/log_question.h"

#define LOG_DESK_PLACES                                                                                      \
    (8u *                                                                                                    \
     LOG_HOSTS_MAX) /* one for each host of a question; the one that was asked for least recently gives way */
#define LOG_DESK_KEEP_MS 10000u /* after the client last asked */

struct http_server;
struct log_desk;

struct log_desk *log_desk_new(void);
void log_desk_free(struct log_desk *self);
struct log_desk *server_log_desk(struct http_server *self);
/** Opens the question, unless it is there. @return {version, output}, a new reference; NULL: the host has yet to answer */
struct json_t *log_desk_ask(struct log_desk *self, const char *host_id, const struct log_question *question,
                            uint64_t now_ms);
/** @return a question that the host has yet to answer, a new reference; NULL: none */
struct json_t *log_desk_find_question(struct log_desk *self, const char *host_id, uint64_t now_ms);
/** An answer that wasn't asked for is dropped. */
void log_desk_take_answer(struct log_desk *self, const char *host_id, const struct log_answer *answer,
                          uint64_t now_ms);
