/* `autonomy audit export`: record by record, since a trail may be larger than memory.
 *
 * From the cluster it comes in pages; each asks for what follows a seq, so any node can give the next one. The node
 * writes every format but the array. A file gets its name when it is whole and on the disk. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/trail/audit_internal.h"

struct export {
    struct cli *cli;
    struct audit_filter filter;
    enum audit_format format;
    FILE *out;
    uint64_t count;   /* records written */
    bool reader_left; /* `| head` has seen enough */
    struct bytes lines;
    struct audit_damage damage;
};

/* --- one record --- */

static void write_json(struct export *self, const json_t *record)
{
    fputs(self->count++ > 0 ? ",\n" : "[\n", self->out);
    if (json_dumpf(record, self->out, JSON_INDENT(2)) != 0)
        CHECK(ferror(self->out), "a record that can't be written");
}

static void flush_lines(struct export *self)
{
    if (self->lines.length > 0)
        fwrite(self->lines.data, 1, self->lines.length, self->out);
    bytes_clear(&self->lines);
}

static void write_line(struct export *self, const struct audit_record *record)
{
    self->count += audit_format_record(self->format, record, &self->lines);
    flush_lines(self);
}

/* @return false when there is no use in going on: the file can't be written, nobody reads the pipe, or Ctrl-C */
static bool report_progress(struct export *self)
{
    if (self->cli->progress.terminal)
        progress_say(&self->cli->progress, "%llu records written", (unsigned long long)self->count);
    return !ferror(self->out) && !interrupt_seen();
}

/* Also after Ctrl-C, which run_audit_export() tells. */
static enum cli_exit write_failed(struct export *self)
{
    const int number = errno;
    if (interrupt_seen())
        return CLI_INTERRUPTED;
    self->reader_left = self->out == self->cli->out && reader_left(self->out);
    if (self->reader_left)
        return CLI_FAILED; /* which ends the work, and is none */
    (void)cli_fail(self->cli, CLI_FAILED, "the export can't be written: %s", strerror(number));
    hint_say(self->cli, "free some space, or choose another file: --output FILE");
    return CLI_FAILED;
}

/* --- offline --- */

static bool export_visit(void *context, const struct audit_line *line)
{
    struct export *self = context;
    if (!audit_filter_match(&self->filter, line->record))
        return true;
    if (self->format == AUDIT_FORMAT_JSON)
        write_json(self, line->json);
    else
        write_line(self, line->record);
    return report_progress(self);
}

static bool export_damaged(void *context, const char *where, const char *why)
{
    struct export *self = context;
    if (self->damage.lines++ == 0)
        snprintf(self->damage.first, sizeof self->damage.first, "%s: %s", where, why);
    return true;
}

static enum cli_exit export_folder(struct export *self, const char *path)
{
    struct audit_walk walk = {.visit = export_visit,
                              .damaged = export_damaged,
                              .context = self,
                              .records_only = self->format != AUDIT_FORMAT_JSON};
    struct audit_folder *folder = NULL;
    audit_format_head(self->format, &self->lines);
    flush_lines(self);
    enum cli_exit exit = audit_open_folder(self->cli, path, &self->filter, &folder);
    if (exit != CLI_DONE)
        return exit;
    struct error error = {0};
    if (audit_folder_walk(folder, &walk, &error) != ERROR_OK)
        exit = audit_folder_failed(self->cli, &error);
    else if (ferror(self->out) || interrupt_seen())
        exit = write_failed(self);
    self->damage.torn = walk.torn;
    audit_tell_damage(self->cli, &self->damage);
    audit_folder_close(folder);
    return exit;
}

/* --- from the cluster --- */

static enum cli_exit copy_records(struct export *self, const char *path, const char **cursor)
{
    json_t *records = NULL;
    const enum cli_exit exit = cli_page(self->cli, path, CLI_PAGE_ROWS, cursor, &records);
    for (size_t i = 0; i < json_array_size(records) && !ferror(self->out); i++)
        write_json(self, json_array_get(records, i));
    json_decref(records);
    return exit;
}

static enum cli_exit copy_lines(struct export *self, const char *path, const char **cursor)
{
    const bool has_head = *cursor == NULL;
    const enum cli_exit exit =
        cli_page_lines(self->cli, cli_query(self->cli, path, "format", audit_format_name(self->format)),
                       cursor, &self->lines);
    self->count += audit_format_count(self->format, bytes_span(&self->lines), has_head);
    flush_lines(self);
    return exit;
}

static enum cli_exit export_server(struct export *self)
{
    const char *path = audit_server_path(self->cli, true), *cursor = NULL;
    struct cluster_client *client = cli_client(self->cli);
    enum cli_exit exit = CLI_DONE;
    if (client == NULL)
        return CLI_USAGE;
    client->watches = true; /* it takes long: a node may well end meanwhile */
    do {
        exit = (self->format == AUDIT_FORMAT_JSON ? copy_records : copy_lines)(self, path, &cursor);
        if (exit == CLI_DONE && !report_progress(self))
            exit = write_failed(self);
    } while (exit == CLI_DONE && cursor);
    return exit;
}

/* --- to where --- */

static enum cli_exit export_all(struct export *self)
{
    const char *folder = cli_typed(self->cli, "audit-dir");
    enum cli_exit exit = folder ? export_folder(self, folder) : export_server(self);
    if (exit == CLI_DONE && self->format == AUDIT_FORMAT_JSON)
        fputs(self->count > 0 ? "\n]\n" : "[]\n", self->out);
    return exit;
}

static enum cli_exit export_to_file(struct export *self, const char *path)
{
    const char *partial = arena_printf(&self->cli->arena, "%s.partial", path);
    (void)unlink(partial); /* of an earlier try */
    /* Who did what and why is not everybody's business. */
    int fd = open(partial, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        (void)cli_fail(self->cli, CLI_FAILED, "%s: %s", partial, strerror(errno));
        hint_say(self->cli, "choose another file: --output FILE");
        return CLI_FAILED;
    }
    self->out = fdopen(fd, "w");
    CHECK(self->out, "out of memory");
    enum cli_exit exit = export_all(self);
    errno = 0;
    bool written = !ferror(self->out) && fflush(self->out) == 0 && fsync(fd) == 0;
    int number = errno;
    if (fclose(self->out) != 0 && written) {
        written = false;
        number = errno;
    }
    struct error error = {0};
    if (exit == CLI_DONE && written)
        written = disk_replace(partial, path, &error) == ERROR_OK;
    progress_wipe(&self->cli->progress);
    if (exit == CLI_DONE && !written) {
        exit = cli_fail(self->cli, CLI_FAILED, "%s: it can't be written: %s", path,
                        error.code != ERROR_OK ? error.message : strerror(number));
        hint_say(self->cli, "free some space, or choose another file: --output FILE");
    }
    if (exit != CLI_DONE)
        (void)unlink(partial);
    else
        fprintf(self->cli->err, "%llu records written to %s\n", (unsigned long long)self->count, path);
    return exit;
}

static enum cli_exit tell_interrupted(struct export *self, const char *path)
{
    (void)cli_fail(
        self->cli, CLI_INTERRUPTED, "interrupted after %llu records; %s", (unsigned long long)self->count,
        path ? arena_printf(&self->cli->arena, "%s was not written", path) : "the output is incomplete");
    hint_say(self->cli, "repeat the command; --start-time and --end-time limit it");
    return CLI_INTERRUPTED;
}

static enum cli_exit run_audit_export(struct cli *cli)
{
    const char *path = cli_value(cli, "output");
    if (path && strcmp(path, "-") == 0)
        path = NULL;
    struct export export = {.cli = cli, .filter = audit_filter_of(cli), .out = cli->out};
    const bool known = audit_format_find(cli_value(cli, "format"), &export.format);
    CHECK(known, "the table of flags names a format that is none");
    if (path && (strcmp(path, "json") == 0 || strcmp(path, "text") == 0))
        return cli_fail(cli, CLI_USAGE, "--output takes a file here; the format is --format %s", path);
    struct error error = {0};
    if (path && file_check_replaceable(path, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s, or omit --output to print the records", error.message);
    bytes_init(&export.lines, 0);
    if (!path && isatty(fileno(cli->out)))
        cli->progress.terminal = NULL; /* the records themselves show that it goes on */
    interrupt_catch();
    enum cli_exit exit = path ? export_to_file(&export, path) : export_all(&export);
    progress_say(&cli->progress, "%s", "");
    if (interrupt_release())
        exit = tell_interrupted(&export, path);
    if (export.reader_left)
        exit = CLI_DONE;
    bytes_done(&export.lines);
    return exit;
}

static const struct flag with_audit_export[] = {
    AUDIT_ROWS,
    {.name = "format",
     .type = FLAG_CHOICE,
     .value = "FORMAT",
     .choices = "json|jsonl|csv|csv-raw|rollback-jsonl|kill-switch-log",
     .fallback = "json",
     .help = "json: an array; jsonl: one record per line; csv: for spreadsheets; csv-raw: the same, values "
             "as recorded; the others: the runbook's files"},
    {.name = "output",
     .letter = 'o',
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "write to this file instead of standard output"},
    {0}};

const struct command audit_export_row = {
    .path = "audit export",
    .summary = "Export all records, oldest first",
    .run = run_audit_export,
    .sets = {with_audit_export, with_server_read_long},
    .detail = "rollback-jsonl has a line for each decision to roll back, and kill-switch-log a line for each "
              "activation and reset of a kill switch. In csv, an apostrophe precedes any value that begins "
              "with =, +, - or @, so that no spreadsheet runs it as a formula; csv-raw has every value as it "
              "was recorded. The file appears under its name once it is complete.",
    .example = "autonomy audit export --format json > audit.json",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it makes a file; audit_query has the same records"},
};
