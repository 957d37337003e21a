/* Conditions of the cluster, its nodes and its kill switches. */
#include <inttypes.h>
#include <string.h>

#include "fsm/access/issuer.h"
#include "fsm/access/issuer_keys.h"
#include "fsm/attention/conditions.h"
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/repair.h"
#include "fsm/cluster/split_brain.h"
#include "fsm/drill/drill.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/adoption.h"
#include "fsm/rollout/view/policy_coverage.h"
#include "fsm/trail/alert.h"

#define SAFE_VALUES     "programs that ask a node get safe values for all flags that a kill switch covers"
#define SCRATCH_BYTES   (4u * 1024u * 1024u)
#define RESET_WAITS_MS  (30u * 60u * 1000u) /* for its approval; fsm/flags/switch_reset.c refuses it later */
#define REPAIR_SHOWN_MS (24u * 3600u * 1000u)
#define DISK_STUCK_MS   1000u

/* --- kill switches --- */

static struct finding switch_finding(enum condition condition, const char *name, struct arena *arena)
{
    return (struct finding){.condition = condition,
                            .id = arena_printf(arena, "switch/%s", name),
                            .subject = arena_printf(arena, "Kill switch %s", name)};
}

bool switch_find(struct view *view, const char *name, struct attention_time *time, struct arena *arena,
                 struct finding *out)
{
    struct kill_switch self;
    if (!kill_switch_read(view_reader(view), name, arena, &self))
        return false;
    *out = switch_finding(self.active ? SWITCH_ON : SWITCH_OFF, name, arena);
    if (!self.active) {
        out->since_ms = self.reset_ms;
        out->why = words_reason(self.reset_by, self.reset_reason, arena);
    } else if (self.asked.by != NULL && time_is_before(time, self.asked.at_ms + RESET_WAITS_MS)) {
        out->condition = SWITCH_RESET_ASKED;
        out->since_ms = self.asked.at_ms;
        out->why = words_reason(self.asked.by, self.asked.reason, arena);
        out->time = words_time(self.asked.at_ms + RESET_WAITS_MS, time->now_ms, arena);
    } else if (self.artifact_count > 0 && !kill_switch_has_flags(&self)) {
        out->condition = SWITCH_FREEZES;
        out->since_ms = self.activated_ms;
        out->why = words_reason(self.activated_by, self.activate_reason, arena);
        out->names = words_names(self.artifacts, self.artifact_count, arena);
        out->time = self.until_ms != 0 ? arena_printf(arena, "at %s", words_time(self.until_ms, 0, arena))
                                       : "with its reset";
    } else {
        out->since_ms = self.activated_ms;
        out->why = words_reason(self.activated_by, self.activate_reason, arena);
        out->count = self.all || text_given(self.prefix) ? 0 : self.flag_count;
        out->names = self.all                  ? "All flags"
                     : text_given(self.prefix) ? arena_printf(arena, "The flags %s*", self.prefix)
                                               : words_names(self.flags, self.flag_count, arena);
    }
    return true;
}

struct finding_walk {
    struct view *view;
    struct attention_time *time;
    finding_fn *found;
    void *context;
};

static bool visit_active_switch(void *context, struct span key, struct span value)
{
    const struct finding_walk *walk = context;
    struct finding finding;
    (void)value;
    SCOPED_ARENA(one, SCRATCH_BYTES);
    if (switch_find(walk->view, arena_text(&one, (const char *)key.data + 1, key.bytes - 1), walk->time, &one,
                    &finding))
        walk->found(walk->context, &finding);
    return true;
}

/* --- drills --- */

static void find_drill(struct reader reader, struct arena *arena, finding_fn *found, void *context)
{
    struct drill drill;
    const bool runs = drill_read_running(reader, arena, &drill);
    if (runs || drill_read_open_failure(reader, arena, &drill))
        found(context, &(struct finding){.condition = runs ? DRILL_IS_RUNNING : DRILL_HAS_FAILED,
                                         .id = "cluster/drill",
                                         .subject = "A drill",
                                         .since_ms = drill.ended_ms,
                                         .names = drill_round_text(&drill.rounds[drill.round], arena),
                                         .why = words_reason(runs ? drill.started_by : "Cause",
                                                             runs ? drill.reason : drill.detail, arena)});
}

bool cluster_find_due_drill(uint64_t passed_ms, uint64_t every_ms, uint64_t now_ms, struct arena *arena,
                            struct finding *out)
{
    *out = (struct finding){.condition = DRILL_IS_DUE,
                            .id = "cluster/drill-due",
                            .subject = "The cluster",
                            .why = "None has passed yet."};
    if (passed_ms != 0) {
        out->since_ms = passed_ms + every_ms;
        out->why = arena_printf(arena, "The last one passed at %s.", words_time(passed_ms, now_ms, arena));
    }
    return every_ms != 0 && now_ms > passed_ms + every_ms;
}

/* --- issuers --- */

static void find_failing_issuers(struct reader reader, struct arena *arena, finding_fn *found, void *context)
{
    struct issuer all[ISSUERS_MAX];
    const uint32_t count = issuers_read(reader, arena, all);
    for (uint32_t i = 0; i < count; i++) {
        const struct issuer_keys keys = issuer_keys_read(reader, arena, &all[i]);
        const char *names[NODES_MAX];
        struct finding finding = {.condition = ISSUER_FAILS,
                                  .id = arena_printf(arena, "issuer/%s", all[i].name),
                                  .subject = arena_printf(arena, "Issuer %s", all[i].name)};
        for (size_t j = 0; j < keys.node_count; j++) {
            const struct node_keys *node = &keys.nodes[j];
            if (node->state != KEYS_FAILED)
                continue;
            if (finding.count == 0 || node->since_ms < finding.since_ms) {
                finding.since_ms = node->since_ms;
                finding.why = words_sentence(node->error, arena);
            }
            names[finding.count++] = node->node;
        }
        if (finding.count == 0)
            continue;
        finding.names = words_names(names, finding.count, arena);
        found(context, &finding);
    }
}

/* --- secrets without their key --- */

static struct finding unreadable_finding(enum condition condition, const char *id, const char *subject,
                                         const char *remedy)
{
    return (struct finding){.condition = condition,
                            .id = id,
                            .subject = subject,
                            .why = "It was encrypted under another authority.key.",
                            .remedies = {remedy},
                            .remedy_count = 1};
}

void cluster_find_unreadable_issuers(struct view *view, finding_fn *found, void *context)
{
    struct issuer all[ISSUERS_MAX];
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    const uint32_t count = issuers_read(view_reader(view), &arena, all);
    for (struct issuer *one = all; one < all + count; one++) {
        if (issuer_open(view, one, &arena))
            continue;
        const struct finding finding =
            unreadable_finding(ISSUER_IS_UNREADABLE, arena_printf(&arena, "issuer-secret/%s", one->name),
                               arena_printf(&arena, "Issuer %s", one->name),
                               "add it again with --client-secret-file, and with the settings that this "
                               "shows: autonomy access issuer list");
        found(context, &finding);
    }
}

/* With all its settings, since the command replaces them. */
static const char *spell_target(const struct alert_target *target, struct arena *arena)
{
    const char *text = arena_printf(
        arena, "add it again: autonomy alerts targets add %s --url URL --form %s%s", target->name,
        alert_form_names[target->form], target->sealed_secret.bytes > 0 ? " --secret-file FILE" : "");
    for (size_t i = 0; i < target->topic_count; i++)
        text = arena_printf(arena, "%s%s%s", text, i == 0 ? " --topics " : ",", target->topics[i]);
    if (target->scope_count > 0)
        text = arena_printf(arena, "%s --labels %s=%s", text, target->scope[0].key, target->scope[0].value);
    return arena_printf(arena, "%s --reason REASON", text);
}

void cluster_find_unreadable_targets(struct view *view, finding_fn *found, void *context)
{
    struct alert_target all[ALERT_TARGETS_MAX];
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    const uint32_t count = alert_targets(view_reader(view), &arena, all);
    for (struct alert_target *one = all; one < all + count; one++) {
        if (alert_target_open(view, one, &arena))
            continue;
        const struct finding finding =
            unreadable_finding(TARGET_IS_UNREADABLE, arena_printf(&arena, "target/%s", one->name),
                               arena_printf(&arena, "Alert target %s", one->name), spell_target(one, &arena));
        found(context, &finding);
    }
}

/* --- policies --- */

static void report_policy_gap(void *context, const char *name, const char *gap)
{
    const struct finding_walk *walk = context;
    SCOPED_ARENA(one, SCRATCH_BYTES);
    walk->found(walk->context,
                &(struct finding){.condition = POLICY_COVERS_NOTHING,
                                  .id = arena_printf(&one, "policy/%016" PRIx64, span_hash(span_text(name))),
                                  .subject = arena_printf(&one, "Policy %s", name),
                                  .why = words_sentence(gap, &one)});
}

/* --- the cluster, as the state has it --- */

static bool visit_repair(void *context, struct span key, struct span value)
{
    const struct finding_walk *walk = context;
    struct repair_record repair;
    struct member member;
    (void)key;
    SCOPED_ARENA(one, SCRATCH_BYTES);
    if (view_unpack(walk->view, &repair_record_schema, value, &one, &repair) && repair.is_repeat &&
        time_is_before(walk->time, repair.at_ms + REPAIR_SHOWN_MS) &&
        member_get(view_reader(walk->view), repair.node_id, &one, &member) &&
        member.role != MEMBER_ROLE_REMOVED) {
        struct finding finding = node_finding(NODE_REPAIRS_AGAIN, member.name, &one);
        finding.names = repair_part_names[repair.part];
        finding.id = arena_printf(&one, "repairs/%s/%s", member.name, finding.names);
        finding.since_ms = repair.at_ms;
        walk->found(walk->context, &finding);
    }
    return true;
}

void cluster_find_recorded(struct view *view, struct attention_time *time, finding_fn *found, void *context)
{
    const struct store_key active = store_key1('K', span_of(NULL, 0)), repairs = repair_key_prefix();
    const uint64_t break_glass = reader_meta(view_reader(view))->break_glass_count;
    struct finding_walk walk = {view, time, found, context};
    struct split_brain_report split = {0};
    struct error error = {0};
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    view_scan(view, &active, false, visit_active_switch, &walk);
    view_scan(view, &repairs, false, visit_repair, &walk);
    if (view_split_brain(view, &arena, &split, &error) != ERROR_OK)
        view_fail(view, error.code, "%s", error.message);
    else if (split.finding_count > 0)
        found(context, &(struct finding){.condition = CLUSTER_SPLIT,
                                         .id = "cluster/split-brain",
                                         .subject = "The cluster",
                                         .why = words_line(split.findings[0].detail, &arena)});
    const bool holds_flags = adoption_holds_flags(view_reader(view));
    if (holds_flags || adoption_is_due(view_reader(view)))
        found(context, &(struct finding){.condition = CLUSTER_IS_RESTORED,
                                         .why = !holds_flags ? "its releases are suspended"
                                                : adoption_is_due(view_reader(view))
                                                    ? "its releases are suspended, and " SAFE_VALUES
                                                    : SAFE_VALUES,
                                         .id = "cluster/restored",
                                         .subject = "The cluster"});
    find_drill(view_reader(view), &arena, found, context);
    if (break_glass > 0)
        found(context, &(struct finding){.condition = BREAK_GLASS_OPEN,
                                         .id = "break-glass",
                                         .subject = "Break-glass access",
                                         .count = break_glass});
    find_failing_issuers(view_reader(view), &arena, found, context);
    cluster_find_unreadable_issuers(view, found, context);
    cluster_find_unreadable_targets(view, found, context);
    policy_each_gap(view, report_policy_gap, &walk);
}

/* --- the cluster, as this node sees it --- */

static const char *say_who_is_missing(const struct attention_cluster *cluster, struct arena *arena)
{
    const char *names[NODES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->node_count; i++)
        if (cluster->nodes[i].votes && !cluster->nodes[i].reachable)
            names[count++] = cluster->nodes[i].name;
    return count == 0 ? NULL
                      : arena_printf(arena, "Node %s can't reach %s.", cluster->name,
                                     words_names(names, count, arena));
}

/* @return false: nothing is wrong with the cluster as a whole */
static bool find_standstill(const struct attention_cluster *cluster, struct arena *arena, struct finding *out)
{
    *out = (struct finding){.id = "cluster", .subject = "The cluster"};
    if (!cluster->has_majority) {
        out->condition = CLUSTER_NO_MAJORITY;
        if (cluster->is_cut_off)
            *out = node_finding(NODE_IS_CUT_OFF, cluster->name, arena);
        out->since_ms = cluster->lost_ms;
        out->why = say_who_is_missing(cluster, arena);
    } else if (!cluster->has_leader || (cluster->leader_ms == 0 && !cluster->is_behind)) {
        out->condition = CLUSTER_NO_LEADER;
    } else if (!cluster->takes_changes && !cluster->is_behind) {
        out->condition = CLUSTER_NO_CHANGES;
        out->why = cluster->disk_full ? arena_printf(arena, "The disk of %s is full.", cluster->name)
                                      : "Its leader doesn't answer, or is stopping.";
    } else {
        out->condition = CLUSTER_IS_COPY;
        return cluster->is_copy;
    }
    return true;
}

static void find_nodes_away(const struct attention_cluster *cluster, struct arena *arena, finding_fn *found,
                            void *context)
{
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct attention_node *node = &cluster->nodes[i];
        if (node->reachable || node->is_stale)
            continue;
        struct finding finding = node_finding(NODE_IS_AWAY, node->name, arena);
        finding.since_ms = node->away_ms;
        if (node->votes && cluster->needs_every_voter)
            finding.why = "If one more fails, nothing can be changed.";
        found(context, &finding);
    }
}

/* The answering node has a row of its own for being behind. */
static void find_sick_nodes(const struct attention_cluster *cluster, struct arena *arena, finding_fn *found,
                            void *context)
{
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct attention_node *node = &cluster->nodes[i];
        if (!node->is_stale || node->is_disk_full || strcmp(node->name, cluster->name) == 0)
            continue;
        struct finding finding = node_finding(NODE_IS_STALE, node->name, arena);
        finding.why = node->sync_ms >= DISK_STUCK_MS ? "Its disk is slow, or hangs."
                                                     : "Check its link to the leader, and its log.";
        found(context, &finding);
    }
    if (cluster->leader.name == NULL || cluster->faster_voter.name == NULL)
        return;
    struct finding finding = node_finding(LEADER_IS_SLOW, cluster->leader.name, arena);
    finding.why = arena_printf(arena, "As leader it needs %s ms for a change, and %s would need %s ms.",
                               words_number(cluster->leader.commit_ms, arena), cluster->faster_voter.name,
                               words_number(cluster->faster_voter.commit_ms, arena));
    found(context, &finding);
}

static void find_crowded_nodes(const struct attention_cluster *cluster, struct arena *arena,
                               finding_fn *found, void *context)
{
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (!cluster->nodes[i].is_crowded)
            continue;
        const struct finding finding = node_finding(NODE_IS_CROWDED, cluster->nodes[i].name, arena);
        found(context, &finding);
    }
}

static void find_missing_archives(const struct attention_cluster *cluster, struct arena *arena,
                                  finding_fn *found, void *context)
{
    struct finding finding = node_finding(NODE_LACKS_ARCHIVES, cluster->name, arena);
    finding.id = arena_printf(arena, "archives/%s", cluster->name);
    finding.count = cluster->missing_archive_count;
    finding.names = cluster->missing_archives;
    finding.remedies[finding.remedy_count++] = "upload one again: autonomy artifact upload FILE";
    if (finding.count > 0 && !cluster->is_copy)
        found(context, &finding);
}

/* Each side of a dispute reports it, and they share one row. */
static void find_damage(const struct attention_cluster *cluster, struct arena *arena, finding_fn *found,
                        void *context)
{
    static const enum condition conditions[] = {[DAMAGE_REPAIRING] = NODE_IS_DAMAGED,
                                                [DAMAGE_DIFFERS] = NODE_DIFFERS,
                                                [DAMAGE_DISPUTED] = CLUSTER_DISPUTED,
                                                [DAMAGE_BEYOND_REPAIR] = NODE_BEYOND_REPAIR};
    bool is_disputed = false;
    for (uint32_t i = 0; i < cluster->damage_count; i++) {
        const struct attention_damage *damage = &cluster->damages[i];
        struct finding finding = node_finding(conditions[damage->kind], damage->name, arena);
        finding.id = arena_printf(arena, "damage/%s", damage->name);
        finding.why = words_sentence(damage->why, arena);
        if (damage->kind == DAMAGE_DISPUTED) {
            if (is_disputed)
                continue;
            is_disputed = true;
            finding.id = "cluster/disputed";
            finding.subject = "The cluster";
        }
        found(context, &finding);
    }
}

static void find_local_switches(const struct attention_cluster *cluster, struct arena *arena,
                                finding_fn *found, void *context)
{
    for (uint32_t i = 0; i < cluster->local_act_count; i++) {
        const struct switch_local *act = &cluster->local_acts[i];
        struct finding finding = switch_finding(SWITCH_ON_HERE, act->name, arena);
        finding.since_ms = act->at_ms;
        finding.by = cluster->name;
        finding.why = words_reason(act->actor, act->reason, arena);
        found(context, &finding);
    }
}

void cluster_find_seen(const struct attention_cluster *cluster, finding_fn *found, void *context)
{
    struct finding finding;
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    find_local_switches(cluster, &arena, found, context);
    if (cluster->stranger_count > 0)
        found(context,
              &(struct finding){.condition = HOSTS_REFUSED,
                                .id = "hosts/refused",
                                .subject = words_count(cluster->stranger_count, "host", &arena),
                                .count = cluster->stranger_count,
                                .names = words_names(cluster->strangers, cluster->stranger_count, &arena),
                                .by = cluster->strangers[0]});
    find_damage(cluster, &arena, found, context);
    if (cluster->outside != NULL) {
        finding = node_finding(NODE_IS_OUTSIDE, cluster->name, &arena);
        finding.why = words_sentence(cluster->outside, &arena);
        found(context, &finding);
    } else if (find_standstill(cluster, &arena, &finding)) {
        found(context, &finding);
    }
    if (cluster->outside == NULL && cluster->has_majority) {
        const bool is_behind = cluster->has_leader && cluster->is_behind;
        finding = node_finding(cluster->disk_full ? NODE_DISK_FULL : NODE_IS_BEHIND, cluster->name, &arena);
        if (cluster->disk_full || is_behind)
            found(context, &finding);
        find_nodes_away(cluster, &arena, found, context);
        find_sick_nodes(cluster, &arena, found, context);
        nodes_find_warnings(cluster, &arena, found, context);
        find_crowded_nodes(cluster, &arena, found, context);
        find_missing_archives(cluster, &arena, found, context);
    }
}

bool cluster_is_current(const struct attention_cluster *cluster)
{
    return cluster->outside == NULL && cluster->has_majority && cluster->has_leader &&
           cluster->takes_changes && !cluster->is_behind && !cluster->is_copy;
}
