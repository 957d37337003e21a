/* Invariants whose breach is a bug, but no reason to stop a cluster.
 *
 * Every node applies the same entry, so a CHECK() in the state machine stops them all, and with them the stop button. An invariant
 * aborts tests and the simulator instead. A node logs and counts it, and goes on as if nobody had looked. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

/** The condition must have no effect. @param ...  printf, to say which record breaks it */
#define INVARIANT(condition, ...)                                                                            \
    do {                                                                                                     \
        static atomic_flag is_logged = ATOMIC_FLAG_INIT;                                                     \
        if (__builtin_expect(!(condition), 0))                                                               \
            invariant_note_breach(&is_logged, __FILE__, __LINE__, #condition, __VA_ARGS__);                  \
    } while (0)

/** For INVARIANT(). Each place is logged once, since a broken record is written again and again. */
void invariant_note_breach(atomic_flag *is_logged, const char *file, int line, const char *condition,
                           const char *format, ...) __attribute__((format(printf, 5, 6)));
/** From now on, a breach doesn't abort, unless a test has set AUTONOMY_STRICT. Call it before other threads start. */
void invariants_tolerate(void);
uint64_t invariants_count_breaches(void);
