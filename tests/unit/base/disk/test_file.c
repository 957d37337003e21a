#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"

#define TEXT "all that was written is there"

/* --- calls that do little --- */

static bool is_full; /* no write takes anything */
static unsigned calls;

/** Every other call is interrupted; the others do at most 3 bytes. */
static bool is_interrupted(size_t *length)
{
    *length = *length < 3 ? *length : 3;
    errno = EINTR;
    return calls++ % 2 == 0;
}

ssize_t write(int fd, const void *buf, size_t n)
{
    return is_full ? 0 : is_interrupted(&n) ? -1 : syscall(SYS_write, fd, buf, n);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return is_full ? 0 : is_interrupted(&n) ? -1 : syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t read(int fd, void *buf, size_t nbytes)
{
    return is_interrupted(&nbytes) ? -1 : syscall(SYS_read, fd, buf, nbytes);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    return is_interrupted(&nbytes) ? -1 : syscall(SYS_pread64, fd, buf, nbytes, offset);
}

/* --- fixture --- */

struct fixture {
    char folder[64], path[96];
    int file;
    struct bytes content;
    struct error error;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){.folder = "/tmp/test_file.XXXXXX"};
    if (!mkdtemp(fixture.folder))
        return -1;
    snprintf(fixture.path, sizeof fixture.path, "%.64s/file", fixture.folder);
    fixture.file = open(fixture.path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    bytes_init(&fixture.content, 0);
    is_full = false;
    *state = &fixture;
    return fixture.file < 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    close(f->file);
    bytes_done(&f->content);
    return (int)disk_remove(f->folder, &f->error);
}

static void assert_holds(struct fixture *f, const char *expected)
{
    bytes_clear(&f->content);
    assert_int_equal(file_read(f->path, &f->content, &f->error), ERROR_OK);
    assert_true(span_equal(bytes_span(&f->content), span_text(expected)));
}

/* --- tests --- */

/* Goal: neither signals nor short writes lose a byte.
 * Method: calls that are interrupted or do 3 bytes; in place, at the end, and back. */
static void everything_is_written_and_read(void **state)
{
    struct fixture *f = *state;
    char part[64];
    assert_true(file_write(f->file, TEXT, strlen(TEXT)));
    assert_holds(f, TEXT);
    assert_true(file_write_at(f->file, "is read", 7, 9));
    assert_true(file_write(f->file, "!", 1));
    assert_holds(f, "all that is readtten is there!");
    assert_int_equal(file_read_at(f->file, part, 7, 9), 7);
    assert_memory_equal(part, "is read", 7);
    assert_int_equal(file_read_at(f->file, part, sizeof part, 25), 5);
    assert_int_equal(file_read_at(f->file, part, sizeof part, 1000), 0);
}

/* Goal: a disk that takes nothing ends the attempt, and says why. */
static void nothing_written_is_a_full_disk(void **state)
{
    struct fixture *f = *state;
    is_full = true;
    assert_false(file_write(f->file, TEXT, 1));
    assert_int_equal(errno, ENOSPC);
    assert_false(file_write_at(f->file, TEXT, 1, 0));
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(file_make(f->path, span_text("new"), 0600, true, &f->error), ERROR_NO_SPACE);
    is_full = false;
    assert_holds(f, "");
}

/* Goal: a file is read whole or not at all, and what was in the buffer stays.
 * Method: the bound itself, one byte less, a missing file and a folder; more than one part. */
static void a_file_over_the_bound_is_refused(void **state)
{
    struct fixture *f = *state;
    char *long_text = calloc(1, 40000);
    assert_true(file_write(f->file, TEXT, strlen(TEXT)));
    bytes_append(&f->content, "-", 1);
    assert_int_equal(file_read_up_to(f->path, strlen(TEXT) - 1, &f->content, &f->error), ERROR_TOO_BIG);
    assert_int_equal(file_read(f->folder, &f->content, &f->error), ERROR_IO);
    assert_int_equal(file_read("/nowhere/file", &f->content, &f->error), ERROR_NOT_FOUND);
    assert_int_equal(f->content.length, 1);
    assert_int_equal(file_read_up_to(f->path, strlen(TEXT), &f->content, &f->error), ERROR_OK);
    assert_true(span_equal(bytes_span(&f->content), span_text("-" TEXT)));
    assert_true(file_write_at(f->file, long_text, 40000, 0));
    free(long_text);
    bytes_clear(&f->content);
    assert_int_equal(file_read(f->path, &f->content, &f->error), ERROR_OK);
    assert_int_equal(f->content.length, 40000);
}

/* Goal: a digest covers what it says: the whole file, or all from an offset on.
 * Method: against hash_once(); a folder can't be read. */
static void a_digest_is_that_of_the_content(void **state)
{
    struct fixture *f = *state;
    uint8_t expected[DIGEST_BYTES], digest[DIGEST_BYTES];
    char expected_text[2 * DIGEST_BYTES + 1], text[2 * DIGEST_BYTES + 1];
    uint64_t bytes;
    assert_true(file_write(f->file, TEXT, strlen(TEXT)));
    hash_once(TEXT, strlen(TEXT), expected);
    hex_encode(expected, sizeof expected, expected_text);
    assert_int_equal(file_digest(f->path, text, &bytes, &f->error), ERROR_OK);
    assert_string_equal(text, expected_text);
    assert_int_equal(bytes, strlen(TEXT));
    hash_once(TEXT + 4, strlen(TEXT) - 4, expected);
    assert_true(file_hash(f->file, 4, digest, &bytes));
    assert_memory_equal(digest, expected, sizeof digest);
    assert_int_equal(bytes, strlen(TEXT) - 4);
    assert_int_equal(file_digest(f->folder, text, NULL, &f->error), ERROR_IO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(everything_is_written_and_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_written_is_a_full_disk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_over_the_bound_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_digest_is_that_of_the_content, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
