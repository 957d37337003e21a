/* Stands in front of fsm_apply(), and writes the log of each new state machine to a file in the folder $AUTONOMY_RECORD.
 * For programs that apply entries on one thread. pin.c adds the digests. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "frame.h"
#include "fsm/fsm.h"

#define TAPS_MAX 32u /* a further state machine ends the recording of the oldest */

enum error_code fsm_apply_untapped(struct fsm *self, const struct entry *entries, uint32_t count,
                                   struct result *results, struct error *error);

static struct tap {
    const struct fsm *fsm;
    uint64_t index;
    FILE *file;
} taps[TAPS_MAX];

static struct tap *tap_find(const struct fsm *fsm)
{
    for (size_t i = 0; i < TAPS_MAX; i++)
        if (taps[i].fsm == fsm)
            return &taps[i];
    return NULL;
}

static struct tap *tap_open(const struct fsm *fsm, const char *folder)
{
    static unsigned opened;
    char path[PATH_MAX];
    struct tap *tap = tap_find(fsm); /* a closed one may have had this address */
    if (tap == NULL)
        tap = &taps[opened % TAPS_MAX];
    if (tap->file != NULL)
        fclose(tap->file);
    snprintf(path, sizeof path, "%s/%u", folder, ++opened);
    *tap = (struct tap){.fsm = fsm, .file = fopen(path, "we")};
    CHECK(tap->file != NULL, "can't create %s", path);
    return tap;
}

enum error_code fsm_apply(struct fsm *self, const struct entry *entries, uint32_t count,
                          struct result *results, struct error *error)
{
    static const uint8_t no_digest[FRAME_DIGEST_BYTES];
    const enum error_code code = fsm_apply_untapped(self, entries, count, results, error);
    const char *folder = getenv("AUTONOMY_RECORD");
    if (code != ERROR_OK || folder == NULL || count == 0)
        return code;
    struct tap *tap = entries[0].index == 1 ? tap_open(self, folder) : tap_find(self);
    if (tap == NULL || entries[0].index != tap->index + 1)
        return code;

    struct bytes frames;
    bytes_init(&frames, 0);
    for (uint32_t i = 0; i < count; i++)
        frame_append(&frames, &entries[i], no_digest);
    tap->index += count;
    CHECK(fwrite(frames.data, frames.length, 1, tap->file) == 1 && fflush(tap->file) == 0,
          "can't write into %s", folder);
    bytes_done(&frames);
    return code;
}
