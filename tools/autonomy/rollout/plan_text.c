#include "tools/autonomy/rollout/plan_text.h"

#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/autonomy/cli/output.h"

const char *plan_phase_text(struct cli *cli, const struct json_t *plan)
{
    const char *phase = member_text(cli, plan, "phase");
    return json_is_true(json_object_get(plan, "halted")) ? arena_printf(&cli->arena, "%s, halted", phase)
                                                         : phase;
}

/* "time_soak 10m", "success_ratio 95%", "manual" */
static const char *gate_text(struct cli *cli, const json_t *gate)
{
    const char *kind = member_text(cli, gate, "kind");
    const json_t *seconds = json_object_get(gate, "seconds"), *percent = json_object_get(gate, "min_percent");
    if (json_is_string(seconds)) /* as a file has it: "10m" */
        return arena_printf(&cli->arena, "%s %s", kind, json_string_value(seconds));
    if (json_is_integer(seconds)) {
        char text[DURATION_TEXT_BYTES];
        duration_format((uint64_t)json_integer_value(seconds), text);
        return arena_printf(&cli->arena, "%s %s", kind, text);
    }
    if (json_is_number(percent))
        return arena_printf(&cli->arena, "%s %s%%", kind, member_text(cli, gate, "min_percent"));
    return kind;
}

const char *plan_gates_text(struct cli *cli, const struct json_t *gates)
{
    const char *text = "";
    size_t i;
    json_t *gate;
    json_array_foreach(gates, i, gate)
    {
        const json_t *passed = json_object_get(gate, "passed");
        text = arena_printf(&cli->arena, "%s%s%s%s", text, *text ? ", " : "", gate_text(cli, gate),
                            !json_is_boolean(passed) ? ""
                            : json_is_true(passed)   ? " passed"
                                                     : " waiting");
    }
    return text;
}

const char *plan_target_text(struct cli *cli, const struct json_t *target)
{
    const char *text = "", *key;
    json_t *value;
    json_object_foreach(json_object_get(target, "labels"), key, value) text =
        arena_printf(&cli->arena, "%s%s%s=%s", text, *text ? ", " : "", key,
                     member_text(cli, json_object_get(target, "labels"), key));
    if (json_object_get(target, "percent"))
        return arena_printf(&cli->arena, *text ? "%s%% of %s" : "%s%%", member_text(cli, target, "percent"),
                            text);
    return *text ? text : member_text(cli, target, "nodes");
}
