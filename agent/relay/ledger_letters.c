/* Handles many dead letters at once. */
#include <string.h>

#include "agent/relay/ledger_internal.h"

/** The records of one step, all of one peer. The lock is free between two steps, so transfers go on. */
struct step {
    struct arena arena;
    struct bytes after; /* the last key that was looked at */
    struct record *records;
    size_t count;
    bool more;
};

static bool is_chosen(const struct ledger_choice *choice, const struct record *record)
{
    return (!choice->stream || strcmp(choice->stream, record->segment.stream) == 0) &&
           (choice->until_ms == 0 || record->updated_ms <= choice->until_ms);
}

static enum error_code read_step(struct ledger *self, enum record_state state,
                                 const struct ledger_choice *choice, struct step *step, struct error *error)
{
    struct span key, value;
    struct place place;
    enum error_code code = ERROR_OK;
    SCOPED_BYTES(end, 0);
    record_index_prefix(state, choice->peer, &end);
    end.data[end.length - 1]++;
    bytes_append(&step->after, "", 1);
    arena_clear(&step->arena);
    step->records = arena_new(&step->arena, LEDGER_BATCH_MAX * sizeof *step->records);
    step->count = 0;
    struct kv_iterator *iterator =
        kv_iterate(self->kv, NULL, bytes_span(&step->after), bytes_span(&end), false);
    step->after.length--;
    for (size_t i = 0; (step->more = kv_iterator_next(iterator, &key, &value)) && i < LEDGER_BATCH_MAX; i++) {
        struct record *record = &step->records[step->count];
        if (!record_index_read(key, &place.peer, &place.id, &place.order))
            code = error_set(error, ERROR_CORRUPT, "the ledger has a key that it can't read");
        else if (step->count > 0 && strcmp(place.peer, step->records[0].peer) != 0)
            break;
        else if ((code = record_read(self, place.id, place.peer, &step->arena, record, error)) ==
                 ERROR_NOT_FOUND)
            code = error_set(error, ERROR_CORRUPT, "the ledger contradicts itself");
        if (code != ERROR_OK)
            break;
        step->count += is_chosen(choice, record);
        bytes_clear(&step->after);
        bytes_append(&step->after, key.data, key.bytes);
    }
    struct error closing = {0};
    if (kv_iterator_close(iterator, code == ERROR_OK ? error : &closing) != ERROR_OK && code == ERROR_OK)
        code = error->code;
    return ledger_mend(self, code, error);
}

/** Called with the lock held. */
typedef enum error_code step_fn(struct ledger *self, struct step *step, void *context, struct error *error);

static enum error_code walk_chosen(struct ledger *self, enum record_state state,
                                   const struct ledger_choice *choice, step_fn *visit, void *context,
                                   struct error *error)
{
    struct step step = {.more = true};
    enum error_code code = ERROR_OK;
    arena_init(&step.arena, 2 * (size_t)LEDGER_MEMORY);
    bytes_init(&step.after, 0);
    record_index_prefix(state, choice->peer, &step.after);
    while (step.more && code == ERROR_OK) {
        pthread_mutex_lock(&self->lock);
        code = read_step(self, state, choice, &step, error);
        if (code == ERROR_OK && step.count > 0)
            code = visit(self, &step, context, error);
        pthread_mutex_unlock(&self->lock);
    }
    bytes_done(&step.after);
    arena_done(&step.arena);
    return code;
}

/* --- looking --- */

struct looker {
    void (*visit)(void *context, const struct record *record);
    void *context;
};

static enum error_code show_step(struct ledger *self, struct step *step, void *context, struct error *error)
{
    const struct looker *looker = context;
    (void)self, (void)error;
    for (size_t i = 0; i < step->count; i++)
        looker->visit(looker->context, &step->records[i]);
    return ERROR_OK;
}

enum error_code ledger_each(struct ledger *self, enum record_state state, const struct ledger_choice *choice,
                            void (*visit)(void *context, const struct record *record), void *context,
                            struct error *error)
{
    return walk_chosen(self, state, choice, show_step, &(struct looker){visit, context}, error);
}

/* --- ordering --- */

struct sweep {
    enum ledger_sweep what;
    bool really;
    struct ledger_swept *out;
};

static enum error_code retry_step(struct ledger *self, struct step *step, struct error *error)
{
    struct change change = change_begin(self);
    for (size_t i = 0; i < step->count; i++) {
        step->records[i].refusals = 0;
        step->records[i].doubt = true;
        (void)record_move(&change, &step->records[i], RECORD_RETRY);
    }
    return change_end(&change, true, error);
}

static enum error_code sweep_step(struct ledger *self, struct step *step, void *context, struct error *error)
{
    const struct sweep *sweep = context;
    if (sweep->what == LEDGER_RETRY && !is_peer(self, step->records[0].peer)) {
        sweep->out->left += step->count;
        return ERROR_OK;
    }
    if (sweep->really &&
        (sweep->what == LEDGER_RETRY ? retry_step(self, step, error)
                                     : records_purge(self, step->records, step->count, error)) != ERROR_OK)
        return error->code;
    sweep->out->count += step->count;
    for (size_t i = 0; i < step->count; i++)
        sweep->out->bytes += step->records[i].segment.bytes;
    return ERROR_OK;
}

enum error_code ledger_sweep(struct ledger *self, enum ledger_sweep what, const struct ledger_choice *choice,
                             bool really, struct ledger_swept *out, struct error *error)
{
    *out = (struct ledger_swept){0};
    return walk_chosen(self, RECORD_DEADLETTER, choice, sweep_step, &(struct sweep){what, really, out},
                       error);
}
