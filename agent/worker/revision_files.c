#include "agent/worker/revision_files.h"

#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

/* Not fuzzed. Input: what the agent has written itself */

#define STATE "state"

struct stored {
    const char *current, *previous, *turn, *next, *fallback, *failure;
    bool is_pending, was_down;
    uint64_t error_limit_bps;
};
#define ID_ROW(member) ROW(stored, member, FIELD_TEXT, .max = REVISION_ID_BYTES - 1)
static const struct field stored_fields[] = {
    ID_ROW(current),
    ID_ROW(previous),
    ROW(stored, turn, FIELD_TEXT, .max = OFFER_ID_BYTES - 1),
    ID_ROW(next),
    ID_ROW(fallback),
    ROW(stored, failure, FIELD_TEXT, .max = RESTART_DETAIL_BYTES - 1),
    ROW(stored, is_pending, FIELD_BOOL),
    ROW(stored, was_down, FIELD_BOOL),
    ROW(stored, error_limit_bps, FIELD_U64),
};
/* Not fuzzed as "settings on a host": what the agent has written itself; test_revision_files.c reads it */
static const struct schema stored_schema = SCHEMA("settings on a host", struct stored, stored_fields);

/* Agents of 0.7.0 refuse a record with a new field. So a turn without an error limit keeps its marks in that field, on top of a
 * limit that no worker can exceed. */
#define NO_LIMIT_BPS 10000u
enum mark { MARK_ON_TRIAL = 1, MARK_CANARY = 2, MARK_HAS_LEFT = 4, MARK_OWES_RESTART = 8 };

static uint64_t pack_limit(const struct revisions *state)
{
    return state->error_limit_bps != 0
               ? state->error_limit_bps
               : NO_LIMIT_BPS + (state->on_trial ? MARK_ON_TRIAL : 0u) +
                     (state->is_canary ? MARK_CANARY : 0u) + (state->has_left ? MARK_HAS_LEFT : 0u) +
                     (state->owes_restart ? MARK_OWES_RESTART : 0u);
}

/* An agent of 0.7.0 that takes a revision outside a turn forgets `next`, but keeps the marks. */
static void unpack_limit(uint64_t stored, struct revisions *out)
{
    const uint64_t marks = stored >= NO_LIMIT_BPS && out->next[0] ? stored - NO_LIMIT_BPS : 0;
    out->error_limit_bps = stored < NO_LIMIT_BPS ? stored : 0;
    out->on_trial = marks & MARK_ON_TRIAL;
    out->is_canary = marks & MARK_CANARY;
    out->has_left = marks & MARK_HAS_LEFT;
    out->owes_restart = marks & MARK_OWES_RESTART;
}

#define COPY(place, text) ((void)text_print(place, sizeof(place), "%s", (text) ? (text) : ""))

static void make_path(char out[PATH_TEXT_BYTES], const char *folder, const char *name)
{
    (void)text_print(out, PATH_TEXT_BYTES, "%s/settings%s%s", folder, name[0] ? "/" : "", name);
}

/* --- reading --- */

enum error_code revision_files_read_state(const char *folder, struct revisions *out, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct stored stored = {0};
    struct error fault = {0};
    make_path(path, folder, STATE);
    SCOPED_BYTES(packed, 0);
    SCOPED_ARENA(arena, REVISION_MEMORY);
    if (disk_small_read(path, &packed, &fault) != ERROR_OK ||
        schema_unpack(&stored_schema, bytes_span(&packed), &arena, &stored, &fault) != ERROR_OK)
        stored = (struct stored){0};
    *out = (struct revisions){.is_pending = stored.is_pending, .was_down = stored.was_down};
    COPY(out->current, stored.current);
    COPY(out->previous, stored.previous);
    COPY(out->turn, stored.turn);
    COPY(out->next, stored.next);
    COPY(out->fallback, stored.fallback);
    COPY(out->failure, stored.failure);
    unpack_limit(stored.error_limit_bps, out);
    return fault.code == ERROR_OK || fault.code == ERROR_NOT_FOUND
               ? ERROR_OK
               : error_set(error, fault.code, "%s", fault.message);
}

enum error_code revision_files_read(const char *folder, const char *id, struct arena *arena,
                                    struct revision *out, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct bytes packed;
    *out = (struct revision){.id = ""};
    if (revisions_are_same(id, NULL))
        return ERROR_OK;
    make_path(path, folder, id);
    bytes_init(&packed, 0);
    enum error_code code = file_read(path, &packed, error);
    if (code == ERROR_OK &&
        schema_unpack(&revision_schema, bytes_span(&packed), arena, out, NULL) != ERROR_OK)
        code = error_set(error, ERROR_CORRUPT, "%s is damaged", path);
    bytes_forget(&packed);
    if (code != ERROR_OK)
        *out = (struct revision){.id = ""};
    return code;
}

enum error_code revision_files_read_current(const char *folder, struct arena *arena, struct revision *out,
                                            struct error *error)
{
    struct revisions state;
    *out = (struct revision){.id = ""};
    return revision_files_read_state(folder, &state, error) == ERROR_OK
               ? revision_files_read(folder, state.current, arena, out, error)
               : error->code;
}

/* --- writing --- */

struct sweep {
    const char *folder;
    const struct revisions *state;
    struct error *error;
};

static bool is_named(const struct revisions *state, const char *id)
{
    const char *const ids[] = {state->current, state->previous, state->next, state->fallback};
    return text_is_listed(ids, sizeof ids / sizeof ids[0], id);
}

static void remove_unnamed(void *context, const char *name)
{
    const struct sweep *self = context;
    char path[PATH_TEXT_BYTES];
    make_path(path, self->folder, name);
    if (strcmp(name, STATE) != 0 && !is_named(self->state, name))
        (void)!disk_remove(path, self->error);
}

/* It replaces a file of that name, which may be damaged. */
static enum error_code store_revision(const char *folder, const struct revision *given, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct bytes packed;
    make_path(path, folder, given->id);
    bytes_init(&packed, 0);
    schema_pack(&revision_schema, given, &packed);
    const enum error_code code = file_make(path, bytes_span(&packed), 0600, true, error);
    bytes_forget(&packed);
    return code;
}

static enum error_code provide(const char *folder, const char *id, const struct revision *given,
                               struct error *error)
{
    struct revision there;
    SCOPED_ARENA(arena, REVISION_MEMORY);
    const bool is_there = revision_files_read(folder, id, &arena, &there, &(struct error){0}) == ERROR_OK;
    return is_there ? ERROR_OK
           : given != NULL && strcmp(given->id, id) == 0
               ? store_revision(folder, given, error)
               : error_set(error, ERROR_NOT_FOUND, "revision %s of the settings is missing", id);
}

enum error_code revision_files_write(const char *folder, const struct revisions *state,
                                     const struct revision *given, struct error *error)
{
    const struct stored stored = {state->current,    state->previous, state->turn,
                                  state->next,       state->fallback, state->failure,
                                  state->is_pending, state->was_down, pack_limit(state)};
    char own[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    struct error left = {0};
    make_path(own, folder, "");
    make_path(path, folder, STATE);
    if (disk_folder_make(own, error) != ERROR_OK ||
        provide(folder, state->is_pending ? state->next : state->current, given, error) != ERROR_OK)
        return error->code;
    SCOPED_BYTES(packed, DISK_SMALL_BYTES_MAX);
    schema_pack(&stored_schema, &stored, &packed);
    const enum error_code code = disk_small_write(path, bytes_span(&packed), error);
    if (code == ERROR_OK) /* what stays goes with the next write */
        (void)!disk_list(own, remove_unnamed, &(struct sweep){folder, state, &left}, &left);
    return code;
}
