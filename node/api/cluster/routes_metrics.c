/* GET /metrics: what this node counts, as Prometheus reads it. Local state only, never waiting for another node. */
#include <stdlib.h>

#include "base/check.h"
#include "base/invariant.h"
#include "base/log_queue.h"
#include "fsm/access/credential.h"
#include "node/api/routes.h"
#include "node/http/count.h"
#include "node/http/metrics.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"
#include "node/requests/bulletin.h"

static void count_tokens(struct service *service, struct metrics *metrics)
{
    struct view *view = NULL;
    struct error error = {0};
    if (service_view(service, &view, &error) != ERROR_OK)
        return;
    view_pass_time(view, service_state_time_ms(service));
    metrics->tokens_ending.of_hosts = credentials_ending(view_reader(view), ROOM_HOSTS);
    metrics->tokens_ending.of_others = credentials_ending(view_reader(view), ROOM_TOKENS);
    metrics->tokens_ending.known = view_result(view, &error) == ERROR_OK;
    service_view_close(service, view);
}

static void metrics_show(struct request *request)
{
    struct metrics *metrics = memory_zero(1, sizeof(*metrics));
    struct bytes text;
    service_status(request->service, &metrics->node);
    server_count(request->server, &metrics->http);
    usage_read(metrics->node.data_dir, &metrics->usage);
    metrics->archives = files_get_usage(server_files(request->server));
    metrics->dropped_lines = log_queue_dropped_total();
    metrics->broken_invariants = invariants_count_breaches();
    count_tokens(request->service, metrics);
    SCOPED_BYTES(census, 0);
    bulletin_read(request->service, &census); /* also on a follower, so that it counts as soon as it leads */
    if (metrics->node.consensus.ready)
        metrics->census = bytes_span(&census);
    bytes_init(&text, 0);
    metrics_write(metrics, &text);
    request->answer.index = metrics->node.consensus.applied_index;
    request->answer.term = metrics->node.consensus.term;
    free(metrics);
    answer_raw(request, 200, METRICS_CONTENT_TYPE, &text);
}

const struct route metrics_routes[] = {
    LOCAL("/metrics", metrics_show, .bound = BOUND_METRICS, .current = true,
          .permission = PERMISSION_READ_METRICS, .id = "get_metrics",
          .about = "This node's metrics, as Prometheus text.", .content = METRICS_CONTENT_TYPE),
    {0},
};
