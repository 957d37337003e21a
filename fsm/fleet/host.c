/* Records of hosts, and the offers that stand in them. */
#include "base/clock.h"
#include "fsm/fleet/host_internal.h"

#include <inttypes.h>
#include <string.h>

#include "base/archive/agent_copy.h"
#include "base/host_facts.h"
#include "base/maintenance.h"
#include "base/revision.h"
#include "base/semver.h"
#include "fsm/fleet/agents.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/record/plan.h"

const char *const host_action_names[HOST_ACTION_COUNT] = {"activate", "revert"};
const char *const lease_state_names[LEASE_STATE_COUNT] = {"none", "asking", "held", "harmful"};
const char *const maintenance_state_names[MAINTENANCE_STATE_COUNT] = {"none", "draining", "out", "undraining",
                                                                      "returning"};
const char *const host_health_names[HEALTH_COUNT] = {"well", "unwell", "silent"};

#define HOST_ARENA_BYTES                 (16u * 1024u * 1024u)
#define VERSION_BYTES_MAX                128u
#define RETURNS_MAX                      4u /* an agent keeps five versions at most */
#define ARTIFACT_TEXT(type, member, ...) ROW(type, member, FIELD_TEXT, __VA_ARGS__)

static const char *const restart_outcome_names[HOST_RESTART_OUTCOME_COUNT] = {"restarted", "failed",
                                                                              "skipped"};
static const struct field restart_end_fields[] = {
    ARTIFACT_TEXT(host_restart_end, restart_id, .max = HOST_OFFER_BYTES),
    ROW(host_restart_end, outcome, FIELD_ENUM, .names = restart_outcome_names,
        .names_count = HOST_RESTART_OUTCOME_COUNT),
    ARTIFACT_TEXT(host_restart_end, detail, .max = HOST_RESTART_DETAIL_BYTES_MAX),
};
static const struct schema restart_end_schema =
    SCHEMA("host restart end", struct host_restart_end, restart_end_fields);

#define RATE_COUNT(member, name)                                                                             \
    ROW_AS(host_worker, member, name, FIELD_U64, .max = MONITOR_COUNT_MAX, .omit_empty = true,               \
           .level = LEVEL_8)
static const struct field worker_fields[] = {
    ROW(host_worker, runs, FIELD_BOOL),
    ROW(host_worker, counts, FIELD_BOOL),
    ROW_AS(host_worker, counted.errors, "errors", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(host_worker, counted.requests, "requests", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW(host_worker, exits, FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW(host_worker, recent, FIELD_STRUCT, .schema = &baseline_schema, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(host_worker, process, FIELD_U64, .omit_empty = true, .level = LEVEL_8),
    RATE_COUNT(totals.ms, "total_ms"),
    RATE_COUNT(totals.errors, "total_errors"),
    RATE_COUNT(totals.requests, "total_requests"),
    RATE_COUNT(window.ms, "window_ms"),
    RATE_COUNT(window.errors, "window_errors"),
    RATE_COUNT(window.requests, "window_requests"),
};
static const struct schema worker_schema = SCHEMA("host worker", struct host_worker, worker_fields);

static const struct field facts_fields[] = {
    ARTIFACT_TEXT(host_facts, installed, .min = 1, .max = VERSION_BYTES_MAX, .omit_empty = true,
                  .help = "the installed version, healthy or not; absent: none"),
    ARTIFACT_TEXT(host_facts, next, .min = 1, .max = VERSION_BYTES_MAX, .omit_empty = true,
                  .help = "the other version of a switch or a return"),
    ROW(host_facts, health, FIELD_ENUM, .names = artifact_health_names, .names_count = ARTIFACT_HEALTH_COUNT),
    ROW(host_facts, activity, FIELD_ENUM, .names = artifact_activity_names, .names_count = ACTIVITY_COUNT),
    ROW(host_facts, failure, FIELD_ENUM, .names = artifact_failure_names, .names_count = FAILURE_COUNT,
        .help = "where the offer in `offer_id` failed"),
    ROW(host_facts, borrowed_hook_failed, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "on the way back, the `apply` hook of the version that it left has failed"),
    ROW(host_facts, owes_undrain, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "its worker is up, but its `undrain` hook fails"),
    ROW(host_facts, wants_retry, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "nothing serves, so the agent asks for the version that it gave up"),
    ROW(host_facts, attempt, FIELD_U64, .omit_empty = true, .level = ADDED_LATER,
        .help = "with `wants_retry`: which try this is, from 1. Such an agent obeys `needs_lease`"),
    ROW(host_facts, is_unprobed, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "its worker may serve, but the agent can't probe it"),
    ROW(host_facts, failing, FIELD_U64, .max = FAILS_NEARLY_ALL, .omit_empty = true, .level = ADDED_LATER,
        .help =
            "1: its worker passes its probe, and has lately failed over 20 % of its requests; 2: over 75 %"),
};
static const struct schema facts_schema = SCHEMA("host facts", struct host_facts, facts_fields);

static const struct field told_fields[] = {
    ROW(host_told, name, FIELD_NAME, .required = true, .help = "the artifact"),
    ARTIFACT_TEXT(host_told, version, .max = VERSION_BYTES_MAX, .help = "what runs now, well; absent: none"),
    ARTIFACT_TEXT(host_told, offer_id, .max = HOST_OFFER_BYTES,
                  .help = "the newest offer that the host has dealt with"),
    ROW(host_told, failed, FIELD_BOOL,
        .help = "that offer didn't end in its version running, or the host has left it since"),
    ARTIFACT_TEXT(host_told, detail, .max = HOST_DETAIL_BYTES_MAX, .help = "why"),
    ROW_AS(host_told, changed_ms, "changed_at", FIELD_TIME,
           .help = "when somebody changed its files on the host; the agent puts them back"),
    ROW(host_told, sample, FIELD_VALUE, .max = HOST_SAMPLE_BYTES_MAX, .omit_empty = true,
        .help =
            "what its worker counts, as POST /v1/rollouts/{plan_id}/samples takes it; for health monitors"),
    ROW(host_told, by_hand, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help =
            "somebody has activated, reverted or removed it on the host itself since an offer last came up"),
    ARTIFACT_TEXT(host_told, on, .max = VERSION_BYTES_MAX, .omit_empty = true, .level = ADDED_LATER,
                  .help = "the version that somebody gave it there, while that doesn't run well"),
    ROW(host_told, restarts, FIELD_U64, .omit_empty = true, .level = ADDED_LATER,
        .help = "how often its worker has ended since it last ran for an hour, from the third time on"),
    ROW_AS(host_told, restarts_since_ms, "restarts_since", FIELD_TIME, .omit_empty = true,
           .level = ADDED_LATER, .help = "the first of these times"),
    ARTIFACT_TEXT(host_told, waiting_id, .max = HOST_OFFER_BYTES, .omit_empty = true, .level = ADDED_LATER,
                  .help = "an offer or a restart that the host has, and doesn't begin yet"),
    ARTIFACT_TEXT(host_told, waits, .max = HOST_WAITS_BYTES_MAX, .omit_empty = true, .level = ADDED_LATER,
                  .help = "why not"),
    ROW(host_told, restart, FIELD_STRUCT, .schema = &restart_end_schema, .omit_empty = true,
        .level = ADDED_LATER, .help = "what came of the newest restart that was ordered"),
    ROW(host_told, files, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER, .help = "it has no worker"),
    ROW(host_told, readers, FIELD_TEXTS, .count_offset = offsetof(struct host_told, reader_count),
        .max = AGENT_READERS_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "artifacts whose workers read these files; all when absent"),
    ROW(host_told, worker, FIELD_STRUCT, .schema = &worker_schema, .omit_empty = true, .level = ADDED_LATER,
        .help = "leave it out: the node fills it from `sample`"),
    ROW(host_told, facts, FIELD_STRUCT, .schema = &facts_schema, .omit_empty = true, .level = ADDED_LATER,
        .help = "the artifact's state as codes; only for nodes whose `node_level` is 5 or more"),
    ROW(host_told, comparison, FIELD_STRUCT, .schema = &comparison_schema, .omit_empty = true,
        .level = ADDED_LATER, .help = "of a canary: what the `compare` command of `version` has found"),
    ROW(host_told, is_reversible, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "of files: no hook or window speaks against a cross-check"),
    ROW(host_told, lease, FIELD_U64, .omit_empty = true, .level = ADDED_LATER,
        .help = "a new number asks for a lease; the agent repeats the granted one until its turn ends"),
    ROW(host_told, left_version, FIELD_TEXT, .max = NAME_BYTES_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "the version that the host has just gone back from"),
    ROW(host_told, left_output, FIELD_TEXT, .max = HOST_DETAIL_BYTES_MAX, .omit_empty = true,
        .level = ADDED_LATER, .help = "that worker's last lines"),
    ROW(host_told, drain_failure, FIELD_TEXT, .max = HOST_DETAIL_BYTES_MAX, .omit_empty = true,
        .level = ADDED_LATER, .help = "when and why its last drain failed, with the hook's last lines"),
    ROW(host_told, start_after, FIELD_TEXTS, .count_offset = offsetof(struct host_told, start_after_count),
        .max = AGENT_READERS_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "the first artifacts that its worker's `start_after` names"),
    ROW(host_told, revision, FIELD_NAME, .max = REVISION_ID_BYTES - 1, .omit_empty = true,
        .level = ADDED_LATER, .help = "of the settings that its next worker gets"),
    ROW(host_told, is_behind, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "its worker has started with other settings"),
    ROW(host_told, revision_fault, FIELD_TEXT, .max = HOST_WAITS_BYTES_MAX, .omit_empty = true,
        .level = ADDED_LATER, .help = "why the host can't take the revision that it was given"),
    ROW(host_told, lacks_room, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
        .help = "another version of this size wouldn't fit on the host's disk"),
    ROW(host_told, late_folder, FIELD_TEXT, .max = HOST_WAITS_BYTES_MAX, .omit_empty = true, .level = LEVEL_8,
        .help = "a folder that the confined worker can't read until it restarts"),
    ROW_AS(host_told, is_beside, "beside", FIELD_BOOL, .omit_empty = true, .level = LEVEL_8,
           .help = "the change that is under way, or else the last one, has left the running worker alone"),
    ROW(host_told, spare, FIELD_TEXT, .max = ARTIFACT_VERSION_BYTES_MAX, .omit_empty = true, .level = LEVEL_8,
        .help = "the version of a second worker, which has no users"),
    ROW_AS(host_told, spare_until_ms, "spare_until", FIELD_TIME, .omit_empty = true, .level = LEVEL_8,
           .help = "the earliest that it is stopped, by the host's clock"),
    ROW(host_told, stopped_first, FIELD_TEXT, .max = HOST_WAITS_BYTES_MAX, .omit_empty = true,
        .level = LEVEL_8,
        .help = "why the last change stopped the worker before it started the next, despite `ports`"),
    ROW(host_told, run, FIELD_STRUCT, .schema = &one_off_outcome_schema, .omit_empty = true, .level = LEVEL_8,
        .help = "its newest one-off command"),
    ROW(host_told, stop, FIELD_ENUM, .names = drain_progress_names, .names_count = DRAIN_PROGRESS_COUNT,
        .omit_empty = true, .level = LEVEL_8, .help = "only of an artifact that was stopped alone"),
};
const struct schema host_told_schema = SCHEMA("host artifact", struct host_told, told_fields);

static const struct field return_fields[] = {
    ROW(host_return, name, FIELD_NAME, .required = true, .help = "the artifact"),
    ROW(host_return, versions, FIELD_TEXTS, .count_offset = offsetof(struct host_return, version_count),
        .max = RETURNS_MAX),
    ARTIFACT_TEXT(host_return, sha256, .max = 2 * DIGEST_BYTES, .help = "of the installed version"),
};
static const struct schema return_schema = SCHEMA("host return", struct host_return, return_fields);

#define DIFFERENCES(member, count, ...)                                                                      \
    ROW(host_memory, member, FIELD_MAP, .count_offset = offsetof(struct host_memory, count),                 \
        .max = HOST_DIFFERENCES_MAX, __VA_ARGS__)
static const struct field memory_fields[] = {
    DIFFERENCES(flags, flag_count, .help = "by key: the host's value as JSON, `absent` or `other`"),
    DIFFERENCES(switches, switch_count, .help = "kill switches that only the host has, with their flags"),
    DIFFERENCES(lacks, lack_count, .help = "likewise, those that only the cluster has"),
    ROW(host_memory, difference_count, FIELD_U64, .help = "also those for which these three have no room"),
    ROW(host_memory, returns, FIELD_LIST, .count_offset = offsetof(struct host_memory, return_count),
        .schema = &return_schema, .max = HOST_ARTIFACTS_MAX,
        .help = "earlier versions that no no_rollback keeps the host from"),
    ARTIFACT_TEXT(host_memory, compared, .max = 2 * DIGEST_BYTES,
                  .help = "SHA-256 of the cluster's file that the agent has compared with its own"),
    ROW(host_memory, flags_differ, FIELD_BOOL, .hidden = true),
    ROW(host_memory, is_complete, FIELD_BOOL, .hidden = true),
    ROW(host_memory, heard_index, FIELD_U64, .omit_empty = true,
        .help = "`index` of the last answer, which shows that the host was alive after that"),
};
const struct schema host_memory_schema = SCHEMA("host memory", struct host_memory, memory_fields);

static const char *const proof_names[HOST_PROOF_COUNT] = {"none", "name", "invited"};
static const struct field report_fields[] = {
    ROW(host_report, host_id, FIELD_NAME, .required = true),
    ARTIFACT_TEXT(host_report, agent_version, .max = HOST_AGENT_BYTES - 1),
    ROW(host_report, labels, FIELD_MAP, .count_offset = offsetof(struct host_report, label_count),
        .max = PLAN_LABELS_MAX, .help = "what the targets of plans match"),
    ROW(host_report, artifacts, FIELD_LIST, .count_offset = offsetof(struct host_report, artifact_count),
        .schema = &host_told_schema, .max = HOST_ARTIFACTS_MAX + STAGED_CHANGES_MAX,
        .help = "all that the host has"),
    ARTIFACT_TEXT(host_report, incarnation, .max = HOST_AGENT_BYTES - 1),
    ROW(host_report, relay, FIELD_STRUCT, .schema = &host_relay_schema),
    ROW(host_report, followed, FIELD_NAME, .max = CLUSTER_ID_BYTES - 1, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(host_report, seen, FIELD_U64, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, is_twin, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, lacks_second, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, flags_unwritten, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, ahead_ms, FIELD_U64, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, memory, FIELD_STRUCT, .schema = &host_memory_schema, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(host_report, seq, FIELD_U64, .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, drain, FIELD_ENUM, .names = drain_progress_names, .names_count = DRAIN_PROGRESS_COUNT,
        .omit_empty = true, .level = ADDED_LATER),
    ROW(host_report, proof, FIELD_ENUM, .names = proof_names, .names_count = HOST_PROOF_COUNT, .hidden = true,
        .level = ADDED_LATER),
    ROW(host_report, authority, FIELD_TEXT, .max = HOST_AUTHORITY_BYTES - 1, .hidden = true,
        .level = LEVEL_8),
    ROW(host_report, is_unconfined, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
    ROW(host_report, lacks_flag_port, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
    ROW(host_report, is_whole, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
};
const struct schema host_report_schema = SCHEMA("host report", struct host_report, report_fields);

static const struct field reports_fields[] = {
    ROW(host_reports, hosts, FIELD_LIST, .count_offset = offsetof(struct host_reports, host_count),
        .schema = &host_report_schema, .required = true, .min = 1, .max = HOST_REPORTS_MAX),
};
const struct schema host_reports_schema = SCHEMA("host reports", struct host_reports, reports_fields);

static const struct field adopted_fields[] = {
    ARTIFACT_TEXT(host_adopted, version, .max = VERSION_BYTES_MAX),
    ROW(host_adopted, since_ms, FIELD_U64),
    ROW(host_adopted, returns_to, FIELD_TEXTS, .count_offset = offsetof(struct host_adopted, return_count),
        .max = RETURNS_MAX),
    ARTIFACT_TEXT(host_adopted, sha256, .max = 2 * DIGEST_BYTES),
};
static const struct schema adopted_schema = SCHEMA("host adopted", struct host_adopted, adopted_fields);

static const struct field start_fields[] = {
    ARTIFACT_TEXT(host_start, id, .max = HOST_OFFER_BYTES),
    ROW(host_start, plan_id, FIELD_NAME),
    ROW(host_start, revision, FIELD_NAME),
    ROW(host_start, is_urgent, FIELD_BOOL),
    ROW(host_start, despite_drain, FIELD_BOOL),
    ROW(host_start, despite_window, FIELD_BOOL),
    ROW(host_start, given_ms, FIELD_U64),
    ROW(host_start, has_ended, FIELD_BOOL),
    ROW(host_start, ended_ms, FIELD_U64),
    ROW(host_start, outcome, FIELD_ENUM, .names = restart_outcome_names,
        .names_count = HOST_RESTART_OUTCOME_COUNT),
    ARTIFACT_TEXT(host_start, detail, .max = HOST_RESTART_DETAIL_BYTES_MAX),
    ROW(host_start, refused, FIELD_NAME),
};
static const struct schema start_schema = SCHEMA("host start", struct host_start, start_fields);

static const struct field maintenance_fields[] = {
    ROW(host_maintenance, state, FIELD_ENUM, .names = maintenance_state_names,
        .names_count = MAINTENANCE_STATE_COUNT),
    ROW(host_maintenance, progress, FIELD_ENUM, .names = drain_progress_names,
        .names_count = DRAIN_PROGRESS_COUNT),
    ARTIFACT_TEXT(host_maintenance, by, .max = HOST_PIN_BYTES_MAX),
    ROW(host_maintenance, since_ms, FIELD_U64),
    ROW(host_maintenance, ordered_ms, FIELD_U64),
    ROW(host_maintenance, ordered_index, FIELD_U64),
    ROW(host_maintenance, despite_drain, FIELD_BOOL),
};
static const struct schema maintenance_schema =
    SCHEMA("host maintenance record", struct host_maintenance, maintenance_fields);

static const struct field run_fields[] = {
    ROW(host_run, order, FIELD_STRUCT, .schema = &one_off_order_schema),
    ROW(host_run, outcome, FIELD_STRUCT, .schema = &one_off_outcome_schema),
    ARTIFACT_TEXT(host_run, incarnation, .max = HOST_AGENT_BYTES - 1),
    ARTIFACT_TEXT(host_run, by, .max = HOST_PIN_BYTES_MAX),
    ROW(host_run, ordered_ms, FIELD_U64),
    ROW(host_run, is_cancelled, FIELD_BOOL),
};
static const struct schema run_schema = SCHEMA("host run record", struct host_run, run_fields);

static const struct field artifact_fields[] = {
    ROW(host_artifact, told, FIELD_STRUCT, .schema = &host_told_schema, .required = true),
    ROW(host_artifact, since_ms, FIELD_TIME),
    ROW(host_artifact, plan_id, FIELD_NAME),
    ARTIFACT_TEXT(host_artifact, version, .max = VERSION_BYTES_MAX),
    ARTIFACT_TEXT(host_artifact, offer_id, .max = HOST_OFFER_BYTES),
    ROW(host_artifact, action, FIELD_ENUM, .names = host_action_names, .names_count = HOST_ACTION_COUNT),
    ARTIFACT_TEXT(host_artifact, on, .max = VERSION_BYTES_MAX, .level = ADDED_LATER),
    ROW(host_artifact, by_hand_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(host_artifact, offered_ms, FIELD_TIME, .level = ADDED_LATER),
    ARTIFACT_TEXT(host_artifact, restart_id, .max = HOST_OFFER_BYTES, .level = ADDED_LATER),
    ROW(host_artifact, evidence, FIELD_STRUCT, .schema = &evidence_schema, .level = ADDED_LATER),
    ARTIFACT_TEXT(host_artifact, pin, .max = HOST_PIN_BYTES_MAX, .level = ADDED_LATER),
    ROW(host_artifact, holds_offer, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host_artifact, holds_restart, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host_artifact, adopted, FIELD_STRUCT, .schema = &adopted_schema, .level = ADDED_LATER),
    ROW(host_artifact, lease, FIELD_ENUM, .names = lease_state_names, .names_count = LEASE_STATE_COUNT,
        .level = ADDED_LATER),
    ROW(host_artifact, lease_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(host_artifact, harmed, FIELD_NAME, .level = ADDED_LATER),
    ROW(host_artifact, gives_way, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host_artifact, has_lost_labels, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host_artifact, start, FIELD_STRUCT, .schema = &start_schema, .level = LEVEL_8),
    ROW(host_artifact, run, FIELD_STRUCT, .schema = &run_schema, .level = LEVEL_8),
    ROW(host_artifact, stop, FIELD_STRUCT, .schema = &maintenance_schema, .level = LEVEL_8),
};
static const struct schema artifact_schema =
    SCHEMA("host artifact record", struct host_artifact, artifact_fields);

static const struct field host_fields[] = {
    ROW(host, host_id, FIELD_NAME, .required = true),
    ARTIFACT_TEXT(host, agent_version, .max = HOST_AGENT_BYTES - 1),
    ROW(host, labels, FIELD_MAP, .count_offset = offsetof(struct host, label_count), .max = PLAN_LABELS_MAX),
    ROW(host, enrolled_ms, FIELD_TIME),
    ROW(host, artifacts, FIELD_LIST, .count_offset = offsetof(struct host, artifact_count),
        .schema = &artifact_schema, .max = HOST_ROWS_MAX),
    ROW(host, silent_ms, FIELD_TIME),
    ROW(host, relay, FIELD_STRUCT, .schema = &host_relay_schema),
    ROW(host, relay_orders, FIELD_LIST, .count_offset = offsetof(struct host, relay_order_count),
        .schema = &host_relay_order_schema, .max = HOST_RELAY_ORDERS_MAX),
    ROW(host, followed, FIELD_NAME, .max = CLUSTER_ID_BYTES - 1, .level = ADDED_LATER),
    ROW(host, answers, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host, returned_ms, FIELD_TIME, .level = ADDED_LATER),
    ARTIFACT_TEXT(host, incarnation, .max = HOST_AGENT_BYTES - 1, .level = ADDED_LATER),
    ROW(host, former, FIELD_TEXTS, .count_offset = offsetof(struct host, former_count),
        .max = HOST_FORMER_MAX, .level = ADDED_LATER),
    ROW(host, restarted_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(host, twin_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(host, machine_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(host, lacks_second, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host, flags_unwritten, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host, ahead_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(host, memory, FIELD_STRUCT, .schema = &host_memory_schema, .level = ADDED_LATER),
    ROW(host, shown_index, FIELD_U64, .level = ADDED_LATER),
    ROW(host, seq, FIELD_U64, .level = ADDED_LATER),
    ROW(host, seen, FIELD_U64, .level = ADDED_LATER),
    ROW(host, maintenance, FIELD_STRUCT, .schema = &maintenance_schema, .level = ADDED_LATER),
    ROW(host, is_overdue, FIELD_BOOL, .level = ADDED_LATER),
    ROW(host, proof, FIELD_ENUM, .names = proof_names, .names_count = HOST_PROOF_COUNT, .level = ADDED_LATER),
    ROW(host, moved_ms, FIELD_U64, .hidden = true, .level = LEVEL_8),
    ROW(host, authority, FIELD_TEXT, .max = HOST_AUTHORITY_BYTES - 1, .hidden = true, .level = LEVEL_8),
    ROW(host, is_unconfined, FIELD_BOOL, .hidden = true, .level = LEVEL_8),
    ROW(host, lacks_flag_port, FIELD_BOOL, .hidden = true, .level = LEVEL_8),
};
const struct schema host_schema = SCHEMA("host record", struct host, host_fields);

struct store_key host_key(const char *host_id)
{
    return store_key1('h', span_text(host_id));
}

bool host_row_is_empty(const struct host_artifact *row)
{
    return row->plan_id == NULL && row->told.version == NULL && row->told.offer_id == NULL &&
           row->told.on == NULL && row->pin == NULL && row->stop.state == MAINTENANCE_NONE &&
           !host_has_facts(&row->told);
}

void host_told_limit(struct host_told *told, uint32_t level)
{
    if (level < LEVEL_8) {
        told->lacks_room = told->is_beside = false;
        told->late_folder = told->spare = told->stopped_first = NULL;
        told->spare_until_ms = told->stop = 0;
        told->run = (struct one_off_outcome){0};
        told->worker.process = 0;
        told->worker.totals = told->worker.window = (struct rate_counts){0};
    }
    host_trim_facts(told);
}

const char *host_restarts_text(const struct host_told *told, struct arena *arena)
{
    char since[TIME_TEXT_BYTES];
    if (told->restarts == 0)
        return NULL;
    time_format(told->restarts_since_ms, since);
    return arena_printf(arena, "its worker keeps ending: %" PRIu64 " times since %s", told->restarts, since);
}

bool host_key_is(struct span key)
{
    return key.bytes > 1 && *(const uint8_t *)key.data == 'h';
}

/* --- flags --- */

void host_hide_staged(struct host *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < host->artifact_count; i++)
        if (!host_name_is_staged(host->artifacts[i].told.name))
            host->artifacts[kept++] = host->artifacts[i];
    host->artifact_count = kept;
}

bool host_composes_flags(const struct host *host)
{
    return semver_meets_loosely(host->agent_version, ">=0.4.0");
}

bool host_meets_need(const struct host *host, const char *artifact, const char *need)
{
    const struct host_artifact *row = host_artifact(host, artifact);
    return row != NULL && host_composes_flags(host) && semver_meets(host_version_on(row), need) &&
           (semver_meets_loosely(host->agent_version, SEMVER_AGENTS) ||
            semver_meets_loosely(host_version_on(row), need));
}

/* --- tallies --- */

static void add_to_tally(uint64_t tally[TALLY_COUNT], struct host_summary summary)
{
    tally[TALLY_HOSTS + summary.health]++;
    tally[TALLY_HOSTS_CHANGING] += summary.is_changing;
}

static bool count_host(void *context, struct span key, struct span value)
{
    uint64_t *tally = context;
    struct host host;
    struct error error = {0};
    (void)key;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    if (schema_unpack(&host_schema, value, &one, &host, &error) ==
        ERROR_OK) { /* who needs a damaged one says so */
        add_to_tally(tally, host_summarize(&host));
        agents_add_host(tally, agents_pack_version(host.agent_version));
    }
    return true;
}

void host_count(struct reader reader, uint64_t tally[TALLY_COUNT])
{
    const struct store_key all = host_key("");
    reader_scan(reader, &all, false, count_host, tally);
}

void host_uncount(struct apply *apply, const struct host *host)
{
    uint64_t *tally = store_meta(apply->store)->tally;
    if (!host->there)
        return;
    tally[TALLY_HOSTS + host->stored.health]--;
    tally[TALLY_HOSTS_CHANGING] -= host->stored.is_changing;
    agents_remove_host(tally, host->stored_agent);
}

/* --- its record --- */

bool host_read(struct reader reader, const char *host_id, struct arena *arena, struct host *out)
{
    const struct store_key key = host_key(host_id);
    if (!reader_get_record(reader, &key, &host_schema, arena, out))
        return false;
    out->there = true;
    out->stored = host_summarize(out);
    out->stored_agent = agents_pack_version(out->agent_version);
    return true;
}

void host_write(struct apply *apply, struct host *host)
{
    const struct store_key key = host_key(host->host_id);
    host_check_invariants(host, store_meta(apply->store)->level);
    store_put_record(apply->store, &key, &host_schema, host);
    host_uncount(apply, host);
    host->there = true;
    host->stored = host_summarize(host);
    add_to_tally(store_meta(apply->store)->tally, host->stored);
    host->stored_agent = agents_pack_version(host->agent_version);
    agents_add_host(store_meta(apply->store)->tally, host->stored_agent);
}

bool host_any(struct reader reader)
{
    const struct store_key all = host_key("");
    return reader_has_prefix(reader, &all);
}

struct host_artifact *host_artifact(const struct host *host, const char *name)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (strcmp(host->artifacts[i].told.name, name) == 0)
            return &host->artifacts[i];
    return NULL;
}

const struct host_artifact *host_read_artifact(struct reader reader, const char *host_id, const char *name,
                                               struct arena *arena)
{
    struct host host;
    return host_read(reader, host_id, arena, &host) ? host_artifact(&host, name) : NULL;
}

bool host_restart_has_ended(const struct host_artifact *row, const struct host_told *told)
{
    const char *awaited = row->start.id != NULL && !row->start.has_ended ? row->start.id : row->restart_id;
    return awaited != NULL && text_same(awaited, told->restart.restart_id);
}

bool host_is_full(const struct host *host, const char *artifact)
{
    size_t count = 0;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        if (!host_name_is_staged(row->told.name))
            count += row->plan_id == NULL || row->told.version != NULL || row->told.offer_id != NULL ||
                     row->version != NULL;
    }
    return count >= AGENT_ARTIFACTS_MAX && host_artifact(host, artifact) == NULL;
}

const struct host_told *host_told_of(const struct host_report *report, const char *artifact)
{
    for (size_t i = 0; i < report->artifact_count; i++)
        if (strcmp(report->artifacts[i].name, artifact) == 0)
            return &report->artifacts[i];
    return NULL;
}

struct host_artifact *host_add_artifact(struct host *host, const char *artifact, struct arena *arena)
{
    struct host_artifact *row = host_artifact(host, artifact);
    if (row != NULL)
        return row;
    struct host_artifact *rows = arena_new(arena, (host->artifact_count + 1) * sizeof *rows);
    if (host->artifact_count > 0)
        memcpy(rows, host->artifacts, host->artifact_count * sizeof *rows);
    host->artifacts = rows;
    rows[host->artifact_count].told.name = artifact;
    return &rows[host->artifact_count++];
}

void host_wake(struct apply *apply, const char *host_id)
{
    struct host host;
    if (host_read(apply_reader(apply), host_id, apply->arena, &host))
        host_write(apply, &host); /* whatever is written wakes it: fsm_touched() */
}

uint64_t host_moment(const struct apply *apply)
{
    const uint64_t last_ms = store_meta(apply->store)->moment_ms;
    return apply->time_ms > last_ms ? apply->time_ms : last_ms + 1;
}

const char *host_say_by(struct apply *apply, const char *reason)
{
    const char *by = arena_printf(apply->arena, "%s (%s)", apply->principal, reason);
    return arena_text(apply->arena, by, utf8_fit(by, HOST_PIN_BYTES_MAX));
}

bool host_report_says_all(const struct host_report *report)
{
    return report->is_whole || semver_meets(report->agent_version, "<0.8.0");
}

bool host_is_agent(const char *artifact, const struct field_pair *labels, size_t label_count)
{
    for (size_t i = 0; text_same(artifact, AGENT_COPY_NAME) && i < label_count; i++)
        if (text_same(labels[i].key, AGENT_COPY_SCOPE_LABEL))
            return true;
    return false;
}

bool host_row_is_agent(const struct host *host, const struct host_artifact *row)
{
    return host_is_agent(row->told.name, host->labels, host->label_count);
}
