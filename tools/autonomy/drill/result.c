/* The result of a drill or a probe in words. The terminal and the report both take them from here. */
#include <inttypes.h>
#include <string.h>

#include "base/disk/file.h"

#include "base/limits.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/table.h"
#include "tools/autonomy/drill/drill.h"

#define CAVEATS_MAX (5u + NODES_MAX)

const char *const result_columns[RESULT_COLUMNS + 1] = {"FAULT",   "RESULT", "GAP",     "SWITCH", "CATCH-UP",
                                                        "CHANGES", "LOST",   "DOUBLED", "STALE",  NULL};

bool drill_is(const json_t *object, const char *state)
{
    const char *its = json_string_value(json_object_get(object, "state"));
    return its != NULL && strcmp(its, state) == 0;
}

uint64_t drill_number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

const json_t *result_subject(const json_t *result)
{
    return json_object_get(result, json_object_get(result, "drill") != NULL ? "drill" : "probe");
}

const char *result_time(struct cli *cli, const json_t *object, const char *name)
{
    const uint64_t ms = drill_number(object, name);
    if (json_object_get(object, name) == NULL)
        return "-";
    return ms < 1000 ? arena_printf(&cli->arena, "%" PRIu64 " ms", ms)
                     : arena_printf(&cli->arena, "%.1f s", (double)ms / 1000);
}

const char *result_switch_time(struct cli *cli, const json_t *measured)
{
    return json_object_get(measured, "missed") != NULL ? "missed" : result_time(cli, measured, "switch_ms");
}

const char *result_round_name(struct cli *cli, const json_t *round)
{
    const json_t *targets = json_object_get(round, "targets");
    const char *text = member_text(cli, round, "fault"), *zone = member_text(cli, round, "zone");
    if (zone[0] != '\0')
        text = arena_printf(&cli->arena, "%s zone %s:", text, zone);
    if (targets != NULL && json_array_size(targets) == 0)
        return arena_printf(&cli->arena, "%s (leader)", text);
    for (size_t i = 0; i < json_array_size(targets); i++) {
        const char *name = member_text(cli, json_array_get(targets, i), "name");
        text = arena_printf(&cli->arena, "%s%s %s%s", text, i > 0 ? "," : "", name,
                            strcmp(name, member_text(cli, round, "leader")) == 0 ? " (leader)" : "");
    }
    return text;
}

void result_row(struct cli *cli, const json_t *result, size_t round, const char *cells[RESULT_COLUMNS])
{
    const json_t *planned = json_array_get(json_object_get(result_subject(result), "rounds"), round);
    const json_t *measured = json_array_get(json_object_get(result, "measurements"), round);
    const char *const row[RESULT_COLUMNS] = {
        result_round_name(cli, planned),
        drill_is(planned, "planned") ? "not run" : member_text(cli, planned, "state"),
        result_time(cli, measured, "gap_ms"),
        result_switch_time(cli, measured),
        result_time(cli, measured, "catch_up_ms"),
        member_text(cli, measured, "changes"),
        member_text(cli, measured, "lost"),
        member_text(cli, measured, "doubled"),
        member_text(cli, measured, "stale_reads")};
    memcpy(cells, row, sizeof row);
}

/** @return the measurement with the highest such number */
static const json_t *find_highest(const json_t *result, const char *name)
{
    const json_t *all = json_object_get(result, "measurements"), *highest = json_array_get(all, 0);
    for (size_t i = 0; i < json_array_size(all); i++)
        if (drill_number(json_array_get(all, i), name) > drill_number(highest, name))
            highest = json_array_get(all, i);
    return highest;
}

static const char *describe_switch(struct cli *cli, const json_t *result)
{
    const json_t *all = json_object_get(result, "measurements");
    const uint64_t hosts = drill_number(find_highest(result, "hosts"), "hosts");
    size_t tested = 0;
    for (size_t i = 0; i < json_array_size(all); i++)
        tested += drill_number(json_array_get(all, i), "hosts") > 0 &&
                  drill_number(json_array_get(all, i), "switch_ms") > 0;
    if (tested == 0)
        return "The kill switch was not tested on any host";
    if (tested < json_array_size(all))
        return arena_printf(&cli->arena, "The kill switch was tested on hosts in only %zu of %zu rounds",
                            tested, json_array_size(all));
    return arena_printf(&cli->arena, "A test kill switch reached %" PRIu64 " host%s within %s", hosts,
                        hosts == 1 ? "" : "s",
                        result_time(cli, find_highest(result, "switch_ms"), "switch_ms"));
}

const char *result_verdict(struct cli *cli, const json_t *result)
{
    const json_t *subject = result_subject(result);
    const char *name = json_object_get(result, "drill") != NULL
                           ? arena_printf(&cli->arena, "Drill %s", member_text(cli, subject, "id"))
                           : "The probe";
    if (drill_is(subject, "passed"))
        return arena_printf(&cli->arena,
                            "%s passed: changes through healthy nodes waited at most %s, none was lost, and "
                            "no read was stale. %s.",
                            name, result_time(cli, find_highest(result, "gap_ms"), "gap_ms"),
                            describe_switch(cli, result));
    return arena_printf(&cli->arena, "%s %s: %s.", name,
                        drill_is(subject, "stopped") ? "was stopped" : "failed",
                        member_text(cli, subject, "detail"));
}

const char **result_caveats(struct cli *cli, const json_t *result)
{
    const json_t *all = json_object_get(result, "measurements"),
                 *last = json_array_get(all, json_array_size(all) - 1);
    const char **caveats = arena_new(&cli->arena, CAVEATS_MAX * sizeof *caveats), **next = caveats;
    const char *left_out = member_text(cli, result_subject(result), "left_out"),
               *violation = member_text(cli, last, "violation");
    if (left_out[0] != '\0')
        *next++ = arena_printf(&cli->arena, "Some tests were left out: %s.", left_out);
    const uint64_t absent = drill_number(find_highest(result, "absent_hosts"), "absent_hosts");
    if (absent > 0)
        *next++ = arena_printf(&cli->arena,
                               "The test left out %" PRIu64 " host%s connected to no node before the fault.",
                               absent, absent == 1 ? " that was" : "s that were");
    if (drill_number(last, "hosts") > 0 && json_object_get(last, "missed") != NULL)
        *next++ = "To get a kill switch during a fault, a host must reach two nodes, and be able to write "
                  "flags.json.";
    if (violation[0] != '\0')
        *next++ = arena_printf(&cli->arena, "The linearizability checker says: %s", violation);
    const json_t *nodes = json_object_get(last, "nodes");
    for (size_t i = 0; i < json_array_size(nodes) && i < NODES_MAX; i++)
        if (json_is_true(json_object_get(json_array_get(nodes, i), "silent")))
            *next++ =
                arena_printf(&cli->arena, "%s took no changes at the end: it was down, or out of reach.",
                             member_text(cli, json_array_get(nodes, i), "name"));
    *next = NULL;
    return caveats;
}

static void print_result(struct cli *cli, const json_t *result)
{
    const size_t count = json_array_size(json_object_get(result_subject(result), "rounds"));
    const json_t *nodes =
        json_object_get(json_array_get(json_object_get(result, "measurements"), 0), "nodes");
    const char *cells[RESULT_COLUMNS];
    struct table table;
    fprintf(cli->out, "%s\n", printable(cli, result_verdict(cli, result)));
    for (const char **caveat = result_caveats(cli, result); *caveat != NULL; caveat++)
        fprintf(cli->out, "%s\n", printable(cli, *caveat));
    fputs("\n", cli->out);
    table_begin(&table, cli, result_columns);
    for (size_t round = 0; round < count; round++) {
        result_row(cli, result, round, cells);
        for (size_t i = 0; i < RESULT_COLUMNS; i++)
            table_cell(&table, cells[i]);
    }
    table_print(&table, "");
    for (size_t i = 0; count == 1 && i < json_array_size(nodes); i++)
        fprintf(cli->out, "%s %s: %s%s", i == 0 ? "\nLongest wait through" : ",",
                printable(cli, member_text(cli, json_array_get(nodes, i), "name")),
                result_time(cli, json_array_get(nodes, i), "longest_wait_ms"),
                i + 1 == json_array_size(nodes) ? "\n" : "");
}

static enum error_code save_report(struct cli *cli, const json_t *result, const char *path,
                                   struct error *error)
{
    SCOPED_BYTES(page, 0);
    drill_report_write(cli, result, &page);
    enum error_code code = file_check_replaceable(path, error);
    if (code == ERROR_OK)
        code = file_make(path, bytes_span(&page), 0644, true, error);
    return code;
}

enum cli_exit result_deliver(struct cli *cli, const json_t *result)
{
    const json_t *subject = result_subject(result);
    const char *path = cli_value(cli, "report");
    struct error error = {0};
    progress_say(&cli->progress, "%s", "");
    if (cli->json)
        json_print(cli, result);
    else
        print_result(cli, result);
    if (path != NULL && save_report(cli, result, path, &error) != ERROR_OK)
        return cli_fail(cli, CLI_FAILED, "the report wasn't written: %s", error.message);
    return drill_is(subject, "passed")   ? CLI_DONE
           : drill_is(subject, "failed") ? CLI_DRILL_FAILED
                                         : CLI_DRILL_STOPPED;
}
