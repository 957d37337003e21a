#include "tools/autonomy/cli/output.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/renamed.h"
#include "base/schema/json_find.h"
#include "base/schema/json_text.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/cli/watch.h"

#define WRAPPED_MIN 20u /* less room is not worth breaking lines */

const char *printable(struct cli *cli, const char *text)
{
    size_t length = strlen(text), kept = 0;
    char *copy = arena_text(&cli->arena, text, length);
    for (size_t i = 0; i < length;) {
        size_t steering = text_steering(text + i);
        copy[kept++] = text[i] == '\n' ? ' ' : steering ? '?' : text[i];
        i += steering ? steering : 1;
    }
    copy[kept] = '\0';
    return copy;
}

const char *colour_of(const char *text)
{
    static const struct {
        const char *word, *colour;
    } words[] = {{"active", "32"},        {"completed", "32"}, {"healthy", "32"},
                 {"success", "32"},       {"ok", "32"},        {"paused", "33"},
                 {"degraded", "33"},      {"warning", "33"},   {"pending", "33"},
                 {"halted", "31"},        {"lost", "31"},      {"critical", "31"},
                 {"rolled_back", "31"},   {"failure", "31"},   {"denied", "31"},
                 {"cancelled", "31"},     {"leader", "1"},     {"unreachable", "31"},
                 {"no answer", "31"},     {"cut off", "31"},   {"active, halted", "31"},
                 {"paused, halted", "31"}};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcmp(words[i].word, text) == 0)
            return words[i].colour;
    return NULL;
}

void padded_print(const struct cli *cli, const char *text, uint32_t width, const char *colour)
{
    uint32_t own = screen_width(text);
    if (cli->colour && colour)
        fprintf(cli->out, "\033[%sm%s\033[0m", colour, text);
    else
        fputs(text, cli->out);
    if (own < width)
        fprintf(cli->out, "%*s", (int)(width - own), "");
}

const char *json_value_text(struct cli *cli, const struct json_t *json)
{
    SCOPED_BYTES(text, 0);
    CHECK(json_text(json, JSON_COMPACT | JSON_ENCODE_ANY, &text), "a JSON value that can't be written");
    return arena_text(&cli->arena, (const char *)text.data, text.length);
}

const char *member_text(struct cli *cli, const struct json_t *object, const char *name)
{
    return json_cell_text(json_object_get(object, name), &cli->arena);
}

bool member_is(struct cli *cli, const struct json_t *object, const char *name, const char *text)
{
    return strcmp(member_text(cli, object, name), text) == 0;
}

void label_print(struct cli *cli, const char *indent, uint32_t width, const char *label, const char *value)
{
    fputs(indent, cli->out);
    padded_print(cli, arena_printf(&cli->arena, "%s:", label), width + 2, NULL);
    const char *shown = value && *value ? voice_time(cli, printable(cli, value)) : "-";
    const uint32_t begins = (uint32_t)strlen(indent) + width + 2;
    if (cli->columns > begins + WRAPPED_MIN && begins + screen_width(shown) > cli->columns)
        screen_wrap(cli->out, shown, begins, begins, cli->columns, NULL);
    else
        padded_print(cli, shown, 0, colour_of(shown));
    fputc('\n', cli->out);
}

void labels_print(struct cli *cli, const struct json_t *object, const char *indent, uint32_t width,
                  const struct label *labels, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const json_t *value = json_object_get(object, labels[i].member);
        const char *text = json_cell_text(value, &cli->arena);
        if (labels[i].unit && json_is_number(value))
            text = arena_printf(&cli->arena, "%s%s", text, labels[i].unit);
        else if (labels[i].unit && !*text)
            text = "unknown";
        label_print(cli, indent, width, labels[i].label, text);
    }
}

static const char *title_of(struct cli *cli, const char *key)
{
    static const char *const acronyms[] = {"Id", "Url"};
    char *title = arena_text(&cli->arena, key, strlen(key));
    bool first = true;
    for (char *at = title; *at; at++) {
        if (*at == '_')
            *at = ' ';
        else if (first)
            *at = (char)toupper((unsigned char)*at);
        first = *at == ' ';
    }
    for (size_t i = 0; i < sizeof acronyms / sizeof acronyms[0]; i++) {
        size_t length = strlen(title), bytes = strlen(acronyms[i]);
        char *word = title + (length > bytes ? length - bytes : 0);
        if (strcmp(word, acronyms[i]) == 0 && (word == title || word[-1] == ' '))
            for (; *word; word++)
                *word = (char)toupper((unsigned char)*word);
    }
    return title;
}

/* A flag's own object: its keys are the user's, and it reads as it is typed. */
static bool is_flag_value(const char *key)
{
    return strcmp(key, "value") == 0 || strcmp(key, "stored") == 0 || strcmp(key, "default") == 0 ||
           strcmp(key, "safe") == 0;
}

static uint32_t widest_key(const struct json_t *object)
{
    const char *key;
    json_t *value;
    uint32_t width = 0;
    json_object_foreach((json_t *)object, key, value) width =
        screen_width(key) > width ? screen_width(key) : width;
    return width;
}

void object_print(struct cli *cli, const struct json_t *object)
{
    const char *key, *inner_key;
    json_t *value, *inner;
    uint32_t width = widest_key(object);
    json_object_foreach((json_t *)object, key, value)
    {
        if (!json_is_object(value) || json_object_size(value) == 0 || is_flag_value(key)) {
            label_print(cli, "", width, title_of(cli, key), json_cell_text(value, &cli->arena));
            continue;
        }
        fprintf(cli->out, "%s:\n", title_of(cli, key));
        uint32_t inner_width = widest_key(value);
        json_object_foreach(value, inner_key, inner)
            label_print(cli, "  ", inner_width, title_of(cli, inner_key), json_cell_text(inner, &cli->arena));
    }
}

void json_write(FILE *out, const struct json_t *json, size_t form)
{
    SCOPED_BYTES(text, 0);
    CHECK(json_text(json, form | JSON_ENCODE_ANY, &text), "a JSON value that can't be written");
    bytes_append_text(&text, "\n");
    fwrite(text.data, 1, text.length, out);
}

void json_print(struct cli *cli, const struct json_t *json)
{
    json_write(cli->out, json, cli->watch && cli->watch->lines ? JSON_COMPACT : JSON_INDENT(2));
}

void pending_print(struct cli *cli)
{
    if (cli->pending && !cli->json)
        fputs("\n" PENDING_TEXT "\n", cli->out);
}

void member_respell(struct cli *cli, struct json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    if (text != NULL)
        json_object_set_new(object, name, json_string(renamed_respell(text, &cli->arena)));
}

void warning_print(struct cli *cli, struct json_t *answer)
{
    member_respell(cli, answer, "warning");
    const char *warning = member_text(cli, answer, "warning");
    if (*warning != '\0')
        fprintf(cli->err, "autonomy: warning: %s\n", printable(cli, warning));
    if (!cli->json)
        json_object_del(answer, "warning");
}

enum cli_exit answer_print(struct cli *cli, enum cli_exit exit, struct json_t *answer)
{
    if (exit == CLI_DONE && cli->json)
        json_print(cli, answer);
    else if (exit == CLI_DONE && !voice_say(cli, answer))
        object_print(cli, answer);
    json_decref(answer);
    return exit;
}
