/* Keeps the revision that a node has given, and writes it when the core decides so. */
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "agent/install/unit_internal.h"
#include "agent/worker/given.h"
#include "agent/worker/revision_files.h"
#include "base/logger.h"

void revision_recall(struct unit *self)
{
    struct revisions *state = &self->core.revisions;
    struct revision revision;
    struct error error = {0};
    SCOPED_ARENA(arena, REVISION_MEMORY);
    if (revision_files_read_state(self->folder, state, &error) != ERROR_OK ||
        revision_files_read(self->folder, state->current, &arena, &revision, &error) != ERROR_OK) {
        log_error("unit", "its settings can't be read, so a node must give them again",
                  "artifact=%s why=\"%s\"", self->name, error.message);
        state->current[0] = '\0';
    }
}

void revision_keep_given(struct unit *self, const struct revision *revision)
{
    const uint64_t answer = self->wishes.revision.answer + 1;
    self->wishes.revision = (struct revision_wish){.answer = answer};
    if (revision == NULL)
        return;
    bytes_forget(&self->given);
    bytes_init(&self->given, 0);
    schema_pack(&revision_schema, revision, &self->given);
    if (!revision->is_ordered)
        (void)text_print(self->wishes.revision.id, REVISION_ID_BYTES, "%s", revision_or_none(revision->id));
}

/* A variable such as LD_PRELOAD is code, and this host runs only what is signed. */
static enum error_code check_names(const struct edge_settings *settings, const struct revision *revision,
                                   struct error *error)
{
    for (const struct setting *one = revision->values;
         settings->trusted_key_count > 0 && one < revision->values + revision->count; one++) {
        bool is_allowed = false;
        for (size_t i = 0; i < settings->settings_name_count; i++)
            is_allowed |= fnmatch(settings->settings_names[i], one->name, 0) == 0;
        if (!is_allowed)
            return error_set(
                error, ERROR_DENIED,
                "this host has trusted_keys, and %.60s isn't among the settings_names in its edged.yaml",
                one->name);
    }
    return ERROR_OK;
}

/* The logs may quote secrets to people of another scope, and the masks have them in clear. */
static void forget_scope(const struct unit *self)
{
    static const char *const names[] = {"log", "log.1", "log.before", "log.stopped"};
    char path[PATH_TEXT_BYTES];
    bool has_keeper = false;
    one_offs_forget_output(self);
    for (const struct keepers *side = self->sides; side < self->sides + ARTIFACT_SIDES; side++) {
        for (size_t i = 0; i < 2 * (sizeof names / sizeof names[0]); i++) {
            path_join(path, i % 2 == 0 ? side->worker : side->check, names[i / 2]);
            (void)!truncate(path, 0);
        }
        const bool is_kept = keeper_pid(side->worker) != 0;
        (is_kept ? given_note_move : given_forget_side)(self->folder, side != self->sides);
        has_keeper |= is_kept;
    }
    if (!has_keeper)
        given_forget(self->folder);
}

static enum error_code write_with_room(struct unit *self, const struct revision *given, struct error *error)
{
    const struct room_need need = {.folder = self->folder, .is_urgent = true, .asker = self};
    enum error_code code;
    do
        code = revision_files_write(self->folder, &self->core.revisions, given, error);
    while (code == ERROR_NO_SPACE && room_make(self->owner.room, &need) == ERROR_OK);
    return code;
}

void revision_write(struct unit *self, struct unit_event *result)
{
    const struct revisions *state = &self->core.revisions;
    const char *coming = state->is_pending ? state->next : state->current,
               *leaving = self->core.report.revision;
    struct revision given;
    SCOPED_ARENA(arena, REVISION_MEMORY);
    pthread_mutex_lock(&self->lock);
    const bool has_it =
        self->given.length > 0 &&
        schema_unpack(&revision_schema, bytes_span(&self->given), &arena, &given, NULL) == ERROR_OK &&
        strcmp(given.id, coming) == 0;
    pthread_mutex_unlock(&self->lock);
    const char *fault = has_it ? revision_find_fault(given.values, given.count, &arena) : NULL;
    if (fault != NULL)
        (void)error_set(&result->error, ERROR_INVALID, "%s", fault);
    else if (!has_it || check_names(self->owner.settings, &given, &result->error) == ERROR_OK)
        result->error.code = write_with_room(self, has_it ? &given : NULL, &result->error);
    if (result->error.code != ERROR_OK)
        (void)!revision_files_read_state(self->folder, &result->revisions, &(struct error){0});
    else if (self->core.state == STATE_TAKING_SETTINGS && leaving[0] &&
             !revisions_share_scope(leaving, state->current))
        forget_scope(self);
}
