/* What the load needs besides its loop: where the nodes are, what they must hold first, what time they took.
 */
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/check.h"
#include "tools/load/channel.h"
#include "tools/load/grpc.h"
#include "tools/load/load.h"
#include "tools/load/response.h"

/* Not fuzzed. Input: a line of /proc about its own children */

enum error_code load_target(const char *url, struct sockaddr_in *out, bool *secure, struct error *error)
{
    char host[256];
    uint64_t port = 0;
    const char *colon = strrchr(url, ':');
    *secure = strncmp(url, "https://", 8) == 0;
    const char *name = url + (*secure ? 8 : 7);
    if ((!*secure && strncmp(url, "http://", 7) != 0) || colon == NULL || colon <= name ||
        colon - name >= (long)sizeof host)
        return error_set(error, ERROR_INVALID, "\"%s\" is not http://HOST:PORT, or https://", url);
    if (!parse_u64(colon + 1, 65535, &port) || port == 0)
        return error_set(error, ERROR_INVALID, "\"%s\" ends in no port", url);
    snprintf(host, sizeof host, "%.*s", (int)(colon - name), name);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found = NULL;
    int code = getaddrinfo(host, colon + 1, &hints, &found);
    if (code != 0)
        return error_set(error, ERROR_INVALID, "%s: %s", url, gai_strerror(code));
    memcpy(out, found->ai_addr, sizeof *out);
    freeaddrinfo(found);
    return ERROR_OK;
}

static enum error_code send_all(struct channel *channel, const struct bytes *request, struct error *error)
{
    size_t sent = 0;
    while (sent < request->length) {
        ssize_t n = channel_send(channel, request->data + sent, request->length - sent);
        if (n < 0 && errno != EINTR)
            return error_set(error, ERROR_UNAVAILABLE, "sending: %s", strerror(errno));
        sent += n > 0 ? (size_t)n : 0;
    }
    return ERROR_OK;
}

static enum error_code exchange(const struct workload *workload, struct channel *channel,
                                const struct bytes *request, struct error *error)
{
    char buffer[4096], first[160] = "";
    struct response response;
    enum response_verdict verdict = RESPONSE_MORE;
    enum error_code code = send_all(channel, request, error);
    response_init(&response);
    while (code == ERROR_OK && verdict == RESPONSE_MORE) {
        ssize_t n = channel_receive(channel, buffer, sizeof buffer);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return error_set(error, ERROR_UNAVAILABLE, "no answer: %s", n == 0 ? "closed" : strerror(errno));
        verdict = workload->feed(&response, buffer, (size_t)n);
        snprintf(first, sizeof first, "%.*s", (int)(n > 150 ? 150 : n), buffer + (n > 150 ? n - 150 : 0));
    }
    if (code != ERROR_OK)
        return code;
    if (verdict == RESPONSE_BAD)
        return error_set(error, ERROR_CORRUPT, "not an answer: %s", response.why);
    if (response.status >= 300 || !response.keep_alive)
        return error_set(error, ERROR_CONFLICT, "the preparation was answered with %u: %s", response.status,
                         first);
    return ERROR_OK;
}

static void count_failure(void *context, uint64_t tag, uint32_t status)
{
    (void)tag;
    *(uint32_t *)context += status != 200;
}

/* Sends what the session has to send, or else waits for the server's next bytes. */
static enum error_code carry_grpc(struct grpc *session, struct channel *channel, struct bytes *buffer,
                                  struct error *error)
{
    char received[4096];
    bytes_clear(buffer);
    grpc_output(session, buffer);
    if (buffer->length > 0)
        return send_all(channel, buffer, error);
    const ssize_t n = channel_receive(channel, received, sizeof received);
    const char *why = n < 0 ? strerror(errno) : n == 0 ? "closed" : grpc_input(session, received, (size_t)n);
    return why == NULL ? ERROR_OK : error_set(error, ERROR_UNAVAILABLE, "no answer: %s", why);
}

static enum error_code prepare_by_grpc(const struct load_setting *setting, struct channel *channel,
                                       struct bytes *buffer, struct error *error)
{
    const struct workload *workload = &setting->workload;
    uint32_t failures = 0;
    enum error_code code = ERROR_OK;
    struct grpc *session = grpc_new(&(struct grpc_options){.secure = setting->secure,
                                                           .token = workload->authorization,
                                                           .done = count_failure,
                                                           .context = &failures});
    for (uint64_t i = 0; i < workload->keys; i++) {
        bytes_clear(buffer);
        workload->prepare[0](workload, i, buffer);
        grpc_call(session, workload->grpc_prepare_method, bytes_span(buffer), i);
    }
    while (code == ERROR_OK && grpc_pending(session) > 0)
        code = carry_grpc(session, channel, buffer, error);
    grpc_free(session);
    if (code == ERROR_OK && failures > 0)
        return error_set(error, ERROR_CONFLICT, "the server refused %u calls of the preparation", failures);
    return code;
}

static enum error_code prepare_in_turn(const struct workload *workload, struct channel *channel,
                                       struct bytes *request, struct error *error)
{
    enum error_code code = ERROR_OK;
    if (workload->greet != NULL) {
        workload->greet(request);
        code = exchange(workload, channel, request, error);
    }
    for (uint64_t i = 0; code == ERROR_OK && i < 2ull * workload->keys; i++) {
        if (workload->prepare[i / workload->keys] == NULL)
            break;
        bytes_clear(request);
        workload->prepare[i / workload->keys](workload, i % workload->keys, request);
        code = exchange(workload, channel, request, error);
    }
    return code;
}

enum error_code load_prepare(const struct load_setting *setting, struct error *error)
{
    const struct workload *workload = &setting->workload;
    struct timeval patience = {.tv_sec = LOAD_TIMEOUT_MS / 1000};
    if (workload->prepare[0] == NULL)
        return ERROR_OK;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(fd >= 0, "socket: %s", strerror(errno));
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    enum error_code code = ERROR_OK;
    if (connect(fd, (const struct sockaddr *)&setting->targets[0], sizeof setting->targets[0]) != 0)
        code = error_set(error, ERROR_UNAVAILABLE, "connecting: %s", strerror(errno));
    struct channel channel;
    channel_open(&channel, fd, setting->secure, workload->grpc_method != NULL);
    SCOPED_BYTES(request, LOAD_REQUEST_BYTES_MAX);
    if (code == ERROR_OK)
        code = workload->grpc_method != NULL ? prepare_by_grpc(setting, &channel, &request, error)
                                             : prepare_in_turn(workload, &channel, &request, error);
    channel_close(&channel);
    return code;
}

enum error_code load_cpu_ms(pid_t pid, uint64_t *out_ms, struct error *error)
{
    char path[64], text[1024];
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return error_set(error, ERROR_NOT_FOUND, "process %d: %s", (int)pid, strerror(errno));
    size_t length = fread(text, 1, sizeof text - 1, file);
    fclose(file);
    text[length] = 0;
    /* The name in brackets may hold anything; user and system time are the 12th and 13th word behind it. */
    const char *at = strrchr(text, ')');
    unsigned long user = 0, kernel = 0;
    if (at == NULL ||
        sscanf(at + 1, " %*c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %lu %lu", &user, &kernel) != 2)
        return error_set(error, ERROR_CORRUPT, "%s is not as it should be", path);
    *out_ms = (uint64_t)(user + kernel) * 1000u / (uint64_t)sysconf(_SC_CLK_TCK);
    return ERROR_OK;
}
