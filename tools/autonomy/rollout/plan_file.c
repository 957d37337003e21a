#include "tools/autonomy/rollout/plan_file.h"

#include <jansson.h>
#include <string.h>

#include "fsm/rollout/record/plan.h"
#include "tools/autonomy/cli/hints.h"

static enum cli_exit load_file(struct cli *cli, const struct schema *schema, struct document *file)
{
    const char *path = cli_value(cli, "file");
    struct error error = {0};
    if (!path) {
        *file = (struct document){.name = "the plan", .json = json_object(), .lines = json_object()};
        return CLI_DONE;
    }
    if (document_load(path, DOCUMENT_BYTES_MAX, schema, file, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (json_is_object(file->json))
        return CLI_DONE;
    document_done(file);
    return cli_fail(cli, CLI_USAGE, "%s isn't a plan: it needs %s", path,
                    schema == &plan_create_schema ? "an artifact and stages" : "sections such as guard");
}

enum cli_exit plan_file_read(struct cli *cli, struct document *file)
{
    return plan_file_read_as(cli, &plan_create_schema, file);
}

enum cli_exit plan_file_read_as(struct cli *cli, const struct schema *schema, struct document *file)
{
    const char *label = cli_value(cli, "one-per");
    if (label != NULL && (*label == '\0' || strchr(label, '=') != NULL))
        return cli_fail(cli, CLI_USAGE, "--one-per takes the name of a label, without a value");
    const enum cli_exit exit = load_file(cli, schema, file);
    if (exit == CLI_DONE && label != NULL)
        json_object_set_new(file->json, "one_per", json_string(label));
    return exit;
}

enum cli_exit plan_file_check(struct cli *cli, const struct document *file)
{
    return plan_file_check_as(cli, &plan_create_schema, file);
}

enum cli_exit plan_file_check_as(struct cli *cli, const struct schema *schema, const struct document *file)
{
    if (!cli_value(cli, "file"))
        return CLI_DONE;
    SCOPED_ARENA(arena, 16u * DOCUMENT_BYTES_MAX);
    SCOPED_BYTES(faults, 0);
    enum cli_exit exit = CLI_DONE;
    if (!document_take(file, file->json, schema, &arena, arena_new(&arena, schema->bytes), &faults)) {
        exit = cli_fail(cli, CLI_FAILED, "the plan is invalid:\n%.*s", (int)faults.length - 1,
                        (const char *)faults.data);
        hint_say(cli, "correct these lines; --dry-run shows what the plan would do, and changes nothing");
    }
    return exit;
}
