/* HTTP/2 in the server of base/httpd. Whatever frames arrive, each request holds a place, has the body that it states, and ends once,
 * before its connection does.
 *
 * An input is a seed for the splits (one byte; 0: none), then what the client sends after its preface and its settings. */
#include "fuzz/httpd_play.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    if (length == 0)
        return 0;
    struct run run = {.random = data[0], .allows_http2 = true, .has_budget = true};
    struct bytes text = {0};
    bytes_append(&text, preface, sizeof preface - 1);
    bytes_append(&text, data + 1, length - 1);
    play(&run, bytes_span(&text), data[0] == WITH_TLS && length % 16 == 0);
    CHECK(run.heard.length > 0 && run.heard.data[0] == 0, "the server didn't answer with a frame");
    bytes_done(&text);
    bytes_done(&run.seen);
    bytes_done(&run.heard);
    return 0;
}
