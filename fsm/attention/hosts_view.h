/* Hosts as `fleet list` and `fleet describe` show them. */
#pragma once

#include "fsm/fleet/host.h"

enum error_code view_host(struct view *self, const char *host_id, struct json_t **out,
                          struct error *error) MUST_USE;
/** @param troubled_only  those that are silent, or on which something has failed, is sick or has changed files */
enum error_code view_hosts(struct view *self, const struct page *page, bool troubled_only,
                           struct json_t **out, struct error *error) MUST_USE;
/** A host_shape without the offers that are still pending. @return a new reference */
struct json_t *host_record_json(struct reader reader, const struct host *host, struct arena *arena);
