/* Alert targets: defining and removing them, how far each is, and what a prune does to that.
 *
 * Invariants:
 *   (1) `delivered` only rises, and never past the last record;
 *   (2) a target hears nothing about itself, and of what it refuses there is a record only when that isn't about
 *       another refusal: two broken targets don't keep each other busy. */
#include "fsm/trail/alert.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/revision.h"
#include "fsm/commands.h"
#include "fsm/environment.h"
#include "fsm/sealed.h"
#include "fsm/trail/audit_store.h"

#define LOOKS_MAX          256u /* records that one search looks at: most of them are alerts */
#define RECORD_ARENA_BYTES (1u << 20)
#define PROGRESS_MAX       ALERT_TARGETS_MAX
#define TOPICS_MAX         16u
#define ROUTING_KEY_BYTES  32u

const char *const alert_form_names[ALERT_FORM_COUNT] = {"cloudevents", "text", "pagerduty"};

#define NAME(type_name) ROW_AS(type_name, name, "name", FIELD_NAME, .required = true)
#define REASON(type_name)                                                                                    \
    ROW_AS(type_name, reason, "reason", FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)
#define FORM(type_name)                                                                                      \
    ROW_AS(type_name, form, "form", FIELD_ENUM, .names = alert_form_names, .names_count = ALERT_FORM_COUNT,  \
           .wide_level = ADDED_LATER,                                                                        \
           .help = "text: {\"text\": ...}, as chat systems take it; pagerduty: Events API v2")
#define TOPICS(type_name)                                                                                    \
    ROW_AS(type_name, topics, "topics", FIELD_TEXTS,                                                         \
           .count_offset = offsetof(struct type_name, topic_count), .max = TOPICS_MAX,                       \
           .help = "what it wants to hear of; none: all but progress")

#define ALERT_SCOPE(type_name)                                                                               \
    ROW(type_name, scope, FIELD_MAP, .count_offset = offsetof(struct type_name, scope_count), .max = 32,     \
        .omit_empty = true, .level = ADDED_LATER,                                                            \
        .help = "the label of the one environment that it hears of; all when absent")

#define SEALED_ROWS(type_name, ...)                                                                          \
    ROW(type_name, sealed_url, FIELD_BLOB, .max = ALERT_URL_BYTES_MAX + SEALED_EXTRA_BYTES,                  \
        .level = LEVEL_8, __VA_ARGS__),                                                                      \
        ROW(type_name, sealed_secret, FIELD_BLOB, .max = ALERT_SECRET_BYTES_MAX + SEALED_EXTRA_BYTES,        \
            .level = LEVEL_8, __VA_ARGS__)

static const struct field target_fields[] = {
    NAME(alert_target),
    ROW(alert_target, url, FIELD_TEXT, .required = true, .hidden = true, .max = ALERT_URL_BYTES_MAX),
    ROW(alert_target, secret, FIELD_TEXT, .hidden = true, .max = ALERT_SECRET_BYTES_MAX),
    FORM(alert_target),
    TOPICS(alert_target),
    ROW(alert_target, number, FIELD_U64, .hidden = true),
    ROW(alert_target, delivered, FIELD_U64),
    ROW(alert_target, undelivered, FIELD_U64),
    ROW(alert_target, off, FIELD_BOOL),
    ROW(alert_target, off_reason, FIELD_TEXT, .max = ALERT_DETAIL_BYTES_MAX),
    ROW_AS(alert_target, changed_ms, "changed_at", FIELD_TIME),
    ROW(alert_target, changed_by, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(alert_target, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ALERT_SCOPE(alert_target),
    SEALED_ROWS(alert_target, .hidden = true),
};
const struct schema alert_target_schema = SCHEMA("alert target", struct alert_target, target_fields);

struct target_set {
    const char *name, *url, *secret, *reason;
    uint32_t form;
    const char **topics;
    size_t topic_count;
    struct field_pair *scope;
    size_t scope_count;
    struct span sealed_url, sealed_secret;
};
static const struct field set_fields[] = {
    NAME(target_set),
    ROW(target_set, url, FIELD_TEXT, .required = true, .max = ALERT_URL_BYTES_MAX,
        .help = "http or https, without user and password"),
    FORM(target_set),
    TOPICS(target_set),
    ROW(target_set, secret, FIELD_TEXT, .min = 16, .max = ALERT_SECRET_BYTES_MAX,
        .help = "signs each request (X-Autonomy-Signature), or is PagerDuty's routing key. Nobody can read "
                "it again"),
    REASON(target_set),
    ALERT_SCOPE(target_set),
    SEALED_ROWS(target_set, .omit_empty = true, .help = "leave it out: the node encrypts `url` and `secret`"),
};
static const struct schema set_schema = SCHEMA("alert.target.set", struct target_set, set_fields);

struct target_remove {
    const char *name, *reason;
};
static const struct field remove_fields[] = {NAME(target_remove), REASON(target_remove)};
static const struct schema remove_schema = SCHEMA("alert.target.remove", struct target_remove, remove_fields);

static const struct field one_progress_fields[] = {
    NAME(alert_progress),
    ROW(alert_progress, number, FIELD_U64, .required = true, .min = 1),
    ROW(alert_progress, delivered, FIELD_U64),
    ROW(alert_progress, refused, FIELD_U64),
    ROW(alert_progress, gone, FIELD_BOOL),
    ROW(alert_progress, detail, FIELD_TEXT, .max = ALERT_DETAIL_BYTES_MAX),
};
static const struct schema one_progress_schema =
    SCHEMA("alert progress", struct alert_progress, one_progress_fields);
static const struct field progress_fields[] = {
    ROW(alert_progresses, targets, FIELD_LIST, .schema = &one_progress_schema,
        .count_offset = offsetof(struct alert_progresses, count), .required = true, .min = 1,
        .max = PROGRESS_MAX),
};
const struct schema alert_progress_schema =
    SCHEMA("alert.progress", struct alert_progresses, progress_fields);

/* --- URLs --- */

/** Where its path begins; @return NULL: it is no URL of http or https */
static const char *path_of(const char *url)
{
    const char *host = strncmp(url, "https://", 8) == 0  ? url + 8
                       : strncmp(url, "http://", 7) == 0 ? url + 7
                                                         : NULL;
    return host == NULL ? NULL : host + strcspn(host, "/?#");
}

const char *alert_url_fault(const char *url)
{
    const char *path = path_of(url);
    if (path == NULL)
        return "must begin with https:// or http://";
    const char *host = strstr(url, "//") + 2;
    if (memchr(host, '@', (size_t)(path - host)) != NULL)
        return "must not hold a user or a password; sign the requests with a secret instead";
    if (path == host || *host == ':')
        return "names no host";
    for (const char *at = url; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~' || strchr("\"<>\\^`{|}#", *at) != NULL)
            return "holds a character that a URL writes as %XX";
    return NULL;
}

const char *alert_url_shown(const char *url, struct arena *arena)
{
    const char *path = path_of(url);
    if (path == NULL)
        return "";
    return arena_printf(arena, "%.*s%s", (int)(path - url), url,
                        *path == '\0' || strcmp(path, "/") == 0 ? "" : "/...");
}

/* --- reading --- */

static struct store_key key_of(const char *name)
{
    return store_key1(ALERT_TARGET_KEY_KIND, span_text(name));
}

struct gather {
    struct reader reader;
    struct arena *arena;
    struct alert_target *out;
    uint32_t count;
};

static bool gather_target(void *context, struct span key, struct span value)
{
    struct gather *gather = context;
    (void)key;
    if (!reader_unpack(gather->reader, &alert_target_schema, value, gather->arena,
                       &gather->out[gather->count]))
        return false;
    return ++gather->count < ALERT_TARGETS_MAX;
}

uint32_t alert_targets(struct reader reader, struct arena *arena, struct alert_target *out)
{
    const struct store_key all = key_of("");
    struct gather gather = {.reader = reader, .arena = arena, .out = out};
    reader_scan(reader, &all, false, gather_target, &gather);
    return gather.count;
}

bool alert_is_signed(const struct alert_target *target)
{
    return (target->secret != NULL || target->sealed_secret.bytes > 0) && target->form != ALERT_PAGERDUTY;
}

const char *alert_bind_url(const char *name, struct arena *arena)
{
    return arena_printf(arena, "URL of alert target %s", name);
}

const char *alert_bind_secret(const char *name, struct arena *arena)
{
    return arena_printf(arena, "secret of alert target %s", name);
}

bool alert_target_open(struct view *view, struct alert_target *self, struct arena *arena)
{
    if (self->sealed_url.bytes > 0)
        self->url = sealed_open(view, alert_bind_url(self->name, arena), self->sealed_url, arena);
    if (self->sealed_secret.bytes > 0)
        self->secret = sealed_open(view, alert_bind_secret(self->name, arena), self->sealed_secret, arena);
    return self->url != NULL && (self->secret != NULL || self->sealed_secret.bytes == 0);
}

bool alert_takes_output(const struct alert_target *target)
{
    return text_is_listed(target->topics, target->topic_count, ALERT_TOPIC_OUTAGE);
}

static bool wants_topic(const struct alert_target *target, const char *topic)
{
    for (size_t i = 0; i < target->topic_count; i++)
        if (strcmp(target->topics[i], topic) == 0)
            return true;
    return target->topic_count == 0 && strcmp(topic, ALERT_TOPIC_PROGRESS) != 0;
}

/* A target whose environment was removed hears of production, so that nothing goes silent. */
static bool wants_environment(struct reader reader, const struct alert_target *target,
                              const struct audit_record *record)
{
    if (target->scope_count == 0)
        return true;
    SCOPED_ARENA(arena, RECORD_ARENA_BYTES);
    const struct environments all = environments_read(reader, &arena);
    const uint32_t wanted = environment_of_labels(&all, target->scope, target->scope_count);
    return wanted == alert_environment(reader, record);
}

bool alert_wants(struct reader reader, const struct alert_target *target, const struct alert_kind *kind,
                 const struct audit_record *record)
{
    const bool about_target = strcmp(kind->topic, ALERT_TOPIC_DELIVERY) == 0;
    return wants_topic(target, kind->topic) &&
           !(about_target && record->resource && strcmp(record->resource, target->name) == 0) &&
           wants_environment(reader, target, record);
}

static bool wants_event(const struct alert_target *target, const struct event_type *event, uint32_t level)
{
    if (event->name == EVENT_HOST_WORKER_ENDING && wants_topic(target, ALERT_TOPIC_OUTAGE))
        return false; /* a symptom of one */
    for (size_t i = 0; i < EVENT_ALERTS_MAX && event->alerts[i].topic != NULL; i++)
        if (wants_topic(target, event->alerts[i].topic) && event->alerts[i].level <= level)
            return true;
    return false;
}

bool alert_event_is_wanted(struct reader reader, const char *event_name, struct arena *arena)
{
    struct alert_target targets[ALERT_TARGETS_MAX];
    const uint32_t count = alert_targets(reader, arena, targets);
    for (uint32_t i = 0; i < count; i++)
        if (!targets[i].off &&
            wants_event(&targets[i], event_type_find(event_name), reader_meta(reader)->level))
            return true;
    return false;
}

/** The first record from `first` on that may be what it wants; 0: there is none. */
static uint64_t next_candidate(struct reader reader, const struct alert_target *target, uint64_t first)
{
    uint64_t found = 0;
    for (const struct event_type *event = event_types; event->name != NULL; event++) {
        if (!wants_event(target, event, reader_meta(reader)->level))
            continue;
        const uint64_t seq = audit_first_named(reader, event->name, first);
        if (seq != 0 && (found == 0 || seq < found))
            found = seq;
    }
    return found;
}

/* Does the target get an outage's alert in its place? */
static bool is_covered(const struct alert_target *target, const struct audit_record *record)
{
    return wants_topic(target, ALERT_TOPIC_OUTAGE) && audit_field(record, "covered") != NULL;
}

/** Looks at one record. @param out  in the arena, if it is what the target wants */
static const struct alert_kind *look_at_record(struct reader reader, const struct alert_target *target,
                                               uint64_t seq, struct arena *arena, struct audit_record *out)
{
    const struct store_key key = store_key_u64('a', seq);
    const struct alert_kind *kind = NULL;
    struct audit_record record;
    SCOPED_ARENA(one, RECORD_ARENA_BYTES); /* many may be looked at, and only one is kept */
    if (reader_get_record(reader, &key, &audit_schema, &one, &record))
        kind = alert_kind_of(&record);
    if (kind && (!alert_wants(reader, target, kind, &record) || is_covered(target, &record)))
        kind = NULL;
    return kind && reader_get_record(reader, &key, &audit_schema, arena, out) ? kind : NULL;
}

const struct alert_kind *alert_next(struct reader reader, const struct alert_target *target, uint64_t *after,
                                    struct arena *arena, struct audit_record *out)
{
    struct audit_anchor anchor;
    (void)audit_anchor_read(reader, &anchor);
    if (*after < anchor.seq)
        *after = anchor.seq;
    for (uint32_t looks = 0; looks < LOOKS_MAX; looks++) {
        const uint64_t seq = next_candidate(reader, target, *after + 1);
        if (seq == 0) {
            *after = reader_meta(reader)->audit_seq;
            return NULL;
        }
        const struct alert_kind *kind = look_at_record(reader, target, seq, arena, out);
        if (kind)
            return kind;
        *after = seq;
    }
    return NULL;
}

/* --- defining --- */

static bool find_target(struct apply *apply, const char *name, struct alert_target *out)
{
    const struct store_key key = key_of(name);
    return store_get_record(apply->store, &key, &alert_target_schema, apply->arena, out);
}

static void save_target(struct apply *apply, const struct alert_target *self)
{
    const struct store_key key = key_of(self->name);
    CHECK(self->delivered <= store_meta(apply->store)->audit_seq, "(1) record %" PRIu64 " isn't there yet",
          self->delivered);
    store_put_record(apply->store, &key, &alert_target_schema, self);
}

static bool has_routing_key(const struct target_set *body)
{
    return body->secret != NULL ? strlen(body->secret) == ROUTING_KEY_BYTES
                                : body->sealed_secret.bytes == ROUTING_KEY_BYTES + SEALED_EXTRA_BYTES;
}

static bool check_set(struct apply *apply, const struct target_set *body, bool is_new)
{
    struct alert_target *all = arena_new(apply->arena, ALERT_TARGETS_MAX * sizeof *all);
    const char *fault = alert_url_fault(body->url);
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "url", "url: %s", fault);
    else if (body->form == ALERT_PAGERDUTY && !has_routing_key(body))
        apply_refuse_with(apply, RESULT_INVALID, "path", "secret",
                          "secret: PagerDuty needs its routing key of %u characters (--secret-file)",
                          ROUTING_KEY_BYTES);
    for (size_t i = 0; i < body->topic_count && !apply_refused(apply); i++)
        if (!alert_topic_known(body->topics[i], apply->level))
            apply_refuse_with(apply, RESULT_INVALID, "path", "topics",
                              "topics[%zu]: there are no alerts about \"%.64s\"; there are: rollback, "
                              "escalation, kill-switch, quorum, split-brain, break-glass, host, delivery, "
                              "token, incident, outage, policy, problem, waiting, progress",
                              i, body->topics[i]);
    if (!apply_refused(apply) && is_new &&
        alert_targets(apply_reader(apply), apply->arena, all) >= ALERT_TARGETS_MAX)
        apply_refuse(apply, RESULT_TOO_MANY, "there are %u alert targets, and no more may be added",
                     ALERT_TARGETS_MAX);
    return !apply_refused(apply);
}

static const char *topics_text(struct apply *apply, const struct alert_target *self)
{
    const char *text = self->topic_count == 0 ? "all" : self->topics[0];
    for (size_t i = 1; i < self->topic_count; i++)
        text = arena_printf(apply->arena, "%s, %s", text, self->topics[i]);
    return text;
}

/** A new one begins with now. One whose definition is corrected goes on where it was. */
static void set_target(struct apply *apply, const void *data)
{
    const struct target_set *body = data;
    struct alert_target before = {0};
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_ALERT_TARGET_DEFINED, "define", "alert_target", body->name,
                  body->reason);
    const bool known = find_target(apply, body->name, &before);
    if (!environment_check_scope(apply, body->scope, body->scope_count) || !check_set(apply, body, !known))
        return;
    const char *shown = alert_url_shown(body->url, apply->arena);
    struct alert_target self = {.name = body->name,
                                .url = body->url,
                                .secret = text_given(body->secret) ? body->secret : NULL,
                                .sealed_url = body->sealed_url,
                                .sealed_secret = body->sealed_secret,
                                .form = body->form,
                                .topics = body->topics,
                                .topic_count = body->topic_count,
                                .scope = body->scope,
                                .scope_count = body->scope_count,
                                .number = apply->index,
                                .undelivered = before.undelivered,
                                .changed_ms = apply_wall_ms(apply),
                                .changed_by = apply->principal,
                                .reason = body->reason};
    struct field_pair fields[] = {{"form", alert_form_names[self.form]},
                                  {"signed", alert_is_signed(&self) ? "true" : "false"},
                                  {"topics", topics_text(apply, &self)},
                                  {"url", shown},
                                  {"environment", self.scope_count > 0 ? self.scope[0].value : NULL}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0] - (self.scope_count == 0));
    self.delivered = known && !before.off ? before.delivered : store_meta(apply->store)->audit_seq;
    save_target(apply, &self);
    struct bytes *answer = known ? apply_answer(apply) : apply_created(apply);
    value_map(answer, 5);
    value_text(answer, "name", self.name);
    value_text(answer, "url", shown);
    value_text(answer, "form", alert_form_names[self.form]);
    value_bool(answer, "signed", alert_is_signed(&self));
    value_u64(answer, "delivered", self.delivered);
}

const struct command_type alert_target_set_command = {
    .number = 113,
    .name = "alert.target.set",
    .schema = &set_schema,
    .handler = set_target,
    .answer = &alert_target_shape,
    .permission = PERMISSION_WRITE_ALERTS,
    .safety = COMMAND_REVERSIBLE,
};

static const struct field seal_fields[] = {
    NAME(alert_seal),
    ROW(alert_seal, number, FIELD_U64),
    SEALED_ROWS(alert_seal, .omit_empty = true),
};
static const struct schema seal_schema = SCHEMA("alert.target.seal", struct alert_seal, seal_fields);

/* The number stays, so delivery continues where it is. */
static void seal_target(struct apply *apply, const void *data)
{
    const struct alert_seal *body = data;
    struct alert_target self;
    if (!find_target(apply, body->name, &self) || self.number != body->number || self.sealed_url.bytes > 0 ||
        body->sealed_url.bytes == 0 || (self.secret != NULL) != (body->sealed_secret.bytes > 0)) {
        apply_refuse(apply, RESULT_VERSION_MISMATCH, "alert target %s has changed meanwhile", body->name);
        return;
    }
    self.url =
        arena_printf(apply->arena, "%.*s", (int)ALERT_URL_BYTES_MAX, alert_url_shown(self.url, apply->arena));
    self.secret = NULL;
    self.sealed_url = body->sealed_url;
    self.sealed_secret = body->sealed_secret;
    save_target(apply, &self);
    value_map(apply_answer(apply), 0);
}

const struct command_type alert_target_seal_command = {
    .number = 212,
    .name = "alert.target.seal",
    .level = LEVEL_8,
    .schema = &seal_schema,
    .handler = seal_target,
    .permission = PERMISSION_SYSTEM,
};

static void remove_target(struct apply *apply, const void *data)
{
    const struct target_remove *body = data;
    const struct store_key key = key_of(body->name);
    struct alert_target self;
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_ALERT_TARGET_REMOVED, "remove", "alert_target", body->name,
                  body->reason);
    if (!find_target(apply, body->name, &self)) {
        apply_refuse(apply, RESULT_ALERT_TARGET_NOT_FOUND, "there is no alert target \"%s\"", body->name);
        return;
    }
    store_delete(apply->store, &key);
    apply_record_attempt(apply, NULL, 0);
    value_map(apply_answer(apply), 1);
    value_text(&apply->body, "name", body->name);
}

const struct command_type alert_target_remove_command = {
    .number = 114,
    .name = "alert.target.remove",
    .schema = &remove_schema,
    .handler = remove_target,
    .answer = &alert_removed_shape,
    .permission = PERMISSION_WRITE_ALERTS,
    .safety = COMMAND_REVERSIBLE,
};

/* --- how far they are --- */

static void record_undelivered(struct apply *apply, const struct alert_target *self, uint64_t seq,
                               uint64_t last, const char *why)
{
    struct field_pair fields[] = {{"last_seq", apply_number(apply, last)}, {"seq", apply_number(apply, seq)}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                               .outcome = AUDIT_FAILURE,
                                               .event_name = EVENT_ALERT_UNDELIVERABLE,
                                               .action = "deliver",
                                               .reason = why,
                                               .resource_type = "alert_target",
                                               .resource = self->name,
                                               .fields = fields,
                                               .field_count = 2});
}

/** (2) @return whether the record itself is about a target's trouble */
static bool about_refusal(struct apply *apply, uint64_t seq)
{
    const struct store_key key = store_key_u64('a', seq);
    struct audit_record record;
    return !store_get_record(apply->store, &key, &audit_schema, apply->arena, &record) ||
           strcmp(record.event_name, EVENT_ALERT_UNDELIVERABLE) == 0;
}

static bool take_progress(struct apply *apply, const struct alert_progress *news)
{
    struct alert_target self;
    const uint64_t last = store_meta(apply->store)->audit_seq;
    if (!find_target(apply, news->name, &self) || self.number != news->number || self.off)
        return false; /* about one that was removed or defined anew */
    const bool refused = news->refused > self.delivered && news->refused <= last; /* not said before */
    if (news->delivered > self.delivered && news->delivered <= last)
        self.delivered = news->delivered;
    if (refused) {
        self.undelivered++;
        if (!about_refusal(apply, news->refused))
            record_undelivered(apply, &self, news->refused, news->refused, news->detail);
    }
    if (news->gone) {
        self.off = true;
        self.off_reason = news->detail;
        apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                                   .outcome = AUDIT_FAILURE,
                                                   .event_name = EVENT_ALERT_TARGET_OFF,
                                                   .action = "switch_off",
                                                   .reason = news->detail,
                                                   .resource_type = "alert_target",
                                                   .resource = self.name});
    }
    save_target(apply, &self);
    return true;
}

static void note_progress(struct apply *apply, const void *data)
{
    const struct alert_progresses *body = data;
    uint64_t taken = 0;
    for (size_t i = 0; i < body->count; i++)
        taken += take_progress(apply, &body->targets[i]);
    value_map(apply_answer(apply), 1);
    value_u64(&apply->body, "taken", taken);
}

const struct command_type alert_progress_command = {
    .number = 115,
    .name = "alert.progress",
    .schema = &alert_progress_schema,
    .handler = note_progress,
    .permission = PERMISSION_SYSTEM,
};

/* --- pruning --- */

uint64_t alert_held(struct reader reader, struct arena *arena, uint64_t first, uint64_t limit,
                    const char **by)
{
    struct alert_target *targets = arena_new(arena, ALERT_TARGETS_MAX * sizeof *targets);
    const struct store_meta *meta = reader_meta(reader);
    const uint64_t now_ms = store_wall_ms(meta, meta->time_ms);
    const uint32_t count = alert_targets(reader, arena, targets);
    uint64_t held = limit;
    if (count == 0 || first >= limit)
        return 0;
    const uint64_t young =
        audit_seq_at(reader, first, limit, now_ms > ALERT_KEEP_MS ? now_ms - ALERT_KEEP_MS : 1);
    for (uint32_t i = 0; i < count; i++) {
        struct audit_record record;
        uint64_t after = targets[i].delivered + 1 > young ? targets[i].delivered : young - 1;
        if (targets[i].off || !alert_next(reader, &targets[i], &after, arena, &record) || record.seq >= held)
            continue;
        held = record.seq;
        *by = arena_printf(arena, "alert target %s hasn't got it yet", targets[i].name);
    }
    return held < limit ? held : 0;
}

void alert_pruned(struct apply *apply, uint64_t cut)
{
    struct alert_target *targets = arena_new(apply->arena, ALERT_TARGETS_MAX * sizeof *targets);
    const uint32_t count = alert_targets(apply_reader(apply), apply->arena, targets);
    for (uint32_t i = 0; i < count; i++) {
        struct alert_target *self = &targets[i];
        struct audit_record record;
        uint64_t after = self->delivered;
        if (self->off || after >= cut ||
            !alert_next(apply_reader(apply), self, &after, apply->arena, &record) || record.seq > cut)
            continue;
        self->undelivered++;
        self->delivered = cut;
        record_undelivered(apply, self, record.seq, cut, "it was pruned before the target took it");
        save_target(apply, self);
    }
}
