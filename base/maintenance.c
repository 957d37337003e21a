#include "base/maintenance.h"

const char *const maintenance_order_names[MAINTENANCE_ORDER_COUNT] = {"none", "drain", "force", "undrain"};
const char *const drain_progress_names[DRAIN_PROGRESS_COUNT] = {"none", "finished", "under_way", "failing"};
