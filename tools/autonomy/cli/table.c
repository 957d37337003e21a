#include "tools/autonomy/cli/table.h"

#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/screen.h"

/* Fuzzed by: text */

#define GAP                  2u  /* columns between two cells */
#define INDENT               4u  /* of a row's further lines */
#define SENTENCE_COLUMNS_MIN 20u /* less of a sentence says nothing */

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
        self->names[self->columns] = names[self->columns];
    }
}

/* "2026-11-22T03:15:00.336Z": on a terminal "03:15:00Z" on that day, "2026-11-22 03:15Z" on others. */
static const char *short_time(struct cli *cli, const char *text)
{
    char today[TIME_TEXT_BYTES];
    uint64_t ms;
    if (cli->columns == 0 || strlen(text) != strlen("2026-11-22T03:15:00.336Z") || time_parse(text, &ms) != 0)
        return text;
    time_format(clock_utc_ms(), today);
    if (strncmp(text, today, strlen("2026-11-22")) == 0)
        return arena_printf(&cli->arena, "%.8sZ", text + 11);
    return arena_printf(&cli->arena, "%.10s %.5sZ", text, text + 11);
}

void table_cell(struct table *self, const char *text)
{
    if (self->cell_count == self->cell_capacity) {
        uint32_t larger = self->cell_capacity ? self->cell_capacity * 2 : 64;
        const char **cells = arena_new(&self->cli->arena, larger * sizeof *cells);
        if (self->cell_count)
            memcpy(cells, self->cells, self->cell_count * sizeof *cells);
        self->cells = cells;
        self->cell_capacity = larger;
    }
    self->cells[self->cell_count++] = text && *text ? short_time(self->cli, printable(self->cli, text)) : "-";
}

static struct layout lay_out(const struct table *self)
{
    struct layout layout = {0};
    const uint32_t terminal = self->cli->columns;
    uint32_t at = 0;
    for (uint32_t c = 0; c < self->columns; c++)
        layout.width[c] = self->has_head ? self->width[c] : screen_width(self->names[c]);
    for (uint32_t i = 0; i < self->cell_count; i++) {
        const uint32_t c = i % self->columns, width = screen_width(self->cells[i]);
        layout.width[c] = width > layout.width[c] ? width : layout.width[c];
    }
    for (uint32_t c = 0; c < self->columns; c++) {
        const bool cut = self->sentence && c + 1 == self->columns && layout.width[c] > SENTENCE_COLUMNS_MIN;
        const uint32_t needed = cut ? SENTENCE_COLUMNS_MIN : layout.width[c];
        if (terminal > 0 && c > 0 && at + needed > terminal) {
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
    struct bytes cut;
    bytes_init(&cut, 0);
    screen_cut(&cut, text, columns);
    text = arena_text(&cli->arena, (const char *)cut.data, cut.length);
    bytes_done(&cut);
    return text;
}

/* Does the line that begins at this column say anything? */
static bool line_is_empty(const struct table *self, const struct layout *layout, const char *const *row,
                          uint32_t first)
{
    for (uint32_t c = first; c < self->columns && (c == first || !layout->breaks[c]); c++)
        if (strcmp(row[c], "-") != 0)
            return false;
    return true;
}

/* @param colour  of all cells; NULL: each one's own */
static void print_row(const struct table *self, const struct layout *layout, const char *const *row,
                      const char *colour)
{
    struct cli *cli = self->cli;
    bool skipped = false;
    for (uint32_t c = 0; c < self->columns; c++) {
        const bool last = c + 1 == self->columns, ends_line = last || layout->breaks[c + 1];
        const char *text = row[c];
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
}

void table_flush(struct table *self)
{
    CHECK(self->columns > 0, "a table without columns");
    CHECK(self->cell_count % self->columns == 0, "%u cells in %u columns", self->cell_count, self->columns);
    const struct layout layout = lay_out(self);
    if (!self->has_head)
        print_row(self, &layout, self->names, "1");
    for (uint32_t i = 0; i < self->cell_count; i += self->columns)
        print_row(self, &layout, self->cells + i, NULL);
    memcpy(self->width, layout.width, sizeof self->width);
    self->has_head = true;
    self->cells = NULL;
    self->cell_count = self->cell_capacity = 0;
}

void table_print(struct table *self, const char *empty)
{
    const bool has_rows = self->has_head || self->cell_count > 0;
    table_flush(self);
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
