#include "base/archive/artifact_commands.h"

#include <string.h>

#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define COMMANDS_MAX 64u
#define TOKENS_MAX   2048u /* limits names, lists and words together, so that they fit into ARTIFACT_MEMORY */
#define MORE         "..."

static enum error_code parse_command(struct field_pair written, struct arena *arena,
                                     struct artifact_command *out, struct error *error)
{
    size_t count = 0;
    out->name = written.key;
    if (!name_valid(out->name))
        return error_set(error, ERROR_INVALID, "a name has only letters, digits, `.`, `_` and `-`");
    if (written.value == NULL || !json_parse_texts(span_text(written.value), arena, &out->words, &count) ||
        count == 0 || count > ARTIFACT_WORDS_MAX)
        return error_set(error, ERROR_INVALID,
                         "give a list of 1 to %u words, such as [bin/manage, \"" MORE "\"]",
                         ARTIFACT_WORDS_MAX);
    for (size_t i = 0; i < count; i++) {
        out->takes_arguments = strcmp(out->words[i], MORE) == 0 || strcmp(out->words[i], "\u2026") == 0;
        if (out->takes_arguments && (i == 0 || i + 1 < count))
            return error_set(error, ERROR_INVALID, "\"" MORE "\" must be the last word, after the program");
    }
    out->word_count = count - out->takes_arguments;
    return ERROR_OK;
}

enum error_code artifact_commands_parse(struct artifact *self, struct arena *arena, struct error *error)
{
    struct field_pair *written;
    if (self->packed_commands.bytes == 0)
        return ERROR_OK;
    if (value_tokens(self->packed_commands) > TOKENS_MAX ||
        !value_pairs(self->packed_commands, arena, &written, &self->command_count) ||
        self->command_count > COMMANDS_MAX)
        return error_set(error, ERROR_INVALID,
                         ARTIFACT_FILE ": commands: give up to %u by their names, with %u words together, "
                                       "such as {migrate: [bin/migrate]}",
                         COMMANDS_MAX, TOKENS_MAX / 2);
    self->commands = arena_new(arena, (self->command_count + 1) * sizeof *self->commands);
    for (size_t i = 0; i < self->command_count; i++)
        if (parse_command(written[i], arena, &self->commands[i], error) != ERROR_OK)
            return error_prefix(error, ARTIFACT_FILE ": commands.%.80s", written[i].key);
    return ERROR_OK;
}

const struct artifact_command *artifact_commands_find(const struct artifact *self, const char *name,
                                                      bool has_arguments, struct error *error)
{
    char names[160] = "";
    for (size_t i = 0; i < self->command_count; i++) {
        const struct artifact_command *one = &self->commands[i];
        const size_t used = strlen(names);
        (void)text_print(names + used, sizeof names - used, "%s%s", i > 0 ? ", " : "", one->name);
        if (strcmp(one->name, name) != 0)
            continue;
        if (one->takes_arguments || !has_arguments)
            return one;
        (void)error_set(
            error, ERROR_DENIED,
            "%s takes no arguments, since its list in " ARTIFACT_FILE " doesn't end with \"" MORE "\"", name);
        return NULL;
    }
    (void)error_set(error, ERROR_NOT_FOUND, "version %.40s has no command %.40s; %s%s", self->version, name,
                    names[0] ? "it has " : "release one that lists it under `commands` in " ARTIFACT_FILE,
                    names);
    return NULL;
}
