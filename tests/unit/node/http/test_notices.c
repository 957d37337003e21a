/* OFREP's stream: a client is behind from a change until it has asked again, naming the notice. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/http/stream.h"
#include "tests/support/http_fixture.h"

#define PATIENCE_MS 30000
#define ETAG_BYTES  80u

/* HTTP/1.0: without chunks. With a timeout on the socket, the end of an earlier server's io_uring could interrupt fgets(). */
static FILE *open_stream(struct http_fixture *self)
{
    const int fd = http_connect(self->port);
    assert_true(http_send_text(fd, "GET " OFREP_EVENTS " HTTP/1.0\r\n\r\n"));
    FILE *stream = fdopen(fd, "r");
    assert_non_null(stream);
    return stream;
}

/* @param other_than  reminders of this one are passed over */
static void read_notice(FILE *stream, const char *other_than, char etag[ETAG_BYTES])
{
    char line[512];
    do
        assert_non_null(fgets(line, sizeof line, stream));
    while (sscanf(line, "data: {\"type\":\"refetchEvaluation\",\"etag\":\"%79[^\"]", etag) != 1 ||
           strcmp(etag, other_than) == 0);
}

static struct http_answer refetch(struct http_fixture *self, const char *etag, const char *body)
{
    char path[160];
    snprintf(path, sizeof path, "/ofrep/v1/evaluate/flags?flagConfigEtag=%s", etag);
    return fixture_send(self, "POST", path, body);
}

/* Also waits until the server has ended the request. */
static void assert_refetch(struct http_fixture *self, const char *etag, const char *body, int status)
{
    struct http_answer answer = refetch(self, etag, body);
    assert_status(&answer, status);
    http_answer_done(&answer);
    for (int i = 0;
         i < PATIENCE_MS && http_server_busy(self->server) > stream_hub_count(server_streams(self->server));
         i++)
        nap_ms(1);
}

static uint32_t count_behind(struct http_fixture *self)
{
    return stream_hub_reach(server_streams(self->server)).behind;
}

static void change_flag(struct http_fixture *self)
{
    fixture_check(self, "PUT", "/v1/flags/PROMPT_MODE", "{\"value\":\"full\",\"reason\":\"r\"}", 200, END);
}

/* Goal: only a request that succeeds, and names the client's own latest notice, counts. Method: two clients. */
static void client_is_behind_until_it_has_asked(void **state)
{
    struct http_fixture *self = *state;
    char first[ETAG_BYTES], second[ETAG_BYTES], other[ETAG_BYTES];
    FILE *one = open_stream(self), *two = open_stream(self);
    read_notice(one, "", first);
    read_notice(two, "", other);
    assert_int_equal(count_behind(self), 2);
    assert_refetch(self, first, "{", 400);
    assert_refetch(self, "7", "{}", 200); /* as a node of an earlier release writes it */
    assert_refetch(self, "a-b-", "{}", 200);
    assert_int_equal(count_behind(self), 2);
    assert_refetch(self, first, "{}", 200);
    assert_refetch(self, first, "{}", 200);
    assert_int_equal(count_behind(self), 1);
    change_flag(self);
    assert_int_equal(count_behind(self), 2);
    read_notice(one, first, second);
    assert_refetch(self, first, "{}", 200);
    assert_int_equal(count_behind(self), 2);
    assert_refetch(self, second, "{}", 200);
    assert_int_equal(count_behind(self), 1);
    assert_int_equal(fclose(one), 0);
    assert_int_equal(fclose(two), 0);
}

/* Goal: a client whose request has failed is told again, without another change. */
static void notice_is_repeated(void **state)
{
    char first[ETAG_BYTES], second[ETAG_BYTES];
    FILE *stream = open_stream(*state);
    read_notice(stream, "", first);
    read_notice(stream, "", second);
    assert_string_equal(first, second);
    assert_int_equal(fclose(stream), 0);
}

/* Goal: a node doesn't answer another node's notice with an older state. Method: a notice of the next record. */
static void node_that_lacks_the_change_refuses(void **state)
{
    struct http_fixture *self = *state;
    struct error error = {0};
    char etag[ETAG_BYTES];
    uint64_t last = 0;
    assert_int_equal(stream_hub_newest(server_streams(self->server), &last, &error), ERROR_OK);
    snprintf(etag, sizeof etag, "%llu-17-1", (unsigned long long)last + 1);
    assert_refetch(self, etag, "{}", 500);
    change_flag(self);
    assert_refetch(self, etag, "{}", 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(client_is_behind_until_it_has_asked, http_set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(notice_is_repeated, http_set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(node_that_lacks_the_change_refuses, http_set_up, http_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
