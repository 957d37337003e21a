/* What a host's second stream is answered: the other end of agent/sync/second.c.
 *
 * The answer has the killed flags, and a notice from which the agent can tell that its home node owes it something. The request
 * repeats the tags of the last answer, and waits until one of them changes. It needs neither a leader nor the disk.
 *
 * With `stream`, news is pushed as an event, and the request keeps waiting as if it had been repeated with the new tags. So a request
 * without news is answered like any other, and a host still shows after each wait that it lives.
 *
 * Threads: HTTP's, by host_stops_begin() and host_stops_advance() of node/requests/service.h. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/repeat.h"
#include "base/schema/shape.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/moment.h"
#include "node/flags/evaluator.h"
#include "node/flags/flag_text.h"
#include "node/flags/host_flags.h"
#include "node/flags/local_switches.h"
#include "node/fleet/bearings.h"
#include "node/fleet/lineage.h"
#include "node/fleet/streams.h"

#define ARENA_BYTES   (16u * 1024u * 1024u)
#define FILE_AFTER_MS 1000u /* however often flags change, a stream hears of it no more often */
/* After a kill switch, which other hosts must get first. The home node may wait that out, and must not seem to owe the file. */
#define FIRST_FILE_MS (STREAMS_HEAD_START_MS + 250u)

struct host_stops {
    const char *host_id, *incarnation;
    struct host_seen seen;
    struct repeat repeat;
    uint64_t number;
    const char *switch_tag, *notice_tag, *file_tag;
    bool flags_unwritten, stream;
    const char *switching, *switching_to;
    /* The request's own, not read from its body: */
    struct host_sync_desk desk;
    uint64_t began_ms, told_ms, until_ms;
    uint64_t confirmed_test; /* the test switch that the request's own `switch_tag` includes */
    struct pushed_tags {
        char switches[BEARINGS_TAG_BYTES], notice[BEARINGS_TAG_BYTES], file[2 * DIGEST_BYTES + 1];
    } *pushed; /* NULL: nothing was */
    bool is_heard;
    /* Of the host's record, when it was last read: */
    uint64_t store_number, record_index;
    uint32_t environment;
    bool is_on_record; /* this very agent is, and not as silent */
    bool is_at_rest;   /* its notice is empty until the record changes */
};

static const struct field request_fields[] = {
    ROW(host_stops, host_id, FIELD_NAME, .required = true),
    ROW(host_stops, incarnation, FIELD_TEXT, .max = HOST_AGENT_BYTES - 1, .help = "as in the agent's sync"),
    ROW_AS(host_stops, number, "seq", FIELD_U64,
           .help = "of its newest sync. The node at which that one waits answers 409 `home_node`"),
    ROW(host_stops, seen, FIELD_STRUCT, .schema = &host_seen_schema, .help = "as in the agent's sync"),
    ROW(host_stops, switch_tag, FIELD_TEXT, .max = 2 * DIGEST_BYTES, .help = "of the last answer"),
    ROW(host_stops, notice_tag, FIELD_TEXT, .max = 2 * DIGEST_BYTES, .help = "likewise"),
    ROW(host_stops, file_tag, FIELD_TEXT, .max = 2 * DIGEST_BYTES, .help = "likewise"),
    ROW(host_stops, flags_unwritten, FIELD_BOOL, .help = "the host can't write its flag file"),
    ROW(host_stops, switching, FIELD_NAME, .help = "an artifact whose switch continues without an offer"),
    ROW(host_stops, switching_to, FIELD_TEXT, .max = NAME_BYTES_MAX, .help = "the version of that switch"),
    ROW(host_stops, stream, FIELD_BOOL,
        .help = "news may come as server-sent events, until the wait is over"),
    REPEAT_ROWS(host_stops),
};
const struct schema host_stops_schema = SCHEMA("host stops request", struct host_stops, request_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("cluster_id"),
    SHAPE_COUNT("generation"),
    SHAPE_COUNT("index"),
    SHAPE_YES_NO("stale", .help = "this node may lack changes"),
    SHAPE_YES_NO("remembered", .help = "as in the answer to a sync", OR_LEFT_OUT),
    SHAPE_TEXT("zone", .help = "of this node, if the cluster has several", OR_LEFT_OUT),
    SHAPE_TEXT("switch_tag", .help = "changes with the active kill switches"),
    SHAPE_TEXT("notice_tag",
               .help = "changes with `stale`, `rollbacks`, `withdrawn`, `staged_count` and `asked`"),
    SHAPE_TEXT("file_tag", .help = "SHA-256 of the current flag file; absent with `flags`", OR_LEFT_OUT),
    SHAPE_TEXTS("rollbacks", .help = "ids of the rollback offers that a sync would bring"),
    SHAPE_TEXTS("withdrawn", .help = "artifacts whose last offer was withdrawn"),
    SHAPE_COUNT("staged_count", .help = "how many staged flag changes the host may have"),
    SHAPE_COUNT("asked", .help = "index of the newest question that the host has yet to answer", OR_LEFT_OUT),
    SHAPE_TEXT("history", .help = "with `flags`, as in the answer to a sync", OR_LEFT_OUT),
    SHAPE_ANY("order", .help = "as in the answer to a sync", OR_LEFT_OUT),
    SHAPE_TEXT("flags", .help = "the killed flags, if `switch_tag` has changed", OR_LEFT_OUT),
};
const struct schema host_stops_shape = SHAPE("host stops", answer_fields);

/* What one look at the state has found. */
struct stops_news {
    struct flag_text *killed, *file; /* `file` is NULL while the host lacks `killed` */
    json_t *rollbacks, *withdrawn;   /* NULL: the host is at rest */
    size_t staged_count;
    uint64_t asked;
    bool is_stale, is_ahead;
    bool is_lost;      /* the history by which it is ahead; its next request may name another */
    bool is_unoffered; /* it switches to a version whose rollback wouldn't touch its record */
    uint64_t since_ms; /* for evaluator_killed_since() */
    uint64_t switches_version;
    char switch_tag[BEARINGS_TAG_BYTES], notice_tag[BEARINGS_TAG_BYTES];
};

void host_stops_begin(struct host_stops *self, const struct host_sync_desk *desk, uint64_t wait_ms)
{
    self->desk = *desk;
    self->began_ms = self->told_ms = service_now_ms(desk->service);
    self->until_ms = self->began_ms + wait_ms;
    schema_pack(&host_report_schema,
                &(struct host_report){.host_id = self->host_id, .incarnation = self->incarnation},
                desk->packed);
}

static bool is_same_tag(const char *told, const char *tag)
{
    return told != NULL && strcmp(told, tag) == 0;
}

/* Asks what the host would be told if it repeated its last report. */
static void list_rollbacks(struct view *view, const struct host *host, struct arena *arena, json_t *ids)
{
    struct host_report report = {.host_id = host->host_id,
                                 .agent_version = host->agent_version,
                                 .labels = host->labels,
                                 .label_count = host->label_count,
                                 .artifacts =
                                     arena_new(arena, host->artifact_count * sizeof *report.artifacts),
                                 .artifact_count = host->artifact_count};
    struct host_orders orders;
    struct error error = {0};
    for (size_t i = 0; i < host->artifact_count; i++)
        report.artifacts[i] = host->artifacts[i].told;
    if (view_host_orders(view, &report, &orders, &error) != ERROR_OK)
        return; /* kill switches must still arrive */
    for (size_t i = 0; i < json_array_size(orders.offers); i++) {
        const json_t *offer = json_array_get(orders.offers, i);
        if (is_same_tag(json_string_value(json_object_get(offer, "action")),
                        host_action_names[HOST_REVERT]) ||
            json_is_true(json_object_get(offer, "at_once")))
            json_array_append(ids, json_object_get(offer, "offer_id"));
    }
    host_orders_done(&orders);
}

/* Spares the plans a look for a host that is at rest. */
static bool may_get_offer(const struct host_artifact *row)
{
    return row->told.facts.activity == ACTIVITY_SWITCHING ||
           (row->version != NULL && host_end_of(row, &row->told) != HOST_DONE);
}

/* The host may be in the middle of that switch, with its report stuck at its home node. */
static bool has_lost_offer(const struct host_artifact *row)
{
    return row->offer_id != NULL && !is_same_tag(row->told.offer_id, row->offer_id) &&
           (row->version == NULL || is_same_tag(row->on, row->version));
}

/* A host that doesn't answer loses its turn, so it must not wait at a frozen node. */
static uint64_t find_question(const struct host *host)
{
    uint64_t asked = 0;
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host->artifacts[i].evidence.asked > asked)
            asked = host->artifacts[i].evidence.asked;
    return asked != 0 && host->followed == NULL && lease_is_known_to(host) ? asked : 0;
}

static uint64_t hash_texts(const json_t *texts)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < json_array_size(texts); i++)
        hash += span_hash(span_text(json_string_value(json_array_get(texts, i))));
    return hash;
}

static void read_notice(struct host_stops *self, struct view *view, struct stops_news *news)
{
    const char *host_id = self->host_id;
    const struct host_told *staged[STAGED_CHANGES_MAX];
    size_t staged_rows = 0;
    bool is_unsettled = false;
    struct host host;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const bool is_known = host_read(view_reader(view), host_id, &arena, &host);
    self->environment =
        evaluator_place(self->desk.evaluator, is_known ? host.labels : NULL, is_known ? host.label_count : 0);
    news->rollbacks = json_array();
    news->withdrawn = json_array();
    self->is_on_record = is_known && host.silent_ms == 0 && host.incarnation != NULL &&
                         is_same_tag(self->incarnation, host.incarnation);
    for (size_t i = 0; is_known && i < host.artifact_count; i++) {
        struct host_artifact *row = &host.artifacts[i];
        if (is_same_tag(self->switching, row->told.name)) {
            row->told.facts.activity = ACTIVITY_SWITCHING;
            row->told.facts.next = self->switching_to;
        }
        news->is_unoffered |= row->told.facts.activity == ACTIVITY_SWITCHING &&
                              row->told.facts.next != NULL &&
                              !is_same_tag(row->version, row->told.facts.next);
        if (!host_name_is_staged(row->told.name) && has_lost_offer(row))
            json_array_append_new(news->withdrawn, json_string(row->told.name));
        if (!host_name_is_staged(row->told.name))
            is_unsettled |= may_get_offer(row);
        else if (staged_rows < STAGED_CHANGES_MAX)
            staged[staged_rows++] = &row->told;
    }
    news->asked = self->is_on_record ? find_question(&host) : 0;
    if (is_unsettled)
        list_rollbacks(view, &host, &arena, news->rollbacks);
    json_t *changes = staged_rows > 0 ? host_flags_list_staged(view, host_id, staged, staged_rows) : NULL;
    news->staged_count = json_array_size(changes);
    json_decref(changes);
    struct error error = {0};
    self->store_number = view_store_number(view);
    self->record_index = view_index(view);
    self->is_at_rest = !is_unsettled && !news->is_unoffered && staged_rows == 0 && news->asked == 0 &&
                       json_array_size(news->withdrawn) == 0 && view_result(view, &error) == ERROR_OK;
}

static enum error_code read_news(struct host_stops *self, struct view *view, struct stops_news *news,
                                 struct error *error)
{
    news->switches_version = local_switches_version(self->desk.switches);
    const uint64_t hash = bearings_hash_switches(view, self->desk.switches);
    if (evaluator_killed_since(self->desk.evaluator, view, news->since_ms, &news->killed, error) != ERROR_OK)
        return error->code;
    (void)text_print(news->switch_tag, sizeof news->switch_tag, "%" PRIx64,
                     hash + span_hash(span_text(news->killed->tag)));
    if (!self->is_at_rest || self->store_number != view_store_number(view) ||
        self->record_index < evaluator_declared_index(self->desk.evaluator))
        read_notice(self, view, news);
    if (is_same_tag(self->switch_tag, news->switch_tag) &&
        evaluator_file(self->desk.evaluator, view, self->environment, &news->file, error) != ERROR_OK)
        return error->code;
    if (news->file != NULL)
        self->confirmed_test = news->killed->test_switch;
    const uint64_t notice = hash_texts(news->rollbacks) + hash_texts(news->withdrawn) +
                            2 * (news->asked * (STAGED_CHANGES_MAX + 1) + news->staged_count) +
                            news->is_stale;
    (void)text_print(news->notice_tag, sizeof news->notice_tag, "%" PRIx64, notice);
    return ERROR_OK;
}

/* The call's deadline has passed if an answer is due. */
static struct service_call plan_wait(const struct host_stops *self, const struct stops_news *news,
                                     uint64_t index)
{
    struct service_call call = {.command = bytes_span(self->desk.packed),
                                .is_stream = true,
                                .index = index,
                                .record_index = self->record_index,
                                .number = self->number,
                                .asked_ms = self->is_on_record ? self->began_ms : 0,
                                .switches = news->switches_version};
    if (!is_same_tag(self->switch_tag, news->switch_tag) || !is_same_tag(self->notice_tag, news->notice_tag))
        return call;
    const uint64_t file_ms = self->told_ms + (text_given(self->file_tag) ? FILE_AFTER_MS : FIRST_FILE_MS);
    call.test_switch = self->flags_unwritten ? 0 : self->confirmed_test;
    call.is_paused = news->file == NULL || !is_same_tag(self->file_tag, news->file->tag);
    call.deadline_ms = call.is_paused && file_ms < self->until_ms ? file_ms : self->until_ms;
    const uint64_t look_ms = service_now_ms(self->desk.service) + UNOFFERED_LOOK_MS;
    if ((self->switching != NULL || news->is_unoffered) && look_ms < call.deadline_ms)
        call.deadline_ms = look_ms;
    return call;
}

/* --- what the host is told --- */

/** All but the flags. What is empty or false is left out. */
static json_t *describe_news(const struct host_stops *self, struct view *view,
                             const struct service_status *node, const struct stops_news *news)
{
    json_t *json =
        json_pack("{s:s, s:I, s:I, s:o*, s:s*, s:s, s:s, s:s*, s:O*, s:o*, s:O*}", "cluster_id",
                  node->consensus.cluster_id, "generation", (json_int_t)node->consensus.generation, "index",
                  (json_int_t)view_index(view), "stale", news->is_stale ? json_true() : NULL, "zone",
                  bearings_zone(node), "switch_tag", news->switch_tag, "notice_tag", news->notice_tag,
                  "file_tag", news->file != NULL ? news->file->tag : NULL, "rollbacks",
                  json_array_size(news->rollbacks) > 0 ? news->rollbacks : NULL, "staged_count",
                  news->staged_count > 0 ? json_integer((json_int_t)news->staged_count) : NULL, "withdrawn",
                  json_array_size(news->withdrawn) > 0 ? news->withdrawn : NULL);
    if (news->asked != 0)
        json_object_set_new(json, "asked", json_integer((json_int_t)news->asked));
    if (news->file != NULL)
        return json;
    char history[HOST_HISTORY_BYTES];
    lineage_name_history(view, history);
    if (!news->is_ahead)
        json_object_set_new(json, "history", json_string(history));
    json_object_set_new(json, "order",
                        bearings_order(view, reader_meta(view_reader(view))->time_ms, self->desk.switches));
    return json;
}

static void write_answer(const struct host_stops *self, struct view *view, const struct service_status *node,
                         const struct stops_news *news, struct host_sync_result *out)
{
    out->json = describe_news(self, view, node, news);
    json_object_update_missing_new(out->json, json_pack("{s:b, s:[], s:i, s:[]}", "stale", 0, "rollbacks",
                                                        "staged_count", 0, "withdrawn"));
}

static void write_message(const struct host_stops *self, struct view *view, const struct service_status *node,
                          const struct stops_news *news, struct bytes *out)
{
    const bool is_remembered = self->desk.remembered_bytes > 0;
    const uint64_t sources[] = {view_store_number(view),
                                view_index(view),
                                news->switches_version,
                                span_hash(span_text(news->switch_tag)),
                                news->file != NULL ? span_hash(span_text(news->file->tag)) : 0,
                                news->is_stale,
                                news->is_ahead,
                                is_remembered};
    const struct span key = span_of(sources, sizeof sources);
    if (self->is_at_rest && evaluator_recall_message(self->desk.evaluator, self->environment, key, out))
        return;
    json_t *json = describe_news(self, view, node, news);
    if (is_remembered)
        json_object_set_new(json, "remembered", json_true());
    bytes_append_text(out, "data: ");
    CHECK(json_text(json, JSON_COMPACT, out), "a message has bounds");
    json_decref(json);
    if (news->file == NULL) {
        out->length--; /* the brace stands behind the flags */
        bytes_append_text(out, ",\"flags\":");
    }
    if (self->is_at_rest)
        evaluator_keep_message(self->desk.evaluator, self->environment, key, bytes_span(out));
}

static void note_push(struct host_stops *self, const struct stops_news *news)
{
    if (self->pushed == NULL)
        self->pushed = arena_new(self->desk.arena, sizeof *self->pushed);
    struct pushed_tags *tags = self->pushed;
    self->switch_tag = memcpy(tags->switches, news->switch_tag, sizeof tags->switches);
    self->notice_tag = memcpy(tags->notice, news->notice_tag, sizeof tags->notice);
    self->file_tag = news->file != NULL ? memcpy(tags->file, news->file->tag, sizeof tags->file) : "";
    self->told_ms = service_now_ms(self->desk.service);
}

/* Only a new request confirms a test switch, says what a host is switching to by now, or lets a balancer leave a stale node. */
static bool may_continue(const struct host_stops *self, const struct stops_news *news)
{
    return self->stream && service_now_ms(self->desk.service) < self->until_ms && !news->is_stale &&
           !news->is_lost && self->switching == NULL && news->killed->test_switch == self->confirmed_test;
}

static enum host_sync_step tell_news(struct host_stops *self, struct view *view,
                                     const struct service_status *node, const struct stops_news *news,
                                     struct host_sync_result *out)
{
    const bool has_news = news->file == NULL || !is_same_tag(self->notice_tag, news->notice_tag) ||
                          !is_same_tag(self->file_tag, news->file->tag);
    if (news->file == NULL) {
        out->flags = news->killed;
        flag_text_hold(out->flags);
    }
    out->is_last = !may_continue(self, news);
    if (self->pushed == NULL && out->is_last) {
        write_answer(self, view, node, news, out);
        return HOST_SYNC_ANSWER;
    }
    if (!has_news && out->is_last)
        return HOST_SYNC_ANSWER;
    write_message(self, view, node, news, &out->message);
    note_push(self, news);
    out->call = plan_wait(self, news, out->index);
    return HOST_SYNC_PUSH;
}

/* --- one step --- */

static enum host_sync_step look_for_stops(struct host_stops *self, struct view *view,
                                          struct host_sync_result *out)
{
    struct service_status node;
    service_status(self->desk.service, &node);
    const struct lineage lineage = lineage_find(
        view, &node.consensus, &(struct host_report){.host_id = self->host_id}, &self->seen, false);
    if (node.copy || node.consensus.removed || lineage.is_stranger) {
        (void)error_set(&out->error, ERROR_UNAVAILABLE, "%s",
                        node.copy                ? SERVICE_COPY
                        : node.consensus.removed ? node.removed
                                                 : "the host follows another cluster");
        return HOST_SYNC_REFUSE;
    }
    struct stops_news news = {.is_stale = node.freshness != NODE_CURRENT, .is_lost = lineage.lost[0] != '\0'};
    news.is_ahead = news.is_lost || lineage.is_newer;
    news.since_ms = lineage.since_ms;
    enum host_sync_step step = HOST_SYNC_REFUSE;
    out->index = view_index(view);
    if (read_news(self, view, &news, &out->error) == ERROR_OK) {
        out->call = plan_wait(self, &news, out->index);
        step = self->is_heard && out->call.deadline_ms <= service_now_ms(self->desk.service)
                   ? HOST_SYNC_ANSWER
                   : HOST_SYNC_HEAR;
        self->is_heard = true;
    }
    if (step == HOST_SYNC_ANSWER)
        step = tell_news(self, view, &node, &news, out);
    flag_text_release(news.killed);
    flag_text_release(news.file);
    json_decref(news.rollbacks);
    json_decref(news.withdrawn);
    return step;
}

enum host_sync_step host_stops_advance(struct host_stops *self, const struct outcome *outcome,
                                       struct host_sync_result *out)
{
    struct view *view = NULL;
    *out = (struct host_sync_result){0};
    if (self->is_heard && outcome->error == ERROR_TIMEOUT) {
        self->until_ms = 0; /* a newer stream has replaced it */
    } else if (self->is_heard && outcome->error != ERROR_OK) {
        out->code = outcome->error == ERROR_CONFLICT ? "home_node" : NULL;
        (void)error_set(&out->error, outcome->error, "%s",
                        out->code != NULL ? "the host's sync waits at this node; ask another node"
                                          : outcome->message);
        return HOST_SYNC_REFUSE;
    }
    self->is_at_rest &= outcome->index <= self->record_index;
    if (service_view(self->desk.service, &view, &out->error) != ERROR_OK)
        return HOST_SYNC_REFUSE;
    const enum host_sync_step step = look_for_stops(self, view, out);
    service_view_close(self->desk.service, view);
    return step;
}
