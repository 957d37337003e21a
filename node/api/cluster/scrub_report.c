#include "node/api/cluster/scrub_report.h"

#include "node/requests/service.h"

static const char *const order_names[ORDER_COUNT] = {"none", "hold", "hash"};
static const char *const stage_names[SCRUB_STAGE_COUNT] = {"out",     "passed",  "waiting",
                                                           "holding", "hashing", "hashed"};

static const struct field fields[] = {
    ROW(scrub_report, cluster_id, FIELD_TEXT, .max = CLUSTER_ID_BYTES - 1),
    ROW(scrub_report, node_id, FIELD_BLOB, .required = true, .min = 8, .max = 8),
    ROW(scrub_report, generation, FIELD_U64),
    ROW(scrub_report, method, FIELD_U64, .help = "of hashing"),
    ROW(scrub_report, applied_index, FIELD_U64),
    ROW(scrub_report, order, FIELD_ENUM, .names = order_names, .names_count = ORDER_COUNT),
    ROW(scrub_report, stage, FIELD_ENUM, .names = stage_names, .names_count = SCRUB_STAGE_COUNT),
    ROW(scrub_report, round, FIELD_U64),
    ROW(scrub_report, index, FIELD_U64, .help = "at which the round compares"),
    ROW(scrub_report, term, FIELD_U64, .help = "of that entry"),
    ROW(scrub_report, hash, FIELD_BLOB, .max = DIGEST_BYTES, .omit_empty = true),
    ROW(scrub_report, is_copy, FIELD_BOOL, .omit_empty = true,
        .help = "its state was fetched, and isn't confirmed yet"),
    ROW(scrub_report, trouble, FIELD_ENUM, .names = state_trouble_names, .names_count = TROUBLE_COUNT),
    ROW(scrub_report, why, FIELD_TEXT, .max = ERROR_MESSAGE_BYTES, .omit_empty = true),
};
const struct schema scrub_report_schema = {.name = "scrub report",
                                           .bytes = sizeof(struct scrub_report),
                                           .fields = fields,
                                           .field_count = sizeof fields / sizeof fields[0],
                                           .open = true};

const char *const state_trouble_names[TROUBLE_COUNT] = {"none", "repairing", "differs", "disputed",
                                                        "beyond_repair"};
