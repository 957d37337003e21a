#include "node/fleet/sync.h"

#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/levels.h"
#include "base/log_question.h"
#include "base/maintenance.h"
#include "base/schema/repeat.h"
#include "base/semver.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/held_question.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/moment.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/view/prefetch_view.h"
#include "node/flags/evaluator.h"
#include "node/flags/flag_text.h"
#include "node/flags/host_flags.h"
#include "node/flags/local_switches.h"
#include "node/fleet/bearings.h"
#include "node/fleet/lineage.h"
#include "node/fleet/offers_fit.h"
#include "node/fleet/report_fit.h"
#include "node/fleet/report_output.h"
#include "node/fleet/report_recall.h"

#define SYNC_AFTER_MS   250    /* a host that was answered early asks again so soon at the earliest */
#define OFFER_AFTER_MS  2000   /* one that installs something; its result ends the pause */
#define FLAGS_AFTER_MS  1000   /* one that got flags: however often they change, it asks no more often */
#define STALE_SPREAD_MS 1000u  /* between the waits of hosts at a stale node */
#define REST_MS         5000u  /* for a receipt; a few orders depend on the time */
#define BEHIND_MS       2000   /* instead of HOLD_MS, at a node that may only have to catch up */
#define AT_ONCE_BYTES   16384u /* of flags that hold up a kill switch no longer than the killed ones alone */
#define HOLD_MS                                                                                              \
    5000 /* one that was told nothing: so late, or up to twice as late, that many don't come at once */

struct host_sync {
    struct host_report report;
    struct host_seen seen;
    struct repeat repeat;
    struct log_answer logs;         /* its route takes this */
    const char *flags, *flags_seen; /* NULL: the agent wants none */
    const char *flags_base;
    const char *members_tag;
    struct held_act *acts;
    size_t act_count;
    bool takes_staged, takes_differences;
    /* The request's own, not read from its body: */
    struct host_sync_desk desk;
    const struct service_status *node; /* only during a look: it is too large to keep for each waiting host */
    uint64_t began_ms, until_ms, pause_ends_ms;
    uint64_t began_index;      /* of the first look */
    uint64_t rollbacks_hash;   /* of those in the last look */
    struct host_memory memory; /* as the agent has sent it */
    enum host_sync_step step;  /* whose outcome comes next */
    const char *own_labels;    /* before the cluster has overridden any */
    bool may_be_first;         /* of its agent: it asks for no wait */
    bool is_heard, is_asked;   /* the leader, since it last waited */
    const char *unconfirmed;   /* why nothing may be activated; NULL: it may */
    struct lineage lineage;
    uint32_t level;       /* the cluster's, as of the last look */
    const char *obstacle; /* why the host keeps what it has; NULL: it follows this cluster */
    bool must_compare;    /* its agent has yet to compare its flags with `file` */
    bool is_current;      /* the leader has confirmed this node's state since the host asked */
    bool was_recorded;    /* an earlier look found this report in the record */
    char history[HOST_HISTORY_BYTES];
    /* Of this look; NULL: the agent wants no flags, or what is killed goes ahead. */
    struct flag_text *killed, *file;
    json_t *staged, *order;
    size_t settled_count; /* of `acts` */
    size_t staged_count;  /* that the host has */
    uint64_t switches;
    bool holds_lost_act;   /* one of `acts` is unknown to this node */
    bool has_local_switch; /* that isn't on record: another node might turn its flags on again */
    bool follows_streams;  /* as in the outcome that has just ended its wait */
    bool skips_killed;     /* `file` takes the place of `killed` */
};

static const struct field sync_fields[] = {
    ROW_AS(host_sync, report.host_id, "host_id", FIELD_NAME, .required = true),
    ROW_AS(host_sync, report.incarnation, "incarnation", FIELD_TEXT, .max = HOST_AGENT_BYTES - 1,
           .help = "of the agent: new at each of its starts"),
    ROW_AS(host_sync, report.seq, "seq", FIELD_U64, .help = "counts the agent's requests"),
    REPEAT_ROWS(host_sync),
    ROW_AS(host_sync, report.agent_version, "agent_version", FIELD_TEXT, .max = HOST_AGENT_BYTES - 1),
    ROW_AS(host_sync, report.labels, "labels", FIELD_MAP,
           .count_offset = offsetof(struct host_sync, report.label_count), .max = 2 * PLAN_LABELS_MAX,
           .help = "what the targets of plans match; the first 32 are kept"),
    ROW_AS(host_sync, seen, "seen", FIELD_STRUCT, .schema = &host_seen_schema,
           .help = "of the newest answer that the agent has followed"),
    ROW_AS(host_sync, report.artifacts, "artifacts", FIELD_LIST,
           .count_offset = offsetof(struct host_sync, report.artifact_count), .schema = &host_told_schema,
           .help = "all that the host has; 64 are kept"),
    ROW(host_sync, flags, FIELD_TEXT, .max = 2 * DIGEST_BYTES,
        .help =
            "SHA-256 of the file of flags that the agent has; empty: it has none; left out: it wants none"),
    ROW(host_sync, flags_seen, FIELD_TEXT, .max = 2 * DIGEST_BYTES,
        .help = "the same of the newest that it took only the killed ones of"),
    ROW(host_sync, takes_differences, FIELD_BOOL, .help = "the answer may have `flags_difference`"),
    ROW(host_sync, flags_base, FIELD_TEXT, .max = 2 * DIGEST_BYTES,
        .help = "SHA-256 of the file that a difference may refer to; left out: `flags`"),
    ROW_AS(host_sync, report.flags_unwritten, "flags_unwritten", FIELD_BOOL,
           .help = "its disk doesn't take the file: programs that read it still find an older one"),
    ROW_AS(host_sync, report.relay, "relay", FIELD_STRUCT, .schema = &host_relay_schema,
           .help = "files that it brings elsewhere"),
    ROW(host_sync, takes_staged, FIELD_BOOL,
        .help = "the agent wants the list of its staged flag changes; it reports those that it has among its "
                "artifacts"),
    ROW_AS(host_sync, report.lacks_second, "lacks_second", FIELD_BOOL,
           .help = "the agent finds no node for its second stream"),
    ROW_AS(host_sync, report.authority, "authority", FIELD_TEXT, .max = HOST_AUTHORITY_BYTES - 1,
           .help = "the pin of the authority that the agent trusts"),
    ROW_AS(host_sync, report.is_unconfined, "is_unconfined", FIELD_BOOL,
           .help = "the agent confines no version, because of its settings or its kernel"),
    ROW_AS(host_sync, report.lacks_flag_port, "lacks_flag_port", FIELD_BOOL,
           .help = "another program has the default port for flags"),
    ROW_AS(host_sync, report.is_whole, "is_whole", FIELD_BOOL,
           .help = "the agent has seen a `node_level` of 8 or more, so it leaves nothing out"),
    ROW(host_sync, members_tag, FIELD_TEXT, .max = 2 * DIGEST_BYTES, .help = "of the members that it knows"),
    ROW_AS(host_sync, acts, "local", FIELD_LIST, .count_offset = offsetof(struct host_sync, act_count),
           .schema = &held_act_schema, .max = LOCAL_ACTS_MAX,
           .help = "local activations of kill switches that it obeys"),
    ROW_AS(host_sync, report.memory, "memory", FIELD_STRUCT, .schema = &host_memory_schema,
           .help = "after an answer with `ahead`: how the host differs from the cluster"),
    ROW(host_sync, logs, FIELD_STRUCT, .schema = &log_answer_schema, .help = "after a `log_question`"),
    ROW_AS(host_sync, report.drain, "drain", FIELD_ENUM, .names = drain_progress_names,
           .names_count = DRAIN_PROGRESS_COUNT, .help = "only of a host in maintenance"),
};
const struct schema host_sync_schema = SCHEMA("host sync", struct host_sync, sync_fields);

/* --- a report that the log can take --- */

/* It would differ from its record for ever, and each request would be committed.
 * @return the artifact that the report names twice; NULL: none */
static const char *named_twice(const struct host_report *report)
{
    for (size_t i = 0; i < report->artifact_count; i++)
        for (size_t j = 0; j < i; j++)
            if (strcmp(report->artifacts[i].name, report->artifacts[j].name) == 0)
                return report->artifacts[i].name;
    return NULL;
}

enum error_code host_sync_begin(struct host_sync *self, const struct host_sync_desk *desk, uint64_t wait_ms,
                                uint64_t pause_ms, struct error *error)
{
    report_fit(&self->report, desk->remembered_bytes, desk->arena);
    const char *twice = named_twice(&self->report);
    if (twice != NULL)
        return error_set(error, ERROR_INVALID, "artifacts: \"%s\" is there twice", twice);
    self->desk = *desk;
    self->report.proof = desk->proof;
    self->memory = self->report.memory;
    self->began_ms = service_now_ms(desk->service);
    self->until_ms = self->began_ms + wait_ms;
    self->may_be_first = wait_ms == 0;
    self->pause_ends_ms = self->began_ms + pause_ms;
    return ERROR_OK;
}

/* --- what there is for the host --- */

/* Why this node can't tell the host anything new; NULL: it can. */
static const char *find_hold(const struct host_sync *self)
{
    return self->node->copy         ? SERVICE_COPY
           : self->lineage.is_newer ? "the host has seen a newer state than this node has"
                                    : self->obstacle;
}

/* The end of the last kill switch is to be seen, too: else a host would count as having the next one, if that is the same. */
static bool lacks_killed(const struct host_sync *self)
{
    const char *seen = self->flags_seen != NULL ? self->flags_seen : "";
    const bool is_tested = self->killed->test_switch != 0 && self->flags_seen != NULL &&
                           self->flags != NULL && self->flags[0] != '\0';
    return strcmp(self->killed->tag, seen) != 0 && (seen[0] != '\0' || !self->killed->is_empty || is_tested);
}

static uint64_t find_confirmed_test(const struct host_sync *self)
{
    if (self->killed == NULL || self->flags_seen == NULL)
        return UINT64_MAX;
    return strcmp(self->killed->tag, self->flags_seen) == 0 && !self->report.flags_unwritten
               ? self->killed->test_switch
               : 0;
}

/* Offers and restarts that the host doesn't just wait with. */
static bool has_work(const struct host_orders *orders)
{
    return json_array_size(orders->offers) + json_array_size(orders->restarts) > orders->waiting;
}

/* In its first request to a node, an agent of 0.7.0 doesn't know the node's level, and sends only part of its report. */
static bool is_partial_report(const struct host_sync *self)
{
    return !self->takes_staged && semver_meets(self->report.agent_version, ">=" AGENT_FLOOR);
}

/* Trouble in a partial report would be judged by guesses. So it isn't recorded: the agent is answered at once, and repeats it in full. */
static bool lacks_facts(const struct host_sync *self)
{
    if (!is_partial_report(self))
        return false;
    for (size_t i = 0; i < self->report.artifact_count; i++) {
        const struct host_told *told = &self->report.artifacts[i];
        if (!host_has_facts(told) && (told->failed || told->restarts > 0 || !evidence_says_up(told)))
            return true;
    }
    return false;
}

static bool is_node_fresh(const struct host_sync *self)
{
    return self->node->cluster_write_ready && self->node->freshness == NODE_CURRENT &&
           service_caught_up(self->desk.service);
}

/* @return held once more: all flags, or how they differ from the host's */
static struct flag_text *shorten_file(const struct host_sync *self)
{
    flag_text_hold(self->file);
    return self->takes_differences
               ? evaluator_shorten_file(self->desk.evaluator, self->file,
                                        self->flags_base != NULL ? self->flags_base : self->flags)
               : self->file;
}

/* The second stream has most likely brought the killed flags, so one answer will do. But that stream may have failed: all flags
 * take their place only if they go out now, and are short. */
static void try_skipping_killed(struct host_sync *self)
{
    if (self->file == NULL)
        return;
    struct flag_text *text = shorten_file(self);
    self->skips_killed = text->bytes <= AT_ONCE_BYTES && strcmp(self->file->tag, self->flags) != 0 &&
                         !self->has_local_switch && self->lineage.since_ms == 0 && is_node_fresh(self) &&
                         service_now_ms(self->desk.service) >= self->pause_ends_ms;
    flag_text_release(text);
    if (self->skips_killed)
        return;
    flag_text_release(self->file);
    self->file = NULL;
}

static enum error_code read_flags(struct host_sync *self, struct view *view, struct error *error)
{
    struct evaluator *evaluator = self->desk.evaluator;
    self->switches = local_switches_version(self->desk.switches);
    self->has_local_switch = local_switches_any_holds(self->desk.switches, view_reader(view));
    self->file = self->killed = NULL;
    self->skips_killed = false;
    if (self->flags == NULL)
        return ERROR_OK;
    const uint64_t since_ms = self->flags[0] != '\0' ? self->lineage.since_ms : 0;
    enum error_code code = evaluator_killed_since(evaluator, view, since_ms, &self->killed, error);
    /* All flags may take a while. An agent that doesn't say what it has seen would get nothing else for ever. */
    const bool needs_file = code == ERROR_OK && (self->flags_seen == NULL || !lacks_killed(self) ||
                                                 self->lineage.lost[0] != '\0');
    if (needs_file || (code == ERROR_OK && self->follows_streams))
        code = evaluator_file(evaluator, view,
                              evaluator_place(evaluator, self->report.labels, self->report.label_count),
                              &self->file, error);
    if (!needs_file)
        try_skipping_killed(self);
    if (code == ERROR_OK && self->file != NULL && (self->takes_staged || self->lineage.lost[0] != '\0')) {
        const struct host_told *had[STAGED_CHANGES_MAX];
        self->staged_count = report_find_staged(&self->report, had);
        self->staged = host_flags_list_staged(view, self->report.host_id, had, self->staged_count);
    }
    return code;
}

static bool is_new_change(const json_t *change)
{
    return json_object_get(change, "flags") != NULL;
}

static bool has_other_staged(const struct host_sync *self)
{
    for (size_t i = 0; i < json_array_size(self->staged); i++)
        if (is_new_change(json_array_get(self->staged, i)))
            return true;
    return json_array_size(self->staged) != self->staged_count;
}

/* An agent that returns a history also compares flags, once it knows that it is ahead. */
static void note_memory(struct host_sync *self)
{
    struct host_memory *memory = &self->report.memory;
    const char *compared = self->memory.compared;
    const bool has_file =
        self->file == NULL || self->flags[0] == '\0' || strcmp(self->file->tag, self->flags) == 0;
    const bool has_compared = !has_file && compared != NULL && strcmp(compared, self->file->tag) == 0;
    *memory = self->memory;
    if (has_file)
        memory->difference_count = memory->flag_count = memory->switch_count = memory->lack_count = 0;
    memory->compared = NULL;
    memory->heard_index = 0;
    memory->flags_differ =
        !(has_file || (has_compared && memory->difference_count == 0)) || has_other_staged(self);
    memory->is_complete = compared != NULL ? has_file || has_compared : !text_given(self->seen.history);
    self->must_compare = compared != NULL && !memory->is_complete;
}

/* A question that is newer than the request ends its pause, so that the next one answers in time. @return the report's `seen` */
static uint64_t answer_held_question(struct host_sync *self, struct view *view)
{
    const uint64_t question =
        self->lineage.is_refused ? 0 : held_question_find_newest(view_reader(view), self->report.host_id);
    const bool lacks_history = self->memory.heard_index == 0 && !text_given(self->seen.history);
    if (question <= (lacks_history ? self->began_index : self->memory.heard_index))
        return question;
    self->pause_ends_ms = 0;
    return 0;
}

/* Adds what this node has found out to the host's report. The loop must hear a changed one again. */
static void complete_report(struct host_sync *self, struct view *view)
{
    struct host_report *report = &self->report;
    const bool is_ahead = self->lineage.lost[0] != '\0';
    self->is_heard &= is_ahead == (report->followed != NULL);
    if (self->is_heard && !is_ahead)
        return; /* as it was heard */
    report->followed = is_ahead ? self->lineage.lost : NULL;
    report->ahead_ms = self->lineage.ahead_ms;
    report->seen = !is_ahead && name_valid(self->seen.cluster_id) &&
                           self->seen.generation == self->node->consensus.generation
                       ? self->seen.index
                       : 0;
    report->memory = (struct host_memory){0};
    self->must_compare = false;
    if (is_ahead) {
        note_memory(self);
        report->seen = answer_held_question(self, view);
    }
    report_protect_output(report, self->desk.arena);
    bytes_clear(self->desk.packed);
}

static void judge_ahead(struct host_sync *self, struct view *view, struct host_orders *orders)
{
    self->obstacle =
        lineage_find_obstacle(view, &self->lineage, &self->report, !orders->differs, self->desk.arena);
    if (self->obstacle != NULL)
        lineage_limit_orders(view, &self->lineage, self->report.host_id, orders);
    self->must_compare &= self->obstacle != NULL;
    orders->is_asked = self->obstacle == NULL;
}

/* A request that has waited since before a removal may be that of a dead machine. An agent that lives asks again. */
static bool was_removed(const struct host_sync *self, struct view *view)
{
    const struct store_key key = host_key(self->report.host_id);
    return self->was_recorded && !reader_has(view_reader(view), &key);
}

/* New flags take several looks and requests. While the state and the report stay the same, only the first one reads the record. */
static enum error_code read_orders(const struct host_sync *self, struct view *view,
                                   struct host_orders *orders, struct error *error)
{
    struct host_rest *rest = self->desk.rest;
    const uint64_t now_ms = service_now_ms(self->desk.service);
    const bool follows = self->report.followed == NULL && self->report.seen != 0;
    if (follows && now_ms < rest->until_ms && now_ms < self->until_ms && rest->index == view_index(view) &&
        rest->store_number == view_store_number(view)) {
        if (view_result(view, error) != ERROR_OK)
            return error->code;
        *orders = (struct host_orders){.offers = json_array(), .sample_ms = rest->sample_ms};
        return ERROR_OK;
    }
    *rest = (struct host_rest){0};
    if (view_host_orders(view, &self->report, orders, error) != ERROR_OK)
        return error->code;
    if (follows && host_orders_are_empty(orders))
        *rest = (struct host_rest){view_store_number(view), view_index(view), now_ms + REST_MS,
                                   orders->sample_ms};
    return ERROR_OK;
}

static enum error_code read_state(struct host_sync *self, struct view *view, struct host_orders *orders,
                                  struct error *error)
{
    self->began_index = self->began_index != 0 ? self->began_index : view_index(view);
    self->lineage = lineage_find(view, &self->node->consensus, &self->report, &self->seen, self->is_current);
    self->obstacle = NULL;
    if (self->own_labels == NULL)
        self->own_labels = report_join_labels(&self->report, self->desk.arena);
    host_labels_impose(view_reader(view), &self->report, self->desk.arena);
    if (is_partial_report(self))
        settings_recall(view_reader(view), &self->report, self->desk.arena);
    if (self->may_be_first && self->level >= LEVEL_8)
        report_recall_lacks(view_reader(view), &self->report);
    if (read_flags(self, view, error) != ERROR_OK)
        return error->code;
    complete_report(self, view);
    if (read_orders(self, view, orders, error) != ERROR_OK)
        return error->code;
    self->was_recorded |= !orders->differs;
    if (orders->differs && !orders->is_twin && self->report.followed == NULL &&
        (lacks_facts(self) || was_removed(self, view))) {
        orders->differs = false;
        orders->is_asked = true;
    }
    if (self->report.followed != NULL && !orders->is_twin)
        judge_ahead(self, view, orders);
    else if (!text_given(self->seen.cluster_id) && adoption_is_due(view_reader(view)))
        self->obstacle = "the cluster was restored, and gives new hosts nothing until: autonomy fleet adopt";
    return ERROR_OK;
}

static bool has_all_flags(const struct host_sync *self)
{
    return self->flags != NULL && self->file != NULL && strcmp(self->file->tag, self->flags) == 0 &&
           self->settled_count == 0;
}

/* Only an answer with flags needs their order. */
static void read_order(struct host_sync *self, struct view *view, uint64_t time_ms)
{
    self->settled_count = 0;
    self->holds_lost_act = false;
    if (self->flags == NULL || (has_all_flags(self) && self->act_count == 0))
        return;
    json_t *settled = json_array();
    self->order = bearings_order(view, time_ms, self->desk.switches);
    for (size_t i = 0; i < self->act_count; i++)
        if (bearings_is_settled(view, &self->acts[i]))
            json_array_append_new(settled, json_string(self->acts[i].id));
        else
            self->holds_lost_act |=
                json_object_get(json_object_get(self->order, "local"), self->acts[i].id) == NULL;
    self->settled_count = json_array_size(settled);
    json_object_set_new(self->order, "settled", settled);
}

/* An agent of 0.7.0 that doesn't know the node's level yet sends no tag, and doesn't wait. */
static bool lacks_members(const struct host_sync *self)
{
    char tag[BEARINGS_TAG_BYTES];
    if (self->members_tag == NULL)
        return self->flags_seen != NULL && !self->takes_staged && self->until_ms == self->began_ms;
    bearings_members_tag(self->node, tag);
    return strcmp(tag, self->members_tag) != 0;
}

static void release_flags(struct host_sync *self)
{
    json_decref(self->order);
    self->order = NULL;
    flag_text_release(self->file);
    json_decref(self->staged);
    flag_text_release(self->killed);
    self->staged = NULL;
    self->file = self->killed = NULL;
}

/* The list goes only with the file of the same state, or to a host that has that file. */
static void weigh_staged(struct host_sync *self, struct sync_facts *facts)
{
    if (self->staged == NULL || !self->takes_staged || facts->is_held || !facts->node_is_fresh) {
        json_decref(self->staged);
        self->staged = NULL;
        return;
    }
    for (size_t i = 0; i < json_array_size(self->staged); i++)
        facts->has_news |= is_new_change(json_array_get(self->staged, i));
    facts->has_orders |= facts->has_news || json_array_size(self->staged) != self->staged_count;
}

static bool sends_host_away(const struct host_sync *self)
{
    return self->node->freshness == NODE_LEFT_BEHIND && !self->has_local_switch;
}

/* Hosts that are still here found no better node. Their waits grow again, and differ, so that there is no storm of requests. */
static uint64_t wait_ends_ms(const struct host_sync *self)
{
    const uint64_t backoff_ms =
        self->node->consensus.lag_ms / 3 + span_hash(span_text(self->report.host_id)) % STALE_SPREAD_MS;
    const uint64_t stale_ends_ms = self->began_ms + backoff_ms;
    return self->node->freshness != NODE_CURRENT && stale_ends_ms < self->until_ms ? stale_ends_ms
                                                                                   : self->until_ms;
}

static struct sync_facts facts_of(const struct host_sync *self, const struct host_orders *orders,
                                  const char **hold)
{
    struct service *service = self->desk.service;
    struct sync_facts facts = {
        .is_heard = self->is_heard,
        .is_asked = self->is_asked,
        .is_confirmed = self->unconfirmed == NULL,
        .is_left_behind = sends_host_away(self),
        .has_orders = has_work(orders) || orders->has_new_settings || orders->withdrawn || orders->is_asked ||
                      json_array_size(orders->relay_orders) > 0,
        .has_news = orders->news || orders->settings != NULL,
        .differs = orders->differs,
        .time_is_up = service_now_ms(service) >= wait_ends_ms(self),
        .is_pausing = service_now_ms(service) < self->pause_ends_ms,
        .wants_flags = self->flags != NULL,
        .all_flags_known =
            self->file != NULL && (self->flags_seen == NULL || self->skips_killed || !lacks_killed(self)),
        .has_all_flags = has_all_flags(self),
        .lacks_killed = self->killed != NULL && lacks_killed(self),
        .node_is_fresh = is_node_fresh(self)};
    *hold = find_hold(self);
    facts.follows = !self->node->copy && !self->lineage.is_stranger;
    facts.is_ahead = *hold != NULL && *hold == self->obstacle && self->report.followed != NULL;
    facts.must_compare = self->must_compare && !self->node->copy;
    facts.is_held = *hold != NULL;
    facts.has_orders |= self->members_tag != NULL && facts.node_is_fresh && lacks_members(self);
    return facts;
}

/* --- the answer --- */

static int sync_after_ms(const struct host_sync *self, const char *hold, bool has_offers,
                         enum sync_flags flags)
{
    const uint32_t hold_ms = self->lineage.is_newer ? BEHIND_MS : HOLD_MS;
    uint32_t spread = 0;
    if (hold != NULL)
        random_bytes(&spread, sizeof spread);
    return hold != NULL              ? (int)(hold_ms + spread % hold_ms)
           : has_offers              ? OFFER_AFTER_MS
           : flags == SYNC_FLAGS_ALL ? FLAGS_AFTER_MS
                                     : SYNC_AFTER_MS;
}

static void add_staged(json_t *staged, bool is_confirmed, json_t *answer)
{
    for (size_t i = json_array_size(staged); i-- > 0 && !is_confirmed;)
        if (is_new_change(json_array_get(staged, i)))
            json_array_remove(staged, i);
    json_object_set(answer, "staged", staged);
}

/* A host that has yet to say how it differs doesn't get the long pause of a hold. */
static void add_ahead(const struct host_sync *self, const struct sync_next *next, json_t *answer)
{
    json_object_set_new(answer, "ahead", json_string(self->report.followed));
    if (!self->report.memory.is_complete)
        json_object_set_new(answer, "sync_after_ms", json_integer(FLAGS_AFTER_MS));
    if (next->flags == SYNC_FLAGS_ALL)
        json_object_set_new(answer, "flags_to_compare", json_true());
}

/* Nobody is woken for this list, so hosts begin one by one, as their waits end. */
static void add_prefetches(const struct host_sync *self, json_t *answer)
{
    struct error ignored = {0};
    struct view *view;
    if (service_view(self->desk.service, &view, &ignored) != ERROR_OK)
        return;
    json_object_set_new(answer, "prefetches", view_host_prefetches(view, self->report.host_id));
    service_view_close(self->desk.service, view);
}

/* An order brings them in any case, since the cluster may have stopped overriding the host's own. */
static void add_labels(const struct host_sync *self, bool has_order, json_t *answer)
{
    const char *labels = report_join_labels(&self->report, self->desk.arena);
    if (self->report.followed == NULL && (has_order || !text_same(labels, self->own_labels)))
        json_object_set_new(answer, "labels", json_string(labels));
}

/* @param orders  taken over */
static void answer(const struct host_sync *self, const struct sync_next *next, const char *hold,
                   const struct host_orders *orders, struct host_sync_result *out)
{
    const struct consensus_status *node = &self->node->consensus;
    const bool is_left_behind = sends_host_away(self), had_work = has_work(orders) || orders->is_asked;
    json_t *relay_orders = orders->relay_orders == NULL ? json_array() : orders->relay_orders;
    if (next->orders == SYNC_ORDERS_NONE) {
        json_array_clear(orders->offers);
        json_array_clear(relay_orders);
    } else if (next->orders == SYNC_ORDERS_REVERTS && hold == NULL) {
        hold = is_left_behind ? self->node->stale_reason : self->unconfirmed;
        offers_drop_new(orders->offers, 0);
    }
    offers_keep_readable(orders->offers, self->desk.arena);
    if (next->orders != SYNC_ORDERS_ALL)
        json_array_clear(orders->restarts);
    const bool has_offers =
        is_left_behind ? had_work : has_work(orders); /* or the host would ask for them again at once */
    out->json =
        json_pack("{s:s, s:I, s:I, s:s?, s:o, s:o, s:o*, s:i, s:i}", "cluster_id", node->cluster_id,
                  "generation", (json_int_t)node->generation, "index", (json_int_t)out->index, "hold", hold,
                  "offers", orders->offers, "relay_orders", relay_orders, "restarts", orders->restarts,
                  "node_level", (int)FSM_LEVEL, "sync_after_ms",
                  sync_after_ms(self, is_left_behind && next->orders != SYNC_ORDERS_NONE ? NULL : hold,
                                has_offers, next->flags));
    add_staged(self->staged, next->orders == SYNC_ORDERS_ALL, out->json);
    json_object_set_new(out->json, "history", json_string(self->history));
    json_object_set_new(out->json, "level", json_integer(self->level));
    if (self->obstacle != NULL && self->report.followed != NULL)
        add_ahead(self, next, out->json);
    if (orders->maintenance != ORDER_NOTHING && hold == NULL)
        json_object_set_new(out->json, "maintenance",
                            json_string(maintenance_order_names[orders->maintenance]));
    if (hold == NULL)
        json_object_set(out->json, "stops", orders->stops);
    if (next->orders == SYNC_ORDERS_ALL && hold == NULL) {
        json_object_set(out->json, "settings", orders->settings);
        json_object_set(out->json, "runs", orders->runs);
        add_prefetches(self, out->json);
        add_labels(self, has_offers, out->json);
    }
    json_decref(orders->settings);
    json_decref(orders->runs);
    json_decref(orders->stops);
    if (orders->canary_of != NULL)
        json_object_update_new(out->json, orders->canary_of);
    if (orders->no_way_back != NULL)
        json_object_set_new(out->json, "no_way_back", orders->no_way_back);
    if (self->node->freshness != NODE_CURRENT)
        json_object_set_new(out->json, "stale", json_true());
    if (self->node->freshness != NODE_CURRENT && self->has_local_switch)
        json_object_set_new(out->json, "stay", json_true());
    if (bearings_zone(self->node) != NULL)
        json_object_set_new(out->json, "zone", json_string(bearings_zone(self->node)));
    if (hold == NULL && self->node->freshness == NODE_CURRENT && lacks_members(self))
        bearings_add_members(self->node, out->json);
    if (next->flags < SYNC_FLAGS_KILLED)
        return;
    json_object_set(out->json, "order", self->order);
    json_object_set_new(out->json, "flags_killed_only", json_boolean(next->flags == SYNC_FLAGS_KILLED));
    out->flags = next->flags == SYNC_FLAGS_ALL ? shorten_file(self) : self->killed;
    if (next->flags == SYNC_FLAGS_KILLED)
        flag_text_hold(out->flags);
    if (out->flags->is_empty && out->flags->test_switch != 0 &&
        next->orders != SYNC_ORDERS_NONE) /* a test must not delay a real switch */
        json_object_set_new(out->json, "sync_after_ms", json_integer(1));
}

/* --- one step --- */

/* A refused agent gets only killed flags, through its second stream. */
static enum sync_flags judge_twin(const struct host_sync *self)
{
    if (self->killed == NULL)
        return SYNC_FLAGS_UNWANTED;
    const bool has_them = has_all_flags(self) || (!self->killed->is_empty && !lacks_killed(self));
    return has_them && !self->report.flags_unwritten ? SYNC_FLAGS_HAD : SYNC_FLAGS_LACKING;
}

/* A monitor wants its samples, and a new rollback waits for no pause. */
static void shorten_wait(struct host_sync *self, const struct host_orders *orders)
{
    uint64_t hash = 0;
    if (orders->sample_ms != 0 && self->began_ms + orders->sample_ms < self->until_ms)
        self->until_ms = self->began_ms + orders->sample_ms;
    for (size_t i = 0; i < json_array_size(orders->offers); i++) {
        const json_t *offer = json_array_get(orders->offers, i);
        if (offer_is_revert(offer))
            hash += span_hash(span_text(json_string_value(json_object_get(offer, "offer_id"))));
    }
    if (self->is_heard && hash != 0 && hash != self->rollbacks_hash)
        self->pause_ends_ms = 0;
    self->rollbacks_hash = hash;
}

static uint64_t find_next_look_ms(const struct host_sync *self, const struct sync_next *next)
{
    const uint64_t end_ms = next->pauses ? self->pause_ends_ms : next->waits ? wait_ends_ms(self) : 0;
    const uint64_t soon_ms = service_now_ms(self->desk.service) + UNOFFERED_LOOK_MS;
    for (size_t i = 0; i < self->report.artifact_count && !next->pauses && soon_ms < end_ms; i++)
        if (self->report.artifacts[i].facts.activity == ACTIVITY_SWITCHING)
            return soon_ms;
    return end_ms;
}

static enum host_sync_step look(struct host_sync *self, struct host_sync_result *out)
{
    struct service *service = self->desk.service;
    struct view *view = NULL;
    struct host_orders orders = {0};
    const char *hold;
    if (service_view(service, &view, &out->error) != ERROR_OK)
        return HOST_SYNC_REFUSE;
    out->index = view_index(view);
    const uint64_t time_ms = reader_meta(view_reader(view))->time_ms;
    lineage_name_history(view, self->history);
    self->level = reader_meta(view_reader(view))->level;
    view_pass_time(view, service_state_time_ms(service));
    const enum error_code code = read_state(self, view, &orders, &out->error);
    if (code == ERROR_OK)
        read_order(self, view, time_ms);
    service_view_close(service, view);
    if (code != ERROR_OK) {
        release_flags(self);
        return HOST_SYNC_REFUSE;
    }
    if (orders
            .is_twin) { /* a request that has waited since before a restart is no sign of a second machine */
        out->call = (struct service_call){.is_twin = true,
                                          .is_repeat = self->is_heard,
                                          .index = out->index,
                                          .switches = self->switches,
                                          .flags = judge_twin(self),
                                          .differs = orders.differs && !self->is_heard};
        self->is_heard = true;
        host_orders_done(&orders);
        release_flags(self);
        return HOST_SYNC_HEAR;
    }
    shorten_wait(self, &orders);
    struct sync_facts facts = facts_of(self, &orders, &hold);
    weigh_staged(self, &facts);
    const struct sync_next next = sync_next(&facts);
    const bool is_repeat = self->is_heard;
    self->is_heard = true;
    self->is_asked = next.step == HOST_SYNC_CONFIRM; /* not for long: it may wait until it looks again */
    if (next.step == HOST_SYNC_HEAR)
        out->call = (struct service_call){
            .index = out->index,
            .differs = orders.differs,
            .number = self->report.seq,
            .is_repeat = is_repeat,
            .flags = next.flags == SYNC_FLAGS_HAD && (self->report.flags_unwritten || self->holds_lost_act)
                         ? SYNC_FLAGS_LACKING
                         : next.flags,
            .switches = self->switches,
            .test_switch = find_confirmed_test(self),
            .is_paused = next.pauses,
            .deadline_ms = find_next_look_ms(self, &next)};
    if (next.step == HOST_SYNC_ANSWER)
        answer(self, &next, hold, &orders, out);
    else
        host_orders_done(&orders);
    release_flags(self);
    return next.step;
}

/* The loop changes a report on its way to the log, so that one is packed. Any other is only lent. */
static void attach_report(const struct host_sync *self, struct service_call *call)
{
    if (call->differs && self->desk.packed->length == 0)
        schema_pack(&host_report_schema, &self->report, self->desk.packed);
    call->command = bytes_span(self->desk.packed);
    call->report = call->differs ? NULL : &self->report;
}

enum host_sync_step host_sync_advance(struct host_sync *self, const struct outcome *outcome,
                                      struct host_sync_result *out)
{
    *out = (struct host_sync_result){0};
    if (self->step == HOST_SYNC_CONFIRM) {
        self->is_current |= outcome->error == ERROR_OK;
        self->unconfirmed =
            outcome->error == ERROR_OK
                ? NULL
                : arena_printf(self->desk.arena, "nobody confirms that this node is up to date: %s",
                               outcome->message);
    } else if (self->is_heard && outcome->error == ERROR_TIMEOUT) {
        self->until_ms = self->pause_ends_ms = 0; /* a newer request waits: this one gets what there is */
    } else if (self->is_heard && outcome->error != ERROR_OK) {
        (void)error_set(&out->error, outcome->error, "%s", outcome->message);
        out->code = outcome->error == ERROR_CONFLICT ? "host_name_taken" : NULL;
        return HOST_SYNC_REFUSE;
    }
    struct service_status node;
    service_status(self->desk.service, &node);
    self->node = &node;
    self->follows_streams = self->is_heard && outcome->follows_streams;
    self->step = look(self, out);
    self->node = NULL;
    if (self->step == HOST_SYNC_HEAR)
        attach_report(self, &out->call);
    return self->step;
}
