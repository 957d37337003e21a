/* Which records are alerts, according to the table of events. */
#include <string.h>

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
