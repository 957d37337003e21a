#include "agent/flags/flags_compare.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/evaluation/flag_file.h"
#include "base/evaluation/rule.h"

#define LIST_MAX        16u  /* as many as a node takes */
#define VALUE_BYTES_MAX 100u /* of a value that is shown */
#define KEYS_BYTES_MAX  400u /* of a switch's flags */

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

/* A flag with needs has its real definition in another member of the file. */
static json_t *find_definition(const json_t *file, const char *key)
{
    json_t *needy = json_object_get(json_object_get(file, FLAG_FILE_NEEDS), key);
    return needy != NULL ? needy : json_object_get(json_object_get(file, "flags"), key);
}

static const json_t *find_value(const json_t *flag)
{
    return json_object_get(json_object_get(flag, "variants"),
                           json_string_value(json_object_get(flag, "defaultVariant")));
}

static bool is_same(const json_t *one, const json_t *other)
{
    return one == other || json_equal(one, other);
}

static bool has_rules(const json_t *flag)
{
    return json_object_get(flag, "targeting") != NULL || json_object_get(flag, FLAG_FILE_NEEDS) != NULL;
}

static bool gives_same(const json_t *own, const json_t *theirs)
{
    if (own == NULL || theirs == NULL || has_rules(own) || has_rules(theirs))
        return is_same(own, theirs);
    return is_same(find_value(own), find_value(theirs)) &&
           is_same(json_object_get(own, "state"), json_object_get(theirs, "state"));
}

static bool is_disabled(const json_t *flag)
{
    const char *state = json_string_value(json_object_get(flag, "state"));
    return state != NULL && strcmp(state, "DISABLED") == 0;
}

/* A value is shown only if setting it would remove the difference. */
static void add_flag(struct comparison *self, const char *key, const json_t *own, const json_t *theirs)
{
    if (is_disabled(own)) {
        add_entry(self, self->flags, key, "disabled");
        return;
    }
    char *value = has_rules(own) || is_disabled(theirs)
                      ? NULL
                      : json_dumps(find_value(own), JSON_COMPACT | JSON_ENCODE_ANY);
    const bool is_shown = value != NULL && strlen(value) <= VALUE_BYTES_MAX;
    add_entry(self, self->flags, key, own == NULL ? "absent" : is_shown ? value : "other");
    free(value);
}

static void compare_flag(struct comparison *self, const json_t *own_file, const json_t *cluster,
                         const char *key)
{
    const json_t *own = json_object_get(json_object_get(own_file, "flags"), key);
    const char *own_switch = host_flag_switch(own),
               *their_switch = host_flag_switch(json_object_get(json_object_get(cluster, "flags"), key));
    if (own_switch != NULL && their_switch == NULL)
        add_killed(self, self->switches, own_switch, key);
    else if (own_switch == NULL && their_switch != NULL)
        add_killed(self, self->lacks, their_switch, key);
    else if (!host_flag_is_held(own) &&
             !gives_same(find_definition(own_file, key), find_definition(cluster, key)))
        add_flag(self, key, find_definition(own_file, key), find_definition(cluster, key));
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
    if (own != NULL && self.count == 0 &&
        !is_same(json_object_get(own, RULE_EVALUATORS), json_object_get(cluster, RULE_EVALUATORS)))
        add_entry(&self, self.flags, RULE_EVALUATORS, "other");
    json_object_update_new(memory,
                           json_pack("{s:o, s:o, s:o, s:I}", "flags", self.flags, "switches", self.switches,
                                     "lacks", self.lacks, "difference_count", self.count));
}
