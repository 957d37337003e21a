#include "node/api/console.h"

#include <string.h>

#include "base/evaluation/ofrep.h"
#include "node/api/routes.h"
#include "node/http/problem.h"
#include "node/http/request.h"
#include "node/http/router.h"

/* Fuzzed by: route */

/* The page runs its own scripts only, talks to this node only, and can't turn text into markup. */
#define POLICY                                                                                               \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "          \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "      \
    "trusted-types 'none'"

static const struct {
    const char *suffix, *content_type;
} kinds[] = {
    {".html", "text/html; charset=utf-8"}, {".js", "text/javascript; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},   {".svg", "image/svg+xml"},
    {".md", "text/plain; charset=utf-8"},  {NULL, NULL},
};

/** The media types of its files; NULL past the last. */
static const char *console_content_type(uint32_t position)
{
    return position < sizeof(kinds) / sizeof(kinds[0]) ? kinds[position].content_type : NULL;
}

static const char *content_type_of(const char *name)
{
    size_t i = 0;
    while (kinds[i].suffix != NULL && strcmp(strrchr(name, '.'), kinds[i].suffix) != 0)
        i++;
    return kinds[i].content_type;
}

static void serve(struct request *request, const char *name)
{
    const struct console_file *file = console_files;
    while (file->name != NULL && strcmp(file->name, name) != 0)
        file++;
    if (file->name == NULL) {
        problem_answer(request, 404, "not_found", "the console has no such file; it is at /console/");
        return;
    }
    answer_header(request, "ETag", file->etag);
    answer_header(request, "Cache-Control", "no-cache");
    answer_header(request, "Content-Security-Policy", POLICY);
    answer_header(request, "Referrer-Policy", "no-referrer");
    const bool known = ofrep_knows(request_header(request, "If-None-Match"), file->etag);
    answer_static(request, known ? 304 : 200, content_type_of(name), span_of(file->data, file->bytes));
}

static void console_page(struct request *request)
{
    serve(request, "index.html");
}

static void console_part(struct request *request)
{
    serve(request, request_parameter(request, "file"));
}

/** Leads to the page: only behind the slash do its relative addresses fit. */
static void console_way(struct request *request)
{
    answer_header(request, "Refresh", "0; url=console/");
    answer_static(request, 200, kinds[0].content_type,
                  span_text("<!doctype html><title>autonomy</title><a href=\"console/\">The console</a>\n"));
}

const struct route console_routes[] = {
    LOCAL("/console/", console_page, .open = true, .id = "get_console", .about = "The console, for browsers.",
          .content = "text/html; charset=utf-8"),
    LOCAL("/console/{file}", console_part, .open = true, .id = "get_console_file",
          .about = "A file of the console. With If-None-Match it answers 304 when that is unchanged.",
          .content = "text/html; charset=utf-8", .contents = console_content_type),
    LOCAL("/console", console_way, .open = true, .id = "find_console",
          .about = "Sends browsers on to /console/.", .content = "text/html; charset=utf-8"),
    {0},
};
