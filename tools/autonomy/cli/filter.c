#include "tools/autonomy/cli/filter.h"

#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "tools/autonomy/cli/output.h"

/* Not fuzzed. Input: texts of parsed answers, which go whole to time_parse() */

/* Changes have flags of the same names, and read whole lists. @return NULL: no such filter was typed */
static const char *typed_filter(const struct cli *cli, const char *name)
{
    const char *value = cli_typed(cli, name);
    return value != NULL && command_flag(cli->command, name, 0)->filters ? value : NULL;
}

bool filter_is_on(const struct cli *cli)
{
    return typed_filter(cli, "find") || typed_filter(cli, "artifact") || typed_filter(cli, "labels");
}

enum cli_exit filter_check(struct cli *cli)
{
    const char *labels = typed_filter(cli, "labels");
    for (char *rest = labels ? arena_printf(&cli->arena, "%s", labels) : NULL; rest != NULL;) {
        const char *pair = strsep(&rest, ","), *sign = pair + strcspn(pair, "=! ");
        if (sign == pair || *sign != '=' || sign[1] == '\0' || strchr("=~", sign[1]) != NULL)
            return cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,..., not \"%s\"", labels);
    }
    return CLI_DONE;
}

static bool row_contains(struct cli *cli, json_t *json, const char *wanted)
{
    const size_t key_bytes = strcspn(wanted, "=");
    const char *key, *text = json_string_value(json);
    json_t *value;
    uint64_t ms;
    if (text != NULL) /* every time contains most digits */
        return wanted[key_bytes] == '\0' && strcasestr(text, wanted) != NULL && time_parse(text, &ms) != 0;
    for (size_t i = 0; i < json_array_size(json); i++)
        if (row_contains(cli, json_array_get(json, i), wanted))
            return true;
    json_object_foreach(json, key, value)
    {
        const bool is_named =
            wanted[key_bytes] == '=' && strlen(key) == key_bytes && strncmp(key, wanted, key_bytes) == 0;
        if ((is_named && member_is(cli, json, key, wanted + key_bytes + 1)) ||
            row_contains(cli, value, wanted))
            return true;
    }
    return false;
}

static bool has_labels(const json_t *host, const char *pairs)
{
    for (const char *at = pairs; *at != '\0'; at += *at == ',') {
        const size_t key_bytes = strcspn(at, "="), value_bytes = strcspn(at, ",") - key_bytes - 1;
        const json_t *value = json_object_getn(json_object_get(host, "labels"), at, key_bytes);
        at += key_bytes + 1;
        if (json_string_length(value) != value_bytes ||
            memcmp(json_string_value(value), at, value_bytes) != 0)
            return false;
        at += value_bytes;
    }
    return true;
}

/* @param pattern  a name, or the beginning of one before * or an alert rule's {labels.NAME} */
static bool covers_artifact(const json_t *pattern, const char *artifact)
{
    const char *text = json_string_value(pattern);
    if (text == NULL)
        return false;
    const size_t length = strcspn(text, "*{");
    return strncmp(text, artifact, text[length] != '\0' ? length : length + 1) == 0;
}

static bool narrow_host(struct cli *cli, json_t *host, const char *artifact)
{
    json_t *all = json_object_get(host, "artifacts");
    bool has_it = false;
    for (size_t i = json_array_size(all); i-- > 0;) {
        if (covers_artifact(json_object_get(json_array_get(all, i), "name"), artifact))
            has_it = true;
        else if (!cli_on(cli, "troubled")) /* the trouble may be a neighbour's */
            json_array_remove(all, i);
    }
    return has_it;
}

static bool concerns_artifact(struct cli *cli, json_t *row, const char *artifact)
{
    const json_t *frozen = json_object_get(row, "artifacts"), *policy = json_object_get(row, "policy");
    if (json_object_get(row, "host_id") != NULL)
        return narrow_host(cli, row, artifact);
    if (policy != NULL)
        return covers_artifact(json_object_get(policy, "pattern"), artifact);
    if (!help_in_group(cli->command->path, "kill-switch"))
        return covers_artifact(json_object_get(row, "artifact"), artifact);
    for (size_t i = 0; i < json_array_size(frozen); i++)
        if (covers_artifact(json_array_get(frozen, i), artifact))
            return true;
    /* Any worker may read the flags of a switch, so one that is on is never hidden. */
    return member_is(cli, row, "active", "true") || json_object_get(row, "local") != NULL ||
           member_is(cli, row, "built_in", "true") || row_contains(cli, row, artifact);
}

bool filter_apply(struct cli *cli, json_t *row)
{
    const char *text = typed_filter(cli, "find"), *artifact = typed_filter(cli, "artifact"),
               *labels = typed_filter(cli, "labels");
    return (labels == NULL || has_labels(row, labels)) &&
           (artifact == NULL || concerns_artifact(cli, row, artifact)) &&
           (text == NULL || row_contains(cli, row, text));
}
