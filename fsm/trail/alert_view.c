/* Alert targets and rules as JSON, without what nobody may read. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/trail/alert.h"

#define RECORD_ARENA_BYTES (1u << 20)
#define WAITING_MAX        100u /* counted; more are said to be so many */

/** How many alerts it has yet to get, and since when. */
static void add_waiting(json_t *json, struct view *view, const struct alert_target *target)
{
    struct audit_record record;
    uint64_t after = target->delivered;
    uint32_t count = 0;
    char since[TIME_TEXT_BYTES] = "";
    SCOPED_ARENA(one, RECORD_ARENA_BYTES);
    while (!target->off && count < WAITING_MAX &&
           alert_next(view_reader(view), target, &after, &one, &record)) {
        if (count++ == 0)
            time_format(record.timestamp, since);
        after = record.seq;
        arena_clear(&one);
    }
    json_object_set_new(json, "waiting", json_integer(count));
    json_object_set_new(json, "waiting_since", count > 0 ? json_string(since) : json_null());
}

static json_t *target_item(void *context, struct view *view, struct span key, struct span value,
                           struct arena *arena)
{
    struct alert_target self;
    (void)context, (void)key;
    if (!view_unpack(view, &alert_target_schema, value, arena, &self))
        return NULL;
    json_t *json = schema_to_json(&alert_target_schema, &self);
    json_object_set_new(json, "url", json_string(alert_url_shown(self.url, arena)));
    json_object_set_new(json, "signed", json_boolean(alert_is_signed(&self)));
    add_waiting(json, view, &self);
    return json;
}

enum error_code view_alert_targets(struct view *self, const struct page *page, struct json_t **out,
                                   struct error *error)
{
    const struct store_key all = store_key1(ALERT_TARGET_KEY_KIND, span_of(NULL, 0));
    return view_page(self, &all, page, target_item, NULL, out, error);
}

static json_t *rule_item(void *context, struct view *view, struct span key, struct span value,
                         struct arena *arena)
{
    struct alert_rule self;
    (void)context, (void)key;
    return view_unpack(view, &alert_rule_schema, value, arena, &self)
               ? schema_to_json(&alert_rule_schema, &self)
               : NULL;
}

enum error_code view_alert_rules(struct view *self, const struct page *page, struct json_t **out,
                                 struct error *error)
{
    const struct store_key all = store_key1('Y', span_of(NULL, 0));
    return view_page(self, &all, page, rule_item, NULL, out, error);
}

/* --- the shapes of answers --- */

static const struct field shown_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("url", .help = "without its path"),
    SHAPE_WORD("form", alert_form_names),
    SHAPE_TEXTS("topics", .help = "none: all but progress"),
    SHAPE_YES_NO("signed"),
    SHAPE_COUNT("delivered", .help = "up to this record of the audit trail"),
    SHAPE_COUNT("waiting", .help = "alerts that it has yet to get, counted up to 100"),
    SHAPE_TIME("waiting_since", OR_NULL),
    SHAPE_COUNT("undelivered",
                .help = "alerts that it refused for good, or that were pruned before it took them"),
    SHAPE_YES_NO("off", .help = "it said that it wants nothing more; define it again to switch it on"),
    SHAPE_TEXT("off_reason", OR_NULL),
    SHAPE_TIME("changed_at"),
    SHAPE_TEXT("changed_by"),
    SHAPE_TEXT("reason"),
};
static const struct schema shown_shape = SHAPE("alert target shown", shown_fields);
static const struct field target_page_fields[] = SHAPE_PAGE(shown_shape);
const struct schema alert_target_page_shape = SHAPE("alert target page", target_page_fields);

static const struct field rule_page_fields[] = SHAPE_PAGE(alert_rule_schema);
const struct schema alert_rule_page_shape = SHAPE("alert rule page", rule_page_fields);

static const struct field tested_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_YES_NO("delivered", .help = "it answered with 2xx, and soon enough for alerts"),
    SHAPE_COUNT("status", .help = "of its answer; 0: none came"),
    SHAPE_TEXT("detail", .help = "what it said, or why no answer came"),
    SHAPE_COUNT("took_ms"),
};
const struct schema alert_tested_shape = SHAPE("alert target tested", tested_fields);

static const struct field halted_fields[] = {SHAPE_TEXT("plan_id"), SHAPE_TEXT("artifact"),
                                             SHAPE_TEXT("rule")};
static const struct schema halted_shape = SHAPE("halted by alert", halted_fields);
static const struct field hook_fields[] = {
    SHAPE_COUNT("alerts", .help = "that fire"),
    SHAPE_LIST("halted", halted_shape),
    SHAPE_TEXTS("ignored", .help = "why a rule that matched halted nothing"),
};
const struct schema alert_hook_shape = SHAPE("alerts heard", hook_fields);
