#include "node/offline/skip_report.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "fsm/entry_skip.h"
#include "node/requests/internal.h"
#include "node/requests/outbox.h"

/* Not fuzzed. Input: what the node has written itself, with a checksum */

#define PATH_BYTES 1200u

struct skip_report {
    struct service *service;
    char path[PATH_BYTES];
    json_t *entries; /* [{index, operator, reason}]; empty on nearly every node, always */
    struct outbox *outbox;
};

static void path_make(char path[PATH_BYTES], const char *data_dir)
{
    snprintf(path, PATH_BYTES, "%s/skipped", data_dir);
}

/** @return an empty list when there is no file */
static enum error_code file_read(const char *path, json_t **out, struct error *error)
{
    SCOPED_BYTES(text, DISK_SMALL_BYTES_MAX);
    enum error_code code = disk_small_read(path, &text, error);
    *out = NULL;
    if (code == ERROR_OK)
        code = json_parse(bytes_span(&text), out, error);
    if (code != ERROR_OK && code != ERROR_NOT_FOUND)
        return code;
    if (!*out)
        *out = json_array();
    return ERROR_OK;
}

/* Rare enough to let the loop wait for the disk. */
static enum error_code file_write(const char *path, const json_t *entries, struct error *error)
{
    if (json_array_size(entries) == 0)
        return disk_remove(path, error);
    char *text = json_dumps(entries, JSON_COMPACT);
    CHECK(text != NULL, "what was JSON becomes text");
    const enum error_code code =
        strlen(text) > DISK_SMALL_BYTES_MAX
            ? error_set(error, ERROR_TOO_BIG, "the reasons have %zu bytes, %u fit: give a shorter one",
                        strlen(text), DISK_SMALL_BYTES_MAX)
            : disk_small_write(path, span_text(text), error);
    free(text);
    return code;
}

/* The command was repeated: its last reason counts. */
static void drop_same(json_t *entries, const json_t *entry)
{
    for (size_t i = json_array_size(entries); i > 0; i--)
        if (json_equal(json_object_get(json_array_get(entries, i - 1), "index"),
                       json_object_get(entry, "index")))
            json_array_remove(entries, i - 1);
}

enum error_code skip_report_add(const char *data_dir, uint64_t index, const char *operator_name,
                                const char *reason, struct error *error)
{
    char path[PATH_BYTES];
    json_t *entries = NULL, *entry = json_pack("{s:I, s:s, s:s}", "index", (json_int_t)index, "operator",
                                               operator_name, "reason", reason);
    if (!entry)
        return error_set(error, ERROR_INVALID, "the operator or the reason is not UTF-8");
    path_make(path, data_dir);
    enum error_code code = file_read(path, &entries, error);
    if (code == ERROR_OK) {
        drop_same(entries, entry);
        json_array_append(entries, entry);
        code = file_write(path, entries, error);
        json_decref(entries);
    }
    json_decref(entry);
    return code;
}

/* --- while the node runs --- */

struct skip_report *skip_report_open(struct service *service)
{
    struct skip_report *self = memory_zero(1, sizeof *self);
    struct error error = {0};
    self->service = service;
    self->outbox = outbox_open(service);
    path_make(self->path, service->config->data_dir);
    if (file_read(self->path, &self->entries, &error) != ERROR_OK) {
        log_warn("skip-entry", "can't read who skipped an entry here, and why", "path=%s error=\"%s\"",
                 self->path, error.message);
        self->entries = json_array();
    }
    return self;
}

static void first_drop(struct skip_report *self)
{
    struct error error = {0};
    json_array_remove(self->entries, 0);
    if (file_write(self->path, self->entries, &error) !=
        ERROR_OK) /* then it is told again after the next start */
        log_warn("skip-entry", "can't write the file", "path=%s error=\"%s\"", self->path, error.message);
}

static bool on_told(struct outbox_item *item, const struct outcome *outcome)
{
    if (outcome)
        first_drop(item->context);
    return true;
}

static void tell(struct skip_report *self, uint64_t index, const json_t *entry)
{
    struct outbox_item *item = memory_zero(1, sizeof *item);
    item->source = AUDIT_CLI;
    snprintf(item->request_id, sizeof item->request_id, "skip-entry/%" PRIu64 "/%s", index,
             self->service->config->name);
    snprintf(item->principal, sizeof item->principal, "%s",
             json_string_value(json_object_get(entry, "operator")));
    const struct entry_skipped body = {.index = index,
                                       .node = self->service->config->name,
                                       .reason = json_string_value(json_object_get(entry, "reason"))};
    item->done = on_told;
    item->context = self;
    outbox_put(self->outbox, item, OWN_COMMAND(entry_skipped_command, body));
}

void skip_report_turn(struct skip_report *self)
{
    struct service *service = self->service;
    const json_t *entry = json_array_get(self->entries, 0);
    if (!entry || service->stopping || !service->joined)
        return;
    const uint64_t index = (uint64_t)json_integer_value(json_object_get(entry, "index"));
    if (service->applied_index < index)
        return;
    if (outbox_is_empty(self->outbox)) {
        struct view *view = state_view(service->state);
        const bool skipped = entry_was_skipped(view_reader(view), index);
        state_view_close(service->state, view);
        if (!skipped) { /* whoever hears of it would stop */
            log_warn("skip-entry", "the entry that was skipped here had never been committed",
                     "index=%" PRIu64, index);
            first_drop(self);
            return;
        }
        tell(self, index, entry);
    }
    outbox_turn(self->outbox);
}

void skip_report_close(struct skip_report *self)
{
    if (!self)
        return;
    outbox_close(self->outbox);
    json_decref(self->entries);
    free(self);
}
