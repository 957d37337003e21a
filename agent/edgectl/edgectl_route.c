/* `edgectl route`: an `undrain` hook for HAProxy and nginx. It stores the port, so that a restarted proxy keeps it, and reloads
 * nothing, which would close idle connections. It doesn't talk to the agent. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/edgectl/edgectl.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

/* Not fuzzed. Input: a number in its environment */

#define MAP_KEY        "port"
#define ANSWER_SECONDS 10

/** HAProxy answers a command that has worked with an empty line. */
static enum error_code tell_haproxy(const char *socket_path, const char *command, struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char answer[256] = "";
    (void)text_print(address.sun_path, sizeof address.sun_path, "%s", socket_path);
    if (strcmp(address.sun_path, socket_path) != 0)
        return error_set(error, ERROR_INVALID, "%s is too long for a socket", socket_path);
    const int link = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(link, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = ANSWER_SECONDS},
                     sizeof(struct timeval));
    const bool has_answered = connect(link, (const struct sockaddr *)&address, sizeof address) == 0 &&
                              send(link, command, strlen(command), MSG_NOSIGNAL) > 0 &&
                              recv(link, answer, sizeof answer - 1, MSG_WAITALL) > 0;
    if (!has_answered)
        (void)error_set(error, ERROR_UNAVAILABLE,
                        "HAProxy doesn't answer at %s: %s; check its `stats socket`", socket_path,
                        strerror(errno));
    else if (answer[0] != '\n')
        (void)error_set(error, ERROR_DENIED, "HAProxy refuses to change its map: %.*s",
                        (int)strcspn(answer, "\n"), answer);
    if (link >= 0)
        close(link);
    return error->code;
}

static enum error_code route_haproxy(const char *map, const char *socket_path, const char *port,
                                     struct error *error)
{
    char text[PATH_TEXT_BYTES + 32];
    if (strpbrk(map, " ;\n") != NULL)
        return error_set(error, ERROR_INVALID, "the path of the map can't have blanks or a semicolon");
    (void)text_print(text, sizeof text, MAP_KEY " %s\n", port);
    if (file_check_replaceable(map, error) != ERROR_OK ||
        file_make(map, span_text(text), 0644, true, error) != ERROR_OK)
        return error->code;
    (void)text_print(text, sizeof text, "set map %s " MAP_KEY " %s\n", map, port);
    return tell_haproxy(socket_path, text, error);
}

struct marks {
    const char *folder, *port;
    struct error *error;
};

static void remove_other_port(void *context, const char *name)
{
    const struct marks *self = context;
    char path[PATH_TEXT_BYTES];
    path_join(path, self->folder, name);
    if (parse_u64(name, UINT16_MAX, &(uint64_t){0}) && strcmp(name, self->port) != 0 && unlink(path) != 0)
        (void)path_error(self->error, path);
}

/** Leaves one file in the folder, named after the port. nginx runs as another user, and must be able to
 * see the file. */
static enum error_code route_nginx(const char *folder, const char *port, struct error *error)
{
    struct marks marks = {folder, port, error};
    char path[PATH_TEXT_BYTES];
    path_join(path, folder, port);
    (void)umask(022);
    if (mkdir(folder, 0755) != 0 && errno != EEXIST)
        return path_error(error, folder);
    if (file_make(path, span_text(""), 0644, true, error) != ERROR_OK ||
        disk_list(folder, remove_other_port, &marks, error) != ERROR_OK || error->code != ERROR_OK)
        return error->code;
    return disk_sync_parent(path, error);
}

enum exit edgectl_route(const struct edgectl *self)
{
    const char *port = getenv("EDGED_PORT"), *proxy = self->words[1];
    const bool is_haproxy = strcmp(proxy, "haproxy") == 0 && self->word_count == 4;
    struct error error = {0};
    if (!is_haproxy && (strcmp(proxy, "nginx") != 0 || self->word_count != 3))
        return edgectl_wrong_usage("route takes `haproxy MAP SOCKET` or `nginx FOLDER`");
    if (port == NULL || !parse_u64(port, UINT16_MAX, &(uint64_t){0}))
        return edgectl_wrong_usage(
            "route needs EDGED_PORT, which the agent gives to the hooks of a worker with `ports`");
    if ((is_haproxy ? route_haproxy(self->words[2], self->words[3], port, &error)
                    : route_nginx(self->words[2], port, &error)) == ERROR_OK)
        return EXIT_DONE;
    fprintf(stderr, "edgectl: %s\n", error.message);
    return EXIT_FAILED;
}
