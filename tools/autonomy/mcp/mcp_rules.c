/* Which command reads, which changes something, and which is no tool: a row for each row of commands.c, which
 * tests/unit/tools/test_mcp_tools.c checks. Whoever adds a command says here what it is. */
#include "tools/autonomy/mcp/mcp.h"

#define READS(command)                                                                                       \
    {                                                                                                        \
        .path = (command), .kind = MCP_READS                                                                 \
    }
#define CHANGES(command, shown_by)                                                                           \
    {                                                                                                        \
        .path = (command), .kind = MCP_CHANGES, .look = (shown_by)                                           \
    }
#define ADDS(command, shown_by)                                                                              \
    {                                                                                                        \
        .path = (command), .kind = MCP_CHANGES, .look = (shown_by), .adds_only = true                        \
    }
#define LEFT_OUT(command, reason)                                                                            \
    {                                                                                                        \
        .path = (command), .kind = MCP_LEFT_OUT, .why = (reason)                                             \
    }

const struct mcp_rule mcp_rules[] = {
    CHANGES("rollout plan create", NULL),
    CHANGES("rollout plan publish", "rollout plan describe"),
    READS("rollout plan list"),
    READS("rollout plan describe"),
    READS("rollout plan nodes"),
    CHANGES("rollout plan pause", "rollout plan describe"),
    CHANGES("rollout plan resume", "rollout plan describe"),
    CHANGES("rollout plan cancel", "rollout plan describe"),
    CHANGES("rollout plan delete", "rollout plan describe"),
    LEFT_OUT(
        "rollout undo",
        "what it takes back follows from what hosts run, and after a preview that may be another version"),
    READS("rollout stuck"),
    CHANGES("rollout gate approve", "rollout plan describe"),
    CHANGES("rollout halt", "rollout plan describe"),
    CHANGES("rollout recover", NULL),
    LEFT_OUT("rollback preview", "it is the first half of the pair that `rollback execute` makes"),
    CHANGES("rollback execute", "rollback preview"),
    READS("ha status"),
    READS("ha quorum status"),
    CHANGES("ha failover trigger", "ha status"),
    CHANGES("ha split-brain recover", "ha split-brain detect"),
    READS("ha split-brain detect"),
    CHANGES("ha drill", "ha status"),
    READS("ha members list"),
    READS("ha members add"),
    CHANGES("ha members promote", NULL),
    CHANGES("ha members demote", NULL),
    CHANGES("ha members replace", NULL),
    CHANGES("ha members remove", NULL),
    READS("ha level show"),
    CHANGES("ha level raise", NULL),
    ADDS("ha backup create", "ha backup list"),
    READS("ha backup list"),
    READS("ha backup verify"),
    LEFT_OUT("ha backup activate", "a person decides which cluster acts"),
    LEFT_OUT("ha backup restore", "a person follows the runbook for it, with a confirmation of its own"),
    READS("migrate plan"),
    ADDS("migrate rehearse", "migrate plan"),
    CHANGES("migrate apply", "migrate plan"),
    READS("fleet status"),
    READS("fleet list"),
    LEFT_OUT("fleet add", "it prints a token"),
    CHANGES("fleet adopt", "fleet status"),
    READS("fleet describe"),
    CHANGES("fleet remove", "fleet describe"),
    READS("relay status"),
    READS("flags list"),
    LEFT_OUT("flags watch", "it doesn't end"),
    READS("flags get"),
    CHANGES("flags set", "flags list"),
    CHANGES("flags define", "flags list"),
    LEFT_OUT("flags import", "it reads a file of this machine"),
    READS("flags export"),
    READS("flags evaluate"),
    CHANGES("flags unset", "flags get"),
    CHANGES("flags delete", "flags get"),
    READS("kill-switch list"),
    READS("kill-switch status"),
    CHANGES("kill-switch activate", "kill-switch list"),
    LEFT_OUT("kill-switch approve", "a person decides it"),
    LEFT_OUT("kill-switch reset", "a second person has to approve it, and a program can't answer for him"),
    CHANGES("kill-switch define", "kill-switch list"),
    CHANGES("kill-switch delete", "kill-switch list"),
    READS("monitor list"),
    READS("monitor describe"),
    CHANGES("monitor stop", "monitor describe"),
    CHANGES("monitor acknowledge", "monitor describe"),
    LEFT_OUT("monitor simulate", "it reads a file of this machine"),
    LEFT_OUT("alerts targets add", "it may take a secret, and decides who learns what happens"),
    READS("alerts targets list"),
    LEFT_OUT("alerts targets test", "a person looks whether the event has arrived"),
    CHANGES("alerts targets remove", "alerts targets list"),
    CHANGES("alerts rules add", "alerts rules list"),
    READS("alerts rules list"),
    READS("alerts rules test"),
    CHANGES("alerts rules remove", "alerts rules list"),
    CHANGES("rbac assign", "rbac list"),
    CHANGES("rbac unassign", "rbac list"),
    READS("rbac list"),
    READS("rbac whoami"),
    READS("rbac check"),
    LEFT_OUT("rbac break-glass", "a person takes a role in an emergency, and answers for it"),
    LEFT_OUT("rbac acknowledge", "a person says that he has looked at it"),
    LEFT_OUT("rbac renew-authority", "a person then puts a copy of a secret key in a safe place"),
    LEFT_OUT("rbac token issue", "it prints a token"),
    READS("rbac token list"),
    CHANGES("rbac token revoke", "rbac token list"),
    LEFT_OUT("login", "it is about the person who uses this program"),
    LEFT_OUT("logout", "it is about the person who uses this program"),
    READS("audit query"),
    LEFT_OUT("audit export", "it makes a file; audit_query has the same records"),
    LEFT_OUT("audit prune", "the records are exported first, to a file"),
    READS("audit verify"),
    LEFT_OUT("events", "it doesn't end"),
    LEFT_OUT("top", "it is a screen for people"),
    LEFT_OUT("mcp", "it is this server"),
    LEFT_OUT("support-bundle generate", "it writes a file on this machine"),
    LEFT_OUT("artifact build", "it writes a file on this machine"),
    LEFT_OUT("artifact sign", "it reads a secret key on this machine"),
    LEFT_OUT("artifact keygen", "it writes a secret key on this machine"),
    READS("version"),
    LEFT_OUT("config set", "it is about the person who uses this program"),
    LEFT_OUT("config get", "it is about the person who uses this program"),
    LEFT_OUT("completion", "it is for shells"),
};
const uint32_t mcp_rule_count = sizeof mcp_rules / sizeof mcp_rules[0];
