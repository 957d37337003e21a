#include "tools/autonomy/cli/table.h"

#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "tools/autonomy/cli/filter.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/cli/voice.h"

#define GAP                  2u  /* columns between two cells */
#define INDENT               4u  /* of a row's further lines */
#define SENTENCE_COLUMNS_MIN 20u /* less of a sentence says nothing */
#define WRAPPED_COLUMNS_MIN  40u /* with this much room, the last column is wrapped in place */

struct cell {
    const char *text;
    const char *more; /* its further lines, for people; NULL: none */
};

/* Where each column stands. */
struct layout {
    uint32_t width[TABLE_COLUMNS_MAX];
    uint32_t begins[TABLE_COLUMNS_MAX];
    bool breaks[TABLE_COLUMNS_MAX]; /* it is the first one of a further line */
};

void table_begin(struct table *self, struct cli *cli, const char *const *names)
{
    *self = (struct table){.cli = cli};
    for (; names[self->columns]; self->columns++) {
        CHECK(self->columns < TABLE_COLUMNS_MAX, "a table of more than %u columns", TABLE_COLUMNS_MAX);
        const bool is_release = cli->for_people && strcmp(names[self->columns], "PLAN") == 0;
        self->names[self->columns] = is_release ? "RELEASE" : names[self->columns];
    }
}

void table_cell(struct table *self, const char *text)
{
    if (self->cell_count == self->cell_capacity) {
        uint32_t larger = self->cell_capacity ? self->cell_capacity * 2 : 64;
        struct cell *cells = arena_new(&self->cli->arena, larger * sizeof *cells);
        if (self->cell_count)
            memcpy(cells, self->cells, self->cell_count * sizeof *cells);
        self->cells = cells;
        self->cell_capacity = larger;
    }
    struct cli *cli = self->cli;
    char *more = NULL;
    if (text && cli->for_people && cli->columns > 0 && strchr(text, '\n')) {
        more = arena_printf(&cli->arena, "%s", text);
        text = strsep(&more, "\n");
    }
    self->cells[self->cell_count++] =
        (struct cell){text && *text ? voice_time(cli, printable(cli, text)) : "-", more};
}

static struct layout lay_out(const struct table *self)
{
    struct layout layout = {0};
    const uint32_t terminal = self->cli->columns;
    uint32_t at = 0;
    for (uint32_t c = 0; c < self->columns; c++)
        layout.width[c] = self->has_head ? self->width[c] : screen_width(self->names[c]);
    for (uint32_t i = 0; i < self->cell_count; i++) {
        const uint32_t c = i % self->columns, width = screen_width(self->cells[i].text);
        layout.width[c] = width > layout.width[c] ? width : layout.width[c];
    }
    for (uint32_t c = 0; c < self->columns; c++) {
        const bool cut = self->sentence && c + 1 == self->columns && layout.width[c] > SENTENCE_COLUMNS_MIN;
        const uint32_t needed = cut ? SENTENCE_COLUMNS_MIN : layout.width[c];
        const bool wraps =
            self->cli->for_people && c + 1 == self->columns && at + WRAPPED_COLUMNS_MIN <= terminal;
        if (terminal > 0 && c > 0 && at + needed > terminal && !wraps) {
            layout.breaks[c] = true;
            at = INDENT;
        }
        layout.begins[c] = at;
        at += layout.width[c] + GAP;
    }
    return layout;
}

static const char *cut_sentence(struct cli *cli, const char *text, uint32_t columns)
{
    SCOPED_BYTES(cut, 0);
    screen_cut(&cut, text, columns);
    text = arena_text(&cli->arena, (const char *)cut.data, cut.length);
    return text;
}

/* Does the line that begins at this column say anything? */
static bool line_is_empty(const struct table *self, const struct layout *layout, const struct cell *row,
                          uint32_t first)
{
    for (uint32_t c = first; c < self->columns && (c == first || !layout->breaks[c]); c++)
        if (strcmp(row[c].text, "-") != 0)
            return false;
    return true;
}

/* @param colour  of all cells; NULL: each one's own */
static void print_row(const struct table *self, const struct layout *layout, const struct cell *row,
                      const char *colour)
{
    struct cli *cli = self->cli;
    bool skipped = false;
    for (uint32_t c = 0; c < self->columns; c++) {
        const bool last = c + 1 == self->columns, ends_line = last || layout->breaks[c + 1];
        const char *text = row[c].text;
        if (layout->breaks[c]) {
            skipped = line_is_empty(self, layout, row, c);
            if (!skipped)
                fprintf(cli->out, "\n%*s", (int)INDENT, "");
        }
        if (skipped)
            continue;
        if (last && self->sentence && cli->columns > layout->begins[c])
            text = cut_sentence(cli, text, cli->columns - layout->begins[c]);
        if (cli->columns > layout->begins[c] && layout->begins[c] + screen_width(text) > cli->columns)
            screen_wrap(cli->out, text, layout->begins[c], layout->begins[c], cli->columns, NULL);
        else
            padded_print(cli, text, ends_line ? 0 : layout->width[c] + GAP,
                         colour ? colour : colour_of(text));
    }
    fputc('\n', cli->out);
    for (uint32_t c = 0; c < self->columns; c++)
        if (row[c].more)
            voice_quote(cli, row[c].more);
}

void table_flush(struct table *self)
{
    CHECK(self->columns > 0, "a table without columns");
    CHECK(self->cell_count % self->columns == 0, "%u cells in %u columns", self->cell_count, self->columns);
    const struct layout layout = lay_out(self);
    struct cell head[TABLE_COLUMNS_MAX] = {0};
    for (uint32_t c = 0; c < self->columns; c++)
        head[c].text = self->names[c];
    if (!self->has_head)
        print_row(self, &layout, head, "1");
    for (uint32_t i = 0; i < self->cell_count; i += self->columns)
        print_row(self, &layout, self->cells + i, NULL);
    memcpy(self->width, layout.width, sizeof self->width);
    self->has_head = true;
    self->cells = NULL;
    self->cell_count = self->cell_capacity = 0;
}

/* "3 releases: 1 active, 2 completed." */
static void print_counts(const struct table *self)
{
    struct cli *cli = self->cli;
    CHECK(self->columns > 0, "a table without columns");
    const uint32_t rows = self->cell_count / self->columns;
    const char *by = cli->command->counts.by, *text = voice_count(cli, rows, cli->command->counts.noun),
               *joint = ": ", *value;
    json_t *counts = json_object(), *count;
    for (uint32_t i = 0; by != NULL && i < self->cell_count; i++) {
        value = self->cells[i].text;
        if (strcmp(self->names[i % self->columns], by) == 0 && strcmp(value, "-") != 0)
            json_object_set_new(counts, value,
                                json_integer(json_integer_value(json_object_get(counts, value)) + 1));
    }
    json_object_foreach(counts, value, count)
    {
        text = arena_printf(&cli->arena, "%s%s%lld %s", text, joint, (long long)json_integer_value(count),
                            value);
        joint = ", ";
    }
    json_decref(counts);
    char *sentence = arena_printf(&cli->arena, "%s.%s", text,
                                  rows == cli_number(cli, "limit") ? " --limit may hide more." : "");
    for (char *at = sentence; (at = strchr(at, '_')) != NULL;)
        *at = ' ';
    voice_print(cli, 0, sentence);
    fputc('\n', cli->out);
}

void table_print(struct table *self, const char *empty)
{
    const bool has_rows = self->has_head || self->cell_count > 0;
    const struct cli *cli = self->cli;
    if (cli->for_people && has_rows && cli->command->counts.noun)
        print_counts(self);
    if (!cli->for_people || has_rows)
        table_flush(self);
    if (filter_is_on(cli) || cli_on(cli, "troubled"))
        empty = "nothing matches the filter";
    if (!has_rows && empty)
        fprintf(self->cli->err, "%s\n", empty);
}

static void print_rows(struct cli *cli, const struct json_t *rows, const char *const *names,
                       const char *const *members, const char *empty, bool sentence)
{
    struct table table;
    size_t i;
    json_t *row;
    table_begin(&table, cli, names);
    table.sentence = sentence;
    json_array_foreach(rows, i, row)
    {
        for (const char *const *member = members; *member; member++)
            table_cell(&table, member_text(cli, row, *member));
    }
    table_print(&table, empty);
}

void rows_print(struct cli *cli, const struct json_t *rows, const char *const *names,
                const char *const *members, const char *empty)
{
    print_rows(cli, rows, names, members, empty, false);
}

void sentences_print(struct cli *cli, const struct json_t *rows, const char *const *names,
                     const char *const *members, const char *empty)
{
    print_rows(cli, rows, names, members, empty, true);
}
