#include "node/api/flags/flag_scope.h"

#include "fsm/environment.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"

/* Fuzzed by: route */

/* A browser's stream can't have headers. */
const char *flag_scope_find_host(struct request *request)
{
    const char *header = request_header(request, "Autonomy-Host"),
               *host = header != NULL ? header : request_query(request, "host");
    return name_valid(host) ? host : NULL;
}

static uint32_t find_callers(struct request *request, struct reader reader, const struct environments *all,
                             const struct limits *limits, struct arena *arena)
{
    const char *host_id = flag_scope_find_host(request), *header = request_header(request, "Autonomy-Labels");
    struct field_pair label, *labels;
    struct host host;
    size_t count;
    if (limits != NULL && limits_find_environment(limits, arena, &label))
        return environment_of_labels(all, &label, 1);
    if (host_id != NULL && host_read(reader, host_id, arena, &host))
        return environment_of_labels(all, host.labels, host.label_count);
    return header != NULL && plan_labels_split(header, arena, &labels, &count)
               ? environment_of_labels(all, labels, count)
               : PRODUCTION;
}

enum error_code flag_scope_find(struct request *request, struct view *view, const struct limits *limits,
                                uint32_t *environment, struct error *error)
{
    const struct reader reader = view_reader(view);
    const char *text = request_query(request, "scope"), *fault = NULL;
    struct field_pair *scope;
    size_t count;
    SCOPED_ARENA(arena, 16u << 20);
    const struct environments all = environments_read(reader, &arena);
    *environment = PRODUCTION;
    if (text == NULL && all.count > 0)
        *environment = find_callers(request, reader, &all, limits, &arena);
    else if (text != NULL && !plan_labels_split(text, &arena, &scope, &count))
        fault = "scope: write it as KEY=VALUE, such as env=staging";
    else if (text != NULL && (fault = environment_find_fault(reader, scope, count, &arena)) == NULL)
        *environment = environment_of_labels(&all, scope, count);
    return fault != NULL ? error_set(error, ERROR_INVALID, "%s", fault) : ERROR_OK;
}

bool flag_scope_is_held(struct request *request, struct view *view)
{
    if (!adoption_holds_flags(view_reader(view)))
        return false;
    struct service_status *node = arena_new(&request->arena, sizeof *node);
    service_status(request->service, node);
    return !node->copy;
}
