#include "tools/autonomy/rollout/plan_page.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "tools/autonomy/cli/page.h"

#define PLANS_PER_PAGE 50u

static json_t *summarise_plans(const json_t *plans)
{
    json_t *phases = json_object();
    for (size_t i = 0; i < json_array_size(plans); i++) {
        const char *phase = json_member_text(json_array_get(plans, i), "phase");
        json_object_set_new(phases, phase,
                            json_integer(json_integer_value(json_object_get(phases, phase)) + 1));
    }
    return json_pack("{s:I, s:o}", "releases", (json_int_t)json_array_size(plans), "phases", phases);
}

enum cli_exit plan_page_print(struct cli *cli, const char *path)
{
    const uint64_t limit = cli_number(cli, "limit") > 0 ? cli_number(cli, "limit") : PLANS_PER_PAGE;
    const char *last = NULL;
    json_t *plans = NULL;
    enum cli_exit exit = page_read(cli, &last);
    if (exit != CLI_DONE || (exit = cli_list(cli, path, 0, &plans)) != CLI_DONE)
        return exit;
    json_t *items = json_array(), *summary = summarise_plans(plans);
    size_t at = 0;
    for (; at < json_array_size(plans) && json_array_size(items) < limit; at++) {
        const char *id = json_member_text(json_array_get(plans, at), "plan_id");
        if (last != NULL && strcmp(id, last) <= 0)
            continue;
        json_array_append(items, json_array_get(plans, at));
        last = id;
    }
    page_print(cli, summary, items, at < json_array_size(plans) ? last : NULL);
    json_decref(summary);
    json_decref(items);
    json_decref(plans);
    return exit;
}
