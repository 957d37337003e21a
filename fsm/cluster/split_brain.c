#include "fsm/cluster/split_brain.h"

#include <string.h>

#include "fsm/commands.h"
#include "fsm/view.h"

#define KEY_BYTES_MAX 512u

static const struct field finding_fields[] = {
    {.name = "key",
     .type = FIELD_TEXT,
     .offset = offsetof(struct split_brain_finding, key),
     .required = true,
     .max = KEY_BYTES_MAX},
    {.name = "detail",
     .type = FIELD_TEXT,
     .offset = offsetof(struct split_brain_finding, detail),
     .max = REASON_BYTES_MAX},
};
static const struct schema finding_schema =
    SCHEMA("split brain finding", struct split_brain_finding, finding_fields);

#define REPORT(member) .offset = offsetof(struct split_brain_report, member)
static const struct field report_fields[] = {
    {.name = "risk", .type = FIELD_NAME, .required = true, REPORT(risk)},
    {.name = "node", .type = FIELD_TEXT, .max = NAME_BYTES_MAX, REPORT(node), .help = "who looked"},
    {.name = "findings",
     .type = FIELD_LIST,
     .schema = &finding_schema,
     .max = SPLIT_BRAIN_FINDINGS_MAX,
     .count_offset = offsetof(struct split_brain_report, finding_count),
     REPORT(findings),
     .help = "none: all is well again"},
    {.name = "reason", .type = FIELD_TEXT, .max = REASON_BYTES_MAX, REPORT(reason)},
};
const struct schema split_brain_report_schema =
    SCHEMA("split_brain.detected", struct split_brain_report, report_fields);

bool split_brain_same(const struct split_brain_report *one, const struct split_brain_report *other)
{
    bool same = one->finding_count == other->finding_count;
    for (size_t i = 0; i < one->finding_count && same; i++)
        same = strcmp(one->findings[i].key, other->findings[i].key) == 0;
    return same;
}

static void record_report(struct apply *apply, const struct split_brain_report *body)
{
    static const char *const names[SPLIT_BRAIN_FINDINGS_MAX] = {
        "evidence_01", "evidence_02", "evidence_03", "evidence_04", "evidence_05", "evidence_06",
        "evidence_07", "evidence_08", "evidence_09", "evidence_10", "evidence_11", "evidence_12",
        "evidence_13", "evidence_14", "evidence_15", "evidence_16"};
    struct field_pair fields[SPLIT_BRAIN_FINDINGS_MAX + 2] = {{"detected_by", body->node ? body->node : ""}};
    size_t count = 1;
    for (size_t i = 0; i < body->finding_count; i++)
        fields[count++] =
            (struct field_pair){names[i], body->findings[i].detail ? body->findings[i].detail : ""};
    fields[count++] = (struct field_pair){"risk", body->risk};
    const bool cleared = body->finding_count == 0;
    apply_record(apply,
                 &(struct audit_record){
                     .category = AUDIT_HA,
                     .event_name = cleared ? EVENT_HA_SPLIT_BRAIN_CLEARED : EVENT_HA_SPLIT_BRAIN_DETECTED,
                     .action = cleared ? "clear" : "detect",
                     .reason = body->reason,
                     .resource_type = "cluster",
                     .resource = "cluster",
                     .fields = fields,
                     .field_count = count,
                 });
}

static void split_brain_apply(struct apply *apply, const void *data)
{
    const struct split_brain_report *body = data;
    const struct store_key key = store_key1('m', span_text("split_brain"));
    struct split_brain_report last = {0};
    (void)store_get_record(apply->store, &key, &split_brain_report_schema, apply->arena, &last);
    const bool changed = !split_brain_same(&last, body);
    if (changed) {
        store_put_record(apply->store, &key, &split_brain_report_schema, body);
        record_report(apply, body);
    }
    value_map(apply_answer(apply), 1);
    value_bool(&apply->body, "changed", changed);
}

const struct command_type split_brain_detected_command = {
    .number = 90,
    .name = "split_brain.detected",
    .schema = &split_brain_report_schema,
    .handler = split_brain_apply,
    .permission = PERMISSION_WRITE_CLUSTER,
    .safety = COMMAND_IDEMPOTENT,
    .urgent = true,
};

enum error_code view_split_brain(struct view *self, struct arena *arena, struct split_brain_report *out,
                                 struct error *error)
{
    const struct store_key key = store_key1('m', span_text("split_brain"));
    struct split_brain_report last = {0};
    (void)view_get_record(self, &key, &split_brain_report_schema, arena, &last);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = last;
    return code;
}
