#include "tools/autonomy/cli/command_flags.h"

#include <stddef.h>

/* --- shared sets --- */

#define OUTPUT_ROW(fallback_value)                                                                           \
    {                                                                                                        \
        .name = "output", .type = FLAG_CHOICE, .value = "FORMAT", .choices = "text|json",                    \
        .fallback = (fallback_value), .help = "how to print the result"                                      \
    }

const struct flag with_output_text[] = {OUTPUT_ROW("text"), {0}};
const struct flag with_output_json[] = {OUTPUT_ROW("json"), {0}};

#define URL_ROW                                                                                              \
    {                                                                                                        \
        .name = "orchestrator-url", .type = FLAG_WORD, .value = "URL", .env = "AUTONOMY_ORCHESTRATOR_URL",   \
        .help = "the node to ask, or several separated by commas"                                            \
    }
#define OPERATOR_ROW                                                                                         \
    {                                                                                                        \
        .name = "operator", .type = FLAG_WORD, .value = "ID", .env = "AUTONOMY_OPERATOR",                    \
        .help = "who you are, for the record"                                                                \
    }
#define TIMEOUT_ROW(how_long)                                                                                \
    {                                                                                                        \
        .name = "timeout", .type = FLAG_DURATION, .value = "DURATION", .env = "AUTONOMY_TIMEOUT",            \
        .fallback = (how_long), .help = "how long to try: 500ms, 5s, 1m"                                     \
    }

#define CONSISTENCY_ROW                                                                                      \
    {                                                                                                        \
        .name = "consistency", .type = FLAG_CHOICE, .loose = true, .value = "MODE",                          \
        .choices = "linearizable|stale",                                                                     \
        .help = "stale: read what the answering node has, even without a quorum"                             \
    }

const struct flag with_server_read[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), CONSISTENCY_ROW, {0}};
const struct flag with_server_read_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), CONSISTENCY_ROW, {0}};
const struct flag with_server_look[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), {0}};
const struct flag with_server_look_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), {0}};
/* AUTONOMY_TIMEOUT is meant for one request, so it doesn't limit a wait. */
const struct flag with_server_wait[] = {URL_ROW,
                                        OPERATOR_ROW,
                                        {.name = "timeout",
                                         .type = FLAG_DURATION,
                                         .value = "DURATION",
                                         .fallback = "10m",
                                         .help = "how long to wait: 30s, 5m, 2h"},
                                        {0}};
const struct flag with_mcp[] = {URL_ROW,
                                OPERATOR_ROW,
                                {.name = "timeout",
                                 .type = FLAG_DURATION,
                                 .value = "DURATION",
                                 .env = "AUTONOMY_TIMEOUT",
                                 .help = "how long each command tries; without it, each has its own default"},
                                {0}};
#define REQUEST_ROW                                                                                          \
    {                                                                                                        \
        .name = "request-id", .type = FLAG_WORD, .value = "ID",                                              \
        .help = "repeat an earlier request: it takes effect only once"                                       \
    }
/* What makes something new each time: under the same id it would be another request. */
const struct flag with_server_once[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("10s"), {0}};
/* What takes as long as its disk needs, and is asked for again meanwhile. */
const struct flag with_server_whole[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("10m"), REQUEST_ROW, {0}};
const struct flag with_server_write[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("2s"), REQUEST_ROW, {0}};
const struct flag with_server_write_long[] = {URL_ROW, OPERATOR_ROW, TIMEOUT_ROW("30s"), REQUEST_ROW, {0}};

const struct flag with_watched[] = {{.name = "watch",
                                     .type = FLAG_DURATION,
                                     .optional = true,
                                     .value = "[DURATION]",
                                     .fallback = "2s",
                                     .help = "refresh on every change, and at least every DURATION; in a "
                                             "pipe with --output json, print one line for each change"},
                                    {0}};

const struct flag with_confirmed[] = {
    {.name = "yes",
     .type = FLAG_SWITCH,
     .help = "don't ask for confirmation; AUTONOMY_ASSUME_YES=1 does the same"},
    {0}};

#define PLAN_ROW                                                                                             \
    {                                                                                                        \
        .name = "plan-id", .type = FLAG_WORD, .required = true, .names = NAMES_PLANS, .value = "PLAN",       \
        .help = "which plan"                                                                                 \
    }
#define REASON_ROW(must)                                                                                     \
    {                                                                                                        \
        .name = "reason", .type = FLAG_SENTENCE, .required = (must), .loose = !(must), .value = "REASON",    \
        .help = "why, for the record"                                                                        \
    }

/* Of what a dry run only looks at. */
#define REASON_OF_CHANGE_ROW                                                                                 \
    {                                                                                                        \
        .name = "reason", .type = FLAG_SENTENCE, .required = true, .unless = "dry-run", .value = "REASON",   \
        .help = "why, for the record"                                                                        \
    }

#define PACE_ROW                                                                                             \
    {                                                                                                        \
        .name = "pace", .type = FLAG_CHOICE, .value = "PACE", .choices = "immediate|staged",                 \
        .help = "for a rollback: all hosts at once, or stage by stage"                                       \
    }
#define WAVE_ROW                                                                                             \
    {                                                                                                        \
        .name = "wave-timeout", .type = FLAG_DURATION, .value = "DURATION",                                  \
        .help = "for a rollback: stop waiting for silent hosts after this time; 5m when absent"              \
    }
#define DRY_RUN_ROW                                                                                          \
    {                                                                                                        \
        .name = "dry-run", .type = FLAG_SWITCH, .help = "show what would happen, and change nothing"         \
    }

const struct flag with_plan_reason[] = {PLAN_ROW, REASON_ROW(false), {0}};
const struct flag with_plan_only[] = {PLAN_ROW, {0}};

/* --- rollout --- */

#define PRESET_ROW(flag_name, what)                                                                          \
    {                                                                                                        \
        .name = (flag_name), .type = FLAG_CHOICE, .value = "PRESET",                                         \
        .choices = "default|production|staging|development", .help = (what)                                  \
    }

const struct flag with_plan_create[] = {
    {.name = "file",
     .type = FLAG_PATH,
     .letter = 'f',
     .value = "FILE",
     .help = "the plan as YAML or JSON; - reads standard input"},
    {.name = "plan-id", .type = FLAG_WORD, .value = "PLAN", .help = "the plan's name; generated when absent"},
    {.name = "artifact", .type = FLAG_WORD, .value = "NAME", .help = "what is rolled out"},
    {.name = "artifact-version", .type = FLAG_WORD, .value = "VERSION", .help = "the version to roll out"},
    {.name = "artifact-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "the archive, as autonomy artifact build wrote it: gives the digest, the signature in FILE.sig, "
             "and a file:// URL if the plan has none"},
    {.name = "artifact-url", .type = FLAG_WORD, .value = "URL", .help = "where hosts download it"},
    {.name = "artifact-sha256",
     .type = FLAG_WORD,
     .value = "HEX",
     .help = "its SHA-256 digest, 64 hex digits"},
    {.name = "artifact-signature",
     .type = FLAG_WORD,
     .value = "BASE64",
     .help = "as autonomy artifact build prints it; hosts with trusted keys need it"},
    {.name = "previous-version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "the version that a rollback returns to"},
    {.name = "stage",
     .type = FLAG_WORD,
     .repeat = true,
     .value = "ID:TARGET[:GATE]...",
     .help =
         "one stage, in order. TARGET is 5%, label=KEY=VALUE, both (5%,label=KEY=VALUE) or hosts=A,B (also "
         "nodes=A,B). GATE "
         "is "
         "soak=10m, success=95%, "
         "manual or health, followed by min=3 (hosts that must have answered), healthy=30s (how long a host "
         "must run the version before it counts), deadline=10m (silent hosts count as failed), late=halt or "
         "late=rollback (if the gates fail then) or parallel=5 (hosts with an agent that change at the same "
         "time)"},
    PRESET_ROW("monitor", "watch each stage with a health monitor, and roll back if it says so"),
    {.name = "start-at",
     .type = FLAG_TIME,
     .side = TIME_AHEAD,
     .value = "TIME",
     .help = "don't start the published plan before this time"},
    {.name = "publish", .type = FLAG_SWITCH, .help = "publish the plan at once"},
    {.name = "dry-run",
     .type = FLAG_SWITCH,
     .help = "check the plan, show which hosts each stage would cover, and change nothing"},
    REASON_ROW(false),
    {0}};
const struct flag with_plan_list[] = {
    {.name = "phase",
     .type = FLAG_CHOICE,
     .value = "PHASE",
     .choices = "draft|published|active|paused|completed|cancelled|rolled_back",
     .help = "only plans in this phase"},
    {.name = "limit", .type = FLAG_NUMBER, .value = "N", .fallback = "0", .help = "show at most N (0 = all)"},
    {0}};
const struct flag with_plan_nodes[] = {
    PLAN_ROW,
    {.name = "state",
     .type = FLAG_CHOICE,
     .value = "STATE",
     .choices = "pending|offered|activated|failed|revert_offered|reverted|revert_failed|superseded",
     .help = "only hosts in this state"},
    {.name = "limit", .type = FLAG_NUMBER, .value = "N", .fallback = "0", .help = "show at most N (0 = all)"},
    {0}};
const struct flag with_undo[] = {
    REASON_OF_CHANGE_ROW,
    {.name = "version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "the version to roll back; when absent, the one that most hosts run"},
    PACE_ROW,
    WAVE_ROW,
    DRY_RUN_ROW,
    {0}};
const struct flag with_stuck[] = {{.name = "threshold",
                                   .type = FLAG_DURATION,
                                   .value = "DURATION",
                                   .fallback = "1h",
                                   .help = "how long a plan must have made no progress"},
                                  {0}};
const struct flag with_gate_approve[] = {PLAN_ROW,
                                         {.name = "stage-id",
                                          .type = FLAG_WORD,
                                          .required = true,
                                          .names = NAMES_STAGES,
                                          .value = "STAGE",
                                          .help = "which stage"},
                                         REASON_ROW(true),
                                         {0}};
const struct flag with_halt[] = {PLAN_ROW,
                                 {.name = "stage-id",
                                  .type = FLAG_WORD,
                                  .names = NAMES_STAGES,
                                  .value = "STAGE",
                                  .help = "which stage; the current one when absent"},
                                 REASON_ROW(true),
                                 {0}};
const struct flag with_recover[] = {PLAN_ROW,
                                    {.name = "strategy",
                                     .type = FLAG_CHOICE,
                                     .required = true,
                                     .value = "STRATEGY",
                                     .choices = "retry|rollback|skip_failed",
                                     .help =
                                         "retry: offer the version again and check the gates; rollback: "
                                         "end the plan and revert its hosts; skip_failed: continue with the "
                                         "next stage"},
                                    REASON_OF_CHANGE_ROW,
                                    PACE_ROW,
                                    {.name = "policy",
                                     .type = FLAG_CHOICE,
                                     .value = "POLICY",
                                     .choices = "revert|keep",
                                     .help = "for a rollback: whether hosts revert or keep the new version"},
                                    WAVE_ROW,
                                    DRY_RUN_ROW,
                                    {0}};

/* --- rollback --- */

#define TARGET_ROW                                                                                           \
    {                                                                                                        \
        .name = "target", .type = FLAG_CHOICE, .required = true, .value = "TARGET",                          \
        .choices = "rollout_plan|rollout_stage|ha_leader_resign|relay_deadletter",                           \
        .help = "what to roll back"                                                                          \
    }
#define STRATEGY_ROW                                                                                         \
    {                                                                                                        \
        .name = "strategy", .type = FLAG_WORD, .names = NAMES_STRATEGIES, .value = "STRATEGY",               \
        .help = "how to do it; the preview lists the valid strategies"                                       \
    }
const struct flag with_rollback_preview[] = {
    TARGET_ROW,
    {.name = "resource",
     .type = FLAG_WORD,
     .as_word = true,
     .names = NAMES_RESOURCES,
     .value = "R",
     .help = "PLAN or PLAN/STAGE: ask the server what would happen to it now"},
    STRATEGY_ROW,
    {0}};
const struct flag with_rollback_execute[] = {
    TARGET_ROW,
    {.name = "resource",
     .type = FLAG_WORD,
     .as_word = true,
     .names = NAMES_RESOURCES,
     .value = "R",
     .help = "PLAN, PLAN/STAGE, current for ha_leader_resign, or HOST/SEGMENT/PEER"},
    STRATEGY_ROW,
    REASON_OF_CHANGE_ROW,
    {.name = "preview-token",
     .type = FLAG_WORD,
     .value = "TOKEN",
     .help = "refuse if anything has changed since that preview"},
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would happen, and change nothing"},
    {0}};

/* --- ha, flags, switches --- */

const struct flag with_failover[] = {REASON_ROW(true),
                                     {.name = "target-node",
                                      .type = FLAG_WORD,
                                      .names = NAMES_MEMBERS,
                                      .value = "NODE",
                                      .help = "the new leader; the best candidate when absent"},
                                     {0}};
const struct flag with_level_raise[] = {
    REASON_ROW(true),
    {.name = "to",
     .type = FLAG_NUMBER,
     .value = "LEVEL",
     .help = "the new level; when absent, the highest that any member supports"},
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would happen, and change nothing"},
    {0}};
const struct flag with_cluster_set[] = {
    {.name = "name", .type = FLAG_WORD, .value = "NAME", .help = "what people call the cluster: shop-eu"},
    {.name = "colour",
     .also = "color",
     .type = FLAG_CHOICE,
     .value = "COLOUR",
     .choices = "grey|blue|green|red|violet|orange",
     .help = "of the console's top bar"},
    {.name = "url",
     .type = FLAG_WORD,
     .blank = true,
     .value = "URL",
     .help = "where browsers reach the cluster, for the links in alerts; \"\" removes it"},
    REASON_ROW(true),
    {0}};
const struct flag with_drill[] = {REASON_ROW(true), {0}};
const struct flag with_reason[] = {REASON_ROW(false), {0}};
const struct flag with_reason_must[] = {REASON_ROW(true), {0}};
const struct flag with_split_brain_recover[] = {
    {.name = "strategy",
     .type = FLAG_CHOICE,
     .required = true,
     .value = "STRATEGY",
     .choices = "promote-leader|manual-reconcile|resync-node",
     .help = "how"},
    REASON_ROW(true),
    {.name = "node",
     .type = FLAG_WORD,
     .names = NAMES_MEMBERS,
     .value = "NODE",
     .help = "for resync-node: the node that joins again, by its name or the 16 hex digits of its id"},
    {.name = "force", .type = FLAG_SWITCH, .help = "recover even if no evidence of a split brain was found"},
    {0}};
const struct flag with_split_brain[] = {REASON_ROW(false), {0}};
const struct flag with_backup_create[] = {REASON_ROW(false), {0}};
const struct flag with_backup_restore[] = {
    {.name = "confirm",
     .type = FLAG_SWITCH,
     .help = "restore the cluster to the backup; --yes and AUTONOMY_ASSUME_YES don't replace this flag"},
    {.name = "new-cluster",
     .type = FLAG_PATH,
     .value = "DIR",
     .help = "create a data folder for a new cluster instead, on the node that has the backup"},
    REASON_ROW(false),
    {0}};
#define MEMBER_ROWS                                                                                          \
    REASON_ROW(true),                                                                                        \
        {.name = "force",                                                                                    \
         .type = FLAG_SWITCH,                                                                                \
         .help = "continue even if a voter is unreachable and no other could fail; this is recorded"},       \
    {                                                                                                        \
        .name = "dry-run", .type = FLAG_SWITCH, .help = "show what would happen, and change nothing"         \
    }
const struct flag with_member_change[] = {MEMBER_ROWS, {0}};
const struct flag with_member_replace[] = {{.name = "with",
                                            .type = FLAG_WORD,
                                            .required = true,
                                            .names = NAMES_MEMBERS,
                                            .value = "NODE",
                                            .help = "the standby that takes its place"},
                                           MEMBER_ROWS,
                                           {0}};
const struct flag with_member_add[] = {
    {.name = "host",
     .type = FLAG_WORD,
     .required = true,
     .value = "HOST",
     .help = "the name or address at which the other nodes reach it"},
    {.name = "api-port",
     .type = FLAG_NUMBER,
     .value = "PORT",
     .fallback = "7101",
     .help = "the port of its HTTP interface"},
    {.name = "wire-port",
     .type = FLAG_NUMBER,
     .value = "PORT",
     .fallback = "7201",
     .help = "the port for other nodes"},
    {.name = "data-dir",
     .type = FLAG_PATH,
     .value = "FOLDER",
     .fallback = "/var/lib/autonomy",
     .help = "where it keeps its data; the folder must be empty or missing"},
    {.name = "standby",
     .type = FLAG_SWITCH,
     .help = "keep it as a standby until it is promoted or replaces a voter"},
    {0}};
const struct flag with_flags_set[] = {
    REASON_ROW(true),
    {.name = "expected-version",
     .type = FLAG_NUMBER,
     .value = "N",
     .help = "refuse if the flag is no longer at this version (one flag only)"},
    {0}};
const struct flag with_flags_remove[] = {REASON_ROW(true),
                                         {.name = "expected-version",
                                          .type = FLAG_NUMBER,
                                          .value = "N",
                                          .help = "refuse if the flag is no longer at this version"},
                                         {0}};
const struct flag with_flags_import[] = {
    REASON_ROW(false),
    {.name = "safe",
     .type = FLAG_SENTENCE,
     .value = "VARIANT",
     .help = "the value under a kill switch for flags that have no `safe`, such as off"},
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would change, and change nothing"},
    {0}};
const struct flag with_flags_evaluate[] = {
    {.name = "context",
     .type = FLAG_SENTENCE,
     .repeat = true,
     .value = "KEY=VALUE",
     .help = "an attribute, such as targetingKey=user-17; KEY:=JSON sets its type, too"},
    {.name = "context-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "a file with all the attributes, as an object"},
    {0}};
const struct flag with_flags_define[] = {
    {.name = "type",
     .type = FLAG_CHOICE,
     .required = true,
     .value = "TYPE",
     .choices = "bool|string|integer|object",
     .help = "the type of its values, which are never converted"},
    {.name = "default",
     .blank = true,
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "VALUE",
     .help = "the value while nothing is set"},
    {.name = "safe",
     .blank = true,
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "VALUE",
     .help = "the value while a kill switch is active"},
    {.name = "description", .type = FLAG_SENTENCE, .loose = true, .value = "TEXT", .help = "what it does"},
    {.name = "reason",
     .type = FLAG_SENTENCE,
     .loose = true,
     .value = "REASON",
     .help = "why, for the record; required if the flag already exists"},
    {0}};
const struct flag with_role[] = {
    {.name = "role",
     .type = FLAG_CHOICE,
     .required = true,
     .value = "ROLE",
     .choices = "viewer|operator|approver|auditor|agent|admin|client|responder|alertmanager|scraper|blocked",
     .help = "the role; docs/security.md says what each permits"},
    REASON_ROW(true),
    {0}};
#define FOR_ROW(how_long, what)                                                                              \
    {                                                                                                        \
        .name = "for", .type = FLAG_DURATION, .value = "DURATION", .fallback = (how_long), .help = (what)    \
    }
const struct flag with_credential[] = {
    FOR_ROW("90d", "how long it is valid"),
    {.name = "certificate",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "make a certificate instead of a token, with its key, in this file"},
    REASON_ROW(true),
    {0}};
const struct flag with_relay[] = {
    {.name = "host",
     .type = FLAG_WORD,
     .names = NAMES_HOSTS,
     .value = "HOST",
     .help = "only this host, with its dead letters"},
    {.name = "socket",
     .type = FLAG_PATH,
     .value = "PATH",
     .help = "ask the agent on this machine instead, such as /run/edged/ctl.sock"},
    {0}};
const struct flag with_host_add[] = {{.name = "labels",
                                      .type = FLAG_WORD,
                                      .value = "KEY=VALUE,...",
                                      .help = "labels that plans use to select hosts"},
                                     FOR_ROW("365d", "how long its token is valid"),
                                     {0}};
#define RESTART_ROW                                                                                          \
    {                                                                                                        \
        .name = "artifact", .type = FLAG_WORD, .required = true, .value = "NAME",                            \
        .help = "the artifact whose worker is restarted"                                                     \
    }
const struct flag with_restart_only[] = {RESTART_ROW, {0}};
const struct flag with_restart[] = {RESTART_ROW,
                                    {.name = "labels",
                                     .type = FLAG_WORD,
                                     .value = "KEY=VALUE,...",
                                     .help = "only hosts that have all of these"},
                                    {.name = "max-parallel",
                                     .type = FLAG_NUMBER,
                                     .value = "N",
                                     .fallback = "1",
                                     .help = "how many hosts restart at once, after the first; up to 256"},
                                    {.name = "healthy-for",
                                     .type = FLAG_DURATION,
                                     .value = "DURATION",
                                     .fallback = "60s",
                                     .help = "how long each new worker has to run well; up to 1h"},
                                    REASON_OF_CHANGE_ROW,
                                    DRY_RUN_ROW,
                                    {0}};
const struct flag with_break_glass[] = {FOR_ROW("30m", "how long it lasts"), REASON_ROW(true), {0}};
const struct flag with_credential_revoke[] = {{.name = "issued-before",
                                               .type = FLAG_TIME,
                                               .value = "TIME",
                                               .help = "only those that were issued before this time"},
                                              REASON_ROW(true),
                                              {0}};
const struct flag with_login[] = {
    {.name = "pin",
     .type = FLAG_WORD,
     .value = "PIN",
     .help = "the pin of the cluster's authority, as autonomyd prints it; prompted for when absent"},
    {.name = "token-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "a file with the token; when absent, AUTONOMY_TOKEN, then a prompt or a pipe"},
    FOR_ROW("90d", "with an admin's token: how long your own token is valid"),
    OPERATOR_ROW,
    TIMEOUT_ROW("10s"),
    {0}};
const struct flag with_switch_activate[] = {
    REASON_ROW(true),
    {.name = "local",
     .type = FLAG_SWITCH,
     .help = "activate on the answering node immediately, even without a quorum; it tells the others"},
    {0}};
const struct flag with_switch_reset[] = {
    REASON_ROW(true),
    {.name = "approver",
     .type = FLAG_WORD,
     .required = true,
     .value = "ID",
     .help = "who approved this; must not be the operator"},
    {.name = "root-cause",
     .type = FLAG_SENTENCE,
     .required = true,
     .value = "TEXT",
     .help = "what caused the incident"},
    {.name = "force", .type = FLAG_SWITCH, .help = "reset without 15 healthy minutes; this is recorded"},
    {.name = "asked-at",
     .type = FLAG_TIME,
     .value = "TIME",
     .help = "when this was decided; a later activation stays in effect"},
    {0}};
const struct flag with_switch_status[] = {
    {.name = "wait",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "wait until all nodes and their clients know it, and fail if they don't in time"},
    {0}};
const struct flag with_switch_define[] = {
    {.name = "flags", .type = FLAG_WORD, .value = "KEY,KEY", .help = "the switch controls these flags"},
    {.name = "prefix",
     .type = FLAG_WORD,
     .value = "PREFIX",
     .help = "the switch controls every flag with this prefix"},
    {.name = "all", .type = FLAG_SWITCH, .help = "the switch controls every flag"},
    {.name = "description", .type = FLAG_SENTENCE, .loose = true, .value = "TEXT", .help = "what it is for"},
    REASON_ROW(false),
    {0}};
const struct flag with_monitor_simulate[] = {
    {.name = "samples",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "one sample per check: a JSON object per line, or a JSON or YAML list; - reads standard input"},
    {.name = "requests",
     .unit = "/min",
     .type = FLAG_NUMBER,
     .value = "NUMBER",
     .help = "requests per minute: simulate watches with this traffic instead of samples"},
    {.name = "errors",
     .type = FLAG_WORD,
     .value = "RATE",
     .help = "how many of these requests fail, such as 5%"},
    {.name = "old-errors",
     .type = FLAG_WORD,
     .value = "RATE",
     .help = "the same for the old version, which gets as many requests"},
    {.name = "outage",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .help = "once in each watch, half of all requests fail for this long"},
    {.name = "watches",
     .type = FLAG_NUMBER,
     .value = "NUMBER",
     .fallback = "1000",
     .help = "how many watches to simulate"},
    PRESET_ROW("preset", "the preset that the settings start from"),
    {0}};
const struct flag with_alert_target[] = {
    {.name = "url", .type = FLAG_WORD, .required = true, .value = "URL", .help = "where to post alerts"},
    {.name = "form",
     .type = FLAG_CHOICE,
     .value = "FORM",
     .choices = "cloudevents|text",
     .fallback = "cloudevents",
     .help = "text: {\"text\": ...}, as chat systems expect"},
    {.name = "topics",
     .type = FLAG_WORD,
     .value = "TOPIC,TOPIC",
     .help = "only these: rollback, escalation, kill-switch, quorum, split-brain, break-glass, token, host, "
             "delivery"},
    {.name = "secret-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "sign each alert with the first line of this file, 16 to 256 bytes"},
    REASON_ROW(true),
    {0}};
const struct flag with_alert_rule[] = {
    {.name = "match",
     .type = FLAG_WORD,
     .required = true,
     .repeat = true,
     .value = "LABEL=VALUE",
     .help = "a label that the alert must have"},
    {.name = "artifact",
     .type = FLAG_WORD,
     .required = true,
     .value = "ARTIFACT",
     .help = "the artifact whose rollout is halted; {labels.NAME} stands for a label"},
    REASON_ROW(true),
    {0}};

/* --- audit --- */

/* AUTONOMY_AUDIT_DIR doesn't stand in for it: whoever has a cluster asks the cluster. */
#define AUDIT_DIR_ROW                                                                                        \
    {                                                                                                        \
        .name = "audit-dir", .type = FLAG_PATH, .value = "FOLDER",                                           \
        .help = "read a node's audit folder instead, offline"                                                \
    }
#define AUDIT_ROWS                                                                                           \
    AUDIT_DIR_ROW,                                                                                           \
        {.name = "category",                                                                                 \
         .type = FLAG_CHOICE,                                                                                \
         .value = "CATEGORY",                                                                                \
         .choices = "rollout|ha|relay|cert|auth|system|rollback|flags",                                      \
         .help = "only this category"},                                                                      \
        {.name = "event-type",                                                                               \
         .type = FLAG_WORD,                                                                                  \
         .value = "EVENT",                                                                                   \
         .help = "only these events: rollback.executed,flags.set"},                                          \
        {.name = "actor",                                                                                    \
         .type = FLAG_WORD,                                                                                  \
         .value = "ID",                                                                                      \
         .help = "only actions of this person or program"},                                                  \
        {.name = "outcome",                                                                                  \
         .type = FLAG_CHOICE,                                                                                \
         .value = "OUTCOME",                                                                                 \
         .choices = "success|failure|denied|pending",                                                        \
         .help = "only this outcome"},                                                                       \
        {.name = "source",                                                                                   \
         .type = FLAG_CHOICE,                                                                                \
         .value = "SOURCE",                                                                                  \
         .choices = "orchestrator|edge|cli",                                                                 \
         .help = "only actions from this source"},                                                           \
        {.name = "resource",                                                                                 \
         .type = FLAG_WORD,                                                                                  \
         .value = "R",                                                                                       \
         .help = "only this plan with its stages, this flag, node, ..."},                                    \
        {.name = "start-time",                                                                               \
         .also = "since",                                                                                    \
         .type = FLAG_TIME,                                                                                  \
         .value = "TIME",                                                                                    \
         .help = "only records from this time on"},                                                          \
    {                                                                                                        \
        .name = "end-time", .also = "until", .type = FLAG_TIME, .side = TIME_PAST_END, .value = "TIME",      \
        .help = "only records up to the end of this day, minute or second"                                   \
    }
const struct flag with_audit_query[] = {AUDIT_ROWS,
                                        {.name = "limit",
                                         .type = FLAG_NUMBER,
                                         .value = "N",
                                         .fallback = "100",
                                         .help = "show the newest N (0 = all)"},
                                        {0}};
const struct flag with_audit_export[] = {
    AUDIT_ROWS,
    {.name = "format",
     .type = FLAG_CHOICE,
     .value = "FORMAT",
     .choices = "json|jsonl|csv|csv-raw|rollback-jsonl|kill-switch-log",
     .fallback = "json",
     .help = "json: an array; jsonl: one record per line; csv: for spreadsheets; csv-raw: the same, values "
             "as recorded; the others: the runbook's files"},
    {.name = "output",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "write to this file instead of standard output"},
    {0}};
const struct flag with_audit_verify[] = {AUDIT_DIR_ROW, {0}};
const struct flag with_audit_prune[] = {
    {.name = "before", .type = FLAG_TIME, .value = "TIME", .help = "delete records older than this time"},
    {.name = "keep-days",
     .type = FLAG_NUMBER,
     .unit = "d",
     .value = "N",
     .help = "delete records older than N days"},
    {.name = "before-seq", .type = FLAG_NUMBER, .value = "SEQ", .help = "delete records before this one"},
    REASON_ROW(true),
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would be deleted, and change nothing"},
    {0}};
#define FOLLOW_ROWS                                                                                          \
    {.name = "since",                                                                                        \
     .type = FLAG_NUMBER,                                                                                    \
     .value = "SEQ",                                                                                         \
     .help = "start after this record (0 = with the first); when absent, with the next one"},                \
    {                                                                                                        \
        .name = "limit", .type = FLAG_NUMBER, .value = "N", .fallback = "0",                                 \
        .help = "stop after N records (0 = never)"                                                           \
    }
const struct flag with_events[] = {
    {.name = "category", .type = FLAG_WORD, .value = "LIST", .help = "only these categories: flags,rollout"},
    {.name = "event-type", .type = FLAG_WORD, .value = "LIST", .help = "only these events: flags.set"},
    FOLLOW_ROWS,
    {0}};
const struct flag with_flags_watch[] = {FOLLOW_ROWS, {0}};

/* --- the rest --- */

const struct flag with_top[] = {
    {.name = "interval",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .fallback = "1s",
     .help = "time between two refreshes"},
    {.name = "count",
     .type = FLAG_NUMBER,
     .value = "N",
     .help = "stop after N refreshes (0 = never); when absent, 0 on a terminal and 1 elsewhere"},
    {0}};
const struct flag with_bundle[] = {
    {.name = "output",
     .type = FLAG_PATH,
     .value = "FILE.tar.gz",
     .help = "the file to write; when absent, a timestamped file in this folder"},
    {.name = "config-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .env = "AUTONOMY_CONFIG_FILE",
     .help = "a node's configuration, redacted; when absent, the installed node's"},
    {.name = "audit-dir",
     .type = FLAG_PATH,
     .value = "FOLDER",
     .env = "AUTONOMY_AUDIT_DIR",
     .help = "a node's audit folder; when absent, the installed node's, if you may read it"},
    {.name = "log-file",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "FILE",
     .help = "a log whose end is included, redacted; when absent, `log` beside the configuration file"},
    {.name = "incident",
     .type = FLAG_NUMBER,
     .optional = true,
     .value = "[NUMBER]",
     .help = "attach the bundle to this incident, or to the only open one"},
    {0}};
const struct flag with_artifact_build[] = {
    {.name = "archive",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "the file to write; when absent, NAME-VERSION.tar.gz in this folder"},
    {.name = "sign",
     .type = FLAG_PATH,
     .value = "KEYFILE",
     .help =
         "sign it with this key, from `autonomy artifact keygen`; the signature is also written to FILE.sig"},
    {0}};
const struct flag with_version[] = {
    {.name = "server", .type = FLAG_SWITCH, .help = "also ask the node for its version"}, {0}};
