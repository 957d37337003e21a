/* Reads the samples in a host's report: what its workers count. Threads: any. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/health/monitor_reading.h"

/** @return false: there is none, or it is from an agent of another build and can't be read */
bool sample_read(const char *host_id, const struct host_told *told, struct arena *arena,
                 struct monitor_reading *out);
/** The sample of files or a staged flag change, so far without a reader. */
struct monitor_reading sample_begin_sum(const struct host_told *files);
/** Adds a reader's sample to it. */
void sample_add_reader(struct monitor_reading *sum, const struct monitor_reading *reader,
                       struct arena *arena);
