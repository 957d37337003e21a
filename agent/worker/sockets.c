#include "agent/worker/sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/disk/path.h"

#define OWN_FIRST 64 /* theirs are above all that a child is given */
#define PROBE_MS  2000
#define MAILBOX   "sockets"

static void add_socket(struct sockets *self, int fd)
{
    const int own = self->count < ARTIFACT_LISTEN_MAX ? fcntl(fd, F_DUPFD_CLOEXEC, OWN_FIRST) : -1;
    close(fd);
    if (own >= 0)
        self->fds[self->count++] = own;
}

void sockets_close(struct sockets *self)
{
    for (uint32_t i = 0; i < self->count; i++)
        close(self->fds[i]);
    self->count = 0;
}

/* --- keepers --- */

static socklen_t address_of(int fd, struct sockaddr_storage *out)
{
    socklen_t bytes = sizeof *out;
    memset(out, 0, sizeof *out);
    return getsockname(fd, (struct sockaddr *)out, &bytes) == 0 ? bytes : 0;
}

void sockets_inherit(struct sockets *out)
{
    struct sockaddr_storage address;
    *out = (struct sockets){0};
    for (int fd = SOCKETS_FIRST; address_of(fd, &address) > 0; fd++)
        add_socket(out, fd);
}

/** @return -1: errno says why */
static int bind_socket(const struct sockaddr_storage *address, socklen_t bytes)
{
    const int yes = 1, fd = socket(address->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(fd, (const struct sockaddr *)address, bytes) == 0)
        return fd;
    const int reason = errno;
    close(fd);
    errno = reason;
    return -1;
}

/** @return -1: none of them is at this address */
static int take_out(struct sockets *self, const struct sockaddr_storage *wanted)
{
    struct sockaddr_storage address;
    for (uint32_t i = 0; i < self->count; i++)
        if (address_of(self->fds[i], &address) > 0 && memcmp(&address, wanted, sizeof address) == 0) {
            const int fd = self->fds[i];
            self->fds[i] = self->fds[--self->count];
            return fd;
        }
    return -1;
}

enum error_code sockets_listen(struct sockets *self, const struct artifact_worker *worker,
                               struct error *error)
{
    struct sockets before = *self;
    struct sockaddr_storage addresses[ARTIFACT_LISTEN_MAX];
    socklen_t bytes[ARTIFACT_LISTEN_MAX];
    int found[ARTIFACT_LISTEN_MAX] = {0};
    enum error_code code = ERROR_OK;
    for (size_t i = 0; i < worker->listen_count; i++) {
        bytes[i] = artifact_address(worker->listen[i], &addresses[i]);
        found[i] = take_out(&before, &addresses[i]);
    }
    sockets_close(&before); /* first: one of them may be in the way of another form of its address */
    self->count = 0;
    for (size_t i = 0; i < worker->listen_count; i++) {
        const int fd = found[i] >= 0 ? found[i] : bind_socket(&addresses[i], bytes[i]);
        if (fd < 0 || listen(fd, SOMAXCONN) != 0) /* a worker may have shut it down */
            code = error_set(error, ERROR_IO, "worker.listen: %s: %s", worker->listen[i], strerror(errno));
        if (fd >= 0)
            add_socket(self, fd);
    }
    return code;
}

void sockets_place(const struct sockets *self)
{
    for (uint32_t i = 0; i < self->count; i++) {
        (void)dup2(self->fds[i], SOCKETS_FIRST + (int)i);
        (void)fcntl(self->fds[i], F_SETFL, 0); /* a worker before may have wanted O_NONBLOCK */
    }
}

/* --- the agent's probe --- */

static int await_connection(int fd)
{
    struct pollfd ready = {.fd = fd, .events = POLLOUT};
    int reason = ETIMEDOUT;
    if (poll(&ready, 1, PROBE_MS) > 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &reason, &(socklen_t){sizeof reason});
    return reason;
}

int sockets_probe(const char *address)
{
    struct sockaddr_storage to;
    const socklen_t bytes = artifact_probe_address(address, &to);
    const int fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    int reason = connect(fd, (const struct sockaddr *)&to, bytes) == 0 ? 0 : errno;
    if (reason == EINPROGRESS)
        reason = await_connection(fd);
    close(fd);
    return reason;
}

/* --- from keeper to agent --- */

union control {
    struct cmsghdr head;
    char room[CMSG_SPACE(sizeof(int) * ARTIFACT_LISTEN_MAX)];
};

/** A way to the mailbox that fits into an address, however long the folder's path is.
 * @return the folder, to be closed; -1: there is none */
static int find_mailbox(const char *run, struct sockaddr_un *out)
{
    const int folder = open(run, O_PATH | O_DIRECTORY | O_CLOEXEC);
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(out->sun_path, sizeof out->sun_path, "/proc/self/fd/%d/" MAILBOX, folder);
    return folder;
}

void sockets_send(const struct sockets *self, const char *run)
{
    struct sockaddr_un address;
    union control control = {0};
    struct iovec word = {.iov_base = "", .iov_len = 1};
    const size_t bytes = self->count * sizeof self->fds[0];
    if (self->count == 0)
        return;
    const int folder = find_mailbox(run, &address), out = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const struct msghdr message = {.msg_name = &address,
                                   .msg_namelen = sizeof address,
                                   .msg_iov = &word,
                                   .msg_iovlen = 1,
                                   .msg_control = &control,
                                   .msg_controllen = CMSG_SPACE(bytes)};
    control.head =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(bytes), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&control.head), self->fds, bytes);
    (void)!sendmsg(out, &message, MSG_DONTWAIT | MSG_NOSIGNAL); /* nobody may expect them */
    close(out);
    close(folder);
}

int sockets_expect(const char *run)
{
    struct sockaddr_un address;
    const int folder = find_mailbox(run, &address);
    int mailbox = folder < 0 ? -1 : socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)unlink(address.sun_path); /* of an agent that was killed */
    if (mailbox >= 0 && bind(mailbox, (const struct sockaddr *)&address, sizeof address) != 0) {
        close(mailbox);
        mailbox = -1;
    }
    if (folder >= 0)
        close(folder);
    return mailbox;
}

void sockets_receive(int mailbox, const char *run, struct sockets *out)
{
    char path[PATH_TEXT_BYTES], nothing;
    union control control = {0};
    struct iovec word = {.iov_base = &nothing, .iov_len = 1};
    struct msghdr message = {
        .msg_iov = &word, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    if (mailbox < 0)
        return;
    if (recvmsg(mailbox, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) > 0 && CMSG_FIRSTHDR(&message)) {
        int fds[ARTIFACT_LISTEN_MAX];
        const size_t bytes = control.head.cmsg_len - CMSG_LEN(0);
        memcpy(fds, CMSG_DATA(&control.head), bytes);
        sockets_close(out);
        for (size_t i = 0; i < bytes / sizeof fds[0]; i++)
            add_socket(out, fds[i]);
    }
    close(mailbox);
    path_join(path, run, MAILBOX);
    (void)unlink(path);
}
