/* The server of base/httpd over a real socket. The owner sees the same requests, and the client the same answers, whether the bytes
 * arrive at once or split at random points, plain or encrypted.
 *
 * An input is a seed for the splits (one byte), then what the client sends. The seed 0xFF adds TLS if the input's length is a
 * multiple of 16: a handshake costs ten plain runs, so few mutations should keep it. */
#include "fuzz/httpd_play.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    if (length == 0)
        return 0;
    struct run whole = {0}, split = {.random = 1u + data[0]};
    /* Looking for the preface must not change what HTTP/1 means. */
    split.allows_http2 = memmem(data, length, "PRI * HTTP/2.0", strlen("PRI * HTTP/2.0")) == NULL;
    play(&whole, span_of(data + 1, length - 1), false);
    play(&split, span_of(data + 1, length - 1), data[0] == WITH_TLS && length % 16 == 0);
    CHECK(span_equal(bytes_span(&whole.seen), bytes_span(&split.seen)), "the owner saw other requests");
    CHECK(span_equal(bytes_span(&whole.heard), bytes_span(&split.heard)), "the client heard other answers");
    bytes_done(&whole.seen);
    bytes_done(&whole.heard);
    bytes_done(&split.seen);
    bytes_done(&split.heard);
    return 0;
}
