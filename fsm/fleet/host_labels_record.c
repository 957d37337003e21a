/* The stored labels of a host. */
#include "fsm/fleet/host_labels.h"
#include "fsm/rollout/record/plan.h"

static const struct field record_fields[] = {
    ROW(host_labels, given, FIELD_MAP, .count_offset = offsetof(struct host_labels, given_count),
        .max = HOST_LABELS_GIVEN_MAX),
    ROW(host_labels, own, FIELD_MAP, .count_offset = offsetof(struct host_labels, own_count),
        .max = PLAN_LABELS_MAX),
    ROW(host_labels, is_from_setup, FIELD_BOOL, .level = LEVEL_8),
};
const struct schema host_labels_schema = SCHEMA("host labels", struct host_labels, record_fields);

struct store_key host_labels_key(const char *host_id)
{
    return store_key_named("labels/", host_id);
}

struct host_labels host_labels_read(struct reader reader, const char *host_id, struct arena *arena)
{
    const struct store_key key = host_labels_key(host_id);
    struct host_labels self;
    return reader_get_record(reader, &key, &host_labels_schema, arena, &self) ? self
                                                                              : (struct host_labels){0};
}
