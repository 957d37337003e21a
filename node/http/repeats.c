#include "node/http/repeats.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/link.h"

#define BUCKETS 16384u

struct last_request {
    struct link link;          /* first: in `by_age` */
    struct last_request *next; /* in its bucket */
    const struct schema *schema;
    char host_id[NAME_BYTES_MAX + 1], tag[REPEAT_TAG_BYTES];
    uint64_t kept_ms;
    struct host_rest rest;
    size_t packed_bytes;
    uint8_t packed[];
};

struct repeats {
    pthread_mutex_t lock;
    struct link by_age; /* the oldest first */
    size_t bytes, bytes_max;
    struct last_request *buckets[BUCKETS];
};

static struct last_request **find_bucket(struct repeats *self, const char *host_id)
{
    return &self->buckets[span_hash(span_text(host_id)) % BUCKETS];
}

/** Under the lock. */
static struct last_request **find_link(struct repeats *self, const struct schema *schema, const char *host_id)
{
    struct last_request **at = find_bucket(self, host_id);
    while (*at != NULL && ((*at)->schema != schema || strcmp((*at)->host_id, host_id) != 0))
        at = &(*at)->next;
    return at;
}

/** Under the lock. @return the caller's to free; NULL: there is none */
static struct last_request *remove_request(struct repeats *self, const struct schema *schema,
                                           const char *host_id)
{
    struct last_request **at = find_link(self, schema, host_id);
    struct last_request *found = *at;
    if (found != NULL) {
        *at = found->next;
        link_remove(&found->link);
        self->bytes -= sizeof *found + found->packed_bytes;
    }
    return found;
}

static void expire_requests(struct repeats *self, uint64_t now_ms)
{
    for (struct link *link = self->by_age.next; link != &self->by_age;) {
        const struct last_request *oldest = (const struct last_request *)link;
        if (now_ms < oldest->kept_ms + REPEATS_KEEP_MS)
            return;
        link = link->next;
        free(remove_request(self, oldest->schema, oldest->host_id));
    }
}

static struct last_request *pack_request(const struct repeated_request *request, uint64_t now_ms)
{
    SCOPED_BYTES(packed, 0);
    schema_pack(request->schema, request->record, &packed);
    struct last_request *last = memory_new(sizeof *last + packed.length);
    *last =
        (struct last_request){.schema = request->schema, .kept_ms = now_ms, .packed_bytes = packed.length};
    (void)text_print(last->host_id, sizeof last->host_id, "%s", request->host_id);
    repeat_make_tag(request->body, last->tag);
    memcpy(request->trace->tag, last->tag, sizeof last->tag);
    request->trace->bytes = packed.length;
    memcpy(last->packed, packed.data, packed.length);
    return last;
}

/* A full table refuses new hosts. Hosts ask in turn, so evicting the oldest would make every one of them miss. */
static bool remember_request(struct repeats *self, const struct repeated_request *request, uint64_t now_ms)
{
    struct last_request *last = pack_request(request, now_ms), **bucket = find_bucket(self, request->host_id);
    const size_t bytes = sizeof *last + last->packed_bytes;
    pthread_mutex_lock(&self->lock);
    free(remove_request(self, request->schema, request->host_id));
    expire_requests(self, now_ms);
    const bool has_room = self->bytes + bytes <= self->bytes_max;
    if (has_room) {
        last->next = *bucket;
        *bucket = last;
        link_append(&self->by_age, &last->link);
        self->bytes += bytes;
    } else {
        free(last);
    }
    pthread_mutex_unlock(&self->lock);
    return has_room;
}

static bool fill_request(struct repeats *self, const struct repeated_request *request, const char *tag)
{
    const struct schema *schema = request->schema;
    const char *counts = json_string_value(json_object_get(request->json, "counts"));
    void *before = arena_new(request->arena, schema->bytes);
    struct error error = {0};
    pthread_mutex_lock(&self->lock);
    struct last_request *last = remove_request(self, schema, request->host_id);
    pthread_mutex_unlock(&self->lock);
    const bool is_known = last != NULL && strcmp(last->tag, tag) == 0 &&
                          schema_unpack(schema, span_of(last->packed, last->packed_bytes), request->arena,
                                        before, &error) == ERROR_OK &&
                          (counts == NULL || repeat_add_counts(schema, before, counts, request->arena));
    if (is_known)
        request->trace->rest = last->rest;
    free(last);
    return is_known && repeat_fill_absent(schema, request->json, before, request->record);
}

enum repeat_outcome repeats_complete(struct repeats *self, const struct repeated_request *request,
                                     uint64_t now_ms)
{
    const char *tag = json_string_value(json_object_get(request->json, "repeats"));
    if (text_given(tag) && !fill_request(self, request, tag))
        return REPEAT_UNKNOWN;
    return tag != NULL && remember_request(self, request, now_ms) ? REPEAT_REMEMBERED : REPEAT_WHOLE;
}

void repeats_note_rest(struct repeats *self, const struct schema *schema, const char *host_id,
                       const struct repeat_trace *trace)
{
    pthread_mutex_lock(&self->lock);
    struct last_request *last = *find_link(self, schema, host_id);
    if (last != NULL && strcmp(last->tag, trace->tag) == 0)
        last->rest = trace->rest;
    pthread_mutex_unlock(&self->lock);
}

struct repeats *repeats_new(size_t bytes_max)
{
    struct repeats *self = memory_zero(1, sizeof *self);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    link_init(&self->by_age);
    self->bytes_max = bytes_max;
    return self;
}

void repeats_free(struct repeats *self)
{
    if (self == NULL)
        return;
    expire_requests(self, UINT64_MAX);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
