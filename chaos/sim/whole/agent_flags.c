/* The flags of a simulated host, composed by the real code. Its web program is unhealthy while FLEET_STAGED is negative. */
#include "base/evaluation/compose.h"
#include "base/evaluation/flag_file.h"
#include "chaos/sim/whole/fleet.h"

static void compose_flags(struct sim_host *host)
{
    struct sim_program *web = &host->programs[PROGRAM_WEB];
    json_t *versions = json_pack("{s:[s, s*]}", "web", web->version,
                                 alarm_is_set(&host->switching) ? host->next.version : NULL);
    json_t *own = flag_file_compose(host->shared, (struct host_flags){host->staged, versions});
    const json_t *flag =
        json_object_get(json_object_get(own != NULL ? own : host->shared, "flags"), FLEET_STAGED);
    const int64_t value = json_integer_value(
        json_object_get(json_object_get(flag, "variants"), member_text(flag, "defaultVariant")));
    host->value_has_fallen |= value < host->value;
    host->value = value;
    web->unhealthy = value < 0;
    json_decref(own);
    json_decref(versions);
}

void agent_flags_take(struct sim_host *host, const json_t *answer, bool killed_only)
{
    json_t *file = json_loads(member_text(answer, "flags"), 0, NULL),
           *staged = json_object_get(answer, "staged");
    if (killed_only && host->shared != NULL && flag_file_kill_too(host->shared, file))
        host->flags_tag[0] = '\0';
    if (!killed_only && file != NULL) {
        json_decref(host->shared);
        host->shared = json_incref(file);
    }
    if (!killed_only && staged != NULL) {
        flag_staged_complete(staged, host->staged);
        json_decref(host->staged);
        host->staged = json_incref(staged);
    }
    json_decref(file);
    compose_flags(host);
}

void agent_flags_report(struct sim_host *host, json_t *body)
{
    compose_flags(host);
    json_object_update_new(body, json_pack("{s:s, s:b}", "agent_version", "0.4.0", "takes_staged", 1));
    for (size_t i = 0; i < json_array_size(host->staged); i++)
        json_array_append_new(json_object_get(body, "artifacts"),
                              flag_staged_report(json_array_get(host->staged, i), true, true));
}
