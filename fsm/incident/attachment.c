/* What can be attached to an incident, and which records of the trail concern it. */
#include <stdio.h>
#include <string.h>

#include "fsm/cluster/leadership.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/host.h"
#include "fsm/incident/incident.h"
#include "fsm/rollout/storage/storage.h"

/* Fuzzed by: route */

/* --- the things of a cluster --- */

static bool plan_exists(struct reader reader, const char *name, struct arena *arena)
{
    return plan_read_alone(reader, name, arena, &(struct plan){0});
}

static bool switch_exists(struct reader reader, const char *name, struct arena *arena)
{
    return kill_switch_read(reader, name, arena, &(struct kill_switch){0});
}

static bool flag_exists(struct reader reader, const char *name, struct arena *arena)
{
    return flag_read(reader, name, arena, &(struct flag){0});
}

static bool host_exists(struct reader reader, const char *name, struct arena *arena)
{
    return host_read(reader, name, arena, &(struct host){0});
}

static bool node_exists(struct reader reader, const char *name, struct arena *arena)
{
    return member_find(reader, name, arena, &(struct member){0});
}

static bool incident_exists(struct reader reader, const char *name, struct arena *arena)
{
    return incident_find(reader, name, arena, &(struct incident){0});
}

static const struct {
    const char *word;
    const char *resource_types[2]; /* of its records */
    bool (*exists)(struct reader reader, const char *name, struct arena *arena);
    enum result_code missing;
} things[THING_COUNT] = {
    [THING_PLAN] = {"plan", {"rollout_plan", "rollout_stage"}, plan_exists, RESULT_PLAN_NOT_FOUND},
    [THING_SWITCH] = {"switch", {"kill_switch"}, switch_exists, RESULT_SWITCH_NOT_FOUND},
    [THING_FLAG] = {"flag", {"flag"}, flag_exists, RESULT_FLAG_NOT_FOUND},
    [THING_HOST] = {"host", {"host"}, host_exists, RESULT_HOST_NOT_FOUND},
    [THING_NODE] = {"node", {"member", "leader"}, node_exists, RESULT_MEMBER_NOT_FOUND},
    [THING_INCIDENT] = {"incident", {INCIDENT_RESOURCE}, incident_exists, RESULT_INCIDENT_NOT_FOUND},
};

const char *attachment_thing(const struct attachment *self, enum thing kind)
{
    const size_t length = strlen(things[kind].word);
    return strncmp(self->name, things[kind].word, length) == 0 && self->name[length] == '/'
               ? self->name + length + 1
               : NULL;
}

struct attachment *incident_attachment(const struct incident *self, const char *name)
{
    for (size_t i = 0; i < self->attached_count; i++)
        if (strcmp(self->attached[i].name, name) == 0)
            return &self->attached[i];
    return NULL;
}

uint32_t incident_count_things(const struct incident *self, enum thing kind)
{
    uint32_t count = 0;
    for (size_t i = 0; i < self->attached_count; i++)
        count += attachment_thing(&self->attached[i], kind) != NULL;
    return count;
}

/* --- as people write them --- */

static bool check_thing(struct apply *apply, enum thing kind, const char *name)
{
    SCOPED_ARENA(one, INCIDENT_ARENA_BYTES);
    const bool exists = wide_name_valid(name) && things[kind].exists(apply_reader(apply), name, &one);
    if (!exists)
        apply_refuse(apply, things[kind].missing, "there is no %s \"%.128s\" to attach", things[kind].word,
                     name);
    return exists;
}

static bool is_one_line(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        if (text_steering(at) > 0)
            return false;
    return !text_is_blank(text);
}

bool attachment_read(struct apply *apply, const char *text, struct attachment *out)
{
    const char *equals = strchr(text, '=');
    *out = (struct attachment){.name = text};
    if (equals != NULL)
        *out = (struct attachment){.name = arena_text(apply->arena, text, (size_t)(equals - text)),
                                   .value = equals + 1};
    if (equals != NULL && name_valid(out->name) && is_one_line(out->value))
        return true;
    for (uint32_t kind = 0; kind < THING_COUNT && equals == NULL; kind++)
        if (attachment_thing(out, kind) != NULL)
            return check_thing(apply, kind, attachment_thing(out, kind));
    apply_refuse_with(apply, RESULT_INVALID, "path", "attach",
                      "attach: \"%.128s\" is neither plan/ID, switch/NAME, flag/KEY, host/NAME, node/NAME or "
                      "incident/NUMBER, nor a reference on one line, such as review=URL",
                      text);
    return false;
}

/* --- what concerns an incident --- */

/* @return NULL: there is no such plan */
static const char *artifact_of(struct reader reader, const char *plan_id, char out[NAME_BYTES_MAX + 1])
{
    struct plan plan;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool found = plan_read_alone(reader, plan_id, &one, &plan);
    if (found)
        text_print(out, NAME_BYTES_MAX + 1, "%s", plan.artifact.name);
    return found ? out : NULL;
}

void scope_init(struct scope *self, struct reader reader, const struct incident *incident,
                struct arena *arena)
{
    *self = (struct scope){.reader = reader, .incident = incident};
    for (size_t i = 0; i < incident->attached_count; i++) {
        const char *plan_id = attachment_thing(&incident->attached[i], THING_PLAN);
        char artifact[NAME_BYTES_MAX + 1];
        if (plan_id != NULL && artifact_of(reader, plan_id, artifact) != NULL)
            self->artifacts[self->artifact_count++] = arena_printf(arena, "%s", artifact);
    }
}

bool scope_has_thing(const struct scope *self, enum thing kind, const char *name)
{
    char whole[ATTACHMENT_NAME_BYTES_MAX + 1];
    uint64_t id;
    if (kind == THING_INCIDENT && parse_u64(name, INT64_MAX, &id) && id == self->incident->id)
        return true;
    text_print(whole, sizeof whole, "%s/%s", things[kind].word, name);
    return incident_attachment(self->incident, whole) != NULL;
}

bool scope_has_artifact(const struct scope *self, const char *artifact)
{
    for (uint32_t i = 0; i < self->artifact_count && artifact != NULL; i++)
        if (strcmp(self->artifacts[i], artifact) == 0)
            return true;
    return false;
}

/* @param resource  "PLAN" or "PLAN/STAGE" */
static bool scope_has_plan(struct scope *self, const char *resource)
{
    char plan_id[NAME_BYTES_MAX + 1], artifact[NAME_BYTES_MAX + 1];
    text_print(plan_id, sizeof plan_id, "%.*s", (int)strcspn(resource, "/"), resource);
    if (strcmp(plan_id, self->plan_id) != 0) {
        memcpy(self->plan_id, plan_id, sizeof plan_id);
        self->has_plan = scope_has_thing(self, THING_PLAN, plan_id) ||
                         (self->artifact_count > 0 &&
                          scope_has_artifact(self, artifact_of(self->reader, plan_id, artifact)));
    }
    return self->has_plan;
}

bool ending_worker_next(const char **at, char artifact[NAME_BYTES_MAX + 1], char host_id[NAME_BYTES_MAX + 1])
{
    static const char between[] = " on ";
    const char *text = *at;
    const size_t whole = strcspn(text, ","), first = strcspn(text, " "), head = first + strlen(between);
    if (head > whole || strncmp(text + first, between, strlen(between)) != 0)
        return false;
    text_print(artifact, NAME_BYTES_MAX + 1, "%.*s", (int)first, text);
    text_print(host_id, NAME_BYTES_MAX + 1, "%.*s", (int)(whole - head), text + head);
    *at = text + whole + strspn(text + whole, ", ");
    return true;
}

static bool scope_has_worker(const struct scope *self, const char *workers)
{
    char artifact[NAME_BYTES_MAX + 1], host_id[NAME_BYTES_MAX + 1];
    while (workers != NULL && ending_worker_next(&workers, artifact, host_id))
        if (scope_has_artifact(self, artifact) || scope_has_thing(self, THING_HOST, host_id))
            return true;
    return false;
}

bool scope_has_record(struct scope *self, const struct audit_record *record)
{
    const char *type = record->resource_type;
    if (type == NULL || record->resource == NULL)
        return false;
    if (strcmp(type, "quorum") == 0 || scope_has_worker(self, audit_field(record, "workers")))
        return true;
    if (strcmp(type, "artifact") == 0)
        return scope_has_artifact(self, record->resource);
    for (uint32_t kind = 0; kind < THING_COUNT; kind++)
        for (size_t i = 0; i < 2 && things[kind].resource_types[i] != NULL; i++)
            if (strcmp(type, things[kind].resource_types[i]) == 0)
                return kind == THING_PLAN ? scope_has_plan(self, record->resource)
                                          : scope_has_thing(self, kind, record->resource);
    return false;
}
