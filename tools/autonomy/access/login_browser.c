/* The browser's part of a login: it is started, and returns to a port on 127.0.0.1 (RFC 8252). */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "tools/autonomy/access/login_sso.h"

/* Fuzzed by: jwt */

#define WAIT_MS       (10ull * 60 * 1000)
#define VISITORS_MAX  8u /* browsers open spare connections, and send nothing on them */
#define REQUEST_BYTES 32768u

int browser_listen(struct cli *cli, uint16_t *port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(*port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
    if (listener >= 0 && setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(listener, (struct sockaddr *)&address, sizeof address) == 0 &&
        listen(listener, VISITORS_MAX) == 0 &&
        getsockname(listener, (struct sockaddr *)&address, &length) == 0) {
        *port = ntohs(address.sin_port);
        return listener;
    }
    (void)cli_fail(cli, CLI_FAILED, "can't wait for the browser on 127.0.0.1:%u: %s; --device needs no port",
                   (unsigned)*port, strerror(errno));
    if (listener >= 0)
        close(listener);
    return -1;
}

void browser_open(const char *url)
{
    const char *named = cli_from_environment("BROWSER"), *program = named ? named : "xdg-open";
    char *const arguments[] = {(char *)(uintptr_t)program, (char *)(uintptr_t)url, NULL};
    posix_spawn_file_actions_t actions;
    pid_t child;
    if (posix_spawn_file_actions_init(&actions) != 0)
        return;
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++)
        (void)posix_spawn_file_actions_addopen(&actions, file, "/dev/null", O_RDWR, 0);
    (void)posix_spawnp(&child, program, &actions, NULL, arguments, environ); /* else the printed URL serves */
    (void)posix_spawn_file_actions_destroy(&actions);
}

static const char *decode_value(struct arena *arena, const char *text, size_t length)
{
    char *value = arena_new(arena, length + 1), *end = value;
    for (size_t i = 0; i < length; i++, end++) {
        if (text[i] == '%' && i + 2 < length && hex_decode((char[]){text[i + 1], text[i + 2], '\0'}, end, 1))
            i += 2;
        else
            *end = (char)(text[i] == '+' ? ' ' : text[i]);
    }
    utf8_mend(value);
    return value;
}

const char *browser_argument(struct arena *arena, const char *target, const char *name)
{
    const size_t length = strlen(name);
    for (const char *at = strchr(target, '?'); at; at = strchr(at + 1, '&'))
        if (strncmp(at + 1, name, length) == 0 && at[1 + length] == '=')
            return decode_value(arena, at + length + 2, strcspn(at + length + 2, "&"));
    return NULL;
}

struct visitor {
    size_t length;
    char request[REQUEST_BYTES];
};

static void send_page(int connection, const char *status, const char *text)
{
    char page[512];
    const size_t length =
        text_print(page, sizeof page,
                   "HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %zu\r\n"
                   "Cache-Control: no-store\r\nConnection: close\r\n\r\n%s",
                   status, strlen(text), text);
    (void)send(connection, page, length, MSG_NOSIGNAL);
}

/** @return its target; NULL: this isn't the browser's return from this login */
static const char *answer_visitor(struct cli *cli, int connection, char *request, const char *state)
{
    static const char start[] = "GET " SSO_CALLBACK_PATH "?";
    char *target = request + strlen("GET ");
    SCOPED_ARENA(scratch, REQUEST_BYTES); /* any page can send requests here */
    bool ours = strncmp(request, start, strlen(start)) == 0;
    if (ours) {
        target[strcspn(target, " \r\n")] = '\0';
        const char *given = browser_argument(&scratch, target, "state");
        ours = given && strcmp(given, state) == 0;
    }
    send_page(connection, ours ? "200 OK" : "404 Not Found",
              ours ? "You can close this page and return to the terminal.\n"
                   : "This request isn't part of the login that autonomy is waiting for.\n");
    return ours ? arena_text(&cli->arena, target, strlen(target)) : NULL;
}

static void hang_up(struct pollfd *connection)
{
    if (connection->fd >= 0)
        close(connection->fd);
    connection->fd = -1;
}

/** @return as answer_visitor(); NULL also while the request isn't whole */
static const char *read_visitor(struct cli *cli, struct pollfd *connection, struct visitor *self,
                                const char *state)
{
    const char *target = NULL;
    const ssize_t count =
        recv(connection->fd, self->request + self->length, REQUEST_BYTES - 1 - self->length, 0);
    self->length += count > 0 ? (size_t)count : 0;
    self->request[self->length] = '\0';
    const bool whole = strstr(self->request, "\r\n\r\n") || self->length == REQUEST_BYTES - 1;
    if (whole)
        target = answer_visitor(cli, connection->fd, self->request, state);
    if (whole || count <= 0)
        hang_up(connection);
    return target;
}

/** A browser on another machine fails to load our address, but shows it. @return as answer_visitor() */
static const char *read_pasted(struct cli *cli, struct pollfd *terminal, const char *state)
{
    char line[REQUEST_BYTES];
    const ssize_t count = read(terminal->fd, line, sizeof line - 1);
    if (count <= 0) {
        terminal->fd = -1;
        return NULL;
    }
    line[count] = '\0';
    const char *url = arena_text(&cli->arena, line, strcspn(line, "#\r\n")),
               *given = browser_argument(&cli->arena, url, "state");
    if (given && strcmp(given, state) == 0)
        return url;
    fputs("That address isn't from this login. Paste all of it, from http://127.0.0.1 on.\n", cli->err);
    return NULL;
}

enum cli_exit browser_wait(struct cli *cli, int listener, const char *state, bool may_paste,
                           const char **target)
{
    struct visitor *visitors = arena_new(&cli->arena, VISITORS_MAX * sizeof *visitors);
    struct pollfd watched[VISITORS_MAX + 2];
    const uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    const char *found = NULL;
    for (uint32_t i = 0; i <= VISITORS_MAX; i++)
        watched[i] = (struct pollfd){.fd = i < VISITORS_MAX ? -1 : listener, .events = POLLIN};
    struct pollfd *terminal = &watched[VISITORS_MAX + 1];
    *terminal = (struct pollfd){.fd = may_paste ? STDIN_FILENO : -1, .events = POLLIN};
    for (uint32_t next = 0; !found && clock_monotonic_ms() < until_ms;) {
        if (poll(watched, VISITORS_MAX + 2, 1000) <= 0)
            continue;
        if (terminal->revents != 0)
            found = read_pasted(cli, terminal, state);
        for (uint32_t i = 0; i < VISITORS_MAX && !found; i++)
            if (watched[i].revents != 0)
                found = read_visitor(cli, &watched[i], &visitors[i], state);
        if (watched[VISITORS_MAX].revents == 0)
            continue;
        hang_up(&watched[next]); /* the oldest makes room */
        watched[next].fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        visitors[next].length = 0;
        next = (next + 1) % VISITORS_MAX;
    }
    for (uint32_t i = 0; i < VISITORS_MAX; i++)
        hang_up(&watched[i]);
    if (!found)
        return cli_fail(
            cli, CLI_FAILED,
            "the browser didn't return within 10 minutes; if it runs on another machine, use --device");
    *target = found;
    return CLI_DONE;
}
