/* Streams of OFREP's clients: notices that flags have changed, and which clients have fetched them since.
 *
 * A notice that was sent proves nothing: a proxy may hold it back, and the request that follows may fail. So a
 * client is behind until this node has answered a request that carries the notice's `etag`, and until then the
 * notice is repeated. Behind a load balancer that also brings the request to this node sooner or later.
 *
 * The etag is "SEQ-STREAM-NEWS": the newest record, the id of the stream, and how often it has had news. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "node/flags/host_flags.h"
#include "node/flags/local_switches.h"
#include "node/http/stream_internal.h"

/* Fuzzed by: route */

#define REMIND_FIRST_MS   2000u /* doubles with each reminder */
#define REMIND_LAST_MS    60000u
#define REMIND_WATCHED_MS 1000u /* while an operator asks who is behind */
#define REMIND_JITTER_MS  400u  /* clients in a fixed order could meet the same wrong node in each round */
#define HOST_LOOK_MS      500u
#define HOST_LOOKS_MAX    64u /* while the lock is held */

/* --- one stream (under the hub's lock) --- */

/** The link that points at the stream with this id, or the empty one at the end of its bucket. */
static struct stream **find_link(struct stream_hub *hub, uint64_t id)
{
    struct stream **link = &hub->by_id[id % STREAM_BUCKETS];
    while (*link != NULL && (*link)->notices.id != id)
        link = &(*link)->notices.next;
    return link;
}

void notices_begin(struct stream *self)
{
    do
        random_bytes(&self->notices.id, sizeof self->notices.id);
    while (self->notices.id == 0 || *find_link(self->hub, self->notices.id) != NULL);
    *find_link(self->hub, self->notices.id) = self;
    self->local_version = self->hub->local_version;
    self->notices.news = 1; /* its Last-Event-ID says what it was told, not what it has fetched */
}

void notices_end(struct stream *self)
{
    *find_link(self->hub, self->notices.id) = self->notices.next;
}

bool notices_are_due(struct stream *self, uint64_t now_ms)
{
    struct notices *notices = &self->notices;
    if (notices->fetched == notices->news)
        return false;
    if (!service_caught_up(self->hub->service)) {
        notices->told = 0; /* a request would be refused now: it is told again as soon as that is over */
        return false;
    }
    return notices->told < notices->news || now_ms >= notices->told_ms + notices->pause_ms;
}

void notices_say(struct stream *self, uint64_t now_ms)
{
    struct notices *notices = &self->notices;
    uint16_t jitter_ms;
    random_bytes(&jitter_ms, sizeof jitter_ms);
    notices->pause_ms = notices->told < notices->news ? REMIND_FIRST_MS : 2 * notices->pause_ms;
    if (notices->pause_ms > REMIND_LAST_MS)
        notices->pause_ms = REMIND_LAST_MS;
    notices->told = notices->news;
    notices->told_ms = now_ms + jitter_ms % REMIND_JITTER_MS;
    bytes_printf(&self->out,
                 "id: %" PRIu64 "\nevent: message\ndata: {\"type\":\"refetchEvaluation\",\"etag\":\"%" PRIu64
                 "-%" PRIu64 "-%" PRIu64 "\",\"lastModified\":%" PRIu64 "}\n\n",
                 self->seq, self->seq, notices->id, notices->news,
                 service_wall_ms(self->hub->service) / 1000);
}

bool notices_check_hosts(struct stream_hub *hub, uint64_t now_ms)
{
    struct error error = {0};
    struct view *view = NULL;
    uint32_t looks = 0;
    if (stream_hub_count(hub) == 0 || service_view(hub->service, &view, &error) != ERROR_OK)
        return false;
    pthread_mutex_lock(&hub->lock);
    for (struct stream *each = hub->list; each != NULL && looks < HOST_LOOKS_MAX; each = each->next) {
        struct notices *notices = &each->notices;
        if (each->filter.host[0] == '\0' || notices->host_index == view_index(view) ||
            now_ms < notices->host_ms + HOST_LOOK_MS)
            continue;
        const uint64_t stamp = host_flags_stamp(view, each->filter.host);
        notices->news += stamp != notices->host_stamp;
        notices->host_stamp = stamp;
        notices->host_index = view_index(view);
        notices->host_ms = now_ms;
        looks++;
    }
    pthread_mutex_unlock(&hub->lock);
    service_view_close(hub->service, view);
    return looks == HOST_LOOKS_MAX;
}

/* --- the request after a notice --- */

struct stream_receipt stream_receipt_read(const char *etag)
{
    uint64_t numbers[3] = {0};
    for (size_t i = 0; etag != NULL && i < 3; i++) {
        char digits[24];
        const size_t length = strcspn(etag, "-");
        snprintf(digits, sizeof digits, "%.*s", (int)length, etag);
        if (!parse_u64(digits, UINT64_MAX, &numbers[i]))
            return (struct stream_receipt){0};
        etag = etag[length] == '-' ? etag + length + 1 : NULL;
    }
    return (struct stream_receipt){.seq = numbers[0], .stream = numbers[1], .news = numbers[2]};
}

bool stream_hub_has(struct stream_hub *self, const struct stream_receipt *receipt)
{
    pthread_mutex_lock(&self->lock);
    const bool has = *find_link(self, receipt->stream) != NULL;
    pthread_mutex_unlock(&self->lock);
    return has;
}

void stream_hub_fetched(struct stream_hub *self, const struct stream_receipt *receipt)
{
    pthread_mutex_lock(&self->lock);
    struct stream *stream = *find_link(self, receipt->stream);
    if (stream != NULL && receipt->news > stream->notices.fetched && receipt->news <= stream->notices.news)
        stream->notices.fetched = receipt->news;
    pthread_mutex_unlock(&self->lock);
}

/* --- who is behind --- */

static bool note_found(void *found, const struct audit_record *record)
{
    (void)record;
    *(bool *)found = true;
    return false;
}

/** Whether flags have changed and the hub's thread hasn't seen it yet; also if that can't be read. */
static bool has_unseen_change(struct stream_hub *self)
{
    const struct audit_filter flags = {.category = audit_category_name(AUDIT_FLAGS)};
    struct error error = {0};
    struct view *view = NULL;
    pthread_mutex_lock(&self->lock);
    const uint64_t seen_seq = self->ring_last;
    bool found = self->local_version != local_switches_version(server_local_switches(self->server));
    pthread_mutex_unlock(&self->lock);
    if (service_view(self->service, &view, &error) != ERROR_OK)
        return true;
    const enum error_code code = view_audit(view, &flags, true, seen_seq + 1, note_found, &found, &error);
    service_view_close(self->service, view);
    return found || code != ERROR_OK;
}

struct stream_reach stream_hub_reach(struct stream_hub *self)
{
    struct stream_reach reach = {0};
    const bool unseen = has_unseen_change(self);
    pthread_mutex_lock(&self->lock);
    for (struct stream *each = self->list; each != NULL; each = each->next) {
        if (!each->filter.refetch)
            continue;
        reach.clients++;
        reach.behind += unseen || each->notices.fetched < each->notices.news || stream_has_records(each) ||
                        each->local_version != self->local_version;
        if (each->notices.fetched < each->notices.news)
            each->notices.pause_ms = REMIND_WATCHED_MS;
    }
    pthread_mutex_unlock(&self->lock);
    if (reach.behind > 0)
        stream_hub_walk(self);
    return reach;
}
