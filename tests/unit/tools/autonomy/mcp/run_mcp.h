/* Talks to `autonomy mcp` in this process. The commands that it starts are this test program again: its main()
 * has to begin with RUN_AS_AUTONOMY. */
#pragma once

#include <fcntl.h>
#include <jansson.h>
#include <sys/wait.h>

#include "base/bytes.h"
#include "unit/tools/autonomy/run_cli.h"

#define RUN_AS_AUTONOMY                                                                                      \
    do {                                                                                                     \
        if (argc > 1)                                                                                        \
            return cli_run(argc, argv, stdout, stderr);                                                      \
    } while (0)

#define MCP_INITIALIZE                                                                                       \
    "{\"jsonrpc\":\"2.0\",\"id\":0,\"method\":\"initialize\",\"params\":{\"protocolVersion\":\"2025-11-"     \
    "25\"}}\n"

/* Sends all of it, then ends the input. @return the answers, a new array */
static inline json_t *mcp_say(const char *url, const void *data, size_t length)
{
    FILE *input = tmpfile();
    const int before = dup(STDIN_FILENO);
    if (!input || before < 0 || fwrite(data, 1, length, input) != length || fflush(input) != 0 ||
        fseek(input, 0, SEEK_SET) != 0 || dup2(fileno(input), STDIN_FILENO) < 0)
        abort();
    struct ran ran = run("mcp", "--orchestrator-url", url, "--timeout", "1s", NULL);
    dup2(before, STDIN_FILENO);
    close(before);
    fclose(input);
    if (ran.exit != CLI_DONE || *ran.err)
        abort();
    json_t *answers = json_array();
    for (char *line = ran.out, *end; *line; line = end + 1) {
        end = strchr(line, '\n');
        if (!end)
            abort(); /* half a message */
        json_t *answer = json_loadb(line, (size_t)(end - line), 0, NULL);
        if (!answer)
            abort();
        json_array_append_new(answers, answer);
    }
    ran_done(&ran);
    return answers;
}

/* The answer to that request; NULL: there is none. */
static inline json_t *mcp_answer_of(const json_t *answers, int id)
{
    size_t i;
    json_t *answer;
    json_array_foreach((json_t *)(uintptr_t)answers, i, answer)
    {
        const json_t *own = json_object_get(answer, "id");
        if (json_is_integer(own) && json_integer_value(own) == id)
            return answer;
    }
    return NULL;
}

/* --- one that is asked and answers in turn, as a process --- */

struct mcp_talk {
    pid_t pid;
    FILE *to, *from;
    int count;
};

static inline struct mcp_talk mcp_talk_open(const char *url, const char *timeout)
{
    struct mcp_talk talk = {0};
    int in[2], out[2];
    if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0 || (talk.pid = fork()) < 0)
        abort();
    if (talk.pid == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        execl("/proc/self/exe", "autonomy", "mcp", "--orchestrator-url", url, "--timeout", timeout,
              "--operator", "ann@example.com", NULL);
        abort();
    }
    close(in[0]);
    close(out[1]);
    talk.to = fdopen(in[1], "w");
    talk.from = fdopen(out[0], "r");
    fputs(MCP_INITIALIZE, talk.to);
    return talk;
}

/* Calls a tool without waiting for its answer. @return the request's id */
__attribute__((format(printf, 3, 4))) static inline int
mcp_talk_begin(struct mcp_talk *talk, const char *tool, const char *format, ...)
{
    va_list list;
    fprintf(talk->to,
            "{\"jsonrpc\":\"2.0\",\"id\":%d,\"method\":\"tools/"
            "call\",\"params\":{\"name\":\"%s\",\"arguments\":{",
            ++talk->count, tool);
    va_start(list, format);
    vfprintf(talk->to, format, list);
    va_end(list);
    fputs("}}}\n", talk->to);
    fflush(talk->to);
    return talk->count;
}

/* The result of a request; other answers before it are dropped. */
static inline json_t *mcp_talk_result(struct mcp_talk *talk, int id)
{
    char *line = NULL;
    size_t room = 0;
    for (;;) {
        if (getline(&line, &room, talk->from) <= 0)
            abort();
        json_t *answer = json_loads(line, 0, NULL);
        const bool own = answer && json_integer_value(json_object_get(answer, "id")) == id;
        json_t *result = own ? json_incref(json_object_get(answer, "result")) : NULL;
        json_decref(answer);
        if (own) {
            free(line);
            return result;
        }
    }
}

/* Ends its input, and waits for it. @return its exit status */
static inline int mcp_talk_close(struct mcp_talk *talk)
{
    int status;
    fclose(talk->to);
    if (waitpid(talk->pid, &status, 0) != talk->pid)
        abort();
    fclose(talk->from);
    return status;
}
