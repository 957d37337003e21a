/* Repairs that nodes have made of their own data. Each leaves an audit record, and the last one of each part is kept. */
#pragma once

#include "fsm/command_type.h"
#include "fsm/store.h"

enum repair_part { REPAIR_STATE, REPAIR_LOG, REPAIR_ARCHIVES, REPAIR_PART_COUNT };
extern const char *const repair_part_names[REPAIR_PART_COUNT];

struct repair_report { /* the body of node.repaired */
    uint64_t node_id;
    uint32_t part;
    const char *reason;
};

struct repair_record {
    uint64_t node_id;
    uint32_t part;
    uint64_t at_ms; /* by the wall clock */
    bool is_repeat; /* the one before was less than a week earlier */
};
extern const struct schema repair_record_schema;

struct store_key repair_key_prefix(void);
