/* Goal: a request is read in one way or refused, whichever library parses it and however its bytes arrive.
 * Method: a table of requests, each with what the reader must make of it, cut in two at every point. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/httpd/http1_reader.h"

#define HEAD_BYTES_MAX 200u
#define GET            "GET / HTTP/1.1\r\nHost: x\r\n"
#define PUT            "PUT / HTTP/1.1\r\nHost: x\r\n"
#define CHUNKED        PUT "Transfer-Encoding: chunked\r\n\r\n"
#define FIFTY          "01234567890123456789012345678901234567890123456789"

struct row {
    const char *text;
    const char *reading; /* "METHOD PATH?QUERY [header A] BODY|what is left", or the status of the refusal */
};

static void read_in_two(const char *text, size_t cut, struct bytes *out)
{
    struct httpd_request request = {0};
    struct http1_reader reader;
    struct span input = span_of(text, cut), piece;
    enum http1_reader_event event;
    const char *end = text + strlen(text);
    http1_reader_init(&reader, &request, HEAD_BYTES_MAX);
    while ((event = http1_reader_next(&reader, &input, &piece)) != READER_WHOLE && event != READER_FAULT) {
        const char *header = httpd_header(&request, "a");
        if (event == READER_HEAD)
            bytes_printf(out, "%s %s?%s [%s] ", request.method, request.path, request.query,
                         header ? header : "-");
        else if (event == READER_PIECE)
            bytes_append(out, piece.data, piece.bytes);
        else if (input.data == end)
            break;
        else
            input = span_text(input.data);
    }
    if (event == READER_FAULT) {
        bytes_clear(out);
        bytes_printf(out, "%u", request.fault->status);
    } else {
        bytes_printf(out, "%s%s", event == READER_WHOLE ? "|" : "...", (const char *)input.data);
    }
    bytes_append(out, "", 1);
    http1_reader_done(&reader);
}

static void check_rows(const struct row *rows)
{
    char wrong[400] = "";
    for (const struct row *row = rows; row->text != NULL; row++)
        for (size_t cut = 0; cut <= strlen(row->text) && wrong[0] == '\0'; cut++) {
            struct bytes reading = {0};
            read_in_two(row->text, cut, &reading);
            if (strcmp((const char *)reading.data, row->reading) != 0)
                snprintf(wrong, sizeof wrong, "row %td, cut at %zu: %s", row - rows, cut,
                         (const char *)reading.data);
            bytes_done(&reading);
        }
    assert_string_equal(wrong, "");
}

static void what_real_clients_send_is_read(void **state)
{
    static const struct row rows[] = {
        {GET "\r\nnext", "GET /? [-] |next"},
        {"GET /a%20b?x=1?y#z HTTP/1.0\r\n\r\n", "GET /a%20b?x=1?y#z [-] |"},
        {"GET /gr\xc3\xb6\xc3\x9f"
         "e?n=J\xc3\xb6rg HTTP/1.0\r\n\r\n",
         "GET /gr\xc3\xb6\xc3\x9f"
         "e?n=J\xc3\xb6rg [-] |"},
        {"GET /?q={\"a\":[1]}|^`<> HTTP/1.0\r\n\r\n", "GET /?q={\"a\":[1]}|^`<> [-] |"},
        {"GET http://x:80/a?b HTTP/1.2\r\nHost: x\r\n\r\n", "GET http://x:80/a?b [-] |"},
        {"OPTIONS * HTTP/1.1\r\nhost:x\r\n\r\n", "OPTIONS *? [-] |"},
        {"BREW / HTTP/1.0\r\n\r\n", "BREW /? [-] |"},
        {"GET / HTTP/1.0\nA: typed\n\nnext", "GET /? [typed] |next"},
        {GET "A: \t one  two \t\r\nA: second\r\n\r\n", "GET /? [one  two] |"},
        {GET "B:\r\nA:  \r\nC: c\r\n\r\n", "GET /? [] |"},
        {GET "B:\r\nA: J\xf6rg\r\n\r\n", "GET /? [J\xf6rg] |"},
        {PUT "Content-Length: 0\r\n\r\nnext", "PUT /? [-] |next"},
        {PUT "content-length: 003 \r\n\r\na\r\nnext", "PUT /? [-] a\r\n|next"},
        {PUT "Content-Length: 3\r\n\r\nab", "PUT /? [-] ab..."},
        {PUT "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\nabnext",
         "PUT /? [-] ab|next"},
        {GET "Connection: upgrade\r\nUpgrade: websocket\r\n\r\nnext", "GET /? [-] |next"},
        {CHUNKED "2\r\nab\r\nA;x=\"y z\"\r\n0123\r\n6789\r\n000\r\n\r\nnext",
         "PUT /? [-] ab0123\r\n6789|next"},
        {PUT "Transfer-Encoding: Chunked \r\nConnection: close\r\n\r\n0\r\nA: trailer\r\n\r\n",
         "PUT /? [-] |"},
        {0},
    };
    (void)state;
    check_rows(rows);
}

static void ambiguous_framing_is_refused(void **state)
{
    static const struct row rows[] = {
        {PUT "Content-Length: 1\r\nContent-Length: 1\r\n\r\na", "400"},
        {PUT "Content-Length: 1, 1\r\n\r\na", "400"},
        {PUT "Content-Length: 1 1\r\n\r\na", "400"},
        {PUT "Content-Length: +1\r\n\r\na", "400"},
        {PUT "Content-Length:\r\n\r\n", "400"},
        {PUT "Content-Length : 1\r\n\r\na", "400"},
        {PUT "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
        {PUT "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n0\r\n\r\n", "400"},
        {PUT "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
        {PUT "Transfer-Encodings: chunked\r\n\r\n0\r\n\r\n", "400"},
        {PUT "Transfer-Encoding: identity\r\n\r\n", "501"},
        {PUT "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", "501"},
        {PUT "Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n", "400"},
        {"PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
        {GET "A: one\r\n two\r\n\r\n", "400"},
        {GET "A: one\nContent-Length: 1\r\n\r\na", "400"},
        {GET "A: one\rContent-Length: 1\r\n\r\na", "400"},
        {GET "\n", "400"},
        {GET "Host: y\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\n\r\n", "400"},
        {CHUNKED "1\r\nabc0\r\n\r\n", "400"},
        {CHUNKED "1\r\na\n0\r\n\r\n", "400"},
        {CHUNKED "1;x\na\r\n0\r\n\r\n", "400"},
        {CHUNKED "1 1\r\na\r\n0\r\n\r\n", "400"},
        {CHUNKED "0x1\r\na\r\n0\r\n\r\n", "400"},
        {CHUNKED "\r\n", "400"},
        {CHUNKED "0\r\nContent-Length: 1\r\n\r\n", "400"},
        {CHUNKED "0\r\nGET / HTTP/1.1\r\n\r\n", "400"},
        {0},
    };
    (void)state;
    check_rows(rows);
}

static void nonsense_and_excess_are_refused(void **state)
{
    static const struct row rows[] = {
        {"GET /\r\n\r\n", "400"},
        {"GET /a b HTTP/1.0\r\n\r\n", "400"},
        {"GET /\x01 HTTP/1.0\r\n\r\n", "400"},
        {" / HTTP/1.0\r\n\r\n", "400"},
        {"GET / HUHU/1.0\r\n\r\n", "400"},
        {"GET / RTSP/1.0\r\n\r\n", "400"},
        {"GET / HTTP/0.9\r\n\r\n", "505"},
        {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "505"},
        {GET ": nameless\r\n\r\n", "400"},
        {GET "no colon\r\n\r\n", "400"},
        {GET "A: \x7f\r\n\r\n", "400"},
        {PUT "Content-Length: 18446744073709551617\r\n\r\na", "413"},
        {CHUNKED "10000000000000001\r\na\r\n", "413"},
        {"GET /" FIFTY FIFTY FIFTY FIFTY, "414"},
        {GET "A: " FIFTY FIFTY FIFTY "012345678901234567\r\n\r\n",
         "GET /? [" FIFTY FIFTY FIFTY "012345678901234567] |"},
        {GET "A: " FIFTY FIFTY FIFTY "0123456789012345678\r\n\r\n", "431"},
        {CHUNKED "0\r\nA: " FIFTY FIFTY "\r\nB: " FIFTY FIFTY "\r\n\r\n", "431"},
        {0},
    };
    (void)state;
    check_rows(rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_real_clients_send_is_read),
        cmocka_unit_test(ambiguous_framing_is_refused),
        cmocka_unit_test(nonsense_and_excess_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
