/* Hosts as `fleet list` and `fleet describe` show them, at the view's time. */
#pragma once

#include "fsm/attention/attention.h"
#include "fsm/fleet/host.h"

enum error_code view_host(struct view *self, const char *host_id, struct json_t **out,
                          struct error *error) MUST_USE;
/** @param troubled_only  those that are silent, or on which something has failed, is sick or has changed files */
enum error_code view_hosts(struct view *self, const struct page *page, bool troubled_only,
                           struct json_t **out, struct error *error) MUST_USE;
/** A host_shape without the offers that are still pending. @return a new reference */
struct json_t *host_record_json(struct view *view, const struct host *host, struct attention_time *time,
                                struct arena *arena);
/** Is one of its artifacts sick, has it given up on one, or has it a twin? */
bool host_is_failing(struct view *view, const struct host *host, struct attention_time *time);
