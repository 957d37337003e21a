/* `autonomy flags import` and `export`: flags in the flagd format. */
#include <jansson.h>
#include <string.h>

#include "base/document/document.h"
#include "base/limits.h"
#include "base/schema/schema.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/flags/flags.h"

#define FLAGS_AT_ONCE  64u
#define PART_BYTES_MAX (COMMAND_BYTES_MAX - 4096u) /* what all of a part share takes the rest */

/* --- import --- */

enum cli_exit flag_file_load(struct cli *cli, const char *path, struct document *out)
{
    struct error error = {0};
    if (document_load(path, DOCUMENT_BYTES_MAX, &document_any, out, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (json_is_object(out->json))
        return CLI_DONE;
    document_done(out);
    return cli_fail(cli, CLI_USAGE, "%s: an object is expected", path);
}

/* The same file with some of its flags. */
static json_t *file_part(struct cli *cli, const json_t *file, json_t *flags)
{
    json_t *part = json_copy((json_t *)(uintptr_t)file);
    json_object_set_new(part, "flags", flags);
    json_object_del(part, "$schema"); /* of any length */
    json_object_del(part, "needs");
    if (cli_value(cli, "reason") != NULL)
        json_object_set_new(part, "reason", json_string(cli_value(cli, "reason")));
    return part;
}

struct import {
    struct cli *cli;
    const json_t *file, *flags; /* by key */
    bool is_trying;
    json_t *done;    /* what became of each flag */
    json_t *left_on; /* keys, as the trial has them */
    const char *request_id;
    uint32_t parts;
    size_t room; /* for new flags; SIZE_MAX: not known yet */
};

/* Each part is a change of its own. With the same --request-id, a repeat gives them the same ids. */
static bool name_part(struct import *self)
{
    struct cluster_client *client = cli_client(self->cli);
    if (client == NULL)
        return false;
    if (self->request_id == NULL)
        self->request_id = arena_printf(&self->cli->arena, "%.100s", client->request_id);
    snprintf(client->request_id, sizeof client->request_id, "%s.%u", self->request_id, ++self->parts);
    return true;
}

static enum cli_exit send_part(struct import *self, json_t *flags)
{
    if (!name_part(self)) {
        json_decref(flags);
        return CLI_USAGE;
    }
    json_t *part = file_part(self->cli, self->file, flags), *answer = NULL;
    progress_say(&self->cli->progress, "flags import: %zu of %zu", json_array_size(self->done),
                 json_object_size(self->flags));
    const char *path = self->is_trying ? "/v1/flag-definitions?dry_run=true" : "/v1/flag-definitions";
    const enum cli_exit exit = cli_call(self->cli, "POST", scope_query(self->cli, path), part, &answer);
    if (exit == CLI_DONE)
        json_array_extend(self->done, json_object_get(answer, "flags"));
    if (exit == CLI_DONE && self->is_trying) { /* nodes of 0.7.0 don't say, and keep no safe value */
        json_t *told = json_object_get(answer, "stays_on");
        json_t *keys = told != NULL ? json_incref(told) : flags_left_on(flags);
        json_array_extend(self->left_on, keys);
        json_decref(keys);
    }
    if (json_is_integer(json_object_get(answer, "room")))
        self->room = (size_t)json_integer_value(json_object_get(answer, "room"));
    flag_note_superseded(self->cli, answer);
    json_decref(answer);
    json_decref(part);
    return exit;
}

/* What it takes of a command, at most: its values stand there up to three times, and the shared rules that it names
 * come with it. */
static size_t weight(struct import *self, const json_t *flag)
{
    const char *text = json_value_text(self->cli, flag);
    const json_t *rules = json_object_get(self->file, "$evaluators");
    const bool names_some = rules != NULL && strstr(text, "$ref") != NULL;
    return 3 * strlen(text) + (names_some ? strlen(json_value_text(self->cli, rules)) : 0);
}

/* As many at a time as one command surely holds. */
static enum cli_exit send_all(struct import *self)
{
    enum cli_exit exit = CLI_DONE;
    json_t *part = json_object(), *flag;
    size_t bytes = 0;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)self->flags, key, flag)
    {
        const size_t more = weight(self, flag);
        if (json_object_size(part) == FLAGS_AT_ONCE || (bytes > 0 && bytes + more > PART_BYTES_MAX)) {
            exit = send_part(self, part);
            part = json_object();
            bytes = 0;
        }
        if (exit != CLI_DONE)
            break;
        json_object_set(part, key, flag);
        bytes += more;
    }
    if (exit == CLI_DONE)
        return send_part(self, part);
    json_decref(part);
    return exit;
}

/* A list of flags with their keys, as the format also has them. */
static enum cli_exit by_key(struct cli *cli, const json_t *file, json_t **out)
{
    const json_t *given = json_object_get(file, "flags");
    size_t i;
    json_t *flag;
    *out = json_is_object(given) ? json_copy((json_t *)(uintptr_t)given) : json_object();
    json_array_foreach(given, i, flag)
    {
        const char *key = json_string_value(json_object_get(flag, "key"));
        if (key == NULL || json_object_get(*out, key) != NULL)
            return cli_fail(cli, CLI_USAGE, "flags[%zu]: its key is %s", i,
                            key == NULL ? "missing" : "another one's, too");
        json_object_set(*out, key, flag);
    }
    return json_is_object(given) || json_is_array(given)
               ? CLI_DONE
               : cli_fail(cli, CLI_USAGE, "flags: an object with flags by their keys is missing");
}

/* What a trial says of the flags that differ; the others needn't be sent again. */
static json_t *without_unchanged(struct cli *cli, const json_t *flags, const json_t *tried)
{
    json_t *changed = json_object(), *one;
    size_t i;
    json_array_foreach(tried, i, one)
    {
        const char *key = member_text(cli, one, "key");
        if (strcmp(member_text(cli, one, "outcome"), "unchanged") != 0)
            json_object_set(changed, key, json_object_get(flags, key));
    }
    return changed;
}

static void print_import(struct cli *cli, const json_t *done, size_t total, bool is_trial)
{
    static const char *const names[] = {"KEY", "OUTCOME", "VERSION", NULL};
    static const char *const members[] = {"key", "outcome", "version", NULL};
    json_t *changed = json_array(), *one;
    size_t i;
    json_array_foreach(done, i, one)
    {
        if (strcmp(member_text(cli, one, "outcome"), "unchanged") != 0)
            json_array_append(changed, one);
    }
    const size_t same = total - json_array_size(changed);
    if (json_array_size(changed) > 0)
        rows_print(cli, changed, names, members, NULL);
    if (total == 0)
        fputs("the file has no flags\n", cli->err);
    if (same > 0)
        fprintf(cli->err, "%zu flag%s unchanged\n", same, same == 1 ? "" : "s");
    if (is_trial)
        fputs("the file is valid; nothing was changed\n", cli->err);
    json_decref(changed);
}

/* The node tries each part alone. */
static enum cli_exit check_room(const struct import *self)
{
    size_t created = 0;
    for (size_t i = 0; i < json_array_size(self->done); i++)
        created += member_is(self->cli, json_array_get(self->done, i), "outcome", "created");
    return created <= self->room
               ? CLI_DONE
               : cli_fail(self->cli, CLI_FAILED,
                          "the file has %zu new flags, and the cluster has room for %zu; nothing was changed",
                          created, self->room);
}

/* First a trial of the whole file: a mistake in its last flag must not leave the first ones changed. */
static enum cli_exit import(struct import *self, json_t *flags)
{
    struct cli *cli = self->cli;
    const bool is_trial = cli_on(cli, "dry-run");
    const size_t total = json_object_size(flags);
    self->flags = flags;
    self->is_trying = true;
    enum cli_exit exit = send_all(self);
    if (exit == CLI_DONE)
        exit = check_room(self);
    json_t *changed = exit == CLI_DONE ? without_unchanged(cli, flags, self->done) : NULL;
    if (exit == CLI_DONE && !is_trial && json_object_size(changed) > 0) {
        json_array_clear(self->done);
        self->flags = changed;
        self->is_trying = false;
        exit = send_all(self);
        if (exit != CLI_DONE && json_array_size(self->done) > 0)
            fprintf(cli->err, "%zu of %zu flags are defined; run the command again for the others\n",
                    json_array_size(self->done), json_object_size(changed));
    }
    progress_say(&cli->progress, "%s", "");
    if (exit == CLI_DONE && cli->json) {
        json_t *answer = json_pack("{s:O, s:O}", "flags", self->done, "stays_on", self->left_on);
        json_print(cli, answer);
        json_decref(answer);
    } else if (exit == CLI_DONE)
        print_import(cli, self->done, total, is_trial);
    if (exit == CLI_DONE)
        left_on_warn(cli, self->left_on);
    json_decref(changed);
    return exit;
}

static enum cli_exit run_flags_import(struct cli *cli)
{
    struct document file;
    json_t *flags = NULL;
    enum cli_exit exit = flag_file_load(cli, cli->positional[0], &file);
    if (exit != CLI_DONE)
        return exit;
    struct import work = {
        .cli = cli, .file = file.json, .done = json_array(), .left_on = json_array(), .room = SIZE_MAX};
    flag_file_keep_texts(&file);
    exit = by_key(cli, file.json, &flags);
    if (exit == CLI_DONE && cli_typed(cli, "labels") && !text_given(cli_value(cli, "labels")))
        exit = cli_fail(cli, CLI_USAGE, "--labels is empty; name an environment, such as env=staging");
    json_object_update_existing(flags, json_object_get(file.json, "needs")); /* of an export */

    if (exit == CLI_DONE && cli_value(cli, "safe") != NULL)
        flags_give_safe(cli, flags, cli_value(cli, "safe"));
    if (exit == CLI_DONE)
        exit = import(&work, flags);
    json_decref(flags);
    json_decref(work.done);
    json_decref(work.left_on);
    document_done(&file);
    return exit;
}

static const struct flag with_flags_import[] = {
    REASON_ROW(false),
    {.name = "safe",
     .type = FLAG_SENTENCE,
     .value = "VARIANT",
     .help = "the value under a kill switch for flags that have no `safe`, such as off"},
    ENVIRONMENT_ROW(
        "the environment that gets them as its own, such as env=staging; when absent, all share them"),
    {.name = "dry-run", .type = FLAG_SWITCH, .help = "show what would change, and change nothing"},
    {0}};

const struct command flags_import_row = {
    .path = "flags import",
    .summary = "Define the flags of a file in the flagd format",
    .run = run_flags_import,
    .counts = {"flag", "OUTCOME"},
    .sets = {with_flags_import, with_server_write, with_output_text},
    .positional = "FILE",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "The whole file is checked first. Flags whose definition is unchanged are left alone, and so "
              "are flags that aren't in the file. A flag without `safe` keeps its stored safe value. A value "
              "that was set stays in effect until flags unset. "
              "Use - for standard input.",
    .example = "autonomy flags import flags.json --reason \"ten percent\" --dry-run",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it reads a file of this machine"},
};

/* --- export --- */

static enum cli_exit run_flags_export(struct cli *cli)
{
    json_t *file = NULL;
    const enum cli_exit exit = cli_call(cli, "GET", cli_read_path(cli, "/v1/flag-definitions"), NULL, &file);
    if (exit == CLI_DONE)
        json_print(cli, file);
    json_decref(file);
    return exit;
}

const struct command flags_export_row = {
    .path = "flags export",
    .summary = "Print all flags as a file in the flagd format",
    .run = run_flags_export,
    .sets = {with_server_read},
    .detail = "Built-in flags are left out: every cluster has them.",
    .example = "autonomy flags export > flags.json",
    .mcp = {.kind = MCP_READS},
};
