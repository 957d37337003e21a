#include "node/fleet/streams.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/link.h"
#include "fsm/fleet/host.h"
#include "node/requests/service.h"

#define BUCKETS         8192u
#define EXPIRE_AGAIN_MS 100u /* between two walks over all streams */
#define MANY_SYNCS      250u /* a node answers fewer within some 20 ms */

struct held_stream {
    struct link link;         /* first: in `waiting` or `paused` */
    struct held_stream *next; /* in its bucket */
    uint64_t host_hash, agent_hash;
    struct service_call call;
    char host_id[];
};

struct streams {
    struct held_stream *buckets[BUCKETS];
    uint64_t touched_index[BUCKETS]; /* the newest entry about a host of this bucket */
    struct link waiting, paused;     /* changed flags don't wake the paused ones */
    uint64_t first_deadline_ms, expired_ms;
};

static uint64_t hash_text(const char *text)
{
    return span_hash(span_text(text != NULL ? text : ""));
}

static void end_stream(struct streams *self, struct held_stream *stream, enum error_code code)
{
    struct held_stream **at = &self->buckets[stream->host_hash % BUCKETS];
    while (*at != stream)
        at = &(*at)->next;
    *at = stream->next;
    link_remove(&stream->link);
    stream->call.done(
        stream->call.context,
        &(struct outcome){.error = code, .index = self->touched_index[stream->host_hash % BUCKETS]});
    free(stream);
}

/* @param incarnation  NULL: any */
static struct held_stream *find_stream(struct streams *self, const char *host_id, const char *incarnation)
{
    struct held_stream *stream = self->buckets[hash_text(host_id) % BUCKETS];
    while (stream != NULL && (strcmp(stream->host_id, host_id) != 0 ||
                              (incarnation != NULL && stream->agent_hash != hash_text(incarnation))))
        stream = stream->next;
    return stream;
}

const struct service_call *streams_find(struct streams *self, const char *host_id)
{
    const struct held_stream *stream = find_stream(self, host_id, NULL);
    return stream != NULL ? &stream->call : NULL;
}

void streams_each(struct streams *self, hosts_stream_fn *visit, void *context)
{
    for (uint32_t i = 0; i < BUCKETS; i++)
        for (const struct held_stream *stream = self->buckets[i]; stream != NULL; stream = stream->next)
            if (stream->call.asked_ms != 0)
                visit(context, stream->host_id, stream->call.asked_ms);
}

void streams_hold(struct streams *self, const struct host_report *agent, const struct service_call *call)
{
    struct held_stream *older = find_stream(self, agent->host_id, agent->incarnation);
    if (older != NULL)
        end_stream(self, older, ERROR_TIMEOUT);
    const size_t name_bytes = strlen(agent->host_id) + 1;
    struct held_stream *stream = memory_zero(1, sizeof *stream + name_bytes);
    memcpy(stream->host_id, agent->host_id, name_bytes);
    stream->host_hash = hash_text(agent->host_id);
    stream->agent_hash = hash_text(agent->incarnation);
    stream->call = *call;
    stream->next = self->buckets[stream->host_hash % BUCKETS];
    self->buckets[stream->host_hash % BUCKETS] = stream;
    link_init(&stream->link);
    link_append(call->is_paused ? &self->paused : &self->waiting, &stream->link);
    if (self->touched_index[stream->host_hash % BUCKETS] > call->record_index)
        end_stream(self, stream, ERROR_OK);
    else if (call->deadline_ms < self->first_deadline_ms)
        self->first_deadline_ms = call->deadline_ms;
}

void streams_send_away(struct streams *self, const struct host_report *agent, uint64_t number)
{
    struct held_stream *stream = find_stream(self, agent->host_id, agent->incarnation);
    if (stream != NULL && stream->call.number <= number)
        end_stream(self, stream, ERROR_CONFLICT);
}

void streams_end_dismissed(struct streams *self, const char *host_id)
{
    for (struct held_stream *stream = self->buckets[hash_text(host_id) % BUCKETS], *next; stream != NULL;
         stream = next) {
        next = stream->next;
        if (service_call_is_dismissed(&stream->call))
            end_stream(self, stream, ERROR_CONFLICT);
    }
}

/* Wakes those whose deadline is `until_ms` or earlier. */
static void wake_list(struct streams *self, struct link *list, uint64_t until_ms, bool also_shared_tokens)
{
    for (struct link *link = list->next; link != list;) {
        struct held_stream *stream = (struct held_stream *)link;
        link = link->next;
        if (stream->call.deadline_ms <= until_ms || (also_shared_tokens && stream->call.shares_token))
            end_stream(self, stream, ERROR_OK);
        else if (stream->call.deadline_ms < self->first_deadline_ms)
            self->first_deadline_ms = stream->call.deadline_ms;
    }
}

void streams_wake_all(struct streams *self)
{
    wake_list(self, &self->waiting, UINT64_MAX, false);
    wake_list(self, &self->paused, UINT64_MAX, false);
}

void streams_touch(struct streams *self, uint64_t index, const struct fsm_records *records)
{
    for (uint32_t i = 0; records != NULL && i < records->host_count; i++) {
        const uint64_t hash = records->hosts[i];
        self->touched_index[hash % BUCKETS] = index;
        for (struct held_stream *stream = self->buckets[hash % BUCKETS], *next; stream != NULL;
             stream = next) {
            next = stream->next;
            if (stream->host_hash == hash)
                end_stream(self, stream, ERROR_OK);
        }
    }
    if (records == NULL || records->switches)
        streams_wake_all(self);
    else if (records->flags || records->access) /* HTTP checks the token whenever a wait ends */
        wake_list(self, &self->waiting, records->flags ? UINT64_MAX : 0, records->access);
}

void streams_expire(struct streams *self, uint64_t now_ms)
{
    if (now_ms < self->first_deadline_ms || now_ms < self->expired_ms + EXPIRE_AGAIN_MS)
        return;
    self->expired_ms = now_ms;
    self->first_deadline_ms = UINT64_MAX;
    wake_list(self, &self->waiting, now_ms, false);
    wake_list(self, &self->paused, now_ms, false);
}

bool streams_go_first(uint32_t sync_count)
{
    return sync_count >= MANY_SYNCS;
}

struct streams *streams_new(void)
{
    struct streams *self = memory_zero(1, sizeof *self);
    link_init(&self->waiting);
    link_init(&self->paused);
    return self;
}

void streams_free(struct streams *self)
{
    CHECK(link_is_empty(&self->waiting) && link_is_empty(&self->paused), "a second stream still waits");
    free(self);
}
