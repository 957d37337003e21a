#include "agent/sync/sync_request.h"

#include <jansson.h>

#include "agent/confine/confine.h"
#include "agent/flags/flags.h"
#include "agent/launch/launched.h"
#include "agent/sync/artifact_report.h"
#include "base/archive/agent_copy.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/levels.h"
#include "base/schema/json_text.h"

struct listing {
    json_t *artifacts;
    uint64_t node_level;
    struct edge_flags *flags;
};

static void add_artifact(void *context, const struct unit_report *report)
{
    const struct listing *listing = context;
    json_t *artifact =
        artifact_report(report, listing->node_level, edge_flags_are_outdated(listing->flags, report->name),
                        clock_monotonic_ms());
    launched_note_report(report);
    if (!artifact)
        return;
    if (launched_owns(report->name) && !report->well && report->why[0] &&
        !report->is_switching) /* it has no worker's sample to say so */
        json_put(artifact, "detail", json_string(report->why));
    const int failed = json_array_append_new(listing->artifacts, artifact);
    CHECK(failed == 0, "out of memory");
}

static json_t *labels_json(const struct edge_settings *settings)
{
    json_t *labels = json_object();
    for (size_t i = 0; i < settings->label_count && i < LABELS_MAX; i++)
        json_put(labels, settings->labels[i].key, json_string(settings->labels[i].value));
    if (launched_is_on()) {
        json_put(labels, AGENT_COPY_SCOPE_LABEL, json_string(AGENT_COPY_SCOPE_VALUE));
        json_put(labels, AGENT_COPY_ARCH_LABEL, json_string(AGENT_COPY_ARCH));
    }
    return labels;
}

/** Nobody here can do them. */
static json_t *refused_orders(const struct sync_answer *answer)
{
    json_t *ends = json_array();
    for (uint32_t i = 0; i < answer->relay_order_count; i++)
        (void)json_array_append_new(
            ends, json_pack("{s:s, s:b, s:s}", "order_id", answer->relay_orders[i].order_id, "failed", 1,
                            "detail", "no relay runs on this host; see `edgectl relay status` there"));
    return json_pack("{s:o}", "ends", ends);
}

static void add_flags(struct agent *agent, json_t *json)
{
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES];
    const bool written = edge_flags_tags(agent_flags(agent), tag, seen);
    json_put(json, "flags", json_string(tag));
    json_put(json, "flags_seen", json_string(seen));
    json_put(json, "flags_unwritten", json_boolean(!written));
}

static void add_returns(void *returns, const struct unit_report *report)
{
    artifact_report_returns(report, returns);
}

static json_t *describe_memory(struct agent *agent, const struct sync_answer *last)
{
    json_t *memory = edge_flags_compare(agent_flags(agent)), *returns = json_array();
    (void)agent_each(agent, add_returns, returns);
    json_put(memory, "returns", returns);
    json_put(memory, "heard_index", json_integer((json_int_t)last->seen.index));
    return memory;
}

bool sync_write(struct agent *agent, const struct sync_answer *last, const struct sync_state *state,
                const char *incarnation, struct bytes *out)
{
    json_t *json = json_object(), *artifacts = json_array();
    sync_add_drain(agent_drain_progress(agent), json);
    edge_flags_report(agent_flags(agent), artifacts);
    json_put(json, "takes_staged", json_true());
    const bool looked =
        agent_each(agent, add_artifact, &(struct listing){artifacts, last->node_level, agent_flags(agent)});
    json_put(json, "incarnation", json_string(incarnation));
    json_put(json, "seq", json_integer((json_int_t)state->seq));
    json_put(json, "agent_version", json_string(AUTONOMY_VERSION));
    if (last->node_level >= LEVEL_8)
        json_put(json, "is_whole", json_true());
    if (last->node_level >= LEVEL_8 && confine_landlock_abi() == 0)
        json_put(json, "is_unconfined", json_true());
    if (last->node_level >= LEVEL_8 && agent_lacks_flag_port(agent))
        json_put(json, "lacks_flag_port", json_true());
    json_put(json, "labels", labels_json(agent_settings(agent)));
    if (last->node_level >= LEVEL_8 && state->authority[0])
        json_put(json, "authority", json_string(state->authority));
    if (state->seen.cluster_id)
        json_put(json, "seen", sync_describe_seen(state));
    if (last->is_ahead)
        json_put(json, "memory", describe_memory(agent, last));
    json_put(json, "artifacts", artifacts);
    add_flags(agent, json);
    flags_base_report(edge_flags_base(agent_flags(agent)), json);
    sync_add_bearings(state, edge_flags_report_local(agent_flags(agent)), json);
    if (last->logs != NULL)
        json_put(json, "logs", json_incref(last->logs));
    if (agent_relay(agent))
        json_put(json, "relay", relay_fleet_report(agent_relay(agent)));
    else if (last->relay_order_count > 0)
        json_put(json, "relay", refused_orders(last));
    const bool written = json_text(json, JSON_COMPACT, out);
    CHECK(written, "a report has bounds");
    json_decref(json);
    return looked;
}
