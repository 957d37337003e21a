#include "fsm/trail/record_text.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/schema/spelling.h"

#define REFUSED_TEXT "An attempt to {action}[ {resource}] was refused[: {refused_detail}]"
#define PLAIN_TEXT   "{event_name}[ of {resource}] ({outcome})[: {reason}]"

/* --- values --- */

static bool span_is(struct span span, const char *text)
{
    return text != NULL && span_equal(span, span_text(text));
}

/** @return empty: the record lacks it, or it is "" */
static struct span value_of(const struct audit_record *record, struct span name)
{
    const char *resource = record->resource ? record->resource : "", *slash = strchr(resource, '/');
    const struct field_pair own[] = {
        {"action", record->action},
        {"actor", record->actor},
        {"event_name", record->event_name},
        {"outcome", audit_outcome_name(record->outcome)},
        {"reason", record->reason},
        {"resource", resource},
        {"resource_type", record->resource_type},
        {"stage", slash ? slash + 1 : NULL},
    };
    if (span_is(name, "plan"))
        return span_of(resource, strcspn(resource, "/"));
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++)
        if (span_is(name, own[i].key))
            return span_text(own[i].value ? own[i].value : "");
    for (size_t i = 0; i < record->field_count; i++)
        if (span_is(name, record->fields[i].key) && record->fields[i].value)
            return span_text(record->fields[i].value[0] || !span_is(name, "value") ? record->fields[i].value
                                                                                   : "\"\""); /* of a flag */
    return span_text("");
}

bool record_meets(const struct audit_record *record, const char *conditions)
{
    for (const char *at = conditions; at != NULL && *at != '\0'; at += strspn(at, " ")) {
        const struct span name = span_of(at, strcspn(at, "="));
        const struct span wanted = span_of(at + name.bytes + 1, strcspn(at + name.bytes + 1, " "));
        if (!span_equal(value_of(record, name), wanted))
            return false;
        at += name.bytes + 1 + wanted.bytes;
    }
    return true;
}

/* --- sentences --- */

/** Times as people say them: on the day of the record only the clock. */
static void append_value(struct bytes *text, const struct audit_record *record, struct span span)
{
    char now[TIME_TEXT_BYTES];
    const char *value = span.data;
    time_format(record->timestamp, now);
    if (span.bytes != strlen(now) || value[10] != 'T' || value[19] != '.' || value[span.bytes - 1] != 'Z' ||
        strspn(value, "0123456789-:.TZ") != span.bytes)
        bytes_append(text, value, span.bytes);
    else if (strncmp(value, now, 10) == 0)
        bytes_printf(text, "%.8s", value + 11);
    else
        bytes_printf(text, "%.10s %.8s", value, value + 11);
}

/** @param place  what is between the braces @return false: the record lacks the value */
static bool fill_place(struct bytes *text, const struct audit_record *record, struct span place)
{
    const size_t name_bytes = strcspn(place.data, "#}");
    const struct span value = value_of(record, span_of(place.data, name_bytes));
    append_value(text, record, value.bytes > 0 ? value : span_text("unknown"));
    if (name_bytes < place.bytes)
        bytes_printf(text, " %.*s%s", (int)(place.bytes - name_bytes - 1),
                     (const char *)place.data + name_bytes + 1, span_is(value, "1") ? "" : "s");
    return value.bytes > 0;
}

static const char *pattern_of(const struct audit_record *record)
{
    const struct event_type *event = event_type_find(record->event_name);
    const bool refused = record->outcome == AUDIT_DENIED;
    for (size_t i = 0; event != NULL && i < EVENT_CASES_MAX && event->cases[i].text != NULL; i++) {
        const struct event_case *one = &event->cases[i];
        if (record_meets(record, one->conditions) &&
            (!refused || strcmp(one->conditions, EVENT_IF_DENIED) == 0))
            return one->text;
    }
    if (refused)
        return REFUSED_TEXT;
    return event != NULL && event->text != NULL ? event->text : PLAIN_TEXT;
}

/* Turns a sentence that ends in "Release flags-7" into one that ends in "The change of flag X". */
static void rename_plan(struct bytes *text, const struct flag_change_name *change)
{
    char old[NAME_BYTES_MAX + 16];
    text_print(old, sizeof old, "elease %s", change->plan_id);
    if (text->length <= strlen(old) || memcmp(text->data + text->length - strlen(old), old, strlen(old)) != 0)
        return;
    text->length -= strlen(old) + 1;
    bytes_printf(text, "%s change of %s", text->data[text->length] == 'R' ? "The" : "the", change->flags);
}

/* Its plan poses as the release of an artifact, whose name and versions mean nothing to people. */
static bool is_pretence(struct span place)
{
    return span_is(place, "artifact") || span_is(place, "version") || span_is(place, "previous_version") ||
           span_is(place, "destinations");
}

const char *record_text(const struct audit_record *record, struct arena *arena)
{
    return record_text_of_flags(record, NULL, arena);
}

const char *record_text_of_flags(const struct audit_record *record, const struct flag_change_name *change,
                                 struct arena *arena)
{
    size_t before_part = 0;
    bool part_is_whole = true;
    SCOPED_BYTES(text, 0);
    for (const char *at = pattern_of(record); *at != '\0'; at++) {
        if (*at == '[') {
            before_part = text.length;
            part_is_whole = true;
        } else if (*at == ']') {
            text.length = part_is_whole ? text.length : before_part;
        } else if (*at == '{') {
            const struct span place = span_of(at + 1, strcspn(at + 1, "}"));
            part_is_whole = fill_place(&text, record, place) && part_is_whole;
            if (change != NULL) {
                part_is_whole &= !is_pretence(place);
                rename_plan(&text, change);
            }
            at += place.bytes + 1;
        } else {
            bytes_append(&text, at, 1);
        }
    }
    return arena_text(arena, (const char *)text.data, text.length);
}

/* --- names --- */

const char *record_names_next(const char *names)
{
    const char *comma = strchr(names, ',');
    return comma ? comma + 1 : NULL;
}

bool record_names_have(const char *names, const char *event_name)
{
    for (const char *at = names; at != NULL; at = record_names_next(at))
        if (span_is(span_of(at, strcspn(at, ",")), event_name))
            return true;
    return false;
}

/** A name that has the typed one in it is nearer than any other: "halted" means "rollout.stage.halted". */
static const char *nearest_name(const char *typed)
{
    const char *nearest = event_types[0].name;
    uint32_t least = UINT32_MAX;
    for (const struct event_type *event = event_types; event->name != NULL; event++) {
        const char *name = event->name;
        const uint32_t distance = strstr(name, typed) ? 0 : spelling_distance(typed, name);
        if (distance < least) {
            least = distance;
            nearest = name;
        }
    }
    return nearest;
}

enum error_code record_names_check(const char *names, struct error *error)
{
    uint32_t count = 0;
    for (const char *at = names; at != NULL; at = record_names_next(at)) {
        char name[SPELLING_BYTES_MAX];
        snprintf(name, sizeof name, "%.*s", (int)strcspn(at, ","), at);
        name[utf8_fit(name, sizeof name)] = '\0';
        if (++count > RECORD_NAMES_MAX)
            return error_set(error, ERROR_INVALID, "event_type: at most %u names", RECORD_NAMES_MAX);
        if (event_type_find(name) == NULL)
            return error_set(error, ERROR_INVALID,
                             "event_type: there is no event \"%s\"; the nearest is \"%s\"", name,
                             nearest_name(name));
    }
    return ERROR_OK;
}
