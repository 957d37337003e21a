/* Bounds the memory that one loop spends on unfinished requests, on large answers that are unread, and on clients that haven't proven who they are.
 *
 * Heavy and light holders are each sure of half of it. When it is used up, the oldest of those that have more gives way. So a few large
 * requests can't push out a small one, and many idle strangers can't push out an upload.
 *
 * Threads: the loop's. */
#pragma once

#include <stddef.h>

#include "base/link.h"

#define BUDGET_LIGHT_BYTES_MAX ((size_t)128 * 1024)

/** A member of what holds the bytes. Its link must be initialised. */
struct holding {
    struct link link; /* first */
    size_t bytes;
};

struct budget_half {
    struct link holdings; /* the oldest is first */
    size_t bytes;
};

struct budget {
    struct budget_half light, heavy;
    size_t half_bytes_max;
};

void budget_init(struct budget *self, size_t bytes_max);
/** Replaces the holding's earlier charge. @param bytes  0: it leaves the budget */
void budget_charge(struct budget *self, struct holding *holding, size_t bytes);
/** @return the holding that has to give way; NULL: all fit */
struct holding *budget_find_excess(const struct budget *self);
