/* Names to addresses, without ever waiting.
 *
 * Why it exists: getaddrinfo() waits as long as the name servers like, a minute with three dead ones, and
 * nothing can end it. Here it runs on threads that nobody waits for, one a name, and a caller is told what is
 * known by now.
 *
 * What is known:
 *   - an answer of the last RESOLVER_FRESH_MS is taken as it is; later the name is looked up anew;
 *   - one that has led nowhere is taken for RESOLVER_DOUBT_MS only: a container has a new address at every start;
 *   - while that is under way, the last good answer stands in after RESOLVER_PATIENCE_MS, and at once when
 * the look-up before it failed: servers that are dead cost nothing;
 *   - the last good answer stays, however often the name isn't found afterwards, and over a restart. It may
 * be somebody else's address by now: both ends of every connection say who they are.
 *
 * There is one table for the process, like the C library's own, since a look-up may outlive whoever asked.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>
#include <sys/socket.h>

#include "base/error.h"

#define RESOLVER_FRESH_MS      5000u
#define RESOLVER_DOUBT_MS      100u  /* so a host that is down costs ten look-ups a second at most */
#define RESOLVER_PATIENCE_MS   100u  /* a server that is well answers sooner */
#define RESOLVER_RETRY_MS      1000u /* a name that wasn't found is looked up again after so long */
#define RESOLVER_ASK_AGAIN_MS  5u    /* what a caller sensibly waits after ERROR_BUSY */
#define RESOLVER_NAMES_MAX     64u   /* kept; the one that nobody asked for longest goes first */
#define RESOLVER_LOOKUPS_MAX   16u   /* threads at a time */
#define RESOLVER_ADDRESSES_MAX 8u    /* of one name; further ones are left out */

struct resolver_answer {
    uint32_t count;                                            /* at least one */
    struct sockaddr_storage addresses[RESOLVER_ADDRESSES_MAX]; /* as the C library orders them; port 0 */
};

/** What is known of a host's name, or of an address in figures.
 * @return ERROR_OK; ERROR_BUSY: it is being looked up, ask again; ERROR_NOT_FOUND: there is no such name;
 *         ERROR_UNAVAILABLE: no server says */
enum error_code resolver_find(const char *host, struct resolver_answer *out, struct error *error) MUST_USE;
/** What was found for this host refused, was silent, or was somebody else: the next caller has it looked up anew. */
void resolver_doubt(const char *host);

#define RESOLVER_TEXT_BYTES 46u /* an IPv6 address with its NUL */
/** "192.0.2.7", "2001:db8::7" */
void resolver_text(const struct sockaddr_storage *address, char out[RESOLVER_TEXT_BYTES]);

/** Takes the answers that this file has from an earlier start for the last good ones, and keeps them there
 * from now on, as far as DISK_SMALL_BYTES_MAX goes. A file that can't be read or written costs only that. */
void resolver_keep(const char *path);
