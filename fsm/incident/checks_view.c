/* One incident with its checks, which here also get the hosts' verdicts. No entry can ask for those. */
#include "fsm/attention/serving.h"
#include "fsm/incident/inquiry.h"

struct sick_search {
    struct view *view;
    struct scope scope;
    struct attention_time time;
    bool takes_all; /* no plan and no host is attached, so nothing says which workers are meant */
    struct name_list hosts;
};

static void add_if_sick(void *context, const struct host *host, struct arena *arena)
{
    struct sick_search *self = context;
    const bool is_attached = self->takes_all || scope_has_thing(&self->scope, THING_HOST, host->host_id);
    (void)arena;
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        if (!is_attached && !scope_has_artifact(&self->scope, row->told.name))
            continue;
        const struct verdict verdict = serving_judge(self->view, host, row, &self->time);
        if (verdict_is_sick(&verdict) && !verdict.is_minor) {
            names_add(&self->hosts, host->host_id);
            return;
        }
    }
}

/* @return NULL: nothing attached is sick on any host */
static const char *name_sick_hosts(struct view *view, const struct incident *incident, struct arena *arena)
{
    struct sick_search search = {.view = view, .time = {view_wall_ms(view), UINT64_MAX}};
    scope_init(&search.scope, view_reader(view), incident, arena);
    search.takes_all = search.scope.artifact_count + incident_count_things(incident, THING_HOST) == 0;
    if (!serving_is_calm(view))
        fleet_each(view, add_if_sick, &search);
    return search.hosts.count > 0 ? arena_printf(arena, "%s", names_text(&search.hosts, arena)) : NULL;
}

enum error_code view_incident(struct view *self, const char *id, bool cut_off,
                              const uint64_t tally[TALLY_COUNT], struct json_t **out, struct error *error)
{
    struct incident incident;
    struct finding findings[CHECK_COUNT];
    SCOPED_ARENA(arena, INCIDENT_ARENA_BYTES);
    const bool found = incident_find(view_reader(self), id, &arena, &incident);
    if (found)
        checks_evaluate(view_reader(self), &incident, cut_off, name_sick_hosts(self, &incident, &arena),
                        tally, &arena, findings);
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && found)
        *out = incident_json(&incident, findings, view_wall_ms(self));
    else if (code == ERROR_OK)
        code = error_set(error, ERROR_NOT_FOUND, "there is no incident %.128s", id);
    return code;
}
