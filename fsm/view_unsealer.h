/* The state has secrets only as ciphertext. A node lends its views the function that opens them. */
#pragma once

#include "fsm/view.h"

struct unsealer {
    /** As sealing_open(). NULL: this node has no key */
    const char *(*open)(const void *context, struct span older_keys, const char *binding, struct span sealed,
                        struct arena *arena);
    const void *context;
};

void view_set_unsealer(struct view *self, struct unsealer unsealer);
struct unsealer view_unsealer(const struct view *self);
