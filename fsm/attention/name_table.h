/* A table of fixed size, which lets one pass over hosts or readings sort them by artifact. */
#pragma once

#include <stdint.h>

#include "base/arena.h"

#define NAME_TABLE_MAX 500u
#define NAME_SLOTS     1024u

struct name_table {
    const char *names[NAME_SLOTS]; /* NULL: free */
    uint32_t count;
};
/** Copies a new name. @return its slot; NAME_SLOTS: the table is full */
uint32_t name_table_add(struct name_table *self, const char *name, struct arena *arena);
