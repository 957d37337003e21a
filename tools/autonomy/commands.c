#include "tools/autonomy/commands.h"

#include <stddef.h>

#define LIST_ADDRESS(name) name,
static const struct command *const *const lists[] = {ROW_LISTS(LIST_ADDRESS)};

const struct command *command_row(uint32_t position)
{
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (const struct command *const *row = lists[i]; *row != NULL; row++)
            if (position-- == 0)
                return *row;
    return NULL;
}

const struct command_group command_groups[] = {
    {"rollout", "Plans: start, approve, halt and roll back"},
    {"fleet", "Hosts with an agent, and what they run"},
    {"relay", "Files that hosts send elsewhere"},
    {"rollback", "Preview and execute rollbacks of any kind"},
    {"ha", "Leadership, quorum, members and backups"},
    {"cluster", "The name, colour and URL by which people know it"},
    {"migrate", "Bring stored data to a new release's schema"},
    {"flags", "Settings that programs read while they run"},
    {"kill-switch", "Set flags to their safe values in an emergency"},
    {"monitor", "Health monitors that roll back automatically"},
    {"incident", "Notes, timeline, and what is still missing"},
    {"alerts", "Who is told what, and what Alertmanager may halt"},
    {"rbac", "Who may do what, and how they prove who they are"},
    {"audit", "The trail of every change: query, export, verify"},
    {"wait", "Wait until a plan or the cluster has finished"},
    {"artifact", "What hosts run: archives, and keys to sign them"},
    {"config", "Your own settings for this program"},
    {NULL, NULL},
};
