/* A command that the node makes itself. Its body is a struct, so the compiler checks the fields.
 *
 * Threads: any. */
#pragma once

#include "fsm/fsm.h"

struct own_command {
    const struct command_type *type;
    const void *body; /* borrowed for the call that gets it */
    size_t body_bytes;
};
/** OWN_COMMAND(tick_command, body), where `body` is a variable of the struct that the command's schema describes. */
#define OWN_COMMAND(row, variable) ((struct own_command){&(row), &(variable), sizeof(variable)})

/** Appends the command as the log has it, without a time.
 * @return ERROR_INVALID or ERROR_TOO_BIG if the body breaks a bound of its schema; `out` is then unchanged */
enum error_code own_command_encode(struct own_command command, const struct command_origin *origin,
                                   struct bytes *out, struct error *error) MUST_USE;
/** Appends only its body, as msgpack. */
void own_command_pack(struct own_command command, struct bytes *out);
