/* Goal: what clients of the agent's servers meet: routes, refusals, bounds, and the rights of a socket.
 * Method: a server on a Unix socket, and requests as text. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/serve/serve.h"

#define BODY_BYTES_MAX  100
#define CONNECTIONS_MAX 2

struct fixture {
    char folder[64], socket[80], answer[4096];
    struct serve *server;
    atomic_uint begun, ended, uploaded; /* on threads of the server */
};

/* --- routes --- */

static enum error_code greet(struct serve_request *request)
{
    if (!serve_text(request, "name")[0])
        return error_set(&request->error, ERROR_CONFLICT, "nobody to greet");
    request->json = json_pack("{s:s}", "hello", serve_text(request, "name"));
    return ERROR_OK;
}

static enum error_code echo(struct serve_request *request)
{
    bytes_printf(&request->text, "%s=%.*s", request->rest, (int)request->body.length,
                 (const char *)request->body.data);
    snprintf(request->tag, sizeof request->tag, "\"1\"");
    if (strcmp(serve_header(request, "If-None-Match"), request->tag) == 0)
        request->status = 304;
    return ERROR_OK;
}

static bool begin_upload(struct serve_request *request)
{
    struct fixture *self = request->context;
    self->begun++;
    if (strcmp(serve_header(request, "X-Fate"), "late") == 0)
        (void)error_set(&request->error, ERROR_NO_SPACE, "the disk is full");
    return strcmp(serve_header(request, "X-Fate"), "now") != 0;
}

static bool add_upload(struct serve_request *request, struct span data)
{
    ((struct fixture *)request->context)->uploaded += (unsigned)data.bytes;
    return strcmp(serve_header(request, "X-Fate"), "cut") != 0;
}

static enum error_code end_of_upload(struct serve_request *request)
{
    bytes_append_text(&request->text, "taken");
    return ERROR_OK;
}

static void forget_upload(struct serve_request *request)
{
    ((struct fixture *)request->context)->ended++;
}

static const struct serve_route routes[] = {
    {"GET", "/greeting", greet, .status = 200},
    {"POST", "/greeting", greet, .status = 202},
    {NULL, "/echo/", echo, .status = 200, .raw = true},
    {"PUT", "/upload", end_of_upload, .status = 201, .begin = begin_upload, .add = add_upload,
     .end = forget_upload},
    {0},
};

/* --- clients --- */

static int connect_client(const struct fixture *self)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct timeval patience = {.tv_sec = 20};
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    memcpy(address.sun_path, self->socket, strlen(self->socket) + 1);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

static void read_answer(struct fixture *self, int fd)
{
    size_t length = 0;
    ssize_t more;
    while ((more = TEMP_FAILURE_RETRY(recv(fd, self->answer + length, sizeof self->answer - 1 - length, 0))) >
           0)
        length += (size_t)more;
    self->answer[length] = '\0';
    close(fd);
}

/** @return the answer; "": the connection was cut */
static const char *ask(struct fixture *self, const char *line, const char *headers, size_t body_bytes,
                       const char *body)
{
    char head[512];
    const int fd = connect_client(self);
    const int length = snprintf(
        head, sizeof head, "%s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n%sContent-Length: %zu\r\n\r\n",
        line, headers, body_bytes);
    assert_int_equal(send(fd, head, (size_t)length, MSG_NOSIGNAL), length);
    if (body)
        (void)!send(fd, body, strlen(body), MSG_NOSIGNAL);
    read_answer(self, fd);
    return self->answer;
}

static bool has(const char *answer, const char *status, const char *text)
{
    return strncmp(answer + strlen("HTTP/1.1 "), status, strlen(status)) == 0 && strstr(answer, text) != NULL;
}

/* --- fixture --- */

static int set_up(void **state)
{
    struct fixture *self = calloc(1, sizeof *self);
    struct error error = {0};
    snprintf(self->folder, sizeof self->folder, "/tmp/serve-XXXXXX");
    assert_non_null(mkdtemp(self->folder));
    snprintf(self->socket, sizeof self->socket, "%s/socket", self->folder);
    const struct serve_options options = {.setting = "run_dir",
                                          .socket = self->socket,
                                          .group = "no such group",
                                          .tables = {{routes, self}},
                                          .connections_max = CONNECTIONS_MAX,
                                          .silence_s = 1,
                                          .body_bytes_max = BODY_BYTES_MAX,
                                          .waits = true};
    assert_int_equal(serve_open(&options, &self->server, &error), ERROR_OK);
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *self = *state;
    serve_close(self->server);
    assert_int_equal(self->begun, self->ended);
    assert_int_equal(rmdir(self->folder), 0); /* the socket is gone, too */
    free(self);
    return 0;
}

/* Goal: arguments come from the URL or the body, and the answer has its status and type. */
static void routes_answer_in_json(void **state)
{
    struct fixture *self = *state;
    assert_true(has(ask(self, "GET /greeting?name=ann", "", 0, NULL), "200", "{\n  \"hello\": \"ann\"\n}\n"));
    assert_non_null(strstr(self->answer, "Content-Type: application/json\r\n"));
    assert_true(has(ask(self, "POST /greeting", "", 14, "{\"name\":\"bob\"}"), "202", "bob"));
    assert_true(has(ask(self, "DELETE /echo/a/b", "", 2, "xy"), "200", "a/b=xy"));
    assert_non_null(strstr(self->answer, "ETag: \"1\"\r\n"));
}

/* Goal: each refusal is a problem with its code, whether a route, the JSON or the path is at fault. */
static void refusals_are_problems(void **state)
{
    struct fixture *self = *state;
    assert_true(has(ask(self, "GET /greeting", "", 0, NULL), "409", "\"detail\": \"nobody to greet\""));
    assert_non_null(strstr(self->answer, "Content-Type: application/problem+json\r\n"));
    assert_non_null(strstr(self->answer, "\"type\": \"urn:autonomy:problem:conflict\""));
    assert_non_null(strstr(self->answer, "\"code\": \"conflict\""));
    assert_true(has(ask(self, "POST /greeting", "", 1, "{"), "400", "\"title\": \"Invalid\""));
    assert_true(
        has(ask(self, "GET /echo", "", 0, NULL), "404", "there is no GET /echo here; try GET /greeting"));
}

/* Goal: an upload is refused before its body, at its end, or by a cut; and it is forgotten each time. */
static void uploads_end_as_the_route_says(void **state)
{
    struct fixture *self = *state;
    assert_true(has(ask(self, "PUT /upload", "", 200, (char[201]){[0 ... 199] = 'x'}), "201", "taken"));
    assert_int_equal(self->uploaded, 200);
    assert_true(has(ask(self, "PUT /upload", "X-Fate: now\r\n", 200, NULL), "201", "\r\n\r\n"));
    assert_true(has(ask(self, "PUT /upload", "X-Fate: late\r\n", 3, "xyz"), "507", "the disk is full"));
    assert_int_equal(self->uploaded, 200);
    assert_string_equal(ask(self, "PUT /upload", "X-Fate: cut\r\n", 200, "xyz"), "");
}

/* Goal: silence costs a connection; one client too many waits until another has gone. */
static void clients_past_a_bound_are_cut_or_wait(void **state)
{
    struct fixture *self = *state;
    int silent[CONNECTIONS_MAX];
    for (size_t i = 0; i < CONNECTIONS_MAX; i++)
        silent[i] = connect_client(self);
    assert_true(has(ask(self, "GET /greeting?name=ann", "", 0, NULL), "200", "ann"));
    for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
        read_answer(self, silent[i]);
        assert_string_equal(self->answer, "");
    }
}

/* Goal: what a node refuses is refused here, too, and reaches no route. */
static void ambiguous_requests_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {"PUT /upload", "Content-Length: 1\r\n"},
        {"PUT /upload", "Transfer-Encoding: chunked\r\n"},
        {"PUT /upload", "Host: y\r\n"},
        {"PUT /upload", "Content-Length : 1\r\n"},
        {"PUT /upload%00x", ""},
        {"PUT /upload?a=b%00c", ""},
        {"PUT /echo/%ff", ""},
        {"PUT /echo/%4", ""},
    };
    struct fixture *self = *state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (!has(ask(self, rows[i][0], rows[i][1], 2, "xy"), "400", ""))
            fail_msg("row %zu: %s", i, self->answer);
    assert_int_equal(self->begun, 0);
    assert_true(
        has(ask(self, "GET http://any.example/gr%65eting?&name=a%2Bb+c&", "", 0, NULL), "200", "a+b c"));
}

/* Goal: a client hears that its body is too long, or of no use, and before it sends it if it waits for our word. */
static void unwanted_bodies_are_refused_in_words(void **state)
{
    struct fixture *self = *state;
    assert_true(has(ask(self, "PUT /echo/", "", 100, (char[101]){[0 ... 99] = 'x'}), "200", "=xxx"));
    assert_true(has(ask(self, "PUT /echo/", "", 101, (char[102]){[0 ... 100] = 'x'}), "413", "too_big"));
    assert_true(has(ask(self, "PUT /echo/", "Expect: 100-continue\r\n", 101, NULL), "413", "too_big"));
    assert_true(has(ask(self, "PUT /nothing", "Expect: 100-continue\r\n", 2, NULL), "404", "not_found"));
}

/* Goal: 304 has neither a length nor a last chunk. */
static void not_modified_ends_with_its_headers(void **state)
{
    const char *answer = ask(*state, "GET /echo/", "If-None-Match: \"1\"\r\n", 0, NULL);
    assert_true(has(answer, "304", "ETag"));
    assert_null(strstr(answer, "Content-Length"));
    assert_string_equal(strstr(answer, "\r\n\r\n"), "\r\n\r\n");
}

/* Goal: people can ask an agent that has many files open. Method: more than select() knows. */
static void many_open_files_keep_nobody_out(void **state)
{
    struct fixture *self = *state;
    struct rlimit limit;
    int files[FD_SETSIZE];
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    if (limit.rlim_max < 2 * FD_SETSIZE)
        skip();
    limit.rlim_cur = limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    for (size_t i = 0; i < FD_SETSIZE; i++)
        assert_true((files[i] = dup(STDIN_FILENO)) >= 0);
    assert_true(has(ask(self, "GET /greeting?name=ann", "", 0, NULL), "200", "ann"));
    for (size_t i = 0; i < FD_SETSIZE; i++)
        close(files[i]);
}

/* Goal: without its group a socket is for its owner; a path that is too long is refused with the setting's name. */
static void socket_is_for_its_owner(void **state)
{
    struct fixture *self = *state;
    struct stat status;
    struct error error = {0};
    struct serve *server = NULL;
    char path[200] = "/tmp/";
    memset(path + strlen(path), 'x', 150);
    assert_int_equal(stat(self->socket, &status), 0);
    assert_int_equal(status.st_mode & 07777, 0600);
    const struct serve_options options = {
        .setting = "run_dir", .socket = path, .group = "no such group", .tables = {{routes, self}}};
    assert_int_equal(serve_open(&options, &server, &error), ERROR_INVALID);
    assert_non_null(strstr(error.message, "run_dir: /tmp/xxx"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(routes_answer_in_json, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refusals_are_problems, set_up, tear_down),
        cmocka_unit_test_setup_teardown(uploads_end_as_the_route_says, set_up, tear_down),
        cmocka_unit_test_setup_teardown(clients_past_a_bound_are_cut_or_wait, set_up, tear_down),
        cmocka_unit_test_setup_teardown(ambiguous_requests_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(unwanted_bodies_are_refused_in_words, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_modified_ends_with_its_headers, set_up, tear_down),
        cmocka_unit_test_setup_teardown(many_open_files_keep_nobody_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(socket_is_for_its_owner, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
