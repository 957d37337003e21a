/* Real connections: taken, half closed, read slowly, and there when the server
 * stops. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/http/server_internal.h"
#include "tests/support/http_fixture.h"

#define PATIENCE_MS 30000

static int set_up(void **state)
{
    struct http_options options = {.threads = 1, .write_timeout_ms = 20000};
    *state = http_fixture_new(&options);
    return *state == NULL;
}

/* Connects and asks until the port is closed. */
static void *knock(void *context)
{
    const struct http_fixture *self = context;
    static const char ask[] = "GET /v1/health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(self->port)};
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (bool open = true; open;) {
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        open = connect(fd, (struct sockaddr *)&at, sizeof(at)) == 0;
        char answer[256];
        if (open && http_send(fd, ask, sizeof(ask) - 1))
            (void)!read(fd, answer, sizeof(answer));
        close(fd);
    }
    return NULL;
}

/* Goal: a server stops in peace while all its connections are taken.
 * Method: more clients than connections, so that its threads meet the bound all the time. Many rounds, since
 * what can go wrong is a race. */
static void stop_at_the_bound_of_connections(void **state)
{
    struct http_options options = {.threads = 2, .connections_max = 4, .write_timeout_ms = 20000};
    pthread_t clients[8];

    (void)state;
    for (int round = 0; round < 15; round++) {
        struct http_fixture *self = http_fixture_new(&options);
        for (size_t i = 0; i < sizeof(clients) / sizeof(*clients); i++)
            assert_int_equal(pthread_create(&clients[i], NULL, knock, self), 0);
        nap_ms(3 + round % 7);
        http_server_quiesce(self->server);
        for (size_t i = 0; i < sizeof(clients) / sizeof(*clients); i++)
            pthread_join(clients[i], NULL);
        http_fixture_free(self);
    }
}

static void wait_for_queued(struct http_fixture *self)
{
    struct service_fake_seen seen = {0};
    for (int i = 0; i < PATIENCE_MS / 10 && seen.queued == 0; i++) {
        nap_ms(10);
        service_fake_seen(self->service, &seen);
    }
    assert_int_equal(seen.queued, 1);
}

/* Goal: who shuts down its side behind a request, as `nc -N` and socat do, hears the answer all the same.
 * Method: a change and a read; the service answers when the end has long come. An idle connection shares the thread. */
static void half_closed_client_is_answered(void **state)
{
    static const char *const requests[] = {
        "PUT /v1/flags/PROMPT_MODE HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
        "Content-Length: 31\r\n\r\n{\"value\":\"full\",\"reason\":\"why\"}",
        "GET /v1/flags/PROMPT_MODE HTTP/1.1\r\nHost: x\r\n\r\n",
    };
    struct http_fixture *self = *state;
    int idle = http_connect(self->port);
    assert_true(http_send_text(idle, "GET /v1/health HTTP/1.1\r\nHost: x\r\n\r\n"));
    struct http_answer health = http_receive(idle);
    assert_status(&health, 200);
    http_answer_done(&health);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        service_fake_hold(self->service, true);
        int fd = http_connect(self->port);
        assert_true(http_send_text(fd, requests[i]));
        assert_int_equal(shutdown(fd, SHUT_WR), 0);
        wait_for_queued(self);
        nap_ms(50);
        service_fake_hold(self->service, false);
        struct http_answer answer = http_receive(fd);
        assert_status(&answer, 200);
        assert_string_equal(json_text_at(answer.json, "value"), "full");
        http_answer_done(&answer);
        assert_true(http_closed(fd, PATIENCE_MS));
        close(fd);
    }
    close(idle);
}

static void read_until(int fd, const char *words)
{
    char text[16384] = "";
    size_t length = 0;
    while (strstr(text, words) == NULL) {
        struct pollfd polled = {.fd = fd, .events = POLLIN};
        assert_int_equal(poll(&polled, 1, PATIENCE_MS), 1);
        ssize_t got = recv(fd, text + length, sizeof(text) - 1 - length, 0);
        assert_true(got > 0);
        length += (size_t)got;
        text[length] = '\0';
    }
}

/* Goal: the same for a stream of events, which waits again and again.
 * Method: a change after the stream has fallen silent. */
static void half_closed_stream_goes_on(void **state)
{
    struct http_fixture *self = *state;
    int fd = http_connect(self->port);
    assert_true(http_send_text(fd, "GET /v1/events HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    read_until(fd, "retry:");
    nap_ms(50);
    struct http_answer answer =
        fixture_send(self, "PUT", "/v1/flags/PROMPT_MODE", "{\"value\":\"full\",\"reason\":\"why\"}");
    assert_status(&answer, 200);
    http_answer_done(&answer);
    read_until(fd, "PROMPT_MODE");
    close(fd);
}

static void define_large_flags(struct http_fixture *self, int count)
{
    char value[16001], path[64], *body = memory_new(40000);
    memset(value, 'v', 16000);
    value[16000] = '\0';
    snprintf(body, 40000, "{\"type\":\"string\",\"default\":\"%s\",\"safe\":\"%s\"}", value, value);
    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof(path), "/v1/flags/LARGE_%d/definition", i);
        struct http_answer answer = fixture_send(self, "PUT", path, body);
        assert_status(&answer, 201);
        http_answer_done(&answer);
    }
    free(body);
}

/* Asks for all flags with a small window. */
static int ask_for_flags(struct http_fixture *self)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(self->port)};
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int bytes = 32 * 1024, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof(bytes)), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    assert_true(
        http_send_text(fd, "GET /v1/flags?limit=1000 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"));
    return fd;
}

/* Goal: who takes a large answer slowly and steadily gets all of it; who takes nothing of it is cut.
 * Method: answers of 8 MB, and a server that waits for two seconds: one client takes a little all the time,
 * for longer than that, and then the rest; the other one begins once it has been cut. */
static void steady_readers_are_not_cut(void **state)
{
    struct http_options options = {.threads = 1, .idle_timeout_s = 2, .write_timeout_ms = 20000};
    struct http_fixture *self = http_fixture_new(&options);
    static char block[1024 * 1024];
    size_t taken = 0;
    ssize_t got;
    (void)state;
    define_large_flags(self, 250);
    int steady = ask_for_flags(self), silent = ask_for_flags(self);
    for (int i = 0; i < 50; i++) {
        nap_ms(100);
        got = recv(steady, block, 32 * 1024, 0);
        assert_true(got > 0);
        taken += (size_t)got;
    }
    while ((got = recv(steady, block, sizeof(block), 0)) > 0)
        taken += (size_t)got;
    assert_int_equal(got, 0);
    assert_true(taken > 250 * 32000);
    for (int waited_ms = 0; server_cut_total(self->server) == 0; waited_ms += 10) {
        assert_true(waited_ms < 3 * PATIENCE_MS); /* its answer may still be in the making */
        nap_ms(10);
    }
    size_t rest = 0;
    while ((got = recv(silent, block, sizeof(block), 0)) > 0)
        rest += (size_t)got;
    assert_true(rest < taken);
    close(steady);
    close(silent);
    http_fixture_free(self);
}

/* Goal: a connection between two requests ends after a while, and nobody calls its client slow.
 * Method: one request, and a server that keeps connections for a second. */
static void rest_between_requests_is_no_slowness(void **state)
{
    struct http_options options = {.threads = 1, .idle_timeout_s = 1, .write_timeout_ms = 20000};
    struct http_fixture *self = http_fixture_new(&options);
    (void)state;
    int fd = http_connect(self->port);
    assert_true(http_send_text(fd, "GET /v1/health HTTP/1.1\r\nHost: x\r\n\r\n"));
    struct http_answer answer = http_receive(fd);
    assert_status(&answer, 200);
    http_answer_done(&answer);
    assert_true(http_closed(fd, PATIENCE_MS));
    assert_int_equal(server_cut_total(self->server), 0);
    close(fd);
    http_fixture_free(self);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stop_at_the_bound_of_connections),
        cmocka_unit_test_setup_teardown(half_closed_client_is_answered, set_up, http_tear_down),
        cmocka_unit_test_setup_teardown(half_closed_stream_goes_on, set_up, http_tear_down),
        cmocka_unit_test(steady_readers_are_not_cut),
        cmocka_unit_test(rest_between_requests_is_no_slowness),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
