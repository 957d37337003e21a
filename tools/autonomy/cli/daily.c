#include "tools/autonomy/cli/daily.h"

#include <string.h>

/* A group's help takes its example from its first row. */
const struct daily daily_commands[] = {
    {"status", DAILY_FIRST_AID, NULL},
    {"top", DAILY_FIRST_AID, NULL},
    {"logs", DAILY_FIRST_AID, NULL},
    {"artifact build", DAILY_START, NULL},
    {"release", DAILY_START, "reason labels canary prove wait dry-run"},
    {"rollout status", DAILY_START, NULL},
    {"rollout list", DAILY_GROUP, NULL},
    {"rollout history", DAILY_START, "limit output"},
    {"rollout undo", DAILY_FIRST_AID, "to labels dry-run wait yes"},
    {"rollout pause", DAILY_GROUP, NULL},
    {"rollout resume", DAILY_GROUP, NULL},
    {"rollout approve", DAILY_GROUP, NULL},
    {"rollout retry", DAILY_GROUP, NULL},
    {"fleet list", DAILY_START, NULL},
    {"fleet describe", DAILY_GROUP, NULL},
    {"fleet restart", DAILY_START, "labels dry-run wait yes"},
    {"fleet drain", DAILY_START, "wait dry-run"},
    {"fleet undrain", DAILY_GROUP, NULL},
    {"fleet add", DAILY_GROUP, "labels"},
    {"fleet upgrade", DAILY_GROUP, "reason labels canary prove dry-run"},
    {"settings set", DAILY_START, "labels secret unset from-file prove dry-run"},
    {"settings undo", DAILY_GROUP, "labels dry-run yes"},
    {"settings apply", DAILY_GROUP, "labels dry-run yes"},
    {"settings show", DAILY_GROUP, NULL},
    {"settings history", DAILY_GROUP, NULL},
    {"flags release", DAILY_GROUP, "file prove wait dry-run"},
    {"flags list", DAILY_START, NULL},
    {"flags undo", DAILY_GROUP, "dry-run"},
    {"kill-switch list", DAILY_GROUP, NULL},
    {"kill-switch activate", DAILY_FIRST_AID, NULL},
    {"kill-switch reset", DAILY_GROUP, ""},
    {"audit query", DAILY_GROUP, "start-time actor resource limit output"},
    {"login", DAILY_START, "sso device"},

    /* for those who run the cluster */
    {"cluster status", DAILY_GROUP, NULL},
    {"cluster failover", DAILY_GROUP, NULL},
    {"cluster drill", DAILY_GROUP, "reason all dry-run stop list"},
    {"backup create", DAILY_GROUP, NULL},
    {"backup list", DAILY_GROUP, NULL},
    {"incident open", DAILY_GROUP, NULL},
    {"incident note", DAILY_GROUP, NULL},
    {"incident close", DAILY_GROUP, NULL},
    {"alerts targets add", DAILY_GROUP, NULL},
    {"alerts targets list", DAILY_GROUP, NULL},
    {"access assign", DAILY_GROUP, NULL},
    {"access list", DAILY_GROUP, NULL},
    {"access token issue", DAILY_GROUP, NULL},
    {0},
};

const struct daily *daily_find(const struct command *command)
{
    for (const struct daily *row = daily_commands; row->name != NULL; row++)
        if (strcmp(row->name, command_name(command)) == 0)
            return row;
    return NULL;
}

bool daily_has_flag(const struct command *command, const struct flag *flag)
{
    const struct daily *row = daily_find(command);
    if (flag->required)
        return true;
    if (row != NULL && row->flags != NULL)
        return args_list_has(row->flags, ' ', flag->name);
    if (strcmp(flag->name, "timeout") == 0) /* a wait has one of its own */
        return help_in_group(command->path, "wait");
    return !args_list_has("orchestrator-url operator consistency request-id preview-token", ' ', flag->name);
}
