/* Counts the connections of each client address, so that one client can't take them all.
 *
 * A connection past the bound is kept for one request, which is answered with 429. Of those, too, an address has
 * only a few; further ones are closed unanswered. A proxy speaks for many clients and isn't counted.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>
#include <sys/socket.h>

#define ADMISSION_REFUSED_MAX 32u /* connections of one address that wait for their 429 */

struct admission;
struct admitted; /* one address */

enum admission_verdict { ADMISSION_SERVE, ADMISSION_REFUSE, ADMISSION_CLOSE, ADMISSION_VERDICTS };
struct admission_ticket {
    struct admitted *address; /* NULL: a proxy */
    enum admission_verdict verdict;
};

/** @param proxies  as network_parse() takes them; NULL after the last, or NULL */
struct admission *admission_new(uint32_t connections_max, const char *const *proxies)
    __attribute__((returns_nonnull));
/** Every connection has left. */
void admission_free(struct admission *self);

struct admission_ticket admission_enter(struct admission *self, const struct sockaddr *client);
void admission_leave(struct admission *self, struct admission_ticket ticket);
/** Connections so far that were past the bound. */
uint64_t admission_refused_total(const struct admission *self);
