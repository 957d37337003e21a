/* Which entry is being applied, in a file that outlives the process, however that ends.
 *
 * The file is mapped: to note an entry is one store to memory, and the kernel keeps it. A power cut may lose it. When a failed
 * check or a signal ends the process, the last line in the log names the entry, and what to do; when nothing could be
 * written (out of memory), the start after the next one does. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

struct applying {
    _Atomic uint64_t *file; /* what is being applied; what the last run ended with. NULL: there is no file */
};

/** Looks at how the last runs ended, and begins anew. Without the file everything else works. */
void applying_open(struct applying *self, const char *data_dir);
void applying_close(struct applying *self);

/** The entry at which a stopped node crashed most recently. @return 0: no crash is on record */
uint64_t applying_last_crash(const char *data_dir);
/** At a node that is stopped: prints it when the last run ended while it applied an entry. */
void applying_warn(const char *data_dir);
