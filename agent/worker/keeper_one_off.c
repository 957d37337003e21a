/* A keeper treats a one-off command like a worker that is never restarted. So limits and `stop_after`
 * apply to the command, and the processes that it forks are stopped with it. */
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>

#include "agent/worker/keeper_internal.h"
#include "base/archive/artifact_commands.h"

enum error_code keeper_one_off_choose(struct keeper *self, struct error *error)
{
    struct artifact_worker *worker = &self->artifact.worker;
    char *const *arguments = self->one_off + 1;
    size_t count = 0;
    while (arguments[count] != NULL)
        count++;
    const struct artifact_command *command =
        artifact_commands_find(&self->artifact, self->one_off[0], count > 0, error);
    if (command == NULL)
        return error->code;
    worker->command_count = command->word_count + count;
    worker->command = arena_new(&self->arena, worker->command_count * sizeof *worker->command);
    for (size_t i = 0; i < worker->command_count; i++)
        worker->command[i] = i < command->word_count ? command->words[i] : arguments[i - command->word_count];
    worker->probe = (struct artifact_probe){0};
    worker->listen_count = worker->after_stop_count = 0;
    worker->stop_signal_number = 0;
    return ERROR_OK;
}

/** A command that exits with 0 after being signalled hasn't finished its work. */
void keeper_one_off_note_end(struct keeper *self, int how)
{
    char *last = self->status.last;
    if (self->is_overdue)
        (void)text_print(last, KEEPER_REASON_BYTES, "it took longer than %" PRIu64 " s, and was stopped",
                         self->limit_seconds);
    else if (self->stopping)
        (void)text_print(last, KEEPER_REASON_BYTES, KEEPER_STOPPED);
    else if (WIFEXITED(how))
        (void)text_print(last, KEEPER_REASON_BYTES, KEEPER_EXIT_CODE "%d", WEXITSTATUS(how));
    else if (!group_memory_blame(&self->memory, last))
        (void)text_print(last, KEEPER_REASON_BYTES, "signal %d (%s)", WTERMSIG(how),
                         strsignal(WTERMSIG(how)));
    self->stopping = true;
}
