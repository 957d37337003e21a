/* Sends files to another agent. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/relay/courier.h"
#include "agent/relay/frame.h"
#include "base/check.h"

/* Not fuzzed. Input: the number at the end of a refusal of less than 128 bytes, which parse_u64() reads */

/** The stream of frames, as libcurl asks for it. */
struct freight {
    struct courier_request request;
    struct segment_store *store;
    struct parcel *parcels;
    const uint64_t *held; /* how much of each the peer has; UINT64_MAX: it isn't sent */
    size_t count, next;
    size_t sent[FRAMES_MAX]; /* which parcel each frame was */
    size_t sent_count;
    struct bytes head;
    size_t head_done;
    int fd; /* -1: no content is under way */
    uint64_t at, end;
    bool unreadable; /* the content that was sent last */
    bool unopened;   /* some copy can't be opened just now */
};

static void identify_kind(const struct segment *segment, uint8_t out[SEGMENT_ID_BYTES])
{
    segment_identify(segment->stream, segment->name, segment->digest.data, out);
}

/** @return false: there is no more */
static bool next_frame(struct freight *self)
{
    while (self->next < self->count) {
        const size_t place = self->next++;
        struct parcel *parcel = &self->parcels[place];
        const struct segment *segment = &parcel->record.segment;
        if (self->held[place] == UINT64_MAX)
            continue;
        self->fd = segment_store_read(self->store, segment);
        if (self->fd < 0 && errno == ENOENT) {
            parcel->fate = PARCEL_MISSING;
            parcel->why = "the store's copy is gone, or cut short";
        }
        self->unopened = self->unopened || (self->fd < 0 && errno != ENOENT);
        if (self->fd < 0)
            continue;
        uint8_t kind[SEGMENT_ID_BYTES];
        identify_kind(segment, kind);
        const struct frame frame = {.id = span_of(kind, sizeof kind),
                                    .stream = segment->stream,
                                    .name = segment->name,
                                    .bytes = segment->bytes,
                                    .offset = self->held[place],
                                    .modified_ms = segment->modified_ms};
        bytes_clear(&self->head);
        frame_write(&frame, &self->head);
        self->head_done = 0;
        self->at = frame.offset;
        self->end = frame.bytes;
        self->sent[self->sent_count++] = place;
        return true;
    }
    return false;
}

/** @return how many bytes; 0: there are none; -1: this content can't be read */
static ssize_t fill(struct freight *self, char *out, size_t room)
{
    size_t done = 0;
    while (done < room) {
        if (self->head_done < self->head.length) {
            const size_t left = self->head.length - self->head_done,
                         part = left < room - done ? left : room - done;
            memcpy(out + done, self->head.data + self->head_done, part);
            self->head_done += part;
            done += part;
        } else if (self->fd >= 0 && self->at < self->end) {
            const uint64_t left = self->end - self->at;
            const size_t part = left < room - done ? (size_t)left : room - done;
            const ssize_t got =
                pread(self->fd, out + done, part, (off_t)(SEGMENT_STORE_HEAD_BYTES + self->at));
            self->unreadable = got <= 0;
            if (got <= 0)
                return -1;
            self->at += (uint64_t)got;
            done += (size_t)got;
        } else {
            if (self->fd >= 0)
                close(self->fd);
            self->fd = -1;
            if (!next_frame(self))
                break;
        }
    }
    return (ssize_t)done;
}

static size_t give(char *out, size_t size, size_t count, void *context)
{
    struct freight *self = context;
    const size_t allowed = courier_allow(&self->request, size * count);
    const ssize_t done = allowed > 0 ? fill(self, out, allowed) : -1;
    if (allowed > 0)
        courier_count(&self->request, allowed, done > 0 ? (size_t)done : 0);
    return done < 0 ? CURL_READFUNC_ABORT : (size_t)done;
}

/** A kept connection was closed just now: libcurl begins anew on another one. */
static int begin_anew(void *context, curl_off_t offset, int origin)
{
    struct freight *self = context;
    if (offset != 0 || origin != SEEK_SET)
        return CURL_SEEKFUNC_CANTSEEK;
    if (self->fd >= 0)
        close(self->fd);
    self->fd = -1;
    self->next = self->sent_count = self->head_done = 0;
    bytes_clear(&self->head);
    return CURL_SEEKFUNC_OK;
}

/* --- what the peer says --- */

static bool proven(const struct receipt *receipt, const struct segment *segment)
{
    return receipt->proof.bytes == FRAME_PROOF_BYTES &&
           memcmp(receipt->proof.data, segment->digest.data, FRAME_PROOF_BYTES) == 0;
}

/** Something arrived that isn't what was taken in: is it our copy? */
static void look_at_copy(struct segment_store *store, struct parcel *parcel)
{
    struct error error = {0};
    const enum error_code code = segment_store_verify(store, &parcel->record.segment, &error);
    parcel->fate = code == ERROR_CORRUPT || code == ERROR_NOT_FOUND ? PARCEL_MISSING : PARCEL_REFUSED;
    parcel->why = code == ERROR_CORRUPT ? "the store's copy is damaged" : "it was damaged on its way";
}

/** @param offset  from where on it was sent @return false: the peer takes nothing now */
static bool read_receipt(struct segment_store *store, struct parcel *parcel, const struct receipt *receipt,
                         uint64_t offset, struct courier_result *out)
{
    const char *why = receipt->why ? receipt->why : "the peer gave no reason";
    switch ((enum receipt_outcome)receipt->outcome) {
    case RECEIPT_ARRIVED:
        parcel->fate = proven(receipt, &parcel->record.segment) ? PARCEL_DELIVERED : PARCEL_REFUSED;
        parcel->why = parcel->fate == PARCEL_DELIVERED ? NULL : "the peer acknowledges what it hasn't got";
        return true;
    case RECEIPT_WANTED: /* it has more than it said: an older connection was still being read */
        parcel->fate = receipt->held > offset || (offset == 0 && !parcel->record.doubt) ? PARCEL_BROKEN_OFF
                                                                                        : PARCEL_REFUSED;
        parcel->why = receipt->why ? why : "the peer has another part of it than it said";
        return true;
    case RECEIPT_DAMAGED:
        look_at_copy(store, parcel);
        return true;
    case RECEIPT_NEVER:
        parcel->fate = PARCEL_NEVER;
        parcel->why = why;
        return true;
    default:
        parcel->why = why;
        out->contact = CONTACT_LATER;
        snprintf(out->why, sizeof out->why, "%.190s", why);
        return false;
    }
}

/** What the peer answers to the request as a whole. */
static bool is_fine(struct courier_request *request, struct courier_result *out)
{
    if (request->status == 200)
        return true;
    out->contact = CONTACT_LATER;
    snprintf(out->why, sizeof out->why, "it answers %ld: %.*s", request->status,
             (int)(request->answer.length < 150 ? request->answer.length : 150),
             request->answer.data ? (const char *)request->answer.data : "");
    out->why[strcspn(out->why, "\r\n")] = '\0';
    return false;
}

struct question {
    size_t peer;
    uint32_t patience;
    uint64_t mark;
    struct span ids;       /* of kinds, one after the other */
    const uint64_t *bytes; /* is there room for them? NULL: that isn't asked */
    /* The answer. */
    const struct receipt *receipts; /* in the arena */
    uint64_t room;                  /* where there is none for `bytes`: for so many there is */
};

/** @return 0: it has none, or doesn't say */
static uint64_t read_room(const struct courier_request *request)
{
    char text[128];
    uint64_t room;
    if (request->status != 507 || request->answer.length == 0 || request->answer.length >= sizeof text)
        return 0;
    snprintf(text, sizeof text, "%.*s", (int)request->answer.length, (const char *)request->answer.data);
    const char *line = strstr(text, "\n" FRAME_ROOM_LINE);
    return line && parse_u64(line + strlen("\n" FRAME_ROOM_LINE), INT64_MAX, &room) ? room : 0;
}

static bool ask(struct courier *self, struct question *question, struct arena *arena,
                struct courier_result *out)
{
    char url[1100], agent[FRAME_AGENT_LINE_BYTES];
    const struct span ids = question->ids;
    struct courier_request request;
    struct error error = {0};
    snprintf(url, sizeof url, "%s" FRAME_ASK_PATH, self->pace->settings->peers[question->peer].url);
    frame_agent(self->pace->agent, question->mark, agent);
    bool answered = courier_begin(self, question->peer, question->patience, url, &request, out);
    if (answered) {
        http_call_header(&request.headers, "%s", agent);
        if (question->bytes)
            http_call_header(&request.headers, FRAME_BYTES_HEADER ": %" PRIu64, *question->bytes);
        curl_easy_setopt(self->curl, CURLOPT_POSTFIELDSIZE, (long)ids.bytes);
        curl_easy_setopt(self->curl, CURLOPT_POSTFIELDS, ids.bytes > 0 ? ids.data : "");
        answered = courier_perform(&request, out) && is_fine(&request, out);
        question->room = read_room(&request);
    }
    if (answered && receipts_read(bytes_span(&request.answer), ids.bytes / SEGMENT_ID_BYTES, arena,
                                  &question->receipts, &error) != ERROR_OK) {
        out->contact = CONTACT_LATER;
        snprintf(out->why, sizeof out->why, "its answer can't be read: %.150s", error.message);
        answered = false;
    }
    if (out->contact == CONTACT_BROKEN) /* the peer has taken nothing by this */
        out->contact = CONTACT_NONE;
    courier_end(&request);
    return answered;
}

void courier_ask_nothing(struct courier *self, size_t peer, uint32_t patience, struct courier_result *out)
{
    struct question question = {.peer = peer, .patience = patience};
    SCOPED_ARENA(arena, 65536);
    if (!ask(self, &question, &arena, out) && out->contact == CONTACT_LATER)
        out->contact = CONTACT_NONE; /* no segment is worth a try */
}

/** Where each one goes on. @param held  zeros; gets it @return false: the peer doesn't answer, or takes nothing */
static bool ask_for_doubts(struct courier *self, struct question question, struct parcels *parcels,
                           uint64_t *held, struct courier_result *out)
{
    uint8_t kind[SEGMENT_ID_BYTES];
    size_t place = 0;
    SCOPED_BYTES(ids, 0);
    for (size_t i = 0; i < parcels->count; i++) {
        if (!parcels->items[i].record.doubt)
            continue;
        identify_kind(&parcels->items[i].record.segment, kind);
        bytes_append(&ids, kind, sizeof kind);
    }
    question.ids = bytes_span(&ids);
    bool good = ids.length == 0 || ask(self, &question, &parcels->arena, out);
    for (size_t i = 0; i < parcels->count && good && ids.length > 0; i++) {
        struct parcel *parcel = &parcels->items[i];
        if (!parcel->record.doubt)
            continue;
        const struct receipt *receipt = &question.receipts[place++];
        if (receipt->outcome == RECEIPT_WANTED && receipt->held <= parcel->record.segment.bytes) {
            held[i] = receipt->held;
            courier_skip(self, receipt->held);
        } else {
            held[i] = UINT64_MAX;
            good = read_receipt(self->pace->store, parcel, receipt, UINT64_MAX, out);
        }
    }
    return good;
}

static void read_answer(struct freight *self, struct parcels *parcels, struct courier_result *out)
{
    const struct receipt *receipts;
    struct error error = {0};
    if (!is_fine(&self->request, out))
        return;
    if (receipts_read(bytes_span(&self->request.answer), self->sent_count, &parcels->arena, &receipts,
                      &error) != ERROR_OK) {
        out->contact = CONTACT_LATER;
        snprintf(out->why, sizeof out->why, "its answer can't be read: %.150s", error.message);
        return;
    }
    for (size_t i = 0; i < self->sent_count; i++) {
        struct parcel *parcel = &parcels->items[self->sent[i]];
        (void)read_receipt(self->store, parcel, &receipts[i], self->held[self->sent[i]], out);
    }
}

static uint64_t bytes_to_send(const struct parcels *parcels, const uint64_t *held)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < parcels->count; i++)
        if (held[i] != UINT64_MAX)
            sum += parcels->items[i].record.segment.bytes - held[i];
    return sum;
}

/** Notes what the peer has of each. @return false: of the first one it has no more than before the last attempt */
static bool note_progress(struct parcels *parcels, const uint64_t *held)
{
    const bool stalled = parcels->items[0].record.doubt && held[0] <= parcels->items[0].record.held;
    for (size_t i = 0; i < parcels->count; i++)
        if (held[i] != UINT64_MAX)
            parcels->items[i].record.held = held[i];
    return !stalled;
}

static void send_frames(struct courier *self, const struct question *room, struct parcels *parcels,
                        const uint64_t *held, struct courier_result *out)
{
    char url[1100], agent[FRAME_AGENT_LINE_BYTES];
    struct freight freight = {.store = self->pace->store,
                              .parcels = parcels->items,
                              .held = held,
                              .count = parcels->count,
                              .fd = -1};
    bytes_init(&freight.head, 0);
    snprintf(url, sizeof url, "%s" FRAME_SEGMENTS_PATH, self->pace->settings->peers[room->peer].url);
    frame_agent(self->pace->agent, room->mark, agent);
    if (courier_begin(self, room->peer, room->patience, url, &freight.request, out)) {
        http_call_header(&freight.request.headers, "%s", agent);
        http_call_header(&freight.request.headers, "Transfer-Encoding: chunked");
        http_call_header(&freight.request.headers, FRAME_BYTES_HEADER ": %" PRIu64, *room->bytes);
        curl_easy_setopt(self->curl, CURLOPT_POST, 1L);
        curl_easy_setopt(self->curl, CURLOPT_READFUNCTION, give);
        curl_easy_setopt(self->curl, CURLOPT_READDATA, &freight);
        curl_easy_setopt(self->curl, CURLOPT_SEEKFUNCTION, begin_anew);
        curl_easy_setopt(self->curl, CURLOPT_SEEKDATA, &freight);
        if (courier_perform(&freight.request, out))
            read_answer(&freight, parcels, out);
        else if (freight.unreadable)
            look_at_copy(freight.store, &parcels->items[freight.sent[freight.sent_count - 1]]);
    }
    for (size_t i = freight.next > 0 ? freight.next : 1; i < parcels->count; i++) /* it never got that far */
        parcels->items[i].absent = held[i] == 0;
    if (freight.unopened && out->contact == CONTACT_GOOD) { /* or it would be tried again at once, for ever */
        out->contact = CONTACT_LATER;
        snprintf(out->why, sizeof out->why, COURIER_UNOPENED);
    }
    if (freight.fd >= 0)
        close(freight.fd);
    bytes_done(&freight.head);
    courier_end(&freight.request);
}

/** The peer has room, but not for these: what is smaller goes on. */
static void make_way(struct parcels *parcels, const uint64_t *held, uint64_t room, struct courier_result *out)
{
    char size[SIZE_TEXT_BYTES];
    *out = (struct courier_result){.contact = CONTACT_GOOD};
    snprintf(out->why, sizeof out->why, "the peer's disk is full but for %s, and larger files wait",
             size_format(room, size));
    for (size_t i = 0; i < parcels->count; i++) {
        if (held[i] == UINT64_MAX)
            continue;
        parcels->items[i].fate = PARCEL_NO_ROOM;
        parcels->items[i].room = room;
        parcels->items[i].why = out->why;
    }
}

void courier_to_agent(struct courier *self, size_t peer, uint32_t patience, struct parcels *parcels,
                      struct courier_result *out)
{
    uint64_t held[FRAMES_MAX] = {0};
    size_t had = 0;
    CHECK(parcels->count >= 1 && parcels->count <= FRAMES_MAX, "%zu parcels", parcels->count);
    struct question question = {
        .peer = peer, .patience = patience, .mark = parcels->items[0].record.segment.mark};
    if (!ask_for_doubts(self, question, parcels, held, out)) {
        for (size_t i = 0; i < parcels->count; i++)
            parcels->items[i].absent = !parcels->items[i].record.doubt;
        return;
    }
    while (had < parcels->count && held[had] == UINT64_MAX)
        had++;
    if (had == parcels->count)
        return;
    const bool advanced = note_progress(parcels, held);
    const uint64_t bytes = bytes_to_send(parcels, held);
    question.bytes = &bytes;
    if (!ask(self, &question, &parcels->arena, out)) {
        for (size_t i = 0; i < parcels->count; i++)
            parcels->items[i].absent = held[i] == 0;
        if (question.room > 0 && question.room < bytes)
            make_way(parcels, held, question.room, out);
        return;
    }
    send_frames(self, &question, parcels, held, out);
    if (out->contact == CONTACT_BROKEN && !advanced) /* it is no bad link that still carries something */
        out->contact = CONTACT_LATER;
}
