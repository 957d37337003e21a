#include "tools/load/grpc.h"

#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/link.h"

/* Not fuzzed. Input: the generator's own requests, and a status that nghttp2 has checked */

#define FIELDS_MAX   12u
#define PREFIX_BYTES 5u                 /* before a message: not compressed (1), and its length (4) */
#define OUTPUT_BYTES (32u * 1024u)      /* one more frame, of at most 16 KiB, may follow */
#define WINDOW_BYTES (16 * 1024 * 1024) /* so that the server never waits for us to acknowledge answers */

struct call {
    struct link link; /* first, so that a link is its call */
    uint64_t tag;
    bool is_plain;
    uint64_t status; /* 0: none yet */
    size_t sent, length;
    uint8_t body[];
};

struct grpc {
    struct grpc_options options;
    nghttp2_session *session;
    struct link calls;
    uint32_t pending;
};

static ssize_t read_body(nghttp2_session *session, int32_t stream, uint8_t *out, size_t room, uint32_t *flags,
                         nghttp2_data_source *source, void *context)
{
    (void)session, (void)stream, (void)context;
    struct call *call = source->ptr;
    const size_t left = call->length - call->sent, bytes = left < room ? left : room;
    memcpy(out, call->body + call->sent, bytes);
    call->sent += bytes;
    if (bytes == left)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)bytes;
}

/* The HTTP status of a failed call is 200 too; only this trailer tells them apart. Both texts end with a NUL. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *context)
{
    (void)name_bytes, (void)value_bytes, (void)flags, (void)context;
    struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call != NULL && strcmp((const char *)name, "grpc-status") == 0)
        call->status = strcmp((const char *)value, "0") == 0 ? 200 : 500;
    if (call != NULL && call->is_plain && strcmp((const char *)name, ":status") == 0)
        (void)parse_u64((const char *)value, 599, &call->status);
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t stream, uint32_t code, void *context)
{
    struct grpc *self = context;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call == NULL)
        return 0;
    link_remove(&call->link);
    self->pending--;
    self->options.done(self->options.context, call->tag,
                       code == NGHTTP2_NO_ERROR && call->status != 0 ? (uint32_t)call->status : 500);
    free(call);
    return 0;
}

static void check_nghttp2(ssize_t code)
{
    CHECK(code >= 0, "nghttp2: %s", nghttp2_strerror((int)code));
}

struct grpc *grpc_new(const struct grpc_options *options)
{
    struct grpc *self = memory_zero(1, sizeof *self);
    nghttp2_session_callbacks *callbacks = NULL;
    self->options = *options;
    link_init(&self->calls);
    check_nghttp2(nghttp2_session_callbacks_new(&callbacks));
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    check_nghttp2(nghttp2_session_client_new(&self->session, callbacks, self));
    nghttp2_session_callbacks_del(callbacks);
    check_nghttp2(nghttp2_submit_settings(self->session, NGHTTP2_FLAG_NONE, NULL, 0));
    check_nghttp2(nghttp2_session_set_local_window_size(self->session, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES));
    return self;
}

void grpc_free(struct grpc *self)
{
    if (self == NULL)
        return;
    nghttp2_session_del(self->session);
    for (struct link *link = self->calls.next, *next; link != &self->calls; link = next) {
        next = link->next;
        free(link);
    }
    free(self);
}

static nghttp2_nv header_of(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static void submit_call(struct grpc *self, struct call *call, const nghttp2_nv *fields, size_t count)
{
    const nghttp2_data_provider body = {.source.ptr = call, .read_callback = read_body};
    link_append(&self->calls, &call->link);
    self->pending++;
    check_nghttp2(nghttp2_submit_request(self->session, NULL, fields, count,
                                         call->sent < call->length ? &body : NULL, call));
}

void grpc_call(struct grpc *self, const char *method, struct span message, uint64_t tag)
{
    const nghttp2_nv headers[] = {
        header_of(":method", "POST"),
        header_of(":scheme", self->options.secure ? "https" : "http"),
        header_of(":authority", "bench"),
        header_of(":path", method),
        header_of("content-type", "application/grpc"),
        header_of("te", "trailers"),
        header_of("token", self->options.token), /* last, so that it can be left out */
    };
    const size_t header_count = sizeof headers / sizeof headers[0] - (self->options.token[0] == '\0');
    struct call *call = memory_zero(1, sizeof *call + PREFIX_BYTES + message.bytes);
    call->tag = tag;
    call->length = PREFIX_BYTES + message.bytes;
    put_u32(call->body + 1, (uint32_t)message.bytes);
    memcpy(call->body + PREFIX_BYTES, message.data, message.bytes);
    submit_call(self, call, headers, header_count);
}

/** Returns the text before the separator, and moves past that. */
static char *cut_text(char **text, const char *separator)
{
    char *start = *text, *end = strstr(start, separator);
    CHECK(end != NULL, "a workload's request is malformed: %s", start);
    *end = '\0';
    *text = end + strlen(separator);
    return start;
}

void grpc_request(struct grpc *self, struct span text, uint64_t tag)
{
    struct call *call = memory_zero(1, sizeof *call + text.bytes + 1);
    char *rest = memcpy(call->body, text.data, text.bytes);
    nghttp2_nv fields[FIELDS_MAX] = {header_of(":scheme", self->options.secure ? "https" : "http")};
    size_t count = 1;
    fields[count++] = header_of(":method", cut_text(&rest, " "));
    fields[count++] = header_of(":path", cut_text(&rest, " HTTP/1.1\r\nHost: "));
    fields[count++] = header_of(":authority", cut_text(&rest, "\r\n"));
    for (char *line; *(line = cut_text(&rest, "\r\n")) != '\0';) {
        CHECK(count < FIELDS_MAX, "a workload's request has too many headers");
        const char *name = cut_text(&line, ": ");
        fields[count++] = header_of(name, line);
    }
    call->tag = tag;
    call->is_plain = true;
    call->sent = (size_t)(rest - (char *)call->body);
    call->length = text.bytes;
    submit_call(self, call, fields, count);
}

uint32_t grpc_pending(const struct grpc *self)
{
    return self->pending;
}

void grpc_output(struct grpc *self, struct bytes *out)
{
    for (size_t taken = 0; taken < OUTPUT_BYTES;) {
        const uint8_t *data = NULL;
        const ssize_t bytes = nghttp2_session_mem_send(self->session, &data);
        check_nghttp2(bytes);
        if (bytes == 0)
            return;
        bytes_append(out, data, (size_t)bytes);
        taken += (size_t)bytes;
    }
}

const char *grpc_input(struct grpc *self, const void *data, size_t bytes)
{
    const ssize_t code = nghttp2_session_mem_recv(self->session, data, bytes);
    if (code < 0)
        return nghttp2_strerror((int)code);
    return nghttp2_session_check_request_allowed(self->session) ? NULL : "the server closed the session";
}
