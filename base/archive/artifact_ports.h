/* The rules for a manifest's `worker.ports`. Only artifact.c calls them. */
#pragma once

#include "base/archive/artifact.h"

/** Refuses what two copies of the worker can't share. Call it before the host's values are filled in. */
enum error_code artifact_ports_check(const struct artifact *self, struct error *error) MUST_USE;
/** Sets `port_numbers`, except those that wait for a value of the host. */
enum error_code artifact_ports_parse(struct artifact_worker *worker, struct error *error) MUST_USE;
