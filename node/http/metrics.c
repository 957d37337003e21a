#include "node/http/metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fsm/attention/census.h"
#include "fsm/fleet/agents.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"
#include "node/requests/margin.h"
#include "node/requests/warnings.h"

enum read {
    READ_WRITE, /* by the row's function */
    READ_U64,
    READ_KNOWN, /* the same, but UINT64_MAX is unknown, and left out */
    READ_U32,
    READ_BOOL,
    READ_US,
    READ_MS,    /* UINT64_MAX: unknown, and left out */
    READ_TIMES, /* a histogram of microseconds */
    READ_SIZES  /* a histogram of plain numbers */
};

struct metric_writer {
    const struct metric *metric;
    struct bytes *out;
};

const uint16_t metrics_codes[METRICS_CODES - 2] = {200, 201, 202, 204, 206, 304, 400, 401, 403,
                                                   404, 405, 408, 409, 410, 412, 413, 414, 415,
                                                   416, 422, 429, 500, 502, 503, 504};
#define CODE_OTHER   (METRICS_CODES - 2)
#define CODE_ABORTED (METRICS_CODES - 1)

uint32_t metrics_code(uint32_t status)
{
    if (status == 0)
        return CODE_ABORTED;
    for (uint32_t i = 0; i < CODE_OTHER; i++)
        if (metrics_codes[i] == status)
            return i;
    return CODE_OTHER;
}

/* --- samples --- */

static void append_label(struct bytes *out, const char *name, const char *value)
{
    bytes_printf(out, "%s=\"", name);
    for (; *value != '\0'; value++)
        if (*value == '\n')
            bytes_append_text(out, "\\n");
        else if (*value == '"' || *value == '\\')
            bytes_printf(out, "\\%c", *value);
        else
            bytes_append(out, value, 1);
    bytes_append_text(out, "\"");
}

/* Without floating point: what is counted in integers is shown exactly. */
static void append_value(struct bytes *out, uint64_t value, uint64_t scale)
{
    if (scale == 1000000)
        bytes_printf(out, "%" PRIu64 ".%06" PRIu64, value / scale, value % scale);
    else if (scale == 1000)
        bytes_printf(out, "%" PRIu64 ".%03" PRIu64, value / scale, value % scale);
    else
        bytes_printf(out, "%" PRIu64, value);
}

/* One line. @param labels  finished text without braces, "" for none */
static void sample(struct metric_writer *self, const char *suffix, const char *labels, uint64_t value,
                   uint64_t scale)
{
    bytes_printf(self->out, "%s%s", self->metric->name, suffix);
    if (labels[0] != '\0')
        bytes_printf(self->out, "{%s}", labels);
    bytes_append_text(self->out, " ");
    append_value(self->out, value, scale);
    bytes_append_text(self->out, "\n");
}

static void sample_with(struct metric_writer *self, const char *label, const char *text, uint64_t value,
                        uint64_t scale)
{
    bytes_append_text(self->out, self->metric->name);
    bytes_append_text(self->out, "{");
    append_label(self->out, label, text);
    bytes_append_text(self->out, "} ");
    append_value(self->out, value, scale);
    bytes_append_text(self->out, "\n");
}

/* @param labels  as for sample() */
static void histogram(struct metric_writer *self, const char *labels, const struct histogram *histogram,
                      uint64_t scale)
{
    const uint64_t *bounds = scale == 1 ? histogram_sizes : histogram_times_us;
    const char *comma = labels[0] != '\0' ? "," : "";
    uint64_t total = 0;
    for (uint32_t i = 0; i < HISTOGRAM_BOUNDS; i++) {
        total += histogram->counts[i];
        bytes_printf(self->out, "%s_bucket{%s%sle=\"", self->metric->name, labels, comma);
        append_value(self->out, bounds[i], scale);
        bytes_printf(self->out, "\"} %" PRIu64 "\n", total);
    }
    total += histogram->counts[HISTOGRAM_BOUNDS];
    bytes_printf(self->out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", self->metric->name, labels, comma,
                 total);
    sample(self, "_sum", labels, histogram->sum, scale);
    sample(self, "_count", labels, total, 1);
}

/* --- rows with labels --- */

static void write_build(struct metric_writer *writer, const struct metrics *metrics)
{
    (void)metrics;
    bytes_printf(writer->out, "%s{", writer->metric->name);
    append_label(writer->out, "version", service_version());
    bytes_append_text(writer->out, ",");
    append_label(writer->out, "commit", service_commit());
    bytes_printf(writer->out, ",level=\"%u\",schema=\"%u\"} 1\n", (unsigned)FSM_LEVEL, (unsigned)FSM_SCHEMA);
}

static void write_requests(struct metric_writer *writer, const struct metrics *metrics)
{
    for (uint32_t r = 0; r < metrics->http.route_count; r++)
        for (uint32_t c = 0; c < METRICS_CODES; c++) {
            uint64_t value = metrics->http.routes[r].by_code[c];
            if (value == 0 && c != 0) /* 200 is there from the start: a rate begins at its first request */
                continue;
            bytes_printf(writer->out, "%s{", writer->metric->name);
            append_label(writer->out, "method", metrics->http.routes[r].method);
            bytes_append_text(writer->out, ",");
            append_label(writer->out, "route", metrics->http.routes[r].path);
            if (c < CODE_OTHER)
                bytes_printf(writer->out, ",code=\"%u\"} ", metrics_codes[c]);
            else
                bytes_printf(writer->out, ",code=\"%s\"} ", c == CODE_OTHER ? "other" : "aborted");
            bytes_printf(writer->out, "%" PRIu64 "\n", value);
        }
}

static void write_durations(struct metric_writer *writer, const struct metrics *metrics)
{
    static const char *const labels[KIND_COUNT] = {
        [KIND_LOCAL] = "kind=\"local\"",   [KIND_READ] = "kind=\"read\"", [KIND_WAIT] = "kind=\"wait\"",
        [KIND_SCAN] = "kind=\"scan\"",     [KIND_ACT] = "kind=\"act\"",   [KIND_NONE] = "kind=\"none\"",
        [KIND_CHANGE] = "kind=\"change\"",
    };
    for (uint32_t i = 0; i < KIND_COUNT; i++)
        histogram(writer, labels[i], &metrics->http.duration_us[i], 1000000);
}

static void write_changes(struct metric_writer *writer, const struct metrics *metrics)
{
    static const char *const names[CHANGE_END_COUNT] = {
        [CHANGE_APPLIED] = "applied", [CHANGE_REFUSED] = "refused",         [CHANGE_REPEATED] = "repeated",
        [CHANGE_UNKNOWN] = "unknown", [CHANGE_UNAVAILABLE] = "unavailable", [CHANGE_BUSY] = "busy",
        [CHANGE_FAILED] = "failed",
    };
    for (uint32_t i = 0; i < CHANGE_END_COUNT; i++)
        sample_with(writer, "outcome", names[i], metrics->node.counts.changes[i], 1);
}

static void write_quorum_health(struct metric_writer *writer, const struct metrics *metrics)
{
    static const char *const states[] = {"healthy", "degraded", "lost"};
    const char *health = metrics->node.quorum_health != NULL ? metrics->node.quorum_health : "lost";
    for (uint32_t i = 0; i < 3; i++)
        sample_with(writer, "state", states[i], strcmp(states[i], health) == 0, 1);
}

static void write_members(struct metric_writer *writer, const struct metrics *metrics)
{
    static const char *const roles[] = {
        [MEMBER_STANDBY] = "standby", [MEMBER_VOTER] = "voter", [MEMBER_SPARE] = "spare"};
    uint64_t counts[3] = {0};
    for (uint32_t i = 0; i < metrics->node.consensus.member_count; i++)
        counts[metrics->node.consensus.members[i].role]++;
    for (uint32_t i = 0; i < 3; i++)
        sample_with(writer, "role", roles[i], counts[i], 1);
}

struct states {
    const char *label, *const *names;
    uint32_t first, end; /* of the names */
    enum tally at;
};

static void write_tally(struct metric_writer *writer, const struct metrics *metrics,
                        const struct states *states)
{
    for (uint32_t i = states->first; i < states->end; i++)
        sample_with(writer, states->label, states->names[i], metrics->node.tally[states->at + i], 1);
}

static void write_plans(struct metric_writer *writer, const struct metrics *metrics)
{
    write_tally(writer, metrics,
                &(struct states){"phase", plan_phase_names, 0, PLAN_PHASE_COUNT, TALLY_PLANS});
}

static void write_stages(struct metric_writer *writer, const struct metrics *metrics)
{
    write_tally(writer, metrics,
                &(struct states){"phase", stage_phase_names, 0, STAGE_PHASE_COUNT, TALLY_STAGES});
}

static void write_rollbacks(struct metric_writer *writer, const struct metrics *metrics)
{
    write_tally(writer, metrics,
                &(struct states){"state", revert_state_names, REVERT_NONE + 1, REVERT_NO_TARGET + 1,
                                 TALLY_ROLLBACKS});
}

static void write_monitors(struct metric_writer *writer, const struct metrics *metrics)
{
    write_tally(
        writer, metrics,
        &(struct states){"state", monitor_phase_names, MONITOR_WATCHING + 1, MONITOR_PHASES, TALLY_MONITORS});
}

static void write_hosts(struct metric_writer *writer, const struct metrics *metrics)
{
    write_tally(writer, metrics, &(struct states){"state", host_health_names, 0, HEALTH_COUNT, TALLY_HOSTS});
}

static void write_agents(struct metric_writer *writer, const struct metrics *metrics)
{
    struct agent_count counts[AGENT_COUNTS_MAX];
    const uint32_t count = agents_list_counts(metrics->node.tally, counts);
    for (uint32_t i = 0; i < count; i++)
        sample_with(writer, "version", counts[i].version, counts[i].hosts, 1);
}

static void write_tokens_ending(struct metric_writer *writer, const struct metrics *metrics)
{
    if (!metrics->tokens_ending.known)
        return;
    sample_with(writer, "of", "hosts", metrics->tokens_ending.of_hosts, 1);
    sample_with(writer, "of", "others", metrics->tokens_ending.of_others, 1);
}

/* The row's `offset` is the kind of its samples. */
static void write_census(struct metric_writer *writer, const struct metrics *metrics)
{
    struct census_sample each;
    char name[32];
    for (size_t at = 0; at < metrics->census.bytes; at += sizeof each) {
        memcpy(&each, (const char *)metrics->census.data + at, sizeof each);
        if (each.kind != writer->metric->offset)
            continue;
        const char *names = writer->metric->labels;
        bytes_append_text(writer->out, writer->metric->name);
        for (uint32_t i = 0; *names != '\0'; i++) {
            const size_t length = strcspn(names, " ");
            snprintf(name, sizeof name, "%c%.*s", i == 0 ? '{' : ',', (int)length, names);
            append_label(writer->out, name, each.labels[i]);
            names += length + (names[length] == ' ');
        }
        bytes_printf(writer->out, "%s %" PRIu64 "\n", names == writer->metric->labels ? "" : "}", each.value);
    }
}

static void write_comparisons(struct metric_writer *writer, const struct metrics *metrics)
{
    const struct scrub_comparisons *counts = &metrics->node.scrub.comparisons;
    sample_with(writer, "verdict", "agrees", counts->agreed, 1);
    sample_with(writer, "verdict", "differs", counts->differed, 1);
    sample_with(writer, "verdict", "disputed", counts->disputed, 1);
}

static void write_trouble(struct metric_writer *writer, const struct metrics *metrics)
{
    for (uint32_t kind = TROUBLE_NONE + 1; kind < TROUBLE_COUNT; kind++)
        sample_with(writer, "kind", state_trouble_names[kind], metrics->node.scrub.own.kind == kind, 1);
}

static void write_leading(struct metric_writer *writer, const struct metrics *metrics)
{
    sample(writer, "", "", metrics->node.consensus.role == CONSENSUS_LEADER, 1);
}

static void write_leader_known(struct metric_writer *writer, const struct metrics *metrics)
{
    sample(writer, "", "", metrics->node.consensus.leader_id != 0, 1);
}

static void write_fenced(struct metric_writer *writer, const struct metrics *metrics)
{
    sample(writer, "", "", metrics->node.fenced != NULL && metrics->node.fenced[0] != '\0', 1);
}

/* --- rows by peer --- */

/* A member's name, or 16 hex digits while none is known. */
static const char *peer_name(const struct service_status *node, uint64_t node_id, char text[17])
{
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i].node_id == node_id && node->members[i].name[0] != '\0')
            return node->members[i].name;
    uint8_t id[8];
    put_u64(id, node_id);
    hex_encode(id, sizeof(id), text);
    return text;
}

static void write_by_peer(struct metric_writer *writer, const struct metrics *metrics, size_t offset)
{
    const struct service_counts *counts = &metrics->node.counts;
    for (uint32_t i = 0; i < counts->traffic_count; i++) {
        char text[17];
        uint64_t value;
        memcpy(&value, (const char *)&counts->traffic[i] + offset, sizeof(value));
        sample_with(writer, "peer", peer_name(&metrics->node, counts->traffic[i].node_id, text), value, 1);
    }
}

#define BY_PEER(field)                                                                                       \
    static void write_##field(struct metric_writer *writer, const struct metrics *metrics)                   \
    {                                                                                                        \
        write_by_peer(writer, metrics, offsetof(struct consensus_traffic, field));                           \
    }
BY_PEER(sent_frames)
BY_PEER(sent_bytes)
BY_PEER(received_frames)
BY_PEER(received_bytes)
BY_PEER(dropped_frames)
BY_PEER(connects)
BY_PEER(queued_bytes)

static void write_each_peer(struct metric_writer *writer, const struct metrics *metrics,
                            void (*write)(struct metric_writer *writer, const char *name,
                                          const struct consensus_member *member))
{
    const struct consensus_status *status = &metrics->node.consensus;
    for (uint32_t i = 0; i < status->member_count; i++) {
        char text[17];
        if (status->members[i].node_id != status->node_id)
            write(writer, peer_name(&metrics->node, status->members[i].node_id, text), &status->members[i]);
    }
}

static void connected(struct metric_writer *writer, const char *name, const struct consensus_member *member)
{
    sample_with(writer, "peer", name, member->connected, 1);
}

static void write_connected(struct metric_writer *writer, const struct metrics *metrics)
{
    write_each_peer(writer, metrics, connected);
}

static void match(struct metric_writer *writer, const char *name, const struct consensus_member *member)
{
    if (member->match_index != 0)
        sample_with(writer, "peer", name, member->match_index, 1);
}

static void write_match(struct metric_writer *writer, const struct metrics *metrics)
{
    write_each_peer(writer, metrics, match);
}

#define PEER_SECONDS(field)                                                                                  \
    static void sample_##field(struct metric_writer *writer, const char *name,                               \
                               const struct consensus_member *member)                                        \
    {                                                                                                        \
        if (member->field != CONSENSUS_UNKNOWN)                                                              \
            sample_with(writer, "peer", name, member->field, 1000);                                          \
    }                                                                                                        \
    static void write_##field(struct metric_writer *writer, const struct metrics *metrics)                   \
    {                                                                                                        \
        write_each_peer(writer, metrics, sample_##field);                                                    \
    }
PEER_SECONDS(heard_ms)
PEER_SECONDS(round_trip_ms)
PEER_SECONDS(sync_ms)
PEER_SECONDS(lag_ms)

/* --- health --- */

static void write_stale(struct metric_writer *writer, const struct metrics *metrics)
{
    sample(writer, "", "", metrics->node.freshness != NODE_CURRENT, 1);
}

static void write_voter_margin(struct metric_writer *writer, const struct metrics *metrics)
{
    struct margin margin;
    margin_measure(&metrics->node.consensus, &margin);
    if (margin.voters != CONSENSUS_UNKNOWN)
        sample(writer, "", "", margin.voters, 1);
}

static void write_zone_margin(struct metric_writer *writer, const struct metrics *metrics)
{
    struct margin margin;
    margin_measure(&metrics->node.consensus, &margin);
    for (uint32_t i = 0; i < margin.zone_count; i++)
        sample_with(writer, "zone", margin.zones[i].name, margin.zones[i].can_be_lost, 1);
}

static void write_warnings(struct metric_writer *writer, const struct metrics *metrics)
{
    const struct consensus_status *now = &metrics->node.consensus;
    for (const struct consensus_member *own = now->members; own < now->members + now->member_count; own++)
        for (enum node_warning kind = 0; kind < WARNING_COUNT && own->node_id == now->node_id; kind++)
            sample_with(writer, "kind", node_warning_names[kind],
                        warning_holds(now, own, kind, metrics->node.wall_ms), 1);
}

/* --- the table --- */

#define FIELD(how, field) .read = (how), .offset = offsetof(struct metrics, field)
#define CENSUS(kind)      .write = write_census, .offset = (kind)
#define BY(function)      .read = READ_WRITE, .write = (function)
#define COUNTER(metric_name, metric_unit, metric_labels, text, ...)                                          \
    {.name = "autonomy_" metric_name,                                                                        \
     .type = METRIC_COUNTER,                                                                                 \
     .unit = (metric_unit),                                                                                  \
     .labels = (metric_labels),                                                                              \
     .help = (text),                                                                                         \
     __VA_ARGS__}
#define GAUGE(metric_name, metric_unit, metric_labels, text, ...)                                            \
    {.name = "autonomy_" metric_name,                                                                        \
     .type = METRIC_GAUGE,                                                                                   \
     .unit = (metric_unit),                                                                                  \
     .labels = (metric_labels),                                                                              \
     .help = (text),                                                                                         \
     __VA_ARGS__}
#define HISTOGRAM(metric_name, metric_unit, metric_labels, text, ...)                                        \
    {.name = "autonomy_" metric_name,                                                                        \
     .type = METRIC_HISTOGRAM,                                                                               \
     .unit = (metric_unit),                                                                                  \
     .labels = (metric_labels),                                                                              \
     .help = (text),                                                                                         \
     __VA_ARGS__}

static const struct metric table[] = {
    GAUGE("build_info", "", "version commit level schema", "What this node was built from; always 1.",
          BY(write_build)),
    GAUGE("start_time_seconds", "seconds", "", "When this node started, since 1970.",
          FIELD(READ_MS, node.started_wall_ms)),

    COUNTER("http_requests_total", "", "method route code",
            "Requests that ended, by route template and status; aborted: the client disconnected.",
            BY(write_requests)),
    HISTOGRAM("http_request_duration_seconds", "seconds", "kind",
              "From a request's headers to the end of its answer, by kind of route.", BY(write_durations)),
    GAUGE("http_requests_in_flight", "", "", "Requests that have begun and aren't fully answered.",
          FIELD(READ_U64, http.in_flight)),
    COUNTER("http_connections_cut_total", "", "",
            "Connections cut because their client was slow, broke HTTP/2's rules, or held too much memory.",
            FIELD(READ_U64, http.cut)),
    COUNTER("http_connections_refused_total", "", "", "Connections past api.connections_per_address.",
            FIELD(READ_U64, http.refused)),
    COUNTER("http_connections_displaced_total", "", "",
            "Idle or unproven connections closed to make room for a new one.",
            FIELD(READ_U64, http.displaced)),
    GAUGE("http_host_connections", "", "",
          "Connections of hosts and flag streams, at the listener that has the most.",
          FIELD(READ_U64, http.of_hosts)),
    GAUGE("http_host_connections_limit", "", "", "The hosts' share of a listener's connections.",
          FIELD(READ_U64, http.of_hosts_max)),
    COUNTER("http_host_connections_refused_total", "", "", "Connections past the hosts' share.",
            FIELD(READ_U64, http.hosts_refused)),
    COUNTER("http_second_streams_closed_total", "", "",
            "Long polls, event streams, hosts' second streams and queued lists that were ended to make room.",
            FIELD(READ_U64, http.streams_yielded)),
    COUNTER("stderr_lines_dropped_total", "", "", "Log lines dropped while the output was blocked.",
            FIELD(READ_U64, dropped_lines)),
    COUNTER("broken_invariants_total", "", "",
            "Writes of a plan or a host that broke an invariant. That is a bug: report the line in the "
            "node's log.",
            FIELD(READ_U64, broken_invariants)),

    COUNTER("changes_total", "", "outcome", "Changes sent or forwarded to this node, by outcome.",
            BY(write_changes)),
    GAUGE("changes_waiting", "", "", "Changes that wait for a leader, the log, another node or the mirror.",
          FIELD(READ_U32, node.counts.changes_waiting)),
    GAUGE("mailbox_items", "", "", "Work that HTTP threads have left for the loop thread.",
          FIELD(READ_U32, node.counts.mailbox_waiting)),
    COUNTER("proposals_total", "", "", "Commands that this node took for the log as the leader.",
            FIELD(READ_U64, node.consensus.proposals_total)),
    GAUGE("proposals_waiting", "", "", "Commands that wait for submission or commit.",
          FIELD(READ_U64, node.consensus.proposals_waiting)),
    GAUGE("readers_waiting", "", "", "Reads that wait for leadership to be confirmed, or for an index.",
          FIELD(READ_U64, node.consensus.readers_waiting)),
    HISTOGRAM("group_commands", "", "", "Commands submitted to the log together.",
              FIELD(READ_SIZES, node.consensus.group_entries)),
    HISTOGRAM("log_sync_duration_seconds", "seconds", "", "One write and sync of the log.",
              FIELD(READ_TIMES, node.consensus.sync_us)),
    GAUGE("log_sync_duration_max_seconds", "seconds", "", "The longest write and sync since the start.",
          FIELD(READ_US, node.consensus.sync_us_max)),
    HISTOGRAM("apply_duration_seconds", "seconds", "",
              "One group of committed commands applied to the state.",
              FIELD(READ_TIMES, node.counts.apply_us)),
    HISTOGRAM("loop_turn_duration_seconds", "seconds", "",
              "One turn of the loop thread, without its waiting.", FIELD(READ_TIMES, node.counts.turn_us)),
    GAUGE("loop_turn_duration_max_seconds", "seconds", "",
          "The longest turn of the loop since this start joined its cluster.",
          FIELD(READ_US, node.counts.turn_us_max)),
    GAUGE("loop_turn_own_duration_max_seconds", "seconds", "",
          "The longest turn of the loop since this start joined its cluster, without what it waited for a "
          "processor: what the "
          "node itself makes others wait.",
          FIELD(READ_US, node.counts.turn_own_us_max)),

    COUNTER("wire_sent_frames_total", "", "peer", "Frames sent to this member.", BY(write_sent_frames)),
    COUNTER("wire_sent_bytes_total", "bytes", "peer", "Bytes sent to this member.", BY(write_sent_bytes)),
    COUNTER("wire_received_frames_total", "", "peer", "Frames received from this member.",
            BY(write_received_frames)),
    COUNTER("wire_received_bytes_total", "bytes", "peer", "Bytes received from this member.",
            BY(write_received_bytes)),
    COUNTER("wire_dropped_frames_total", "", "peer",
            "Frames for this member that did not leave: its queue was full or its connection down.",
            BY(write_dropped_frames)),
    COUNTER("wire_connects_total", "", "peer", "Connections that this node opened to this member.",
            BY(write_connects)),
    GAUGE("wire_queued_bytes", "bytes", "peer", "Bytes that wait to be sent to this member.",
          BY(write_queued_bytes)),
    GAUGE("peer_connected", "", "peer", "1 while this member is in contact.", BY(write_connected)),
    GAUGE("peer_heard_age_seconds", "seconds", "peer",
          "Time since this member was last heard; absent: never.", BY(write_heard_ms)),
    GAUGE("peer_round_trip_seconds", "seconds", "peer", "Round trip to this member; absent: unknown.",
          BY(write_round_trip_ms)),
    GAUGE("peer_sync_seconds", "seconds", "peer", "Time of a write to this member's log; absent: unknown.",
          BY(write_sync_ms)),
    GAUGE("peer_lag_seconds", "seconds", "peer",
          "How far this member's state may be behind; absent: unknown.", BY(write_lag_ms)),
    GAUGE("peer_match_index", "", "peer", "On the leader: what this member is known to have in its log.",
          BY(write_match)),

    GAUGE("data_trouble", "", "kind",
          "1 for the worst that is wrong with this node's state, log or archives.", BY(write_trouble)),
    COUNTER("state_comparisons_total", "", "verdict",
            "Comparisons of this node's state with a majority of the voters; disputed: states differ, and "
            "none has a majority.",
            BY(write_comparisons)),
    GAUGE("state_comparing", "", "", "1 while this node hashes its state for a comparison.",
          FIELD(READ_BOOL, node.scrub.is_comparing)),
    GAUGE("state_agreed_time_seconds", "seconds", "",
          "When this node's state last agreed with a majority; 0: not since its start.",
          FIELD(READ_MS, node.scrub.comparisons.agreed_ms)),
    GAUGE("scrub_running", "", "", "1 while this node reads its state, log and archives through.",
          FIELD(READ_BOOL, node.scrub.is_passing)),
    GAUGE("scrub_passed_time_seconds", "seconds", "", "When it last finished that; 0: never.",
          FIELD(READ_MS, node.scrub.passed_ms)),
    GAUGE("scrub_pass_bytes", "bytes", "", "What the last pass has read.",
          FIELD(READ_U64, node.scrub.pass_bytes)),
    GAUGE("scrub_schedule_seconds", "seconds", "", "scrub.every; 0: no passes.",
          FIELD(READ_MS, node.scrub.every_ms)),
    COUNTER("log_repairs_total", "", "", "Repairs of damage in this node's log.",
            FIELD(READ_U64, node.consensus.log_repairs_total)),

    GAUGE("leader", "", "", "1 on the node that leads.", BY(write_leading)),
    GAUGE("leader_known", "", "", "1 while this node knows who leads.", BY(write_leader_known)),
    GAUGE("leader_ready", "", "", "1 on the leader once it has taken office.",
          FIELD(READ_BOOL, node.consensus.ready)),
    GAUGE("write_ready", "", "", "1 on the node that takes writes now.", FIELD(READ_BOOL, node.write_ready)),
    GAUGE("cluster_write_ready", "", "",
          "1 while a write sent here should succeed, as far as this node knows.",
          FIELD(READ_BOOL, node.cluster_write_ready)),
    COUNTER("elections_total", "", "", "Elections in which this node stood.",
            FIELD(READ_U64, node.consensus.elections)),
    GAUGE("term", "", "", "The current term.", FIELD(READ_U64, node.consensus.term)),
    GAUGE("generation", "", "", "The cluster's generation: 1, plus one for each forced quorum.",
          FIELD(READ_U64, node.consensus.generation)),
    GAUGE("plans", "", "phase", "Rollout plans on record.", BY(write_plans)),
    GAUGE("plan_stages", "", "phase", "Stages of the plans on record.", BY(write_stages)),
    GAUGE("plans_stuck", "", "", "Plans that haven't moved for rollout.stuck_after.",
          FIELD(READ_U64, node.tally[TALLY_PLANS_STUCK])),
    GAUGE("plans_watched", "", "", "Plans whose open stage a health monitor watches.",
          FIELD(READ_U64, node.tally[TALLY_PLANS_WATCHED])),
    GAUGE("monitors", "", "state", "Plans by how the last watch of their health monitor ended.",
          BY(write_monitors)),
    GAUGE("rollbacks", "", "state",
          "Plans that were rolled back, by how far their hosts are; no_target: there is no version to go "
          "back to.",
          BY(write_rollbacks)),
    GAUGE("kill_switches_active", "", "", "Kill switches that are on.",
          FIELD(READ_U64, node.active_switches)),
    GAUGE("hosts", "", "state",
          "Hosts with an agent; unwell: an artifact failed there, doesn't run well now, or its worker keeps "
          "ending; silent: nobody "
          "hears "
          "the agent.",
          BY(write_hosts)),
    GAUGE("agents", "", "version",
          "Hosts by the version that their agent last reported. At most 16 versions are named, and the rest "
          "count as other; unknown: the agent reports no release number.",
          BY(write_agents)),

    GAUGE("service_hosts", "", "artifact state",
          "On the leader: an artifact's hosts that are healthy, down, crashing, unknown, silent or changing, "
          "or answer with errors.",
          CENSUS(CENSUS_HOSTS)),
    GAUGE("service_serving_hosts", "", "artifact version",
          "On the leader: hosts whose worker of this version is up.", CENSUS(CENSUS_SERVING)),
    GAUGE("service_signal", "", "artifact version signal",
          "On the leader: a signal's present value; absent: not measured.", CENSUS(CENSUS_SIGNAL)),
    GAUGE("service_signal_baseline", "", "artifact version signal",
          "On the leader: its value before this version.", CENSUS(CENSUS_BASELINE)),
    GAUGE("service_signal_limit", "", "artifact version signal",
          "On the leader: its limit; absent: it isn't judged.", CENSUS(CENSUS_LIMIT)),
    GAUGE("service_signal_exceeded", "", "artifact version signal",
          "On the leader: 1 while it is beyond its limit; absent: unknown.", CENSUS(CENSUS_EXCEEDED)),
    GAUGE("condition", "", "condition subject",
          "On the leader: 1 for each problem or wait of a rollout, a drill or the cluster's records, such as "
          "rollback_stalled.",
          CENSUS(CENSUS_CONDITION)),
    GAUGE("automatic_rollback_time_seconds", "seconds", "plan",
          "On the leader: when this plan was rolled back automatically, if in the last day.",
          CENSUS(CENSUS_ROLLBACK)),
    GAUGE("drill_passed_time_seconds", "seconds", "", "On the leader: when a drill last passed; 0: never.",
          CENSUS(CENSUS_DRILL_PASSED)),
    GAUGE("drill_running", "", "", "1 while a drill is running.", FIELD(READ_BOOL, node.is_in_drill)),
    GAUGE("alert_targets_failing", "", "", "Alert targets that don't accept their alerts. 0 on followers.",
          FIELD(READ_U32, node.alert_targets_failing)),
    COUNTER("alertmanager_truncated_alerts_total", "", "",
            "Alerts that Alertmanager left out of what it told this node.",
            FIELD(READ_U64, node.counts.alerts_truncated)),
    GAUGE("break_glass", "", "", "Uses of break-glass that nobody has acknowledged yet.",
          FIELD(READ_U64, node.break_glass)),
    GAUGE("tokens_ending", "", "of",
          "Tokens and certificates that end within 14 days and have been due for an alert, of hosts and of "
          "others; counted up to 1,000.",
          BY(write_tokens_ending)),
    GAUGE("fenced", "", "", "1 while this node is fenced off, because the cluster continues without it.",
          BY(write_fenced)),
    GAUGE("quorum", "", "", "1 while this node is in contact with a majority of voters.",
          FIELD(READ_BOOL, node.consensus.quorum)),
    GAUGE("quorum_health", "", "state", "1 for the state that holds: healthy, degraded or lost.",
          BY(write_quorum_health)),
    COUNTER("quorum_losses_total", "", "", "Times that contact with a majority was lost.",
            FIELD(READ_U64, node.detected_loss_count)),
    GAUGE("split_brain_findings", "", "",
          "Evidence of a split brain that this node found when it last looked, which it does every "
          "split_brain_search_ms.",
          FIELD(READ_U32, node.counts.split_brain_findings)),
    GAUGE("members", "", "role", "Members of the cluster, as this node knows it.", BY(write_members)),
    GAUGE("stale", "", "", "1 while this node hears no leader, or is seconds behind it.", BY(write_stale)),
    GAUGE("can_lose_voters", "", "", "Voters that may still fail without stopping changes; absent: unknown.",
          BY(write_voter_margin)),
    GAUGE("can_lose_zone", "", "zone", "1 if this zone may fail without stopping changes.",
          BY(write_zone_margin)),
    GAUGE("node_warning", "", "kind",
          "1 while this node has the warning disk_low, clock_off, certificate_ends, settings_differ or "
          "archives_full.",
          BY(write_warnings)),
    GAUGE("sync_replicas", "", "", "Voters beside the leader that are in contact and close behind.",
          FIELD(READ_U32, node.sync_replica_count)),
    GAUGE("write_lag_seconds", "seconds", "",
          "How far the best successor's log is behind (on a follower: its own); absent: unknown.",
          FIELD(READ_MS, node.write_lag_ms)),
    GAUGE("replay_lag_seconds", "seconds", "", "The same for what is committed; absent: unknown.",
          FIELD(READ_MS, node.replay_lag_ms)),

    GAUGE("commit_index", "", "", "The last entry known to be committed.",
          FIELD(READ_U64, node.consensus.commit_index)),
    GAUGE("applied_index", "", "", "The last entry applied to this node's state.",
          FIELD(READ_U64, node.consensus.applied_index)),
    GAUGE("last_index", "", "", "The last entry in this node's log.",
          FIELD(READ_U64, node.consensus.last_index)),
    GAUGE("durable_index", "", "", "The last entry that is synced to this node's disk.",
          FIELD(READ_U64, node.consensus.durable_index)),
    GAUGE("first_index", "", "", "The first entry that is still in this node's log.",
          FIELD(READ_U64, node.consensus.first_index)),
    GAUGE("snapshot_index", "", "", "The last entry that the snapshot covers.",
          FIELD(READ_U64, node.consensus.snapshot_index)),
    COUNTER("state_transfers_started_total", "", "", "State transfers that this node began to fetch.",
            FIELD(READ_U64, node.consensus.fetches_total)),
    COUNTER("state_transfers_total", "", "", "State transfers that this node took over.",
            FIELD(READ_U64, node.consensus.installs_total)),
    COUNTER("state_transfer_received_bytes_total", "bytes", "",
            "Bytes of other nodes' states that this node received; what an interrupted transfer had comes "
            "only once.",
            FIELD(READ_U64, node.transfer_bytes)),
    GAUGE("state_transfer_active", "", "", "1 while this node fetches another node's state.",
          FIELD(READ_BOOL, node.consensus.fetching)),
    GAUGE("state_lost", "", "", "1 while this node's state is older than its log.",
          FIELD(READ_BOOL, node.consensus.state_lost)),
    GAUGE("disk_full", "", "", "1 while writes are refused because the disk is full.",
          FIELD(READ_BOOL, node.consensus.disk_full)),

    GAUGE("backup_newest_time_seconds", "seconds", "",
          "When the newest backup on record was made, since 1970; 0: there is none.",
          FIELD(READ_MS, node.backup_newest_ms)),
    GAUGE("backup_schedule_seconds", "seconds", "",
          "The interval between scheduled backups; 0: only on request.",
          FIELD(READ_MS, node.backup_every_ms)),
    GAUGE("audit_seq", "", "", "Records in the audit trail.", FIELD(READ_U64, node.audit_seq)),
    GAUGE("audit_mirror_seq", "", "", "Records in this node's audit folder.",
          FIELD(READ_U64, node.mirror_seq)),
    GAUGE("audit_mirror_failed", "", "", "1 while this node's audit folder can't be written.",
          FIELD(READ_BOOL, node.mirror_failed)),
    GAUGE("audit_prune_waiting", "", "",
          "On the leader: records older than audit.keep that it isn't pruning.",
          FIELD(READ_U64, node.prune_waiting)),

    GAUGE("store_bytes", "bytes", "", "Disk space used by the state.", FIELD(READ_U64, usage.store_bytes)),
    GAUGE("log_bytes", "bytes", "", "Disk space used by the log.", FIELD(READ_U64, usage.log_bytes)),
    GAUGE("audit_mirror_bytes", "bytes", "", "Disk space used by the audit folder.",
          FIELD(READ_U64, usage.mirror_bytes)),
    GAUGE("archives", "", "", "Uploaded archives on this node.", FIELD(READ_KNOWN, archives.count)),
    GAUGE("archive_bytes", "bytes", "", "Disk space used by archives.", FIELD(READ_KNOWN, archives.bytes)),
    GAUGE("archive_room_bytes", "bytes", "", "Room for uploads, counting archives that may be deleted.",
          FIELD(READ_KNOWN, archives.room_bytes)),
    GAUGE("resident_memory_bytes", "bytes", "", "Resident memory of the process.",
          FIELD(READ_U64, usage.resident_bytes)),
    GAUGE("open_descriptors", "", "", "Open file descriptors of the process.",
          FIELD(READ_U64, usage.descriptors)),
    GAUGE("max_descriptors", "", "", "File descriptors that the process may have open.",
          FIELD(READ_U64, usage.descriptors_max)),
    COUNTER("cpu_seconds_total", "seconds", "", "Processor time of the process, user and system.",
            FIELD(READ_US, usage.cpu_us)),
};

const struct metric *metric_all(uint32_t *count)
{
    *count = sizeof(table) / sizeof(table[0]);
    return table;
}

const char *metric_type_name(enum metric_type type)
{
    return type == METRIC_COUNTER ? "counter" : type == METRIC_GAUGE ? "gauge" : "histogram";
}

/* --- the text --- */

static uint64_t number(const void *at, enum read read)
{
    uint64_t value = 0;
    uint32_t small;
    bool yes;
    if (read == READ_BOOL) {
        memcpy(&yes, at, sizeof(yes));
        value = yes;
    } else if (read == READ_U32) {
        memcpy(&small, at, sizeof(small));
        value = small;
    } else {
        memcpy(&value, at, sizeof(value));
    }
    return value;
}

static void write_metric(struct metric_writer *writer, const struct metrics *metrics)
{
    const struct metric *metric = writer->metric;
    const void *at = (const char *)metrics + metric->offset;
    enum read read = (enum read)metric->read;
    if (read == READ_WRITE) {
        metric->write(writer, metrics);
        return;
    }
    if (read == READ_TIMES || read == READ_SIZES) {
        histogram(writer, "", at, read == READ_SIZES ? 1 : 1000000);
        return;
    }
    uint64_t value = number(at, read);
    if ((read == READ_MS || read == READ_KNOWN) && value == UINT64_MAX)
        return;
    sample(writer, "", "", value, read == READ_US ? 1000000 : read == READ_MS ? 1000 : 1);
}

void metrics_write(const struct metrics *metrics, struct bytes *out)
{
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        struct metric_writer writer = {.metric = &table[i], .out = out};
        bytes_printf(out, "# HELP %s %s\n# TYPE %s %s\n", table[i].name, table[i].help, table[i].name,
                     metric_type_name(table[i].type));
        write_metric(&writer, metrics);
    }
}

void metrics_reference(struct bytes *out)
{
    bytes_append_text(out, "| name | type | unit | labels | what it says |\n"
                           "| --- | --- | --- | --- | --- |\n");
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
        bytes_printf(out, "| `%s` | %s | %s | %s | %s |\n", table[i].name, metric_type_name(table[i].type),
                     table[i].unit, table[i].labels, table[i].help);
}
