#include "node/flags/local_view.h"

#include <jansson.h>
#include <string.h>

#include "fsm/flags/flag.h"
#include "fsm/fleet/adoption.h"
#include "node/flags/local_switches.h"

#define SWITCHES_BYTES_MAX (LOCAL_ACTS_MAX * 1024u * 1024u) /* all of them, unpacked */

typedef void amend_fn(json_t *item, const struct switch_local *act, const struct kill_switch *named);

static void amend_flag(json_t *flag, const struct switch_local *act, const struct kill_switch *named)
{
    const char *key = json_string_value(json_object_get(flag, "key"));
    const char *disabled = flag_reason_names[FLAG_DISABLED];
    const bool is_own =
        named->built_in && strcmp(key, FLAG_DISABLE_NEW) == 0; /* it says that the switch is on */
    if (!is_own && !kill_switch_covers(named, key))
        return;
    json_t *safe = is_own ? json_true() : json_object_get(flag, "safe"),
           *others = json_object_get(flag, "environments");
    for (void *at = json_object_iter(others); at != NULL; at = json_object_iter_next(others, at))
        json_object_set(json_object_iter_value(at), "value", safe);
    if (strcmp(json_string_value(json_object_get(flag, "reason")), disabled) == 0)
        return;
    json_object_set(flag, "value", safe);
    json_object_set_new(flag, "reason", json_string(disabled));
    json_object_set_new(flag, "switch", json_string(act->name));
}

static void add_act(json_t *item, const struct switch_local *act, const struct kill_switch *named)
{
    if (strcmp(json_string_value(json_object_get(item, "name")), named->name) == 0 &&
        json_object_get(item, "local") == NULL)
        json_object_set_new(item, "local", schema_to_json(&switch_local_schema, act));
}

static void show_active(json_t *item, const struct switch_local *act, const struct kill_switch *named)
{
    add_act(item, act, named);
    const json_t *local = json_object_get(item, "local");
    if (local == NULL || json_is_true(json_object_get(item, "active")))
        return;
    json_object_set_new(item, "active", json_true());
    json_object_set(item, "activated_at", json_object_get(local, "at"));
    json_object_set(item, "activated_by", json_object_get(local, "actor"));
    json_object_set(item, "reason", json_object_get(local, "reason"));
}

static void amend_each(json_t *shown, amend_fn *amend, const struct switch_local *act,
                       const struct kill_switch *named)
{
    json_t *items = json_object_get(shown, "items");
    if (items == NULL)
        amend(shown, act, named);
    for (size_t i = 0; i < json_array_size(items); i++)
        amend(json_array_get(items, i), act, named);
}

static void amend_all(struct local_switches *local, struct view *view, json_t *shown, amend_fn *amend)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    if (local_switches_version(local) == 0)
        return;
    SCOPED_ARENA(arena, SWITCHES_BYTES_MAX);
    const uint32_t count = local_switches_holding(local, view_reader(view), &arena, acts);
    for (uint32_t i = 0; i < count; i++) {
        struct kill_switch named;
        if (kill_switch_read(view_reader(view), acts[i].name, &arena, &named))
            amend_each(shown, amend, &acts[i], &named);
    }
}

void local_view_flags(struct local_switches *local, struct view *view, struct json_t *shown)
{
    amend_all(local, view, shown, amend_flag);
}

static void hold_flags(void *shown, const struct kill_switch *one)
{
    amend_each(shown, amend_flag, &(struct switch_local){.name = one->name}, one);
}

void local_view_held_flags(struct view *view, struct json_t *shown)
{
    adoption_each_switch(view, hold_flags, shown);
}

void local_view_switches(struct local_switches *local, struct view *view, bool stale, struct json_t *shown)
{
    amend_all(local, view, shown, stale ? show_active : add_act);
}
