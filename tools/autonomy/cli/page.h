/* --page: a summary of a long list and a few of its rows, which is what an MCP client gets. */
#pragma once

#include "tools/autonomy/cli/cli.h"

#define PAGE_FIRST "first"
#define PAGE_ROW                                                                                             \
    {.name = "page",                                                                                         \
     .type = FLAG_WORD,                                                                                      \
     .value = "PAGE",                                                                                        \
     .help = "JSON with a summary of all rows and one page of them: " PAGE_FIRST                             \
             ", or the next_page of the last answer"}

/** @param cursor  gets the cursor that was given to page_print(); NULL for the first page
 * @return CLI_USAGE after printing an error */
enum cli_exit page_read(struct cli *cli, const char **cursor) MUST_USE;
/** @param cursor  where the next page begins; NULL: this is the last one */
void page_print(struct cli *cli, struct json_t *summary, struct json_t *items, const char *cursor);
