#include "node/backup/access_today.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "consensus/consensus.h"
#include "fsm/access/access_keep.h"
#include "fsm/access/credential.h"
#include "fsm/fsm.h"
#include "node/backup/restore.h"

#define SCRATCH ".restore-making" /* removed by the next start, if this one ends in the middle */
#define BACKUP  "of the backup"

#define TOKEN_ARENA_BYTES (64u * 1024u)

/* --- the note --- */

static bool is_settled(const json_t *note)
{
    const char *access = json_string_value(json_object_get(note, ACCESS_MEMBER));
    return access != NULL && strcmp(access, ACCESS_OPEN) != 0;
}

bool access_today_is_lost(const json_t *note)
{
    return text_same(json_string_value(json_object_get(note, ACCESS_MEMBER)), BACKUP);
}

struct token_list {
    struct view *view;
    struct bytes *out;
    uint64_t of_hosts;
};

static bool list_token(void *context, struct span key, struct span value)
{
    struct token_list *self = context;
    struct credential token;
    char id[CREDENTIAL_ID_BYTES];
    SCOPED_ARENA(arena, TOKEN_ARENA_BYTES);
    const bool is_read =
        key.bytes == 1 + DIGEST_BYTES && view_unpack(self->view, &credential_schema, value, &arena, &token);
    if (is_read && principal_is_host(token.principal)) {
        self->of_hosts++;
    } else if (is_read) {
        credential_id((const uint8_t *)key.data + 1, id);
        bytes_printf(self->out, "  %s  %s\n", id, token.principal);
    }
    return is_read;
}

enum error_code access_today_list_tokens(const char *data_dir, struct bytes *out, struct error *error)
{
    const struct store_key all = store_key1('C', span_of(NULL, 0));
    char folder[PATH_TEXT_BYTES];
    struct fsm *fsm = NULL;
    path_join(folder, data_dir, RESTORE_STORE);
    if (fsm_open_read(folder, &fsm, error) != ERROR_OK)
        return error->code;
    struct token_list list = {.view = view_open(fsm), .out = out};
    view_scan(list.view, &all, false, list_token, &list);
    if (list.of_hosts > 0)
        bytes_printf(out, "  %" PRIu64 " of hosts\n", list.of_hosts);
    const enum error_code code = view_result(list.view, error);
    view_close(list.view);
    fsm_close(fsm);
    return code;
}

/* --- today's state --- */

/** Commands that decide who may do what are carried out, and nothing else: the log may hold what ended this node. */
static enum error_code replay(void *context, const struct entry *entry, struct error *error)
{
    struct fsm *fsm = context;
    struct entry own = *entry;
    struct result result;
    if (entry->type != ENTRY_COMMAND || !fsm_access_depends_on(entry->data)) {
        own.type = ENTRY_BARRIER;
        own.data = span_of(NULL, 0);
    }
    return fsm_apply(fsm, &own, 1, &result, error);
}

static enum error_code skip(void *context, const struct entry *entry, struct error *error)
{
    (void)context, (void)entry, (void)error;
    return ERROR_OK;
}

/** A copy of the state in `data_dir`, brought up to the end of its log. */
static enum error_code open_today(const char *data_dir, const char *scratch, struct fsm **out,
                                  struct error *error)
{
    char log[PATH_TEXT_BYTES], folder[PATH_TEXT_BYTES], name[NAME_BYTES_MAX];
    struct fsm *fsm = NULL;
    struct fsm_state state;
    path_join(log, data_dir, "log");
    if (!disk_exists(log))
        return error_set(error, ERROR_NOT_FOUND, "there is no log in %s", data_dir);
    if (consensus_look(log, name, UINT64_MAX, skip, NULL, error) != ERROR_OK)
        return error->code;
    path_join(folder, data_dir, name);
    if (fsm_open(folder, false, &fsm, error) != ERROR_OK)
        return error->code;
    enum error_code code = fsm_checkpoint(fsm, scratch, error);
    fsm_close(fsm);
    if (code != ERROR_OK || (code = fsm_open(scratch, false, &fsm, error)) != ERROR_OK)
        return code;
    fsm_describe(fsm, &state);
    code = consensus_look(log, name, state.index + 1, replay, fsm, error);
    if (code == ERROR_OK)
        *out = fsm;
    else
        fsm_close(fsm);
    return code;
}

/* --- keeping --- */

static bool has_tokens(struct fsm *fsm)
{
    const struct page first = {.limit = 1};
    struct error ignored = {0};
    json_t *page = NULL;
    struct view *view = view_open(fsm);
    const bool has = view_credentials(view, &first, &page, &ignored) == ERROR_OK &&
                     json_array_size(json_object_get(page, "items")) > 0;
    view_close(view);
    json_decref(page);
    return has;
}

/** @param today  NULL: it isn't there */
static enum error_code keep(struct fsm *today, const char *ready, json_t *note, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    struct fsm *restored = NULL;
    path_join(folder, ready, RESTORE_STORE);
    if (fsm_open(folder, false, &restored, error) != ERROR_OK)
        return error->code;
    enum error_code code = today ? fsm_keep_access(restored, today, error) : ERROR_CONFLICT;
    const bool is_old = code == ERROR_CONFLICT && has_tokens(restored);
    if (code == ERROR_CONFLICT) {
        *error = (struct error){0};
        code = fsm_revoke_people(restored, error);
    }
    fsm_close(restored);
    if (code != ERROR_OK)
        return code;
    *error = (struct error){0};
    json_object_set_new(note, ACCESS_MEMBER, json_string(is_old ? BACKUP : "of today"));
    return restore_note_write(ready, note, error);
}

enum error_code access_today_keep_of(struct fsm *today, const char *ready, struct error *error)
{
    json_t *note = NULL;
    enum error_code code = restore_note_read(ready, &note, error);
    if (code == ERROR_OK && !is_settled(note))
        code = keep(today, ready, note, error);
    json_decref(note);
    return code;
}

static bool is_the_disk(enum error_code code)
{
    return code == ERROR_IO || code == ERROR_NO_SPACE || code == ERROR_LOCKED || code == ERROR_BUSY;
}

enum error_code access_today_keep(const char *data_dir, const char *ready, struct error *error)
{
    char scratch[PATH_TEXT_BYTES];
    struct fsm *today = NULL;
    json_t *note = NULL;
    struct error ignored = {0};
    path_join(scratch, data_dir, SCRATCH);
    if (restore_note_read(ready, &note, error) != ERROR_OK)
        return error->code;
    enum error_code code = ERROR_OK;
    if (!is_settled(note)) {
        code = disk_remove(scratch, error);
        if (code == ERROR_OK)
            code = open_today(data_dir, scratch, &today, error);
        if (code != ERROR_OK && code != ERROR_NOT_FOUND && !is_the_disk(code))
            log_warn("backup", "who may use the cluster today can't be read", "error=\"%s\"", error->message);
        if (!is_the_disk(code))
            code = keep(today, ready, note, error);
        fsm_close(today);
        (void)!disk_remove(scratch, &ignored);
    }
    json_decref(note);
    return code;
}
