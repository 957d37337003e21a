#include "node/retired/conversion.h"

#include <inttypes.h>

#include "base/disk/disk.h"
#include "base/logger.h"
#include "consensus/consensus.h"
#include "fsm/result.h"
#include "fsm/retired/converted.h"
#include "fsm/retired/retired.h"

#define MAKING "state.converting"

struct replay {
    struct conversion *conversion;
    struct fsm *fsm;
    struct fsm_state state;
    bool lacks_records;
};

/* The founder was the only voter, so a log is committed at least as far as its first record. */
static bool is_complete(const struct replay *self)
{
    return self->state.index >= self->conversion->last_index && self->state.audit_seq > 0;
}

static void name_refusal(const struct audit_record *records, size_t count, const struct result *result)
{
    for (size_t i = 0; i < count; i++)
        if (records[i].seq == result->audit_seq)
            log_warn("convert",
                     "a recorded change is missing from the converted state: repeat it if it is needed",
                     "seq=%" PRIu64 " event=%s resource=%s code=%s", records[i].seq, records[i].event_name,
                     records[i].resource != NULL ? records[i].resource : "", result_name(result->code));
}

static enum error_code replay_entry(void *context, const struct entry *entry, struct error *error)
{
    struct replay *self = context;
    struct conversion *conversion = self->conversion;
    struct result result;
    size_t count = 0;
    if (is_complete(self) || conversion->stop)
        return error_set(error, ERROR_CLOSED, "this node is shutting down");
    if (entry->index != self->state.index + 1)
        return error_set(error, ERROR_CORRUPT, "the log lacks entry %" PRIu64, self->state.index + 1);
    const struct audit_record *records = tail_take(conversion->tail, entry->index, &count);
    if (retired_replay(self->fsm, entry, records, count, &result, error) != ERROR_OK)
        return error->code;

    if (count > 0 && !result_succeeded(result.code)) {
        conversion->refused++;
        name_refusal(records, count, &result);
    }
    const uint64_t seq_before = self->state.audit_seq;
    fsm_describe(self->fsm, &self->state);
    /* After a crash, the last entries mostly had no records. A gap in the trail shows a loss, and so does a new record. */
    self->lacks_records |= records == NULL && (entry->index < tail_last_index(conversion->tail) ||
                                               self->state.audit_seq > seq_before);
    conversion->index = entry->index;
    return ERROR_OK;
}

static enum error_code replay_log(struct conversion *self, struct fsm *fsm, struct error *error)
{
    char log[PATH_TEXT_BYTES], state_folder[NAME_BYTES_MAX];
    struct replay replay = {.conversion = self, .fsm = fsm};
    struct error why = {0};
    fsm_describe(fsm, &replay.state);
    path_join(log, self->data_dir, "log");
    self->tail->taken = 0;
    const enum error_code code =
        is_complete(&replay)
            ? ERROR_OK
            : consensus_look(log, state_folder, replay.state.index + 1, replay_entry, &replay, &why);
    if (is_complete(&replay)) /* the visitor ended the scan early by returning an error */
        return replay.lacks_records ? retired_pause_releases(fsm, error) : ERROR_OK;
    *error = why;
    return code != ERROR_OK
               ? code
               : error_set(error, ERROR_CORRUPT, "the log ends at entry %" PRIu64 ", before %" PRIu64,
                           replay.state.index, self->last_index);
}

/* Damage must show before the switch: afterwards the others would wait for a state that they can't fetch. */
static enum error_code convert_copy(struct conversion *self, const char *folder, struct error *error)
{
    struct fsm *fsm = NULL;
    struct fsm_state state;
    if (fsm_open(folder, false, &fsm, error) != ERROR_OK)
        return error->code;
    const bool is_done = fsm_verify(fsm, error) == ERROR_OK && retired_lift(fsm, error) == ERROR_OK &&
                         replay_log(self, fsm, error) == ERROR_OK && converted_mark(fsm, error) == ERROR_OK &&
                         fsm_flush(fsm, error) == ERROR_OK;
    fsm_describe(fsm, &state);
    state_to_machine(&state, &self->result);
    fsm_close(fsm);
    return is_done ? path_sync(folder, error) : error->code;
}

static enum error_code copy_state(struct conversion *self, const char *folder, struct error *error)
{
    struct state_hold *hold = state_hold(self->state);
    const enum error_code code = fsm_checkpoint(state_held(hold), folder, error);
    state_release(self->state, hold);
    return code;
}

enum error_code conversion_run(struct conversion *self, struct error *error)
{
    char making[PATH_TEXT_BYTES];
    path_join(making, self->data_dir, MAKING);
    self->index = self->refused = 0;
    if (disk_remove(making, error) == ERROR_OK && disk_remove(self->folder, error) == ERROR_OK &&
        copy_state(self, making, error) == ERROR_OK && convert_copy(self, making, error) == ERROR_OK &&
        disk_move(making, self->folder, error) == ERROR_OK)
        return ERROR_OK;
    (void)!disk_remove(making, &(struct error){0}); /* the log may need the space */
    return error->code;
}
