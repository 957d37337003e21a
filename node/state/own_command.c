#include "node/state/own_command.h"

#include "base/check.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: a command that it has just encoded */

#define DECODED_BYTES_MAX                                                                                    \
    (1024u * 1024u + 2u * COMMAND_BYTES_MAX) /* the body's struct, and two copies of the entry */

static void check_body_size(struct own_command command)
{
    CHECK(command.body_bytes == command.type->schema->bytes, "%s was given the body of another command",
          command.type->name);
}

enum error_code own_command_encode(struct own_command command, const struct command_origin *origin,
                                   struct bytes *out, struct error *error)
{
    const size_t start = out->length;
    struct command_header header;
    check_body_size(command);
    enum error_code code = command_encode_from(command.type, origin, 0, command.body, out, error);
    if (code != ERROR_OK)
        return code;
    /* An entry that can't be decoded would stop every node, so decode it here first. */
    SCOPED_ARENA(arena, DECODED_BYTES_MAX);
    code = command_inspect(span_of(out->data + start, out->length - start), &arena, &header, error);
    if (code != ERROR_OK)
        out->length = start;
    return code;
}

void own_command_pack(struct own_command command, struct bytes *out)
{
    check_body_size(command);
    schema_pack(command.type->schema, command.body, out);
}
