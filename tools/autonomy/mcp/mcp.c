/* `autonomy mcp`: messages come in line by line, and commands run beside each other. */
#include "tools/autonomy/mcp/mcp.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/commands.h"

#define READ_BYTES  65536u
#define CHILDREN_AT 2u /* in what is waited for: after input and output */

/* What was read and not yet taken. */
struct inbox {
    struct bytes bytes;
    bool ended;
    bool skips; /* the rest of a line that was too long */
};

static void fill(struct inbox *inbox)
{
    char piece[READ_BYTES];
    const ssize_t got = read(STDIN_FILENO, piece, sizeof piece);
    if (got > 0)
        bytes_append(&inbox->bytes, piece, (size_t)got);
    else if (got == 0 || (errno != EINTR && errno != EAGAIN))
        inbox->ended = true;
}

static void drop(struct inbox *inbox, size_t length)
{
    memmove(inbox->bytes.data, inbox->bytes.data + length, inbox->bytes.length - length);
    inbox->bytes.length -= length;
}

static bool is_blank(struct span line)
{
    const char *text = line.data;
    for (size_t i = 0; i < line.bytes; i++)
        if (!strchr(" \t\r", text[i]) || !text[i])
            return false;
    return true;
}

/* @return false: there is no whole line */
static bool take_line(struct mcp_server *server, struct inbox *inbox)
{
    const size_t length = inbox->bytes.length;
    const uint8_t *end = length > 0 ? memchr(inbox->bytes.data, '\n', length) : NULL;
    const size_t line = end ? (size_t)(end - inbox->bytes.data) : length;
    if (line > MCP_LINE_BYTES_MAX && !inbox->skips) {
        mcp_refuse_line(server);
        inbox->skips = true;
    }
    if (!end && !inbox->ended) {
        if (inbox->skips)
            drop(inbox, length);
        return false;
    }
    if (length == 0)
        return false;
    if (!inbox->skips && !is_blank(span_of(inbox->bytes.data, line)))
        mcp_take(server, span_of(inbox->bytes.data, line));
    inbox->skips = false;
    drop(inbox, end ? line + 1 : line);
    return true;
}

static uint32_t count_calls(const struct mcp_server *server)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < MCP_CALLS_MAX; i++)
        count += server->calls[i].id ? 1 : 0;
    return count;
}

/* Waits for input, unless every place is taken, and for what commands say. */
static void wait_and_work(struct mcp_server *server, struct inbox *inbox)
{
    struct pollfd polls[CHILDREN_AT + 2 * MCP_CALLS_MAX];
    int wait_ms = -1;
    const bool reads = !inbox->ended && count_calls(server) < MCP_CALLS_MAX;
    polls[0] = (struct pollfd){.fd = reads ? STDIN_FILENO : -1, .events = POLLIN};
    polls[1] = (struct pollfd){.fd = server->gone ? -1 : fileno(server->cli->out)}; /* has its reader left? */
    for (uint32_t i = 0; i < MCP_CALLS_MAX; i++) {
        struct pollfd *own = &polls[CHILDREN_AT + 2 * i];
        own[0].fd = own[1].fd = -1;
        if (server->calls[i].id)
            mcp_child_polls(&server->calls[i].child, own, &wait_ms);
    }
    if (poll(polls, sizeof polls / sizeof polls[0], wait_ms) < 0)
        return; /* by a signal */
    if (polls[0].revents != 0)
        fill(inbox);
    server->gone = server->gone || (polls[1].revents & (POLLERR | POLLHUP)) != 0;
    for (uint32_t i = 0; i < MCP_CALLS_MAX; i++) {
        struct mcp_ran ran;
        if (server->calls[i].id && mcp_child_work(&server->calls[i].child, &polls[CHILDREN_AT + 2 * i], &ran))
            mcp_call_end(server, &server->calls[i], &ran);
    }
}

static enum cli_exit run_mcp(struct cli *cli)
{
    struct mcp_server *server = memory_zero(1, sizeof *server);
    struct inbox inbox = {0};
    bytes_init(&inbox.bytes, 0);
    server->cli = cli;
    server->is_short = strcmp(cli_value(cli, "tools"), "short") == 0;
    unsetenv("AUTONOMY_RBAC_BREAK_GLASS"); /* a person takes that role, not a program in their name */
    for (;;) {
        while (count_calls(server) < MCP_CALLS_MAX && take_line(server, &inbox))
            ;
        if (server->gone) {
            inbox.ended = true;
            bytes_clear(&inbox.bytes);
            mcp_call_cancel(server, NULL);
        }
        if (inbox.ended && inbox.bytes.length == 0 && count_calls(server) == 0)
            break;
        wait_and_work(server, &inbox);
    }
    mcp_changes_done(server);
    bytes_done(&inbox.bytes);
    free(server);
    return CLI_DONE;
}

static const struct flag with_mcp[] = {
    {.name = "tools",
     .type = FLAG_CHOICE,
     .value = "LIST",
     .choices = "all|short",
     .fallback = "all",
     .help = "short: only those that release, watch and undo a change, and activate a kill switch"},
    URL_ROW,
    OPERATOR_ROW,
    {.name = "timeout",
     .type = FLAG_DURATION,
     .value = "DURATION",
     .env = "AUTONOMY_TIMEOUT",
     .help = "how long each command tries; without it, each has its own default"},
    {0}};

static const struct command mcp_row = {
    .path = "mcp",
    .summary = "Let an AI assistant use these commands",
    .run = run_mcp,
    .sets = {with_mcp},
    .detail = "Speaks the Model Context Protocol on standard input and output. Reading needs one call; a "
              "change needs two: the first shows what would happen and returns a token, and the second takes "
              "that token and a reason. The assistant has the roles of the person whose token it uses.",
    .example = "autonomy mcp --orchestrator-url http://127.0.0.1:7101",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it is this server"},
};

const struct command *const mcp_rows[] = {&mcp_row, NULL};
