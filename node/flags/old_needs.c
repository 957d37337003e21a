#include "node/flags/old_needs.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/flag_file.h"
#include "base/semver.h"
#include "fsm/view.h"

#define ARENA_BYTES (64u * 1024u * 1024u)

bool old_needs_concern(const char *agent_version)
{
    return host_composes_flags(&(struct host){.agent_version = agent_version}) &&
           !semver_meets_level_4(agent_version, SEMVER_AGENTS);
}

void old_needs_collect(const struct json_t *definition, struct json_t *ranges)
{
    const char *artifact;
    json_t *need;
    json_object_foreach(json_object_get(definition, FLAG_FILE_NEEDS), artifact, need)
    {
        if (!semver_need_is_range(json_string_value(need)))
            continue;
        if (json_object_get(ranges, artifact) == NULL)
            json_object_set_new(ranges, artifact, json_object());
        json_object_set_new(json_object_get(ranges, artifact), json_string_value(need), json_null());
    }
}

static bool is_outside(const char *version, const char *need)
{
    return version != NULL && !semver_meets(version, need);
}

static json_t *choose_need(const struct host *host, const struct host_report *report, const char *artifact,
                           const char *need)
{
    const struct host_artifact *row = host_artifact(host, artifact);
    const char *running = row != NULL ? host_version_on(row) : NULL;
    for (size_t i = 0; i < report->artifact_count; i++)
        if (strcmp(report->artifacts[i].name, artifact) == 0 && text_given(report->artifacts[i].version))
            running = report->artifacts[i].version;
    const bool leaves_range = is_outside(running, need) || (row != NULL && is_outside(row->version, need));
    return json_sprintf("%s%s", leaves_range ? "=" : ">=", need + 1);
}

struct json_t *old_needs_choose(const struct json_t *ranges, struct view *view,
                                const struct host_report *report)
{
    json_t *chosen = json_deep_copy(ranges), *needs, *unused;
    const char *artifact, *need;
    struct arena arena;
    struct host host;
    arena_init(&arena, ARENA_BYTES);
    if (!host_read(view_reader(view), report->host_id, &arena, &host))
        host = (struct host){0};
    json_object_foreach(chosen, artifact, needs)
    {
        json_object_foreach(needs, need, unused)
        {
            json_object_set_new(needs, need, choose_need(&host, report, artifact, need));
        }
    }
    arena_done(&arena);
    return chosen;
}

void old_needs_replace(struct json_t *definitions, const struct json_t *chosen)
{
    const char *key, *artifact;
    json_t *definition, *need;
    json_object_foreach(definitions, key, definition)
    {
        json_t *needs = json_object_get(definition, FLAG_FILE_NEEDS);
        json_object_foreach(needs, artifact, need)
        {
            json_t *instead = json_object_get(json_object_get(chosen, artifact), json_string_value(need));
            if (instead != NULL)
                json_object_set(needs, artifact, instead);
        }
    }
}
