/* A tool's arguments as a command line.
 *
 * Whatever a text holds, it stays one value: flags are given as --name=value, and words come after "--". Before
 * that, the command line mends what people paste: typographic quotes around a value go, and a dash becomes "--".
 * A pair of such quotes around a value makes it take exactly what stands between them. */
#include "tools/autonomy/mcp/mcp.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define OPENING_QUOTE "\xe2\x80\x9c"
#define CLOSING_QUOTE "\xe2\x80\x9d"
#define TYPOGRAPHIC   0xe2 /* what these dashes and quotes begin with in UTF-8 */

struct mcp_line mcp_line_new(const struct command *command)
{
    return (struct mcp_line){.command = command, .flags = json_array(), .words = json_array()};
}

void mcp_line_done(struct mcp_line *self)
{
    json_decref(self->flags);
    json_decref(self->words);
    *self = (struct mcp_line){0};
}

struct mcp_line mcp_line_copy(const struct mcp_line *self)
{
    return (struct mcp_line){
        .command = self->command, .flags = json_deep_copy(self->flags), .words = json_deep_copy(self->words)};
}

void mcp_line_add(struct mcp_line *self, const char *name, const char *value)
{
    json_array_append_new(self->flags, value ? json_pack("[s, s]", name, value) : json_pack("[s]", name));
}

/* --- from arguments --- */

static const struct flag *flag_named(const struct command *command, const char *name)
{
    char own[MCP_NAME_BYTES];
    const struct flag *flag;
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++) {
        mcp_argument_name(flag->name, own);
        if (strcmp(own, name) == 0 && mcp_flag_is_open(command, flag))
            return flag;
    }
    return NULL;
}

static enum error_code add_text(struct mcp_line *line, const struct flag *flag, const char *name,
                                const json_t *value, struct error *error)
{
    const char *text = json_string_value(value);
    if (!text)
        return error_set(error, ERROR_INVALID, "%s takes a text", name);
    if (!*text && !(flag && flag->blank))
        return error_set(error, ERROR_INVALID, "%s is empty; leave it out, or give it a value", name);
    if (!flag) {
        json_array_append_new(line->words, json_string(text));
        return ERROR_OK;
    }
    SCOPED_ARENA(arena, CLI_MEMORY_MAX);
    mcp_line_add(line, flag->name, flag_time_text(&arena, flag, text)); /* "2h" as of the preview */
    return ERROR_OK;
}

/* Several texts, or one. @param flag  NULL: words */
static enum error_code add_texts(struct mcp_line *line, const struct flag *flag, const char *name,
                                 const json_t *value, struct error *error)
{
    size_t i;
    json_t *item;
    if (!json_is_array(value))
        return error_set(error, ERROR_INVALID, "%s takes a list of texts", name);
    json_array_foreach((json_t *)(uintptr_t)value, i, item)
    {
        const enum error_code code = add_text(line, flag, name, item, error);
        if (code != ERROR_OK)
            return code;
    }
    return ERROR_OK;
}

static enum error_code add_flag(struct mcp_line *line, const struct flag *flag, const char *name,
                                const json_t *value, struct error *error)
{
    char number[32];
    switch (flag->type) {
    case FLAG_SWITCH:
        if (!json_is_boolean(value))
            return error_set(error, ERROR_INVALID, "%s takes true or false", name);
        if (json_is_true(value))
            mcp_line_add(line, flag->name, NULL);
        return ERROR_OK;
    case FLAG_NUMBER:
        if (!json_is_integer(value) || json_integer_value(value) < 0)
            return error_set(error, ERROR_INVALID, "%s takes a whole number from 0 on", name);
        snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
        mcp_line_add(line, flag->name, number);
        return ERROR_OK;
    default:
        return flag->repeat ? add_texts(line, flag, name, value, error)
                            : add_text(line, flag, name, value, error);
    }
}

static enum error_code unknown_argument(const struct command *command, const char *name, struct error *error)
{
    char known[ERROR_MESSAGE_BYTES / 2] = "", one[MCP_NAME_BYTES] = "";
    const struct flag *flag;
    size_t length = 0;
    if (command->positional)
        mcp_argument_name(command->positional, one);
    length += (size_t)snprintf(known, sizeof known, "%s", one);
    for (uint32_t i = 0; (flag = command_flag_at(command, i)) && length < sizeof known - MCP_NAME_BYTES;
         i++) {
        if (!mcp_flag_is_open(command, flag))
            continue;
        mcp_argument_name(flag->name, one);
        length +=
            (size_t)snprintf(known + length, sizeof known - length, "%s%s", length > 0 ? ", " : "", one);
    }
    return error_set(error, ERROR_INVALID, "there is no argument \"%.64s\"; the tool takes %s", name,
                     *known ? known : "none");
}

enum error_code mcp_line_read(const struct command *command, const struct json_t *arguments,
                              struct mcp_line *out, struct error *error)
{
    struct mcp_line line = mcp_line_new(command);
    char words[MCP_NAME_BYTES] = "";
    const char *name;
    json_t *value;
    enum error_code code = ERROR_OK;
    if (command->positional)
        mcp_argument_name(command->positional, words);
    json_object_foreach((json_t *)(uintptr_t)arguments, name, value)
    {
        const struct flag *flag = flag_named(command, name);
        if (strcmp(name, words) == 0 && *words)
            code = command->positional_max > 1 ? add_texts(&line, NULL, name, value, error)
                                               : add_text(&line, NULL, name, value, error);
        else if (!flag)
            code = unknown_argument(command, name, error);
        else if (!json_is_null(value)) /* some programs name everything that they leave out */
            code = add_flag(&line, flag, name, value, error);
        if (code != ERROR_OK)
            break;
    }
    if (code == ERROR_OK && json_array_size(line.flags) + json_array_size(line.words) > CLI_ARGUMENTS_MAX / 2)
        code = error_set(error, ERROR_INVALID, "there are more than %u values", CLI_ARGUMENTS_MAX / 2);
    if (code == ERROR_OK)
        *out = line;
    else
        mcp_line_done(&line);
    return code;
}

/* --- to a process, and to people --- */

static char *exactly(struct arena *arena, const char *before, const char *text, bool for_process)
{
    const bool quote = for_process && strchr(text, TYPOGRAPHIC);
    return arena_printf(arena, "%s%s%s%s", before, quote ? OPENING_QUOTE : "", text,
                        quote ? CLOSING_QUOTE : "");
}

/* @param for_process  else for cli_repeat(), which quotes for a shell */
static char **arguments_of(const struct mcp_line *self, struct arena *arena, bool for_process,
                           uint32_t *count)
{
    const size_t most = 8 + json_array_size(self->flags) + json_array_size(self->words);
    char **out = arena_new(arena, most * sizeof *out);
    char *path = arena_text(arena, self->command->path, strlen(self->command->path)), *rest = NULL;
    size_t i;
    json_t *item;
    *count = 0;
    for (char *word = strtok_r(path, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
        out[(*count)++] = word;
    json_array_foreach(self->flags, i, item)
    {
        const char *name = json_string_value(json_array_get(item, 0));
        const char *value = json_string_value(json_array_get(item, 1));
        out[(*count)++] = value ? exactly(arena, arena_printf(arena, "--%s=", name), value, for_process)
                                : arena_printf(arena, "--%s", name);
    }
    bool dashed = for_process && json_array_size(self->words) > 0;
    json_array_foreach(self->words, i, item) dashed = dashed || json_string_value(item)[0] == '-';
    if (dashed)
        out[(*count)++] = arena_printf(arena, "--");
    json_array_foreach(self->words, i, item) out[(*count)++] =
        arena_printf(arena, "%s", json_string_value(item));
    CHECK(*count < most, "%u arguments in %zu places", *count, most);
    return out;
}

char **mcp_line_arguments(const struct mcp_line *self, struct arena *arena)
{
    uint32_t count;
    return arguments_of(self, arena, true, &count);
}

const char *mcp_line_text(const struct mcp_line *self, struct arena *arena)
{
    struct cli *typed = memory_zero(1, sizeof *typed);
    arena_init(&typed->arena, CLI_MEMORY_MAX);
    typed->arguments = (const char **)arguments_of(self, &typed->arena, false, &typed->argument_count);
    const char *line = cli_repeat(typed, NULL, NULL);
    line = arena_text(arena, line, strlen(line));
    arena_done(&typed->arena);
    free(typed);
    return line;
}

void mcp_line_own(struct mcp_line *self, const struct cli *cli)
{
    static const char *const names[] = {"orchestrator-url", "cluster", "operator", "timeout"};
    const struct flag *output = command_flag(self->command, "output", 0);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *value = cli_typed(cli, names[i]);
        if (value && command_flag(self->command, names[i], 0))
            mcp_line_add(self, names[i], value);
    }
    if (output && output->type == FLAG_CHOICE)
        mcp_line_add(self, "output", "json");
}

enum error_code mcp_line_check(const struct mcp_line *self, const struct cli *cli, struct error *error)
{
    struct mcp_line whole = mcp_line_copy(self);
    char *said = NULL;
    size_t said_bytes = 0;
    bool help = false;
    uint32_t count;
    struct cli *typed = memory_zero(1, sizeof *typed);
    arena_init(&typed->arena, CLI_MEMORY_MAX);
    typed->err = open_memstream(&said, &said_bytes);
    CHECK(typed->err, "no memory for what a command says");
    typed->out = typed->err;
    mcp_line_own(&whole, cli);
    char **arguments = arguments_of(&whole, &typed->arena, true, &count);
    mcp_line_done(&whole);
    typed->arguments = arena_new(&typed->arena, count * sizeof *typed->arguments);
    typed->argument_count = args_fold(&typed->arena, count, arguments, typed->arguments);
    const enum cli_exit exit = args_parse(typed, &help);
    fclose(typed->err);
    const char *sentence = strncmp(said, "autonomy: ", 10) == 0 ? said + 10 : said;
    size_t length = strcspn(sentence, "\n");
    length -= length > 0 && sentence[length - 1] == ':' ? 1 : 0; /* a list follows */
    const enum error_code code =
        exit == CLI_DONE ? ERROR_OK : error_set(error, ERROR_INVALID, "%.*s", (int)length, sentence);
    free(said);
    arena_done(&typed->arena);
    free(typed);
    return code;
}
