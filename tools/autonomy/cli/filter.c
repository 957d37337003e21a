#include "tools/autonomy/cli/filter.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_find.h"
#include "tools/autonomy/cli/output.h"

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
    return host_filter_labels_valid(labels)
               ? CLI_DONE
               : cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,..., not \"%s\"", labels);
}

struct host_filter filter_of_hosts(const struct cli *cli)
{
    return (struct host_filter){.artifact = typed_filter(cli, "artifact"),
                                .labels = typed_filter(cli, "labels"),
                                .text = typed_filter(cli, "find"),
                                .troubled_only = cli_on(cli, "troubled")};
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

static bool concerns_artifact(struct cli *cli, json_t *row, const char *artifact)
{
    const json_t *frozen = json_object_get(row, "artifacts"), *policy = json_object_get(row, "policy");
    if (policy != NULL)
        return covers_artifact(json_object_get(policy, "pattern"), artifact);
    if (!help_in_group(cli->command->path, "kill-switch"))
        return covers_artifact(json_object_get(row, "artifact"), artifact);
    for (size_t i = 0; i < json_array_size(frozen); i++)
        if (covers_artifact(json_array_get(frozen, i), artifact))
            return true;
    /* Any worker may read the flags of a switch, so one that is on is never hidden. */
    return member_is(cli, row, "active", "true") || json_object_get(row, "local") != NULL ||
           member_is(cli, row, "built_in", "true") || json_contains(row, artifact, &cli->arena);
}

bool filter_apply(struct cli *cli, json_t *row)
{
    const struct host_filter filter = filter_of_hosts(cli);
    if (json_object_get(row, "host_id") != NULL)
        return host_filter_apply(&filter, row, &cli->arena);
    return (filter.artifact == NULL || concerns_artifact(cli, row, filter.artifact)) &&
           (filter.text == NULL || json_contains(row, filter.text, &cli->arena));
}
