#include "agent/flags/flags_compare.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/flag_file.h"
#include "base/evaluation/underlying.h"

#define LIST_MAX       16u  /* as many as a node takes */
#define KEYS_BYTES_MAX 400u /* of a switch's flags */

struct comparison {
    json_t *flags, *switches, *lacks;
    json_int_t count;
};

static void add_entry(struct comparison *self, json_t *list, const char *key, const char *text)
{
    self->count++;
    if (json_object_size(list) < LIST_MAX)
        json_object_set_new(list, key, json_string(text));
}

static void add_killed(struct comparison *self, json_t *list, const char *name, const char *key)
{
    const char *keys = json_string_value(json_object_get(list, name));
    if (keys == NULL)
        add_entry(self, list, name, key);
    else if (strlen(keys) + strlen(key) < KEYS_BYTES_MAX)
        json_object_set_new(list, name, json_sprintf("%s,%s", keys, key));
    else
        self->count++;
}

/* Lists the switches that cover `flag`, and not `other`. */
static void compare_switches(struct comparison *self, json_t *list, const char *key, const json_t *flag,
                             const json_t *other)
{
    json_t *names = underlying_list_switches(flag), *others = underlying_list_switches(other), *unused;
    const char *name;
    json_object_foreach(names, name, unused)
    {
        if (json_object_get(others, name) == NULL)
            add_killed(self, list, name, key);
    }
    json_decref(names);
    json_decref(others);
}

/* A value is shown only if setting it would remove the difference. */
static const char *describe_summary(const json_t *own, const json_t *theirs)
{
    const char *value = json_string_value(json_object_get(own, "value"));
    if (json_object_get(own, "disabled") != NULL)
        return "disabled";
    return value != NULL && json_object_get(theirs, "disabled") == NULL ? value : "other";
}

static bool has_other_safe_value(const json_t *own, const json_t *theirs)
{
    return host_flag_switch(own) != NULL && host_flag_switch(theirs) != NULL &&
           host_flag_value(own) != host_flag_value(theirs) &&
           !json_equal(host_flag_value(own), host_flag_value(theirs));
}

static void compare_flag(struct comparison *self, const json_t *own_file, const json_t *cluster,
                         const char *key)
{
    const json_t *own = json_object_get(json_object_get(own_file, "flags"), key),
                 *theirs = json_object_get(json_object_get(cluster, "flags"), key);
    json_t *own_summary = underlying_find(own_file, key), *their_summary = underlying_find(cluster, key);
    compare_switches(self, self->switches, key, own, theirs);
    compare_switches(self, self->lacks, key, theirs, own);
    if (own == NULL)
        add_entry(self, self->flags, key, "absent");
    else if (own_summary == NULL || (theirs != NULL && their_summary == NULL))
        add_entry(self, self->flags, key, "unknown");
    else if (!json_equal(own_summary, their_summary))
        add_entry(self, self->flags, key, describe_summary(own_summary, their_summary));
    else if (has_other_safe_value(own, theirs))
        add_entry(self, self->flags, key, "other");
    json_decref(own_summary);
    json_decref(their_summary);
}

void flags_compare(const json_t *own, const json_t *cluster, json_t *memory)
{
    struct comparison self = {json_object(), json_object(), json_object(), 0};
    const char *key;
    json_t *flag;
    json_object_foreach(json_object_get(own, "flags"), key, flag)
    {
        compare_flag(&self, own, cluster, key);
    }
    json_object_foreach(json_object_get(cluster, "flags"), key, flag)
    {
        if (own != NULL && json_object_get(json_object_get(own, "flags"), key) == NULL)
            compare_flag(&self, own, cluster, key);
    }
    json_object_update_new(memory,
                           json_pack("{s:o, s:o, s:o, s:I}", "flags", self.flags, "switches", self.switches,
                                     "lacks", self.lacks, "difference_count", self.count));
}
