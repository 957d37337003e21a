#include "base/httpd/parser.h"

#include <stdlib.h>

#include "base/check.h"

#ifdef AUTONOMY_HAVE_LLHTTP
#include <llhttp.h>
#define LIBRARY_PARSER   llhttp__internal_s
#define LIBRARY_SETTINGS llhttp_settings_s
#else
#include <http_parser.h>
#define LIBRARY_PARSER   http_parser
#define LIBRARY_SETTINGS http_parser_settings

/* The reader bounds a head. This limit is for the whole process, so it is set before any thread starts. */
__attribute__((constructor)) static void lift_head_limit(void)
{
    http_parser_set_max_header_size(INT32_MAX);
}
#endif

struct parser {
    struct LIBRARY_PARSER library;
};

static int on_target(struct LIBRARY_PARSER *library, const char *text, size_t length)
{
    ((struct parsed *)library->data)->target = span_of(text, length);
    return 0;
}

static int on_name(struct LIBRARY_PARSER *library, const char *text, size_t length)
{
    ((struct parsed *)library->data)->name = span_of(text, length);
    return 0;
}

static int on_value(struct LIBRARY_PARSER *library, const char *text, size_t length)
{
    ((struct parsed *)library->data)->value = span_of(text, length);
    return 0;
}

static int on_head(struct LIBRARY_PARSER *library)
{
    struct parsed *out = library->data;
    out->is_chunked = (library->flags & F_CHUNKED) != 0;
    out->data_bytes = library->content_length == UINT64_MAX ? 0 : library->content_length;
    library->upgrade = 0; /* the offer of another protocol is ignored */
    return 0;
}

static int on_chunk(struct LIBRARY_PARSER *library)
{
    ((struct parsed *)library->data)->data_bytes = library->content_length;
    return 0;
}

static int on_end(struct LIBRARY_PARSER *library)
{
    ((struct parsed *)library->data)->has_ended = true;
    return 0;
}

static const struct LIBRARY_SETTINGS settings = {.on_url = on_target,
                                                 .on_header_field = on_name,
                                                 .on_header_value = on_value,
                                                 .on_headers_complete = on_head,
                                                 .on_chunk_header = on_chunk,
                                                 .on_message_complete = on_end};

struct parser *parser_new(struct parsed *out)
{
    struct parser *self = memory_zero(1, sizeof *self);
#ifdef AUTONOMY_HAVE_LLHTTP
    llhttp_init(&self->library, HTTP_REQUEST, &settings);
    llhttp_set_lenient_version(&self->library, 1); /* the reader judges it, as it must for http-parser */
#else
    http_parser_init(&self->library, HTTP_REQUEST);
#endif
    self->library.data = out;
    return self;
}

void parser_free(struct parser *self)
{
    free(self);
}

bool parser_feed(struct parser *self, struct span text)
{
    struct parsed *out = self->library.data;
    if (text.bytes == 0) /* http-parser would take that for the end of the connection */
        return true;
#ifdef AUTONOMY_HAVE_LLHTTP
    const bool is_taken = llhttp_execute(&self->library, text.data, text.bytes) == HPE_OK;
#else
    const bool is_taken =
        http_parser_execute(&self->library, &settings, text.data, text.bytes) == text.bytes &&
        self->library.http_errno == HPE_OK;
#endif
    out->major = self->library.http_major;
    out->minor = self->library.http_minor;
    return is_taken;
}
