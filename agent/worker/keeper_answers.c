#include "agent/worker/keeper_answers.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/disk/file.h"
#include "base/disk/path.h"

bool keeper_answers_open(struct keeper_answers *self, const char *kind)
{
    *self = (struct keeper_answers){.ends = {-1, -1}};
    bytes_init(&self->text, KEEPER_ANSWERS_BYTES_MAX);
    return strcmp(kind, "compare") != 0 ||
           (pipe2(self->ends, O_CLOEXEC) == 0 && fcntl(self->ends[0], F_SETFL, O_NONBLOCK) == 0);
}

void keeper_answers_read(struct keeper_answers *self)
{
    char block[16384];
    ssize_t got;
    while ((got = read(self->ends[0], block, sizeof block)) > 0 && !self->text.overflow)
        bytes_append(&self->text, block, (size_t)got);
}

enum error_code keeper_answers_close(struct keeper_answers *self, const char *run, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    if (self->ends[0] < 0)
        return ERROR_OK;
    keeper_answers_read(self);
    close(self->ends[0]);
    close(self->ends[1]);
    path_join(path, run, KEEPER_ANSWERS);
    const enum error_code code = self->text.overflow
                                     ? error_set(error, ERROR_TOO_BIG, "it printed more than 1 MiB")
                                     : file_make(path, bytes_span(&self->text), 0600, true, error);
    bytes_done(&self->text);
    return code;
}
