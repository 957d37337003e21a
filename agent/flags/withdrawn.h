/* Remembers when staged flag changes and released files came to this host and were taken back, for the readers that they may have harmed.
 *
 * No I/O, clock or lock. Nothing is stored, so a restarted agent knows of no earlier withdrawal. */
#pragma once

#include <stdint.h>

struct json_t;

/** The time for which a change was on this host, by the steady clock. Zeros: there was none. */
struct flag_exposure {
    uint64_t from_ms, until_ms;
};

/** Zeros are an empty one. */
struct withdrawn_flags {
    struct json_t *current; /* {name: {flags, readers, from_ms}} of the changes that the host has */
    struct json_t *ended;   /* [{readers, from_ms, until_ms}], the newest last */
};

/** Follows the host's list of staged changes. @param shared  the file that holds from now on; it has the changes that completed */
void withdrawn_flags_follow(struct withdrawn_flags *self, const struct json_t *staged,
                            const struct json_t *shared, uint64_t now_ms);
/** Adds files that were rolled back. @param readers  their names, none for all; the reference is taken */
void withdrawn_flags_add_files(struct withdrawn_flags *self, struct json_t *readers,
                               struct flag_exposure exposure);
/** The last change that was taken back from this reader. */
struct flag_exposure withdrawn_flags_find(const struct withdrawn_flags *self, const char *artifact);
void withdrawn_flags_done(struct withdrawn_flags *self);
