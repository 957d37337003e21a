/* Flags that a kill switch leaves on. Without `safe` a switch gives a flag its default; where that is "on", the
 * switch succeeds and turns nothing off. A file that says `safe: on` means it, and gets no warning. */
#include <jansson.h>
#include <string.h>
#include <strings.h>

#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/flags/flags.h"

#define NAMED_MAX 20u /* in a warning; JSON has all */

void flags_give_safe(struct cli *cli, struct json_t *flags, const char *variant)
{
    json_t *flag, *truth = flag_truth(variant);
    const char *key;
    size_t lacking = 0, given = 0;
    json_object_foreach(flags, key, flag)
    {
        json_t *variants = json_object_get(flag, "variants");
        const json_t *first = json_object_iter_value(json_object_iter(variants));
        if (json_object_get(flag, "safe") != NULL)
            continue;
        lacking++;
        if (json_object_get(variants, variant) != NULL)
            json_object_set_new(flag, "safe", json_string(variant));
        else if (truth != NULL && json_is_boolean(first))
            json_object_set(flag, "safe", truth);
        given += json_object_get(flag, "safe") != NULL;
    }
    if (given < lacking)
        fprintf(
            cli->err,
            "--safe doesn't apply to %zu of %zu flags without a safe value: they have no variant \"%s\"\n",
            lacking - given, lacking, printable(cli, variant));
}

static bool definition_stays_on(const json_t *flag)
{
    const char *name = json_string_value(json_object_get(flag, "defaultVariant"));
    const char *state = json_string_value(json_object_get(flag, "state"));
    if (name == NULL || json_object_get(flag, "safe") != NULL ||
        (state != NULL && strcmp(state, "DISABLED") == 0))
        return false;
    const json_t *value = json_object_get(json_object_get(flag, "variants"), name);
    return json_is_boolean(value) ? json_is_true(value) : strcasecmp(name, "on") == 0;
}

struct json_t *flags_left_on(const struct json_t *flags)
{
    json_t *keys = json_array(), *flag;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)flags, key, flag)
    {
        if (definition_stays_on(flag))
            json_array_append_new(keys, json_string(key));
    }
    return keys;
}

/* Built-in flags can't get another safe value: they are only worth a word where a switch names them. */
static bool is_covered(struct cli *cli, const json_t *scope, const json_t *flag)
{
    const json_t *key = json_object_get(flag, "key"), *named = json_object_get(scope, "flags");
    const char *prefix = member_text(cli, scope, "prefix");
    for (size_t i = 0; i < json_array_size(named); i++)
        if (json_equal(json_array_get(named, i), key))
            return true;
    return named == NULL && !json_is_true(json_object_get(flag, "built_in")) &&
           strncmp(member_text(cli, flag, "key"), prefix, strlen(prefix)) == 0;
}

/* @param flag  as the API shows it; without a definition it doesn't say whether `safe` was given */
static bool flag_stays_on(const json_t *flag)
{
    const json_t *definition = json_object_get(flag, "definition");
    return definition != NULL ? definition_stays_on(definition)
                              : json_is_true(json_object_get(flag, "safe")) &&
                                    json_is_true(json_object_get(flag, "default"));
}

static json_t *read_for_switch(struct cli *cli, const char *path, bool stale)
{
    return flag_read_aside(cli, cli_query(cli, path, "consistency", stale ? "stale" : NULL),
                           "which flags stay on under this kill switch");
}

static json_t *covered_left_on(struct cli *cli, const json_t *scope, bool stale)
{
    json_t *keys = json_array(), *flag;
    const char *cursor = "";
    size_t i;
    do {
        json_t *page = read_for_switch(cli, cli_query(cli, "/v1/flags?limit=1000", "cursor", cursor), stale);
        if (page == NULL) {
            json_decref(keys);
            return NULL;
        }
        json_array_foreach(json_object_get(page, "items"), i, flag)
        {
            if (flag_stays_on(flag) && is_covered(cli, scope, flag))
                json_array_append(keys, json_object_get(flag, "key"));
        }
        cursor = printable(cli, member_text(cli, page, "next_cursor"));
        json_decref(page);
    } while (*cursor != '\0');
    return keys;
}

struct json_t *switch_left_on(struct cli *cli, const struct json_t *answer, bool stale)
{
    if (json_object_get(answer, "act_id") == NULL) /* else it was activated locally, and has no scope */
        return covered_left_on(cli, answer, stale);
    const char *path = arena_printf(&cli->arena, "/v1/kill-switches/%s", cli_escape(cli, cli->positional[0]));
    json_t *scope = read_for_switch(cli, path, stale);
    json_t *keys = scope != NULL ? covered_left_on(cli, scope, stale) : NULL;
    json_decref(scope);
    return keys;
}

void left_on_warn(struct cli *cli, const struct json_t *keys)
{
    const size_t count = json_array_size(keys);
    if (count == 0)
        return;
    fflush(cli->out);
    fprintf(cli->err,
            "warning: %s on under a kill switch: ", count == 1 ? "this flag stays" : "these flags stay");
    for (size_t i = 0; i < count && i < NAMED_MAX; i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        fprintf(cli->err, "%s%s", i > 0 ? ", " : "", printable(cli, key != NULL ? key : "?"));
    }
    if (count > NAMED_MAX)
        fprintf(cli->err, ", and %zu more", count - NAMED_MAX);
    fputs("\n  A switch gives a flag its safe value, which is its default unless you name another:\n"
          "  `safe` in its file, `flags import --safe off`, or `flags define --safe false`.\n",
          cli->err);
}
