/* A log that no process has open, as it stands on the disk: for whoever wants to know what was decided last. */
#include <stdio.h>

#include "consensus/consensus.h"
#include "consensus/log_internal.h"

/* Fuzzed by: log */

enum error_code consensus_look(const char *folder, char state_folder[NAME_BYTES_MAX], uint64_t first,
                               consensus_look_fn *visit, void *context, struct error *error)
{
    const struct kv_options options = {.wal = true, .read_only = true, .recover_point_in_time = true};
    uint8_t first_key[LOG_KEY_BYTES];
    struct span key, value;
    struct entry entry;
    struct log log = {0};
    enum error_code code = kv_open(folder, &options, &log.kv, error);
    if (code == ERROR_OK)
        code = log_get_state_folder(&log, error);
    if (code == ERROR_OK) {
        snprintf(state_folder, NAME_BYTES_MAX, "%s", log.state_folder);
        struct kv_iterator *iterator =
            kv_iterate(log.kv, NULL, log_entry_key(first, first_key), log_entries_limit(), false);
        while (code == ERROR_OK && kv_iterator_next(iterator, &key, &value)) {
            code = log_entry_decode(key, value, &entry, error);
            if (code == ERROR_OK)
                code = visit(context, &entry, error);
        }
        const enum error_code closing = kv_iterator_close(iterator, code == ERROR_OK ? error : NULL);
        code = code == ERROR_OK ? closing : code;
    }
    kv_close(log.kv);
    return code;
}
