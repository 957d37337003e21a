/* Which hosts a restart or a change of settings applies to. */
#include <stdlib.h>
#include <string.h>

#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/turns/standing.h"

/* Fuzzed by: route */

static const struct field request_fields[] = {
    ROW(restart_request, artifact, FIELD_NAME, .required = true),
    ROW(restart_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW(restart_request, labels, FIELD_MAP, .count_offset = offsetof(struct restart_request, label_count),
        .max = PLAN_LABELS_MAX, .help = "only hosts that have all of them"),
    ROW(restart_request, max_parallel, FIELD_U64, .min = 1, .max = RESTART_PARALLEL_MAX,
        .help = "hosts at the same time, once the first one was restarted; 1 by default"),
    ROW(restart_request, healthy_seconds, FIELD_U64, .min = 1, .max = RESTART_HEALTHY_SECONDS_MAX,
        .help = "how long each new worker has to run well; 60 by default"),
    ROW(restart_request, despite_one_per, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "ignores the one_per of the hosts' plans"),
    ROW_AS(restart_request, host_id, "host", FIELD_NAME, .omit_empty = true, .level = ADDED_LATER,
           .help = "only this host"),
    ROW(restart_request, revision, FIELD_NAME, .hidden = true, .level = ADDED_LATER),
    ROW(restart_request, is_undo, FIELD_BOOL, .hidden = true, .level = ADDED_LATER),
    ROW(restart_request, despite_adopted, FIELD_BOOL, .hidden = true, .level = ADDED_LATER),
};
const struct schema restart_request_schema = SCHEMA("fleet.restart", struct restart_request, request_fields);

bool restart_reaches(struct reader reader, const struct restart_request *request, const struct host *host)
{
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    return candidate_has_labels(&who, request->labels, request->label_count) &&
           (request->revision == NULL || !environment_withholds(reader, request->labels, request->label_count,
                                                                host->labels, host->label_count));
}

struct restart_request restart_narrow(struct reader reader, const struct restart_request *request,
                                      struct arena *arena)
{
    struct restart_request self = *request;
    if (reader_meta(reader)->level < LEVEL_8 || request->revision == NULL)
        return self;
    const struct environments all = environments_read(reader, arena);
    size_t place = 0;
    while (all.count > 0 && place < self.label_count && strcmp(self.labels[place].key, all.label) < 0)
        place++;
    if (all.count == 0 || (place < self.label_count && strcmp(self.labels[place].key, all.label) == 0))
        return self;
    self.labels = arena_new(arena, ++self.label_count * sizeof *self.labels);
    for (size_t i = 0; i < request->label_count; i++)
        self.labels[i + (i >= place)] = request->labels[i];
    self.labels[place] = (struct field_pair){all.label, all.names[PRODUCTION]};
    return self;
}

/* Gives the request those labels of the host's release that the host still has, and its environment's
 * label. */
static void take_peers(struct reader reader, const struct host *host, struct arena *arena,
                       struct restart_request *request)
{
    const struct environments all = environments_read(reader, arena);
    const struct host_artifact *row = host_artifact(host, request->artifact);
    struct field_pair *scope = NULL;
    struct plan plan;
    const size_t count =
        row != NULL && row->plan_id != NULL && plan_read_alone(reader, row->plan_id, arena, &plan)
            ? plan_find_scope(&plan, arena, &scope)
            : 0;
    const struct candidate release = {.labels = scope, .label_count = count};
    request->labels = arena_new(arena, (host->label_count + 1) * sizeof *request->labels);
    for (size_t i = 0; i < host->label_count; i++)
        if (candidate_has_labels(&release, &host->labels[i], 1) ||
            environment_is_named(&all, &host->labels[i], 1))
            request->labels[request->label_count++] = host->labels[i];
}

struct restart_request restart_complete(struct reader reader, const struct restart_request *request,
                                        struct arena *arena)
{
    struct restart_request whole = *request;
    struct host host;
    if (whole.max_parallel == 0)
        whole.max_parallel = 1;
    if (whole.healthy_seconds == 0)
        whole.healthy_seconds = PLAN_HEALTHY_SECONDS_DEFAULT;
    if (whole.host_id != NULL && whole.label_count == 0 && host_read(reader, whole.host_id, arena, &host))
        take_peers(reader, &host, arena, &whole);
    return whole;
}

bool restart_reaches_all_environments(struct reader reader, const struct restart_request *request,
                                      struct arena *arena)
{
    const struct environments all = environments_read(reader, arena);
    const struct restart_request reach = restart_narrow(reader, request, arena);
    return reach.host_id == NULL && !environment_is_named(&all, reach.labels, reach.label_count);
}

bool restart_has_peer(struct reader reader, const struct restart_request *request, const struct host *host)
{
    const struct host_artifact *row = host_artifact(host, request->artifact);
    return row != NULL && host_version_on(row) != NULL && restart_reaches(reader, request, host);
}

bool restart_row_lacks(const struct host_artifact *row, const char *revision)
{
    return (row->told.is_behind || !revisions_are_same(row->told.revision, revision)) &&
           !text_same(host_version_on(row), HOST_NO_VERSION);
}

bool restart_concerns(struct reader reader, const struct restart_request *request, const struct host *host)
{
    return restart_has_peer(reader, request, host) &&
           (request->host_id == NULL || strcmp(request->host_id, host->host_id) == 0) &&
           (request->revision == NULL ||
            restart_row_lacks(host_artifact(host, request->artifact), request->revision));
}

/* Agents before 0.3.0 ignore the order to restart, and would never answer. */
static bool agent_restarts(const char *version)
{
    char *rest = NULL;
    if (!text_given(version) || strspn(version, "0123456789") == 0)
        return false;
    return strtoull(version, &rest, 10) > 0 || (rest[0] == '.' && strtoull(rest + 1, NULL, 10) >= 3);
}

const char *restart_obstacle(const struct host *host, const struct host_artifact *row)
{
    return !agent_restarts(host->agent_version) ? "its agent is older than 0.3.0, and can't restart a worker"
           : standing_of(host, NULL) == STANDING_DRAINED ? "it is in maintenance"
           : standing_of(host, row) == STANDING_DRAINED  ? "it is stopped there"
           : host->silent_ms != 0 || host->is_overdue    ? "it is silent"
                                                         : NULL;
}

bool restart_is_pending(const struct host_artifact *row)
{
    if (row->restart_id == NULL || evidence_says_up(&row->told))
        return false;
    return host_has_facts(&row->told) ? row->told.facts.activity != ACTIVITY_RESTARTING
                                      : host_activity_is_switch(host_last_status(row).activity);
}
