#include "node/requests/several.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"

/* Fuzzed by: route */

struct several {
    several_done_fn *done;
    void *context;
    uint32_t count;
    _Atomic uint32_t holds; /* calls under way, and the thread that makes them */
    struct one {
        struct several *several;
        struct service_call call;
        struct bytes outcome; /* packed */
    } each[];
};

enum error_code several_check_command(struct span command, struct arena *scratch, struct error *error)
{
    struct command_header header;
    if (command.bytes > COMMAND_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "the command has %zu bytes; %u are allowed", command.bytes,
                         COMMAND_BYTES_MAX);
    const enum error_code code = command_inspect(command, scratch, &header, error);
    arena_clear(scratch);
    if (code == ERROR_OK)
        return ERROR_OK;
    error_prefix(error, "the command can't be read");
    return error->code = ERROR_INVALID;
}

/** The last one puts the answer together. The sender asks again for outcomes that don't fit in it. */
static void several_drop(struct several *self)
{
    static const struct outcome left_out = {.error = ERROR_UNKNOWN,
                                            .message = "the leader's answer had no room for it"};
    if (atomic_fetch_sub(&self->holds, 1) > 1)
        return;
    SCOPED_BYTES(body, 0);
    for (struct one *one = self->each; one < self->each + self->count; one++) {
        if (body.length + one->outcome.length > OUTCOME_BYTES_MAX) {
            bytes_clear(&one->outcome);
            outcome_encode(&left_out, &one->outcome);
        }
        several_append(&body, bytes_span(&one->outcome));
        bytes_done(&one->outcome);
    }
    self->done(self->context, bytes_span(&body));
    free(self);
}

static void on_outcome(void *context, const struct outcome *outcome)
{
    struct one *one = context;
    outcome_encode(outcome, &one->outcome);
    several_drop(one->several);
}

/* One that can't be read, perhaps from a newer build, doesn't hold up those that came with it. */
static void one_start(struct one *self, struct service *service, struct arena *scratch)
{
    struct error error = {0};
    if (several_check_command(self->call.command, scratch, &error) == ERROR_OK &&
        service_change(service, &self->call, &error) == ERROR_OK)
        return;
    struct outcome refused = {.error = error.code};
    (void)text_print(refused.message, sizeof refused.message, "%s", error.message);
    on_outcome(self, &refused);
}

uint32_t several_count(struct span commands)
{
    struct span command;
    uint32_t count = 0;
    while (count < SEVERAL_MAX && several_next(&commands, &command))
        count++;
    return commands.bytes == 0 ? count : 0;
}

void several_start(struct service *service, struct span commands, uint64_t deadline_ms, several_done_fn *done,
                   void *context)
{
    const uint32_t count = several_count(commands);
    struct several *self = memory_zero(1, sizeof *self + count * sizeof self->each[0]);
    struct span command;
    CHECK(count > 0, "%zu bytes aren't several commands", commands.bytes);
    self->done = done;
    self->context = context;
    self->count = count;
    atomic_init(&self->holds, count + 1);
    SCOPED_ARENA(scratch, COMMAND_ARENA_BYTES_MAX);
    for (struct one *one = self->each; several_next(&commands, &command); one++) {
        one->several = self;
        one->call = (struct service_call){.command = command,
                                          .deadline_ms = deadline_ms,
                                          .forwarded = true,
                                          .done = on_outcome,
                                          .context = one};
        bytes_init(&one->outcome, 0);
        one_start(one, service, &scratch);
    }
    several_drop(self);
}
