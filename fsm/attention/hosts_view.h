/* Hosts as `fleet list` and `fleet describe` show them, at the view's time. */
#pragma once

#include "fsm/attention/attention.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/host_list_view.h"

enum error_code view_host(struct view *self, const char *host_id, struct json_t **out,
                          struct error *error) MUST_USE;
/** @param filter  troubled hosts are those that are silent, or on which something has failed, is sick or has changed files */
enum error_code view_hosts(struct view *self, const struct page *page, const struct host_filter *filter,
                           struct json_t **out, struct error *error) MUST_USE;
/** A host_counts_shape. @param filter  without a text */
enum error_code view_host_counts(struct view *self, const struct host_filter *filter, struct json_t **out,
                                 struct error *error) MUST_USE;
/** A host_shape without the offers that are still pending. @return a new reference */
struct json_t *host_record_json(struct view *view, const struct host *host, struct attention_time *time,
                                struct arena *arena);
/** Is one of its artifacts sick, has it given up on one, or has it a twin? */
bool host_is_failing(struct view *view, const struct host *host, struct attention_time *time);
