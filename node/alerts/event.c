#include "node/alerts/event.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "fsm/cluster/label.h"
#include "fsm/trail/audit_index.h"
#include "node/alerts/chat.h"

#define SUMMARY_BYTES_MAX 1024u /* PagerDuty's limit */
#define RECORDS_MAX       1000u /* about a subject, between two of its alerts */
#define RECORD_BYTES_MAX  (8u << 20)

void event_lost_id(const char *term, char out[EVENT_ID_BYTES])
{
    snprintf(out, EVENT_ID_BYTES, "quorum-lost-%.20s", term);
}

void event_id(const struct audit_record *record, char out[EVENT_ID_BYTES])
{
    char hash[17] = "";
    const char *term = audit_field(record, "term");
    if (strcmp(record->event_name, EVENT_HA_QUORUM_LOST) == 0 && term) {
        event_lost_id(term, out);
        return;
    }
    hex_encode(record->hash.data, record->hash.bytes < 8 ? record->hash.bytes : 8, hash);
    snprintf(out, EVENT_ID_BYTES, "%" PRIu64 "-%s", record->seq, hash);
}

/* The first row that fits counts. The resources that follow a screen are names, which need no escapes. */
static const struct screen {
    const char *event_head, *resource_head, *place;
    bool has_name;
} screens[] = {
    {"monitor.", "", "release/", true},
    {"rollout.", "", "release/", true},
    {"killswitch.", "", "switch/", true},
    {"incident.", "", "incident/", true},
    {"outage.", "", "artifact/", true},
    {"attention.", "rollout/", "release/", true},
    {"attention.", "switch/", "switch/", true},
    {"attention.", "hosts/", "hosts", false},
    {"attention.", "", "cluster", false},
    {"ha.", "", "cluster", false},
    {"host.file.", "", "host/", true},
    {"host.", "", "hosts", false},
    {"relay.", "", "hosts", false},
    {"fleet.", "", "record?resource=", true},
    {"alert.", "", "record?resource=", true},
    {"auth.credential.", "", "record?event_type=auth.credential.ending", false},
    {"auth.invitation.", "", "record?resource=", true},
};

const char *event_link(struct view *view, const struct audit_record *record, struct arena *arena)
{
    const struct cluster_label label = label_read(view_reader(view));
    const char *resource = record && record->resource ? record->resource : "";
    if (label.url[0] == '\0')
        return NULL;
    for (size_t i = 0; record && i < sizeof screens / sizeof screens[0]; i++) {
        const struct screen *screen = &screens[i];
        const size_t head = strlen(screen->resource_head);
        if (strncmp(record->event_name, screen->event_head, strlen(screen->event_head)) != 0 ||
            strncmp(resource, screen->resource_head, head) != 0)
            continue;
        const char *name = screen->has_name ? resource + head : "";
        return arena_printf(arena, "%s/console/#/%s%.*s", label.url, screen->place, (int)strcspn(name, "/@"),
                            name);
    }
    return arena_printf(arena, "%s/console/#/", label.url);
}

/* Receivers print these sentences. The event's record keeps the exact text. */
static json_t *printable_sentence(const char *text)
{
    char *copy = strdup(text);
    CHECK(copy != NULL, "out of memory");
    text_disarm(copy);
    json_t *json = json_string(copy);
    free(copy);
    return json;
}

static json_t *cloud_event(const struct event *event, const char *cluster, const char *cluster_id)
{
    char time[TIME_TEXT_BYTES], source[CLUSTER_ID_BYTES + 16];
    time_format(event->time_ms, time);
    snprintf(source, sizeof source, "/clusters/%s", cluster_id);
    json_t *data = json_pack("{s:s, s:s, s:o}", "severity", event->severity, "cluster", cluster, "text",
                             printable_sentence(event->text));
    if (event->now)
        json_object_set_new(data, "now", printable_sentence(event->now));
    if (event->output)
        json_object_set_new(data, "output", printable_sentence(event->output));
    if (event->link)
        json_object_set_new(data, "link", json_string(event->link));
    if (event->drill != 0)
        json_object_set_new(data, "drill", json_integer((json_int_t)event->drill));
    if (event->record)
        json_object_set_new(data, "record", schema_to_json(&audit_schema, event->record));
    json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:o}", "specversion", "1.0", "id", event->id,
                             "source", source, "type", event->type, "time", time, "datacontenttype",
                             "application/json", "data", data);
    if (event->subject && event->subject[0])
        json_object_set_new(json, "subject", json_string(event->subject));
    return json;
}

/* The types of alerts that a later one about the same subject ends. */
static const struct pair {
    const char *beginning, *end;
} pairs[] = {
    {"autonomy.outage.began", "autonomy.outage.ended"},
    {"autonomy.problem.began", "autonomy.problem.ended"},
    {"autonomy.waiting.began", "autonomy.waiting.ended"},
    {"autonomy.quorum.lost", "autonomy.quorum.restored"},
    {"autonomy.split_brain.detected", "autonomy.split_brain.cleared"},
    {"autonomy.killswitch.activated", "autonomy.killswitch.reset"},
    {"autonomy.incident.opened", "autonomy.incident.closed"},
};

static const struct pair *find_pair(const char *type)
{
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++)
        if (strcmp(type, pairs[i].beginning) == 0 || strcmp(type, pairs[i].end) == 0)
            return &pairs[i];
    return NULL;
}

struct open_search {
    struct reader reader;
    const struct pair *pair;
    const char *subject;
    uint32_t records_left;
    uint64_t found;
};

static bool look_for_open(void *context, uint64_t seq)
{
    struct open_search *self = context;
    const struct store_key key = store_key_u64('a', seq);
    const struct alert_kind *kind = NULL;
    struct audit_record record;
    SCOPED_ARENA(arena, RECORD_BYTES_MAX);
    if (reader_get_record(self->reader, &key, &audit_schema, &arena, &record) && record.resource != NULL &&
        strcmp(record.resource, self->subject) == 0)
        kind = alert_kind_of(&record);
    if (kind == NULL || find_pair(kind->type) != self->pair)
        return --self->records_left > 0;
    self->found = strcmp(kind->type, self->pair->beginning) == 0 ? seq : 0;
    return false;
}

/* The subject's last beginning before record `seq`. @return 0: there is none, or it has ended */
static uint64_t find_open(struct view *view, const struct pair *pair, const char *subject, uint64_t seq)
{
    struct open_search search = {view_reader(view), pair, subject, RECORDS_MAX, 0};
    const struct store_key prefix = index_prefix(INDEX_RESOURCE, subject);
    index_scan(search.reader, &prefix, (struct seq_range){1, seq}, true, look_for_open, &search);
    return search.found;
}

uint64_t event_find_worsening(struct view *view, const struct audit_record *record, uint64_t resolved)
{
    const char *type = alert_kind_of(record)->type;
    const struct pair *pair = find_pair(type);
    if (pair == NULL || !text_given(record->resource) || audit_field(record, "lost_at") != NULL)
        return 0;
    const uint64_t beginning =
        strcmp(type, pair->beginning) == 0
            ? record->seq
            : find_open(view, pair, record->resource, resolved != 0 ? resolved : record->seq);
    return beginning != 0 && find_open(view, pair, record->resource, beginning) != 0 ? beginning : 0;
}

static json_t *pagerduty_payload(const struct event *event, const char *cluster)
{
    char time[TIME_TEXT_BYTES], summary[SUMMARY_BYTES_MAX + 1], drill[48] = "";
    time_format(event->time_ms, time);
    if (event->drill != 0)
        snprintf(drill, sizeof drill, " (part of drill %" PRIu64 ")", event->drill);
    (void)text_print(summary, sizeof summary, "%s%s: %s", cluster, drill, event->text);
    return json_pack("{s:o, s:s, s:s, s:s, s:s*, s:s, s:{s:o}}", "summary", printable_sentence(summary),
                     "source", cluster, "severity", event->severity, "timestamp", time, "component",
                     event->subject, "class", event->type, "custom_details", "text",
                     printable_sentence(event->text));
}

/* The key has a hash of the subject, since it may be only 255 characters long. Each loss of the quorum has its own key:
 * one whose node never returns stays open, and would swallow the next. */
static json_t *pagerduty_event(const struct event *event, const char *routing_key, const char *cluster,
                               const char *cluster_id)
{
    const struct pair *pair = find_pair(event->type);
    const bool resolves = pair != NULL && strcmp(event->type, pair->end) == 0;
    const char *subject = event->lost_at != NULL ? event->lost_at : event->subject;
    char worsening[24] = "";
    if (event->worsening != 0)
        snprintf(worsening, sizeof worsening, "/%" PRIu64, event->worsening);
    json_t *key = pair != NULL && subject != NULL
                      ? json_sprintf("%s/%s/%" PRIx64 "%s", cluster_id, pair->beginning,
                                     span_hash(span_text(subject)), worsening)
                      : json_sprintf("%s/%s", cluster_id, event->id);
    json_t *json = json_pack("{s:s, s:s, s:o, s:o}", "routing_key", routing_key, "event_action",
                             resolves ? "resolve" : "trigger", "dedup_key", key, "payload",
                             pagerduty_payload(event, cluster));
    if (event->link)
        json_object_set_new(json, "links", json_pack("[{s:s, s:s}]", "href", event->link, "text", "Console"));
    return json;
}

void event_write(const struct event *event, const struct alert_target *target, struct view *view,
                 const char *cluster_id, struct bytes *out)
{
    char cluster[NAME_BYTES_MAX + 1];
    const struct cluster_label label = label_read(view_reader(view));
    label_name(&label, cluster_id, cluster);
    json_t *json = target->form == ALERT_TEXT ? chat_message(event, target->url, cluster)
                   : target->form == ALERT_PAGERDUTY
                       ? pagerduty_event(event, target->secret, cluster, cluster_id)
                       : cloud_event(event, cluster, cluster_id);
    char *text = json_dumps(json, JSON_COMPACT);
    CHECK(text != NULL, "texts of the state are UTF-8");
    bytes_append(out, text, strlen(text));
    free(text);
    json_decref(json);
}

static const char *content_type(uint32_t form)
{
    return form != ALERT_CLOUDEVENTS ? "Content-Type: application/json"
                                     : "Content-Type: application/cloudevents+json; charset=UTF-8";
}

void event_sign(const char *secret, struct span body, char out[EVENT_SIGNATURE_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    hash_keyed(secret, strlen(secret), body.data, body.bytes, digest);
    hex_encode(digest, sizeof digest, hex);
    snprintf(out, EVENT_SIGNATURE_BYTES, "X-Autonomy-Signature: sha256=%s", hex);
}

struct outside_post *event_post(struct outside *outside, const struct alert_target *target, const char *id,
                                struct span body, const struct event_wait *wait)
{
    char id_header[EVENT_ID_BYTES + 32], signature[EVENT_SIGNATURE_BYTES], url[CHAT_URL_BYTES];
    snprintf(id_header, sizeof id_header, "X-Autonomy-Event-Id: %s", id);
    if (alert_is_signed(target))
        event_sign(target->secret, body, signature);
    struct outside_request request = {
        .url = target->url,
        .body = body,
        .headers = {content_type(target->form), id_header, alert_is_signed(target) ? signature : NULL},
        .timeout_ms = wait->timeout_ms,
        .done = wait->done,
        .context = wait->context};
    if (target->form == ALERT_TEXT)
        chat_adapt_request(&request, url);
    return outside_post(outside, &request);
}
