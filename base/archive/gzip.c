#include "base/archive/gzip.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <zlib.h>

#include "base/check.h"
#include "base/disk/file.h"

#define BLOCK_BYTES   (128u * 1024u)
#define WITH_HEADER   16 /* added to the window's bits: gzip's format, not zlib's */
#define MEMORY_LEVEL  8  /* zlib's default */
#define SYSTEM_UNIX   3
#define HEADER_BYTES  10u
#define TRAILER_BYTES 8u

/* --- writing --- */

/* Compresses the stream's input, and writes what comes of it. */
static bool deflate_block(z_stream *stream, bool last, uint8_t *room, int to)
{
    do {
        stream->next_out = room;
        stream->avail_out = BLOCK_BYTES;
        const int result = deflate(stream, last ? Z_FINISH : Z_NO_FLUSH);
        CHECK(result != Z_STREAM_ERROR, "zlib takes its own stream");
        if (!file_write(to, room, BLOCK_BYTES - stream->avail_out))
            return false;
    } while (stream->avail_out == 0);
    return true;
}

static bool deflate_file(z_stream *stream, int from, int to, uint8_t *blocks, const _Atomic bool *stop)
{
    for (off_t at = 0; !atomic_load(stop);) {
        const ssize_t length = file_read_at(from, blocks, BLOCK_BYTES, at);
        if (length < 0)
            return false;
        at += length;
        stream->next_in = blocks;
        stream->avail_in = (uInt)length;
        if (!deflate_block(stream, length == 0, blocks + BLOCK_BYTES, to))
            return false;
        if (length == 0)
            return true;
    }
    errno = ECANCELED;
    return false;
}

bool gzip_write(int from, int to, const char *comment, const _Atomic bool *stop)
{
    char text[GZIP_COMMENT_BYTES];
    z_stream stream = {0};
    gz_header header = {.comment = (Bytef *)text, .os = SYSTEM_UNIX};
    CHECK(strlen(comment) < sizeof text, "a comment of %zu bytes", strlen(comment));
    memcpy(text, comment, strlen(comment) + 1);
    if (deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, MAX_WBITS + WITH_HEADER, MEMORY_LEVEL,
                     Z_DEFAULT_STRATEGY) != Z_OK) {
        errno = ENOMEM;
        return false;
    }
    CHECK(deflateSetHeader(&stream, &header) == Z_OK, "a new stream takes a header");
    uint8_t *blocks = memory_new(2ul * BLOCK_BYTES);
    const bool written = deflate_file(&stream, from, to, blocks, stop);
    const int number = errno;
    free(blocks);
    (void)deflateEnd(&stream);
    errno = number;
    return written;
}

/* --- reading --- */

bool gzip_describe(int file, char comment[GZIP_COMMENT_BYTES], uint32_t *plain_bytes)
{
    static const uint8_t only_a_comment[] = {0x1f, 0x8b, Z_DEFLATED, 0x10};
    uint8_t head[HEADER_BYTES + GZIP_COMMENT_BYTES] = {0}, end[4];
    struct stat about;
    if (fstat(file, &about) != 0 || about.st_size < (off_t)(HEADER_BYTES + TRAILER_BYTES) ||
        file_read_at(file, head, sizeof head - 1, 0) < 0 ||
        memcmp(head, only_a_comment, sizeof only_a_comment) != 0 ||
        file_read_at(file, end, sizeof end, about.st_size - (off_t)sizeof end) != (ssize_t)sizeof end)
        return false;
    memcpy(comment, head + HEADER_BYTES, GZIP_COMMENT_BYTES);
    *plain_bytes = end[0] | (uint32_t)end[1] << 8 | (uint32_t)end[2] << 16 | (uint32_t)end[3] << 24;
    return true;
}

static ssize_t stream_read(void *cookie, char *out, size_t bytes)
{
    int why = Z_OK;
    const int length = gzread(cookie, out, bytes < INT_MAX ? (unsigned)bytes : INT_MAX);
    if (length > 0)
        return length;
    (void)gzerror(cookie, &why); /* a file that was cut short reads as 0 bytes, too */
    if (why == Z_OK)
        return 0;
    errno = why == Z_ERRNO ? EIO : why == Z_MEM_ERROR ? ENOMEM : EBADMSG;
    return -1;
}

static int stream_close(void *cookie)
{
    (void)gzclose(cookie); /* it repeats what a read has told */
    return 0;
}

FILE *gzip_open(const char *path)
{
    gzFile file = gzopen(path, "rbe");
    if (!file)
        return NULL;
    (void)gzbuffer(file, BLOCK_BYTES);
    FILE *stream =
        fopencookie(file, "r", (cookie_io_functions_t){.read = stream_read, .close = stream_close});
    if (!stream) {
        (void)gzclose(file);
        errno = ENOMEM;
    }
    return stream;
}
