#include "node/http/stream.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/schema.h"
#include "fsm/trail/record_text.h"
#include "node/http/stream_internal.h"

/* Not fuzzed. Input: a number that the state machine has written into a record */

#define STATE_UNREADABLE "this node's state can't be read now; continue at another node"

/* --- frames --- */

void stream_render(const struct audit_record *record, struct bytes *out)
{
    bytes_printf(out, "id: %" PRIu64 "\nevent: %s\ndata: ", record->seq, record->event_name);
    schema_to_line(&audit_schema, record, out);
    bytes_append_text(out, "\n\n");
    CHECK(!out->overflow, "record %" PRIu64 " is longer than any command allows", record->seq);
}

/* --- filters --- */

static const struct field *category_field(void)
{
    for (size_t i = 0; i < audit_schema.field_count; i++)
        if (audit_schema.fields[i].offset == offsetof(struct audit_record, category))
            return &audit_schema.fields[i];
    CHECK(false, "the audit table has no category");
}

bool stream_filter_match(const struct stream_filter *filter, uint32_t category, const char *event_name)
{
    if (filter->status == STREAM_STATUS_ONLY)
        return false;
    if (filter->refetch && text_same(event_name, EVENT_FLEET_ADOPTED)) /* see adoption_holds_flags() */
        return true;
    if (filter->categories != 0 && (filter->categories & (1u << category)) == 0)
        return false;
    return filter->event_types == NULL || record_names_have(filter->event_types, event_name);
}

static enum error_code unknown_category(const struct field *field, struct span name, struct error *error)
{
    SCOPED_BYTES(names, 0);
    for (uint32_t i = 0; i < field->names_count; i++)
        bytes_printf(&names, "%s%s", i > 0 ? ", " : "", field->names[i]);
    return error_set(error, ERROR_INVALID, "category: \"%.*s\" isn't one of %.*s", (int)name.bytes,
                     (const char *)name.data, (int)names.length, (const char *)names.data);
}

enum error_code stream_categories(const char *list, uint32_t *out, struct error *error)
{
    const struct field *field = category_field();
    uint32_t mask = 0;
    for (const char *at = list; at != NULL; at = strchr(at, ',')) {
        at += *at == ',' ? 1 : 0;
        size_t length = strcspn(at, ",");
        uint32_t i = 0;
        while (i < field->names_count &&
               (strlen(field->names[i]) != length || memcmp(field->names[i], at, length) != 0))
            i++;
        if (i == field->names_count)
            return unknown_category(field, span_of(at, length), error);
        mask |= 1u << i;
    }
    *out = mask;
    return ERROR_OK;
}

/* --- a stream that is behind the ring reads the state --- */

struct catch_up {
    struct stream *stream;
    uint32_t looked_at;
    bool stopped; /* before the end of the trail */
};

static bool take_record(void *context, const struct audit_record *record)
{
    struct catch_up *work = context;
    struct stream *self = work->stream;
    if (record->seq <= self->seq)
        return true;
    self->seq = record->seq;
    if (stream_filter_match(&self->filter, record->category, record->event_name))
        stream_render(record, &self->out);
    work->stopped = ++work->looked_at >= STREAM_SCAN_RECORDS || self->out.length >= STREAM_BLOCK_BYTES;
    return !work->stopped;
}

/* Event names, or else one category, have an index: what doesn't match isn't even looked at. */
static struct audit_filter index_filter(const struct stream_filter *filter)
{
    struct audit_filter out = {.event_type = filter->event_types};
    if (filter->categories != 0 && (filter->categories & (filter->categories - 1)) == 0)
        out.category = category_field()->names[__builtin_ctz(filter->categories)];
    return out;
}

/* Who has seen some of what was pruned since misses the rest of it: that has to be told. */
static void tell_pruned(struct stream *self, struct view *view)
{
    struct audit_anchor anchor;
    const uint64_t first_seq = view_audit_anchor(view, &anchor);
    if (self->seq == 0 || self->seq + 1 >= first_seq)
        return;
    bytes_printf(&self->out, "event: pruned\ndata: {\"first_seq\":%" PRIu64 "}\n\n", first_seq);
    self->seq = first_seq - 1;
}

/* @return false: the state can't be read */
static bool catch_up(struct stream *self)
{
    struct error error = {0};
    struct view *view = NULL;
    struct catch_up work = {.stream = self};
    struct audit_filter filter = index_filter(&self->filter);
    enum error_code code = service_view(self->hub->service, &view, &error);
    if (code == ERROR_OK) {
        uint64_t last = view_audit_last(view);
        tell_pruned(self, view);
        if (last > self->seq)
            code = view_audit(view, &filter, true, self->seq + 1, take_record, &work, &error);
        service_view_close(self->hub->service, view);
        if (code == ERROR_OK && !work.stopped && last > self->seq)
            self->seq = last;
    }
    if (code == ERROR_OK && work.stopped &&
        self->out.length == 0) /* what is seen needn't be looked at again */
        bytes_printf(&self->out, ": looked at\nid: %" PRIu64 "\n\n", self->seq);
    return code == ERROR_OK;
}

/* --- a reader that has followed the cluster before a restore --- */

struct restore {
    uint64_t seq, backup_index; /* of its record; the last log entry of its backup */
    uint64_t shared_seq;        /* the last record that both histories have */
};

static bool take_restore(void *context, const struct audit_record *record)
{
    struct restore *restore = context;
    const char *index = audit_field(record, "backup_index");
    if (index != NULL && parse_u64(index, UINT64_MAX, &restore->backup_index))
        restore->seq = record->seq;
    return false;
}

/* Newest first, from the restore's record: a few of the new cluster come before it. */
static bool step_back(void *context, const struct audit_record *record)
{
    struct restore *restore = context;
    const bool is_new = record->index > restore->backup_index;
    restore->shared_seq = is_new ? record->seq - 1 : record->seq;
    return is_new;
}

/* @return false: the state can't be read */
static bool find_restore(struct service *service, struct restore *out)
{
    const struct audit_filter restores = {.event_type = EVENT_HA_BACKUP_RESTORED};
    struct error error = {0};
    struct view *view = NULL;
    if (service_view(service, &view, &error) != ERROR_OK)
        return false;
    enum error_code code = view_audit(view, &restores, false, 0, take_restore, out, &error);
    if (code == ERROR_OK && out->seq != 0)
        code = view_audit(view, NULL, false, out->seq, step_back, out, &error);
    service_view_close(service, view);
    return code == ERROR_OK;
}

bool stream_hub_knows_restore(struct stream_hub *hub)
{
    struct restore restore = {0};
    return find_restore(hub->service, &restore) && restore.seq != 0;
}

/* The reader may come back before the restore is on record, so this is asked again at each new record. */
static void follow_restore(struct stream *self)
{
    struct stream_hub *hub = self->hub;
    struct restore restore = {0};
    pthread_mutex_lock(&hub->lock);
    self->strayed_seq = hub->ring_last;
    pthread_mutex_unlock(&hub->lock);
    const bool was_read = find_restore(hub->service, &restore);
    pthread_mutex_lock(&hub->lock);
    if (!was_read) {
        self->end_reason = STATE_UNREADABLE;
    } else if (restore.seq != 0) {
        self->strayed = false;
        self->seq = self->seq < restore.shared_seq ? self->seq : restore.shared_seq;
        bytes_printf(&self->out, "id: %" PRIu64 "\nevent: restored\ndata: {\"backup_seq\":%" PRIu64 "}\n\n",
                     self->seq, restore.shared_seq);
    }
    pthread_mutex_unlock(&hub->lock);
}

/* --- what comes next (under the hub's lock) --- */

bool stream_has_records(const struct stream *self)
{
    struct stream_hub *hub = self->hub;
    for (uint64_t seq = self->seq + 1; seq <= hub->ring_last; seq++) {
        const struct ring_entry *entry = seq >= hub->ring_first ? ring_at(hub, seq) : NULL;
        if (entry == NULL || stream_filter_match(&self->filter, entry->category, entry->event_name))
            return true; /* what has left the ring may have been one */
    }
    return false;
}

static void copy_ring(struct stream *self)
{
    struct stream_hub *hub = self->hub;
    if (self->filter.refetch) {
        const uint64_t now_ms = clock_monotonic_ms();
        self->notices.news += stream_has_records(self) || self->local_version != hub->local_version;
        self->local_version = hub->local_version;
        self->seq = hub->ring_last > self->seq ? hub->ring_last : self->seq;
        if (notices_are_due(self, now_ms))
            notices_say(self, now_ms);
        return;
    }
    while (self->seq < hub->ring_last && self->out.length < STREAM_BLOCK_BYTES) {
        const struct ring_entry *entry = ring_at(hub, self->seq + 1);
        if (stream_filter_match(&self->filter, entry->category, entry->event_name))
            bytes_append(&self->out, entry->frame, entry->bytes);
        self->seq++;
    }
}

static void say_last(struct stream *self, const char *event, const char *reason)
{
    bytes_printf(&self->out,
                 "id: %" PRIu64 "\nevent: %s\ndata: {\"last_event_id\":%" PRIu64 ",\"reason\":\"%s\"}\n\n",
                 self->seq, event, self->seq, reason);
    self->over = true;
}

enum next { NEXT_SEND, NEXT_READ_STATE, NEXT_PARK };

static enum next next_of(struct stream *self)
{
    struct stream_hub *hub = self->hub;
    self->asked_seq = hub->ring_last;
    if (self->filter.status == STREAM_STATUS_ONLY)
        self->seq = hub->ring_last;
    if (self->end_reason == NULL)
        self->end_reason = hub->end_reason;
    if (self->overflow)
        say_last(self, "overflow", "too slow: more was committed than the node keeps for one reader");
    else if (self->end_reason != NULL)
        say_last(self, "end", self->end_reason);
    else if (!self->filter.refetch && self->seq < hub->ring_last && self->seq + 1 < hub->ring_first)
        return NEXT_READ_STATE;
    else
        copy_ring(self);
    if (!self->over && status_is_due(self))
        status_say(self);
    if (self->out.length == 0 && self->beat)
        bytes_printf(&self->out, ": heartbeat\nid: %" PRIu64 "\n\n", self->seq);
    self->beat = false;
    return self->out.length > 0 ? NEXT_SEND : NEXT_PARK;
}

/* Tokens are revoked, roles taken back and authorities renewed while a stream is open. Tokens also expire, and a busy stream has no
 * heartbeat to ask at. A notice tells nothing, and a kill switch's notices shouldn't wait for thousands of checks. */
static void judge_again(struct stream *self)
{
    struct stream_hub *hub = self->hub;
    const uint64_t now_ms = clock_monotonic_ms();
    const struct authority *authority = server_authority(hub->server);
    pthread_mutex_lock(&hub->lock);
    const uint64_t every_ms = self->filter.refetch || hub->options.heartbeat_ms < ACCESS_JUDGE_MS
                                  ? hub->options.heartbeat_ms
                                  : ACCESS_JUDGE_MS;
    const bool due = now_ms >= self->judged_ms + every_ms || self->judged_seq < hub->auth_seq ||
                     self->judged_by != authority;
    self->judged_by = authority;
    self->judged_seq = hub->auth_seq;
    self->judged_ms = due ? now_ms : self->judged_ms;
    pthread_mutex_unlock(&hub->lock);
    if (!due || access_is_kept(self->request))
        return;
    pthread_mutex_lock(&hub->lock);
    self->end_reason = "you may not read this any more";
    pthread_mutex_unlock(&hub->lock);
}

/* Leaves `out` empty if there is nothing to send now; the connection is then paused. */
static void gather(struct stream *self)
{
    struct stream_hub *hub = self->hub;
    bytes_clear(&self->out);
    for (;;) {
        judge_again(self);
        if (self->strayed)
            follow_restore(self);
        pthread_mutex_lock(&hub->lock);
        enum next next = next_of(self);
        if (next == NEXT_PARK) {
            bytes_done(&self->out); /* an idle stream holds no buffer */
            bytes_init(&self->out, 0);
            self->parked = true;
            httpd_pause(self->request->http);
        } else {
            self->beat_at_ms = clock_monotonic_ms() + hub->options.heartbeat_ms;
        }
        pthread_mutex_unlock(&hub->lock);
        if (next == NEXT_READ_STATE && !catch_up(self)) {
            pthread_mutex_lock(&hub->lock);
            self->end_reason = STATE_UNREADABLE;
            pthread_mutex_unlock(&hub->lock);
        }
        if (next == NEXT_PARK || self->out.length > 0)
            return;
    }
}

/* --- the connection's side --- */

static bool give_frames(void *context, struct span *piece)
{
    struct stream *self = context;
    if (self->over)
        return false;
    if (self->has_begun)
        gather(self);
    self->has_begun = true;
    *piece = bytes_span(&self->out);
    return true;
}

static void stream_free(void *context)
{
    struct stream *self = context;
    struct stream_hub *hub = self->hub;
    pthread_mutex_lock(&hub->lock);
    CHECK(!self->parked, "a suspended stream ends");
    if (self->previous != NULL)
        self->previous->next = self->next;
    else
        hub->list = self->next;
    if (self->next != NULL)
        self->next->previous = self->previous;
    hub->count--;
    if (self->filter.status != STREAM_STATUS_NONE)
        hub->status.readers--;
    if (self->filter.refetch)
        notices_end(self);
    pthread_mutex_unlock(&hub->lock);
    bytes_done(&self->out);
    free(self->event_types);
    free(self);
}

static bool enter(struct stream_hub *hub, struct stream *self)
{
    pthread_mutex_lock(&hub->lock);
    bool room = hub->count < hub->options.streams_max;
    if (room) {
        self->asked_seq = hub->ring_last;
        self->next = hub->list;
        if (hub->list != NULL)
            hub->list->previous = self;
        hub->list = self;
        hub->count++;
        if (self->filter.refetch)
            notices_begin(self);
        if (self->filter.status != STREAM_STATUS_NONE)
            status_reader_begin(self);
    }
    pthread_mutex_unlock(&hub->lock);
    return room;
}

enum error_code stream_hub_newest(struct stream_hub *hub, uint64_t *out, struct error *error)
{
    struct view *view = NULL;
    enum error_code code = service_view(hub->service, &view, error);
    if (code != ERROR_OK)
        return code;
    *out = view_audit_last(view);
    service_view_close(hub->service, view);
    return ERROR_OK;
}

static void bound_socket(int socket)
{
    int bytes = STREAM_SOCKET_BYTES;
    const unsigned patience_ms =
        STREAM_TAKE_S * 1000; /* else a reader that has vanished counts for 15 minutes */
    setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
    setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof(patience_ms));
}

enum error_code stream_open(struct stream_hub *hub, struct request *request,
                            const struct stream_filter *filter, uint64_t after, struct error *error)
{
    uint64_t last = 0;
    enum error_code code = stream_hub_newest(hub, &last, error);
    if (code != ERROR_OK)
        return code;
    struct stream *self = memory_zero(1, sizeof(*self));
    self->hub = hub;
    self->request = request;
    self->filter = *filter;
    self->event_types = filter->event_types != NULL ? text_copy(filter->event_types) : NULL;
    self->filter.event_types = self->event_types;
    self->seq = after == UINT64_MAX ? last : after;
    self->strayed = filter->strayed;
    bytes_init(&self->out, 0);
    bytes_printf(&self->out, ": events\nretry: %d\nid: %" PRIu64 "\n\n", EVENTS_RETRY_MS, self->seq);
    self->judged_ms = clock_monotonic_ms();
    self->beat_at_ms = self->judged_ms + hub->options.heartbeat_ms;
    stream_hub_learn(hub, last); /* first: what passed without streams isn't what this one lags behind */
    if (!enter(hub, self)) {
        bytes_done(&self->out);
        free(self->event_types);
        free(self);
        return error_set(error, ERROR_BUSY, "%u event streams are already open", hub->options.streams_max);
    }
    stream_hub_walk(hub); /* what came while there was none has woken nobody */
    bound_socket(request->http->socket);
    answer_header(request, "X-Accel-Buffering", "no"); /* nginx would wait until its buffer is full */
    answer_stream(request, give_frames, stream_free, self);
    return ERROR_OK;
}
