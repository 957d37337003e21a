#include "base/maintenance.h"

const char *const maintenance_order_names[MAINTENANCE_ORDER_COUNT] = {"none", "drain", "force", "undrain"};
const char *const drain_progress_names[DRAIN_PROGRESS_COUNT] = {"none", "finished", "under_way", "failing"};

static const struct field order_fields[] = {
    ROW(stop_order, artifact, FIELD_NAME, .required = true),
    ROW(stop_order, order, FIELD_ENUM, .names = maintenance_order_names,
        .names_count = MAINTENANCE_ORDER_COUNT),
};
const struct schema stop_order_schema = SCHEMA("stop order", struct stop_order, order_fields);
