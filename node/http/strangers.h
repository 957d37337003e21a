/* Hosts that this node has lately refused for their tokens, so that `status` can name those which a recovery has lost.
 * Any client can claim a name, so the table is small and only informs.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>

#include "fsm/attention/attention.h"

struct http_server;
struct strangers;
struct strangers *server_strangers(struct http_server *self); /* server.c */
struct strangers *strangers_new(void);
void strangers_free(struct strangers *self); /* NULL is fine */

void strangers_note(struct strangers *self, const char *host_id, uint64_t now_ms);
/** Adds those of which the cluster has no record at all. */
void strangers_list(struct strangers *self, struct view *view, uint64_t now_ms, struct arena *arena,
                    struct attention_cluster *out);
