#include "fsm/attention/outage.h"

#include "fsm/attention/notice.h"
#include "fsm/commands.h"
#include "fsm/environment.h"

static const struct field outage_fields[] = {
    ROW(outage, artifact, FIELD_TEXT, .required = true, .max = SCOPED_NAME_BYTES_MAX),
    ROW(outage, hosts, FIELD_U64, .max = UINT32_MAX),
    ROW(outage, is_total, FIELD_BOOL),
    ROW(outage, plan_id, FIELD_NAME),
    ROW(outage, text, FIELD_TEXT, .max = NOTICE_TEXT_BYTES_MAX),
    ROW(outage, detail, FIELD_TEXT, .max = NOTICE_TEXT_BYTES_MAX),
    ROW(outage, remedy, FIELD_TEXT, .max = NOTICE_TEXT_BYTES_MAX),
    ROW(outage, host_id, FIELD_NAME),
    ROW(outage, host_bits, FIELD_U64, .level = LEVEL_8),
};
const struct schema outage_schema = SCHEMA("outage", struct outage, outage_fields);

struct store_key outage_key(const char *artifact)
{
    struct store_key key = store_key1('M', span_text("outage"));
    store_key_append(&key, span_text(artifact));
    return key;
}

bool outage_is_worse(const struct outage *before, const struct outage *now)
{
    return now->hosts > 0 && (now->hosts >= 2 * before->hosts || (now->is_total && !before->is_total));
}

static void record_outage(struct apply *apply, const struct outage *self, bool is_known)
{
    const bool lasts = self->hosts > 0;
    struct field_pair fields[] = {
        {"detail", self->detail}, {"host", self->host_id}, {"hosts", apply_number(apply, self->hosts)},
        {"remedy", self->remedy}, {"text", self->text},    {"worse", lasts && is_known ? "true" : NULL}};
    notice_record(apply, (struct audit_record){.event_name = lasts ? EVENT_OUTAGE_BEGAN : EVENT_OUTAGE_ENDED,
                                               .resource_type = "artifact",
                                               .resource = self->artifact,
                                               .fields = fields,
                                               .field_count = sizeof fields / sizeof fields[0]});
}

void outage_apply(struct apply *apply, const struct outage *now)
{
    const struct store_key key = outage_key(now->artifact);
    struct outage before = {0};
    const bool is_known = store_get_record(apply->store, &key, &outage_schema, apply->arena, &before);
    if (now->hosts > 0)
        store_put_record(apply->store, &key, &outage_schema, now);
    else if (is_known)
        store_delete(apply->store, &key);
    if (now->hosts > 0 ? outage_is_worse(&before, now) : is_known)
        record_outage(apply, now, is_known);
}
