#include "agent/worker/after_stop.h"

#include <stdio.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/logger.h"

/* Not fuzzed. Input: what a keeper has written */

#define FILE_NAME "after_stop" /* OWED, a blank, FAILURE */

void after_stop_read(const char *run, const char *likely, struct after_stop *out)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    *out = (struct after_stop){0};
    path_join(path, run, FILE_NAME);
    SCOPED_BYTES(content, 0);
    const enum error_code code = disk_small_read(path, &content, &error);
    bytes_append(&content, "", 1);
    const char *text = (const char *)content.data;
    const size_t length = strspn(text, "0123456789abcdef");
    if (code == ERROR_OK && text[length] == ' ' && (length == 0 || length == SHA256_TEXT_BYTES - 1)) {
        memcpy(out->owed, text, length);
        (void)text_print(out->failure, sizeof out->failure, "%s", text + length + 1);
        utf8_mend(out->failure);
    } else if (code != ERROR_NOT_FOUND) {
        (void)text_print(out->owed, sizeof out->owed, "%s", likely);
    }
}

void after_stop_write(const char *run, const struct after_stop *self)
{
    char path[PATH_TEXT_BYTES], text[sizeof *self];
    struct error error = {0};
    path_join(path, run, FILE_NAME);
    (void)text_print(text, sizeof text, "%s %s", self->owed, self->failure);
    if (disk_small_write(path, span_text(text), &error) != ERROR_OK ||
        disk_sync_parent(run, &error) != ERROR_OK)
        log_warn("keeper", "the state of after_stop can't be recorded", "why=\"%s\"", error.message);
}
