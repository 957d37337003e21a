/* The permissions that commands and routes require. fsm/access/roles.c says which roles have each one. */
#pragma once

#define PERMISSION_NONE "" /* any client that has proven its name; the handler may check more */
#define PERMISSION_SYSTEM                                                                                    \
    "system" /* only nodes propose it; accepted even when the table of requests is full */

#define PERMISSION_READ              "read"
#define PERMISSION_READ_FLAGS        "flags:read"
#define PERMISSION_READ_AUDIT        "audit:read"
#define PERMISSION_READ_METRICS      "metrics:read"
#define PERMISSION_READ_PLANS        "rollout:read"
#define PERMISSION_WRITE_CLUSTER     "ha:write"
#define PERMISSION_WRITE_PLANS       "rollout:write"
#define PERMISSION_RECOVER_PLANS     "rollout:recover"
#define PERMISSION_APPROVE_STAGES    "rollout:approve"
#define PERMISSION_WRITE_POLICIES    "policy:write"
#define PERMISSION_OVERRIDE          "policy:override"
#define PERMISSION_REPORT            "rollout:report"
#define PERMISSION_ALERT_HOOK        "alerts:hook"
#define PERMISSION_WRITE_FLAGS       "flags:write"
#define PERMISSION_WRITE_SWITCHES    "killswitch:write"
#define PERMISSION_ACTIVATE_SWITCHES "killswitch:activate"
#define PERMISSION_RESET_SWITCHES    "killswitch:reset"
#define PERMISSION_PRUNE_AUDIT       "audit:prune"
#define PERMISSION_ROLES             "roles:write"
#define PERMISSION_WRITE_ALERTS      "alerts:write"
#define PERMISSION_APPROVE_RESETS    "killswitch:approve"
#define PERMISSION_INCIDENTS         "incident:write"
#define PERMISSION_INJECT_FAULTS     "ha:drill"
#define PERMISSION_DOWNLOAD_BACKUPS  "backup:download"
