/* The key of a policy, and reading its record. */
#include "fsm/rollout/policy/policy.h"

struct store_key policy_key(const char *name)
{
    return store_key_named("policy/", name);
}

static bool read_monitor(struct reader reader, struct arena *arena, struct policy *self)
{
    struct error error = {0};
    if (self->monitor.bytes == 0 ||
        monitor_settings_read(self->monitor, arena, &self->settings.monitor, &error) == ERROR_OK)
        return true;
    reader_damaged(reader, "a policy's monitor can't be read");
    return false;
}

bool policy_unpack(struct reader reader, struct span value, struct arena *arena, struct policy *out)
{
    return reader_unpack(reader, &policy_schema, value, arena, out) && read_monitor(reader, arena, out);
}

bool policy_read(struct reader reader, const char *name, struct arena *arena, struct policy *out)
{
    const struct store_key key = policy_key(name);
    return reader_get_record(reader, &key, &policy_schema, arena, out) && read_monitor(reader, arena, out);
}

const char *policy_say_labels(const struct field_pair *labels, size_t count, struct arena *arena)
{
    const char *text = "";
    for (size_t i = 0; i < count; i++)
        text = arena_printf(arena, "%s%s%s=%s", text, i > 0 ? "," : "", labels[i].key, labels[i].value);
    return text;
}
