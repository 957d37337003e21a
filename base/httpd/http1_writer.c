#include "base/httpd/http1_writer.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/httpd/handling.h"

/* --- the head --- */

static const char *name_status(uint32_t status)
{
    static const struct {
        uint32_t status;
        const char *name;
    } rows[] = {
        {200, "OK"},
        {201, "Created"},
        {202, "Accepted"},
        {204, "No Content"},
        {206, "Partial Content"},
        {301, "Moved Permanently"},
        {302, "Found"},
        {303, "See Other"},
        {304, "Not Modified"},
        {307, "Temporary Redirect"},
        {308, "Permanent Redirect"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {409, "Conflict"},
        {410, "Gone"},
        {413, "Content Too Large"},
        {414, "URI Too Long"},
        {415, "Unsupported Media Type"},
        {416, "Range Not Satisfiable"},
        {422, "Unprocessable Content"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {502, "Bad Gateway"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
        {507, "Insufficient Storage"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (rows[i].status == status)
            return rows[i].name;
    return ""; /* the name is optional */
}

static void add_header(struct http1_writer *self, const char *name, const char *value)
{
    if (!handling_allows_value(value))
        return;
    bytes_append_text(&self->head, name);
    bytes_append_text(&self->head, ": ");
    bytes_append_text(&self->head, value);
    bytes_append_text(&self->head, "\r\n");
}

void http1_writer_init(struct http1_writer *self, const struct httpd_answer *answer,
                       struct http1_writer_form form)
{
    const bool is_bodiless = answer->status == 204 || answer->status == 304;
    const bool may_keep = answer->stream == NULL || (answer->keeps_connection && !form.is_old);
    *self = (struct http1_writer){.keeps_alive = form.keeps_alive && may_keep};
    if (!is_bodiless && !form.is_head)
        self->rest = *answer;
    self->is_chunked = self->rest.stream != NULL && !form.is_old;

    bytes_printf(&self->head, "%sTTP/1.1 %u %s\r\n", form.is_begun ? "" : HTTP1_FIRST_BYTE, answer->status,
                 name_status(answer->status));
    if (!answer->omits_date)
        add_header(self, "Date", handling_format_date());
    for (uint32_t i = 0; i < answer->header_count; i++)
        if (strcasecmp(answer->headers[i].name, "Connection") == 0)
            self->keeps_alive = false;
        else
            add_header(self, answer->headers[i].name, answer->headers[i].value);
    if (!self->keeps_alive || form.is_old)
        add_header(self, "Connection", self->keeps_alive ? "Keep-Alive" : "close");
    if (self->is_chunked)
        add_header(self, "Transfer-Encoding", "chunked");
    if (!is_bodiless && answer->stream == NULL)
        bytes_printf(&self->head, "Content-Length: %" PRIu64 "\r\n",
                     answer->parts[0].bytes + answer->parts[1].bytes + answer->file.bytes);
    bytes_append_text(&self->head, "\r\n");
}

void http1_writer_done(struct http1_writer *self)
{
    bytes_done(&self->head);
}

/* --- the body --- */

bool http1_writer_has_ended(const struct http1_writer *self)
{
    const struct httpd_answer *rest = &self->rest;
    return self->head.length == 0 && rest->stream == NULL &&
           rest->parts[0].bytes + rest->parts[1].bytes + rest->file.bytes == 0;
}

static size_t fit_into(const struct bytes *block, uint64_t wanted)
{
    const size_t room = block->length < WRITER_BLOCK_BYTES ? WRITER_BLOCK_BYTES - block->length : 0;
    return wanted < room ? (size_t)wanted : room;
}

static void copy_part(const struct http1_writer *self, struct span *part, struct bytes *block)
{
    const size_t bytes = fit_into(block, part->bytes);
    if (bytes == 0)
        return;
    if (self->is_chunked)
        bytes_printf(block, "%zX\r\n", bytes);
    bytes_append(block, part->data, bytes);
    if (self->is_chunked)
        bytes_append_text(block, "\r\n");
    *part = span_of((const uint8_t *)part->data + bytes, part->bytes - bytes);
}

static bool copy_file(struct httpd_answer *rest, struct bytes *block)
{
    const size_t bytes = fit_into(block, rest->file.bytes);
    if (bytes == 0)
        return true;
    uint8_t *room = bytes_extend(block, bytes);
    const ssize_t got =
        TEMP_FAILURE_RETRY(pread(rest->file.descriptor, room, bytes, (off_t)rest->file.offset));
    if (got <= 0)
        return false;
    block->length -= bytes - (size_t)got;
    rest->file.offset += (uint64_t)got;
    rest->file.bytes -= (uint64_t)got;
    return true;
}

bool http1_writer_next(struct http1_writer *self, struct bytes *block)
{
    struct httpd_answer *rest = &self->rest;
    bytes_append(block, self->head.data, self->head.length);
    bytes_done(&self->head);
    if (rest->stream != NULL && rest->parts[0].bytes == 0 &&
        !rest->stream(rest->stream_context, &rest->parts[0])) {
        rest->stream = NULL;
        bytes_append_text(block, self->is_chunked ? "0\r\n\r\n" : "");
    }
    copy_part(self, &rest->parts[0], block);
    copy_part(self, &rest->parts[1], block);
    return copy_file(rest, block);
}
