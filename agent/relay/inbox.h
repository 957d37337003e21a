/* What other hosts send: INBOX/HOST/STREAM/NAME, whole and once.
 *
 *     .partial/KEY       what has come of a segment so far; a broken transfer goes on there
 *     HOST/STREAM/NAME   appears by a rename, with its own time of modification; see inbox_place.h
 *
 * How it holds over a crash between any two steps:
 *   (1) the content is made durable;
 *   (2) one synced write remembers the segment, and where it goes;
 *   (3) the rename;
 *   (4) only then the sender hears that it has arrived.
 * After a crash, and after a failed write, which may be found whole all the same, whatever (2) knows and still lies in
 * .partial is read, and renamed when it is whole; else it is forgotten, and comes again. What doesn't lie there was renamed:
 * a program may have taken the file away already.
 *
 * Files of one name are renamed in the order of (2): one that has no place holds up the later ones.
 *
 * What arrived is remembered for INBOX_KEPT_MS of running time.
 *
 * Threads: any. An arrival belongs to one. */
#pragma once

#include "agent/relay/frame.h"
#include "agent/relay/settings.h"
#include "base/clock.h"

#define INBOX_KEPT_MS (30ull * 86400 * 1000)

struct inbox;
struct arrival;

/** Who sends: a host, and which installation of an agent there. */
struct sender {
    const char *host;
    const char *agent;
};

/** @param clock  whose monotonic time goes on over restarts */
enum error_code inbox_open(const struct relay_settings *settings, const struct clock *clock,
                           struct inbox **out, struct error *error) MUST_USE;
void inbox_close(struct inbox *self);

/** What is here of a segment. @param arena  gets the texts */
void inbox_ask(struct inbox *self, const struct sender *sender, struct span id, struct arena *arena,
               struct receipt *out);

/** Whoever came for the same segment before has lost it: his connection is broken, he only doesn't know yet.
 * @return NULL: it isn't taken, and `receipt` says why */
struct arrival *inbox_begin(struct inbox *self, const struct sender *sender, const struct frame *frame,
                            struct arena *arena, struct receipt *receipt);
/** @return false: no more of it is taken, and `receipt` says why */
bool inbox_add(struct arrival *arrival, struct span content, struct arena *arena, struct receipt *receipt);
/** All of it has come. @return false as above */
bool inbox_check(struct arrival *arrival, struct arena *arena, struct receipt *receipt);
/** Those that were checked get their places. @param receipts  gets theirs */
void inbox_land(struct inbox *self, struct arrival *const *arrivals, size_t count, struct arena *arena,
                struct receipt *const *receipts);
/** What has come so far stays. NULL is fine. */
void inbox_end(struct arrival *arrival);
/** Now and then: forgets what arrived long ago, and tries again what had no place. */
void inbox_tidy(struct inbox *self);
/** What has arrived since the start: segments, bytes. */
void inbox_counts(struct inbox *self, uint64_t *segments, uint64_t *bytes);
