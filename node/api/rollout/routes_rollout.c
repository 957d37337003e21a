/* The routes of plans. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "fsm/answers.h"
#include "fsm/attention/attention.h"
#include "fsm/result.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/retention_view.h"
#include "fsm/rollout/view/undo_view.h"
#include "fsm/rollout/view/view.h"
#include "node/api/routes.h"
#include "node/files/files.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"

/* A plan without an id gets one that follows from the request: a repeat of the request means the same plan.
 */
static void make_plan_id(struct request *request)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[17];
    struct hash *hash = hash_new();
    hash_update(hash, request->principal, strlen(request->principal) + 1);
    hash_update(hash, request->request_id, strlen(request->request_id));
    hash_finish(hash, digest);
    hash_free(hash);
    hex_encode(digest, 8, hex);
    json_object_set_new(request->json, "plan_id", json_sprintf("plan-%s", hex));
}

static enum error_code rollout_create(struct request *request, struct error *error)
{
    bool publish = false, dry_run = false;
    enum error_code code = query_bool(request, "publish", &publish, error);
    if (code == ERROR_OK)
        code = query_bool(request, "dry_run", &dry_run, error);
    if (code != ERROR_OK)
        return code;
    if (publish)
        json_object_set_new(request->json, "publish", json_true());
    if (dry_run) { /* everything that a change goes through, but for the log */
        request->parsed = flow_command(request, &rollout_create_command, error);
        return request->parsed != NULL ? ERROR_OK : error->code;
    }
    const json_t *plan_id = json_object_get(request->json, "plan_id");
    if (plan_id == NULL || json_is_null(plan_id))
        make_plan_id(request);
    return ERROR_OK;
}

enum error_code answer_refused_trial(struct request *request, struct view *view, enum error_code code,
                                     struct plan_refusal *refusal)
{
    if (code == ERROR_OK && !result_succeeded(refusal->code)) {
        request->outcome.code = refusal->code;
        request->outcome.index = view_index(view);
        request->outcome.body = bytes_span(&refusal->body);
        flow_change_answer(request);
    }
    bytes_done(&refusal->body);
    return code;
}

static enum error_code rollout_trial(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    struct plan_refusal refusal = {0};
    bytes_init(&refusal.body, 0);
    const enum error_code code =
        view_plan_trial(view, request->parsed, request->principal, request->credential,
                        service_wall_ms(request->service), &refusal, out, error);
    return answer_refused_trial(request, view, code, &refusal);
}

static enum revert_pace find_default_pace(struct request *request)
{
    const char *plan_id = request_parameter(request, "plan_id");
    enum revert_pace pace = REVERT_STAGED;
    struct view *view;
    struct plan plan;
    if (json_array_size(json_object_get(request->json, "with_plans")) > 0 || /* they would get its pace */
        service_view(request->service, &view, &(struct error){0}) != ERROR_OK)
        return pace;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    if (name_valid(plan_id) && plan_read_alone(view_reader(view), plan_id, &arena, &plan))
        pace = plan_default_pace(&plan, ROLLBACK_BY_REQUEST);
    service_view_close(request->service, view);
    return pace;
}

/* The node fills the default in, because the log can't tell an absent pace from immediate. */
static enum error_code choose_pace(struct request *request, struct error *error)
{
    const json_t *pace = json_object_get(request->json, "pace");
    (void)error;
    if (pace == NULL || json_is_null(pace))
        json_object_set_new(request->json, "pace",
                            json_string(revert_pace_names[find_default_pace(request)]));
    return ERROR_OK;
}

static enum error_code rollout_list(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    return view_plans(view, request_query(request, "phase"), request->parsed, out, error);
}

static enum error_code rollout_get(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    const uint64_t now_ms = service_wall_ms(request->service);
    bool with_nodes = true;
    enum error_code code = query_bool(request, "nodes", &with_nodes, error);
    if (code == ERROR_OK)
        code = view_plan_with(view, request_parameter(request, "plan_id"), now_ms, with_nodes, out, error);
    if (code == ERROR_OK)
        attention_describe_plan(view, now_ms, request->parsed, *out);
    return code;
}

static enum error_code rollout_nodes(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    const char *plan_id = request_parameter(request, "plan_id");
    const enum error_code code =
        view_plan_nodes(view, plan_id, request_query(request, "state"), request->parsed, out, error);
    if (code == ERROR_NOT_FOUND)
        rollout_missing(request, view, plan_id, "not_found");
    return code;
}

static enum error_code rollout_node(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    const char *plan_id = request_parameter(request, "plan_id");
    enum error_code code = view_plan_node(view, plan_id, request_parameter(request, "node_id"), out, error);
    if (code == ERROR_NOT_FOUND)
        rollout_missing(request, view, plan_id, "not_found");
    return code;
}

static enum error_code artifact_rollout(struct request *request, struct view *view, json_t **out,
                                        struct error *error)
{
    const uint64_t now_ms = service_wall_ms(request->service);
    const enum error_code code =
        view_artifact_plan(view, request_parameter(request, "artifact"), now_ms, out, error);
    if (code == ERROR_OK)
        attention_describe_plan(view, now_ms, NULL, *out);
    return code;
}

static bool has_archive(void *files, const char *artifact, const char *sha256)
{
    struct file_id id;
    return files != NULL && file_id_make(artifact, sha256, &id) && files_exist(files, &id);
}

static enum error_code artifact_undo(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    const struct undo_request asked = {.version = request_query(request, "version"),
                                       .to = request_query(request, "to"),
                                       .labels = request_query(request, "labels"),
                                       .has_archive = has_archive,
                                       .context = server_files(request->server)};
    return view_undo_with(view, request_parameter(request, "artifact"), &asked, out, error);
}

static enum error_code rollout_stuck_check(struct request *request, struct error *error)
{
    uint64_t *threshold_ms = arena_new(&request->arena, sizeof(*threshold_ms));
    enum error_code code = query_u64(request, "threshold_seconds", threshold_ms, error);
    *threshold_ms *= 1000;
    request->parsed = threshold_ms;
    return code;
}

static enum error_code rollout_stuck(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    const uint64_t *threshold_ms = request->parsed;
    return view_stuck(view, *threshold_ms, service_wall_ms(request->service), out, error);
}

void rollout_missing(struct request *request, struct view *view, const char *plan_id, const char *within)
{
    struct error ignored = {0};
    json_t *plan = NULL;
    bool known = view_plan(view, plan_id, &plan, &ignored) == ERROR_OK;
    json_decref(plan);
    request->missing = known ? within : "plan_not_found";
}

static enum error_code rollout_gates(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    const char *plan_id = request_parameter(request, "plan_id");
    enum error_code code = view_gates(view, plan_id, request_parameter(request, "stage_id"),
                                      service_wall_ms(request->service), out, error);
    if (code == ERROR_NOT_FOUND)
        rollout_missing(request, view, plan_id, "stage_not_found");
    return code;
}

#define PLAN_EXAMPLE                                                                                         \
    EXAMPLE("{\"plan_id\": \"checkout-2.4.1\", \"artifact\": {\"name\": \"checkout\", \"version\": "         \
            "\"2.4.1\", \"previous_version\": \"2.4.0\"}, \"stages\": [{\"stage_id\": \"canary\", "          \
            "\"target\": {\"percent\": 5}, \"gates\": [{\"kind\": \"time_soak\", \"seconds\": 600}, "        \
            "{\"kind\": \"manual\"}]}, {\"stage_id\": \"all\", \"target\": {\"percent\": 100}}], "           \
            "\"reason\": \"release 2.4.1\"}")

static enum error_code retention_get(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    uint64_t trial_seconds = 0;
    const enum error_code code = query_u64(request, "keep_seconds", &trial_seconds, error);
    return code != ERROR_OK
               ? code
               : view_retention(view, trial_seconds, service_wall_ms(request->service), out, error);
}

const struct route rollout_routes[] = {
    LIST("/v1/rollouts", rollout_list, "limit cursor phase", AGENTS_TOO, .id = "list_rollouts",
         .about = "Plans, ordered by id.", ANSWERS(&plan_page_shape)),
    CHANGE("POST", "/v1/rollouts", &rollout_create_command, .query = "publish dry_run",
           .prepare = rollout_create, .view = rollout_trial, .bound = BOUND_PLAN, .tried = &plan_trial_shape,
           .id = "create_rollout", .about = "Creates a plan: a draft, unless it is published at once.",
           .location = "/v1/rollouts/{plan_id}", PLAN_EXAMPLE),
    READ("/v1/rollouts/stuck", rollout_stuck, BOUND_SUMMARY, NULL, .prepare = rollout_stuck_check,
         .query = "threshold_seconds", AGENTS_TOO, .id = "list_stuck_rollouts",
         .about = "Plans that have not moved for a while, longest stall first.", ANSWERS(&plan_stuck_shape)),
    READ("/v1/rollouts/{plan_id}", rollout_get, BOUND_PLAN, "plan_not_found", .query = "nodes asked_ms",
         .fetch = wait_ask_hosts, AGENTS_TOO, .id = "get_rollout",
         .about = "One plan in full: its stages, gates and hosts.", ANSWERS(&plan_answer_shape)),
    CHANGE("DELETE", "/v1/rollouts/{plan_id}", &rollout_delete_command, .query = "reason",
           .prepare = query_reason, .id = "delete_rollout",
           .about = "Deletes a draft; any other plan stays on record.",
           EXAMPLE("{\"reason\": \"a typing mistake\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/publish", &rollout_publish_command, .id = "publish_rollout",
           .about = "Starts a draft, at once or at its start_at.",
           EXAMPLE("{\"reason\": \"release 2.4.1\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/pause", &rollout_pause_command, .id = "pause_rollout",
           .about = "Pauses a plan or its rollback until it is resumed.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/resume", &rollout_resume_command, .id = "resume_rollout",
           .about = "Resumes a paused plan.", EXAMPLE("{\"reason\": \"it was the load balancer\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/cancel", &rollout_cancel_command, .id = "cancel_rollout",
           .about = "Ends a plan that no host has activated.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/halt", &rollout_halt_command, .id = "halt_rollout",
           .about = "Stops the open stage for good; the plan stays and can be recovered.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/recover", &rollout_recover_command, .prepare = choose_pace,
           .id = "recover_rollout",
           .about = "Retries a plan's gates, rolls the plan back, or skips its failed stage.",
           EXAMPLE("{\"strategy\": \"rollback\", \"reason\": \"error rate is up\"}")),
    READ("/v1/rollouts/{plan_id}/stages/{stage_id}/gates", rollout_gates, BOUND_PLAN, NULL, AGENTS_TOO,
         .id = "get_gates", .about = "A stage's gates, and what each waits for.", ANSWERS(&plan_gates_shape)),
    CHANGE("POST", "/v1/rollouts/{plan_id}/stages/{stage_id}/gates/approve", &rollout_gate_approve_command,
           .id = "approve_gates", .about = "Passes the open stage's manual gate.",
           EXAMPLE("{\"reason\": \"canary looks good\"}")),
    LIST("/v1/rollouts/{plan_id}/nodes", rollout_nodes, "limit cursor state", .not_found = "plan_not_found",
         AGENTS_TOO, .id = "list_rollout_nodes",
         .about = "The plan's hosts, ordered by id, or those in one state.", ANSWERS(&plan_node_page_shape)),
    READ("/v1/rollouts/{plan_id}/nodes/{node_id}", rollout_node, BOUND_FEW, NULL, AGENTS_TOO,
         .id = "get_rollout_node", .about = "One host's progress in the plan.", ANSWERS(&plan_node_shape)),
    READ("/v1/artifacts/{artifact}/rollout", artifact_rollout, BOUND_PLAN, "not_found", AGENTS_TOO,
         .id = "get_artifact_rollout", .about = "The artifact's newest plan that has started, in full.",
         ANSWERS(&plan_answer_shape)),
    {.method = "GET",
     .path = "/v1/artifacts/{artifact}/undo",
     .kind = ROUTE_READ,
     .bound = BOUND_PLAN,
     .view = artifact_undo,
     .not_found = "not_found",
     .query = "version to labels",
     .id = "get_artifact_undo",
     .about = "What `autonomy rollout undo` would roll back, and to which versions; changes nothing.",
     ANSWERS(&undo_shape)},
    CHANGE("POST", "/v1/rollouts/{plan_id}/nodes/{node_id}", &rollout_node_command, .id = "report_node",
           .about = "Reports a host's progress in the plan.",
           EXAMPLE("{\"state\": \"activated\", \"version\": \"2.4.1\"}")),
    {.method = "GET",
     .path = "/v1/retention",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = retention_get,
     .query = "keep_seconds",
     .id = "get_retention",
     .about = "How long ended plans keep their host records, and how many have expired.",
     ANSWERS(&retention_shape)},
    CHANGE("PUT", "/v1/retention", &retention_set_command, .id = "set_retention",
           .about = "Sets the retention. Expired host records are deleted for good.",
           EXAMPLE("{\"keep_seconds\": 7776000, \"reason\": \"a quarter is enough\"}")),
    {0},
};
