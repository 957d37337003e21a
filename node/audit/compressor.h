/* audit.compress: replaces the cold segments of the mirror with compressed ones (segments.h), one at a time.
 *
 * It has its own thread, and shares no lock with the mirror's, so no change waits for it.
 *
 * Threads: the loop thread; jobs run on the thread "compress", which exists only with the setting. */
#pragma once

#include "base/clock.h"
#include "base/error.h"

struct compressor;
struct config;
struct uv_loop_s;

enum error_code compressor_open(struct uv_loop_s *loop, struct clock clock, const struct config *config,
                                struct compressor **out, struct error *error) MUST_USE;
/** Starts a job when it is time; call it several times a second. */
void compressor_turn(struct compressor *self);
/** Gives up the segment that is under way; it stays as it was. */
void compressor_close(struct compressor *self);
