/* Goal: a socket outlives the keepers that hold it, and only for as long as a version names its address.
 * Method: real sockets on loopback; one process plays the keepers and the agent. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/worker/sockets.h"

#define ADDRESS_BYTES 32u

/** An address that is free now. @param number  of the host on loopback: two of them are never the same */
static void find_address(unsigned number, char out[ADDRESS_BYTES])
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + number)};
    socklen_t bytes = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&address, bytes), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
    snprintf(out, ADDRESS_BYTES, "127.0.0.%u:%d", number, ntohs(address.sin_port));
    close(fd);
}

static bool is_open(const char *text)
{
    struct sockaddr_storage address;
    const socklen_t bytes = artifact_address(text, &address);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool connected = connect(fd, (const struct sockaddr *)&address, bytes) == 0;
    close(fd);
    return connected;
}

static ino_t socket_id(int fd)
{
    struct stat status;
    assert_int_equal(fstat(fd, &status), 0);
    return status.st_ino;
}

static void next_version_gets_the_addresses_that_it_names(void **state)
{
    char addresses[3][ADDRESS_BYTES];
    struct error error = {0};
    struct sockets sockets = {0};
    (void)state;
    for (unsigned i = 0; i < 3; i++)
        find_address(i + 1, addresses[i]);
    const char *first[] = {addresses[0], addresses[1]}, *second[] = {addresses[2], addresses[0]};
    const struct artifact_worker old = {.listen = first, .listen_count = 2},
                                 new = {.listen = second, .listen_count = 2}, none = {0};
    assert_int_equal(sockets_listen(&sockets, &old, &error), ERROR_OK);
    const ino_t kept = socket_id(sockets.fds[0]);
    assert_int_equal(shutdown(sockets.fds[0], SHUT_RDWR), 0); /* as some workers do when they end */
    assert_int_equal(sockets_listen(&sockets, &new, &error), ERROR_OK);
    assert_int_equal(sockets.count, 2);
    assert_int_equal(socket_id(sockets.fds[1]), kept);
    assert_true(is_open(addresses[0]) && is_open(addresses[2]));
    assert_false(is_open(addresses[1]));
    assert_int_equal(sockets_listen(&sockets, &none, &error), ERROR_OK);
    assert_int_equal(sockets.count, 0);
    assert_false(is_open(addresses[0]) || is_open(addresses[2]));
}

static void keeper_that_ends_leaves_its_sockets_to_the_agent(void **state)
{
    char run[] = "/tmp/autonomy-sockets-XXXXXX", address[ADDRESS_BYTES];
    const char *listen[] = {address};
    const struct artifact_worker worker = {.listen = listen, .listen_count = 1};
    struct error error = {0};
    struct sockets keeper = {0}, agent = {0};
    (void)state;
    assert_non_null(mkdtemp(run));
    find_address(1, address);
    assert_int_equal(sockets_listen(&keeper, &worker, &error), ERROR_OK);
    sockets_send(&keeper, run); /* to nobody */
    const int mailbox = sockets_expect(run);
    sockets_send(&keeper, run);
    sockets_close(&keeper);
    assert_true(is_open(address));
    sockets_receive(mailbox, run, &agent);
    assert_int_equal(agent.count, 1);
    sockets_receive(sockets_expect(run), run, &agent); /* there was no keeper */
    assert_int_equal(agent.count, 1);
    assert_true(is_open(address));
    sockets_close(&agent);
    assert_false(is_open(address));
    assert_int_equal(rmdir(run), 0); /* nothing is left in it */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(next_version_gets_the_addresses_that_it_names),
        cmocka_unit_test(keeper_that_ends_leaves_its_sockets_to_the_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
