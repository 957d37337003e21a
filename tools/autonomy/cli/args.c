/* From argv to a command with values.
 *
 * Runbooks are pasted from web pages, which turn "--" into a dash and quotes into typographic ones; a shell
 * then splits what they enclosed. args_fold() undoes exactly that, and leaves what stands inside a sentence
 * as it is. */
#include "tools/autonomy/cli/cli.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/schema/spelling.h"
#include "base/shell.h"
#include "tools/autonomy/cli/guesses.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/client/logins.h"
#include "tools/autonomy/client/user_identity.h"

/* Fuzzed by: cli */

/* U+2010 .. U+2015 (hyphens, figure, en, em dash, bar) and U+2212 (minus): three bytes each. */
static size_t dash_bytes(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    if (at[0] == 0xe2 && at[1] == 0x80 && at[2] >= 0x90 && at[2] <= 0x95)
        return 3;
    if (at[0] == 0xe2 && at[1] == 0x88 && at[2] == 0x92)
        return 3;
    return 0;
}

/* '"' for a typographic double quote, '\'' for a single one, 0 for anything else: U+2018 .. U+201F, three
 * bytes. */
static char quote_kind(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    if (at[0] != 0xe2 || at[1] != 0x80 || at[2] < 0x98 || at[2] > 0x9f)
        return 0;
    return at[2] < 0x9c ? '\'' : '"';
}

static bool letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static const char *fold_dashes(struct arena *arena, const char *text)
{
    const char *at = text;
    bool typographic = false;
    for (size_t bytes; *at == '-' || dash_bytes(at) > 0; at += bytes) {
        bytes = *at == '-' ? 1 : dash_bytes(at);
        typographic = typographic || bytes > 1;
    }
    if (!typographic || !letter(*at))
        return text;
    return arena_printf(arena, "%s%s", at[1] == '\0' ? "-" : "--", at);
}

static bool ends_with_quote(const char *text, char kind)
{
    size_t length = strlen(text);
    return length >= 3 && quote_kind(text + length - 3) == kind;
}

/* Where an argument's value begins: after "--name=", else at its start. */
static size_t value_offset(const char *text)
{
    const char *equals = strncmp(text, "--", 2) == 0 ? strchr(text, '=') : NULL;
    return equals ? (size_t)(equals - text) + 1 : 0;
}

/* Takes the arguments from `first` on that one pair of quotes encloses. @return how many were taken */
static uint32_t fold_quotes(struct arena *arena, uint32_t count, char *const *arguments, const char *first,
                            const char **out)
{
    size_t offset = value_offset(first);
    char kind = quote_kind(first + offset);
    *out = first;
    if (!kind)
        return 1;
    const char *text = arena_printf(arena, "%.*s%s", (int)offset, first, first + offset + 3);
    uint32_t taken = 1;
    while (!ends_with_quote(text + offset, kind) && taken < count) {
        text = arena_printf(arena, "%s %s", text, arguments[taken]);
        taken++;
    }
    size_t length = strlen(text);
    if (ends_with_quote(text + offset, kind)) {
        *out = arena_text(arena, text, length - 3);
        return taken;
    }
    *out = arena_printf(arena, "%.*s%s", (int)offset, first,
                        first + offset + 3); /* never closed: only the mark goes */
    return 1;
}

uint32_t args_fold(struct arena *arena, uint32_t count, char *const *arguments, const char **out)
{
    uint32_t kept = 0;
    bool is_verbatim = false; /* after "--" */
    for (uint32_t i = 0; i < count;) {
        is_verbatim |= strcmp(arguments[i], "--") == 0;
        if (is_verbatim) {
            out[kept++] = arguments[i++];
            continue;
        }
        const char *first = fold_dashes(arena, arguments[i]);
        i += fold_quotes(arena, count - i, arguments + i, first, &out[kept]);
        kept++;
    }
    return kept;
}

const char *args_fold_word(struct arena *arena, const char *text)
{
    size_t length = strlen(text), kept = 0;
    char *out = arena_new(arena, length + 1);
    for (const char *at = text; *at;) {
        size_t dash = dash_bytes(at);
        if (quote_kind(at)) {
            at += 3;
            continue;
        }
        out[kept++] = dash ? '-' : *at;
        at += dash ? dash : 1;
    }
    out[kept] = '\0';
    return out;
}

/* --- flags --- */

const struct flag *command_flag_at(const struct command *command, uint32_t n)
{
    for (uint32_t set = 0; set < COMMAND_SETS_MAX && command->sets[set]; set++)
        for (const struct flag *flag = command->sets[set]; flag->name; flag++)
            if (n-- == 0)
                return flag;
    return NULL;
}

const struct flag *command_flag(const struct command *command, const char *name, char letter_wanted)
{
    const struct flag *flag;
    for (uint32_t i = 0; (flag = command_flag_at(command, i)); i++)
        if ((name && (strcmp(flag->name, name) == 0 || (flag->also && strcmp(flag->also, name) == 0))) ||
            (letter_wanted && flag->letter == letter_wanted))
            return flag;
    return NULL;
}

const char *command_flag_also(const struct command *command, const struct flag *flag)
{
    const struct flag *owner = flag->also ? command_flag(command, flag->also, 0) : NULL;
    return owner && strcmp(owner->name, flag->name) == 0 ? flag->also : NULL;
}

const char *cli_from_environment(const char *variable)
{
    const char *value = logins_override(variable) ? NULL : getenv(variable);
    return value && *value ? value : NULL;
}

const char *cli_typed(const struct cli *cli, const char *name)
{
    for (uint32_t i = cli->given_count; i-- > 0;)
        if (strcmp(cli->given[i].flag->name, name) == 0)
            return cli->given[i].value;
    return NULL;
}

const char *cli_value(const struct cli *cli, const char *name)
{
    const char *typed = cli_typed(cli, name);
    const struct flag *flag = command_flag(cli->command, name, 0);
    if (typed && (*typed || !flag || flag->blank || flag->type == FLAG_SWITCH))
        return typed;
    if (!flag)
        return NULL;
    const char *environment = flag->env && !logins_override(flag->env) ? getenv(flag->env) : NULL;
    return environment && *environment ? environment : flag->fallback;
}

void cli_give(struct cli *cli, const char *name, const char *value)
{
    const struct flag *flag = command_flag(cli->command, name, 0);
    if (flag != NULL && cli->given_count < CLI_ARGUMENTS_MAX)
        cli->given[cli->given_count++] = (struct given){flag, value};
}

bool cli_on(const struct cli *cli, const char *name)
{
    return cli_typed(cli, name) != NULL;
}

uint64_t cli_number(const struct cli *cli, const char *name)
{
    const char *value = cli_value(cli, name);
    uint64_t number = 0;
    return value && parse_u64(value, UINT64_MAX, &number) ? number : 0;
}

uint64_t cli_duration_ms(const struct cli *cli, const char *name)
{
    const char *value = cli_value(cli, name);
    uint64_t duration = 0;
    return value && typed_duration_ms(value, &duration) ? duration : 0;
}

bool args_list_has(const char *list, char separator, const char *word)
{
    const size_t length = strlen(word);
    for (const char *at = list; at; at = strchr(at, separator), at = at ? at + 1 : NULL)
        if (strchrnul(at, separator) - at == (ptrdiff_t)length && strncmp(at, word, length) == 0)
            return true;
    return false;
}

/* Identities and ids travel in headers, where a line break would end them. C1 is c2 80 .. c2 9f in UTF-8. */
static bool has_control(const char *text)
{
    for (const unsigned char *at = (const unsigned char *)text; *at; at++)
        if (*at < 0x20 || *at == 0x7f || (at[0] == 0xc2 && at[1] >= 0x80 && at[1] <= 0x9f))
            return true;
    return false;
}

static bool only_blanks(const char *text)
{
    return text[strspn(text, " \t\r\n")] == '\0';
}

static enum cli_exit check_value(struct cli *cli, const struct flag *flag, const char *value)
{
    uint64_t number = 0;
    if (flag->type != FLAG_PATH && !utf8_valid(value, strlen(value)))
        return cli_fail(cli, CLI_USAGE, "--%s is not UTF-8 text", flag->name);
    if (flag->type == FLAG_WORD && has_control(value))
        return cli_fail(cli, CLI_USAGE, "--%s contains a line break or another control character",
                        flag->name);
    if (flag->type != FLAG_PATH && !flag->blank && only_blanks(value))
        return cli_fail(cli, CLI_USAGE, "--%s contains only spaces", flag->name);
    if (flag->type == FLAG_NUMBER && !parse_u64(value, UINT64_MAX, &number))
        return cli_fail(cli, CLI_USAGE, "--%s takes a number, not \"%s\"", flag->name, value);
    if (flag->type == FLAG_DURATION && !typed_duration_ms(value, &number))
        return cli_fail(cli, CLI_USAGE, "--%s takes a duration like 500ms, 30s, 5m or 1h, not \"%s\"",
                        flag->name, value);
    if (flag->type == FLAG_TIME && time_parse(value, &number) != 0)
        return cli_fail(
            cli, CLI_USAGE,
            "--%s takes a time like 24h, yesterday, 2026-01-02, 14:30 or 2026-01-02T03:04:05Z, not \"%s\"",
            flag->name, value);
    if (flag->type == FLAG_CHOICE && !args_list_has(flag->choices, '|', value))
        return cli_fail(cli, CLI_USAGE, "--%s takes one of %s, not \"%s\"", flag->name, flag->choices, value);
    return CLI_DONE;
}

/* --operator "$UNSET": see struct flag. */
static enum cli_exit give_empty(struct cli *cli, const struct flag *flag)
{
    const bool stands_in = flag->env || flag->fallback || flag->loose;
    if (stands_in && flag->type != FLAG_PATH)
        return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "--%s is empty; is a variable unset? It takes %s%s", flag->name,
                    flag->value, flag->required ? "" : ", or leave it out");
}

const char *flag_time_text(struct arena *arena, const struct flag *flag, const char *text)
{
    uint64_t ms = 0;
    if (flag->type != FLAG_TIME || time_parse(text, &ms) == 0 ||
        !typed_time_ms(text, flag->side, clock_utc_ms(), &ms))
        return text;
    char *exact = arena_new(arena, TIME_TEXT_BYTES);
    time_format(ms, exact);
    return exact;
}

static const char *without_unit(struct arena *arena, const struct flag *flag, const char *text)
{
    const size_t digits = strspn(text, "0123456789");
    return flag->unit && digits > 0 && strcmp(text + digits, flag->unit) == 0
               ? arena_text(arena, text, digits)
               : text;
}

static enum cli_exit give(struct cli *cli, const struct flag *flag, const char *value)
{
    if (flag->type == FLAG_WORD || flag->type == FLAG_CHOICE || flag->type == FLAG_TIME)
        value = args_fold_word(&cli->arena, value);
    value = flag_time_text(&cli->arena, flag, without_unit(&cli->arena, flag, value));
    if (!*value && flag->type != FLAG_SWITCH && !flag->blank && !flag->optional)
        return give_empty(cli, flag);
    enum cli_exit exit = *value ? check_value(cli, flag, value) : CLI_DONE;
    if (exit != CLI_DONE)
        return exit;
    if (!flag->repeat && cli_typed(cli, flag->name))
        return cli_fail(cli, CLI_USAGE, "--%s was given twice", flag->name);
    cli->given[cli->given_count++] = (struct given){flag, value};
    return CLI_DONE;
}

/* A flag of this or any other command. */
static bool known_flag(const struct cli *cli, const char *text)
{
    if (strncmp(text, "--", 2) != 0)
        return false;
    const char *name = arena_text((struct arena *)&cli->arena, text + 2, strcspn(text + 2, "="));
    for (uint32_t i = 0; command_row(i) != NULL; i++)
        if (command_flag(command_row(i), name, 0))
            return true;
    return strcmp(name, "help") == 0;
}

/* What follows a flag is the next flag, and its own value was forgotten. A sentence may begin with dashes. */
static bool value_forgotten(const struct cli *cli, const struct flag *flag, const char *next)
{
    bool dashed = next[0] == '-' && next[1] == '-' && letter(next[2]);
    return known_flag(cli, next) || (dashed && flag->type != FLAG_SENTENCE);
}

static enum cli_exit unknown_flag(struct cli *cli, const char *text)
{
    const struct flag *flag;
    size_t length = strcspn(text, "=");
    (void)cli_fail(cli, CLI_USAGE, "\"autonomy %s\" has no flag %.*s", cli->spelling, (int)length, text);
    const char *typed = arena_text(&cli->arena, text, length);
    typed += strspn(typed, "-");
    for (uint32_t i = 0; (flag = command_flag_at(cli->command, i)) && strlen(typed) >= 3; i++)
        if (strncmp(flag->name, typed, strlen(typed)) == 0 || spelling_near(typed, flag->name))
            fprintf(cli->err, "  did you mean: --%s%s%s?\n", flag->name, flag->value ? " " : "",
                    flag->value ? flag->value : "");
    return CLI_USAGE;
}

/* The value at arguments[at], after `lead`. A time stays there as it was read: in a line that is typed again, under the same request id, "2h" would be another one. */
static enum cli_exit give_argument(struct cli *cli, const struct flag *flag, uint32_t at, size_t lead)
{
    const char *text = cli->arguments[at];
    const enum cli_exit exit = give(cli, flag, text + lead);
    if (exit == CLI_DONE && flag->type == FLAG_TIME && cli_typed(cli, flag->name))
        cli->arguments[at] = arena_printf(&cli->arena, "%.*s%s", (int)lead, text, cli_typed(cli, flag->name));
    return exit;
}

/* One flag at arguments[*at]; its value may be the next argument. */
static enum cli_exit parse_flag(struct cli *cli, uint32_t *at)
{
    const char *text = cli->arguments[*at];
    bool is_long = text[1] == '-';
    const char *equals = is_long || text[2] == '=' ? strchr(text, '=') : NULL;
    const char *name =
        is_long ? arena_text(&cli->arena, text + 2, equals ? (size_t)(equals - text - 2) : strlen(text + 2))
                : NULL;
    const struct flag *flag = command_flag(cli->command, name, is_long ? 0 : text[1]);
    if (!flag && args_list_has("--yes -y", ' ', text)) /* a script needn't know which commands ask */
        return CLI_DONE;
    /* Only a choice may touch its letter, as in -ojson: "-labels" is no -l with the value "abels". */
    if (flag && !is_long && flag->type == FLAG_CHOICE && args_list_has(flag->choices, '|', text + 2))
        return give(cli, flag, text + 2);
    if (!flag || (!is_long && !equals && text[2] != '\0'))
        return unknown_flag(cli, text);
    if (flag->type == FLAG_SWITCH) {
        if (equals)
            return cli_fail(cli, CLI_USAGE, "--%s takes no value", flag->name);
        return give(cli, flag, "");
    }
    if (equals)
        return give_argument(cli, flag, *at, (size_t)(equals + 1 - text));
    uint64_t duration;
    if (flag->optional &&
        (*at + 1 >= cli->argument_count || !typed_duration_ms(cli->arguments[*at + 1], &duration)))
        return give(cli, flag, "");
    if (*at + 1 >= cli->argument_count || value_forgotten(cli, flag, cli->arguments[*at + 1]))
        return cli_fail(cli, CLI_USAGE, "--%s needs a value: --%s %s", flag->name, flag->name, flag->value);
    ++*at;
    return give_argument(cli, flag, *at, 0);
}

/* --- the line to type again --- */

const char *cli_quoted(struct cli *cli, const char *text)
{
    return shell_word(text, &cli->arena);
}

static void append_word(struct bytes *line, const char *text)
{
    bytes_append_text(line, " ");
    shell_append_word(line, text);
}

/* --- the command --- */

/* Rows whose name or path begins with these words. */
static uint32_t matches(const char *words, const struct command **exact)
{
    const struct command *row;
    uint32_t found = 0;
    *exact = NULL;
    for (uint32_t i = 0; (row = command_row(i)) != NULL && *words != '\0'; i++) {
        if (strcmp(row->path, words) == 0 || strcmp(command_name(row), words) == 0)
            *exact = row;
        found += *exact == row || help_in_group(row->path, words) || help_in_group(command_name(row), words);
    }
    return found;
}

static bool wants_help(const struct cli *cli, uint32_t from)
{
    for (uint32_t i = from; i < cli->argument_count && strcmp(cli->arguments[i], "--") != 0; i++)
        if (strcmp(cli->arguments[i], "--help") == 0 || strcmp(cli->arguments[i], "-h") == 0)
            return true;
    return false;
}

uint32_t args_find_command(struct cli *cli, const char **words)
{
    uint32_t at = 0;
    *words = "";
    for (; at < cli->argument_count && cli->arguments[at][0] != '-'; at++) {
        const char *longer =
            **words ? arena_printf(&cli->arena, "%s %s", *words, cli->arguments[at]) : cli->arguments[at];
        const struct command *exact;
        if (matches(longer, &exact) == 0)
            break;
        *words = longer;
        cli->command = exact;
    }
    cli->spelling = *words;
    return at;
}

/* The first `known` words are a group, and no command follows. @return where the guessed command's words end */
static uint32_t guess_command(struct cli *cli, uint32_t known)
{
    const bool is_group = known == cli->argument_count || cli->arguments[known][0] == '-';
    const char *words = "";
    uint32_t end = known;
    for (uint32_t at = 0; at < 2 && at < cli->argument_count; at++) {
        words = arena_printf(&cli->arena, "%s%s%s", words, at > 0 ? " " : "", cli->arguments[at]);
        const char *name = command_guess(words);
        if (name != NULL && (at >= known || (is_group && !wants_help(cli, known)))) {
            (void)matches(name, &cli->command);
            cli->spelling = name;
            end = at + 1;
        }
    }
    return end;
}

/* "--operator o ha status": the line as it should have been typed. */
static enum cli_exit flag_before_command(struct cli *cli, const char *words, uint32_t at)
{
    const struct command *exact;
    uint32_t rest = at + 1;
    for (; rest < cli->argument_count; rest++) {
        const char *word = cli->arguments[rest];
        if (matches(*words ? arena_printf(&cli->arena, "%s %s", words, word) : word, &exact) > 0)
            break;
    }
    SCOPED_BYTES(line, 0);
    for (uint32_t i = 0; i < at; i++)
        append_word(&line, cli->arguments[i]);
    if (rest == cli->argument_count)
        bytes_append_text(&line, " COMMAND");
    for (uint32_t i = rest; i < cli->argument_count; i++)
        append_word(&line, cli->arguments[i]);
    for (uint32_t i = at; i < rest; i++)
        append_word(&line, cli->arguments[i]);
    const char *text = cli->arguments[at];
    cli_fail(cli, CLI_USAGE, "%.*s is before the command; flags go after it:\n  autonomy%.*s",
             (int)strcspn(text, "="), text, (int)line.length, (const char *)line.data);
    return CLI_USAGE;
}

static enum cli_exit no_command(struct cli *cli, const char *words, uint32_t at, bool *help)
{
    if (at < cli->argument_count && cli->arguments[at][0] != '-') {
        cli_fail(cli, CLI_USAGE, "there is no command \"autonomy %s%s%s\"", words, *words ? " " : "",
                 cli->arguments[at]);
        guess_advise(cli, words, at);
        return CLI_USAGE;
    }
    *help = wants_help(cli, at);
    if (!*help && at < cli->argument_count)
        return flag_before_command(cli, words, at);
    help_group(*help ? cli->out : cli->err, words, *help ? "" : "next: ", cli->helps_fully);
    cli->hinted = true;
    return *help ? CLI_DONE : CLI_USAGE;
}

/* Who acts is asked for as a flag is: with whatever else is missing. */
static bool is_missing(const struct cli *cli, const struct flag *flag)
{
    const char *value = cli_value(cli, flag->name);
    if (flag->unless != NULL && cli_on(cli, flag->unless))
        return false;
    const bool required = flag->required || (cli->command->needs_operator && !user_identity_is_proven(NULL) &&
                                             strcmp(flag->name, "operator") == 0);
    return required && (!value || (!*value && !flag->blank));
}

/* All of them at once, and the command line to type instead. */
static enum cli_exit check_required(struct cli *cli)
{
    const struct flag *flag;
    const char *names = "", *lines = "", *more = NULL;
    uint32_t missing = 0;
    for (uint32_t i = 0; (flag = command_flag_at(cli->command, i)); i++) {
        if (!is_missing(cli, flag))
            continue;
        names = arena_printf(&cli->arena, "%s%s--%s", names, missing++ == 0 ? "" : ", ", flag->name);
        lines = arena_printf(&cli->arena, "%s\n  --%s %s%s%s", lines, flag->name, flag->value,
                             flag->env ? ", or set " : "", flag->env ? flag->env : "");
        more = arena_printf(&cli->arena, "%s%s--%s %s", more ? more : "", more ? " " : "", flag->name,
                            flag->value);
    }
    if (missing == 0)
        return CLI_DONE;
    if (cli->positional_count < cli->command->positional_min)
        more = arena_printf(&cli->arena, "%s %s", cli->command->positional, more);
    (void)cli_fail(cli, CLI_USAGE, "%s %s required:%s\nexample: %s", names, missing == 1 ? "is" : "are",
                   lines, cli->command->example);
    hint_say(cli, "%s", cli_repeat(cli, NULL, more));
    return CLI_USAGE;
}

static enum cli_exit check_complete(struct cli *cli)
{
    const struct flag *flag;
    enum cli_exit exit = check_required(cli);
    for (uint32_t i = 0; exit == CLI_DONE && (flag = command_flag_at(cli->command, i)); i++) {
        const char *value = cli_value(cli, flag->name);
        if (value && flag->type != FLAG_SWITCH && !cli_typed(cli, flag->name))
            exit = check_value(cli, flag, value);
    }
    if (exit == CLI_DONE && cli->positional_count < cli->command->positional_min)
        exit = cli_fail(cli, CLI_USAGE, "\"autonomy %s\" needs %s\nexample: %s", cli->spelling,
                        cli->command->positional, cli->command->example);
    return exit;
}

bool flag_is_word(const struct flag *flag)
{
    const bool is_name = (flag->type == FLAG_WORD || flag->type == FLAG_CHOICE) && !flag->repeat;
    return is_name && (flag->required || flag->as_word);
}

const struct flag *cli_word_flag(const struct cli *cli)
{
    const struct flag *flag;
    for (uint32_t i = 0; (flag = command_flag_at(cli->command, i)); i++)
        if (flag_is_word(flag) && !cli_typed(cli, flag->name))
            return flag;
    return NULL;
}

/* "--reason fix applied": the quotes were forgotten. */
static bool continues_sentence(const struct cli *cli, uint32_t at)
{
    const char *before = cli->arguments[at - 1];
    if (strncmp(before, "--", 2) == 0 && strchr(before, '='))
        before = strchr(before, '=') + 1;
    for (uint32_t i = 0; i < cli->given_count; i++) {
        const struct given *given = &cli->given[i];
        if (given->flag->type == FLAG_SENTENCE && strcmp(given->value, before) == 0 && !strchr(before, ' '))
            return true;
    }
    return false;
}

/* "rollout plan describe checkout". The rest of a sentence mustn't become an approver, a role or a strategy. */
static enum cli_exit take_word(struct cli *cli, uint32_t at)
{
    const struct flag *flag = cli_word_flag(cli);
    const bool unchecked = flag && (flag->names == NAMES_NONE || !flag->required);
    const bool in_sentence = continues_sentence(cli, at);
    if (flag && !(unchecked && in_sentence))
        return give(cli, flag, cli->arguments[at]);
    return cli_fail(cli, CLI_USAGE, "\"autonomy %s\" takes no argument \"%s\"%s", cli->spelling,
                    cli->arguments[at], in_sentence ? "; a text of several words needs quotes" : "");
}

static enum cli_exit take_positional(struct cli *cli, const char *text, uint32_t number)
{
    if (!utf8_valid(text, strlen(text)))
        return cli_fail(cli, CLI_USAGE, "argument %u is not UTF-8 text", number);
    if (!*text)
        return cli_fail(cli, CLI_USAGE, "argument %u of \"autonomy %s\", %s, is empty; is a variable unset?",
                        cli->positional_count + 1, cli->spelling, cli->command->positional);
    cli->positional[cli->positional_count++] = text;
    return CLI_DONE;
}

/* Plain words stand for the flags that are left, so they are taken last. */
static enum cli_exit parse_arguments(struct cli *cli, uint32_t at)
{
    uint32_t words[CLI_ARGUMENTS_MAX], word_count = 0;
    bool flags_over = false;
    enum cli_exit exit = CLI_DONE;
    for (; exit == CLI_DONE && at < cli->argument_count; at++) {
        const char *text = cli->arguments[at];
        if (!flags_over && strcmp(text, "--") == 0)
            flags_over = true;
        else if (!flags_over && text[0] == '-' && text[1] != '\0')
            exit = parse_flag(cli, &at);
        else if (cli->positional_count < cli->command->positional_max)
            exit = take_positional(cli, text, at + 1);
        else
            words[word_count++] = at;
    }
    for (uint32_t i = 0; exit == CLI_DONE && i < word_count; i++)
        exit = take_word(cli, words[i]);
    return exit;
}

enum cli_exit args_parse(struct cli *cli, bool *help)
{
    const char *words;
    uint32_t at = args_find_command(cli, &words);
    *help = false;
    if (!cli->command)
        at = guess_command(cli, at);
    if (!cli->command)
        return no_command(cli, words, at, help);
    if (wants_help(cli, at)) {
        *help = true;
        help_command(cli->out, cli->command, cli->helps_fully);
        return CLI_DONE;
    }
    const enum cli_exit exit = parse_arguments(cli, at);
    return exit == CLI_DONE ? check_complete(cli) : exit;
}

const char *cli_repeat(struct cli *cli, const char *without, const char *extra)
{
    SCOPED_BYTES(line, 0);
    bytes_append_text(&line, "autonomy");
    const char *skip = without ? arena_printf(&cli->arena, "--%s", without) : NULL;
    for (uint32_t i = 0; i < cli->argument_count; i++) {
        const char *text = cli->arguments[i];
        size_t length = skip ? strlen(skip) : 0;
        if (extra && strcmp(text, "--") == 0) { /* what follows is no flag */
            bytes_printf(&line, " %s", extra);
            extra = NULL;
        }
        if (skip && strncmp(text, skip, length) == 0 && (text[length] == '\0' || text[length] == '=')) {
            i += text[length] == '\0' ? 1 : 0;
            continue;
        }
        append_word(&line, text);
    }
    if (extra)
        bytes_printf(&line, " %s", extra);
    return arena_text(&cli->arena, (const char *)line.data, line.length);
}
