#include "fsm/drill/messages.h"

#include "fsm/drill/drill.h"

static const struct field request_fields[] = {
    ROW(drill_request, fault, FIELD_NAME,
        .help = "handover, slow-disk, isolate, freeze, unplug, block-api or crash; when absent, a handover, "
                "or with "
                "`all` each "
                "of them"),
    ROW(drill_request, node, FIELD_NAME, .help = "a voter, `leader` or `follower`; the leader when absent"),
    ROW(drill_request, zone, FIELD_NAME, .help = "all voters of this zone together"),
    ROW(drill_request, all, FIELD_BOOL, .help = "each voter and each zone in turn"),
    ROW(drill_request, for_ms, FIELD_U64,
        .help = "how long a fault lasts, 1,000 to 300,000; 10,000 when absent"),
    ROW(drill_request, bounds, FIELD_STRUCT, .schema = &drill_bounds_schema),
    ROW(drill_request, dry_run, FIELD_BOOL),
    ROW(drill_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
const struct schema drill_request_schema = SCHEMA("drill request", struct drill_request, request_fields);

static const struct field roll_fields[] = {
    ROW(roll_answer, process, FIELD_NAME, .required = true),
    ROW(roll_answer, index, FIELD_U64),
    ROW(roll_answer, step, FIELD_U64),
    ROW(roll_answer, allows_faults, FIELD_BOOL),
    ROW(roll_answer, is_supervised, FIELD_BOOL),
    ROW(roll_answer, is_fault_over, FIELD_BOOL),
    ROW(roll_answer, sees_all, FIELD_BOOL),
    ROW(roll_answer, trouble, FIELD_TEXT, .max = ERROR_MESSAGE_BYTES - 1),
    ROW(roll_answer, stop, FIELD_TEXT, .max = ERROR_MESSAGE_BYTES - 1),
    ROW(roll_answer, is_fault_ahead, FIELD_BOOL),
};
const struct schema roll_answer_schema = {.name = "roll call",
                                          .bytes = sizeof(struct roll_answer),
                                          .fields = roll_fields,
                                          .field_count = sizeof roll_fields / sizeof roll_fields[0],
                                          .open = true /* a later release may say more */};
