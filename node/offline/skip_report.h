/* Who had an entry skipped at this node, and why: in a file, until the cluster has it on record. */
#pragma once

#include <stdint.h>

#include "base/error.h"

struct service;
struct skip_report;

/** Before the node starts: one more entry. */
enum error_code skip_report_add(const char *data_dir, uint64_t index, const char *operator_name,
                                const char *reason, struct error *error) MUST_USE;

struct skip_report *skip_report_open(struct service *service);
/** To be called in each background pass. */
void skip_report_turn(struct skip_report *self);
void skip_report_close(struct skip_report *self);
