/* Commands that bring back hosts that are down. The rows of sick hosts and `status ARTIFACT` offer the same ones. */
#pragma once

#include "fsm/attention/serving.h"

/** Zeros at first. Each command is for the first host that it fits; NULL: there is none. */
struct host_remedies {
    const char *pinned_host, *unpin;
    const char *stranded_host, *release;
    uint32_t looks; /* into the plans */
};

#define UNPIN_PURPOSE "let the pinned host follow the releases, though its version may change"

/** Is the host down, and kept on its version by a pin? */
bool host_remedies_need_unpin(const struct verdict *verdict);
void host_remedies_add(struct host_remedies *self, struct view *view, const struct host *host,
                       const struct verdict *verdict, struct arena *arena);
/** Appends up to two, each after its purpose and its cost. */
void host_remedies_list(const struct host_remedies *self, struct arena *arena, const char **out,
                        uint32_t *count);
