#include "base/httpd/http1_reader.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/httpd/handling.h"

/* Fuzzed by: httpd */

#define DIGITS        "0123456789"
#define HEX_DIGITS    DIGITS "abcdefABCDEF"
#define TOKEN_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-!#$%&'*+.^_`|~" DIGITS

#define LENGTH_DIGITS_MAX 18u /* so many decimal digits, and so many hex digits, fit into 63 bits */
#define CHUNK_DIGITS_MAX  15u

static const struct httpd_fault
    bad_request_line = {400, "malformed", "the request doesn't begin with a line like GET /path HTTP/1.1"},
    bad_version = {505, "unknown_version", "this server speaks HTTP/1.0 and HTTP/1.1"},
    bad_line_end = {400, "malformed", "a line of the request doesn't end with CR LF"},
    bad_header = {400, "malformed",
                  "a header isn't one line of the form Name: value, with no space before the colon"},
    control_in_header = {400, "invalid_header", "a header has a control character"},
    bad_length = {400, "malformed", "the request must give the length of its body once, in one way"},
    bad_chunk = {400, "malformed", "a chunk of the body doesn't have the size that it states"},
    unknown_coding = {501, "unknown_coding", "the only supported Transfer-Encoding is chunked"},
    huge_length = {413, "too_big", "the body is too long"},
    long_request_line = {414, "uri_too_long", "the request line is too long"};

void http1_reader_init(struct http1_reader *self, struct httpd_request *request, uint32_t head_bytes_max)
{
    *self = (struct http1_reader){.request = request, .line_bytes_max = head_bytes_max};
    self->parser = parser_new(&self->parsed);
    request->method = request->path = request->query = "";
}

void http1_reader_done(struct http1_reader *self)
{
    parser_free(self->parser);
    bytes_done(&self->head);
    bytes_done(&self->line);
}

/* --- text --- */

static struct span skip_bytes(struct span text, size_t count)
{
    return span_of((const char *)text.data + count, text.bytes - count);
}

/** How many bytes at the start of the text are in the set. */
static size_t count_in_set(struct span text, const char *set)
{
    const char *letters = text.data;
    size_t count = 0;
    while (count < text.bytes && letters[count] != '\0' && strchr(set, letters[count]) != NULL)
        count++;
    return count;
}

static bool has_control(struct span text)
{
    const unsigned char *letters = text.data;
    for (size_t i = 0; i < text.bytes; i++)
        if ((letters[i] < ' ' && letters[i] != '\t') || letters[i] == 0x7F)
            return true;
    return false;
}

static bool is_word(struct span text, const char *word)
{
    return text.bytes == strlen(word) && strncasecmp(text.data, word, text.bytes) == 0;
}

/** @return the copy, until the head grows again */
static const char *keep_text(struct http1_reader *self, struct span text)
{
    bytes_append(&self->head, text.data, text.bytes);
    bytes_append(&self->head, "", 1);
    return (const char *)self->head.data + self->head.length - text.bytes - 1;
}

static bool feed_line(struct http1_reader *self, struct span line)
{
    return parser_feed(self->parser, line) && parser_feed(self->parser, span_text("\r\n"));
}

/* --- lines, without their ends; each function returns the fault, or NULL --- */

static void keep_target(struct http1_reader *self, struct span target)
{
    const char *mark = memchr(target.data, '?', target.bytes);
    const size_t path_bytes = mark != NULL ? (size_t)(mark - (const char *)target.data) : target.bytes;
    keep_text(self, span_of(target.data, path_bytes));
    keep_text(self, skip_bytes(target, path_bytes + (mark != NULL)));
}

/* The libraries know different methods, and llhttp refuses the raw UTF-8 that curl leaves in a query. So they are shown PUT, and a
 * letter in place of each such byte. The owner judges the real method and target. */
static bool parse_target(struct http1_reader *self, struct span rest)
{
    char *shown = memory_new(rest.bytes + 1);
    for (size_t i = 0; i < rest.bytes; i++) {
        const char letter = ((const char *)rest.data)[i];
        shown[i] = (char)((letter & 0x80) != 0 ? 'x' : letter);
    }
    struct span *target = &self->parsed.target;
    const bool is_taken = parser_feed(self->parser, span_text("PUT")) &&
                          feed_line(self, span_of(shown, rest.bytes)) && target->data != NULL;
    if (is_taken)
        target->data = (const char *)rest.data + ((const char *)target->data - shown);
    free(shown);
    return is_taken;
}

/* http-parser looks only at the first letter of the protocol's name. */
static bool names_http(struct span line)
{
    const size_t version_bytes = strlen(" HTTP/1.1");
    return line.bytes > version_bytes &&
           memcmp(skip_bytes(line, line.bytes - version_bytes).data, " HTTP/", strlen(" HTTP/")) == 0;
}

static const struct httpd_fault *read_request_line(struct http1_reader *self, struct span line)
{
    const struct span method = span_of(line.data, count_in_set(line, TOKEN_LETTERS));
    if (method.bytes == 0 || has_control(line) || memchr(line.data, '\t', line.bytes) != NULL ||
        !names_http(line) || !parse_target(self, skip_bytes(line, method.bytes)))
        return &bad_request_line;
    if (self->parsed.major != 1)
        return &bad_version;
    keep_text(self, method);
    keep_target(self, self->parsed.target);
    self->reading = READING_HEADERS;
    return NULL;
}

static bool extends_word(struct span text, const char *word)
{
    return text.bytes > strlen(word) && is_word(span_of(text.data, strlen(word)), word);
}

/** Has the library read a header or a trailer. http-parser would accept a folded line and blanks in a name, and would take any name
 * that begins with Transfer-Encoding for that. */
static const struct httpd_fault *parse_field(struct http1_reader *self, struct span line)
{
    struct parsed *parsed = &self->parsed;
    const char *letters = line.data;
    const size_t name_bytes = count_in_set(line, TOKEN_LETTERS);
    if (name_bytes == 0 || name_bytes == line.bytes || letters[name_bytes] != ':' ||
        extends_word(span_of(letters, name_bytes), "Transfer-Encoding"))
        return &bad_header;
    if (has_control(line))
        return &control_in_header;
    while (letters[line.bytes - 1] == ' ' || letters[line.bytes - 1] == '\t')
        line.bytes--;
    parsed->name = parsed->value = span_text("");
    const bool is_taken = parser_feed(self->parser, line);
    const struct span name = parsed->name, value = parsed->value;
    if (is_word(span_of(letters, name_bytes), "Content-Length") &&
        line.bytes - name_bytes > LENGTH_DIGITS_MAX &&
        count_in_set(skip_bytes(line, line.bytes - LENGTH_DIGITS_MAX - 1), DIGITS) > LENGTH_DIGITS_MAX)
        return &huge_length;
    if (!is_taken || !parser_feed(self->parser, span_text("\r\n")))
        return is_word(name, "Content-Length") || is_word(name, "Transfer-Encoding") ? &bad_length
                                                                                     : &bad_header;
    parsed->name = name; /* the libraries report the end of a value as an empty piece */
    parsed->value = value;
    return NULL;
}

static const struct httpd_fault *read_header(struct http1_reader *self, struct span line)
{
    const struct httpd_fault *fault = parse_field(self, line);
    if (fault != NULL)
        return fault;
    const struct span name = self->parsed.name;
    keep_text(self, name);
    const char *value = keep_text(self, self->parsed.value);
    self->hosts += is_word(name, "Host");
    self->request->expects |= is_word(name, "Expect") && strcasecmp(value, "100-continue") == 0;
    if (is_word(name, "Connection")) { /* the libraries miss a word beside a tab, and obey Proxy-Connection */
        self->asks_to_close |= strcasestr(value, "close") != NULL;
        self->asks_to_keep |= strcasestr(value, "keep-alive") != NULL;
    }
    const bool is_length = is_word(name, "Content-Length"), is_coding = is_word(name, "Transfer-Encoding");
    if (!is_length && !is_coding)
        return NULL;
    if (self->has_length || self->has_coding || value[0] == '\0' ||
        (is_length && !parse_u64(value, INT64_MAX, &self->length)))
        return &bad_length;
    self->has_length = is_length;
    self->has_coding = is_coding;
    return is_coding && strcasecmp(value, "chunked") != 0 ? &unknown_coding : NULL;
}

static void publish_head(struct http1_reader *self)
{
    struct httpd_request *request = self->request;
    request->method = (const char *)self->head.data;
    request->path = request->method + strlen(request->method) + 1;
    request->query = request->path + strlen(request->path) + 1;
    request->headers = skip_bytes(bytes_span(&self->head),
                                  (size_t)(request->query - request->method) + strlen(request->query) + 1);
}

static const struct httpd_fault *end_head(struct http1_reader *self)
{
    const struct parsed *parsed = &self->parsed;
    const bool is_old = parsed->minor == 0;
    publish_head(self);
    if (self->hosts > 1 || (self->hosts == 0 && !is_old))
        return &fault_bad_host;
    if (is_old && self->has_coding)
        return &bad_length;
    /* The library and the owner must see the same body. */
    if (!feed_line(self, span_text("")) || parsed->is_chunked != self->has_coding ||
        parsed->data_bytes != self->length)
        return &bad_length;
    self->request->expects &= !is_old;
    self->keeps_alive = !self->asks_to_close && (self->asks_to_keep || !is_old);
    self->reading = parsed->is_chunked ? READING_CHUNK_SIZE : self->length > 0 ? READING_DATA : READING_ENDED;
    self->line_bytes = 0;
    return NULL;
}

/* Extensions mean nothing here, and the libraries disagree about their form. So they see only the size. */
static const struct httpd_fault *read_chunk_size(struct http1_reader *self, struct span line)
{
    const size_t digits = count_in_set(line, HEX_DIGITS);
    const struct span rest = skip_bytes(line, digits);
    if (digits - count_in_set(line, "0") > CHUNK_DIGITS_MAX)
        return &huge_length;
    if (digits == 0 || has_control(line) || (rest.bytes > 0 && count_in_set(rest, ";") == 0) ||
        !feed_line(self, span_of(line.data, digits)))
        return &bad_chunk;
    self->reading = self->parsed.data_bytes > 0 ? READING_DATA : READING_TRAILERS;
    return NULL;
}

static const struct httpd_fault *read_trailer(struct http1_reader *self, struct span line)
{
    if (line.bytes == 0) {
        self->reading = READING_ENDED;
        return feed_line(self, line) && self->parsed.has_ended ? NULL : &bad_chunk;
    }
    const struct httpd_fault *fault = parse_field(self, line);
    const struct span name = self->parsed.name;
    if (fault == NULL && (is_word(name, "Content-Length") || is_word(name, "Transfer-Encoding")))
        return &bad_length;
    return fault;
}

/* A person at a terminal ends lines with a bare LF. A proxy never does, so a head may have those only if its first line has. */
static const struct httpd_fault *read_line(struct http1_reader *self, struct span line)
{
    const bool has_cr = line.bytes > 1 && ((const char *)line.data)[line.bytes - 2] == '\r';
    line.bytes -= 1u + has_cr;
    if (self->reading == READING_REQUEST_LINE) {
        self->allows_bare_lf = !has_cr;
        return read_request_line(self, line);
    }
    if (!has_cr && !(self->reading == READING_HEADERS && self->allows_bare_lf))
        return &bad_line_end;
    switch (self->reading) {
    case READING_HEADERS:
        return line.bytes > 0 ? read_header(self, line) : end_head(self);
    case READING_CHUNK_SIZE:
        return read_chunk_size(self, line);
    case READING_CHUNK_END: /* http-parser would skip any two bytes */
        self->reading = READING_CHUNK_SIZE;
        return line.bytes == 0 && feed_line(self, line) ? NULL : &bad_chunk;
    default:
        return read_trailer(self, line);
    }
}

/* --- input --- */

static const struct httpd_fault *take_line(struct http1_reader *self, struct span *input)
{
    const char *end = memchr(input->data, '\n', input->bytes);
    struct span line =
        span_of(input->data, end != NULL ? (size_t)(end - (const char *)input->data) + 1 : input->bytes);
    *input = skip_bytes(*input, line.bytes);
    self->line_bytes += line.bytes;
    if (self->line_bytes > self->line_bytes_max)
        return self->reading == READING_REQUEST_LINE ? &long_request_line : &fault_long_headers;
    if (end == NULL || self->line.length > 0) {
        bytes_append(&self->line, line.data, line.bytes);
        line = bytes_span(&self->line);
    }
    if (end == NULL)
        return NULL;
    const struct httpd_fault *fault = read_line(self, line);
    bytes_done(&self->line);
    return fault;
}

static const struct httpd_fault *take_data(struct http1_reader *self, struct span *input, struct span *piece)
{
    struct parsed *parsed = &self->parsed;
    *piece = span_of(input->data, input->bytes < parsed->data_bytes ? input->bytes : parsed->data_bytes);
    *input = skip_bytes(*input, piece->bytes);
    parsed->data_bytes -= piece->bytes;
    self->line_bytes = 0;
    if (parsed->data_bytes == 0)
        self->reading = parsed->is_chunked ? READING_CHUNK_END : READING_ENDED;
    return parser_feed(self->parser, *piece) ? NULL : &bad_chunk;
}

enum http1_reader_event http1_reader_next(struct http1_reader *self, struct span *input, struct span *piece)
{
    CHECK(self->request->fault == NULL, "nothing is read after a fault");
    while (self->reading != READING_ENDED && input->bytes > 0) {
        const enum reading before = self->reading;
        self->request->fault =
            before == READING_DATA ? take_data(self, input, piece) : take_line(self, input);
        if (self->request->fault != NULL)
            return READER_FAULT;
        if (before == READING_DATA)
            return READER_PIECE;
        if (before == READING_HEADERS && self->reading != READING_HEADERS)
            return READER_HEAD;
    }
    return self->reading == READING_ENDED ? READER_WHOLE : READER_NEEDS_MORE;
}
