#include "tools/autonomy/cli/page.h"

#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/output.h"

#define AFTER "after:"

enum cli_exit page_read(struct cli *cli, const char **cursor)
{
    const char *page = cli_value(cli, "page");
    const bool is_first = strcmp(page, PAGE_FIRST) == 0;
    if (!is_first && strncmp(page, AFTER, strlen(AFTER)) != 0)
        return cli_fail(cli, CLI_USAGE, "--page takes " PAGE_FIRST ", or the next_page of an earlier answer");
    *cursor = is_first ? NULL : page + strlen(AFTER);
    return CLI_DONE;
}

void page_print(struct cli *cli, json_t *summary, json_t *items, const char *cursor)
{
    json_t *json = json_pack("{s:O, s:O, s:s?}", "summary", summary, "items", items, "next_page",
                             cursor != NULL ? arena_printf(&cli->arena, AFTER "%s", cursor) : NULL);
    json_print(cli, json);
    json_decref(json);
}
