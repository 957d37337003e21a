/* Which records are alerts, according to the table of events. */
#include <string.h>

#include "fsm/environment.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/trail/alert.h"
#include "fsm/trail/record_text.h"

const struct alert_kind *alert_kind_of(const struct audit_record *record)
{
    if (record->outcome == AUDIT_DENIED || !record->event_name) /* it was only tried */
        return NULL;
    for (const struct event_type *event = event_types; event->name != NULL; event++)
        for (size_t i = 0; i < EVENT_ALERTS_MAX && event->alerts[i].topic != NULL; i++)
            if (strcmp(event->name, record->event_name) == 0 &&
                record_meets(record, event->alerts[i].conditions))
                return &event->alerts[i];
    return NULL;
}

bool alert_topic_known(const char *topic, uint32_t level)
{
    for (const struct event_type *event = event_types; event->name != NULL; event++)
        for (size_t i = 0; i < EVENT_ALERTS_MAX && event->alerts[i].topic != NULL; i++)
            if (strcmp(event->alerts[i].topic, topic) == 0 && event->alerts[i].level <= level)
                return true;
    return false;
}

/* @return NULL: the record is about no plan */
static const char *find_plan_id(const struct audit_record *record, struct arena *arena)
{
    static const char notice_head[] = "rollout/", type_head[] = "rollout_";
    const char *name = record->resource;
    if (text_same(record->resource_type, "attention") && strncmp(name, notice_head, strlen(notice_head)) == 0)
        name += strlen(notice_head);
    else if (strncmp(record->resource_type, type_head, strlen(type_head)) != 0)
        return NULL;
    name = arena_text(arena, name, strcspn(name, "/"));
    return name_valid(name) ? name : NULL;
}

uint32_t alert_environment(struct reader reader, const struct audit_record *record)
{
    uint32_t found = PRODUCTION;
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    const struct environments all = environments_read(reader, &arena);
    if (all.count > 0 && record->resource != NULL && record->resource_type != NULL) {
        const char *plan_id = find_plan_id(record, &arena);
        if (plan_id != NULL && plan_read_alone(reader, plan_id, &arena, &plan))
            found = plan_environment(&all, &plan);
        else if (text_same(record->resource_type, "artifact") ||
                 text_same(record->resource_type, "attention"))
            found = environment_of_name(&all, record->resource);
    }
    return found < all.count ? found : PRODUCTION;
}

const char *alert_severity(struct reader reader, const struct alert_kind *kind,
                           const struct audit_record *record)
{
    return strcmp(kind->severity, "critical") == 0 && alert_environment(reader, record) != PRODUCTION
               ? "warning"
               : kind->severity;
}
