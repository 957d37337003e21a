#include "node/retired/stored.h"

#include <string.h>

#include "base/bytes.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/levels.h"
#include "consensus/consensus.h"
#include "fsm/retired/retired.h"
#include "fsm/trail/events.h"
#include "node/retired/tail.h"
#include "node/state/state.h"

/* Not fuzzed. Input: numbers in audit records that match their hashes */

struct founding {
    struct fsm *fsm;
    bool is_retired;
};

static enum error_code find_founding(void *context, const struct entry *entry, struct error *error)
{
    struct founding *founding = context;
    if (entry->type != ENTRY_COMMAND)
        return ERROR_OK;
    founding->is_retired = retired_is_founding(founding->fsm, entry);
    return error_set(error, ERROR_CLOSED, "only the first command matters");
}

bool stored_log_is_retired(const char *data_dir, struct fsm *fsm)
{
    char log[PATH_TEXT_BYTES], state_folder[NAME_BYTES_MAX];
    struct founding founding = {.fsm = fsm};
    struct fsm_state state;
    fsm_describe(fsm, &state);
    path_join(log, data_dir, "log");
    if (state.audit_seq == 0)
        (void)!consensus_look(log, state_folder, 1, find_founding, &founding, &(struct error){0});
    return founding.is_retired;
}

/* --- --check-config --- */

static bool record_reaches(const struct audit_record *record, const char *event, const char *field,
                           uint64_t floor)
{
    const char *text = audit_field(record, field);
    uint64_t number = 0;
    return strcmp(record->event_name, event) == 0 && record->outcome == AUDIT_SUCCESS && text != NULL &&
           parse_u64(text, UINT32_MAX, &number) && number >= floor;
}

/* A running node stores its state only now and then, so it may have been raised a moment ago. */
static bool was_raised_since(const char *data_dir, const struct fsm_state *state)
{
    struct tail tail;
    bool has_level = state->level >= LEVEL_FLOOR;
    /* An empty state doesn't show its schema. */
    bool has_schema = state->schema >= SCHEMA_FLOOR || state->audit_seq == 0;
    tail_init(&tail, data_dir, state->audit_seq, UINT64_MAX);
    for (size_t i = 0; i < tail.count; i++) {
        has_level |= record_reaches(&tail.records[i], EVENT_SYSTEM_LEVEL_RAISED, "level", LEVEL_FLOOR);
        has_schema |= record_reaches(&tail.records[i], EVENT_SYSTEM_SCHEMA_MIGRATED, "schema", SCHEMA_FLOOR);
    }
    tail_done(&tail);
    return has_level && has_schema;
}

static enum error_code stop_looking(void *, const struct entry *, struct error *error)
{
    return error_set(error, ERROR_CLOSED, "only the name of the state's folder matters");
}

static bool is_retired(const char *data_dir)
{
    char path[PATH_TEXT_BYTES], folder[NAME_BYTES_MAX] = "";
    struct fsm *fsm = NULL;
    struct fsm_state state;
    path_join(path, data_dir, "log");
    if (!disk_exists(path))
        return false;
    (void)!consensus_look(path, folder, 1, stop_looking, NULL, &(struct error){0});
    path_join(path, data_dir, folder);
    if (folder[0] == '\0' || fsm_open_read(path, &fsm, &(struct error){0}) != ERROR_OK)
        return false;
    fsm_describe(fsm, &state);
    const bool was_retired = retired_is_state(fsm) || stored_log_is_retired(data_dir, fsm);
    fsm_close(fsm);
    return was_retired && !was_raised_since(data_dir, &state);
}

enum error_code stored_check_floor(const char *data_dir, struct error *error)
{
    if (!is_retired(data_dir))
        return ERROR_OK;
    return error_set(
        error, ERROR_CONFLICT,
        "the settings are valid, but the data in %.120s is older than level %u with schema %u, so this "
        "version can't replace one node at a time. Make a backup, stop all nodes, install this version "
        "on each, and start them: they convert the data, and there is no way back. See "
        "docs/runbooks/convert.md",
        data_dir, LEVEL_FLOOR, SCHEMA_FLOOR);
}
