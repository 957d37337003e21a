/* Cuts off clients that take too long: a deadline a connection, and one thread that looks at them all.
 *
 * Why it exists: libmicrohttpd's own timeout counts silence, so a client that sends a byte a second keeps its
 * connection, and its share of the connection limit, for as long as it likes. And it counts as silence what
 * a slow reader takes out of a large socket buffer. Here deadlines are absolute for the headers, for the body
 * and for the rest between two requests; for an answer the time begins anew whenever something of it is
 * taken.
 *
 * It also points libmicrohttpd to clients that have ended. With epoll, that takes a short read for all there is, and
 * so misses an end that came together with the data.
 *
 * Invariants:
 *   (1) a connection is in the list from guard_enter() to guard_leave(), both called by libmicrohttpd's
 * threads; its socket is open for all that time, so that the guard never shuts down a descriptor that was
 * given to another; (2) the guard only shuts down the socket; the thread that owns the connection notices and
 * closes it.
 *
 * Threads: HTTP's, each for its connections; guard_make_room() and the totals any. */
#pragma once

#include <stdint.h>

#define GUARD_REST_MS 1000u /* a client that pauses for less is still at work */

struct guard;
struct guarded; /* one connection */

struct guard *guard_new(void) __attribute__((returns_nonnull));
/** The list must be empty. */
void guard_free(struct guard *self);

/** @param group  of connections that share a bound: see guard_make_room() */
struct guarded *guard_enter(struct guard *self, int socket, const void *group, uint64_t deadline_ms)
    __attribute__((returns_nonnull));
/** Points out the client's end. The descriptor must name the same socket until guard_leave(): epoll keeps an
 * entry that it can't find by its descriptor, and that entry would point to freed memory. */
void guard_watch_end(struct guard *self, struct guarded *connection);
void guard_leave(struct guard *self, struct guarded *connection);
/** @param deadline_ms  of the machine's monotonic clock; 0: none, while the server itself is at work */
void guard_deadline(struct guarded *connection, uint64_t deadline_ms);
/** From now on the client is to take something of what was sent within each `patience_ms`, until the next
 * guard_deadline(). */
void guard_taking(struct guarded *connection, uint64_t now_ms, uint32_t patience_ms);
/** The client has all that it asked for: when its connection ends then, it wasn't slow. */
void guard_rest(struct guarded *connection, uint64_t now_ms, uint32_t patience_ms);
/** Ends the connection of the group that has rested longest, unless that was for less than GUARD_REST_MS. */
void guard_make_room(struct guard *self, const void *group);
/** Connections that were ended for that so far. */
uint64_t guard_displaced_total(const struct guard *self);
/** Connections that were cut so far because their client was slow. */
uint64_t guard_cut_total(const struct guard *self);
