#include "agent/relay/receive.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/serve/serve.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/logger.h"

/* Not fuzzed. Input: a token, of which only the digest is looked at, and a name of 32 bytes */

#define REQUEST_MEMORY  (2u * 1024u * 1024u) /* names and receipts of FRAMES_MAX frames */
#define WASTE_BYTES_MAX (256u * 1024u) /* so much of a file is read and thrown away, to keep the connection */
#define BEARER          "Bearer "

/** Which installations send under a name. */
struct guest {
    char now[FRAME_AGENT_BYTES + 1], before[FRAME_AGENT_BYTES + 1];
    bool told;
};

struct receiver {
    const struct relay_settings *settings;
    struct inbox *inbox;
    struct serve *server;
    pthread_mutex_t lock;
    struct guest *guests; /* in the order of settings->accept.hosts */
};

/** One request, as far as it has come. */
struct delivery {
    struct receiver *receiver;
    const char *host;
    char agent[FRAME_AGENT_BYTES + 1];
    struct arena arena;
    struct error error; /* of what can't be read */

    struct frame_reader reader;
    struct arrival *now; /* NULL: the rest of this frame isn't wanted */
    struct receipt receipts[FRAMES_MAX];
    struct arrival *whole[FRAMES_MAX]; /* with the receipts that they wait for */
    struct receipt *waiting[FRAMES_MAX];
    size_t whole_count;
};

/* --- who is there --- */

/** @return its place in the settings, or -1 */
static ptrdiff_t host_of(const struct receiver *self, const struct serve_request *request)
{
    const char *proof = serve_header(request, "Authorization");
    char digest[AGENT_IDENTITY_DIGEST_BYTES];
    if (strncasecmp(proof, BEARER, sizeof BEARER - 1) != 0)
        return -1;
    agent_identity_digest(proof + sizeof BEARER - 1, digest);
    for (size_t i = 0; i < self->settings->accept.host_count; i++)
        if (strcmp(self->settings->accept.hosts[i].value, digest) == 0) /* of a digest time tells nothing */
            return (ptrdiff_t)i;
    return -1;
}

/** Files of two hosts with one name arrive side by side, and somebody should know. */
static void look_for_twins(struct receiver *self, size_t host, const char *agent)
{
    pthread_mutex_lock(&self->lock);
    struct guest *guest = &self->guests[host];
    if (strncmp(guest->now, agent, FRAME_AGENT_FIXED) != 0) {
        if (strncmp(guest->before, agent, FRAME_AGENT_FIXED) == 0 && !guest->told) {
            log_warn("relay", "two agents send under one name; give each a token of its own", "host=%s",
                     self->settings->accept.hosts[host].key);
            guest->told = true;
        }
        memcpy(guest->before, guest->now, sizeof guest->before);
        snprintf(guest->now, sizeof guest->now, "%s", agent);
    }
    pthread_mutex_unlock(&self->lock);
}

/* --- what it brings --- */

static void end_frame(struct delivery *self, struct receipt *receipt)
{
    if (!self->now)
        return;
    if (inbox_check(self->now, &self->arena, receipt)) {
        self->waiting[self->whole_count] = receipt;
        self->whole[self->whole_count++] = self->now;
    } else {
        inbox_end(self->now);
    }
    self->now = NULL;
}

/** Before gigabytes come that would be thrown away. @param room  gets how many could, when these can't; may be NULL */
static bool has_room(const struct receiver *self, uint64_t bytes, uint64_t *room)
{
    uint64_t free_bytes;
    const uint64_t kept = self->settings->free_bytes;
    if (!disk_free_bytes(self->settings->inbox, &free_bytes) || free_bytes >= kept + bytes)
        return true;
    if (room)
        *room = free_bytes > kept ? free_bytes - kept : 0;
    return false;
}

/** The disk has filled up meanwhile. Only a cut stops the sender, which hears why when it asks again. */
static bool is_in_vain(const struct delivery *self, const struct receipt *receipt)
{
    return !self->now && receipt->outcome == RECEIPT_LATER && self->reader.left > WASTE_BYTES_MAX &&
           !has_room(self->receiver, self->reader.left, NULL);
}

static bool add_frames(struct serve_request *request, struct span data)
{
    struct delivery *self = request->upload;
    const struct sender sender = {self->host, self->agent};
    enum frame_event event = FRAME_HEAD;
    while (event != FRAME_MORE) {
        struct span content = {0};
        if (frame_next(&self->reader, &data, &event, &content, &self->error) != ERROR_OK)
            return false;
        struct receipt *receipt = &self->receipts[self->reader.count > 0 ? self->reader.count - 1 : 0];
        if (event == FRAME_HEAD) {
            self->now =
                inbox_begin(self->receiver->inbox, &sender, &self->reader.frame, &self->arena, receipt);
        } else if (event == FRAME_CONTENT && self->now &&
                   !inbox_add(self->now, content, &self->arena, receipt)) {
            inbox_end(self->now);
            self->now = NULL;
        } else if (event == FRAME_END) {
            end_frame(self, receipt);
        }
        if (event != FRAME_MORE && is_in_vain(self, receipt))
            return false;
    }
    return true;
}

/** What is whole gets its place, also when the connection is lost. */
static void land(struct delivery *self)
{
    inbox_land(self->receiver->inbox, self->whole, self->whole_count, &self->arena, self->waiting);
    for (size_t i = 0; i < self->whole_count; i++)
        inbox_end(self->whole[i]);
    self->whole_count = 0;
}

/* --- requests: refused in plain words, which the sender's agent shows --- */

static void refuse(struct serve_request *request, uint32_t status, const char *why)
{
    request->status = status;
    bytes_printf(&request->text, "%s\n", why);
}

static enum error_code answer_question(struct serve_request *request)
{
    struct delivery *self = request->upload;
    const struct sender sender = {self->host, self->agent};
    const size_t count = request->body.length / SEGMENT_ID_BYTES;
    if (count > FRAMES_MAX || request->body.length % SEGMENT_ID_BYTES != 0) {
        refuse(request, 400, "this isn't a list of segments");
        return ERROR_OK;
    }
    for (size_t i = 0; i < count; i++)
        inbox_ask(self->receiver->inbox, &sender,
                  span_of(request->body.data + i * SEGMENT_ID_BYTES, SEGMENT_ID_BYTES), &self->arena,
                  &self->receipts[i]);
    receipts_write(self->receipts, count, &request->text);
    request->type = FRAME_ANSWER_TYPE;
    return ERROR_OK;
}

static enum error_code answer_frames(struct serve_request *request)
{
    struct delivery *self = request->upload;
    if (self->reader.reading || self->reader.head.length > 0)
        (void)error_set(&self->error, ERROR_CORRUPT, "the last frame isn't whole");
    land(self);
    if (self->error.code != ERROR_OK)
        refuse(request, 400, self->error.message);
    else
        receipts_write(self->receipts, self->reader.count, &request->text);
    return ERROR_OK;
}

static struct delivery *new_delivery(struct receiver *self, size_t host, const char *agent)
{
    struct delivery *delivery = memory_zero(1, sizeof *delivery);
    look_for_twins(self, host, agent);
    delivery->receiver = self;
    delivery->host = self->settings->accept.hosts[host].key;
    memcpy(delivery->agent, agent, FRAME_AGENT_BYTES);
    arena_init(&delivery->arena, REQUEST_MEMORY);
    frame_reader_init(&delivery->reader);
    return delivery;
}

static void refuse_for_room(struct serve_request *request, uint64_t room)
{
    refuse(request, 507, "the peer's disk is full");
    bytes_printf(&request->text, FRAME_ROOM_LINE "%llu", (unsigned long long)room);
}

static bool begin_delivery(struct serve_request *request)
{
    struct receiver *self = request->context;
    const ptrdiff_t host = host_of(self, request);
    const char *agent = serve_header(request, FRAME_AGENT_HEADER);
    uint64_t bytes, room;
    if (host < 0 || strlen(agent) != FRAME_AGENT_BYTES)
        refuse(request, 401,
               "this host takes files only from hosts that relay.accept.hosts names; `edgectl relay invite "
               "NAME` makes a token");
    else if (!request->route->answer)
        refuse(request, 404, "other agents send segments here, and nothing else is");
    else if (parse_u64(serve_header(request, FRAME_BYTES_HEADER), INT64_MAX, &bytes) &&
             !has_room(self, bytes, &room))
        refuse_for_room(request, room);
    else
        request->upload = new_delivery(self, (size_t)host, agent);
    return request->upload != NULL;
}

static void end_delivery(struct serve_request *request)
{
    struct delivery *delivery = request->upload;
    if (!delivery)
        return;
    if (delivery->error.code != ERROR_OK)
        log_warn("relay", "a request can't be read", "host=%s why=\"%s\"", delivery->host,
                 delivery->error.message);
    if (delivery->whole_count > 0)
        land(delivery);
    inbox_end(delivery->now);
    frame_reader_done(&delivery->reader);
    arena_done(&delivery->arena);
    free(delivery);
}

/* --- life --- */

static const struct serve_route routes[] = {
    {"POST", FRAME_ASK_PATH, answer_question, .status = 200, .raw = true, .begin = begin_delivery,
     .end = end_delivery},
    {"POST", FRAME_SEGMENTS_PATH, answer_frames, .status = 200, .begin = begin_delivery, .add = add_frames,
     .end = end_delivery},
    {NULL, "/", .begin = begin_delivery},
    {0},
};

enum error_code receiver_open(const struct relay_settings *settings, const struct agent_identity *identity,
                              struct inbox *inbox, struct receiver **out, struct error *error)
{
    struct receiver *self = memory_zero(1, sizeof *self);
    const struct serve_options options = {.setting = "relay.accept.listen",
                                          .address = settings->accept.listen,
                                          .pem = settings->accept.plain ? NULL
                                                                        : (const char *)identity->pem.data,
                                          .tables = {{routes, self}},
                                          .connections_max = RECEIVE_CONNECTIONS_MAX,
                                          .connections_of_address_max = RECEIVE_CONNECTIONS_MAX / 4,
                                          .silence_s = 120, /* a link that says nothing for so long is gone */
                                          .body_bytes_max = 2 * FRAMES_MAX * SEGMENT_ID_BYTES,
                                          .waits = true};
    self->settings = settings;
    self->inbox = inbox;
    self->guests = memory_zero(settings->accept.host_count + 1, sizeof *self->guests);
    pthread_mutex_init(&self->lock, NULL);
    if (serve_open(&options, &self->server, error) != ERROR_OK) {
        receiver_close(self);
        return error->code;
    }
    *out = self;
    return ERROR_OK;
}

void receiver_close(struct receiver *self)
{
    if (!self)
        return;
    serve_close(self->server);
    pthread_mutex_destroy(&self->lock);
    free(self->guests);
    free(self);
}
